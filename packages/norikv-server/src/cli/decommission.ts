// norikv decommission NODE-ID
import { setTimeout as sleep } from 'node:timers/promises';
import { Command } from 'commander';
import type { ClusterView, DecommissionResponse, NodeState } from 'norikv-protocol';
import { countGroups, evenRanges } from '../domain/cluster/groups.js';
import { asHostId, distinctHosts, hostOf } from '../domain/cluster/hosts.js';
import { mayMoveWithout } from '../domain/cluster/placement-plan.js';
import { callAdmin, callAnyEndpoint, readGroupCount, readView, replicasByShard, shardsOf } from './admin.js';
import { CommandFailure } from './failure.js';
import { writeError, writeResult } from './output.js';
import { type SessionOptions, sessionOptions, withClient } from './session.js';

const POLL_INTERVAL_MS = 500;
/** Numeric literals, so that commands which contact no node do not load the protocol package. */
const DEAD: NodeState.DEAD = 3;
const LEFT: NodeState.LEFT = 4;

/** `replicas` counts shards. */
type Removal = Pick<DecommissionResponse, 'replicas' | 'removed'>;

export const decommissionCommand = (): Command =>
  new Command('decommission')
    .description('Permanently remove a node and wait for its replicas to move')
    .argument('<node-id>', 'node to remove; it may be running or down')
    .option('--cancel', 'cancel the removal and keep the node')
    .action(async (nodeId: string, flags: { readonly cancel?: true }, command: Command) => {
      const session = sessionOptions(command);
      const isCancelled = flags.cancel === true;
      const { replicas, removed } = isCancelled
        ? await requestRemoval(session, nodeId, { cancel: true })
        : await untilRemoved(await withAllNodes(session), nodeId);
      const groups = removed ? 0 : await readGroupsOn(session, nodeId);
      await writeResult(session.output, {
        json: { nodeId, replicas, groups: groups ?? null, removed },
        table: { NODE: nodeId, GROUPS: String(groups ?? '-'), REMOVED: removed ? 'yes' : 'no' },
        plain: removed ? `OK ${nodeId} has left` : `OK ${nodeId} stays`,
      });
    });

const requestRemoval = (
  session: SessionOptions,
  nodeId: string,
  { cancel }: { readonly cancel: boolean },
): Promise<Removal> => {
  const { timeoutMs } = session;
  return callAnyEndpoint(session, (endpoint) =>
    callAdmin(session, endpoint, (admin) => admin.decommission({ nodeId, cancel }, { timeoutMs })),
  );
};

/** Adds all members to the endpoints, because the removed node stops responding. */
const withAllNodes = (session: SessionOptions): Promise<SessionOptions> =>
  withClient(session, async (client) => {
    for await (const { stores } of client.watchCluster()) {
      const endpoints = new Set([...session.endpoints, ...stores.map(({ address }) => address)]);
      return { ...session, endpoints: [...endpoints] };
    }
    return session;
  });

/**
 * Starts the removal and polls its progress. The cluster continues even if this command exits. The request is not
 * repeated while the node is leaving, because that would undo a concurrent `--cancel`.
 */
const untilRemoved = async (session: SessionOptions, nodeId: string): Promise<Removal> => {
  let response = await requestRemoval(session, nodeId, { cancel: false });
  const groupCount = response.removed ? 0 : await readGroupCount(session);
  let printed = '';
  /** Epoch of the newest view in which the node is leaving. */
  let leavingEpoch: bigint | undefined;
  while (!response.removed) {
    await sleep(POLL_INTERVAL_MS);
    const view = await readView(session);
    const node = view.nodes.find((each) => each.nodeId === nodeId);
    if (node?.leaving) {
      if (leavingEpoch === undefined || view.epoch > leavingEpoch) leavingEpoch = view.epoch;
      const obstacle = obstacleOf(view, nodeId, groupCount);
      const progress =
        shardsOn(view, nodeId).length === 0
          ? `${nodeId} holds no more replicas${obstacle}`
          : `${nodeId} still holds ${describeReplicas(view, nodeId, groupCount)}${obstacle}`;
      if (progress !== printed) writeError(progress);
      printed = progress;
    } else if (leavingEpoch === undefined) response = await requestRemoval(session, nodeId, { cancel: false });
    else if (view.epoch > leavingEpoch) {
      // Another request could remove an empty node that has taken the ID meanwhile.
      if (node === undefined) return { replicas: 0, removed: true };
      throw new CommandFailure('CANCELLED', `The removal of ${nodeId} was cancelled, or an empty node has its ID now.`);
    }
  }
  return response;
};

const readGroupsOn = async (session: SessionOptions, nodeId: string): Promise<number | undefined> => {
  const view = await readView(session);
  return groupsOf(view, shardsOn(view, nodeId), await readGroupCount(session));
};

/** The shards with a replica on the node, among those whose replicas pass a test. */
const shardsOn = (view: ClusterView, nodeId: string, test = (_nodeIds: readonly string[]) => true): number[] =>
  replicasByShard(view).flatMap((nodeIds, shard) =>
    distinctHosts(nodeIds).includes(asHostId(nodeId)) && test(nodeIds) ? [shard] : [],
  );

/** The view lists replicas per shard. Operators count them per Raft group, as the metrics do. */
const groupsOf = (view: ClusterView, shards: readonly number[], groupCount: number): number | undefined => {
  if (groupCount === 0) return undefined;
  const groupOfShard = evenRanges(view.shardCount, groupCount);
  return new Set(shards.map((shard) => groupOfShard[shard])).size;
};

const describeShards = (view: ClusterView, shards: readonly number[], groupCount: number): string => {
  const groups = groupsOf(view, shards, groupCount);
  return groups === undefined ? `${shards.length} shards` : countGroups(groups);
};

export const describeReplicas = (view: ClusterView, nodeId: string, groupCount: number): string =>
  `replicas of ${describeShards(view, shardsOn(view, nodeId), groupCount)}`;

/** Why replicas cannot move, as the end of a sentence. Mirrors the rules of domain/cluster/placement-plan.ts. */
export const obstacleOf = (view: ClusterView, nodeId: string, groupCount: number): string => {
  const isGone = (state: NodeState): boolean => state === DEAD || state === LEFT;
  const up = view.nodes.filter(({ state }) => !isGone(state));
  const isDown = (id: string): boolean => up.every((node) => node.nodeId !== id);
  const absent = view.nodes.filter((node) => isGone(node.state) && shardsOf(view, node.nodeId).length > 0);
  const awaited = absent.filter((node) => hostOf(node.nodeId) !== nodeId && !node.leaving);
  const idsOf = (nodes: ClusterView['nodes']): string[] => nodes.map((node) => node.nodeId);
  if (awaited.length > 0 && !mayMoveWithout(idsOf(absent), idsOf(up))) {
    const names = distinctHosts(idsOf(awaited)).join(', ');
    return `; replicas do not move while other nodes are down: restart or decommission ${names}`;
  }
  // A membership change needs a quorum.
  const stuck = shardsOn(view, nodeId, (nodeIds) => 2 * nodeIds.filter(isDown).length >= nodeIds.length);
  if (stuck.length === 0) return '';
  const replicas = replicasByShard(view);
  const down = distinctHosts(stuck.flatMap((shard) => replicas[shard]!).filter(isDown)).sort();
  const which = describeShards(view, stuck, groupCount);
  return `; ${which} cannot move without a quorum, until more of these nodes return: ${down.join(', ')}`;
};
