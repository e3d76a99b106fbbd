// What a program sees of a replica that has stopped, and of a state machine that breaks its contract.
import { RecordingMeter } from 'nori-observe';
import { exactlyOnce, OutcomeSession } from 'nori-raft';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { bytes, ListMachine, MultiCluster, outcomeOf, type TestNode } from './cluster.js';

let c: MultiCluster;
let warnings: string[];
const thrown = new Error('UNIQUE constraint failed');

beforeEach(() => {
  warnings = [];
  vi.spyOn(console, 'warn').mockImplementation((text) => void warnings.push(text));
});

afterEach(async () => {
  await c.close().catch(() => {});
  vi.restoreAllMocks();
});

async function startLeader(options = {}): Promise<TestNode> {
  c = await MultiCluster.start(options);
  await c.run(500);
  return c.node(1);
}

const STOPS = {
  'apply throws': (node: TestNode) => {
    node.machine(0).apply = () => {
      throw thrown;
    };
    return node.group(0).propose(bytes('a'));
  },
  'the log fails': (node: TestNode) => {
    node.fs.inject({ on: 'write', code: 'IO_FAILED' });
    return node.group(0).propose(bytes('a'));
  },
  'it is removed': (node: TestNode) => node.multi.removeGroup(0),
  'its node closes': (node: TestNode) => node.multi.close(),
};

async function stop(how: string): Promise<void> {
  outcomeOf(STOPS[how](c.node(1)));
  await c.run(3000);
}

test.each(Object.keys(STOPS))('a leader has no leading role after %s', async (how) => {
  const meter = new RecordingMeter();
  const node = await startLeader({ meter });
  const group = node.group(0);
  await stop(how);
  const none = { role: 'follower', leader: 0 };
  expect([group.role, group.leader, group.leaderNode]).toEqual(['follower', 0, undefined]);
  expect(group.status()).toMatchObject({ ...none, progress: [] });
  expect(node.events.findLast(({ type }) => type === 'raft.role_changed')).toMatchObject(none);
  expect(node.multi.stats().leading).toBe(0);
  expect(meter.value('raft_groups', { role: 'leader' })).toBe(1);
  expect(meter.value('raft_groups_without_leader')).toBe(0);
  expect(warnings).toEqual([]);
});

test('the failure names the entries and the remedy, and keeps its cause', async () => {
  const group = (await startLeader()).group(0);
  await stop('apply throws');
  const error = await group.failed;
  expect(error.code).toBe('RAFT_GROUP_FAILED');
  expect(error.cause).toBe(thrown);
  expect(error.message).toMatch(/entry 3: UNIQUE constraint failed\. .*as a result/);
  expect(error.message).not.toMatch(/unaffected|restart/i);
  await expect(group.read()).rejects.toBe(error);
});

test.each([
  ['apply throws', 'RAFT_GROUP_FAILED'],
  ['the log fails', 'RAFT_STORAGE_FAILED'],
  ['it is removed', undefined],
  ['its node closes', undefined],
])('after %s, group.failed has %s, and replaces the warning', async (how, code) => {
  const failed = outcomeOf((await startLeader({ onEvent: undefined })).group(0).failed);
  await stop(how);
  expect([failed.value?.code, warnings]).toEqual([code, []]);
});

test.each([
  ['apply throws', false, 1],
  ['apply throws', true, 1],
  ['the log fails', false, 1],
  ['the log fails', true, 0],
])('without onEvent, when %s and raft.failed is used: %s, there are %i warnings', async (how, isUsed, count) => {
  const node = await startLeader({ onEvent: undefined, groups: 2 });
  if (isUsed) outcomeOf(node.multi.failed);
  await stop(how);
  expect(warnings).toHaveLength(count);
});

test.each([false, true])('a promise among the results fails the group (exactlyOnce: %s)', async (isWrapped) => {
  const node = await startLeader({ size: 1, groups: 0 });
  const machine = new ListMachine({ list: [], mark: { term: 1, index: 1, config: c.config } });
  machine.apply = (entries) => entries.map(({ index }) => (index % 2 === 0 ? Promise.resolve(1) : null));
  const codec = { encodeResult: () => bytes(''), decodeResult: () => 0 };
  const group = await c.settled(node.create(0, { stateMachine: isWrapped ? exactlyOnce(machine, codec) : machine }));
  await c.run(100);
  const session = new OutcomeSession(new Uint8Array(16), 2);
  const propose = () => group.propose(session.request(bytes('a')).attempt(1, 1));
  await c.settled(Promise.allSettled([propose(), propose()]));
  expect((await group.failed).message).toMatch(/is a promise.*Make apply async/);
});

test('a state machine that has lost an installed snapshot is told that install must be durable', async () => {
  const node = await startLeader({ size: 1, groups: 0 });
  await c.settled(node.create(0, { bootstrap: false }));
  const hardState = { term: 2, vote: 0, commit: 5 };
  await c.settled(node.log.write([{ groupId: 0, hardState, snapshot: { term: 2, index: 5 }, entries: [] }]));
  await node.kill();
  await c.settled(node.open());
  await expect(c.settled(node.create(0))).rejects.toMatchObject({
    code: 'RAFT_CORRUPT_STATE',
    message: expect.stringMatching(/install.*durabl/),
  });
});
