// Nodes in three zones, of which one is lost, or two nodes in different ones.

import type { Rng } from 'nori-testkit';
import { type GroupId, META_GROUP } from '../../../../src/domain/cluster/groups.js';
import { canGather } from '../../../../src/domain/cluster/leader-plan.js';
import {
  dataGroups,
  metaState,
  placementProblem,
  plannedNodes,
  raftStatus,
  writeToEach,
} from '../../cluster/replicas.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';
import { atLeast, type Feature } from '../feature.js';

const ZONES = ['a', 'b', 'c'];
/** Replicas and leaders must have moved within this time. */
const BALANCING_MS = 120_000;

/** Zones of equal size, as far as possible, in any order of node IDs. */
const assignZones = (sim: Simulation, rng: Rng): void => {
  for (const [i, node] of rng.shuffle(sim.nodes).entries()) node.zone = ZONES[i % ZONES.length]!;
};

/** Half of the small clusters have their zones from the bootstrap on, and all large ones. */
const setInitialZones = (sim: Simulation, rng: Rng): void => {
  if (rng.chance(0.5) && sim.nodes.length < 10) return;
  sim.count('zones at bootstrap');
  assignZones(sim, rng);
};

/** The others get them in a rolling restart. */
const addZones = async (sim: Simulation, rng: Rng): Promise<void> => {
  if (sim.nodes[0]!.zone !== '') return;
  sim.count('zones added');
  assignZones(sim, rng);
  for (const node of sim.nodes) {
    sim.log(`${node.nodeId} restarts in zone ${node.zone}`);
    node.kill(false);
    await sim.restart(node);
    await sim.pause(rng.range(0, 1000));
  }
};

const survivesAnyZone = (voters: readonly SimulatedNode[]): boolean =>
  ZONES.every((zone) => 2 * voters.filter((node) => node.zone === zone).length < voters.length);

const spreadProblem = (sim: Simulation): string | undefined => {
  const problem = placementProblem(sim);
  if (problem !== undefined) return problem;
  const votes = (node: SimulatedNode) => raftStatus(node, META_GROUP)!.config.voters.includes(numberOf(node));
  const numberOf = ({ nodeId }: SimulatedNode) => metaState(sim)!.nodes.get(nodeId)!.number;
  for (const group of [META_GROUP, ...dataGroups(sim)]) {
    const voters = group === META_GROUP ? sim.nodes.filter(votes) : plannedNodes(sim, group);
    if (!survivesAnyZone(voters)) return `The voters of group ${group} are in the zones ${voters.map((n) => n.zone)}`;
  }
  return undefined;
};

const leaderProblem = (sim: Simulation): string | undefined => {
  const leads = sim.nodes.map((node) => dataGroups(sim).filter((group) => raftStatus(node, group)?.role === 'leader'));
  const counts = leads.map(({ length }) => length);
  const { leaderPlacement } = sim.profile.settings;
  const mayGather = leaderPlacement === 'gather' || (leaderPlacement === 'auto' && canGather(metaState(sim)!));
  // Leader zones overrule the balance.
  const isBalanced = mayGather || sim.profile.has.replicationFactor || Math.max(...counts) - Math.min(...counts) <= 1;
  return leads.flat().length === sim.groups && isBalanced ? undefined : `The nodes lead ${counts.join(', ')} groups`;
};

/** All nodes of a zone lose power. If the replicas were spread, every group must accept writes meanwhile. */
const zoneLost = async (sim: Simulation, rng: Rng): Promise<void> => {
  // Otherwise the zone is lost while replicas are still moving.
  if (rng.chance(0.6)) await sim.eventually(BALANCING_MS, () => spreadProblem(sim));
  const isSpread = spreadProblem(sim) === undefined;
  const zone = rng.pick(ZONES);
  const lost = sim.nodes.filter((node) => node.zone === zone);
  sim.log(`zone ${zone} (${lost.map(({ nodeId }) => nodeId).join(', ')}) is lost`);
  sim.count('zone lost');
  await sim.whileDown(lost, async () => {
    await Promise.all([sim.pause(rng.range(1000, 14_000)), writeToEach(sim, isSpread ? dataGroups(sim) : [], 'zone')]);
    const holdsReplicas = (node: SimulatedNode) =>
      dataGroups(sim).some((group) => plannedNodes(sim, group).includes(node));
    if (!lost.some(holdsReplicas)) sim.count('zone re-replicated');
    sim.log(`zone ${zone} returns`);
  });
};

/**
 * Fewer than a tenth of the nodes stay down (rule 11): one, or two in different zones. Every group with a quorum must
 * replace them, and the others must stay.
 */
const nodesDead = async (sim: Simulation, rng: Rng): Promise<void> => {
  // A group starts with its first write.
  await writeToEach(sim, dataGroups(sim), 'dead');
  await sim.eventually(BALANCING_MS, () => spreadProblem(sim));
  const [first, ...others] = rng.shuffle(sim.nodes);
  const dead = [first!, others.find(({ zone }) => zone !== first!.zone)!].slice(0, sim.hosts.length > 20 ? 2 : 1);
  const deadIn = (group: GroupId): number => plannedNodes(sim, group).filter((node) => dead.includes(node)).length;
  const damaged = dataGroups(sim).filter((group) => deadIn(group) === 1);
  const stuck = dataGroups(sim).filter((group) => deadIn(group) === 2);
  const replicasOfStuck = (): string =>
    stuck
      .map((group) =>
        plannedNodes(sim, group)
          .map((n) => n.nodeId)
          .sort(),
      )
      .join();
  const before = replicasOfStuck();
  for (const node of dead) {
    sim.log(`${node.nodeId} in zone ${node.zone} dies`);
    node.kill(true);
    await sim.pause(rng.range(0, 1500));
  }
  await sim.eventually(BALANCING_MS, () => {
    const group = damaged.find((each) => deadIn(each) > 0);
    return group === undefined ? undefined : `Group ${group} still has a replica on a dead node`;
  });
  await writeToEach(sim, damaged, 'dead');
  if (replicasOfStuck() !== before)
    throw new Error(`Groups without a quorum moved from ${before} to ${replicasOfStuck()}`);
  sim.count('dead nodes replaced');
  sim.count('group left without a quorum', stuck.length);
  await Promise.all(dead.map((node) => sim.restart(node)));
};

/** @throws Error unless every group survives the loss of any zone, and spread leaders are balanced to within one */
const checkZones = (sim: Simulation): Promise<void> =>
  sim.eventually(BALANCING_MS, () => spreadProblem(sim) ?? leaderProblem(sim));

export const zones: Feature = {
  kind: 'fault',
  weight: 0.6,
  hosts: atLeast(5),
  groups: [1, 30],
  configure({ settings }) {
    // Some zones are lost for long enough to be replaced.
    settings.replaceAfterMs = 6000;
  },
  faults: [{ zoneLost: (sim, rng) => sim.whileIntact(() => zoneLost(sim, rng)) }],
  attach(sim, rng) {
    setInitialZones(sim, rng);
    return {
      begin: () => addZones(sim, rng),
      async check() {
        await sim.calm();
        // A group starts with its first write.
        await writeToEach(sim, dataGroups(sim), 'zone');
        await checkZones(sim);
      },
    };
  },
  events: { common: ['zone lost'], rare: ['zones at bootstrap', 'zones added', 'zone re-replicated'] },
};

export const manyNodes: Feature = {
  kind: 'fault',
  weight: 0.03,
  needs: ['zones'],
  hosts: [12, 30],
  groups: [30, 30],
  isolatedFaults: { nodesDead },
  events: { common: ['dead nodes replaced'], rare: ['group left without a quorum'] },
};
