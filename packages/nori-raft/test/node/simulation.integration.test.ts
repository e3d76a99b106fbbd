import { roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { simulateFirstStart } from './first-start-simulation.js';
import { MISTAKES, simulateMistake } from './mistake-simulation.js';
import { Simulation } from './simulation.js';

const count = process.env.NORI_SEED ? 1 : roundsFromEnv(8, 300, 'NORI_SEEDS');
const totals = {};

test.each(Array.from({ length: count }, (_, i) => seedFromEnv() + i))(
  'RaftNode is linearizable with seed %i',
  async (seed) => {
    for (const [name, value] of Object.entries(await new Simulation(seed).run()))
      totals[name] = (totals[name] ?? 0) + value;
  },
);

test.each(
  Array.from({ length: count }, (_, i) => [MISTAKES[(seedFromEnv() + i) % MISTAKES.length], seedFromEnv() + i]),
)('%s is neither silent nor permanent with seed %i', simulateMistake);

test.each(Array.from({ length: count }, (_, i) => seedFromEnv() + i))(
  'a first start loses no data with seed %i',
  simulateFirstStart,
);

test.runIf(count >= 8)('the seeds cover every kind of event', () => {
  if (process.env.NORI_VERBOSE) console.log(totals);
  expect(Object.keys(totals).filter((name) => totals[name] === 0)).toEqual([]);
});
