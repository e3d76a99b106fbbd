// The unary `Kv` calls, independent of the wire protocol. kv-handlers.ts and unary-methods.ts both use them.

import { Code, ConnectError } from '@connectrpc/connect';
import type { CloseViewRequest, DeleteRequest, OpenViewRequest, WriteIdentity } from 'norikv-protocol';
import { viewFreshnessProblem } from '../../core/requests/validation.js';
import type { PooledCaller, TxnResult } from '../../domain/kv/txn.js';
import type { TxnMessage } from '../../domain/kv/txn-message.js';
import { NodeError } from '../../domain/node-error.js';
import type { ScanPage, ScanSignal } from '../../ports/kv.js';
import { type DisconnectSignal, type Found, SingleOperations, type Written } from '../requests/single-operation.js';
import type { RunnerContext } from './operation-runner.js';
import { toConsistency, toFreshness, toIdentity, toIfVersion, toInteger, toViewKind } from './request-fields.js';
import { toScanQuery } from './scan-messages.js';
import type { GetFields, PutFields, ScanFields } from './unary-codecs.js';

/** The context of one call. */
export interface CallContext {
  /** On the node's monotonic clock; infinity: none. */
  readonly deadlineMs: number;
  /** Aborted when the client disconnects or the deadline passes. */
  readonly signal: AbortSignal;
  /** A cheaper form of `signal`, for writes. */
  readonly disconnect: DisconnectSignal;
  /** Set if the caller's requests may share a small pool of connections. */
  readonly pool?: PooledCaller;
}

/** Whether `signal` was aborted by the deadline. Operations enforce their deadline themselves. */
export const isDeadline = (signal: AbortSignal): boolean =>
  signal.reason instanceof ConnectError && signal.reason.code === Code.DeadlineExceeded;

/** Reports a scan that the deadline aborted as DEADLINE_EXCEEDED instead of CANCELLED. */
const asLate = (error: unknown, signal: ScanSignal): unknown =>
  error instanceof NodeError && error.code === 'CANCELLED' && signal instanceof AbortSignal && isDeadline(signal)
    ? new NodeError('DEADLINE_EXCEEDED', 'The deadline passed before the page was complete.', { cause: error })
    : error;

/** Every method rejects with a `NodeError`. */
export class UnaryCalls {
  readonly #operations: SingleOperations;

  constructor(parts: RunnerContext) {
    this.#operations = new SingleOperations(parts.node, parts.account, parts.clock, parts.metrics, parts.tracing);
  }

  /** Resolves with undefined if the key does not exist. */
  async get(request: GetFields, call: Pick<CallContext, 'deadlineMs'>): Promise<Found | undefined> {
    return this.#operations.get(request.key, toFreshness(request), call.deadlineMs);
  }

  async put(request: PutFields, { deadlineMs, disconnect }: CallContext): Promise<Written> {
    const write = {
      kind: 'put',
      key: request.key,
      value: request.value,
      ttlMs: toInteger('ttl_ms', request.ttlMs),
      keepTtl: request.keepTtl,
      expiresAtMs: toInteger('expires_at_ms', request.expiresAtMs) || undefined,
      ifAbsent: request.ifAbsent,
      ifVersion: toIfVersion(request.ifVersion),
      identity: toIdentity(request.identity),
    } as const;
    return this.#operations.write(write, deadlineMs, disconnect);
  }

  async delete(request: DeleteRequest, { deadlineMs, disconnect }: CallContext): Promise<Written> {
    const write = {
      kind: 'delete',
      key: request.key,
      ifVersion: toIfVersion(request.ifVersion),
      identity: toIdentity(request.identity),
    } as const;
    return this.#operations.write(write, deadlineMs, disconnect);
  }

  async txn(txn: TxnMessage, identity: WriteIdentity | undefined, call: CallContext): Promise<TxnResult> {
    const message = txn.openView === undefined ? txn : { ...txn, pool: call.pool };
    return this.#operations.txn(message, toIdentity(identity), call.deadlineMs, call.disconnect);
  }

  async openView(
    { kind, prefix, consistency: level }: OpenViewRequest,
    { deadlineMs, disconnect, pool }: CallContext,
  ): Promise<Uint8Array> {
    const consistency = toConsistency(level);
    if (consistency === 'stale_ok') throw viewFreshnessProblem({ consistency, maxStalenessMs: 0 });
    const options = { pool, consistency, prefix: prefix.length > 0 ? prefix : undefined };
    return this.#operations.openView(toViewKind(kind), deadlineMs, disconnect, options);
  }

  closeView({ view }: CloseViewRequest, { deadlineMs }: CallContext): Promise<void> {
    return this.#operations.closeView(view, deadlineMs);
  }

  async scan(request: ScanFields, deadlineMs: number, signal: ScanSignal): Promise<ScanPage> {
    const query = toScanQuery(request, deadlineMs, signal);
    return this.#operations.scan(query, (error) => asLate(error, signal));
  }
}
