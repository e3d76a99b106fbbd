import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Store } from '../../../src/core/store/store.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { StoreCluster } from '../store-cluster.js';

const GROUP = asGroupId(1);
/** Its other replicas are down, so its writes wait for a leader. */
const LEADERLESS = asGroupId(2);
const VALUE = Uint8Array.of(7);
const FENCED = new NodeError('UNAVAILABLE', 'The node is fenced. The write was not applied.');

let cluster: StoreCluster;
let store: Store;

beforeEach(async () => {
  cluster = new StoreCluster((group) => (group === GROUP ? ['a'] : ['a', 'b', 'c']));
  await cluster.start('a');
  store = cluster.node('a').store;
  cluster.put(GROUP, VALUE);
  await cluster.pass(100);
});

afterEach(() => cluster.close());

test('writes and time entries wait until the last of overlapping pauses ends', async () => {
  const { index } = store.position(GROUP)!;
  // Its batch is already scheduled when the pause begins.
  const write = cluster.put(GROUP, VALUE);
  const [first, second] = [store.writes.pause(), store.writes.pause()];
  const settled: unknown[] = [];
  store.writes.advanceTime(GROUP, 1, Number.POSITIVE_INFINITY, (error) => settled.push(error));
  await cluster.pass(100);
  first();
  await cluster.pass(100);
  expect([write.outcome, settled, store.position(GROUP)!.index]).toEqual(['pending', [], index]);
  second();
  await cluster.pass(100);
  expect([write.outcome, settled]).toEqual(['written', [undefined]]);
});

test('refuseWrites fails queued and later writes without proposing them, until it is lifted', async () => {
  const { index } = store.position(GROUP)!;
  const awaitingLeader = cluster.put(LEADERLESS, VALUE);
  await cluster.pass(100);
  const queued = cluster.put(GROUP, VALUE);
  store.refuseWrites(FENCED);
  const later = cluster.put(GROUP, VALUE);
  expect([awaitingLeader, queued, later].map(({ outcome }) => outcome)).toEqual(new Array(3).fill('UNAVAILABLE'));
  expect(store.refusal).toBe(FENCED.message);
  await cluster.pass(100);
  expect(store.position(GROUP)!.index).toBe(index);

  store.refuseWrites(undefined);
  const accepted = cluster.put(GROUP, VALUE);
  await cluster.pass(100);
  expect([accepted.outcome, store.refusal]).toEqual(['written', undefined]);
});
