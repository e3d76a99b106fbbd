// Keeps every kind of request going on a virtual cluster while a member fails, and measures when each kind resumes.
import { IS_LONG } from 'nori-testkit';
import { expect, test } from 'vitest';
import type { NodeError } from '../../src/domain/node-error.js';
import { scanQuery, utf8 } from '../core/fixture.js';
import { check, incrementOf, putOf, requestOf, touchOf, txnOf } from '../core/txns.js';
import { isReady, VirtualCluster } from './virtual-cluster.js';
import { syncedWatcher } from './watcher.js';

/** How long after the puts a request may resume. It includes the request's own round trips and syncs. */
const LAG_MS_MAX = 80;
/** A cut that the fault interrupts may be followed by a rest. */
const SNAPSHOT_LAG_MS_MAX = 300;
const PAUSE_MS = 10;
const GROUPS = [1, 2, 3, 4, 5];
const WORKER = {
  config: { join: ['n1:7946'], expect: 1, peerAddr: { host: 'n1_1', port: 7454 } },
};

interface Scenario {
  readonly fault: 'kill' | 'freeze';
  readonly leaderPlacement: 'gather' | 'spread';
  readonly nodes: number;
  /** A worker fails instead of a node. */
  readonly hasWorker?: boolean;
  /** The group whose leader fails. Group 1 coordinates snapshots, and the last one is the home of the transactions. */
  readonly group: number;
}

const launch = async ({ nodes, leaderPlacement, hasWorker }: Scenario): Promise<VirtualCluster> => {
  const cluster = new VirtualCluster(nodes, GROUPS.length, { leaderPlacement });
  await cluster.bootstrap();
  if (hasWorker) {
    const worker = cluster.start('n1~1', WORKER);
    await cluster.until(() => isReady(worker));
  }
  return cluster;
};

/** Returns by how much each kind of request resumes after the puts, and the gap of the puts. */
const measure = async (cluster: VirtualCluster, { fault, group, hasWorker }: Scenario) => {
  const { clock, nodes } = cluster;
  const keysOf = (prefix: string): string[] => {
    const keys = Array.from({ length: 100 }, (_, i) => `${prefix}{${i}}`);
    return GROUPS.map((id) => keys.find((key) => nodes.n1.parts.router.groupOf(utf8(key)) === id));
  };
  const leaderOf = (id: number) => Object.keys(nodes).find((member) => nodes[member].parts.opened.store.leads(id));
  await cluster.put('n1', keysOf('put'));
  if (hasWorker) await cluster.until(() => GROUPS.some((id) => leaderOf(id) === 'n1~1'));
  await clock.advanceAsync(3_000);
  const victim = hasWorker ? 'n1~1' : leaderOf(group);
  const lost = GROUPS.find((id) => leaderOf(id) === victim && (hasWorker || id === group));
  // If there is one, a member that has no replica of the group.
  const survivors = Object.keys(nodes).filter((member) => member !== victim);
  const via =
    survivors.find((member) => !nodes.n1.parts.cluster.peers.membersOf(lost).includes(member)) ?? survivors[0];
  const { forwarder } = nodes[via];

  const deadlineMs = () => clock.monotonic() + 10_000;
  const txn = (parts) => forwarder.txn(requestOf({}, { txn: { ...parts, ...txnOf(parts) }, deadlineMs: deadlineMs() }));
  const sinkOf = (done, fail) => ({ value: done, absent: done, written: done, failed: (_tag, error) => fail(error) });
  const put = (key: string, value = '') =>
    new Promise((done, fail) => {
      const operations = [{ kind: 'put', key: utf8(key), value: utf8(value), tag: 0, ttlMs: 0, ifAbsent: false }];
      forwarder.write({ operations, deadlineMs: deadlineMs(), sink: sinkOf(done, fail), cancelled: false });
    });
  const get = (consistency) => (key: string) =>
    new Promise((done, fail) => forwarder.get(utf8(key), consistency, deadlineMs(), sinkOf(done, fail), 0));
  const scan = (prefix: string) => forwarder.scan(scanQuery({ prefix: utf8(prefix), deadlineMs: deadlineMs() }));
  const [puts, counters, locks, watched, rows] = ['put', 'counter', 'lock', 'watched', 'row'].map(keysOf);
  await cluster.settle(Promise.all(locks.map((key) => put(key))));
  const watcher = await syncedWatcher(cluster, via, { prefixes: ['watched'] });
  let round = 0;
  let faultMs = Number.POSITIVE_INFINITY;
  const requests: Record<string, () => Promise<unknown>> = {
    put: () => Promise.all(puts.map((key) => put(key))),
    get: () => Promise.all(puts.map(get('lease'))),
    linearizableGet: () => Promise.all(puts.map(get('linearizable'))),
    scan: () => scan('put'),
    scanOfShard: () => Promise.all(puts.map(scan)),
    renewal: () =>
      Promise.all(locks.map((key) => txn({ checks: [check(key, 'present')], writes: [touchOf(key, 60_000)] }))),
    // The failure leaves these keys locked.
    txn: () => txn({ writes: counters.map((key) => incrementOf(key)) }),
    transact: async () => {
      const { view } = await txn({ openView: 'transaction' });
      await txn({ view, reads: [utf8(rows[lost - 1])] });
      await txn({ view, unchanged: [{ start: utf8('seat:'), end: utf8('seat;') }], writes: [putOf(rows[0], '')] });
    },
    snapshot: async () => {
      // One that is open at the fault is lost with the member that has pinned it.
      const mayBeLost = clock.monotonic() <= faultMs;
      const { view } = await txn({ openView: 'snapshot' });
      if (!mayBeLost) await txn({ view, reads: puts.map(utf8) });
      txn({ view, closeView: true }).catch(() => {});
    },
    watch: async () => {
      const value = `${++round}`;
      await Promise.all(watched.map((key) => put(key, value)));
      while (watched.some((key) => watcher.state[key] !== value)) await sleep(2);
    },
  };

  const sleep = (ms: number) => new Promise<void>((resolve) => clock.setTimer(ms, resolve));
  const successes = new Map(Object.keys(requests).map((kind) => [kind, [] as { startMs: number; endMs: number }[]]));
  let isRunning = true;
  /** Retries as the SDKs do. */
  const repeat = async (kind: string): Promise<void> => {
    while (isRunning) {
      const startMs = clock.monotonic();
      const error: NodeError | undefined = await requests[kind]().then(
        () => undefined,
        (thrown) => thrown,
      );
      if (error === undefined) successes.get(kind).push({ startMs, endMs: clock.monotonic() });
      await sleep(error?.retryAfterMs ?? PAUSE_MS);
    }
  };
  for (const kind of Object.keys(requests)) void repeat(kind);
  await clock.advanceAsync(400);
  const hasLocks = (member: string) =>
    GROUPS.some((id) => nodes[member].parts.opened.store.tableOf(id)?.parts.size > 0);
  await cluster.until(() => survivors.some(hasLocks), 1);
  faultMs = clock.monotonic();
  nodes[victim][fault]();
  const hasResumed = (all) => all.filter(({ startMs }) => startMs > faultMs).length >= 2;
  await cluster.until(() => [...successes.values()].every(hasResumed));
  isRunning = false;

  /** The end of the longest gap between successes. */
  const resumedMs = (kind: string): number => {
    const ends = [faultMs, ...successes.get(kind).flatMap(({ endMs }) => (endMs > faultMs ? endMs : []))];
    const gaps = ends.map((endMs, at) => endMs - (ends[at - 1] ?? endMs));
    return ends[gaps.indexOf(Math.max(...gaps))];
  };
  const lags = Object.keys(requests).map((kind) => [kind, Math.round(resumedMs(kind) - resumedMs('put'))] as const);
  return { gapMs: Math.round(resumedMs('put') - faultMs), lags };
};

const LAYOUTS = [
  { nodes: 3, leaderPlacement: 'gather', group: 1 },
  { nodes: 5, leaderPlacement: 'spread', group: 2 },
  { nodes: 5, leaderPlacement: 'spread', group: 5 },
  { nodes: 3, leaderPlacement: 'spread', group: 1 },
  { nodes: 3, leaderPlacement: 'spread', group: 3 },
  { nodes: 3, leaderPlacement: 'spread', group: 1, hasWorker: true },
] as const;
const SCENARIOS = LAYOUTS.slice(0, IS_LONG ? undefined : 2).flatMap((layout) =>
  (['kill', 'freeze'] as const).map((fault): Scenario => ({ ...layout, fault })),
);

test.each(SCENARIOS)('every kind of request resumes with the puts: %j', async (scenario) => {
  const cluster = await launch(scenario);
  try {
    const { gapMs, lags } = await measure(cluster, scenario);
    if (process.env.NORI_VERBOSE) console.log(JSON.stringify(scenario), `puts ${gapMs} ms, then`, lags.join(' '));
    expect(lags.filter(([kind, lagMs]) => lagMs > (kind === 'snapshot' ? SNAPSHOT_LAG_MS_MAX : LAG_MS_MAX))).toEqual(
      [],
    );
    expect(gapMs).toBeLessThanOrEqual(scenario.fault === 'kill' ? 500 : 1_350);
  } finally {
    cluster.close();
  }
});
