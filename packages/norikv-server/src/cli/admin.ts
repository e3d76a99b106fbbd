// Calls to the Admin and Meta services, which the SDK does not cover.
import type { Client } from '@connectrpc/connect';
import type { Admin, ClusterView, Meta } from 'norikv-protocol';
import { CommandFailure } from './failure.js';
import type { SessionOptions } from './session.js';

/** Calls one node. The RPC libraries are loaded on first use. @throws CommandFailure with the RPC status as its code */
export const callAdmin = async <T>(
  endpoint: string,
  call: (admin: Client<typeof Admin>, meta: Client<typeof Meta>) => Promise<T>,
): Promise<T> => {
  const [{ Code, ConnectError, createClient }, { createConnectTransport }, { Admin, Meta }] = await Promise.all([
    import('@connectrpc/connect'),
    import('@connectrpc/connect-node'),
    import('norikv-protocol'),
  ]);
  const transport = createConnectTransport({ baseUrl: `http://${endpoint}`, httpVersion: '1.1' });
  try {
    return await call(createClient(Admin, transport), createClient(Meta, transport));
  } catch (error) {
    if (error instanceof CommandFailure) throw error;
    const failure = ConnectError.from(error);
    const code = Code[failure.code].replace(/(?<=[a-z])(?=[A-Z])/g, '_').toUpperCase();
    throw new CommandFailure(code, failure.rawMessage);
  }
};

/** Tries the endpoints in order, until one responds. */
export const callAnyEndpoint = async <T>(
  { endpoints }: SessionOptions,
  call: (endpoint: string) => Promise<T>,
): Promise<T> => {
  let failure: unknown;
  for (const endpoint of endpoints) {
    try {
      return await call(endpoint);
    } catch (error) {
      if (!(error instanceof CommandFailure) || error.code === 'INVALID_ARGUMENT') throw error;
      failure = error;
    }
  }
  throw failure;
};

/** The cluster as the first endpoint that responds sees it. */
export const readView = (session: SessionOptions): Promise<ClusterView> => {
  const { timeoutMs } = session;
  return callAnyEndpoint(session, (endpoint) =>
    callAdmin(endpoint, async (_, meta) => {
      for await (const { view } of meta.watchCluster({}, { timeoutMs })) if (view !== undefined) return view;
      throw new CommandFailure('UNAVAILABLE', `${endpoint} sent no view of the cluster.`);
    }),
  );
};

/** For each shard, the IDs of the nodes with a replica. */
export const replicasByShard = ({ stores, shardReplicas, shardReplicaCounts }: ClusterView): string[][] => {
  let end = 0;
  return shardReplicaCounts.map((count) =>
    shardReplicas.slice(end, (end += count)).map((position) => stores[position - 1]?.nodeId ?? ''),
  );
};

/** The same, for only the shards that have a replica on `nodeId`. */
export const shardsOf = (view: ClusterView, nodeId: string): string[][] =>
  replicasByShard(view).filter((nodeIds) => nodeIds.includes(nodeId));
