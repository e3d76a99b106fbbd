// Removes each rule from the source and checks that its directed test fails. See README.md.
import { beforeAll, expect, test } from 'vitest';
import { DIRECTED_MUTANTS } from './directed-mutants.js';
import { type DirectedResult, runDirected } from './run-directed.js';

const TEST_TIMEOUT_MS = 120_000;
/** `all`, or ids. */
const SELECTED = (process.env.NORI_WORLD_MUTANTS ?? 'all').split(',');

const mutants = DIRECTED_MUTANTS.filter(({ id }) => SELECTED.includes('all') || SELECTED.includes(id));
const tests = mutants.map((mutant) => mutant.test);
const files = [...new Set(tests.map(({ file }) => file))];
const runs = [
  ...mutants.map(({ test: { file, name }, patches }) => ({ file, names: [name], patches })),
  // A test that also fails without the patches would prove nothing. These runs come last, so that they also show if a
  // mutant has spoiled the thread for those after it.
  ...files.map((file) => ({
    file,
    names: tests.flatMap((each) => (each.file === file ? each.name : [])),
    patches: [],
  })),
];
let results: DirectedResult[];

beforeAll(async () => {
  results = await runDirected(runs, TEST_TIMEOUT_MS);
}, runs.length * TEST_TIMEOUT_MS);

for (const [
  at,
  {
    id,
    what,
    test: { file, name },
  },
] of mutants.entries()) {
  test(`${id}: ${what}`, () => {
    const [intact, { failed }] = [results[mutants.length + files.indexOf(file)], results[at]];
    expect(intact.failed, `${file} fails without the mutant`).toBeUndefined();
    expect(intact.passed).toContainEqual(expect.stringContaining(name));
    expect(failed, `survived "${name}" of ${file}`).toBeDefined();
    expect(failed.message, 'a timeout or a broken patch does not count').toMatch(
      /^(AssertionError|NodeError|Error: (promise|expected|Invariant violated))/,
    );
  });
}
