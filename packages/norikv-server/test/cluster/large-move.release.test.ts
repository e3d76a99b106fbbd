// One node grows to three while its log outgrows its limit several times during each snapshot.
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { expect, onTestFinished, test } from 'vitest';
import { norikv } from '../cli/norikv.js';
import { NodeProcess } from '../node-process.js';
import { temporaryDir } from './launch.js';
import { fetchText } from './worker-nodes.js';

const WAIT = { timeout: 120_000, interval: 500 };
const env = { NODE_OPTIONS: `--import ${new URL('./child/small-log.mjs', import.meta.url)}` };

test.each([
  ['spread', 1],
  ['gather', 2],
])(
  'with %s and %i workers, each replica needs one snapshot, and the only voter is not safe to stop',
  async (placement, workers) => {
    const dir = await temporaryDir();
    const nodes = [];
    onTestFinished(async () => {
      await Promise.all(nodes.map((node) => node.kill()));
      await dir.remove();
    });
    const [port] = await freePorts(1 + 3 * workers, { consecutive: true });
    const start = async (id, flags) => {
      const common = [
        ...['--node-id', id, '--join', `127.0.0.1:${port}`, '--peer-addr', '127.0.0.1:0', '--ballast-mb', '0'],
        ...['--leader-placement', placement, '--workers', `${workers}`, '--snapshot-mb-per-s', '2'],
        ...['--log-segment-mb', '4', '--history-mb', '0', '--memtable-mb', '4'],
      ];
      const node = await NodeProcess.start(join(dir.path, id), [...common, ...flags], { env });
      nodes.push(node);
      return node;
    };
    const first = await start('n1', [
      '--gossip-addr',
      `127.0.0.1:${port}`,
      '--expect',
      '1',
      '--replication-groups',
      '1',
    ]);
    const db = await NoriClient.connect({ endpoints: [first.rpc], timeoutMs: 60_000 });
    let written = 0;
    const write = () => db.put(`k${written++ % 56}`, randomBytes(250_000));
    while (written < 56) await write();
    let isWriting = true;
    const writing = (async () => {
      while (isWriting) await Promise.all([write(), sleep(200)]);
    })().finally(() => db.close());
    onTestFinished(() => {
      isWriting = false;
      return writing;
    });

    const others = await Promise.all(['n2', 'n3'].map((id) => start(id, ['--gossip-addr', '127.0.0.1:0'])));
    const safeToStop = () =>
      norikv(['status', '--safe-to-stop', 'n1', '--endpoints', others[0].rpc, '--timeout-ms', '2000']);
    await expect
      .poll(async () => (await safeToStop()).stderr, WAIT)
      .toMatch(/n2 is not yet a voter in all.*n3 is not/s);
    if (workers === 1) {
      first.signal('SIGSTOP');
      const { stderr } = await safeToStop().finally(() => first.signal('SIGCONT'));
      expect(stderr).toContain('would have no majority');
    }

    await expect.poll(async () => (await safeToStop()).stderr, WAIT).toBe('');
    for (const { http } of others) {
      const counts = (await fetchText(`${http}/metrics`)).text.matchAll(
        /^norikv_raft_snapshots_installed_total.*"shard".* (\d+)$/gm,
      );
      expect([...counts].reduce((sum, [, count]) => sum + Number(count), 0)).toBe(1);
    }
  },
  300_000,
);
