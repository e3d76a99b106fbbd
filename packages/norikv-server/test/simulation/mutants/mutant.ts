// The form of a mutant: patches of the server's or nori-raft's source text.
import type { Patch } from '../../../../nori-raft/test/mutants/build.js';
import type { ProfileName } from '../runner/profiles.js';
import type { Placement } from '../runner/runs.js';

export interface WorldMutant {
  readonly id: string;
  /** The profile whose seeds are searched. mutant-seeds.json records a seed that finds the mutant. */
  readonly profile: ProfileName;
  /** The `leader-placement` of the seeds that are searched, unless the profile fixes it. Default: `spread`. */
  readonly placement?: Placement;
  /** The bug, as a sentence. */
  readonly what: string;
  readonly patches: readonly Patch[];
}

export const mutant = (id: string, profile: ProfileName, what: string, ...patches: readonly Patch[]): WorldMutant => ({
  id,
  profile,
  what,
  patches,
});

/** The tests of one file, given from the server's `test/`, whose full names contain `name`. */
export interface DirectedTest {
  readonly file: string;
  readonly name: string;
}

/** A mutant that a directed test must find. It needs no seed, so changes to the simulation do not affect it. */
export interface DirectedMutant extends Omit<WorldMutant, 'profile' | 'placement'> {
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
