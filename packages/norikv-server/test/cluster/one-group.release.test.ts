// A real node with one Raft group, and the restores that change the number.
import { join } from 'node:path';
import { NoriClient } from 'norikv-client';
import { expect, onTestFinished, test } from 'vitest';
import { newDestination, norikv, withDirectory } from '../cli/norikv.js';
import { launchNode } from './launch.js';

const KEYS = Array.from({ length: 200 }, (_, i) => `key:${String(i).padStart(3, '0')}`);

const open = async (dataDir: string, args: readonly string[] = []) => {
  const node = await launchNode(dataDir, ['--node-id', 'n1', ...args]);
  const db = await NoriClient.connect({ endpoints: node.rpc, timeoutMs: 60_000 });
  onTestFinished(() => db.close());
  return { node, db };
};

const succeeds = async (...args: string[]) => {
  const { code, stderr } = await norikv(args);
  expect(code, stderr).toBe(0);
};

test('a restore keeps one group, or turns it into 24 and back, with every key', () =>
  withDirectory(async (dir) => {
    let { node, db } = await open(join(dir, 'source'), ['--replication-groups', '1']);
    await db.txn({ writes: KEYS.map((key) => ({ type: 'put', key, value: key })) });
    for (const [round, groups] of [undefined, 24, 1].entries()) {
      const [backups, dataDir] = [join(dir, `backups-${round}`), join(dir, `data-${round}`)];
      await succeeds('backup', newDestination(backups), '--endpoints', node.rpc);
      await node.stop();
      const regroup = groups === undefined ? [] : ['--replication-groups', String(groups)];
      await succeeds('restore', backups, '--copy', '--data-dir', dataDir, '--node-id', 'n1', ...regroup);
      ({ node, db } = await open(dataDir));

      const found = await db.getMany(KEYS);
      expect(found.map((entry) => Buffer.from(entry.value).toString())).toEqual(KEYS);
      const metrics = () => fetch(`${node.http}/metrics`).then((response) => response.text());
      await expect
        .poll(metrics, { timeout: 30_000 })
        .toContain(`norikv_raft_groups{role="leader"} ${(groups ?? 1) + 1}\n`);
    }
    await node.stop();
  }));
