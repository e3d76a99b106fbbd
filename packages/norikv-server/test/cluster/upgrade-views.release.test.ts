// Snapshots and callback transactions during a rolling upgrade from the last release without them.
import { NoriClient as WebClient } from 'norikv-client/web';
import { expect, onTestFinished } from 'vitest';
import { AUTOMATIC_LEVEL_MAX, CROSS_SHARD_LEVEL, VIEWS_LEVEL } from '../../src/domain/cluster/features.js';
import { norikv } from '../cli/norikv.js';
import { type ReleasedCluster, startReleased, testWith, untilLevel, untilReady } from './upgrade-under-load.js';

const COMMIT = '5b7106a6';
const timeoutMs = 60_000;
const prefix = 'old/';
const KEYS = Array.from({ length: 12 }, (_, i) => `${prefix}${i}`);

const upgrade = async ({ one, released }: ReleasedCluster): Promise<void> => {
  const clients = [await one.client({ timeoutMs })];
  for (const number of one.numbers) {
    const web = await WebClient.connect({ endpoints: `http://${one.rpc(number)}`, timeoutMs });
    onTestFinished(() => web.close());
    clients.push(web);
  }
  const restart = (number: number, args: string[] = []) =>
    one.upgrade(number, args).then(() => untilReady(one, number));
  await Promise.all(KEYS.map((key) => released.put(key, 'old')));

  const expectRefusals = async (restStatuses: number[]): Promise<void> => {
    const calls = clients.flatMap((db) => [
      db.snapshot(),
      db.count({ prefix, snapshot: true }),
      db.transact(async (tx) => tx.put('count', String(await tx.count({ prefix })))),
      ...KEYS.map((key) => db.transact(async (tx) => tx.put(key, `${await tx.getString(key)}!`))),
      db.transact((tx) => tx.getMany(KEYS)),
    ]);
    const codes = await Promise.all(calls.map((call) => call.then(String, ({ code }) => code)));
    expect(new Set(codes)).toEqual(new Set(['UNIMPLEMENTED']));
    const scans = one.numbers.map((number) => fetch(`${one.http(number)}/kv/?snapshot=true`, { method: 'HEAD' }));
    expect((await Promise.all(scans)).map(({ status }) => status)).toEqual(restStatuses);
  };

  // An old cluster, a mixed one, and a new one that holds its level.
  await untilLevel(one, AUTOMATIC_LEVEL_MAX);
  await expectRefusals([400, 400, 400]);
  await restart(1);
  await expectRefusals([501, 400, 400]);
  const exported = await norikv(['export', '--snapshot', '--endpoints', one.rpc(2)]);
  expect(exported).toMatchObject({ code: 1, text: '', stderr: expect.stringContaining('UNIMPLEMENTED') });
  await restart(2, ['--hold-feature-level', String(CROSS_SHARD_LEVEL)]);
  await restart(3);
  await expectRefusals([501, 501, 501]);

  await restart(2);
  await expect.poll(() => clients[0].count({ prefix, snapshot: true }), { timeout: timeoutMs }).toBe(KEYS.length);
  await untilLevel(one, VIEWS_LEVEL);
  const snapshot = await clients[0].snapshot();
  for (const db of clients) {
    await db.transact(async (tx) => tx.put(`${prefix}${await tx.count({ prefix })}`, 'new'));
  }
  expect(await Promise.all(KEYS.map((key) => snapshot.getString(key)))).toEqual(KEYS.map(() => 'old'));
  expect(await snapshot.count({ prefix })).toBe(KEYS.length);
  expect(await released.count({ prefix })).toBe(KEYS.length + clients.length);
};

testWith(COMMIT)(`views are refused until an upgrade from ${COMMIT} is complete`, { timeout: 300_000 }, async () => {
  const cluster = await startReleased(COMMIT);
  await Promise.race([upgrade(cluster), cluster.one.broken]);
});

const WITHOUT_PREFIXES = 'bb1a62d2';

testWith(WITHOUT_PREFIXES)(
  `snapshots of a prefix work at each step of an upgrade from ${WITHOUT_PREFIXES}`,
  { timeout: 300_000 },
  async () => {
    const { one, released } = await startReleased(WITHOUT_PREFIXES);
    const tags = Array.from({ length: 6 }, (_, i) => `{${i}}`);
    const check = async (db, value: string): Promise<void> => {
      for (const tag of tags) {
        await Promise.all([db.put(`${tag}a`, value), db.put(`${tag}b`, value)]);
        const snapshot = await db.snapshot({ prefix: tag });
        await db.put(`${tag}a`, 'later');
        expect([await snapshot.getString(`${tag}a`), await snapshot.count({ prefix: tag })]).toEqual([value, 2]);
        await expect(snapshot.get('other')).rejects.toThrow("outside the snapshot's prefix");
        await snapshot.close();
        for (const client of [db, released]) expect(await client.count({ prefix: tag, snapshot: true })).toBe(2);
      }
    };
    /** Each node serves a view of any other. */
    const checkViews = async (opener: number): Promise<void> => {
      for (const tag of tags.map(encodeURIComponent)) {
        const { view } = await (await fetch(`${one.http(opener)}/view?prefix=${tag}`, { method: 'POST' })).json();
        for (const number of one.numbers) {
          const page = await (await fetch(`${one.http(number)}/kv/?prefix=${tag}&view=${view}`)).json();
          expect(page.entries).toHaveLength(2);
        }
      }
    };
    const steps = async (): Promise<void> => {
      const db = await one.client({ timeoutMs });
      await check(db, 'old');
      for (const number of one.numbers) {
        await one.upgrade(number, ['--leader-placement', 'spread']).then(() => untilReady(one, number));
        await check(db, `step ${number}`);
        await checkViews(number);
      }
    };
    await Promise.race([steps(), one.broken]);
  },
);
