import { expect, onTestFinished, test } from 'vitest';
import { DamagedCluster } from '../cluster/damaged-nodes.js';
import { norikv } from './norikv.js';

test('a failed export names --salvage, which exits with 7 and prints rows that can be imported as a part', async () => {
  const cluster = new DamagedCluster();
  onTestFinished(() => cluster.close());
  await cluster.start(1);
  const [first, lost, last] = await cluster.store(1, 1, 1);
  await cluster.nodes[0].flip(lost);
  const env = { NORIKV_ENDPOINTS: cluster.endpoints.join() };
  expect((await norikv(['export'], { env })).stderr).toMatch(/CORRUPTION.*norikv export --salvage/);

  const { code, stdout, text, stderr } = await norikv(['export', '--salvage', '-o', 'json'], { env });
  const [report, failure] = stderr.split('\n');
  expect([code, failure]).toEqual([7, expect.stringContaining('EXPORT_INCOMPLETE')]);
  expect(JSON.parse(report)).toMatchObject({ keys: 2, ranges: [{ kind: 'unreadable', group: 1 }] });
  expect(text.match(/(?<="key":")[^"]+/g)).toEqual([first.key, last.key].sort());
  expect((await norikv(['import', '-'], { env, input: stdout })).stderr).toContain('--partial');
  expect(await norikv(['import', '-', '--partial'], { env, input: stdout })).toMatchObject({ code: 0 });
}, 60_000);
