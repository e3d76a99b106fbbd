// The order in which waiters get locked keys. The test applies prepares and resolves to a real table.

import { Rng, seedFromEnv, VirtualClock } from 'nori-testkit';
import { beforeEach, expect, test } from 'vitest';
import { KEY_WAITERS_MAX, LockedKeyQueue } from '../../../src/core/contention/locked-key-queue.js';
import { TxnTable } from '../../../src/domain/txn/txn-table.js';
import { testRefusals } from '../../adapters/support/admission.js';

const group = 1;
let clock: VirtualClock;
let table: TxnTable;
let queue: LockedKeyQueue;
/** The names of the waiters that have run, and the codes of those that have failed. */
let ended: string[];
let proposed: object[];
let counter = 0;

beforeEach(() => {
  [clock, table, ended, proposed] = [new VirtualClock(), new TxnTable(), [], []];
  queue = new LockedKeyQueue({
    clock,
    refusals: testRefusals(clock),
    log: { leaderTerm: () => 1 },
    tableOf: () => table,
  });
});

const applyPrepares = () => {
  for (let waiter = proposed.shift(); waiter; waiter = proposed.shift()) {
    const { keys } = waiter;
    const shared = new Map([...(waiter.shared ?? [])].map((key) => [key, 0]));
    expect(keys.filter((key) => (shared.has(key) ? table.locks.has(key) : table.lockerOf(key)))).toEqual([]);
    table.addPart({ attempt: { home: 2, term: 1, counter: ++counter }, timeMs: 0, keys, shared, writes: [] });
    queue.leave(waiter);
  }
};

/** Each character of `keys` is a key. */
const add = (name, kind, keys, more = {}) => {
  const need = kind === 'range' ? { mode: 'read', keys: [], covers: (key) => keys.includes(key) } : {};
  const run = () => {
    ended.push(name);
    if (kind === 'prepare') proposed.push(waiter);
  };
  const fail = ({ code }) => ended.push(code);
  const waiter = { group, mode: kind, keys: [...keys], bytes: 0, deadlineMs: Infinity, run, fail, ...need, ...more };
  queue.add(waiter);
  applyPrepares();
};

/** Resolves the locker of a key, and returns the waiters that have run as a result. */
const release = (key) => {
  const [part, before] = [table.lockerOf(key), ended.length];
  queue.setReleasing(group, part, true);
  table.removePart(part);
  queue.onUnlocked(group, part);
  queue.setReleasing(group, part, false);
  applyPrepares();
  return ended.slice(before);
};

const addPrepares = (key, count, more = {}) => {
  for (let i = 0; i < count; i++) add(`${key}${i}`, 'prepare', key, more);
};

test('a write goes before the queued prepares, and a read does not delay the next one', () => {
  addPrepares('a', 5);
  add('read', 'read', 'a');
  add('write', 'write', 'a');
  expect(release('a')).toEqual(['write', 'a1', 'read']);
});

test.each(['read', 'write', 'range'])('a %s of two busy keys waits only for their lockers', (kind) => {
  for (const key of 'ab') addPrepares(key, 5);
  add('plain', kind, 'ab');
  expect(release('a')).toEqual([]);
  expect(release('b').toSorted()).toEqual(['a1', 'b1', 'plain']);
});

test.each(['read', 'write', 'range'])(
  'a prepare does not yield to a %s that arrives after it became eligible',
  (kind) => {
    for (const key of 'bc') addPrepares(key, 1);
    add('early', kind, 'ab');
    addPrepares('a', 2);
    add('late', kind, 'ac');
    expect(release('b')).toEqual(['early', 'a0']);
    expect([release('a'), release('c')]).toEqual([[], ['late', 'a1']]);
  },
);

test('prepares that hold locks pass the backlog, and do not starve it', () => {
  addPrepares('a', 5);
  const order = Array.from({ length: 5 }, (_, i) => {
    add(`holding${i}`, 'prepare', 'a', { holdsLocks: true });
    return release('a');
  });
  expect(order.flat()).toEqual(['a1', 'holding0', 'a2', 'holding1', 'holding2']);
});

test.each([
  ['number', KEY_WAITERS_MAX + 2, 0],
  ['size', 3, 2 ** 27],
])('prepares at the limit of their %s crowd out no other request', (_, count, bytes) => {
  addPrepares('a', count, { bytes });
  add('renewal', 'write', 'a');
  add('unrelated', 'prepare', 'b');
  expect([[...ended], release('a')]).toEqual([
    ['a0', 'RESOURCE_EXHAUSTED', 'unrelated'],
    ['renewal', 'a1'],
  ]);
});

const SHARES_A = { shared: new Set('a') };

test.each([false, true])(
  'prepares that share a key run together, in turn with writers (hold locks: %s)',
  (holdsLocks) => {
    for (const name of ['r1', 'r2', 'w1', 'r3', 'r4', 'w2', 'r5']) {
      add(name, 'prepare', 'a', name[0] === 'r' ? { ...SHARES_A, holdsLocks } : { holdsLocks });
    }
    expect(ended).toEqual(['r1', 'r2']);
    expect(Array.from({ length: 6 }, () => release('a').join())).toEqual(['', 'w1', 'r3,r4', '', 'w2', 'r5']);
  },
);

test('any number of prepares that share a key follow the write that they waited for (rule 18)', () => {
  add('locker', 'prepare', 'a', SHARES_A);
  add('renewal', 'write', 'a');
  addPrepares('a', 200, SHARES_A);
  const order = release('a');
  expect([order[0], order.length]).toEqual(['renewal', 201]);
});

test.each(['prepare', 'write', 'read'])('a %s that waits for another key delays none that shares a key', (kind) => {
  for (const key of 'bc') addPrepares(key, 1);
  add('blocked', kind, 'ab', SHARES_A);
  add('next', 'prepare', 'ac', SHARES_A);
  expect(queue.longestQueues(() => 0)).toMatchObject([{ waiters: 1 }]);
  expect(queue.areFree(group, ['a'], SHARES_A.shared)).toBe(true);
  expect([release('c'), release('b')]).toEqual([['next'], ['blocked']]);
});

test('a timeout behind changing lockers does not blame a quorum', () => {
  const messages = [];
  addPrepares('a', 3);
  add('late', 'prepare', 'a', { waitMsMax: 100, fail: ({ message }) => messages.push(message) });
  release('a');
  clock.advance(200);
  expect(messages).toEqual([expect.stringContaining('Other transactions were ahead')]);
});

test('reports the longest queue, unless its locker is overdue', () => {
  addPrepares('a', 3);
  addPrepares('b', 4);
  clock.advance(300);
  expect(queue.longestQueues(() => 300)).toEqual([{ group, key: Buffer.from('b'), waiters: 3, waitMs: 300 }]);
  queue.lockers.noteRunning(table.locks.get('a'), 1900);
  expect(queue.longestQueues(() => 2000)).toMatchObject([{ key: Buffer.from('a'), waiters: 2 }]);
});

test.each([0, 0.7])('random waiters all end once, and never wait while no key is locked (shared: %s)', (share) => {
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  const releaseOne = () => release(rng.pick([...table.locks.keys(), ...table.sharers.keys()]));
  for (let i = 0; i < 1500; i++) {
    const keys = rng.shuffle([...'abcde']).slice(0, rng.range(1, 3));
    const shared = share === 0 ? undefined : new Set(keys.filter(() => rng.chance(share)));
    const more = { shared, holdsLocks: rng.chance(0.3), waitMsMax: rng.pick([50, 1e6]) };
    add(`w${i}`, rng.pick(['prepare', 'prepare', 'prepare', 'read', 'write', 'range']), keys, more);
    clock.advance(10);
    applyPrepares();
    if (table.hasLocks && rng.chance(0.35)) releaseOne();
    if (!table.hasLocks) expect(queue.size, `seed ${seed}`).toBe(0);
  }
  while (table.hasLocks) releaseOne();
  expect([ended.length, queue.size, queue.areFree(group, [...'abcde'])], `seed ${seed}`).toEqual([1500, 0, true]);
});
