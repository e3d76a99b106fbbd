// Samples the busiest keys during the faults, as `norikv top --keys` does.

import type { Rng } from 'nori-testkit';
import type { Simulation } from '../runner/simulation.js';
import type { Feature } from './feature.js';

const SAMPLE_MS = 500;

/** @throws Error if a survey fails although its node runs, or counts more writes of keys than of clients */
const sampleRepeatedly = async (sim: Simulation, rng: Rng): Promise<void> => {
  const writesOf = (rows): number => rows.reduce((sum, { writes }) => sum + writes, 0);
  for (; !sim.isOver; await sim.pause(rng.range(100, 1000))) {
    const node = rng.pick(sim.nodes);
    const survey = node.parts?.activity;
    if (survey === undefined) continue;
    const running = new Promise((resolve) => node.run(() => resolve(survey(SAMPLE_MS))));
    const report = await Promise.race([running, node.ended]).catch((error) => {
      if (!error.message.includes('shutting down')) throw error;
    });
    if (report === undefined) continue;
    if (writesOf(report.keys) > writesOf(report.clients)) throw new Error(`${node.nodeId} has counted a key twice`);
    if (report.missing.length > 0) sim.count('sample lacked a member');
    else if (report.keys.length > 0) sim.count('keys sampled');
  }
};

export const keySamples: Feature = {
  kind: 'workload',
  weight: 0.5,
  configure(profile) {
    // A sample has only the keys that were used within half a second.
    profile.restMs = Math.min(profile.restMs, 100);
  },
  attach: (sim, rng) => ({ background: () => sampleRepeatedly(sim, rng) }),
  events: { common: ['keys sampled'], rare: ['sample lacked a member'] },
};
