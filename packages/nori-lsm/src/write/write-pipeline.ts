import { copyOf } from '../base/bytes.js';
import { closedError, type LsmError, toLsmError } from '../base/errors.js';
import type { Durability } from '../base/options.js';
import { type Condition, ConditionEvaluator, type ConditionSource } from './conditions.js';
import { LogRecord, operationBytes } from './log-record.js';

const GROUP_BYTES_FIRST = 512;
const POOLED_RECORDS_MAX = 4;
const POOLED_BYTES_MAX = 256 * 1024;
const NO_CONDITIONS: readonly Condition[] = [];
/** Maximum number of calls in a conditional group. */
const CONDITIONAL_CALLS_MAX = 1000;

/** What the pipeline needs from the WAL. */
export interface RecordLog {
  append(record: Uint8Array, options: { readonly durability: 'sync' | 'batch' | 'os' }): Promise<number>;
}

/** What the pipeline needs from the engine. */
export interface WriteTarget extends ConditionSource {
  /** Starts the disk reads that the conditions need. Undefined if there are none to wait for. Never rejects. */
  prefetch?(conditions: readonly Condition[]): Promise<unknown> | undefined;
  /** The next sequence number to be allocated. */
  readonly nextSequence: number;
  /** Allocates `count` sequence numbers and returns the first. */
  takeSequence(count: number): number;
  /** Runs `callback` in the next event loop iteration, after the I/O of this one has started. */
  nextTurn(callback: () => void): void;
  /** Inserts a record into the memtable, if there is room, without making it visible. */
  insertAhead(record: Uint8Array): void;
  /** Removes a record that was inserted ahead. */
  rollBack(record: Uint8Array): void;
  /** Makes a record visible, inserting it first if necessary. `position` is its WAL position, if already known. */
  applyRecord(record: Uint8Array, position: number | undefined): void;
  /** Returns undefined if writes are not stalled, else a promise for the end of the stall. */
  waitWritable(): Promise<void> | undefined;
  /** Flushes all applied writes to tables. */
  flushApplied(): Promise<void>;
}

/** One call in a conditional group. */
interface ConditionalCall {
  readonly conditions: readonly Condition[];
  readonly record: LogRecord;
  readonly reject: (error: LsmError) => void;
  /** A condition failure that depends on a pending write of the group. It is reported only if the group succeeds. */
  error: LsmError | undefined;
}

/** Operations that share one WAL record and one promise. */
class WriteGroup {
  readonly durability: Durability;
  record: LogRecord;
  readonly done: Promise<void>;
  resolve!: () => void;
  reject!: (error: LsmError) => void;
  isOpen = true;
  bytes: Uint8Array | undefined;
  state: 'waiting' | 'logged' | 'failed' = 'waiting';
  isApplied = false;
  position: number | undefined;
  error: LsmError | undefined;
  /** Set in a conditional group until its calls are evaluated. */
  calls: ConditionalCall[] | undefined;
  /** Total record size of `calls`. */
  callBytes = 0;
  /** The calls whose conditions are waiting for the disk. */
  prefetching = 0;

  constructor(durability: Durability, record: LogRecord) {
    this.durability = durability;
    this.record = record;
    this.done = new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
  }
}

/**
 * The write path of a database with a WAL: group commit, with the memtable insert overlapping the WAL write.
 *
 * A write must not be visible before it is logged, or a reader could see a value that a crash then removes. Inserting
 * it only afterwards would leave the CPU idle while the disk works, and the disk idle during the insert. So the insert
 * comes early, and stays hidden. For example, readers see sequence 40 while entries 41 to 45 are in the memtable and on
 * their way to the disk. When the WAL acknowledges them, the visible sequence number becomes 45.
 *
 * 1. Group. A write is copied into the open group. Writes in the same tick with the same durability share a group, up
 *    to a size limit.
 * 2. Append. In a microtask, once writes are not stalled, the group gets its sequence numbers and is appended to the
 *    WAL as one record.
 * 3. Insert. While the WAL writes, the record is inserted into the memtable above the visible sequence number.
 * 4. Apply. When the WAL acknowledges the record, it becomes visible and the group's promise resolves. If the WAL
 *    fails, the insert is rolled back and the promise rejects.
 *
 * Invariants:
 * - Call order, WAL order, sequence number order and visibility order are the same.
 * - A group is atomic, because it is one record.
 * - A write is visible only after it is logged, unless its durability is `none`. Such a group is applied as soon as all
 *   earlier ones are. If its append then fails, no further group is appended until the memtable has been flushed.
 *   Writes fail while that flush fails.
 *
 * Conditional writes form their own groups, which later unconditional writes may join. Such a group waits until nothing
 * is in flight, so all earlier writes have been applied or have failed. Its calls are then evaluated in order, each
 * seeing the writes of the calls before it. Those that pass continue at step 2 as one record. While reads are deferred,
 * each call starts the reads for its conditions at once, so that they overlap, and the group also waits for those.
 */
export class WritePipeline {
  readonly #log: RecordLog;
  readonly #groupBytesMax: number;
  readonly #target: WriteTarget;
  /** Groups not yet appended to the WAL. The last one may be open. */
  readonly #unsent: WriteGroup[] = [];
  /** Appended groups that have not settled, in WAL order. */
  readonly #inFlight: WriteGroup[] = [];
  readonly #pool: LogRecord[] = [];
  #isScheduled = false;
  #isInsertScheduled = false;
  /** Appending is paused while this is above zero. */
  #blocks = 0;
  /** The next group is conditional and waits until nothing is in flight. */
  #awaitsDrain = false;
  /** Groups that were applied but whose append failed. `#unloggedFlushed` counts those flushed since. */
  #unlogged = 0;
  #unloggedFlushed = 0;
  #isClosing = false;
  #idle: (() => void) | undefined;
  /** Callers of `exclusive` that wait until nothing is in flight. */
  #drained: (() => void)[] = [];

  /** @param groupBytesMax the size limit of a group with more than one call */
  constructor(log: RecordLog, target: WriteTarget, groupBytesMax: number) {
    this.#groupBytesMax = groupBytesMax;
    this.#log = log;
    this.#target = target;
  }

  /** Copies one operation into a group and returns the group's promise. */
  add(durability: Durability, kind: number, key: Uint8Array, value: Uint8Array, expiresAtMs: number): Promise<void> {
    const bytes = operationBytes(key.length, value.length);
    const last = this.#unsent.at(-1);
    if (last?.calls !== undefined && this.#acceptsCall(last, durability, bytes)) {
      const record = this.takeRecord();
      record.add(kind, key, value, expiresAtMs);
      return this.#addCall(last, record, NO_CONDITIONS);
    }
    const group = this.#groupFor(durability, bytes);
    group.record.add(kind, key, value, expiresAtMs);
    return group.done;
  }

  /**
   * Returns an empty record for a batch. Pass it to {@link addRecord}, {@link addConditional} or {@link dropRecord}.
   */
  takeRecord(): LogRecord {
    return this.#pool.pop() ?? new LogRecord(GROUP_BYTES_FIRST);
  }

  /** As {@link add}, for all operations of a record from {@link takeRecord}. */
  addRecord(durability: Durability, record: LogRecord): Promise<void> {
    const open = this.#unsent.at(-1);
    if (open?.calls !== undefined && this.#acceptsCall(open, durability, record.size)) {
      return this.#addCall(open, record, NO_CONDITIONS);
    }
    const last = this.#joinable(durability, record.size);
    if (last === undefined) return this.#begin(durability, record).done;
    last.record.addAll(record);
    this.dropRecord(record);
    return last.done;
  }

  /**
   * Adds a record, possibly empty, that is written only if all conditions hold. Copies the keys of the conditions. The
   * returned promise is not shared.
   */
  addConditional(durability: Durability, record: LogRecord, conditions: readonly Condition[]): Promise<void> {
    const copies = conditions.map((condition) => ({ ...condition, key: copyOf(condition.key) }));
    const group = this.#conditionalGroupFor(durability, record.size);
    const prefetch = this.#target.prefetch?.(copies);
    if (prefetch !== undefined) {
      group.prefetching++;
      void prefetch.then(() => --group.prefetching === 0 && this.#schedule());
    }
    return this.#addCall(group, record, copies);
  }

  #addCall(group: WriteGroup, record: LogRecord, conditions: readonly Condition[]): Promise<void> {
    group.callBytes += record.size;
    // The evaluator does not track range deletes, so later calls must go to a new group.
    if (record.hasRanges) group.isOpen = false;
    return new Promise((resolve, reject) => {
      const call: ConditionalCall = { conditions, record, reject, error: undefined };
      group.calls!.push(call);
      group.done.then(() => (call.error === undefined ? resolve() : reject(call.error)), reject);
    });
  }

  /** Recycles a record that is no longer needed. */
  dropRecord(record: LogRecord): void {
    if (record.capacity > POOLED_BYTES_MAX || this.#pool.length >= POOLED_RECORDS_MAX) return;
    record.clear();
    this.#pool.push(record);
  }

  /** Drops the records that are kept for reuse. */
  releaseMemory(): void {
    this.#pool.length = 0;
  }

  /** Resolves once all earlier writes have succeeded or failed. */
  async settled(): Promise<void> {
    await (this.#unsent.at(-1) ?? this.#inFlight.at(-1))?.done.catch(() => {});
  }

  /** Runs `work` once nothing is in flight, and pauses appending until it is done. */
  async exclusive(work: () => Promise<void>): Promise<void> {
    this.#blocks++;
    try {
      if (this.#inFlight.length > 0) await new Promise<void>((resolve) => this.#drained.push(resolve));
      // As before any append, first flush the writes that are visible but not logged.
      while (this.#mustFlush) await this.#flushUnlogged();
      await work();
    } finally {
      this.#blocks--;
      this.#send();
    }
  }

  /**
   * Rejects stalled writes, waits for the rest, and tries to flush writes that are visible but not logged. Nothing may
   * be added afterwards.
   */
  async close(): Promise<void> {
    if (this.#blocks > 0 || this.#mustFlush) this.#failUnsent(closedError());
    this.#isClosing = true;
    if (this.#unsent.length + this.#inFlight.length > 0) await new Promise<void>((resolve) => (this.#idle = resolve));
    // If this fails, those writes are lost. They had durability `none`, which allows that.
    if (this.#mustFlush) await this.#flushUnlogged().catch(() => {});
  }

  #groupFor(durability: Durability, bytes: number): WriteGroup {
    return this.#joinable(durability, bytes) ?? this.#begin(durability, this.takeRecord());
  }

  /** The open group, if it accepts `bytes` more. */
  #joinable(durability: Durability, bytes: number): WriteGroup | undefined {
    const last = this.#unsent.at(-1);
    const isFitting = last?.isOpen && last.durability === durability && last.record.size + bytes <= this.#groupBytesMax;
    return isFitting && last.calls === undefined ? last : undefined;
  }

  #conditionalGroupFor(durability: Durability, bytes: number): WriteGroup {
    const last = this.#unsent.at(-1);
    if (last !== undefined && this.#acceptsCall(last, durability, bytes)) return last;
    const group = this.#begin(durability, this.takeRecord());
    group.calls = [];
    return group;
  }

  /** True if a call may join this conditional group. */
  #acceptsCall(
    { isOpen, calls, callBytes, durability: of }: WriteGroup,
    durability: Durability,
    bytes: number,
  ): boolean {
    const hasRoom = calls !== undefined && calls.length < CONDITIONAL_CALLS_MAX;
    return hasRoom && isOpen && of === durability && callBytes + bytes <= this.#groupBytesMax;
  }

  #begin(durability: Durability, record: LogRecord): WriteGroup {
    const last = this.#unsent.at(-1);
    if (last !== undefined) last.isOpen = false;
    const group = new WriteGroup(durability, record);
    this.#unsent.push(group);
    this.#schedule();
    return group;
  }

  #schedule(): void {
    if (this.#isScheduled || this.#blocks > 0) return;
    this.#isScheduled = true;
    // A microtask lets the other writes of this tick join the group.
    Promise.resolve().then(() => {
      this.#isScheduled = false;
      this.#send();
    });
  }

  #send(): void {
    while (this.#unsent.length > 0 && this.#blocks === 0) {
      const wait = this.#isClosing ? undefined : this.#mustFlush ? this.#flushUnlogged() : this.#target.waitWritable();
      if (wait !== undefined) this.#block(wait);
      else if (this.#unsent[0]!.calls === undefined) this.#append(this.#unsent.shift()!);
      else if (this.#inFlight.length > 0) {
        this.#awaitsDrain = true;
        return;
      } else if (this.#unsent[0]!.prefetching > 0) {
        // Further calls would keep it waiting.
        this.#unsent[0]!.isOpen = false;
        return;
      } else this.#appendPassed(this.#unsent.shift()!);
    }
  }

  /** Evaluates the calls of a conditional group and appends those that pass. */
  #appendPassed(group: WriteGroup): void {
    const target = this.#target;
    const evaluator = new ConditionEvaluator(target);
    const calls = group.calls!;
    const { record } = group;
    for (const call of calls) {
      try {
        evaluator.check(call.conditions);
        // A single call keeps its record, which saves copying a large one.
        if (calls.length === 1) group.record = call.record;
        else {
          evaluator.count(call.record, target.nextSequence + record.count);
          record.addAll(call.record);
        }
      } catch (thrown) {
        const error = toLsmError(thrown, 'Cannot write');
        // The failure depends on a pending write, so it is valid only if the group succeeds.
        if (evaluator.foundPending) call.error = error;
        else call.reject(error);
      }
      if (group.record !== call.record) this.dropRecord(call.record);
    }
    group.calls = undefined;
    if (group.record !== record) this.dropRecord(record);
    if (group.record.count > 0) {
      this.#append(group);
      return;
    }
    group.isOpen = false;
    group.resolve();
    this.dropRecord(group.record);
    this.#notifyIdle();
  }

  #notifyIdle(): void {
    if (this.#unsent.length + this.#inFlight.length === 0) this.#idle?.();
  }

  get #mustFlush(): boolean {
    return this.#unlogged > this.#unloggedFlushed;
  }

  async #flushUnlogged(): Promise<void> {
    const unlogged = this.#unlogged;
    await this.#target.flushApplied();
    this.#unloggedFlushed = unlogged;
  }

  /** Pauses appending until `wait` resolves. If it rejects, all unsent groups fail. */
  #block(wait: Promise<void>): void {
    this.#blocks++;
    wait.then(
      () => {
        this.#blocks--;
        this.#send();
      },
      (thrown: unknown) => {
        this.#blocks--;
        this.#failUnsent(toLsmError(thrown, 'Cannot write'));
      },
    );
  }

  #failUnsent(error: LsmError): void {
    for (const group of this.#unsent.splice(0)) {
      group.isOpen = false;
      group.reject(error);
    }
    this.#notifyIdle();
  }

  #append(group: WriteGroup): void {
    group.isOpen = false;
    const { record, durability } = group;
    group.bytes = record.seal(this.#target.takeSequence(record.count));
    this.#inFlight.push(group);
    let appended: Promise<number>;
    try {
      appended = this.#log.append(group.bytes, { durability: durability === 'none' ? 'os' : durability });
    } catch (error) {
      appended = Promise.reject(error);
    }
    appended.then(
      (position) => {
        group.state = 'logged';
        group.position = position;
        this.#advance();
      },
      (thrown: unknown) => {
        group.state = 'failed';
        group.error = toLsmError(thrown, 'Cannot write to the WAL');
        if (!group.isApplied) this.#target.rollBack(group.bytes!);
        this.#advance();
      },
    );
    if (durability === 'none') this.#advance();
    else this.#scheduleInsert();
  }

  /** Inserts the groups in flight in the next event loop iteration, while the WAL is writing them. */
  #scheduleInsert(): void {
    if (this.#isInsertScheduled) return;
    this.#isInsertScheduled = true;
    this.#target.nextTurn(() => {
      this.#isInsertScheduled = false;
      for (const group of this.#inFlight) {
        if (!group.isApplied && group.state === 'waiting') this.#insertAhead(group.bytes!);
      }
    });
  }

  #insertAhead(record: Uint8Array): void {
    try {
      this.#target.insertAhead(record);
    } catch {
      // The apply step inserts the record again and reports the error.
      this.#target.rollBack(record);
    }
  }

  /** Applies and settles the groups that are ready, in order. */
  #advance(): void {
    for (const group of this.#inFlight) {
      if (group.isApplied) continue;
      if (group.state === 'failed') continue;
      if (group.state === 'waiting' && group.durability !== 'none') break;
      this.#apply(group);
    }
    while (this.#inFlight.length > 0 && this.#inFlight[0]!.state !== 'waiting') this.#settle(this.#inFlight.shift()!);
    if (this.#inFlight.length === 0) for (const resolve of this.#drained.splice(0)) resolve();
    if (this.#awaitsDrain && this.#inFlight.length === 0) {
      this.#awaitsDrain = false;
      this.#send();
    }
    this.#notifyIdle();
  }

  #apply(group: WriteGroup): void {
    group.isApplied = true;
    try {
      this.#target.applyRecord(group.bytes!, group.position);
    } catch (thrown) {
      group.error = toLsmError(thrown, 'Cannot apply a write');
    }
    if (group.error === undefined) group.resolve();
    else group.reject(group.error);
  }

  #settle(group: WriteGroup): void {
    if (group.state === 'failed') {
      if (!group.isApplied) group.reject(group.error!);
      else {
        this.#unlogged++;
        this.#block(this.#flushUnlogged());
      }
    }
    this.dropRecord(group.record);
  }
}
