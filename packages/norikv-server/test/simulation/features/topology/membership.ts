// Nodes join, leave and are replaced.
import { startUnansweredWrites } from '../../faults/faults.js';
import { atLeast, type Fault, type Feature } from '../feature.js';

/** A node joins, and another one is decommissioned. */
const nodeReplaced: Fault = (sim, rng) =>
  sim.whileIntact(async () => {
    const leaver = rng.pick(sim.loneNodes);
    if (leaver === undefined) return;
    await startUnansweredWrites(sim, rng, 10_000);
    await sim.join();
    await sim.decommission(leaver);
  });

/** A node loses its disk, and is replaced by a node with a new ID. */
const diskReplaced: Fault = (sim, rng) =>
  sim.whileIntact(async () => {
    const node = rng.pick(sim.loneNodes);
    if (node === undefined) return;
    await startUnansweredWrites(sim, rng, 10_000);
    sim.log(`${node.nodeId} loses its disk`);
    node.kill(true);
    sim.forget(node);
    await sim.join();
    await sim.decommission(node);
  });

/** The cluster grows, so that replicas move, or some members have none. */
const nodeJoined: Fault = (sim) => sim.exclusively(async () => sim.hosts.length < 5 && sim.join());

export const membership: Feature = {
  kind: 'fault',
  hosts: atLeast(3),
  configure(profile, rng) {
    profile.interruptsInit = rng.chance(0.5);
  },
  faults: [{ nodeReplaced, diskReplaced, nodeJoined }],
  events: { rare: ['init interrupted'] },
};
