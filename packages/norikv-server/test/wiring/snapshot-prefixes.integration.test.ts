// Snapshots that name their prefix, on real nodes in virtual time.

import { afterEach, expect, test, vi } from 'vitest';
import { snapshotViewCodec } from '../../src/adapters/peer/snapshot-calls.js';
import { decodeView, encodeView } from '../../src/core/requests/view-envelope.js';
import { NodeError } from '../../src/domain/node-error.js';
import { utf8 } from '../core/fixture.js';
import { check, putOf, transact } from '../core/txns.js';
import { SnapshotCluster } from './snapshot-cluster.js';

const OUTSIDE = { code: 'INVALID_ARGUMENT', message: expect.stringContaining("outside the snapshot's prefix") };

let c: SnapshotCluster;
/** A prefix of group 2, its keys, and its leader. */
let prefix: string;
let keys: string[];
let leader: string;
const launch = async (...options) => {
  c = await SnapshotCluster.launch('spread', ...options);
  prefix = `${c.tagIn(2)}a`;
  keys = [1, 2, 3].map((i) => prefix + i);
  leader = c.leaderOf(2);
  await c.set(keys, 'old');
};
const scan = (view, via?, options = {}) => c.scan(view, { prefix: utf8(prefix), limit: 2, ...options }, via);
const old = () => keys.map((key) => `${key}=old`);
const rewritten = (view, fields) => {
  const { clusterId } = c.nodes.n1.service.cluster();
  const envelope = decodeView(view, clusterId);
  const state = snapshotViewCodec.encode({ ...snapshotViewCodec.decode(envelope.state), ...fields });
  return encodeView({ ...envelope, state }, clusterId);
};

/** Keeps back a member's proposals of one kind. Returns the function that lets them go on. */
const withhold = (id, method, kind) => {
  const { writes } = c.storeOf(id);
  const send = writes[method].bind(writes);
  const waiting = [];
  const spy = vi
    .spyOn(writes, method)
    .mockImplementation((...args) => (args[1].kind === kind ? waiting.push(args) : send(...args)));
  return () => {
    spy.mockRestore();
    for (const args of waiting) send(...args);
  };
};

afterEach(() => {
  c.close();
  vi.restoreAllMocks();
});

test('one leader pins a hash tag, and any node serves it', async () => {
  await launch();
  const views = await c.settle(Promise.all(c.running.map((via) => c.openingOf(prefix, via))));
  expect(c.openCounts()).toEqual(c.running.map((id) => (id === leader ? 3 : 0)));
  await c.set([...keys, `${prefix}4`], 'new');
  await c.moveLeader(2, c.othersOf(leader)[0]);
  for (const [at, via] of c.running.entries()) {
    const view = views.at(at - 1);
    expect(await scan(view, via)).toEqual(old());
    expect(await scan(view, via, { prefix: utf8(''), start: utf8(keys[0]), end: utf8(`${prefix}9`) })).toEqual(old());
    expect(await c.get(view, [keys[0], `${prefix}4`], via)).toEqual(['old', undefined]);
    await c.end(view, via);
  }
  expect(c.openCounts()).toEqual([0, 0, 0]);
});

test('a read outside the prefix is refused, also by the pinner behind an older node (rule 20)', async () => {
  await launch();
  const tagged = await c.openOf(prefix);
  const older = rewritten(tagged, { prefix: undefined });
  for (const [view, own] of [
    [tagged, prefix],
    [older, prefix],
    [await c.openOf('a'), 'a'],
  ]) {
    const shorter = own.slice(0, -1);
    for (const via of c.running) {
      await expect(c.get(view, [`${own}1`, `${shorter}b`], via)).rejects.toMatchObject(OUTSIDE);
      for (const range of [
        { prefix: utf8(shorter) },
        { start: utf8(own) },
        { end: utf8(`${own}9`) },
        { start: utf8(own), end: utf8(`${shorter}b`), endInclusive: true },
      ]) {
        await expect(c.scan(view, range, via)).rejects.toMatchObject(OUTSIDE);
      }
    }
  }
  for (const via of c.running) {
    expect(await scan(older, via, { limit: 1 })).toEqual(old());
    expect(await c.scan(older, { start: utf8(prefix), end: utf8(`${c.tagIn(2)}b`) }, via)).toEqual(old());
  }
  const open = (fields) => c.settle(c.call({ openView: 'snapshot', snapshotPrefix: utf8(prefix), ...fields }));
  await expect(open({ openView: 'transaction' })).rejects.toThrow('Only a snapshot can have a prefix');
  await expect(open({ snapshotPrefix: new Uint8Array(100_000) })).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
});

test('a hash tag is pinned while the other groups are down', async () => {
  await launch(5);
  const members = (group) => c.running.filter((id) => c.storeOf(id).isActive(group));
  const [own, down] = [1, 2, 3]
    .flatMap((one) => [1, 2, 3].map((other) => [one, members(other).filter((id) => !members(one).includes(id))]))
    .find(([, strangers]) => strangers.length === 2);
  await c.set([c.tagIn(own)], 'old');
  for (const id of down) c.nodes[id].kill();
  c.running = members(own).filter((id) => !down.includes(id));
  await c.pass(3000);
  await expect(c.open()).rejects.toMatchObject({ code: 'QUORUM_UNAVAILABLE' });
  for (const via of c.running) expect(await c.get(await c.openOf(c.tagIn(own), via), [c.tagIn(own)])).toEqual(['old']);
});

test('it waits for a prepared write in the prefix, and for no other lock or validation (rule 20)', async () => {
  await launch();
  const [home, beside] = [c.keyIn(3), `${c.tagIn(2)}b`];
  const decide = withhold(c.leaderOf(3), 'write', 'decide');
  const txn = { checks: [check(keys[0], 'present')], writes: [putOf(beside, 'new'), putOf(home, 'new')] };
  void transact(c.nodes.n1.forwarder, txn);
  await c.storeOf(leader).validations.enter();
  await c.until(() => c.storeOf(leader).tableOf(2).hasLocks, 5);
  c.consistency = 'lease';
  expect(await c.time(() => c.openingOf(prefix, leader))).toBe(0);
  decide();
  await c.pass(50);

  const resolve = withhold(leader, 'propose', 'resolve');
  await c.settle(c.writing([putOf(keys[0], 'new'), putOf(home, 'new')]));
  const opening = c.openingOf(prefix);
  await c.pass(100);
  resolve();
  expect(await c.get(await c.settle(opening), keys)).toEqual(['new', 'old', 'old']);
});

test('a lasting lock fails it with the group to check', async () => {
  await launch();
  withhold(c.leaderOf(3), 'write', 'decide');
  c.writing([putOf(keys[0], 'new'), putOf(c.keyIn(3), 'new')]).catch(() => {});
  await c.pass(50);
  await expect(c.openOf(prefix)).rejects.toThrow('check that Raft group 3 has a quorum');
});

test('overlapping transactions in the prefix do not starve it', async () => {
  await launch();
  for (const [at, key] of keys.entries()) {
    c.repeat(() => c.writing([putOf(key, 'x'), putOf(c.keyIn(3, `k${at}.`), 'x')]));
    await c.pass(5);
  }
  for (let i = 0; i < 5; i++) expect(await c.time(() => c.openingOf(prefix, leader))).toBeLessThan(100);
});

test('a leader that may have been replaced pins nothing (rule 20)', async () => {
  await launch();
  c.partition(leader, c.othersOf(leader));
  await c.pass(950);
  const request = { handle: { id: 'h', user: '' }, prefix: utf8(prefix), timeoutMs: 5000 };
  await expect(c.settle(c.memberOf(leader).pin(request))).rejects.toBeInstanceOf(NodeError);
});

test('a key that expired in an idle group is absent, and a later expiry is ignored', async () => {
  await launch();
  withhold(leader, 'propose', 'sweep');
  await c.write([putOf(keys[0], 'x', 100)]);
  const early = await c.openOf(prefix);
  await c.pass(150);
  expect(await c.get(await c.openOf(prefix), [keys[0]])).toEqual([undefined]);
  expect(await c.get(early, [keys[0]])).toEqual(['x']);
});

test('a repeated request gets the same pin, and one after a restart does not pass for it (rule 20)', async () => {
  await launch(1);
  const request = { handle: { id: 'h', user: '' }, prefix: utf8(prefix), timeoutMs: 5000 };
  const first = await c.settle(c.memberOf('n1').pin(request));
  expect(await c.settle(c.memberOf('n1').pin(request))).toBe(first);
  c.start('n1', { disk: c.nodes.n1.kill() });
  await c.until(() => c.nodes.n1.service?.status().ready);
  await c.set(keys, 'new');
  await c.settle(c.memberOf('n1').pin(request));
  await expect(c.settle(c.memberOf('n1').get({ ...first, keys: [utf8(keys[0])] }))).rejects.toThrow('has restarted');
});

test('a first page keeps its snapshot only for further pages, within the limit of its user', async () => {
  await launch(3, { maxSnapshotsPerUser: 2 });
  const first = (options) => c.settle(c.page({ prefix: utf8(prefix), openSnapshot: true, ...options }));
  const open = async () => c.pass(20).then(() => c.gauge(leader, 'kv_snapshots_open'));
  const whole = await first({});
  expect([whole.entries.length, whole.view, whole.covered.start, await open()]).toEqual([
    3,
    undefined,
    utf8(prefix),
    0,
  ]);
  const { view, nextToken } = await first({ limit: 1 });
  await c.set(keys, 'new');
  expect(await scan(view)).toEqual(old());
  for (const options of [{ token: nextToken }, { view }, { consistency: 'stale_ok' }, { limit: 1e6 }])
    await expect(first(options)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  expect(await open()).toBe(1);
  await c.openOf(prefix);
  await c.pass(3500);
  await c.openOf(prefix);
  await expect(scan(view)).rejects.toThrow('scan was idle');
  await expect(c.openOf(prefix)).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
  expect(await open()).toBe(2);
});
