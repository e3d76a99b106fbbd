// Nodes with little memory, in virtual time.
import { afterEach, expect, test } from 'vitest';
import { ONLY_GROUP } from '../../src/domain/cluster/split-state.js';
import { CLIENT_RETENTION_MS } from '../../src/domain/dedup/dedup-table.js';
import { incrementOf, putOf, txnOf } from '../core/txns.js';
import { identityOf } from '../domain/dedup/machines.js';
import { isReady, VirtualCluster } from './virtual-cluster.js';
import { queryOf } from './watcher.js';

const MIB = 2 ** 20;
const REFUSED = { code: 'RESOURCE_EXHAUSTED', message: expect.stringContaining('The write was not applied') };

let cluster: VirtualCluster;
afterEach(() => cluster.close());

const container = (mib: number) => ({ memory: { usableBytes: mib * MIB, heapBytes: (mib * MIB) / 2 } });
const problemsOf = (id: string): string[] => cluster.nodes[id].service.status().problems.map(({ code }) => code);
const logOf = (id: string): string => cluster.nodes[id].logs.join('\n');
const isRaised = (): boolean => cluster.nodes.n1.parts.opened.store.settledMachine(ONLY_GROUP).hasRaisedLimits;

const txn = (parts, identity = undefined) => {
  const deadlineMs = cluster.clock.monotonic() + 20_000;
  return cluster.settle(cluster.nodes.n1.service.txn({ txn: txnOf(parts), identity, cancelled: false, deadlineMs }));
};

/** Its result counts as almost half a MiB. */
const count = async (identity, tag = '{a}'): Promise<bigint> =>
  (await txn({ reads: [`${tag}large`], writes: [incrementOf(`${tag}n`)] }, identity)).writes[0].value;

const addClients = async (from: number, to: number, tag = '{a}'): Promise<void> => {
  await txn({ writes: [putOf(`${tag}large`, 'x'.repeat(60_000))] });
  for (let client = from; client <= to; client++) await count(identityOf(client, 1), tag);
};

const resize = async (id: string, mib: number): Promise<void> => {
  const node = cluster.start(id, { ...container(mib), disk: cluster.nodes[id].kill() });
  await cluster.until(() => isReady(node));
  await cluster.clock.advanceAsync(3000);
};

test('the memory of the smallest follower decides whether limits rise, and how far the table grows (rule 9)', async () => {
  cluster = new VirtualCluster(3, 1, { hasDefaultGroups: true });
  await cluster.bootstrap({ n1: container(2048), n3: container(1024) });
  await cluster.put('n1', ['first']);
  await cluster.moveLeader(ONLY_GROUP, 'n1');
  await addClients(1, 25);
  await cluster.clock.advanceAsync(2000);
  expect(isRaised()).toBe(false);
  await resize('n3', 2048);
  await addClients(26, 30);
  await cluster.until(isRaised);

  await resize('n3', 512);
  expect(logOf('n3')).toContain('this node has memory for 42 MiB');
  await addClients(31, 78);
  await cluster.until(() => problemsOf('n3').includes('DEDUP_MEMORY_LOW'));
  expect(logOf('n3')).toContain('Writes of new clients may soon be refused');
  await addClients(79, 83);
  await cluster.clock.advanceAsync(3000);
  expect(await count(identityOf(84, 1))).toBe(84n);
  await expect(count(identityOf(85, 1))).rejects.toMatchObject(REFUSED);

  // A known client can use the rest. After that, only its retries and the writes that raise its floor pass.
  for (let sequence = 3; sequence <= 10; sequence++) await count(identityOf(1, sequence));
  await cluster.clock.advanceAsync(3000);
  await expect(count(identityOf(1, 11))).rejects.toMatchObject(REFUSED);
  expect(await count(identityOf(1, 3, { ageMs: 3000 }))).toBe(85n);
  expect(await count(identityOf(1, 11, { floor: 2, ageMs: 5 }))).toBe(93n);
  expect(await count(identityOf(1, 2, { floor: 2, ageMs: 5 }))).toBe(94n);
});

test('full tables of many groups hold up no other group, and admit clients again after the retention', async () => {
  cluster = new VirtualCluster(1, 4, { maxClockSkewMs: 0 });
  await cluster.bootstrap({ n1: container(512) });
  const { router } = cluster.nodes.n1.parts;
  const byGroup = new Map([...'abcdefghijklmnop'].map((c) => [router.groupOf(Buffer.from(`{${c}}`)), `{${c}}`]));
  const [spare, ...tags] = byGroup.values();
  for (const tag of tags) await addClients(1, 28, tag);
  await cluster.until(() => problemsOf('n1').includes('DEDUP_MEMORY_LOW'));
  await expect(addClients(29, 30, tags[0])).rejects.toMatchObject(REFUSED);
  await addClients(1, 3, spare);

  cluster.nodes.n1.clock.jumpWallTime(CLIENT_RETENTION_MS);
  await cluster.clock.advanceAsync(2000);
  await addClients(30, 33, tags[0]);
  await cluster.until(() => !problemsOf('n1').includes('DEDUP_MEMORY_LOW'));
});

test('a small node serves the largest watch, but not two', async () => {
  cluster = new VirtualCluster(1, 1);
  await cluster.bootstrap({ n1: container(512) });
  const keys = Array.from({ length: 1024 }, (_, i) => String(i).padEnd(1024));
  const open = () => cluster.settle(cluster.nodes.n1.parts.watches.service.open(queryOf({ keys })).next());
  await open();
  await expect(open()).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
});

test.each([
  { usage: { memoryBytes: 470 * MIB }, logged: '470 MiB of its 512 MiB of memory' },
  { usage: { heapUsedBytes: 210 * MIB }, logged: '210 MiB of its JavaScript heap of 256 MiB' },
])('health reports $logged while that lasts', async ({ usage, logged }) => {
  cluster = new VirtualCluster(1, 1);
  await cluster.bootstrap({ n1: container(512) });
  cluster.nodes.n1.usage = usage;
  await cluster.until(() => problemsOf('n1').includes('MEMORY_LOW'));
  expect(logOf('n1')).toContain(logged);
  cluster.nodes.n1.usage = { memoryBytes: 450 * MIB, heapUsedBytes: 200 * MIB };
  await cluster.until(() => !problemsOf('n1').includes('MEMORY_LOW'));
});
