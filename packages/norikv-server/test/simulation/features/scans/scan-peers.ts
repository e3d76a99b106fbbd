// Makes the nodes of a cluster differ in how they take part in scans.
import type { Rng } from 'nori-testkit';
import type { Simulation } from '../../runner/simulation.js';

/** Most nodes can cache only their keys, and one not even those. */
export const varyScanPeers = (sim: Simulation, rng: Rng): void => {
  for (const [i, node] of rng.shuffle(sim.nodes).entries()) {
    node.residency = { exceedsCache: i < 2 || rng.chance(0.7), cachesKeys: i > 0 };
  }
};
