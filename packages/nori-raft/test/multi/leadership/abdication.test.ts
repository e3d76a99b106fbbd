// Leaders that cannot commit although their followers hear them, in virtual time.
import { afterEach, expect, test } from 'vitest';
import { bytes, MultiCluster, outcomeOf } from '../cluster.js';

let cluster: MultiCluster;

afterEach(() => cluster.close());

/** n1 leads group 0. */
const start = async (size = 3, groups = 1) => {
  cluster = await MultiCluster.start({ size, groups });
  await cluster.run(2_000);
  return cluster.node(1);
};

const lose = (isLost) => {
  for (const { id, multi } of cluster.nodes) {
    const { transport } = multi.options;
    const send = transport.send.bind(transport);
    transport.send = (to, lane, frame) => isLost(id, to, lane) || send(to, lane, frame);
  }
};

const penalize = (...ids) => {
  for (const { multi } of cluster.nodes) multi.setLeaderPenalties(new Map(ids.map((id) => [id, 1])));
};

/** n1's appends are lost, and it has an entry that the others lack. */
const stall = async (leader) => {
  lose((from, _to, lane) => from === 'n1' && lane === 'bulk');
  const proposal = outcomeOf(leader.group(0).propose(bytes('lost'), { timeoutMs: 600_000 }));
  await cluster.run(100);
  return proposal;
};

const FOLLOWERS = new Set(['n2', 'n3']);
const leaseOf = (node) => node.group(0).leaseRead(() => 'read')?.value;

test.each([
  [3, 'idle'],
  [3, 'busy'],
  [5, 'idle'],
])('one of %i that is %s and cannot receive is replaced within the election timeout', async (size, load) => {
  const leader = await start(size, 2 * size);
  const terms = [0, size].map((group) => leader.group(group).term);
  lose((_from, to) => to === 'n1');
  if (load === 'busy') outcomeOf(leader.group(0).propose(bytes('a')));
  await cluster.run(800);
  expect(cluster.leader(0)).toBe(leader);
  await cluster.run(280);
  const successors = [0, size].map((group) => cluster.leader(group));
  expect(successors).not.toContain(leader);
  expect([successors[0].group(0).term, successors[1].group(size).term]).toEqual(terms.map((term) => term + 1));
});

test('a leader that cannot receive passes over a follower that has been silent for long', async () => {
  await start(5);
  lose((from) => from === 'n2');
  await cluster.run(2_000);
  lose((_from, to) => to === 'n1');
  await cluster.run(1_080);
  expect(['n3', 'n4', 'n5']).toContain(cluster.leader(0)?.id);
});

test('one silent follower deposes nobody', async () => {
  const leader = await start();
  const { term } = leader.group(0);
  lose((from) => from === 'n2');
  await cluster.run(5_000);
  expect([cluster.leader(0), leader.group(0).term]).toEqual([leader, term]);
});

/** Keeps n1's followers from timing out, because each append restarts their timers. */
const proposeFor = async (leader, ms) => {
  for (let left = ms; left > 0; left -= 200) {
    outcomeOf(leader.group(0).propose(bytes('a')));
    await cluster.run(200);
  }
};

test.each([3, 5])('a busy leader of %i whose heartbeats are lost is replaced', async (size) => {
  const leader = await start(size);
  lose((from, _to, lane) => from === 'n1' && lane === 'control');
  await proposeFor(leader, 2_800);
  expect(cluster.leader(0)).toBe(leader);
  await proposeFor(leader, 3_000);
  expect(cluster.nodes.slice(1)).toContain(cluster.leader(0));
});

test('a busy leader stays if its heartbeats reach a quorum, or are lost for moments', async () => {
  const leader = await start();
  const { term } = leader.group(0);
  let lost = ['n2'];
  lose((from, to, lane) => from === 'n1' && lane === 'control' && lost.includes(to));
  for (let turn = 0; turn < 3; turn++) {
    lost = ['n2'];
    await proposeFor(leader, 4_000);
    lost = ['n2', 'n3'];
    await proposeFor(leader, 2_400);
  }
  expect([cluster.leader(0), leader.group(0).term]).toEqual([leader, term]);
});

test('only followers that hold up a commit count as stalled, and a commit hold makes none so', async () => {
  const leader = await start();
  const stalledPeers = async () => {
    leader.multi.stalledPeers();
    await cluster.run(200);
    return leader.multi.stalledPeers();
  };
  const release = leader.group(0).holdCommits();
  outcomeOf(leader.group(0).propose(bytes('held')));
  await cluster.run(50);
  expect(await stalledPeers()).toEqual(new Set());
  release();
  lose((_from, to, lane) => to === 'n2' && lane === 'bulk');
  await cluster.settled(leader.group(0).propose(bytes('a')));
  expect(await stalledPeers()).toEqual(new Set());
  await stall(leader);
  expect(await stalledPeers()).toEqual(FOLLOWERS);
});

test('a leader whose appends are lost gives way at once, and its uncommitted entry is replaced', async () => {
  const leader = await start();
  const proposal = await stall(leader);
  penalize('n1');
  leader.multi.giveWay(new Set(['n2']));
  expect(cluster.leader(0)).toBe(leader);
  leader.multi.giveWay(FOLLOWERS);
  await cluster.run(20);
  await cluster.settled(cluster.leader(0).group(0).propose(bytes('kept')));
  await cluster.run(500);
  expect([proposal.code, leader.machine(0).list]).toEqual(['RAFT_PROPOSAL_LOST', ['kept']]);
});

test.each(['an awake', 'a quiesced'])('%s leader has no lease once it has abdicated (rule 1)', async (state) => {
  const leader = await start();
  if (state === 'an awake') await stall(leader);
  expect([leader.group(0).quiescence.isQuiesced, leaseOf(leader)]).toEqual([state === 'a quiesced', 'read']);
  // It will not hear of the election.
  lose((_from, to) => to === 'n1');
  penalize('n1');
  leader.multi.giveWay(FOLLOWERS);
  expect(leaseOf(leader)).toBeUndefined();
  await cluster.run(20);
  expect(cluster.nodes.slice(1).map((node) => node.group(0).role)).toContain('leader');
  expect(leaseOf(leader)).toBeUndefined();
});

test('a leader stays if no voter with a lower penalty can win without it', async () => {
  const leader = await start();
  await stall(leader);
  penalize('n1', 'n2', 'n3');
  leader.multi.giveWay(FOLLOWERS);
  penalize('n1');
  leader.multi.giveWay(FOLLOWERS, (node) => node !== 'n3');
  expect(cluster.leader(0)).toBe(leader);
});

test('the others win although the first successor declines, and the old leader has the longest log', async () => {
  const leader = await start();
  await stall(leader);
  penalize('n1');
  for (const node of cluster.nodes.slice(1)) node.multi.setLeaderPenalties(new Map(), { declinesTransfers: true });
  leader.multi.giveWay(FOLLOWERS);
  await cluster.until(() => cluster.leader(0) !== undefined, 1_200);
  expect(cluster.leader(0)).not.toBe(leader);
});

test('an ineligible successor takes over at once from a leader whose appends are lost (rule 34)', async () => {
  const leader = await start();
  await stall(leader);
  penalize('n1');
  for (const node of cluster.nodes.slice(1)) node.multi.setLeaderEligible(false, 1);
  leader.multi.giveWay(FOLLOWERS);
  await cluster.until(() => cluster.leader(0) !== undefined, 200);
  expect(cluster.leader(0)).not.toBe(leader);
});

test('a leader that is elected again stops giving way, and tries again much later', async () => {
  const leader = await start();
  cluster.network.disconnect('n2', 'n3');
  await stall(leader);
  penalize('n1');
  const giveWayFor = async (ms) => {
    for (let left = ms; left > 0; left -= 500) {
      leader.multi.giveWay(FOLLOWERS);
      await cluster.run(500);
    }
  };
  await giveWayFor(10_000);
  const { term } = leader.group(0);
  await giveWayFor(40_000);
  expect([cluster.leader(0), leader.group(0).term]).toEqual([leader, term]);
  cluster.network.reconnect('n2', 'n3');
  await giveWayFor(16_000);
  expect(['n2', 'n3']).toContain(cluster.leader(0)?.id);
});
