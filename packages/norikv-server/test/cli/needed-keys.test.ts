import { expect, test } from 'vitest';
import { needsOfNodes } from '../../src/cli/key/needed-keys.js';

const node = (nodeId: string, keyIds: string[], oldKeys: object[] = []) => ({
  nodeId,
  ready: true,
  encryption: { keys: keyIds.map((keyId) => ({ keyId })), oldKeys },
});
const released = { keyId: 'a', released: true, neededBy: [], unknown: [] };

test('a key is needed while any node that has it has not released it', () => {
  const neededOf = (other) => [...needsOfNodes([node('n1', ['b', 'a', 'plaintext'], [released]), other]).needed];
  expect(neededOf(node('n2', ['b']))).toEqual([['b', 'node n1']]);
  expect(neededOf(node('n2', ['a']))).toContainEqual(['a', 'node n2']);
  const unconfirmed = { ...released, released: false, unknown: ['n3'] };
  expect(neededOf(node('n2', ['b', 'a'], [unconfirmed]))).toContainEqual(['a', 'node n3']);
});

test('nothing is established while a node is starting or reports no keys', () => {
  expect(() => needsOfNodes([{ ...node('n1', []), ready: false }])).toThrow('n1 is not ready');
  expect(() => needsOfNodes([{ nodeId: 'n1', ready: true }])).toThrow('does not report its keys');
});
