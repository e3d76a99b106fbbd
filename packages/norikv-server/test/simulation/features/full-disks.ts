// Disks that fill up.

import type { Rng } from 'nori-testkit';
import { DATA_DIR, type SimulatedNode } from '../cluster/simulated-node.js';
import type { Profile } from '../runner/profile.js';
import type { Simulation } from '../runner/simulation.js';
import type { Feature } from './feature.js';
import { SPREAD } from './transactions/txn-invariants.js';

/** A node creates its ballast a second after it starts, or has space again. */
const BALLAST_MS = 2000;
/** Longer than the two slow syncs that make a file durable. */
const SYNCED_MS = 1300;
/** An election among replicas that all avoid leading takes several timeouts, after the other faults have ended. */
const READS_WITHIN_MS = 40_000;

/** Without its ballast, a node could not even store a vote. So the disk fills up only once the node has created that. */
export const fillDisk = async (sim: Simulation, node: SimulatedNode): Promise<void> => {
  await sim.eventually(READS_WITHIN_MS, async () => {
    const { ended, isUp, disk } = node;
    const found = await disk.stat(`${DATA_DIR}/store-0/ballast`);
    const isSynced = isUp && (await Promise.race([ended, sim.pause(SYNCED_MS).then(() => true)]));
    return isSynced && found?.sizeBytes === sim.profile.settings.ballastBytes
      ? undefined
      : `${node.nodeId} has no ballast`;
  });
  const { disk } = node;
  sim.log(`the disk of ${node.nodeId} is full`);
  node.harmedAtMs = Number.POSITIVE_INFINITY;
  disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  disk.capacityBytes -= await disk.freeBytes('/');
};

/** Some or all disks fill up, and a node may lose power. Every key must be readable while the disks are still full. */
const fillDisks = async (sim: Simulation, rng: Rng): Promise<void> => {
  const full = rng.shuffle(sim.nodes).slice(rng.int(Math.min(3, sim.nodes.length)));
  await Promise.all(full.map((node) => sim.pause(rng.int(2000)).then(() => fillDisk(sim, node))));
  await sim.pause(rng.range(500, 3000));
  if (rng.chance(0.5)) {
    const node = rng.pick(sim.nodes);
    sim.log(`${node.nodeId} loses power`);
    node.kill(true);
    await sim.restart(node);
  }
  const untilMs = sim.clock.monotonic() + READS_WITHIN_MS;
  const caller = sim.newCaller('forwarded');
  for (const key of [...SPREAD.banks, ...sim.families].flat()) {
    while (!['value', 'absent'].includes((await caller.send({ kind: 'get', key, consistency: 'linearizable' })).kind)) {
      if (sim.clock.monotonic() > untilMs) throw new Error(`${key} is unreadable while disks are full`);
      await sim.pause(200);
    }
  }
  sim.log('the disks have space again');
  for (const { disk } of full) disk.capacityBytes = Number.POSITIVE_INFINITY;
  await sim.pause(BALLAST_MS);
};

/** As in a real node, the ballast holds many of the largest writes. */
export const addBallast = ({ settings, has }: Profile): void => {
  settings.ballastBytes = (has.largeValues ? 16 : 1) * 1024 * 1024;
};

export const fullDisks: Feature = {
  kind: 'fault',
  configure: addBallast,
  faults: [{ disksFilled: (sim, rng) => sim.whileIntact(() => fillDisks(sim, rng)) }],
};
