// Expiry events (docs/watch.md), and puts that keep the expiry (docs/transactions.md).
import { expect } from 'vitest';
import { type CoordinationCase, HOUR_MS, inHours, put } from './case.js';

export const EXPIRIES: readonly CoordinationCase[] = [
  {
    name: 'an expiry reaches only the watches that ask for it, also from a cursor',
    async run({ db }) {
      const keys = ['short', 'last'];
      const [asking, plain] = [await db.started({ keys, expiries: true }), await db.started({ keys })];
      const { cursor } = asking;
      const version = await db.put('short', 'value', 50);
      await asking.until(({ changes }) => changes.some(({ kind }) => kind === 'expire'));
      const [written, ...later] = asking.changes;
      expect(later).toEqual([{ kind: 'expire', key: 'short', version, expiresAtMs: written!.expiresAtMs }]);

      await db.put('last', '');
      expect(await plain.through('last')).toMatchObject([{ kind: 'put' }, { key: 'last' }]);
      const resumed = await db.watch({ keys, cursor, expiries: true });
      expect(await resumed.through('last')).toMatchObject([...asking.changes, { key: 'last' }]);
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
      await db.fails({ ...keeping, ifAbsent: true }, 'ALREADY_EXISTS');
      await db.fails({ ...keeping, ttlMs: HOUR_MS }, 'INVALID_ARGUMENT');
      expect(await db.get('kept')).toEqual({ value: '2', version, expiresAtMs });

      await db.call({ op: 'update', key: 'kept', keepTtl: true });
      expect(await db.get('kept')).toMatchObject({ value: '3', expiresAtMs });
      const { writes } = await db.txn({ writes: ['kept', 'new'].map((key) => ({ ...put(key), keepTtl: true })) });
      expect(writes.map((write) => write.expiresAtMs)).toEqual([expiresAtMs, undefined]);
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
