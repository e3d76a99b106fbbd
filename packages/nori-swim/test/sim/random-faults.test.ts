// Split across two files to use two cores. NORI_SEED=n repeats a run, and NORI_ROUNDS=n runs more.
import { roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { runRandomFaults } from '../helpers/random-faults.js';

const rounds = process.env.NORI_SEED === undefined ? roundsFromEnv(40, 300) / 2 : 1;

test('the invariants hold under random faults, and views converge afterwards', {
  timeout: 120_000 + rounds * 1000,
}, () => {
  const first = seedFromEnv();
  let events = 0;
  for (let i = 0; i < rounds; i++) events += runRandomFaults(first + i).events;
  expect(events).toBeGreaterThan(rounds);
});

// An ack had revealed an incarnation above the one that the member started with after a restart without a state file.
// In seed 3252, the only join of a restarted node had failed.
test.each([2_473_473_390, 3252])('regression seed %i passes', (seed) => {
  expect(runRandomFaults(seed).events).toBeGreaterThan(0);
});
