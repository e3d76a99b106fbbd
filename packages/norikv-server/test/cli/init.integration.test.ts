// `norikv init`, and when `norikv cluster` runs it. wiring/init.integration.test.ts has the protocol.
import { once } from 'node:events';
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { reservePorts } from 'nori-testkit';
import { expect, onTestFinished, test, vi } from 'vitest';
import { launch, norikv, withDirectory } from './norikv.js';

test('a local cluster is created on its first run, and on empty volumes only by an admin', { timeout: 120_000 }, () =>
  withDirectory(async (dir) => {
    const { ports, release } = await reservePorts(4, { consecutive: true });
    onTestFinished(release);
    const start = () => {
      const child = launch(['cluster', '--nodes', '1', '--secure', '--data-dir', dir, '--base-port', `${ports[0]}`]);
      onTestFinished(() => void child.kill());
      let output = '';
      for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk));
      return {
        prints: (text: string) => vi.waitUntil(() => output.includes(text), { timeout: 60_000 }),
        stop: () => child.kill() && once(child, 'close'),
      };
    };
    const certs = join(dir, 'certs');
    const env = { NORIKV_ENDPOINTS: `127.0.0.1:${ports[0]}`, NORIKV_CERTS_DIR: certs };
    const asRoot = (...args: string[]) => norikv([...args, '--token-file', join(certs, 'root.token')], { env });

    const first = start();
    await first.prints('cluster ready');
    expect(await asRoot('init')).toMatchObject({ code: 8, stderr: expect.stringContaining('ALREADY_EXISTS') });
    await first.stop();
    expect(readdirSync(dir).sort()).toEqual(['certs', 'n1']);

    rmSync(join(dir, 'n1'), { recursive: true });
    mkdirSync(join(dir, 'n1'));
    const second = start();
    await second.prints('volumes are mounted');
    expect(await norikv(['init'], { env })).toMatchObject({ code: 5 });
    const advice = expect.stringMatching(/`norikv init`.*unmounted/);
    expect(await asRoot('put', 'key', 'value', '--timeout-ms', '1000')).toMatchObject({ code: 1, stderr: advice });
    // The wait is a problem once it has lasted.
    await expect
      .poll(() => asRoot('status'), { timeout: 30_000, interval: 500 })
      .toMatchObject({ code: 1, text: advice });
    expect(await asRoot('init')).toMatchObject({ code: 0, text: expect.stringMatching(/^OK created cluster \w{32}/) });
    await second.prints('cluster ready');
    await second.stop();
  }),
);
