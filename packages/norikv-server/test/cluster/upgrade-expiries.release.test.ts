// Expiry events, `keepTtl` and live maps during a rolling upgrade from the last release without them.
import type { LiveMap } from 'norikv-client';
import { NoriClient as WebClient } from 'norikv-client/web';
import { expect, onTestFinished, vi } from 'vitest';
import { EXPIRY_LEVEL, TRANSACTIONS_LEVEL } from '../../src/domain/cluster/features.js';
import { type ReleasedCluster, startReleased, testWith, untilLevel, untilReady } from './upgrade-under-load.js';

type Client = Pick<WebClient, keyof WebClient>;

const COMMIT = 'b23aef0';
const HOUR_MS = 3_600_000;
const timeoutMs = 60_000;
const POLL = { timeout: timeoutMs };
/** Enough keys to have leaders on every node. */
const keysOf = (prefix: string): string[] => Array.from({ length: 12 }, (_, i) => `${prefix}${i}`).sort();
const OLD_KEYS = keysOf('old/');

const expectUnimplemented = async (db: Client): Promise<void> => {
  const calls = OLD_KEYS.flatMap((key) => [
    db.watch({ key, initial: true, expiries: true }).next(),
    db.put(key, 'new', { keepTtl: true }),
    db.update(key, () => 'new', { keepTtl: true }),
    db.txn({ writes: [{ type: 'put', key, value: 'new', keepTtl: true }] }),
  ]);
  // A write whose first attempt was slow has an unknown outcome, although its copy was refused.
  const codeOf = ({ code, details }) => (code === 'OUTCOME_UNKNOWN' ? details.attempts.at(-1).code : code);
  const codes = await Promise.all(calls.map((call) => call.then(String, codeOf)));
  expect(new Set(codes)).toEqual(new Set(['UNIMPLEMENTED']));
  expect(await Promise.all(OLD_KEYS.map((key) => db.getString(key)))).toEqual(OLD_KEYS);
};

const expectKeys = async (maps: readonly LiveMap[], keys: readonly string[]): Promise<void> => {
  for (const map of maps)
    await expect.poll(() => map.error ?? (map.stale || [...map.keys()].sort()), POLL).toEqual(keys);
};

const upgrade = async ({ one, released }: ReleasedCluster): Promise<void> => {
  const db = await one.client({ timeoutMs });
  const clients: Client[] = [db];
  for (const number of one.numbers) {
    const web = await WebClient.connect({ endpoints: `http://${one.rpc(number)}`, timeoutMs });
    onTestFinished(() => web.close());
    clients.push(web);
  }
  const openMaps = (): Promise<LiveMap[]> => Promise.all(clients.map((client) => client.liveMap({})));
  const restart = (number: number, args: string[] = []) =>
    one.upgrade(number, args).then(() => untilReady(one, number));
  const versions = await Promise.all(OLD_KEYS.map((key) => released.put(key, key, { ttlMs: HOUR_MS })));
  const maps = await openMaps();

  const expectDrops = async (all: readonly LiveMap[]): Promise<void> => {
    const brief = keysOf('brief/');
    await Promise.all(brief.map((key) => db.put(key, '')));
    await expectKeys(all, [...brief, ...OLD_KEYS]);
    await Promise.all(brief.map((key) => db.touch(key, { ttlMs: 1 })));
    await expectKeys(all, OLD_KEYS);
  };
  const expectFallback = async (): Promise<void> => {
    for (const client of clients) await expectUnimplemented(client);
    const opened = await openMaps();
    await expectDrops([...maps, ...opened]);
    for (const map of opened) map.close();
    await untilLevel(one, TRANSACTIONS_LEVEL);
  };

  // An old cluster, a mixed one, and a new one that holds its level.
  await expectFallback();
  await restart(1);
  await expectFallback();
  await restart(2, ['--hold-feature-level', String(TRANSACTIONS_LEVEL)]);
  await restart(3);
  await expectFallback();
  for (const [method, path] of [
    ['PUT', '/kv/a?keep_ttl=true'],
    ['GET', '/watch?key=a&expiries=true'],
  ] as const) {
    expect(await (await fetch(one.http(1) + path, { method })).text()).toContain('UNIMPLEMENTED');
  }

  // The open maps raise the level, and then drop keys without a get.
  await restart(2);
  await untilLevel(one, EXPIRY_LEVEL);
  const gets = clients.map((client) => vi.spyOn(client, 'get'));
  const countGets = async (): Promise<number> => {
    for (const get of gets) get.mockClear();
    await expectDrops(maps);
    return gets.flatMap(({ mock }) => mock.calls).length;
  };
  await expect.poll(countGets, POLL).toBe(0);

  const feed = db.watch({ prefix: 'old/', expiries: true });
  await feed.next();
  await Promise.all(one.numbers.map((number) => one.inject(number, { clock: { jumpMs: HOUR_MS } })));
  await expectKeys(maps, []);
  // A second event of a key would precede this put.
  await Promise.all(OLD_KEYS.map((key) => db.put(key, 'new', { keepTtl: true })));
  const seen = OLD_KEYS.map((): object[] => []);
  for (let puts = 0; puts < OLD_KEYS.length; ) {
    for (const change of (await feed.next()).value!.changes) {
      seen[OLD_KEYS.indexOf(Buffer.from(change.key).toString())]!.push(change);
      if (change.kind === 'put') puts++;
    }
  }
  expect(seen).toMatchObject(versions.map(({ version }) => [{ kind: 'expire', version }, { kind: 'put' }]));
};

testWith(COMMIT)(`expiry events and keepTtl start after an upgrade from ${COMMIT}`, { timeout: 300_000 }, async () => {
  const cluster = await startReleased(COMMIT);
  await Promise.race([upgrade(cluster), cluster.one.broken]);
});
