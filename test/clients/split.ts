// All SDKs write to one real cluster, and hold a lock, a watch and a page cursor, while its Raft group is split.
import { expect, vi } from 'vitest';
import { compareVersions, parseVersion } from '../../packages/norikv-client/src/index.js';
import { norikv } from '../../packages/norikv-server/test/cli/norikv.js';
import type { DriverClient } from './driver.js';
import { Session } from './session.js';

export const SPLIT_TIMEOUT_MS = 180_000;
/** Per SDK, for each kind of write. */
const CALLERS = 2;
const ACCOUNTS = [...'abcdef'].map((name) => `account ${name}`);
const LOCK = { ttlMs: SPLIT_TIMEOUT_MS };

/** Each counts in `key`, or fails if it is applied twice. The keys have no hash tag, so they end in several groups. */
const WRITES = {
  increment: (key) => ({ op: 'increment', key }),
  update: (key) => ({ op: 'update', key }),
  txn: (key) => ({ op: 'txn', writes: [key, ...ACCOUNTS].map((each) => ({ type: 'increment', key: each })) }),
  transact: (key) => ({ op: 'transact', steps: [key, `${key} too`].map((each) => ({ op: 'add', key: each, by: 1 })) }),
  put: (key, count) => ({ op: 'put', key: `${key} ${count}`, value: '', ifAbsent: true }),
};

const useAcross = async (db: Session, whileSplitting: (counts: Map<string, number>) => Promise<void>) => {
  for (const key of 'abc') await db.put(`page ${key}`, '');
  const page = (cursor) =>
    db.call<{ entries: { key: string }[]; cursor: string }>({ op: 'page', prefix: 'page ', limit: 2, cursor });
  const { cursor } = await page('');
  const watch = await db.started({ prefixes: ['quiet'] });
  // Only a watch that is being read gets the last cursor before the split.
  const watched = watch.through('quiet');
  watched.catch(() => {});
  const held = await db.lock('lock', LOCK);
  const waiting = db.lock('lock', LOCK);

  const counts = new Map<string, number>();
  let isDone = false;
  const repeat = async (key, requestOf) => {
    for (counts.set(key, 0); !isDone; counts.set(key, counts.get(key) + 1)) {
      await db.call(requestOf(key, counts.get(key)));
      await db.call({ op: 'count', prefix: 'page ' });
    }
  };
  const loops = Object.entries(WRITES).flatMap(([kind, requestOf]) =>
    Array.from({ length: CALLERS }, (_, caller) => repeat(`${kind} ${caller}`, requestOf)),
  );
  await Promise.all([...loops, whileSplitting(counts)].map((work) => work.finally(() => (isDone = true))));

  let transactions = 0;
  for (const [key, count] of counts) {
    const stored = key.startsWith('put')
      ? (await db.call<{ count: number }>({ op: 'count', prefix: `${key} ` })).count
      : Number((await db.get(key)).value);
    expect(stored, db.prefix + key).toBe(count);
    if (key.startsWith('txn')) transactions += count;
  }
  for (const key of ACCOUNTS) expect((await db.get(key)).value, db.prefix + key).toBe(String(transactions));
  expect((await page(cursor)).entries.map(({ key }) => key)).toEqual(['page c']);
  await db.put('quiet', '');
  expect(await watched).toMatchObject([{ key: 'quiet' }]);
  await watch.close();
  expect(await held.write('guarded', '')).toBe(true);
  await held.release();
  const next = await waiting;
  expect(compareVersions(parseVersion(next.token), parseVersion(held.token))).toBeGreaterThan(0);
  await next.release();
};

/** No call may fail. @param clients by the name of their SDK */
export const runSplit = async (endpoints: readonly string[], clients: ReadonlyMap<string, DriverClient>) => {
  const all: Map<string, number>[] = [];
  const progress = async () => {
    const current = () => all.flatMap((counts) => [...counts.values()]);
    await vi.waitUntil(() => all.length === clients.size, { timeout: SPLIT_TIMEOUT_MS });
    const before = current();
    await vi.waitUntil(() => current().every((count, at) => count > before[at] + 1), { timeout: SPLIT_TIMEOUT_MS });
  };
  const split = async () => {
    await progress();
    const { code, stderr } = await norikv(['split', '--endpoints', endpoints.join()]);
    expect(code, stderr).toBe(0);
    await progress();
  };
  let splitting: Promise<void> | undefined;
  await Promise.all(
    Array.from(clients, ([sdk, client]) =>
      useAcross(new Session(client, `${sdk} `), (counts) => {
        all.push(counts);
        splitting ??= split();
        return splitting;
      }),
    ),
  );
};
