// The simulations of the libraries, which take part in a hunt.

/** By name: the test that repeats a seed of the simulation and prints the details of its failure. */
export const LIBRARY_TESTS = {
  raft: 'packages/nori-raft/test/simulation',
  'multi-raft': 'packages/nori-raft/test/multi-simulation',
  'raft-node': 'packages/nori-raft/test/node/simulation',
  swim: 'packages/nori-swim/test/sim/random-faults.test.ts',
} as const;

export type Library = keyof typeof LIBRARY_TESTS;

export interface LibraryJob {
  readonly library: Library;
  readonly seed: number;
}

export interface LibraryResult {
  readonly violation?: string;
  /** Only the two Raft simulations have one. */
  readonly traceHash?: string;
}
