// The hold of the feature level as an operator sees it: in the CLI, the REST API and the metrics, and after a restore.
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { NodeProcess } from '../node-process.js';
import { norikv, withDirectory } from './norikv.js';

const HELD = /UNIMPLEMENTED.*is held at 3 .* without the setting hold-feature-level/;

const withNode = async (dir: string, hold: string, use: (node: NodeProcess) => Promise<void>): Promise<void> => {
  const node = await NodeProcess.start(dir, ['--ballast-mb', '0'], { env: { NORIKV_HOLD_FEATURE_LEVEL: hold } });
  await use(node).finally(() => node.stop());
};

const run = async ({ rpc }: NodeProcess, ...args: string[]): Promise<string> => {
  const { text, stderr } = await norikv([...args, '--endpoints', rpc]);
  return text + stderr;
};

const expectStatus = async (node: NodeProcess, heldAt: number, line: RegExp): Promise<void> => {
  await expect.poll(() => run(node, 'status'), { timeout: 60_000 }).toMatch(line);
  const metrics = await (await fetch(`${node.http}/metrics`)).text();
  expect(metrics).toContain(`\nnorikv_cluster_feature_level_hold ${heldAt}\n`);
};

test('a single node is held, backed up, restored under the hold, and released', { timeout: 180_000 }, () =>
  withDirectory(async (dir) => {
    const [backups, restored] = [join(dir, 'backups'), join(dir, 'restored')];
    await withNode(join(dir, 'data'), '3', async (node) => {
      expect(await run(node, 'increment', 'a')).toMatch(HELD);
      expect(await run(node, 'watch', 'a')).toMatch(HELD);
      for (const [path, body] of Object.entries({ txn: '{"reads":["a"]}', watch: '{"keys":["a"]}' })) {
        const response = await fetch(`${node.http}/${path}`, { method: 'POST', body });
        expect([response.status, await response.text()]).toEqual([501, expect.stringMatching(HELD)]);
      }
      await expectStatus(node, 3, /feature level +3 \(supported: \d+\), held at 3 by \S+\n/);
      expect(await run(node, 'status', '-o', 'table')).toMatch(/HELD-AT\n.* 3\n/);
      const [{ featureLevel }] = JSON.parse(await run(node, 'status', '-o', 'json'));
      expect(featureLevel).toMatchObject({ current: 3, heldAt: 3, configuredHold: 3 });
      await run(node, 'put', 'a', '41');
      expect(await run(node, 'backup', backups)).toContain('OK');
    });
    expect(await norikv(['restore', backups, '--data-dir', restored])).toMatchObject({ code: 0 });
    await withNode(restored, '3', async (node) => {
      expect(await run(node, 'increment', 'a')).toMatch(HELD);
      await expectStatus(node, 3, /feature level +3 .* held at 3/);
    });
    await withNode(restored, '', async (node) => {
      expect(await run(node, 'increment', 'a')).toContain('42');
      await expectStatus(node, 0, /feature level +6 .* not held\n/);
    });
    await withNode(restored, '3', (node) => expectStatus(node, 6, /held at 6 .* too late for hold-feature-level 3/));
  }),
);
