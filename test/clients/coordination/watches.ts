// docs/watch.md. A case ends with a write of `end`, so that it sees every change that must not arrive before it.
import { expect } from 'vitest';
import { range } from '../scenarios/scenario.js';
import type { Change, Session } from '../session.js';
import { type CoordinationCase, expectIncreasing, HOUR_MS, increment, inHours, put } from './case.js';

const ALL = { prefixes: [''] };
const BINARY = '\x00\xff\xfe\x80/';

const keysOf = (changes: readonly Change[]): string[] => changes.map(({ key }) => key);

/** Each SDK resumes from the cursor that the one before has saved. The sessions have the same prefix. */
export const relayCursor = async (sessions: readonly Session[]): Promise<void> => {
  const first = await sessions.at(-1)!.started(ALL);
  await first.close();
  let { cursor } = first;
  for (const [at, db] of sessions.entries()) {
    await db.put(`${at}`, '');
    const watch = await db.watch({ ...ALL, cursor });
    expect(keysOf(await watch.through(`${at}`))).toEqual([`${at}`]);
    await watch.close();
    cursor = watch.cursor;
  }
};

export const WATCHES: readonly CoordinationCase[] = [
  {
    name: 'a watch starts with an empty batch, and delivers each kind of change in order',
    async run({ db }) {
      await db.put('before', '');
      const watch = await db.watch(ALL);
      expect(await watch.next()).toMatchObject({ changes: [], cursor: expect.any(String), reset: false });
      const version = await db.put(BINARY, BINARY, HOUR_MS);
      await db.call({ op: 'touch', key: BINARY, ttlMs: 2 * HOUR_MS });
      await db.call({ op: 'touch', key: BINARY });
      const deleted = await db.call({ op: 'delete', key: BINARY });
      const counted = (await db.txn({ writes: [increment('count', { by: '-5' })] })).writes[0]!;
      // These cause no change.
      await db.call({ op: 'delete', key: BINARY });
      await db.fails({ op: 'put', key: 'before', value: '', ifAbsent: true }, 'ALREADY_EXISTS');
      await db.txn({ checks: [{ key: 'before', absent: true }], writes: [put('rejected')] });
      const end = await db.put('end', '');
      expect(await watch.through('end')).toEqual([
        { kind: 'put', key: BINARY, value: BINARY, version, expiresAtMs: inHours(1) },
        { kind: 'touch', key: BINARY, version, expiresAtMs: inHours(2) },
        { kind: 'touch', key: BINARY, version },
        { kind: 'delete', key: BINARY, version: deleted.version },
        { kind: 'put', key: 'count', value: '-5', version: counted.version },
        { kind: 'put', key: 'end', value: '', version: end },
      ]);
      await watch.close();
    },
  },
  {
    name: 'a watch starts at its call, so it has the writes that precede its first read',
    async run({ db }) {
      const watch = await db.watch(ALL);
      for (const key of ['job', 'end']) await db.put(key, '');
      expect(await watch.next()).toMatchObject({ changes: [], synced: false });
      expect(keysOf(await watch.through('end'))).toEqual(['job', 'end']);
      await watch.close();
    },
  },
  {
    name: 'a watch delivers a change once, however many of its 1,024 keys and prefixes match',
    async run({ db }) {
      const keys = ['key', 'p:1', 'end', 'end', ...range(1017).map((i) => `unused ${i}`)];
      const watch = await db.started({ keys, prefixes: ['p:', 'p:1', '\xff'] });
      for (const key of ['ke', 'key', 'key2', 'p', 'p:', 'p:1', 'p;', '\xff\xff', 'end']) await db.put(key, '');
      expect(keysOf(await watch.through('end'))).toEqual(['key', 'p:', 'p:1', '\xff\xff', 'end']);
      await watch.close();
    },
  },
  {
    name: 'a watch that names no key and no prefix has all keys',
    async run({ db, raw }) {
      const watch = await raw.started({});
      const version = await db.put('a', '');
      expect(await watch.through(`${db.prefix}a`)).toContainEqual({
        kind: 'put',
        key: `${db.prefix}a`,
        value: '',
        version,
      });
      await watch.close();
    },
  },
  {
    name: 'the changes of a transaction arrive in one batch',
    async run({ db }) {
      const watch = await db.started(ALL);
      const keys = range(200).map((i) => `${1000 + i}`);
      await db.txn({ writes: keys.map((key) => put(key, 'x'.repeat(1000))) });
      const batches = await watch.until(({ changes }) => changes.length > 0);
      expect(keysOf(batches.at(-1)!.changes).sort()).toEqual(keys);
      await watch.close();
    },
  },
  {
    name: 'the changes of an atomic batch arrive in one batch',
    needs: 'batch',
    async run({ db }) {
      const watch = await db.started(ALL);
      const operations = ['a', 'b', 'c'].map((key) => ({ op: 'put', key, value: key }));
      await db.call({ op: 'batch', atomic: true, operations });
      const batches = await watch.until(({ changes }) => changes.length > 0);
      expect(keysOf(batches.at(-1)!.changes).sort()).toEqual(['a', 'b', 'c']);
      await watch.close();
    },
  },
  {
    name: 'the initial state of many shards is exact at the first cursor, and changes follow it',
    async run({ untagged: db }) {
      const keys = range(12).map((i) => `${10 + i}`);
      const versions = await Promise.all(keys.map((key) => db.put(key, key, HOUR_MS)));
      await db.put('deleted', '');
      await db.call({ op: 'delete', key: 'deleted' });
      const watch = await db.watch({ ...ALL, initial: true });
      const batches = await watch.until(({ cursor }) => cursor !== undefined);
      expect(batches[0]!.reset).toBe(true);
      expect(batches.slice(0, -1).filter(({ synced }) => synced)).toEqual([]);
      const state = Object.fromEntries(watch.changes.map((change) => [change.key, change]));
      expect(Object.values(state)).toEqual(
        keys.map((key, i) => ({ kind: 'put', key, value: key, version: versions[i], expiresAtMs: inHours(1) })),
      );
      if (!batches.at(-1)!.synced) await watch.until(({ synced }) => synced);
      await db.put('end', '');
      expect(keysOf(await watch.through('end'))).toEqual(['end']);
      await watch.close();
    },
  },
  {
    name: 'a watch delivers a transaction over many shards in one batch',
    async run({ untagged: db }) {
      const watch = await db.started(ALL);
      for (const round of range(5)) await db.txn({ writes: range(8).map((i) => put(`${i}`, `${round}`)) });
      await watch.until(() => watch.changes.length >= 40);
      expect(watch.batches.filter(({ changes, whole }) => changes.length % 8 !== 0 || !whole)).toEqual([]);
      await watch.close();
    },
  },
  {
    name: 'another watch continues an initial state from its resume',
    async run({ db }) {
      await Promise.all(['a', 'b'].map((key) => db.put(key, key)));
      const first = await db.watch({ ...ALL, initial: true });
      const { resume } = (await first.until(({ changes }) => changes.length > 0)).at(-1)!;
      await first.close();
      await db.call({ op: 'delete', key: 'a' });
      const second = await db.watch({ ...ALL, cursor: resume });
      const batches = await second.until(({ cursor }) => cursor !== undefined);
      expect(batches.filter(({ reset }) => reset)).toEqual([]);
      const changes = [...first.changes, ...second.changes].map(({ kind, key }) => `${kind} ${key}`);
      expect(changes).toEqual(['put a', 'put b', 'delete a']);
      await second.close();
    },
  },
  {
    name: 'an empty initial state has a reset and a cursor',
    async run({ db }) {
      const watch = await db.watch({ keys: ['none'], initial: true });
      expect((await watch.until(({ synced }) => synced))[0]).toMatchObject({ reset: true });
      expect(watch).toMatchObject({ changes: [], cursor: expect.any(String) });
      await watch.close();
    },
  },
  {
    name: 'a watch resumes after its cursor, with the keys in any order, and then ignores initial',
    async run({ db }) {
      const first = await db.started({ keys: ['a', 'end'] });
      await db.put('a', 'seen');
      await first.through('a');
      // The SDK may have received these already. They are not behind the cursor.
      const missed = [await db.put('a', '1'), await db.put('a', '2')];
      await first.close();
      missed.push(await db.put('a', '3'), await db.put('end', ''));
      expectIncreasing(missed);
      for (const initial of [false, true]) {
        const watch = await db.watch({ keys: ['end', 'a'], cursor: first.cursor, initial });
        expect((await watch.through('end')).map(({ version }) => version)).toEqual(missed);
        expect(watch.batches.filter(({ reset }) => reset)).toEqual([]);
        await watch.close();
      }
    },
  },
  {
    name: 'the cursor advances while other keys change',
    async run({ db }) {
      const watch = await db.started({ keys: ['a'], progressIntervalMs: 200 });
      const start = watch.cursor;
      await db.put('other', '');
      await watch.until(({ cursor }) => cursor !== start);
      expect(watch.changes).toEqual([]);
      await watch.close();
    },
  },
  {
    name: 'a damaged, mismatched or foreign cursor fails the watch',
    async run({ db, raw, foreignCursor }) {
      const first = await db.started({ keys: ['a'] });
      await first.close();
      const cursor = first.cursor!;
      const changed = cursor.slice(0, 8) + (cursor[8] === 'A' ? 'B' : 'A') + cursor.slice(9);
      for (const options of [
        ...[cursor.slice(0, -4), changed, 'not a cursor', 'é'].map((damaged) => ({ keys: ['a'], cursor: damaged })),
        ...[{ keys: ['b'] }, { keys: ['a', 'b'] }, { prefixes: ['a'] }].map((other) => ({ ...other, cursor })),
      ]) {
        await (await db.watch(options)).fails('INVALID_ARGUMENT');
      }
      await (await raw.watch({ keys: ['foreign'], cursor: await foreignCursor() })).fails('COMPACTED');
    },
  },
  {
    name: 'closing a watch or its client ends a wait for a batch',
    async run({ connect }) {
      const db = await connect();
      const [closed, other] = [await db.started({ keys: ['a'] }), await db.started({ keys: ['a'] })];
      await Promise.all([closed.fails('CANCELLED'), db.get('a').then(() => closed.close())]);
      await db.put('a', '');
      await other.through('a');
      await Promise.all([other.fails('CLIENT_CLOSED'), db.get('a').then(() => db.client.close())]);
    },
  },
  {
    name: 'a client may have more watches than one connection has streams',
    async run({ connect }) {
      const db = await connect();
      await Promise.all(range(256).map(() => db.started({ keys: ['idle'], progressIntervalMs: 60_000 })));
      const last = await db.started({ keys: ['a'] });
      await db.put('a', '');
      expect(keysOf(await last.through('a'))).toEqual(['a']);
    },
  },
];
