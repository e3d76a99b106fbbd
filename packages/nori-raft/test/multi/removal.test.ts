// Removing and recreating groups on a running node.
import { expect, test } from 'vitest';
import { bytes, MultiCluster, outcomeOf, type TestNode } from './cluster.js';

/** Proposes to every group that the node leads. */
function proposeEverywhere(node: TestNode, text: string) {
  return [...node.multi.groups]
    .filter(({ role }) => role === 'leader')
    .map((group) => outcomeOf(group.propose(bytes(text))));
}

test('removing a group rejects its pending requests', async () => {
  const c = await MultiCluster.start({ groups: 2 });
  await c.run(500);
  const group = c.node(1).group(0);
  for (const peer of ['n2', 'n3']) c.network.disconnect('n1', peer);
  const sent = outcomeOf(group.propose(bytes('a')));
  await c.run(5);
  const queued = outcomeOf(group.propose(bytes('b')));
  const read = outcomeOf(group.read());
  const change = outcomeOf(group.changeConfig({ transition: 'auto', steps: [{ type: 'add-learner', id: 9 }] }));
  await c.settled(c.node(1).multi.removeGroup(0));
  expect([sent.code, queued.code, read.code]).toEqual(['RAFT_OUTCOME_UNKNOWN', 'RAFT_CLOSED', 'RAFT_CLOSED']);
  expect(change.settled).toBe(true);
  expect(c.node(1).multi.group(0)).toBeUndefined();
  expect(group.leaseRead(() => 1)).toBeUndefined();
  await expect(group.propose(bytes('c'))).rejects.toMatchObject({ code: 'RAFT_CLOSED' });
  await expect(c.node(1).multi.removeGroup(0)).rejects.toMatchObject({ code: 'RAFT_UNKNOWN_GROUP' });
  expect(c.node(1).multi.stats().proposalBytes).toBe(0);
  await c.close();
});

test('messages for a removed group are dropped, counted and reported, but the frame is not', async () => {
  const c = await MultiCluster.start({ groups: 2, preferred: false });
  await c.until(() => c.leader(0) !== undefined && c.leader(1) !== undefined);
  const [away] = c.nodes.filter((node) => node !== c.leader(0));
  await c.settled(away!.multi.removeGroup(0));
  await c.run(1000);
  expect(away!.unknownGroups.length).toBeGreaterThan(0);
  expect(new Set(away!.unknownGroups)).toEqual(new Set([0]));
  expect(away!.multi.stats().unknownGroupMessages).toBe(away!.unknownGroups.length);
  expect(away!.multi.group(0)).toBeUndefined();
  // The other two replicas keep running, as does the other group on all nodes.
  for (const g of [0, 1]) {
    const outcome = outcomeOf(c.leader(g)!.group(g).propose(bytes('a')));
    await c.until(() => outcome.settled);
    expect(outcome.code).toBeUndefined();
  }
  await c.run(500);
  expect(away!.machine(1).list).toEqual(['a']);
  expect(away!.machine(0).list).toEqual([]);
  await c.close();
});

test('removing groups under load does not affect the others', async () => {
  const c = await MultiCluster.start({ groups: 9 });
  await c.run(500);
  const node = c.node(1);
  // The disk is slow, so writes queue behind the one in flight.
  const release = node.stallDisk();
  const first = proposeEverywhere(node, 'a');
  await c.run(3);
  const second = proposeEverywhere(node, 'b');
  await c.run(3);
  const removing = [outcomeOf(node.multi.removeGroup(0))];
  await c.run(3);
  const third = proposeEverywhere(node, 'c');
  await c.run(3);
  release();
  await c.run(100);
  expect(removing.map(({ settled: done, code }) => ({ done, code }))).toEqual([{ done: true, code: undefined }]);
  expect(node.events.filter(({ type }) => type === 'raft.storage_failed')).toEqual([]);
  expect(first.length).toBe(3);
  // Group 0 was the first of them.
  expect([...first.slice(1), ...second.slice(1), ...third].map(({ code }) => code)).toEqual(
    new Array(6).fill(undefined),
  );
  expect([first[0]!.code, second[0]!.code]).toEqual(['RAFT_OUTCOME_UNKNOWN', 'RAFT_OUTCOME_UNKNOWN']);
  await c.run(500);
  for (const { number } of c.nodes) expect(c.node(number).machine(3).list).toEqual(['a', 'b', 'c']);
  await c.close();
});

test("a removed replica's ID is rejected and a higher one accepted, also after a restart", async () => {
  const c = await MultiCluster.start({ groups: 2 });
  await c.run(500);
  const node = c.node(3);
  const reopen = async () => {
    await node.kill();
    await c.settled(node.open());
    await c.settled(node.create(1));
  };
  // After a reopen the group is recovered from the log, not newly created.
  await reopen();
  await c.settled(node.create(0));
  await c.settled(node.multi.removeGroup(0));
  const again = { code: expect.stringMatching(/^RAFT_(REPLICA_REMOVED|GROUP_EXISTS)$/) };
  await expect(c.settled(node.create(0))).rejects.toMatchObject(again);
  await reopen();
  await expect(c.settled(node.create(0))).rejects.toMatchObject(again);
  await c.settled(node.create(0, { replicaId: 4, bootstrap: false }));
  expect(node.multi.group(0)?.replicaId).toBe(4);
  await c.settled(node.multi.removeGroup(0));
  await expect(c.settled(node.create(0, { replicaId: 4, bootstrap: false }))).rejects.toMatchObject(again);
  await c.settled(node.create(0, { replicaId: 5, bootstrap: false }));
  await c.settled(node.multi.removeGroup(0));
  await c.settled(node.create(0, { replicaId: 6, bootstrap: false }));
  expect(node.multi.group(0)?.replicaId).toBe(6);
  await c.close();
});

test('a recovered group can be removed and recreated without a restart', async () => {
  const c = await MultiCluster.start({ groups: 1 });
  await c.run(500);
  const node = c.node(3);
  await node.kill();
  await c.settled(node.open());
  await c.settled(node.create(0));
  await c.settled(node.multi.removeGroup(0));
  await c.settled(node.create(0, { replicaId: 7, bootstrap: false }));
  expect(node.multi.group(0)?.replicaId).toBe(7);
  await c.close();
});

test('a removal that finds no space waits for it', async () => {
  const c = await MultiCluster.start({ groups: 2 });
  await c.run(500);
  const node = c.node(3);
  const free = node.fillDisk();
  const removing = outcomeOf(node.multi.removeGroup(0));
  await c.run(2000);
  expect(removing.settled).toBe(false);
  expect(node.multi.group(0)).toBeUndefined();
  free();
  await c.run(1000);
  expect(removing.settled).toBe(true);
  expect(removing.code).toBeUndefined();
  await node.kill();
  await c.settled(node.open());
  await expect(c.settled(node.create(0))).rejects.toMatchObject({ code: 'RAFT_GROUP_EXISTS' });
  await c.close();
});

test('removeGroup waits for a running apply', async () => {
  const c = await MultiCluster.start();
  await c.run(500);
  const node = c.node(2);
  const machine = node.machine(0);
  let release!: () => void;
  machine.gate = new Promise((resolve) => {
    release = resolve;
  });
  void c.node(1).group(0).propose(bytes('a'));
  await c.run(500);
  const removing = outcomeOf(node.multi.removeGroup(0));
  await c.run(500);
  expect({ removed: removing.settled, list: machine.list }).toEqual({ removed: false, list: [] });
  release();
  await c.until(() => removing.settled);
  expect(removing.code).toBeUndefined();
  expect(machine.list).toEqual(['a']);
  await c.close();
});

test('removeGroup waits for a running snapshot install', async () => {
  const c = await MultiCluster.start();
  await c.run(500);
  const node = c.node(2);
  const machine = node.machine(0);
  const stage = machine.stage.bind(machine);
  let release: (() => void) | undefined;
  machine.stage = async (mark, chunks) => {
    const { install, discard } = await stage(mark, chunks);
    const held = async () => {
      await new Promise<void>((resolve) => {
        release = resolve;
      });
      await install();
    };
    return { install: held, discard };
  };
  for (const other of [1, 3]) c.network.disconnect('n2', `n${other}`);
  const leader = c.node(1).group(0);
  for (let i = 0; i < 100; i++) void leader.propose(bytes(`${i}`));
  await c.run(2000);
  for (const number of [1, 3]) c.node(number).machine(0).flush();
  await c.run(3000);
  for (const other of [1, 3]) c.network.reconnect('n2', `n${other}`);
  await c.until(() => release !== undefined);
  const removing = outcomeOf(node.multi.removeGroup(0));
  await c.run(500);
  expect(removing.settled).toBe(false);
  release!();
  await c.until(() => removing.settled);
  expect({ code: removing.code, installs: machine.installs }).toEqual({ code: undefined, installs: 1 });
  await c.close();
});
