import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { FullDisks } from '../../../src/core/proposals/full-disks.js';

const open = (others, down = '') => {
  const clock = new VirtualClock();
  const sent = [];
  const reachable = () => [...others].filter((id) => !down.includes(id));
  const send = (to, isFull) => sent.push(`${to} ${isFull}`);
  return { clock, sent, disks: new FullDisks({ clock, reachable, otherVoters: () => [...others], send }) };
};

test.each([
  { others: 'a', full: 'a', down: '', refuses: true },
  { others: 'ab', full: 'a', down: '', refuses: false },
  { others: 'ab', full: 'ab', down: '', refuses: true },
  { others: 'ab', full: 'a', down: 'b', refuses: true },
  { others: 'ab', full: 'x', down: 'ab', refuses: false },
  { others: 'abcd', full: 'ab', down: '', refuses: false },
])('other voters $others, full $full, down $down: refuses is $refuses', ({ others, full, down, refuses }) => {
  const { disks } = open(others, down);
  for (const id of full) disks.accept(id, true);
  expect(disks.refusalOf(1) !== undefined).toBe(refuses);
});

test('a report ends unless it is repeated', () => {
  const { disks, clock } = open('a');
  for (let i = 0; i < 2; i++) {
    disks.accept('a', true);
    clock.advance(4000);
    expect(disks.refusalOf(1)).toBeDefined();
  }
  clock.advance(2000);
  expect(disks.refusalOf(1)).toBeUndefined();
});

test('a node reports only while its disk is full, and once afterwards', () => {
  const { disks, clock, sent } = open('a');
  for (const isFull of [false, true, false]) {
    disks.setFull(isFull);
    clock.advance(1500);
  }
  expect(sent).toEqual(['a true', 'a true', 'a false']);
});
