import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { startTestCluster } from '../../src/testing.js';
import { launch, norikv, withDirectory } from './norikv.js';

test('a backup beside --follow has the latest write, and refuses what it cannot deliver', { timeout: 180_000 }, () =>
  withDirectory(async (cwd) => {
    const cluster = await startTestCluster({ nodes: 1, replicationGroups: 2 });
    onTestFinished(() => cluster.close());
    const env = { NORIKV_ENDPOINTS: cluster.endpoints.join(), NORIKV_BACKUP_ENCRYPTION_KEY_FILE: 'backup.key' };
    const run = (line: string) => norikv(line.split(' '), { cwd, env });
    expect((await run('key new backup.key')).code).toBe(0);
    const backup = 'backup dest --max-mb-per-s 0';
    const follower = launch(`${backup} --follow --interval-s 4`.split(' '), env, cwd);
    const ended = once(follower, 'close');
    try {
      await Promise.race([once(follower.stdout, 'data'), ended]);
      await cluster.client.put('k', 'latest');
      const { id } = JSON.parse((await run(`${backup} -o json`)).text);
      expect((await run(`export --from dest --at ${id}`)).text).toContain('latest');
      expect(await run(`${backup} --keep-days 0`)).toMatchObject({
        code: 0,
        stderr: expect.stringContaining('Nothing was pruned'),
      });
      for (const flag of ['--full', '--follow', '--wait-s 0']) {
        expect((await run(`${backup} ${flag}`)).stderr).toContain('is locked by process');
      }
      await run('key add backup.key');
      expect(await run(backup)).toMatchObject({ code: 1, stderr: expect.stringContaining('with the current keys') });
    } finally {
      follower.kill();
      await ended;
    }
  }),
);
