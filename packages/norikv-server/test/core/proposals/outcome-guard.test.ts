// A stored result goes only to a request with the keys of the one that it belongs to.
import { Rng } from 'nori-testkit';
import { afterEach, describe, expect, test } from 'vitest';
import { HASH_PRIME, hashOfKeys } from '../../../src/core/proposals/keys-hash.js';
import { type Fixture, type FixtureOptions, get, HeldClock, openFixture, put } from '../fixture.js';
import { check, deleteOf, incrementOf, putOf, transact, txnOf } from '../txns.js';

const REUSED = { code: 'INVALID_ARGUMENT', message: expect.stringContaining('already used this sequence') };
const WITHHELD = { code: 'OUTCOME_UNKNOWN', message: expect.stringContaining('the users have changed') };

let fixture: Fixture;
afterEach(() => fixture?.store.close({ flush: false }));

const open = async (options: FixtureOptions = {}) => {
  fixture = await openFixture({ clock: new HeldClock(), ...options });
  for (const key of ['{t}pay', '{t}shop', 'a', 'b', 'c']) await put(fixture.node, key, '7');
};

const as = (ageMs: number) => ({ identity: { clientId: 'ab'.repeat(16), sequence: 1, floor: 1, ageMs } });
const settled = (result: Promise<unknown>) => result.catch(({ code, details }) => ({ code, details }));
const others = [putOf('a', '1'), putOf('b', '1'), putOf('c', '1')];

/** Each sends a request whose result tells something about `key`. */
const REQUESTS = {
  'a read': (key, ageMs) => transact(fixture.node, { reads: [key], writes: [putOf('{t}k', '1')] }, as(ageMs)),
  'a failed check': (key, ageMs) =>
    transact(fixture.node, { checks: [check(key, 'absent')], writes: [deleteOf('{t}k')] }, as(ageMs)),
  'an increment': (key, ageMs) => transact(fixture.node, { writes: [incrementOf(key)] }, as(ageMs)),
  'a failed condition': (key, ageMs) => put(fixture.node, key, '1', { ifAbsent: true, ...as(ageMs) }),
  'a read in another group': (key, ageMs) => transact(fixture.node, { reads: [key], writes: others }, as(ageMs)),
};

describe.each(Object.entries(REQUESTS))('the result of %s', (_, send) => {
  test('goes to its retry, also after a change of the users, but not to other keys (rule 9)', async () => {
    await open();
    const first = await settled(send('{t}pay', 0));
    fixture.store.outcomeGuard.usersChangedMs = Number.MAX_SAFE_INTEGER;
    await expect(send('{t}shop', 1)).rejects.toMatchObject(REUSED);
    expect(await settled(send('{t}pay', 1))).toEqual(first);
    expect((await get(fixture.node, '{t}shop'))?.value).toBe('7');
  });

  test('is withheld after a restart only if the users have changed since (rule 9)', async () => {
    const clock = new HeldClock();
    await open({ clock });
    const first = await settled(send('{t}pay', 0));
    await fixture.store.close({ flush: true });
    fixture = await openFixture({ clock, fs: fixture.fs });
    expect(await settled(send('{t}pay', 1))).toEqual(first);
    fixture.store.outcomeGuard.usersChangedMs = clock.now();
    await expect(send('{t}shop', 1)).rejects.toMatchObject(WITHHELD);
  });
});

test('a successful put keeps its result after a restart and a change of the users', async () => {
  const clock = new HeldClock();
  await open({ clock });
  const first = await put(fixture.node, 'k', '1', as(0));
  await fixture.store.close({ flush: true });
  fixture = await openFixture({ clock, fs: fixture.fs });
  fixture.store.outcomeGuard.usersChangedMs = clock.now();
  expect(await put(fixture.node, 'k', '1', as(1))).toEqual(first);
});

test('hashes are equal exactly if the lists of keys are', () => {
  const rng = new Rng(1);
  const secret = [rng.int(HASH_PRIME), rng.int(HASH_PRIME)] as const;
  const key = () => Array.from({ length: rng.int(8) }, () => rng.pick(['\0', '\x01', 'é'])).join('');
  const keys = () => Array.from({ length: rng.int(3) }, key);
  const byHash = new Map<number, string>();
  for (let round = 0; round < 5000; round++) {
    const lists = [keys(), keys(), keys()];
    const hashWith = (value: string) => {
      const [checks, writes] = [lists[0].map((k) => check(k, 'absent')), lists[2].map((k) => putOf(k, value))];
      return hashOfKeys({ txn: txnOf({ checks, reads: lists[1], writes }) }, secret);
    };
    const hash = hashWith('1');
    expect([hashWith('2'), byHash.get(hash) ?? JSON.stringify(lists)]).toEqual([hash, JSON.stringify(lists)]);
    byHash.set(hash, JSON.stringify(lists));
  }
});
