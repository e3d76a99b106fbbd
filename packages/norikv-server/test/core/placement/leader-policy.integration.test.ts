// Where the leaders go, from the nodes' counters to the meta state.
import { MetricRegistry } from 'nori-observe';
import { Rng, VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { machineIdleMs } from '../../../src/adapters/process/machine-cores.js';
import { LeaderPolicy } from '../../../src/core/placement/leader-policy.js';
import { LoadReporter, loadBetween } from '../../../src/core/placement/load-reporter.js';
import { distinctHosts } from '../../../src/domain/cluster/hosts.js';
import { gatherLeaders, initialGathering } from '../../../src/domain/cluster/leader-plan.js';
import { planChanges } from '../../../src/domain/cluster/placement-plan.js';
import { silentLogger } from '../../../src/ports/logger.js';
import { describeNode, formCommand, ZonedCluster } from '../../domain/cluster/zoned-cluster.js';

const STEP_MS = 500;
const ZERO = { busyMs: 0, machineIdleMs: 0, gets: 0, scans: 0, confirmedReads: 0, writes: 0, writtenBytes: 0 };
const SPREAD = [8, 8, 8];
const GATHERED = [24, 0, 0];

const open = (placement, zones = ['', '', ''], groups = 24, workers = 1) => {
  const cluster = new ZonedCluster(zones, groups);
  for (const host of cluster.up) {
    for (let at = 1; at < workers; at++) {
      cluster.apply({ type: 'join', node: describeNode(`${host}~${at}`) });
      cluster.apply({ type: 'set-zone', id: `${host}~${at}`, zone: cluster.state.zoneOf(host) });
    }
  }
  if (workers > 1) cluster.settle(new Rng(1));
  const clock = new VirtualClock();
  const world = { cluster, down: new Set(), silent: new Set(), impaired: new Set(), exceedsCache: false, lags: [] };
  world.idleCores = 1;
  world.newMetaLeader = () => {
    world.policy = new LeaderPolicy({ placement, clock, logger: silentLogger });
  };
  world.newMetaLeader();
  const nodes = cluster.up.map((nodeId) => {
    const counters = { ...ZERO };
    const source = {
      counters: () => ({ ...counters }),
      condition: () => ({ isImpaired: world.impaired.has(nodeId), exceedsCache: world.exceedsCache }),
    };
    const send = (_to, report) => world.silent.has(nodeId) || world.policy.accept(report);
    return {
      nodeId,
      counters,
      reporter: new LoadReporter({ nodeId, clock, meter: new MetricRegistry(), source, send }),
    };
  });
  const ledBy = (id) => cluster.layout.filter(([leader]) => leader === id).length;
  world.leader = () => cluster.layout[0][0];
  /** Runs reads that need `loops` event loops in all, and returns the leader counts. */
  world.run = (seconds, loops = 0) => {
    for (let ms = 0; ms < seconds * 1000; ms += STEP_MS) {
      clock.advance(STEP_MS);
      for (const { nodeId, counters, reporter } of nodes) {
        counters.busyMs += STEP_MS * Math.min(1, (loops * ledBy(nodeId)) / groups);
        counters.gets += 1000 * loops * ledBy(nodeId);
        counters.confirmedReads = counters.gets;
        counters.machineIdleMs += STEP_MS * world.idleCores;
        if (!world.down.has(nodeId)) reporter.sample('n1', world.lags);
      }
      const goal = world.policy.decide(cluster.state, (id) => !world.down.has(id), true);
      const availabilityOf = (id) => (world.down.has(id) ? 'down' : 'up');
      for (const command of planChanges(cluster.state, availabilityOf, 64, goal)) cluster.apply(command);
    }
    return cluster.up.map(ledBy).sort((a, b) => b - a);
  };
  return world;
};

const gathered = () => {
  const world = open('auto');
  expect(world.run(25)).toEqual(SPREAD);
  expect(world.run(10)).toEqual(GATHERED);
  return world;
};

test('spread never gathers, and gather never spreads', () => {
  expect(open('spread').run(100)).toEqual(SPREAD);
  expect(open('gather').run(100, 3)).toEqual(GATHERED);
});

test('auto spreads within two seconds of an overload, and then waits twice as long', () => {
  const world = gathered();
  expect(world.run(1, 3)).toEqual(GATHERED);
  expect(world.run(1, 3)).toEqual(SPREAD);
  expect(world.run(55)).toEqual(SPREAD);
  expect(world.run(20)).toEqual(GATHERED);
});

test('auto does not flap under a load that alternates or stays near a threshold', () => {
  const world = open('auto');
  for (let period = 0; period < 40; period++) expect(world.run(10, 3 * (period % 2))).toEqual(SPREAD);
  expect(world.run(600, 0.5)).toEqual(SPREAD);
  expect(gathered().run(600, 0.65)).toEqual(GATHERED);
});

test('auto spreads under an overload while a node is down', () => {
  const world = gathered();
  world.down.add(world.cluster.up.find((id) => id !== world.leader()));
  expect(world.run(3, 3)).toEqual([12, 12, 0]);
});

test('auto spreads only once another machine has CPU time to spare', () => {
  const world = gathered();
  world.idleCores = 0.3;
  expect(world.run(60, 3)).toEqual(GATHERED);
  world.idleCores = 0.9;
  expect(world.run(2, 3)).toEqual(SPREAD);
});

test('the idle time includes I/O wait, and is unknown if the system reports none', () => {
  expect(machineIdleMs(() => 'cpu  1 2 3 400 50 6 7\ncpu0 1 2 3 4 5 6 7')).toBe(4500);
  for (const text of ['', 'cpu  0 0 0 0 0 0 0']) expect(machineIdleMs(() => text)).toBeUndefined();
});

test.each([
  [
    ['', ''],
    [24, 0],
  ],
  [['', '', ''], GATHERED],
  [['a', 'b', 'c'], GATHERED],
  [
    ['a', 'b', 'c', 'a'],
    [12, 12, 0, 0],
  ],
  [
    ['', '', '', '', ''],
    [5, 5, 5, 5, 4],
  ],
])('auto keeps the first leaders of a cluster with the zones %j', (zones, counts) => {
  const world = open('auto', zones);
  for (const command of initialGathering(formCommand(zones, 24))) world.cluster.apply(command);
  const { epoch } = world.cluster.state;
  expect(world.run(100)).toEqual(counts);
  expect(world.cluster.state.epoch).toBe(epoch);
});

test('auto gathers on all workers of one node, and spreads over those of all nodes', () => {
  const world = open('auto', ['a', 'b', 'c'], 24, 2);
  expect(world.run(40, 0.6)).toEqual([12, 12, 0, 0, 0, 0]);
  expect(distinctHosts(world.cluster.layout.map(([leader]) => leader))).toHaveLength(1);
  expect(world.run(2, 3)).toEqual([4, 4, 4, 4, 4, 4]);
});

test('auto keeps a leading node through a brief fault, and gathers on another in a lasting one', () => {
  const world = gathered();
  const first = world.leader();
  world.impaired.add(first);
  expect([world.run(9), world.leader()]).toEqual([GATHERED, first]);
  expect(world.run(3)).toEqual(GATHERED);
  world.impaired.clear();
  expect(world.run(60)).toEqual(GATHERED);
  expect(world.leader()).not.toBe(first);
});

test('auto times a fault only once, although the meta group elects again meanwhile', () => {
  const world = gathered();
  const first = world.leader();
  world.impaired.add(first);
  world.run(9);
  expect(world.policy.decide(world.cluster.state, () => true, false)).toBeUndefined();
  world.run(3);
  expect(world.leader()).not.toBe(first);
});

test('a rolling upgrade moves no leader until the last node reports', () => {
  const world = open('auto');
  const { epoch } = world.cluster.state;
  world.silent = new Set(world.cluster.up);
  for (const id of world.cluster.up) {
    world.run(100);
    world.silent.delete(id);
    world.newMetaLeader();
  }
  expect(world.cluster.state.epoch).toBe(epoch);
  expect(world.run(40)).toEqual(GATHERED);
});

test('a new meta leader keeps gathered leaders', () => {
  const world = gathered();
  world.newMetaLeader();
  for (let second = 0; second < 60; second++) expect(world.run(1)).toEqual(GATHERED);
});

test.each([
  ['does not report, like an older release', (world) => world.silent.add(world.leader())],
  ['cannot cache its data', (world) => Object.assign(world, { exceedsCache: true })],
])('auto keeps or makes the leaders spread if a node %s', (_, change) => {
  for (const world of [open('auto'), gathered()]) {
    change(world);
    expect(world.run(200)).toEqual(SPREAD);
  }
});

test('auto does not gather beside a lagging node, with many replica sets, or with many groups', () => {
  const world = open('auto');
  world.lags = [{ nodeId: 'n2', isPaced: true }];
  expect(world.run(100)).toEqual(SPREAD);
  expect(open('auto', ['', '', '', '']).run(100)).toEqual([6, 6, 6, 6]);
  expect(open('auto', undefined, 1024).run(100)).toEqual([342, 341, 341]);
});

test('gather leaves an impaired node, and does not return', () => {
  const world = open('gather');
  world.run(2);
  const first = world.leader();
  world.impaired.add(first);
  expect(world.run(2)).toEqual(GATHERED);
  const second = world.leader();
  world.impaired.clear();
  world.run(60);
  expect([second === first, world.leader()]).toEqual([false, second]);
});

test('gathering converges on one leader per replica set, in several zones, and moves no replica', () => {
  const rng = new Rng(1);
  for (let round = 0; round < 60; round++) {
    const zones = Array.from({ length: 3 + rng.int(7) }, (_, at) => 'abc'[at % 3]);
    const cluster = new ZonedCluster(zones, rng.pick([24, 96, 300]));
    const sets = () => cluster.layout.map((members) => String(members.toSorted()));
    const before = sets();
    const plan = () => gatherLeaders(cluster.state, cluster.up, [], 64);
    for (let batch = 0; batch < 10; batch++) for (const command of plan()) cluster.apply(command);
    expect(plan()).toEqual([]);
    expect(sets()).toEqual(before);
    const leaders = cluster.layout.map(([leader]) => leader);
    expect(new Set(leaders.map((leader, at) => `${before[at]} ${leader}`)).size).toBe(new Set(before).size);
    expect(new Set(leaders.map((id) => cluster.state.zoneOf(id))).size).toBe(Math.min(3, new Set(before).size));
  }
});

test.each([
  ['gets', 1, { gets: 90_000, confirmedReads: 90_000 }],
  ['95 % gets', 1, { gets: 76_000, confirmedReads: 76_000, writes: 4000, writtenBytes: 4e6 }],
  ['gets and some scans', 1, { gets: 60_000, confirmedReads: 84_000, scans: 1000 }],
  ['puts', 0, { writes: 40_000, writtenBytes: 4e7 }],
  ['transfers', 0, { gets: 20_000, confirmedReads: 20_000, writes: 10_000 }],
  ['scans and some gets', 0, { gets: 1000, confirmedReads: 73_000, scans: 3000 }],
  ['stale or forwarded gets', 0, { gets: 90_000, confirmedReads: 100 }],
  ['other work beside a few gets', 0.01, { gets: 10, confirmedReads: 10 }],
])('an event loop that is saturated by %s has a load of %d', (_, load, counters) => {
  expect(loadBetween(ZERO, { ...ZERO, busyMs: 1000, ...counters }, 1000)).toBe(load);
});
