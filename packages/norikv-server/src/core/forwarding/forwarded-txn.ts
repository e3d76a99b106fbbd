import type { GroupId } from '../../domain/cluster/groups.js';
import { isLongPoll, type Txn, type TxnResult, txnBytes } from '../../domain/kv/txn.js';
import type { TxnMessage } from '../../domain/kv/txn-message.js';
import { asNodeError, type NodeError } from '../../domain/node-error.js';
import { encodeForwarded, type ForwardedResult } from '../../domain/peer-calls/forwarded-operation.js';
import type { KvOperations, TxnRequest } from '../../ports/kv.js';
import { operationsOf } from '../admission/admitted-reads.js';
import { type ForwardedRequest, isRetryableRefusal, missingResult } from './forwarding-loop.js';
import type { Attempts } from './write-attempts.js';

/** Any key of a transaction. Undefined: it is empty. */
export const firstKeyOf = ({ checks, reads, writes }: Txn): Uint8Array | undefined =>
  writes[0]?.key ?? checks[0]?.key ?? reads[0];

/** A key of a transaction's highest group, which is its usual home. The transaction must not be empty. */
export const homeKeyOf = ({ checks, reads, writes }: Txn, groupOf: (key: Uint8Array) => GroupId): Uint8Array =>
  [...writes.map(({ key }) => key), ...checks.map(({ key }) => key), ...reads].reduce((home, key) =>
    groupOf(key) > groupOf(home) ? key : home,
  );

const viewBytes = ({ view, unchanged }: TxnMessage): number =>
  (view?.length ?? 0) + (unchanged?.reduce((bytes, { start, end }) => bytes + start.length + end.length, 0) ?? 0);

/** A transaction that this node has refused, on its way to the leader. */
export class ForwardedTxn implements ForwardedRequest {
  readonly group: GroupId;
  readonly operations: number;
  readonly bytes: number;
  readonly clientId: string | undefined;
  readonly deadlineMs: number;
  /** The caller's response. */
  readonly result: Promise<TxnResult>;
  readonly #request: TxnRequest<TxnMessage>;
  readonly #node: KvOperations;
  readonly #attempts: Attempts | undefined;
  /** Undefined for the highest group, which the leader assumes. */
  readonly #statedHome: GroupId | undefined;
  #resolve!: (result: TxnResult) => void;
  #reject!: (error: NodeError) => void;

  /** @param attempts undefined for a transaction without writes, which can be repeated freely */
  constructor(request: TxnRequest<TxnMessage>, highest: GroupId, node: KvOperations, attempts: Attempts | undefined) {
    this.group = request.home ?? highest;
    this.#statedHome = this.group === highest ? undefined : this.group;
    // Thousands of polls may wait for one lock. They must not take the room that its release needs.
    this.operations = isLongPoll(request.txn) ? 0 : operationsOf(request.txn);
    this.clientId = request.identity?.clientId;
    this.bytes = txnBytes(request.txn) + viewBytes(request.txn);
    this.deadlineMs = request.deadlineMs;
    this.#request = request;
    this.#node = node;
    this.#attempts = attempts;
    this.result = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  isCancelled(): boolean {
    return this.#request.cancelled;
  }

  async tryLocally(): Promise<NodeError | undefined> {
    const request = this.#request;
    const { txn, deadlineMs, trace, holder, home } = request;
    const attempt: TxnRequest<TxnMessage> = {
      txn,
      identity: this.#attempts?.nextIdentity(),
      deadlineMs,
      trace,
      holder,
      followsRedirects: true,
      home,
      get cancelled() {
        return request.cancelled;
      },
    };
    try {
      this.#succeed(await this.#node.txn(attempt));
    } catch (cause) {
      const error = asNodeError(cause);
      if (isRetryableRefusal(error)) return error;
      this.fail(error);
    }
    return undefined;
  }

  encode(timeoutMs: number): Uint8Array {
    const { txn, trace, holder } = this.#request;
    const operation = { kind: 'txn', txn, identity: this.#attempts?.nextIdentity(), home: this.#statedHome } as const;
    return encodeForwarded({ timeoutMs, holder, operation, traceparent: trace?.traceparent ?? '' });
  }

  onUnknownOutcome(nodeId: string, cause: unknown): void {
    this.#attempts?.onUnknownOutcome(nodeId, cause);
  }

  settle([result]: readonly ForwardedResult[]): void {
    if (result?.kind === 'txn') this.#succeed(result.result);
    else this.fail(result?.kind === 'failed' ? result.error : missingResult());
  }

  fail(error: NodeError): void {
    this.#reject(this.#attempts?.endWith(error) ?? error);
  }

  #succeed(result: TxnResult): void {
    this.#attempts?.end();
    this.#resolve(result);
  }
}
