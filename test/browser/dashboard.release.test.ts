// The dashboard in Chromium against three real nodes: every view in both color schemes and two widths, failover,
// and signing in.
import { createHash, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { type Browser, chromium, type Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { until } from '../../packages/nori-testkit/src/index.js';
import { startTestCluster, type TestCluster } from '../../packages/norikv-server/dist/testing.js';
import { directoryWith } from '../../packages/norikv-server/test/adapters/support/certs-dir.js';
import { launchNode } from '../../packages/norikv-server/test/cluster/launch.js';
import { idOf, KEY_A, KEY_B } from '../../packages/norikv-server/test/encryption-keys.js';
import { chromiumPath, lacksChromium } from '../support/chromium.js';
import { newToken, TestUsers } from '../support/secured-cluster.js';

const VIEWS = ['overview', 'nodes', 'groups', 'latency', 'storage', 'events', 'keys'];
const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

interface Findings {
  readonly passes: readonly unknown[];
  readonly violations: readonly { readonly id: string; readonly impact: string }[];
}

/** Accessibility violations and horizontal overflow. */
const faultsOf = async (page: Page): Promise<string[]> => {
  // The page's content security policy blocks injected script tags, but not `evaluate`.
  const found = (await page.evaluate(`${AXE};axe.run()`)) as Findings;
  expect(found.passes.length).toBeGreaterThan(10);
  const faults = found.violations.filter(({ impact }) => /serious|critical/.test(impact)).map(({ id }) => id);
  const excess = await page.evaluate('document.documentElement.scrollWidth - innerWidth');
  return excess === 0 ? faults : [...faults, `${excess} pixels too wide`];
};

const expectTile = (page: Page, name: string, text: RegExp): Promise<void> =>
  expect.poll(() => page.locator(`.tile dt:text-is("${name}") + dd`).textContent(), { timeout: 30_000 }).toMatch(text);

describe.skipIf(lacksChromium())('the dashboard', () => {
  let cluster: TestCluster;
  let browser: Browser;

  beforeAll(async () => {
    [cluster, browser] = await Promise.all([
      startTestCluster({ nodes: 3, replicationGroups: 24, encrypted: true }),
      chromium.launch({ executablePath: chromiumPath ?? 'chromium', args: ['--no-sandbox'] }),
    ]);
  });

  afterAll(async () => {
    await browser?.close();
    await cluster?.close();
  });

  const open = async (colorScheme: 'light' | 'dark', width: number): Promise<Page> => {
    const page = await browser.newPage({ colorScheme, viewport: { width, height: 800 } });
    await page.goto(cluster.httpEndpoints[0]!);
    await page.getByRole('heading', { name: 'Healthy' }).waitFor();
    return page;
  };

  test.each([
    ['light', 375],
    ['dark', 1440],
  ] as const)('has no accessibility violations or horizontal overflow: %s, %i pixels', async (scheme, width) => {
    const page = await open(scheme, width);
    const wrong: string[] = [];
    page.on('pageerror', ({ message }) => wrong.push(message));
    for (const view of VIEWS) {
      await page.keyboard.press(String(VIEWS.indexOf(view) + 1));
      await page.locator(`nav a[href="#${view}"][aria-current="page"]`).waitFor();
      for (const fault of await faultsOf(page)) wrong.push(`${view}: ${fault}`);
    }
    expect(wrong).toEqual([]);
    await page.close();
  });

  test('counts the same leaderships in the Groups and Nodes views, although no group has had a write', async () => {
    const page = await open('light', 1440);
    const countsOf = async (view, pattern) => {
      await page.getByRole('link', { name: view, exact: true }).click();
      await page.getByText(pattern).first().waitFor();
      return [...(await page.locator('main').innerText()).matchAll(new RegExp(pattern, 'g'))].map(([, n]) => Number(n));
    };
    await expect
      .poll(
        async () => {
          const led = await countsOf('Groups', /leads (\d+)/);
          const counted = await countsOf('Nodes', /(\d+) as leader/);
          return { total: led.reduce((sum, count) => sum + count), agree: String(led) === String(counted) };
        },
        { timeout: 30_000 },
      )
      .toEqual({ total: 24, agree: true });
    await page.close();
  });

  test('samples the busiest keys as text, and shows the expiry of a key', async () => {
    const key = `<img src=x>${'k'.repeat(300)}`;
    await cluster.client.put(key, 'v', { ttlMs: 600_000 });
    const page = await open('light', 375);
    await page.keyboard.press('3');
    await page.getByRole('button', { name: 'Sample for' }).click();
    const table = page.getByRole('table', { name: 'Busiest keys' });
    await expect.poll(() => cluster.client.get(key).then(() => table.count()), { timeout: 30_000 }).toBe(1);
    expect(await table.locator('td').last().textContent()).toBe(key);
    expect(await faultsOf(page)).toEqual([]);
    await page.keyboard.press('7');
    await page.getByRole('button', { name: 'Search' }).click();
    await page.getByRole('button', { name: key }).click();
    await page.getByText(/, expires at \d{4}-/).waitFor();
    await page.close();
  });

  test('finds keys by prefix, tells similar ones apart, and shows their values exactly', async () => {
    const json = '{"id":1234567890123456789,"id":10.10}';
    const values = { '.': '<b>\u202e\\u202e', '..': json, '.a\nb': '1', '.a  b': '2', '.a b': '3', '.a b ': '4' };
    for (const [key, value] of Object.entries(values)) await cluster.client.put(key, value);
    const page = await open('dark', 1440);
    await page.keyboard.press('/');
    await page.locator('#prefix:focus').waitFor();
    await page.keyboard.type('.');
    await page.keyboard.press('Enter');
    await page.getByRole('button', { name: '.', exact: true }).click();
    expect(await page.locator('pre').textContent()).toBe('<b>\\u202e\\u202e');
    expect(await page.locator('pre mark').allTextContents()).toEqual(['\\u202e']);
    const names = await page.locator('.keys li button').allInnerTexts();
    expect(names).toEqual(['.', '..', "$'.a\\nb'", '.a  b', '.a b', "$'.a b '"]);
    await page.getByRole('button', { name: '..', exact: true }).click();
    await page.getByText('"id": 1234567890123456789, "id": 10.10').waitFor();
    await page.getByLabel('Indent JSON').uncheck();
    await page.getByText(json).waitFor();
    await page.close();
  });

  test('keeps the search and the open key in the URL, with the value in view and next for the keyboard', async () => {
    await Promise.all(Array.from({ length: 50 }, (_, at) => cluster.client.put(`list:${10 + at}`, `value ${10 + at}`)));
    const page = await open('light', 375);
    await expectTile(page, 'Replicas', /^3/);
    await expectTile(page, 'Leader', /^(n\d|\d nodes)/);
    await page.keyboard.press('/');
    await page.getByLabel('Key prefix').fill('list:');
    await page.keyboard.press('Enter');
    const expectValue = async (text: string) => {
      await page.locator('li pre', { hasText: text }).waitFor();
      await expect.poll(async () => (await page.locator('pre').boundingBox()).y).toSatisfy((y) => y > 0 && y < 780);
    };
    // The response for the first key arrives after that for the second.
    let release: () => void;
    const released = new Promise<void>((resolve) => (release = resolve));
    await page.route('**/kv/list%3A11', (route) => released.then(() => route.continue()));
    const requested = page.waitForRequest('**/kv/list%3A11');
    await page.getByRole('button', { name: 'list:11' }).click();
    await requested;
    await page.getByRole('button', { name: 'list:55' }).click();
    await expectValue('value 55');
    const late = page.waitForEvent('requestfinished');
    release();
    await late;
    await page.keyboard.press('Tab');
    expect(await page.locator('pre:focus').textContent()).toBe('value 55');
    await page.reload();
    await expectValue('value 55');
    expect(await page.getByLabel('Key prefix').inputValue()).toBe('list:');
    await page.goBack();
    await expectValue('value 11');
    await page.close();
  });

  test('shows the bytes under each encryption key, and releases an old one only while the node responds', async () => {
    const dir = directoryWith({ keys: `${KEY_B}\n${KEY_A}` });
    const node = await launchNode(join(dir, 'data'), ['--encryption-key-file', join(dir, 'keys')]);
    const page = await browser.newPage({ viewport: { width: 375, height: 800 } });
    await page.goto(`${node.http}/#storage`);
    await page.getByText(`No live data directory needs encryption key ${idOf(KEY_A)}. Copies`).waitFor();
    const size = page.locator(`dt:text-is("Current key ${idOf(KEY_B).slice(0, 8)}") + dd`);
    expect(await size.textContent()).toMatch(/^[1-9]/);
    expect(await faultsOf(page)).toEqual([]);
    await node.kill();
    await page.getByText(`Keep encryption key ${idOf(KEY_A)}`).waitFor();
    await page.close();
  });

  test('shows the operational state, and calls no node safe to stop once the feed is silent', async () => {
    const page = await browser.newPage();
    let isSilent = false;
    await page.routeWebSocket(/events/, (socket) =>
      socket.connectToServer().onMessage((message) => isSilent || socket.send(message)),
    );
    await page.goto(cluster.httpEndpoints[0]!);
    await page.getByText('The cluster has no backup.').waitFor();
    await expectTile(page, 'TLS', /^off/);
    await expectTile(page, 'Feature level', /^\d+ Not held/);
    await expectTile(page, 'Safe to stop', /^3 of 3/);
    isSilent = true;
    await page.getByRole('heading', { name: 'No current data' }).waitFor();
    await expectTile(page, 'Safe to stop', /^unknown/);
    await page.close();
  });

  test('fails over when its node is killed, and shows that node going down and returning', async () => {
    const page = await open('light', 1440);
    await cluster.kill('n1');
    await page.getByText('Node n1 is unreachable.', { exact: true }).first().waitFor({ timeout: 30_000 });
    expect(new URL(page.url()).origin).not.toBe(cluster.httpEndpoints[0]);
    expect(await page.locator('.incidents').textContent()).toMatch(/Became leader of (\d+ Raft|the meta) group/);
    await expectTile(page, 'Safe to stop', /^0 of 3/);
    await page.keyboard.press('3');
    await page.locator('section', { hasText: 'Elections and snapshots' }).getByText('Became leader').first().waitFor();
    await page.keyboard.press('2');
    await cluster.restart('n1');
    await page
      .getByText(/^Node n1 (is reachable again|restarted)/)
      .first()
      .waitFor({ timeout: 30_000 });
    await page.close();
  });
});

describe.skipIf(lacksChromium())('the dashboard of a secure cluster', () => {
  const [token, dropped] = [newToken(), newToken()];
  let cluster: TestCluster;
  let users: TestUsers;
  let browser: Browser;

  beforeAll(async () => {
    cluster = await startTestCluster({ secure: true, replicationGroups: 24 });
    // The browser trusts the keys of these three nodes, and no other private certificate.
    const pins = ['n1', 'n2', 'n3'].map((id) => {
      const { publicKey } = new X509Certificate(readFileSync(join(cluster.certsDir!, id, 'tls.crt')));
      return createHash('sha256')
        .update(publicKey.export({ type: 'spki', format: 'der' }))
        .digest('base64');
    });
    const args = ['--no-sandbox', `--ignore-certificate-errors-spki-list=${pins.join(',')}`];
    const ignoreDefaultArgs = ['--disable-back-forward-cache'];
    browser = await chromium.launch({ executablePath: chromiumPath ?? 'chromium', args, ignoreDefaultArgs });
    users = new TestUsers(cluster);
    await users.add('shop', { 'shop:': 'read' }, [token, dropped]);
    await cluster.client.put('shop:1', 'a book');
  });

  afterAll(async () => {
    await browser?.close();
    await cluster?.close();
  });

  const open = async (): Promise<Page> => {
    const page = await browser.newPage({ viewport: { width: 375, height: 800 } });
    await page.goto(cluster.httpEndpoints[0]!);
    return page;
  };
  const submit = async (page: Page, text: string): Promise<void> => {
    await page.getByLabel('Token').fill(text);
    await page.getByRole('button', { name: 'Sign in' }).click();
  };
  const stored = (page: Page): Promise<unknown> =>
    page.evaluate('[Object.values(sessionStorage), localStorage.length, document.cookie]');

  test('asks for a token, keeps it for the tab, explains a denial and signs out', async () => {
    const page = await open();
    const urls: string[] = [];
    page.on('request', (request) => urls.push(request.url())).on('websocket', (socket) => urls.push(socket.url()));
    await submit(page, `Bearer ${token}`);
    await page.getByRole('alert').getByText('This is not a token').waitFor();
    await submit(page, newToken());
    await page.getByRole('alert').getByText('refused this token').waitFor();
    expect(await faultsOf(page)).toEqual([]);
    expect(await stored(page)).toEqual([[], 0, '']);

    await submit(page, ` ${token} `);
    await page.getByText('Live via n1').waitFor();
    expect(await stored(page)).toEqual([[token], 0, '']);
    await expectTile(page, 'Authentication', /^require/);
    await expectTile(page, 'Certificate expiry', /^in \d+ days/);
    await page.reload();
    await page.getByRole('link', { name: 'Keys' }).click();
    await page.getByRole('button', { name: 'Search' }).click();
    await page.getByText('A search must stay within one prefix').waitFor();
    await page.getByText('shop may read the keys that begin with').getByRole('button', { name: 'shop:' }).click();
    await page.getByRole('button', { name: 'shop:1' }).click();
    await page.getByText('a book').waitFor();
    await page.getByRole('link', { name: 'Metrics' }).click();
    await page.getByText('norikv_raft_groups').waitFor();
    await page.goBack();

    await page.getByRole('button', { name: 'Sign out shop' }).click();
    await page.getByLabel('Token').waitFor();
    expect(await stored(page)).toEqual([[], 0, '']);
    expect(urls.filter((url) => url.includes('nkv_') || /^(http|ws):/.test(url))).toEqual([]);
    expect(urls.some((url) => url.startsWith('wss://'))).toBe(true);
    await page.close();
  });

  test('hides the cluster and asks again when its token is dropped', async () => {
    const page = await open();
    await submit(page, dropped);
    await page.getByText('Live via n1').waitFor();
    await users.dropToken('shop', dropped);
    await page.getByRole('alert').getByText('no longer accepts your token').waitFor();
    expect(await page.getByRole('navigation').count()).toBe(0);
    expect(await stored(page)).toEqual([[], 0, '']);
    await submit(page, token);
    await page.getByText('Live via n1').waitFor();
    await page.close();
  });

  test.each(['signs out', 'loses the token'])('leaves the next user nothing of an admin who %s', async (how) => {
    const [name, admin] = [how.replaceAll(' ', '-'), newToken()];
    await users.add(name, 'admin', [admin, newToken()]);
    await cluster.client.put('secret:salary', 'classified');
    const page = await browser.newPage();
    const devtools = await page.context().newCDPSession(page);
    // Playwright loses track of a document that returns from the back/forward cache.
    const evaluate = async (expression: string) =>
      (await devtools.send('Runtime.evaluate', { expression, returnByValue: true })).result.value;
    const content = () =>
      evaluate(`JSON.stringify([location.href, history.state, { ...sessionStorage }, document.body.innerText,
        Array.from(document.querySelectorAll('input'), (input) => input.value)])`).catch(() => '');
    await page.route('**/meta/activity?*', (route) =>
      route.continue({ url: route.request().url().replace(/=\d+/, '=1000') }),
    );

    // The first document stays in the history with a secret on its screen, and the session ends in a second one.
    await page.goto(`${cluster.httpEndpoints[0]}/#keys?prefix=secret:`);
    await submit(page, admin);
    await page.getByRole('button', { name: 'secret:salary' }).click();
    await page.getByText('classified').waitFor();
    await page.goto(`${cluster.httpEndpoints[0]}/livez`);
    await page.goto(`${cluster.httpEndpoints[0]}/#groups`);
    await page.getByRole('button', { name: 'Sample for' }).click();
    const busy = page.getByRole('cell', { name: 'secret:salary' });
    await expect
      .poll(() => cluster.client.get('secret:salary').then(() => busy.count()), { timeout: 30_000 })
      .not.toBe(0);
    await page.getByRole('link', { name: 'Cluster map' }).click();
    await page.getByRole('link', { name: 'Keys' }).click();
    await page.getByLabel('Key prefix').fill('secret:');
    await page.getByRole('button', { name: 'Search' }).click();
    await page.getByRole('button', { name: 'secret:salary' }).click();
    await page.getByText('classified').waitFor();

    if (how === 'signs out') await page.getByRole('button', { name: 'Sign out' }).click();
    else await users.dropToken(name, admin);
    await submit(page, token);
    await page.getByText('Live via n1').waitFor();
    const { entries } = await devtools.send('Page.getNavigationHistory');
    expect(JSON.stringify(entries.map(({ url, title }) => [url, title]))).not.toMatch(/secret|blob:/);
    await page.getByRole('link', { name: 'Groups' }).click();
    await page.getByText('Needs an admin').waitFor();
    expect(await content()).not.toMatch(/secret|classified/);
    for (const { id, url } of entries.filter((entry) => entry.url.includes('#')).reverse()) {
      await devtools.send('Page.navigateToHistoryEntry', { entryId: id });
      const isShown = (text: string): boolean => {
        expect(text).not.toMatch(/secret|classified/);
        return text.includes(url) && text.includes('Live via n1');
      };
      await until(async () => isShown((await content()) ?? ''), { timeoutMs: 30_000, intervalMs: 20 });
    }
    await page.close();
  });

  test('tells a dead node from a refused token, and asks again after failover', async () => {
    const [page, waiting] = [await open(), await open()];
    await submit(page, token);
    await Promise.all([page.getByText('Live via n1').waitFor(), waiting.getByLabel('Token').waitFor()]);
    await cluster.kill('n1');
    await submit(waiting, token);
    await waiting.getByRole('alert').getByText('did not respond').waitFor();
    await page.getByLabel('Token').waitFor({ timeout: 30_000 });
    expect(cluster.httpEndpoints.slice(1)).toContain(new URL(page.url()).origin);
    expect(await page.locator('[role=alert]').textContent()).toBe('');
    await page.getByText('so the page has moved').waitFor();
    await submit(page, token);
    await page.getByText(/Live via n[23]/).waitFor();
    await cluster.restart('n1');
    await page.goto(cluster.httpEndpoints[0]!);
    await page.getByLabel('Token').waitFor();
    expect(await stored(page)).toEqual([[], 0, '']);
    await Promise.all([page.close(), waiting.close()]);
  });
});
