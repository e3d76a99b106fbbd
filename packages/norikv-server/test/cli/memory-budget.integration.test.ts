// The memory budget of a real node: its log and its metrics.
import { expect, test, vi } from 'vitest';
import { NodeProcess } from '../node-process.js';
import { norikv, withDirectory } from './norikv.js';

test('a node logs its sizes, warns that they do not fit, and exports its cache hits', { timeout: 60_000 }, async () => {
  await withDirectory(async (dir) => {
    const node = await NodeProcess.start(dir, ['--memory-budget', '200MiB', '--ballast-mb', '0']);
    try {
      const key = `${node.http}/kv/cached`;
      await fetch(key, { method: 'PUT', body: 'value' });
      const headers = { 'content-type': 'application/json' };
      await fetch(`http://${node.rpc}/norikv.v1.Admin/Flush`, { method: 'POST', body: '{}', headers });
      for (let i = 0; i < 3; i++) expect(await (await fetch(key)).text()).toBe('value');
      const metrics = async () => (await fetch(`${node.http}/metrics`)).text();
      const hits = /^norikv_block_cache_lookups_total\{result="hit"\} [1-9]/m;
      await vi.waitFor(async () => expect(await metrics()).toMatch(hits), { timeout: 30_000, interval: 250 });
      expect(await metrics()).toMatch(/^norikv_block_cache_lookups_total\{result="miss"\} [1-9]/m);
      expect(await metrics()).toContain(`norikv_memory_budget_bytes ${200 * 1024 * 1024}\n`);
      expect(node.log).toMatch(/"budgetMiB":200,.*"memtableMiB":4,"blockCacheMiB":4/);
      expect(node.log.match(/Raise memory-budget/g)).toHaveLength(1);
    } finally {
      await node.kill();
    }
  });
});

test('norikv cluster refuses a budget without a unit', async () => {
  const { code, stderr } = await norikv(['cluster'], { env: { NORIKV_MEMORY_BUDGET: '512' } });
  expect(code).toBe(2);
  expect(stderr).toContain('such as 512MiB');
});
