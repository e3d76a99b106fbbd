import type { Clock } from 'nori-io';
import {
  type AtomicKind,
  encodeTxnResponse,
  LIMITS,
  OPERATION_KIND,
  type OperationColumns,
  OperationReader,
  RULE_OF_KIND,
  scanResponseSize,
  validateOperationFrame,
} from 'norikv-protocol';
import { toHex } from '../../domain/codec/hex.js';
import { isLongPoll } from '../../domain/kv/txn.js';
import type { TxnMessage } from '../../domain/kv/txn-message.js';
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
import type { OperationTrace, Trace, Tracing } from '../../ports/trace.js';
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

/** Where results go. */
export interface RunnerOutput {
  /** Consumes the results synchronously. The object is reused after the call. */
  write(results: ResultColumns): void;
  /** True while the output buffer is full. Call {@link OperationRunner.advance} when it drains. */
  readonly congested: boolean;
  /** Called after results were written outside of a {@link OperationRunner.submit}. */
  settled(): void;
}

/** What all runners share. */
export interface RunnerContext {
  readonly node: KvOperations;
  readonly clock: Clock;
  readonly metrics: RequestMetrics;
  readonly logger: Logger;
  /** Default: no tracing. */
  readonly tracing?: Tracing | undefined;
}

export interface RunnerOptions extends RunnerContext {
  readonly output: RunnerOutput;
  /** Writes all results at once, after the last. Values beyond the response limit fail. Default false. */
  readonly whole?: boolean;
  /** Deadline of all operations, on the monotonic clock. Default: none. */
  readonly deadlineMs?: number;
}

/** The maximum number of operations in flight. */
const IN_FLIGHT_MAX = 16_384;
/**
 * The expected size of the results of all gets and transactions in flight. One that waits, for example for the disk,
 * writes its result however congested the output is by then.
 */
const AWAITED_BYTES_MAX = 64 * 1024 * 1024;
/** The weight of the latest result in the moving average of value sizes. */
const VALUE_SIZE_WEIGHT = 1 / 8;
/** Results are flushed as soon as they reach this size. */
const FLUSH_BYTES = 128 * 1024;
/** Space reserved in a response for the IDs, versions and errors of its rows. */
const RESPONSE_SLACK_BYTES = 1024 * 1024;
/** Queued frames beyond which the transport stops reading. */
const FRAMES_WAITING_MAX = 2;
/**
 * Gets started per event loop iteration. Their results are sent while the next ones are read, so client and node work
 * in parallel, and a large frame does not block other requests. The reads of transactions count as gets.
 */
const GETS_PER_SLICE = 64;
/** Scans that start together share their socket writes. Each may use a time slice, so they must be few. */
const SCANS_PER_SLICE = 4;

const CONSISTENCIES: readonly ReadConsistency[] = ['lease', 'lease', 'linearizable', 'stale_ok'];

/** Indexed by kind: whether its result counts towards {@link AWAITED_BYTES_MAX}. */
const IS_AWAITED: readonly boolean[] = RULE_OF_KIND.map(
  (rule) => rule?.returnsValue === true && rule.column !== 'scans',
);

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
    readonly trace: Trace | undefined,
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
 * - No row is started while too many operations are in flight or the output is congested. `full` then tells the
 *   transport to stop reading.
 * - The runner allocates nothing for a get but its result row.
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

  readonly #reader = new OperationReader();
  readonly #slots = new OperationSlots();
  readonly #results = new ResultColumns();
  /** Frames whose rows have not all been started; the reader is in the first if `#reading`. */
  readonly #frames: { readonly columns: OperationColumns; readonly clientId: string; readonly arrivedMs: number }[] =
    [];
  #reading = false;
  /** IDs that were cancelled before their row started. Empty when no frame is queued. */
  readonly #cancelledIds = new Set<number>();

  /** The gets and transactions in flight. */
  #readsInFlight = 0;
  /** The moving average of the sizes of their results. */
  #meanValueBytes = 0;
  #corked = false;
  #running = false;
  #turnScheduled = false;
  #closed = false;

  constructor(options: RunnerOptions) {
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

  /** True when every submitted operation has completed and its result has been written. */
  get idle(): boolean {
    return this.#slots.inFlight === 0 && this.#frames.length === 0 && this.#results.count === 0;
  }

  /** True while the runner cannot start operations. Submit no more frames until `settled` is called. */
  get full(): boolean {
    return this.#frames.length > FRAMES_WAITING_MAX || this.#output.congested || this.#hasTooManyInFlight;
  }

  get #hasTooManyInFlight(): boolean {
    return this.#slots.inFlight >= IN_FLIGHT_MAX || this.#readsInFlight * this.#meanValueBytes >= AWAITED_BYTES_MAX;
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
   * @throws NodeError `INVALID_ARGUMENT` if the frame is inconsistent; none of it is run
   */
  submit(frame: OperationColumns): void {
    const wrong = validateOperationFrame(frame);
    if (wrong !== undefined) throw new NodeError('INVALID_ARGUMENT', `Invalid operation frame: ${wrong}`);
    if (frame.cancels.length > 0) this.#cancel(frame.cancels);
    if (frame.keys.length === 0) return;
    const clientId = frame.sequences.length > 0 ? toHex(frame.clientId) : '';
    this.#frames.push({ columns: frame, clientId, arrivedMs: this.#clock.monotonic() });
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
    this.#frames.length = 0;
    this.#results.clear();
    this.#slots.cancelAll();
  }

  value(tag: number, value: ResultValue, term: number, index: number, expiresAtMs: number): void {
    if (this.#isOver(tag)) return;
    if (!this.#fits(value)) {
      const message = 'The values of this batch exceed the response size limit; request fewer keys';
      this.failed(tag, new NodeError('RESOURCE_EXHAUSTED', message));
      return;
    }
    this.#results.addValue(this.#slots.idOf(tag), value, term, index, expiresAtMs);
    this.#complete(tag, STATUS_OK, value.length);
  }

  absent(tag: number): void {
    if (this.#isOver(tag)) return;
    this.#results.add(this.#slots.idOf(tag), RESULT.notFound, 0, 0);
    this.#complete(tag, STATUS_NOT_FOUND);
  }

  written(tag: number, term: number, index: number, existed: boolean): void {
    if (this.#isOver(tag)) return;
    this.#results.add(this.#slots.idOf(tag), existed ? RESULT.done : RESULT.notFound, term, index);
    this.#complete(tag, existed ? STATUS_OK : STATUS_NOT_FOUND);
  }

  failed(tag: number, error: NodeError): void {
    if (this.#isOver(tag)) return;
    this.#results.addError(this.#slots.idOf(tag), errorDetail(error));
    this.#complete(tag, statusOfError(error.code));
  }

  #isOver(tag: number): boolean {
    return this.#closed || !this.#slots.isInFlight(tag);
  }

  /** Whether the response has room for a value. */
  #fits(value: ResultValue): boolean {
    return !this.#whole || this.#results.bytes + value.length <= LIMITS.responseBytesMax - RESPONSE_SLACK_BYTES;
  }

  #complete(tag: number, status: number, valueBytes = 0): void {
    if (IS_AWAITED[this.#slots.kindOf(tag)]) {
      this.#readsInFlight--;
      // Whole numbers, because an average that decays towards 0 would become a denormal number, which is slow.
      this.#meanValueBytes += Math.floor((valueBytes - this.#meanValueBytes) * VALUE_SIZE_WEIGHT);
    }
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
    queueMicrotask(() => process.nextTick(this.#onTurn));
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
    if (this.#whole && (this.#slots.inFlight > 0 || this.#frames.length > 0)) return;
    this.#slots.release(this.#clock.monotonic(), this.#metrics);
    this.#output.write(this.#results);
    this.#results.clear();
  }

  #run(): void {
    if (this.#running || this.#closed) return;
    this.#running = true;
    const reader = this.#reader;
    let gets = 0;
    while (this.#frames.length > 0 && !this.#hasTooManyInFlight && !this.#output.congested) {
      const { columns, clientId, arrivedMs } = this.#frames[0]!;
      // A finished frame needs no further turn, which would hold back its results.
      if (gets >= GETS_PER_SLICE && !(this.#reading && reader.row === columns.keys.length - 1)) {
        this.#scheduleTurn();
        break;
      }
      if (!this.#reading) reader.reset(columns);
      this.#reading = reader.next();
      if (this.#reading) gets += this.#startRow(columns, clientId, arrivedMs);
      else this.#frames.shift();
    }
    if (this.#frames.length === 0) this.#cancelledIds.clear();
    this.#running = false;
  }

  /** Starts the reader's row. @returns its share of {@link GETS_PER_SLICE} */
  #startRow(columns: OperationColumns, clientId: string, arrivedMs: number): number {
    const { kind } = this.#reader;
    switch (kind) {
      case OPERATION_KIND.get:
        this.#startGet(arrivedMs, this);
        return 1;
      case OPERATION_KIND.put:
      case OPERATION_KIND.delete:
        this.#startWrite(kind, columns, clientId, arrivedMs);
        return 0;
      case OPERATION_KIND.txn:
      case OPERATION_KIND.readTxn:
        return this.#startTxn(txnOfRow(this.#reader), columns, clientId, arrivedMs);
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
    if (IS_AWAITED[this.#reader.kind]) this.#readsInFlight++;
    return this.#slots.open(this.#reader, arrivedMs);
  }

  /** @param sink this runner, or a sink that converts the result and passes it on to this runner */
  #startGet(arrivedMs: number, sink: ResultSink): void {
    const reader = this.#reader;
    const tag = this.#open(arrivedMs);
    if (this.#cancelledIds.size > 0 && this.#wasCancelled(tag)) return;
    const consistency = CONSISTENCIES[reader.consistency]!;
    const trace = this.#tracing && this.#beginTrace(tag, arrivedMs);
    try {
      this.#node.get(
        reader.key,
        consistency,
        this.#deadline(arrivedMs, reader.timeoutMs),
        sink,
        tag,
        reader.maxStalenessMs,
        trace,
      );
    } catch (error) {
      this.failed(tag, this.#defect(error, trace));
    }
  }

  async #startScan(arrivedMs: number): Promise<void> {
    const reader = this.#reader;
    const tag = this.#open(arrivedMs);
    if (this.#cancelledIds.size > 0 && this.#wasCancelled(tag)) return;
    const trace = this.#tracing && this.#beginTrace(tag, arrivedMs);
    const cancellation = new ScanCancellation();
    this.#slots.setCancellable(tag, cancellation);
    try {
      const deadlineMs = this.#deadline(arrivedMs, reader.timeoutMs);
      const page = await this.#node.scan(toScanQuery(decodeScanRequest(reader.scan), deadlineMs, cancellation));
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
    if (this.#cancelledIds.size > 0 && this.#wasCancelled(tag)) return 0;
    const trace = this.#tracing && this.#beginTrace(tag, arrivedMs);
    if (txn instanceof NodeError) {
      this.failed(tag, txn);
      return 0;
    }
    const { sequence, ageMs } = reader;
    const identity = sequence === 0 ? undefined : { clientId, sequence, floor: columns.floor, ageMs };
    const running = new RunningTxn(txn, identity, this.#deadline(arrivedMs, reader.timeoutMs), trace);
    this.#slots.setCancellable(tag, running);
    void this.#runTxn(tag, running, trace);
    return txn.reads.length;
  }

  async #runTxn(tag: number, running: RunningTxn, trace: OperationTrace | undefined): Promise<void> {
    try {
      let result = this.#node.txn(running);
      if (isLongPoll(running.txn)) result = result.finally(() => this.#slots.restart(tag, this.#clock.monotonic()));
      const response = encodeTxnResponse(await result, Buffer.allocUnsafe);
      if (running.txn.writes.length > 0 && !this.#fits(response)) this.failed(tag, undeliverableResult());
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
    for (let rest = reader.atomicCount - 1; rest > 0 && reader.next(); rest--) {
      // The frame's validation has admitted no other kind to the batch.
      operations.push(this.#operation(reader.kind as AtomicKind, arrivedMs));
    }
    const identity = sequence === 0 ? undefined : { clientId, sequence, floor: columns.floor, ageMs };
    const write = new RunningWrite(operations, identity, deadlineMs, this, trace);
    if (this.#cancelledIds.size > 0) {
      for (const { tag } of operations) if (this.#cancelledIds.has(this.#slots.idOf(tag))) write.cancel();
    }
    for (const { tag } of operations) this.#slots.setCancellable(tag, write);
    try {
      this.#node.write(write);
    } catch (error) {
      const reason = this.#defect(error, trace);
      for (const { tag } of operations) this.failed(tag, reason);
    }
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

  #operation(kind: AtomicKind, arrivedMs: number): WriteOperation {
    const reader = this.#reader;
    return {
      kind: writeKindOf(kind),
      key: reader.key,
      value: reader.value,
      ttlMs: reader.ttlMs,
      ifAbsent: reader.ifAbsent,
      ifVersion: reader.ifVersion ? { term: reader.ifVersionTerm, index: reader.ifVersionIndex } : undefined,
      tag: this.#open(arrivedMs),
    };
  }

  #deadline(arrivedMs: number, timeoutMs: number): number {
    return timeoutMs === 0 ? this.#deadlineMs : Math.min(this.#deadlineMs, arrivedMs + timeoutMs);
  }

  #wasCancelled(tag: number): boolean {
    if (!this.#cancelledIds.has(this.#slots.idOf(tag))) return false;
    this.failed(tag, new NodeError('CANCELLED', 'The caller cancelled the operation before it was started'));
    return true;
  }

  /** Cancels the running or queued operations with these IDs. Cancelling any row cancels its whole atomic batch. */
  #cancel(ids: readonly number[]): void {
    const wanted = new Set(ids);
    this.#slots.cancel(wanted);
    if (this.#frames.length === 0) return;
    for (const id of wanted) this.#cancelledIds.add(id);
  }
}
