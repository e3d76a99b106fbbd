// A follower on a small tmpfs makes room for its own snapshot, while the other two nodes keep taking writes.
import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { sleep } from 'nori-testkit';
import { afterAll, expect, test } from 'vitest';
import { skipping } from '../../../../test/support/prerequisites.js';
import { norikv } from '../cli/norikv.js';
import { ServerCluster } from './server-cluster.js';

const MIB = 2 ** 20;
const WAIT = { timeout: 120_000, interval: 200 };
const SIZES = ['--history-mb', '2', '--memtable-mb', '4', '--log-segment-mb', '4', '--ballast-mb', '4'];
/** The only release that stores entries in the room of a snapshot. */

const root = mkdtempSync(join(tmpdir(), 'norikv-volumes-'));
const mount = (dir) => spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=512m', 'tmpfs', dir]).status === 0;
const canRun = mount(root) && spawnSync('umount', [root]).status === 0;
if (!canRun) rmSync(root, { recursive: true });
const withVolume = test.skipIf(skipping(!canRun, 'run as root on Linux, to mount a tmpfs'));
const volumes = [];

afterAll(() => {
  for (const volume of volumes) spawnSync('umount', ['-l', volume]);
  rmSync(root, { recursive: true, force: true });
});

const spaceOf = (volume) => {
  const { blocks, bfree, bsize } = statfsSync(volume);
  return { usedMib: ((blocks - bfree) * bsize) / MIB, freeMib: (bfree * bsize) / MIB };
};
const resize = (volume, mib) => execFileSync('mount', ['-o', `remount,size=${Math.ceil(mib)}m`, volume]);

/** Three nodes with 48 MiB of keys, of which n3 has a volume of its own. */
const start = async (snapshotMibPerS = 8) => {
  const dirs = [1, 2, 3].map((number) => join(root, `${volumes.length}-${number}`));
  for (const dir of dirs) mkdirSync(dir);
  const volume = dirs[2];
  volumes.push(volume);
  expect(mount(volume)).toBe(true);
  const args = [...SIZES, '--snapshot-mb-per-s', `${snapshotMibPerS}`, '--scrub-mb-per-s', '64'];
  const cluster = await ServerCluster.start({ nodes: 3, plain: true, args, dataDirs: dirs });
  const db = await cluster.client({ timeoutMs: 60_000 });
  const run = async (...words) => (await norikv(words, { env: cluster.commandEnv })).code;
  const write = async (prefix, count) => {
    for (let first = 0; first < count; first += 8)
      await Promise.all(Array.from({ length: 8 }, (_, i) => db.put(`${prefix}${first + i}`, randomBytes(65_536))));
  };
  await write('kept:', 768);
  await run('compact');
  const health = async () => (await cluster.fetch(3, '/health')).text();
  // The node truncates its log a little later. A volume that is sized before that would have 48 MiB to spare.
  await expect.poll(async () => JSON.parse(await health()).log.bytes, WAIT).toBeLessThan(16 * MIB);
  const isReady = async () => (await cluster.fetch(3, '/readyz')).ok;
  const healed = async () => {
    await expect
      .poll(async () => (await isReady()) && !/REPLICA_(EMPTIED|DAMAGED)/.test(await health()), WAIT)
      .toBe(true);
  };
  /** Makes the volume 80 % full. */
  const shrink = () => resize(volume, spaceOf(volume).usedMib / 0.8);
  const emptyByDamage = async () => {
    await cluster.kill(3);
    for (const name of readdirSync(volume, { recursive: true }).filter((each) => each.endsWith('.sst'))) {
      const bytes = readFileSync(join(volume, name));
      if (bytes.length > MIB) writeFileSync(join(volume, name), bytes.fill(0, MIB / 2, MIB / 2 + 8));
    }
    shrink();
    cluster.launch(3);
    await expect.poll(health, WAIT).toContain('REPLICA_EMPTIED');
    expect(await isReady()).toBe(false);
  };
  return { cluster, db, run, write, health, isReady, healed, shrink, volume, emptyByDamage };
};

withVolume(
  'an emptied replica heals under steady overwrites, also after a crash (rule 25)',
  { timeout: 400_000 },
  async () => {
    const { cluster, run, write, healed, emptyByDamage } = await start();
    await emptyByDamage();
    const stop = new AbortController();
    const writing = (async () => {
      while (!stop.signal.aborted) await write('kept:', 8).then(() => sleep(100));
    })();
    await sleep(2000);
    await cluster.kill(3);
    cluster.launch(3);
    await healed().finally(() => stop.abort());
    await writing;
    expect(await run('check')).toBe(0);
  },
);

withVolume(
  'an intact follower cures its full volume once most keys are deleted (rule 25)',
  { timeout: 400_000 },
  async () => {
    const { db, run, write, isReady, healed, shrink } = await start();
    shrink();
    await write('junk:', 768);
    await expect.poll(isReady, WAIT).toBe(false);
    await db.deletePrefix('junk:');
    await db.deletePrefix('kept:1');
    await healed();
    expect(await run('check')).toBe(0);
  },
);
