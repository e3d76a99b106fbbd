import { expect, test } from 'vitest';
import { Holders } from '../../src/domain/holders.js';
import { limitsOf } from '../../src/domain/memory-limits.js';

const limitOf = (watches: number) => {
  let used = 0;
  const users = new Map([['boss', { isAdmin: true, grants: [] }]]);
  const holders = new Holders(() => users);
  const holdings = holders.open({ ...limitsOf({}), watches }, 'watches', { used: () => used });
  const add = (user: string | undefined, amount: number): void => {
    used += amount;
    holdings.add(user, amount);
  };
  /** Takes all that the user can get. */
  const leak = (user: string | undefined): number => {
    const before = used;
    while (used < watches || holdings.fitsReserve(user, 1)) add(user, 1);
    return used - before;
  };
  return { holders, holdings, add, leak };
};

test('an only user, and clients without one, get exactly the limit (rule 28)', () => {
  expect([limitOf(2048).leak('a'), limitOf(2048).leak(undefined), limitOf(64).leak('root')]).toEqual([2048, 2048, 64]);
});

test('each further leak takes a third of what is left of the reserve, and an admin still gets in (rule 28)', () => {
  const { leak } = limitOf(2048);
  const taken = Array.from({ length: 20 }, (_, at) => leak(`user-${at}`));
  expect(taken).toEqual([2048, 171, 114, 76, 51, 34, 22, 15, 10, 7, 4, 3, 2, 1, 1, 1, 0, 0, 0, 0]);
  expect([leak(undefined), leak('boss'), leak('root')]).toEqual([0, 256, 256]);
});

test("a heavy user's excess takes nothing from the reserve (rule 28)", () => {
  const { add, leak } = limitOf(2048);
  add('a', 3000);
  expect(leak('b')).toBe(171);
});

test('the holdings are listed by share, and a removed user is listed until it holds nothing', () => {
  const { holders, add } = limitOf(100);
  add('boss', 1);
  add('gone', 7);
  holders.sample();
  expect(holders.largest().map(({ user, held }) => [user, held])).toEqual([
    ['gone', 7],
    ['boss', 1],
  ]);
  add('gone', -7);
  expect(holders.largest()).toEqual([{ limit: 'watches', user: 'boss', held: 1, max: 100 }]);
});
