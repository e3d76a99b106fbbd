import type { Clock, TimerHandle } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { limitsOf, type MemoryLimited, type MemoryLimits } from '../../domain/memory-limits.js';
import { NodeError } from '../../domain/node-error.js';
import type { ReadConsistency, ResultSink } from '../../ports/kv.js';
import type { ValueSizes } from '../../ports/value-sizes.js';
import type { Refusals } from '../admission/refusals.js';

/** Enough to keep the storage's concurrent reads busy. The reads of an apply wait behind at most this many. */
export const READING_GETS_MAX = 128;
/** A waiting get fails at most this long after its deadline. */
const DEADLINE_CHECK_MS = 20;
/** Gets whose keys are cached by now take no slot, so a long queue could otherwise hold the event loop. */
const STARTS_PER_SLICE = 256;

/** A get or a read-only transaction that has missed the cache. */
export interface WaitingRead {
  readonly group: GroupId;
  readonly deadlineMs: number;
  readonly sink: Pick<ResultSink, 'failed'>;
  readonly tag: number;
}

export interface WaitingGet extends WaitingRead {
  readonly key: Uint8Array;
  readonly consistency: ReadConsistency;
  readonly sink: ResultSink;
}

export interface WaitingGetsDependencies extends MemoryLimited {
  readonly clock: Clock;
  readonly refusals: Refusals;
  readonly storage: { readonly sizes: ValueSizes };
}

/**
 * Admission control for gets that wait for the disk.
 *
 * A get is *reading* while the storage loads its value. When too many reads are in flight, further gets are *queued*
 * and start in FIFO order. When the queue is full too, they are refused.
 *
 * Invariants:
 *
 *  - Each get ends exactly once: it is started, completed, or failed on its sink.
 *  - A read keeps its slot until the storage has finished it, even if its get has failed. A stalled disk therefore
 *    accumulates no reads.
 */
export class WaitingGets<Get extends WaitingRead = WaitingGet> {
  readonly #clock: Clock;
  readonly #limits: MemoryLimits;
  readonly #refusals: Refusals;
  readonly #start: (get: Get) => void;
  readonly #sizes: ValueSizes;
  readonly #reading = new Set<Get>();
  #queued: Get[] = [];
  /** The gets before this position in `#queued` have left the queue. */
  #head = 0;
  #readsInFlight = 0;
  /** The queue continues at the end of this event loop iteration. */
  #isYielding = false;
  #deadlineTimer: TimerHandle | undefined;

  /** @param start looks up the key of a get that leaves the queue */
  constructor(deps: WaitingGetsDependencies, start: (get: Get) => void) {
    const { clock, refusals, storage } = deps;
    this.#limits = limitsOf(deps);
    this.#sizes = storage.sizes;
    this.#clock = clock;
    this.#refusals = refusals;
    this.#start = start;
  }

  /** Whether another disk read may start now. */
  get hasFreeSlot(): boolean {
    const reads = this.#readsInFlight;
    return reads < READING_GETS_MAX && reads * this.#sizes.expectedBytes < this.#limits.diskReadBytes;
  }

  /** Takes a slot for `read`, and calls `complete` or `fail` with its result unless the get has failed by then. */
  reading<T>(get: Get, read: Promise<T>, complete: (result: T) => void, fail: (error: unknown) => void): void {
    this.#readsInFlight++;
    this.#reading.add(get);
    this.#watchDeadline(get);
    read.then(
      (result) => {
        this.#releaseSlot();
        if (this.#reading.delete(get)) complete(result);
      },
      (error: unknown) => {
        this.#releaseSlot();
        if (this.#reading.delete(get)) fail(error);
      },
    );
  }

  /** Takes a slot for a read whose result no get awaits. */
  discard(read: Promise<unknown>): void {
    this.#readsInFlight++;
    read.then(this.#releaseSlot, this.#releaseSlot);
  }

  /** Queues a get until a slot is free, or refuses it. */
  enqueue(get: Get): void {
    const { queuedReads } = this.#limits;
    if (this.#queued.length - this.#head >= queuedReads) {
      const message = `Too many reads are waiting for the disk of this node (${queuedReads}). Retry later.`;
      get.sink.failed(get.tag, this.#refusals.full(message));
      return;
    }
    this.#queued.push(get);
    this.#watchDeadline(get);
  }

  /** Fails the selected gets, whether they are reading or queued. */
  fail(isSelected: (get: Get) => boolean, error: () => NodeError): void {
    const queued = this.#queued.slice(this.#head);
    const selected = [...this.#reading, ...queued].filter(isSelected);
    if (selected.length === 0) return;
    this.#queued = queued.filter((get) => !isSelected(get));
    this.#head = 0;
    for (const get of selected) this.#reading.delete(get);
    const reason = error();
    for (const { sink, tag } of selected) sink.failed(tag, reason);
  }

  readonly #releaseSlot = (): void => {
    this.#readsInFlight--;
    if (!this.#isYielding) this.#startQueued();
  };

  readonly #startQueued = (): void => {
    this.#isYielding = false;
    for (let started = 0; this.hasFreeSlot && this.#head < this.#queued.length; started++) {
      if (started === STARTS_PER_SLICE) {
        this.#isYielding = true;
        this.#clock.nextTurn(this.#startQueued);
        break;
      }
      this.#start(this.#queued[this.#head++]!);
    }
    if (this.#head > 0 && 2 * this.#head >= this.#queued.length) {
      this.#queued = this.#queued.slice(this.#head);
      this.#head = 0;
    }
  };

  /** One timer serves all gets, because nearly all of them complete long before their deadline. */
  #watchDeadline({ deadlineMs }: Get): void {
    if (deadlineMs !== Number.POSITIVE_INFINITY) this.#scheduleDeadlineCheck();
  }

  #scheduleDeadlineCheck(): void {
    this.#deadlineTimer ??= this.#clock.setTimer(DEADLINE_CHECK_MS, this.#checkDeadlines, { unref: true });
  }

  readonly #checkDeadlines = (): void => {
    this.#deadlineTimer = undefined;
    const nowMs = this.#clock.monotonic();
    this.fail(({ deadlineMs }) => deadlineMs <= nowMs, deadlineExceeded);
    if (this.#reading.size > 0 || this.#head < this.#queued.length) this.#scheduleDeadlineCheck();
  };
}

const deadlineExceeded = (): NodeError =>
  new NodeError('DEADLINE_EXCEEDED', 'The deadline passed while the read was waiting for the disk.');
