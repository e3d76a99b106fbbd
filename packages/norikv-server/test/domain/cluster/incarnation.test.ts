// Which incarnations prove that a node still has its data.
import { expect, test } from 'vitest';
import { incarnationOf, mayFollow, nextStart } from '../../../src/domain/cluster/incarnation.js';

const LOG = 'a0';
const ids = ['x', 'y', 'z'];
const newId = (): string => ids.shift()!;

test('counts a new start only after the previous one was registered', () => {
  const first = nextStart(undefined, undefined, newId);
  expect(first).toEqual({ number: 1, id: 'x' });
  expect(nextStart(first, undefined, newId)).toBe(first);
  expect(nextStart(first, '', newId)).toBe(first);
  const second = nextStart(first, incarnationOf(LOG, first), newId);
  expect(second).toEqual({ number: 2, id: 'y' });
  expect(nextStart(second, incarnationOf(LOG, first), newId)).toBe(second);
});

test('does not reuse a start from a backup of the identity file', () => {
  const [old, known] = [
    { number: 3, id: 'a' },
    { number: 9, id: 'b' },
  ];
  const next = nextStart(old, incarnationOf(LOG, known), () => 'c');
  expect(next).toEqual({ number: 10, id: 'c' });
  expect(mayFollow(incarnationOf(LOG, known), incarnationOf(LOG, next))).toBe(true);
  // The same number with another id: the node was started twice from one copy.
  expect(nextStart({ number: 9, id: 'a' }, incarnationOf(LOG, known), () => 'c')).toEqual({ number: 9, id: 'a' });
});

test('accepts a later start, and refuses an earlier one, a sibling and another log (rule 4)', () => {
  const shown = (number: number, id: string, log = LOG) => incarnationOf(log, { number, id });
  expect(mayFollow(shown(5, 'a'), shown(5, 'a'))).toBe(true);
  expect(mayFollow(shown(5, 'a'), shown(6, 'b'))).toBe(true);
  expect(mayFollow(shown(9, 'a'), shown(10, 'b'))).toBe(true);
  expect(mayFollow(shown(5, 'a'), shown(5, 'b'))).toBe(false);
  expect(mayFollow(shown(5, 'a'), shown(4, 'b'))).toBe(false);
  expect(mayFollow(shown(5, 'a'), shown(6, 'b', 'b0'))).toBe(false);
  // Incarnations of a version that did not count starts.
  expect(mayFollow(LOG, shown(1, 'a'))).toBe(true);
  expect(mayFollow(LOG, LOG)).toBe(true);
  expect(mayFollow(shown(1, 'a'), LOG)).toBe(false);
});
