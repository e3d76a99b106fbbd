// Groups without a quorum must not delay or crowd out the writes of a healthy group on the same leader.
import { afterEach, expect, test } from 'vitest';
import { asGroupId, type GroupId } from '../../../src/domain/cluster/groups.js';
import { MIB, StoreCluster, type TrackedWrite } from '../store-cluster.js';

const HEALTHY = asGroupId(100);
const SMALL = new Uint8Array(8);
const LARGE = new Uint8Array(MIB);

let cluster: StoreCluster;
afterEach(() => cluster.close());

/** n1 leads all groups. Those below HEALTHY then lose their only other replica. */
const loseQuorums = async (count: number): Promise<number[]> => {
  cluster = new StoreCluster((group) => ['n1', group >= HEALTHY ? 'n2' : 'n3']);
  await cluster.start('n1', 'n2', 'n3');
  await cluster.pass(3_000);
  const groups = Array.from({ length: count }, (_, i) => i + 1);
  const first = [...groups, HEALTHY].map((group) => cluster.put(asGroupId(group), SMALL));
  await cluster.pass(3_000);
  expect(outcomesOf(first)).toEqual(['written']);
  cluster.network.disconnect('n1', 'n3');
  return groups;
};

const flood = (groups: readonly GroupId[], each: number, value: Uint8Array): TrackedWrite[] =>
  groups.flatMap((group) => Array.from({ length: each }, () => cluster.put(group, value)));

const outcomesOf = (writes: readonly TrackedWrite[]): string[] =>
  [...new Set(writes.map(({ outcome }) => outcome))].sort();

test.each([1, 8])('a healthy group commits while %i groups fill the in-flight budget and the queue', async (count) => {
  const groups = await loseQuorums(count);
  const stuck = flood(groups.map(asGroupId), 80, LARGE);
  await cluster.pass(10);
  stuck.push(...flood(groups.map(asGroupId), 80, LARGE));
  const writes = [...flood([HEALTHY], 4, LARGE), cluster.put(HEALTHY, SMALL)];
  await cluster.pass(100);
  expect(outcomesOf(writes)).toEqual(['written']);
  expect(outcomesOf(stuck)).toEqual(['RESOURCE_EXHAUSTED', 'pending']);
});

test('a leader that steps down releases its budget and fails the writes that it had not proposed', async () => {
  const [group] = (await loseQuorums(1)) as [number];
  const { log } = cluster.node('n1');
  const allowance = log.allowance(HEALTHY, 4 * MIB);
  const stuck = flood([asGroupId(group)], 20, LARGE);
  await cluster.pass(10);
  expect(log.allowance(HEALTHY, 4 * MIB)).toBeLessThan(allowance);
  await cluster.pass(3_000);
  expect(log.allowance(HEALTHY, 4 * MIB)).toBe(allowance);
  expect(outcomesOf(stuck.slice(0, 8))).toEqual(['pending']);
  expect(outcomesOf(stuck.slice(8))).toEqual(['UNAVAILABLE']);
});

test('writes that wait for leaderless groups leave room for a group that is electing its leader', async () => {
  const groups = await loseQuorums(3);
  await cluster.pass(3_000);
  const stuck = flood(groups.map(asGroupId), 80, LARGE);
  const write = cluster.put(asGroupId(HEALTHY + 1), SMALL);
  await cluster.pass(1_000);
  expect(write.outcome).toBe('written');
  expect(outcomesOf(stuck)).toEqual(['RESOURCE_EXHAUSTED', 'pending']);
  await cluster.pass(4_000);
  expect(outcomesOf(stuck)).toEqual(['QUORUM_UNAVAILABLE', 'RESOURCE_EXHAUSTED']);
});

test('a held write is failed after its deadline, and a time entry does not queue behind held writes', async () => {
  const [group] = (await loseQuorums(1)) as [number];
  flood([asGroupId(group)], 8, LARGE);
  await cluster.pass(10);
  const late = cluster.put(asGroupId(group), LARGE, cluster.clock.monotonic() + 50);
  await cluster.pass(100);
  cluster.put(HEALTHY, SMALL);
  await cluster.pass(10);
  expect(late.outcome).toBe('DEADLINE_EXCEEDED');
  flood([asGroupId(group)], 2, LARGE);
  const { log, store } = cluster.node('n1');
  const lastIndex = (): number => log.control(asGroupId(group))!.group.status().lastIndex;
  const before = lastIndex();
  store.writes.advanceTime(asGroupId(group), cluster.clock.now(), Number.POSITIVE_INFINITY, () => {});
  await cluster.pass(10);
  expect(lastIndex()).toBe(before + 1);
});
