// Only `norikv backup init` creates a destination, and a restore takes the newest users that it knows.
import { once } from 'node:events';
import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nodeFileSystem, systemClock } from 'nori-io';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { AtomicFile } from '../../src/adapters/storage/atomic-file.js';
import { decodePlan, encodePlan } from '../../src/backup/restore/plan-file.js';
import { MetaGroup } from '../../src/core/meta/meta-group.js';
import { startTestCluster, type TestCluster } from '../../src/testing.js';
import { type Finished, launch, newDestination, norikv, withDirectory } from './norikv.js';

let cluster: TestCluster;
let env: Record<string, string>;
beforeAll(async () => {
  cluster = await startTestCluster({ nodes: 1, secure: true });
  env = {
    NORIKV_ENDPOINTS: cluster.endpoints.join(),
    NORIKV_CERTS_DIR: cluster.certsDir!,
    NORIKV_TOKEN: cluster.rootToken!,
  };
});
afterAll(() => cluster.close());

const run = (...args: string[]): Promise<Finished> => norikv(args, { env });
const succeed = async (...args: string[]): Promise<string> => {
  const { code, text, stderr } = await run(...args);
  expect(code, stderr).toBe(0);
  return text;
};
const NOT_FOUND = /REPOSITORY_NOT_FOUND: .*unmounted.*`norikv backup init DEST`/;

test('no command but backup init creates a destination, and that only once', () =>
  withDirectory(async (dir) => {
    const dest = join(dir, 'norikv');
    const writers = [
      ['backup', dest],
      ['backup', dest, '--follow'],
      ['backup', 'prune', dest, '--keep-days', '1'],
      ['recover', dest, '--lost', 'n2', '--yes'],
    ];
    for (const result of await Promise.all(writers.map((args) => run(...args)))) {
      expect(result).toMatchObject({ code: 1, stderr: expect.stringMatching(NOT_FOUND) });
    }
    expect(readdirSync(dir)).toEqual([]);
    await succeed('backup', 'init', dest);
    const [again, among] = await Promise.all([run('backup', 'init', dest), run('backup', 'init', dir)]);
    expect(again).toMatchObject({ code: 8, stderr: expect.stringContaining('ALREADY_EXISTS') });
    expect(among).toMatchObject({ code: 1, stderr: expect.stringContaining('holds other files') });
    await succeed('backup', dest);
    // An earlier release wrote no such note, and a marker can be lost.
    for (const name of ['notes', 'norikv-backups.json']) rmSync(join(dest, name), { recursive: true });
    expect(await succeed('backup', dest)).toContain('OK b2');
  }));

test('a continuous backup of an idle cluster fails when its volume vanishes, and creates nothing', () =>
  withDirectory(async (dir) => {
    const mount = join(dir, 'mount');
    const follower = launch(['backup', newDestination(join(mount, 'norikv')), '--follow', '--interval-s', '1'], env);
    onTestFinished(() => void follower.kill('SIGKILL'));
    const stderr = follower.stderr.setEncoding('utf8').toArray();
    await once(follower.stdout, 'data');
    renameSync(mount, join(dir, 'unmounted'));
    mkdirSync(mount);
    expect((await once(follower, 'close'))[0]).toBe(1);
    expect((await stderr).join('')).toMatch(NOT_FOUND);
    expect(readdirSync(mount)).toEqual([]);
  }));

test('a restore has the newest users, unless it is a copy or names others', { timeout: 60_000 }, () =>
  withDirectory(async (dir) => {
    const dest = newDestination(join(dir, 'backups'));
    await succeed('user', 'add', 'leaked', '--write', 'a');
    await succeed('user', 'add', 'narrowed', '--write', 'a', '--write', 'b');
    await succeed('backup', dest);
    await succeed('user', 'remove', 'leaked');
    await succeed('user', 'revoke', 'narrowed', '--write', 'b');
    await succeed('backup', dest);
    /** The number of grants of each restored user. */
    const restore = async (name: string, ...flags: string[]): Promise<Record<string, number>> => {
      await succeed('restore', dest, '--data-dir', join(dir, name), '--node-id', 'n1', ...flags);
      const meta = await MetaGroup.open(new AtomicFile(nodeFileSystem, join(dir, name, 'store-0/meta')), systemClock);
      return Object.fromEntries(meta.users.users.values().map((user) => [user.name, user.grants.length]));
    };
    const plan = await succeed('restore', dest, '--at', 'b1', '--replace', '--members', 'n1,n2');
    writeFileSync(join(dir, 'plan'), plan);
    const { users: _, ...earlier } = decodePlan(Buffer.from(plan), 'plan');
    writeFileSync(join(dir, 'earlier'), JSON.stringify(encodePlan(earlier)));
    // A node that restores late must still get the users of the plan.
    await succeed('user', 'add', 'later');
    await succeed('backup', dest);
    expect(await restore('planned', '--plan', join(dir, 'plan'))).toEqual({ narrowed: 1 });
    const [newest, named, copy, undecided, outdated] = await Promise.all([
      restore('newest', '--at', 'b1', '--replace'),
      restore('named', '--users-at', 'b1', '--copy'),
      restore('copy', '--copy'),
      run('restore', dest, '--data-dir', join(dir, 'undecided')),
      run('restore', dest, '--plan', join(dir, 'earlier'), '--node-id', 'n2', '--data-dir', join(dir, 'outdated')),
    ]);
    expect([newest, named, copy]).toEqual([{ narrowed: 1, later: 0 }, { leaked: 1, narrowed: 2 }, {}]);
    expect(undecided).toMatchObject({ code: 2, stderr: expect.stringMatching(/--replace .* --copy/) });
    expect(outdated).toMatchObject({ code: 1, stderr: expect.stringContaining('names no users') });
  }),
);
