// Lock queues on real stores in virtual time. The tests send the claims that an SDK would.
import { noopMeter } from 'nori-observe';
import { loadKeyHasher } from 'norikv-protocol';
import { expect, onTestFinished, test } from 'vitest';
import { InitRequests } from '../../../src/core/cluster/init-requests.js';
import { ForwardedRequestHandler } from '../../../src/core/forwarding/forwarded-request-handler.js';
import { RequestForwarder } from '../../../src/core/forwarding/request-forwarder.js';
import { Router } from '../../../src/core/requests/router.js';
import { KvService } from '../../../src/core/service/kv-service.js';
import { FEATURE_LEVEL } from '../../../src/domain/cluster/features.js';
import { evenRanges, SHARD_COUNT } from '../../../src/domain/cluster/groups.js';
import type { LockWait, Txn, TxnFailure, TxnResult, TxnSuccess } from '../../../src/domain/kv/txn.js';
import type { GroupPeers } from '../../../src/ports/group-peers.js';
import type { TxnRequest } from '../../../src/ports/kv.js';
import { testAdmission } from '../../adapters/support/admission.js';
import { get, locatorOf, locksOf, put, remove, utf8 } from '../fixture.js';
import { StoreCluster } from '../store-cluster.js';

const IDS = ['n1', 'n2', 'n3'];
const key = utf8('lock');
const unused = (): never => {
  throw new Error('not part of this test');
};
const tokenOf = (result: TxnResult) => (result as TxnSuccess).writes[0]!.version;
const claimOf = (name: string, ttlMs = 60_000): Txn => ({
  checks: [{ kind: 'absent', key }],
  reads: [],
  writes: [{ kind: 'put', key, value: utf8(name), ttlMs }],
});

/** Three nodes, of which the first leads. `holder` has the lock. */
const start = async (holderTtlMs?: number) => {
  const cluster = new StoreCluster(() => IDS);
  onTestFinished(() => cluster.close());
  await cluster.start(...IDS);
  const { clock } = cluster;
  const router = new Router(await loadKeyHasher(), evenRanges(SHARD_COUNT, 1));
  const services = IDS.map(
    () =>
      new KvService({
        clock,
        init: new InitRequests(clock),
        status: unused,
        cluster: unused,
        featureLevel: () => FEATURE_LEVEL,
      }),
  );
  const nodes = IDS.map((nodeId, at) => {
    const { store } = cluster.node(nodeId);
    const peers: GroupPeers = {
      nodeId,
      reachable: () => IDS,
      membersOf: () => IDS,
      initialMembersOf: () => IDS,
      scanPart: unused,
      readIndexes: unused,
      forward: (to, body) =>
        new ForwardedRequestHandler(services[IDS.indexOf(to)]!, clock, testAdmission(clock)).handle(body),
    };
    const locks = locksOf(store, clock);
    const others = { watch: unused, decommission: unused, check: unused };
    services[at]!.open({ router, store, peers, locks, ...others });
    const forwarder = new RequestForwarder(services[at]!, clock, noopMeter);
    forwarder.connect(peers, {
      leaders: locatorOf(peers, store.log, clock),
      groupOf: (of) => router.groupOf(of),
      randomBytes: (length) => new Uint8Array(length),
    });
    return { locks, forwarder };
  });
  let sequence = 0;
  const send = (txn: Txn, via = 0) => {
    const identity = { clientId: 'ab'.repeat(16), sequence: ++sequence, floor: 1, ageMs: 0 };
    const request: TxnRequest = { txn, identity, deadlineMs: Number.POSITIVE_INFINITY, cancelled: false };
    const retry = () => nodes[via]!.forwarder.txn(request);
    const result = retry();
    result.catch(() => {});
    const disconnect = (): void => {
      request.cancelled = true;
      request.onCancel?.();
    };
    return Object.assign(result, { retry, disconnect });
  };
  const claim = (name: string, lock: Partial<LockWait> = {}, via = 0) => {
    const waiter = utf8(name === '' ? '' : name.padEnd(16));
    return send({ ...claimOf(name), lock: { waiter, ticket: 0, waitMs: 2_000, leave: false, ...lock } }, via);
  };
  const done = <T>(work: Promise<T>): Promise<T> => cluster.complete(work);
  const leader = () => services[IDS.findIndex((id) => cluster.node(id).store.leads(router.groupOf(key)))]!;
  await done(send(claimOf('holder', holderTtlMs)));
  return {
    cluster,
    nodes,
    leader,
    send,
    claim,
    done,
    /** Takes a ticket, and returns the function that polls with it. */
    join: async (name: string, via = 0) => {
      const { ticket } = (await done(claim(name, {}, via))) as TxnFailure;
      return (lock?: Partial<LockWait>) => claim(name, { ticket: ticket!, ...lock }, via);
    },
    holder: async () => (await done(get(leader(), 'lock')))?.value,
    release: async () => {
      await cluster.pass(10);
      const released = await done(remove(leader(), 'lock'));
      await cluster.pass(10);
      return released;
    },
  };
};

test('serves waiters in the order of their tickets, with two entries for each handover', async () => {
  const { join, release, done } = await start();
  const waiters = [await join('a'), await join('b', 1), await join('c')];
  const indexes: number[] = [];
  for (const poll of waiters
    .reverse()
    .map((each) => each())
    .reverse()) {
    indexes.push((await release()).index, tokenOf(await done(poll)).index);
  }
  expect(indexes.map((index) => index - indexes[0]!)).toEqual([0, 1, 2, 3, 4, 5]);
});

test('the next claim commits together with the release', async () => {
  const { cluster, join, leader, done } = await start();
  const poll = (await join('a'))();
  await cluster.pass(10);
  const endMs = (work: Promise<unknown>) => work.then(() => cluster.clock.monotonic());
  const [releasedMs, acquiredMs] = await done(Promise.all([remove(leader(), 'lock'), poll].map(endMs)));
  expect([(await poll).ok, acquiredMs]).toEqual([true, releasedMs]);
});

test('a waiter between two polls keeps its place against newcomers and tryLock', async () => {
  const { join, release, claim, done, holder } = await start();
  const poll = await join('a');
  expect(await done(poll())).toMatchObject({ ok: false, ticket: expect.any(Number) });
  await release();
  (await join('b'))();
  expect(await done(claim(''))).toEqual({ ok: false, reason: 'check', index: 0 });
  await done(poll());
  expect(await holder()).toBe('a');
});

test('silent waiters all lose their places within a second', async () => {
  const { cluster, join, release, holder } = await start();
  for (const name of 'abcde') await join(name);
  (await join('live'))();
  await release();
  await cluster.pass(1_100);
  expect(await holder()).toBe('live');
});

test.each([0, 1])('waiters that disconnect or leave are skipped at once, through node %i', async (via) => {
  const { cluster, join, release, holder } = await start();
  const [gone, leaving] = [(await join('gone', via))(), await join('leaving', via)];
  const open = leaving();
  (await join('live'))();
  await cluster.pass(10);
  gone.disconnect();
  leaving({ leave: true });
  await release();
  expect(await holder()).toBe('live');
  expect(await open).not.toHaveProperty('ticket');
});

test('the first waiter gets a lock that expires, or that a transaction deletes', async () => {
  const { cluster, join, send, holder } = await start(500);
  const first = (await join('a'))();
  (await join('b'))();
  await cluster.pass(600);
  expect((await first).ok).toBe(true);
  send({ checks: [], reads: [], writes: [{ kind: 'delete', key }] });
  await cluster.pass(20);
  expect(await holder()).toBe('b');
});

test('a put of the key is no release, and leaves the polls open', async () => {
  const { cluster, join, leader, release, done } = await start();
  const poll = (await join('a'))();
  await cluster.pass(10);
  await done(put(leader(), 'lock', 'holder', { ttlMs: 60_000 }));
  await release();
  expect((await done(poll)).ok).toBe(true);
});

test('a poll notices that a put has shortened the TTL', async () => {
  const { join, leader, done } = await start();
  const poll = await join('a');
  await done(put(leader(), 'lock', 'holder', { ttlMs: 200 }));
  expect((await done(poll())).ok).toBe(true);
});

test('a waiter that missed its response gets the same token with a new TTL, and releases by leaving', async () => {
  const { join, release, done, holder } = await start();
  const poll = await join('a');
  const missed = poll();
  await release();
  await done(poll({ leave: true, mayReturn: true }));
  expect(await done(missed.retry())).toEqual(await missed);
  const [before, after] = [await missed, await done(poll())].map((result) => (result as TxnSuccess).writes[0]!);
  expect(after!.version).toEqual(before!.version);
  expect(after!.expiresAtMs).toBeGreaterThan(before!.expiresAtMs);
  await done(poll({ leave: true }));
  expect(await holder()).toBeUndefined();
});

test('a handover behind a release that fails creates no second holder (rule 17)', async () => {
  const { cluster, join, leader, done, holder } = await start();
  const poll = (await join('a'))();
  const ifVersion = await done(get(leader(), 'lock'));
  await cluster.pass(10);
  await done(Promise.allSettled([put(leader(), 'lock', 'other'), remove(leader(), 'lock', { ifVersion })]));
  expect([(await done(poll)).ok, await holder()]).toEqual([false, 'other']);
});

test('a former holder can neither renew nor release the key of the next one', async () => {
  const { cluster, join, release, leader, done, holder } = await start();
  // With its lease, the leader reads the key while the put is still in flight.
  await cluster.pass(300);
  const poll = await join('a');
  poll();
  await release();
  void put(leader(), 'lock', 'other');
  expect([(await done(poll())).ok, (await done(poll())).ok]).toEqual([false, false]);
  await done(poll({ leave: true }));
  expect(await holder()).toBe('other');
});

test("a waiter that leaves does not release the holder's lock (rule 17)", async () => {
  const { join, release, done, holder } = await start();
  (await join('a'))();
  await release();
  await done((await join('b'))({ leave: true }));
  expect(await holder()).toBe('a');
});

test('the retry of a poll that has renewed the lock gets its stored result (rule 17)', async () => {
  const { join, release, done } = await start();
  const poll = await join('a');
  poll();
  await release();
  const renewal = poll();
  const result = await done(renewal);
  expect([result.ok, await done(renewal.retry())]).toEqual([true, result]);
});

test.each([
  ['leaves releases', undefined],
  ['disconnects keeps', 'a'],
])('a waiter that %s the lock of a claim in flight (rule 17)', async (_, expected) => {
  const { cluster, join, release, holder } = await start();
  const poll = await join('a', 1);
  await release();
  const resume = cluster.node('n1').store.writes.pause();
  const open = poll();
  await cluster.pass(10);
  if (expected === undefined) poll({ leave: true });
  else open.disconnect();
  await cluster.pass(10);
  resume();
  await cluster.pass(20);
  expect(await holder()).toBe(expected);
});

test('a new leader hands no released lock to a newcomer before earlier waiters can return (rule 17)', async () => {
  const { cluster, join, release, done, holder } = await start();
  await join('gone');
  const earlier = await join('earlier');
  await done(cluster.node('n1').log.transferLeaderships());
  (await join('newcomer'))();
  await release();
  await done(earlier());
  expect(await holder()).toBe('earlier');
});

test('the retry of a tryLock that is in flight gets its result', async () => {
  const { release, claim, done } = await start();
  await release();
  const attempt = claim('');
  const [first, second] = await done(Promise.all([attempt, attempt.retry()]));
  expect(tokenOf(second)).toEqual(tokenOf(first));
});

test('a new leader restores the order from tickets, and knows the result of an earlier claim', async () => {
  const { cluster, join, release, done, holder } = await start();
  const granted = (await join('a'))();
  const [b, c] = [await join('b'), await join('c')];
  await release();
  const open = b();
  await done(cluster.node('n1').log.transferLeaderships());
  expect((await done(open)).ok).toBe(false);
  expect(await done(granted.retry())).toEqual(await granted);
  await release();
  (await join('newcomer'))();
  c();
  await cluster.pass(200);
  await done(b());
  expect(await holder()).toBe('b');
  await release();
  expect(await holder()).toBe('c');
});

test('a shutdown ends open polls and refuses new ones', async () => {
  const { cluster, nodes, join, done } = await start();
  const polls = [await join('a'), await join('b', 1)];
  const open = polls.map((poll) => poll());
  await cluster.pass(10);
  nodes[1]!.forwarder.polls.close();
  nodes[0]!.locks.close();
  await expect(open[0]).rejects.toMatchObject({ code: 'UNAVAILABLE' });
  await expect(open[1]).rejects.toMatchObject({ code: 'COMMIT_TIMEOUT' });
  for (const poll of polls) await expect(done(poll())).rejects.toThrow('shutting down');
});

test('refuses malformed claims, and waiters beyond the limit', async () => {
  const { send, claim, done } = await start();
  const lock = { waiter: new Uint8Array(16), ticket: 0, waitMs: 0, leave: false };
  await expect(send({ ...claimOf('a', 0), lock })).rejects.toThrow('with a TTL');
  await expect(send({ ...claimOf('a'), reads: [key], lock })).rejects.toThrow('must only check');
  await expect(claim('a', { waiter: utf8('a') })).rejects.toThrow('must have 16');
  await done(Promise.all(Array.from({ length: 10_000 }, (_, i) => claim(`w${i}`))));
  await expect(done(claim('a'))).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED', retryAfterMs: 500 });
});
