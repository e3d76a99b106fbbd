// Clients' snapshots on real nodes in virtual time.

import { Rng } from 'nori-testkit';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { lacking } from '../../../../test/support/prerequisites.js';
import { decodeView, encodeView } from '../../src/core/requests/view-envelope.js';
import { encodeToken } from '../../src/core/scan/scan-range.js';
import { SnapshotScans } from '../../src/core/snapshots/snapshot-scans.js';
import { BASE, hasReleased, importReleasedNode } from '../cluster/released-build.js';
import { text, utf8, write } from '../core/fixture.js';
import { problemsWith } from '../core/health/support.js';
import { deleteOf, putOf, touchOf } from '../core/txns.js';
import { GROUPS, SnapshotCluster } from './snapshot-cluster.js';
import { isReady } from './virtual-cluster.js';

const KEYS = Array.from({ length: 30 }, (_, i) => `a${10 + i}`);
const OLD = KEYS.map((key) => `${key}=old`);
const HANDLE = { id: 't', user: '' };
const ROOMY = { diskBytes: 1e12, diskFreeBytes: 1e12 };

let c: SnapshotCluster;
const launch = async (...options) => {
  c = await SnapshotCluster.launch(...options);
  await c.set(KEYS, 'old');
};
const failure = (code, message) => ({ code, message: expect.stringMatching(message) });
const sweep = (id, disk = ROOMY) => c.nodes[id].parts.snapshots.sweep(disk, false);
const problemsOf = (id) => problemsWith({ snapshots: sweep(id) }).map(({ code }) => code);
const dropProposals = ({ writes }, kind) => {
  const propose = writes.propose.bind(writes);
  vi.spyOn(writes, 'propose').mockImplementation((group, proposal, ...rest) => {
    if (proposal.kind !== kind) propose(group, proposal, ...rest);
  });
};

afterEach(() => {
  c.close();
  vi.restoreAllMocks();
});

test.each([
  ['spread', 1],
  ['gather', 3],
  ['spread', 3],
  ['spread', 5],
])('with %s leaders on %i nodes, every node returns what an ordinary scan returned at the cut', async (...options) => {
  await launch(...options);
  await c.write([putOf('{t}1', 'x', 600_000), putOf('{t}2', 'y')]);
  const bounds = { start: utf8('a12'), startExclusive: true, end: utf8('a31'), endInclusive: true };
  const queries = [
    { withExpiry: true },
    { countOnly: true },
    { prefix: utf8('{t}'), limit: 1 },
    { limit: 7, withExpiry: true },
    { ...bounds, reverse: true, limit: 4 },
    { ...bounds, keysOnly: true },
    { countOnly: true, limit: 9 },
  ];
  const readAll = async (view, via) => {
    const results = [];
    for (const query of queries) {
      const pages = await c.pages(view, query, via);
      const entries = pages
        .flatMap((page) => page.entries)
        .map((e) => ({ ...e, key: text(e.key), value: text(e.value) }));
      results.push(
        entries,
        pages[0].entries.length,
        pages.reduce((sum, { count = 0 }) => sum + count, 0),
      );
    }
    return results;
  };
  const expected = await readAll();
  const views = await c.settle(Promise.all(c.running.map((id) => c.opening(id))));
  await c.write([...KEYS.slice(9).map((key, i) => (i % 2 ? deleteOf(key) : putOf(key, 'new'))), putOf('a205', 'new')]);
  for (const [at, via] of c.running.entries()) {
    expect(await readAll(views.at(at - 1), via)).toEqual(expected);
    expect(await c.get(views[0], [...KEYS, 'a205'], via)).toEqual([...KEYS.map(() => 'old'), undefined]);
  }
});

describe('the cut', () => {
  const freeze = async (id, cut = 'c') => {
    const { positions } = await c.settle(c.memberOf(id).freeze({ cut }));
    const request = { cut, positions, committed: [], handles: [HANDLE] };
    return async () => (await c.settle(c.memberOf(id).release(request))).unconfirmed;
  };

  test('freezes commits until its release, and is not confirmed after a commit (rule 20)', async () => {
    await launch('spread');
    const [id, key, done] = [c.leaderOf(2), c.keyIn(2), vi.fn()];
    const release = await freeze(id);
    void c.writing([putOf(key, '1')]).then(done);
    await c.pass(100);
    expect(done).not.toHaveBeenCalled();
    expect(await release()).toEqual([]);
    await c.pass(20);
    expect(done).toHaveBeenCalled();
    await expect(freeze(id)).rejects.toThrow('has ended');
    const late = await freeze(id, 'late');
    await c.set([key], '2');
    expect(await late()).toEqual([2]);
  });

  test('is not confirmed by a leader that may have been replaced', async () => {
    await launch('spread');
    const id = c.leaderOf(2);
    const release = await freeze(id);
    c.partition(id, c.othersOf(id));
    await c.pass(950);
    expect(await release()).toEqual([2]);
  });

  test.each(['spread', 'gather'])('has a write that only the followers have applied (%s)', async (placement) => {
    await launch(placement);
    const [id, key] = [c.leaderOf(2), c.keyIn(2)];
    c.nodes[id].syncMs = 100;
    void c.writing([putOf(key, '1')]);
    await c.until(() => c.nodes[id].parts.opened.history.commitIndex(2) > c.storeOf(id).position(2).index, 1);
    const { positions } = await c.settle(c.memberOf(id).freeze({ cut: 'c' }));
    expect(positions.find(({ group }) => group === 2).index).toBe(c.nodes[id].parts.opened.history.commitIndex(2));
  });

  test('does not fall between a range validation and its decision', async () => {
    await launch('spread');
    const id = c.leaderOf(2);
    const { validations } = c.storeOf(id);
    const leave = await validations.enter();
    const [opened, entered] = [vi.fn(), vi.fn((next) => next())];
    const opening = c.opening().then(opened);
    await c.pass(50);
    void validations.enter().then(entered);
    await c.pass(50);
    expect([opened.mock.calls, entered.mock.calls]).toEqual([[], []]);
    leave();
    await c.settle(opening);
    expect(entered).toHaveBeenCalled();
    await c.pass(500);
    const release = await freeze(id);
    (await c.settle(validations.enter()))();
    expect(await release()).toEqual([2]);
  });

  test('does not pin during a validation that began after its gate had reopened', async () => {
    await launch('spread');
    const id = c.leaderOf(2);
    await c.settle(c.memberOf(id).prepare({ cut: 'c' }));
    await c.settle(c.storeOf(id).validations.enter());
    await expect(freeze(id)).rejects.toThrow('still validating');
  });

  test('paces a crowd of callers only while there are writes', async () => {
    await launch('gather', 1);
    const waitAfterCrowd = async () => {
      await Promise.all(Array.from({ length: 40 }, () => c.opening()));
      const startMs = c.clock.monotonic();
      await c.opening();
      return c.clock.monotonic() - startMs;
    };
    expect(await c.settle(waitAfterCrowd())).toBeGreaterThan(30);
    expect(await c.settle(waitAfterCrowd())).toBeLessThan(5);
  });

  test('follows a failover of its coordinator, and fails without a quorum', async () => {
    await launch('spread');
    const stop = (id) => {
      c.nodes[id].kill();
      c.running = c.othersOf(id);
    };
    stop(c.leaderOf(1));
    expect(await c.scan(await c.open())).toEqual(OLD);
    stop(c.running[0]);
    await c.pass(3000);
    await expect(c.open()).rejects.toMatchObject(failure('QUORUM_UNAVAILABLE', 'Cannot open a snapshot. Raft group'));
  });
});

describe.each(['spread', 'gather'])('with %s leaders', (placement) => {
  test('a prepared part is visible exactly if its home has decided, and postpones an expiry until then (rule 20)', async () => {
    await launch(placement);
    const [added, deleted, touched, home] = [c.keyIn(1, 'ka'), c.keyIn(1, 'kd'), c.keyIn(1, 'kt'), c.keyIn(3, 'kz')];
    await c.write([putOf(deleted, 'old'), putOf(touched, 'old', 100)]);
    const { writes } = c.storeOf(c.leaderOf(3));
    const write = writes.write.bind(writes);
    let decide: () => void;
    vi.spyOn(writes, 'write').mockImplementation((group, proposal) => {
      if (proposal.kind === 'decide') decide = () => write(group, proposal);
      else write(group, proposal);
    });
    const participant = c.storeOf(c.leaderOf(1));
    dropProposals(participant, 'resolve');
    const txn = c.writing([putOf(added, 'new'), deleteOf(deleted), touchOf(touched, 60_000), putOf(home, 'new')]);
    await c.pass(150);
    const before = await c.open();
    decide();
    await c.settle(txn);
    const after = await c.open();
    expect(participant.tableOf(1).hasLocks).toBe(true);
    expect(await c.get(before, [added, deleted, touched, home])).toEqual([undefined, 'old', 'old', undefined]);
    expect(await c.get(after, [added, deleted, touched, home])).toEqual(['new', undefined, 'old', 'new']);
    const committed = [...OLD, `${added}=new`, `${touched}=old`, `${home}=new`];
    for (const via of c.running) {
      expect(await c.scan(before, { limit: 5 }, via)).toEqual([...OLD, `${deleted}=old`, `${touched}=old`]);
      expect(await c.scan(after, { limit: 5, reverse: true }, via)).toEqual(committed.toReversed());
      expect(await c.scan(after, { limit: 1 }, via)).toEqual(committed);
    }
  });

  test('a committed write is absent if it has expired while it was still prepared', async () => {
    await launch(placement);
    const [key, home] = [c.keyIn(1), c.keyIn(3)];
    const participant = c.storeOf(c.leaderOf(1));
    dropProposals(participant, 'resolve');
    await c.settle(c.writing([putOf(key, 'new', 200), putOf(home, 'new')]));
    expect(await c.get(await c.open(), [key, home])).toEqual(['new', 'new']);
    await c.pass(200);
    expect(await c.get(await c.open(), [key, home])).toEqual([undefined, 'new']);
    expect(participant.tableOf(1).hasLocks).toBe(true);
  });

  test('a long scan moves to the local replicas, and still fails once the snapshot is closed', async () => {
    await launch(placement);
    const view = await c.open();
    await c.write([putOf('a38', 'new'), deleteOf('a37'), putOf('a5', 'new')]);
    const [via] = c.othersOf(c.leaderOf(1));
    const asked = vi.spyOn(SnapshotScans.prototype, 'servePart');
    expect(await c.scan(view, { limit: 2 }, via)).toEqual(OLD);
    expect(asked).toHaveBeenCalled();
    expect(asked.mock.calls.length).toBeLessThan(12);
    await c.end(view, c.leaderOf(1));
    await expect(c.scan(view, {}, via)).rejects.toMatchObject(failure('COMPACTED', 'it was closed'));
  });

  test('a snapshot survives leader changes and a missing link, and fails clearly without its pinner', async () => {
    await launch(placement);
    const pinner = c.leaderOf(2);
    const [via, third] = c.othersOf(pinner);
    const view = await c.open();
    for (const group of GROUPS) await c.moveLeader(group, third);
    await c.set(KEYS, 'new');
    c.partition(pinner, [via]);
    expect(await c.scan(view, {}, via)).toEqual(OLD);
    await c.pass(8000);
    expect(await c.scan(view, {}, via)).toEqual(OLD);
    for (const id of c.running) await c.end(await c.open(id), third);
    c.wires.release();
    const disk = c.nodes[pinner].kill();
    await expect(c.scan(view, {}, via)).rejects.toMatchObject(failure('UNAVAILABLE', `Node ${pinner} holds a part`));
    const restarted = c.start(pinner, { disk });
    await c.until(() => isReady(restarted));
    await expect(c.scan(view, {}, via)).rejects.toMatchObject(
      failure('COMPACTED', `${pinner}: the node has restarted`),
    );
    await c.pass(50);
    expect(c.openCounts()).toEqual([0, 0, 0]);
  });
});

test.skipIf(lacking(hasReleased(BASE.commit), 'fetch the full git history'))(
  'a long scan keeps the keys that an upgraded group removes before its first expiry event',
  async () => {
    c = new SnapshotCluster(3, GROUPS.length, { leaderPlacement: 'spread' });
    c.running = ['n1', 'n2', 'n3'];
    const released = { build: await importReleasedNode() };
    await c.bootstrap({ n1: released, n2: released, n3: released });
    await c.write(KEYS.map((key) => putOf(key, 'old', 30_000)));
    for (const id of c.running) {
      const upgraded = c.start(id, { disk: c.nodes[id].kill() });
      await c.until(() => isReady(upgraded));
    }
    await c.pass(5000);
    const view = await c.open();
    await c.pass(30_000);
    const deletion = { ...deleteOf(KEYS.at(-1)), value: utf8(''), ttlMs: 0, ifAbsent: false };
    await c.settle(write(c.nodes.n1.forwarder, [deletion, deletion]));
    for (const via of c.running) expect(await c.scan(view, { limit: 2 }, via)).toEqual(OLD);
  },
);

test('a long scan stays on the pinners if the local replicas may have compacted expired keys', async () => {
  await launch('gather');
  await c.write(KEYS.map((key) => putOf(key, 'old', 2000)));
  const view = await c.open();
  const [via] = c.othersOf(c.leaderOf(1));
  await c.pass(4000);
  // Only the next sweep raises the horizon.
  await c.write(GROUPS.map((group) => putOf(c.keyIn(group), 'x', 100)));
  await c.pass(3000);
  await c.settle(c.storeOf(via).storage.flush());
  const asked = vi.spyOn(SnapshotScans.prototype, 'servePart');
  expect(await c.scan(view, { limit: 2 }, via)).toEqual(OLD);
  expect(asked.mock.calls.length).toBeGreaterThanOrEqual(KEYS.length / 2);
});

test("a snapshot survives the replacement and the removal of its pinner's replica", async () => {
  await launch('spread');
  const id = c.leaderOf(2);
  const view = await c.open();
  await c.set(KEYS, 'new');
  await c.moveLeader(2, c.othersOf(id)[0]);
  await c.pass(300);
  const source = c.storeOf(c.leaderOf(2));
  const copy = source.snapshots.take(2, source.position(2));
  await c.settle(
    c
      .storeOf(id)
      .snapshots.stage(2, copy.read(0))
      .then((staged) => staged.install()),
  );
  await c.pass(500);
  expect(await c.scan(view)).toEqual(OLD);
  await c.settle(c.nodes[id].parts.opened.log.retire(2));
  await c.pass(500);
  expect(await c.scan(view)).toEqual(OLD);
  expect(await c.get(view, KEYS)).toEqual(KEYS.map(() => 'old'));
});

test('a key that expired in an idle group is absent, also after a restart, and a later expiry is ignored (rule 20)', async () => {
  await launch('spread', 1);
  dropProposals(c.storeOf('n1'), 'sweep');
  await c.write([putOf('k1', 'x', 100), putOf('k2', 'x', 5000)]);
  const early = await c.open();
  await c.pass(150);
  expect(await c.get(await c.open(), ['k1', 'k2'])).toEqual([undefined, 'x']);
  await c.settle(c.storeOf('n1').storage.flush());
  expect(await c.get(early, ['k1', 'k2'])).toEqual(['x', 'x']);
  const node = c.start('n1', { disk: c.nodes.n1.kill() });
  await c.until(() => isReady(node));
  const expiresAtMs = (await c.pages(undefined, { prefix: utf8('k2'), withExpiry: true }))[0].entries[0].expiresAtMs;
  // The sweep would advance the group's time by itself.
  dropProposals(c.storeOf('n1'), 'sweep');
  await c.pass(expiresAtMs - c.clock.now() + 1);
  expect(await c.scan(await c.open())).toEqual(OLD);
});

describe('limits', () => {
  test('each caller of a shared cut closes only its own snapshot, and each user has a limit (rule 20)', async () => {
    await launch('spread', 3, { maxSnapshotsPerUser: 2 });
    const via = c.leaderOf(1);
    const results = await c.settle(
      Promise.allSettled(['ann', 'ann', 'ann', 'bob'].map((user) => c.opening(via, user))),
    );
    expect(results[2].reason).toMatchObject(failure('RESOURCE_EXHAUSTED', 'max-snapshots-per-user'));
    expect(problemsOf(via)).toEqual(['SNAPSHOT_LIMIT']);
    const [first, second] = results.map(({ value }) => value);
    for (const id of c.running) await c.end(first, id, 'ann');
    const { clusterId } = c.nodes.n1.service.cluster();
    const altered = (fields) => encodeView({ ...decodeView(second, clusterId), ...fields }, clusterId);
    await c.end(altered({ user: 'bob' }), via, 'bob');
    expect(c.openCounts()).toEqual([2, 2, 2]);
    await expect(c.get(altered({ user: 'bob' }), KEYS, via, 'bob')).rejects.toThrow('belongs to another user');
    await expect(c.get(altered({ state: utf8('garbled') }), KEYS)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
    await expect(c.scan(first)).rejects.toMatchObject(failure('COMPACTED', 'it was closed'));
    expect(await c.scan(second)).toEqual(OLD);
    await c.open(via, 'ann');
    expect(c.openCounts()).toEqual([3, 3, 3]);
  });

  test('abandoned scans make room on all pinners, before running scans and never at the cost of others', async () => {
    await launch('spread', 3, { maxSnapshotsPerUser: 4 });
    const [via] = c.othersOf(c.leaderOf(1));
    const [ofBob, explicit, running] = [await c.list(via, 'bob'), await c.open(via, 'ann'), await c.list(via, 'ann')];
    await c.pass(400);
    await c.get(running, [c.keyIn(1)], via, 'ann');
    const abandoned = [];
    for (let i = 0; i < 6; i++) abandoned.push(await c.list(via, 'ann'));
    const last = await c.open(via, 'ann');
    await c.pass(20);
    expect(c.openCounts()).toEqual([5, 5, 5]);
    await expect(c.get(abandoned[0], KEYS, via, 'ann')).rejects.toMatchObject(failure('COMPACTED', 'scan was idle'));
    for (const view of [ofBob, explicit, running, abandoned.at(-1), last]) expect(await c.scan(view)).toEqual(OLD);
    expect(problemsOf(c.leaderOf(1))).toEqual([]);
  });

  test('abandoned first pages displace no running scan, however slow it is (rule 20)', async () => {
    await launch('spread', 3, { maxSnapshotsPerUser: 4 });
    const [ofSdk, continued] = [await c.list(undefined, undefined, false), await c.list()];
    await c.settle(c.page({ view: continued, token: encodeToken(utf8('a10')), limit: 1, mayBeAbandoned: true }));
    await c.pass(30_000);
    for (let i = 0; i < 8; i++) await c.list();
    expect(c.openCounts()).toEqual([4, 4, 4]);
    for (const view of [ofSdk, continued]) expect(await c.scan(view)).toEqual(OLD);
  });

  test("scans that an SDK's callers have dropped displace none that is renewed, and leave room for first pages", async () => {
    await launch('gather', 1, { maxSnapshotsPerUser: 8 });
    const running = await c.list(undefined, undefined, false);
    await c.settle(c.call({ view: running }));
    for (let i = 0; i < 10; i++) {
      await c.pass(1000);
      await c.list(undefined, undefined, false);
    }
    await c.pass(4000);
    const first = await c.list();
    await c.pass(1000);
    await c.list();
    for (const view of [running, first]) expect(await c.scan(view)).toEqual(OLD);
  });

  test("an SDK's scan outlasts a blocked consumer for an hour, unless the node needs the space", async () => {
    await launch('spread', 1);
    const [blocked, dead, first] = [
      await c.list(undefined, undefined, false),
      await c.list(undefined, undefined, false),
      await c.list(),
    ];
    await c.pass(70_000);
    await expect(c.scan(first)).rejects.toMatchObject(failure('COMPACTED', 'not read for 60 s'));
    expect(await c.scan(blocked)).toEqual(OLD);
    expect(c.openCounts()).toEqual([2]);
    c.nodes.n1.parts.snapshots.sweep(ROOMY, true);
    await expect(c.scan(dead)).rejects.toMatchObject(failure('COMPACTED', 'that the node needed'));
    expect([problemsOf('n1'), c.openCounts()]).toEqual([[], [1]]);
    await c.pass(3_605_000);
    expect([problemsOf('n1'), c.openCounts()]).toEqual([[], [0]]);
  });

  test('a scan keeps its snapshot before its first page and while it reads, and loses it once it is idle', async () => {
    await launch('gather', 3, { maxSnapshotsPerUser: 1 });
    const { view } = await c.settle(c.call({ openView: 'snapshot', implicit: true }));
    await c.pass(1000);
    await expect(c.open()).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
    await c.get(view, KEYS);
    await c.pass(1000);
    await c.get(view, KEYS);
    await c.pass(1000);
    await expect(c.open()).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
    await c.pass(2000);
    await c.open();
    await expect(c.scan(view)).rejects.toMatchObject({ code: 'COMPACTED' });
  });

  test('a lost response of the coordinator leaves no second snapshot behind', async () => {
    await launch('gather');
    const coordinator = c.leaderOf(1);
    const [via] = c.othersOf(coordinator);
    c.wires.hold(coordinator, via, 800);
    await c.end(await c.open(via), coordinator);
    await c.pass(1000);
    expect(c.openCounts()).toEqual([0, 0, 0]);
  });

  test('reads of one pinner keep a snapshot on all, and an abandoned one ends', async () => {
    await launch('spread');
    const [used, abandoned] = [await c.open(), await c.open()];
    await c.pass(32_000);
    await c.get(used, ['a10']);
    await c.pass(32_000);
    expect(c.openCounts()).toEqual([1, 1, 1]);
    expect(await c.scan(used)).toEqual(OLD);
    await expect(c.scan(abandoned)).rejects.toMatchObject(failure('COMPACTED', 'not read for 60 s'));
  });

  test('a full disk ends an outdated snapshot unless it is being read, and a nearly full one does not', async () => {
    await launch('spread', 1);
    const [idle, running] = [await c.open(), await c.open()];
    await c.set(KEYS, 'new');
    const current = await c.open();
    await c.pass(4000);
    const low = { diskBytes: 1e9, diskFreeBytes: 1e6 };
    sweep('n1', low);
    expect(c.openCounts()).toEqual([3]);
    await c.get(running, ['a10']);
    c.nodes.n1.parts.snapshots.sweep(low, true);
    await expect(c.scan(idle)).rejects.toMatchObject(failure('COMPACTED', 'disk space is low'));
    expect(await c.scan(running)).toEqual(OLD);
    expect(await c.get(current, ['a10'])).toEqual(['new']);
  });

  const rng = new Rng(1);
  const tableBytes = () => c.storeOf('n1').storage.stats().tableBytes;
  /** Writes 600 kB. */
  const fill = async (ttlMs = 0) => {
    for (const key of KEYS) await c.write([{ ...putOf(key, '', ttlMs), value: rng.bytes(20_000) }]);
    await c.settle(c.storeOf('n1').storage.flush());
    await c.pass(1000);
  };

  test('a snapshot ends once it keeps more than half of the free space', async () => {
    await launch('spread', 1);
    await fill();
    const view = await c.open();
    for (let i = 0; i < 2; i++) await fill();
    const { pinnedBytes } = sweep('n1');
    sweep('n1', { diskBytes: 1e9, diskFreeBytes: 2.1 * pinnedBytes });
    await c.get(view, ['a10']);
    sweep('n1', { diskBytes: 1e9, diskFreeBytes: 1.9 * pinnedBytes });
    await expect(c.scan(view)).rejects.toMatchObject(failure('COMPACTED', 'disk space is low'));
  });

  test('the oldest snapshot ends at the limit of pinned space', async () => {
    await launch('spread', 1, { maxPinnedBytes: 900_000 });
    await fill();
    const oldest = await c.open();
    await fill();
    await fill();
    expect(problemsOf('n1')).toEqual(['SNAPSHOT_OLD']);
    await c.open();
    await fill();
    await fill();
    await expect(c.scan(oldest)).rejects.toMatchObject(failure('COMPACTED', 'max-pinned-mb'));
    expect(problemsOf('n1')).toContain('SNAPSHOT_LIMIT');
    expect(c.openCounts()).toEqual([1]);
  });

  test.each(['overwritten', 'deleted', 'expired'])(
    '%s values stay readable, and their space returns on an idle node (rule 20)',
    async (how) => {
      await launch('spread', 1);
      await fill(how === 'expired' ? 5000 : 0);
      const view = await c.open();
      const expected = await c.scan(view);
      if (how === 'overwritten') for (let i = 0; i < 2; i++) await fill();
      if (how === 'deleted') await c.write(KEYS.map(deleteOf));
      await c.pass(30_000);
      await c.settle(c.storeOf('n1').storage.flush());
      await c.pass(20_000);
      expect(expected).toHaveLength(KEYS.length);
      expect((await c.scan(view)).join() === expected.join()).toBe(true);
      const pinned = tableBytes();
      await c.end(view);
      await c.pass(30_000);
      expect(pinned - tableBytes()).toBeGreaterThan(450_000);
      expect(c.gauge('n1', 'snapshot_pinned_bytes')).toBe(0);
    },
  );
});
