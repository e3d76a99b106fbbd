import assert from 'node:assert/strict';
import { join } from 'node:path';
import { MetricRegistry } from 'norikv/observe';
import { collectProcessMetrics, nodeProcessReaders } from 'norikv/observe/process';
import { RaftNode } from 'norikv/raft/node';
import { Swim } from 'norikv/swim';
import { check, defer, until, whileScanned } from './harness.mjs';
import { freeRange } from './ports.mjs';

check('a RaftNode joins through a snapshot, and all restart from their files', async () => {
  const port = await freeRange(3, 14_000);
  const founders = { a: `127.0.0.1:${port}`, b: `127.0.0.1:${port + 1}` };
  const all = { ...founders, c: `127.0.0.1:${port + 2}` };
  const open = async (id, peers) => {
    let length = 0;
    const machine = {
      apply: (text) => (length += text.length),
      snapshot: () => length,
      restore: (to) => (length = to),
    };
    const options = { id, peers, machine, dir: join('raft', id), snapshotEveryBytes: 2 ** 16, timeoutMs: 60_000 };
    const node = await RaftNode.open(options);
    node.on('warning', () => {});
    defer(() => node.close());
    return { node, length: () => node.read(() => length) };
  };
  const [a, b] = await Promise.all([open('a', founders), open('b', founders)]);
  for (let count = 0; count < 40; count++) await a.node.propose('x'.repeat(10_000));
  const c = await open('c', all);
  await a.node.addMember('c', all.c);
  assert.equal(await c.length(), 400_000);
  await Promise.all([a, b, c].map(({ node }) => node.close()));
  for (const member of await Promise.all(['b', 'c'].map((id) => open(id, all))))
    assert.equal(await member.length(), 400_000);
});

check('SWIM detects a stopped member, which returns while its state file is being read', async () => {
  const start = async (id) => {
    const swim = await Swim.start({ id, bind: '127.0.0.1:0', stateFile: `${id}.json` });
    defer(() => swim.close());
    return swim;
  };
  const [a, b] = [await start('a'), await start('b')];
  const stateOfB = () => a.members().find(({ id }) => id === 'b')?.state;
  await b.join([a.address]);
  await until(() => stateOfB() === 'alive');
  await b.close();
  await until(() => stateOfB() !== 'alive');
  await (await whileScanned('b.json', 500, () => start('b'))).join([a.address]);
  await until(() => stateOfB() === 'alive');
});

check('process metrics need no /proc', async () => {
  const registry = new MetricRegistry();
  defer(collectProcessMetrics(registry));
  assert.ok(registry.snapshot().some(({ name }) => name === 'process_resident_memory_bytes'));
  assert.ok(nodeProcessReaders.memory().rss > 0 && nodeProcessReaders.cpuSeconds() > 0);
});
