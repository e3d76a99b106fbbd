// The dashboard in Chromium against three real nodes: every view in both color schemes and two widths, and failover.
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { type Browser, chromium, type Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { startTestCluster, type TestCluster } from '../packages/norikv-server/dist/testing.js';
import { chromiumPath, lacksChromium } from './chromium.js';

const VIEWS = ['overview', 'nodes', 'groups', 'latency', 'storage', 'events', 'keys'];
const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

interface Findings {
  readonly passes: readonly unknown[];
  readonly violations: readonly { readonly id: string; readonly impact: string }[];
}

describe.skipIf(lacksChromium())('the dashboard', () => {
  let cluster: TestCluster;
  let browser: Browser;

  beforeAll(async () => {
    [cluster, browser] = await Promise.all([
      startTestCluster({ nodes: 3 }),
      chromium.launch({ executablePath: chromiumPath ?? 'chromium', args: ['--no-sandbox'] }),
    ]);
    const value = { name: 'alice', tags: ['<b>', 'é'] };
    await fetch(`${cluster.httpEndpoints[0]}/kv/user:42`, { method: 'PUT', body: JSON.stringify(value) });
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
      // The page's content security policy blocks injected script tags, but not `evaluate`.
      const found = (await page.evaluate(`${AXE};axe.run()`)) as Findings;
      expect(found.passes.length).toBeGreaterThan(10);
      for (const { id, impact } of found.violations) if (/serious|critical/.test(impact)) wrong.push(`${view}: ${id}`);
      const excess = await page.evaluate('document.documentElement.scrollWidth - innerWidth');
      if (excess !== 0) wrong.push(`${view}: ${excess} pixels too wide`);
    }
    expect(wrong).toEqual([]);
    await page.close();
  });

  test('finds keys by prefix and shows values unescaped', async () => {
    const page = await open('light', 1440);
    await page.keyboard.press('/');
    await page.locator('#prefix:focus').waitFor();
    await page.keyboard.type('user:');
    await page.keyboard.press('Enter');
    await page.getByRole('button', { name: 'user:42' }).click();
    await page.locator('pre').getByText('"<b>"').waitFor();
    await page.close();
  });

  test('fails over when its node is killed, and shows that node going down and returning', async () => {
    const page = await open('light', 1440);
    await cluster.kill('n1');
    await page.getByText('Node n1 is unreachable.', { exact: true }).first().waitFor({ timeout: 30_000 });
    expect(new URL(page.url()).origin).not.toBe(cluster.httpEndpoints[0]);
    expect(await page.locator('.incidents').textContent()).toMatch(/Became leader of \d+ Raft group/);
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
