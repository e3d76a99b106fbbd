// `BackupSource` over the RPC port, with the session's endpoints, TLS and token.
import { setMaxListeners } from 'node:events';
import { Agent } from 'node:http';
import { Agent as TlsAgent } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { type CallOptions, type Client, Code, ConnectError } from '@connectrpc/connect';
import { Backup, ErrorDetailSchema, errorCodeName, isSuccessorClusterId, Meta, type StoreView } from 'norikv-protocol';
import {
  type BackupMethod,
  backupClient,
  type RequestInit,
  type Response,
  WORK_TIMEOUT_MS,
} from '../../adapters/backup/messages.js';
import { hostOf } from '../../domain/cluster/hosts.js';
import { NodeError } from '../../domain/node-error.js';
import { asSentence } from '../../domain/punctuation.js';
import type { BackupSource } from '../../ports/backup.js';
import { callService, notANode } from '../admin.js';
import { isCredentialFailure, isHandshakeFailure } from '../connection.js';
import type { SessionOptions } from '../session.js';

/** How long the first contact waits for the other endpoints once one has responded. */
const STRAGGLER_MS = 1_000;
/** How long an endpoint that has failed is tried last. */
const AVOID_MS = 30_000;
/** How often the advertised addresses are read, and those that have failed are tried again. */
const LOCATE_INTERVAL_MS = 60_000;
/** The timeout of the cheap calls to an advertised address. A session's probe leaves time for the relay after it. */
const PROBE_TIMEOUT_MS = 3_000;
/** The advertised addresses that a call tries when all of `--endpoints` have failed. */
const FALLBACKS_MAX = 2;

interface Endpoint {
  readonly address: string;
  /** Undefined until it has responded to `getLayout`. */
  nodeId: string | undefined;
  avoidUntilMs: number;
  /** Only for an advertised address. Aborted when it fails, which sends its calls in flight to a relay. */
  readonly inUse?: AbortController;
}

/** The endpoint itself could not be used, so this says nothing about the cluster. */
class EndpointError extends NodeError {}

/**
 * Runs `use` with the cluster behind `--endpoints`, then closes the connections and aborts the calls in flight.
 * @param options.skipsReplaced if the endpoints lead to a replaced cluster and to another, use the other instead of
 *   failing
 */
export const withBackupSource = async <T>(
  session: SessionOptions,
  use: (source: BackupSource) => Promise<T>,
  { skipsReplaced = false }: { readonly skipsReplaced?: boolean } = {},
): Promise<T> => {
  const { tls } = await session.credentials();
  const router = new EndpointRouter(
    session,
    new (tls === false ? Agent : TlsAgent)({ keepAlive: true }),
    skipsReplaced,
  );
  try {
    return await use({
      ...backupClient((method, request, nodeId) => router.call(method, request, nodeId)),
      locateMembers: () => router.locateMembers(),
      entryOf: (nodeId) => router.entries.get(nodeId),
    });
  } finally {
    router.close();
  }
};

/**
 * Chooses the endpoint of each call:
 *
 * 1. The first call asks all endpoints for their node and cluster IDs. Every later request names that cluster, so a
 *    node of another one refuses it, even if it takes over an address later.
 * 2. A call for a member goes straight to it if it is one of the endpoints. Any other endpoint relays the call.
 * 3. If an endpoint cannot serve a call, the others are tried, once each. Further retries are left to the caller.
 * 4. After `locateMembers`, a member's advertised address comes first, if that member of this cluster has responded
 *    there. The operator did not choose these addresses, so one that fails is dropped, and the call goes to a relay.
 *
 * Calls fail with a `NodeError`, or with a `CommandFailure` if the cause is a token, or a certificate at the first
 * contact. Later, the settings are known to work, so a certificate that cannot be verified is an outage.
 */
class EndpointRouter {
  readonly #session: SessionOptions;
  readonly #agent: Agent;
  readonly #skipsReplaced: boolean;
  #endpoints: readonly Endpoint[];
  /** By member: its advertised address, while that works. */
  readonly #direct = new Map<string, Endpoint>();
  /** Advertised addresses that have failed, and have not responded since. */
  readonly #failed = new Set<string>();
  /** By member: the one whose endpoint took its latest call. */
  readonly entries = new Map<string, string | undefined>();
  #members: readonly string[] = [];
  #locating: Promise<unknown> | undefined;
  #locatedMs = 0;
  #clusterId: Promise<string> | undefined;
  #isClosed = false;

  constructor(session: SessionOptions, agent: Agent, skipsReplaced: boolean) {
    this.#skipsReplaced = skipsReplaced;
    this.#session = session;
    this.#agent = agent;
    this.#endpoints = session.endpoints.map((address) => ({ address, nodeId: undefined, avoidUntilMs: 0 }));
  }

  close(): void {
    this.#isClosed = true;
    this.#agent.destroy();
  }

  async call<M extends BackupMethod>(method: M, request: RequestInit<M>, nodeId?: string): Promise<Response<M>> {
    const target = { clusterId: await this.#identifyOnce(), nodeId, supportsSplit: true };
    if (this.#locating !== undefined && performance.now() >= this.#locatedMs + LOCATE_INTERVAL_MS) void this.#locate();
    const failures: unknown[] = [];
    const unverified: string[] = [];
    for (const endpoint of this.#byPreference(nodeId)) {
      try {
        const response = await this.#send(endpoint, method, { ...request, target });
        if (nodeId !== undefined) this.entries.set(nodeId, endpoint.nodeId ?? endpoint.address);
        return response;
      } catch (error) {
        const isOfEndpoint = error instanceof EndpointError || isHandshakeFailure(error);
        if (endpoint.inUse !== undefined) {
          if (isOfEndpoint || !(error instanceof NodeError) || error.code === 'INVALID_ARGUMENT') this.#drop(endpoint);
          else failures.push(error);
          continue;
        }
        const isFromMember = nodeId !== undefined && nodeId === endpoint.nodeId;
        if (!isOfEndpoint && (isFromMember || !isUnavailable(error))) throw error;
        // A relay that cannot reach one member is still good for everything else.
        if (isOfEndpoint || nodeId === undefined) endpoint.avoidUntilMs = performance.now() + AVOID_MS;
        if (isHandshakeFailure(error)) unverified.push(`Endpoint ${endpoint.address}: ${asSentence(error.message)}`);
        failures.push(error);
      }
    }
    const failure = mostTelling(failures);
    if (isHandshakeFailure(failure)) throw new NodeError('UNAVAILABLE', failure.message, { cause: failure });
    // A relay cannot tell a member with a bad certificate from a lost one, whose data a recovery would give up.
    if (unverified.length > 0 && failure instanceof NodeError && failure.code === 'UNAVAILABLE') {
      const message = [asSentence(failure.message), ...unverified].join(' ');
      throw new NodeError('UNAVAILABLE', message, { cause: failure, retryAfterMs: failure.retryAfterMs });
    }
    if (nodeId === undefined || !(failure instanceof EndpointError)) throw failure;
    throw new NodeError('UNAVAILABLE', `Node ${nodeId} cannot be reached. ${failure.message}`, { cause: failure });
  }

  /** Lazy, because a failure of the first changes the order of the rest. */
  *#byPreference(nodeId: string | undefined): Generator<Endpoint> {
    const own = nodeId === undefined ? undefined : this.#direct.get(nodeId);
    if (own !== undefined) yield own;
    const nowMs = performance.now();
    const rank = (endpoint: Endpoint): number => {
      if (endpoint.avoidUntilMs > nowMs || this.#failed.has(endpoint.address)) return 5;
      if (endpoint.inUse !== undefined) return 4;
      if (endpoint.nodeId === undefined) return 3;
      if (nodeId === undefined || hostOf(endpoint.nodeId) !== hostOf(nodeId)) return 2;
      return endpoint.nodeId === nodeId ? 0 : 1;
    };
    const isFallback = (endpoint: Endpoint): boolean =>
      endpoint !== own && this.#endpoints.every(({ address }) => address !== endpoint.address);
    const fallbacks = [...this.#direct.values()].filter(isFallback).slice(0, FALLBACKS_MAX);
    // The endpoints take turns at relaying the members.
    const turn = Math.max(0, this.#members.indexOf(nodeId ?? '')) % this.#endpoints.length;
    const given = [...this.#endpoints.slice(turn), ...this.#endpoints.slice(0, turn)];
    yield* [...given, ...fallbacks].sort((a, b) => rank(a) - rank(b));
  }

  /** Waits only briefly for the addresses that drop packets. One that responds later is used from then on. */
  async locateMembers(): Promise<void> {
    this.#locating ??= Promise.race([this.#locate(), sleep(STRAGGLER_MS, undefined, { ref: false })]);
    await this.#locating;
  }

  async #locate(): Promise<void> {
    this.#locatedMs = performance.now();
    const stores = await this.#readStores();
    if (stores.length > 0) this.#members = stores.map(({ nodeId }) => nodeId);
    // An address that several members advertise is that of a proxy.
    const isOwn = (store: StoreView): boolean =>
      store.address !== '' && stores.every((other) => other === store || other.address !== store.address);
    const isNew = ({ nodeId, address }: StoreView): boolean => this.#direct.get(nodeId)?.address !== address;
    await Promise.allSettled(
      stores
        .filter((store) => isOwn(store) && isNew(store))
        .map(async ({ nodeId, address }) => {
          const endpoint = { address, nodeId, avoidUntilMs: 0, inUse: new AbortController() };
          setMaxListeners(0, endpoint.inUse.signal);
          const target = { clusterId: await this.#identifyOnce() };
          if ((await this.#send(endpoint, 'getLayout', { target })).nodeId !== nodeId) return;
          this.#direct.set(nodeId, endpoint);
          this.#failed.delete(address);
        }),
    );
  }

  /** The members' advertised client addresses. Empty if no endpoint reports them. */
  async #readStores(): Promise<readonly StoreView[]> {
    for (const { address } of this.#byPreference(undefined)) {
      if (this.#isClosed) break;
      const done = new AbortController();
      const read = async (meta: Client<typeof Meta>): Promise<StoreView[] | undefined> => {
        const options = { timeoutMs: this.#session.timeoutMs, signal: done.signal };
        for await (const { view } of meta.watchCluster({}, options)) if (view !== undefined) return view.stores;
        return undefined;
      };
      const stores = await callService(this.#session, address, Meta, read, this.#agent).catch(() => undefined);
      done.abort();
      if (stores !== undefined) return stores;
    }
    return [];
  }

  #drop(endpoint: Endpoint): void {
    if (this.#direct.get(endpoint.nodeId!) !== endpoint) return;
    this.#direct.delete(endpoint.nodeId!);
    this.#failed.add(endpoint.address);
    endpoint.inUse!.abort();
  }

  #identifyOnce(): Promise<string> {
    return (this.#clusterId ??= this.#identify().catch((error: unknown) => {
      this.#clusterId = undefined;
      throw error;
    }));
  }

  /** Returns the ID of the endpoints' cluster. */
  async #identify(): Promise<string> {
    const addressOfCluster = new Map<string, string>();
    const clusterOf = new Map<Endpoint, string>();
    const replaced = new Set<string>();
    const probes = this.#endpoints.map(async (endpoint) => {
      const { nodeId, clusterId, isReplaced } = await this.#send(endpoint, 'getLayout', {});
      endpoint.nodeId = nodeId;
      addressOfCluster.set(clusterId, endpoint.address);
      clusterOf.set(endpoint, clusterId);
      if (isReplaced) replaced.add(clusterId);
    });
    await Promise.any(probes).catch(({ errors }: AggregateError) => {
      throw errors.find(isCredentialFailure) ?? mostTelling(errors);
    });
    await Promise.race([Promise.allSettled(probes), sleep(STRAGGLER_MS, undefined, { ref: false })]);
    if (addressOfCluster.size === 1) return [...addressOfCluster.keys()][0]!;
    const [current, rival] = [...addressOfCluster.keys()].filter((clusterId) => !replaced.has(clusterId));
    if (this.#skipsReplaced && current !== undefined && rival === undefined) {
      this.#endpoints = this.#endpoints.filter((endpoint) => clusterOf.get(endpoint) === current);
      if ([...replaced].every((clusterId) => isSuccessorClusterId(current, clusterId))) return current;
    }
    const list = Array.from(addressOfCluster, ([clusterId, address]) => `${address} is in cluster ${clusterId}`);
    throw new NodeError('INVALID_ARGUMENT', `${list.sort().join(', but ')}. Give only the endpoints of one cluster.`);
  }

  async #send<M extends BackupMethod>({ address, inUse }: Endpoint, method: M, request: object): Promise<Response<M>> {
    const isProbe = inUse !== undefined && (method === 'getLayout' || method === 'renewSession');
    const timeoutMs = isProbe ? PROBE_TIMEOUT_MS : this.#session.timeoutMs + WORK_TIMEOUT_MS[method];
    const options = { timeoutMs, ...(inUse && { signal: inUse.signal }) };
    const attempt = (client: Client<typeof Backup>): Promise<Response<M>> =>
      this.#isClosed
        ? Promise.reject(new ConnectError('the command has ended', Code.Canceled))
        : (client[method] as (request: object, options: CallOptions) => Promise<Response<M>>)(request, options);
    let cause: ConnectError | undefined;
    const call = (client: Client<typeof Backup>): Promise<Response<M>> =>
      attempt(client)
        // The node may have closed an idle connection just as this request was written to it.
        .catch((error: unknown) => (isReset(error) ? attempt(client) : Promise.reject(error)))
        .catch((error: unknown) => {
          cause = ConnectError.from(error);
          throw error;
        });
    try {
      return await callService(this.#session, address, Backup, call, this.#agent);
    } catch (error) {
      throw cause === undefined || isCredentialFailure(error) ? error : toNodeError(address, cause, timeoutMs);
    }
  }
}

const isReset = (error: unknown): boolean => {
  const { code } = (ConnectError.from(error).cause ?? {}) as NodeJS.ErrnoException;
  return code === 'ECONNRESET' || code === 'EPIPE';
};

const isUnavailable = (error: unknown): boolean =>
  error instanceof NodeError && (error.code === 'UNAVAILABLE' || error.code === 'QUORUM_UNAVAILABLE');

/** Prefers the response of a node, then a certificate error, then a node without the service. */
const mostTelling = (failures: readonly unknown[]): unknown =>
  failures.find((error) => error instanceof NodeError && !(error instanceof EndpointError)) ??
  failures.find(isCredentialFailure) ??
  failures.find((error) => !isUnavailable(error)) ??
  failures[0];

const toNodeError = (address: string, cause: ConnectError, timeoutMs: number): NodeError => {
  if (cause.code === Code.Unimplemented) {
    return new EndpointError('UNIMPLEMENTED', notANode(address), { cause });
  }
  const [detail] = cause.findDetails(ErrorDetailSchema);
  if (detail !== undefined) {
    return new NodeError(errorCodeName(detail.code), detail.message, {
      retryAfterMs: detail.retryAfterMs || undefined,
    });
  }
  const reason = cause.code === Code.DeadlineExceeded ? ` within ${timeoutMs} ms` : `: ${cause.rawMessage}`;
  return new EndpointError('UNAVAILABLE', `No response from ${address}${reason}.`, { cause });
};
