// A second real S3 server, which sends a range with the status 200.
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from 'nori-testkit';
import { expect, onTestFinished, test, vi } from 'vitest';
import { lacking, runs } from '../../../../../test/support/prerequisites.js';
import { startTestCluster } from '../../../src/testing.js';
import { norikv, withDirectory } from '../../cli/norikv.js';
import { BUCKET, variablesFor } from './seaweedfs.js';

const lacksRclone = lacking(runs('rclone', 'version'), 'install rclone');

test.skipIf(lacksRclone)('a backup on rclone verifies, and has all its keys', { timeout: 180_000 }, () =>
  withDirectory(async (dir) => {
    mkdirSync(join(dir, BUCKET));
    const address = `127.0.0.1:${await freePort()}`;
    const variables = variablesFor(`http://${address}`);
    const key = `${variables.AWS_ACCESS_KEY_ID},${variables.AWS_SECRET_ACCESS_KEY}`;
    const args = [
      'serve',
      's3',
      dir,
      '--addr',
      address,
      '--auth-key',
      key,
      '--config',
      '',
      '--cache-dir',
      join(dir, 'cache'),
    ];
    const server = spawn('rclone', args, { stdio: 'ignore' });
    const closed = once(server, 'close');
    onTestFinished(() => server.kill('SIGKILL') && closed);
    await vi.waitFor(() => fetch(`http://${address}`), { timeout: 60_000, interval: 200 });
    const cluster = await startTestCluster({ nodes: 1, replicationGroups: 1 });
    onTestFinished(() => cluster.close());
    const values = Array.from({ length: 10 }, () => randomBytes(250_000).toString('hex'));
    for (const [at, value] of values.entries()) await cluster.client.put(`k${at}`, value);
    const run = async (...words: string[]) => {
      const { code, text, stderr } = await norikv(words, {
        env: { ...variables, NORIKV_ENDPOINTS: cluster.endpoints[0] },
      });
      expect(code, stderr).toBe(0);
      return text;
    };
    const dest = `s3://${BUCKET}/norikv`;
    await run('backup', 'init', dest);
    await run('backup', dest);
    expect(await run('verify', dest)).toContain('Whole: b1');
    const exported = await run('export', '--from', dest);
    expect(values.filter((value) => exported.includes(value)).length).toBe(values.length);
  }),
);
