// The workload of every run: gets, puts, conditional puts and deletes of the keys whose history is checked.
import type { Workload } from '../features/feature.js';

export const plainCalls: Workload = {
  callers: [],
  writes: true,
  async step(sim, caller, rng) {
    const { families, profile } = sim;
    // The distribution is skewed, so that cold keys keep their values for a long time.
    const family = families[Math.floor(families.length * rng.next() ** 3)];
    const key = family[Math.floor(family.length * rng.next() ** 2)];
    const roll = rng.int(100);
    if (rng.chance(profile.insertShare)) await caller.put(sim.freshKey(rng));
    else if (roll < 25) await caller.get(key);
    else if (roll < 35) await caller.get(key, 'linearizable');
    else if (roll < 65) await caller.put(key);
    else if (roll < 90) await caller.compareAndSet(key);
    else await caller.delete(key);
    await sim.pause(rng.next() * profile.restMs);
  },
};
