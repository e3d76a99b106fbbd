// Promise-based operations for the transports that handle one request at a time: unary RPCs and REST.

import type { Clock } from 'nori-io';
import { isWritingTxn, OPERATION_KIND, type OperationKind } from 'norikv-protocol';
import type { Account } from '../../core/admission/account.js';
import { AdmittedGet } from '../../core/admission/admitted-get.js';
import { admitScan, admitTxn } from '../../core/admission/admitted-reads.js';
import { keyProblem, viewFreshnessProblem } from '../../core/requests/validation.js';
import { scanOrList } from '../../core/scan/listing.js';
import type { Holder } from '../../domain/holders.js';
import { type BatchWrite, batchNeedsTxn } from '../../domain/kv/batch-txn.js';
import { isLongPoll, type Txn, type TxnResult } from '../../domain/kv/txn.js';
import type { TxnMessage } from '../../domain/kv/txn-message.js';
import type { Version } from '../../domain/kv/version.js';
import type { ViewKind } from '../../domain/kv/view.js';
import { NodeError, NotYetAdmitted } from '../../domain/node-error.js';
import type {
  KvOperations,
  ReadFreshness,
  ResultSink,
  ScanPage,
  ScanQuery,
  TxnRequest,
  WriteIdentity,
  WriteRequest,
} from '../../ports/kv.js';
import type { Trace, Tracing } from '../../ports/trace.js';
import { noteTrace } from '../telemetry/failed-traces.js';
import {
  operationName,
  type RequestMetrics,
  STATUS_NOT_FOUND,
  STATUS_OK,
  statusName,
  statusOfError,
} from '../telemetry/request-metrics.js';
import { writeAsTxn } from './write-as-txn.js';

/** The result of a get. */
export interface Found {
  readonly value: Uint8Array;
  readonly version: Version;
  /** Unix time; 0: never. */
  readonly expiresAtMs: number;
}

/** The result of a write. */
export interface Written {
  readonly version: Version;
  /** For a delete: whether the key existed. */
  readonly existed: boolean;
}

/** Signals that the caller has disconnected. It is an `AbortSignal` or a cheaper substitute. */
export interface DisconnectSignal {
  readonly aborted: boolean;
  addEventListener(type: 'abort', listener: () => void, options?: { readonly once: boolean }): void;
}

/** A single put or delete. */
export interface SingleWrite {
  readonly kind: 'put' | 'delete';
  readonly key: Uint8Array;
  readonly value?: Uint8Array;
  readonly ttlMs?: number;
  /** For a put: keeps the key's expiry. */
  readonly keepTtl?: boolean;
  /** For a put: its expiry as a Unix time. */
  readonly expiresAtMs?: number | undefined;
  readonly ifAbsent?: boolean;
  readonly ifVersion?: Version | undefined;
  readonly identity?: WriteIdentity | undefined;
}

/** Settles a promise with the first result. */
class PromiseSink implements ResultSink {
  readonly holder: Holder;
  readonly #settle: (result: Found | Written | undefined) => void;
  readonly #fail: (error: NodeError) => void;

  constructor(
    settle: (result: Found | Written | undefined) => void,
    fail: (error: NodeError) => void,
    holder?: Holder,
  ) {
    this.holder = holder;
    this.#settle = settle;
    this.#fail = fail;
  }

  value(_tag: number, value: Uint8Array, term: number, index: number, expiresAtMs: number): void {
    this.#settle({ value, version: { term, index }, expiresAtMs });
  }

  absent(): void {
    this.#settle(undefined);
  }

  written(_tag: number, term: number, index: number, existed: boolean): void {
    this.#settle({ version: { term, index }, existed });
  }

  failed(_tag: number, error: NodeError): void {
    this.#fail(error);
  }
}

/** Runs single operations on the node, with admission, metrics and tracing. */
export class SingleOperations {
  readonly #node: KvOperations;
  readonly #account: Account;
  readonly #clock: Clock;
  readonly #metrics: RequestMetrics;
  readonly #tracing: Tracing | undefined;

  constructor(node: KvOperations, account: Account, clock: Clock, metrics: RequestMetrics, tracing?: Tracing) {
    this.#node = node;
    this.#account = account;
    this.#clock = clock;
    this.#metrics = metrics;
    this.#tracing = tracing;
  }

  /** Converts an optional timeout to a monotonic deadline. */
  deadline(timeoutMs: number | undefined): number {
    return timeoutMs === undefined ? Number.POSITIVE_INFINITY : this.#clock.monotonic() + timeoutMs;
  }

  /** Runs an operation and records its duration and status. `found` distinguishes OK from NOT_FOUND. */
  async measure<T>(
    operation: OperationKind,
    run: (trace: Trace | undefined) => Promise<T>,
    found: (result: T) => boolean,
    key?: Uint8Array,
    isTimed = true,
  ): Promise<T> {
    const startedMs = this.#clock.monotonic();
    const trace = this.#tracing?.begin(operationName(operation), startedMs);
    let status = STATUS_OK;
    try {
      const result = await run(trace);
      if (operation === OPERATION_KIND.put || operation === OPERATION_KIND.delete) this.#account.host.hasWritten = true;
      if (!found(result)) status = STATUS_NOT_FOUND;
      return result;
    } catch (error) {
      const isExpected = error instanceof NodeError;
      if (!isExpected) noteTrace(error, trace);
      status = statusOfError(error instanceof NotYetAdmitted ? 'CONFLICT' : isExpected ? error.code : 'INTERNAL');
      throw error;
    } finally {
      const endMs = this.#clock.monotonic();
      this.#metrics.record(operation, status, isTimed ? (endMs - startedMs) / 1000 : 0, trace, key, this.#node);
      trace?.end(endMs, statusName(status));
    }
  }

  /** @throws NodeError */
  get(key: Uint8Array, freshness: ReadFreshness, deadlineMs: number): Promise<Found | undefined> {
    const { consistency, maxStalenessMs } = freshness;
    return this.measure(
      OPERATION_KIND.get,
      (trace) =>
        new Promise<Found | undefined>((resolve, reject) => {
          const sink = new PromiseSink(resolve as (result: unknown) => void, reject);
          const get = (to: ResultSink): void =>
            this.#node.get(key, consistency, deadlineMs, to, 0, maxStalenessMs, trace);
          new AdmittedGet(this.#account, deadlineMs, get, sink, 0).start();
        }),
      (result) => result !== undefined,
      key,
    );
  }

  /**
   * @param restate may replace an error before it is counted
   * @throws NodeError
   */
  scan(query: ScanQuery, restate = (error: unknown): unknown => error): Promise<ScanPage> {
    return this.measure(
      OPERATION_KIND.scan,
      () =>
        scanOrList(query, (scan) => admitScan(this.#account, this.#node, scan)).catch((error: unknown) =>
          Promise.reject(restate(error)),
        ),
      () => true,
    );
  }

  /**
   * @param disconnect cancels the write if it has not been started
   * @throws NodeError
   */
  write(write: SingleWrite, deadlineMs: number, disconnect: DisconnectSignal): Promise<Written> {
    const { identity } = write;
    return this.#writing(write, (sink, trace) =>
      this.#start({ operations: [toOperation(write, 0)], identity, deadlineMs, sink, trace }, disconnect),
    );
  }

  /**
   * Applies all writes or none.
   * @param disconnect as for {@link write}
   * @throws NodeError
   */
  writeAtomically(
    writes: readonly SingleWrite[],
    deadlineMs: number,
    disconnect: DisconnectSignal,
  ): Promise<Written[]> {
    const sinks: ResultSink[] = [];
    let trace: Trace | undefined;
    const begin = (sink: ResultSink, own: Trace | undefined): void => {
      sinks.push(sink);
      trace ??= own;
    };
    const written = writes.map((write) => this.#writing(write, begin));
    const sink: ResultSink = {
      holder: this.#account.holder,
      value: (tag, ...found) => sinks[tag]!.value(tag, ...found),
      absent: (tag) => sinks[tag]!.absent(tag),
      written: (tag, ...version) => sinks[tag]!.written(tag, ...version),
      failed: (tag, error) => sinks[tag]!.failed(tag, error),
    };
    if (writes.length > 0) {
      const operations = writes.map(toOperation);
      this.#start({ operations, identity: undefined, deadlineMs, sink, trace }, disconnect);
    }
    return Promise.all(written);
  }

  /**
   * Resolves with the results or the rejection of a transaction. Both count as `OK` in the metrics.
   * @param disconnect as for {@link write}
   * @throws NodeError
   */
  txn(
    txn: TxnMessage,
    identity: WriteIdentity | undefined,
    deadlineMs: number,
    disconnect: DisconnectSignal,
  ): Promise<TxnResult> {
    const run = (trace: Trace | undefined): Promise<TxnResult> =>
      this.#runTxn({ txn, identity, deadlineMs, trace }, disconnect);
    const key = txn.writes[0]?.key ?? txn.reads[0] ?? txn.checks[0]?.key;
    return this.measure(OPERATION_KIND.txn, run, () => true, key, !isLongPoll(txn));
  }

  /** @throws NodeError */
  async openView(
    kind: ViewKind,
    deadlineMs: number,
    disconnect: DisconnectSignal,
    {
      prefix,
      ...hints
    }: Pick<TxnMessage, 'implicit' | 'pool' | 'consistency'> & { readonly prefix?: Uint8Array | undefined } = {},
  ): Promise<Uint8Array> {
    const scope = kind === 'snapshot' ? { snapshotPrefix: prefix } : { scanPrefix: prefix };
    const result = await this.txn(
      { ...EMPTY_TXN, openView: kind, ...hints, ...scope },
      undefined,
      deadlineMs,
      disconnect,
    );
    if (result.ok && result.view !== undefined) return result.view;
    throw new NodeError('INTERNAL', 'The node has not opened the view.');
  }

  /** @throws NodeError */
  async getInView(
    view: Uint8Array,
    key: Uint8Array,
    freshness: ReadFreshness,
    deadlineMs: number,
  ): Promise<Found | undefined> {
    const problem = keyProblem(key) ?? viewFreshnessProblem(freshness);
    if (problem !== undefined) throw problem;
    const consistency = freshness.consistency === 'lease' ? 'lease' : undefined;
    const result = await this.txn({ ...EMPTY_TXN, reads: [key], view, consistency }, undefined, deadlineMs, CONNECTED);
    if (result.ok) return result.reads[0];
    throw new NodeError('INTERNAL', 'The node has rejected a read without conditions.');
  }

  /** The close proceeds even if the caller disconnects. @throws NodeError */
  async closeView(view: Uint8Array, deadlineMs: number): Promise<void> {
    await this.txn({ ...EMPTY_TXN, view, closeView: true }, undefined, deadlineMs, CONNECTED);
  }

  /** Closes a view that nobody will use. If that fails, it ends by itself. */
  abandonView(view: Uint8Array): Promise<void> {
    return this.closeView(view, this.deadline(ABANDON_TIMEOUT_MS)).catch(() => {});
  }

  async #runTxn(given: Omit<TxnRequest<TxnMessage>, 'cancelled'>, disconnect: DisconnectSignal): Promise<TxnResult> {
    const request: TxnRequest<TxnMessage> = { ...given, cancelled: disconnect.aborted };
    const cancel = (): void => {
      request.cancelled = true;
      request.onCancel?.();
    };
    disconnect.addEventListener('abort', cancel, { once: true });
    const result = await admitTxn(this.#account, this.#node, request);
    if (isWritingTxn(request.txn)) this.#account.host.hasWritten = true;
    return result;
  }

  #writing({ kind, key }: SingleWrite, start: (sink: ResultSink, trace: Trace | undefined) => void): Promise<Written> {
    return this.measure(
      OPERATION_KIND[kind],
      (trace) =>
        new Promise<Written>((resolve, reject) =>
          start(new PromiseSink(resolve as (result: unknown) => void, reject, this.#account.holder), trace),
        ),
      (result) => result.existed,
      key,
    );
  }

  #start(write: Omit<WriteRequest, 'cancelled'>, disconnect: DisconnectSignal): void {
    const { operations, identity, deadlineMs, sink, trace } = write;
    if (batchNeedsTxn(operations)) {
      const run = (txn: Txn): Promise<TxnResult> => this.#runTxn({ txn, identity, deadlineMs, trace }, disconnect);
      writeAsTxn(operations, sink, run).catch((error: NodeError) => {
        for (const { tag } of operations) sink.failed(tag, error);
      });
      return;
    }
    const request: WriteRequest = { ...write, cancelled: disconnect.aborted };
    disconnect.addEventListener('abort', () => (request.cancelled = true), { once: true });
    this.#node.write(request);
  }
}

const ABANDON_TIMEOUT_MS = 2_000;
const EMPTY_TXN: Txn = { checks: [], reads: [], writes: [] };
const CONNECTED: DisconnectSignal = { aborted: false, addEventListener: () => {} };
const NO_BYTES = new Uint8Array(0);

const toOperation = (write: SingleWrite, tag: number): BatchWrite => ({
  kind: write.kind,
  key: write.key,
  value: write.value ?? NO_BYTES,
  ttlMs: write.ttlMs ?? 0,
  ifAbsent: write.ifAbsent ?? false,
  ifVersion: write.ifVersion,
  tag,
  ...((write.keepTtl || write.expiresAtMs !== undefined) && { keepTtl: write.keepTtl, expiresAtMs: write.expiresAtMs }),
});
