// The second half of the seeds of random-faults.test.ts.
import { roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { runRandomFaults } from '../helpers/random-faults.js';

const rounds = process.env.NORI_SEED === undefined ? roundsFromEnv(40, 300) / 2 : 1;

test('the invariants hold under random faults, and views converge afterwards', {
  timeout: 120_000 + rounds * 1000,
}, () => {
  const first = seedFromEnv() + (process.env.NORI_SEED === undefined ? rounds : 0);
  let events = 0;
  for (let i = 0; i < rounds; i++) events += runRandomFaults(first + i).events;
  expect(events).toBeGreaterThan(rounds);
});
