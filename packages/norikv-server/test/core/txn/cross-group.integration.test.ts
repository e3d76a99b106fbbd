// Transactions over several Raft groups on one real store. wiring/txn-failover has the changes of leader.
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { LIMITS, loadKeyHasher } from 'norikv-protocol';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { KEY_WAITERS_MAX } from '../../../src/core/contention/locked-key-queue.js';
import { Router } from '../../../src/core/requests/router.js';
import { ChangeReader } from '../../../src/core/watch/change-reader.js';
import { asGroupId, evenRanges, SHARD_COUNT } from '../../../src/domain/cluster/groups.js';
import type { TxnResult, TxnWrite } from '../../../src/domain/kv/txn.js';
import { NodeError } from '../../../src/domain/node-error.js';
import type { Vote } from '../../../src/domain/txn/step.js';
import { NO_RANGES } from '../../../src/domain/watch/key-ranges.js';
import {
  type FixtureOptions,
  get,
  HeldClock,
  openFixture,
  put,
  scanAll,
  scanQuery,
  text,
  utf8,
  write as writeBatch,
} from '../fixture.js';
import { check, deleteOf, incrementOf, putOf, type TxnParts, touchOf, transact, txnOf, valuesOf } from '../txns.js';

const GROUPS = 4;
const router = new Router(await loadKeyHasher(), evenRanges(SHARD_COUNT, GROUPS));
const groupOf = (key: string) => router.groupOf(utf8(key));
const keysIn = (group: number): string[] =>
  Array.from({ length: 100 }, (_, i) => `k${String(i).padStart(2, '0')}`).filter((key) => groupOf(key) === group);
const [A, B, C, D] = [1, 2, 3, 4].map((group) => keysIn(group)[0]!) as [string, string, string, string];
const HOME = asGroupId(GROUPS);
const IDENTITY = { clientId: 'ab'.repeat(16), sequence: 1, floor: 1, ageMs: 0 };

const failure = (code: string, message = '') => ({ code, message: expect.stringContaining(message) });

/** Collects the changes of the first group from now on. */
const eventsOf = (store): string[] => {
  const events: string[] = [];
  store.history.listen(groupOf(A), {
    onEntry: (_, { changes }) => events.push(...changes.map(({ kind, key }) => `${kind} ${text(key)}`)),
    onMoved: () => {},
    onReplaced: () => {},
  });
  return events;
};

const open = async (options: FixtureOptions = {}) => {
  const clock = new HeldClock();
  const sizes = { memtableBytes: 16 * 1024 * 1024, logSegmentBytes: 2 ** 23 };
  const fixture = await openFixture({ clock, groupCount: GROUPS, hasGroupPerShard: false, ...sizes, ...options });
  const { store, txns } = fixture;
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await store.close({ flush: false });
  });
  /** Returns when the commands that are queued now, and those that they cause at once, have been applied. */
  const settle = async (): Promise<void> => {
    for (let round = 0; round < 3; round++) {
      await Promise.all(
        [...store.activeGroups()].map((group) => new Promise((done) => store.writes.barrier(group, Infinity, done))),
      );
    }
  };
  const pass = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= 100) {
      clock.advance(Math.min(left, 100));
      await settle();
    }
  };
  let counter = 1000;
  /** Prepares a part that no coordinator knows of. Its home is asked only when time passes. */
  const prepare = async (key: string, parts: TxnParts) => {
    const group = groupOf(key);
    const attempt = { home: HOME, term: await store.awaitLeadership(HOME), counter: ++counter };
    const vote = (await txns.calls.prepare({
      group,
      attempt,
      txn: txnOf(parts),
      mayWait: true,
      timeoutMs: 60_000,
    })) as Vote;
    return {
      vote,
      attempt,
      end: (commits: boolean, afterMs = 5) => {
        const resolved = txns.calls.resolve(group, [{ attempt, index: vote.index, commits }]);
        clock.advance(afterMs);
        return resolved;
      },
    };
  };
  const isPending = async (work: Promise<unknown>): Promise<boolean> =>
    (await Promise.race([work, settle().then(() => 'pending')])) === 'pending';
  const held = () => [...store.activeGroups()].map((group) => store.tableOf(group)!).filter(({ isEmpty }) => !isEmpty);
  return { ...fixture, clock, settle, pass, prepare, isPending, held };
};

test('random transactions have the same results in four groups as in one', async () => {
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  const keys = [1, 2, 3, 4].flatMap((group) => keysIn(group).slice(0, 2));
  const nodes = [await open(), await open({ groupCount: 1 })];
  const write = (key: string): TxnWrite =>
    rng.pick([
      ...[putOf(key, rng.pick(['1', '5', 'text', `${2n ** 63n - 1n}`]), rng.pick([0, 5000])), deleteOf(key)],
      ...[incrementOf(key, BigInt(rng.range(-3, 3)), { min: 0n }), touchOf(key, rng.pick([0, 7000]))],
      { kind: 'put', key: utf8(key), value: utf8('2'), ttlMs: 0, keepTtl: true },
    ]);
  const comparable = (result: TxnResult) =>
    result.ok
      ? [result.reads, result.writes].map((items) => items.map((item) => item && { ...item, version: undefined }))
      : { ...result, current: result.current !== undefined };
  const kinds = new Set<string>();
  for (let round = 0; round < roundsFromEnv(150, 3000); round++) {
    const some = (share: number): string[] => rng.shuffle(keys).filter(() => rng.chance(share));
    const checks = some(0.12).map((key) => check(key, rng.pick(['absent', 'present'] as const)));
    const parts = { checks, reads: [...some(0.3), ...some(0.1)], writes: some(0.25).map(write) };
    const [several, one] = await Promise.all(
      nodes.map(({ node }) => transact(node, parts).then(comparable, ({ message }: NodeError) => message)),
    );
    expect(several, `seed ${seed}, round ${round}`).toEqual(one);
    kinds.add(typeof one === 'string' ? 'error' : Array.isArray(one) ? 'success' : 'rejection');
  }
  expect(kinds.size).toBe(3);
  expect(await scanAll(nodes[0]!.node)).toEqual(await scanAll(nodes[1]!.node));
  await nodes[0]!.pass(300);
  expect(nodes[0]!.held()).toEqual([]);
});

test('the limits on values read and touched hold for all groups together', async () => {
  const { node } = await open();
  for (const key of [A, B, D]) await put(node, key, 'x'.repeat(40_000));
  const tooLarge = (message: string) => failure('INVALID_ARGUMENT', message);
  for (const reads of [
    [A, B],
    [A, D],
  ]) {
    await expect(transact(node, { reads, writes: [putOf(C, '')] })).rejects.toMatchObject(tooLarge('that also writes'));
  }
  expect(valuesOf(await transact(node, { reads: [A, B, D] }))).toHaveLength(3);
  for (const key of [A, B, D]) await put(node, key, 'x'.repeat(LIMITS.valueBytesMax - 100));
  await expect(transact(node, { reads: [A, B, D] })).rejects.toMatchObject(tooLarge('Read fewer keys'));
  const touches = [A, B, D].map((key) => touchOf(key));
  await expect(transact(node, { writes: [...touches, putOf(C, '')] })).rejects.toMatchObject(tooLarge('Touch fewer'));
  expect(await get(node, C)).toBeUndefined();
  expect(await transact(node, { writes: touches.slice(1) })).toMatchObject({ ok: true });
});

test('keys of one group take one entry', async () => {
  const { node, store } = await open();
  const keys = keysIn(1).slice(0, 2);
  const { index } = await put(node, keys[0]!, '1');
  await transact(node, { writes: keys.map((key) => incrementOf(key)) });
  expect([[...store.activeGroups()], store.position(asGroupId(1))!.index]).toEqual([[1], index + 1]);
});

test('a retry gets the original result, also a rejection, and also beside the first attempt (rule 18)', async () => {
  const { node } = await open();
  const transfer = { reads: [A], writes: [incrementOf(A, -1n), incrementOf(B), incrementOf(D)] };
  const results = await Promise.all([1, 2, 3].map(() => transact(node, transfer, { identity: IDENTITY })));
  expect(results).toEqual(new Array(3).fill(await transact(node, transfer, { identity: IDENTITY })));
  expect(valuesOf(await transact(node, { reads: [A, B, D] }))).toEqual(['-1', '1', '1']);

  const guarded = { checks: [check(C, 'present')], writes: [deleteOf(D)] };
  const second = { identity: { ...IDENTITY, sequence: 2 } };
  const rejection = await transact(node, guarded, second);
  await put(node, C, '');
  expect([rejection.ok, await transact(node, guarded, second)]).toEqual([false, rejection]);
  expect(await get(node, D)).toMatchObject({ value: '1' });
});

test.each([
  ['one group', []],
  ['a participant', [putOf(D, '')]],
  ['the home', [putOf(A, '')]],
])('an increment that %s has refused reports its expiry, also to a retry after a restart', async (_, others) => {
  const fs = new MemoryFileSystem();
  const before = await open({ fs });
  const hit = { writes: [incrementOf(B, 1n, { max: 1n, ttlMs: 60_000 }), ...others] };
  const [{ expiresAtMs }] = (await transact(before.node, hit)).writes;
  const refuse = ({ node }) => transact(node, hit, { identity: IDENTITY });
  const refusal = await refuse(before);
  expect([refusal.reason, refusal.expiresAtMs, expiresAtMs > 0]).toEqual(['bounds', expiresAtMs, true]);
  expect(await refuse(before)).toEqual(refusal);
  await before.pass(200);
  await before.store.close({ flush: true });

  const after = await open({ fs });
  expect(await refuse(after)).toEqual(refusal);
  await put(after.node, B, '1');
  expect(await transact(after.node, hit)).not.toHaveProperty('expiresAtMs');
  await transact(after.node, { writes: [deleteOf(B)] });
  expect((await refuse(after)).expiresAtMs).toBe(Math.floor(after.clock.now()));
});

test('transactions on the same keys in any order all complete, beside plain writes and reads', async () => {
  const { node, pass, held } = await open();
  const rng = new Rng(seedFromEnv());
  const work = Array.from({ length: 60 }, async () => {
    const keys = rng.shuffle([A, B, C, D]).slice(0, rng.range(2, 4));
    const writes = keys.map((key, at) => incrementOf(key, BigInt(at === 0 ? 1 - keys.length : 1)));
    await Promise.all([transact(node, { writes }), transact(node, { writes: [incrementOf(keys[0]!, 0n)] })]);
    const values = valuesOf(await transact(node, { reads: [A, B, C, D], writes: [putOf('reader', '')] }));
    expect(values.reduce((sum, value) => sum + Number(value ?? 0), 0)).toBe(0);
  });
  await Promise.all(work);
  await pass(300);
  expect(held()).toEqual([]);
});

describe('a locked key', () => {
  test('delays every read but an unbounded stale one, and then has the version of the prepare', async () => {
    const { node, prepare, isPending } = await open();
    const [first, locked] = keysIn(1) as [string, string];
    await put(node, first, 'free');
    const { vote, end } = await prepare(locked, { writes: [putOf(locked, 'new')] });
    const reads = [
      ...[get(node, locked), get(node, locked, 'linearizable'), get(node, locked, 'stale_ok', 60_000)],
      transact(node, { reads: [locked] }).then(valuesOf),
      ...[scanAll(node), scanAll(node, { consistency: 'stale_ok', maxStalenessMs: 60_000, reverse: true })],
      node.scan(scanQuery({ countOnly: true })).then(({ count }) => count),
    ];
    for (const read of reads) expect(await isPending(read)).toBe(true);
    expect(await get(node, locked, 'stale_ok')).toBeUndefined();
    expect(await scanAll(node, { consistency: 'stale_ok' })).toEqual([[first, 'free']]);
    expect(await scanAll(node, { end: utf8(locked) })).toEqual([[first, 'free']]);
    await end(true);
    const value = { value: 'new', term: vote.term, index: vote.index };
    const entries = [
      [first, 'free'],
      [locked, 'new'],
    ];
    expect(await Promise.all(reads)).toEqual([value, value, value, ['new'], entries, entries.toReversed(), 2]);
  });

  test('does not delay a page that ends before it, and fails one that covers it after a while', async () => {
    const { node, txns, clock, prepare, settle } = await open();
    txns.close();
    const keys = keysIn(1);
    for (const key of keys.slice(0, 2)) await put(node, key, '');
    await prepare(keys[2]!, { writes: [putOf(keys[2]!, '')] });
    expect((await node.scan(scanQuery({ limit: 1 }))).entries).toHaveLength(1);
    const page = node.scan(scanQuery({ keysOnly: true })).catch((error: unknown) => error);
    await settle();
    clock.advance(4100);
    expect(await page).toMatchObject(failure('UNAVAILABLE', `Raft group ${HOME} has a quorum`));
  });

  test('delays a reverse page that covers it, and the read barrier of a watch', async () => {
    const { node, store, prepare, isPending } = await open();
    const keys = keysIn(1);
    for (const key of keys.slice(0, 2)) await put(node, key, '');
    const { vote, end } = await prepare(keys[2], { writes: [putOf(keys[2], '')] });
    const page = node.scan(scanQuery({ limit: 1, reverse: true }));
    const barrier = store.history.barrier(groupOf(A), Infinity);
    for (const read of [page, barrier]) expect(await isPending(read)).toBe(true);
    await end(true);
    expect(text((await page).entries[0].key)).toBe(keys[2]);
    expect((await barrier).position.index).toBeGreaterThan(vote.index);
  });

  test('delays the confirmation of a watch, also while another watch polls its group', async () => {
    const { store, clock, prepare, isPending } = await open();
    const { vote, end } = await prepare(A, { writes: [putOf(A, '')] });
    const log = { lastPosition: () => undefined, termAt: () => undefined };
    const reader = new ChangeReader({ store, history: store.history, log, clock });
    const request = { step: 'read', caller: 'n1', ranges: NO_RANGES, bytesMax: 1024 } as const;
    const read = (waitMs: number, confirm: boolean) =>
      reader.read({ ...request, waitMs, groups: [{ group: groupOf(A), after: undefined, confirm }] });
    void read(1000, false);
    const confirmation = read(0, true);
    expect(await isPending(confirmation)).toBe(true);
    await end(true);
    expect((await confirmation)[0].appliedIndex).toBeGreaterThan(vote.index);
  });

  test('does not delay a scan that began before its prepare', async () => {
    const { node, prepare, settle, isPending } = await open();
    const { end } = await prepare(A, { writes: [putOf(A, 'early')] });
    const scan = scanAll(node);
    await settle();
    await prepare(A, { writes: [putOf(keysIn(1)[1], 'late')] });
    await end(true);
    expect(await isPending(scan)).toBe(false);
    expect(await scan).toEqual([[A, 'early']]);
  });

  test('delays the transactions that write, check or read it, also if its part was rejected', async () => {
    const { node, prepare, isPending } = await open();
    const { vote, end } = await prepare(A, { checks: [check(A, 'present')], writes: [deleteOf(A)] });
    expect(vote.verdict.ok).toBe(false);
    const writes = [putOf(keysIn(1)[1], '')];
    const all = [{ checks: [check(A, 'absent')], writes }, { reads: [A], writes }, { writes: [deleteOf(A)] }];
    const results = all.map((parts) => transact(node, parts));
    for (const result of results) expect(await isPending(result)).toBe(true);
    await end(false);
    for (const result of results) expect((await result).ok).toBe(true);
  });

  test('delays a write that is proposed together with its prepare', async () => {
    const { node, store, prepare, isPending } = await open();
    await put(node, A, '1');
    const [resume, queued] = [store.writes.pause(), vi.spyOn(store.writes, 'write')];
    const prepared = prepare(A, { writes: [incrementOf(A)] });
    await vi.waitUntil(() => queued.mock.calls.length > 0, { interval: 1, timeout: 60_000 });
    const write = transact(node, { writes: [incrementOf(A)] });
    resume();
    expect(await isPending(write)).toBe(true);
    await (await prepared).end(true);
    expect(await write).toMatchObject({ writes: [{ value: 3n }] });
  });

  test('keeps the other keys of a waiting request from later prepares', async () => {
    const { node, prepare, settle, isPending } = await open();
    const other = keysIn(1)[1];
    const { end } = await prepare(A, { writes: [putOf(A, '')] });
    const write = transact(node, { writes: [putOf(A, ''), putOf(other, 'first')] });
    await settle();
    const later = prepare(other, { reads: [other] });
    expect(await isPending(later)).toBe(true);
    await end(true);
    await write;
    expect((await later).vote.verdict).toMatchObject({ reads: [{ value: utf8('first') }] });
  });

  test('keeps a waiting attempt from locking keys of higher groups (rule 18)', async () => {
    const { node, store, prepare, pass } = await open();
    const { end } = await prepare(A, { writes: [putOf(A, '')] });
    const result = transact(node, { writes: [A, B, D].map((key) => putOf(key, '')) });
    await pass(300);
    expect(store.tableOf(groupOf(B)).hasLocks).toBe(false);
    await end(false);
    expect((await result).ok).toBe(true);
  });

  /** Starts a transaction over all groups, which meets a lock on `first`. When that ends, `second` is locked. */
  const meetTwoLocks = async (first: string, second: string) => {
    const fixture = await open();
    const { node, store, prepare, pass } = fixture;
    const firstLock = await prepare(first, { writes: [deleteOf(first)] });
    const result = transact(node, { writes: [A, B, C, D].map((key) => putOf(key, 'new')) });
    await pass(100);
    const { end } = await prepare(second, { writes: [deleteOf(second)] });
    const resolves = vi.spyOn(fixture.txns.calls, 'resolve');
    await firstLock.end(false);
    await pass(200);
    const locked = [A, B, C].filter((key) => store.tableOf(groupOf(key)).hasLocks);
    return { ...fixture, result, end, locked, resolves };
  };

  test.each([
    { first: A, second: B, locked: [A, B] },
    { first: B, second: A, locked: [A] },
  ])(
    'makes an attempt release all groups above it before it waits there (%#) (rule 18)',
    async ({ first, second, locked }) => {
      const met = await meetTwoLocks(first, second);
      expect(met.locked).toEqual(locked);
      await met.end(false);
      await met.pass(100);
      expect((await met.result).ok).toBe(true);
      expect(valuesOf(await transact(met.node, { reads: [A, B, C, D] }))).toEqual(['new', 'new', 'new', 'new']);
    },
  );

  test('stays locked if a copy of its release arrives after the attempt has prepared it again (rule 18)', async () => {
    const { node, txns, prepare, pass, result, end, resolves } = await meetTwoLocks(A, B);
    const release = resolves.mock.calls.find(([group]) => group === groupOf(C));
    const home = await prepare(D, { writes: [deleteOf(D)] });
    await end(false);
    await pass(100);
    await Promise.all([txns.calls.resolve(...release), pass(10)]);
    await home.end(false);
    await pass(100);
    expect((await result).ok).toBe(true);
    expect(await get(node, C)).toMatchObject({ value: 'new' });
  });

  test('is unlocked although paced writes fill the queue', async () => {
    const { node, store, log, prepare, isPending, held } = await open();
    const { end } = await prepare(A, { writes: [putOf(A, '')] });
    vi.spyOn(log, 'allowance').mockReturnValue(0);
    const large = { kind: 'put', key: utf8(keysIn(1)[1]), value: new Uint8Array(LIMITS.valueBytesMax), ttlMs: 0 };
    // Without these, the resolve would pass as a light client's write.
    for (let i = 0; i < 20; i++) writeBatch(node, [{ ...large, value: new Uint8Array(1) }]).catch(() => {});
    const writes = Array.from({ length: 70 }, () => writeBatch(node, [large]).catch((error) => error));
    onTestFinished(() => store.refuseWrites(new NodeError('UNAVAILABLE', 'The test has ended.')));
    expect(await writes.at(-1)).toMatchObject(failure('RESOURCE_EXHAUSTED', 'Too many writes'));
    vi.spyOn(log, 'pacedRate').mockReturnValue(1000);
    expect([await isPending(end(true)), held()]).toEqual([false, []]);
  });

  test('that came with a snapshot is unlocked by an inquiry', async () => {
    const [source, { node, store, rebuild, pass, held }] = [await open(), await open()];
    const group = groupOf(A);
    await source.prepare(A, { writes: [putOf(A, '')] });
    // Both logs now end at the same position.
    await put(node, A, '');
    const snapshot = source.store.snapshots.take(group, source.store.position(group));
    await (await rebuild.pause(group)).replace(snapshot, await store.snapshots.stage(group, snapshot.read(0)));
    snapshot.release();
    expect(held()).toHaveLength(1);
    await pass(1000);
    expect(held()).toEqual([]);
  });

  test('does not let a decision commit that has failed while it waited', async () => {
    const { node, store, prepare, pass } = await open();
    const { end } = await prepare(D, { reads: [D] });
    const waiting = vi.spyOn(store.responder, 'writeWhenUnlocked');
    const result = transact(node, { writes: [putOf(A, ''), putOf(D, '')] }).catch((error) => error);
    await pass(100);
    // The log settles each proposal once, so it cannot cause this. The coordinator does not rely on that.
    store.responder.onRefused([waiting.mock.calls[0][1]], new NodeError('COMMIT_TIMEOUT', 'Not confirmed.'));
    expect(await result).toMatchObject(failure('COMMIT_TIMEOUT'));
    await pass(200);
    await end(false);
    await pass(200);
    expect(await scanAll(node)).toEqual([]);
  });

  test('serves its waiters in order, so that later prepares starve no write and no page of a hash tag (rule 18)', async () => {
    const { node, prepare, settle, isPending } = await open();
    const [one, two] = ['{k00}1', '{k00}2'];
    const { end } = await prepare(one, { writes: [putOf(one, 'first')] });
    const page = scanAll(node, { prefix: utf8('{k00}') });
    await settle();
    const beside = prepare(two, { writes: [putOf(two, 'later')] });
    const write = put(node, one, 'plain');
    await settle();
    const next = prepare(one, { reads: [one] });
    for (const waiter of [page, beside, write, next]) expect(await isPending(waiter)).toBe(true);
    await end(true);
    expect(await page).toEqual([[one, 'first']]);
    expect((await next).vote.verdict).toMatchObject({ reads: [{ value: utf8('plain') }] });
    await beside;
  });

  test('fails a write before its deadline, names the home, and bounds the waiters', async () => {
    const { node, clock, prepare, settle } = await open();
    const { end } = await prepare(A, { writes: [deleteOf(A)] });
    const late = put(node, A, '', { deadlineMs: clock.monotonic() + 1000 }).catch((error: unknown) => error);
    await settle();
    clock.advance(910);
    expect(await late).toMatchObject(failure('DEADLINE_EXCEEDED', `Raft group ${HOME} has a quorum`));
    const gets = Array.from({ length: KEY_WAITERS_MAX }, () => get(node, A));
    await expect(get(node, A)).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED', retryAfterMs: 500 });
    await end(false);
    expect(new Set(await Promise.all(gets))).toEqual(new Set([undefined]));
  });

  test('is unlocked after 5 ms, with the next batch of any group, or as soon as a request needs it', async () => {
    const { node, store, clock, prepare } = await open();
    const proposes = vi.spyOn(store.log, 'propose');
    /** Commits a write of A. Its resolve has to wait. */
    const commit = async (value: string, afterMs: number) => {
      const { end } = await prepare(A, { writes: [putOf(A, value)] });
      proposes.mockClear();
      const resolved = end(true, afterMs);
      await new Promise(setImmediate);
      expect(proposes).not.toHaveBeenCalled();
      return { resolved };
    };
    const first = await commit('first', 4);
    clock.advance(1);
    await first.resolved;
    const second = await commit('second', 0);
    await put(node, B, 'other');
    await second.resolved;
    expect(proposes.mock.calls.map(([batch]) => batch.map(({ group }) => group).sort())).toEqual([[1, 2]]);
    await commit('third', 0);
    expect((await get(node, A)).value).toBe('third');
  });

  test('outlives its expiry if the transaction renews it', async () => {
    const { node, store, prepare, pass, isPending } = await open();
    const { term, index } = await put(node, A, 'lease', { ttlMs: 100 });
    const events = eventsOf(store);
    const { end } = await prepare(A, { writes: [touchOf(A, 5000)] });
    await pass(300);
    const read = get(node, A);
    expect(await isPending(read)).toBe(true);
    await end(true);
    expect(await read).toEqual({ value: 'lease', term, index });
    expect(events).toEqual([`touch ${A}`]);
  });

  test('gets the event of a TTL that has ended before its resolve, although other keys were swept (rule 18)', async () => {
    const { node, store, txns, prepare, pass } = await open();
    txns.close();
    const [locked, other] = keysIn(1) as [string, string];
    const { end } = await prepare(locked, { writes: [putOf(locked, '', 50)] });
    const events = eventsOf(store);
    await pass(100);
    await put(node, other, '', { ttlMs: 100 });
    await pass(1500);
    await end(true);
    await pass(1500);
    expect(events).toEqual([`put ${other}`, `expire ${other}`, `put ${locked}`, `expire ${locked}`]);
  });

  test('is unlocked when its home has no decision, and a late commit changes nothing', async () => {
    const { node, prepare, pass, held } = await open();
    const { end } = await prepare(A, { writes: [putOf(A, 'orphan')] });
    await pass(800);
    expect(held()).toEqual([]);
    await end(true);
    expect(await get(node, A)).toBeUndefined();
  });
});

describe('a shared lock', () => {
  const [, OWN, OTHER] = keysIn(1);
  const fenced = (key: string) => ({ checks: [check(A, 'present')], writes: [putOf(key, '')] });

  test('delays no request that only checks or reads its key', async () => {
    const { node, prepare, isPending } = await open();
    await put(node, A, 'settings');
    await prepare(A, { reads: [A] });
    await prepare(B, { reads: [B] });
    const requests = Promise.all([
      ...[get(node, A), get(node, A, 'linearizable'), scanAll(node), transact(node, { reads: [A, B, D] })],
      ...[transact(node, fenced(OWN)), transact(node, fenced(D))],
      transact(node, { reads: [B], writes: [putOf(OTHER, '')] }),
    ]);
    await isPending(requests);
    expect(await isPending(requests)).toBe(false);
    expect((await requests).slice(3).map(({ ok }) => ok)).toEqual([true, true, true, true]);
  });

  test('takes one entry for many prepares, and one for their resolves', async () => {
    const { node, store, prepare } = await open();
    const { index } = await put(node, A, '');
    await store.awaitLeadership(HOME);
    const parts = await Promise.all(Array.from({ length: 64 }, () => prepare(A, { checks: [check(A, 'present')] })));
    await Promise.all(parts.map(({ end }) => end(false)));
    expect(store.position(groupOf(A)).index).toBe(index + 2);
  });

  test.each([
    ['put', (node) => put(node, A, '', { ttlMs: 9000 })],
    ['renewal', (node) => transact(node, { checks: [check(A, 'present')], writes: [touchOf(A, 9000)] })],
  ])('delays a %s until its last locker has ended, and later lockers until that write', async (_, write) => {
    const { node, prepare, isPending } = await open();
    await put(node, A, '');
    const lockers = [await prepare(A, { reads: [A] }), await prepare(A, fenced(OWN))];
    const written = write(node);
    expect(await isPending(written)).toBe(true);
    const later = [prepare(A, { reads: [A] }), prepare(A, { reads: [A] })];
    for (const { end } of lockers) {
      expect(await isPending(Promise.race([written, ...later]))).toBe(true);
      await end(true);
    }
    for (const { vote } of await Promise.all(later)) expect(vote.verdict.reads[0].expiresAtMs).toBeGreaterThan(0);
  });

  test('keeps a write out of the entry that takes it', async () => {
    const { node, store, prepare, isPending } = await open();
    await put(node, A, '1');
    const [resume, queued] = [store.writes.pause(), vi.spyOn(store.writes, 'write')];
    const prepared = prepare(A, { reads: [A] });
    await vi.waitUntil(() => queued.mock.calls.length > 0, { interval: 1, timeout: 60_000 });
    const write = put(node, A, '2');
    resume();
    expect(await isPending(write)).toBe(true);
    await (await prepared).end(false);
    await write;
  });

  test('causes neither a deadlock nor write skew if each transaction reads what the other writes (rule 18)', async () => {
    const { node } = await open();
    for (const [at, groups] of [
      [1, 1],
      [1, 2],
      [2, 4],
      [4, 4],
    ].entries()) {
      const [one, two] = groups.map((group, i) => keysIn(group)[1 + 2 * at + i]);
      const leave = (key: string, other: string) =>
        transact(node, { checks: [check(other, 'absent')], reads: [C, D], writes: [putOf(key, '')] });
      const results = await Promise.all([leave(one, two), leave(two, one)]);
      expect(results.map(({ ok }) => ok).sort()).toEqual([false, true]);
    }
  });

  test('postpones the expiry until its last locker has ended, and admits no locker after the expiry', async () => {
    const { node, store, prepare, pass, isPending } = await open();
    await put(node, A, 'lease', { ttlMs: 100 });
    const events = eventsOf(store);
    const lockers = [await prepare(A, { reads: [A] }), await prepare(A, { reads: [A] })];
    await pass(200);
    const later = [get(node, A), scanAll(node), transact(node, fenced(OWN)), transact(node, fenced(D))];
    for (const { end } of lockers) {
      expect([await isPending(Promise.race(later)), events]).toEqual([true, []]);
      await end(false);
    }
    expect(await Promise.all(later)).toMatchObject([undefined, [], { ok: false }, { ok: false }]);
    expect(events).toEqual([`expire ${A}`]);
  });

  test('postpones the later of two expiries too', async () => {
    const { node, prepare, pass, isPending } = await open();
    const later = keysIn(1).at(-1)!;
    await Promise.all([put(node, A, 'lease', { ttlMs: 100 }), put(node, later, 'lease', { ttlMs: 300 })]);
    const { end } = await prepare(A, { reads: [A, later] });
    await pass(200);
    // This entry makes the first lock exclusive.
    await put(node, keysIn(1).at(-2)!, '');
    await pass(200);
    const read = get(node, later);
    expect(await isPending(read)).toBe(true);
    await end(false);
    expect(await read).toBeUndefined();
  });

  test.each([
    ['get', (node) => get(node, A), undefined],
    ['scan', (node) => scanAll(node), []],
    ['check', (node) => transact(node, fenced(OWN)).then(({ ok }) => ok), false],
    ['prepare', (node) => transact(node, fenced(D)).then(({ ok }) => ok), false],
  ])('delays a %s that is the first to notice the expiry', async (_, request, expected) => {
    const { node, store, clock, prepare, isPending } = await open();
    await put(node, A, 'lease', { ttlMs: 100 });
    const { end } = await prepare(A, { reads: [A] });
    const resume = store.writes.pause();
    clock.advance(150);
    const result = request(node);
    await new Promise(setImmediate);
    resume();
    expect(await isPending(result)).toBe(true);
    await end(false);
    expect(await result).toEqual(expected);
  });

  test('keeps its key from expiring outside a full log', async () => {
    const { node, log, clock, prepare } = await open();
    await put(node, A, 'lease', { ttlMs: 100 });
    await prepare(A, { reads: [A] });
    vi.spyOn(log, 'isBlocked', 'get').mockReturnValue(true);
    vi.spyOn(log, 'refusal', 'get').mockReturnValue(new NodeError('RESOURCE_EXHAUSTED', 'The disk is full.'));
    clock.advance(150);
    await expect(get(node, A)).rejects.toMatchObject(failure('RESOURCE_EXHAUSTED'));
  });

  test('does not hide the writes of its part from the read barrier of a watch', async () => {
    const { node, store, prepare, isPending } = await open();
    await put(node, A, '');
    const { vote, end } = await prepare(A, fenced(OWN));
    const barrier = store.history.barrier(groupOf(A), Infinity);
    expect(await isPending(barrier)).toBe(true);
    await end(true);
    expect((await barrier).position.index).toBeGreaterThan(vote.index);
  });

  test.each(['flush', 'crash', 'repair'])('survives a %s with all its lockers', async (event) => {
    const fs = new MemoryFileSystem();
    const before = await open({ fs });
    const group = groupOf(A);
    await put(before.node, A, 'lease', { ttlMs: 60_000 });
    const lockers = [await before.prepare(A, fenced(OWN)), await before.prepare(A, fenced(OTHER))];
    if (event !== 'repair') await before.store.close({ flush: event === 'flush' });
    const { node, store, txns, rebuild, isPending } = await open(event === 'repair' ? {} : { fs });
    if (event === 'repair') {
      for (let i = 0; i < 3; i++) await put(node, A, '');
      const snapshot = before.store.snapshots.take(group, before.store.position(group));
      await (await rebuild.pause(group)).replace(snapshot, await store.snapshots.stage(group, snapshot.read(0)));
      snapshot.release();
    }
    expect((await get(node, A)).value).toBe('lease');
    const write = put(node, A, 'next');
    for (const { attempt, vote } of lockers) {
      expect(await isPending(write)).toBe(true);
      await txns.calls.resolve(group, [{ attempt, index: vote.index, commits: true }]);
    }
    await write;
    expect(valuesOf(await transact(node, { reads: [A, OWN, OTHER] }))).toEqual(['next', '', '']);
  });
});

test('a group refuses prepared state beyond its bound with a retryable error, and still resolves (rule 18)', async () => {
  const { node, prepare } = await open();
  const value = 'x'.repeat(LIMITS.valueBytesMax);
  const keys = keysIn(1);
  const parts = await Promise.all(keys.slice(0, 3).map((key) => prepare(key, { writes: [putOf(key, value)] })));
  const large = { writes: [putOf(keys[3]!, value), incrementOf(D)] };
  await expect(transact(node, large, { identity: IDENTITY })).rejects.toMatchObject({
    ...failure('RESOURCE_EXHAUSTED', 'not applied'),
    retryAfterMs: 500,
  });
  await parts[0]!.end(false);
  expect(await transact(node, large, { identity: IDENTITY })).toMatchObject({ writes: [{}, { value: 1n }] });
});

test('large parts are resolved in separate entries, so that a watch can send each at once', async () => {
  const { store, prepare } = await open();
  const value = 'x'.repeat(LIMITS.valueBytesMax);
  const parts = await Promise.all(
    keysIn(1)
      .slice(0, 3)
      .map((key) => prepare(key, { writes: [putOf(key, value)] })),
  );
  const { index } = store.position(groupOf(A))!;
  await Promise.all(parts.map(({ end }) => end(true)));
  expect(store.position(groupOf(A))!.index).toBe(index + 3);
});

test.each([true, false])('a restart finishes a decided transaction (flushed: %s) (rule 18)', async (flush) => {
  const fs = new MemoryFileSystem();
  const before = await open({ fs });
  vi.spyOn(before.txns.calls, 'resolve').mockRejectedValue(new NodeError('UNAVAILABLE', 'The node has crashed.'));
  await transact(before.node, { writes: [putOf(A, 'a'), putOf(D, 'd')] });
  expect(before.held()).toHaveLength(2);
  await before.store.close({ flush });

  const { node, pass, held } = await open({ fs });
  expect(held()).toHaveLength(2);
  await pass(400);
  expect(held()).toEqual([]);
  expect(valuesOf(await transact(node, { reads: [A, D] }))).toEqual(['a', 'd']);
});

test('an attempt whose proposed decision has timed out stays running until that is applied', async () => {
  const { node, store, txns, pass, settle } = await open();
  await put(node, D, '0');
  const { write } = store.writes;
  const spy = vi.spyOn(store.writes, 'write').mockImplementation(function (this: unknown, group, request) {
    write.call(this, group, request);
    const { step, fail } = request as { step?: { kind: string }; fail?: (error: NodeError) => void };
    // The entry has just left for the log.
    if (step?.kind === 'decide') queueMicrotask(() => fail!(new NodeError('COMMIT_TIMEOUT', 'Not confirmed.')));
  });
  const resolves = vi.spyOn(txns.calls, 'resolve');
  await expect(transact(node, { writes: [incrementOf(A), incrementOf(D)] })).rejects.toMatchObject(
    failure('COMMIT_TIMEOUT'),
  );
  spy.mockRestore();
  await settle();
  await pass(200);
  expect(resolves.mock.calls.flatMap(([, all]) => all.map(({ commits }) => commits))).not.toContain(false);
  expect(valuesOf(await transact(node, { reads: [A, D] }))).toEqual(['1', '1']);
});
