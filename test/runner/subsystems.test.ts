import { expect, test } from 'vitest';
import { SUBSYSTEMS, selectFiles } from '../../scripts/test/subsystems.mjs';
import { SUITES } from '../../scripts/test/suites.mjs';
import { readText } from '../support/workspace.js';
import { testFiles } from './suites.js';

const paths = testFiles().map(({ path }) => path);
const select = (...words: string[]) => selectFiles(words, paths, SUITES.release.subsystemTiers);
const NAMES = Object.keys(SUBSYSTEMS);

// The workflow runs the release tests as one job for each subsystem.
test('every file of the release run belongs to a subsystem of scripts/test/subsystems.mjs', () => {
  const selected = select(...NAMES);
  expect(paths.filter((path) => /\.(e2e|sdks|release)\.test\.ts$/.test(path) && !selected.includes(path))).toEqual([]);
});

test.each(NAMES)('every entry of %s names a file, and test/README.md names the subsystem', (name) => {
  expect(SUBSYSTEMS[name].filter((part) => !select(name).some((path) => path.includes(part)))).toEqual([]);
  expect(readText('test/README.md')).toContain(`\`${name}\``);
});

test('a subsystem selects its costly files only', () => {
  const files = ['a/backup.release.test.ts', 'a/restore.e2e.test.ts', 'a/backup.test.ts', 'a/other.release.test.ts'];
  expect(selectFiles(['Backup'], files, ['e2e', 'release'])).toEqual(files.slice(0, 2));
});

test.each(['bakup', 'backups', 'sdk', 'constructor'])('the mistyped name %s is refused with the choices', (word) => {
  expect(() => select('backup', word)).toThrow(`There is no subsystem "${word}". Use one of backup, cli, `);
});

test('a part of a path goes to vitest, unless no file has it', () => {
  expect(select('cluster/nemesis')).toEqual(['cluster/nemesis']);
  expect(selectFiles(['nemesis'], paths)).toEqual(['nemesis']);
  expect(() => select('cluster/nemisis')).toThrow('No test file has "cluster/nemisis" in its path.');
});
