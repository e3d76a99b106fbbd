// Readiness and write pacing with real logs: n1 leads two groups, and the link to n3 is slower than the clients.
import { afterEach, expect, test } from 'vitest';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { MIB, StoreCluster, type TrackedWrite } from '../../core/store-cluster.js';

const VALUE = new Uint8Array(MIB / 32);

let cluster: StoreCluster;
afterEach(() => cluster.close());

const start = async (): Promise<void> => {
  cluster = new StoreCluster(() => ['n1', 'n2', 'n3']);
  await cluster.start('n1', 'n2', 'n3');
  await cluster.pass(3_000);
  for (const group of [1, 2]) cluster.put(asGroupId(group), VALUE);
  await cluster.pass(3_000);
};

const catchingUp = (nodeId: string): number => cluster.node(nodeId).log.health.catchingUp;
const lagOf = (id: string) =>
  cluster
    .node('n1')
    .log.health.peerLag()
    .find(({ nodeId }) => nodeId === id)!;

/** Offers 1.25 MiB/s for one second, with at most 8 writes in flight. @returns the MiB that were offered */
const loadOneSecond = async (writes: TrackedWrite[]): Promise<number> => {
  const before = writes.length;
  for (let ms = 0; ms < 1000; ms += 25) {
    const inFlight = writes.filter(({ outcome }) => outcome === 'pending').length;
    if (inFlight < 8) writes.push(cluster.put(asGroupId(1 + (writes.length % 2)), VALUE));
    await cluster.pass(25);
  }
  return ((writes.length - before) * VALUE.length) / MIB;
};

test('a slow follower turns unready, slows the writes, and catches up under load', { timeout: 120_000 }, async () => {
  await start();
  expect(catchingUp('n3')).toBe(0);

  cluster.bandwidths.set('n3', 0.4 * MIB);
  const writes: TrackedWrite[] = [];
  const rates: number[] = [];
  const readiness: boolean[] = [];
  const pacing: boolean[] = [];
  while (readiness.length < 3 && rates.length < 60) {
    rates.push(await loadOneSecond(writes));
    if (readiness.at(-1) !== (catchingUp('n3') === 0)) readiness.push(catchingUp('n3') === 0);
    pacing.push(lagOf('n3').isPaced);
    expect(catchingUp('n2')).toBe(0);
    expect(lagOf('n2').isPaced).toBe(false);
    expect(lagOf('n3').isAbandoned).toBe(false);
  }
  expect(readiness).toEqual([true, false, true]);
  expect(lagOf('n3').bytes).toBeLessThan(MIB);
  const paced = rates.slice(pacing.indexOf(true) + 2);
  expect(Math.min(...paced)).toBeGreaterThanOrEqual(0.25);
  expect(Math.max(...paced)).toBeLessThan(0.5);

  // Idle groups quiesce, and stay fresh.
  await cluster.pass(30_000);
  expect(writes.filter(({ outcome }) => outcome !== 'written')).toEqual([]);
  expect(lagOf('n3')).toMatchObject({ bytes: 0, isPaced: false });
  expect(catchingUp('n3')).toBe(0);
});

test('a paced write that would miss its deadline is refused at once', { timeout: 120_000 }, async () => {
  await start();
  cluster.bandwidths.set('n3', 0.4 * MIB);
  for (let second = 0; second < 10 && !lagOf('n3').isPaced; second++) await loadOneSecond([]);
  const deadlineMs = cluster.clock.monotonic() + 4_000;
  const writes = Array.from({ length: 100 }, () => cluster.put(asGroupId(1), VALUE, deadlineMs));
  // The other group has a queue of its own.
  const other = cluster.put(asGroupId(2), VALUE, deadlineMs);
  await cluster.pass(1);
  const refused = writes.filter(({ outcome }) => outcome === 'RESOURCE_EXHAUSTED');
  expect(refused.length).toBeGreaterThan(50);
  await cluster.pass(4_500);
  expect(other.outcome).toBe('written');
  // Later reviews refuse a few more if the rate falls.
  expect(new Set(writes.map(({ outcome }) => outcome))).toEqual(new Set(['written', 'RESOURCE_EXHAUSTED']));
  expect(writes.filter(({ outcome }) => outcome === 'written').length).toBeGreaterThan(10);
});
