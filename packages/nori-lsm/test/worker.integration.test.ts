// The real file system with real worker threads. Requires the build (`dist/lsm-worker.js`).
import { execFile } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, unlinkSync, writeFileSync } from 'node:fs';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { nodeFileSystem } from 'nori-io';
import { afterEach, expect, test } from 'vitest';
import { Lsm, type LsmOptions } from '../src/index.js';
import { repair } from '../src/repair.js';
import { flipBit } from './damage-support.js';
import { provideDirectories } from './read/merged-support.js';
import { text } from './support.js';

const dirs: string[] = [];

const open = async (options: Partial<LsmOptions> = {}): Promise<Lsm> => {
  const dir = options.dir ?? (await mkdtemp(join(tmpdir(), 'nori-lsm-')));
  dirs.push(dir);
  return Lsm.open({ dir, ...options });
};

afterEach(async () => {
  for (const dir of dirs.splice(0)) await rm(dir, { recursive: true, force: true });
});

test('flushes and compacts in worker threads, and finds everything after reopening', async () => {
  const db = await open({ memtableBytes: 65_536, tableBytes: 65_536, levelBytesBase: 262_144, l0Trigger: 3 });
  const dir = dirs[0]!;
  const writes: Promise<void>[] = [];
  for (let i = 0; i < 20_000; i++) writes.push(db.put(`key${(i * 7919) % 20_000}`, `value${i}`, { durability: 'os' }));
  await Promise.all(writes);
  for (let i = 0; i < 20_000; i += 2) void db.delete(`key${i}`, { durability: 'os' });
  await db.compact();
  const stats = db.stats();
  expect(stats.flushes).toBeGreaterThan(5);
  expect(stats.compactions).toBeGreaterThan(0);
  expect((await db.verify()).problems).toEqual([]);
  await db.close();
  const again = await open({ dir });
  expect(Array.from(again.scanSync()).length).toBe(10_000);
  expect(text(again.getSync('key1'))).toMatch(/^value/);
  expect(again.getSync('key2')).toBeUndefined();
  await again.close();
});

test('writes and builds scan indexes in worker threads', async () => {
  const db = await open();
  for (const bytes of [1, 1000]) await db.put('a', 'x'.repeat(bytes)).then(() => db.flush());
  expect(db.stats().keyFiles).toMatchObject({ tables: 1, built: 0 });
  await db.buildKeyFiles();
  await db.verify();
  expect(db.stats().keyFiles).toMatchObject({ tables: 2, built: 1, discarded: 0 });
  await db.close();
});

test('builds a key directory in a worker thread', async () => {
  const db = await open({ keyFiles: 'always' });
  await db.batch(['a3', 'b2', 'c1'].map((key) => ({ type: 'put', key, value: key })));
  await db.flush();
  await provideDirectories(
    db,
    ['a', 'b', 'c'].map((prefix) => Buffer.from(prefix)),
  );
  expect(db.stats().keyDirectories).toMatchObject({ runs: 1, built: 1 });
  await db.close();
});

test('databases share the threads, and a failed task reports its cause', async () => {
  const [one, other] = [await open(), await open()];
  await Promise.all([one.put('a', '1'), other.put('a', '2')]);
  await Promise.all([one.flush(), other.flush()]);
  expect([text(one.getSync('a')), text(other.getSync('a'))]).toEqual(['1', '2']);
  await one.close();
  await other.put('b', '2');
  await other.flush();
  const tables = (await readdir(dirs[1]!)).filter((name) => name.endsWith('.sst'));
  expect(tables.length).toBe(2);
  await other.close();
  const { workerExecutor } = await import('../src/index.js');
  const executor = workerExecutor();
  executor.acquire();
  const task = {
    kind: 'compact' as const,
    dir: dirs[0]!,
    tables: { blockBytes: 4096, bloomBitsPerKey: 10 },
    snapshots: [],
    horizon: 0,
    cancel: new Int32Array(new SharedArrayBuffer(4)),
    hasMappedKeys: false,
    keyspaces: [],
    ranges: [],
    rangesSeq: 0,
    inputs: [{ number: 77, run: 0, sequence: 0 }],
    outputLevel: 1,
    firstNumber: 78,
    numbers: 1,
    tableBytes: 1024,
    deeper: [],
  };
  await expect(executor.run(task)).rejects.toMatchObject({ name: 'LsmError', code: 'LSM_IO_FAILED' });
  executor.release();
});

test('closing in the middle of a flush leaves a database that opens', async () => {
  const db = await open({ memtableBytes: 1024 * 1024 });
  const dir = dirs[0]!;
  for (let i = 0; i < 20; i++) await db.put(`key${i}`, new Uint8Array(100_000), { durability: 'os' });
  await db.close();
  const again = await open({ dir });
  expect(Array.from(again.scanSync()).length).toBe(20);
  await again.close();
});

test('a relative database path is not affected by a later chdir', async () => {
  const [home, away] = [await mkdtemp(join(tmpdir(), 'nori-lsm-')), await mkdtemp(join(tmpdir(), 'nori-lsm-'))];
  dirs.push(home, away);
  const before = process.cwd();
  try {
    for (const dir of [away, home]) {
      process.chdir(dir);
      mkdirSync('data');
    }
    const db = await Lsm.open({ dir: 'data' });
    process.chdir(away);
    await db.put('a', '1');
    await db.flush();
    await db.close();
    process.chdir(home);
    unlinkSync('data/CURRENT');
    const repairing = repair({ dir: 'data' });
    process.chdir(away);
    expect(await repairing).toMatchObject({ manifest: 'current-mended', lostDir: join(home, 'data/lost/001') });
    expect(readdirSync('data')).toEqual([]);
    const again = await Lsm.open({ dir: join(home, 'data') });
    expect(text(again.getSync('a'))).toBe('1');
    await again.close();
  } finally {
    process.chdir(before);
  }
});

test('relative paths of checkpoints, exports and ingestions are not affected by a later chdir', async () => {
  const [home, away] = [await mkdtemp(join(tmpdir(), 'nori-lsm-')), await mkdtemp(join(tmpdir(), 'nori-lsm-'))];
  dirs.push(home, away);
  const before = process.cwd();
  const db = await Lsm.open({ dir: join(home, 'data') });
  await db.put('a', '1');
  try {
    const elsewhere = async <T>(call: () => Promise<T>): Promise<T> => {
      process.chdir(home);
      const result = call();
      process.chdir(away);
      return result;
    };
    await elsewhere(() => db.checkpoint('copy'));
    const { tables } = await elsewhere(() => db.exportTables('tables'));
    expect(tables.map(({ path }) => path)).toEqual([join(home, 'tables/000001.sst')]);
    expect(await elsewhere(() => db.ingest(['tables/000001.sst']))).toMatchObject({ entries: 1 });
    expect([readdirSync(away), readdirSync(home).sort()]).toEqual([[], ['copy', 'data', 'tables']]);
  } finally {
    process.chdir(before);
    await db.close();
  }
});

test('works in a program passed with --eval', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'nori-lsm-'));
  dirs.push(dir);
  const module = new URL('../dist/index.js', import.meta.url).href;
  const program = `import { Lsm } from '${module}';
    const db = await Lsm.open({ dir: process.argv[1] });
    await db.put('a', '1');
    await db.flush();
    console.log(db.stats().flushes);
    await db.close();`;
  const run = promisify(execFile)(process.execPath, ['--input-type=module', '-e', program, dir]);
  expect((await run).stdout).toBe('1\n');
});

test('a rate-limited compaction does not block other databases, and stops promptly on close', async () => {
  const slow = await open({ autoCompact: false, compactionBytesPerSecond: 100_000 });
  const other = await open({ autoCompact: false });
  for (const db of [slow, other]) {
    for (const fill of [1, 2]) {
      for (let i = 0; i < 10_000; i++) void db.put(`key${i}`, new Uint8Array(100).fill(fill), { durability: 'os' });
      await db.flush();
    }
  }
  const compacting = slow.compact().catch((error: { readonly code: string }) => error.code);
  // One compaction waits for about ten seconds. The other should finish at once.
  await new Promise((resolve) => setTimeout(resolve, 300));
  await other.compact();
  await other.close();
  await slow.close();
  expect(await compacting).toBe('LSM_CANCELLED');
});

test('an exiting thread does not fail the tasks of its replacement', async () => {
  for (let round = 0; round < 10; round++) {
    const db = await open();
    await db.put('a', '1');
    await db.flush();
    // Stops the thread. The next round starts another before it has exited.
    await db.close();
  }
});

/** Counts the threads of this process with raised niceness: field 19 of their stat, counted after the name. */
const yielding = (): number =>
  readdirSync('/proc/self/task').filter((thread) => {
    const stat = readFileSync(`/proc/self/task/${thread}/stat`, 'utf8');
    return Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[16]) >= 5;
  }).length;

test.runIf(process.platform === 'linux')(
  'worker threads have a lower priority, stop on releaseMemory and restart on demand',
  async () => {
    // Threads of earlier tests may still be exiting.
    await expect.poll(yielding).toBe(0);
    const db = await open();
    for (const key of ['a', 'b']) {
      await db.put(key, '1');
      await db.flush();
      expect(yielding()).toBe(1);
      await db.releaseMemory();
      await expect.poll(yielding).toBe(0);
    }
    await db.close();
  },
);

test('damage that a worker thread meets is recorded, and its table is rewritten once the keys are deleted', async () => {
  const db = await open({ blockBytes: 64, tolerateDamage: true });
  const dir = dirs[0]!;
  await db.batch(['a', 'b', 'c'].map((key) => ({ type: 'put', key, value: key.repeat(100) })));
  await db.flush();
  const path = join(dir, (await readdir(dir)).find((name) => name.endsWith('.sst'))!);
  // The first block and the footer.
  for (const offset of [0, -20]) flipBit(nodeFileSystem, path, offset);
  await db.put('b', 'new');
  await expect(db.compact()).rejects.toMatchObject({
    code: 'LSM_CORRUPT_TABLE',
    file: path,
    message: expect.stringMatching(/is damaged: .* \(file .*\. Restore the file from a backup/),
    diagnosis: expect.stringMatching(/is damaged: [^.]* \(file /),
    remedy: expect.stringContaining('nori-lsm repair'),
  });
  await db.deleteRange(db.damage()[0]!.ranges[0]!);
  await db.compact();
  expect(Array.from(db.scanSync(), ([, value]) => value.length)).toEqual([3, 100]);
  await db.close();
});

// Node.js aborts if a thread is terminated inside node:zlib. The preloaded script holds the worker in a call, and
// records whether it got to finish it.
test.each(['deflate', 'zstd'])('process.exit() waits until the worker threads have left %s', async (compression) => {
  const dir = await mkdtemp(join(tmpdir(), 'nori-lsm-'));
  dirs.push(dir);
  const preload = `
      const { appendFileSync } = require('node:fs');
      const zlib = require('node:zlib');
      for (const name of ['deflateRawSync', 'zstdCompressSync']) {
        const call = zlib[name];
        if (call === undefined || require('node:worker_threads').isMainThread) continue;
        zlib[name] = (...given) => {
          appendFileSync('calls', '(');
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
          appendFileSync('calls', ')');
          return call(...given);
        };
      }`;
  const program = `
      import { existsSync } from 'node:fs';
      import { Lsm } from '${new URL('../dist/index.js', import.meta.url)}';
      const db = await Lsm.open({ dir: 'db', compression: '${compression}', blockBytes: 64 });
      await db.batch(Array.from({ length: 1000 }, (_, i) => ({ type: 'put', key: 'key' + i, value: 'v'.repeat(100) })));
      void db.flush();
      setInterval(() => existsSync('calls') && process.exit(7), 1);`;
  writeFileSync(join(dir, 'preload.cjs'), preload);
  writeFileSync(join(dir, 'program.mjs'), program);
  const ended = promisify(execFile)(process.execPath, ['-r', './preload.cjs', 'program.mjs'], { cwd: dir });
  await expect(ended).rejects.toMatchObject({ code: 7, stderr: '' });
  expect(readFileSync(join(dir, 'calls'), 'utf8')).toMatch(/^(\(\))+$/);
});
