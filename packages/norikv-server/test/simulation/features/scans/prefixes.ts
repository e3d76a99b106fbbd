// A caller fills a prefix that no other caller writes, thins it out and deletes it. It therefore knows the exact result
// of every scan, count and prefix delete, while the replicas that coordinate its scans may lag behind its writes.
import type { Rng } from 'nori-testkit';
import { NoriError } from '../../../../../norikv-client/src/index.js';
import type { Caller } from '../../clients/caller.js';
import { isExpectedError } from '../../clients/requesters.js';
import type { Simulation } from '../../runner/simulation.js';
import { describeScan, SCAN_OUTPUTS, scanAll } from './paging.js';

const KEYS_MAX = 24;

const valueFor = (key: string): string => `value of ${key}`;

/** Rethrows an error that no fault explains. */
export const tolerate = (error: unknown): void => {
  if (!(error instanceof NoriError)) throw error;
  if (error.code !== 'OUTCOME_UNKNOWN' && !isExpectedError(error.code)) throw error;
};

export const expectSame = (what: string, found: unknown, expected: unknown): void => {
  if (String(found) !== String(expected)) throw new Error(`${what} returned [${found}] instead of [${expected}]`);
};

/** Reads a prefix in every way at once. @throws Error unless each read that succeeds finds exactly `keys` */
const checkPrefix = async (sim: Simulation, owner: Caller, rng: Rng, prefix: string, keys: string[]): Promise<void> => {
  const consistency = rng.pick(['lease', 'linearizable'] as const);
  const paged = SCAN_OUTPUTS.map(async (output) => {
    const paging = { prefix, output, consistency, reverse: rng.chance(0.5), limit: rng.pick([2, 3, 7, 0]) };
    const found = await scanAll(sim, sim.newCaller('forwarded'), paging);
    if (found === undefined) return;
    if (output === 'count') expectSame(describeScan(paging), found.count, keys.length);
    else {
      const entries = found.seen.map(({ key, value }) => [key, value]);
      const expected = keys.map((key) => [key, output === 'keys' ? '' : valueFor(key)]);
      expectSame(describeScan(paging), entries, paging.reverse ? expected.reverse() : expected);
    }
    sim.count(`exact ${output} checked`);
  });
  const counted = owner.client!.count({ prefix, consistency }).then(
    (count) => expectSame(`The SDK's count of "${prefix}"`, count, keys.length),
    (error: unknown) => tolerate(error),
  );
  await Promise.all([...paged, counted]);
};

/** One round, on a new prefix. It ends early if a write fails, because the contents are then unknown. */
export const fillAndDeletePrefix = async (sim: Simulation, owner: Caller, rng: Rng, round: number): Promise<void> => {
  const client = owner.client!;
  const name = `own ${owner.name}.${round}`;
  const stem = rng.chance(0.3) ? `{${name}}` : `${name} `;
  const prefix = `${stem}b`;
  // The last key before the prefix, and the first one after it.
  const neighbours = [`${stem}a~`, `${stem}c`];
  const keys = Array.from({ length: rng.range(4, KEYS_MAX) }, (_, i) => `${prefix}${i || ''}`).sort();
  const kept = keys.filter(() => rng.chance(0.6));
  try {
    await Promise.all([...keys, ...neighbours].map((key) => client.put(key, valueFor(key))));
    await checkPrefix(sim, owner, rng, prefix, keys);
    void rng.pick(sim.nodes).flushTables();
    await Promise.all(keys.filter((key) => !kept.includes(key)).map((key) => client.delete(key)));
    await checkPrefix(sim, owner, rng, prefix, kept);
    // The responses to deletes that were applied get lost, and their retries must still count.
    const resets = rng.chance(0.5) ? resetSoon(sim, owner, rng) : undefined;
    expectSame(`The delete of the prefix "${prefix}"`, await client.deletePrefix(prefix), kept.length);
    sim.count('prefix deleted');
    await Promise.all([checkPrefix(sim, owner, rng, stem, neighbours), resets]);
  } catch (error) {
    tolerate(error);
  }
  await sim.pause(rng.range(100, 1000));
};

export const resetSoon = async (sim: Simulation, { name }: Caller, rng: Rng): Promise<void> => {
  await sim.pause(rng.range(2, 30));
  for (const { nodeId } of sim.nodes) sim.disconnect(name, nodeId);
};
