// A node whose disk stalls, fails or is full.
import { expect, test } from 'vitest';
import { bytes, MultiCluster, outcomeOf, type TestNode } from '../cluster.js';

const others = (c: MultiCluster, node: TestNode): TestNode[] => c.nodes.filter((other) => other !== node);

const GROUPS = Array.from({ length: 9 }, (_, g) => g);

/** The leader among these nodes. */
const leaderAmong = (nodes: readonly TestNode[], groupId = 0): TestNode | undefined =>
  nodes.find(({ multi }) => multi.group(groupId)?.role === 'leader');

test('a leader with a stalled disk is replaced, and catches up as a follower', async () => {
  const c = await MultiCluster.start({ preferred: false });
  await c.until(() => c.leader(0) !== undefined);
  await c.run(500);
  const stalled = c.leader(0)!;
  const release = stalled.stallDisk();
  const lost = outcomeOf(stalled.group(0).propose(bytes('a')));
  await c.until(() => leaderAmong(others(c, stalled)) !== undefined, 6000);
  const leader = leaderAmong(others(c, stalled))!;
  const next = outcomeOf(leader.group(0).propose(bytes('b')));
  await c.run(100);
  expect(next.code).toBeUndefined();
  expect(stalled.group(0).role).not.toBe('leader');
  expect(stalled.machine(0).list).toEqual([]);
  release();
  await c.run(1000);
  // It was sent before the disk stalled, so the others may have committed it.
  expect(lost.settled).toBe(true);
  const { list } = leader.machine(0);
  expect(list.at(-1)).toBe('b');
  for (const node of c.nodes) expect(node.machine(0).list).toEqual(list);
  expect(lost.code === undefined).toBe(list.includes('a'));
  await c.close();
});

test('a leader with a stalled disk is replaced under load, and rejects proposals meanwhile', async () => {
  const c = await MultiCluster.start({ preferred: false });
  await c.until(() => c.leader(0) !== undefined);
  await c.run(500);
  const stalled = c.leader(0)!;
  const release = stalled.stallDisk();
  const outcomes: ReturnType<typeof outcomeOf>[] = [];
  for (let i = 0; leaderAmong(others(c, stalled)) === undefined; i++) {
    expect(i, 'It leads on.').toBeLessThan(600);
    outcomes.push(outcomeOf(stalled.group(0).propose(bytes(`${i}`))));
    await c.run(10);
  }
  const codes = new Set(outcomes.filter(({ settled }) => settled).map(({ code }) => code));
  expect(codes).toContain('RAFT_BUSY');
  release();
  await c.run(1000);
  await c.close();
});

test('a blocked event loop is not taken for a stalled disk', async () => {
  const c = await MultiCluster.start();
  await c.run(500);
  const leader = c.leader(0)!;
  const release = leader.stallDisk();
  outcomeOf(leader.group(0).propose(bytes('a')));
  await c.run(10);
  c.clock.skip(5000);
  await c.run(10);
  const next = outcomeOf(leader.group(0).propose(bytes('b')));
  release();
  await c.run(100);
  expect(next.code).toBeUndefined();
  expect(leader.machine(0).list).toEqual(['a', 'b']);
  await c.close();
});

test.each([0, 300])('a stalled disk is found if the event loop blocks for %i ms between ticks', async (blockedMs) => {
  const c = await MultiCluster.start();
  await c.run(500);
  const leader = c.leader(0)!;
  const { tickMs, electionTicks } = leader.multi.options;
  const release = leader.stallDisk();
  outcomeOf(leader.group(0).propose(bytes('a')));
  for (let tick = 0; tick < electionTicks; tick++) {
    c.clock.skip(blockedMs);
    await c.run(tickMs);
  }
  expect(leader.multi.isDiskStalled).toBe(true);
  release();
  await c.run(2 * tickMs);
  expect(leader.multi.isDiskStalled).toBe(false);
  await c.close();
});

test('a follower with a stalled disk neither votes nor acknowledges, and the majority continues', async () => {
  const c = await MultiCluster.start();
  await c.run(500);
  const release = c.node(3).stallDisk();
  for (let i = 0; i < 20; i++) {
    const outcome = outcomeOf(
      c
        .node(1)
        .group(0)
        .propose(bytes(`${i}`)),
    );
    await c.run(100);
    expect(outcome.code).toBeUndefined();
    expect(outcome.settled).toBe(true);
  }
  expect(c.node(3).machine(0).list).toEqual([]);
  // With only this replica, no leader can be elected.
  await c.node(1).kill();
  await c.run(5000);
  expect(leaderAmong([c.node(2), c.node(3)])).toBeUndefined();
  release();
  await c.until(() => leaderAmong([c.node(2), c.node(3)]) !== undefined, 6000);
  await c.run(500);
  expect(c.node(3).machine(0).list).toHaveLength(20);
  await c.close();
});

test('a leader stays in office when its own vote took over an election timeout to become durable', async () => {
  let led = 0;
  for (let seed = 1; seed <= 3; seed++) {
    const c = await MultiCluster.start({ seed, electionRank: (_groupId, replicaId) => Number(replicaId === 2) });
    await c.run(500);
    const slow = c.node(2);
    const release = slow.stallDisk();
    await c.node(1).kill();
    await c.until(() => others(c, c.node(1)).some((node) => node.group(0).role === 'candidate'));
    await c.run(1200);
    release();
    await c.run(5);
    if (slow.group(0).role === 'leader') {
      led++;
      const { term } = slow.group(0);
      await c.run(3000);
      expect(slow.group(0)).toMatchObject({ role: 'leader', term });
    }
    await c.close();
  }
  expect(led).toBeGreaterThan(0);
});

test('a failed sync stops the node: it sends nothing, rejects pending requests and reports the cause', async () => {
  const c = await MultiCluster.start({ groups: 2 });
  await c.run(500);
  const failing = c.node(1);
  const failed = outcomeOf(failing.multi.failed);
  failing.fs.inject({ on: 'datasync' });
  const proposal = outcomeOf(failing.group(0).propose(bytes('a')));
  const read = outcomeOf(failing.group(0).read({ timeoutMs: 60_000 }));
  const { framesSent } = failing.multi.stats();
  await c.run(50);
  expect(failed.value?.code).toBe('RAFT_STORAGE_FAILED');
  expect(proposal.code).toBe('RAFT_OUTCOME_UNKNOWN');
  expect(read.settled).toBe(true);
  expect(failing.events.at(-1)).toMatchObject({ type: 'raft.storage_failed' });
  expect(failing.multi.stats().framesSent - framesSent).toBeLessThan(10);
  const silent = failing.multi.stats().framesSent;
  await c.until(() => leaderAmong([c.node(2), c.node(3)]) !== undefined, 6000);
  await c.run(1000);
  expect(failing.multi.stats().framesSent).toBe(silent);
  // Requests of every kind are now rejected.
  const refused = { code: 'RAFT_STORAGE_FAILED' };
  await expect(c.settled(failing.create(5))).rejects.toMatchObject(refused);
  await expect(c.settled(failing.multi.removeGroup(0))).rejects.toMatchObject(refused);
  // The other replicas agree on whether the entries that it had sent are committed.
  const next = outcomeOf(
    leaderAmong([c.node(2), c.node(3)])!
      .group(0)
      .propose(bytes('b')),
  );
  await c.run(100);
  expect(next.code).toBeUndefined();
  // After a restart it has what was durable, and takes part again.
  await failing.kill({ power: true });
  await c.settled(failing.open());
  for (const g of [0, 1]) await c.settled(failing.create(g));
  await c.run(1000);
  expect(failing.machine(0).list).toEqual(c.node(2).machine(0).list);
  await c.close();
});

test('on a full disk, leaderships move and writes are rejected until there is space', async () => {
  const c = await MultiCluster.start({ groups: 9, preferred: false });
  await c.until(() => GROUPS.every((g) => c.leader(g) !== undefined));
  await c.run(500);
  const full = c.nodes.toSorted((a, b) => b.multi.stats().leading - a.multi.stats().leading)[0]!;
  const led = [...full.multi.groups].filter(({ role }) => role === 'leader');
  expect(led.length).toBeGreaterThan(0);
  const free = full.fillDisk();
  const first = outcomeOf(led[0]!.propose(bytes('a')));
  await c.run(5);
  await expect(led[0]!.propose(bytes('refused'))).rejects.toMatchObject({ code: 'RAFT_NO_SPACE' });
  await c.until(() => GROUPS.every((g) => leaderAmong(others(c, full), g) !== undefined), 6000);
  expect(full.multi.stats().leading).toBe(0);
  // The other nodes keep serving writes and reads.
  const writes = GROUPS.map((g) => outcomeOf(leaderAmong(others(c, full), g)!.group(g).propose(bytes('b'))));
  await c.run(200);
  expect(writes.map(({ code }) => code)).toEqual(new Array(9).fill(undefined));
  const reads = GROUPS.map((g) => outcomeOf(others(c, full)[0]!.group(g).read()));
  await c.run(200);
  expect(reads.every(({ value }) => value !== undefined)).toBe(true);
  await expect(full.group(0).propose(bytes('x'))).rejects.toMatchObject({
    code: expect.stringMatching(/^RAFT_(NO_SPACE|NOT_LEADER)$/),
  });
  await c.run(5000);
  free();
  await c.run(3000);
  expect(first.settled).toBe(true);
  for (let g = 0; g < 9; g++) {
    const { list } = others(c, full)[0]!.machine(g);
    expect(list.filter((text) => text !== 'a')).toEqual(['b']);
    expect(full.machine(g).list).toEqual(list);
  }
  // It may lead again.
  c.leader(0)!.group(0).transferLeader(full.number);
  await c.until(() => c.leader(0) === full);
  const again = outcomeOf(full.group(0).propose(bytes('c')));
  await c.run(100);
  expect(again.code).toBeUndefined();
  await c.close();
});

test('on a full disk a leader goes silent, even if no transfer succeeded', async () => {
  // The transfer is aborted after an election timeout, and the others campaign only after a silent election timeout.
  for (const cutMs of [950, 1000, 1050, 1100, 1150, 1200, 1250, 1300]) {
    const c = await MultiCluster.start({ groups: 3, preferred: false });
    await c.until(() => [0, 1, 2].every((g) => c.leader(g) !== undefined));
    await c.run(500);
    const full = c.leader(0)!;
    full.fillDisk();
    for (const { id } of others(c, full)) c.network.disconnect(full.id, id);
    const refused = outcomeOf(full.group(0).propose(bytes('a')));
    await c.run(cutMs);
    for (const { id } of others(c, full)) c.network.reconnect(full.id, id);
    await c.until(() => leaderAmong(others(c, full), 0) !== undefined, 10_000);
    expect(refused.value).toBeUndefined();
    await c.close();
  }
});

test('on a full disk a single node rejects writes and serves reads', async () => {
  const c = await MultiCluster.start({ size: 1 });
  await c.run(500);
  const node = c.node(1);
  const group = node.group(0);
  await c.settled(group.propose(bytes('a')));
  const free = node.fillDisk();
  const waiting = outcomeOf(group.propose(bytes('b'), { timeoutMs: 60_000 }));
  await c.run(1000);
  await expect(group.propose(bytes('c'))).rejects.toMatchObject({ code: 'RAFT_NO_SPACE' });
  expect(waiting.settled).toBe(false);
  expect(await c.settled(group.read())).toBe(group.appliedIndex);
  expect(node.machine(0).list).toEqual(['a']);
  free();
  await c.run(1000);
  expect(waiting.value?.result).toBe(2);
  expect(node.machine(0).list).toEqual(['a', 'b']);
  await c.close();
});

test('a write that waits for space is stored even after the log was compacted', async () => {
  const c = await MultiCluster.start({ preferred: false });
  await c.until(() => c.leader(0) !== undefined);
  const leader = c.leader(0)!;
  for (let i = 0; i < 20; i++) await c.settled(leader.group(0).propose(bytes(`${i}`)));
  await c.run(500);
  const [follower] = others(c, leader);
  const release = follower!.stallDisk();
  for (let i = 20; i < 30; i++) outcomeOf(leader.group(0).propose(bytes(`${i}`)));
  await c.run(20);
  const free = follower!.fillDisk();
  release();
  await c.run(300);
  follower!.machine(0).flush();
  await c.run(3000);
  free();
  await c.run(2000);
  expect(follower!.events.filter(({ type }) => type === 'raft.storage_failed')).toEqual([]);
  expect(follower!.machine(0).list).toHaveLength(30);
  await c.close();
});

test('entries that were unstable at a compaction are dropped later, without further writes', async () => {
  const c = await MultiCluster.start({ size: 1, groups: 2 });
  const node = c.node(1);
  const log = node.log.log(0);
  const isEmpty = () => log.firstIndex() > log.lastIndex();
  await c.settled(node.group(0).propose(bytes('a')));
  node.machine(0).flush();
  await c.until(isEmpty);
  const release = node.stallDisk();
  const other = node.group(1).propose(bytes('under way'));
  await c.run(10);
  const written = node.group(0).propose(bytes('b'));
  // Compaction runs twice a second.
  await c.run(700);
  release();
  await c.settled(Promise.all([other, written]));
  expect(isEmpty()).toBe(false);
  node.machine(0).flush();
  await c.until(isEmpty);
  await c.close();
});

test('a node can be closed while its disk is full or stalled', async () => {
  const c = await MultiCluster.start();
  await c.run(500);
  const free = c.node(1).fillDisk();
  const waiting = outcomeOf(c.node(1).group(0).propose(bytes('a')));
  await c.run(100);
  await c.settled(c.node(1).multi.close());
  expect(waiting.code).toBe('RAFT_OUTCOME_UNKNOWN');
  free();
  const release = c.node(2).stallDisk();
  await c.run(3000);
  const closing = outcomeOf(c.node(2).multi.close());
  await c.run(100);
  release();
  await c.run(100);
  expect(closing.settled).toBe(true);
  expect(closing.code).toBeUndefined();
  await c.close();
});

test('a replica whose log is an older copy fails when its leader relies on the lost entries', async () => {
  const c = await MultiCluster.start();
  await c.settled(c.node(1).group(0).propose(bytes('a')));
  await c.run(500);
  const node = c.node(3);
  const restart = async () => {
    await node.open();
    await c.settled(node.create(0));
  };
  await node.kill();
  const copy = node.fs;
  node.fs = copy.kill();
  await restart();
  await c.settled(c.node(1).group(0).propose(bytes('b')));
  await c.run(500);
  expect(node.machine(0).list).toEqual(['a', 'b']);
  await node.kill();
  node.fs = copy.kill();
  await restart();
  await c.until(() => node.events.some(({ type }) => type === 'raft.group_failed'), 2000);
  expect(node.events.find(({ type }) => type === 'raft.group_failed')).toMatchObject({
    code: 'RAFT_ENTRIES_LOST',
  });
  expect((await c.settled(c.node(1).group(0).propose(bytes('c')))).result).toBe(3);
  await c.close();
});

/** A cluster of three in which one follower lacks the last entry and is unreachable. */
const oneBehind = async () => {
  const c = await MultiCluster.start({ preferred: false });
  await c.until(() => c.leader(0) !== undefined);
  await c.run(500);
  const leader = c.leader(0)!;
  const [behind, next] = others(c, leader) as [TestNode, TestNode];
  for (const node of [leader, next]) c.network.disconnect(node.id, behind.id);
  await c.settled(leader.group(0).propose(bytes('a')));
  await c.run(200);
  return { c, leader, behind, next };
};

/** As `oneBehind`, but the follower is reached again, and the leader's next read of the missing entry fails. */
const oneBehindAnUnreadableLog = async () => {
  const { c, leader, behind, next } = await oneBehind();
  const fault = leader.fs.inject({ on: 'open', code: 'IO_TOO_MANY_FILES', times: Number.POSITIVE_INFINITY });
  for (const node of [leader, next]) c.network.reconnect(node.id, behind.id);
  await c.run(300);
  fault.remove();
  leader.fs.inject({ on: 'read', times: Number.POSITIVE_INFINITY });
  return { c, leader, behind };
};

test('a leader that temporarily cannot open files serves a lagging follower afterwards', async () => {
  const { c, leader, behind, next } = await oneBehind();
  const fault = leader.fs.inject({ on: 'open', code: 'IO_TOO_MANY_FILES', times: Number.POSITIVE_INFINITY });
  for (const node of [leader, next]) c.network.reconnect(node.id, behind.id);
  await c.run(500);
  expect((await c.settled(c.leader(0)!.group(0).propose(bytes('b')))).result).toBe(2);
  fault.remove();
  await c.until(() => behind.machine(0).list.length === 2);
  expect(leader.events.filter(({ type }) => type === 'raft.group_failed')).toEqual([]);
  await c.close();
});

test('a leader that cannot read its log for a lagging follower fails, with appended proposals unknown', async () => {
  const { c, leader } = await oneBehindAnUnreadableLog();
  const proposal = outcomeOf(leader.group(0).propose(bytes('b')));
  await c.run(10);
  expect(proposal.code).toBe('RAFT_OUTCOME_UNKNOWN');
  expect(leader.events.at(-1)).toMatchObject({ type: 'raft.group_failed', code: 'RAFT_STORAGE_FAILED' });
  await c.until(() => leaderAmong(others(c, leader)) !== undefined);
  expect((await c.settled(leaderAmong(others(c, leader))!.group(0).propose(bytes('c')))).term).toBeGreaterThan(1);
  expect(leader.multi.stats().proposalBytes).toBe(0);
  await c.close();
});

test('a leader that cannot read its log for a transfer target fails without throwing', async () => {
  const { c, leader, behind } = await oneBehindAnUnreadableLog();
  leader.group(0).transferLeader(behind.number);
  expect(leader.events.at(-1)).toMatchObject({ type: 'raft.group_failed', code: 'RAFT_STORAGE_FAILED' });
  await c.close();
});

test('a follower with a full disk queues no further entries, and catches up later (rule 25)', async () => {
  const c = await MultiCluster.start();
  await c.run(500);
  const leader = c.leader(0)!;
  const [full] = others(c, leader);
  const value = bytes('x'.repeat(16 * 1024));
  const free = full.fillDisk();
  for (let i = 0; i < 10; i++) {
    await c.settled(leader.group(0).propose(value));
    await c.run(20);
  }
  expect(full.multi.stats().unstoredBytes).toBe(value.length);
  free();
  await c.until(() => full.machine(0).list.length === 10);
  await c.close();
});
