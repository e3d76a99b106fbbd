// Follows docs/sdks/keyv.md in an empty project: its install commands, against the npm registry, and its programs.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { freePort } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { launchNode } from '../../packages/norikv-server/test/cluster/launch.js';
import type { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { commandRunner } from '../support/command-runner.js';
import { namedPrograms, shellBlocks } from '../support/manual-shell.js';
import { IS_CI, skipping } from '../support/prerequisites.js';
import { root } from '../support/workspace.js';

const PAGE = 'docs/sdks/keyv.md';
const NEST_PROJECT = [
  '@nestjs/common@12',
  '@nestjs/core@12',
  '@nestjs/platform-express@12',
  'reflect-metadata',
  'rxjs',
];
const WAIT = { timeout: 60_000 };
const isSkipped = skipping(!IS_CI, 'set CI=true (needs the npm registry)');

/** Each prints its URL, and ends when its stdin does. The second serves what got has downloaded. */
const MAINS = {
  'nest.mjs': `
    import { NestFactory } from '@nestjs/core';
    import { AppModule } from './built/app.module.js';
    const app = await NestFactory.create(AppModule, { logger: false });
    await app.listen(0, '127.0.0.1');
    console.log(await app.getUrl());
    process.stdin.resume().on('end', () => app.close());`,
  'got.mjs': `
    import { createServer } from 'node:http';
    import { cache } from './cache.mjs';
    import { download } from './download.mjs';
    const server = createServer(async ({ url }, response) => {
      const { body, isFromCache, code } = await download(process.argv[2] + url).catch((error) => error);
      response.end(JSON.stringify(code ?? { bytes: body.length, isFromCache }));
    }).listen(0, '127.0.0.1', () => console.log('http://127.0.0.1:' + server.address().port));
    process.stdin.resume().on('end', () => server.close(() => cache.disconnect()));`,
};

describe.skipIf(isSkipped)(PAGE, { timeout: 120_000 }, () => {
  let dir: string;
  let rpc: string;
  let node: NodeProcess;
  let nest: Awaited<ReturnType<typeof startApp>>;
  let got: typeof nest;
  const children = [];
  /** Responds to `/N` with N cacheable bytes. */
  const origin = createServer(({ url }, response) =>
    response.setHeader('cache-control', 'max-age=600').end('x'.repeat(Number(url.slice(1)))),
  );
  const env = { ...process.env, npm_config_audit: 'false', npm_config_fund: 'false', NO_COLOR: '1', FORCE_COLOR: '0' };
  const execute = commandRunner();
  const run = (command, ...args) =>
    execute(command, args, { cwd: dir, env }).catch(({ message, stdout }) => expect.fail(message + stdout));
  const startNode = () => launchNode(join(dir, 'data'), ['--rpc-addr', rpc]);

  const startApp = async (...args) => {
    const child = spawn(process.execPath, args, { cwd: dir, env });
    children.push(child);
    const app = { child, log: '', get: async (path) => (await fetch(`${url}/${path}`)).json() };
    child.stderr.on('data', (chunk) => (app.log += chunk));
    const [url] = await Promise.race([once(createInterface(child.stdout), 'line'), once(child, 'close')]);
    expect(String(url), app.log).toMatch(/^http:/);
    return app;
  };
  const isReportCached = async () => {
    const reports = [await nest.get('report'), await nest.get('report')];
    expect(reports).toEqual(reports.map(() => ({ id: expect.any(String) })));
    return reports[0].id === reports[1].id;
  };

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'norikv-keyv-'));
    rpc = `127.0.0.1:${await freePort()}`;
    writeFileSync(join(dir, 'package.json'), '{ "type": "module" }\n');
    const archive = (await run('npm', 'pack', '--ignore-scripts', '--silent', root)).stdout.trim();
    await run('npm', 'install', `./${archive}`, '@types/node@26', ...NEST_PROJECT);
    // This also checks that the types of the adapter, Keyv and the three libraries fit together.
    const tsc = `${join(root, 'node_modules/.bin/tsc')} --checkJs --noImplicitAny false --experimentalDecorators \
      --module nodenext --skipLibCheck --types node --outDir built`;
    // got needs another version of Keyv, so it has a project of its own.
    const blocks = Object.groupBy(shellBlocks(PAGE), (block) => (block.includes(' got@') ? 'got' : '.'));
    mkdirSync(join(dir, 'got'));
    writeFileSync(join(dir, 'got/package.json'), '{ "type": "module" }\n');
    for (const [folder, programs] of Object.entries({ '.': 'price.mjs app.module.ts', got: 'download.mjs' })) {
      for (const [name, text] of [...namedPrograms(PAGE), ...Object.entries(MAINS)]) {
        writeFileSync(join(dir, folder, name), text.replace('127.0.0.1:7447', rpc));
      }
      await run('sh', '-euc', `cd ${folder}\n${blocks[folder].join('')}${tsc} ${programs}`);
    }
    await once(origin.listen(0, '127.0.0.1'), 'listening');
    node = await startNode();
    nest = await startApp('nest.mjs');
    got = await startApp('got/got.mjs', `http://127.0.0.1:${origin.address().port}`);
  }, 600_000);

  afterAll(async () => {
    for (const child of children) child.kill('SIGKILL');
    origin.close();
    await node?.kill();
    rmSync(dir, { recursive: true, force: true });
  });

  test('cache-manager returns a cached object whole', async () => {
    const price = async (program) => (await run(process.execPath, program)).stdout;
    writeFileSync(
      join(dir, 'dearer.mjs'),
      readFileSync(join(dir, 'price.mjs'), 'utf8').replace('value: 5', 'value: 6'),
    );
    for (const name of ['price.mjs', 'dearer.mjs']) expect(await price(name)).toBe("{ value: 5, currency: 'EUR' }\n");
  });

  test('NestJS and got have cache hits, and all their entries expire', async () => {
    await expect.poll(isReportCached, WAIT).toBe(true);
    await expect.poll(() => got.get(10), WAIT).toEqual({ bytes: 10, isFromCache: true });
    await using client = await NoriClient.connect({ endpoints: rpc });
    const keys = [];
    for await (const { key, expiresAtMs } of client.scan({ prefix: 'keyv:pages:', withExpiry: true })) {
      keys.push(Buffer.from(key).toString());
      expect(expiresAtMs, keys.at(-1)).toBeLessThanOrEqual(Date.now() + 3_600_000);
    }
    expect(keys.join()).toMatch(/\/report.*GET:http/);
  });

  test('got downloads a response that is too large to cache', async () => {
    for (let i = 0; i < 3; i++) expect(await got.get(800_000)).toEqual({ bytes: 800_000, isFromCache: false });
    await expect.poll(() => got.log, WAIT).toContain('was not cached');
  });

  test('all three work during an outage without waiting for a deadline, and cache again after it', async () => {
    await node.kill();
    expect(await isReportCached()).toBe(false);
    const sizes = [10, 11, 12, 100_000, 800_000];
    for (let round = 0; round < 3; round++) {
      expect(await Promise.all(sizes.map(got.get))).toEqual(sizes.map((bytes) => ({ bytes, isFromCache: false })));
    }
    expect((await run(process.execPath, 'price.mjs')).stdout).toContain('EUR');
    for (const app of [nest, got]) {
      await expect.poll(() => app.log, WAIT).toContain('No node is reachable');
      expect(app.log).not.toContain('Timed out');
    }
    node = await startNode();
    await expect.poll(isReportCached, WAIT).toBe(true);
    await expect.poll(() => got.get(11), WAIT).toEqual({ bytes: 11, isFromCache: true });
  });

  test('the applications exit when they are closed', async () => {
    for (const { child } of [nest, got]) {
      child.stdin.end();
      expect(await once(child, 'close')).toEqual([0, null]);
    }
  });
});
