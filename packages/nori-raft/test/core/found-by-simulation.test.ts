// Minimal reproductions of bugs that the simulation found in the core.
import { expect, test } from 'vitest';
import { bytes, Cluster } from '../helpers/cluster.js';

test('a candidate does not lead before its own vote is durable, even with a quorum of other votes', () => {
  const c = new Cluster();
  const node = c.node(1);
  node.slowDisk = true;
  c.core(1).campaign(0);
  for (let i = 0; i < 4; i++) {
    c.work();
    c.deliver();
    // Its pre-vote does not wait for anything.
    if (c.core(1).role === 'pre-candidate') node.finishWrites((message) => c.queue.push(message));
  }
  expect(c.core(2).status().vote).toBe(1);
  expect(c.core(3).status().vote).toBe(1);
  expect(c.core(1).role).toBe('candidate');
  node.finishWrites((message) => c.queue.push(message));
  expect(c.core(1).role).toBe('leader');
});

test('entries superseded by a snapshot no longer count as being applied', () => {
  const c = new Cluster({ core: { applyingBytesMax: 100 } });
  const leader = c.elect(1);
  const follower = c.node(3);
  follower.slowApply = true;
  for (let i = 0; i < 8; i++) leader.core.propose(new Uint8Array(200));
  c.settle();
  c.isolate(3);
  leader.core.propose(bytes('more'));
  c.settle();
  const { appliedIndex, config } = leader.core;
  leader.storage.createSnapshot(appliedIndex, config);
  leader.storage.compact(appliedIndex);
  c.heal();
  c.tick(5);
  // The snapshot has replaced the state, so the entries emitted before it are never applied.
  expect(follower.core.appliedIndex).toBe(appliedIndex);
  follower.forgetUnapplied();
  follower.slowApply = false;
  leader.core.propose(bytes('last'));
  c.settle();
  expect(follower.applied).toEqual(['last']);
});

test('entries emitted before a snapshot are applied with their own configuration', () => {
  const c = new Cluster({ spare: [4] });
  const leader = c.elect(1);
  const follower = c.node(3);
  follower.slowApply = true;
  leader.core.proposeConfChange({ transition: 'auto', steps: [{ type: 'add-learner', id: 4 }] });
  c.settle();
  const change = follower.unapplied.find(({ type }) => type === 'conf-change')!;
  c.isolate(3);
  leader.core.proposeConfChange({ transition: 'auto', steps: [{ type: 'add-voter', id: 4 }] });
  c.settle();
  leader.storage.createSnapshot(leader.core.appliedIndex, leader.core.config);
  leader.storage.compact(leader.core.appliedIndex);
  c.heal();
  c.tick(3, [1, 2, 3, 4], false);
  for (let i = 0; i < 20; i++) {
    c.work();
    c.deliver(({ type }) => type !== 'snapshot');
  }
  follower.slowDisk = true;
  c.settle();
  expect(follower.writes.some(({ snapshot }) => snapshot !== undefined)).toBe(true);
  expect(follower.core.applyConfChange(change)).toMatchObject({ voters: [1, 2, 3], learners: [4] });
  follower.finishWrites((message) => c.queue.push(message));
  expect(follower.core.config).toMatchObject({ voters: [1, 2, 3, 4], learners: [] });
});

test('a removed leader reports the commit of its removal in rejected votes', () => {
  const c = new Cluster({ voters: [1, 2], core: { stepDownOnRemoval: true } });
  const leader = c.elect(1);
  // Replica 2 gets the entry, but only the leader learns that it is committed.
  c.passes = ({ to, commit }) => to === 1 || commit <= leader.core.appliedIndex;
  const { index } = leader.core.proposeConfChange({ transition: 'auto', steps: [{ type: 'remove', id: 1 }] });
  // The leader's further proposals make its log the longest.
  leader.core.propose(bytes('longer'));
  const isLonger = (last: number) => last > index;
  c.passes = ({ to, type, entries, commit }) =>
    to === 1 || (commit < index && !isLonger(entries.at(-1)?.index ?? 0) && type !== 'heartbeat');
  c.settle();
  expect(leader.core.role).toBe('follower');
  expect(c.core(2).commitIndex).toBeLessThan(index);
  c.heal();
  c.tick(60);
  expect(c.core(2).role).toBe('leader');
  expect(c.core(2).config.voters).toEqual([2]);
});

test('a re-elected leader does not take a response from its earlier term for a probe response', () => {
  const c = new Cluster({ core: { preVote: true } });
  const { core } = c.elect(1);
  // The last appends of its first term are delayed.
  core.propose(bytes('late'));
  c.work();
  const late = c.queue.filter(({ type, to }) => type === 'append' && to === 3);
  c.settle();
  core.transferLeader(2);
  c.settle();
  // Replica 3 lacks an entry, so the first probe will be refused.
  c.isolate(3);
  c.core(2).propose(bytes('missed'));
  c.settle();
  c.core(2).transferLeader(1);
  c.settle();
  expect(core.role).toBe('leader');
  c.heal();
  c.tick(1, [1], false);
  c.work();
  c.deliver();
  for (const message of late) expect(c.core(3).step(message, c.nowMs)).toBe('stale-term');
  const sent: string[] = [];
  c.passes = ({ type }) => sent.push(type) > 0;
  // The first message that the leader receives is a response from its earlier term.
  c.node(3).work((message) => c.queue.unshift(message));
  c.settle();
  expect(sent).not.toContain('snapshot');
  expect(c.node(3).applied).toEqual(['late', 'missed']);
});
