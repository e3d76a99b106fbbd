// The wording for Windows. test/platforms runs the commands there.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { setVariable, shellWord, withoutVariable } from '../../src/cli/shell-syntax.js';
import { pathProblem } from '../../src/config/text.js';

beforeEach(() => void vi.stubGlobal('process', Object.create(process, { platform: { value: 'win32' } })));
afterEach(() => void vi.unstubAllGlobals());

test.each([
  'C:\\data',
  'c:/data/',
  'D:data',
  '.\\a b',
  '\\\\host\\share\\data',
  '\\\\?\\C:\\data',
  '\\\\.\\pipe\\keys',
])('accepts the path %s', (path) => expect(pathProblem(path)).toBeUndefined());

test.each([
  ['C:\\backup-12:00', 'allows no :'],
  ['data\\*', 'allows no *'],
  ['C:\\my data"', 'remove the backslash'],
  ['%APPDATA%\\data', '%APPDATA% was not expanded'],
])('refuses the path %s', (path, problem) => expect(pathProblem(path)).toContain(problem));

test.each([
  ['C:\\data', 'C:\\data'],
  ["C:\\Ann's data", `"C:\\Ann's data"`],
  ['a,b', '"a,b"'],
  ["$it's", "'$it''s'"],
])('quotes %s for PowerShell', (word, quoted) => expect(shellWord(word)).toBe(quoted));

test('sets and clears variables in PowerShell', () => {
  expect(setVariable('A', 'C:\\certs')).toBe("$env:A = 'C:\\certs'");
  expect(withoutVariable('A', 'norikv start')).toBe('$env:A = $null; norikv start');
});
