import type { OperationKind, OperationReader } from 'norikv-protocol';
import type { Account } from '../../core/admission/account.js';
import type { OperationTrace } from '../../ports/trace.js';
import { type RequestMetrics, type Sender, STATUS_OK, statusName } from '../telemetry/request-metrics.js';

/** An operation in flight that can be cancelled. */
export interface Cancellable {
  cancel(): void;
}

interface SlotGet extends Pick<OperationReader, 'key' | 'consistency' | 'timeoutMs' | 'maxStalenessMs'> {
  readonly arrivedMs: number;
  readonly trace: OperationTrace | undefined;
}

const SLOTS_AT_FIRST = 64;
/** The status of a slot whose operation is in flight. */
const IN_FLIGHT = 255;

/**
 * The state of an `OperationRunner`'s operations, as columns, so that an operation allocates no object. The index of a
 * slot is the operation's tag. A slot is opened when its row starts, completed by its first result, and released when
 * that result is written.
 */
export class OperationSlots {
  readonly #account: Account;
  #capacity = 0;
  #ids = new Uint32Array(0);
  #kinds = new Uint8Array(0);
  #statuses = new Uint8Array(0);
  #startedMs = new Float64Array(0);
  /** What each operation holds of its account. */
  #requestBytes = new Uint32Array(0);
  #operations = new Uint16Array(0);
  /** For the value of a get that the runner has admitted itself. Otherwise -1. */
  #reservedBytes = new Int32Array(0);
  /** The rest of such a get, in case it must be repeated. */
  #consistencies = new Uint8Array(0);
  #timeoutsMs = new Uint32Array(0);
  #stalenessesMs = new Uint32Array(0);
  readonly #keys: (Uint8Array | undefined)[] = [];
  /** The writes, scans and transactions in flight. */
  readonly #cancellables: (Cancellable | undefined)[] = [];
  /** The traces of sampled operations. */
  readonly #traces = new Map<number, OperationTrace>();
  /** A stack of `#freeCount` tags. */
  #free = new Uint32Array(0);
  #freeCount = 0;
  /** The first `#doneCount` are the slots that are completed but not released. */
  #done = new Uint32Array(0);
  #doneCount = 0;

  constructor(account: Account) {
    this.#account = account;
  }

  /** The number of slots that are open and not completed. */
  get inFlight(): number {
    return this.#capacity - this.#freeCount - this.#doneCount;
  }

  /** Takes a slot for a row, which holds `requestBytes` already. @returns its tag */
  open({ id, kind, key }: OperationReader, arrivedMs: number, requestBytes: number): number {
    if (this.#freeCount === 0) this.#grow();
    const tag = this.#free[--this.#freeCount]!;
    this.#ids[tag] = id;
    this.#kinds[tag] = kind;
    this.#statuses[tag] = IN_FLIGHT;
    this.#startedMs[tag] = arrivedMs;
    this.#keys[tag] = key;
    this.#requestBytes[tag] = requestBytes;
    this.#operations[tag] = 1;
    this.#reservedBytes[tag] = -1;
    this.#account.operations.add(1);
    return tag;
  }

  /** Counts the row as so many operations. With 0, it gives its request's bytes back too. */
  weigh(tag: number, operations: number): void {
    this.#account.operations.add(operations - this.#operations[tag]!);
    this.#operations[tag] = operations;
    if (operations > 0) return;
    this.#account.requests.add(-this.#requestBytes[tag]!);
    this.#requestBytes[tag] = 0;
  }

  setGet(tag: number, { consistency, timeoutMs, maxStalenessMs }: OperationReader, reservedBytes: number): void {
    this.#consistencies[tag] = consistency;
    this.#timeoutsMs[tag] = timeoutMs;
    this.#stalenessesMs[tag] = maxStalenessMs;
    this.#reservedBytes[tag] = reservedBytes;
  }

  reservedBytesOf(tag: number): number {
    return this.#reservedBytes[tag]!;
  }

  /** Hands a get over to be repeated. Its reservation must have been freed. */
  takeGet(tag: number): SlotGet {
    this.#reservedBytes[tag] = -1;
    return {
      key: this.copyKey(tag),
      consistency: this.#consistencies[tag]!,
      arrivedMs: this.#startedMs[tag]!,
      timeoutMs: this.#timeoutsMs[tag]!,
      maxStalenessMs: this.#stalenessesMs[tag]!,
      trace: this.#traces.get(tag),
    };
  }

  /** Call for a row that may wait long. Its key is a view, and would keep the whole frame in memory. */
  copyKey(tag: number): Uint8Array {
    const key = new Uint8Array(this.#keys[tag]!);
    this.#keys[tag] = key;
    return key;
  }

  idOf(tag: number): number {
    return this.#ids[tag]!;
  }

  kindOf(tag: number): OperationKind {
    return this.#kinds[tag] as OperationKind;
  }

  isInFlight(tag: number): boolean {
    return this.#statuses[tag] === IN_FLIGHT;
  }

  setCancellable(tag: number, running: Cancellable): void {
    this.#cancellables[tag] = running;
  }

  /** Leaves the time so far out of the operation's latency. */
  restart(tag: number, nowMs: number): void {
    this.#startedMs[tag] = nowMs;
  }

  setTrace(tag: number, trace: OperationTrace): void {
    this.#traces.set(tag, trace);
  }

  /** @param status as in request-metrics.ts */
  complete(tag: number, status: number): void {
    this.weigh(tag, 0);
    this.#statuses[tag] = status;
    this.#cancellables[tag] = undefined;
    this.#done[this.#doneCount++] = tag;
  }

  /**
   * Records the metrics and ends the traces of the completed operations, and frees their slots.
   * @returns the longest time that one of them took to succeed, in seconds
   */
  release(nowMs: number, metrics: RequestMetrics, sender: Sender): number {
    let longest = 0;
    for (let i = 0; i < this.#doneCount; i++) {
      const tag = this.#done[i]!;
      const trace = this.#traces.size === 0 ? undefined : this.#traces.get(tag);
      const status = this.#statuses[tag]!;
      const seconds = (nowMs - this.#startedMs[tag]!) / 1000;
      if (seconds > longest && status === STATUS_OK) longest = seconds;
      metrics.tally(this.kindOf(tag), status, seconds, trace, this.#keys[tag], sender);
      if (trace !== undefined) {
        this.#traces.delete(tag);
        trace.end(nowMs, statusName(status));
      }
      this.#keys[tag] = undefined;
      this.#free[this.#freeCount++] = tag;
    }
    this.#doneCount = 0;
    metrics.flush();
    return longest;
  }

  /** Cancels the operations in flight that have these IDs. */
  cancel(ids: ReadonlySet<number>): void {
    for (let tag = 0; tag < this.#capacity; tag++) {
      const running = this.#cancellables[tag];
      if (running !== undefined && ids.has(this.#ids[tag]!)) running.cancel();
    }
  }

  cancelAll(): void {
    for (const running of this.#cancellables) running?.cancel();
    this.#cancellables.length = 0;
  }

  #grow(): void {
    const before = this.#capacity;
    const capacity = Math.max(SLOTS_AT_FIRST, before * 2);
    const grown = <T extends { set(from: T): void }>(to: T, from: T): T => {
      to.set(from);
      return to;
    };
    this.#ids = grown(new Uint32Array(capacity), this.#ids);
    this.#kinds = grown(new Uint8Array(capacity), this.#kinds);
    this.#statuses = grown(new Uint8Array(capacity), this.#statuses);
    this.#done = grown(new Uint32Array(capacity), this.#done);
    this.#startedMs = grown(new Float64Array(capacity), this.#startedMs);
    this.#requestBytes = grown(new Uint32Array(capacity), this.#requestBytes);
    this.#operations = grown(new Uint16Array(capacity), this.#operations);
    this.#reservedBytes = grown(new Int32Array(capacity), this.#reservedBytes);
    this.#consistencies = grown(new Uint8Array(capacity), this.#consistencies);
    this.#timeoutsMs = grown(new Uint32Array(capacity), this.#timeoutsMs);
    this.#stalenessesMs = grown(new Uint32Array(capacity), this.#stalenessesMs);
    this.#free = new Uint32Array(capacity);
    for (let tag = capacity - 1, i = 0; tag >= before; tag--, i++) this.#free[i] = tag;
    this.#freeCount = capacity - before;
    this.#capacity = capacity;
  }
}
