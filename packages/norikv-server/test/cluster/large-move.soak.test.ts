// One node grows to three while its log outgrows its limit several times during each snapshot.
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { NoriClient } from 'norikv-client';
import { expect, onTestFinished, test } from 'vitest';
import { norikv } from '../cli/norikv.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';
import { fetchText } from './worker-nodes.js';

const WAIT = { timeout: 120_000, interval: 500 };
const env = { NODE_OPTIONS: `--import ${new URL('./child/small-log.mjs', import.meta.url)}` };

test.each([
  ['spread', 1],
  ['gather', 2],
])(
  'with %s and %i workers, each replica needs one snapshot, and the only voter is not safe to stop',
  async (placement, workers) => {
    const args = [
      ...[...NO_BALLAST, '--leader-placement', placement, '--workers', `${workers}`, '--snapshot-mb-per-s', '2'],
      ...['--log-segment-mb', '4', '--history-mb', '0', '--memtable-mb', '4'],
    ];
    const cluster = await ServerCluster.create({ nodes: 1, plain: true, args, env });
    const first = await cluster.startNode(1, { workers, args: ['--replication-groups', '1'] });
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

    // With this gossip address, the workers choose their own ports too.
    const anyPorts = { args: ['--gossip-addr', '127.0.0.1:0'] };
    const others = await Promise.all([2, 3].map((number) => cluster.startNode(number, anyPorts)));
    const safeToStop = () =>
      norikv(['status', '--safe-to-stop', 'n1', '--endpoints', others[0].rpc, '--timeout-ms', '2000']);
    await expect.poll(async () => (await safeToStop()).stderr, WAIT).toMatch(/n2 does not vote in all.*n3 does not/s);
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
