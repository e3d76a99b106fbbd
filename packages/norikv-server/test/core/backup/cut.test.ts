// Cuts of real stores and Raft logs. The tests control how the steps travel between the nodes.

import { Rng } from 'nori-testkit';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { CutCoordinator, type CutCoordinatorDependencies } from '../../../src/core/cut/cut-coordinator.js';
import { CutParticipant, PAUSE_MS_MAX } from '../../../src/core/cut/cut-participant.js';
import { CutReports } from '../../../src/core/cut/cut-reports.js';
import { within } from '../../../src/core/time/waiting.js';
import { asGroupId, type GroupId } from '../../../src/domain/cluster/groups.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { type CutStep, decodeCutStep } from '../../../src/domain/peer-calls/cut-step.js';
import { UserTable } from '../../../src/domain/users/user-table.js';
import type { Cut } from '../../../src/ports/backup.js';
import type { PeerCalls } from '../../../src/ports/peer-calls.js';
import { NodeClock } from '../../simulation/cluster/node-clock.js';
import { locatorOf } from '../fixture.js';
import { localTime } from '../local-time.js';
import { StoreCluster } from '../store-cluster.js';

const NODES = ['a', 'b', 'c'];
/** Node a leads A, b leads B, and c leads nothing. */
const [A, B] = [asGroupId(1), asGroupId(2)];
const membersOf = (group: GroupId): string[] => (group === A ? NODES : ['b', 'c', 'a']);
const VALUE = Uint8Array.of(7);
const NEVER = new Promise<void>(() => {});

let cluster: StoreCluster;
let participants: Map<string, CutParticipant>;
/** Runs before a step reaches another node, and may delay or fail it. */
let onStep: (nodeId: string, step: CutStep) => Promise<void> | undefined;
let steps: string[];

const sleep = (ms: number): Promise<void> => new Promise((resolve) => cluster.clock.setTimer(ms, resolve));

const calls: PeerCalls = {
  reachable: () => NODES,
  call: async (nodeId, _method, body, timeoutMs) => {
    const deliver = async (): Promise<Uint8Array> => {
      const step = decodeCutStep(body);
      steps.push(`${step.kind} ${nodeId}`);
      await sleep(2);
      await onStep(nodeId, step);
      return participants.get(nodeId)!.handle(body);
    };
    const response = await within(cluster.clock, timeoutMs, deliver());
    if (response === undefined) throw new NodeError('UNAVAILABLE', `Node ${nodeId} did not respond.`);
    return response;
  },
};

const coordinatorOn = (nodeId: string, overrides: Partial<CutCoordinatorDependencies> = {}): CutCoordinator =>
  new CutCoordinator({
    participant: participants.get(nodeId)!,
    peers: { nodeId, reachable: () => NODES.filter((other) => other !== nodeId), membersOf },
    leaders: locatorOf({ nodeId, reachable: () => NODES, membersOf }, cluster.node(nodeId).log, cluster.clock),
    calls,
    clock: cluster.clock,
    time: localTime(cluster.clock),
    users: { table: UserTable.EMPTY, refresh: async () => true },
    groupCount: () => 2,
    level: () => 3,
    ...overrides,
  });

const complete = async <T>(work: Promise<T>): Promise<T> => {
  let isDone = false;
  void Promise.allSettled([work]).then(() => {
    isDone = true;
  });
  while (!isDone) await cluster.pass(5);
  return work;
};

const logEnds = (): Cut['positions'] =>
  new Map([A, B].map((group) => [group, cluster.node(membersOf(group)[0]!).history.lastPosition(group)!]));

/** Writes to both groups every millisecond, until the test ends. */
const startLoad = (): void => {
  const { clock } = cluster;
  const write = (): void => {
    if (clock !== cluster.clock) return;
    for (const group of [A, B]) cluster.put(group, VALUE);
    clock.setTimer(1, write);
  };
  write();
};

beforeEach(async () => {
  cluster = new StoreCluster(membersOf);
  await cluster.start(...NODES);
  participants = new Map(NODES.map((id) => [id, new CutParticipant({ ...cluster.node(id), clock: cluster.clock })]));
  onStep = () => undefined;
  steps = [];
  await complete(coordinatorOn('c').startGroups());
  await cluster.pass(50);
  steps = [];
});

afterEach(() => cluster.close());

test('startGroups gives every unused group a leader', () => {
  expect([cluster.node('a').store.leads(A), cluster.node('b').store.leads(B)]).toEqual([true, true]);
});

test('a cut of an idle cluster appends nothing and wakes no group', async () => {
  cluster.put(A, VALUE);
  await cluster.pass(3000);
  const [ends, beganMs] = [logEnds(), cluster.clock.now()];
  const isQuiesced = (): boolean[] =>
    [A, B].map((group) => {
      const replica = cluster.node(membersOf(group)[0]!).log.control(group)!.group;
      return (replica as unknown as { quiescence: { isQuiesced: boolean } }).quiescence.isQuiesced;
    });
  expect(isQuiesced()).toEqual([true, true]);
  const cut = await complete(coordinatorOn('a').cut());
  expect(cut).toMatchObject({ positions: ends, users: UserTable.EMPTY.encode(), featureLevel: 3 });
  expect(cut.timeMs).toBeGreaterThan(beganMs);
  expect([logEnds(), isQuiesced()]).toEqual([ends, [true, true]]);
});

test('under load, overlapping coordinators each succeed at once with committed positions', async () => {
  startLoad();
  await cluster.pass(20);
  const before = logEnds();
  const cuts = await complete(Promise.all(NODES.map((nodeId) => coordinatorOn(nodeId).cut())));
  expect(steps.filter((step) => step === 'pause b')).toHaveLength(2);
  for (const [group, { index }] of cuts.flatMap(({ positions }) => [...positions])) {
    expect(index).toBeGreaterThanOrEqual(before.get(group)!.index);
    expect(cluster.node(membersOf(group)[0]!).store.position(group)!.index).toBeGreaterThanOrEqual(index);
  }
  const write = cluster.put(A, VALUE);
  await cluster.pass(20);
  expect(write.outcome).toBe('written');
});

test.each([
  ['frozen', () => NEVER],
  ['starting', () => Promise.reject(new NodeError('UNAVAILABLE', 'The node is starting.'))],
])('a node that leads nothing does not delay a cut when it is %s', async (_, respond) => {
  onStep = (nodeId) => (nodeId === 'c' ? respond() : undefined);
  const beganMs = cluster.clock.monotonic();
  await complete(coordinatorOn('a').cut());
  expect(cluster.clock.monotonic() - beganMs).toBeLessThan(20);
  expect(steps).toEqual(['locate b', 'locate c', 'pause b', 'resume b']);
});

test.each([['frozen', () => NEVER, /^Raft group 2 has no leader that this node can reach\. Node b did not report/]])(
  'a leader that is %s fails the cut, and no node is paused',
  async (_, respond, message) => {
    onStep = (nodeId) => (nodeId === 'b' ? respond() : undefined);
    await expect(complete(coordinatorOn('c').cut())).rejects.toThrow(message);
    await expect(complete(coordinatorOn('c').startGroups())).rejects.toThrow(message);
    expect(new Set(steps)).toEqual(new Set(['locate a', 'locate b']));
  },
);

test('an attempt is discarded if a log grows after its pause has expired', async () => {
  const outcomes: string[] = [];
  const delayOnce = async (): Promise<void> => {
    onStep = () => undefined;
    const first = cluster.put(A, VALUE);
    await sleep(PAUSE_MS_MAX - 10);
    outcomes.push(first.outcome);
    await sleep(50);
    outcomes.push(first.outcome);
    // It begins after the first has completed, so a cut must not have it alone.
    cluster.put(B, VALUE);
    await sleep(50);
  };
  onStep = (_, { kind }) => (kind === 'pause' ? delayOnce() : undefined);
  const cut = await complete(coordinatorOn('a').cut());
  expect(outcomes).toEqual(['pending', 'written']);
  expect(cut.positions).toEqual(logEnds());
  expect(steps.filter((step) => step === 'pause b')).toHaveLength(2);
});

test('a duplicate of a pause neither extends it nor makes an old report valid (rule 19)', async () => {
  const participant = participants.get('a')!;
  const ends = await complete(participant.run({ kind: 'pause', attempt: 'x' }));
  const write = cluster.put(A, VALUE);
  await cluster.pass(PAUSE_MS_MAX - 50);
  await complete(participant.run({ kind: 'pause', attempt: 'x' }));
  await cluster.pass(70);
  expect(write.outcome).toBe('written');
  await complete(participant.run({ kind: 'pause', attempt: 'x' }));
  expect(ends).toHaveLength(1);
  expect(await complete(participant.run({ kind: 'resume', attempt: 'x', ends }))).toEqual([]);
});

/** A quorum can answer a barrier before it has stored the leader's last entry. */
const putBehindPassedBarrier = (): void => {
  vi.spyOn(cluster.node('a').log, 'readBarrier').mockResolvedValue(undefined);
  cluster.put(A, VALUE);
};

test.each([
  ['its last entry is not committed', putBehindPassedBarrier],
  ['its lease has ended', () => cluster.pass(950)],
])('a leader without a quorum confirms nothing when %s', async (_, prepare) => {
  await cluster.pass(300);
  expect(cluster.node('a').log.leases()(A)).toBe(true);
  for (const other of ['b', 'c']) cluster.network.disconnect('a', other);
  await prepare();
  await cluster.pass(1);
  const participant = participants.get('a')!;
  const ends = await complete(participant.run({ kind: 'pause', attempt: 'x' }));
  expect(ends).toHaveLength(1);
  expect(await complete(participant.run({ kind: 'resume', attempt: 'x', ends }))).toEqual([]);
});

test('a leader does not confirm an entry that its successor has replaced (rule 19)', async () => {
  await cluster.pass(300);
  const clock = new NodeClock(cluster.clock, 0);
  const participant = new CutParticipant({ ...cluster.node('a'), clock });
  for (const other of ['b', 'c']) cluster.network.disconnect('a', other);
  putBehindPassedBarrier();
  await cluster.pass(1);
  const ends = await complete(participant.run({ kind: 'pause', attempt: 'x' }));
  const confirmed = participant.run({ kind: 'resume', attempt: 'x', ends });
  await cluster.pass(1);
  // The participant's next poll comes only after the new leader's entry.
  clock.stop();
  await cluster.pass(5000);
  for (const other of ['b', 'c']) cluster.network.reconnect('a', other);
  await cluster.pass(500);
  expect(cluster.node('a').store.position(A).index).toBeGreaterThanOrEqual(ends[0].index);
  clock.resume(new Rng(1));
  expect(await complete(confirmed)).toEqual([]);
});

test('the report of the highest term counts (rule 19)', () => {
  const reports = new CutReports(2);
  for (const [nodeId, term] of Object.entries({ a: 2, b: 4, c: 3 }))
    reports.add(nodeId, [{ group: A, term, index: 9 }]);
  expect([...reports.byLeader().keys()]).toEqual(['b']);
});

test('a cut fails if a leader never gets its resume', async () => {
  onStep = (_, { kind }) => (kind === 'resume' ? NEVER : undefined);
  await expect(complete(coordinatorOn('a').cut())).rejects.toThrow('did not confirm');
});

test('a cut has a confirmed time from within its pauses (rule 19)', async () => {
  let resumedMs = 0;
  onStep = (_, { kind }) => {
    if (kind === 'resume') resumedMs = cluster.clock.now();
    return sleep(20);
  };
  expect((await complete(coordinatorOn('a').cut())).timeMs).toBeLessThan(resumedMs);
  steps = [];
  const time = { ...localTime(cluster.clock), isConfirmed: () => !steps.includes('pause b') };
  await expect(complete(coordinatorOn('a', { time }).cut())).rejects.toThrow('cannot confirm its clock');
});

test('a cut is repeated when a leadership moves to a paused node', async () => {
  const transferOnce = async (): Promise<void> => {
    onStep = () => undefined;
    cluster.node('b').log.control(B)!.group.transferLeader(3);
    await sleep(30);
  };
  onStep = (_, { kind }) => (kind === 'pause' ? transferOnce() : undefined);
  const { term } = logEnds().get(B)!;
  const cut = await complete(coordinatorOn('a').cut());
  expect(cut.positions.get(B)!.term).toBeGreaterThan(term);
});

test.each<[string, () => Partial<CutCoordinatorDependencies>]>([
  ['cannot confirm its clock', () => ({ time: { ...localTime(cluster.clock), isConfirmed: () => false } })],
  ['cannot read the users', () => ({ users: { table: UserTable.EMPTY, refresh: async () => false } })],
])('a cut fails on a node that %s', async (message, overrides) => {
  await expect(complete(coordinatorOn('a', overrides()).cut())).rejects.toThrow(message);
});

test('a cut has the feature level that the meta group reached during its pauses (rule 19)', async () => {
  let [committed, applied] = [3, 3];
  onStep = async (_, step) => {
    if (step.kind === 'resume') committed = 6;
  };
  const refresh = async () => {
    applied = committed;
    return true;
  };
  const coordinator = coordinatorOn('a', { users: { table: UserTable.EMPTY, refresh }, level: () => applied });
  expect((await complete(coordinator.cut())).featureLevel).toBe(6);
});

test('closing ends the pauses and the retries', async () => {
  const participant = participants.get('a')!;
  await complete(participant.run({ kind: 'pause', attempt: 'x' }));
  const write = cluster.put(A, VALUE);
  participant.close();
  await expect(complete(coordinatorOn('a').cut())).rejects.toThrow('shutting down');
  await cluster.pass(20);
  expect(write.outcome).toBe('written');
});

test('closing ends the wait for a commit', async () => {
  await cluster.pass(300);
  for (const other of ['b', 'c']) cluster.network.disconnect('a', other);
  vi.spyOn(cluster.node('a').log, 'readBarrier').mockResolvedValue();
  cluster.put(A, VALUE);
  await cluster.pass(1);
  const participant = participants.get('a')!;
  const ends = await complete(participant.run({ kind: 'pause', attempt: 'x' }));
  const confirmed = participant.run({ kind: 'resume', attempt: 'x', ends });
  participant.close();
  expect(await complete(within(cluster.clock, 20, confirmed))).toEqual([]);
});

test('a node takes part only with the groups that it leads', () => {
  expect(NODES.map((id) => participants.get(id)!.ledGroups())).toEqual([[A], [B], []]);
});

test('the leaders for a snapshot are never incomplete', async () => {
  onStep = (nodeId) => (nodeId === 'b' ? NEVER : undefined);
  await expect(complete(coordinatorOn('a').leaders())).rejects.toThrow('Raft group 2 has no leader');
});
