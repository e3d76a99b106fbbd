// The form of a mutant: patches of the server's or nori-raft's source text.
import type { Patch } from '../../../../nori-raft/test/mutants/build.js';

export interface WorldMutant {
  readonly id: string;
  /**
   * The features of the runs that are searched. A colon may follow, with values that their plans must have, such as a
   * fault, a scenario, a `leader-placement` or `hosts=4`.
   */
  readonly search: string;
  /** The bug, as a sentence. */
  readonly what: string;
  readonly patches: readonly Patch[];
}

export const mutant = (id: string, search: string, what: string, ...patches: readonly Patch[]): WorldMutant => ({
  id,
  search,
  what,
  patches,
});

/** The tests of one file, given from the server's `test/`, whose full names contain `name`. */
export interface DirectedTest {
  readonly file: string;
  readonly name: string;
}

/** A mutant that a directed test must find. It needs no seed, so changes to the simulation do not affect it. */
export interface DirectedMutant extends Omit<WorldMutant, 'search'> {
  readonly test: DirectedTest;
}

export const directed = (
  id: string,
  test: DirectedTest,
  what: string,
  ...patches: readonly Patch[]
): DirectedMutant => ({ id, test, what, patches });

export const testsOf =
  (file: string) =>
  (name: string): DirectedTest => ({ file: `${file}.test.ts`, name });

export const patch = (path: string, find: string, replace: string): Patch => ({
  file: `../norikv-server/src/${path}.ts`,
  find,
  replace,
});
export const raft = (path: string, find: string, replace: string): Patch => ({ file: `src/${path}.ts`, find, replace });
export const lsm = (path: string, find: string, replace: string): Patch => ({
  file: `../nori-lsm/src/${path}.ts`,
  find,
  replace,
});
