// Where the leaders go, from the nodes' counters to the meta state.
import { MetricRegistry } from 'nori-observe';
import { Rng, VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { LeaderPolicy } from '../../../src/core/placement/leader-policy.js';
import { LoadReporter, loadBetween } from '../../../src/core/placement/load-reporter.js';
import { gatherLeaders } from '../../../src/domain/cluster/leader-plan.js';
import { planChanges } from '../../../src/domain/cluster/placement-plan.js';
import { silentLogger } from '../../../src/ports/logger.js';
import { ZonedCluster } from '../../domain/cluster/zoned-cluster.js';

const STEP_MS = 500;
const ZERO = { busyMs: 0, reads: 0, writes: 0, writtenBytes: 0, commits: 0, commitMs: 0 };
const SPREAD = [8, 8, 8];
const GATHERED = [24, 0, 0];

const open = (placement, zones = ['', '', ''], groups = 24) => {
  const cluster = new ZonedCluster(zones, groups);
  const clock = new VirtualClock();
  const world = { cluster, down: new Set(), silent: new Set(), impaired: new Set(), exceedsCache: false, lags: [] };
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
        counters.reads += loops * ledBy(nodeId);
        if (!world.down.has(nodeId)) reporter.sample('n1', world.lags);
      }
      const goal = world.policy.decide(cluster.state, (id) => !world.down.has(id));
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

test('a new meta leader keeps gathered leaders', () => {
  const world = gathered();
  world.newMetaLeader();
  for (let second = 0; second < 60; second++) expect(world.run(1)).toEqual(GATHERED);
});

test.each([
  ['does not report, like an older release', (world) => world.silent.add(world.leader())],
  ['is impaired', (world) => world.impaired.add(world.leader())],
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

test('writes count as load only if many or large ones are in flight', () => {
  const loadOf = (inFlight, bytes) => {
    const now = { ...ZERO, busyMs: 1000, writes: 1000 * inFlight, commits: 1000, commitMs: 1000 };
    return loadBetween(ZERO, { ...now, writtenBytes: now.writes * bytes }, 1000);
  };
  expect(loadOf(64, 1024)).toBeCloseTo(0.31, 2);
  expect(loadOf(512, 100)).toBe(1);
  expect(loadOf(4, 2 ** 20)).toBe(1);
});
