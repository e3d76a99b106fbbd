import { expect, test } from 'vitest';
import { capabilitiesOf } from '../../../src/domain/cluster/capabilities.js';
import { plaintextRefusal } from '../../../src/domain/cluster/plaintext-gate.js';

const node = (keyUse, incarnation = 'a') => ({
  id: 'n',
  incarnation,
  capabilities: capabilitiesOf('1.0.0', { keyUse }),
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
