// The views of callback transactions (docs/rules.md, 21), on real nodes in virtual time.
import { Lsm } from 'nori-lsm';
import { LIMITS } from 'norikv-protocol';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { BallastedStorage } from '../../src/adapters/raft/ballasted-storage.js';
import { decodeView, encodeView } from '../../src/core/requests/view-envelope.js';
import { ContentionControl } from '../../src/core/transact/contention-control.js';
import { ViewLeaders } from '../../src/core/transact/view-leaders.js';
import { LeaderCalls } from '../../src/core/txn/leader-calls.js';
import { Participant } from '../../src/core/txn/participant.js';
import { NodeError } from '../../src/domain/node-error.js';
import { PEER_METHOD } from '../../src/ports/peer-calls.js';
import { scanQuery, text, utf8 } from '../core/fixture.js';
import { check, deleteOf, incrementOf, putOf, requestOf, touchOf, txnOf, valuesOf } from '../core/txns.js';
import { hold } from './held-call.js';
import { VirtualCluster } from './virtual-cluster.js';

const GROUPS = [1, 2, 3];
const IDENTITY = { clientId: 'ab'.repeat(16), sequence: 1, floor: 1, ageMs: 0 };
const SEATS = { start: utf8('seat:'), end: utf8('seat;') };
const CHANGED = { ok: false, reason: 'changed', index: 0 };

let cluster: VirtualCluster;
let running: string[];
/** The node that receives the requests. */
let via: string;
/** Absent seats in the groups 1, 2 and 3. */
let [a, b, c] = ['', '', ''];

const partsOf = (id) => cluster.nodes[id].parts;
const leaderOf = (group) => running.find((id) => partsOf(id).opened.store.leads(group));
const storeOf = (group) => partsOf(leaderOf(group)).opened.store;
const pass = (ms) => cluster.clock.advanceAsync(ms);
const keyIn = (group, nameOf = (i) => `other:${i}`) =>
  Array.from({ length: 50 }, (_, i) => nameOf(i)).find((key) => partsOf(via).router.groupOf(utf8(key)) === group);

/** Resolves with the result or the error. */
const settle = (promise) => cluster.settle(promise.catch((error) => error));
const send = (parts, more = {}) => {
  const txn = { ...parts, ...txnOf(parts) };
  const deadlineMs = cluster.clock.monotonic() + 20_000;
  return cluster.nodes[via].forwarder.txn(requestOf({}, { txn, deadlineMs, ...more }));
};
const run = (parts, more) => settle(send(parts, more));
const write = async (...writes) => expect(await run({ writes })).toMatchObject({ ok: true });
const open = async () => (await cluster.settle(send({ openView: 'transaction' }))).view;
const scan = (view, more = {}) => cluster.nodes[via].forwarder.scan(scanQuery({ prefix: SEATS.start, view, ...more }));
const read = (view, ...reads) => send({ view, reads }).then(valuesOf, ({ code }) => code);
const get = (view, ...reads) => settle(read(view, ...reads));
const count = (view) => settle(scan(view, { countOnly: true })).then((page) => page.count ?? page.code);
const commit = (view, key, more) => send({ view, unchanged: [SEATS], writes: [putOf(key, 'x')] }, more);

/** A get of the key, a count of the seats and a commit that depends on them all conflict. */
const expectConflicts = async (view, key) => {
  expect([await get(view, key), await count(view)]).toEqual(['CONFLICT', 'CONFLICT']);
  expect(await settle(commit(view, 'result'))).toMatchObject(CHANGED);
  expect(await get(undefined, 'result')).toEqual([undefined]);
};

const compact = async () => {
  for (const { value } of Lsm.open.mock.settledResults) {
    await cluster.settle(value.flush().then(() => value.compact()));
  }
};

const start = async (size, leaderPlacement, config = {}) => {
  vi.spyOn(Lsm, 'open');
  cluster = new VirtualCluster(size, GROUPS.length, { leaderPlacement, ...config });
  await cluster.bootstrap();
  running = Object.keys(cluster.nodes);
  via = 'n1';
  [a, b, c] = GROUPS.map((group) => keyIn(group, (i) => `seat:${i}`));
  // The first view finds groups that have not started.
  expect(await count(await open())).toBe(0);
  if (leaderPlacement === 'gather') await cluster.until(() => new Set(GROUPS.map(leaderOf)).size === 1);
  await pass(100);
  via = leaderOf(3);
};

afterEach(() => {
  vi.restoreAllMocks();
  cluster.close();
});

describe.each([
  ['one node', 1],
  ['spread leaders', 3],
])('%s', (_, size) => {
  beforeEach(() => start(size, 'spread'));

  test('a view serves the keys that have not changed, and no mixed state', async () => {
    await write(putOf(a, '1'), putOf(b, '1'), putOf(c, '1', 60_000));
    const first = await run({ openView: 'transaction', reads: [c, 'none', a] });
    expect(valuesOf(first)).toEqual(['1', undefined, '1']);
    expect(first.reads[0].expiresAtMs).toBe(0);
    await write(incrementOf(a, -1n), incrementOf(b));
    expect(await get(first.view, c, 'none')).toEqual(['1', undefined]);
    await expectConflicts(first.view, b);
    const checks = [check(a, first.reads[2].version)];
    expect(await run({ view: first.view, checks, writes: [deleteOf(c)] })).toMatchObject({ reason: 'check' });
  });

  test('a changed range outranks a failed check, which may stem from the outdated read (rule 21)', async () => {
    // After the first conflict, the commits are contended.
    for (const key of [a, b, c]) {
      const view = await open();
      await write(putOf(key, '1'));
      const checks = [check('none', 'absent'), check(key, 'absent')];
      const unchanged = [{ start: utf8('x'), end: utf8('y') }, SEATS];
      for (const writes of [[putOf(key, '2')], []]) {
        expect(await run({ view, checks, unchanged, writes })).toMatchObject({ ...CHANGED, index: 1 });
        expect(await run({ view: await open(), checks, unchanged, writes })).toMatchObject({
          reason: 'check',
          index: 1,
        });
      }
    }
    expect(await get(undefined, a, b, c)).toEqual(['1', '1', '1']);
  });

  test('a key that came and went is a change, also after compaction (rule 21)', async () => {
    const view = await open();
    await write(putOf(a, '1'));
    await write(deleteOf(a));
    await expectConflicts(view, a);
    await compact();
    await expectConflicts(view, a);
  });

  test('a scan returns expiries, also of one key, and conflicts after a touch', async () => {
    await write(putOf(a, '1', 60_000), putOf(b, '2'));
    await pass(50);
    const view = await open();
    const only = (key) => ({ start: utf8(key), end: utf8(key), endInclusive: true, withExpiry: true });
    const { entries } = await settle(scan(undefined, { withExpiry: true }));
    expect(entries.filter(({ expiresAtMs }) => expiresAtMs > 0)).toHaveLength(1);
    expect((await settle(scan(view, { withExpiry: true }))).entries).toEqual(entries);
    for (const key of [a, b, c]) {
      expect(await settle(scan(view, only(key)))).toMatchObject({
        entries: entries.filter((entry) => text(entry.key) === key),
        covered: { start: utf8(key), end: utf8(`${key}\0`) },
      });
    }
    await write(touchOf(a, 90_000));
    expect(await settle(scan(view, only(a)))).toMatchObject({ code: 'CONFLICT' });
  });

  test('an expiry is a change, once', async () => {
    await write(putOf(a, '1', 500));
    const view = await open();
    expect(await count(view)).toBe(1);
    // A prompt sweep writes a tombstone. A late one only raises the horizon, and leaves the key to compaction.
    const { writes } = storeOf(1);
    const propose = writes.propose.bind(writes);
    const sweeps = vi.spyOn(writes, 'propose').mockImplementation((group, proposal, settled, ...rest) => {
      if (proposal.kind === 'sweep') settled(new NodeError('UNAVAILABLE', 'The log is busy.'));
      else propose(group, proposal, settled, ...rest);
    });
    await pass(600);
    expect([await get(view, a), await count(view)]).toEqual(['CONFLICT', 'CONFLICT']);
    sweeps.mockRestore();
    await pass(3_000);
    await compact();
    await expectConflicts(view, a);
    expect(await count(await open())).toBe(0);
  });

  test('a write with an older version is a change: a touch, or the resolve of an earlier prepare (rule 21)', async () => {
    await write(putOf(b, '1'));
    const decide = hold(LeaderCalls.prototype, 'prepare', 'after');
    const transfer = send({ writes: [putOf(a, '1'), putOf(keyIn(3), '1')] });
    await pass(50);
    const view = await open();
    expect(await get(view, keyIn(3))).toEqual([undefined]);
    decide();
    await settle(transfer);
    await expectConflicts(view, a);
    await write(touchOf(b, 60_000));
    expect(await get(view, b)).toBe('CONFLICT');
  });

  test('the pending resolve of an acknowledged transaction is no change, but the next write is (rule 21)', async () => {
    const next = commit(await open(), a).then(() => send({ openView: 'transaction' }));
    const [{ view }, wasLocked] = await settle(next.then((opened) => [opened, storeOf(1).tableOf(1).hasLocks]));
    expect([wasLocked, await get(view, a), await count(view)]).toEqual([true, ['x'], 1]);
    await write(putOf(a, '2'));
    await expectConflicts(view, a);
  });

  test('a write that overtakes a read is a change (rule 21)', async () => {
    const view = await open();
    const { service } = cluster.nodes[via];
    const scanInView = service.scan.bind(service);
    const releases = [hold(service, 'scan', 'before'), hold(storeOf(1).reads.txns, 'evaluateConfirmed', 'before')];
    const reads = Promise.all([read(view, a), scanInView(scanQuery({ view })).catch(({ code }) => code)]);
    await pass(50);
    await write(putOf(a, '1'));
    for (const release of releases) release();
    expect(await settle(reads)).toEqual(['CONFLICT', 'CONFLICT']);
  });

  test('of transactions that insert into the range which they have read, exactly one commits (rule 21)', async () => {
    const view = await open();
    const results = await settle(Promise.all([a, b, c].map((key) => commit(view, key))));
    expect(results.map(({ reason }) => reason).sort()).toEqual(['changed', 'changed', undefined]);
    expect(await count(undefined)).toBe(1);
  });

  test('a commit holds the locks of its home from its validation on, and keeps snapshots out', async () => {
    const view = await open();
    const decide = hold(ViewLeaders.prototype, 'validate', 'after');
    const first = commit(view, c);
    await pass(50);
    expect(await settle(commit(view, a))).toMatchObject(CHANGED);
    expect(storeOf(3).validations.isEmpty).toBe(false);
    decide();
    expect(await settle(first)).toMatchObject({ ok: true });
    expect(GROUPS.every((group) => storeOf(group).validations.isEmpty)).toBe(true);
  });

  test('a conflict is final, although its cause goes away (rule 21)', async () => {
    const view = await open();
    const decide = hold(LeaderCalls.prototype, 'prepare', 'after');
    const doomed = send({ checks: [check(keyIn(3), 'present')], writes: [putOf(a, '1')] });
    await pass(50);
    expect(await settle(commit(view, c, { identity: IDENTITY }))).toMatchObject(CHANGED);
    decide();
    await settle(doomed);
    await pass(50);
    expect(await settle(commit(view, c, { identity: IDENTITY }))).toMatchObject(CHANGED);
    expect(await settle(commit(view, c))).toMatchObject({ ok: true });
  });

  test('duplicates of a commit get its result, although it has changed its own range', async () => {
    const parts = { view: await open(), unchanged: [SEATS], writes: [incrementOf(a), incrementOf(b)] };
    const results = await settle(Promise.all([1, 2].map(() => send(parts, { identity: { ...IDENTITY } }))));
    expect(results[0].ok).toBe(true);
    expect([results[1], await run(parts, { identity: IDENTITY })]).toEqual([results[0], results[0]]);
    expect(await get(undefined, a, b)).toEqual(['1', '1']);
  });
});

describe('on one node', () => {
  beforeEach(() => start(1, 'spread', { memtableBytes: 2 ** 24, logSegmentBytes: 2 ** 24 }));

  test.each([false, true])(
    'a page depends on its gaps, and on nothing beyond it (reverse: %s) (rule 21)',
    async (reverse) => {
      await write(putOf('seat:3', ''), putOf('seat:5', ''), putOf('seat:7', ''));
      const [gap, beyond] = reverse ? ['seat:8', 'seat:4'] : ['seat:2', 'seat:6'];
      const view = await open();
      await write(putOf(beyond, ''));
      const { entries, covered } = await settle(scan(view, { limit: 2, reverse }));
      expect(text(entries[1].key)).toBe('seat:5');
      const unchanged = [{ start: SEATS.end, end: SEATS.start }, covered];
      const parts = { view, unchanged, checks: [check('none', 'absent')], writes: [putOf('result', '')] };
      expect(await run(parts)).toMatchObject({ ok: true });
      await write(putOf(gap, ''));
      await write(deleteOf(gap));
      expect(await settle(scan(view, { limit: 2, reverse }))).toMatchObject({ code: 'CONFLICT' });
      expect(await run(parts)).toMatchObject({ ...CHANGED, index: 1 });
      expect(await run({ ...parts, writes: [] })).toMatchObject({ ...CHANGED, index: 1 });
      expect(await run({ ...parts, writes: [touchOf('none')] })).toMatchObject({ ...CHANGED, index: 1 });
    },
  );

  test.each([
    ['a range', SEATS],
    // With a hash tag, the range has one group, and is validated by a get.
    ['one key', { start: utf8('seat:{t}'), end: utf8('seat:{t}\0') }],
  ])('an insert into %s is a change, although its block is not cached', async (_, range) => {
    const view = await open();
    await write(putOf('seat:{t}', ''));
    await compact();
    expect(await run({ view, unchanged: [range], writes: [putOf('result', '')] })).toMatchObject(CHANGED);
  });

  test('a key that another transaction only checks is no conflict', async () => {
    const view = await open();
    hold(LeaderCalls.prototype, 'prepare', 'after');
    void send({ checks: [check(a, 'absent')], writes: [putOf(keyIn(3), '1')] });
    await pass(50);
    expect(await settle(commit(view, b))).toMatchObject({ ok: true });
  });

  test('an expiry that a lock postpones is a change for the views opened meanwhile (rule 21)', async () => {
    await write(putOf(a, '1', 100));
    const decide = hold(LeaderCalls.prototype, 'prepare', 'after');
    const guarded = send({ checks: [check(a, 'present')], writes: [putOf(c, '1')] });
    await pass(150);
    await write(putOf(keyIn(1), 'advances the time'));
    const view = await open();
    expect(await get(view, c)).toEqual([undefined]);
    // The tombstone of the resolve would reveal the change too, but a sweep in the same entry can replace it.
    vi.spyOn(storeOf(1).storage, 'stageDelete').mockImplementation(() => {});
    decide();
    expect(await settle(guarded)).toMatchObject({ ok: true });
    expect(await get(view, a)).toBe('CONFLICT');
  });

  test('a first read that waits for a lock gets a new view instead of a conflict', async () => {
    const decide = hold(LeaderCalls.prototype, 'prepare', 'after');
    void send({ writes: [putOf(a, '1'), putOf(c, '1')] });
    await pass(50);
    const first = send({ openView: 'transaction', reads: [a, c] });
    await pass(50);
    decide();
    expect(valuesOf(await settle(first))).toEqual(['1', '1']);
  });

  test('a get reads an unresolved part only if that had committed before the view (rule 21)', async () => {
    const decide = hold(LeaderCalls.prototype, 'prepare', 'after');
    const resolve = hold(Participant.prototype, 'resolve', 'before');
    const transfer = send({ writes: [putOf(a, '1'), putOf(c, '1')] });
    await pass(50);
    const before = await open();
    const undecided = read(before, a);
    await pass(50);
    decide();
    const { writes } = await settle(transfer);
    const decided = read(before, a);
    expect((await run({ view: await open(), reads: [a] })).reads).toMatchObject([{ version: writes[0].version }]);
    expect(storeOf(1).tableOf(1).hasLocks).toBe(true);
    resolve();
    expect(await settle(Promise.all([undecided, decided]))).toEqual(['CONFLICT', 'CONFLICT']);
  });

  test('a contended commit that has lost locks nothing, and its rejection is final (rule 21)', async () => {
    await run({ view: await open(), checks: [check(a, 'present')] });
    const checks = [check(b, 'absent'), check(a, 'absent')];
    const parts = { view: await open(), checks, writes: [putOf(a, '1'), incrementOf(b)] };
    const attempt = (sequence) => send(parts, { identity: { ...IDENTITY, sequence } });
    const prepare = vi.spyOn(LeaderCalls.prototype, 'prepare');
    const [won, duplicate, lost] = await settle(Promise.all([1, 1, 2].map(attempt)));
    expect(duplicate).toEqual(won);
    expect(lost).toEqual({ ok: false, reason: 'check', index: 0, current: won.writes[1].version });
    expect(prepare).toHaveBeenCalledTimes(1);
    await write(deleteOf(b));
    expect(await settle(attempt(3))).toMatchObject({ reason: 'check', index: 1 });
    await write(deleteOf(a));
    expect([await settle(attempt(2)), (await settle(attempt(4))).ok]).toEqual([lost, true]);
  });

  test('a view lasts 10 s, and then its anchor is released', async () => {
    await pass(4_500);
    const view = await open();
    await pass(LIMITS.txnViewMsMax - 100);
    expect(await count(view)).toBe(0);
    await pass(5_100);
    await expectConflicts(view, a);
    expect((await run({ view, reads: [a] })).message).toContain('more than 10 s');
    expect(Lsm.open.mock.settledResults[0].value.stats().oldestSnapshotMs).toBe(0);
  });

  test('a view from before a restart conflicts (rule 21)', async () => {
    const view = await open();
    const node = cluster.start('n1', { disk: cluster.nodes.n1.kill() });
    await cluster.until(() => node.service?.status().ready);
    expect(await count(await open())).toBe(0);
    await expectConflicts(view, a);
  });

  test('a view whose content is garbled is refused', async () => {
    const { clusterId } = cluster.nodes.n1.service.cluster();
    const view = decodeView(await open(), clusterId);
    for (const state of [new Uint8Array(0), view.state.subarray(0, 9)]) {
      expect(await get(encodeView({ ...view, state }, clusterId), a)).toBe('INVALID_ARGUMENT');
    }
  });

  test('a commit is refused, and unlocks its keys, if its ranges have too many different ones', async () => {
    for (let first = 0; first < LIMITS.txnRangeKeysMax; first += 1_000) {
      await write(...Array.from({ length: 1_000 }, (_, i) => putOf(`seat:{${first}}${i}`, '')));
    }
    await write(putOf('stage', ''));
    await pass(50);
    const parts = { view: await open(), unchanged: [SEATS, SEATS], writes: [incrementOf('result')] };
    const refusal = { code: 'INVALID_ARGUMENT', message: expect.stringContaining('more than 100000 keys') };
    expect(await run({ ...parts, unchanged: [SEATS, { ...SEATS, end: utf8('t') }] })).toMatchObject(refusal);
    expect(await run(parts)).toMatchObject({ writes: [{ value: 1n }] });
  }, 120_000);
});

describe('on several nodes', () => {
  const kill = (id) => {
    cluster.nodes[id].kill();
    running = running.filter((other) => other !== id);
  };

  test('with gathered leaders, a transaction makes no call and needs no other member', async () => {
    await start(3, 'gather');
    kill(running.find((id) => id !== via));
    const { mock } = vi.spyOn(partsOf(via).cluster.calls, 'call');
    const view = await open();
    expect([await get(view, a, b), await count(view)]).toEqual([[undefined, undefined], 0]);
    expect(await settle(commit(view, a))).toMatchObject({ ok: true });
    expect(mock.calls.filter(([, method]) => method === PEER_METHOD.transactionViews)).toEqual([]);
  });

  test('a new leader does not use the baseline of another member', async () => {
    await start(3, 'gather');
    const other = running.find((id) => id !== via);
    await settle(partsOf(other).txnViews.calls.baseline());
    const view = await open();
    await cluster.moveLeader(1, other);
    await expectConflicts(view, a);
    expect(await count(await open())).toBe(0);
  });

  test('a view survives a transfer between leaders, and still sees changes (rule 21)', async () => {
    await start(3, 'spread');
    const view = await open();
    await write(putOf(a, '1'));
    await cluster.moveLeader(1, leaderOf(2));
    expect(await get(view, keyIn(1))).toEqual([undefined]);
    await expectConflicts(view, a);
  });

  test('a baseline from before a replaced state is not used (rule 21)', async () => {
    await start(3, 'spread');
    const view = await open();
    const { snapshots } = storeOf(1);
    const staged = await cluster.settle(snapshots.stage(1, snapshots.take(1, storeOf(1).position(1)).read(0)));
    await cluster.settle(staged.install());
    expect([await count(view), await get(view, b)]).toEqual(['CONFLICT', [undefined]]);
  });

  test('a resolve that a Raft snapshot has skipped hides no later write', async () => {
    await start(3, 'spread', { historyBytes: 0 });
    const [lagging, everyone] = [leaderOf(1), running];
    const onStateReplaced = vi.fn();
    storeOf(1).subscribe({ onStateReplaced });
    hold(Participant.prototype, 'resolve', 'before');
    await write(putOf(a, '1'), putOf(c, '1'));
    running = everyone.filter((id) => id !== lagging);
    cluster.partition(lagging, running);
    await cluster.until(() => leaderOf(1) !== undefined && !storeOf(1).tableOf(1).hasLocks);
    // The logs retain nothing for the lagging replica.
    const compactLog = BallastedStorage.prototype.compact;
    vi.spyOn(BallastedStorage.prototype, 'compact').mockImplementation(function (group, index) {
      compactLog.call(this, group, index);
    });
    await pass(20_000);
    for (let i = 0; i < 8; i++) await write(putOf(keyIn(1), 'x'.repeat(60_000)));
    await pass(5_000);
    cluster.wires.release();
    running = everyone;
    await cluster.until(() => onStateReplaced.mock.calls.flat().includes(1));
    await cluster.moveLeader(1, lagging);
    via = lagging;
    const view = await open();
    expect(await get(view, a)).toEqual(['1']);
    await write(putOf(a, '2'));
    await write(putOf(keyIn(1), 'x'), putOf(keyIn(3), 'x'));
    await expectConflicts(view, a);
  });

  test('a deposed leader does not validate (rule 21)', async () => {
    await start(3, 'spread');
    const deposed = leaderOf(1);
    const { calls } = partsOf(deposed).txnViews;
    const { baseline } = await calls.baseline();
    running = running.filter((id) => id !== deposed);
    cluster.partition(deposed, running);
    await cluster.until(() => leaderOf(1) !== undefined);
    await write(putOf(a, '1'));
    const request = { baseline, ranges: [{ ...SEATS, groups: [1] }], timeoutMs: 1_000 };
    expect(await settle(calls.validate(request))).toBeInstanceOf(Error);
  });

  test('a leader without a quorum does not read its unresolved part', async () => {
    await start(3, 'spread');
    const deposed = leaderOf(1);
    hold(Participant.prototype, 'resolve', 'before');
    await write(putOf(a, '1'), putOf(c, '1'));
    via = deposed;
    const view = await open();
    expect(await get(view, a)).toEqual(['1']);
    running = running.filter((id) => id !== deposed);
    cluster.partition(deposed, running);
    expect(await run({ openView: 'transaction', reads: [a] })).toBeInstanceOf(Error);
  });

  test('a deposed leader does not reject a contended commit by its own outdated version (rule 21)', async () => {
    await start(3, 'gather');
    const successor = running.find((id) => id !== via);
    const [old, next] = [via, successor].map((id) => partsOf(id).opened.log.control(1).group);
    vi.spyOn(ContentionControl.prototype, 'giveWay').mockResolvedValue(undefined);
    const view = await open();
    const deaf = vi.spyOn(old, 'receive').mockReturnValue(undefined);
    old.transferLeader(next.replicaId);
    await cluster.until(() => partsOf(successor).opened.store.leads(1));
    const put = cluster.nodes[successor].service.txn(requestOf({ writes: [putOf(a, '1')] }));
    const [{ version }] = (await cluster.settle(put)).writes;
    const committing = send({ view, checks: [check(a, version)], writes: [putOf(c, '1')] });
    await pass(50);
    deaf.mockRestore();
    expect(await settle(committing)).toMatchObject({ ok: true });
  });

  test('a silent leader delays one view, and no transaction on a hash tag elsewhere', async () => {
    await start(3, 'spread');
    const prefix = keyIn(2, (i) => `user:{${i}}`);
    await open();
    cluster.wires.hold(leaderOf(1), via, 60_000);
    await open();
    const sinceMs = cluster.clock.monotonic();
    const view = await open();
    const { covered } = await settle(scan(view, { prefix: utf8(prefix) }));
    const parts = { view, unchanged: [covered], writes: [putOf(`${prefix}:name`, '')] };
    expect([await run(parts), await run(parts)]).toMatchObject([{ ok: true }, CHANGED]);
    expect(cluster.clock.monotonic() - sinceMs).toBeLessThan(200);
    // Leadership leaves the nodes that lack a link.
    await pass(15_000);
    expect(await settle(commit(await open(), a))).toMatchObject({ ok: true });
  });

  test('a node finds the leaders of groups that it has no replica of, also after they change', async () => {
    await start(5, 'spread');
    const members = partsOf(via).cluster.peers.membersOf(1);
    via = running.find((id) => !members.includes(id));
    expect(await count(await open())).toBe(0);
    await cluster.moveLeader(1, members[2]);
    expect(await count(await open())).toBe(0);
    kill(leaderOf(1));
    await cluster.until(() => GROUPS.every(leaderOf));
    expect(await settle(commit(await open(), b))).toMatchObject({ ok: true });
  });

  test('conflicting transactions queue, so that few runs are wasted', async () => {
    await start(3, 'spread');
    let runs = 0;
    const counts = [];
    const book = async (key) => {
      runs++;
      const { view } = await send({ openView: 'transaction', scanPrefix: SEATS.start });
      const page = await scan(view, { countOnly: true }).catch(({ code }) => expect(code).toBe('CONFLICT') && null);
      if (page && (await commit(view, key)).ok) counts.push(page.count);
      else await book(key);
    };
    await cluster.settle(Promise.all(Array.from({ length: 32 }, (_, i) => book(`seat:${i}`))));
    expect(counts).toEqual(Array.from({ length: 32 }, (_, i) => i));
    // Without a queue, each commit wastes all other runs, which makes 528.
    expect(runs).toBeLessThan(5 * 32);
  });
});
