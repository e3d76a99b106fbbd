// Makes the nodes of a cluster differ in how they take part in scans.
import { atLeast, type Feature } from '../feature.js';

/** Most nodes can cache only their keys, and one not even those. They read through the leaders. */
export const scanPeers: Feature = {
  kind: 'setting',
  weight: 0.5,
  needs: ['scans'],
  hosts: atLeast(3),
  attach(sim, rng) {
    for (const [i, node] of rng.shuffle(sim.nodes).entries()) {
      node.residency = { exceedsCache: i < 2 || rng.chance(0.7), cachesKeys: i > 0 };
    }
  },
};
