// The workload and the oracle of `leader-placement`. A seed selects one of its three values.

import type { Rng } from 'nori-testkit';
import { dataGroups, hasStarted, plannedNodes, raftStatus } from '../../cluster/replicas.js';
import type { Simulation } from '../../runner/simulation.js';
import { atLeast, type Feature } from '../feature.js';

/** Longer than any calm period that `auto` requires at first, plus the transfers. */
const PLACING_MS = 120_000;

/** For each replica set, the nodes that lead its groups. A group that was never used has its preferred leader. */
const leadersBySet = (sim: Simulation): Set<string | undefined>[] => {
  const sets = new Map<string, Set<string | undefined>>();
  for (const group of dataGroups(sim)) {
    const nodes = plannedNodes(sim, group);
    const leader = hasStarted(sim, group) ? nodes.find((node) => raftStatus(node, group)?.role === 'leader') : nodes[0];
    const key = String(nodes.map(({ nodeId }) => nodeId).sort());
    sets.set(key, (sets.get(key) ?? new Set()).add(leader?.nodeId));
  }
  return [...sets.values()];
};

const expectGathered = (sim: Simulation): Promise<void> =>
  sim.eventually(PLACING_MS, () => {
    const split = leadersBySet(sim).find((leaders) => leaders.size > 1 || leaders.has(undefined));
    return split && `Groups with the same replicas are led by ${[...split]}`;
  });

/** With `auto`, waits until three idle nodes have gathered their leaders, and overloads them during the faults. */
const prepareLeaders = async (sim: Simulation, rng: Rng, faultsMs: number): Promise<void> => {
  if (sim.profile.settings.leaderPlacement !== 'auto' || sim.nodes.length !== 3) return;
  await expectGathered(sim);
  sim.log('the leaders are gathered');
  sim.clock.setTimer(rng.range(0, faultsMs), () => {
    sim.log('all nodes are overloaded');
    for (const node of sim.nodes) node.isOverloaded = true;
  });
};

/** @throws Error unless the leaders of a healed cluster reach their placement */
const checkLeaders = async (sim: Simulation): Promise<void> => {
  // A clock jump can outlast the healing, and a node with a wrong clock avoids leading.
  await sim.calm();
  if (sim.profile.settings.leaderPlacement === 'gather') await expectGathered(sim);
  if (!sim.nodes.some((node) => node.isOverloaded)) return;
  await sim.eventually(PLACING_MS, () => {
    const leaders = new Set(leadersBySet(sim).flatMap((set) => [...set]));
    return leaders.size >= Math.min(sim.nodes.length, 3) && !leaders.has(undefined)
      ? undefined
      : `Only ${[...leaders]} lead under overload`;
  });
};

export const leaderPlacement: Feature = {
  kind: 'workload',
  hosts: atLeast(3),
  groups: atLeast(3),
  excludes: { replicationFactor: 'Its leader zones overrule the placement' },
  configure(profile, rng) {
    // `auto` does not gather that many groups.
    profile.settings.leaderPlacement = rng.pick(profile.has.groupPerShard ? ['gather'] : ['auto', 'gather']);
  },
  attach: (sim, rng) => ({ fill: () => prepareLeaders(sim, rng, sim.plan.forMs), check: () => checkLeaders(sim) }),
};
