// The experiment from "Lifeguard: local health awareness for more accurate failure detection" (Dadgar, Phillips,
// Currey, 2017). Some members are slow, and it counts how often healthy ones are declared dead. As in the paper, a slow
// member's messages are repeatedly blocked while its timers run. Alternatively its whole process pauses.
import { checkOptions } from '../check-options.js';
import type { ProtocolOptions } from '../protocol-options.js';
import { Simulation } from './simulation.js';

/** The mechanisms to enable. */
export interface LifeguardParts {
  readonly localHealth: boolean;
  readonly suspicion: boolean;
  readonly buddy: boolean;
  /** Not in Lifeguard: detect local pauses. */
  readonly pauseDetection: boolean;
  /** Not in Lifeguard: probe suspects again. */
  readonly recheckSuspects: boolean;
}

/** Options of {@link tryLifeguard}. */
export interface LifeguardOptions {
  readonly nodes: number;
  /** How many of them are slow. */
  readonly slow: number;
  readonly seconds: number;
  readonly seed: number;
  readonly parts: LifeguardParts;
  /** Whether a slow member's messages are blocked or its process is paused. Default `network`. */
  readonly slowness?: 'network' | 'process';
  /** Uniform range for the length of each stall. Default 500 to 8,000. */
  readonly heldUpMs?: readonly [min: number, max: number];
  /** Uniform range for the time between stalls. Default 1 to 50. */
  readonly freeMs?: readonly [min: number, max: number];
  readonly protocol?: Partial<ProtocolOptions>;
}

/** Counts of death declarations. Each observing node counts separately. */
export interface LifeguardResult {
  /** Healthy members declared dead, on any node. */
  readonly falsePositives: number;
  /** Healthy members declared dead, on healthy nodes. */
  readonly atHealthy: number;
  /** Slow members declared dead, on healthy nodes. These are not errors: a stall looks like a crash. */
  readonly slowConvicted: number;
}

/** Runs a cluster in which `slow` members stall repeatedly. */
export function tryLifeguard(options: LifeguardOptions): LifeguardResult {
  checkOptions('tryLifeguard', options, [
    'nodes',
    'slow',
    'seconds',
    'seed',
    'parts',
    'slowness',
    'heldUpMs',
    'freeMs',
    'protocol',
  ]);
  const { nodes, slow, seconds, seed, parts, heldUpMs = [500, 8_000], freeMs = [1, 50] } = options;
  const { localHealth, suspicion, buddy, pauseDetection, recheckSuspects } = parts;
  const isSlow = (node: number) => node < slow;
  const result = { falsePositives: 0, atHealthy: 0, slowConvicted: 0 };
  const sim: Simulation = new Simulation({
    seed,
    nodes,
    protocol: { ...options.protocol, lifeguard: { localHealth, suspicion, buddy }, pauseDetection, recheckSuspects },
    onEvent: (node, event) => {
      if (event.type !== 'confirm') return;
      if (!isSlow(sim.numberOf(event.member.id))) {
        result.falsePositives++;
        if (!isSlow(node)) result.atHealthy++;
      } else if (!isSlow(node)) result.slowConvicted++;
    },
  });
  const between = ([min, max]: readonly [number, number]) => min + sim.random() * (max - min);
  const stop = (node: number) => {
    const forMs = between(heldUpMs);
    if (options.slowness === 'process') sim.pause(node, forMs);
    else sim.stall(node, forMs);
    sim.after(forMs + between(freeMs), () => stop(node));
  };
  sim.run(5_000);
  for (let node = 0; node < slow; node++) sim.after(between(freeMs), () => stop(node));
  sim.run(seconds * 1_000);
  return result;
}
