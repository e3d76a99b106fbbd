// Random bad days in two files, so that two cores share them. NORI_SEED=n repeats one, NORI_ROUNDS=n tries more.
import { seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { runRandomFaults } from '../helpers/random-faults.js';

const rounds = process.env.NORI_SEED === undefined ? Number(process.env.NORI_ROUNDS ?? 300) / 2 : 1;

test('under faults of all kinds the invariants hold, and afterwards all views are the same', {
  timeout: 3_600_000,
}, () => {
  const first = seedFromEnv();
  let events = 0;
  for (let i = 0; i < rounds; i++) events += runRandomFaults(first + i).events;
  expect(events).toBeGreaterThan(rounds);
});

// An answer had told others of an incarnation that the member, restarted without a state file, then began below.
test.each([2_473_473_390])('what was found on a bad day stays mended (seed %i)', (seed) => {
  expect(runRandomFaults(seed).events).toBeGreaterThan(0);
});
