// The SDKs and the backup command of release 0.4.0, which know nothing of splits, beside a cluster that is split.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { norikv } from '../../packages/norikv-server/test/cli/norikv.js';
import { buildReleased, hasReleased } from '../../packages/norikv-server/test/cluster/released-build.js';
import { NO_BALLAST, ServerCluster } from '../../packages/norikv-server/test/cluster/server-cluster.js';
import { lacking } from '../support/prerequisites.js';
import { root } from '../support/workspace.js';
import { CLIENTS, TASK_TIMEOUT_MS } from './clients.js';
import { Driver } from './driver.js';
import { runSplit, SPLIT_TIMEOUT_MS } from './split.js';

const RELEASE = '8e544579';
const run = promisify(execFile);
const isSkipped = lacking(hasReleased(RELEASE), 'use a git clone with the full history');
/** The Java SDK takes a minute to build. */
const tested = CLIENTS.filter(({ id }) => ['node', 'go', 'python'].includes(id)).filter(
  ({ toolchain }) => !(toolchain && lacking(toolchain.isUsable(), toolchain.remedy)),
);

/** Returns a folder from which the drivers' commands start the released SDKs. */
const buildDrivers = async (binary: string): Promise<string> => {
  const dir = join(dirname(binary), 'drivers');
  const dist = join(dir, 'packages/norikv-client/dist');
  mkdirSync(dist, { recursive: true });
  const paths = 'clients/go clients/python test/clients/node-driver.mjs';
  await run('sh', ['-c', `git archive ${RELEASE} ${paths} | tar -x -C "$0"`, dir], { cwd: root });
  const links = {
    [join(dist, 'index.js')]: join(dirname(binary), 'client.js'),
    [join(dir, 'clients/python/.venv')]: join(root, 'clients/python/.venv'),
  };
  for (const { id, toolchain } of tested) {
    if (id === 'python') await toolchain.build();
    if (id === 'go') await run('sh', ['clients/go/tasks.sh', 'build'], { cwd: dir });
  }
  const names = (path) => readdirSync(dirname(path)).map((name) => join(dirname(path), name));
  for (const [path, target] of Object.entries(links)) if (!names(path).includes(path)) symlinkSync(target, path);
  return dir;
};

test.skipIf(isSkipped)(
  'no call of the released SDKs fails, and the released command stores no backup of the new groups',
  { timeout: TASK_TIMEOUT_MS + SPLIT_TIMEOUT_MS },
  async () => {
    const binary = await buildReleased(RELEASE);
    const dir = await buildDrivers(binary);
    const cluster = await ServerCluster.start({ nodes: 3, plain: true, args: NO_BALLAST });
    const { endpoints } = cluster;
    const clients = new Map();
    for (const { name, driver: command } of tested) {
      const driver = new Driver(command, dir, []);
      onTestFinished(async () => void (await driver.end()));
      clients.set(name, await driver.connect({ endpoints, timeoutMs: 60_000 }));
    }
    const backups = join(cluster.dir, 'backups');
    const backUp = (...flags) =>
      run(process.execPath, [binary, 'backup', backups, `--endpoints=${endpoints}`, ...flags]);
    const following = backUp('--follow', '--interval-s', '1');
    onTestFinished(() => void following.child.kill('SIGKILL'));
    await Promise.race([once(following.child.stdout, 'data'), following]);
    const ended = following.catch((error) => error);

    await runSplit(endpoints, clients);
    // A split raises the feature level when it begins.
    expect(await ended).toMatchObject({ code: 1, stderr: expect.stringMatching(/newer version|has been split/) });
    await expect(backUp()).rejects.toMatchObject({ stderr: expect.stringContaining('has been split') });
    const { code, text, stderr } = await norikv(['backup', backups, '-o', 'json'], { env: cluster.commandEnv });
    expect([code, JSON.parse(text).snapshots], stderr).toEqual([0, { split: 24 }]);
    expect(await norikv(['verify', backups])).toMatchObject({ code: 0 });
  },
);
