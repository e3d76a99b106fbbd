// A node that has lost its log never counts under its old replica ID.
import { expect, test, vi } from 'vitest';
import { encodeSnapshotChunk } from '../../../src/multi/wire/frame-encoder.js';
import { GuardedCluster, UNGUARDED } from './guarded-cluster.js';

const WIPED = /knew with another log.*changeConfig.*new replica ID/;

test('a new group elects its preferred leader at once, without a complaint', async () => {
  const c = new GuardedCluster();
  await c.start([2, 3]);
  await c.start([1], { preferredLeader: 1 });
  await c.run(50);
  expect([c.hosts[1].group.commitIndex, c.complaints]).toEqual([2, []]);
});

test.each([
  ['bootstraps', {}],
  ['joins', { voters: [] }],
  ['has no guard', UNGUARDED],
])('after a full restart, a wiped node that %s loses no write', async (_, options) => {
  const c = await GuardedCluster.formed();
  c.kill(3);
  await c.write('b');
  c.kill(1);
  c.wipe(2);
  await c.start([2], { ...options, isDeaf: true });
  await c.start([3]);
  expect(await c.commits('x')).toBe(false);
  expect(c.hosts[3].transport.counters.refusals).toBe(1);
  await c.start([1]);
  await c.write('c');
  expect(await c.read(3)).toBe('abc');
  if (options === UNGUARDED) return;
  expect(await c.read(2)).toMatch(WIPED);
  expect(c.warnings.at(-1)).toMatch(WIPED);
  expect((await c.hosts[2].group.failed).cause).toMatchObject({ code: 'RAFT_REPLICA_REFUSED' });
});

test.each([
  ['with', {}],
  ['without', UNGUARDED],
])(
  'once refused by a peer %s a guard, a node forms no quorum with a new one, even after a restart',
  async (_, options) => {
    const c = await GuardedCluster.formed([1, 2], options);
    c.wipe(2);
    await c.start([2]);
    await c.run(500);
    c.kill(1, 2);
    await c.start([2, 3]);
    expect(await c.commits('x')).toBe(false);
    expect(await c.read(2)).toMatch(WIPED);
  },
);

test('two wiped nodes form no quorum while the third cannot dial them', async () => {
  const c = await GuardedCluster.formed();
  c.wipe(2, 3);
  for (const to of ['n2', 'n3']) c.net.block('n1', to, 'refused');
  await c.start([2, 3]);
  expect(await c.commits('x')).toBe(false);
  expect(await c.read(2)).toMatch(WIPED);
});

test('a history that began without any witness ends when one returns, and is not merged', async () => {
  const c = await GuardedCluster.formed([1, 2]);
  c.kill(1);
  c.wipe(2);
  await c.start([2, 3]);
  await c.write('x');
  await c.start([1]);
  await c.run(500);
  expect(await c.commits('y')).toBe(false);
  expect(await c.read(2)).toMatch(WIPED);
  expect(await c.read(3)).toMatch(/histories may differ/);
  expect(c.hosts[1].machine.list).not.toContain('x');
});

test('a node learns the logs of replicas that it never met', async () => {
  const c = await GuardedCluster.formed([1, 2]);
  c.wipe(2);
  await c.start([3]);
  await c.write('b');
  c.kill(1);
  await c.start([2]);
  expect(await c.commits('x')).toBe(false);
});

test('a follower remembers another follower that has no guard', async () => {
  const c = new GuardedCluster();
  await c.start([3]);
  await c.start([2, 1], { ...UNGUARDED, preferredLeader: 1 });
  await c.write('a');
  c.kill(1, 3);
  c.wipe(2);
  await c.start([2, 3]);
  expect(await c.commits('x')).toBe(false);
});

test('a node gets its directory back after a new peer has met it without', async () => {
  const c = await GuardedCluster.formed([1, 2]);
  c.kill(1, 2);
  const original = c.hosts[2];
  c.wipe(2);
  await c.start([2, 3]);
  await c.run(200);
  c.kill(2);
  c.hosts[2] = original;
  await c.start([2]);
  await c.run(500);
  await c.start([1]);
  await c.write('b');
  c.kill(1);
  await c.write('c');
  expect(await c.read(2)).toBe('abc');
});

test('a second process with the ID of a running node does not displace it', async () => {
  const c = await GuardedCluster.formed();
  await c.start([4], { nodeId: 'n2', replicaId: 2 });
  expect(await c.read(4)).toMatch(/another process/);
  expect(c.hosts[2].transport.counters.disconnects).toBe(0);
});

test.each(['log', 'snapshot'])(
  'a removed node returns under a new ID, which an absent peer learns by %s',
  async (how) => {
    const options = { voters: [1, 2, 3, 4, 5] };
    const c = await GuardedCluster.formed(options.voters, options);
    c.kill(3);
    c.wipe(2);
    await c.change('remove', 2);
    await c.start([2], { voters: [], replicaId: 6 });
    await c.change('add-voter', 6, 2);
    if (how === 'snapshot') await c.flush();
    expect(await c.read(2)).toBe('a');
    c.kill(...c.up);
    await c.start([1, 3], options);
    await c.start([2], { voters: [], replicaId: 6 });
    for (const n of [1, 3]) c.hosts[n].group.setPeer(6, 'n2');
    await c.write('b');
    expect([await c.read(2), await c.read(3), c.complaints]).toEqual(['ab', 'ab', []]);
    expect(c.hosts[3].machine.installs).toBe(how === 'snapshot' ? 1 : 0);
    c.wipe(2);
    await c.start([2], { voters: [], replicaId: 6 });
    expect(await c.read(2)).toMatch(WIPED);
  },
);

test('a peer has no effect while the disk has no space for its incarnation', async () => {
  const c = await GuardedCluster.formed([1, 2]);
  c.kill(2);
  await c.run(3000);
  const fault = c.hosts[1].fs.inject({ on: 'rename', code: 'IO_NO_SPACE', times: Number.POSITIVE_INFINITY });
  await c.start([3]);
  expect(await c.commits('x')).toBe(false);
  expect(await c.read(1)).toMatch(/IDENTITY/);
  fault.remove();
  await c.write('b');
});

test('a failed write of the record stops the node', async () => {
  const c = await GuardedCluster.formed([1, 2]);
  c.hosts[1].fs.inject({ on: 'rename', code: 'IO_FAILED' });
  await c.start([3]);
  expect((await c.settled(c.hosts[1].raft!.failed)).code).toBe('RAFT_STORAGE_FAILED');
});

test('a program with its own acceptIncarnation gets no file and no new frame', async () => {
  const c = await GuardedCluster.formed([1, 2], UNGUARDED);
  await c.start([3]);
  expect([await c.read(3), c.complaints]).toEqual(['a', []]);
  expect(await c.hosts[1].fs.readdir('/raft')).not.toContain('IDENTITY');
});

test('a node that is wiped before the first election does not divide the others', async () => {
  const options = { voters: [1, 2, 3, 4, 5] };
  const c = new GuardedCluster();
  const directories = [];
  for (const witness of [1, 3]) {
    await c.start([witness, 2], options);
    await c.run(300);
    c.kill(witness);
    directories.push(c.hosts[2]);
    c.wipe(2);
  }
  await c.start([1, 3, 4], options);
  await c.write('a');
  for (const directory of directories) {
    c.hosts[2] = directory;
    await c.start([2], options);
    expect(await c.read(2)).toMatch(WIPED);
    c.kill(2);
  }
});

test('a joining replica takes no snapshot before its record is durable', async () => {
  const c = await GuardedCluster.formed();
  await c.start([4], { voters: [] });
  c.hosts[4].machine.stage = vi.fn(c.hosts[4].machine.stage);
  const fault = c.hosts[4].fs.inject({ on: 'rename', code: 'IO_NO_SPACE', times: Number.POSITIVE_INFINITY });
  await c.change('add-voter', 4);
  await c.run(2000);
  expect(c.hosts[4].machine.stage).not.toHaveBeenCalled();
  fault.remove();
  expect(await c.read(4)).toBe('a');
});

test('a connection from another log ends both lanes of the earlier one', async () => {
  const c = await GuardedCluster.formed([1, 2]);
  c.net.block('n1', 'n2', 'refused');
  c.net.lose('n4', 'n1', 'bulk');
  await c.start([4], { nodeId: 'n2', replicaId: 2 });
  await c.run(20);
  expect(c.hosts[1].transport.receivedBytes('n2', 'bulk')).toBe(0);
});

test('the snapshot of a wiped node is not staged', async () => {
  const c = await GuardedCluster.formed();
  c.wipe(2);
  await c.start([2]);
  await c.run(500);
  const stage = vi.spyOn(c.hosts[1].machine, 'stage');
  const snapshot = { term: 9, index: 99, config: c.hosts[1].group.config };
  const head = { groupId: 1, from: 2, to: 1, term: 9, snapshot, streamId: 1, offset: 0, last: true };
  c.hosts[2].transport.send('n1', 'bulk', encodeSnapshotChunk({ ...head, bytes: Buffer.from('[]') }));
  await c.run(500);
  expect(stage).not.toHaveBeenCalled();
});

test('a node that one group knows as wiped does not begin another group again', async () => {
  const c = await GuardedCluster.formed();
  c.kill(3);
  await c.create([1, 2], 2);
  await c.write('b');
  c.kill(1);
  c.wipe(2);
  await c.start([2, 3]);
  await c.create([2, 3], 2);
  expect(await c.commits('x')).toBe(false);
  expect(c.complaints).toContainEqual(expect.objectContaining({ groupId: 2, peer: 'n2' }));
  await c.start([1]);
  await c.create([1], 2);
  await c.write('c');
  expect(await c.read(3)).toBe('bc');
});
