// Requests at a node that does not lead their group: forwarding, retries, and at-most-once writes.

import { noopMeter } from 'nori-observe';
import { Rng, VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { ForwardedRequestHandler } from '../../../src/core/forwarding/forwarded-request-handler.js';
import { RequestForwarder } from '../../../src/core/forwarding/request-forwarder.js';
import { LeaderLocator } from '../../../src/core/leaders/leader-locator.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import type { TxnResult } from '../../../src/domain/kv/txn.js';
import { limitsOf } from '../../../src/domain/memory-limits.js';
import { NodeError } from '../../../src/domain/node-error.js';
import type { GroupPeers } from '../../../src/ports/group-peers.js';
import type {
  KvOperations,
  ResultSink,
  ScanPage,
  TxnRequest,
  WriteIdentity,
  WriteRequest,
} from '../../../src/ports/kv.js';
import { testAdmission } from '../../adapters/support/admission.js';
import { utf8 } from '../fixture.js';
import { incrementOf, type TxnParts, transact } from '../txns.js';

const notLeader = (id?: string, term?: number): NodeError =>
  new NodeError('NOT_LEADER', 'another one', id ? { leader: { id, address: '', ...(term && { term }) } } : {});
const changing = new NodeError('UNAVAILABLE', 'changing', { retryAfterMs: 50 });
const identity: WriteIdentity = { clientId: 'ab'.repeat(16), sequence: 1, floor: 1, ageMs: 0 };
const GROUP = asGroupId(utf8('k')[0]!);
const REJECTED: TxnResult = { ok: false, reason: 'bounds', index: 0, current: { term: 1, index: 2 } };

/** A node that responds with the given results in order, and then repeats the last one. */
class FakeNode {
  readonly writes: WriteRequest[] = [];
  readonly txns: TxnRequest[] = [];
  /** It takes requests and never responds. */
  isFrozen = false;
  refusal = notLeader();
  constructor(public answers: (NodeError | 'done')[]) {}

  #answer(done: () => void, fail: (error: NodeError) => void): void {
    if (this.isFrozen) return;
    const next = this.answers.length > 1 ? this.answers.shift()! : this.answers[0]!;
    if (next === 'done') done();
    else {
      this.refusal = next;
      fail(next);
    }
  }

  get(_key: Uint8Array, _how: string, _deadlineMs: number, sink: ResultSink, tag: number): void {
    this.#answer(
      () => sink.value(tag, utf8('v'), 1, 2, 0),
      (error) => sink.failed(tag, error),
    );
  }

  scan(): Promise<ScanPage> {
    const entries = [{ key: utf8('k'), value: utf8('v'), version: { term: 1, index: 2 } }];
    return new Promise((resolve, reject) => this.#answer(() => resolve({ entries, nextToken: utf8('') }), reject));
  }

  txn(request: TxnRequest): Promise<TxnResult> {
    this.txns.push(request);
    return new Promise((resolve, reject) => this.#answer(() => resolve(REJECTED), reject));
  }

  write(request: WriteRequest): void {
    this.writes.push(request);
    this.#answer(
      () => request.operations.forEach(({ tag }) => void request.sink.written(tag, 1, 3, true)),
      (error) => request.operations.forEach(({ tag }) => void request.sink.failed(tag, error)),
    );
  }
}

interface Simulation {
  readonly clock: VirtualClock;
  readonly node: RequestForwarder;
  readonly leaders: LeaderLocator;
  readonly asked: string[];
}

/** @param lost the errors of the first calls, which are delivered but get no response */
const makeSimulation = (
  own: FakeNode,
  others: Record<string, FakeNode>,
  lost: (NodeError | undefined)[] = [],
  limits = limitsOf({}),
): Simulation => {
  const clock = new VirtualClock();
  const asked: string[] = [];
  const peers = {
    nodeId: 'n1',
    reachable: () => Object.keys(others),
    membersOf: () => Object.keys(others),
    forward: async (nodeId: string, request: Uint8Array) => {
      asked.push(nodeId);
      const answer = await new ForwardedRequestHandler(
        others[nodeId] as unknown as KvOperations,
        clock,
        testAdmission(clock),
      ).handle(request);
      const error = lost.shift();
      if (error !== undefined) throw error;
      return answer;
    },
  } as unknown as GroupPeers;
  const node = new RequestForwarder(own as unknown as KvOperations, clock, noopMeter, limits);
  const rng = new Rng(1);
  const calls = { reachable: peers.reachable, call: () => Promise.reject(changing) };
  // The local replica knows what its latest refusal has said.
  const log = { leaderOf: () => undefined, notLeader: () => own.refusal, awaitLeader: () => undefined };
  const leaders = new LeaderLocator({ ...peers, clock, log: () => log, calls: () => calls });
  node.connect(peers, { leaders, groupOf: (key) => asGroupId(key[0]!), randomBytes: (length) => rng.bytes(length) });
  return { clock, node, leaders, asked };
};

/** Runs an operation to completion in virtual time. */
const settle = async ({ clock }: Simulation, start: (sink: ResultSink) => void): Promise<string> => {
  let told: string | undefined;
  const say = (text: string): void => {
    told = told === undefined ? text : `${told}, ${text}`;
  };
  start({
    value: (_tag, value) => say(new TextDecoder().decode(value)),
    absent: () => say('absent'),
    written: (tag) => say(`written ${tag}`),
    failed: (_tag, error) => say(error.code),
  });
  for (let i = 0; i < 2000 && told === undefined; i++) {
    await new Promise((resolve) => setImmediate(resolve));
    clock.advance(25);
  }
  return told ?? 'nothing';
};

const read = (sim: Simulation): Promise<string> =>
  settle(sim, (sink) => sim.node.get(utf8('k'), 'lease', Number.POSITIVE_INFINITY, sink, 7));

const write = (sim: Simulation, who?: WriteIdentity): Promise<string> =>
  settle(sim, (sink) => {
    const put = { kind: 'put', value: utf8('v'), ttlMs: 0, ifAbsent: false, ifVersion: undefined } as const;
    const operations = [4, 5].map((tag) => ({ ...put, key: utf8(`k${tag}`), tag }));
    sim.node.write({ operations, identity: who, deadlineMs: Number.POSITIVE_INFINITY, sink, cancelled: false });
  });

const lostAnswer = (): NodeError => new NodeError('UNAVAILABLE', 'no answer', { isLost: true });

test('serves a request locally when this node leads', async () => {
  const sim = makeSimulation(new FakeNode(['done']), { n2: new FakeNode(['done']) });
  expect([await read(sim), await write(sim)]).toEqual(['v', 'written 4, written 5']);
  expect(sim.asked).toEqual([]);
});

test('forwards a request once when another node leads', async () => {
  const leader = new FakeNode(['done']);
  const sim = makeSimulation(new FakeNode([notLeader('n2')]), { n2: leader, n3: new FakeNode(['done']) });
  expect([await read(sim), await write(sim, identity)]).toEqual(['v', 'written 4, written 5']);
  expect(sim.asked).toEqual(['n2', 'n2']);
  expect(leader.writes[0]!.identity).toMatchObject({ clientId: identity.clientId, sequence: 1 });
});

test('a request that has queued is served locally if this node has taken over meanwhile', async () => {
  const own = new FakeNode([notLeader('n2')]);
  const sim = makeSimulation(own, { n2: new FakeNode(['done']) }, [], { ...limitsOf({}), forwardedOperations: 2 });
  const results = [read(sim), read(sim)];
  own.answers = ['done'];
  expect([await Promise.all(results), sim.asked]).toEqual([['v', 'v'], ['n2']]);
});

test('waits for an election and forwards to the new leader', async () => {
  const own = new FakeNode([notLeader('n2'), changing, notLeader('n3')]);
  const sim = makeSimulation(own, { n2: new FakeNode([changing]), n3: new FakeNode(['done']) });
  expect(await write(sim)).toBe('written 4, written 5');
  expect(sim.asked).toEqual(['n2', 'n3']);
});

test('a write without an identity is retried with the key that the forwarding node assigned (rule 9)', async () => {
  const leader = new FakeNode(['done']);
  const sim = makeSimulation(new FakeNode([notLeader('n2')]), { n2: leader }, [lostAnswer()]);
  expect([await write(sim), await write(sim)]).toEqual(['written 4, written 5', 'written 4, written 5']);
  const [first, retry, next] = leader.writes.map((request) => request.identity!);
  expect(first).toMatchObject({ sequence: 1, floor: 1, ageMs: 0 });
  expect({ ...retry, ageMs: 0 }).toEqual(first);
  expect(retry!.ageMs).toBeGreaterThan(0);
  expect(next).toEqual({ clientId: first!.clientId, sequence: 2, floor: 2, ageMs: 0 });
});

test('a write without an identity ends as OUTCOME_UNKNOWN if its retry is refused', async () => {
  const own = new FakeNode([notLeader('n2'), new NodeError('QUORUM_UNAVAILABLE', 'no quorum')]);
  const sim = makeSimulation(own, { n2: new FakeNode(['done']) }, [lostAnswer()]);
  expect(await write(sim)).toBe('OUTCOME_UNKNOWN, OUTCOME_UNKNOWN');
});

test('retries a write with an identity after its response is lost', async () => {
  const leader = new FakeNode(['done']);
  const sim = makeSimulation(new FakeNode([notLeader('n2')]), { n2: leader }, [lostAnswer()]);
  expect(await write(sim, identity)).toBe('written 4, written 5');
  expect(leader.writes.map((request) => request.identity!.ageMs > 0)).toEqual([false, true]);
});

test("after a lost response, reports only the write's own result and no refusal of a later attempt", async () => {
  const afterLoss = (...answers: NodeError[]): Promise<string> =>
    write(
      makeSimulation(new FakeNode([notLeader('n2'), ...answers]), { n2: new FakeNode(['done']) }, [lostAnswer()]),
      identity,
    );
  for (const code of ['RESOURCE_EXHAUSTED', 'CORRUPTION', 'STALE_SEQUENCE'] as const) {
    expect(await afterLoss(new NodeError(code, 'not now')), code).toBe('COMMIT_TIMEOUT, COMMIT_TIMEOUT');
  }
  expect(await afterLoss(changing), 'no leader until the end').toBe('COMMIT_TIMEOUT, COMMIT_TIMEOUT');
  expect(await afterLoss(new NodeError('VERSION_MISMATCH', 'no'))).toBe('VERSION_MISMATCH, VERSION_MISMATCH');
});

test('retries a write that certainly did not reach the leader', async () => {
  const leader = new FakeNode(['done']);
  const sim = makeSimulation(new FakeNode([notLeader('n2')]), { n2: leader }, [
    new NodeError('UNAVAILABLE', 'not sent'),
  ]);
  expect(await write(sim)).toBe('written 4, written 5');
});

test('returns final errors', async () => {
  const refused = new FakeNode([new NodeError('VERSION_MISMATCH', 'no')]);
  expect(await write(makeSimulation(new FakeNode([notLeader('n2')]), { n2: refused }))).toBe(
    'VERSION_MISMATCH, VERSION_MISMATCH',
  );
});

test('fails with the local refusal if no leader appears in time', async () => {
  const sim = makeSimulation(new FakeNode([notLeader()]), { n2: new FakeNode(['done']) });
  expect(await read(sim)).toBe('NOT_LEADER');
  expect(sim.asked).toEqual([]);
});

const frozen = (): FakeNode => Object.assign(new FakeNode(['done']), { isFrozen: true });

test.each([
  ['another node', notLeader('n3', 2)],
  ['this node', 'done'],
] as const)('requests that wait for a frozen leader are retried when %s takes over', async (_, afterwards) => {
  const own = new FakeNode([notLeader('n2', 1)]);
  const [n2, n3] = [frozen(), new FakeNode(['done'])];
  const sim = makeSimulation(own, { n2, n3 });
  sim.clock.setTimer(1_000, () => {
    own.answers = [afterwards];
    sim.leaders.note(GROUP, afterwards === 'done' ? 'n1' : 'n3', 2);
  });
  expect(await Promise.all([read(sim), write(sim)])).toEqual(['v', 'written 4, written 5']);
  expect(sim.clock.monotonic()).toBeLessThan(1_500);
  const retry = (afterwards === 'done' ? own : n3).writes.at(-1)!.identity!;
  expect({ ...retry, ageMs: 0 }).toEqual(n2.writes[0]!.identity);
  expect(retry.ageMs).toBeGreaterThanOrEqual(1_000);
});

test("follows the target's hint when the placement names the wrong leader", async () => {
  const others = { n2: new FakeNode([notLeader('n3', 2)]), n3: new FakeNode(['done']) };
  const sim = makeSimulation(new FakeNode([notLeader('n2')]), others);
  expect(await write(sim)).toBe('written 4, written 5');
  expect(sim.asked).toEqual(['n2', 'n3']);
});

test('does not take a hint from an earlier term for a failover', async () => {
  const n3 = frozen();
  const sim = makeSimulation(new FakeNode([notLeader('n2', 1)]), { n2: new FakeNode([notLeader('n3', 2)]), n3 });
  sim.clock.setTimer(1_000, () => sim.leaders.note(GROUP, 'n2', 1));
  expect(await write(sim)).toBe('nothing');
  expect(n3.writes).toHaveLength(1);
});

test('retries a write that a leader refuses because it is shutting down', async () => {
  const own = new FakeNode([notLeader('n2', 1), notLeader('n3', 2)]);
  const n2 = new FakeNode([new NodeError('UNAVAILABLE', 'shutting down')]);
  expect(await write(makeSimulation(own, { n2, n3: new FakeNode(['done']) }))).toBe('written 4, written 5');
});

const INCREMENT: TxnParts = { writes: [incrementOf('k')] };

/** The reason of a rejection, or the code of an error. */
const txn = (sim: Simulation, parts: TxnParts, who?: WriteIdentity): Promise<string> =>
  settle(sim, (sink) => {
    transact(sim.node, parts, { identity: who }).then(
      (result) => sink.value(0, utf8(result.ok ? 'ok' : result.reason), 0, 0, 0),
      (error: NodeError) => sink.failed(0, error),
    );
  });

test.each([
  ['another node', notLeader('n3', 2)],
  ['this node', 'done'],
] as const)('a transaction keeps its assigned key when %s takes over from a frozen leader', async (_, afterwards) => {
  const own = new FakeNode([notLeader('n2', 1)]);
  const [n2, n3] = [frozen(), new FakeNode(['done'])];
  const sim = makeSimulation(own, { n2, n3 });
  sim.clock.setTimer(1_000, () => {
    own.answers = [afterwards];
    sim.leaders.note(GROUP, afterwards === 'done' ? 'n1' : 'n3', 2);
  });
  expect(await txn(sim, INCREMENT)).toBe('bounds');
  const [first, retry] = [n2.txns[0]!, (afterwards === 'done' ? own : n3).txns.at(-1)!];
  expect(first.identity).toMatchObject({ sequence: 1, ageMs: 0 });
  expect([retry.txn, { ...retry.identity, ageMs: 0 }]).toEqual([first.txn, first.identity]);
  expect(retry.identity!.ageMs).toBeGreaterThanOrEqual(1_000);
  own.answers = [notLeader('n3', 3)];
  await txn(sim, INCREMENT);
  expect(n3.txns.at(-1)!.identity).toMatchObject({ sequence: 2, floor: 2 });
});

test("after a lost response, only a transaction's stored errors are final, unless it has no writes", async () => {
  const afterLoss = (code: NodeError['code'], parts: TxnParts, who?: WriteIdentity): Promise<string> => {
    const own = new FakeNode([notLeader('n2'), new NodeError(code, 'no')]);
    return txn(makeSimulation(own, { n2: new FakeNode(['done']) }, [lostAnswer()]), parts, who);
  };
  for (const code of ['NOT_A_NUMBER', 'OUT_OF_RANGE', 'INVALID_ARGUMENT'] as const) {
    expect(await afterLoss(code, INCREMENT)).toBe(code);
  }
  expect(await afterLoss('QUORUM_UNAVAILABLE', INCREMENT)).toBe('OUTCOME_UNKNOWN');
  expect(await afterLoss('QUORUM_UNAVAILABLE', INCREMENT, identity)).toBe('COMMIT_TIMEOUT');
  expect(await afterLoss('QUORUM_UNAVAILABLE', { reads: ['k'] }, identity)).toBe('QUORUM_UNAVAILABLE');
});
