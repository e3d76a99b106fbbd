// docs/locks.md. On a busy machine, a lock with a short TTL can be lost at any time. So a lock that must stay held has
// a TTL of an hour, which also keeps its waiters from polling: only their watch can tell them of a release.
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { codeOf } from '../scenarios/scenario.js';
import type { Session } from '../session.js';
import { type CoordinationCase, expectIncreasing, HOUR_MS, inHours } from './case.js';

const LONG = { ttlMs: HOUR_MS };

/** All sessions contend for one lock, and count with a get and a put while they hold it. They have the same prefix. */
export const contendForLock = async (sessions: readonly Session[]): Promise<void> => {
  const tokens: string[] = [];
  await Promise.all(
    [...sessions, ...sessions].map(async (db) => {
      const lock = (await db.lock('lock', LONG))!;
      tokens.push(lock.token);
      expect(await lock.write('count', `${Number((await db.get('count'))?.value ?? 0) + 1}`)).toBe(true);
      await lock.release();
    }),
  );
  expectIncreasing(tokens);
  expect(await sessions[0]!.get('count')).toMatchObject({ value: `${2 * sessions.length}` });
};

export const LOCKS: readonly CoordinationCase[] = [
  {
    name: 'a lock excludes others until it is released, and then fences its former holder',
    async run({ db }) {
      const first = (await db.lock('lock', { ...LONG, value: 'host \xff', try: true }))!;
      const held = { value: 'host \xff', version: first.token, expiresAtMs: inHours(1) };
      const waiting = db.lock('lock', LONG);
      expect(await db.lock('lock', { ...LONG, try: true })).toBeUndefined();
      expect(await first.write('data', 'first')).toBe(true);
      expect(await db.get('lock')).toEqual(held);

      await Promise.all([first.lost(), first.release()]);
      const second = (await waiting)!;
      expectIncreasing([first.token, second.token]);
      expect(await first.write('data', 'late')).toBe(false);
      await first.release();
      expect(await db.get('lock')).toEqual({ ...held, value: '', version: second.token });
      await second.release();
      expect(await db.get('lock')).toBeUndefined();
      expect(await db.get('data')).toMatchObject({ value: 'first' });
    },
  },
  {
    name: 'a holder learns before its next renewal that its key was deleted, overwritten or has expired',
    async run({ db }) {
      const requests = [{ op: 'delete' }, { op: 'put', value: 'other' }, { op: 'touch', ttlMs: 600 }];
      await Promise.all(
        requests.map(async (request) => {
          const lock = (await db.lock(request.op, LONG))!;
          await db.call({ ...request, key: request.op });
          await lock.lost();
          expect(await lock.write('data', 'late')).toBe(false);
        }),
      );
    },
  },
  {
    name: 'a wait for a lock ends at its timeout or with its client, and takes nothing',
    async run({ db, connect }) {
      const other = await connect();
      const holder = (await db.lock('lock', LONG))!;
      const request = { op: 'lock', name: 'never held', key: 'lock', ...LONG };
      const ended = other.send(request);
      await db.fails({ ...request, timeoutMs: 300 }, 'DEADLINE_EXCEEDED');
      await other.client.close();
      // The client may close while the first attempt is in flight.
      expect(['CLIENT_CLOSED', 'OUTCOME_UNKNOWN']).toContain(codeOf(await ended));
      expect(await db.get('lock')).toMatchObject({ version: holder.token });
    },
  },
  {
    name: 'closing a client loses its lock without releasing it, and a waiter gets it at its expiry',
    async run({ db, connect }) {
      const other = await connect();
      const first = (await other.lock('lock', LONG))!;
      const waiting = db.lock('lock', LONG);
      await Promise.all([first.lost(), other.client.close()]);
      expect(await db.call({ op: 'touch', key: 'lock', ifVersion: first.token, ttlMs: 300 })).toEqual({ found: true });
      const second = (await waiting)!;
      expectIncreasing([first.token, second.token]);
      await second.release();
    },
  },
  {
    name: 'a holder keeps its lock and token beyond the TTL',
    async run({ db }) {
      // A lock that the machine's load has cost is taken again, with a longer TTL.
      for (const ttlMs of [1_000, 3_000, 9_000, 27_000]) {
        const key = `lock ${ttlMs}`;
        const lock = (await db.lock(key, { ttlMs }))!;
        let isLost = false;
        const lost = lock.lost().then(() => (isLost = true));
        await sleep(1.2 * ttlMs);
        const isHeld = (await lock.write('data', '')) && !isLost;
        await Promise.all([lock.release(), lost]);
        if (isHeld) return;
      }
      expect.unreachable('Every lock was lost');
    },
  },
  {
    name: 'a holder that is paused beyond its TTL loses the lock, and its write is rejected',
    async run({ db, connect, startDriver }) {
      const driver = startDriver();
      const paused = (await (await connect(driver)).lock('lock', { ttlMs: 1_000 }))!;
      driver.signal('SIGSTOP');
      const second = (await db.lock('lock', LONG))!;
      expectIncreasing([paused.token, second.token]);
      expect(await second.write('data', 'second')).toBe(true);
      const write = paused.write('data', 'paused');
      driver.signal('SIGCONT');
      expect(await write).toBe(false);
      await paused.lost();
      await paused.release();
      expect(await db.get('lock')).toMatchObject({ version: second.token, expiresAtMs: inHours(1) });
      expect(await db.get('data')).toMatchObject({ value: 'second' });
      await second.release();
    },
  },
];
