// Everyday use of the dashboard in Chromium, against real nodes with long names.
import type { NoriClient } from 'norikv-client';
import { type Browser, chromium, type Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { MANY_GROUPS, NO_BALLAST, ServerCluster } from '../../packages/norikv-server/test/cluster/server-cluster.js';
import { chromiumPath, lacksChromium } from '../support/chromium.js';

const VIEWS = ['Overview', 'Nodes', 'Groups', 'Latency', 'Storage', 'Events', 'Keys'];
const nameOf = (number: number): string => `ip-10-120-134-2${number}.eu-central-1.compute.internal-db${number}`;
const EVENTUALLY = { timeout: 30_000 };

describe.skipIf(lacksChromium())('the dashboard', () => {
  let cluster: ServerCluster;
  let browser: Browser;
  let client: NoriClient;

  beforeAll(async () => {
    cluster = await ServerCluster.create({ nodes: 3, plain: true, args: [...NO_BALLAST, ...MANY_GROUPS] });
    await Promise.all([1, 2, 3].map((number) => cluster.startNode(number, { id: nameOf(number) })));
    browser = await chromium.launch({ executablePath: chromiumPath ?? 'chromium', args: ['--no-sandbox'] });
    client = await cluster.client();
    await Promise.all(Array.from({ length: 120 }, (_, at) => client.put(`list:${100 + at}`, 'v')));
  });

  afterAll(async () => {
    await browser?.close();
    await cluster?.close();
  });

  const open = async (fragment = '', width = 1280): Promise<Page> => {
    const page = await browser.newPage({ viewport: { width, height: 800 } });
    await page.goto(`${cluster.http(1)}/#${fragment}`);
    await page.getByText('Live via').waitFor();
    return page;
  };
  const focused = (page: Page): Promise<string> => page.evaluate('document.activeElement.textContent');
  const keys = (page: Page) => page.locator('.keys li button:not(.more)');

  test('charts the writes of the seconds before the page was opened', async () => {
    // The nodes take a sample every two seconds.
    await new Promise((resolve) => setTimeout(resolve, 4500));
    const page = await open();
    // The highest pixel of a line lies far above the axis only if the chart has a value above 0.
    const highestLine = `(() => {
      const canvas = document.querySelector('.chart canvas');
      const { data, width } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
      const first = data.findIndex((red, at) => at % 4 === 0 && data[at + 3] > 200 && Math.abs(red - data[at + 2]) > 60);
      return first < 0 ? 1 : first / 4 / width / canvas.height;
    })()`;
    await expect.poll(() => page.evaluate(highestLine), { timeout: 3000 }).toBeLessThan(0.3);
    await page.close();
  });

  test.each([375, 1280])(
    'fits long node names into every view, which has its own title, at %i pixels',
    async (width) => {
      const page = await open('', width);
      const overflowing = `[document.documentElement, ...document.querySelectorAll('.tile, .grid button, .card h3, .incidents li')]
      .filter((each) => each.scrollWidth > each.clientWidth || each.scrollHeight > 400 && each.matches('li')).map((each) => each.textContent.slice(0, 40))`;
      for (const view of VIEWS) {
        await page.getByRole('link', { name: view, exact: true }).click();
        await expect.poll(() => page.title()).toBe(`${view} - NoriKV`);
        expect(await page.evaluate(overflowing), view).toEqual([]);
      }
      await page.close();
    },
  );

  test('keeps the focus, the search and its pages', async () => {
    const page = await open('keys');
    await page.keyboard.press('/');
    await page.keyboard.type('list:');
    await page.getByRole('button', { name: 'Search' }).press('Enter');
    await keys(page).first().waitFor();
    expect(await focused(page)).toBe('Search');
    await page.getByRole('button', { name: 'Load more' }).press('Enter');
    await expect.poll(() => focused(page)).toBe('list:150');
    await page.keyboard.press('2');
    await page.getByText('Gossip state').waitFor();
    await page.goBack();
    await expect.poll(() => keys(page).count()).toBe(100);
    await page.keyboard.press('2');
    await page.getByText('Gossip state').waitFor();
    await page.keyboard.press('7');
    await expect.poll(() => keys(page).count()).toBe(100);
    // The search field has not taken the focus, so a digit still selects a view.
    await page.keyboard.press('6');
    await page.getByText('Events in the last hour', { exact: true }).waitFor();
    await page.close();
  });

  test('shows the error of a key beside that key, and finds a key by its escaped text', async () => {
    await client.put('wide\u3000space', 'v');
    const page = await open('keys?prefix=list:', 375);
    await keys(page).first().waitFor();
    await client.delete('list:145');
    await page.getByRole('button', { name: 'list:145' }).click();
    const { y } = await page.locator('li [role=alert]').boundingBox();
    expect(y).toSatisfy((top) => top > 0 && top < 800);
    await page.getByLabel('Key prefix').fill("$'wide\\u3000space'");
    await page.keyboard.press('Enter');
    await expect.poll(() => keys(page).allTextContents()).toEqual(["$'wide\\u3000space'"]);
    await page.close();
  });

  test('shows a sample that ends after a visit to another view, and opens a busy key', async () => {
    const page = await open('groups');
    await page.getByRole('button', { name: 'Sample for' }).press('Enter');
    expect(await focused(page)).toMatch(/^Sample for/);
    await page.keyboard.press('2');
    await page.getByText('Gossip state').waitFor();
    await page.keyboard.press('3');
    const link = page.getByRole('table', { name: 'Busiest keys' }).getByRole('link', { name: 'list:101' });
    await expect.poll(() => client.get('list:101').then(() => link.count()), EVENTUALLY).toBe(1);
    await link.click();
    await expect.poll(() => keys(page).allTextContents()).toEqual(['list:101']);
    await page.close();
  });

  test('says that there are no problems, and not that there are no events', async () => {
    const page = await browser.newPage();
    // A busy machine may cause real problems.
    await page.routeWebSocket(/ws\/events/, (socket) => {
      const server = socket.connectToServer();
      const [bad, good] = ['c3', 'c2'].map((flag) => Buffer.from(`a56973426164${flag}`, 'hex').toString('latin1'));
      server.onMessage((frame) => socket.send(Buffer.from(frame.toString('latin1').replaceAll(bad, good), 'latin1')));
    });
    await page.goto(`${cluster.http(1)}/#events?problems`);
    await page.getByText('No problems in the last hour.').waitFor();
    await page.close();
  });

  test('gives one piece of advice for a lost quorum, and names the nodes that the charts lack', async () => {
    await Promise.all([cluster.kill(2), cluster.kill(3)]);
    const page = await open();
    await expect
      .poll(() => page.locator('.verdict li.critical > span').allTextContents(), EVENTUALLY)
      .toEqual([expect.stringMatching(/^Start the nodes that are down/)]);
    await page.getByText(new RegExp(`The charts lack the traffic of .*${nameOf(2)}`)).waitFor(EVENTUALLY);
    await page.close();
  });
});
