// Runs the examples that embed nori-lsm as users would: installed by npm from archives, without network or install
// scripts, on a PATH without a compiler, make or Python.
import { type ChildProcess, spawn } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { build } from 'esbuild';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
// @ts-expect-error a script without declarations
import * as examples from '../../scripts/examples.mjs';
import { bareEnvironment } from '../support/bare-environment.js';
import { readText, root } from '../support/workspace.js';

const scratch = mkdtempSync(join(tmpdir(), 'nori-examples-'));
const env = bareEnvironment(scratch);
let archives: Map<string, string>;

beforeAll(async () => {
  archives = await examples.packAll(join(scratch, 'packed'), 'nori-lsm');
}, 60_000);

afterAll(() => rmSync(scratch, { recursive: true, force: true }));

/** Installs an example once, and returns its folder. */
const installed = async (name: string): Promise<string> => {
  const dir = join(scratch, name);
  await examples.install(name, dir, archives, env);
  return dir;
};

const node = (dir: string, args: readonly string[], more: Record<string, string> = {}): Promise<string> =>
  examples.run('node', args, { cwd: dir, env: { ...env, ...more } });

const filesOf = (dir: string): string[] =>
  readdirSync(dir, { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));

test('what is installed is JavaScript and WebAssembly: no binaries, nothing to build, no script to run', async () => {
  await expect(examples.run('gcc', ['--version'], { env })).rejects.toMatchObject({ code: 'ENOENT' });
  const files = filesOf(join(await installed('plain-esm'), 'node_modules'));
  expect(files.filter((file) => /\.(node|gyp|gypi|so|dll|dylib|c|cc|cpp|h)$|[\\/]prebuilds[\\/]/.test(file))).toEqual(
    [],
  );
  const manifests = files.filter((file) => /node_modules[\\/](@[^\\/]+[\\/])?[^\\/]+[\\/]package\.json$/.test(file));
  expect(manifests.length).toBe(archives.size);
  for (const file of manifests) {
    const scripts = JSON.parse(readFileSync(file, 'utf8')).scripts ?? {};
    expect(Object.keys(scripts).filter((name) => /^(pre|post)?install$/.test(name))).toEqual([]);
  }
});

test('plain-esm: an ES module', async () => {
  const dir = join(scratch, 'plain-esm');
  expect(await node(dir, ['main.js'])).toBe('user:42 alice\nuser:43 bob\nvisits 1\nflushes 1\n');
  expect(await node(dir, ['main.js'])).toContain('visits 2\n');
});

/** esbuild, as if the example's developer had installed it. */
const linkEsbuild = (dir: string): void => {
  const esbuild = dirname(createRequire(import.meta.url).resolve('esbuild/package.json'));
  symlinkSync(esbuild, join(dir, 'node_modules/esbuild'));
};

test('plain-esm, bundled as the README says, runs without any node_modules', async () => {
  const dir = join(scratch, 'plain-esm');
  const recipe = /```js\n(import \{ build \} from 'esbuild';.*?)```/s.exec(
    readText('packages/nori-lsm/README.md'),
  )![1]!;
  writeFileSync(join(dir, 'build.js'), recipe);
  linkEsbuild(dir);
  await node(dir, ['build.js']);
  await rename(join(dir, 'node_modules'), join(dir, 'modules'));
  expect(readdirSync(join(dir, 'bundle')).sort()).toEqual(['lsm-worker.js', 'main.js']);
  expect(await node(dir, ['bundle/main.js'])).toContain('visits 3\nflushes 1\n');
});

test('a single file, without threads, does with inlineExecutor', async () => {
  const dir = join(scratch, 'plain-esm');
  await rename(join(dir, 'modules'), join(dir, 'node_modules'));
  const main = readFileSync(join(dir, 'main.js'), 'utf8')
    .replace(
      "import { Lsm } from 'nori-lsm'",
      "import { nodeFileSystem, systemClock } from 'nori-io';\nimport { inlineExecutor, Lsm } from 'nori-lsm'",
    )
    .replace('Lsm.open({', 'Lsm.open({ executor: inlineExecutor(nodeFileSystem, { clock: systemClock }),');
  writeFileSync(join(dir, 'inline.js'), main);
  const outfile = join(scratch, 'single/inline.mjs');
  await build({ entryPoints: [join(dir, 'inline.js')], outfile, bundle: true, platform: 'node', format: 'esm' });
  expect(await node(dirname(outfile), ['inline.mjs'])).toContain('visits 1\nflushes 1\n');
});

test('a CommonJS program requires both entries, also bundled', async () => {
  const dir = join(scratch, 'commonjs');
  await examples.install('electron-like', dir, archives, env);
  cpSync(join(root, 'test/surroundings/bundled.js'), join(dir, 'main.js'));
  const output = "lsm hello flushes 1\nlevel { name: 'alice' }\n";
  expect(await node(dir, ['main.js'])).toBe(output);
  // Bundled as CommonJS, abstract-level and all.
  linkEsbuild(dir);
  await node(dir, ['build.mjs']);
  await rm(join(dir, 'node_modules'), { recursive: true });
  expect(await node(dir, ['bundle/main.js'])).toBe(output);
});

describe('session-store', () => {
  const servers = new Set<ChildProcess>();
  afterAll(() => {
    for (const server of servers) server.kill('SIGKILL');
  });

  const start = async (dir: string, ttlMs: number) => {
    const server = spawn('node', ['server.js', 'data', '0', String(ttlMs)], { cwd: dir, env });
    servers.add(server);
    const exited = new Promise((resolve) => server.once('close', resolve));
    const url = await new Promise<string>((resolve, reject) => {
      let output = '';
      server.stdout.on('data', (chunk) => {
        output += String(chunk);
        const found = /listening on (\S+)\n/.exec(output)?.[1];
        if (found !== undefined) resolve(found);
      });
      void exited.then(() => reject(new Error(`The server ended before it was ready: ${output}`)));
    });
    const visit = async (path: string, cookie = '') => {
      const response = await fetch(`${url}${path}`, { headers: { cookie } });
      return { text: await response.text(), cookie: response.headers.get('set-cookie')?.split(';')[0] ?? '' };
    };
    const stop = async () => {
      server.kill('SIGTERM');
      expect(await exited).toBe(0);
    };
    return { visit, stop };
  };

  test('sessions outlive the server, end when they are destroyed, and expire', async () => {
    const dir = await installed('session-store');
    let server = await start(dir, 3_600_000);
    const { text, cookie } = await server.visit('/');
    expect(text).toBe('visit 1\n');
    expect((await server.visit('/', cookie)).text).toBe('visit 2\n');
    const other = (await server.visit('/')).cookie;
    await server.stop();

    server = await start(dir, 3_600_000);
    expect((await server.visit('/', cookie)).text).toBe('visit 3\n');
    expect((await server.visit('/sessions')).text).toBe('2\n');
    expect((await server.visit('/logout', other)).text).toBe('bye\n');
    expect((await server.visit('/sessions')).text).toBe('1\n');
    await server.stop();

    server = await start(dir, 20);
    const shortLived = (await server.visit('/', cookie)).cookie;
    expect(shortLived).toBe(cookie);
    await new Promise((resolve) => setTimeout(resolve, 100));
    expect((await server.visit('/sessions')).text).toBe('0\n');
    expect((await server.visit('/', shortLived)).text).toBe('visit 1\n');
    await server.stop();
  });
});

test('queue: a worker that dies in the middle of a job loses none, and the order is kept', async () => {
  const dir = await installed('queue');
  expect((await node(dir, ['demo.js'])).trim().split('\n')).toEqual([
    'doing a (attempt 1)',
    'doing b (attempt 1)',
    'doing c (attempt 1)',
    'the worker ended by SIGKILL',
    'doing c (attempt 2)',
    'doing d (attempt 1)',
    'doing e (attempt 1)',
    'the worker is done',
    'f again (attempt 2)',
    'ack by the slow worker: false',
    'ack by the second worker: true',
    'left: undefined',
  ]);
});

test('queue: jobs that came back go first', async () => {
  const dir = await installed('queue');
  const program = `
    import { JobQueue } from './job-queue.js';
    let now = 0;
    Date.now = () => now;
    const queue = await JobQueue.open('./order');
    await queue.enqueue(...Array.from({ length: 8 }, (_, i) => i + 1));
    const taken = [];
    const take = async (visibilityMs) => {
      const job = await queue.reserve(visibilityMs);
      taken.push(job.payload);
      return job;
    };
    for (let i = 0; i < 3; i++) await queue.ack(await take());
    for (let i = 0; i < 2; i++) await take(1);
    now += 10;
    for (let i = 0; i < 4; i++) await queue.ack(await take());
    await queue.close();
    const again = await JobQueue.open('./order');
    taken.push((await again.reserve()).payload);
    await again.close();
    console.log(JSON.stringify(taken));
  `;
  const taken = JSON.parse(await node(dir, ['--input-type=module', '-e', program]));
  expect(taken).toEqual([1, 2, 3, 4, 5, 4, 5, 6, 7, 8]);
});

test('metrics: those of the database are in the registry of prom-client, and OpenTelemetry exports them', async () => {
  const dir = join(scratch, 'metrics');
  await examples.install('plain-esm', dir, archives, env);
  cpSync(join(root, 'examples/metrics'), dir, { recursive: true });
  // These are large, so they are not packed.
  for (const name of examples.dependenciesOf('metrics').filter((each: string) => !archives.has(each))) {
    const link = join(dir, 'node_modules', name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(join(root, 'packages/nori-observe/node_modules', name), link);
  }
  const text = await node(dir, ['prometheus.js']);
  for (const line of ['visits_total 3', 'lsm_sstables{level="0"} 1', 'lsm_flush_duration_seconds_count 1']) {
    expect(text).toContain(`\n${line}\n`);
  }
  expect(text).toMatch(/^wal_fsync_duration_seconds_bucket\{le="0\.1"\} [1-9]/m);
  const exported = await node(dir, ['opentelemetry.js']);
  expect(exported).toMatch(/name: 'lsm_flush_duration_seconds',[^}]*unit: 's'/);
  expect(exported).toContain("name: 'wal_records'");
});

describe('electron-like', () => {
  let dir: string;
  const data = () => ({ APP_DATA: join(dir, 'data') });
  const started = (times: number) => `started ${times} times\nflushed 1, all is well: true\nclosed\n`;

  beforeAll(async () => {
    dir = await installed('electron-like');
  });

  test('runs from its folder, and again', async () => {
    expect(await node(dir, ['main.js'], data())).toBe(started(1));
    expect(await node(dir, ['main.js'], data())).toBe(started(2));
  });

  // To the code inside it, an Electron archive looks like a folder.
  test('packed into an archive as it is, with the packages of the thread outside, runs', async () => {
    const [inside, outside] = [join(dir, 'whole/app.asar'), join(dir, 'whole/app.asar.unpacked')];
    for (const name of ['main.js', 'app.js', 'node_modules'])
      cpSync(join(dir, name), join(inside, name), { recursive: true });
    for (const name of readdirSync(join(dir, 'node_modules')).filter((each) => each.startsWith('nori-'))) {
      cpSync(join(dir, 'node_modules', name), join(outside, 'node_modules', name), { recursive: true });
    }
    await rm(join(inside, 'node_modules/nori-lsm/dist/lsm-worker.js'));
    expect(await node(dir, ['whole/app.asar/main.js'], data())).toBe(started(3));
  });

  test('bundled into two files, runs without any node_modules', async () => {
    linkEsbuild(dir);
    await node(dir, ['build.mjs']);
    await rm(join(dir, 'node_modules'), { recursive: true });
    expect(readdirSync(join(dir, 'bundle')).sort()).toEqual(['lsm-worker.js', 'main.js']);
    expect(await node(dir, ['bundle/main.js'], data())).toBe(started(4));
  });

  test('runs bundled in an archive with an external worker, and without one', async () => {
    mkdirSync(join(dir, 'app.asar'));
    mkdirSync(join(dir, 'app.asar.unpacked'));
    await rename(join(dir, 'bundle/main.js'), join(dir, 'app.asar/main.js'));
    await rename(join(dir, 'bundle/lsm-worker.js'), join(dir, 'app.asar.unpacked/lsm-worker.js'));
    expect(await node(dir, ['app.asar/main.js'], data())).toBe(started(5));
    await rm(join(dir, 'app.asar.unpacked'), { recursive: true });
    expect(await node(dir, ['app.asar/main.js'], data())).toBe(started(6));
  });
});
