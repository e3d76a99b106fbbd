// Lease reads cost no messages and are never stale. While clocks stay within `maxClockDrift`, a local read includes
// every acknowledged write, whatever happens to clocks and processes.
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { slowestRate } from '../../sim/node-clock.js';
import { bytes, MultiCluster, outcomeOf } from '../cluster.js';
import { RestlessNode } from '../helpers/restless-node.js';

const SEEDS = roundsFromEnv(1, 5, 'NORI_SEEDS');

test('lease reads cost no round and no frame', async () => {
  const c = await MultiCluster.start({ groups: 30 });
  await c.run(500);
  const node = c.node(1);
  const led = [...node.multi.groups].filter(({ role }) => role === 'leader');
  const rounds = () => led.reduce((sum, group) => sum + group.status().heartbeatRounds, 0);
  // Between two heartbeats.
  const at = rounds();
  await c.until(() => rounds() > at);
  const before = { rounds: rounds(), frames: node.multi.stats().framesSent };
  for (let i = 0; i < 20; i++) {
    for (const group of led) expect(group.leaseRead(() => group.groupId)).toEqual({ value: group.groupId });
    const hasLease = node.multi.leases();
    expect([...node.multi.groups].filter(({ groupId }) => hasLease(groupId))).toEqual(led);
    await c.run(2);
  }
  expect({ rounds: rounds(), frames: node.multi.stats().framesSent }).toEqual(before);
  await c.close();
});

test('ReadIndex reads cost no round, and one frame per peer', async () => {
  const c = await MultiCluster.start({ groups: 30 });
  const node = c.node(1);
  await c.run(3000);
  const led = [...node.multi.groups].filter(({ role }) => role === 'leader');
  const rounds = () => led.map((group) => group.status().heartbeatRounds);
  const at = rounds().reduce((sum, n) => sum + n);
  await c.until(() => rounds().reduce((sum, n) => sum + n) > at);
  await c.run(5);
  const before = { rounds: rounds(), frames: node.multi.stats().framesSent };
  const reads = led.flatMap((group) => Array.from({ length: 50 }, () => outcomeOf(group.read())));
  await c.run(2);
  expect(reads.every(({ value }) => value !== undefined)).toBe(true);
  expect(rounds()).toEqual(before.rounds);
  // A second frame per peer may carry responses to that peer's own messages.
  expect(node.multi.stats().framesSent - before.frames).toBeLessThanOrEqual(4);
  await c.close();
});

test('a leader whose lease expired serves lease reads again only after a round', async () => {
  const c = await MultiCluster.start();
  await c.run(500);
  const group = c.node(1).group(0);
  expect(group.leaseRead(() => 1)).toEqual({ value: 1 });
  for (const peer of ['n2', 'n3']) c.network.disconnect('n1', peer);
  await c.run(300);
  expect(group.role).toBe('leader');
  expect(group.leaseRead(() => 1)).toBeUndefined();
  for (const peer of ['n2', 'n3']) c.network.reconnect('n1', peer);
  await c.run(200);
  expect(group.leaseRead(() => 1)).toEqual({ value: 1 });
  await c.close();
});

test('a lease read fails if the process is paused during it (rule 1)', async () => {
  const c = await MultiCluster.start();
  const machine = new RestlessNode(c.clock, 1);
  await c.node(1).kill();
  const opening = c.node(1).open({
    clock: machine.clock,
    transport: machine.transport(c.network.transport('n1')),
  });
  await c.run(10);
  await opening;
  void c.node(1).create(0, { preferredLeader: 1 });
  await c.until(() => c.leader(0) === c.node(1));
  await c.run(500);
  const group = c.node(1).group(0);
  expect(group.leaseRead(() => 1)).toEqual({ value: 1 });
  const read = group.leaseRead(() => {
    machine.stop({ sleep: true });
    c.clock.advance(1000);
    return 1;
  });
  expect(read).toBeUndefined();
  machine.resume({ framesFirst: false });
  await c.close();
});

test('a follower retries a read whose request or response was lost', async () => {
  const c = await MultiCluster.start();
  await c.run(500);
  await c.settled(c.node(1).group(0).propose(bytes('a')));
  await c.run(200);
  for (let i = 0; i < 5; i++) {
    const read = outcomeOf(c.node(2).group(0).read());
    await c.run(i * 0.05);
    c.network.disconnect('n1', 'n2');
    c.network.reconnect('n1', 'n2');
    await c.run(1500);
    expect(read).toMatchObject({ settled: true, value: expect.any(Number) });
  }
  expect(c.node(2).group(0).term).toBe(c.node(1).group(0).term);
  await c.close();
});

test('a follower tracks its staleness from heartbeats, also while quiesced', async () => {
  const c = await MultiCluster.start();
  await c.run(500);
  await c.settled(c.node(1).group(0).propose(bytes('a')));
  const staleness = () => c.nodes.map((node) => node.group(0).stalenessMs);
  for (let i = 0; i < 100; i++) {
    await c.run(50);
    // A follower's latest heartbeat was sent after it responded to the previous heartbeat, or to any other frame.
    for (const ms of staleness().slice(1)) expect(ms).toBeLessThan(320);
    expect(staleness()[0]).toBe(0);
  }
  c.network.disconnect('n1', 'n2');
  c.network.disconnect('n1', 'n3');
  await c.run(90);
  expect(staleness()[0]).toBe(0);
  await c.run(610);
  for (const ms of staleness().slice(1)) expect(ms).toBeGreaterThan(690);
  // Its lease has expired, so another replica may lead.
  await c.run(800);
  expect(staleness()[0]).toBeGreaterThan(500);
  expect(staleness()[0]).toBeLessThan(1650);
  await c.close();
});

test('a follower that lacks entries is as stale as the first missing one', async () => {
  const c = await MultiCluster.start();
  await c.run(500);
  await c.node(2).kill();
  const held: (() => void)[] = [];
  let isHolding = false;
  const transport = c.network.transport('n2');
  const start: typeof transport.start = (receiver) =>
    transport.start({
      ...receiver,
      onFrame: (from, lane, frame) => {
        if (isHolding && lane === 'bulk') held.push(() => receiver.onFrame(from, lane, frame));
        else receiver.onFrame(from, lane, frame);
      },
    });
  const opening = c.node(2).open({ transport: { ...transport, start } });
  await c.run(10);
  await opening;
  void c.node(2).create(0, { preferredLeader: 1 });
  await c.run(3000);
  const follower = c.node(2).group(0);
  expect(follower.stalenessMs).toBeLessThan(620);
  isHolding = true;
  for (let i = 1; i <= 10; i++) {
    await c.settled(c.node(1).group(0).propose(bytes('a')));
    await c.run(100);
    expect(follower.stalenessMs).toBeGreaterThanOrEqual(i * 100);
  }
  isHolding = false;
  for (const deliver of held) deliver();
  await c.run(300);
  expect(follower.stalenessMs).toBeLessThan(620);
  await c.close();
});

test('a high-latency follower tracks its staleness under steady writes', async () => {
  const c = await MultiCluster.start();
  await c.run(500);
  await c.node(3).kill();
  const transport = c.network.transport('n3');
  const start: typeof transport.start = (receiver) =>
    transport.start({
      ...receiver,
      onFrame: (...frame) => void c.clock.setTimer(3, () => receiver.onFrame(...frame)),
    });
  const opening = c.node(3).open({ transport: { ...transport, start } });
  await c.run(10);
  await opening;
  void c.node(3).create(0, { preferredLeader: 1 });
  await c.run(3000);
  const leader = c.node(1).group(0);
  const rounds = leader.status().heartbeatRounds;
  for (let i = 0; i < 1500; i++) {
    void leader.propose(bytes('a'));
    await c.run(2);
    expect(c.node(3).group(0).stalenessMs).toBeLessThan(620);
  }
  // The number of heartbeat rounds stays bounded: one per tick, and a few for read indexes.
  expect(leader.status().heartbeatRounds - rounds).toBeLessThan(75);
  await c.close();
});

interface Run {
  /** Lease reads that were served. */
  readonly answered: number;
  /** Served reads that missed an acknowledged write. */
  readonly stale: number;
  /** Positive results of `leases()`, evaluated one sample later, and how many of them were wrong. */
  readonly leased: number;
  readonly wronglyLeased: number;
  readonly acknowledged: number;
  readonly leaders: number;
  /** Samples of followers with a staleness below a second, and of replicas that understated theirs. */
  readonly fresh: number;
  readonly staler: number;
}

/** Runs nodes whose clocks differ by `drift`, while they assume at most `maxClockDrift`. */
async function runRestless(seed: number, drift: number, maxClockDrift: number): Promise<Run> {
  const rng = new Rng(seed);
  const c = await MultiCluster.start({ groups: 0, preferred: false, seed, maxClockDrift, timeoutMs: 3000 });
  const slow = slowestRate(drift);
  const machines = rng
    .shuffle([slow, 1 / slow, rng.chance(0.5) ? slow : 1 / slow])
    .map((rate) => new RestlessNode(c.clock, rate));
  for (const node of c.nodes) {
    await node.kill();
    const machine = machines[node.number - 1]!;
    const opening = node.open({ clock: machine.clock, transport: machine.transport(c.network.transport(node.id)) });
    await c.run(5);
    await opening;
    const creating = node.create(0, { preferredLeader: 1 });
    await c.run(5);
    await creating;
  }
  let acknowledged = 0;
  let answered = 0;
  let stale = 0;
  let leased = 0;
  let wronglyLeased = 0;
  /** By node: its `leases()` from the last sample, and what was acknowledged by then. */
  const earlier = new Map<number, { readonly hadLease: (groupId: number) => boolean; readonly acknowledged: number }>();
  let fresh = 0;
  let staler = 0;
  /** Element n is the time at which n writes had been acknowledged. */
  const acknowledgedAtMs: number[] = [];
  const leaders = new Set<number>();

  const propose = () => {
    for (const node of c.nodes) {
      if (node.group(0).role !== 'leader') continue;
      leaders.add(node.group(0).term);
      node
        .group(0)
        .propose(bytes('x'))
        .then(
          ({ result }) => {
            while (acknowledged < result) acknowledgedAtMs[++acknowledged] = c.clock.monotonic();
          },
          () => {},
        );
    }
  };
  /** Sample each node as code running on it would now, even if its process has just resumed. */
  const look = () => {
    for (const node of c.nodes) {
      const { stalenessMs, role } = node.group(0);
      if (role === 'follower' && stalenessMs <= 1000) fresh++;
      // The first missing write. The staleness was measured on a clock that may be slow.
      const missingAtMs = acknowledgedAtMs[node.machine(0).list.length + 1] ?? Infinity;
      if (missingAtMs < c.clock.monotonic() - stalenessMs / slow) staler++;
      const before = earlier.get(node.number);
      if (before?.hadLease(0) === true) {
        leased++;
        if (node.machine(0).list.length < before.acknowledged) wronglyLeased++;
      }
      earlier.set(node.number, { hadLease: node.multi.leases(), acknowledged });
      const read = node.group(0).leaseRead(() => node.machine(0).list.length);
      if (read === undefined) continue;
      answered++;
      if (read.value < acknowledged) stale++;
    }
  };
  const wait = async (ms: number) => {
    const untilMs = c.clock.monotonic() + ms;
    while (c.clock.monotonic() < untilMs) {
      propose();
      await c.run(rng.range(1, 30));
      look();
    }
  };

  await c.until(() => c.leader(0) !== undefined);
  for (let round = 0; round < 30; round++) {
    await wait(rng.int(800));
    const leader = c.leader(0)?.number ?? rng.range(1, 3);
    const number = rng.chance(0.7) ? leader : rng.range(1, 3);
    const machine = machines[number - 1]!;
    const action = rng.int(5);
    // With false hints, only the promises keep the others from electing a successor at once.
    const suspect = (): void => {
      for (const other of machines) if (other !== machine) other.suspect(`n${number}`);
    };
    if (action === 0) machine.setWall(rng.range(-5000, 5000));
    else if (action === 1) {
      // Step the clock forward by an hour for a moment, then back.
      machine.setWall(3_600_000);
      await c.run(1);
      look();
      machine.setWall(-3_600_000);
    } else if (action === 2) {
      for (const other of c.nodes) if (other.number !== number) c.network.disconnect(`n${number}`, other.id);
      suspect();
      await wait(rng.int(4000));
      for (const other of c.nodes) if (other.number !== number) c.network.reconnect(`n${number}`, other.id);
    } else {
      machine.stop({ sleep: action === 3 });
      if (rng.chance(0.5)) c.clock.setTimer(1, suspect);
      await wait(rng.int(4000));
      machine.resume({ framesFirst: rng.chance(0.5) });
      look();
    }
  }
  await c.close();
  return { answered, stale, leased, wronglyLeased, acknowledged, leaders: leaders.size, fresh, staler };
}

test('clock drift, pauses, suspends and wall clock jumps cause no stale read or wrong staleness', async () => {
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  let answered = 0;
  let leased = 0;
  for (let i = 0; i < SEEDS; i++) {
    const one = rng.int(2 ** 32);
    const run = await runRestless(one, 0.1, 0.1);
    expect(run.stale, `NORI_SEED=${seed}, seed ${one}`).toBe(0);
    expect(run.wronglyLeased, `NORI_SEED=${seed}, seed ${one}`).toBe(0);
    expect(run.staler, `NORI_SEED=${seed}, seed ${one}`).toBe(0);
    expect(run.fresh, `NORI_SEED=${seed}, seed ${one}`).toBeGreaterThan(50);
    expect(run.acknowledged, `NORI_SEED=${seed}, seed ${one}`).toBeGreaterThan(50);
    expect(run.leaders, `NORI_SEED=${seed}, seed ${one}`).toBeGreaterThan(3);
    answered += run.answered;
    leased += run.leased;
  }
  expect(answered).toBeGreaterThan(100 * SEEDS);
  expect(leased).toBeGreaterThan(100 * SEEDS);
});

test('the same check detects drift far above maxClockDrift', async () => {
  let stale = 0;
  let wronglyLeased = 0;
  for (let seed = 1; (stale === 0 || wronglyLeased === 0) && seed <= 40; seed++) {
    const run = await runRestless(seed, 0.75, 0);
    stale += run.stale;
    wronglyLeased += run.wronglyLeased;
  }
  expect(stale).toBeGreaterThan(0);
  expect(wronglyLeased).toBeGreaterThan(0);
});
