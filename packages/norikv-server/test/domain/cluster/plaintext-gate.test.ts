import { expect, test } from 'vitest';
import { holdOf, keyUseOf, levelOf, plainVersion, registeredVersion } from '../../../src/domain/cluster/features.js';
import { plaintextRefusal } from '../../../src/domain/cluster/plaintext-gate.js';

const node = (keyUse, incarnation = 'a') => ({
  id: 'n',
  incarnation,
  version: registeredVersion('1.0.0', 11, undefined, keyUse),
});
const [encrypted, plaintext, keyless] = [node('encrypted'), node('plaintext'), node(undefined)];

test.each([
  ['no key', 'all encrypt', keyless, [encrypted, encrypted], true],
  ['no key', 'a restored member has not started', keyless, [encrypted, node(undefined, '')], true],
  ['a key', 'all encrypt', encrypted, [encrypted], false],
  ['the word plaintext', 'all encrypt', plaintext, [encrypted], false],
  ['no key', 'a member turns encryption off', keyless, [encrypted, plaintext], false],
  ['no key', 'a member has none', keyless, [encrypted, keyless], false],
  ['no key', 'no member has registered', keyless, [node(undefined, '')], false],
])('a node with %s, where %s', (_, __, newcomer, members, isRefused) => {
  expect(plaintextRefusal(newcomer, members) !== undefined).toBe(isRefused);
});

test.each(['1.0.0', '1.0.0+build.7'])('the use of keys changes no other part of the version %s', (plain) => {
  const version = registeredVersion(plain, 11, 6, 'encrypted');
  expect([plainVersion(version), levelOf(version), holdOf(version), keyUseOf(version)]).toEqual([
    plain,
    6,
    6,
    'encrypted',
  ]);
  // Earlier releases read only this end.
  expect(version).toMatch(/\.held\.from\.11\.supports\.6\.level\.3$/);
});
