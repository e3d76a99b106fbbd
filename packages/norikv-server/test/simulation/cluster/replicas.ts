// Reads the Raft state and the storage of the nodes' replicas directly, without the code that is being tested.
import { type GroupId, groupIdAt, META_GROUP } from '../../../src/domain/cluster/groups.js';
import type { MetaState } from '../../../src/domain/cluster/meta-state.js';
import type { Simulation } from '../runner/simulation.js';
import type { SimulatedNode } from './simulated-node.js';

const CATCH_UP_MS = 60_000;

export const dataGroups = (sim: Simulation): GroupId[] => Array.from({ length: sim.groups }, (_, i) => groupIdAt(i));

export const hostOf = (nodeId: string): string => nodeId.split('~')[0]!;

export const groupOf = (sim: Simulation, key: string): GroupId => sim.shared.router.groupOf(Buffer.from(key));

/** A key of a group that no caller of the plan uses. */
export const keyIn = (sim: Simulation, group: GroupId, prefix: string): string => {
  for (let i = 0; ; i++) if (groupOf(sim, `{${prefix} ${i}}`) === group) return `{${prefix} ${i}}`;
};

/** A key of a group that begins with the prefix, and has a hash tag of its own. */
export const historyKeyIn = (sim: Simulation, group: GroupId, prefix: string): string => {
  for (let i = 0; ; i++) if (groupOf(sim, `{${i}}`) === group) return `${prefix}${group}.{${i}}.`;
};

/** Writes to each group, and retries for as long as other faults can last. @throws Error if a write keeps failing */
export const writeToEach = (sim: Simulation, groups: readonly GroupId[], prefix: string): Promise<unknown> =>
  Promise.all(
    groups.map((group) => {
      const [caller, key] = [sim.newCaller('forwarded'), keyIn(sim, group, prefix)];
      return sim.eventually(CATCH_UP_MS, async () =>
        (await caller.send({ kind: 'put', key, value: 'x' })).kind === 'written'
          ? undefined
          : `Group ${group} takes no write (${prefix})`,
      );
    }),
  );

/** Undefined: the node is down or starting, or has no replica of the group. */
export const raftStatus = (node: SimulatedNode, group: GroupId) =>
  node.parts?.opened.log.control(group)?.group.status();

/** The newest meta state of the running nodes. */
export const metaState = (sim: Simulation): MetaState | undefined =>
  sim.nodes.flatMap(({ parts }) => parts?.cluster.meta.state ?? []).sort((a, b) => b.epoch - a.epoch)[0];

/** The nodes on which the meta state places a group. */
export const plannedNodes = (sim: Simulation, group: GroupId): SimulatedNode[] => {
  const replicas = metaState(sim)?.descriptorOf(group)?.replicas ?? [];
  return replicas.flatMap(({ nodeId }) => sim.shared.nodeOf(nodeId) ?? []);
};

export const leaderOf = (sim: Simulation, group: GroupId): SimulatedNode | undefined =>
  sim.nodes.find(({ parts }) => parts?.opened.store.leads(group));

export const hasStarted = (sim: Simulation, group: GroupId): boolean =>
  sim.nodes.some((node) => raftStatus(node, group) !== undefined);

const sorted = (ids: readonly number[]): string => [...ids].sort((a, b) => a - b).join();

const metaProblem = (node: SimulatedNode, state: MetaState): string | undefined => {
  const status = raftStatus(node, META_GROUP);
  if (status === undefined) return `${node.nodeId} has not started`;
  const { voters, votersOutgoing, learners } = status.config;
  const numbers = sorted(Array.from(state.nodes.values(), ({ number }) => number));
  const isMember = status.id === state.nodes.get(node.nodeId)?.number;
  const hosts = new Set([...state.nodes.keys()].map(hostOf)).size;
  const votersMin = hosts >= 5 ? 5 : hosts >= 3 ? 3 : 1;
  const isComplete = sorted([...voters, ...learners]) === numbers && voters.length >= votersMin;
  if (isMember && isComplete && votersOutgoing.length === 0) return undefined;
  return `The members are ${numbers}, but meta replica ${status.id} has ${JSON.stringify(status.config)}`;
};

const groupProblem = (sim: Simulation, group: GroupId, state: MetaState): string | undefined => {
  const { replicas, initialReplicas } = state.descriptorOf(group)!;
  const planned = sorted(replicas.map(({ replicaId }) => replicaId));
  if (replicas.length !== state.settings!.replicationFactor) return `Group ${group} has the replicas ${planned}`;
  if (!hasStarted(sim, group) && planned === sorted(initialReplicas)) return undefined;
  for (const { replicaId, nodeId } of replicas) {
    const node = sim.shared.nodeOf(nodeId);
    const status = node && raftStatus(node, group);
    if (status?.id !== replicaId) return `${nodeId} lacks replica ${replicaId} of group ${group}`;
    const { voters, votersOutgoing, learners } = status.config;
    if (sorted(voters) === planned && votersOutgoing.length + learners.length === 0) continue;
    return `Group ${group} should have the voters ${planned}, but ${nodeId} has ${JSON.stringify(status.config)}`;
  }
  return undefined;
};

/** Undefined if all nodes run, no replica is being moved, and every planned replica is a voter. */
export const placementProblem = (sim: Simulation): string | undefined => {
  const state = metaState(sim);
  if (state === undefined) return 'No node has started';
  return [
    ...sim.nodes.map((node) => metaProblem(node, state)),
    ...dataGroups(sim).map((group) => groupProblem(sim, group, state)),
  ].find((problem) => problem !== undefined);
};

/** Undefined if the replicas of a group have applied the same entries. */
const lagProblem = (sim: Simulation, group: GroupId): string | undefined => {
  const applied = plannedNodes(sim, group).map((node) => node.parts?.opened.store.position(group)?.index);
  return new Set(applied).size > 1 ? `The replicas of group ${group} have applied ${applied.join(', ')}` : undefined;
};

/** One line for each key that is live at the moment of the call. */
export const storedLines = async (node: SimulatedNode, group: GroupId): Promise<Set<string>> => {
  const { store } = node.parts!.opened;
  const timeMs = store.groupTimeMs(group);
  const cursor = store.storage.cursor();
  const lines = new Set<string>();
  for (cursor.seek(group, undefined); ; cursor.next()) {
    for (; cursor.isSuspended; cursor.resume()) await cursor.pendingRead;
    if (!cursor.valid) break;
    const { value, term, index, expiresAtMs } = cursor.entry();
    if (expiresAtMs !== 0 && expiresAtMs <= timeMs) continue;
    lines.add(`${Buffer.from(cursor.key())} = ${Buffer.from(value)} (${term}.${index}, expiry ${expiresAtMs})`);
  }
  cursor.close();
  return lines;
};

/** @throws Error unless the replicas of a group reach one entry, and then store the same keys, values and versions */
export const checkReplicasEqual = async (sim: Simulation, group: GroupId): Promise<void> => {
  await sim.eventually(CATCH_UP_MS, () => lagProblem(sim, group));
  const nodes = plannedNodes(sim, group);
  const held = await Promise.all(nodes.map((node) => storedLines(node, group)));
  for (const line of held.flatMap((lines) => [...lines])) {
    const lacking = nodes.find((_, i) => !held[i]!.has(line));
    if (lacking !== undefined) throw new Error(`Replicas of group ${group} differ: ${lacking.nodeId} lacks ${line}`);
  }
};
