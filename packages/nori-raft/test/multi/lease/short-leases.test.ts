// Short leases and hints of a crash, in virtual time, with the server's heartbeat interval.
import { afterEach, describe, expect, test } from 'vitest';
import type { PeerReceiver, PeerTransport } from '../../../src/index.js';
import { decodeFrame } from '../../../src/multi/wire/frame-decoder.js';
import { FrameEncoder } from '../../../src/multi/wire/frame-encoder.js';
import { bytes, MultiCluster, outcomeOf, type TestNode } from '../cluster.js';

const ALL = [0, 1, 2, 3];
let cluster: MultiCluster;
const receivers = new Map<string, PeerReceiver>();
afterEach(() => cluster.close());

interface Setup {
  readonly size?: number;
  readonly oneWayMs?: number;
  readonly leaseMarginMs?: number;
  /** Changes the frames that n1 sends. */
  readonly rewrite?: (frame: Uint8Array) => Uint8Array;
}

/** Starts an idle cluster in which n1 leads all groups. */
async function start({ size = 3, oneWayMs = 0.1, rewrite, ...options }: Setup = {}): Promise<void> {
  cluster = await MultiCluster.start({ size, groups: 0, heartbeatMs: 300, ...options });
  for (const node of cluster.nodes) {
    await cluster.settled(node.kill());
    const inner = cluster.network.transport(node.id);
    const transport: PeerTransport = {
      ...inner,
      start: (receiver) => {
        receivers.set(node.id, receiver);
        return inner.start(receiver);
      },
      send: (to, lane, frame) => inner.send(to, lane, node.id === 'n1' && rewrite ? rewrite(frame) : frame),
    };
    await cluster.settled(node.open({ transport }));
  }
  const creating = cluster.nodes.flatMap((node) => ALL.map((groupId) => node.create(groupId, { preferredLeader: 1 })));
  await cluster.settled(Promise.all(creating));
  cluster.latencyMs = oneWayMs;
  await cluster.run(3000);
  expect(ledBy(cluster.node(1))).toEqual(ALL);
}

const followers = (): TestNode[] => cluster.nodes.slice(1);
const ledBy = (node: TestNode): number[] => ALL.filter((groupId) => node.group(groupId).role === 'leader');
const isReplaced = (): boolean => followers().flatMap(ledBy).length === ALL.length;
const terms = (): number[] => cluster.nodes.flatMap((node) => ALL.map((groupId) => node.group(groupId).term));
const hasLease = (groupId: number): boolean =>
  cluster
    .node(1)
    .group(groupId)
    .leaseRead(() => {}) !== undefined;

/** Reads all groups every 10 ms, and writes one now and then. Returns how many reads found no lease. */
async function serve(ms: number): Promise<number> {
  let lapses = 0;
  for (let spentMs = 0; spentMs < ms; spentMs += 10) {
    if (spentMs % 430 === 0) outcomeOf(cluster.node(1).group(0).propose(bytes('a')));
    await cluster.run(10);
    lapses += ALL.filter((groupId) => !hasLease(groupId)).length;
  }
  return lapses;
}

async function crashGapMs(): Promise<number> {
  const startMs = cluster.clock.monotonic();
  await cluster.node(1).kill();
  await cluster.until(isReplaced);
  return cluster.clock.monotonic() - startMs;
}

describe('a crashed leader is replaced', () => {
  test.each([3, 5])('within 250 ms while it serves requests, with %i nodes', async (size) => {
    await start({ size });
    await serve(800);
    expect(await crashGapMs()).toBeLessThanOrEqual(250);
  });

  test('within 250 ms soon after one slow round', async () => {
    await start();
    await serve(800);
    cluster.latencyMs = 200;
    await serve(100);
    cluster.latencyMs = 0.1;
    await serve(500);
    expect(await crashGapMs()).toBeLessThanOrEqual(250);
  });

  test('within 470 ms after a quiet minute', async () => {
    await start();
    await cluster.run(60_000);
    const { framesSent } = cluster.node(1).multi.stats();
    await cluster.until(() => cluster.node(1).multi.stats().framesSent > framesSent);
    expect(await crashGapMs()).toBeLessThanOrEqual(470);
  });

  test('after the election timeout if its leases have the full length', async () => {
    await start({ leaseMarginMs: 1000 });
    await serve(800);
    expect(await crashGapMs()).toBeGreaterThan(690);
  });

  test('after the election timeout if it is an older release, whose frames state no promise', async () => {
    const rewrite = (frame: Uint8Array): Uint8Array => {
      const encoder = new FrameEncoder();
      decodeFrame(frame, {
        times: (_clock, echo) => encoder.setTimes(3 * 2 ** 50, echo),
        message: (groupId, message, isCurrent) => encoder.add(groupId, message, isCurrent),
        snapshotChunk: () => {},
        snapshotAck: () => {},
      });
      return encoder.finish();
    };
    await start({ rewrite });
    await serve(800);
    const gapMs = await crashGapMs();
    expect(gapMs).toBeGreaterThan(890);
    expect(gapMs).toBeLessThan(1020);
  });
});

describe('a false hint', () => {
  const suspect = (nodes: readonly TestNode[], isSuspected = true): void => {
    for (const { id } of nodes) receivers.get(id)!.onSuspect!('n1', isSuspected);
  };
  const cut = (nodes: readonly TestNode[]): void => {
    for (const { id } of nodes) cluster.network.disconnect('n1', id);
  };

  test('elects no successor while the leader has a lease', async () => {
    await start();
    await serve(800);
    cut(followers());
    suspect(followers());
    expect(ALL.every(hasLease)).toBe(true);
    for (let ms = 0; ms < 250 && ALL.some(hasLease); ms++) {
      expect(followers().flatMap(ledBy)).toEqual([]);
      await cluster.run(1);
    }
    await cluster.until(isReplaced, 50);
  });

  test.each([
    ['on one follower', (): void => suspect([cluster.node(3)])],
    ['that is withdrawn', (): void => [true, false].forEach((isSuspected) => void suspect(followers(), isSuspected))],
  ])('%s starts no term, although the leader is silent for 600 ms', async (_, hint) => {
    await start();
    await serve(800);
    const before = terms();
    cut(followers());
    hint();
    await cluster.run(600);
    for (const { id } of followers()) cluster.network.reconnect('n1', id);
    await cluster.run(2000);
    expect(terms()).toEqual(before);
    expect(await serve(100)).toBe(0);
  });

  test('is withdrawn by the next heartbeat', async () => {
    await start();
    const before = terms();
    suspect(followers());
    await cluster.run(300);
    cut(followers());
    await cluster.run(650);
    expect(terms()).toEqual(before);
  });
});

test.each([0.1, 100])('a lease never lapses at %f ms each way, between idle and busy times', async (oneWayMs) => {
  await start({ oneWayMs });
  expect(await serve(2000)).toBe(0);
  for (let ms = 0; ms < 3000; ms += 10) {
    await cluster.run(10);
    // Unlike a read, this leaves the node idle.
    for (const groupId of ALL) expect(cluster.node(1).group(groupId).stalenessMs).toBe(0);
  }
  expect(await serve(500)).toBe(0);
});

test('an idle cluster sends one frame per link and interval, and its followers stay current', async () => {
  await start();
  await serve(500);
  await cluster.run(2500);
  const frames = (): number => cluster.nodes.reduce((sum, { multi }) => sum + multi.stats().framesSent, 0);
  const before = frames();
  for (let ms = 0; ms < 6000; ms += 50) {
    await cluster.run(50);
    for (const node of followers()) expect(node.group(0).stalenessMs).toBeLessThan(610);
  }
  expect(frames() - before).toBe(4 * 20);
});
