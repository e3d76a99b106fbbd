import type { Clock } from 'nori-io';
import type { Counter, Meter } from 'nori-observe';
import { COUNTER_HOMES_LEVEL } from '../../domain/cluster/features.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { Holder } from '../../domain/holders.js';
import { isLongPoll, type TxnResult, txnBytes } from '../../domain/kv/txn.js';
import { isNeverForwarded, type TxnMessage } from '../../domain/kv/txn-message.js';
import { limitsOf, type MemoryLimits } from '../../domain/memory-limits.js';
import { asNodeError, type NodeError } from '../../domain/node-error.js';
import { encodeForwarded, type ForwardedResult } from '../../domain/peer-calls/forwarded-operation.js';
import { hasIncrement } from '../../domain/txn/parts.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type {
  KvOperations,
  ReadConsistency,
  ResultSink,
  ScanPage,
  ScanQuery,
  TxnRequest,
  WriteIdentity,
  WriteRequest,
} from '../../ports/kv.js';
import type { Trace } from '../../ports/trace.js';
import { Refusals } from '../admission/refusals.js';
import type { LeaderLocator } from '../leaders/leader-locator.js';
import { proposalBytes } from '../proposals/proposal.js';
import { BusyCounters } from './busy-counters.js';
import { ForwardedPolls } from './forwarded-polls.js';
import { ForwardedTxn, homeKeyOf } from './forwarded-txn.js';
import { ForwardingBulkhead } from './forwarding-bulkhead.js';
import { type ForwardedRequest, ForwardingLoop, isRetryableRefusal, missingResult } from './forwarding-loop.js';
import { IdempotencyKeys } from './idempotency-keys.js';
import { Attempts, WriteAttempts } from './write-attempts.js';

/** What forwarding needs besides the peers. */
export interface ForwardingDependencies {
  readonly leaders: LeaderLocator;
  readonly groupOf: (key: Uint8Array) => GroupId;
  /** Whether the cluster has only one Raft group. */
  readonly hasOneGroup: boolean;
  readonly randomBytes: (length: number) => Uint8Array;
  readonly featureLevel: () => number;
}

interface Forwarding {
  readonly loop: ForwardingLoop;
  readonly keys: IdempotencyKeys;
  /** Undefined in a cluster with one group. */
  readonly counters: BusyCounters | undefined;
  readonly featureLevel: () => number;
  readonly groupOf: (key: Uint8Array) => GroupId;
}

/**
 * Passes the results of a local attempt to the caller, unless the request should be retried elsewhere or later. In that
 * case it calls `refused` once, after every operation has been refused.
 */
class LocalAttemptSink implements ResultSink {
  readonly #sink: ResultSink;
  readonly #onResponse: () => void;
  readonly #refused: (error: NodeError) => void;
  #missing: number;

  constructor(sink: ResultSink, count: number, onResponse: () => void, refused: (error: NodeError) => void) {
    this.#sink = sink;
    this.#missing = count;
    this.#onResponse = onResponse;
    this.#refused = refused;
  }

  get holder(): Holder {
    return this.#sink.holder;
  }

  value(tag: number, value: Uint8Array, term: number, index: number, expiresAtMs: number): void {
    this.#onResponse();
    this.#sink.value(tag, value, term, index, expiresAtMs);
  }

  absent(tag: number): void {
    this.#onResponse();
    this.#sink.absent(tag);
  }

  written(tag: number, term: number, index: number, existed: boolean): void {
    this.#onResponse();
    this.#sink.written(tag, term, index, existed);
  }

  postpone(tag: number, isLarge: boolean): boolean {
    const isPostponed = this.#sink.postpone?.(tag, isLarge) === true;
    if (isPostponed) this.#onResponse();
    return isPostponed;
  }

  failed(tag: number, error: NodeError): void {
    if (!isRetryableRefusal(error)) {
      this.#onResponse();
      this.#sink.failed(tag, error);
    } else if (--this.#missing === 0) this.#refused(error);
  }
}

/** One attempt on this node, which the caller may still cancel. A class, because literals with getters are slow. */
class LocalWrite implements WriteRequest {
  readonly operations: WriteRequest['operations'];
  readonly identity: WriteIdentity | undefined;
  readonly deadlineMs: number;
  readonly sink: ResultSink;
  readonly trace: Trace | undefined;
  readonly #request: WriteRequest;

  constructor(request: WriteRequest, identity: WriteIdentity | undefined, sink: ResultSink) {
    this.operations = request.operations;
    this.identity = identity;
    this.deadlineMs = request.deadlineMs;
    this.sink = sink;
    this.trace = request.trace;
    this.#request = request;
  }

  get cancelled(): boolean {
    return this.#request.cancelled;
  }
}

const deliver = (sink: ResultSink, tag: number, result: ForwardedResult | undefined): void => {
  if (result === undefined || result.kind === 'page' || result.kind === 'txn') sink.failed(tag, missingResult());
  else if (result.kind === 'value')
    sink.value(tag, result.value, result.version.term, result.version.index, result.expiresAtMs);
  else if (result.kind === 'absent') sink.absent(tag);
  else if (result.kind === 'failed') sink.failed(tag, result.error);
  else sink.written(tag, result.version.term, result.version.index, result.existed);
};

const inTrace = (trace: Trace | undefined) => trace && { traceparent: trace.traceparent };

/** A commit with ranges locks its keys in the home too, so no home would help it. */
const mayChooseHome = ({ txn, home }: TxnRequest<TxnMessage>): boolean =>
  home === undefined && txn.unchanged === undefined && hasIncrement(txn);

const noop = (): undefined => {};

/**
 * The {@link KvOperations} for callers that do not route requests to leaders themselves.
 *
 * Only a group's leader can serve a write or a linearizable read, but a load balancer sends a request to any node.
 * Passing it on is easy until the leader fails: the forwarding node then cannot know whether the write was applied.
 * Giving up would fail requests in every failover, and simply sending it again could apply it twice.
 *
 * For example, n1 forwards a REST put to n2, which commits it and crashes before it responds. n1 has given the put an
 * idempotency key, and sends it with the same key to the new leader n3. That finds the key in the group's deduplication
 * table, and returns the original version.
 *
 * 1. Try the request on this node. Any result goes straight to the caller, except "not the leader" and "no leader yet".
 * 2. Wait for room in the {@link ForwardingBulkhead}, or fail with `RESOURCE_EXHAUSTED` if the group is stalled.
 * 3. Forward the request to the leader, following redirects and failovers, and retry until the deadline
 *    ({@link ForwardingLoop}).
 *
 * Invariants:
 * - Each operation gets exactly one result.
 * - A request takes at most one hop. The target responds `NOT_LEADER` instead of forwarding it again.
 * - Every forwarded write carries an idempotency key, so it is applied at most once.
 * - After an attempt with an unknown outcome, no error reports the write as not applied ({@link WriteAttempts}).
 */
export class RequestForwarder implements KvOperations {
  readonly polls: ForwardedPolls;
  readonly #node: KvOperations;
  readonly #clock: Clock;
  readonly #forwarded: Counter;
  readonly #limits: MemoryLimits;
  readonly #refusals: Refusals;
  #forwarding: Forwarding | undefined;

  constructor(node: KvOperations, clock: Clock, meter: Meter, limits: MemoryLimits = limitsOf({})) {
    this.#limits = limits;
    this.polls = new ForwardedPolls(this, clock);
    this.#node = node;
    this.#clock = clock;
    this.#refusals = new Refusals(clock, meter);
    this.#forwarded = meter.counter(
      'kv_passed_on_total',
      {},
      { help: 'Requests forwarded to another node, including retries.' },
    );
  }

  /** Enables forwarding. Until then every request is served locally. */
  connect(peers: GroupPeers, deps: ForwardingDependencies): void {
    const { leaders, groupOf, hasOneGroup, randomBytes, featureLevel } = deps;
    const bulkhead = new ForwardingBulkhead(this.#limits, this.#clock, this.#refusals, hasOneGroup);
    this.#forwarding = {
      loop: new ForwardingLoop(leaders, peers, this.#clock, this.#forwarded, bulkhead),
      keys: new IdempotencyKeys(randomBytes),
      counters: hasOneGroup ? undefined : new BusyCounters(this.#clock, groupOf),
      featureLevel,
      groupOf,
    };
  }

  get(
    key: Uint8Array,
    consistency: ReadConsistency,
    deadlineMs: number,
    sink: ResultSink,
    tag: number,
    maxStalenessMs = 0,
    trace?: Trace,
  ): void {
    const getLocally = (to: ResultSink): void => this.#node.get(key, consistency, deadlineMs, to, tag, maxStalenessMs);
    const forwarding = this.#forwarding;
    if (forwarding === undefined) {
      getLocally(sink);
      return;
    }
    // A stale read is forwarded as a lease read. Another follower could return older data than an earlier response.
    const remoteConsistency = consistency === 'stale_ok' ? 'lease' : consistency;
    const operation = { kind: 'get', key, consistency: remoteConsistency, maxStalenessMs: 0 } as const;
    const refused = (error: NodeError): void => {
      const request: ForwardedRequest = {
        group: forwarding.groupOf(key),
        operations: 1,
        bytes: key.length,
        deadlineMs,
        isCancelled: () => false,
        tryLocally: () =>
          new Promise((resolve) => getLocally(new LocalAttemptSink(sink, 1, () => resolve(undefined), resolve))),
        encode: (timeoutMs) => encodeForwarded({ timeoutMs, holder: sink.holder, operation, ...inTrace(trace) }),
        postpone: () => sink.postpone?.(tag, true) === true,
        settle: ([result]) => deliver(sink, tag, result),
        fail: (failure) => sink.failed(tag, failure),
      };
      forwarding.loop.forward(request, error);
    };
    getLocally(new LocalAttemptSink(sink, 1, noop, refused));
  }

  write(request: WriteRequest): void {
    const forwarding = this.#forwarding;
    if (forwarding === undefined) {
      this.#node.write(request);
      return;
    }
    const arrivedMs = this.#clock.monotonic();
    const refused = (error: NodeError): void =>
      forwarding.loop.forward(this.#forwardedWrite(request, arrivedMs, forwarding), error);
    const sink = new LocalAttemptSink(request.sink, request.operations.length, noop, refused);
    this.#node.write(new LocalWrite(request, request.identity, sink));
  }

  #forwardedWrite(request: WriteRequest, arrivedMs: number, { keys, groupOf }: Forwarding): ForwardedRequest {
    const { operations, deadlineMs, trace } = request;
    const group = groupOf(operations[0]!.key);
    const bytes = proposalBytes(request);
    const attempts = new WriteAttempts(request, arrivedMs, this.#clock, () => keys.assign(group, bytes));
    return {
      group,
      operations: operations.length,
      bytes,
      clientId: request.identity?.clientId,
      deadlineMs,
      isCancelled: () => request.cancelled,
      tryLocally: () =>
        new Promise((resolve) => {
          const sink = new LocalAttemptSink(attempts, operations.length, () => resolve(undefined), resolve);
          this.#node.write(new LocalWrite(request, attempts.nextIdentity(), sink));
        }),
      encode: (timeoutMs) => {
        const operation = { kind: 'write', operations, identity: attempts.nextIdentity() } as const;
        return encodeForwarded({ timeoutMs, holder: attempts.holder, operation, ...inTrace(trace) });
      },
      onUnknownOutcome: (nodeId, cause) => attempts.onUnknownOutcome(nodeId, cause),
      settle: (results) => {
        for (const [at, { tag }] of operations.entries()) deliver(attempts, tag, results[at]);
      },
      fail: (failure) => {
        for (const { tag } of operations) attempts.failed(tag, failure);
      },
    };
  }

  txn(request: TxnRequest<TxnMessage>): Promise<TxnResult> {
    const forwarding = this.#forwarding;
    request.followsRedirects = true;
    if (forwarding === undefined || isNeverForwarded(request.txn)) return this.#node.txn(request);
    const { counters, featureLevel } = forwarding;
    if (counters === undefined || !mayChooseHome(request)) return this.#txn(request, forwarding);
    return counters.during(request.txn, (group) => {
      if (group !== undefined && featureLevel() >= COUNTER_HOMES_LEVEL) request.home = group;
      return this.#txn(request, forwarding);
    });
  }

  #txn(request: TxnRequest<TxnMessage>, forwarding: Forwarding): Promise<TxnResult> {
    const arrivedMs = this.#clock.monotonic();
    return this.#node.txn(request).catch((cause: unknown) => {
      const refusal = asNodeError(cause);
      if (!isRetryableRefusal(refusal)) throw refusal;
      const { txn, identity } = request;
      const highest = forwarding.groupOf(homeKeyOf(txn, forwarding.groupOf));
      const assignKey = () => forwarding.keys.assign(request.home ?? highest, txnBytes(txn));
      const attempts = txn.writes.length === 0 ? undefined : new Attempts(identity, arrivedMs, this.#clock, assignKey);
      const forwarded = new ForwardedTxn(request, highest, this.#node, attempts);
      const forward = (): Promise<TxnResult> => {
        forwarding.loop.forward(forwarded, refusal);
        return forwarded.result;
      };
      return isLongPoll(txn) ? this.polls.run(request, forward) : forward();
    });
  }

  /** Only a scan within one shard and without a view is forwarded. For any other, the local node collects the parts. */
  async scan(query: ScanQuery): Promise<ScanPage> {
    try {
      return await this.#node.scan(query);
    } catch (cause) {
      const refusal = asNodeError(cause);
      const forwarding = this.#forwarding;
      if (forwarding === undefined || refusal.code !== 'NOT_LEADER') throw refusal;
      const group = forwarding.groupOf(query.prefix);
      return new Promise((resolve, reject) =>
        forwarding.loop.forward(this.#forwardedScan(query, group, resolve, reject), refusal),
      );
    }
  }

  #forwardedScan(
    query: ScanQuery,
    group: GroupId,
    resolve: (page: ScanPage) => void,
    fail: (error: NodeError) => void,
  ): ForwardedRequest {
    return {
      group,
      operations: 1,
      bytes: 0,
      deadlineMs: query.deadlineMs,
      isCancelled: () => query.signal?.aborted === true,
      tryLocally: async () => {
        try {
          resolve(await this.#node.scan(query));
        } catch (error) {
          const refusal = asNodeError(error);
          if (isRetryableRefusal(refusal)) return refusal;
          fail(refusal);
        }
        return undefined;
      },
      encode: (timeoutMs) =>
        encodeForwarded({ timeoutMs, holder: query.holder, operation: { ...query, kind: 'scan' } }),
      settle: ([result]) => {
        if (result?.kind !== 'page') fail(result?.kind === 'failed' ? result.error : missingResult());
        else resolve(result.page);
      },
      fail,
    };
  }
}
