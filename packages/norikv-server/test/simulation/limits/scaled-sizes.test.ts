import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { patched } from '../../../../nori-raft/test/mutants/build.js';
import { simulationPatches } from '../runner/run-seeds.js';
import { sizePatches } from './scaled-sizes.js';

const RAFT_PACKAGE = new URL('../../../../nori-raft/', import.meta.url);

test('the search finds every size limit of the replication path', () => {
  const found = sizePatches().map(({ file, find }) => `${file}: ${find}`);
  // A different set changes what each seed does. If that is intended, update the count.
  expect(found, found.join('\n')).toHaveLength(38);
});

test("every patch of the simulation's bundle applies", () => {
  for (const patch of simulationPatches()) {
    const text = readFileSync(new URL(patch.file, RAFT_PACKAGE), 'utf8');
    expect.soft(() => patched(text, [patch])).not.toThrow();
  }
});
