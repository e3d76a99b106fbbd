// Programs that use the built `openStore`, and the command beside them.
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { openStore } from '../../src/embedded.js';
import { newDestination, norikv } from '../cli/norikv.js';

const BUILT = new URL('../../dist/embedded.js', import.meta.url);
let scratch: string;
let dir: string;
beforeEach(() => {
  scratch = mkdtempSync(join(tmpdir(), 'norikv-embedded-'));
  dir = join(scratch, 'data');
});
afterEach(() => rmSync(scratch, { recursive: true }));

const run = (body: string) => {
  writeFileSync(join(scratch, 'program.mjs'), `import { openStore } from '${BUILT}';\n${body}`);
  return promisify(execFile)(process.execPath, ['program.mjs'], { cwd: scratch, timeout: 60_000 });
};

test('a program that does not close its store exits silently, after its calls and watches', async () => {
  const { stdout, stderr } = await run(`
    import { subscribe } from 'node:diagnostics_channel';
    subscribe('tracing:net.server.listen:asyncStart', ({ options }) => options.path ?? console.log('a port'));
    for (const name of ['udp.socket', 'net.client.socket']) subscribe(name, () => console.log(name));
    const db = await openStore('data');
    await db.snapshot();
    await (await db.lock('lock')).release();
    db.watch({ prefix: 'never read' });
    await db.put('session', '', { ttlMs: 300 });
    for await (const { changes } of db.watch({ key: 'session', initial: true })) {
      if (changes.some(({ expired }) => expired) || !(await db.get('session'))) break;
    }
    db.put('last', 'not awaited').then(() => console.log('written'));`);
  expect([stdout, stderr]).toEqual(['written\n', '']);
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' });
  expect(names.filter((name) => statSync(join(dir, name)).isSocket())).toEqual([]);
  await using db = await openStore(dir);
  expect(await db.getString('last')).toBe('not awaited');
});

test('a store works while fake timers have replaced all that Jest does', async () => {
  const { stdout } = await run(`
    import { writeSync } from 'node:fs';
    const fake = Object.assign(() => {}, { clock: { _nextTick: process.nextTick } });
    process.nextTick = queueMicrotask = setTimeout = setInterval = setImmediate = fake;
    const db = await openStore('data');
    const add = async () => {
      await using lock = await db.lock('lock');
      await db.transact(async (tx) => tx.put('text', ((await tx.getString('text')) ?? '') + '.'));
    };
    await Promise.all([add(), add()]);
    writeSync(1, await db.getString('text'));
    await db.close();`);
  expect(stdout).toBe('..');
});

test('a killed program has lost no acknowledged write', async () => {
  const killed = await run(`
    import { writeSync } from 'node:fs';
    const db = await openStore('data');
    for (let caller = 0; caller < 16; caller++) void (async () => {
      for (;;) {
        const count = await db.increment('count');
        if (count < 300) continue;
        writeSync(1, String(count));
        process.kill(process.pid, 'SIGKILL');
      }
    })();`).catch((error) => error);
  expect(killed.signal).toBe('SIGKILL');
  const stale = await norikv(['get', 'count', '--endpoints', `file:${dir}`]);
  expect([stale.code, stale.stderr]).toEqual([1, expect.stringContaining('No program has a store open')]);
  await using db = await openStore(dir);
  expect(Number(await db.getString('count'))).toBeGreaterThanOrEqual(Number(killed.stdout));
});

test('a second copy of the module shares the store, and a second process is refused', async () => {
  await using db = await openStore(dir);
  await using other = await (await import(/* @vite-ignore */ BUILT.href)).openStore(dir);
  await using _lock = await other.lock('lock');
  expect(await db.tryLock('lock')).toBeUndefined();
  const { stdout } = await run("await openStore('data').catch(({ code, message }) => console.log(code, message));");
  expect(stdout).toMatch(new RegExp(`^DATA_DIR_LOCKED .*${process.pid}.*Only one process can open a store`));
});

test('the command reads and backs up a store while its program runs, even at a long path', async () => {
  const deep = join(scratch, 'long'.repeat(30));
  const env = { NORIKV_ENDPOINTS: `file:${deep}`, NORIKV_TOKEN: 'for a cluster' };
  await using db = await openStore(deep);
  await db.put('greeting', 'hello');
  expect(await norikv(['get', 'greeting'], { env })).toMatchObject({ code: 0, text: 'hello\n' });
  const backups = newDestination(join(scratch, 'backups'));
  expect(await norikv(['backup', backups], { env })).toMatchObject({ code: 0 });
  const restore = await norikv(['restore', backups, '--data-dir', dir, '--replace']);
  expect(restore.code, restore.stderr).toBe(0);
  await using restored = await openStore(dir);
  expect(await restored.getString('greeting')).toBe('hello');
});
