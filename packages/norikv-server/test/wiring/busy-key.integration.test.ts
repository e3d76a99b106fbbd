// What a busy or long-held key does to other requests and to monitoring, on real nodes in virtual time.
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { metricsPage } from '../../src/adapters/http/metrics-page.js';
import { sleep } from '../../src/core/time/waiting.js';
import { LeaderCalls } from '../../src/core/txn/leader-calls.js';
import { NodeError } from '../../src/domain/node-error.js';
import { get, put, scanQuery, text, utf8 } from '../core/fixture.js';
import { check, incrementOf, putOf, touchOf, transact } from '../core/txns.js';
import { VirtualCluster } from './virtual-cluster.js';
import { syncedWatcher, Watcher } from './watcher.js';

const IDS = ['n1', 'n2', 'n3'];
const CALLERS = 40;

let cluster: VirtualCluster;
let serial = 0;

const nodes = () => Object.values(cluster.nodes);
const leaderOf = (group) => nodes().find(({ parts }) => parts.opened.store.leads(group));
const pass = (ms) => cluster.clock.advanceAsync(ms);
const run = (parts) => transact(cluster.nodes.n1.forwarder, parts);
const count = ({ forwarder }, prefix) => forwarder.scan(scanQuery({ prefix: utf8(prefix), countOnly: true }));
const problems = () =>
  nodes().flatMap(({ service }) => service.status().problems.filter(({ code }) => /^KEY/.test(code)));

/** A new key of the group. */
const keyIn = (group, prefix) => {
  const key = `${prefix}${serial++}`;
  return cluster.nodes.n1.parts.router.groupOf(utf8(key)) === group ? key : keyIn(group, prefix);
};

/** Each caller repeats a transaction. `during` returns how many of them complete while a request runs. */
const saturate = (partsOf) => {
  const done = new Array(CALLERS).fill(0);
  const total = () => done.reduce((sum, each) => sum + each);
  let isStopped = false;
  const callers = done.map(async (_, at) => {
    for (; !isStopped; done[at]++) expect((await run(partsOf())).ok).toBe(true);
  });
  return {
    done,
    during: async (request) => {
      const before = total();
      return (await cluster.settle(request.then(total))) - before;
    },
    stop: () => {
      isStopped = true;
      return cluster.settle(Promise.all(callers));
    },
  };
};

/** Starts a transaction that keeps running, with the key locked, until the returned function is called. */
const hold = async (key) => {
  const { prepare } = LeaderCalls.prototype;
  let deliver: () => void;
  vi.spyOn(LeaderCalls.prototype, 'prepare').mockImplementationOnce(async function (request) {
    const vote = await prepare.call(this, request);
    return new Promise((resolve) => {
      deliver = () => resolve(vote);
    });
  });
  const result = transact(leaderOf(3).service, { writes: [putOf(key, ''), putOf(keyIn(3, 'row:'), '')] });
  await pass(200);
  return () => {
    deliver();
    return cluster.settle(result);
  };
};

const start = async (leaderPlacement, ids = IDS) => {
  cluster = new VirtualCluster(ids.length, 3);
  await cluster.bootstrap(Object.fromEntries(ids.map((id) => [id, { config: { leaderPlacement } }])));
  await cluster.settle(run({ writes: [1, 2, 3].map((group) => putOf(keyIn(group, 'config:'), '')) }));
  const leaders = () => new Set([1, 2, 3].map(leaderOf));
  await cluster.until(() => !leaders().has(undefined) && leaders().size === (leaderPlacement === 'spread' ? 3 : 1));
  await pass(200);
  for (const node of nodes()) node.syncMs = 20;
};

const expectUnrelatedScansToPass = async () => {
  const counts = (prefix) => nodes().map(async (node) => (await count(node, prefix)).count);
  const finish = await hold(keyIn(1, 'ticket:'));
  const blocked = Promise.all(Array.from({ length: 8 }, () => counts('ticket:')).flat());
  await pass(150);
  expect(new Set(await cluster.settle(Promise.all(counts('config:'))))).toEqual(new Set([3]));
  await finish();
  expect(new Set(await cluster.settle(blocked))).toEqual(new Set([1]));
};

afterEach(() => {
  vi.restoreAllMocks();
  cluster.close();
});

describe.each(['spread', 'auto'])('with leader-placement %s', (placement) => {
  beforeEach(() => start(placement));

  test('plain requests and decisions pass the queue of a busy key, and starve no transaction', async () => {
    const { forwarder } = cluster.nodes.n2;
    const lock = keyIn(2, 'lock:');
    await cluster.settle(put(forwarder, lock, ''));
    const fenced = (group) => ({ checks: [check(lock, 'present')], writes: [putOf(keyIn(group, 'row:'), '')] });
    const load = saturate(() => ({ writes: [putOf(lock, ''), putOf(keyIn(3, 'row:'), '')] }));
    const requests = [
      () => run({ writes: [touchOf(lock, 60_000)] }),
      () => put(forwarder, lock, ''),
      () => get(forwarder, lock),
      () => run({ reads: [lock] }),
      () => count(cluster.nodes.n3, 'lock:'),
      () => run(fenced(1)),
    ];
    for (let i = 0; load.done.includes(0); i++) {
      expect(await load.during(requests[i % requests.length]())).toBeLessThanOrEqual(3);
      expect(Math.max(...load.done)).toBeLessThanOrEqual(2);
    }
    await load.stop();
  });

  test('fenced transactions run together, let a renewal pass, and do not keep their lock from expiring', async () => {
    const lock = keyIn(2, 'lock:');
    const version = await cluster.settle(put(cluster.nodes.n2.forwarder, lock, ''));
    const checks = [check(lock, version)];
    let [committed, mostLockers] = [0, 0];
    const callers = Array.from({ length: 12 }, async (_, at) => {
      await sleep(cluster.clock, 7 * at);
      while ((await run({ checks, writes: [putOf(keyIn(Math.min(3, 1 + at), 'row:'), '')] })).ok) {
        committed++;
        mostLockers = Math.max(mostLockers, leaderOf(2).parts.opened.store.tableOf(2).parts.size);
      }
    });
    await pass(300);
    expect(mostLockers).toBeGreaterThanOrEqual(6);
    expect((await cluster.settle(run({ checks, writes: [touchOf(lock, 400)] }))).ok).toBe(true);
    const before = committed;
    await cluster.settle(Promise.all(callers));
    expect(committed - before).toBeGreaterThanOrEqual(callers.length);
    expect(await cluster.settle(get(cluster.nodes.n3.forwarder, lock))).toBeUndefined();
  });

  test('a refused increment reports its expiry through every node, without reading the key again', async () => {
    const reads = nodes().map(({ parts }) => vi.spyOn(parts.opened.store.reads.txns, 'read'));
    const hit = incrementOf(keyIn(2, 'rate:'), 1n, { max: 1n, ttlMs: 60_000 });
    const [{ expiresAtMs }] = (await cluster.settle(run({ writes: [hit] }))).writes;
    expect(expiresAtMs).toBeGreaterThan(0);
    const results = nodes().flatMap(({ forwarder }) =>
      [1, 2, 3].map((group) => transact(forwarder, { writes: [putOf(keyIn(group, 'row:'), ''), hit] })),
    );
    for (const result of await cluster.settle(Promise.all(results))) {
      expect(result).toMatchObject({ reason: 'bounds', index: 1, expiresAtMs });
    }
    for (const read of reads) expect(read).not.toHaveBeenCalled();
  });

  test('transactions that queue for a busy key do not lock their other keys meanwhile', async () => {
    const sold = keyIn(2, 'sold:');
    const sale = () => ({ writes: [putOf(keyIn(1, 'ticket:'), ''), putOf(sold, ''), putOf(keyIn(3, 'row:'), '')] });
    const load = saturate(sale);
    await pass(500);
    expect(await load.during(count(cluster.nodes.n1, 'ticket:'))).toBeLessThanOrEqual(3);
    await load.stop();
  });

  test('the locker of one busy key passes the queue of another', async () => {
    const [lock, sold] = [keyIn(1, 'lock:'), keyIn(2, 'sold:')];
    const writes = () => [putOf(sold, ''), putOf(keyIn(3, 'row:'), '')];
    const load = saturate(() => ({ writes: writes() }));
    const fenced = [1, 2, 3].map(() => run({ writes: [putOf(lock, ''), ...writes()] }));
    await pass(150);
    expect(await load.during(put(cluster.nodes.n1.forwarder, lock, ''))).toBeLessThanOrEqual(3);
    await load.stop();
    await cluster.settle(Promise.all(fenced));
  });

  test('scans that wait for a lock do not delay other scans', () => expectUnrelatedScansToPass());

  test('contention is a warning that names the group, and only the survey has the key', async () => {
    const key = keyIn(1, 'secret:');
    const watchers = [];
    for (const prefix of ['config:', 'secret:']) {
      watchers.push(await syncedWatcher(cluster, 'n2', { prefixes: [prefix], expiries: true }));
    }
    const leader = leaderOf(1);
    const metrics = async () => (await metricsPage(leader.registry)()).text;
    const finish = await hold(key);
    const queued = Array.from({ length: 10 }, () => run({ reads: [key, keyIn(3, 'row:')] }));
    for (const { batches } of watchers) batches.length = 0;
    await pass(9000);
    expect(watchers.flatMap(({ batches }) => batches.filter(({ synced }) => !synced))).toEqual([]);
    expect(problems()).toMatchObject([{ code: 'KEY_CONTENDED', isCritical: false }]);
    const view = leader.watch.since(0).report;
    for (const shown of [problems(), leader.logs, view.nodes.map(({ report }) => report?.incidents)].map((each) =>
      JSON.stringify(each),
    )) {
      expect(shown).toContain('10 requests are waiting for one key of Raft group 1');
    }
    expect(await metrics()).toContain('norikv_txn_contended_key_waiters{group="1"} 10');
    expect(JSON.stringify([view, nodes().map(({ logs }) => logs), await metrics()])).not.toContain('secret');
    await finish();
    await cluster.settle(Promise.all(queued));
    await pass(17_000);
    expect(problems()).toEqual([]);
    expect(await metrics()).toContain('norikv_txn_contended_key_waiters{group="1"} 0');

    const [asked, silent] = IDS.filter((id) => cluster.nodes[id] !== leader);
    cluster.partition(silent, [asked]);
    const { keys, missing } = await cluster.settle(cluster.nodes[asked].contention());
    expect([keys.map((each) => [each.group, text(each.key)]), missing]).toEqual([[[1, key]], [silent]]);
  });

  test('a lock whose home does not respond is critical, and clears synced only where it is watched', async () => {
    const related = await syncedWatcher(cluster, 'n1', { prefixes: ['ticket:'], expiries: true });
    const unrelated = await syncedWatcher(cluster, 'n2', { prefixes: ['config:'], expiries: true });
    const finish = await hold(keyIn(1, 'ticket:'));
    await pass(1000);
    vi.spyOn(LeaderCalls.prototype, 'inquire').mockRejectedValue(new NodeError('UNAVAILABLE', 'No response.'));
    await pass(9500);
    expect([related.isSynced, unrelated.isSynced]).toEqual([false, true]);
    expect(problems()).toMatchObject([{ code: 'KEYS_LOCKED', isCritical: true }]);
    await finish();
    await cluster.until(() => related.isSynced);
  });

  test('a watch is not synced while a part from before its barrier locks a watched key (rule 15)', async () => {
    const [key, other] = [keyIn(1, 'ticket:'), keyIn(1, 'config:')];
    const { cursor } = (await syncedWatcher(cluster, 'n1', { keys: [key, other] })).batches[0];
    const finish = await hold(key);
    const watchers = [{ cursor }, { initial: true }, {}].map(
      (start) => new Watcher(cluster, 'n1', { keys: [key, other], ...start }),
    );
    await pass(1500);
    await cluster.settle(run({ writes: [putOf(other, 'meanwhile')] }));
    await pass(500);
    for (const { batches } of watchers) expect(batches.filter(({ synced }) => synced)).toEqual([]);
    expect(watchers[0].changes).toEqual([`put ${other} meanwhile`]);
    await finish();
    await cluster.until(() => watchers.every(({ isSynced }) => isSynced));
    for (const { batches } of watchers) {
      const seen = batches.slice(0, batches.findIndex(({ synced }) => synced) + 1).flatMap(({ changes }) => changes);
      expect(seen.map((change) => text(change.key))).toContain(key);
    }
  });

  test("a participant's refusal reaches the caller with its retry delay", async () => {
    const refuse = vi.spyOn(leaderOf(1).parts.txns.calls, 'prepare');
    for (const retryAfterMs of [250, undefined]) {
      refuse.mockRejectedValue(new NodeError('RESOURCE_EXHAUSTED', 'Refused.', { retryAfterMs }));
      for (const { forwarder } of nodes()) {
        const result = transact(forwarder, { writes: [1, 3].map((group) => putOf(keyIn(group, 'row:'), '')) });
        const error = await cluster.settle(result).catch((cause) => cause);
        expect(error).toMatchObject({ message: 'Refused.', retryAfterMs });
      }
    }
  });
});

test('scans that wait for a lock do not delay other scans on a node without that replica', async () => {
  await start('spread', [...IDS, 'n4']);
  await expectUnrelatedScansToPass();
});

test('an attempt that runs longer than any wait raises KEYS_LOCKED (rule 18)', async () => {
  await start('spread');
  await hold(keyIn(1, 'ticket:'));
  await pass(55_000);
  expect(problems()).toMatchObject([{ code: 'KEYS_LOCKED' }]);
});
