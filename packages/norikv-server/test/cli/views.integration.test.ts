// Snapshots and transaction views through the REST API, the unary calls and the CLI, on a real node.
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { Code, createClient } from '@connectrpc/connect';
import { createConnectTransport, createGrpcTransport, Http2SessionManager } from '@connectrpc/connect-node';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import { freePorts } from 'nori-testkit';
import { NoriClient } from 'norikv-client/web';
import { Kv, ViewKind } from 'norikv-protocol';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { ViewDispatcher } from '../../src/core/service/view-dispatcher.js';
import { SnapshotCuts } from '../../src/core/snapshots/snapshot-cuts.js';
import { ContentionControl } from '../../src/core/transact/contention-control.js';
import { type RunningNode, startNode } from '../../src/node.js';
import { silentLogger } from '../../src/ports/logger.js';
import { testConfig } from '../../src/testing/test-config.js';
import { launch, norikv } from './norikv.js';

let node: RunningNode;
const scans = vi.spyOn(ViewDispatcher.prototype, 'scan');

beforeAll(async () => {
  const [rpc, http, peer, gossip] = await freePorts(4);
  const config = {
    ...testConfig([{ rpc, http, peer, gossip }], 0, 'n1', '/data', undefined),
    replicationGroups: 4,
    maxSnapshotsPerUser: 8,
  };
  const fs = new MemoryFileSystem();
  node = await startNode(config, { logger: silentLogger, fs, executor: inlineExecutor(fs) });
});

afterAll(async () => {
  scans.mockRestore();
  await node.stop('the test has ended');
});

const send = async (method: string, path: string, json?: object) => {
  const response = await fetch(`http://${node.httpAddress}${path}`, { method, body: JSON.stringify(json) });
  const { status, headers } = response;
  const body = await response.text();
  return { status, headers, body, ...(body.startsWith('{') && JSON.parse(body)) };
};
const get = (path: string) => send('GET', path);
const put = (value: string, ...keys: string[]) =>
  send(
    'POST',
    '/kv/',
    keys.map((key) => ({ op: 'put', key, value })),
  );
const open = async (kind: string): Promise<string> => (await send('POST', `/view?kind=${kind}`)).view;
const lastScannedView = (): string => Buffer.from(scans.mock.lastCall[0]).toString('base64url');
const expectClosed = (view = lastScannedView()) =>
  expect
    .poll(() => send('POST', '/txn', { view, reads: [] }), { timeout: 10_000 })
    .toMatchObject({ status: 410, code: 'COMPACTED' });

describe('snapshots over REST', () => {
  test.each([
    ['json', ''],
    ['text', '&snapshot=true'],
  ])('pages in %s stay in the snapshot, and the last one closes it', async (format, option) => {
    const keys = [1, 2, 3, 4, 5].map((n) => `${format}:${n}`);
    await put('old', ...keys);
    let bodies = '';
    for (let path = `/kv/?prefix=${format}:&limit=2${option}&format=${format}`; path;) {
      await send('HEAD', path);
      const { body, headers } = await get(path);
      bodies += body;
      await put('new', ...keys, `${format}:9`);
      path = headers.get('link')?.match(/<(.*)>/)[1];
    }
    expect(bodies.match(/(?<=["\t])(old|new)/g)).toEqual(keys.map(() => 'old'));
    await expectClosed();
  });

  test('snapshot=false, a stale scan and a page after a key read current data', async () => {
    await put('', 'current:1', 'current:2', 'current:3');
    for (const option of ['snapshot=false', 'consistency=stale_ok', 'after=current:1']) {
      const { view, next } = await get(`/kv/?prefix=current:&limit=1&${option}`);
      expect([view, next]).toEqual([undefined, expect.not.stringMatching(/view|snapshot=true/)]);
    }
  });

  test('a page that has lost its snapshot names the way without one', async () => {
    await put('', 'lost:1', 'lost:2');
    const { view, next } = await get('/kv/?prefix=lost:&limit=1');
    await send('DELETE', `/view?view=${view}`);
    expect(await get(next)).toMatchObject({ status: 410, message: expect.stringMatching(/last key.*snapshot=false/) });
  });

  test('a count of several pages has one instant, and starts again if it loses that', async () => {
    await put('', 'n:1', 'n:2', 'n:3', 'n:4');
    const { firstPage } = ViewDispatcher.prototype;
    const between = [
      (view) => send('DELETE', `/view?view=${Buffer.from(view).toString('base64url')}`),
      () =>
        send('POST', '/txn', {
          writes: [
            { type: 'delete', key: 'n:2' },
            { type: 'put', key: 'n:9', value: '' },
          ],
        }),
    ];
    // The limit ends a page as the time of a long count would.
    const short = vi.spyOn(ViewDispatcher.prototype, 'firstPage').mockImplementation(async function (query, context) {
      const page = await firstPage.call(this, { ...query, limit: 1 }, context);
      await between.shift()(page.view);
      return page;
    });
    onTestFinished(() => short.mockRestore());
    expect(await get('/kv/?prefix=n:&after=n:1&count=true')).toMatchObject({ count: 3 });
    expect(between).toEqual([]);
    await expectClosed();
  });

  test('a HEAD and a failed first page close their snapshot', async () => {
    await put('', 'count:1', 'count:2');
    await send('HEAD', '/kv/?prefix=count:&snapshot=true&limit=1');
    await expectClosed();
    expect(await get(`/kv/?prefix=${'x'.repeat(2000)}&snapshot=true`)).toMatchObject({ status: 400 });
    await expectClosed();
  });

  test('only a view that reaches the caller serves keys outside the prefix, unless it was opened with one', async () => {
    await put('old', '{tag}1', '{tag}2', 'untagged');
    const [tag, cuts] = [encodeURIComponent('{tag}'), vi.spyOn(SnapshotCuts.prototype, 'open')];
    onTestFinished(() => cuts.mockRestore());
    expect(await get(`/kv/?prefix=${tag}&snapshot=true&count=true`)).toMatchObject({ count: 2 });
    expect((await get(`/kv/?prefix=${tag}&snapshot=true`)).entries).toHaveLength(2);
    const own = (await send('POST', `/view?prefix=${tag}`)).view;
    expect(cuts).not.toHaveBeenCalled();
    const { view } = await get(`/kv/?prefix=${tag}&snapshot=true&limit=1`);
    await put('new', '{tag}1', 'untagged');
    expect((await get(`/kv/untagged?view=${view}`)).body).toBe('old');
    expect((await get(`/kv/${tag}1?view=${own}`)).body).toBe('old');
    for (const path of [`/kv/untagged?view=${own}`, `/kv/?limit=9&view=${own}`])
      expect(await get(path)).toMatchObject({ status: 400, message: expect.stringContaining("the snapshot's prefix") });
    expect(await send('POST', `/view?kind=transaction&prefix=${tag}`)).toMatchObject({ status: 200 });
    for (const each of [view, own]) await send('DELETE', `/view?view=${each}`);
  });

  test('abandoned first pages leave room for other snapshots', async () => {
    await put('', 'listed:1', 'listed:2');
    const views = [];
    for (let i = 0; i < 9; i++) views.push((await get('/kv/?prefix=listed:&limit=1&snapshot=true')).view);
    expect(await get(`/kv/a?view=${views[0]}`)).toMatchObject({
      status: 410,
      message: expect.stringContaining('idle'),
    });
    for (const view of views) expect((await send('DELETE', `/view?view=${view}`)).status).toBe(204);
  });

  test('an opened view serves all reads until it is closed', async () => {
    await put('old', 'open:1');
    const view = await open('snapshot');
    await put('new', 'open:1', 'open:2');
    expect((await get(`/kv/?prefix=open:&view=${view}`)).entries).toMatchObject([{ value: 'old' }]);
    expect((await get(`/kv/?prefix=open:&count=true&view=${view}`)).count).toBe(1);
    expect((await get(`/kv/open:1?view=${view}`)).body).toBe('old');
    expect((await get(`/kv/open:2?view=${view}`)).status).toBe(404);
    expect((await send('POST', '/txn', { view, reads: ['open:1', 'open:2'] })).reads).toMatchObject([
      { value: 'old' },
      null,
    ]);
    for (const _ of [1, 2]) expect((await send('DELETE', `/view?view=${view}`)).status).toBe(204);
    await expectClosed(view);
  });

  test('a request that cannot be served in its view is refused', async () => {
    const view = await open('snapshot');
    const writes = [{ type: 'put', key: 'refused', value: '' }];
    const unchanged = [{ prefix: 'a' }];
    for (const [request, message] of [
      ['/kv/?snapshot=true&after=a', 'needs the view of the previous page'],
      ['/kv/?limit=9&snapshot=true&consistency=stale_ok', 'never stale'],
      [`/kv/?limit=9&view=${view}&consistency=stale_ok`, 'never stale'],
      [`/kv/a?view=${view}&consistency=stale_ok`, 'never stale'],
      ['/kv/?limit=9&view=', 'view is empty'],
      ['/kv/a?view=undefined', 'malformed'],
      [`/kv/a?view=${view.slice(0, -4)}`, 'malformed'],
      [{ view: null, reads: ['a'] }, 'malformed'],
      [{ view, writes }, 'allows only reads'],
      [{ view, writes, reads: ['a'] }, 'Read first'],
      [{ view, unchanged }, 'at least one check or write'],
      [{ writes, unchanged }, 'need the transaction view'],
      [{ view, writes, unchanged: [{ start: 'x'.repeat(1026) }] }, 'Range 0: A bound has 1026 bytes'],
      [{ view, writes, unchanged: new Array(1000).fill(unchanged[0]) }, 'has 1001 checks, reads, writes and ranges'],
    ]) {
      const response = await (typeof request === 'string' ? get(request) : send('POST', '/txn', request));
      expect(response).toMatchObject({ status: 400, message: expect.stringContaining(message) });
    }
    expect((await get('/kv/refused')).status).toBe(404);
  });
});

describe('transactions over REST', () => {
  test('a commit is rejected by a new key in what a page has covered, and not by one beyond it', async () => {
    await put('', 'seat:2', 'seat:4', 'seat:6');
    const view = await open('transaction');
    const { covered } = await get(`/kv/?prefix=seat:&limit=2&view=${view}`);
    expect(covered).toEqual({ start: 'seat:', end: 'seat:4\0' });
    const commit = (value: string) =>
      send('POST', '/txn', {
        view,
        unchanged: [{ prefix: 'none:' }, covered],
        writes: [{ type: 'put', key: 'sold', value }],
      });
    await put('', 'seat:5');
    expect(await commit('first')).toMatchObject({ status: 200 });
    await put('', 'seat:1');
    expect(await commit('second')).toMatchObject({
      status: 412,
      failed: { reason: 'changed', index: 1, range: covered },
    });
    expect((await get('/kv/sold')).body).toBe('first');
    expect(await get(`/kv/seat:1?view=${view}`)).toMatchObject({ status: 409, code: 'CONFLICT' });
  });

  test('a refused increment says when its counter expires', async () => {
    const { expiresAtMs } = await send('POST', '/increment/rate?max=1&ttl_ms=3600000');
    const refused = await send('POST', '/increment/rate?max=1');
    expect(refused).toMatchObject({ status: 409, expiresAtMs });
    expect(refused.headers.get('retry-after')).toMatch(/^3[56]\d\d$/);
    const writes = [{ type: 'increment', key: 'rate', max: 1 }];
    expect(await send('POST', '/txn', { writes })).toMatchObject({ status: 412, expiresAtMs });
    expect((await send('POST', '/increment/lasting?max=0')).headers.has('retry-after')).toBe(false);
  });
});

test.each([
  ['gRPC', createGrpcTransport],
  ['Connect', createConnectTransport],
])('the unary calls of %s carry views', async (name, createTransport) => {
  const baseUrl = `http://${node.rpcAddress}`;
  const sessionManager = new Http2SessionManager(baseUrl);
  onTestFinished(() => sessionManager.abort());
  const kv = createClient(Kv, createTransport({ baseUrl, httpVersion: '2', sessionManager }));
  const key = new TextEncoder().encode(name);
  const { view } = await kv.openView({ kind: ViewKind.SNAPSHOT });
  const first = await kv.txn({ openView: ViewKind.TRANSACTION, reads: [key] });
  await kv.put({ key });
  const { entries, covered } = await kv.scan({ prefix: key, view });
  expect([entries, [...covered.start]]).toEqual([[], [...key]]);
  await expect(kv.scan({ prefix: key, view: first.view })).rejects.toMatchObject({ code: Code.Aborted });
  const writes = [{ kind: 1, key }];
  for (const call of [
    () => kv.openView({}),
    () => kv.closeView({}),
    () => kv.txn({ openView: ViewKind.TRANSACTION, writes }),
    () => kv.txn({ view, closeView: true, writes }),
  ]) {
    await expect(call()).rejects.toMatchObject({ code: Code.InvalidArgument });
  }
  await kv.closeView({ view });
  await expectClosed(Buffer.from(view).toString('base64url'));
});

test('a REST scan returns expiries on request, also in a transaction view', async () => {
  await send('POST', '/kv/', [
    { op: 'put', key: 'ttl:a', value: '', ttlMs: 3_600_000 },
    { op: 'put', key: 'ttl:b', value: '' },
  ]);
  const expiresAtMs = Number((await get('/kv/ttl:a')).headers.get('norikv-expires-at-ms'));
  const expiries = async (query) => (await get(`/kv/?prefix=ttl:${query}`)).entries.map((each) => each.expiresAtMs);
  expect(await expiries('')).toEqual([undefined, undefined]);
  for (const more of ['', '&keys_only=true', '&snapshot=true', `&view=${await open('transaction')}`]) {
    expect(await expiries(`&with_expiry=true${more}`)).toEqual([expiresAtMs, undefined]);
  }
  expect(await get('/kv/?with_expiry=true&format=text')).toMatchObject({ status: 400 });
});

describe('contended transactions over a single connection', () => {
  const CALLS = 16;
  const entries = vi.spyOn(ContentionControl.prototype, 'admit');
  afterAll(() => entries.mockRestore());
  const poolsOf = () => new Set(entries.mock.calls.splice(0).map(([{ pool }]) => pool));
  const oneAtATime = (request) => {
    let last = Promise.resolve();
    return (...args) => {
      const result = last.then(() => request(...args));
      last = result.catch(() => {});
      return result;
    };
  };

  test('all commit in the web client', async () => {
    const db = await NoriClient.connect({ endpoints: `http://${node.rpcAddress}`, fetch: oneAtATime(fetch) });
    onTestFinished(() => db.close());
    entries.mockClear();
    const add = () =>
      db.transact(async (tx) => tx.putJson('sum', ((await tx.getJson('sum')) ?? 0) + 1), { timeoutMs: 25_000 });
    await Promise.all(Array.from({ length: CALLS }, add));
    expect(entries.mock.settledResults.some(({ type }) => type === 'rejected')).toBe(true);
    expect([await db.getJson('sum'), poolsOf()]).toEqual([CALLS, new Set(['retrying'])]);
  }, 30_000);

  test('REST and plain Connect callers are never told to ask again', async () => {
    entries.mockClear();
    await open('transaction');
    const kv = createClient(Kv, createConnectTransport({ baseUrl: `http://${node.rpcAddress}`, httpVersion: '1.1' }));
    await kv.openView({ kind: ViewKind.TRANSACTION });
    await kv.txn({ openView: ViewKind.TRANSACTION });
    expect(poolsOf()).toEqual(new Set(['plain']));
  });
});

test('norikv txn reads and commits in a view, and names what has failed', async () => {
  const txn = (body: object) => norikv(['txn', JSON.stringify(body), '--endpoints', node.rpcAddress]);
  await put('old', 'cli:1');
  const [snapshot, view] = [await open('snapshot'), await open('transaction')];
  const commit = { view, unchanged: [{ prefix: 'cli:' }], writes: [{ type: 'put', key: 'cli:1', value: 'new' }] };
  const won = await send('POST', '/txn', commit);
  const [lost, read, invalid] = await Promise.all(
    [commit, { view: snapshot, reads: ['cli:1'] }, { ...commit, view: snapshot }].map(txn),
  );
  expect([won.status, lost.code, lost.stderr]).toEqual([200, 8, expect.stringContaining('unchanged[0] failed')]);
  expect([read.text, invalid.stderr]).toEqual(['read\tcli:1\told\n', expect.stringMatching(/INVALID_ARG.*only reads/)]);
  expect(await txn({ ...commit, view: await open('transaction') })).toMatchObject({ code: 0, stderr: '' });
  await send('DELETE', `/view?view=${snapshot}`);
});

test('norikv scan starts at a key, and continues after one in either direction', async () => {
  await put('', 'page:a', 'page:b', 'page:c', 'page:d');
  const scan = async (flags: string) => {
    const args = ['scan', '--prefix', 'page:', '--keys-only', '--endpoints', node.rpcAddress, ...flags.split(' ')];
    return (await norikv(args)).text.replace(/page:|\n/g, '');
  };
  const flags = [
    '--start=page:b --after=page:b',
    '--start=page:c --after=page:a',
    '--start=page:b --after=page:d --reverse',
    '--start= --after=',
  ];
  expect(await Promise.all(flags.map(scan))).toEqual(['cd', 'cd', 'cb', 'abcd']);
});

describe('scan and export', () => {
  const keys = Array.from({ length: 40 }, (_, i) => `big:${10 + i}`);
  const value = 'x'.repeat(150_000);
  beforeAll(() => Promise.all(keys.map((key) => put(value, key))));

  /** Resolves when the command has begun to write. It then waits for its reader, with most pages still to come. */
  const stalled = async (command: string, ...flags: string[]) => {
    scans.mockClear();
    const child = launch([command, ...flags, '--prefix', 'big:', '--endpoints', node.rpcAddress]);
    onTestFinished(() => void child.kill('SIGKILL'));
    const ended = Promise.all([once(child, 'exit').then(([code]) => code), text(child.stderr)]);
    await once(child.stdout, 'readable');
    if (!flags.includes('--no-snapshot'))
      await expect.poll(() => scans.mock.lastCall, { timeout: 10_000 }).toBeDefined();
    return { child, ended };
  };

  test.each([[[]], [['--snapshot']]])('an export has the keys of its start (%j)', async (flags) => {
    const { child, ended } = await stalled('export', ...flags);
    onTestFinished(() => Promise.all([put(value, 'big:49'), send('DELETE', '/kv/big:99')]));
    await put('late', 'big:49', 'big:99');
    const rows = (await text(child.stdout))
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    expect(rows.map((row) => row.value === value && row.key)).toEqual(keys);
    expect(await ended).toEqual([0, 'Exported 40 keys.\n']);
    await expectClosed();
  });

  test.each([
    ['scan', 'SIGINT', 130, ''],
    ['export', 'SIGINT', 1, 'norikv: CANCELLED: Stopped by SIGINT. The export is incomplete.\n'],
    ['export', 'a broken pipe', 0, ''],
  ])('%s closes its snapshot after %s', async (command, cause, ...expected) => {
    const { child, ended } = await stalled(command);
    if (cause === 'SIGINT') child.kill(cause);
    else child.stdout.destroy();
    expect(await ended).toEqual(expected);
    await expectClosed();
  });

  test.each(['scan', 'export'])('%s --no-snapshot reads current data', async (command) => {
    const { child, ended } = await stalled(command, '--no-snapshot');
    onTestFinished(() => send('DELETE', '/kv/big:99'));
    await put('late', 'big:99');
    expect(await text(child.stdout)).toContain('late');
    expect((await ended)[0]).toBe(0);
  });

  test('a scan that loses its snapshot names the last key that it has printed, and the flag', async () => {
    await put('', ...keys.map((key) => `${key}.small`));
    onTestFinished(() => Promise.all(keys.map((key) => send('DELETE', `/kv/${key}.small`))));
    const { child, ended } = await stalled('scan');
    await send('DELETE', `/view?view=${lastScannedView()}`);
    const [last] = (await text(child.stdout)).slice(0, -1).split('\n').at(-1).split('\t');
    expect(await ended).toEqual([9, expect.stringMatching(`--after ${last} --no-snapshot`)]);
  });

  test('an export that loses its snapshot fails, and its output cannot be imported', async () => {
    const { child, ended } = await stalled('export');
    await send('DELETE', `/view?view=${lastScannedView()}`);
    const input = Buffer.from(await text(child.stdout));
    expect(await ended).toEqual([
      9,
      expect.stringMatching(/COMPACTED: .*with --after \S+ --no-snapshot\..*The export is incomplete/),
    ]);
    const { code, stderr } = await norikv(['import', '-', '--endpoints', node.rpcAddress], { input });
    expect([code, stderr]).toEqual([1, expect.stringContaining('only a part of an export')]);
  });
});
