// What clients hold across a split: cursors, views, scan tokens, locks and retries. Real nodes in virtual time.
import { IS_LONG } from 'nori-testkit';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { sleep } from '../../src/core/time/waiting.js';
import { scanQuery, text, utf8 } from '../core/fixture.js';
import { check, deleteOf, incrementOf, putOf, requestOf, txnOf, valuesOf } from '../core/txns.js';
import { NEW_GROUPS, SplitCluster } from './split-cluster.js';
import { put, syncedWatcher, write } from './watcher.js';

const KEYS = Array.from({ length: 20 }, (_, i) => `k${10 + i}`);
/** Every released SDK repeats a request after these. */
const RETRIED = ['UNAVAILABLE', 'NOT_LEADER', 'COMMIT_TIMEOUT'];
let cluster: SplitCluster;

afterEach(() => cluster.close());

const pass = (ms) => cluster.clock.advanceAsync(ms);
const identityOf = (client, sequence = 1) => ({
  clientId: client.toString(16).padStart(32, '0'),
  sequence,
  floor: sequence,
  ageMs: 0,
});
const send = (parts, more = {}, via = 'n1') => {
  const deadlineMs = cluster.clock.monotonic() + 10_000;
  return cluster.nodes[via].forwarder.txn(requestOf({}, { txn: { ...parts, ...txnOf(parts) }, deadlineMs, ...more }));
};
/** These resolve with the result or the error. */
const run = (parts, more?) => cluster.settle(send(parts, more).catch((error) => error));
const scan = (fields) => cluster.settle(cluster.nodes.n1.forwarder.scan(scanQuery(fields)).catch((error) => error));
const groupOf = (key) => cluster.nodes.n1.parts.router.groupOf(utf8(key));

describe.each(IS_LONG ? [1, 3] : [3])('on %i nodes', (size) => {
  beforeEach(async () => {
    cluster = await SplitCluster.start(size, { historyBytes: 2 ** 24 });
    await write(cluster, 'n1', ...KEYS.map((key) => put(key, 'v')));
  });

  test('a cursor that has missed a change gets COMPACTED, and a watch with the initial state loads all keys (rule 23)', async () => {
    const queries = [
      { prefixes: [''] },
      { prefixes: ['k'], expiries: true },
      { prefixes: ['{tag}'] },
      { keys: KEYS },
      ...KEYS.slice(0, 10).map((key) => ({ keys: [key] })),
    ];
    const watchers = [];
    for (const query of queries) watchers.push(await syncedWatcher(cluster, `n${size}`, query));
    const early = watchers.map(({ last }) => last.cursor);
    await write(
      cluster,
      'n1',
      [...KEYS, '{tag}'].map((key) => put(key, 'last')),
    );
    await cluster.split();
    expect(new Set(KEYS.slice(0, 10).map(groupOf)).size).toBe(NEW_GROUPS);
    expect(watchers.map(({ error }) => error.code)).toEqual(queries.map(() => 'UNAVAILABLE'));

    for (const [at, query] of queries.entries()) {
      const resumed = syncedWatcher(cluster, 'n1', { ...query, cursor: early[at] });
      await expect(resumed).rejects.toMatchObject({ code: 'COMPACTED' });
    }
    const { state } = await syncedWatcher(cluster, 'n1', { prefixes: ['k'], initial: true });
    expect(state).toEqual(Object.fromEntries(KEYS.map((key) => [key, 'last'])));
  });

  test('snapshots end with COMPACTED and can be closed, and scan tokens continue (rule 23)', async () => {
    const { view: whole } = await run({ openView: 'snapshot' });
    const { view: tagged } = await run({ openView: 'snapshot', snapshotPrefix: utf8('{tag}') });
    const implicit = await scan({ limit: 5, openSnapshot: true });
    const first = await scan({ limit: 5 });
    await cluster.split();

    const results = [
      await run({ view: whole, reads: KEYS }),
      await run({ view: whole }),
      await scan({ view: whole }),
      await run({ view: tagged, reads: ['{tag}'] }),
      await scan({ view: implicit.view, token: implicit.nextToken }),
    ];
    expect(results.map(({ code }) => code)).toEqual(results.map(() => 'COMPACTED'));
    expect(await run({ view: whole, closeView: true })).toMatchObject({ ok: true });
    const rest = await scan({ token: first.nextToken });
    expect([...first.entries, ...rest.entries].map(({ key }) => text(key))).toEqual(KEYS);
  });

  test('a view of a callback transaction conflicts, but the checks of its commit still count (rule 23)', async () => {
    const complete = await run({ openView: 'transaction' });
    const partial = await run({ openView: 'transaction', reads: KEYS.slice(0, 8) });
    await cluster.split();
    const range = { start: utf8('k'), end: utf8('l') };
    for (const { view } of [complete, partial]) {
      for (const key of KEYS.slice(0, 8)) expect((await run({ view, reads: [key] })).code).toBe('CONFLICT');
      expect((await scan({ view, prefix: range.start })).code).toBe('CONFLICT');
      const commit = await run({ view, unchanged: [range], writes: [putOf('result', 'x')] });
      expect(commit).toMatchObject({ ok: false, reason: 'changed' });
    }
    const checks = partial.reads.map(({ version }, at) => check(KEYS[at], version));
    const commit = () => run({ view: partial.view, checks, writes: [putOf(KEYS[0], 'new')] });
    expect([await commit(), await commit()]).toMatchObject([{ ok: true }, { ok: false, reason: 'check' }]);
  });

  test('a retry gets its first result, although its keys are now in several groups', async () => {
    const txns = [
      { reads: KEYS.slice(0, 3), writes: KEYS.map((key) => incrementOf(`count ${key}`)) },
      { checks: [check('late', 'present')], writes: KEYS.map(deleteOf) },
      { writes: [incrementOf('alone')] },
    ];
    const results = [];
    for (const [at, txn] of txns.entries()) results.push(await run(txn, { identity: identityOf(at + 1) }));
    await cluster.split();
    await run({ writes: [putOf('late', '')] });
    for (const [at, txn] of txns.entries()) {
      expect(await run(txn, { identity: { ...identityOf(at + 1), ageMs: 3000 } })).toEqual(results[at]);
    }
    expect(valuesOf(await run({ reads: ['alone', `count ${KEYS[0]}`, KEYS[0]] }))).toEqual(['1', '1', 'v']);
  });

  test('a held lock survives, and its waiter gets it with a higher token', async () => {
    const claim = (waiter, ticket) => ({
      checks: [check('lock', 'absent')],
      writes: [putOf('lock', waiter, 60_000)],
      lock: { waiter: utf8(waiter.repeat(16)), ticket, waitMs: 8000, leave: false },
    });
    const token = (await run(claim('a', 0))).writes[0].version;
    const { ticket } = await run(claim('b', 0));
    expect(ticket).toBeGreaterThan(0);
    const interrupted = send(claim('b', ticket)).catch((error) => error);
    await cluster.split();
    // Either makes an SDK poll again.
    const { code, reason } = await interrupted;
    expect([...RETRIED, 'check']).toContain(code ?? reason);

    const later = (await run(claim('c', 0))).ticket;
    const [second, first] = [send(claim('c', later)), send(claim('b', ticket))];
    second.catch(() => {});
    await pass(500);
    expect(await run({ checks: [check('lock', token)], writes: [deleteOf('lock')] })).toMatchObject({ ok: true });
    const { version } = (await cluster.settle(first)).writes[0];
    expect(version.term > token.term && version.index > token.index).toBe(true);
    expect(valuesOf(await run({ reads: ['lock'] }))).toEqual(['b']);
  });

  test('versions, expiries and their events, users and the cluster ID stay', async () => {
    const user = { kind: 'add', name: 'app', isAdmin: false, grants: [] };
    const tokens = [{ id: 'abcd1234abcd', hash: 'ab'.repeat(32), createdMs: 1 }];
    const command = { expectedRevision: 0, changeId: 1, change: { ...user, tokens } };
    await cluster.settle(cluster.nodes.n1.users.admin.change(command));
    await syncedWatcher(cluster, 'n1', { prefixes: ['k'], expiries: true });
    await write(cluster, 'n1', ...KEYS.map((key) => put(key, 'v', 20_000)));
    const stateOf = async () => ({
      entries: (await scan({ withExpiry: true })).entries,
      users: cluster.nodes.n1.users.directory.table.encode(),
      clusterId: cluster.nodes.n1.service.cluster().clusterId,
    });
    const before = await stateOf();
    await cluster.split();
    expect(await stateOf()).toEqual(before);

    const watcher = await syncedWatcher(cluster, 'n1', { prefixes: ['k'], expiries: true });
    await pass(22_000);
    expect(watcher.changes.sort()).toEqual(KEYS.map((key) => `expire ${key}`));
    expect((await scan({})).entries).toEqual([]);
  });

  test('requests fail only with errors that SDKs retry, and the cluster map moves forward', async () => {
    const { epoch, shardTerms } = cluster.nodes.n1.service.cluster();
    const codes = new Set();
    let isDone = false;
    const repeat = async (request) => {
      for (; !isDone; await sleep(cluster.clock, 7)) await request().catch(({ code }) => codes.add(code));
    };
    const loops = Object.keys(cluster.nodes).flatMap((id) => [
      repeat(() => send({ writes: KEYS.map((key) => putOf(key, id)) }, {}, id)),
      repeat(() => send({ reads: KEYS }, {}, id)),
      repeat(() => send({ openView: 'transaction', reads: ['quiet'] }, {}, id)),
      repeat(() => cluster.nodes[id].forwarder.scan(scanQuery({ limit: 5 }))),
      repeat(() => cluster.nodes[id].forwarder.scan(scanQuery({ prefix: utf8('quiet'), openSnapshot: true }))),
    ]);
    // The nodes then start again one after another.
    for (const [at, node] of cluster.running.entries()) node.syncMs = 2 + 15 * at;
    await cluster.split();
    isDone = true;
    await cluster.settle(Promise.all(loops));
    expect(codes).toContain('UNAVAILABLE');
    // A view that was being opened counts as one from before.
    expect([...codes].filter((code) => ![...RETRIED, 'CONFLICT'].includes(code))).toEqual([]);
    await pass(100);
    const map = cluster.nodes.n1.service.cluster();
    expect(map.epoch).toBeGreaterThan(epoch);
    expect(Math.min(...map.shardTerms)).toBeGreaterThan(Math.max(...shardTerms));
  });
});
