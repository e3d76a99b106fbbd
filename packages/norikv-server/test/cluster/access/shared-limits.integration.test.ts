// Every limit of a worker, while one user exhausts it. A new limit fails here until it has a row.
import { expect, test } from 'vitest';
import { LIMITS } from '../../../src/domain/memory-limits.js';
import { permissions } from '../../adapters/support/access.js';
import { testLink } from '../../adapters/support/admission.js';
import { check, incrementOf, putOf } from '../../core/txns.js';
import { identityOf } from '../../domain/dedup/machines.js';
import { queryOf } from '../../wiring/watcher.js';
import { startAdmission, startCluster, startPort, USERS } from './limit-fixtures.js';

const KIB = 1024;
const MIB = 1024 * KIB;
const NOTHING = new Uint8Array(0);
const text = (bytes: number): string => 'x'.repeat(bytes);
const UPGRADE = {
  connection: 'upgrade',
  upgrade: 'websocket',
  'sec-websocket-version': '13',
  'sec-websocket-key': btoa(text(16)),
};

// A scenario starts a node with the given limits. Its `take` gets one more unit for a user, or resolves with false.

const onPort = (name, takerOf) => async (limits) => {
  const port = await startPort(name, limits);
  return { ...port, take: takerOf(port) };
};

const inCluster = (takerOf) => async (limits) => {
  const fixture = await startCluster(limits);
  return { ...fixture, take: await takerOf(fixture) };
};

/** Each unit is another account, as of another connection, that wants more than any account may have. */
const inBudget = (kind, share, amount) => (limits) => {
  const { admission, holdings } = startAdmission(limits);
  const take = (user) => {
    const account = admission.open(kind, testLink());
    account.holdFor(user);
    return account[share].take(amount);
  };
  return { holdings, take };
};

const restWatches = onPort('http', ({ node, open }) => {
  const watch = node.watch.bind(node);
  node.watch = (query) => ({ ...watch(query), next: firstBatchOnly(), close: () => {} });
  return async (user) => (await open(user, '/watch?key=a')) === 200;
});

const firstBatchOnly = () => {
  const batches = [{ changes: [], cursor: 'c', synced: true, reset: false, unreachableGroups: 0 }];
  return () => (batches.length > 0 ? Promise.resolve(batches.pop()) : new Promise(() => {}));
};

/** The first eight calls of a connection are never refused, so root has made those. */
const unaryCalls = onPort('rpc', ({ connect, put }) => {
  const session = connect();
  const crowded = (async () => {
    for (let i = 0; i < 8; i++) await put('root', session);
  })();
  return (user) => crowded.then(() => put(user, session));
});

const watches = inCluster(({ callerOf, gets }) => (user, i) => {
  const feed = callerOf(user).node.watch(queryOf({ keys: [String(i).padEnd(896)] }));
  return gets(feed.next(), 1);
});

const lockWaiters = inCluster(async ({ cluster, high, put, txn, gets }) => {
  await cluster.settle(put('root', high));
  return (user, i) => {
    const lock = { waiter: Buffer.from(String(i).padEnd(16)), ticket: 1, waitMs: 1500, leave: false };
    return gets(txn(user, { checks: [check(high, 'absent')], writes: [putOf(high, text(KIB), 10_000)] }, { lock }), 8);
  };
});

/** Each transaction locks a key on one node, and then waits on another, which coordinates it. */
const blockedTxns = inCluster(async ({ low, lockKey, txn, gets }) => {
  const locked = await lockKey();
  return (user, i) => gets(txn(user, { writes: [putOf(low + i, text(4 * KIB)), putOf(locked, '')] }), 30);
});

const blockedPuts = inCluster(async ({ lockKey, put, gets }) => {
  const locked = await lockKey();
  return (user) => gets(put(user, locked, text(KIB)));
});

const blockedGets = inCluster(async ({ lockKey, operationsOf, deadline, gets }) => {
  const locked = Buffer.from(await lockKey());
  return (user) => gets(operationsOf(user).get(locked, { consistency: 'lease', maxStalenessMs: 0 }, deadline()));
});

/** No time passes, so no scan completes. */
const scans = inCluster(({ operationsOf, deadline, gets }) => (user) => {
  const query = { prefix: NOTHING, token: NOTHING, limit: 0, consistency: 'linearizable', maxStalenessMs: 0 };
  return gets(operationsOf(user).scan({ ...query, countOnly: true, deadlineMs: deadline() }), 0);
});

const openSnapshot = ({ callerOf, deadline, gets }, user) => {
  const txn = { checks: [], reads: [], writes: [], openView: 'snapshot' };
  return gets(callerOf(user).node.txn({ txn, deadlineMs: deadline(), cancelled: false }), 50);
};

const snapshots = inCluster(async (fixture) => {
  await fixture.changeUser({ kind: 'add', name: 'shop', ...permissions([]), tokens: [] });
  return (user) => openSnapshot(fixture, user);
});

/** Each unit is a new client, whose stored result has a value. */
const newClients = inCluster(async ({ cluster, high, put, txn, gets }) => {
  await cluster.settle(put('root', high, text(2 * KIB)));
  const parts = { reads: [high], writes: [incrementOf(`${high}n`)] };
  return (user, i) => gets(txn(user, parts, {}, identityOf(i + 1, 1)), 100);
});

/** The limit, a value for it, and a scenario. */
const RESERVED = [
  [
    'rpcConnections',
    64,
    onPort(
      'rpc',
      ({ connect, put }) =>
        (user) =>
          put(user, connect()),
    ),
  ],
  [
    'httpConnections',
    64,
    onPort(
      'http',
      ({ open }) =>
        async (user) =>
          (await open(user, '/metrics')) === 200,
    ),
  ],
  ['restWatches', 32, restWatches],
  [
    'eventSockets',
    32,
    onPort(
      'http',
      ({ open }) =>
        async (user) =>
          (await open(user, '/ws/events', UPGRADE)) === 101,
    ),
  ],
  ['unaryCalls', 96, unaryCalls],
  ['requestBytes', 12 * MIB, inBudget('call', 'requests', 256 * KIB)],
  ['operations', 4096, inBudget('stream', 'operations', 128)],
  ['responseBytes', 12 * MIB, inBudget('call', 'responses', 256 * KIB)],
  ['watchResponseBytes', 12 * MIB, inBudget('watch', 'responses', 256 * KIB)],
  ['waiters', 8192, inBudget('stream', 'waiters', 256)],
  ['dedupBytes', MIB, newClients],
  ['queuedScans', 32, scans],
  ['preparedBytes', 200 * KIB, blockedTxns],
  ['coordinatedBytes', 200 * KIB, blockedTxns],
  ['coordinatedParts', 64, blockedTxns],
  ['keyWaiterBytes', 40 * KIB, blockedPuts],
  ['keyWaiters', 32, blockedGets],
  ['snapshots', 32, snapshots],
  ['watches', 32, watches],
  ['watchedKeyBytes', 32 * KIB, watches],
  ['lockWaiters', 32, lockWaiters],
  ['lockWaiterBytes', 40 * KIB, lockWaiters],
];

/** The limits that no client can hold, and why. */
const UNRESERVED = {
  windowBytes: 'the windows of all senders shrink alike',
  peerOutboxBytes: 'the peer empties it',
  forwardedOperations: 'the leader responds, and the polls of locks do not count',
  forwardedBytes: 'the leader responds, and refuses polls beyond lockWaiterBytes',
  leaderlessOperations: 'those groups serve nobody',
  leaderlessBytes: 'those groups serve nobody',
  queuedWriteBytes: 'the log empties it',
  queuedWrites: 'the log empties it',
  proposalPoolBytes: 'a commit frees it',
  proposedBytes: 'a commit frees it',
  proposedEntries: 'a commit frees it',
  unappliedBytes: 'applying frees it',
  diskReadBytes: 'the disk frees it',
  queuedReads: 'the disk empties it',
  pendingBarriers: 'a quorum confirms them together',
  waitingChangeBytes: 'reads are only paced',
  evictedOutcomeBytes: 'only retries read it',
  dueKeyBytes: 'the storage has the other keys',
  rangeDeleteKeys: 'it is the size of one transaction',
  readSetBytes: 'the oldest runs repeat',
  overlayBytes: 'the oldest snapshot ends',
};

const leak = async (take, user: string, counter = { i: 0 }): Promise<number> => {
  let count = 0;
  while (await take(user, counter.i++)) expect(++count, `${user} is refused in the end`).toBeLessThan(1000);
  return count;
};

test('every limit has a row', () => {
  const hasReserve = (name: string): boolean => ['reserve', 'budget'].includes(LIMITS[name].sharing);
  const names = Object.keys(LIMITS).sort();
  expect(RESERVED.map(([name]) => name).sort()).toEqual(names.filter(hasReserve));
  expect(Object.keys(UNRESERVED).sort()).toEqual(names.filter((name) => !hasReserve(name)));
});

test.each(RESERVED)('%s: two users leak, and a third and root still get in (rule 28)', async (limit, max, start) => {
  const { take, holdings } = await start({ [limit]: max });
  const counter = { i: 0 };
  const first = await leak(take, 'leaky', counter);
  const second = await leak(take, 'sloppy', counter);
  expect(second).toBeGreaterThan(0);
  expect(second).toBeLessThan(first / 3);
  for (const user of ['shop', 'shop', 'root']) expect(await take(user, counter.i++), user).toBe(true);
  const [largest] = (await holdings()).filter((each) => each.limit === limit);
  expect(largest).toMatchObject({ user: 'leaky', max });
  expect(largest.held).toBeGreaterThan(max / 2);
});

test('health warns before a limit is full, and names no user (rule 28)', async () => {
  const { cluster, entry, take } = await watches({ watches: 32 });
  const { service, logs } = entry;
  const warnings = () => service.status().problems.filter(({ code }) => code === 'LIMIT_NEAR');
  for (let i = 0; i < 26; i++) await take('leaky', i);
  await cluster.until(() => warnings().length > 0);
  expect(warnings()).toMatchObject([
    { message: `Clients hold 81% of the limit 'watches' on node ${service.status().nodeId}: 26 of 32.` },
  ]);
  expect(logs.join()).toContain('norikv top --keys');
});

test('a new leader lets a light user write, and still applies a retry once (rule 28)', async () => {
  const { cluster, entry, high, put, take, txn } = await newClients({ dedupBytes: MIB });
  const counter = { i: 0 };
  const count = await leak(take, 'leaky', counter);
  // Without an identity, the forwarding node is the new client: one for small writes, and one for large ones.
  for (const bytes of [1, 32 * KIB]) await cluster.settle(put('shop', `${high}shop`, text(bytes)));
  await cluster.moveLeader(2, entry.service.status().nodeId);
  await cluster.clock.advanceAsync(1000);
  const further = await leak(take, 'leaky', counter);
  expect(further).toBeLessThan(count / 3);
  for (let i = 0; i < 3; i++) expect(await take('shop', counter.i++)).toBe(true);
  const parts = { reads: [high], writes: [incrementOf(`${high}n`)] };
  const retry = await cluster.settle(txn('leaky', parts, {}, identityOf(1, 1, { ageMs: 100 })));
  expect(retry.writes[0].value).toBe(1n);
});

test("with several users, a group's own limit of locked keys has a reserve (rule 28)", async () => {
  const { low, lockKey, txn, gets, changeUser } = await startCluster({});
  for (const name of USERS) await changeUser({ kind: 'add', name, ...permissions([]), tokens: [] });
  const locked = await lockKey();
  let key = 0;
  const lock = (user, bytes) => gets(txn(user, { writes: [putOf(low + key++, text(bytes)), putOf(locked, '')] }), 100);
  for (const bytes of [1000 * KIB, 64 * KIB]) await leak((user) => lock(user, bytes), 'leaky');
  expect(await lock('shop', 128 * KIB)).toBe(true);
});

test("removing a user ends its snapshots, and no other's (rule 28)", async () => {
  const fixture = await startCluster({});
  for (const name of USERS) await fixture.changeUser({ kind: 'add', name, ...permissions([]), tokens: [] });
  for (const user of ['leaky', 'shop']) await openSnapshot(fixture, user);
  await fixture.changeUser({ kind: 'remove', name: 'leaky' });
  expect(await fixture.holdings()).toMatchObject([{ limit: 'snapshots', user: 'shop', held: 1 }]);
});
