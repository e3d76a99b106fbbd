// norikv decommission NODE-ID
import { setTimeout as sleep } from 'node:timers/promises';
import { Command } from 'commander';
import type { ClusterView, DecommissionResponse, NodeState } from 'norikv-protocol';
import { evenRanges } from '../domain/cluster/groups.js';
import { callAdmin, callAnyEndpoint, readView, replicasByShard, shardsOf } from './admin.js';
import { CommandFailure } from './failure.js';
import { writeResult } from './output.js';
import { type SessionOptions, sessionOptions, withClient } from './session.js';

const POLL_INTERVAL_MS = 500;
/** Numeric literals, so that commands which contact no node do not load the protocol package. */
const [DEAD, LEFT]: readonly [NodeState.DEAD, NodeState.LEFT] = [3, 4];

export const decommissionCommand = (): Command =>
  new Command('decommission')
    .description('Permanently remove a node and wait for its replicas to move')
    .argument('<node-id>', 'node to remove; it may be running or down')
    .option('--cancel', 'cancel the removal and keep the node')
    .action(async (nodeId: string, flags: { readonly cancel?: true }, command: Command) => {
      const session = sessionOptions(command);
      const isCancelled = flags.cancel === true;
      const { replicas, removed } = isCancelled
        ? await requestRemoval(session, nodeId, true)
        : await untilRemoved(await withAllNodes(session), nodeId);
      await writeResult(session.output, {
        json: { nodeId, replicas, removed },
        table: { NODE: nodeId, REPLICAS: String(replicas), REMOVED: removed ? 'yes' : 'no' },
        plain: removed ? `OK ${nodeId} has left` : `OK ${nodeId} stays`,
      });
    });

const requestRemoval = (session: SessionOptions, nodeId: string, cancel: boolean): Promise<DecommissionResponse> => {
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
const untilRemoved = async (session: SessionOptions, nodeId: string): Promise<DecommissionResponse> => {
  let response = await requestRemoval(session, nodeId, false);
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
      const progress = `${nodeId} still holds ${describeReplicas(view, nodeId, groupCount)}${obstacleOf(view, nodeId)}`;
      if (progress !== printed) process.stderr.write(`${progress}\n`);
      printed = progress;
    } else if (node === undefined || leavingEpoch === undefined)
      response = await requestRemoval(session, nodeId, false);
    else if (view.epoch > leavingEpoch) {
      throw new CommandFailure('CANCELLED', `The removal of ${nodeId} was cancelled.`);
    }
  }
  return response;
};

/** Returns 0 if the number is unknown, as with older nodes. It is needed only for the progress line. */
const readGroupCount = (session: SessionOptions): Promise<number> => {
  const { timeoutMs } = session;
  return callAnyEndpoint(session, (endpoint) =>
    callAdmin(session, endpoint, (admin) => admin.status({}, { timeoutMs })),
  ).then(
    ({ groupCount }) => groupCount,
    () => 0,
  );
};

/** The view lists replicas per shard. Operators count them per Raft group, as the metrics do. */
export const describeReplicas = (view: ClusterView, nodeId: string, groupCount: number): string => {
  const shards = replicasByShard(view).flatMap((nodeIds, shard) => (nodeIds.includes(nodeId) ? [shard] : []));
  if (groupCount === 0) return `replicas of ${shards.length} shards`;
  const groupOfShard = evenRanges(view.shardCount, groupCount);
  const groups = new Set(shards.map((shard) => groupOfShard[shard]));
  return `replicas of ${groups.size} Raft groups (${shards.length} shards)`;
};

/** Why replicas cannot move, as the end of a sentence. Mirrors the rules of domain/cluster/placement-plan.ts. */
export const obstacleOf = (view: ClusterView, nodeId: string): string => {
  const isGone = (state: NodeState): boolean => state === DEAD || state === LEFT;
  const up = view.nodes.filter(({ state }) => !isGone(state));
  const isDown = (id: string): boolean => up.every((node) => node.nodeId !== id);
  const awaited = view.nodes.filter(
    (node) => node.nodeId !== nodeId && isGone(node.state) && !node.leaving && shardsOf(view, node.nodeId).length > 0,
  );
  if (awaited.length > 0) {
    const names = awaited.map((node) => node.nodeId).join(', ');
    return `; replicas do not move while other nodes are down: restart or decommission ${names}`;
  }
  // A membership change needs a quorum.
  const stuck = shardsOf(view, nodeId).filter((nodeIds) => 2 * nodeIds.filter(isDown).length >= nodeIds.length);
  if (stuck.length === 0) return '';
  const down = [...new Set(stuck.flat().filter(isDown))].sort();
  return `; ${stuck.length} shards have no quorum and cannot move until more of these nodes return: ${down.join(', ')}`;
};
