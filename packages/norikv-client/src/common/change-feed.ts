import { decodeWatchResponse, type WatchBatchFields, type WatchChangeFields } from 'norikv-protocol';
import { checkSignal } from './checks.js';
import type { ClientScope } from './client-scope.js';
import { ConsumerLag } from './consumer-lag.js';
import { decodeChange } from './decode-change.js';
import { errorText, NoriError } from './errors.js';
import { backoffMs, isTransient } from './retry.js';
import type { Format } from './types.js';
import { toFormat } from './values.js';
import { Wait } from './wait.js';
import { toWatchRequest, type WatchRequest } from './watch-request.js';
import type { Change, Watch, WatchBatch, WatchOptions } from './watch-types.js';

const RECONNECT_MIN_MS = 50;
const RECONNECT_MAX_MS = 1_000;
/** Progress intervals of silence after which a stream is lost. The limit doubles with each consecutive timeout. */
const SILENT_INTERVALS = 3;
const DOUBLINGS_MAX = 6;
/** How often a feed leaves a node without a quorum at once, until it is synced again. Perhaps no node has one. */
const QUICK_MOVES = 3;
/** After a pause of the process, timers run before the sockets are read. A timeout waits this long for the latter. */
const POLL_MS = 10;
/** A response that nothing follows for this long was the last one that waited for the consumer. */
const QUIET_MS = 50;
/** How long only nodes of another cluster must respond before a watch ends. Its own may just be restarting. */
export const CLUSTER_GONE_MS = 15_000;

/** One `Kv.Watch` call. */
export interface WatchStream {
  /** A shorter limit on silence before the feed's first batch, if nothing else would detect a frozen node in time. */
  readonly startTimeoutMs?: number | undefined;
  /** After a failure: the `CLUSTER_MISMATCH` of a foreign node, if no node of the client's own cluster responds. */
  mismatch(): NoriError | undefined;
  /**
   * Resolves to the next response, or to undefined when only a part of it has arrived. The stream reads ahead by a
   * bounded amount. It ends only by rejecting.
   */
  read(): Promise<Uint8Array | undefined>;
  /**
   * The feed is synced. From now on the stream fails if its node is found frozen. An earlier stream may only be slow,
   * and its initial state may have to start over.
   */
  onSynced?(): void;
  /** The feed opens another stream beside this one, which should avoid its connection. */
  onSlow?(): void;
  /** @param failure why the feed gives up on this node, if it does */
  close(failure?: NoriError): void;
}

/** Opens a stream of one feed. It avoids the node of the `previous` stream if there is another. */
export type StreamOpener<Stream extends WatchStream = WatchStream> = (
  request: WatchRequest,
  previous: Stream | undefined,
) => Stream;

/** How `watch`, locks and live maps differ. */
export interface FeedPolicy {
  /** A feed without an initial state or a cursor takes its position at once, and the client's writes wait for that. */
  readonly startsAtCall?: boolean;
  /** Starts over with the initial state after `COMPACTED`. */
  readonly reloads?: boolean;
  /** The first batch has no deadline. */
  readonly isPatient?: boolean;
  /** The feed replaces another at its cursor, so it reports an interruption even before its first batch. */
  readonly isReopened?: boolean;
}

type Batch = WatchBatch;

/** A stream that stays open although its first response is late. */
interface SlowStream<Stream> {
  readonly stream: Stream;
  readonly read: Promise<Uint8Array | undefined>;
  /** `read` has returned data or a permanent error. */
  hasResponded: boolean;
}

/** Copies the change out of its message, so that keeping it does not keep the others. */
const toChange = ({ kind, key, value, version, expiresAtMs }: WatchChangeFields): Change => {
  if (kind === 'expire') return { kind: 'delete', key: new Uint8Array(key), version, expiresAtMs, expired: true };
  const change: Change =
    kind === 'put'
      ? { kind, key: new Uint8Array(key), value: new Uint8Array(value), version }
      : { kind, key: new Uint8Array(key), version };
  return expiresAtMs === 0 ? change : { ...change, expiresAtMs };
};

const toBatch = ({
  changes,
  cursor,
  resume,
  synced,
  reset,
  unreachableGroups,
  whole = false,
}: WatchBatchFields): Batch => ({
  changes: changes.map(toChange),
  cursor: cursor || undefined,
  resume,
  synced,
  reset,
  unreachableGroups,
  whole,
});

type Status = Pick<Batch, 'cursor' | 'resume' | 'synced' | 'unreachableGroups' | 'whole'>;

const isNews = (
  { changes, reset, cursor, resume, synced, unreachableGroups, whole }: Batch,
  last: Status | undefined,
): boolean =>
  changes.length > 0 ||
  reset ||
  last === undefined ||
  cursor !== last.cursor ||
  resume !== last.resume ||
  synced !== last.synced ||
  whole !== last.whole ||
  unreachableGroups !== last.unreachableGroups;

/** A lost stream. Errors that do not come from a node, such as a malformed message, count as a lost connection. */
const toFailure = (error: unknown): NoriError =>
  error instanceof NoriError ? error : new NoriError('UNAVAILABLE', errorText(error), {}, { cause: error });

const isPermanent = ({ code }: NoriError): boolean => !isTransient(code) && code !== 'CLUSTER_MISMATCH';

const DONE = Object.freeze({ done: true, value: undefined });

/**
 * The batches of one watch, across any number of streams.
 *
 * A watch outlives connections. Reopening it at the present would lose the changes in between, and reading ahead into a
 * buffer would let a slow consumer fill the memory. So the feed reads only on demand, and remembers the cursor of the
 * last batch that it returned. For example, the stream breaks while batch 6 is on its way. The feed opens another with
 * the cursor of batch 5, and the consumer gets those changes once.
 *
 * Each `next()` does this until it has a batch:
 *
 * 1. Open a stream unless there is one, from the `cursor` or `resume` of the last batch that was returned.
 * 2. Read one response, and drop it if it says nothing new. If the consumer may be behind, look ahead: a response that
 *    others already follow is not synced, whatever it was when the node sent it.
 * 3. If the stream fails with a transient error or is silent for too long, close it, return one empty batch that is not
 *    synced, and continue on another node after a backoff.
 *
 * Before the first batch, a silent node may be frozen or only busy, and the deadline leaves no time to start over. So
 * the first silent stream stays open beside the later ones, and the feed continues with whichever responds first.
 *
 * Invariants:
 *
 * - Once it has its starting position, the feed reads and runs timers only during `next()`. A slow consumer causes
 *   backpressure, never a timeout.
 * - The cursor advances only with a returned batch, so a reconnect neither skips nor repeats a change.
 * - After an error or `return()`, the feed holds no stream, timer or listener.
 *
 * This is not a generator, because a generator's `return()` waits for a pending `next()`, which may never resolve.
 */
export class ChangeFeed<Stream extends WatchStream = WatchStream> implements Watch {
  readonly #scope: ClientScope;
  readonly #open: StreamOpener<Stream>;
  readonly #policy: FeedPolicy;
  readonly #request: WatchRequest;
  readonly #signal: AbortSignal | undefined;
  readonly #format: Format | undefined;
  readonly #wait: Wait;
  readonly #lag: ConsumerLag;
  #leave: (() => void) | undefined;
  #isDone = false;
  /** The latest `next()`, while it is pending. Concurrent calls are served in order. */
  #pending: Promise<unknown> | undefined;
  /** The step that takes the starting position, until the consumer has asked for it or it has become `#held`. */
  #first: Promise<IteratorResult<Batch, void>> | undefined;
  /** A first batch that has arrived before the first `next()`. */
  #held: Batch | undefined;
  #stream: Stream | undefined;
  /** The read that was started to look ahead. */
  #ahead: Promise<Uint8Array | undefined> | undefined;
  #previous: Stream | undefined;
  #slow: SlowStream<Stream> | undefined;
  /** Ends the wait for the current stream, when the slow one has responded. */
  #abandonRead: ((nothing: undefined) => void) | undefined;
  #stopSilenceTimer: (() => void) | undefined;
  /** Where the next stream continues. */
  #cursor: string;
  /** The consumer has an incomplete initial state, so `#cursor` is a `resume` or empty. */
  #isLoading = false;
  /** Of the last batch that was returned. */
  #status: Status | undefined;
  /** Failures since the feed was last synced, timeouts since the last response, and the latest failure. */
  #failures = 0;
  #timeouts = 0;
  #failure: NoriError | undefined;
  #isInterrupted = false;
  #wasRefused = false;
  /** Since when the stream has reported unreachable groups. */
  #partialSinceMs: number | undefined;
  /** How often the feed has abandoned the current initial state because of them. */
  #restarts = 0;
  #quickMoves = 0;
  /** Since when only nodes of another cluster have responded. */
  #foreignSinceMs: number | undefined;

  /** @throws NoriError `INVALID_ARGUMENT` */
  constructor(scope: ClientScope, open: StreamOpener<Stream>, options: WatchOptions, policy: FeedPolicy = {}) {
    this.#scope = scope;
    this.#open = open;
    this.#policy = policy;
    this.#request = toWatchRequest(options);
    this.#signal = checkSignal(options.signal);
    this.#format = toFormat(options.as);
    this.#cursor = this.#request.cursor;
    this.#wait = new Wait(scope.clock);
    this.#lag = new ConsumerLag(scope.clock);
    if (policy.startsAtCall && !this.#request.initial && this.#cursor === '') this.#takePosition();
  }

  #takePosition(): void {
    this.#first = this.next();
    const started = this.#first.then(({ value }) => {
      if (this.#first === undefined || !value) return;
      // A watch that is never read must hold nothing. The first `next()` resumes from the cursor.
      this.#disconnect();
      this.#leave?.();
      this.#first = this.#leave = this.#previous = undefined;
      this.#held = { ...value, synced: false };
    });
    this.#scope.watchStarts.add(started, (error) => this.#stop(error));
  }

  next(): Promise<IteratorResult<Batch, void>> {
    const first = this.#first;
    this.#first = undefined;
    if (first !== undefined) return first;
    const step = (): Promise<IteratorResult<Batch, void>> => this.#step();
    const result = this.#pending === undefined ? step() : this.#pending.then(step);
    const release = (): void => {
      if (this.#pending === settled) this.#pending = undefined;
    };
    const settled = result.then(release, release);
    this.#pending = settled;
    return result;
  }

  async return(): Promise<IteratorResult<Batch, void>> {
    this.#isDone = true;
    this.#first = undefined;
    this.#stop(new NoriError('CANCELLED', 'The watch was closed'));
    return DONE;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async #step(): Promise<IteratorResult<Batch, void>> {
    if (this.#isDone) return DONE;
    let stopDeadline: (() => void) | undefined;
    try {
      if (this.#leave === undefined) stopDeadline = this.#start();
      let batch = this.#held;
      this.#held = undefined;
      while (batch === undefined) batch = await this.#poll();
      const { cursor, resume, synced, unreachableGroups, whole } = batch;
      this.#status = { cursor, resume, synced, unreachableGroups, whole };
      this.#cursor = cursor ?? resume ?? (batch.reset ? '' : this.#cursor);
      this.#isLoading = cursor === undefined;
      if (this.#format === undefined) return { done: false, value: batch };
      // The overloads of `watch` give these changes their type.
      const changes = batch.changes.map((change) => decodeChange(change, this.#format) as Change);
      return { done: false, value: { ...batch, changes } };
    } catch (error) {
      if (this.#isDone) return DONE;
      this.#isDone = true;
      this.#stop(error as NoriError);
      throw error;
    } finally {
      stopDeadline?.();
    }
  }

  /** Returns the function that stops the deadline of the first batch. */
  #start(): (() => void) | undefined {
    const { clock, timeoutMs } = this.#scope;
    this.#leave = this.#scope.join('watch', this.#signal, (error) => {
      this.#isDone ||= error.code === 'CLIENT_CLOSED';
      this.#stop(error);
    });
    if (this.#policy.isPatient) return undefined;
    return clock.after(timeoutMs, () => {
      const failure = this.#failure;
      const code = failure?.code === 'CLUSTER_MISMATCH' ? failure.code : 'DEADLINE_EXCEEDED';
      const message = `The watch did not start within ${timeoutMs} ms: ${failure?.message ?? 'no response'}`;
      this.#stop(new NoriError(code, message, {}, failure && { cause: failure }));
    });
  }

  #stop(error: NoriError): void {
    this.#wait.stop(error);
    this.#leave?.();
    this.#disconnect();
    this.#closeSlow();
  }

  #disconnect(failure?: NoriError): void {
    this.#stream?.close(failure);
    this.#previous = this.#stream ?? this.#previous;
    this.#stream = this.#ahead = undefined;
    this.#partialSinceMs = undefined;
  }

  /** Reads once. Returns the batch for the consumer, if there is one. */
  async #poll(): Promise<Batch | undefined> {
    if (this.#stream === undefined && this.#failures > 1 && !this.#slow?.hasResponded) {
      const { random } = this.#scope.clock;
      await this.#wait.sleep(backoffMs(this.#failures - 1, RECONNECT_MIN_MS, RECONNECT_MAX_MS, random));
    }
    if (this.#wait.error !== undefined) throw this.#wait.error;
    try {
      if (this.#stream === undefined) this.#lag.reset();
      if (this.#slow?.hasResponded) this.#returnTo(this.#slow);
      // A consumer that has passed a `resume` need not have asked for `initial`.
      const initial = this.#request.initial || this.#isLoading;
      this.#stream ??= this.#open({ ...this.#request, initial, cursor: this.#cursor }, this.#previous);
      const message = await this.#wait.for(this.#lag.wait(this.#read(this.#stream)));
      if (message === undefined) return undefined;
      const response = decodeWatchResponse(message);
      this.#closeSlow();
      const batch = this.#accept(toBatch(response), response.noQuorum);
      const stream = this.#stream;
      if (!batch?.synced || !stream || !this.#lag.mayBeBehind || !(await this.#hasMore(stream))) return batch;
      return batch.changes.length > 0 || batch.reset ? { ...batch, synced: false } : undefined;
    } catch (error) {
      if (this.#wait.error !== undefined) throw this.#wait.error;
      return this.#recover(toFailure(error));
    } finally {
      this.#stopSilenceTimer?.();
    }
  }

  /** Whether more data or the end of the stream follows at once. */
  async #hasMore(stream: Stream): Promise<boolean> {
    this.#stopSilenceTimer?.();
    const hasMore = await this.#wait.for(
      this.#lag.wait(
        new Promise<boolean>((resolve) => {
          const onMore = (): void => resolve(true);
          (this.#ahead = stream.read()).then(onMore, onMore);
          this.#afterSilence(QUIET_MS, () => resolve(false));
        }),
      ),
    );
    if (!hasMore) this.#lag.reset();
    return hasMore;
  }

  #afterSilence(silenceMs: number, callback: () => void): void {
    const { clock } = this.#scope;
    this.#stopSilenceTimer = clock.after(silenceMs, () => (this.#stopSilenceTimer = clock.after(POLL_MS, callback)));
  }

  get #silenceMs(): number {
    const startMs = (this.#status === undefined && this.#stream?.startTimeoutMs) || Number.POSITIVE_INFINITY;
    const limitMs = Math.min(startMs, SILENT_INTERVALS * this.#request.progressIntervalMs);
    return limitMs * 2 ** Math.min(this.#timeouts, DOUBLINGS_MAX);
  }

  #read(stream: Stream): Promise<Uint8Array | undefined> {
    const silenceMs = this.#silenceMs;
    return new Promise((resolve, reject) => {
      const read = this.#ahead ?? stream.read();
      read.then(resolve, reject);
      this.#abandonRead = this.#slow && resolve;
      this.#ahead = undefined;
      this.#afterSilence(silenceMs, () => {
        this.#timeouts++;
        if (this.#status === undefined && this.#slow === undefined) this.#keep({ stream, read, hasResponded: false });
        reject(new NoriError('DEADLINE_EXCEEDED', `The node was silent for ${silenceMs} ms`));
      });
    });
  }

  /** Sets the current stream aside without closing it. */
  #keep(slow: SlowStream<Stream>): void {
    this.#slow = slow;
    this.#previous = slow.stream;
    this.#stream = undefined;
    slow.stream.onSlow?.();
    const onResponse = (): void => {
      if (this.#slow !== slow) return;
      slow.hasResponded = true;
      this.#abandonRead?.(undefined);
      this.#wait.wake();
    };
    slow.read.then(onResponse, (error: unknown) => {
      if (isPermanent(toFailure(error))) onResponse();
      else if (this.#slow === slow) this.#closeSlow();
    });
  }

  #returnTo({ stream, read }: SlowStream<Stream>): void {
    this.#disconnect();
    this.#slow = undefined;
    this.#stream = stream;
    this.#ahead = read;
  }

  #closeSlow(): void {
    this.#slow?.stream.close();
    this.#slow = undefined;
  }

  #accept(batch: Batch, noQuorum = false): Batch | undefined {
    // A stream that fails again before it has caught up keeps its backoff.
    if (batch.synced) {
      this.#failures = 0;
      if (!noQuorum) this.#quickMoves = 0;
      this.#stream?.onSynced?.();
    }
    this.#timeouts = 0;
    this.#isInterrupted = this.#wasRefused = false;
    this.#foreignSinceMs = undefined;
    if (batch.cursor !== undefined) this.#restarts = 0;
    // The node may be isolated, while another one reaches all groups. An initial state may start over there, so the
    // feed waits twice as long each time.
    const nowMs = this.#scope.clock.now();
    if (noQuorum && this.#quickMoves++ < QUICK_MOVES) {
      this.#leaveIsolated();
      // The node may still call it synced, and the next one may not respond.
      batch = { ...batch, synced: false };
    } else if (batch.unreachableGroups === 0) this.#partialSinceMs = undefined;
    else if (nowMs - (this.#partialSinceMs ??= nowMs) > this.#silenceMs * 2 ** this.#restarts) {
      this.#restarts = Math.min(this.#restarts + 1, DOUBLINGS_MAX);
      this.#leaveIsolated();
    }
    return isNews(batch, this.#status) ? batch : undefined;
  }

  #leaveIsolated(): void {
    this.#disconnect(new NoriError('QUORUM_UNAVAILABLE', 'The node cannot reach the watched groups'));
  }

  /** Returns the batch that reports the interruption, unless that is needless. Throws a permanent failure. */
  #recover(failure: NoriError): Batch | undefined {
    const { code } = failure;
    const mismatch = this.#stream?.mismatch();
    this.#disconnect(failure);
    this.#failure = failure;
    // The token may have been replaced since the stream was opened.
    if (code === 'UNAUTHENTICATED' && !this.#wasRefused) {
      this.#wasRefused = true;
      return undefined;
    }
    if (code === 'COMPACTED' && this.#policy.reloads) this.#cursor = '';
    else if (isPermanent(failure)) throw failure;
    const nowMs = this.#scope.clock.now();
    if (mismatch === undefined) this.#foreignSinceMs = undefined;
    // The first failure may be followed by a pause of the consumer, during which the feed tries no other node.
    else if (this.#failures > 0 && nowMs - (this.#foreignSinceMs ??= nowMs) >= CLUSTER_GONE_MS) throw mismatch;
    this.#failures++;
    if ((this.#status === undefined && !this.#policy.isReopened) || this.#isInterrupted) return undefined;
    this.#isInterrupted = true;
    const position = this.#cursor || undefined;
    const [cursor, resume] = this.#isLoading ? [undefined, position] : [position];
    const whole = this.#status?.whole ?? false;
    return { changes: [], cursor, resume, synced: false, reset: false, unreachableGroups: 0, whole };
  }
}
