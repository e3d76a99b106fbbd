// Views that begin with the baselines of only some leaders (docs/rules.md, 21), on real nodes in virtual time.
import { fromBinary } from '@bufbuild/protobuf';
import { LIMITS, TransactionViewSchema } from 'norikv-protocol';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { decodeView } from '../../src/core/requests/view-envelope.js';
import { PartialViews } from '../../src/core/transact/partial-views.js';
import { Participant } from '../../src/core/txn/participant.js';
import { PEER_METHOD } from '../../src/ports/peer-calls.js';
import { scanQuery, utf8 } from '../core/fixture.js';
import { putOf, requestOf, txnOf, valuesOf } from '../core/txns.js';
import { hold } from './held-call.js';
import { TransactCluster } from './transact-cluster.js';

const NODES = ['n1', 'n2', 'n3'];
const ROUND_TRIP_MS = 100;

let cluster: TransactCluster;
/** Unused hash tags in the groups 1, 2 and 3, which have different leaders. */
let [a, b, c] = ['', '', ''];
let tests = 0;

const nodeOf = (key) => cluster.nodes[cluster.leaderOf(key)];
const settle = (promise) => cluster.settle(promise.catch((error) => error));
const send = (parts) => cluster.send({ ...parts, ...txnOf(parts) });
const write = async (...keys) => {
  for (const key of keys) await cluster.settle(cluster.write(key, 'new'));
};
const open = async (...reads) => (await cluster.settle(send({ openView: 'transaction', reads }))).view;
const read = (view, ...reads) => send({ view, reads }).then(valuesOf, ({ code }) => code);
const get = (view, ...reads) => settle(read(view, ...reads));
const scan = (view, prefix, more = {}) =>
  nodeOf(prefix).service.scan(scanQuery({ prefix: utf8(prefix), view, ...more }));
const callsOf = (ids) => ids.map((id) => vi.spyOn(cluster.nodes[id].parts.cluster.calls, 'call').mock.calls);
const viewCalls = (calls) => calls.flat().filter(([, method]) => method === PEER_METHOD.transactionViews);

afterEach(() => vi.restoreAllMocks());

describe('three leaders', () => {
  beforeAll(async () => {
    cluster = await TransactCluster.start(3, 3);
  });
  afterAll(() => cluster.close());
  beforeEach(async () => {
    tests++;
    const names = Array.from({ length: 50 }, (_, i) => `{${tests}.${i}}`);
    [a, b, c] = [1, 2, 3].map((group) => names.find((key) => cluster.groupOf(utf8(key)) === group));
    expect(new Set([a, b, c].map(nodeOf)).size).toBe(3);
    cluster.roundTripMs = () => 0.5;
    // Cached baselines would let a view read at its first instant.
    vi.spyOn(PartialViews.prototype, 'cachedBaselines', 'get').mockReturnValue(new Map());
  });

  test('a read on a further leader shows later writes, if the earlier reads still hold', async () => {
    const view = await open(a);
    await write(b, c);
    expect([await get(view, b), await get(view, c), await get(view, a)]).toEqual([['new'], ['new'], [undefined]]);
    await write(`${b}2`);
    expect(await get(view, `${b}2`)).toBe('CONFLICT');
  });

  test.each(['first', 'second', 'scanned'])('a further leader needs the %s read to be unchanged', async (which) => {
    const view = await open(a);
    await settle(which === 'scanned' ? scan(view, b) : read(view, b));
    await write({ first: a, second: b, scanned: `${b}2` }[which], c);
    expect([await get(view, c), await get(view, c)]).toEqual(['CONFLICT', 'CONFLICT']);
  });

  test('a further leader needs the reads of any node to be unchanged (rule 21)', async () => {
    const view = await open(a);
    await settle(nodeOf(b).service.scan(scanQuery({ prefix: utf8(`${a}x`), view })));
    await write(`${a}x`, c);
    expect(await get(view, c)).toBe('CONFLICT');
  });

  test('a further leader does not need the keys beyond a page', async () => {
    await write(`${a}1`, `${a}2`);
    const view = await open(a);
    await settle(scan(view, a, { limit: 1 }));
    await write(`${a}3`);
    expect(await get(view, c)).toEqual([undefined]);
  });

  test('an earlier read is outdated by a transaction that is decided, but not resolved (rule 21)', async () => {
    const view = await open(a);
    const resolve = hold(Participant.prototype, 'resolve', 'before');
    await settle(send({ writes: [putOf(a, 'new'), putOf(c, 'new')] }));
    const result = await get(view, c);
    resolve();
    expect(result).toBe('CONFLICT');
  });

  test('a scan in flight is rechecked too (rule 21)', async () => {
    const view = await open(`${a}first`);
    const page = scan(view, `${a}x`).catch(({ code }) => code);
    // The view reads the page by a second scan of the same service.
    const respond = hold(nodeOf(a).service, 'scan', 'after');
    await cluster.clock.advanceAsync(20);
    expect(await Promise.race([page, 'in flight'])).toBe('in flight');
    const resolve = hold(Participant.prototype, 'resolve', 'before');
    await settle(send({ writes: [putOf(`${a}x`, 'new'), putOf(c, 'new')] }));
    const result = await get(view, c);
    respond();
    await settle(page);
    resolve();
    expect(result).toBe('CONFLICT');
  });

  test('concurrent reads on further leaders see one state', async () => {
    const view = await open(a);
    const { calls } = nodeOf(a).parts.txnViews;
    const recheck = hold(calls, 'recheck', 'after');
    const second = read(view, b);
    await cluster.clock.advanceAsync(20);
    await write(c);
    const third = read(view, c);
    await cluster.clock.advanceAsync(20);
    const isRechecked = vi.spyOn(nodeOf(b).parts.txnViews.calls, 'recheck');
    recheck();
    expect(await settle(Promise.all([second, third]))).toEqual([[undefined], ['new']]);
    expect(isRechecked).toHaveBeenCalledOnce();
  });

  test('a member that has lost its read set fails the recheck, also if it has read again (rule 21)', async () => {
    const view = await open(a);
    const { mock } = vi.spyOn(PartialViews.prototype, 'registerRead');
    await get(view, b);
    mock.contexts[0].forget(mock.calls[0][0].id);
    await write(b, c);
    expect([await get(view, `${b}2`), await get(view, c)]).toEqual([[undefined], 'CONFLICT']);
  });

  test('a read set that is too long fails the recheck', async () => {
    const view = await open(a);
    for (const part of ['x', 'y']) await get(view, ...Array.from({ length: 1_000 }, (_, i) => a + part + i));
    await write(`${a}y999`, c);
    expect(await get(view, c)).toBe('CONFLICT');
  });

  test('a recheck fails if it ends at the limit on keys, before a changed one', async () => {
    const keys = Array.from({ length: LIMITS.txnRangeKeysMax + 10 }, (_, i) => `${a}x${i}`);
    for (let at = 0; at < keys.length; at += 500) {
      await cluster.settle(send({ writes: keys.slice(at, at + 500).map((key) => putOf(key, 'new')) }));
    }
    const view = await open(a);
    let token = new Uint8Array();
    do {
      token = (await cluster.settle(scan(view, `${a}x`, { countOnly: true, token }))).nextToken;
    } while (token.length > 0);
    await write(`${a}xz`, c);
    expect(await get(view, c)).toBe('CONFLICT');
  });

  test('a commit validates a range against the baseline of its read', async () => {
    const view = await open(a);
    const { covered } = await settle(scan(view, b));
    const commit = () => settle(send({ view, unchanged: [covered], writes: [putOf(c, 'new')] }));
    expect(await commit()).toMatchObject({ ok: true });
    await write(b);
    expect(await commit()).toMatchObject({ reason: 'changed' });
  });

  test('a commit takes no new baseline for a range that was not read (rule 21)', async () => {
    const view = await open(a);
    await write(b);
    const unchanged = [{ start: utf8(b), end: utf8(`${b}z`) }];
    expect(await settle(send({ view, unchanged, writes: [putOf(c, 'new')] }))).toMatchObject({ reason: 'changed' });
  });

  test('a cached baseline serves only the views that were opened after it (rule 21)', async () => {
    vi.restoreAllMocks();
    const [early, failing] = [await open(a), await open(a)];
    await write(a, c);
    expect([await get(failing, c), await get(early, c)]).toEqual(['CONFLICT', 'CONFLICT']);
    const rerun = await open(a);
    await write(a, b);
    expect([await get(rerun, c), await get(rerun, b)]).toEqual([['new'], 'CONFLICT']);
  });

  test('a validation without a view ID finds no usable baseline in a partial view (rule 21)', async () => {
    const { baselines } = fromBinary(
      TransactionViewSchema,
      decodeView(await open(a), nodeOf(a).service.cluster().clusterId).state,
    );
    const request = { baseline: baselines[0], ranges: [{ start: utf8(a), end: utf8(`${a}z`), groups: [1] }] };
    const validation = await settle(nodeOf(a).parts.txnViews.calls.validate({ ...request, timeoutMs: 1_000 }));
    expect([baselines.length, validation.conflict?.cause]).toEqual([1, 'unknown']);
  });

  test('a run takes one barrier per group, and another after each further baseline (rule 21)', async () => {
    const [atA, atB] = [a, b].map((key) => vi.spyOn(nodeOf(key).parts.opened.store.reads, 'barrier').mock.calls);
    const view = await open(a);
    await get(view, `${a}2`);
    await settle(scan(view, a, { consistency: 'linearizable' }));
    expect(atA).toHaveLength(1);
    await get(view, b);
    await get(view, `${b}2`);
    // The second barrier of the first leader is that of the recheck.
    expect([atA.length, atB.length]).toEqual([2, 1]);
    await get(view, `${a}3`);
    await get(view, `${a}4`);
    await open(a);
    expect(atA).toHaveLength(4);
  });

  test('a barrier confirms no run that was opened after its start (rule 21)', async () => {
    const { reads } = nodeOf(a).parts.opened.store;
    const release = hold(reads, 'barrier', 'after');
    const first = send({ openView: 'transaction', reads: [a] });
    await cluster.clock.advanceAsync(20);
    const { view } = await cluster.settle(
      nodeOf(a).service.txn(requestOf({}, { txn: { ...txnOf({}), openView: 'transaction', scanPrefix: utf8(a) } })),
    );
    release();
    await cluster.settle(first);
    const barriers = vi.spyOn(reads, 'barrier');
    await get(view, a);
    expect(barriers).toHaveBeenCalledOnce();
  });

  test('a far node costs the transactions of the others nothing', async () => {
    const far = cluster.leaderOf(c);
    const transact = cluster.client();
    const works = [
      async (tx) => tx.put(a, `${await tx.getString(a)}`),
      async (tx) => tx.put(a, `${await tx.get(a, { withExpiry: true })}`),
      async (tx) => tx.put(a, `${await tx.count({ prefix: a })}`),
      async (tx) => tx.put(a, `${await tx.count({ gte: `${a}1`, lt: `${a}9` })}`),
      async (tx) => tx.put(b, `${await tx.getMany([a, b])}`),
      async (tx) => tx.put(a, `${await tx.getString(a)}${await tx.count({ prefix: b })}`),
    ];
    const timeAll = async () => {
      const tookMs = [];
      for (const work of works) {
        await cluster.clock.advanceAsync(50);
        tookMs.push(await cluster.timed(() => transact(work)));
      }
      return tookMs;
    };
    const near = await timeAll();
    cluster.roundTripMs = (...ends) => (ends.includes(far) ? 150 : 0.5);
    // The leaders find their fastest followers.
    await timeAll();
    const calls = callsOf(NODES);
    const beside = await timeAll();
    const update = await cluster.timed(() => send({ reads: [a] }).then(() => cluster.write(a)));
    expect(viewCalls(calls).filter(([member]) => member === far)).toEqual([]);
    expect(Math.max(...beside.map((ms, at) => ms / near[at]), beside[0] / update)).toBeLessThanOrEqual(1.1);
  });

  // docs/operations/network.md has these rows.
  const works = [
    ['gets and writes within one group', 2, 1, async (tx) => tx.put(a, `${await tx.get(a)}${await tx.get(`${a}2`)}`)],
    ['gets within one group', 1, 0, async (tx) => [await tx.get(a), await tx.get(`${a}2`)]],
    ['a get on a second leader', 4, 1, async (tx) => [await tx.get(a), await tx.get(b), await tx.get(`${b}2`)]],
    ['a get on a third leader', 8, 3, async (tx) => [await tx.get(a), await tx.get(b), await tx.get(c)]],
    ['one request for keys of several leaders', 5, 3, (tx) => tx.getMany([a, b, c])],
    ['a count and a put within one hash tag', 4, 2, async (tx) => tx.put(a, `${await tx.count({ prefix: a })}`)],
    ['a count without a hash tag, and a put', 9, 6, async (tx) => tx.put(a, `${await tx.count({ prefix: 'p' })}`)],
  ];
  test.each(
    works.flatMap(([name, linearizable, lease, work]) =>
      Object.entries({ linearizable, lease }).map((level) => [name, ...level, work]),
    ),
  )('round trips of %s, %s: %i', async (_, consistency, roundTrips, work) => {
    cluster.roundTripMs = () => ROUND_TRIP_MS;
    // Leases adapt to the slower links within a few heartbeats. A read under a lapsed one takes another round trip.
    await cluster.clock.advanceAsync(2_000);
    await cluster.settle(Promise.all([a, b, c].map((key) => cluster.write(`${key}wakes`))));
    await cluster.clock.advanceAsync(2 * ROUND_TRIP_MS);
    const tookMs = await cluster.timed(() => cluster.client('current', consistency)(work));
    await cluster.clock.advanceAsync(3 * ROUND_TRIP_MS);
    expect(Math.round(tookMs / ROUND_TRIP_MS)).toBe(roundTrips);
  });

  test('a view whose opening member has dropped its read set gets no further leader', async () => {
    const view = await open(a);
    await cluster.clock.advanceAsync(LIMITS.txnViewMsMax + 1_100);
    await write(a, c);
    expect(await get(view, c)).toBe('CONFLICT');
  });
});

test('on nine nodes a transaction on one key makes no peer call, and a dead node costs it nothing', async () => {
  cluster = await TransactCluster.start(9, 9);
  try {
    const ids = Object.keys(cluster.nodes);
    const transact = cluster.client();
    const increment = (key) =>
      cluster.timed(() => transact(async (tx) => tx.putJson(key, (await tx.getJson(key)) ?? 0)));
    const keys = ids.map((id) => cluster.keyOn(id));
    const calls = callsOf(ids);
    const tookMs = [];
    for (const key of keys) tookMs.push(await increment(key));
    const txnMethods = [PEER_METHOD.transactionViews, PEER_METHOD.transactions, PEER_METHOD.forward];
    expect(calls.flat().filter(([, method]) => txnMethods.includes(method))).toEqual([]);
    cluster.partition('n9', ids);
    expect(await increment(keys[0])).toBeLessThanOrEqual(1.1 * tookMs[0]);
  } finally {
    cluster.close();
  }
});
