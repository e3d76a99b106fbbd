// A node returns to a cluster whose volumes, each a small tmpfs, have no room for a second copy of the data.
import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { sleep } from 'nori-testkit';
import { afterAll, expect, test } from 'vitest';
import { skipping } from '../../../../test/support/prerequisites.js';
import { norikv } from '../cli/norikv.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';

const WAIT = { timeout: 90_000, interval: 100 };
const KEYS = 1_600;

const root = mkdtempSync(join(tmpdir(), 'norikv-volumes-'));
const mount = (dir) => spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=512m', 'tmpfs', dir]).status === 0;
const canRun = mount(root) && spawnSync('umount', [root]).status === 0;
if (!canRun) rmSync(root, { recursive: true });
const volumes = [1, 2, 3, 'larger'].map((name) => join(root, `${name}`));

afterAll(() => {
  for (const volume of volumes) spawnSync('umount', ['-l', volume]);
  rmSync(root, { recursive: true, force: true });
});

test.skipIf(skipping(!canRun, 'run as root on Linux, to mount a tmpfs'))(
  'a node catches up on a volume that is 80 % full, despite a crash (rule 25)',
  { timeout: 400_000 },
  async () => {
    for (const volume of volumes) {
      mkdirSync(volume);
      expect(mount(volume)).toBe(true);
    }
    const sizes = ['--history-mb', '2', '--memtable-mb', '4', '--log-segment-mb', '4', '--snapshot-mb-per-s', '16'];
    const args = [...NO_BALLAST, ...sizes, '--replace-after-s', '3'];
    const cluster = await ServerCluster.start({ nodes: 3, plain: true, args, dataDirs: volumes });
    const db = await cluster.client({ timeoutMs: 60_000 });
    const run = async (...words) => (await norikv(words, { env: cluster.commandEnv })).code;
    const get = async (path) => (await cluster.fetch(3, path)).text();
    const count = async () => JSON.parse(await get('/kv/?count=true&consistency=stale_ok')).count;
    const write = async (keys) => {
      for (let key = 0; key < keys; key++) await db.put(`${key}`, randomBytes(65_536));
      await run('compact');
    };

    await write(KEYS);
    // The node truncates its log a little later. A volume that is sized before that would have room for a second copy.
    await expect.poll(async () => JSON.parse(await get('/health')).log.bytes, WAIT).toBeLessThan(16 * 2 ** 20);
    await cluster.kill(3);
    // The leader retains its log for an absent node until replace-after-s has passed.
    await sleep(10_000);
    await write(KEYS / 4);
    for (const volume of volumes.slice(0, 3)) {
      const { blocks, bfree, bsize } = statfsSync(volume);
      execFileSync('mount', ['-o', `remount,size=${Math.floor((blocks - bfree) / 0.8) * bsize}`, volume]);
    }

    cluster.launch(3);
    await expect.poll(() => get('/health'), WAIT).toContain('REPLICA_EMPTIED');
    expect(await count()).toBe(KEYS);
    await cluster.kill(3);
    await cluster.startNode(3);
    await expect.poll(() => run('status', '--safe-to-stop', 'n1'), WAIT).toBe(0);
    expect(await count()).toBe(KEYS);

    // The steps of "Enlarge the disks" in docs/operations/nodes.md.
    await cluster.kill(1);
    execFileSync('cp', ['--archive', `${volumes[0]}/.`, volumes[3]]);
    execFileSync('umount', [volumes[0]]);
    execFileSync('mount', ['--bind', volumes[3], volumes[0]]);
    await cluster.startNode(1);
    await expect.poll(() => run('status', '--safe-to-stop', 'n2'), WAIT).toBe(0);
    expect(await run('check')).toBe(0);
  },
);
