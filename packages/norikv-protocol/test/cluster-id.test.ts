import { expect, test } from 'vitest';
import { isSuccessorClusterId, successorClusterId } from '../src/index.js';

const id = (generation: string, lineage = '0123456789abcdef'): string => `aaaaaaaaaaaa${generation}${lineage}`;
const FRESH = '5e'.repeat(16);

test.each([
  ['0000', '0001'],
  ['00ff', '0100'],
  ['ffff', '0000'],
])('the successor of generation %s has generation %s, the same lineage and a new beginning', (former, next) => {
  const successor = successorClusterId(id(former), FRESH);
  expect(successor).toBe(`5e5e5e5e5e5e${next}0123456789abcdef`);
  expect(isSuccessorClusterId(successor, id(former))).toBe(true);
  expect(isSuccessorClusterId(id(former), successor)).toBe(false);
});

test('up to 1,024 later generations are successors', () => {
  expect(isSuccessorClusterId(id('03f0'), id('fff0'))).toBe(true);
  expect(isSuccessorClusterId(id('03f1'), id('fff0'))).toBe(false);
});

test('the same cluster, a sibling and another lineage are not successors', () => {
  expect(isSuccessorClusterId(id('0007'), id('0007'))).toBe(false);
  expect(isSuccessorClusterId(successorClusterId(id('0006'), FRESH), id('0007'))).toBe(false);
  expect(isSuccessorClusterId(id('0008', '0123456789abcdee'), id('0007'))).toBe(false);
});
