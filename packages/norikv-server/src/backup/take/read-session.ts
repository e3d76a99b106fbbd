import { setMaxListeners } from 'node:events';
import type { Clock, TimerHandle } from 'nori-io';
import { abortable, sleep, within } from '../../core/time/waiting.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import { distinctHosts } from '../../domain/cluster/hosts.js';
import { toHex } from '../../domain/codec/hex.js';
import { NodeError } from '../../domain/node-error.js';
import { ReadWindow } from '../../domain/read-window.js';
import {
  type BackupNode,
  type BackupSource,
  type LogRange,
  type LogSlice,
  type ReservationRequest,
  type ReservationResult,
  SESSION_IDLE_MS,
  type SnapshotRead,
} from '../../ports/backup.js';
import { LatencyYield } from './latency-yield.js';

const RENEW_INTERVAL_MS = SESSION_IDLE_MS / 6;
/** A failed call is repeated at least once, and for this long, which covers a switch to another endpoint. */
const RETRY_MS = 3000;
const RETRY_PAUSE_MS = 250;
const PROBE_AFTER_MS = 2000;
const PROBE_TIMEOUT_MS = 8000;
/** A node that responds to probes, but has not completed a call in this time, is stalled. Its disk may hang. */
const STALLED_MS = 120_000;
/** How long to wait for a call whose failure does no harm. */
export const BEST_EFFORT_TIMEOUT_MS = 2000;
/** Frequent enough to be smooth. A read costs both sides as much CPU as copying several hundred KiB. */
const READS_PER_SECOND = 32;
const READ_BYTES_MIN = 16 * 1024;
const READ_BYTES_MAX = 1024 * 1024;
/** Over a long link, reads grow to this size, or to what the rate limit allows in `ROUND_TRIP_MS_MAX`. */
const DISTANT_READ_BYTES_MAX = 4 * 1024 * 1024;
const ROUND_TRIP_MS_MAX = 250;
/** Unused time that the throttle makes up for. It absorbs late timers without allowing a burst. */
const CREDIT_MS = 50;
/** Roughly what an entry's position and length add to its data. */
const ENTRY_OVERHEAD_BYTES = 16;
const PERMANENT_CODES = new Set(['UNAUTHENTICATED', 'PERMISSION_DENIED', 'INVALID_ARGUMENT', 'UNIMPLEMENTED']);

/** Whether a failure of the cluster may pass. Refused credentials and invalid requests do not. */
export const isTransient = (error: unknown): error is NodeError =>
  error instanceof NodeError && !PERMANENT_CODES.has(error.code);

const sizeOfSlices = (slices: readonly LogSlice[]): number =>
  slices
    .flatMap((slice) => (slice.kind === 'entries' ? slice.entries : []))
    .reduce((sum, { data }) => sum + data.length + ENTRY_OVERHEAD_BYTES, 0);

export interface ReadSessionOptions {
  readonly source: BackupSource;
  readonly clock: Clock;
  readonly randomBytes: (length: number) => Uint8Array;
  /** The limit for all reads together. 0, the default, is unlimited. */
  readonly bytesPerSecond?: number | undefined;
  /** Applies the limit to each node instead, with all its workers, and with the reads that it relays. */
  readonly isLimitPerNode?: boolean | undefined;
  /** Reads snapshots more slowly while the nodes' clients suffer. Logs never yield, because they must keep up. */
  readonly yieldsToClients?: boolean | undefined;
  /** Called with the size of each response. */
  readonly onBytes?: ((bytes: number) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * One session on any number of nodes. It throttles reads, briefly retries transient failures, and renews its
 * reservations on a timer, so that they outlast a slow destination. The owner must close it.
 */
export class ReadSession {
  readonly #options: ReadSessionOptions;
  readonly #id: string;
  readonly #windows = new Map<string, ReadWindow>();
  readonly #yield: LatencyYield | undefined;
  /** The nodes that may have reservations. */
  readonly #nodes = new Set<string>();
  readonly #stop = new AbortController();
  readonly #onAbort = (): void => this.abort(this.#options.signal?.reason);
  #renewal: TimerHandle | undefined;
  /** By host, or under '' for all together: when the bytes read so far will be within the limit. */
  readonly #dueMs = new Map<string, number>();
  readonly #startMs: number;

  constructor(options: ReadSessionOptions) {
    this.#options = options;
    this.#id = toHex(options.randomBytes(16));
    this.#yield = options.yieldsToClients ? new LatencyYield(options.source, options.clock) : undefined;
    this.#startMs = options.clock.monotonic();
    setMaxListeners(0, this.#stop.signal);
    if (options.signal?.aborted) this.#onAbort();
    options.signal?.addEventListener('abort', this.#onAbort);
  }

  reserve(nodeId: string, requests: readonly ReservationRequest[]): Promise<readonly ReservationResult[]> {
    return this.#call(nodeId, (node) => {
      this.#nodes.add(nodeId);
      if (this.#renewal === undefined) this.#scheduleRenewal();
      return node.reserve(this.#id, requests);
    });
  }

  readLogs(nodeId: string, ranges: readonly LogRange[]): Promise<readonly LogSlice[]> {
    return this.#read(nodeId, (node, bytesMax) => node.readLogs(this.#id, ranges, bytesMax), sizeOfSlices);
  }

  readSnapshot(nodeId: string, read: Omit<SnapshotRead, 'bytesMax'>): Promise<Uint8Array | undefined> {
    return this.#read(
      nodeId,
      (node, bytesMax) => node.readSnapshot(this.#id, { ...read, bytesMax }),
      (bytes) => bytes?.length ?? 0,
      this.#yield,
    );
  }

  /** A node serves a snapshot or log in order, so a long link is filled with larger reads instead of more. */
  async #read<T>(
    nodeId: string,
    read: (node: BackupNode, bytesMax: number) => Promise<T>,
    sizeOf: (response: T) => number,
    latencyYield?: LatencyYield,
  ): Promise<T> {
    const { clock } = this.#options;
    const window = this.#windows.get(nodeId) ?? this.#newWindow();
    this.#windows.set(nodeId, window);
    const startMs = clock.monotonic();
    const response = await this.#call(nodeId, (node) => read(node, window.bytes));
    const elapsedMs = clock.monotonic() - startMs;
    const bytes = sizeOf(response);
    const pauseMs = this.#pauseMs(nodeId, bytes, elapsedMs, latencyYield?.shareFor(this.#nodes));
    window.record(elapsedMs, 2 * bytes >= window.bytes && pauseMs < 1);
    if (pauseMs >= 1) await sleep(clock, pauseMs, this.#stop.signal);
    return response;
  }

  #newWindow(): ReadWindow {
    const rate = this.#options.bytesPerSecond || Number.POSITIVE_INFINITY;
    return new ReadWindow(
      Math.min(READ_BYTES_MAX, Math.max(READ_BYTES_MIN, Math.floor(rate / READS_PER_SECOND))),
      Math.min(DISTANT_READ_BYTES_MAX, Math.floor((rate * ROUND_TRIP_MS_MAX) / 1000)),
    );
  }

  /** Never fails: the snapshots are also closed with the session. */
  closeSnapshots(nodeId: string, groups: readonly GroupId[]): Promise<void> {
    return this.#notify(nodeId, (node) => node.closeSnapshots(this.#id, groups));
  }

  /** Fails all current and later reads with `reason`. The reservations stay. */
  abort(reason: unknown): void {
    this.#stop.abort(reason);
  }

  /** Never fails: a node that is not reached drops the reservations when the session expires. */
  async close(): Promise<void> {
    this.abort(new Error('The backup session is closed.'));
    this.#options.signal?.removeEventListener('abort', this.#onAbort);
    this.#renewal?.cancel();
    const nodes = [...this.#nodes];
    this.#nodes.clear();
    await Promise.all(nodes.map((nodeId) => this.#notify(nodeId, (node) => node.release(this.#id))));
  }

  async #call<T>(nodeId: string, call: (node: BackupNode) => Promise<T>): Promise<T> {
    const { source, clock } = this.#options;
    const { signal } = this.#stop;
    const startMs = clock.monotonic();
    for (let attempt = 1; ; attempt++) {
      signal.throwIfAborted();
      try {
        return await this.#whileResponsive(nodeId, startMs, abortable(call(source.node(nodeId)), signal));
      } catch (error) {
        if (!isTransient(error) || clock.monotonic() - startMs >= (attempt > 1 ? RETRY_MS : STALLED_MS)) throw error;
      }
      await sleep(clock, RETRY_PAUSE_MS, signal);
    }
  }

  /** A call may take minutes on a busy node. A cheap second call tells that from a node that is frozen or cut off. */
  async #whileResponsive<T>(nodeId: string, startMs: number, call: Promise<T>): Promise<T> {
    const { source, clock } = this.#options;
    const settled = Promise.allSettled([call]);
    while ((await within(clock, PROBE_AFTER_MS, settled)) === undefined) {
      if (clock.monotonic() - startMs >= STALLED_MS) {
        throw new NodeError('UNAVAILABLE', `Node ${nodeId} has not completed a request in ${STALLED_MS / 1000} s.`);
      }
      const probe = source.node(nodeId).renew(this.#id);
      if (await within(clock, PROBE_TIMEOUT_MS, Promise.race([settled, probe.then(() => true)]))) continue;
      throw new NodeError('UNAVAILABLE', `Node ${nodeId} has stopped responding.`);
    }
    return call;
  }

  async #notify(nodeId: string, call: (node: BackupNode) => Promise<void>): Promise<void> {
    const { source, clock } = this.#options;
    await within(clock, BEST_EFFORT_TIMEOUT_MS, call(source.node(nodeId))).catch(() => undefined);
  }

  #scheduleRenewal(): void {
    const { source, clock } = this.#options;
    this.#renewal = clock.setTimer(RENEW_INTERVAL_MS, () => {
      this.#scheduleRenewal();
      // The next read finds out whether a node has lost the session.
      void Promise.allSettled(Array.from(this.#nodes, (nodeId) => source.node(nodeId).renew(this.#id)));
    });
  }

  /** The readers under one limit share a schedule, which spaces their reads evenly. */
  #pauseMs(nodeId: string, bytes: number, elapsedMs: number, share = 1): number {
    const { source, clock, bytesPerSecond, isLimitPerNode, onBytes } = this.#options;
    onBytes?.(bytes);
    if (!bytesPerSecond) return 0;
    const creditMs = CREDIT_MS + Math.min(elapsedMs, ROUND_TRIP_MS_MAX);
    const nowMs = clock.monotonic();
    const costMs = (1000 * bytes) / (share * bytesPerSecond);
    let pauseMs = 0;
    for (const key of isLimitPerNode ? distinctHosts([nodeId, source.entryOf?.(nodeId) ?? nodeId]) : ['']) {
      const dueMs = Math.max(this.#dueMs.get(key) ?? this.#startMs, nowMs - creditMs) + costMs;
      this.#dueMs.set(key, dueMs);
      pauseMs = Math.max(pauseMs, dueMs - nowMs);
    }
    return pauseMs;
  }
}
