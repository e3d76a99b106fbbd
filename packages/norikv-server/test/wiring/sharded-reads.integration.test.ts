// Which groups and how many round trips the reads of several groups need, in virtual time.

import { afterEach, describe, expect, test, vi } from 'vitest';
import { lacking } from '../../../../test/support/prerequisites.js';
import { CommitFreezes } from '../../src/core/snapshots/commit-freezes.js';
import { NodeError } from '../../src/domain/node-error.js';
import { splitTxn } from '../../src/domain/txn/parts.js';
import { BASE, hasReleased, importReleasedNode } from '../cluster/released-build.js';
import { text, utf8 } from '../core/fixture.js';
import { deleteOf, incrementOf, putOf, requestOf, txnOf, valuesOf } from '../core/txns.js';
import { GROUPS, SnapshotCluster } from './snapshot-cluster.js';

/** That of the SDKs. */
const TIMEOUT_MS = 10_000;

let c: SnapshotCluster;
/** One key of each group, in ascending order. */
let keys: string[];
const launch = async (placement, size = 3, groups = GROUPS) => {
  c = await SnapshotCluster.launch(placement, size, {}, groups);
  keys = groups.map((group) => c.keyIn(group, `k${group}.`));
  await c.set(keys, '0');
  await c.pass(500);
};
const sleep = (ms) => new Promise((resolve) => c.clock.setTimer(ms, resolve));
const sum = (values) => values.reduce((total, value) => total + Number(value), 0);
const deadline = () => ({ deadlineMs: c.clock.monotonic() + TIMEOUT_MS });
const read = (some, via, fields = {}) =>
  c.nodes[via].forwarder.txn(requestOf({}, { txn: { ...txnOf({ reads: some }), ...fields }, ...deadline() }));
const scan = (via, options = {}) => c.page({ prefix: utf8('k'), openSnapshot: true, ...deadline(), ...options }, via);
const pageValues = ({ entries }) => entries.map(({ value }) => text(value));

/** Each key changes several times in any round trip. */
const keepPutting = async (some, roundTripMs) => {
  for (let i = 0; i < 2; i++) {
    for (const key of some) {
      const via = c.leaderOf(c.nodes.n1.parts.router.groupOf(utf8(key)));
      c.repeat(() => c.writing([putOf(key, '0')], via));
    }
    await c.pass(roundTripMs / 2);
  }
};
const keepTransferring = (some, pauseMs = 0) =>
  some.map((key, at) =>
    c.repeat(() => c.writing([incrementOf(key, -1n), incrementOf(some[(at + 1) % some.length], 1n)]), pauseMs),
  );

/** The replicas of the group lose each other's messages. */
const takeDown = async (group) => {
  const leader = c.leaderOf(group);
  for (const id of c.running) c.nodes[id].parts.opened.log.control(group).group.receive = () => undefined;
  c.storeOf(leader).writes.barrier(group, Number.POSITIVE_INFINITY, () => {});
  await c.pass(3000);
};

/** Makes the reads of current data conflict, as if their keys were busy. */
const forceCuts = () => {
  for (const id of c.running) vi.spyOn(c.storeOf(id).storage.changes, 'lastSeq').mockReturnValue(0);
};

/** Commits a transaction on these keys, whose resolves are lost. */
const commitWithoutResolves = async (some) => {
  for (const id of c.running) {
    const { writes } = c.storeOf(id);
    const propose = writes.propose.bind(writes);
    vi.spyOn(writes, 'propose').mockImplementation((...args) => args[1].kind === 'resolve' || propose(...args));
  }
  await c.settle(c.writing(some.map((key) => putOf(key, 'txn'))));
};

afterEach(() => {
  c.close();
  vi.restoreAllMocks();
});

describe('a read of busy keys', () => {
  test.each(['spread', 'gather'])('needs only their groups (%s) (rule 20)', async (placement) => {
    await launch(placement);
    await takeDown(1);
    forceCuts();
    const own = keys.slice(1);
    for (const via of c.running) expect(valuesOf(await c.settle(read(own, via)))).toEqual(['0', '0']);
    const { view } = await c.settle(read([own[0]], 'n1', { getMany: 'keep' }));
    await c.set(own, '1');
    expect(valuesOf(await c.settle(read([own[1]], 'n2', { getMany: 'keep', view })))).toEqual(['0']);
    await expect(c.settle(c.page({ view, prefix: utf8(c.tagIn(2)) }))).rejects.toThrow('serves only gets');
    await expect(c.settle(read([keys[0]], 'n2', { view }))).rejects.toMatchObject({ code: 'COMPACTED' });
  });

  test('freezes no other group', async () => {
    await launch('spread');
    forceCuts();
    const holds = c.running.map((id) => vi.spyOn(c.nodes[id].parts.opened.history, 'holdCommits'));
    await c.settle(read(keys.slice(1), 'n1'));
    expect(holds.flatMap(({ mock }) => mock.calls.flatMap(([groups]) => groups)).sort()).toEqual([2, 3]);
  });

  test('shows a commit whose home has none of its keys, and fails only for its keys without that home (rule 20)', async () => {
    await launch('spread');
    const free = [c.keyIn(1, 'free'), keys[1]];
    await c.set(free, '0');
    await commitWithoutResolves([keys[0], keys[2]]);
    expect(valuesOf(await c.settle(read(keys.slice(0, 2), 'n1')))).toEqual(['txn', '0']);
    await takeDown(3);
    await expect(c.settle(read(keys.slice(0, 2), c.leaderOf(2)))).rejects.toThrow('Raft group 3 has a quorum');
    forceCuts();
    expect(valuesOf(await c.settle(read(free, 'n1')))).toEqual(['0', '0']);
  });

  test.skipIf(lacking(hasReleased(BASE.commit), 'fetch the full git history'))(
    'trusts no leader of the base release with a key in doubt (rule 20)',
    { timeout: 120_000 },
    async () => {
      c = new SnapshotCluster(3, GROUPS.length, { leaderPlacement: 'spread' });
      c.running = ['n1', 'n2', 'n3'];
      const released = { build: await importReleasedNode() };
      await c.bootstrap({ n1: released, n2: released });
      keys = GROUPS.map((group) => c.keyIn(group, `k${group}.`));
      await c.set(keys, '0');
      await c.pass(500);
      expect(GROUPS.map(c.leaderOf)).toEqual(['n1', 'n3', 'n2']);
      await commitWithoutResolves([keys[0], keys[2]]);
      expect(valuesOf(await c.settle(read(keys.slice(0, 2), 'n3')))).toEqual(['txn', '0']);
      await takeDown(3);
      await expect(c.settle(read(keys.slice(0, 2), 'n3'))).rejects.toThrow('undecided transaction');
    },
  );

  test('does not pass a range validation in a home that has none of its keys (rule 20)', async () => {
    await launch('spread');
    const request = requestOf({ writes: [putOf(keys[0], 'txn'), putOf(keys[2], 'txn')] });
    const { parts } = c.nodes[c.leaderOf(3)];
    const split = splitTxn(request.txn, (key) => parts.router.groupOf(key));
    void parts.txns.run(request, split, { validate: () => sleep(900) });
    await c.pass(50);
    await c.set([keys[1]], 'later');
    expect(valuesOf(await c.settle(read(keys.slice(0, 2), 'n1')))).toEqual(['txn', 'later']);
  });

  test.each([
    ['puts', (ms) => keepPutting(keys, ms)],
    ['transfers', async () => keepTransferring(keys)],
  ])('takes few round trips under %s, and lets them proceed', async (_name, write) => {
    const roundTripMs = 100;
    await launch('spread');
    c.setRoundTrip(roundTripMs);
    await write(roundTripMs);
    const [via, startMs] = [c.leaderOf(3), c.clock.monotonic()];
    const trips = [];
    for (let i = 0; i < 6; i++) {
      const tookMs = await c.time(async () => expect(sum(valuesOf(await read(keys, via)))).toBe(0));
      trips.push(Math.round(tookMs / roundTripMs));
    }
    expect(Math.max(...trips)).toBeLessThanOrEqual(11);
    expect(trips.at(-1)).toBeLessThanOrEqual(5);
    const heldMs = Math.max(...c.running.map((id) => 1000 * c.gauge(id, 'snapshot_hold_seconds_total')));
    expect(heldMs / (c.clock.monotonic() - startMs)).toBeLessThan(1 / 3);
  });

  test('by several coordinators delays commits for at most a third of the time', async () => {
    await launch('spread', 3, [1, 2, 3, 4]);
    c.setRoundTrip(100);
    await keepPutting(keys, 100);
    const readers = [2, 3, 4].map((home) => c.repeat(() => read(keys.slice(0, home), c.leaderOf(home))));
    await c.pass(6000);
    expect(Math.min(...readers.map(({ endsMs }) => endsMs.length))).toBeGreaterThan(3);
    expect(c.gauge(c.leaderOf(1), 'snapshot_hold_seconds_total')).toBeLessThan(6 / 3 + 0.2);
  });

  test('succeeds as the first read of a view, whose further reads hold at its instant (rule 21)', async () => {
    await launch('gather');
    const leader = c.leaderOf(1);
    const other = c.keyIn(1, 'other');
    await c.set([other], 'old');
    c.setRoundTrip(100);
    await keepPutting(keys.slice(1), 100);
    const { reads } = c.storeOf(leader);
    const opening = read(keys.slice(1), leader, { openView: 'transaction' });
    // Another view has this group confirmed after the baseline, but before the instant.
    await c.pass(250);
    void read([other], leader, { openView: 'transaction' });
    const { view } = await c.settle(opening);
    const barriers = vi.spyOn(reads, 'barrier');
    expect(valuesOf(await c.settle(read([other], leader, { view })))).toEqual(['old']);
    expect(barriers).toHaveBeenCalledWith(1);
  });
});

describe('a function whose later reads keep conflicting', () => {
  const open = async (some, via, run, contended, hasWritten) => {
    const { view, reads } = await c.settle(read(some, via, { openView: 'transaction', run, contended, hasWritten }));
    return { view, reads };
  };

  test.each([
    ['spread', 'get'],
    ['gather', 'scan'],
  ])('finishes in its sixth run (%s, %s)', async (placement, kind) => {
    await launch(placement);
    c.setRoundTrip(20);
    await keepPutting(keys.slice(1), 20);
    const via = c.leaderOf(1);
    const ends = [];
    for (const run of [1, 2, 3, 4, 5, 6]) {
      const { view } = await open([keys[0]], via, run, run > 1 ? utf8(keys[1]) : undefined);
      await c.pass(50);
      const later = kind === 'get' ? read(keys.slice(1), 'n2', { view }) : c.page({ view, prefix: utf8('k') }, 'n2');
      ends.push(await c.settle(later.then(() => 'read').catch(({ code }) => code)));
    }
    expect(ends).toEqual([...new Array(5).fill('CONFLICT'), 'read']);
  });

  test('reads one state, and commits only if its ranges are unchanged since that (rule 21)', async () => {
    await launch('spread');
    const commit = (view) => {
      const unchanged = [{ start: utf8('k'), end: utf8('l') }];
      return c.settle(c.call({ view, unchanged, writes: [putOf('other', '')] }));
    };
    expect(await commit((await open([], 'n1', 6)).view)).toMatchObject({ ok: true });
    const { snapshots } = c.nodes.n1.parts;
    const openSnapshot = snapshots.open.bind(snapshots);
    vi.spyOn(snapshots, 'open').mockImplementationOnce(async (...args) => {
      const state = await openSnapshot(...args);
      await c.writing([putOf(keys[1], '1')]);
      return state;
    });
    const { view } = await open([keys[0]], 'n1', 6);
    expect(await c.get(view, keys, 'n2')).toEqual(['0', '0', '0']);
    expect(await commit(view)).toMatchObject({ ok: false, reason: 'changed' });
    await c.pass(10_100);
    expect(sum(c.openCounts())).toBe(0);
    await expect(c.get(view, keys)).rejects.toMatchObject({ code: 'CONFLICT' });
  });

  test('takes no cut once it has written, or while a group is down', async () => {
    await launch('spread');
    const via = c.leaderOf(2);
    const opens = vi.spyOn(c.nodes[via].parts.snapshots, 'open');
    await open([keys[1]], via, 6, utf8(keys[2]), true);
    await takeDown(1);
    expect(valuesOf({ ok: true, ...(await open([keys[1]], via, 12, utf8(keys[2]))) })).toEqual(['0']);
    expect(opens).not.toHaveBeenCalled();
  });
});

describe('scans', () => {
  test('without a snapshot outlast the locks of busy keys on a long link', async () => {
    await launch('spread');
    const busy = Array.from({ length: 12 }, (_, at) => c.keyIn(GROUPS[at % 3], `k${at}-`));
    await c.set(busy, '0');
    c.setRoundTrip(400);
    keepTransferring(busy);
    await c.pass(2000);
    for (const via of c.running) {
      expect((await c.settle(scan(via, { openSnapshot: false }))).entries).toHaveLength(keys.length + busy.length);
    }
  });

  const concurrently = (count, call) => c.time(() => Promise.all(Array.from({ length: count }, call)));

  test('that arrive together share their barriers, and no later one does (rule 10)', async () => {
    await launch('gather');
    c.setRoundTrip(100);
    const leader = c.leaderOf(1);
    const barriers = vi.spyOn(c.storeOf(leader).log, 'readBarrier');
    const together = Promise.all(Array.from({ length: 32 }, () => scan(leader)));
    await c.pass(10);
    expect(barriers).toHaveBeenCalledTimes(GROUPS.length);
    expect(await c.time(() => Promise.all([together, scan(leader)]))).toBeLessThan(150);
    expect(barriers).toHaveBeenCalledTimes(2 * GROUPS.length);
  });

  test.each([3, 5])('of %i nodes with spread leaders wait for their round trips together', async (size) => {
    await launch('spread', size);
    const via = c.leaderOf(1);
    c.setRoundTrip(80);
    for (const options of [{ openSnapshot: false }, { openSnapshot: false, countOnly: true }, {}]) {
      const aloneMs = await concurrently(1, () => scan(via, options));
      expect(await concurrently(32, () => scan(via, options))).toBeLessThan(aloneMs + 40);
    }
  });

  test('prove their instant with their own cursor, which sees deletes too (rule 10)', async () => {
    await launch('gather');
    const leader = c.leaderOf(1);
    const { storage, reads } = c.storeOf(leader);
    const barrier = reads.barrier.bind(reads);
    const [cursors, cuts] = [vi.spyOn(storage.changes, 'cursor'), vi.spyOn(CommitFreezes.prototype, 'freeze')];
    const scanBeside = async (write, options = {}) => {
      vi.spyOn(reads, 'barrier').mockImplementationOnce((group) => c.writing([write]).then(() => barrier(group)));
      cuts.mockClear();
      return [pageValues(await c.settle(scan(leader, options))), cuts.mock.calls.length];
    };
    expect(await scanBeside(putOf('other', ''))).toEqual([['0', '0', '0'], 0]);
    expect(await scanBeside(putOf(keys[2], '1'), { limit: 2, limitIsTotal: true })).toEqual([['0', '0'], 0]);
    expect(await scanBeside(deleteOf(keys[1]))).toEqual([['0', '1'], 1]);
    expect(await scanBeside(deleteOf(keys[2]), { reverse: true })).toEqual([['0'], 1]);
    expect(cursors).not.toHaveBeenCalled();
  });
});

test.each([
  ['all nodes', () => undefined],
  ['one node', () => c.leaderOf(2)],
])('default reads work under writes with a round trip of 400 ms to %s', async (_name, distant) => {
  await launch('spread');
  c.setRoundTrip(400, distant());
  await c.pass(1000);
  for (const key of keys) c.repeat(() => c.writing([putOf(key, '0')]), 100);
  for (const via of [c.leaderOf(1), c.leaderOf(2)]) {
    expect(valuesOf(await c.settle(read(keys, via)))).toEqual(['0', '0', '0']);
    expect(pageValues(await c.settle(scan(via)))).toEqual(['0', '0', '0']);
    expect((await c.settle(scan(via, { countOnly: true }))).count).toBe(3);
    expect(pageValues(await c.settle(scan(via, { openSnapshot: false })))).toEqual(['0', '0', '0']);
  }
});

test('a default read that gets no instant names the option that needs none', async () => {
  await launch('spread');
  forceCuts();
  vi.spyOn(CommitFreezes.prototype, 'freeze').mockRejectedValue(new NodeError('UNAVAILABLE', 'No.'));
  const soon = () => ({ deadlineMs: c.clock.monotonic() + 300 });
  await expect(c.settle(scan('n1', soon()))).rejects.toThrow('snapshot: false');
  const request = requestOf({ reads: keys }, soon());
  await expect(c.settle(c.nodes[c.leaderOf(3)].forwarder.txn(request))).rejects.toThrow('snapshot: false');
});
