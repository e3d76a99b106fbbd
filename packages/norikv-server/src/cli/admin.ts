// Calls to the services that the SDK does not cover.
import type { Agent } from 'node:http';
import type { DescService } from '@bufbuild/protobuf';
import type { Client } from '@connectrpc/connect';
import type { Admin, ClusterView } from 'norikv-protocol';
import { BASE_RELEASE } from '../domain/cluster/features.js';
import { connectionTo, isCredentialFailure } from './connection.js';
import { CommandFailure } from './failure.js';
import type { SessionOptions } from './session.js';

export const notANode = (endpoint: string): string =>
  `${endpoint} is not the client port of a node, or runs a release before ${BASE_RELEASE}. Check --endpoints.`;

/**
 * Calls one node. The RPC libraries are loaded on first use.
 * @param agent keeps connections open between calls
 * @throws CommandFailure with the RPC status as its code
 */
export const callService = async <Service extends DescService, T>(
  session: SessionOptions,
  endpoint: string,
  service: Service,
  call: (client: Client<Service>) => Promise<T>,
  agent?: Agent,
): Promise<T> => {
  const [{ Code, ConnectError, createClient }, { createConnectTransport }, connection] = await Promise.all([
    import('@connectrpc/connect'),
    import('@connectrpc/connect-node'),
    connectionTo(session, endpoint),
  ]);
  const { headers, ...nodeOptions } = connection.options;
  const transport = createConnectTransport({
    baseUrl: connection.origin,
    httpVersion: '1.1',
    nodeOptions: { ...nodeOptions, agent: (session.storeDir === undefined && agent) || nodeOptions.agent },
    // Compressing a backup's data would cost the node more than sending it.
    acceptCompression: [],
    interceptors: [
      (next) => (request) => {
        for (const [name, value] of Object.entries(headers)) request.header.set(name, value);
        return next(request);
      },
    ],
  });
  try {
    return await call(createClient(service, transport));
  } catch (error) {
    if (error instanceof CommandFailure) throw error;
    const failure = ConnectError.from(error);
    if (failure.code === Code.Unauthenticated) throw connection.refusal(failure.rawMessage);
    const message = failure.code === Code.Unimplemented ? notANode(endpoint) : failure.rawMessage;
    const code = Code[failure.code].replace(/(?<=[a-z])(?=[A-Z])/g, '_').toUpperCase();
    throw connection.handshakeFailure(error) ?? new CommandFailure(code, message);
  }
};

export const callAdmin = async <T>(
  session: SessionOptions,
  endpoint: string,
  call: (admin: Client<typeof Admin>) => Promise<T>,
): Promise<T> => callService(session, endpoint, (await import('norikv-protocol')).Admin, call);

/** A node reports several times a second, unless it is waiting for calls to other nodes to time out. */
const SILENCE_MS_MAX = 60_000;

/** A long call whose node streams its progress. */
interface AdminStream<T> {
  /** For messages: what the command does. */
  readonly work: string;
  readonly open: (admin: Client<typeof Admin>, signal: AbortSignal) => AsyncIterable<T>;
  /** Returns true after the last message. */
  readonly onMessage: (message: T) => boolean;
  readonly signal?: AbortSignal;
}

/** A stream has failed after its first message. */
export class StreamInterrupted extends CommandFailure {}

/** Follows a stream for as long as it takes. Only the time between messages is limited. @throws CommandFailure */
export const followAdminStream = async <T>(
  session: SessionOptions,
  endpoint: string,
  { work, open, onMessage, signal }: AdminStream<T>,
): Promise<void> => {
  const call = new AbortController();
  const abort = (): void => call.abort();
  let timer = setTimeout(abort, session.timeoutMs);
  let hasBegun = false;
  signal?.addEventListener('abort', abort);
  try {
    await callAdmin(session, endpoint, async (admin) => {
      for await (const message of open(admin, call.signal)) {
        clearTimeout(timer);
        timer = setTimeout(abort, Math.max(SILENCE_MS_MAX, session.timeoutMs));
        hasBegun = true;
        if (onMessage(message)) return;
      }
      throw new CommandFailure('UNAVAILABLE', 'The response ended early.');
    });
  } catch (error) {
    if (!(error instanceof CommandFailure)) throw error;
    const failure = call.signal.aborted
      ? new CommandFailure('DEADLINE_EXCEEDED', `${endpoint} does not respond.`)
      : error;
    if (!hasBegun) throw failure;
    // A truncated stream counts as `INVALID_ARGUMENT`, after which no other endpoint would be tried.
    throw new StreamInterrupted('UNAVAILABLE', `${endpoint} did not complete the ${work}: ${failure.message}`);
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', abort);
  }
};

/** Tries the endpoints in order, until one responds. If none does, it prefers a token or certificate error. */
export const callAnyEndpoint = async <T>(
  { endpoints }: Pick<SessionOptions, 'endpoints'>,
  call: (endpoint: string) => Promise<T>,
): Promise<T> => {
  let failure: unknown;
  for (const endpoint of endpoints) {
    try {
      return await call(endpoint);
    } catch (error) {
      if (!(error instanceof CommandFailure) || error.code === 'INVALID_ARGUMENT') throw error;
      if (!isCredentialFailure(failure)) failure = error;
    }
  }
  throw failure;
};

/** The cluster as one node sees it. */
export const viewOf = async (session: SessionOptions, endpoint: string): Promise<ClusterView> =>
  callService(session, endpoint, (await import('norikv-protocol')).Meta, async (meta) => {
    const { timeoutMs } = session;
    for await (const { view } of meta.watchCluster({}, { timeoutMs })) if (view !== undefined) return view;
    throw new CommandFailure('UNAVAILABLE', `${endpoint} sent no view of the cluster.`);
  });

/** The cluster as the first endpoint that responds sees it. */
export const readView = (session: SessionOptions): Promise<ClusterView> =>
  callAnyEndpoint(session, (endpoint) => viewOf(session, endpoint));

/** The number of Raft groups. 0 if it is unknown. */
export const readGroupCount = (session: SessionOptions): Promise<number> => {
  const { timeoutMs } = session;
  return callAnyEndpoint(session, (endpoint) =>
    callAdmin(session, endpoint, (admin) => admin.status({}, { timeoutMs })),
  ).then(
    ({ groupCount }) => groupCount,
    () => 0,
  );
};

/** For each shard, the IDs of the nodes with a replica. */
export const replicasByShard = ({ stores, shardReplicas, shardReplicaCounts }: ClusterView): string[][] => {
  let end = 0;
  return shardReplicaCounts.map((count) =>
    shardReplicas.slice(end, (end += count)).map((position) => stores[position - 1]?.nodeId ?? ''),
  );
};

/** The same, for only the shards that have a replica on the member `nodeId`. */
export const shardsOf = (view: ClusterView, nodeId: string): string[][] =>
  replicasByShard(view).filter((nodeIds) => nodeIds.includes(nodeId));
