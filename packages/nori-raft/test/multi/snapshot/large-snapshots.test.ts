// Snapshots that outlast the log's limit, or cross a long link. Times are virtual.
import { afterEach, expect, test } from 'vitest';
import { SnapshotSender } from '../../../src/multi/snapshot/snapshot-sender.js';
import { SnapshotWindow } from '../../../src/multi/snapshot/snapshot-window.js';
import { bytes, MultiCluster } from '../cluster.js';

const KIB = 1024;
const KEPT_BYTES = 128 * KIB;
let cluster: MultiCluster;

afterEach(() => cluster?.close());

/** Writes 40 KiB per second. */
const load = async (seconds) => {
  for (let i = 0; i < 2 * seconds; i++) {
    void cluster
      .node(1)
      .group(0)
      .propose(bytes('x'.repeat(20 * KIB)));
    await cluster.run(500);
    cluster.node(1).machine(0).flush();
  }
};

const start = async (number) => {
  await cluster.settled(cluster.node(number).open());
  await cluster.settled(cluster.node(number).create(0, { preferredLeader: 1 }));
};

/** Node 3 returns, and needs a snapshot of 400 KiB. */
const needSnapshot = async (options) => {
  cluster = await MultiCluster.start({ snapshotChunkBytes: 1000, ...options });
  cluster.keptBytesMax = KEPT_BYTES;
  await cluster.node(1).kill();
  await start(1);
  await cluster.until(() => cluster.leader(0)?.number === 1);
  await cluster.node(3).kill();
  await load(10);
  await start(3);
};

const logBytes = () => cluster.node(1).log.stats().bytes;
const copies = () => cluster.node(1).multi.replicaCopies();

test('one snapshot is enough while the log grows by three times its limit, and the log shrinks afterwards', async () => {
  await needSnapshot({ snapshotBytesPerSecond: 32 * KIB });
  await load(11);
  expect(logBytes()).toBeGreaterThan(3 * KEPT_BYTES);
  expect(copies()).toMatchObject([{ node: 'n3', overruns: 0, remainingMs: expect.any(Number) }]);
  await load(6);
  expect(cluster.node(3).machine(0)).toMatchObject({ installs: 1, list: { length: 54 } });
  expect([copies(), logBytes() < 2 * KEPT_BYTES]).toEqual([[], true]);
});

test.each(['dies', 'never finishes staging'])(
  'a receiver that %s neither pins the log nor asks for pacing',
  async (fault) => {
    await needSnapshot({ snapshotBytesPerSecond: 100 * KIB });
    const machine = cluster.node(3).machine(0);
    const stage = machine.stage.bind(machine);
    machine.stage = (...args) => stage(...args).then(() => new Promise(() => {}));
    await load(3);
    if (fault === 'dies') await cluster.node(3).kill();
    await load(8);
    expect(copies()).toMatchObject([{ remainingMs: undefined }]);
    await load(18);
    expect(logBytes()).toBeLessThan(2 * KEPT_BYTES);
  },
);

test.each([1, 1 / 4])('a snapshot keeps to its share %s of the rate at a round trip of 60 ms', async (share) => {
  // As with the defaults, four chunks per round trip are half of the rate.
  await needSnapshot({ snapshotBytesPerSecond: 128_000, snapshotRateShare: () => share });
  cluster.latencyMs = 30;
  await cluster.until(() => copies().length > 0);
  const startMs = cluster.clock.monotonic();
  await cluster.until(() => cluster.node(3).machine(0).installs > 0, 20_000);
  const ratio = (400 * KIB) / (cluster.clock.monotonic() - startMs) / (128 * share);
  expect(Math.abs(ratio - 1)).toBeLessThan(0.05);
});

test('concurrent snapshots take turns within the rate', async () => {
  cluster = await MultiCluster.start({ snapshotChunkBytes: 1000, snapshotBytesPerSecond: 20_000 });
  const sent = { a: 0, b: 0, c: 0 };
  const send = (node) => {
    const ack = { streamId: 'abc'.indexOf(node) + 1, groupId: 0, status: 'accepted', offset: (sent[node] += 1000) };
    cluster.clock.setTimer(1, () => sender.receiveAck(node, ack));
  };
  const sender = new SnapshotSender({ ...cluster.node(1).multi.options, random: () => 0, transport: { send } });
  const machine = cluster.node(1).machine(0);
  machine.list.push('x'.repeat(100_000));
  for (const node of Object.keys(sent)) {
    const group = { groupId: 0, replicaId: 1, followers: { snapshotAcknowledged: () => {} } };
    sender.send(group, { to: 2, term: 1, snapshot: machine.mark }, { source: machine.snapshot(), slot: { node } });
  }
  await cluster.run(3000);
  for (const total of Object.values(sent)) expect(Math.abs(total - 20_000)).toBeLessThanOrEqual(2000);
});

test('the window fills a narrow link without building a long queue on it', () => {
  const window = new SnapshotWindow();
  const acks = [];
  let [sent, freeMs] = [0, 0];
  // The link carries one byte in 2 ms, so 30 bytes fill its round trip.
  for (let nowMs = 0; nowMs < 3000; nowMs++) {
    while (acks[0]?.atMs <= nowMs) window.acknowledged(acks.shift().end, nowMs);
    while (acks.length < Math.max(4, window.bytes)) {
      window.sent(++sent, 1, nowMs);
      freeMs = Math.max(freeMs, nowMs) + 2;
      acks.push({ end: sent, atMs: freeMs + 60 });
    }
    expect(freeMs - nowMs).toBeLessThan(300);
  }
  expect(sent).toBeGreaterThan(1350);
});
