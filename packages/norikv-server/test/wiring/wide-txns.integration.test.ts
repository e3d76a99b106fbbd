// What locks cost a transaction over many Raft groups (docs/rules.md, 18), on real nodes in virtual time.
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { LeaderCalls } from '../../src/core/txn/leader-calls.js';
import { utf8 } from '../core/fixture.js';
import { putOf, txnOf } from '../core/txns.js';
import { TransactCluster } from './transact-cluster.js';

const GROUPS = 24;
const ROUND_TRIP_MS = 40;

let cluster: TransactCluster;
/** One key of each group, in ascending order of groups. */
let keys: string[];
let serial = 0;

const keyIn = (group: number): string => {
  const key = `key:${serial++}`;
  return cluster.groupOf(utf8(key)) === group ? key : keyIn(group);
};
const write = (some: string[]) => cluster.send(txnOf({ writes: some.map((key) => putOf(key, '')) }));
/** Locks the key for a short transaction. */
const lock = (key: string) => write([key, keyIn(GROUPS)]);

const start = async (size: number, placement: string) => {
  cluster = await TransactCluster.start(size, GROUPS, placement);
  keys = Array.from({ length: GROUPS }, (_, at) => keyIn(at + 1));
  cluster.roundTripMs = () => ROUND_TRIP_MS;
};

afterEach(async () => {
  vi.restoreAllMocks();
  await cluster.clock.advanceAsync(5 * ROUND_TRIP_MS);
});

describe('with spread leaders', () => {
  beforeAll(() => start(3, 'spread'));
  afterAll(() => cluster.close());

  test('a transaction that meets no lock prepares each participant once, all in one round', async () => {
    const prepares = vi.spyOn(LeaderCalls.prototype, 'prepare');
    expect((await cluster.timed(() => write(keys))) / ROUND_TRIP_MS).toBeLessThan(4);
    expect(prepares).toHaveBeenCalledTimes(GROUPS - 1);
  });

  test.each([
    { locks: 'its lowest key', others: () => [lock(keys[0])] },
    { locks: 'a middle key', others: () => [lock(keys[11])] },
    { locks: "its home's key", others: () => [cluster.client()((tx) => tx.count().then(() => tx.put(keys[23], '')))] },
    { locks: 'three keys', others: () => [2, 9, 16].map((at) => lock(keys[at])) },
    { locks: 'all its keys', others: () => [write(keys)] },
  ])('short locks on $locks cost a few round trips', async ({ others }) => {
    const done = Promise.all(others());
    await cluster.clock.advanceAsync(ROUND_TRIP_MS / 2);
    expect((await cluster.timed(() => write(keys))) / ROUND_TRIP_MS).toBeLessThan(11);
    await cluster.settle(done);
  });

  test('transactions over the same groups take a few round trips each', async () => {
    const { tookMs, failures } = await cluster.settle(cluster.repeat(3, 30 * ROUND_TRIP_MS, () => write(keys)));
    expect(failures).toEqual([]);
    expect(tookMs.at(-1) / ROUND_TRIP_MS / 3).toBeLessThan(12);
  });
});

describe('on one node', () => {
  beforeAll(() => start(1, 'gather'));
  afterAll(() => cluster.close());

  test('a transaction that always finds its next key locked commits, with few prepares per group (rule 18)', async () => {
    const { prepare } = LeaderCalls.prototype;
    const isWide = ({ txn }) => txn.writes[0].value.length > 0;
    const others = [];
    let prepares = 0;
    vi.spyOn(LeaderCalls.prototype, 'prepare').mockImplementation(async function (request) {
      const vote = await prepare.call(this, request);
      if (!isWide(request)) return vote;
      prepares++;
      if (request.mayWait && request.group < GROUPS - 1) {
        others.push(lock(keys[request.group]));
        await cluster.sleep(1);
      }
      return vote;
    });
    others.push(lock(keys[0]));
    const wide = cluster.send(txnOf({ writes: keys.map((key) => putOf(key, 'wide')) }));
    expect((await cluster.settle(wide)).ok).toBe(true);
    await cluster.settle(Promise.all(others));
    expect([others.length, prepares / GROUPS < 6]).toEqual([GROUPS - 1, true]);
  });
});
