// Keys are flushed often, and read from their tables asynchronously, through a tiny cache.
import type { Caller } from '../clients/caller.js';
import type { Fault, Feature } from './feature.js';

const BURST_CALLS = 12;
const FLUSHES = 16;
const FLUSH_PAUSE_MS = 800;

/** One node's reads are slow enough to span an election, an expiry or the move of a replica. */
const slowReads: Fault = async (sim, rng) => {
  const node = rng.pick(sim.nodes);
  const readMs = rng.pick([20, 200, 1500]);
  sim.log(`each table read of ${node.nodeId} takes up to ${readMs} ms`);
  for (let flushes = rng.range(2, 6); flushes > 0; flushes--) {
    await Promise.race([node.flushTables(), sim.pause(500)]);
    node.delayReads(readMs);
    await sim.pause(rng.range(100, 600));
  }
  node.delayReads(0);
};

/** Several callers read and write a few keys that are only in tables, while the first reads wait for the disk. */
const coldKeysContended: Fault = async (sim, rng) => {
  const family = rng.pick(sim.families);
  const keys = rng.shuffle(family).slice(0, 3);
  const callers = Array.from({ length: BURST_CALLS }, () => sim.newCaller('plain'));
  const keyOf = (i: number): string => keys[i % keys.length]!;
  await Promise.all(keys.map((key, i) => callers[i]!.put(key)));
  // Each caller learns the leader and the version.
  await Promise.all(callers.map((caller, i) => caller.get(keyOf(i))));
  await Promise.race([Promise.all(sim.nodes.map((node) => node.flushTables())), sim.pause(2000)]);
  const readMs = rng.range(50, 400);
  sim.log(`${keys.join(', ')} are contended, and table reads take up to ${readMs} ms`);
  for (const node of sim.nodes) node.delayReads(readMs);
  const contend = async (caller: Caller, key: string, first: number): Promise<void> => {
    if (first === 0) await caller.get(key);
    else if (first === 1) await caller.put(key);
    else if (first === 2) await caller.delete(key);
    else await caller.compareAndSet(key);
    await caller.get(key);
  };
  // Conditional writes hold back the later entries of their group, so half of the bursts have none.
  const kinds = rng.pick([2, 5]);
  const burst = Promise.all(callers.map((caller, i) => contend(caller, keyOf(i), rng.int(kinds))));
  sim.background(burst);
  await Promise.race([burst, sim.pause(2000)]);
  for (const node of sim.nodes) node.delayReads(0);
};

export const coldReads: Feature = {
  kind: 'fault',
  weight: 3,
  configure(profile) {
    profile.hasColdReads = true;
    profile.settings.blockCacheBytes = 8 * 1024;
  },
  faults: [{ slowReads, coldKeysContended }],
  attach: (sim, rng) => ({
    // Few runs are long enough to fill a memtable, and only keys in tables can miss the cache.
    async background() {
      for (let flushes = 0; flushes < FLUSHES && !sim.isHealed; flushes++) {
        await sim.pause(rng.next() * FLUSH_PAUSE_MS);
        const node = rng.pick(sim.nodes);
        node.run(() => void node.flushTables());
      }
    },
  }),
};
