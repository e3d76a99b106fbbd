// The consistency check on three real stores, in virtual time. test/cli/check.release.test.ts covers repair and the
// meta group.
import { createHash } from 'node:crypto';
import { noopMeter } from 'nori-observe';
import { Rng } from 'nori-testkit';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { AtomicFile } from '../../../src/adapters/storage/atomic-file.js';
import { CheckCoordinator } from '../../../src/core/integrity/check-coordinator.js';
import { CheckParticipant, SESSION_IDLE_MS, SESSIONS_MAX } from '../../../src/core/integrity/check-participant.js';
import { CheckRecord } from '../../../src/core/integrity/check-record.js';
import { judge } from '../../../src/core/integrity/check-verdict.js';
import { votersOnly } from '../../../src/domain/cluster/group-config.js';
import { asGroupId, type GroupId } from '../../../src/domain/cluster/groups.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { type CheckStep, decodeCheckStep, replicaReport } from '../../../src/domain/peer-calls/check-step.js';
import type { CheckRequest, GroupCheck } from '../../../src/ports/check.js';
import { silentLogger } from '../../../src/ports/logger.js';
import type { Storage } from '../../../src/ports/storage.js';
import type { StoredValue } from '../../../src/ports/stored-value.js';
import { MIB, StoreCluster } from '../store-cluster.js';

const NODES = ['n1', 'n2', 'n3'];
const [GROUP, UNUSED] = [asGroupId(1), asGroupId(2)];
const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);

let cluster: StoreCluster;
let nodes: Map<string, { participant: CheckParticipant; record: CheckRecord; minority: Set<GroupId> }>;
let reachable: string[];
let damaged: Set<string>;
/** Runs before each peer call, and may fail it. */
let intercept: (nodeId: string, step: CheckStep) => unknown;
let sequence: number;
const gauges = new Map<string, number>();

const openRecord = async (nodeId: string, hasReplica = true) => {
  const minority = new Set<GroupId>();
  const record = new CheckRecord({
    file: new AtomicFile(cluster.disk(nodeId), '/tables/last-check'),
    onMinorityChanged: (group, isMinority) => void (isMinority ? minority.add(group) : minority.delete(group)),
    nowMs: () => cluster.clock.now(),
    meter: { ...noopMeter, gauge: (name) => ({ set: (value) => gauges.set(`${nodeId} ${name}`, value) }) },
    logger: silentLogger,
  });
  await record.load(() => hasReplica);
  return { record, minority };
};

const startParticipant = async (nodeId: string): Promise<void> => {
  const { store } = cluster.node(nodeId);
  const { record, minority } = await openRecord(nodeId);
  const repairs = { isDamaged: () => damaged.has(nodeId), rebuild: unused, status: unused };
  const createHasher = () => createHash('sha256');
  const participant = new CheckParticipant({ store, meta: store, repairs, record, createHasher, clock: cluster.clock });
  store.subscribe(participant);
  nodes.get(nodeId)?.participant.close();
  nodes.set(nodeId, { participant, record, minority });
};

const unused = (): never => {
  throw new Error('not used in this test');
};

const write = (key: string, value: Uint8Array | undefined, ttlMs = 0): void =>
  cluster.node('n1').store.writes.write(GROUP, {
    operations: [
      {
        kind: value === undefined ? 'delete' : 'put',
        ...{ key: utf8(key), value: value ?? new Uint8Array(), ttlMs, ifAbsent: false, ifVersion: undefined, tag: 0 },
      },
    ],
    identity: { clientId: String(sequence % 7).repeat(32), sequence: ++sequence, floor: sequence >>> 1, ageMs: 0 },
    deadlineMs: Number.POSITIVE_INFINITY,
    cancelled: false,
    sink: { value() {}, absent() {}, written() {}, failed() {} },
  });

/** Writes every few milliseconds, until the returned function is called. */
const startLoad = (rng: Rng): (() => void) => {
  const next = () =>
    cluster.clock.setTimer(1 + rng.int(5), () => {
      write(`load ${rng.int(200)}`, rng.int(5) === 0 ? undefined : rng.bytes(100), rng.int(2) * rng.int(300));
      timer = next();
    });
  let timer = next();
  return () => timer.cancel();
};

const run = async (request: Partial<CheckRequest>, nodeId = 'n2', signal = new AbortController().signal) => {
  const call = async (to: string, _method: number, body: Uint8Array): Promise<Uint8Array> => {
    // Each node gets its steps at another time.
    await new Promise<void>((resolve) => cluster.clock.setTimer(10 * NODES.indexOf(to), resolve));
    await intercept(to, decodeCheckStep(body));
    return nodes.get(to)!.participant.handle(body);
  };
  const coordinator = new CheckCoordinator({
    participant: nodes.get(nodeId)!.participant,
    peers: { nodeId, reachable: () => reachable, membersOf: () => NODES },
    calls: { reachable: () => reachable, call },
    state: () => ({ nodes: new Map(), groupIds: () => [GROUP, UNUSED].values() }),
    clock: cluster.clock,
  });
  const results: GroupCheck[] = [];
  for await (const event of coordinator.check(
    { groups: [GROUP], bytesPerSecond: 0, repair: false, ...request },
    signal,
  )) {
    if (event.type === 'result') results.push(event);
  }
  return results[0]!;
};

const check = (request: Partial<CheckRequest> = {}): Promise<GroupCheck> => cluster.complete(run(request));

const verdicts = ({ verdict, replicas }: GroupCheck): string[] => [verdict, ...replicas.map((each) => each.verdict)];

const EQUAL = ['equal', 'agrees', 'agrees', 'agrees'];
const N3_UNCHECKED = ['incomplete', 'agrees', 'agrees', 'unchecked'];
const N3_MINORITY = ['diverged', 'agrees', 'agrees', 'minority'];

/** Stores the key `b` again on one node only, past the log. */
const rewrite = (storage: Storage, change: Partial<StoredValue>, key = 'b'): void => {
  const { value, term, index, expiresAtMs } = { ...storage.get(GROUP, utf8('b'))!, ...change };
  storage.stagePut(GROUP, utf8(key), value, term, index, expiresAtMs);
  storage.commit();
};

const remove = (storage: Storage): void => {
  storage.stageDelete(GROUP, utf8('b'));
  storage.commit();
};

const storageOf = (nodeId: string): Storage => cluster.node(nodeId).store.storage;

beforeEach(async () => {
  cluster = new StoreCluster(() => NODES);
  [nodes, reachable, damaged, intercept, sequence] = [new Map(), NODES, new Set(), () => {}, 0];
  await cluster.start(...NODES);
  for (const nodeId of NODES) await startParticipant(nodeId);
  for (const key of ['a', 'b', 'c']) write(key, utf8('value'));
  await cluster.pass(2_000);
});

afterEach(async () => {
  for (const { participant } of nodes.values()) participant.close();
  await cluster.close();
});

test('an idle group is compared without a log entry, and an unused one is not started', async () => {
  const { index } = cluster.node('n1').store.position(GROUP)!;
  const result = await check();
  expect(verdicts(result)).toEqual(EQUAL);
  expect(result).toMatchObject({ index, replicas: NODES.map(() => ({ keys: 3, bytes: 18 })) });
  expect(verdicts(await check({ groups: [UNUSED] }))).toEqual(EQUAL);
  expect(cluster.node('n1').store.position(GROUP)!.index).toBe(index);
  expect(NODES.map((nodeId) => cluster.node(nodeId).store.isBlank(UNUSED))).toEqual([true, true, true]);
});

test('a follower that has not learned the last commit yet is compared after a time entry', async () => {
  write('d', utf8('value'));
  while (storageOf('n1').get(GROUP, utf8('d')) === undefined) await cluster.pass(1);
  cluster.network.disconnect('n1', 'n3');
  write('e', utf8('value'));
  await cluster.pass(100);
  cluster.clock.setTimer(100, () => cluster.network.reconnect('n1', 'n3'));
  const { index } = cluster.node('n1').store.position(GROUP)!;
  const result = await check();
  expect([...verdicts(result), result.index]).toEqual([...EQUAL, index + 1]);
});

test.each<[string, (storage: Storage) => void]>([
  ['another value', (storage) => rewrite(storage, { value: utf8('valuf') })],
  ['another term', (storage) => rewrite(storage, { term: 99 })],
  ['another index', (storage) => rewrite(storage, { index: 99 })],
  ['another expiry', (storage) => rewrite(storage, { expiresAtMs: cluster.clock.now() + 3_600_000 })],
  ['an extra key', (storage) => rewrite(storage, {}, 'z')],
  ['a missing key', remove],
  [
    'a byte moved from the value to the key',
    (storage) => {
      rewrite(storage, { value: utf8('alue') }, 'bv');
      remove(storage);
    },
  ],
])('finds a replica with %s, under load', async (_name, diverge) => {
  diverge(storageOf('n3'));
  const stop = startLoad(new Rng(1));
  expect(verdicts(await check().finally(stop))).toEqual(N3_MINORITY);
  expect(NODES.map((nodeId) => nodes.get(nodeId)!.record.status().diverged)).toEqual([[], [], [GROUP]]);
});

test('an expired key that only one replica still stores is no difference', async () => {
  rewrite(storageOf('n3'), { expiresAtMs: cluster.node('n3').store.groupTimeMs(GROUP) }, 'z');
  expect(verdicts(await check())).toEqual(EQUAL);
});

test('concurrent checks raise no false alarm under writes with short TTLs, flushes and compactions', async () => {
  const rng = new Rng(2);
  const stop = startLoad(rng);
  // Between capture and hash, keys expire and compactions drop them. Node n1 never flushes.
  intercept = async (nodeId, { kind }) => {
    if (nodeId === 'n3' && kind === 'hash') await storageOf('n3').flush();
  };
  const indexes = new Set<number>();
  for (let round = 0; round < 5; round++) {
    await cluster.complete(storageOf('n2').flush());
    const results = await cluster.complete(Promise.all(['n1', 'n2'].map((id) => run({ bytesPerSecond: 65_536 }, id))));
    expect(results.map(verdicts)).toEqual([EQUAL, EQUAL]);
    indexes.add(results[0]!.index);
  }
  stop();
  expect(indexes.size).toBe(5);
  expect(storageOf('n3').stats().levelTables.slice(1).some(Boolean)).toBe(true);
});

test('hashing keeps to the rate, and adds nothing to the block cache', async () => {
  const rng = new Rng(3);
  for (let at = 0; at < 256; at++) write(`large ${at}`, rng.bytes(4096));
  await cluster.pass(2_000);
  await cluster.complete(storageOf('n3').flush());
  const [startMs, cachedBytes] = [cluster.clock.monotonic(), storageOf('n3').cacheStats().bytes];
  expect(verdicts(await check({ bytesPerSecond: MIB / 4 }))).toEqual(EQUAL);
  expect((cluster.clock.monotonic() - startMs) / 1000).toBeCloseTo(4.2, 0);
  expect(storageOf('n3').cacheStats().bytes).toBe(cachedBytes);
});

const failCalls = (error: NodeError): void => {
  intercept = (nodeId) => (nodeId === 'n3' ? Promise.reject(error) : undefined);
};

test.each<[string, () => unknown]>([
  ['the node is down or unreachable', () => (reachable = ['n1'])],
  ['the node does not respond', () => failCalls(new NodeError('UNAVAILABLE', 'Timed out.', { isLost: true }))],
  ['the replica is damaged', () => damaged.add('n3')],
  ['the replica is behind', () => ['n1', 'n2'].map((nodeId) => cluster.network.disconnect(nodeId, 'n3'))],
])('a diverged replica is neither equal nor diverged if %s', async (reason, disturb) => {
  remove(storageOf('n3'));
  disturb();
  write('d', utf8('value'));
  await cluster.pass(500);
  const result = await check();
  expect(verdicts(result)).toEqual(N3_UNCHECKED);
  expect(result.replicas[2]!.reason).toContain(reason);
  expect(nodes.get('n3')!.record.status()).toEqual({ passedAtMs: undefined, diverged: [] });
});

test('a replica whose node restarts during the check is compared in another attempt', async () => {
  intercept = async (nodeId, { kind }) => {
    if (nodeId !== 'n3' || kind !== 'hash') return;
    intercept = () => {};
    await startParticipant('n3');
  };
  expect(verdicts(await check())).toEqual(EQUAL);
});

const installSnapshotOnN3 = async (): Promise<void> => {
  const { store } = cluster.node('n1');
  const { term, index } = store.position(GROUP)!;
  const snapshot = store.snapshots.take(GROUP, { term, index, config: votersOnly([1, 2, 3]) });
  await (await cluster.node('n3').store.snapshots.stage(GROUP, snapshot.read(0))).install();
  snapshot.release();
};

test('a verdict on a state that a snapshot has replaced meanwhile is not recorded', async () => {
  remove(storageOf('n3'));
  intercept = (nodeId, { kind }) => nodeId === 'n3' && kind === 'finish' && installSnapshotOnN3();
  expect(verdicts(await check())).toEqual(N3_MINORITY);
  expect(nodes.get('n3')!.record.status().diverged).toEqual([]);
});

test.each<[string, () => Promise<unknown>]>([
  ['a snapshot replaces the replica', installSnapshotOnN3],
  ['the replica is removed', () => cluster.node('n3').log.retire(GROUP)],
  ['the replica was removed before the restart', () => openRecord('n3', false)],
  ['the replica is equal again', () => run({})],
])('a verdict survives restarts until %s', async (_name, heal) => {
  remove(storageOf('n3'));
  await check();
  await startParticipant('n3');
  expect([...nodes.get('n3')!.minority]).toEqual([GROUP]);
  write('b', utf8('new'));
  await cluster.pass(1_000);
  await cluster.complete(heal());
  await nodes.get('n3')!.record.close();
  const { record, minority } = await openRecord('n3');
  expect([record.status().diverged, minority.size]).toEqual([[], 0]);
});

test('without a majority, all replicas are disputed and none is rebuilt', async () => {
  remove(storageOf('n2'));
  rewrite(storageOf('n3'), { term: 99 });
  expect(verdicts(await check({ repair: true }))).toEqual(['diverged', 'disputed', 'disputed', 'disputed']);
  for (const { record, minority } of nodes.values())
    expect([record.status().diverged, minority.size]).toEqual([[GROUP], 0]);
});

test('a check without a majority does not overrule an earlier verdict on the minority', async () => {
  remove(storageOf('n3'));
  await check();
  reachable = ['n3'];
  expect(verdicts(await check())).toEqual(['diverged', 'unchecked', 'disputed', 'disputed']);
  expect(NODES.map((nodeId) => nodes.get(nodeId)!.minority.size)).toEqual([0, 0, 1]);
});

test.each([
  ['aab--', ['diverged', 'disputed', 'disputed', 'disputed', 'unchecked', 'unchecked']],
  ['aa---', ['incomplete', 'unchecked', 'unchecked', 'unchecked', 'unchecked', 'unchecked']],
  ['baaac', ['diverged', 'minority', 'agrees', 'agrees', 'agrees', 'minority']],
  ['aabb', ['diverged', 'disputed', 'disputed', 'disputed', 'disputed']],
  ['a', ['equal', 'agrees']],
])('a majority is one of all replicas: hashes %s', (hashes, expected) => {
  const reports = [...hashes].map((hash) => replicaReport(hash === '-' ? 'failed' : 'hashed', { hash }));
  expect(verdicts(judge(GROUP, new Map(reports.map((report, at) => [`n${at}`, report]))))).toEqual(expected);
});

const armN3 = async (count: number): Promise<string[]> => {
  const { participant } = nodes.get('n3')!;
  const arm = (_: unknown, at: number) => participant.run({ kind: 'arm', session: `${at}`, group: GROUP, timeMs: 0 });
  return (await Promise.all(Array.from({ length: count }, arm))).map(({ state }) => state);
};

test('a cancelled check frees its sessions and records nothing', async () => {
  const cancel = new AbortController();
  intercept = (_nodeId, { kind }) => kind === 'hash' && cancel.abort(new Error('cancelled'));
  await expect(cluster.complete(run({ bytesPerSecond: 1 }, 'n2', cancel.signal))).rejects.toThrow('cancelled');
  await cluster.pass(100);
  expect(await armN3(SESSIONS_MAX)).not.toContain('failed');
  expect(nodes.get('n3')!.record.status().passedAtMs).toBeUndefined();
});

/** When each node shows that a check has passed. Its status and its metric must agree. */
const passes = (): number[] =>
  NODES.map((nodeId) => {
    const { passedAtMs = 0 } = nodes.get(nodeId)!.record.status();
    expect(gauges.get(`${nodeId} norikv_last_check_timestamp_seconds`)).toBe(passedAtMs / 1000);
    return passedAtMs;
  });

/** Checks all groups, and calls `disturb` when the first with data has been found equal. */
const checkAllUntil = (disturb: (cancel: AbortController) => void): Promise<unknown> => {
  const cancel = new AbortController();
  intercept = (_nodeId, step) => step.kind === 'arm' && step.group === UNUSED && disturb(cancel);
  return cluster.complete(run({ groups: [] }, 'n2', cancel.signal));
};

test.each<[string, () => unknown]>([
  ['has only some groups', () => check({ groups: [GROUP, UNUSED] })],
  ['is cancelled', () => expect(checkAllUntil((cancel) => cancel.abort(new Error('stop')))).rejects.toThrow('stop')],
  ['fails', () => expect(checkAllUntil(() => nodes.get('n2')!.participant.close())).rejects.toThrow('shutting down')],
  ['meets a damaged replica', () => damaged.add('n3') && check({ groups: [] })],
  ['misses a node', () => (reachable = ['n1', 'n2']) && check({ groups: [] })],
])('a check that %s is not recorded as passed', async (_, incomplete) => {
  await check({ groups: [] });
  const before = passes();
  expect(before).not.toContain(0);
  await cluster.pass(1000);
  await incomplete();
  expect(passes()).toEqual(before);
});

test('a passed check outlasts a restart, and no node takes a divergence for one', async () => {
  await check({ groups: [] });
  const [n1, n2, n3] = passes();
  await startParticipant('n3');
  expect(passes()).toEqual([n1, n2, n3]);
  remove(storageOf('n3'));
  await check({ groups: [] });
  await nodes.get('n3')!.participant.run({ kind: 'passed' });
  await startParticipant('n3');
  expect(passes()).toEqual([n1, n2, 0]);
});

test('the sessions of dead coordinators are limited, and expire', async () => {
  await armN3(SESSIONS_MAX);
  expect((await check()).replicas[2]!.reason).toContain('busy');
  await cluster.pass(SESSION_IDLE_MS);
  expect(verdicts(await check())).toEqual(EQUAL);
});
