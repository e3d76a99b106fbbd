import type { Clock } from 'nori-io';
import type { Holder } from '../../domain/holders.js';
import { isLongPoll } from '../../domain/kv/txn.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import {
  decodeForwarded,
  encodeResults,
  type ForwardedOperation,
  type ForwardedResult,
} from '../../domain/peer-calls/forwarded-operation.js';
import type { KvOperations, ResultSink, WriteRequest } from '../../ports/kv.js';
import type { Trace, Tracing } from '../../ports/trace.js';
import type { Account } from '../admission/account.js';
import type { Admission } from '../admission/admission.js';
import { AdmittedGet } from '../admission/admitted-get.js';
import { admitScan, admitTxn } from '../admission/admitted-reads.js';
import type { SlowOperations } from '../monitoring/slow-operations.js';
import { firstKeyOf } from './forwarded-txn.js';

/** Collects the results of one request's operations, by tag. */
class ResultCollector implements ResultSink {
  readonly holder: Holder;
  readonly #results: ForwardedResult[];
  readonly #done: (results: readonly ForwardedResult[]) => void;
  #missing: number;

  constructor(count: number, done: (results: readonly ForwardedResult[]) => void, holder?: Holder) {
    this.holder = holder;
    this.#results = new Array<ForwardedResult>(count);
    this.#missing = count;
    this.#done = done;
  }

  value(tag: number, value: Uint8Array, term: number, index: number, expiresAtMs: number): void {
    this.#set(tag, { kind: 'value', value, version: { term, index }, expiresAtMs });
  }

  absent(tag: number): void {
    this.#set(tag, { kind: 'absent' });
  }

  written(tag: number, term: number, index: number, existed: boolean): void {
    this.#set(tag, { kind: 'written', version: { term, index }, existed });
  }

  failed(tag: number, error: NodeError): void {
    this.#set(tag, { kind: 'failed', error });
  }

  #set(tag: number, result: ForwardedResult): void {
    this.#results[tag] = result;
    if (--this.#missing === 0) this.#done(this.#results);
  }
}

const keyOf = ({ operation }: ForwardedOperation): Uint8Array | undefined => {
  if (operation.kind === 'scan') return undefined;
  if (operation.kind === 'txn') return firstKeyOf(operation.txn);
  return operation.kind === 'get' ? operation.key : operation.operations[0]?.key;
};

/** Executes requests that another node has forwarded. It never forwards them again, but responds `NOT_LEADER`. */
export class ForwardedRequestHandler {
  readonly #node: KvOperations;
  readonly #clock: Clock;
  readonly #admission: Admission;
  readonly #tracing: Tracing | undefined;
  readonly #slow: SlowOperations | undefined;

  constructor(node: KvOperations, clock: Clock, admission: Admission, tracing?: Tracing, slow?: SlowOperations) {
    this.#admission = admission;
    this.#node = node;
    this.#clock = clock;
    this.#tracing = tracing;
    this.#slow = slow;
  }

  /** @throws NodeError `INVALID_ARGUMENT` if the request cannot be decoded */
  async handle(request: Uint8Array): Promise<Uint8Array> {
    let forwarded: ForwardedOperation;
    try {
      forwarded = decodeForwarded(request);
    } catch (cause) {
      throw new NodeError('INVALID_ARGUMENT', 'The forwarded request is malformed. It was not applied.', { cause });
    }
    const { traceparent } = forwarded;
    const account = this.#admission.openForPeer(forwarded.holder);
    try {
      const results = traceparent
        ? this.#executeTraced(forwarded, account, traceparent)
        : this.#execute(forwarded, account);
      return encodeResults(await results);
    } finally {
      account.close();
    }
  }

  /** Executes the request as a child span of its caller's trace. */
  async #executeTraced(
    forwarded: ForwardedOperation,
    account: Account,
    traceparent: string,
  ): Promise<readonly ForwardedResult[]> {
    const operation = `passed on: ${forwarded.operation.kind}`;
    const startMs = this.#clock.monotonic();
    const trace = this.#tracing?.begin(operation, startMs, traceparent);
    const results = await this.#execute(forwarded, account, trace);
    if (trace === undefined) return results;
    const failed = results.find(({ kind }) => kind === 'failed');
    const status = failed?.kind === 'failed' ? failed.error.code : 'OK';
    const endMs = this.#clock.monotonic();
    const durationMs = endMs - startMs;
    const isPoll = forwarded.operation.kind === 'txn' && isLongPoll(forwarded.operation.txn);
    // The forwarding node also logs the slow operation, but only this node has the time breakdown.
    if (this.#slow !== undefined && durationMs >= this.#slow.slowMs && !isPoll) {
      this.#slow.add({ operation, status, durationMs, key: keyOf(forwarded), trace });
    }
    trace.end(endMs, status);
    return results;
  }

  #execute(
    { timeoutMs, operation }: ForwardedOperation,
    account: Account,
    trace?: Trace,
  ): Promise<readonly ForwardedResult[]> {
    const deadlineMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : this.#clock.monotonic() + timeoutMs;
    return new Promise((resolve) => {
      if (operation.kind === 'scan') {
        admitScan(account, this.#node, { ...operation, deadlineMs, signal: undefined }).then(
          (page) => resolve([{ kind: 'page', page }]),
          (error: unknown) => resolve([{ kind: 'failed', error: asNodeError(error) }]),
        );
        return;
      }
      if (operation.kind === 'txn') {
        const { txn, identity, home } = operation;
        admitTxn(account, this.#node, {
          txn,
          identity,
          deadlineMs,
          cancelled: false,
          trace,
          followsRedirects: true,
          home,
        }).then(
          (result) => resolve([{ kind: 'txn', result }]),
          (error: unknown) => resolve([{ kind: 'failed', error: asNodeError(error) }]),
        );
        return;
      }
      if (operation.kind === 'get') {
        const { key, consistency, maxStalenessMs } = operation;
        const get = (sink: ResultSink): void => this.#node.get(key, consistency, deadlineMs, sink, 0, maxStalenessMs);
        new AdmittedGet(account, deadlineMs, get, new ResultCollector(1, resolve), 0).start();
        return;
      }
      const { operations, identity } = operation;
      const sink = new ResultCollector(operations.length, resolve, account.holder);
      const request: WriteRequest = { operations, identity, deadlineMs, sink, cancelled: false, trace };
      this.#node.write(request);
    });
  }
}
