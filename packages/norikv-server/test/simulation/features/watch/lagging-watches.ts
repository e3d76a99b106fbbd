// Faults that leave a connected watch behind for longer than `synced` allows.
import type { Rng } from 'nori-testkit';
import { TXN_PREFIX } from '../../clients/txn-requests.js';
import type { Simulation } from '../../runner/simulation.js';
import type { Watcher } from './watcher.js';

const CATCH_UP_MS = 60_000;
/** Together they fill several batches. */
const LARGE_VALUES = 12;
const LARGE_VALUE = '.'.repeat(200 * 1024);
const EXPIRING_KEYS = 64;
/** One fills a scaled sweep. */
const EXPIRING_VALUE = '.'.repeat(32);

const syncedWatcher = async (sim: Simulation, rng: Rng): Promise<Watcher> => {
  const watcher = sim.transactions!.newWatcher(rng.pick(sim.nodes).nodeId, rng.fork());
  await watcher.catchUp(CATCH_UP_MS, 'at its start');
  return watcher;
};

export const consumerStalled = async (sim: Simulation, rng: Rng): Promise<void> => {
  const watcher = await syncedWatcher(sim, rng);
  sim.log('a consumer stalls while large values are written');
  const caller = sim.newCaller('forwarded');
  for (let i = 0; i < LARGE_VALUES; i++) {
    await caller.send({ kind: 'put', key: `${TXN_PREFIX}{large ${i % 2}}`, value: LARGE_VALUE });
  }
  await sim.pause(rng.range(3000, 6000));
  await watcher.catchUp(CATCH_UP_MS, 'after a stall');
  watcher.close();
};

export const sweepsLate = async (sim: Simulation, rng: Rng): Promise<void> => {
  while (!sim.transactions!.expiries.areInUse) await sim.pause(100);
  const watcher = await syncedWatcher(sim, rng);
  const tag = `${TXN_PREFIX}{backlog}`;
  const put = { kind: 'put', value: EXPIRING_VALUE, ttlMs: 200 } as const;
  const writes = Array.from({ length: EXPIRING_KEYS }, (_, i) => ({ ...put, key: tag + i }));
  await sim.newCaller('forwarded').send({ kind: 'txn', key: tag, txn: { writes } });
  const syncMs = rng.range(100, 200);
  sim.log(`${EXPIRING_KEYS} keys expire at once, and each sync takes ${syncMs} ms`);
  for (const node of sim.nodes) node.delaySyncs(syncMs);
  await watcher.follow(rng.range(5000, 6000));
  for (const node of sim.nodes) node.delaySyncs(0);
  await watcher.catchUp(CATCH_UP_MS, 'after late sweeps');
  watcher.close();
};
