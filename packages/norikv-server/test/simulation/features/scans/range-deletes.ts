// A caller deletes a prefix of its own, while it also commits one transaction after another in that prefix. The delete
// must end as if it had taken place at one instant of its call: between two of those transactions.

import type { Rng } from 'nori-testkit';
import type { Caller } from '../../clients/caller.js';
import type { Simulation } from '../../runner/simulation.js';
import type { Feature } from '../feature.js';
import { expectSame, resetSoon, tolerate } from './prefixes.js';

/** One round, on a new prefix. It ends early if a call fails, because the contents are then unknown. */
const deleteBesideWrites = async (sim: Simulation, owner: Caller, rng: Rng, round: number): Promise<void> => {
  const client = owner.client!;
  const { rangeDeleteKeys } = sim.profile.limits;
  const name = `erased ${owner.name}.${round}`;
  const prefix = rng.chance(0.2) ? `{${name}}` : `${name} `;
  const old = Array.from({ length: rng.pick([rangeDeleteKeys, rng.range(5, 60)]) }, (_, i) => `${prefix}m${i}`);
  /** Each transaction overwrites an old key, and adds a key before and one after the old ones. */
  const keysOf = (at: number): string[] => [`${prefix}a${at}`, old[at]!, `${prefix}z${at}`];
  const hasWrites = rng.chance(0.6);
  let isDeleted = false;
  let started = 0;

  const write = async (): Promise<void> => {
    while (!isDeleted && started < old.length) {
      await client.batch(keysOf(started++).map((key) => ({ type: 'put', key, value: 'new' })));
      await sim.pause(rng.range(0, 20));
    }
  };
  const countUntilDeleted = async (): Promise<void> => {
    // The pauses grow, because a fault may delay the delete for many seconds.
    for (let restMs = 0; !isDeleted && old.length <= rangeDeleteKeys; await sim.pause((restMs++) ** 2 / 8)) {
      const count = await client.count({ prefix });
      if (count !== 0) expectSame(`A count during the delete of "${prefix}"`, count, old.length);
      sim.count('small range seen whole');
    }
  };
  const erase = async (): Promise<[deleted: number, earliest: number, latest: number]> => {
    try {
      await sim.pause(rng.range(0, 30));
      const earliest = Math.max(0, started - 1);
      return [await client.deletePrefix(prefix), earliest, started];
    } finally {
      isDeleted = true;
    }
  };

  try {
    await client.batch(old.map((key) => ({ type: 'put', key, value: 'old' })));
    const work = [erase(), hasWrites ? write() : countUntilDeleted(), rng.chance(0.4) && resetSoon(sim, owner, rng)];
    await Promise.allSettled(work);
    const [[deleted, earliest, latest]] = (await Promise.all(work)) as [[number, number, number]];
    const left = await Array.fromAsync(client.scan({ prefix, keysOnly: true, as: 'text' }), ({ key }) => key);
    const gone = started - Math.floor(left.length / 3);
    const later = Array.from({ length: started }, (_, at) => (at < gone ? [] : keysOf(at))).flat();
    expectSame(`A scan after the delete of "${prefix}"`, left, later.sort());
    if (gone < earliest || gone > latest) {
      throw new Error(`The delete of "${prefix}" removed ${gone} transactions, not ${earliest} to ${latest}`);
    }
    // An old key counts once more if it was deleted before its transaction, and not at all if it was kept.
    const least = old.length - started + 3 * gone;
    if (deleted < least || deleted > least + started) {
      throw new Error(`The delete of "${prefix}" counted ${deleted} keys, not ${least} to ${least + started}`);
    }
    sim.count(left.length > 0 ? 'range deleted beside writes' : 'range deleted');
  } catch (error) {
    tolerate(error);
  }
  await sim.pause(rng.range(20, 2 * sim.profile.restMs));
};

export const rangeDeletes: Feature = {
  kind: 'workload',
  groups: [1, 24],
  configure(profile, rng) {
    profile.limits.rangeDeleteKeys = rng.pick([4, 4, 10]);
  },
  workloads: { erase: { callers: ['sdk', 'sdk'], step: deleteBesideWrites } },
  events: { common: ['range deleted', 'range deleted beside writes'], rare: ['small range seen whole'] },
};
