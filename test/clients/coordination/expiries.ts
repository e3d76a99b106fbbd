// Expiry events (docs/watch.md), and puts that keep or give the expiry (docs/transactions.md).
import { expect } from 'vitest';
import { aboutKey, type CoordinationCase, HOUR_MS, inHours, put } from './case.js';

export const EXPIRIES: readonly CoordinationCase[] = [
  {
    name: 'an expiry arrives as a delete that is marked, also from a cursor',
    async run({ db }) {
      const keys = ['short', 'last'];
      const watch = await db.started({ keys });
      const { cursor } = watch;
      const version = await db.put('short', 'value', 50);
      await watch.until(({ changes }) => changes.some(({ kind }) => kind === 'delete'));
      const [written, ...later] = watch.changes;
      expect(later).toEqual([
        { kind: 'delete', expired: true, key: 'short', version, expiresAtMs: written!.expiresAtMs },
      ]);

      await db.put('last', '');
      const resumed = await db.watch({ keys, cursor });
      expect(await resumed.through('last')).toMatchObject([...watch.changes, { key: 'last' }]);
    },
  },
  {
    name: 'keepTtl fails for an absent key, and writes nothing',
    async run({ untagged: db }) {
      const keeping = { op: 'put', key: 'gone', value: 'cart', keepTtl: true };
      const other = { op: 'put', key: 'other', value: '' };
      for (const request of [
        keeping,
        ...[
          [other, keeping],
          [{ op: 'get', key: 'gone' }, other, keeping],
          [{ op: 'count', prefix: '' }, other, keeping],
          [other, keeping, keeping],
          [other, keeping, { ...other, key: 'gone' }],
          [other, { ...other, key: 'gone' }, { op: 'delete', key: 'gone' }, keeping],
        ].map((steps) => ({ op: 'transact', steps })),
      ]) {
        expect((await db.send(request)).error, JSON.stringify(request)).toMatchObject(
          aboutKey(db, 'VERSION_MISMATCH', 'gone'),
        );
      }
      for (const checks of [[], [{ key: 'gone', absent: true }]]) {
        const { error } = await db.send({
          op: 'txn',
          checks,
          writes: [put('other'), { ...put('gone'), keepTtl: true }],
        });
        expect(error).toMatchObject(aboutKey(db, 'VERSION_MISMATCH', 'gone'));
      }
      expect(await db.call({ op: 'count', prefix: '' })).toEqual({ count: 0 });
    },
  },
  {
    name: 'keepTtl of an absent key fails its whole batch',
    needs: 'batch',
    async run({ untagged: db }) {
      const operations = ['other', 'gone'].map((key) => ({
        op: 'put',
        key,
        value: '',
        keepTtl: key === 'gone' || undefined,
      }));
      expect((await db.send({ op: 'batch', atomic: true, operations })).error).toMatchObject(
        aboutKey(db, 'VERSION_MISMATCH', 'gone'),
      );
      expect(await db.get('other')).toBeUndefined();
    },
  },
  {
    name: 'keepTtl keeps the expiry in a put, an update and a transaction',
    async run({ db }) {
      const first = await db.put('kept', '1', HOUR_MS);
      const { expiresAtMs } = (await db.get('kept'))!;
      expect(expiresAtMs).toEqual(inHours(1));
      const keeping = { op: 'put', key: 'kept', value: '2', keepTtl: true };
      const { version } = await db.call({ ...keeping, ifVersion: first });
      await db.fails({ ...keeping, ifVersion: first }, 'VERSION_MISMATCH');
      await db.fails({ ...keeping, ifAbsent: true }, 'INVALID_ARGUMENT');
      await db.fails({ ...keeping, ttlMs: HOUR_MS }, 'INVALID_ARGUMENT');
      expect(await db.get('kept')).toEqual({ value: '2', version, expiresAtMs });

      await db.call({ op: 'update', key: 'kept', keepTtl: true });
      expect(await db.get('kept')).toMatchObject({ value: '3', expiresAtMs });
      await db.put('permanent', '');
      const { writes } = await db.txn({ writes: ['kept', 'permanent'].map((key) => ({ ...put(key), keepTtl: true })) });
      expect(writes.map((write) => write.expiresAtMs)).toEqual([expiresAtMs, undefined]);
    },
  },
  {
    name: 'expiresAtMs is stored exactly by a put, an update and a transaction',
    async run({ untagged: db }) {
      const expiresAtMs = Date.UTC(2090, 0, 1, 0, 0, 0, 123);
      const expiring = { op: 'put', key: 'put', value: '1', expiresAtMs };
      const { version } = await db.call({ ...expiring, ifAbsent: true });
      await db.fails({ ...expiring, ifAbsent: true }, 'ALREADY_EXISTS');
      await db.call({ ...expiring, ifVersion: version });
      await db.fails({ ...expiring, ifVersion: version }, 'VERSION_MISMATCH');
      await db.fails({ ...expiring, ttlMs: HOUR_MS }, 'INVALID_ARGUMENT');
      await db.fails({ ...expiring, keepTtl: true }, 'INVALID_ARGUMENT');
      await db.put('update', '1', HOUR_MS);
      await db.call({ op: 'update', key: 'update', expiresAtMs });
      const { writes } = await db.txn({ writes: ['a', 'b', 'c'].map((key) => ({ ...put(key), expiresAtMs })) });
      expect(writes).toMatchObject([{ expiresAtMs }, { expiresAtMs }, { expiresAtMs }]);
      const steps = [
        ...['transact', 'kept', 'touched'].map((key) => ({ ...expiring, key })),
        { op: 'put', key: 'kept', value: '2', keepTtl: true },
        { op: 'touch', key: 'touched', ttlMs: HOUR_MS },
      ];
      await db.call({ op: 'transact', steps });
      for (const key of ['put', 'update', 'a', 'b', 'c', 'transact', 'kept'])
        expect(await db.get(key), key).toMatchObject({ expiresAtMs });
      expect((await db.get('touched'))!.expiresAtMs).toEqual(inHours(1));
    },
  },
  {
    name: 'expiresAtMs is stored exactly by a batch',
    needs: 'batch',
    async run({ db }) {
      for (const atomic of [true, false]) {
        const expiresAtMs = Date.UTC(2090, 0, 1) + Number(atomic);
        const operations = ['a', 'b'].map((key) => ({ op: 'put', key, value: '', expiresAtMs }));
        await db.call({ op: 'batch', atomic, operations });
        expect([await db.get('a'), await db.get('b')]).toMatchObject([{ expiresAtMs }, { expiresAtMs }]);
      }
    },
  },
  {
    name: 'a put whose expiresAtMs has passed removes the key, also for a watch',
    async run({ db }) {
      const watch = await db.started({ keys: ['old', 'absent', 'last'] });
      await db.put('old', 'value');
      const expiresAtMs = Date.UTC(2020, 0, 1);
      await db.call({ op: 'put', key: 'old', value: 'new', expiresAtMs });
      const { writes } = await db.txn({ writes: [{ ...put('absent'), expiresAtMs }] });
      expect(writes).toMatchObject([{ expiresAtMs }]);
      expect([await db.get('old'), await db.get('absent')]).toEqual([undefined, undefined]);
      await db.put('last', '');
      const changes = await watch.through('last');
      expect(changes.map(({ kind, key }) => `${kind} ${key}`)).toEqual(['put old', 'delete old', 'put last']);
    },
  },
  {
    name: 'an update keeps the expiry, unless it replaces or removes it',
    async run({ db }) {
      for (const [options, expiresAtMs] of [
        [{}, undefined],
        // The touch keeps the version, and follows the read of a key without an expiry.
        [{ outside: { op: 'touch', key: 'session', ttlMs: HOUR_MS } }, inHours(1)],
        [{}, inHours(1)],
        [{ ttlMs: 2 * HOUR_MS }, inHours(2)],
        [{ keepTtl: false }, undefined],
      ] as const) {
        await db.call({ op: 'update', key: 'session', ...options });
        expect((await db.get('session'))!.expiresAtMs, JSON.stringify(options)).toEqual(expiresAtMs);
      }
    },
  },
];
