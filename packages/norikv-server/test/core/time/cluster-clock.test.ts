// Nodes with clocks of their own read each other's, in virtual time.
import { Rng, VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { ClusterClock } from '../../../src/core/time/cluster-clock.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { decodeClockReading, encodeClockReading } from '../../../src/domain/peer-calls/clock-reading.js';
import { PEER_METHOD } from '../../../src/ports/peer-calls.js';

const YEAR_MS = 365 * 86_400_000;
const MAX_SKEW_MS = 2000;

type Release = 'current' | 'reports' | 'oldest';

const clusterOf = (
  skewsMs: readonly number[],
  releases: readonly Release[] = [],
  maxSkewMs = MAX_SKEW_MS,
  ids = skewsMs.map((_, i) => `n${i + 1}`),
) => {
  const real = new VirtualClock();
  real.jumpWallTime(10 * YEAR_MS);
  const sleep = (ms: number) => new Promise<void>((resolve) => real.setTimer(ms, resolve));
  const startClock = (at: number): ClusterClock =>
    new ClusterClock({
      nodeId: ids[at]!,
      clock: {
        now: () => real.now() + nodes[at]!.skewMs,
        monotonic: () => real.monotonic() - nodes[at]!.suspendedMs,
        setTimer: (...given) => real.setTimer(...given),
        nextTurn: (fn) => real.nextTurn(fn),
      },
      uptimeMs: () => 1000 * Math.floor(real.monotonic() / 1000),
      maxSkewMs,
      members: () => ids,
      calls: () => ({
        reachable: () => ids.filter((_, i) => i !== at && nodes[i]!.isUp),
        call: async (nodeId, method, _body, timeoutMs) => {
          const peer = nodes[ids.indexOf(nodeId)]!;
          const response = respond(peer, method);
          await sleep(Math.min(peer.delayMs, timeoutMs));
          if (peer.delayMs > timeoutMs) throw new NodeError('UNAVAILABLE', 'Timed out.');
          if (response === undefined) throw new NodeError('UNIMPLEMENTED', 'Unknown method.');
          return response;
        },
      }),
      onStatus: () => {},
    });
  const respond = ({ release, time, skewMs }: (typeof nodes)[number], method: number): Uint8Array | undefined => {
    if (release === 'current') return encodeClockReading(time.reading());
    if (release === 'oldest' || method !== PEER_METHOD.report) return undefined;
    return new TextEncoder().encode(JSON.stringify({ atMs: real.now() + skewMs }));
  };
  const nodes = skewsMs.map((skewMs, at) => {
    const release = releases[at] ?? 'current';
    return { skewMs, suspendedMs: 0, delayMs: 1, isUp: true, release, time: startClock(at) };
  });
  const up = () => nodes.filter(({ isUp, release }) => isUp && release === 'current');
  return {
    real,
    nodes,
    start: async () => {
      for (const { time } of up()) void time.synchronize();
      await real.advanceAsync(10);
    },
    restart: async (at: number) => {
      nodes[at]!.time.close();
      nodes[at]!.time = startClock(at);
      void nodes[at]!.time.synchronize();
      await real.advanceAsync(10);
    },
    states: () => up().map(({ time }) => time.status.state),
    /** The largest difference between a node's cluster time and real time. */
    errorMs: () => Math.max(...up().map(({ time }) => Math.abs(time.now() - real.now()))),
  };
};

test.each([YEAR_MS, -YEAR_MS, 5000])('a clock that is off by %d ms at boot is never used', async (skewMs) => {
  const { nodes, start, states, errorMs } = clusterOf([skewMs, 0, 0]);
  expect([nodes[0]!.time.isConfirmed(), nodes[0]!.time.now()]).toEqual([false, 0]);
  await start();
  expect(states()).toEqual(['skewed', 'agreed', 'agreed']);
  expect(nodes[0]!.time.status).toMatchObject({ aheadMs: expect.closeTo(skewMs, -1) });
  expect(errorMs()).toBeLessThan(5);
});

test('the workers of a host with a wrong clock do not outvote two other hosts', async () => {
  const ids = ['n1', 'n1~1', 'n1~2', 'n1~3', 'n2', 'n3', 'n3~1'];
  const { start, states, errorMs } = clusterOf([...new Array(4).fill(YEAR_MS), 0, 0, 0], [], MAX_SKEW_MS, ids);
  await start();
  expect(states()).toEqual([...new Array(4).fill('skewed'), 'agreed', 'agreed', 'agreed']);
  expect(errorMs()).toBeLessThan(5);
});

test('a worker of the only host trusts its clock while the others are down', async () => {
  const { nodes, start } = clusterOf([0, 0, 0], [], MAX_SKEW_MS, ['n1', 'n1~1', 'n1~2']);
  nodes[0]!.isUp = nodes[1]!.isUp = false;
  await start();
  expect(nodes[2]!.time.status).toEqual({ state: 'agreed' });
});

test.each([YEAR_MS, -YEAR_MS])('a jump by %d ms has no effect, not even before the next round', async (jumpMs) => {
  const { real, nodes, start, states, errorMs } = clusterOf([0, 0, 0]);
  await start();
  nodes[1]!.skewMs = jumpMs;
  expect(errorMs()).toBe(0);
  expect(nodes[1]!.time.confirming()).toBeDefined();
  await real.advanceAsync(10);
  expect(states()).toEqual(['agreed', 'skewed', 'agreed']);
  expect(errorMs()).toBeLessThan(5);
  nodes[1]!.skewMs = 0;
  expect(states()).toEqual(['agreed', 'agreed', 'agreed']);
});

test('a clock that creeps away in small steps stays bounded', async () => {
  const { real, nodes, start, states, errorMs } = clusterOf([0, 0, 0]);
  await start();
  for (let step = 0; step < 100; step++) {
    nodes[0]!.skewMs += 1500;
    expect(errorMs()).toBeLessThanOrEqual(2 * MAX_SKEW_MS);
    await real.advanceAsync(700);
  }
  await real.advanceAsync(1000);
  expect(states()).toEqual(['skewed', 'agreed', 'agreed']);
});

test('the cluster follows when all clocks are corrected, one after another', async () => {
  const { real, nodes, start, states, errorMs } = clusterOf([-YEAR_MS, -YEAR_MS, -YEAR_MS]);
  await start();
  for (const node of nodes) {
    node.skewMs = 0;
    await real.advanceAsync(6000);
  }
  expect([states(), errorMs()]).toEqual([['agreed', 'agreed', 'agreed'], 0]);
});

test('a machine that was suspended is unconfirmed, and then finds its wall clock right', async () => {
  const { real, nodes, start, states, errorMs } = clusterOf([0, 0, 0]);
  await start();
  nodes[0]!.suspendedMs = 3_600_000;
  expect(nodes[0]!.time.isConfirmed()).toBe(false);
  expect(nodes[0]!.time.now()).toBeLessThan(real.now());
  await real.advanceAsync(10);
  expect([states(), errorMs()]).toEqual([['agreed', 'agreed', 'agreed'], 0]);
});

test('with one node down, the time confirmed earlier decides against a jump or a wrong boot', async () => {
  const { real, nodes, start, restart, states, errorMs } = clusterOf([0, 0, 0]);
  await start();
  nodes[2]!.isUp = false;
  nodes[0]!.skewMs = YEAR_MS;
  await real.advanceAsync(20_000);
  expect(states()).toEqual(['skewed', 'agreed']);
  await restart(0);
  expect(states()).toEqual(['skewed', 'agreed']);
  expect(errorMs()).toBeLessThan(5);
});

test('two nodes that boot with different clocks confirm nothing until the third one starts', async () => {
  const { real, nodes, start, restart, states, errorMs } = clusterOf([YEAR_MS, 0, 0]);
  nodes[2]!.isUp = false;
  await start();
  const waiting = nodes[0]!.time.confirming();
  await real.advanceAsync(20_000);
  await waiting;
  expect(states()).toEqual(['disputed', 'disputed']);
  expect([nodes[0]!.time.now(), nodes[0]!.time.confirming()]).toEqual([0, undefined]);
  nodes[2]!.isUp = true;
  await restart(2);
  await real.advanceAsync(1000);
  expect(states()).toEqual(['skewed', 'agreed', 'agreed']);
  expect(errorMs()).toBeLessThan(5);
});

test('two equally wrong clocks of five are no majority', async () => {
  const { real, nodes, start, states, errorMs } = clusterOf([YEAR_MS, YEAR_MS, 0, 0, 0]);
  for (const node of nodes.slice(2)) node.isUp = false;
  await start();
  expect(states()).toEqual(['unconfirmed', 'unconfirmed']);
  for (const node of nodes) node.isUp = true;
  await start();
  await real.advanceAsync(1000);
  expect(states()).toEqual(['skewed', 'skewed', 'agreed', 'agreed', 'agreed']);
  expect(errorMs()).toBeLessThan(5);
});

test('of three different clocks the middle one counts', async () => {
  const { start, errorMs } = clusterOf([YEAR_MS, 0, -YEAR_MS]);
  await start();
  expect(errorMs()).toBeLessThan(5);
});

test('slow and frozen peers neither delay a confirmation nor make a right clock look skewed', async () => {
  const { real, nodes, start, states } = clusterOf([0, 0, 0]);
  nodes[2]!.delayMs = 60_000;
  await start();
  expect(states()).toEqual(['agreed', 'agreed', 'agreed']);
  const rng = new Rng(1);
  for (let i = 0; i < 200; i++) {
    for (const node of nodes) node.delayMs = rng.range(1, 6000);
    await real.advanceAsync(1000);
    expect(states()).toEqual(['agreed', 'agreed', 'agreed']);
  }
});

test('a node with the check disabled follows its own clock', async () => {
  const { nodes, start, errorMs } = clusterOf([0, 0, 0], [], 0);
  await start();
  nodes[0]!.skewMs = YEAR_MS;
  expect([nodes[0]!.time.isConfirmed(), errorMs()]).toEqual([true, YEAR_MS]);
});

test.each([YEAR_MS, -YEAR_MS])(
  'a single node adopts a jump by %d ms only once it has lasted (rule 8)',
  async (jumpMs) => {
    const { real, nodes, start, errorMs } = clusterOf([0]);
    await start();
    for (const skewMs of [jumpMs, 0, 2 * jumpMs, jumpMs]) {
      nodes[0].skewMs = skewMs;
      expect([nodes[0].time.confirming(), nodes[0].time.isConfirmed(), errorMs()]).toEqual([undefined, true, 0]);
      await real.advanceAsync(9 * 60_000);
      expect(errorMs()).toBe(0);
      expect(nodes[0].time.status).toEqual(
        skewMs ? { state: 'jumped', aheadMs: skewMs, adoptsInMs: 60_000 } : { state: 'agreed' },
      );
    }
    await real.advanceAsync(61_000);
    expect([nodes[0].time.status, errorMs()]).toEqual([{ state: 'agreed' }, YEAR_MS]);
  },
);

test.each([0, YEAR_MS])(
  'a single node counts a suspension at once, but no jump by %d ms beside it (rule 8)',
  async (skewMs) => {
    const { real, nodes, start, errorMs } = clusterOf([0]);
    await start();
    Object.assign(nodes[0], { skewMs, suspendedMs: 3_600_000 });
    // No timer runs while the machine is suspended.
    const monotonic = real.monotonic.bind(real);
    real.monotonic = () => monotonic() + 3_600_000;
    real.jumpWallTime(3_600_000);
    expect(errorMs()).toBeLessThan(1000);
    expect(nodes[0].time.status.state).toBe(skewMs === 0 ? 'agreed' : 'jumped');
  },
);

test('a reading survives encoding, and arbitrary bytes give a reading or a RangeError', () => {
  const rng = new Rng(7);
  for (let i = 0; i < 2000; i++) {
    const wallMs = Math.floor(rng.next() * 2 ** 48);
    const reading = { wallMs, confirmedMs: rng.chance(0.5) ? wallMs + 1 : undefined };
    expect(decodeClockReading(encodeClockReading(reading))).toEqual(reading);
    try {
      expect(decodeClockReading(rng.bytes(rng.int(20))).wallMs).toSatisfy(Number.isSafeInteger);
    } catch (error) {
      expect(error).toBeInstanceOf(RangeError);
    }
  }
});
