// A promise is a fraction of its receiver's election timeout, so a follower with a shorter one would break a lease.
import { afterEach, expect, test } from 'vitest';
import { MultiCluster } from '../cluster.js';

let cluster: MultiCluster;

afterEach(() => cluster.close());

const group = () => cluster.node(1).group(0);
const hasLease = () => group().leaseRead(() => true) !== undefined;
const warnings = () => cluster.node(1).events.filter(({ type }) => type === 'raft.timeout_mismatch');

const restart = async (electionTimeoutMs) => {
  const node = cluster.node(2);
  await cluster.settled(node.kill());
  await cluster.settled(node.open({ electionTimeoutMs }));
  await cluster.settled(node.create(0));
};

const start = async () => {
  cluster = await MultiCluster.start();
  await cluster.run(2_000);
  expect(hasLease()).toBe(true);
};

test('a shorter timeout ends the lease at once, with a warning, and reads use a quorum (rule 1)', async () => {
  await start();
  await restart(400);
  expect(hasLease()).toBe(false);
  expect(warnings()).toMatchObject([{ peer: 'n2', message: expect.stringMatching(/of 400, and this node of 1000/) }]);
  expect(await cluster.settled(group().read())).toBe(group().commitIndex);
});

test('an idle group has no lease until the timeouts agree again (rule 1)', async () => {
  await start();
  await restart(400);
  await cluster.run(2_000);
  expect([group().role, hasLease()]).toEqual(['leader', false]);
  await restart(1_000);
  await cluster.run(500);
  expect([hasLease(), warnings().length]).toEqual([true, 1]);
});

test('a longer timeout only lengthens promises', async () => {
  await start();
  await restart(3_000);
  await cluster.run(500);
  expect([hasLease(), warnings()]).toEqual([true, []]);
});
