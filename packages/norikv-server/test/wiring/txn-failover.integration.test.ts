// Two-phase commit while leaders change (docs/rules.md, 18), on real nodes in virtual time.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { LeaderCalls } from '../../src/core/txn/leader-calls.js';
import { asGroupId } from '../../src/domain/cluster/groups.js';
import { NodeError } from '../../src/domain/node-error.js';
import { splitTxn } from '../../src/domain/txn/parts.js';
import { utf8 } from '../core/fixture.js';
import { check, incrementOf, putOf, requestOf, transact, txnOf, valuesOf } from '../core/txns.js';
import { VirtualCluster } from './virtual-cluster.js';

const IDS = ['n1', 'n2', 'n3'];
const [PARTICIPANT, HOME] = [asGroupId(1), asGroupId(3)];

let cluster: VirtualCluster;
let running: string[];
/** A key of the participant and one of the home. Both start at 1. */
let keys: string[];
/** The first leader of the home. */
let coordinator: string;

const opened = (id) => cluster.nodes[id].parts.opened;
const callsOf = (id) => cluster.nodes[id].parts.txns.calls;
const leaderOf = (group) => running.find((id) => opened(id).store.leads(group));
const tableOf = (group) => opened(leaderOf(group)).store.tableOf(group);
const othersOf = (id) => IDS.filter((other) => other !== id);
const pass = (ms) => cluster.clock.advanceAsync(ms);

/** Resolves with the result or the error, as the home's leader reports it. */
const coordinate = (parts) => transact(cluster.nodes[leaderOf(HOME)].service, parts).catch((error) => error);
const incrementBoth = () => coordinate({ writes: keys.map((key) => incrementOf(key)) });

/** The values, once no replica has a lock or a commit record. */
const finalValues = async () => {
  const isSettled = (group) => leaderOf(group) && running.every((id) => opened(id).store.tableOf(group).isEmpty);
  await cluster.until(() => [PARTICIPANT, HOME].every(isSettled));
  const read = (key) => transact(cluster.nodes[running[0]].forwarder, { reads: [key] });
  return (await cluster.settle(Promise.all(keys.map(read)))).flatMap(valuesOf);
};

/** Kills a group's leader as it applies its next proposal, and returns its successor at the instant of the election. */
const failOverAtNextApply = async (group) => {
  const id = leaderOf(group);
  const onProposalApplied = () => {
    // The followers must not learn that the entry is committed.
    for (const other of othersOf(id)) cluster.wires.reset(id, other);
    cluster.nodes[id].kill();
    running = othersOf(id);
  };
  opened(id).store.subscribe({ onProposalApplied });
  await cluster.until(() => !running.includes(id) && leaderOf(group) !== undefined, 1);
  return leaderOf(group);
};

/** Delays the response to the next prepare until the returned function is called. */
const delayVote = () => {
  const { prepare } = LeaderCalls.prototype;
  let deliver: () => void;
  vi.spyOn(LeaderCalls.prototype, 'prepare').mockImplementationOnce(async function (request) {
    const vote = await prepare.call(this, request);
    return new Promise((resolve) => {
      deliver = () => resolve(vote);
    });
  });
  return () => deliver();
};

/** Lets `intercept` pass the coordinator's next decision to its log. */
const interceptDecision = (intercept) => {
  const { log } = opened(coordinator);
  const propose = log.propose.bind(log);
  vi.spyOn(log, 'propose').mockImplementation((batch) => {
    for (const proposal of batch) {
      if (proposal.context[0]?.step?.kind === 'decide') intercept(proposal, propose);
      else propose([proposal]);
    }
  });
};

const refuseProposals = ({ log, store }) =>
  vi.spyOn(log, 'propose').mockImplementation((batch) => {
    for (const { context } of batch)
      store.responder.onRefused(context, new NodeError('RESOURCE_EXHAUSTED', 'The log is busy.'));
  });

/** Returns a function that lists the aborts which coordinators have sent since, delivered or not. */
const recordAborts = () => {
  const { mock } = vi.spyOn(LeaderCalls.prototype, 'resolve');
  return () => mock.calls.flatMap(([, resolutions]) => resolutions.filter(({ commits }) => !commits));
};

beforeEach(async () => {
  cluster = new VirtualCluster(3, 3);
  running = IDS;
  await cluster.bootstrap(Object.fromEntries(IDS.map((id) => [id, { config: { leaderPlacement: 'spread' } }])));
  const { parts, forwarder } = cluster.nodes.n1;
  const names = Array.from({ length: 50 }, (_, i) => `k${i}`);
  keys = [PARTICIPANT, HOME].map((group) => names.find((key) => parts.router.groupOf(utf8(key)) === group));
  await cluster.settle(transact(forwarder, { writes: keys.map((key) => putOf(key, '1')) }));
  await pass(500);
  coordinator = leaderOf(HOME);
  expect(leaderOf(PARTICIPANT)).not.toBe(coordinator);
});

afterEach(() => {
  vi.restoreAllMocks();
  cluster.close();
});

test('a new leader of the home reports an acknowledged commit that it has not applied yet (rule 18)', async () => {
  const result = incrementBoth();
  const successor = await failOverAtNextApply(HOME);
  expect([(await result).ok, tableOf(HOME).records.size]).toEqual([true, 0]);
  const { attempt, index } = tableOf(PARTICIPANT).oldest;
  const inquiry = callsOf(successor).inquire(HOME, [{ attempt, group: PARTICIPANT, index }]);
  expect((await cluster.settle(inquiry)).decisions).toEqual(['commit']);
  expect(await finalValues()).toEqual(['2', '2']);
});

test('a new leader of a participant confirms a resolve only after it has applied the part', async () => {
  const attempt = { home: HOME, term: opened(coordinator).log.leaderTerm(HOME), counter: 1000 };
  const txn = txnOf({ writes: [incrementOf(keys[0])] });
  const vote = callsOf(leaderOf(PARTICIPANT)).prepare({
    group: PARTICIPANT,
    attempt,
    txn,
    mayWait: true,
    timeoutMs: 1000,
  });
  const successor = await failOverAtNextApply(PARTICIPANT);
  expect(tableOf(PARTICIPANT).parts.size).toBe(0);
  await cluster.settle(
    callsOf(successor).resolve(PARTICIPANT, [{ attempt, index: (await vote).index, commits: true }]),
  );
  expect(await finalValues()).toEqual(['2', '1']);
});

test('a deposed coordinator does not abort a decision that its successor commits', async () => {
  const aborts = recordAborts();
  interceptDecision((proposal, propose) => {
    for (const other of othersOf(coordinator)) cluster.wires.hold(other, coordinator, 3_600_000);
    propose([proposal]);
  });
  expect(await cluster.settle(incrementBoth())).toMatchObject({ code: 'COMMIT_TIMEOUT' });
  await pass(200);
  running = othersOf(coordinator);
  expect([await finalValues(), aborts()]).toEqual([['2', '2'], []]);
});

test.each([
  ['can log no further entry', refuseProposals],
  ['shuts down', ({ store }) => store.drain()],
])('a coordinator that %s does not abort a decision that has timed out', async (_, stopWrites) => {
  const aborts = recordAborts();
  const { store } = opened(coordinator);
  interceptDecision((proposal, propose) => {
    propose([{ ...proposal, context: [] }]);
    stopWrites(opened(coordinator));
    store.responder.onRefused(proposal.context, new NodeError('COMMIT_TIMEOUT', 'The commit was not confirmed.'));
  });
  expect(await cluster.settle(incrementBoth())).toMatchObject({ code: 'COMMIT_TIMEOUT' });
  await pass(200);
  cluster.nodes[coordinator].kill();
  running = othersOf(coordinator);
  expect([await finalValues(), aborts()]).toEqual([['2', '2'], []]);
});

/** Starts a commit that has ranges but no writes. Its validation ends with `validated`. */
const commitWithoutWrites = () => {
  const { txns, router } = cluster.nodes[coordinator].parts;
  const request = requestOf({ checks: keys.map((key) => check(key, 'present')) });
  const { promise, resolve: validated } = Promise.withResolvers<void>();
  const split = splitTxn(request.txn, (key) => router.groupOf(key));
  return { result: txns.run(request, split, { validate: () => promise }).catch((error) => error), validated };
};

test('a commit without writes fails if its coordinator is cut off (rule 18)', async () => {
  const { result, validated } = commitWithoutWrites();
  await pass(100);
  cluster.partition(coordinator, othersOf(coordinator));
  validated();
  expect(await cluster.settle(result)).toBeInstanceOf(NodeError);
});

test('a commit without writes starts over if its coordinator has lost and regained the home (rule 18)', async () => {
  const { result, validated } = commitWithoutWrites();
  await pass(100);
  await cluster.moveLeader(HOME, othersOf(coordinator)[0]);
  await cluster.moveLeader(HOME, coordinator);
  expect(await cluster.settle(incrementBoth())).toMatchObject({ ok: true });
  validated();
  expect(await cluster.settle(result)).toBeInstanceOf(NodeError);
});

test('a slow attempt keeps its locks, also under a new leader of the participant', async () => {
  const deliver = delayVote();
  const result = incrementBoth();
  await pass(1000);
  await cluster.moveLeader(PARTICIPANT, coordinator);
  await pass(1000);
  deliver();
  expect(await cluster.settle(result)).toMatchObject({ ok: true });
  expect(await finalValues()).toEqual(['2', '2']);
});

test('a home that is deposed during its read barrier gives no decision', async () => {
  const { log } = opened(coordinator);
  const attempt = { home: HOME, term: log.leaderTerm(HOME) + 1, counter: 1 };
  const barrier = log.readBarrier.bind(log);
  // A barrier also succeeds on a follower, which does not know the running attempts.
  vi.spyOn(log, 'readBarrier').mockImplementationOnce(async (group) => {
    await new Promise((resolve) => cluster.clock.setTimer(100, resolve));
    await barrier(group);
  });
  const inquiry = callsOf(coordinator).inquire(HOME, [{ attempt, group: PARTICIPANT, index: 9 }]);
  await cluster.moveLeader(HOME, othersOf(coordinator)[0]);
  await expect(cluster.settle(inquiry)).rejects.toThrow('has changed its leader');
});

test('locks and commit records outlast lost calls and both leaders', async () => {
  const lost = new NodeError('UNAVAILABLE', 'The node did not respond.');
  for (const call of ['resolve', 'inquire']) vi.spyOn(LeaderCalls.prototype, call).mockRejectedValue(lost);
  expect(await cluster.settle(incrementBoth())).toMatchObject({ ok: true });
  await pass(25_000);
  for (const group of [HOME, PARTICIPANT]) await cluster.moveLeader(group, othersOf(leaderOf(group))[0]);
  expect([tableOf(PARTICIPANT).locks.size, tableOf(HOME).records.size]).toEqual([1, 1]);
  vi.restoreAllMocks();
  expect(await finalValues()).toEqual(['2', '2']);
});
