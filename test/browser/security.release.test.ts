// What the page of another site can make Chromium ask of a node without tokens. A proxy records the node's responses,
// which such a page cannot read.
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, request, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Browser, chromium } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { chromiumPath, lacksChromium } from '../support/chromium.js';

const WAIT = { timeout: 30_000 };

/** The markup that requests a URL, by kind. */
const WAYS = {
  image: (url) => `<img src="${url}">`,
  hidden: (url) => `<img referrerpolicy="no-referrer" src="${url}">`,
  script: (url) => `<script async src="${url}"></script>`,
  style: (url) => `<link rel="stylesheet" href="${url}">`,
  frame: (url) => `<iframe src="${url}"></iframe>`,
  prefetch: (url) => `<link rel="prefetch" href="${url}">`,
  speculation: (url) => `<script type="speculationrules">{"prefetch":[{"urls":["${url}"]}]}</script>`,
  fetch: (url) => `<script>fetch('${url}', { mode: 'no-cors' })</script>`,
  beacon: (url) => `<script>navigator.sendBeacon('${url}', '{}')</script>`,
  window: (url) => `<script>open('${url}')</script>`,
};

const listen = async (server: Server): Promise<number> => {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return (server.address() as AddressInfo).port;
};

describe.skipIf(lacksChromium())('a page in Chromium', { timeout: 60_000 }, () => {
  const statuses = new Map<string, number>();
  let markup = '';
  let scratch: string;
  let node: NodeProcess;
  let browser: Browser;
  let target: string;
  let ports: number[];
  const site = () => createServer((_, response) => response.setHeader('content-type', 'text/html').end(markup));
  const proxy = createServer((incoming, response) => {
    const { url, method, headers } = incoming;
    const forwarded = request(`${node.http}${url}`, { method, headers, agent: false }, (result) => {
      statuses.set(url!, result.statusCode!);
      result.pipe(response.writeHead(result.statusCode!, result.headers));
    });
    incoming.pipe(forwarded.on('error', () => response.destroy()));
  });
  const servers = [proxy, site(), site()];

  beforeAll(async () => {
    scratch = mkdtempSync(join(tmpdir(), 'nori-browser-'));
    ports = await Promise.all(servers.map(listen));
    target = `http://127.0.0.1:${ports[0]}`;
    node = await NodeProcess.start(scratch, ['--allowed-origins', `http://localhost:${ports[2]}`]);
    await fetch(`${node.http}/kv/k`, { method: 'PUT', body: 'v' });
    const args = ['--no-sandbox', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost'];
    browser = await chromium.launch({ executablePath: chromiumPath!, args });
  }, 60_000);

  afterAll(async () => {
    await browser?.close();
    for (const server of servers) server.close().closeAllConnections();
    await node?.stop();
    rmSync(scratch, { recursive: true, force: true });
  });

  /** Opens a page, and returns the statuses of the paths that it requests. */
  const visit = async (url: string, html: string, paths: readonly string[]) => {
    statuses.clear();
    markup = html;
    const page = await browser.newPage();
    await page.goto(url);
    await expect.poll(() => paths.filter((path) => !statuses.has(path)), WAIT).toEqual([]);
    await page.context().close();
    return paths.map((path) => statuses.get(path));
  };

  test.each([
    ['another site', 'localhost'],
    ['another port of the same host', '127.0.0.1'],
  ])('of %s can neither probe keys nor open a snapshot', async (_, host) => {
    // A new window hides its opener, and Chromium follows no speculation rule of a hidden page.
    const { window, ...embedded } = WAYS;
    for (const kinds of [embedded, { window }]) {
      const ways = Object.entries(kinds).flatMap(([name, way]) =>
        [`/kv/${name}`, `/kv/?prefix=${name}&snapshot=true`].map((path) => ({ path, html: way(target + path) })),
      );
      const paths = ways.map(({ path }) => path);
      const found = await visit(`http://${host}:${ports[1]}`, ways.map(({ html }) => html).join(''), paths);
      expect(paths.filter((_, at) => found[at] !== 403)).toEqual([]);
    }
  });

  test("of another site can probe and open the dashboard, as another node's does in a failover", async () => {
    const html = WAYS.fetch(`${target}/livez`) + WAYS.window(`${target}/`);
    expect(await visit(`http://localhost:${ports[1]}`, html, ['/livez', '/'])).toEqual([200, 200]);
  });

  test('of an allowed origin can embed a value, and the address bar can show one', async () => {
    expect(await visit(`http://localhost:${ports[2]}`, WAYS.image(`${target}/kv/k`), ['/kv/k'])).toEqual([200]);
    expect(await visit(`${target}/kv/?prefix=k`, '', ['/kv/?prefix=k'])).toEqual([200]);
  });
});
