// The statement of `norikv status --cluster` on encryption at rest.
import { expect, test } from 'vitest';
import { coverageText } from '../../src/cli/status.js';

const node = (nodeId, bytesByKey, change = {}) => {
  const keys = Object.entries(bytesByKey).map(([keyId, bytes]) => ({ keyId, bytes }));
  const encryption = { enabled: keys.length > 0 && keys[0].keyId !== 'plaintext', keys };
  return { endpoint: '', status: { nodeId, ready: true, workers: [], log: { bytes: 9 }, encryption, ...change } };
};

test.each([
  ['is encrypted', node('n2', { b: 5, a: 1, plaintext: 0 }), 'All data of the cluster is encrypted at rest.'],
  ['has no key', node('n2', {}), 'incomplete: there is plaintext on n2.'],
  ['is too old to encrypt', node('n2', {}, { encryption: undefined }), 'incomplete: there is plaintext on n2.'],
  ['still rewrites', node('n2', { a: 5, plaintext: 1 }), 'incomplete: there is plaintext on n2.'],
  ['turns it off', node('n2', { plaintext: 0, a: 5 }), 'incomplete: there is plaintext on n2.'],
  ['has not counted', node('n2', { a: 0 }), 'unconfirmed: there is no current report from n2.'],
  ['is not ready', node('n2', { a: 5 }, { ready: false }), 'unconfirmed'],
  ['lacks a worker', node('n2', { a: 5 }, { workers: [{ state: 'restarting' }] }), 'unconfirmed'],
  ['is down', { endpoint: '', code: 'UNAVAILABLE', nodeId: 'n2' }, 'unconfirmed: there is no current report from n2.'],
])('beside an encrypted node, one that %s', (_, other, expected) => {
  expect(coverageText([node('n1', { a: 5 }), other])).toContain(expected);
});

test('a cluster without encryption gets no statement', () => {
  expect(coverageText([node('n1', {})])).toBe('');
});
