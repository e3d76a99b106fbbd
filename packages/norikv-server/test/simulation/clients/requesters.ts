// The two ways in which a simulated caller sends requests: through norikv-client, or as single calls, like a client
// without an SDK.

import type { Process, Rng } from 'nori-testkit';
import { type NoriClient, type NoriClientOptions, NoriError } from '../../../../norikv-client/src/index.js';
import type { NodeError } from '../../../src/domain/node-error.js';
import type {
  KvOperations,
  ReadConsistency,
  ResultSink,
  ScanQuery,
  WriteIdentity,
  WriteOperation,
} from '../../../src/ports/kv.js';
import { BUILDS } from '../cluster/builds.js';
import { clientAddress, type SharedState } from '../cluster/simulated-node.js';
import {
  nodeTxnOf,
  sendSdkTxn,
  type TextTxn,
  type TextTxnResult,
  type TextWrite,
  textResultOf,
} from './txn-requests.js';
import { plainWatch, sdkWatch, type WatchRequest, type WatchStream } from './watch-streams.js';

export type Request =
  | { readonly kind: 'get'; readonly key: string; readonly consistency: 'lease' | 'linearizable' }
  | { readonly kind: 'delete'; readonly key: string }
  | ({ readonly kind: 'put' } & Put)
  /** Atomic. `key` is the common prefix. */
  | { readonly kind: 'batch'; readonly key: string; readonly puts: readonly Put[] }
  /** `key` is any key or prefix with its hash tag. */
  | { readonly kind: 'txn'; readonly key: string; readonly txn: TextTxn }
  | ScanRequest;

interface Put extends PutConditions {
  readonly key: string;
  readonly value: string;
}

export type ScanOutput = 'entries' | 'keys' | 'count';

/** One page. `key` is the prefix. */
interface ScanRequest {
  readonly kind: 'scan';
  readonly key: string;
  readonly consistency: ReadConsistency;
  readonly output: ScanOutput;
  readonly reverse: boolean;
  readonly limit: number;
  readonly token: Uint8Array;
}

export interface PutConditions {
  readonly ttlMs?: number;
  readonly ifAbsent?: boolean;
  readonly ifVersion?: Version;
}

export interface Version {
  readonly term: number;
  readonly index: number;
}

export type Result =
  | { readonly kind: 'value'; readonly value: string; readonly version: Version }
  | { readonly kind: 'absent' }
  | {
      readonly kind: 'page';
      readonly entries: readonly { readonly key: string; readonly value: string }[];
      readonly count: number | undefined;
      readonly nextToken: Uint8Array;
    }
  | { readonly kind: 'written'; readonly version: Version; readonly existed: boolean }
  | TextTxnResult
  /** The write's condition did not hold. */
  | { readonly kind: 'refused' }
  /** The write was not applied, or the read returned nothing. */
  | { readonly kind: 'failed' }
  /** The write may have been applied, or may be applied later. */
  | { readonly kind: 'unknown' };

export interface RetryPolicy {
  readonly ms: number;
  /** Takes the first response as final, unless it is `NOT_LEADER`. */
  readonly noRetries: boolean;
}

export interface Requester {
  readonly client?: NoriClient;
  send(request: Request, patience: RetryPolicy): Promise<Result>;
  watch(request: WatchRequest): WatchStream;
  close(): void;
}

/** The longest timeout of a request, including its retries. */
export const TIMEOUT_MS = 12_000;
const DEFAULT_RETRY: RetryPolicy = { ms: TIMEOUT_MS, noRetries: false };
const ATTEMPT_MS = 1_500;
/** A node's deadline is this much earlier than the caller's, so that its timeout error arrives in time. */
const DEADLINE_MARGIN_MS = 200;
const RETRY_MS = 60;
/** The probability that a write starts a new client session. */
const NEW_CLIENT_SHARE = 0.1;
/** The probability that a request goes to a random node instead of the last known leader. */
const ANY_NODE_SHARE = 0.1;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Errors that faults can cause. Any other code fails the run. */
const EXPECTED: ReadonlySet<string> = new Set([
  'NOT_LEADER',
  'UNAVAILABLE',
  'QUORUM_UNAVAILABLE',
  'DEADLINE_EXCEEDED',
  'RESOURCE_EXHAUSTED',
]);
export const isExpectedError = (code: string): boolean => EXPECTED.has(code);
const REFUSALS: ReadonlySet<string> = new Set(['VERSION_MISMATCH', 'ALREADY_EXISTS']);
/** An attempt that failed with one of these may have been applied. */
const AMBIGUOUS: ReadonlySet<string> = new Set(['COMMIT_TIMEOUT']);

/** A transaction fails with such an error if the key of a put that keeps its TTL is absent. */
const refusalOf = ({ kind }: Request, index: number): Result =>
  kind === 'txn' ? { kind: 'rejected', reason: 'absent', index, current: undefined } : { kind: 'refused' };

export const connectClient = async (shared: SharedState, process: Process): Promise<NoriClient> => {
  const options: NoriClientOptions = { endpoints: shared.nodeIds.map(clientAddress), timeoutMs: TIMEOUT_MS };
  const { connect } = shared.net.of(process);
  const dial = (to) =>
    // Only an upgrade's socket has no TCP keepalive.
    to.keepAlive
      ? connect(to)
      : connect(to).once('data', (head) => head.includes(' 101 ') && shared.count('pipeline upgraded'));
  // Programs are upgraded after the nodes.
  const { Dispatcher, NoriClient, resolveOptions } = shared.installed.size > 0 ? BUILDS.released! : BUILDS.current;
  const dispatcher = new Dispatcher({ ...resolveOptions(options), dial: dial as never });
  await dispatcher.start();
  return Reflect.construct(NoriClient, [dispatcher, shared.hasher]);
};

/** Sends requests through the real norikv-client. */
export const sdkRequester = async (shared: SharedState, process: Process): Promise<Requester> => {
  const client = await connectClient(shared, process);
  const execute = async (request: Request, timeoutMs: number): Promise<Result> => {
    if (request.kind === 'get') {
      const found = await client.get(request.key, { consistency: request.consistency, timeoutMs });
      if (found === undefined) return { kind: 'absent' };
      return { kind: 'value', value: decoder.decode(found.value), version: found.version };
    }
    if (request.kind === 'delete') {
      const { deleted, version } = await client.delete(request.key, { timeoutMs });
      return { kind: 'written', version, existed: deleted };
    }
    if (request.kind === 'txn') return sendSdkTxn(client, request.txn, timeoutMs);
    if (request.kind !== 'put') throw new Error(`A ${request.kind} needs a plain caller`);
    const { key, value, ttlMs, ifAbsent = false, ifVersion } = request;
    const options = { ttlMs: ttlMs || undefined, ifAbsent, ...(ifVersion && { ifVersion }), timeoutMs };
    const { version } = await client.put(key, value, options);
    return { kind: 'written', version, existed: true };
  };
  return {
    client,
    close: () => void client.close(),
    watch: (request) => sdkWatch(client, request),
    send: async (request, { ms }) => {
      try {
        return await execute(request, ms);
      } catch (error) {
        if (!(error instanceof NoriError)) throw error;
        if (REFUSALS.has(error.code)) {
          const isCause = ({ key }: TextWrite): boolean => key === Buffer.from(error.details.key ?? '').toString();
          return refusalOf(request, request.txn?.writes?.findIndex(isCause));
        }
        if (error.code === 'OUTCOME_UNKNOWN') return { kind: 'unknown' };
        if (isExpectedError(error.code)) return { kind: 'failed' };
        throw new Error(`${process.name} received ${error.code}: ${error.message}`, { cause: error });
      }
    },
  };
};

const PUT: WriteOperation = {
  kind: 'put',
  key: new Uint8Array(0),
  value: new Uint8Array(0),
  ttlMs: 0,
  ifAbsent: false,
  ifVersion: undefined,
  tag: 0,
};

/** The key's hash tag, which stands for its shard: keys with the same tag share one. */
export const shardOf = (key: string): string => key.slice(0, key.indexOf('}') + 1);

const putOf = ({ key, value, ttlMs = 0, ifAbsent = false, ifVersion }: Put, tag = 0): WriteOperation => ({
  ...PUT,
  key: encoder.encode(key),
  value: encoder.encode(value),
  ttlMs,
  ifAbsent,
  ifVersion,
  tag,
});

/** Undefined for a read. A transaction that writes has none. */
const operationsOf = (request: Request): WriteOperation[] | undefined => {
  if (request.kind === 'put') return [putOf(request)];
  if (request.kind === 'batch') return request.puts.map(putOf);
  if (request.kind === 'txn') return request.txn.writes?.length ? [] : undefined;
  return request.kind === 'delete' ? [{ ...PUT, kind: 'delete', key: encoder.encode(request.key) }] : undefined;
};

const scan = async (node: KvOperations, request: ScanRequest, deadlineMs: number): Promise<AttemptResult> => {
  const { key, consistency, output, reverse, limit, token } = request;
  const query: ScanQuery = {
    ...{ prefix: encoder.encode(key), consistency, maxStalenessMs: 0, reverse, limit, token, deadlineMs },
    ...{ start: undefined, startExclusive: false, end: undefined, endInclusive: false, signal: undefined },
    ...{ keysOnly: output === 'keys', countOnly: output === 'count' },
  };
  try {
    const page = await node.scan(query);
    const entries = page.entries.map(({ key, value }) => ({ key: decoder.decode(key), value: decoder.decode(value) }));
    return { kind: 'page', entries, count: page.count, nextToken: page.nextToken };
  } catch (error) {
    return { kind: 'error', error: error as NodeError };
  }
};

type AttemptResult = Result | { readonly kind: 'error'; readonly error: NodeError };

/** A request over all its attempts. */
interface Call {
  readonly request: Request;
  /** Undefined for a read. */
  readonly write: { readonly operations: readonly WriteOperation[]; readonly identity: WriteIdentity } | undefined;
  readonly startedMs: number;
  attempts: number;
}

/**
 * Sends one call at a time, and gives each write an idempotency key. An attempt that times out is retried on a new
 * connection. The earlier attempt stays in flight and may arrive long after the request has completed.
 */
export class PlainRequester implements Requester {
  readonly #shared: SharedState;
  readonly #process: Process;
  readonly #rng: Rng;
  /** Uses the entry point that forwards requests, instead of the one that responds `NOT_LEADER`. */
  readonly #usesForwarding: boolean;
  #clientId = '';
  #sequence = 0;
  #last: Call | undefined;
  /** The node that responded last, by hash tag. */
  readonly #leaders = new Map<string, string>();

  constructor(shared: SharedState, process: Process, rng: Rng, usesForwarding: boolean) {
    this.#shared = shared;
    this.#process = process;
    this.#rng = rng;
    this.#usesForwarding = usesForwarding;
  }

  /** Retries until the request has a definite result or times out. */
  send(request: Request, policy: RetryPolicy): Promise<Result> {
    const known = this.#rng.chance(ANY_NODE_SHARE) ? undefined : this.#leaders.get(shardOf(request.key));
    const node = known ?? this.#anyNode();
    const operations = operationsOf(request);
    const write = operations && { operations, identity: this.#nextIdentity() };
    this.#last = { request, write, startedMs: this.#shared.clock.monotonic(), attempts: 0 };
    return this.#complete(this.#last, node, policy);
  }

  /** Retries the last request with the same idempotency key, as if its response had been lost. */
  repeat(): Promise<Result> {
    return this.#complete(this.#last!, this.#anyNode(), DEFAULT_RETRY);
  }

  watch(request: WatchRequest): WatchStream {
    return plainWatch(this.#shared, this.#process.name, this.#anyNode(), request);
  }

  async #complete(call: Call, firstNode: string, { ms: timeoutMs, noRetries }: RetryPolicy): Promise<Result> {
    const { clock, wires } = this.#shared;
    const { request, write, startedMs } = call;
    const shard = shardOf(request.key);
    let node = firstNode;
    /** An earlier attempt may have been applied, or may be applied later. */
    let mayBeApplied = false;
    while (clock.monotonic() - startedMs < timeoutMs) {
      const ageMs = call.attempts++ === 0 ? 0 : Math.max(1, Math.round(clock.monotonic() - startedMs));
      const writeRequest = write && { ...write, identity: { ...write.identity, ageMs } };
      const result = await this.attempt(node, request, writeRequest, noRetries ? timeoutMs : ATTEMPT_MS);
      if (result === undefined) {
        mayBeApplied = true;
        // Retry on a new connection, and perhaps at another node.
        wires.renew(this.#process.name, node);
        if (this.#rng.chance(0.5)) node = this.#anyNode();
        continue;
      }
      const isDefinite = result.kind !== 'error' || REFUSALS.has(result.error.code);
      if (isDefinite) this.#leaders.set(shard, node);
      if (result.kind !== 'error') return result;
      const { code, leader, message } = result.error;
      if (isDefinite) return refusalOf(request, result.error.writeIndex);
      if (code === 'OUTCOME_UNKNOWN') return { kind: 'unknown' };
      if (AMBIGUOUS.has(code)) mayBeApplied = true;
      else if (!isExpectedError(code)) {
        throw new Error(`${this.#process.name} received ${code}: ${message}`, { cause: result.error });
      }
      node = leader?.id ?? this.#anyNode();
      if (noRetries && code !== 'NOT_LEADER') break;
      await new Promise<void>((resolve) => clock.setTimer(this.#rng.next() * RETRY_MS, resolve));
    }
    return { kind: write !== undefined && mayBeApplied ? 'unknown' : 'failed' };
  }

  close(): void {}

  /** The next call for `key` goes to this node first, most of the time. */
  prefer(key: string, nodeId: string): void {
    this.#leaders.set(shardOf(key), nodeId);
  }

  /** In a slow-follower scenario the load must keep its rate, so it avoids the node that is down. */
  #anyNode(): string {
    const { nodeIds, nodeOf, profile } = this.#shared;
    const up = profile.sizeDivisor === 1 ? [] : nodeIds.filter((id) => nodeOf(id)!.isUp);
    return this.#rng.pick(up.length > 0 ? up : nodeIds);
  }

  #nextIdentity(): WriteIdentity {
    if (this.#clientId === '' || this.#rng.chance(NEW_CLIENT_SHARE)) {
      this.#clientId = Buffer.from(this.#rng.bytes(16)).toString('hex');
      this.#sequence = 0;
    }
    return { clientId: this.#clientId, sequence: ++this.#sequence, floor: this.#sequence, ageMs: 0 };
  }

  /** Writes each key once, from a new client session and without retries. */
  async flood(keys: readonly string[]): Promise<void> {
    // The first write finds the leader.
    await this.send({ kind: 'put', key: keys[0]!, value: '' }, DEFAULT_RETRY);
    const node = this.#leaders.get(shardOf(keys[0]!)) ?? this.#shared.nodeIds[0]!;
    await Promise.all(
      keys.map((key) => {
        const request = { kind: 'put', key, value: '' } as const;
        const clientId = Buffer.from(this.#rng.bytes(16)).toString('hex');
        const identity = { clientId, sequence: 1, floor: 1, ageMs: 0 };
        return this.attempt(node, request, { operations: [putOf(request)], identity });
      }),
    );
  }

  /** Resolves with the result of one attempt, or with undefined if it times out. */
  attempt(
    nodeId: string,
    request: Request,
    write: Call['write'],
    timeoutMs = ATTEMPT_MS,
  ): Promise<AttemptResult | undefined> {
    const { clock, wires, nodeOf } = this.#shared;
    const { name } = this.#process;
    return new Promise((resolve) => {
      const timer = clock.setTimer(timeoutMs, () => resolve(undefined));
      const respond = (result: AttemptResult) =>
        wires.send(nodeId, name, 'rpc', () => {
          timer.cancel();
          resolve(result);
        });
      const sink: ResultSink = {
        value: (_tag, value, term, index) =>
          respond({ kind: 'value', value: decoder.decode(value), version: { term, index } }),
        absent: () => respond({ kind: 'absent' }),
        written: (_tag, term, index, existed) => respond({ kind: 'written', version: { term, index }, existed }),
        failed: (_tag, error) => respond({ kind: 'error', error }),
      };
      wires.send(name, nodeId, 'rpc', () =>
        nodeOf(nodeId)?.run(() => {
          const node = this.#usesForwarding ? nodeOf(nodeId)?.forwarder : nodeOf(nodeId)?.service;
          if (node === undefined) return;
          // As on the wire, the request carries a timeout that starts when it arrives.
          const deadlineMs = clock.monotonic() + timeoutMs - DEADLINE_MARGIN_MS;
          if (request.kind === 'get') node.get(encoder.encode(request.key), request.consistency, deadlineMs, sink, 0);
          else if (request.kind === 'scan') void scan(node, request, deadlineMs).then(respond);
          else if (request.kind !== 'txn') node.write({ ...write!, deadlineMs, sink, cancelled: false });
          else {
            node.txn({ txn: nodeTxnOf(request.txn), identity: write?.identity, deadlineMs, cancelled: false }).then(
              (result) => respond(textResultOf(result)),
              (error: NodeError) => respond({ kind: 'error', error }),
            );
          }
        }, name),
      );
    });
  }
}
