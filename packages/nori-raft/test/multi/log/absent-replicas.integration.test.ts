// Log retention while a node is absent and the state machines keep flushing.
import { afterEach, describe, expect, test } from 'vitest';
import { bytes, MultiCluster } from '../cluster.js';

const GROUPS = [0, 1, 2];
const TEXT = 'x'.repeat(15_000);
const KIB = 1024;
let cluster: MultiCluster;

afterEach(() => cluster.close());

/** Writes 60 KB per second to each group for the given time, while every node keeps flushing. */
const load = async (seconds: number): Promise<void> => {
  for (let i = 0; i < seconds * 4; i++) {
    for (const groupId of GROUPS) {
      const leader = cluster.leader(groupId)?.group(groupId);
      leader?.propose(bytes(TEXT)).catch(() => {});
    }
    await cluster.run(250);
    for (const { machines } of cluster.nodes) for (const machine of machines.values()) machine.flush();
  }
};

const start = async (number: number): Promise<void> => {
  const node = cluster.node(number);
  await cluster.settled(node.open());
  for (const groupId of GROUPS) await cluster.settled(node.create(groupId, { preferredLeader: groupId + 1 }));
};

/** Waits until a node has applied what the leaders have. Returns how many snapshots it was given. */
const snapshotsOf = async (number: number): Promise<number> => {
  const node = cluster.node(number);
  await cluster.until(() =>
    GROUPS.every((groupId) => {
      const leader = cluster.leader(groupId);
      return leader !== undefined && node.group(groupId).appliedIndex === leader.group(groupId).appliedIndex;
    }),
  );
  return node.events.filter(({ type }) => type === 'raft.snapshot_installed').length;
};

const logBytes = (number: number): number => cluster.node(number).log.stats().bytes;

describe('logs are kept for five minutes', () => {
  test('a node that was absent under load needs no snapshot, and the logs shrink after it catches up', async () => {
    cluster = await MultiCluster.start({ groups: 3, keepLogMs: 300_000 });
    await load(12);
    const bytesBefore = logBytes(1);
    await cluster.node(3).kill();
    await load(15);
    expect(logBytes(1)).toBeGreaterThan(bytesBefore + 15 * 150 * KIB);
    // The retained entries are not needed for recovery, so they are no reason to flush tables.
    expect(cluster.node(1).log.stats().neededBytes).toBeLessThan(250 * KIB);
    await start(3);
    expect(await snapshotsOf(3)).toBe(0);
    await load(30);
    // The newest ten seconds are always kept.
    for (const number of [1, 2, 3]) expect(logBytes(number)).toBeLessThan(12 * 180 * KIB);
  });

  test('an absent node needs no snapshot even if the others restarted and leaders changed', async () => {
    cluster = await MultiCluster.start({ groups: 3, keepLogMs: 300_000 });
    await load(2);
    await cluster.node(3).kill();
    await load(6);
    for (const number of [1, 2]) {
      await cluster.node(number).kill();
      await cluster.run(3_000);
      await start(number);
      await load(6);
    }
    await start(3);
    expect(await snapshotsOf(3)).toBe(0);
  });
});

test('a node absent for longer than keepLogMs gets a snapshot', async () => {
  cluster = await MultiCluster.start({ groups: 3, keepLogMs: 5_000 });
  await load(2);
  await cluster.node(3).kill();
  await load(25);
  expect(logBytes(1)).toBeLessThan(15 * 180 * KIB);
  await start(3);
  expect(await snapshotsOf(3)).toBe(3);
});

test('the log stays within its size limit, however long a node is absent', async () => {
  cluster = await MultiCluster.start({ groups: 3, keepLogMs: 300_000 });
  cluster.keptBytesMax = 1024 * KIB;
  for (const number of [1, 2]) {
    await cluster.node(number).kill();
    await start(number);
  }
  await load(2);
  await cluster.node(3).kill();
  for (let i = 0; i < 10; i++) {
    await load(2);
    // In whole segments of 64 KiB, and what is not flushed yet.
    for (const number of [1, 2]) expect(logBytes(number)).toBeLessThan(1280 * KIB);
  }
  expect(logBytes(1)).toBeGreaterThan(900 * KIB);
  await start(3);
  expect(await snapshotsOf(3)).toBe(3);
});
