// First pages and read-only transactions, which show one instant without a view. Real nodes in virtual time.

import { LIMITS } from 'norikv-protocol';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { lacking } from '../../../../test/support/prerequisites.js';
import { CommitFreezes } from '../../src/core/snapshots/commit-freezes.js';
import { HeldCuts } from '../../src/core/snapshots/held-cuts.js';
import { SnapshotScans } from '../../src/core/snapshots/snapshot-scans.js';
import { NodeError } from '../../src/domain/node-error.js';
import { splitTxn } from '../../src/domain/txn/parts.js';
import { BASE, hasReleased, importReleasedNode } from '../cluster/released-build.js';
import { text, utf8 } from '../core/fixture.js';
import { check, incrementOf, putOf, requestOf, touchOf, transact, valuesOf } from '../core/txns.js';
import { GROUPS, SnapshotCluster } from './snapshot-cluster.js';

let c: SnapshotCluster;
/** One key of each group, in ascending order. */
let keys: string[];
const launch = async (placement, size = 3, groups = GROUPS) => {
  c = await SnapshotCluster.launch(placement, size, {}, groups);
  keys = GROUPS.map((group) => c.keyIn(Math.min(group, groups.length), `k${group}.`));
  await c.set(keys, '0');
  // The followers apply a write a little later.
  await c.pass(500);
};
const first = (via, options = {}) => c.page({ prefix: utf8('k'), openSnapshot: true, ...options }, via);
const pageValues = ({ entries }) => entries.map(({ value }) => text(value));
const sum = (values) => values.reduce((total, value) => total + Number(value), 0);
const reading = (via, parts = {}) => transact(c.nodes[via].forwarder, { reads: keys, ...parts });
const logEnds = () => GROUPS.map((group) => c.storeOf(c.leaderOf(group)).position(group).index);
const transfers = () =>
  [0, 1, 2].map((at) =>
    c.repeat(() => c.writing([incrementOf(keys[at], -1n), incrementOf(keys[(at + 1) % 3], 1n)], c.running.at(-1))),
  );

/** Runs `action` after the next call of an async method has ended, and before its caller continues. */
const after = (object, method, action) => {
  const original = object[method].bind(object);
  vi.spyOn(object, method).mockImplementationOnce(async (...args) => {
    const result = await original(...args);
    await action();
    return result;
  });
};
const sleep = (ms) => new Promise((resolve) => c.clock.setTimer(ms, resolve));

afterEach(() => {
  c.close();
  vi.restoreAllMocks();
});

const LAYOUTS = [
  ['one group', 'gather', 3, [1]],
  ['gathered leaders', 'gather', 3, GROUPS],
  ['spread leaders', 'spread', 3, GROUPS],
];

describe('a first page', () => {
  test.each(LAYOUTS)('of quiet keys takes no snapshot on any node, with %s', async (_name, ...layout) => {
    await launch(...layout);
    const tag = c.tagIn(1);
    await c.set([`${tag}1`], 'tagged');
    // Keys that expire elsewhere are no reason to write to the log.
    await c.write([putOf('other', '', 5)]);
    await c.pass(200);
    const [cuts, pins] = [vi.spyOn(CommitFreezes.prototype, 'freeze'), vi.spyOn(HeldCuts.prototype, 'add')];
    for (const via of c.running) {
      expect(pageValues(await c.settle(first(via)))).toEqual(['0', '0', '0']);
      expect(pageValues(await c.settle(first(via, { prefix: utf8(tag) })))).toEqual(['tagged']);
      expect((await c.settle(first(via, { countOnly: true }))).count).toBe(3);
      const { entries, view, covered } = await c.settle(first(via, { limit: 2, limitIsTotal: true }));
      expect([entries.length, view, covered.end]).toEqual([2, undefined, utf8(`${keys[1]}\0`)]);
    }
    expect([cuts.mock.calls, pins.mock.calls]).toEqual([[], []]);
  });

  test.each([...LAYOUTS, ['five nodes', 'spread', 5, GROUPS]])(
    'and its further pages have the right sum under transfers, with %s (rule 10)',
    async (_name, ...layout) => {
      await launch(...layout);
      const writers = transfers();
      for (let i = 0; i < 30; i++) {
        const via = c.running[i % c.running.length];
        const page = await c.settle(first(via, { limit: i % 2 === 0 ? 0 : 1 }));
        const rest =
          page.view && (await c.settle(c.page({ prefix: utf8('k'), view: page.view, token: page.nextToken })));
        const values = [...pageValues(page), ...(rest ? pageValues(rest) : [])];
        expect([values.length, sum(values)]).toEqual([3, 0]);
        if (page.view) await c.end(page.view);
      }
      expect(writers.every(({ endsMs }) => endsMs.length > 0)).toBe(true);
      await c.pass(100);
      expect(sum(c.openCounts())).toBe(0);
    },
  );

  /** Holds back the replicas of a node from what another one leads, once its next page has the read indexes. */
  const lagging = (via, action) =>
    after(c.storeOf(via).reads, 'barrier', async () => {
      await sleep(30);
      c.wires.hold(c.leaderOf(2), via, 400);
      await action();
    });

  test('does not show a write without an earlier one that its replica lacks (rule 10)', async () => {
    await launch('spread');
    const via = c.leaderOf(1);
    lagging(via, async () => {
      await c.writing([putOf(keys[1], 'earlier')], c.leaderOf(2));
      await c.writing([putOf(keys[0], 'later')], via);
    });
    expect(pageValues(await c.settle(first(via)))).toEqual(['later', 'earlier', '0']);
  });

  test('does not show an expiry without an earlier write that its replica lacks (rule 10)', async () => {
    await launch('spread');
    const via = c.leaderOf(1);
    const { writes } = c.storeOf(via);
    const propose = writes.propose.bind(writes);
    vi.spyOn(writes, 'propose').mockImplementation((...args) => args[1].kind === 'sweep' || propose(...args));
    await c.write([putOf(keys[0], '0', 150)]);
    lagging(via, async () => {
      await c.writing([putOf(keys[1], 'earlier')], c.leaderOf(2));
      await sleep(150);
    });
    expect(pageValues(await c.settle(first(via)))).toEqual(['earlier', '0']);
  });

  test('takes a snapshot if another node has served one of its groups (rule 10)', async () => {
    await launch('spread');
    const via = c.leaderOf(1);
    vi.spyOn(c.nodes[via].parts.cluster.peers, 'readIndexes').mockRejectedValue(new Error('no indexes'));
    const cuts = vi.spyOn(CommitFreezes.prototype, 'freeze');
    expect(pageValues(await c.settle(first(via)))).toEqual(['0', '0', '0']);
    expect(cuts).toHaveBeenCalled();
  });

  test('of one group is read while its barrier runs, unless the leader is behind in applying (rule 10)', async () => {
    await launch('gather', 3, [1]);
    const leader = c.leaderOf(1);
    const { storage, reads } = c.storeOf(leader);
    const cursors = vi.spyOn(storage, 'scanCursor');
    const cursorsInBarrier = async () => {
      let count = -1;
      cursors.mockClear();
      after(reads, 'barrier', () => (count = cursors.mock.calls.length));
      await c.settle(first(leader));
      return count;
    };
    expect(await cursorsInBarrier()).toBe(1);
    const { history } = c.nodes[leader].parts.opened;
    vi.spyOn(history, 'commitIndex').mockReturnValueOnce(history.commitIndex(1) + 1);
    expect(await cursorsInBarrier()).toBe(0);
  });

  test('of one group is discarded if its barrier passes under another leader (rule 10)', async () => {
    await launch('gather', 3, [1]);
    const leader = c.leaderOf(1);
    const next = c.othersOf(leader)[0];
    const { reads } = c.storeOf(leader);
    let pass = (_?) => {};
    vi.spyOn(reads, 'barrier').mockImplementationOnce((group) =>
      new Promise((resolve) => (pass = resolve)).then(() => reads.followerBarrier(group)),
    );
    const page = first(leader);
    await c.moveLeader(1, next);
    await c.set(keys, 'new', next);
    pass();
    expect(pageValues(await c.settle(page))).toEqual(['new', 'new', 'new']);
  });

  test('of one group does not show a write without a validated transaction that precedes it (rule 10)', async () => {
    await launch('gather', 3, [1]);
    const leader = c.leaderOf(1);
    /** Locks a key, and commits when the returned function is called. */
    const locking = (key) => {
      const request = requestOf({ writes: [putOf(key, 'txn')] });
      const { promise, resolve } = Promise.withResolvers();
      const split = splitTxn(request.txn, () => 1);
      void c.nodes[leader].parts.txns.run(request, split, { validate: () => promise });
      return () => resolve(undefined);
    };
    const commitFirst = locking(keys[0]);
    await c.pass(50);
    const page = first(leader);
    await c.pass(20);
    const commitSecond = locking(keys[1]);
    await c.pass(50);
    // A transaction that has its locks takes effect before this write, which may be in its range.
    const isLocked = c.storeOf(leader).reads.isLocked(1, utf8(keys[1]));
    await c.set([keys[2]], 'later');
    commitFirst();
    await c.pass(50);
    commitSecond();
    expect(pageValues(await c.settle(page))).toEqual(['txn', isLocked ? 'txn' : '0', 'later']);
  });

  test('is not served by a leader that has been cut off (rule 10)', async () => {
    await launch('gather', 3, [1]);
    const leader = c.leaderOf(1);
    c.partition(leader, c.othersOf(leader));
    await expect(c.settle(first(leader))).rejects.toBeInstanceOf(NodeError);
  });

  test('starts again if its snapshot is lost before it is read', async () => {
    await launch('spread');
    vi.spyOn(SnapshotScans.prototype, 'page').mockRejectedValueOnce(new NodeError('COMPACTED', 'Lost'));
    const { entries, view } = await c.settle(first('n1', { limit: 1 }));
    await c.end(view);
    expect([entries.length, sum(c.openCounts())]).toEqual([1, 0]);
  });

  test('keeps compaction from reclaiming space for less long than a manual compaction waits', async () => {
    await launch('gather', 1);
    const { changes } = c.storeOf('n1').storage;
    const release = vi.fn();
    vi.spyOn(changes, 'retain').mockReturnValue(release);
    await c.settle(first('n1'));
    await c.pass(7000);
    expect(release).toHaveBeenCalledOnce();
  });
});

test('a cut trusts a lease only if all its callers do (rule 20)', async () => {
  await launch('gather');
  const leader = c.leaderOf(1);
  await c.settle(c.openAndClose(leader));
  const barriers = vi.spyOn(c.storeOf(leader).log, 'readBarrier');
  const opening = (consistency?) => c.call({ openView: 'snapshot', consistency }, leader);
  await c.settle(Promise.all([opening('lease'), opening('lease')]));
  expect(barriers).not.toHaveBeenCalled();
  await c.settle(Promise.all([opening('lease'), opening()]));
  expect(barriers).toHaveBeenCalledTimes(GROUPS.length);
});

test.skipIf(lacking(hasReleased(BASE.commit), 'fetch the full git history'))(
  'first pages and read-only transactions have the right sum beside nodes of the base release',
  { timeout: 120_000 },
  async () => {
    c = new SnapshotCluster(3, GROUPS.length, { leaderPlacement: 'spread' });
    c.running = ['n1', 'n2', 'n3'];
    const released = { build: await importReleasedNode() };
    await c.bootstrap({ n2: released, n3: released });
    keys = GROUPS.map((group) => c.keyIn(group, `k${group}.`));
    await c.set(keys, '0');
    transfers();
    for (let i = 0; i < 10; i++) {
      expect(sum(pageValues(await c.settle(first('n1'))))).toBe(0);
      for (const via of c.running) expect(sum(valuesOf(await c.settle(reading(via))))).toBe(0);
    }
  },
);

test('1,000 slow scans of one user complete after 15 minutes, and abandoned ones end', async () => {
  await launch('gather', 1);
  const pages = [];
  for (let round = 0; round < 11; round++) {
    const options = { limit: 1, mayBeAbandoned: round === 10 };
    pages.push(...(await c.settle(Promise.all(Array.from({ length: 100 }, () => first('n1', options))))));
    await c.set([keys[2]], `${round + 1}`);
    await c.pass(1000);
  }
  const slow = pages.slice(0, 1000);
  for (let ms = 0; ms < 15 * 60_000; ms += LIMITS.snapshotIdleMsMax / 2) {
    await c.settle(Promise.all(slow.map(({ view }) => c.call({ view }))));
    await c.pass(LIMITS.snapshotIdleMsMax / 2);
  }
  expect(c.openCounts()).toEqual([1000]);
  for (const [at, { view, nextToken: token }] of slow.entries()) {
    const rest = await c.settle(c.page({ prefix: utf8('k'), view, token }));
    expect(pageValues(rest)).toEqual(['0', `${Math.floor(at / 100)}`]);
  }
});

describe.each(['gather', 'spread'])('a read-only transaction over several groups (%s)', (placement) => {
  test('writes nothing to a log, takes no snapshot, and keeps its checks and expiries', async () => {
    await launch(placement);
    await c.write([touchOf(keys[0], 60_000)]);
    await c.pass(2000);
    const [before, pins] = [logEnds(), vi.spyOn(HeldCuts.prototype, 'add')];
    for (const via of c.running) {
      const result = await c.settle(reading(via, { reads: [...keys, 'absent'], checks: [check(keys[1], 'present')] }));
      expect(valuesOf(result)).toEqual(['0', '0', '0', undefined]);
      expect(result.reads.map((read) => read?.expiresAtMs > 0)).toEqual([true, false, false, false]);
      const checks = [check(keys[2], 'present'), check(keys[0], 'absent')];
      const failure = { ok: false, reason: 'check', index: 1, current: result.reads[0].version };
      expect(await c.settle(reading(via, { checks }))).toEqual(failure);
    }
    expect([logEnds(), pins.mock.calls]).toEqual([before, []]);
  });

  test('finishes with the right sum under constant transfers (rule 18)', async () => {
    await launch(placement);
    const pins = vi.spyOn(HeldCuts.prototype, 'add');
    transfers();
    for (let i = 0; i < 30; i++) {
      const via = c.running[i % 3];
      expect(sum(valuesOf(await c.settle(reading(via, { checks: [check('absent', 'absent')] }))))).toBe(0);
      const checks = [check(keys[0], 'present'), check(keys[1], 'absent')];
      expect(await c.settle(reading(via, { checks }))).toMatchObject({ ok: false, index: 1 });
    }
    await c.pass(100);
    expect([pins.mock.calls.length > 0, sum(c.openCounts())]).toEqual([true, 0]);
  });

  test('validates the keys of its checks too (rule 18)', async () => {
    await launch(placement);
    const [home, flag] = [c.leaderOf(3), c.keyIn(1, 'flag')];
    const { txns } = c.storeOf(c.leaderOf(1)).reads;
    const evaluate = txns.evaluateConfirmed.bind(txns);
    vi.spyOn(txns, 'evaluateConfirmed').mockImplementation(async (group, ...rest) => {
      const verdict = await evaluate(group, ...rest);
      if (group === 1 && verdict.ok) await c.writing([putOf(flag, '')]);
      return verdict;
    });
    const result = await c.settle(reading(home, { checks: [check(flag, 'absent')], reads: [keys[2]] }));
    expect(result).toMatchObject({ ok: false, reason: 'check' });
  });
});

test('a snapshot evaluates checks of any size, which outrank reads that are too large', async () => {
  await launch('spread');
  const large = Array.from({ length: 6 }, (_, i) => c.keyIn(1, `large${i}.`));
  for (const key of large) await c.set([key], 'x'.repeat(800_000));
  const checks = [...large.map((key) => check(key, 'present')), check(keys[2], 'absent')];
  expect(await c.settle(reading('n1', { checks, reads: large }))).toMatchObject({ ok: false, index: 6 });
  await expect(c.settle(reading('n1', { reads: [...large, keys[2]] }))).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
  });
});
