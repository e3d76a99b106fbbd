// `BackupSource` over the RPC port, with the session's endpoints, TLS and token.
import { Agent } from 'node:http';
import { Agent as TlsAgent } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { type CallOptions, type Client, Code, ConnectError } from '@connectrpc/connect';
import { Backup, ErrorDetailSchema, errorCodeName } from 'norikv-protocol';
import {
  type BackupMethod,
  backupClient,
  type RequestInit,
  type Response,
  WORK_TIMEOUT_MS,
} from '../../adapters/backup/messages.js';
import { NodeError } from '../../domain/node-error.js';
import type { BackupSource } from '../../ports/backup.js';
import { callService } from '../admin.js';
import { isCredentialFailure } from '../connection.js';
import { type CommandFailure, EXIT } from '../failure.js';
import type { SessionOptions } from '../session.js';

/** How long the first contact waits for the other endpoints once one has responded. */
const STRAGGLER_MS = 1_000;
/** How long an endpoint that has failed is tried last. */
const AVOID_MS = 30_000;

interface Endpoint {
  readonly address: string;
  /** Undefined until it has responded to `getLayout`. */
  nodeId: string | undefined;
  avoidUntilMs: number;
}

/** The endpoint itself could not be used, so this says nothing about the cluster. */
class EndpointError extends NodeError {}

/** Runs `use` with the cluster behind `--endpoints`, then closes the connections and aborts the calls in flight. */
export const withBackupSource = async <T>(
  session: SessionOptions,
  use: (source: BackupSource) => Promise<T>,
): Promise<T> => {
  const { tls } = await session.credentials();
  const router = new EndpointRouter(session, new (tls === false ? Agent : TlsAgent)({ keepAlive: true }));
  try {
    return await use(backupClient((method, request, nodeId) => router.call(method, request, nodeId)));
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
 *
 * Calls fail with a `NodeError`, or with a `CommandFailure` if the cause is a token or a certificate.
 */
class EndpointRouter {
  readonly #session: SessionOptions;
  readonly #agent: Agent;
  readonly #endpoints: readonly Endpoint[];
  #clusterId: Promise<string> | undefined;
  #isClosed = false;

  constructor(session: SessionOptions, agent: Agent) {
    this.#session = session;
    this.#agent = agent;
    this.#endpoints = session.endpoints.map((address) => ({ address, nodeId: undefined, avoidUntilMs: 0 }));
  }

  close(): void {
    this.#isClosed = true;
    this.#agent.destroy();
  }

  async call<M extends BackupMethod>(method: M, request: RequestInit<M>, nodeId?: string): Promise<Response<M>> {
    this.#clusterId ??= this.#identify().catch((error: unknown) => {
      this.#clusterId = undefined;
      throw error;
    });
    const target = { clusterId: await this.#clusterId, nodeId };
    const failures: unknown[] = [];
    for (const endpoint of this.#byPreference(nodeId)) {
      try {
        return await this.#send(endpoint, method, { ...request, target });
      } catch (error) {
        const isOfEndpoint = error instanceof EndpointError || isHandshakeFailure(error);
        const isFromMember = nodeId !== undefined && nodeId === endpoint.nodeId;
        if (!isOfEndpoint && (isFromMember || !isUnavailable(error))) throw error;
        // A relay that cannot reach one member is still good for everything else.
        if (isOfEndpoint || nodeId === undefined) endpoint.avoidUntilMs = performance.now() + AVOID_MS;
        failures.push(error);
      }
    }
    const failure = mostTelling(failures);
    if (nodeId === undefined || !(failure instanceof EndpointError)) throw failure;
    throw new NodeError('UNAVAILABLE', `Node ${nodeId} cannot be reached. ${failure.message}`, { cause: failure });
  }

  #byPreference(nodeId: string | undefined): Endpoint[] {
    const nowMs = performance.now();
    const rank = (endpoint: Endpoint): number => {
      if (endpoint.avoidUntilMs > nowMs) return 3;
      if (endpoint.nodeId === undefined) return 2;
      return endpoint.nodeId === nodeId ? 0 : 1;
    };
    return this.#endpoints.toSorted((a, b) => rank(a) - rank(b));
  }

  /** Returns the ID of the endpoints' cluster. */
  async #identify(): Promise<string> {
    const addressOfCluster = new Map<string, string>();
    const probes = this.#endpoints.map(async (endpoint) => {
      const { nodeId, clusterId } = await this.#send(endpoint, 'getLayout', {});
      endpoint.nodeId = nodeId;
      addressOfCluster.set(clusterId, endpoint.address);
    });
    await Promise.any(probes).catch(({ errors }: AggregateError) => {
      throw errors.find(isCredentialFailure) ?? mostTelling(errors);
    });
    await Promise.race([Promise.allSettled(probes), sleep(STRAGGLER_MS, undefined, { ref: false })]);
    if (addressOfCluster.size === 1) return [...addressOfCluster.keys()][0]!;
    const list = Array.from(addressOfCluster, ([clusterId, address]) => `${address} is in cluster ${clusterId}`);
    throw new NodeError('INVALID_ARGUMENT', `${list.sort().join(', but ')}. Give only the endpoints of one cluster.`);
  }

  async #send<M extends BackupMethod>({ address }: Endpoint, method: M, request: object): Promise<Response<M>> {
    const timeoutMs = this.#session.timeoutMs + WORK_TIMEOUT_MS[method];
    const attempt = (client: Client<typeof Backup>): Promise<Response<M>> =>
      this.#isClosed
        ? Promise.reject(new ConnectError('the command has ended', Code.Canceled))
        : (client[method] as (request: object, options: CallOptions) => Promise<Response<M>>)(request, { timeoutMs });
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

const isHandshakeFailure = (error: unknown): error is CommandFailure =>
  isCredentialFailure(error) && error.exitCode === EXIT.failed;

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
    const message =
      `${address} does not support backups: it runs an older release of NoriKV, or is not the client port of a node. ` +
      'Upgrade all nodes, or check --endpoints.';
    return new EndpointError('UNIMPLEMENTED', message, { cause });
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
