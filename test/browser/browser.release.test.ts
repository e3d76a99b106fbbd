// norikv-client/web and EventSource in Chromium, on a page whose origin is not the node's. The page posts its results
// to its web server.
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { build } from 'esbuild';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { FaultProxy } from '../../packages/nori-testkit/src/index.js';
import { ServerCluster } from '../../packages/norikv-server/test/cluster/server-cluster.js';
import { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { chromiumPath, lacksChromium } from '../support/chromium.js';
import { root } from '../support/workspace.js';

/** The script of the page on the allowed origin, and of the frame that it opens on another origin. */
const program = (endpoints: string, other: string): string => `
  import { NoriClient } from 'norikv-client/web';

  const db = await NoriClient.connect({ endpoints: '${endpoints}' });
  const work = async () => {
    const { version } = await db.put('page:1', 'one', { ifAbsent: true });
    await db.put('page:1', 'two', { ifVersion: version });
    await db.put('page:2', 'é');
    const found = [];
    for await (const { key } of db.scan({ prefix: 'page:' })) found.push(new TextDecoder().decode(key));
    const { code } = await db.put('page:1', '', { ifAbsent: true }).catch((error) => error);
    return { values: [await db.getString('page:1'), await db.getString('page:2')], found, code };
  };
  // A call has no cause to report if its deadline comes before the first refusal.
  const refused = () => db.put('page:3', '', { timeoutMs: 200 })
    .catch(({ message }) => (message === 'Timed out after 200 ms' ? refused() : message));
  const isOther = location.origin === '${other}';
  const result = await (isOther ? refused() : work()).catch(String);
  await fetch('/result', { method: 'POST', body: JSON.stringify(result) });
  if (!isOther) document.body.append(Object.assign(document.createElement('iframe'), { src: '${other}' }));
`;

/** Reports the keys up to each cursor, the first error event, and an end for good. */
const eventSourceProgram = (url: string): string => `
  const report = (result) => fetch('/result', { method: 'POST', body: JSON.stringify(result) });
  const source = new EventSource('${url}');
  const keys = [];
  let refusal;
  source.onmessage = ({ data }) => {
    const { changes, cursor } = JSON.parse(data);
    keys.push(...changes.map(({ key }) => key));
    if (cursor && keys.length > 0) report(keys.splice(0));
  };
  source.onerror = ({ data }) => {
    if (source.readyState === EventSource.CLOSED) report('closed');
    else if (data) refusal ??= report(JSON.parse(data).code);
  };
`;

/** More locks and waiters than the browser has connections. Reports how many puts a lock's request has overtaken. */
const lockProgram = (endpoints: string): string => `
  import { NoriClient } from 'norikv-client/web';

  const work = async () => {
    const db = await NoriClient.connect({ endpoints: '${endpoints}', timeoutMs: 100_000 });
    const lockAll = () => Promise.all([...'abcdefgh'].map((key) => db.lock(key, { ttlMs: 3_600_000 })));
    const [first, ...others] = await lockAll();
    const waiting = lockAll();
    const lost = new Promise((resolve) => first.signal.addEventListener('abort', resolve));
    let pending = 0;
    const puts = [db.delete('a')];
    for (let i = 0; i < 300; i++) {
      pending++;
      await puts.push(db.put('load', '').then(() => pending--));
    }
    await lost;
    const overtaken = pending;
    await Promise.all([...puts, ...others.map((lock) => lock.release())]);
    return { code: first.signal.reason.code, acquired: (await waiting).length, overtaken };
  };
  await fetch('/result', { method: 'POST', body: JSON.stringify(await work().catch(String)) });
`;

/** Reports the failures among many transactions on one key, and how many of them a get of another key overtook. */
const contentionProgram = (endpoints: string): string => `
  import { NoriClient } from 'norikv-client/web';

  const work = async () => {
    const db = await NoriClient.connect({ endpoints: '${endpoints}' });
    await db.putJson('total', 0);
    let pending = 40;
    let probe;
    const add = async (tx) => {
      // By now the queue has formed.
      if (pending < 39) probe ??= db.outside(() => db.get('unrelated')).then(() => pending);
      tx.putJson('total', (await tx.getJson('total')) + 1);
    };
    const calls = Array.from({ length: 40 }, () => db.transact(add).finally(() => pending--));
    const results = await Promise.allSettled(calls);
    const failures = results.flatMap(({ reason }) => reason?.message ?? []);
    return { failures, total: await db.getJson('total'), overtaken: await probe };
  };
  await fetch('/result', { method: 'POST', body: JSON.stringify(await work().catch(String)) });
`;

const WAIT = { timeout: 60_000 };

const bundle = async (contents: string): Promise<string> => {
  const options = { bundle: true, format: 'esm', platform: 'browser', target: 'es2022', write: false } as const;
  return (await build({ stdin: { contents, resolveDir: root }, ...options })).outputFiles[0]!.text;
};

/** Keeps a page open while `use` runs. */
const withPage = async (url: string, profile: string, use: () => Promise<void>): Promise<void> => {
  // The browser must reach only this test's servers.
  const isolation = [
    '--disable-background-networking',
    '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost',
  ];
  const flags = [
    '--headless=new',
    '--no-sandbox',
    '--disable-gpu',
    '--disable-dev-shm-usage',
    '--no-first-run',
    ...isolation,
  ];
  const browser = spawn(chromiumPath!, [...flags, `--user-data-dir=${profile}`, url], {
    stdio: 'ignore',
    detached: true,
  });
  const ended = new Promise((resolve) => browser.once('close', resolve).once('error', resolve));
  try {
    await Promise.race([use(), ended.then((code) => Promise.reject(new Error(`Chromium ended with ${code}`)))]);
  } finally {
    if (browser.pid !== undefined) process.kill(-browser.pid, 'SIGKILL');
    await ended;
  }
};

describe.skipIf(lacksChromium())('in a browser', () => {
  let scratch: string;
  let node: NodeProcess;
  let server: Server;
  let script = '';
  const results: Promise<unknown>[] = [];
  const resolvers: ((result: unknown) => void)[] = [];
  const urls: string[] = [];

  beforeAll(async () => {
    scratch = mkdtempSync(join(tmpdir(), 'nori-browser-'));
    for (let i = 0; i < 2; i++) results.push(new Promise((resolve) => resolvers.push(resolve)));
    server = createServer(async (request, response) => {
      if (request.method === 'POST') resolvers.shift()?.(JSON.parse(await text(request)));
      const isScript = request.url === '/page.js';
      response.setHeader('content-type', isScript ? 'text/javascript' : 'text/html');
      response.end(isScript ? script : '<!doctype html><body><script type="module" src="/page.js"></script>');
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const { port } = server.address() as AddressInfo;
    urls.push(`http://127.0.0.1:${port}`, `http://localhost:${port}`);
    node = await NodeProcess.start(join(scratch, 'data'), ['--allowed-origins', urls[0]!]);
    script = await bundle(program(`http://${node.rpc}`, urls[1]!));
  });

  afterAll(async () => {
    server.closeAllConnections();
    server.close();
    await node.stop();
    rmSync(scratch, { recursive: true, force: true, maxRetries: 10 });
  });

  test('a page of an allowed origin puts, gets and scans, and another origin gets an error that names the flag', async () => {
    await withPage(urls[0]!, join(scratch, 'profile'), async () => {
      expect(await results[0]).toEqual({ values: ['two', 'é'], found: ['page:1', 'page:2'], code: 'ALREADY_EXISTS' });
      expect(await results[1]).toContain(`--allowed-origins ${urls[1]}`);
    });
  });

  test("locks share the browser's connections, and overtake the page's writes", async () => {
    const proxy = await FaultProxy.open();
    onTestFinished(() => proxy.close());
    proxy.target = node.rpc;
    proxy.link().delayMs = 25;
    script = await bundle(lockProgram(`http://${proxy.address}`));
    const result = new Promise((resolve) => resolvers.splice(0, resolvers.length, resolve));
    await withPage(urls[0]!, join(scratch, 'locks'), async () => {
      const overtaken = expect.toSatisfy((count: number) => count > 20);
      expect(await result).toEqual({ code: 'VERSION_MISMATCH', acquired: 8, overtaken });
    });
  }, 120_000);

  test('contended transactions all commit, and hold up no other request', async () => {
    script = await bundle(contentionProgram(`http://${node.rpc}`));
    const result = new Promise((resolve) => resolvers.splice(0, resolvers.length, resolve));
    await withPage(urls[0]!, join(scratch, 'contention'), async () => {
      expect(await result).toEqual({ failures: [], total: 40, overtaken: expect.toSatisfy((count) => count > 10) });
    });
  }, 120_000);

  test('an EventSource that reconnects to a starting node resumes once it is ready', async () => {
    const args = ['--replication-groups', '2', '--allowed-origins', urls[0]!];
    const cluster = await ServerCluster.start({ nodes: 2, plain: true, args });
    const put = async (key: string): Promise<void> => {
      const url = `${cluster.http(1)}/kv/${key}`;
      await expect.poll(async () => (await fetch(url)).status, WAIT).toBe(404);
      expect((await fetch(url, { method: 'PUT', body: 'v' })).status).toBe(200);
    };
    const reported = (): Promise<unknown> => new Promise((resolve) => resolvers.push(resolve));
    resolvers.length = 0;
    const [first, refusal, second] = [reported(), reported(), reported()];
    script = eventSourceProgram(`${cluster.http(1)}/watch?key=a&key=b&initial=true`);
    await put('a');
    await withPage(urls[0]!, join(scratch, 'events'), async () => {
      expect(await first).toEqual(['a']);
      await Promise.all(cluster.numbers.map((number) => cluster.kill(number)));
      // A restart may be over before the browser reconnects. A blank node refuses watches until it has a peer.
      const blank = cluster.launch(1, { dataDir: 'blank' });
      expect(await Promise.race([refusal, blank.exited])).toBe('UNAVAILABLE');
      await blank.kill();
      await Promise.all(cluster.numbers.map((number) => cluster.startNode(number)));
      await put('b');
      expect(await second).toEqual(['b']);
    });
  }, 120_000);
});
