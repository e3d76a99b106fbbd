// Transactions fill three real volumes of different sizes, each a small tmpfs.
import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statfsSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { sleep } from 'nori-testkit';
import { afterAll, afterEach, expect, test } from 'vitest';
import { skipping } from '../../../../test/support/prerequisites.js';
import { norikv } from '../cli/norikv.js';
import { ServerCluster } from './server-cluster.js';

const MIB = 1024 * 1024;
const WAIT = { timeout: 90_000, interval: 250 };
const TTL_MS = 3000;

const root = mkdtempSync(join(tmpdir(), 'norikv-volumes-'));
const mount = (dir) => spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=512m', 'tmpfs', dir]).status === 0;
const canMount = mount(root) && spawnSync('umount', [root]).status === 0;
if (!canMount) rmSync(root, { recursive: true });
const volumes = [1, 2, 3].map((number) => join(root, `n${number}`));

const leaveFree = (volume, bytes) => {
  const { blocks, bfree, bsize } = statfsSync(volume);
  execFileSync('mount', ['-o', `remount,size=${(blocks - bfree) * bsize + bytes}`, volume]);
};

let cluster: ServerCluster | undefined;

afterEach(async () => {
  await cluster?.close();
  for (const volume of volumes) spawnSync('umount', ['-l', volume]);
});
afterAll(() => rmSync(root, { recursive: true, force: true }));

test.skipIf(skipping(!canMount, 'run as root on Linux, to mount a tmpfs')).each([
  { workers: 1, placement: 'auto' },
  { workers: 2, placement: 'spread' },
])(
  'full volumes serve gets, scans, counts and exports, with $workers workers and leader-placement $placement',
  { timeout: 400_000 },
  async ({ workers, placement }) => {
    for (const volume of volumes) {
      mkdirSync(volume, { recursive: true });
      expect(mount(volume)).toBe(true);
    }
    const sizes = ['--ballast-mb', '8', '--memtable-mb', '8', '--log-segment-mb', '4', '--replication-groups', '6'];
    const args = [...sizes, '--leader-placement', placement];
    const one = (cluster = await ServerCluster.start({ nodes: 3, workers, args, dataDirs: volumes }));
    await expect.poll(async () => new Set((await one.view(1)).replicas).size, WAIT).toBe(3 * workers);
    const ballastBytes = (volume) =>
      readdirSync(volume, { recursive: true })
        .filter((name) => name.endsWith('/ballast'))
        .reduce((sum, name) => sum + statSync(join(volume, name)).size, 0);
    await expect.poll(() => volumes.map(ballastBytes), WAIT).toEqual(volumes.map(() => 8 * MIB));
    const db = await one.client({ timeoutMs: 60_000 });
    for (const [at, volume] of volumes.entries()) leaveFree(volume, (2 + at) * MIB);

    const acknowledged = [];
    const unknown = [];
    let orders = 0;
    const order = async () => {
      const keys = [`order ${++orders}`, `invoice ${orders}`];
      const writes = keys.map((key) => ({ type: 'put', key, value: randomBytes(16_000) }));
      await db
        .txn({ writes: [...writes, { type: 'put', key: `session ${orders}`, value: '', ttlMs: TTL_MS }] })
        .catch((error) => {
          if (error.code === 'OUTCOME_UNKNOWN') unknown.push(keys);
          throw error;
        });
      acknowledged.push(...keys);
    };
    const caller = async () => {
      for (;;) await order();
    };
    // Writes resume when leaders have moved, or a flush has freed log segments.
    for (let before = -1; before < acknowledged.length; await sleep(1500)) {
      before = acknowledged.length;
      const codes = await Promise.all(Array.from({ length: 12 }, () => caller().catch(({ code }) => code)));
      // A retry after a change of leader may be refused, which leaves the first attempt's outcome unknown.
      for (const code of codes) expect(['RESOURCE_EXHAUSTED', 'OUTCOME_UNKNOWN']).toContain(code);
    }
    expect(acknowledged.length).toBeGreaterThan(50);
    await sleep(TTL_MS);
    for (const keys of unknown) if (await db.get(keys[0])) acknowledged.push(...keys);

    const expectReads = async () => {
      expect(await Promise.all(acknowledged.slice(-100).map((key) => db.get(key)))).not.toContain(undefined);
      expect(await db.get(acknowledged.at(-1).replace('invoice', 'session'))).toBeUndefined();
      expect(await db.count({})).toBe(acknowledged.length);
      const scanned = [];
      for await (const { key } of db.scan({})) scanned.push(new TextDecoder().decode(key));
      expect(scanned).toEqual(acknowledged.toSorted());
      const { code, text, stderr } = await norikv(['export', '--prefix', 'order'], { env: one.commandEnv });
      expect([code, text.trim().split('\n').length], stderr).toEqual([0, acknowledged.length / 2]);
      expect(await db.getMany(acknowledged.slice(0, 50))).not.toContain(undefined);
    };
    await expectReads();
    await Promise.all(one.numbers.map((number) => one.kill(number)));
    for (const volume of volumes) leaveFree(volume, 0);
    await one.heal();
    await expect.poll(() => db.count({}), WAIT).toBe(acknowledged.length);
    await expectReads();

    for (const volume of volumes) leaveFree(volume, 256 * MIB);
    await expect.poll(() => order().then(() => 'written'), WAIT).toBe('written');
  },
);
