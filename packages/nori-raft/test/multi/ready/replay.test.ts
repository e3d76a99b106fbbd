// The replay of the logs of reopened groups.
import { afterEach, expect, test, vi } from 'vitest';
import { bytes, ListMachine, MultiCluster, type TestNode } from '../cluster.js';

const KIB = 1024;
const VALUE = bytes('x'.repeat(KIB));

let c: MultiCluster;

afterEach(() => {
  vi.restoreAllMocks();
  return c.close();
});

async function write(groupId: number, count: number): Promise<void> {
  const group = c.leader(groupId)!.group(groupId);
  await c.settled(Promise.all(Array.from({ length: count }, () => group.propose(VALUE))));
}

/** Gives each group `count` entries that the logs know to be committed, and one more. */
async function start(options: { size: number; groups: number; unappliedBytesMax?: number }, count: number) {
  c = await MultiCluster.start(options);
  await c.run(500);
  for (let id = 0; id < options.groups; id++) for (const each of [count, 1]) await write(id, each);
  await c.run(500);
}

/** Reopens the groups, whose applies wait until the returned function is called. */
async function restartHeld(node: TestNode, groups: number): Promise<() => void> {
  await node.kill();
  await c.settled(node.open());
  let release!: () => void;
  const gate = new Promise<void>((resolve) => {
    release = resolve;
  });
  for (let id = 0; id < groups; id++) {
    void node.create(id, { preferredLeader: 1 });
    node.machine(id).gate = gate;
  }
  await c.run(100);
  return release;
}

test('many groups replay in turns, with few entries in memory (rule 13)', async () => {
  await start({ size: 1, groups: 20 }, 200);
  const node = c.node(1);
  const release = await restartHeld(node, 20);
  const { apply } = ListMachine.prototype;
  let mostBytes = 0;
  let widestLead = 0;
  vi.spyOn(ListMachine.prototype, 'apply').mockImplementation(function (this: ListMachine, entries) {
    mostBytes = Math.max(mostBytes, node.multi.stats().unappliedBytes + node.log.stats().bytesInMemory);
    widestLead = Math.max(widestLead, node.machine(0).list.length - node.machine(19).list.length);
    return apply.call(this, entries);
  });
  release();
  await c.run(500);
  for (let id = 0; id < 20; id++) expect(node.machine(id).list).toHaveLength(201);
  expect(mostBytes).toBeLessThan(600 * KIB);
  expect(widestLead).toBeLessThan(130);
  expect(node.multi.stats().unappliedBytes).toBe(0);
});

test.each(['removed', 'paused'])('groups that are %s during their replay give up their turns', async (how) => {
  await start({ size: 1, groups: 9 }, 100);
  const node = c.node(1);
  const release = await restartHeld(node, 9);
  node.machine(8).gate = undefined;
  const ended = [0, 1, 2, 3, 4, 5, 6, 7].map((id) =>
    how === 'removed' ? node.multi.removeGroup(id) : node.group(id).pauseApply(),
  );
  await c.run(500);
  expect(node.machine(8).list).toHaveLength(101);
  release();
  await c.settled(Promise.all(ended));
});

test('a preferred leader takes over only after its replay', async () => {
  await start({ size: 3, groups: 1 }, 200);
  const release = await restartHeld(c.node(1), 1);
  await c.run(20_000);
  expect(c.leader(0)!.id).not.toBe('n1');
  await write(0, 1);
  release();
  await c.until(() => c.leader(0)?.id === 'n1', 120_000);
  expect(c.node(1).machine(0).list).toHaveLength(202);
});

test('entries that arrive during a replay count as backlog, and the replayed ones do not', async () => {
  await start({ size: 3, groups: 1, unappliedBytesMax: 512 * KIB }, 400);
  const node = c.node(3);
  const release = await restartHeld(node, 1);
  await c.run(1000);
  expect(node.multi.stats().unappliedBytes).toBeLessThan(70 * KIB);
  for (let round = 0; round < 20; round++) await write(0, 50);
  expect(node.multi.stats().unappliedBytes).toBeGreaterThan(256 * KIB);
  expect(node.log.log(0).lastIndex()).toBeLessThan(1100);
  release();
  await c.until(() => node.machine(0).list.length === 1401);
  expect(node.multi.stats().unappliedBytes).toBe(0);
});
