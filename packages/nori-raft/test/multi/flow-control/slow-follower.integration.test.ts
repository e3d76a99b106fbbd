// A follower that responds, but receives entries more slowly than the others commit them. n1 leads; n3 is slow.
import type { MultiRaftOptions } from 'nori-raft';
import { afterEach, describe, expect, test } from 'vitest';
import { bytes, MultiCluster, outcomeOf } from '../cluster.js';
import { SlowLink } from '../helpers/slow-link.js';

const KIB = 1024;
const MIB = 1024 * KIB;
const ENTRY = bytes('x'.repeat(32 * KIB));
let c: MultiCluster;
let groupIds: number[];

afterEach(() => c.close());

const start = async (groups: number, options: Partial<MultiRaftOptions> = {}, keptBytesMax?: number): Promise<void> => {
  c = await MultiCluster.start({ groups: 0, ...options });
  if (keptBytesMax !== undefined) {
    c.keptBytesMax = keptBytesMax;
    await c.node(1).kill();
    await c.settled(c.node(1).open());
  }
  groupIds = Array.from({ length: groups }, (_, i) => i);
  await c.settled(Promise.all(c.nodes.flatMap((node) => groupIds.map((g) => node.create(g, { preferredLeader: 1 })))));
  await c.run(500);
};

/** Writes `count` entries of 32 KiB to each group, one every `everyMs`. n1 makes them durable at once. */
const load = async (count: number, everyMs: number, groups = groupIds): Promise<void> => {
  for (let i = 0; i < count; i++) {
    for (const g of groups) outcomeOf(c.node(1).group(g).propose(ENTRY));
    await c.run(everyMs);
    for (const machine of c.node(1).machines.values()) machine.flush();
  }
};

const disconnect = (): void => {
  for (const peer of ['n1', 'n2']) c.network.disconnect(peer, 'n3');
};
const reconnect = (): void => {
  for (const peer of ['n1', 'n2']) c.network.reconnect(peer, 'n3');
};
const entriesAt = (number: number): number[] => groupIds.map((g) => c.node(number).machine(g).list.length);
const caughtUp = (ms?: number): Promise<void> => c.until(() => `${entriesAt(3)}` === `${entriesAt(1)}`, ms);
const installs = (): number[] => groupIds.map((g) => c.node(3).machine(g).installs);
const logBytes = (): number => c.node(1).log.stats().bytes;

describe('flow control', () => {
  test('probes carry no entries, so a congested link gets no duplicates', async () => {
    await start(4, { keepLogMs: 60_000 });
    disconnect();
    await load(10, 10);
    const link = new SlowLink(c.node(1), 'n3', 0);
    reconnect();
    await c.run(3000);
    expect(link.sentBytes).toBeLessThan(8 * KIB);
    link.bytesPerSecond = MIB;
    await caughtUp();
    expect(link.sentBytes).toBeLessThan(41 * ENTRY.length);
  });

  test('all groups share one window, and each entry is sent once', async () => {
    await start(8, { peerInflightBytesMax: MIB });
    const link = new SlowLink(c.node(1), 'n3', 2 * MIB);
    await load(20, 10);
    await caughtUp();
    expect(link.queuedBytesMax).toBeLessThan(1.3 * MIB);
    expect(link.sentBytes).toBeLessThan(162 * ENTRY.length);
    expect(installs()).toEqual(groupIds.map(() => 0));
  });

  test('groups take turns catching up, and live appends pass their backlog', async () => {
    await start(5, { peerInflightBytesMax: 2 * MIB, keepLogMs: 60_000 });
    disconnect();
    await load(48, 5, [0, 1, 2, 3]);
    new SlowLink(c.node(1), 'n3', MIB);
    reconnect();
    await c.run(2000);
    await load(1, 1500, [4]);
    const [live, ...behind] = entriesAt(3).reverse();
    expect(live).toBe(1);
    expect(Math.max(...behind)).toBeLessThan(48);
    // One turn is seven entries.
    expect(Math.max(...behind) - Math.min(...behind)).toBeLessThanOrEqual(14);
    await caughtUp();
  });

  test('live appends that fill the window do not starve a group that is catching up', async () => {
    await start(3, { peerInflightBytesMax: 512 * KIB, keepLogMs: 60_000 });
    disconnect();
    await load(24, 5, [0]);
    // Groups 1 and 2 depend on n3, so their appends stay live.
    for (const g of [1, 2]) await c.settled(c.node(2).multi.removeGroup(g));
    new SlowLink(c.node(1), 'n3', MIB);
    reconnect();
    await load(80, 40, [1, 2]);
    expect(entriesAt(3)[0]).toBeGreaterThan(14);
  });

  test('appends that a removed replica never acknowledges do not block other groups', async () => {
    await start(3, { peerInflightBytesMax: 256 * KIB });
    for (const g of [0, 1]) await c.settled(c.node(3).multi.removeGroup(g));
    await load(30, 100);
    await c.until(() => entriesAt(3)[2] === 30, 500);
  });

  test('a snapshot is not sent twice while its chunks wait in the queue', async () => {
    await start(1);
    disconnect();
    await load(16, 200);
    await c.run(1000);
    const link = new SlowLink(c.node(1), 'n3', MIB);
    reconnect();
    await c.until(() => link.sentBytes > 100 * KIB);
    link.bytesPerSecond = 0;
    await c.run(7000);
    link.bytesPerSecond = MIB;
    await caughtUp();
    expect(link.sentBytes).toBeLessThan(18 * ENTRY.length);
  });
});

describe('log retention', () => {
  test.each([0, 60_000])('a log without reservations stays within its limit (keepLogMs %i)', async (keepLogMs) => {
    await start(2, { keepLogMs, peerInflightBytesMax: 256 * KIB }, 512 * KIB);
    const link = new SlowLink(c.node(1), 'n3', 64 * KIB);
    c.node(1).log.reserve = undefined;
    for (let i = 0; i < 8; i++) {
      await load(5, 200);
      // Segments, and half a second until the next compaction.
      expect(logBytes()).toBeLessThan(900 * KIB);
    }
    link.bytesPerSecond = 16 * MIB;
    await caughtUp();
  });

  test('a full disk frees what is retained for a follower that responds', async () => {
    await start(1);
    new SlowLink(c.node(1), 'n3', 0);
    await load(30, 20);
    await c.run(1000);
    expect(logBytes()).toBeGreaterThan(900 * KIB);
    c.node(1).log.dropKept();
    await c.run(100);
    expect(logBytes()).toBeLessThan(200 * KIB);
  });

  test('retention ends after keepLogMs for a follower that responds but makes no progress', async () => {
    await start(1, { keepLogMs: 25_000 });
    new SlowLink(c.node(1), 'n3', 0);
    await load(30, 20);
    await c.run(23_000);
    expect(logBytes()).toBeGreaterThan(900 * KIB);
    await c.run(14_000);
    expect(logBytes()).toBeLessThan(200 * KIB);
  });

  test('a follower that makes progress needs no snapshot, however long it lags', async () => {
    await start(1, { keepLogMs: 2000, peerInflightBytesMax: 256 * KIB });
    new SlowLink(c.node(1), 'n3', 64 * KIB);
    await load(60, 20);
    await caughtUp(40_000);
    expect(installs()).toEqual([0]);
  });

  test.each([0, 1000])('the log behind a snapshot outlasts a slow install (keepLogMs %i)', async (keepLogMs) => {
    await start(1, { keepLogMs });
    disconnect();
    await load(15, 1000);
    const machine = c.node(3).machine(0);
    const stage = machine.stage.bind(machine);
    machine.stage = async (mark, chunks) => {
      const staged = await stage(mark, chunks);
      const install = () => new Promise<void>((resolve) => c.clock.setTimer(12_000, resolve)).then(staged.install);
      return { ...staged, install };
    };
    reconnect();
    await load(15, 1000);
    await caughtUp(2000);
    expect(installs()).toEqual([1]);
  });
});

describe('choice between log and snapshot', () => {
  const fallBehind = async (snapshotBytes: number): Promise<void> => {
    await start(4, { keepLogMs: 60_000, snapshotLagBytes: 128 * KIB });
    for (const machine of c.node(1).machines.values()) Object.assign(machine, { snapshotBytes: () => snapshotBytes });
    disconnect();
    await load(12, 5);
  };

  test.each([
    { size: 'much smaller than the missing log', snapshotBytes: 64 * KIB, expected: 1 },
    { size: 'about as large as the missing log', snapshotBytes: 384 * KIB, expected: 0 },
    { size: 'of unknown size', snapshotBytes: 0, expected: 0 },
  ])('snapshots sent for a group that is $size', async ({ snapshotBytes, expected }) => {
    await fallBehind(snapshotBytes);
    reconnect();
    await caughtUp();
    expect(installs()).toEqual(groupIds.map(() => expected));
  });

  test('a follower that cannot store the snapshot gets the log', async () => {
    await fallBehind(64 * KIB);
    for (const machine of c.node(3).machines.values()) machine.stage = () => Promise.reject(new Error('No space.'));
    reconnect();
    await caughtUp();
    expect(installs()).toEqual([0, 0, 0, 0]);
  });

  test('no further snapshot starts while the installed groups have a backlog', async () => {
    await start(3, { snapshotsMax: 1, peerInflightBytesMax: MIB });
    disconnect();
    await load(16, 200);
    await c.run(1000);
    const link = new SlowLink(c.node(1), 'n3', 256 * KIB);
    reconnect();
    await c.until(() => link.sentBytes > 100 * KIB);
    const first = groupIds.filter((g) => c.node(1).group(g).status().progress[2]!.state === 'snapshot');
    await load(60, 100, first);
    await c.run(2000);
    expect(groupIds.filter((g) => c.node(1).group(g).status().progress[2]!.state === 'probe')).toHaveLength(2);
    await caughtUp(20_000);
    expect(installs()).toEqual([1, 1, 1]);
  });
});

describe('leadership', () => {
  test('handOver skips a lagging voter', async () => {
    await start(4);
    new SlowLink(c.node(1), 'n3', 64 * KIB);
    await load(20, 5);
    expect(await c.settled(c.node(1).multi.handOver(100))).toBe(0);
    expect(groupIds.map((g) => c.leader(g)?.id)).toEqual(['n2', 'n2', 'n2', 'n2']);
  });

  test('a group is not balanced onto a node that lags in other groups', async () => {
    await start(2, { peerInflightBytesMax: MIB });
    const link = new SlowLink(c.node(1), 'n3', 0);
    const large = bytes('x'.repeat(MIB));
    for (let i = 0; i < 9; i++) await c.settled(c.node(1).group(0).propose(large));
    for (const node of c.nodes) node.group(1).prefer(3);
    await c.run(4000);
    expect(c.leader(1)?.id).toBe('n1');
    link.bytesPerSecond = 64 * MIB;
    await c.until(() => c.leader(1)?.id === 'n3');
  });
});

test('a follower that is steadily two seconds behind reports a bounded staleness', async () => {
  await start(1);
  const { transport } = c.node(1).multi.options;
  const send = transport.send.bind(transport);
  transport.send = (to, lane, frame) => {
    if (to !== 'n3' || lane !== 'bulk') return send(to, lane, frame);
    c.clock.setTimer(2000, () => send(to, lane, frame));
    return true;
  };
  await load(40, 200);
  expect(c.node(3).group(0).stalenessMs).toBeLessThan(3500);
});
