import type { Clock } from 'nori-io';
import { nextTick } from 'nori-observe/time';
import {
  type AtomicKind,
  encodeTxnResponse,
  isWritingTxn,
  LIMITS,
  OPERATION_KIND,
  type OperationColumns,
  type OperationReader,
  scanResponseSize,
  validateOperationFrame,
} from 'norikv-protocol';
import { type Account, SMALL_RESULT_BYTES } from '../../core/admission/account.js';
import { AdmittedGet, endGet } from '../../core/admission/admitted-get.js';
import { admitScan, admitTxn, isWaiter, operationsOf } from '../../core/admission/admitted-reads.js';
import { scanOrList } from '../../core/scan/listing.js';
import { inMicrotask } from '../../core/time/waiting.js';
import type { Holder } from '../../domain/holders.js';
import { type BatchWrite, batchNeedsTxn } from '../../domain/kv/batch-txn.js';
import { isLongPoll } from '../../domain/kv/txn.js';
import type { TxnMessage } from '../../domain/kv/txn-message.js';
import { LIGHT } from '../../domain/memory-limits.js';
import { NodeError } from '../../domain/node-error.js';
import type {
  KvOperations,
  ReadConsistency,
  ResultSink,
  WriteIdentity,
  WriteOperation,
  WriteRequest,
} from '../../ports/kv.js';
import type { Logger } from '../../ports/logger.js';
import type { OperationTrace, Tracing } from '../../ports/trace.js';
import { writeAsTxn } from '../requests/write-as-txn.js';
import { noteTrace } from '../telemetry/failed-traces.js';
import {
  operationName,
  type RequestMetrics,
  STATUS_NOT_FOUND,
  STATUS_OK,
  statusOfError,
} from '../telemetry/request-metrics.js';
import { errorDetail, toNodeError } from './error-details.js';
import { type Cancellable, OperationSlots } from './operation-slots.js';
import { RESULT, ResultColumns, type ResultValue } from './result-columns.js';
import { ScanCancellation } from './scan-cancellation.js';
import { decodeScanRequest, toScanQuery } from './scan-messages.js';
import { RunningTxn, txnOfRow, undeliverableResult } from './txn-row.js';
import { type WaitingFrame, WaitingFrames } from './waiting-frames.js';

/** Where results go. */
export interface RunnerOutput {
  /** Consumes the results synchronously. The object is reused after the call. */
  write(results: ResultColumns): void;
  /** True while the output buffer is full. Call {@link OperationRunner.advance} when it drains. */
  readonly congested: boolean;
  /** Called after results were written outside of a {@link OperationRunner.submit}. */
  settled(): void;
}

/** What serves one stream or call. */
export interface RunnerContext {
  readonly account: Account;
  readonly node: KvOperations;
  readonly clock: Clock;
  readonly metrics: RequestMetrics;
  readonly logger: Logger;
  /** Default: no tracing. */
  readonly tracing?: Tracing | undefined;
}

export interface RunnerOptions extends RunnerContext {
  readonly output: RunnerOutput;
  /** Writes all results at once, after the last. Values beyond the response limit fail. For a `batch` account. */
  readonly whole?: boolean;
  /** Deadline of all operations, on the monotonic clock. Default: none. */
  readonly deadlineMs?: number;
}

/** Results are flushed as soon as they reach this size. */
const FLUSH_BYTES = 128 * 1024;
/** Space reserved in a response for the IDs, versions and errors of its rows. */
const RESPONSE_SLACK_BYTES = 1024 * 1024;
/**
 * Gets started per event loop iteration. Their results are sent while the next ones are read, so client and node work
 * in parallel, and a large frame does not block other requests. The reads of transactions count as gets.
 */
const GETS_PER_SLICE = 64;
/** Scans that start together share their socket writes. Each may use a time slice, so they must be few. */
const SCANS_PER_SLICE = 4;
/** Writes that start together share an entry. */
const WRITES_PER_SLICE = 512;
/** What starting a get and a transaction costs the node, as a multiple of a put. */
const GET_COST = 1 / 4;
const TXN_COST = 4;
/** A success that took this long shows that the node works, but has a queue. */
const SLOW_SECONDS = 1;

const CONSISTENCIES: readonly ReadConsistency[] = ['linearizable', 'lease', 'linearizable', 'stale_ok'];

const writeKindOf = (kind: AtomicKind): WriteOperation['kind'] => {
  switch (kind) {
    case OPERATION_KIND.put:
      return 'put';
    case OPERATION_KIND.delete:
      return 'delete';
    default:
      // The node's validation refuses it.
      return kind satisfies never;
  }
};

class RunningWrite implements WriteRequest, Cancellable {
  cancelled = false;

  constructor(
    readonly operations: readonly WriteOperation[],
    readonly identity: WriteIdentity | undefined,
    readonly deadlineMs: number,
    readonly sink: ResultSink,
    readonly trace: OperationTrace | undefined,
  ) {}

  cancel(): void {
    this.cancelled = true;
  }
}

/**
 * Runs the operation frames of one `Pipeline` stream or `Batch` call, independently of the transport.
 *
 * 1. `submit` validates a frame and queues it. An invalid frame is rejected as a whole.
 * 2. `#run` starts its rows in order. Each operation takes a slot, whose index is the tag passed to the node.
 * 3. The node delivers results by tag, in any order, through the `ResultSink` methods. They are appended to `#results`.
 * 4. `#flush` records the metrics, frees the slots and writes all pending results as one frame.
 *
 * Invariants:
 *
 * - A slot is freed only when its result is written, and only the first result for a slot counts.
 * - A row is started only if its account and the node's slice have room (docs/rules.md, 24), and the output is not
 *   congested. A read without room for its result waits by itself, and the rows behind it go on.
 * - The runner allocates nothing for a get that need not wait, but its result row.
 * - After `close`, results are dropped, and writes that the node has not started are cancelled.
 */
export class OperationRunner implements ResultSink {
  readonly #node: KvOperations;
  readonly #clock: Clock;
  readonly #metrics: RequestMetrics;
  readonly #logger: Logger;
  readonly #tracing: Tracing | undefined;
  readonly #output: RunnerOutput;
  readonly #flushBytes: number;
  readonly #whole: boolean;
  readonly #deadlineMs: number;

  readonly #account: Account;
  readonly #frames: WaitingFrames;
  readonly #reader: OperationReader;
  readonly #slots: OperationSlots;
  readonly #results = new ResultColumns();
  /** IDs that were cancelled before their row started. Empty when no frame is queued. */
  readonly #cancelledIds = new Set<number>();

  /** The queued rows have been held back, so each is tested for whether it can still meet its deadline. */
  #isBehind = false;
  /** Why the row that is being started is refused. */
  #refusal: NodeError | undefined;
  /** The last deadline that this run found far enough away. Most rows share it, and so need not read the clock. */
  #timelyDeadlineMs = Number.NaN;
  #awaitsSlice = false;
  #corked = false;
  #running = false;
  #turnScheduled = false;
  #closed = false;

  constructor(options: RunnerOptions) {
    this.#account = options.account;
    this.#frames = new WaitingFrames(options.account.requests);
    this.#reader = this.#frames.reader;
    this.#slots = new OperationSlots(options.account);
    this.#node = options.node;
    this.#clock = options.clock;
    this.#metrics = options.metrics;
    this.#logger = options.logger;
    this.#tracing = options.tracing;
    this.#output = options.output;
    this.#flushBytes = options.whole ? Number.POSITIVE_INFINITY : FLUSH_BYTES;
    this.#whole = options.whole ?? false;
    this.#deadlineMs = options.deadlineMs ?? Number.POSITIVE_INFINITY;
  }

  get holder(): Holder {
    return this.#account.holder;
  }

  /** True when every submitted operation has completed and its result has been written. */
  get idle(): boolean {
    return this.#slots.inFlight === 0 && this.#frames.rows === 0 && this.#results.count === 0;
  }

  /** Holds results back until {@link uncork}, so that the frames of one chunk get one response. */
  cork(): void {
    this.#corked = true;
  }

  /** Writes the results held since {@link cork}. */
  uncork(): void {
    this.#corked = false;
    this.#flush();
  }

  /**
   * Applies a frame's cancellations, and starts its operations as soon as there is room.
   *
   * @param arrivedMs if the frame has waited in a buffer
   * @throws NodeError `INVALID_ARGUMENT` if the frame is inconsistent; none of it is run
   */
  submit(frame: OperationColumns, arrivedMs?: number): void {
    this.#account.keepRequest(0);
    const wrong = validateOperationFrame(frame);
    if (wrong !== undefined) throw new NodeError('INVALID_ARGUMENT', `Invalid operation frame: ${wrong}`);
    if (frame.cancels.length > 0) this.#cancel(frame.cancels);
    if (frame.keys.length === 0) return;
    this.#frames.push(frame, arrivedMs ?? this.#clock.monotonic());
    this.#isBehind ||= arrivedMs !== undefined;
    this.#run();
    if (!this.#corked) this.#flush();
  }

  /** Resumes after congestion has ended. */
  advance(): void {
    this.#run();
    this.#flush();
    this.#output.settled();
  }

  /** Drops all results; writes that the node has not started are cancelled. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#frames.clear();
    this.#results.clear();
    this.#slots.cancelAll();
  }

  value(tag: number, value: ResultValue, term: number, index: number, expiresAtMs: number): void {
    if (this.#isOver(tag)) return;
    if (!this.#fits(value)) {
      this.#account.host.slices.spend(0, value.length);
      const message = 'The values of this batch exceed the response size limit; request fewer keys';
      this.failed(tag, new NodeError('RESOURCE_EXHAUSTED', message));
      return;
    }
    const reserved = this.#slots.reservedBytesOf(tag);
    if (reserved >= 0 && !endGet(this.#account, reserved, value.length)) {
      this.#awaitRoom(tag, value.length);
      return;
    }
    this.#results.addValue(this.#slots.idOf(tag), value, term, index, expiresAtMs);
    this.#complete(tag, STATUS_OK);
  }

  absent(tag: number): void {
    if (this.#isOver(tag)) return;
    const reserved = this.#slots.reservedBytesOf(tag);
    if (reserved > 0) endGet(this.#account, reserved, 0);
    this.#results.add(this.#slots.idOf(tag), RESULT.notFound, 0, 0);
    this.#complete(tag, STATUS_NOT_FOUND);
  }

  written(tag: number, term: number, index: number, existed: boolean): void {
    if (this.#isOver(tag)) return;
    this.#account.host.hasWritten = true;
    this.#results.add(this.#slots.idOf(tag), existed ? RESULT.done : RESULT.notFound, term, index);
    this.#complete(tag, existed ? STATUS_OK : STATUS_NOT_FOUND);
  }

  failed(tag: number, error: NodeError): void {
    if (this.#isOver(tag)) return;
    const reserved = this.#slots.reservedBytesOf(tag);
    if (reserved > 0) this.#account.endRead(reserved, 0);
    this.#results.addError(this.#slots.idOf(tag), errorDetail(error));
    this.#complete(tag, statusOfError(error.code));
  }

  postpone(tag: number, isLarge: boolean): boolean {
    if (this.#isOver(tag)) return true;
    const reserved = this.#slots.reservedBytesOf(tag);
    if (!isLarge && !this.#account.shouldPostpone(reserved)) return false;
    this.#account.endRead(reserved, 0);
    this.#awaitRoom(tag, isLarge ? LIMITS.valueBytesMax : 0);
    return true;
  }

  #isOver(tag: number): boolean {
    return this.#closed || !this.#slots.isInFlight(tag);
  }

  /** Whether the response has room for a value. */
  #fits(value: ResultValue): boolean {
    return !this.#whole || this.#results.bytes + value.length <= LIMITS.responseBytesMax - RESPONSE_SLACK_BYTES;
  }

  #complete(tag: number, status: number): void {
    this.#slots.complete(tag, status);
    if (this.#results.bytes >= this.#flushBytes) this.#flush();
    if (!this.#corked && !this.#running) this.#scheduleFlush();
  }

  /** Starts a trace for the current row, if it is sampled. */
  #beginTrace(tag: number, arrivedMs: number): OperationTrace | undefined {
    const trace = this.#tracing!.begin(operationName(this.#slots.kindOf(tag)), arrivedMs, this.#reader.traceparent);
    if (trace !== undefined) this.#slots.setTrace(tag, trace);
    return trace;
  }

  /**
   * Flushes once all results that are available now have arrived: a `nextTick` queued from a microtask runs after all
   * microtasks. Flushing at the end of the event loop iteration would be too late, because HTTP/2 would send the data
   * only in the next one.
   */
  #scheduleFlush(): void {
    if (this.#turnScheduled) return;
    this.#turnScheduled = true;
    inMicrotask(() => nextTick(this.#onTurn));
  }

  #scheduleTurn(): void {
    if (this.#turnScheduled) return;
    this.#turnScheduled = true;
    this.#clock.nextTurn(this.#onTurn);
  }

  readonly #onTurn = (): void => {
    this.#turnScheduled = false;
    if (!this.#closed) this.advance();
  };

  #flush(): void {
    if (this.#results.count === 0 || this.#closed) return;
    if (this.#whole && (this.#slots.inFlight > 0 || this.#frames.rows > 0)) return;
    const seconds = this.#slots.release(this.#clock.monotonic(), this.#metrics, this.#node);
    // The node is slow but works. Without a keepalive, the SDKs would also send the waiting operations to other nodes.
    if (seconds >= SLOW_SECONDS && this.#slots.inFlight + this.#frames.rows > LIGHT.operations)
      this.#account.keepAlive?.();
    this.#output.write(this.#results);
    this.#results.clear();
  }

  #run(): void {
    if (this.#running || this.#closed || this.#frames.rows === 0) return;
    this.#running = true;
    this.#timelyDeadlineMs = Number.NaN;
    const frames = this.#frames;
    const isLight = frames.rows + this.#slots.inFlight <= LIGHT.operations;
    let gets = 0;
    while (frames.rows > 0) {
      if (gets >= GETS_PER_SLICE) {
        this.#scheduleTurn();
        break;
      }
      if (!this.#admitsRow(isLight)) {
        this.#isBehind = true;
        break;
      }
      gets += this.#startRow(frames.first);
    }
    if (frames.rows === 0) {
      frames.rest();
      this.#cancelledIds.clear();
      this.#isBehind = false;
    }
    this.#running = false;
  }

  /** Whether the next row may be started or refused now. Otherwise `advance` is called when that may have changed. */
  #admitsRow(isLight: boolean): boolean {
    if (this.#output.congested) return false;
    const { operations, host } = this.#account;
    if (!host.slices.hasRoom(isLight)) {
      if (!this.#awaitsSlice) host.slices.wait(this.#onSlice, isLight);
      this.#awaitsSlice = true;
      return false;
    }
    const fits = operations.fits(1);
    this.#refusal = undefined;
    if (fits && !this.#isBehind) return true;
    const { arrivedMs } = this.#frames.first;
    const deadlineMs = this.#deadline(arrivedMs, this.#frames.timeoutMs);
    if (deadlineMs !== this.#timelyDeadlineMs) this.#refusal = host.refusals.ifLate(arrivedMs, deadlineMs);
    if (this.#refusal === undefined) this.#timelyDeadlineMs = deadlineMs;
    if (fits || this.#refusal !== undefined) return true;
    if (!operations.isWaiting) operations.wait({ amount: 1, deadlineMs, resume: this.#resume, fail: this.#onLate });
    return false;
  }

  readonly #resume = (): void => {
    if (!this.#closed) this.advance();
  };

  readonly #onLate = (): void => {
    if (!this.#account.isClosed) this.#scheduleTurn();
  };

  readonly #onSlice = (): void => {
    this.#awaitsSlice = false;
    this.#resume();
  };

  /** Starts the next row. @returns its share of {@link GETS_PER_SLICE} */
  #startRow({ columns, clientId, arrivedMs }: WaitingFrame): number {
    this.#frames.next();
    const { kind } = this.#reader;
    switch (kind) {
      case OPERATION_KIND.get:
        this.#startGet(arrivedMs);
        return 1;
      case OPERATION_KIND.put:
      case OPERATION_KIND.delete:
        this.#startWrite(kind, columns, clientId, arrivedMs);
        return GETS_PER_SLICE / WRITES_PER_SLICE;
      case OPERATION_KIND.txn:
      case OPERATION_KIND.readTxn:
        return (
          this.#startTxn(txnOfRow(this.#reader), columns, clientId, arrivedMs) || GETS_PER_SLICE / WRITES_PER_SLICE
        );
      case OPERATION_KIND.scan:
        void this.#startScan(arrivedMs);
        return GETS_PER_SLICE / SCANS_PER_SLICE;
      default: {
        const message = `This node cannot execute operations of kind ${kind satisfies never}. Nothing was done.`;
        this.failed(this.#open(arrivedMs), new NodeError('UNIMPLEMENTED', message));
        return 0;
      }
    }
  }

  /** Takes a slot for the reader's row. @returns its tag */
  #open(arrivedMs: number): number {
    const bytes = this.#frames.rowBytes;
    this.#account.host.slices.spend(
      this.#reader.kind === OPERATION_KIND.get ? GET_COST : 1,
      this.#refusal === undefined ? bytes : 0,
    );
    return this.#slots.open(this.#reader, arrivedMs, bytes);
  }

  #startGet(arrivedMs: number): void {
    const reader = this.#reader;
    const tag = this.#open(arrivedMs);
    if (this.#isRefused(tag)) return;
    const consistency = CONSISTENCIES[reader.consistency]!;
    const trace = this.#tracing && this.#beginTrace(tag, arrivedMs);
    const { valueBytes, responses } = this.#account;
    const reserved = valueBytes > SMALL_RESULT_BYTES ? valueBytes : 0;
    this.#slots.setGet(tag, reader, reserved);
    if (reserved > 0 && !responses.take(reserved)) {
      this.#awaitRoom(tag, 0);
      return;
    }
    try {
      const deadlineMs = this.#deadline(arrivedMs, reader.timeoutMs);
      this.#node.get(reader.key, consistency, deadlineMs, this, tag, reader.maxStalenessMs, trace);
    } catch (error) {
      this.failed(tag, this.#defect(error, trace));
    }
  }

  /** Starts a get again when its value has room. */
  #awaitRoom(tag: number, knownBytes: number): void {
    const { key, consistency, arrivedMs, timeoutMs, maxStalenessMs, trace } = this.#slots.takeGet(tag);
    const deadlineMs = this.#deadline(arrivedMs, timeoutMs);
    const attempt = (sink: ResultSink): void =>
      this.#node.get(key, CONSISTENCIES[consistency]!, deadlineMs, sink, tag, maxStalenessMs, trace);
    const get = new AdmittedGet(this.#account, deadlineMs, attempt, this, tag);
    this.#slots.setCancellable(tag, get);
    get.wait(knownBytes);
  }

  async #startScan(arrivedMs: number): Promise<void> {
    const reader = this.#reader;
    const tag = this.#open(arrivedMs);
    if (this.#isRefused(tag)) return;
    const trace = this.#tracing && this.#beginTrace(tag, arrivedMs);
    const cancellation = new ScanCancellation();
    this.#slots.setCancellable(tag, cancellation);
    try {
      const deadlineMs = this.#deadline(arrivedMs, reader.timeoutMs);
      const query = toScanQuery(decodeScanRequest(reader.scan), deadlineMs, cancellation);
      const page = await scanOrList(query, (scan) => admitScan(this.#account, this.#node, scan));
      this.value(tag, { page, length: scanResponseSize(page) }, 0, 0, 0);
    } catch (error) {
      this.#rejected(tag, error, trace);
    }
  }

  /**
   * Runs a transaction under the identity of the reader's row. The row's result is the encoded `TxnResponse`.
   * @returns the number of keys that the transaction reads
   */
  #startTxn(txn: TxnMessage | NodeError, columns: OperationColumns, clientId: string, arrivedMs: number): number {
    const reader = this.#reader;
    const tag = this.#open(arrivedMs);
    if (this.#isRefused(tag)) return 0;
    const trace = this.#tracing && this.#beginTrace(tag, arrivedMs);
    if (txn instanceof NodeError) {
      this.failed(tag, txn);
      return 0;
    }
    const { sequence, ageMs } = reader;
    const identity = sequence === 0 ? undefined : { clientId, sequence, floor: columns.floor, ageMs };
    const running = new RunningTxn(txn, identity, this.#deadline(arrivedMs, reader.timeoutMs), trace);
    this.#slots.setCancellable(tag, running);
    if (isWaiter(txn)) this.#slots.copyKey(tag);
    this.#slots.weigh(tag, isWaiter(txn) ? 0 : operationsOf(txn));
    this.#account.host.slices.spend(TXN_COST + txn.reads.length + txn.writes.length, 0);
    void this.#runTxn(tag, running, trace);
    return txn.reads.length;
  }

  async #runTxn(tag: number, running: RunningTxn, trace: OperationTrace | undefined): Promise<void> {
    try {
      let result = admitTxn(this.#account, this.#node, running);
      if (isLongPoll(running.txn)) result = result.finally(() => this.#slots.restart(tag, this.#clock.monotonic()));
      const response = encodeTxnResponse(await result, Buffer.allocUnsafe);
      if (isWritingTxn(running.txn)) this.#account.host.hasWritten = true;
      if (isWritingTxn(running.txn) && !this.#fits(response)) this.failed(tag, undeliverableResult());
      else this.value(tag, response, 0, 0, 0);
    } catch (error) {
      this.#rejected(tag, error, trace);
    }
  }

  /** Starts a write row, or the atomic batch that begins with it. */
  #startWrite(kind: AtomicKind, columns: OperationColumns, clientId: string, arrivedMs: number): void {
    const reader = this.#reader;
    const { sequence, ageMs } = reader;
    const deadlineMs = this.#deadline(arrivedMs, reader.timeoutMs);
    const operations = [this.#operation(kind, arrivedMs)];
    const trace = this.#tracing && this.#beginTrace(operations[0]!.tag, arrivedMs);
    for (let rest = reader.atomicCount - 1; rest > 0; rest--) {
      this.#frames.next();
      // The frame's validation has admitted no other kind to the batch.
      operations.push(this.#operation(reader.kind as AtomicKind, arrivedMs));
    }
    if (this.#refusal !== undefined) {
      for (const { tag } of operations) this.failed(tag, this.#refusal);
      return;
    }
    const identity = sequence === 0 ? undefined : { clientId, sequence, floor: columns.floor, ageMs };
    const write = new RunningWrite(operations, identity, deadlineMs, this, trace);
    if (this.#cancelledIds.size > 0) {
      for (const { tag } of operations) if (this.#cancelledIds.has(this.#slots.idOf(tag))) write.cancel();
    }
    for (const { tag } of operations) this.#slots.setCancellable(tag, write);
    try {
      if (batchNeedsTxn(operations)) this.#writeAsTxn(write);
      else this.#node.write(write);
    } catch (error) {
      this.#failAll(write, error);
    }
  }

  #writeAsTxn(write: RunningWrite): void {
    this.#account.host.slices.spend(TXN_COST, 0);
    writeAsTxn(write.operations, this, (txn) => {
      const running = new RunningTxn(txn, write.identity, write.deadlineMs, write.trace);
      running.cancelled = write.cancelled;
      for (const { tag } of write.operations) this.#slots.setCancellable(tag, running);
      return admitTxn(this.#account, this.#node, running);
    }).catch((error: unknown) => this.#failAll(write, error));
  }

  #failAll({ operations, trace }: RunningWrite, reason: unknown): void {
    const error = reason instanceof NodeError ? reason : this.#defect(reason, trace);
    for (const { tag } of operations) this.failed(tag, error);
  }

  #rejected(tag: number, reason: unknown, trace: OperationTrace | undefined): void {
    this.failed(tag, reason instanceof NodeError ? reason : this.#defect(reason, trace));
  }

  /** The node reports errors through the sink, so anything that it throws is a bug. */
  #defect(reason: unknown, trace: OperationTrace | undefined): NodeError {
    noteTrace(reason, trace);
    this.#logger.error({ err: reason }, 'An operation failed');
    return toNodeError(reason);
  }

  #operation(kind: AtomicKind, arrivedMs: number): BatchWrite {
    const reader = this.#reader;
    const { keepTtl, expiresAtMs } = reader;
    const operation: WriteOperation = {
      kind: writeKindOf(kind),
      key: reader.key,
      value: reader.value,
      ttlMs: reader.ttlMs,
      ifAbsent: reader.ifAbsent,
      ifVersion: reader.ifVersion ? { term: reader.ifVersionTerm, index: reader.ifVersionIndex } : undefined,
      tag: this.#open(arrivedMs),
    };
    return keepTtl || expiresAtMs !== undefined ? { ...operation, keepTtl, expiresAtMs } : operation;
  }

  #deadline(arrivedMs: number, timeoutMs: number): number {
    return timeoutMs === 0 ? this.#deadlineMs : Math.min(this.#deadlineMs, arrivedMs + timeoutMs);
  }

  /** Fails the row that is being started, if it is late or cancelled. */
  #isRefused(tag: number): boolean {
    if (this.#refusal !== undefined) {
      this.failed(tag, this.#refusal);
      return true;
    }
    if (this.#cancelledIds.size === 0 || !this.#cancelledIds.has(this.#slots.idOf(tag))) return false;
    this.failed(tag, new NodeError('CANCELLED', 'The caller cancelled the operation before it was started'));
    return true;
  }

  /** Cancels the running or queued operations with these IDs. Cancelling any row cancels its whole atomic batch. */
  #cancel(ids: readonly number[]): void {
    const wanted = new Set(ids);
    this.#slots.cancel(wanted);
    if (this.#frames.rows === 0) return;
    for (const id of wanted) this.#cancelledIds.add(id);
  }
}
