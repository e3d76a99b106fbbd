// Builds the website in a fresh copy of the repository, serves it under a sub-path, and reads it in Chromium.
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { type Browser, chromium, type Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { chromiumPath, lacksChromium } from '../support/chromium.js';
import { IS_CI, skipping } from '../support/prerequisites.js';
import { copyWorkingTree } from '../support/working-tree.js';
import { filesBelow, readText } from '../support/workspace.js';

const BASE = '/some/manual/';
const SLOW_MS = 600_000;
const DESKTOP = { width: 1440, height: 900 };
const PHONE = { width: 375, height: 740 };
const USES = ['Open a store', 'Run the server', 'Import a client', 'Embed nori-lsm', 'Install one component'];
const POLL = { timeout: 30_000 };
const PLACEHOLDERS = 'Use <id>, {{ 1 + 1 }}, user:100:name, <b>this</b>, import.meta.env.MODE and {tag}';
const CODE = `${PLACEHOLDERS} [a](b) <!-- c --> &amp;`;
const DIAGRAMS = filesBelow('docs')
  .map((path) => [path.replace(/\.md$/, '.html'), readText(path).split('```mermaid').length - 1])
  .filter(([, count]) => count > 0);
/** Queries as users of Redis, etcd and Deno KV type them, and the pages below docs/ of which each must find one. */
const QUERIES = {
  pagination: 'concepts',
  'compare and swap': 'transactions',
  timeout: 'sdks/failures',
  'expire key': 'concepts',
  setnx: 'transactions|recipes',
  incr: 'transactions',
  'list keys by prefix': 'concepts',
  'pub sub': 'watch',
  'distributed lock': 'locks',
  'leader election': 'locks',
  atomic: 'transactions',
  'secondary index': 'recipes',
  'rate limiting': 'recipes',
  queue: 'recipes',
  'max value size': 'limits',
  password: 'operations/security',
  docker: 'operations/install',
  'add member': 'operations/nodes',
  'snapshot save': 'operations/backup',
  defrag: 'operations/compaction',
  maxmemory: 'operations/sizing',
  'port already in use': 'getting-started|operations/troubleshooting',
  grafana: 'operations/monitoring',
  'load balancer': 'operations/network',
  mget: 'concepts',
  'enable TLS': 'operations/security',
  'redis-cli compatible': 'comparison',
  'grow one node into cluster': 'operations/nodes',
};

const saveScreenshot = async (page: Page, name: string): Promise<void> => {
  const folder = process.env.NORI_SITE_SCREENSHOTS;
  if (folder) await page.screenshot({ path: join(folder, `${name.replace(/\W/g, '-')}.png`), animations: 'disabled' });
};

const clippedCode = (page: Page): Promise<string[]> =>
  page
    .locator('main pre')
    .evaluateAll((all) => all.filter((pre) => pre.scrollWidth > pre.clientWidth).map((pre) => pre.textContent));

describe.skipIf(skipping(!IS_CI, 'set CI=true (needs the npm registry)') || lacksChromium())('the website', () => {
  let clone: string;
  let server: ChildProcess;
  let browser: Browser;
  let url: string;
  let pages: string[];
  const run = (command, ...args) => promisify(execFile)(command, args, { cwd: clone });
  const built = (path) => join(clone, 'site/dist', path);

  beforeAll(async () => {
    clone = mkdtempSync(join(tmpdir(), 'norikv-site-'));
    copyWorkingTree(clone);
    await run('git', 'init', '--quiet');
    const blocks = [`# ${PLACEHOLDERS}`, '<!-- hidden -->', PLACEHOLDERS, `\`${CODE}\``, `\`\`\`sh\n${CODE}\n\`\`\``];
    writeFileSync(join(clone, 'docs/added.md'), blocks.join('\n\n'));
    appendFileSync(join(clone, 'docs/README.md'), '\n## More\n\n| Page |\n|---|\n| [Added page](added.md) |\n');
    writeFileSync(join(clone, 'examples/job-queue/private.log'), 'ignored by git');
    await run('npm', 'run', 'site', '--', '--base', BASE);
    pages = readdirSync(built(''), { recursive: true }).filter((path) => /^(?!files\/|404).*\.html$/.test(path));

    server = spawn('sh', ['scripts/run.sh', 'site', 'serve', '--port', '0'], {
      cwd: clone,
      stdio: ['pipe', 'pipe', 2],
    });
    for await (const line of createInterface(server.stdout)) if ((url = /http:\S+/.exec(line)?.[0])) break;
    expect(url).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/some\/manual\/$/);
    browser = await chromium.launch({ executablePath: chromiumPath ?? 'chromium' });
  }, SLOW_MS);

  afterAll(async () => {
    await browser?.close();
    if (server?.kill()) await once(server, 'exit');
    if (clone) rmSync(clone, { recursive: true, force: true });
  });

  test('has the target of every link, and loads nothing from another host', () => {
    const html = new Map(pages.map((path) => [path, readFileSync(built(path), 'utf8')]));
    const faults = [...html].flatMap(([from, text]) =>
      [...text.matchAll(/<(\w+) [^<>]*?\b(?:href|src)="([^"]*)"/g)]
        .filter(([, tag, address]) => {
          const { href, pathname, hash } = new URL(address, url + from);
          if (!href.startsWith(url)) return !(tag === 'a' ? /^(https?|mailto):/ : /^data:/).test(address);
          const path = decodeURI(pathname.replace(/\/$/, '/index.html').slice(BASE.length));
          return hash ? !html.get(path)?.includes(`id="${decodeURI(hash.slice(1))}"`) : !existsSync(built(path));
        })
        .map(([, , address]) => `${from}: ${address}`),
    );
    expect(faults).toEqual([]);
  });

  test('has a reference for every entry point, and no file that git ignores', () => {
    const subpaths = Object.keys(JSON.parse(readText('package.json')).exports);
    const absent = subpaths.filter((subpath) => !pages.includes(join('api/norikv', subpath, 'index.html')));
    expect(absent).toEqual(['./lsm/lsm-worker', './protocol/vectors.json', './package.json']);
    expect(readdirSync(built('files/examples/job-queue'))).not.toContain('private.log');
  });

  describe('the search', () => {
    let page: Page;
    const resultsOf = async (query) => {
      await page.getByRole('searchbox').fill('');
      await page.locator('.result').first().waitFor({ state: 'detached' });
      await page.getByRole('searchbox').fill(query);
      await page.locator('.result').first().waitFor();
      const links = await page.locator('a.result').evaluateAll((all) => all.map(({ href }) => href));
      return links.map((href) => href.slice(url.length));
    };

    beforeAll(async () => {
      page = await browser.newPage();
      // Excerpts would load the page of every result.
      await page.addInitScript("localStorage.setItem('vitepress:local-search-detailed-list', 'false')");
      await page.goto(url);
      await page.waitForFunction('document.querySelector("#app").__vue_app__ !== undefined');
      await page.getByRole('button', { name: 'Search' }).click();
    });
    afterAll(() => page?.close());

    test.each([
      ...Object.entries(QUERIES),
      // A question, a word that no page has, a typing mistake, and an unfinished word.
      ['how do I rotate the certificates', 'operations/security'],
      ['fencing xylophone', 'locks'],
      ['transacton', 'transactions'],
      ['kuberne', 'operations/kubernetes'],
    ])('has the right page among the first three for "%s"', async (query, expected) => {
      const first = (await resultsOf(query)).slice(0, 3);
      expect(first).toContainEqual(expect.stringMatching(`^docs/(${expected})\\.html`));
    });

    test.each([
      ['libraries', 'docs/libraries.html'],
      ['nori-raft', 'packages/nori-raft/#'],
      ['nori-raft snapshot', 'packages/nori-raft/'],
      ['nori-lsm backup', 'packages/nori-lsm/'],
      ['leveldb', 'packages/nori-lsm/'],
      ['write-ahead log', 'packages/nori-wal/'],
      ['swim', 'packages/nori-swim/'],
    ])('has a library among the first three for "%s"', async (query, expected) => {
      expect((await resultsOf(query)).slice(0, 3)).toContainEqual(expect.stringContaining(expected));
    });

    test.each(['snapshot', 'checksum', 'lease', 'compaction', 'timeout'])(
      'lists the guides for "%s", then the internals, and last the formats, the API and the changelogs',
      async (query) => {
        const results = await resultsOf(query);
        const kindOf = (path) => {
          if (/^api\/|^docs\/formats\/|CHANGELOG/.test(path)) return 'last';
          if (/^docs\/(architecture|multi-raft|membership|rules|decisions|glossary)\./.test(path)) return 'internals';
          return /^docs\/(?!release)/.test(path) ? 'guides' : [];
        };
        expect(results.flatMap(kindOf).join(' ')).toMatch(/^(guides )+(internals )*last( last)*$/);
      },
    );

    test("finds a method's reference below the guides that use it", async () => {
      expect(await resultsOf('NoriClient getMany')).toContainEqual(
        expect.stringMatching(/\/NoriClient\.html#getmany$/),
      );
    });
  });

  test.each([1280, 1366, 1440, 1920])('fits the code of the first pages into %i pixels, unwrapped', async (width) => {
    const page = await browser.newPage({ viewport: { width, height: 900 } });
    for (const path of ['', 'docs/getting-started.html']) {
      await page.goto(url + path);
      // The padding stands for a scroll bar.
      await page.addStyleTag({ content: 'pre * { white-space: pre !important } body { padding-right: 17px }' });
      expect(await page.locator('main pre').count()).toBeGreaterThan(0);
      await saveScreenshot(page, `${width}-${path}`);
      expect(await clippedCode(page), path).toEqual([]);
    }
    await page.close();
  });

  test('fits each of the four uses into the screen of a laptop', async () => {
    const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
    await page.goto(url);
    const bar = await page.locator('.VPNav').boundingBox();
    for (const name of USES) {
      const heading = page.getByRole('heading', { name });
      const next = await heading.locator('xpath=following-sibling::h2[1]').boundingBox();
      expect(next.y - (await heading.boundingBox()).y, name).toBeLessThan(800 - bar.height);
    }
    await page.close();
  });

  describe.each([
    ['desktop', DESKTOP],
    ['phone', PHONE],
  ])('on a %s', (device, viewport) => {
    let page: Page;
    const problems = [];
    const open = async (path) => {
      await page.goto(url + path);
      await page.waitForFunction('document.querySelector("#app").__vue_app__ !== undefined');
    };
    const click = (name) => page.locator('main').getByRole('link', { name, exact: true }).first().click();
    const expectTitle = (title) => expect.poll(() => page.title(), POLL).toBe(`${title} | NoriKV`);
    const screenshot = (name) => saveScreenshot(page, `${device}-${name}`);

    beforeAll(async () => {
      page = await browser.newPage({ viewport, reducedMotion: 'reduce' });
      page.on('pageerror', (error) => problems.push(`${page.url()}: ${error}`));
      page.on('console', (message) => message.type() === 'error' && problems.push(`${page.url()}: ${message.text()}`));
      page.on('request', (request) => request.url().startsWith(url) || problems.push(`requested ${request.url()}`));
    });
    afterEach(() => expect(problems.splice(0)).toEqual([]));

    test('shows every diagram', async () => {
      expect(DIAGRAMS).not.toEqual([]);
      for (const [path, count] of DIAGRAMS) {
        await open(path);
        const images = await page.getByAltText(/^Diagram \d/).all();
        expect(images, path).toHaveLength(count);
        for (const [index, image] of images.entries()) {
          await image.evaluate((element) => element.decode().then(() => element.scrollIntoView({ block: 'center' })));
          expect((await image.boundingBox()).height, path).toBeGreaterThan(100);
          await screenshot(`diagram-${path}-${index}`);
        }
      }
    });

    if (device === 'desktop') {
      // Loading a page costs much more than resizing it.
      test("fits the pages into the window, and into a phone's", { timeout: SLOW_MS }, async () => {
        // Every document, the client's classes, and a sample of the other generated pages.
        const isGenerated = (path) => /^api\/(?!norikv\/classes)|\.source\.html$/.test(path);
        const tooWide = [];
        for (const path of pages.filter((each, index) => !isGenerated(each) || index % 40 === 0)) {
          await open(path);
          if ((await clippedCode(page)).length > 0) tooWide.push(`code of ${path}`);
          for (const size of [PHONE, DESKTOP]) {
            await page.setViewportSize(size);
            const width = await page.evaluate('document.documentElement.scrollWidth');
            if (width > size.width) tooWide.push(`${path} at ${size.width}`);
          }
        }
        expect(tooWide).toEqual([]);
      });
    }

    test('offers the four uses on the first screen', async () => {
      await open('');
      for (const name of USES) {
        const { y, height } = await page.locator('main').getByRole('link', { name, exact: true }).boundingBox();
        expect(y + height, name).toBeLessThan(viewport.height);
      }
    });

    test('leads from the navigation to a library', async () => {
      await open('');
      if (device === 'phone') await page.locator('.VPNavBarHamburger').click();
      await page.locator('.VPNav').getByRole('link', { name: 'Libraries' }).click();
      await expectTitle('Libraries');
      await screenshot('libraries');
      await click('nori-raft');
      await expectTitle('nori-raft');
    });

    test.each([
      ['fencing token', /^docs\/locks\.html#fencing/],
      ['restore', /^docs\/operations\/backup\.html/],
      ['KEY_MISSING', /^docs\/errors\.html/],
      ['watch', /^docs\/watch\.html/],
    ])('ranks the right page first for "%s"', async (query, expected) => {
      await open('');
      await page.getByRole('button', { name: 'Search' }).click();
      await page.getByRole('searchbox').fill(query);
      await page.locator('.result mark').first().waitFor();
      await screenshot(`search-${query}`);
      await page.keyboard.press('Enter');
      // The search box would start with this query.
      await page.evaluate('sessionStorage.clear()');
      await page.waitForURL((address) => address.href !== url);
      expect(page.url().slice(url.length)).toMatch(expected);
    });

    test('lists a new row of the contents in the sidebar, and shows placeholders as text', async () => {
      await open('');
      await screenshot('home');
      if (device === 'phone') await page.getByRole('button', { name: 'Menu' }).click();
      await page.locator('.VPSidebar').getByText('More', { exact: true }).click();
      await screenshot('sidebar');
      await page.getByRole('link', { name: 'Added page' }).click();
      await expectTitle(PLACEHOLDERS);
      expect(await page.locator('main p, main pre').allTextContents()).toEqual([PLACEHOLDERS, CODE, CODE]);
    });

    test('leads from a README to the reference', async () => {
      await open('packages/norikv-client/');
      await click('NoriClient');
      await expectTitle('NoriClient');
      await click('put');
      await screenshot('reference');
      expect(await page.textContent('main')).toContain('Writes a value and resolves to its version.');
    });

    test("shows and downloads an example's source", async () => {
      await open('examples/job-queue/');
      await click('queue.js');
      await expectTitle('examples/job-queue/queue.js');
      await screenshot('source');
      const source = readText('examples/job-queue/queue.js');
      expect(await page.textContent('main pre')).toBe(source.trimEnd());
      const [download] = await Promise.all([page.waitForEvent('download'), click('Download')]);
      expect(readFileSync(await download.path(), 'utf8')).toBe(source);
    });
  });

  test('is not built with a broken link or anchor', { timeout: SLOW_MS }, async () => {
    writeFileSync(
      join(clone, 'docs/added.md'),
      '[a](absent.md) [b](locks.md#absent) [c](#absent) [d](../deploy/absent.yaml) ![e](https://example.com/e.png)',
    );
    const { code, stderr } = await run('npm', 'run', 'site', '--', '--base', BASE).catch((error) => error);
    expect(code).toBe(1);
    const messages = [
      'absent.md does not exist',
      '/docs/locks.md#absent names no heading',
      '#absent names no heading',
      '../deploy/absent.yaml does not exist',
      'https://example.com/e.png is an image on another host',
    ];
    for (const message of messages) expect(stderr).toContain(`docs/added.md: ${message}`);
  });

  test('rejects an invalid diagram', async () => {
    writeFileSync(join(clone, 'docs/added.md'), '```mermaid\nflowchart LR\n  a --> [\n```');
    // Only this step of the build, which would first generate the API reference again.
    const step = "import('./site/src/pages.mjs').then(({ collectPages }) => collectPages(new Map()))";
    await expect(run(process.execPath, '-e', step)).rejects.toThrow('docs/added.md: diagram 1 is invalid');
  });
});
