import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs/promises';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { Worker } from 'node:worker_threads';
import { nodeFileSystem } from 'nori-io';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';

let dir: string;
let file: string;

beforeEach(async () => {
  dir = await fs.mkdtemp(path.join(os.tmpdir(), 'nori-lock-'));
  file = path.join(dir, 'LOCK');
});
afterEach(() => fs.rm(dir, { recursive: true }));

const linux = os.platform() === 'linux';
/** This process's record without a socket or thread ID, with some fields overridden. */
async function record(changes: Record<string, unknown>): Promise<Record<string, unknown>> {
  const lock = await nodeFileSystem.lock(file);
  const own = JSON.parse(await fs.readFile(file, 'utf8'));
  await lock.release();
  return { ...own, thread: 0, socket: '', nonce: '00ff', ...changes };
}

/** Edits the record in place, which keeps the lock file's inode. */
async function rewrite(changes: Record<string, unknown>): Promise<void> {
  const handle = await fs.open(file, 'r+');
  const text = JSON.stringify({ ...JSON.parse(await handle.readFile('utf8')), ...changes });
  await handle.truncate(0);
  await handle.write(text, 0);
  await handle.close();
}

/** Directory entries, with the nonces removed from socket names. */
async function names(): Promise<string[]> {
  return (await fs.readdir(dir)).map((name) => name.replace(/\.[0-9a-f]{16}\.sock$/, '.sock')).sort();
}

const HELD = linux ? ['LOCK', 'LOCK.sock'] : ['LOCK'];

async function deadPid(): Promise<number> {
  const child = execFile(process.execPath, ['-e', '0']);
  await once(child, 'exit');
  return child.pid!;
}

describe('a stale lock', () => {
  const dead: Record<string, () => Promise<Record<string, unknown>>> = {
    'by a process that is gone': async () => ({ pid: await deadPid() }),
    'before the last boot': async () => ({ bootId: 'another-boot' }),
    'by a process whose number was given to another': async () => ({ startTime: '1' }),
  };
  for (const [name, changes] of Object.entries(dead)) {
    test.runIf(linux)(`${name} is taken over by exactly one contender`, async () => {
      await fs.writeFile(file, JSON.stringify(await record(await changes())));
      const takers = await Promise.allSettled(Array.from({ length: 20 }, () => nodeFileSystem.lock(file)));
      const won = takers.filter((taker) => taker.status === 'fulfilled');
      expect(won.length).toBe(1);
      for (const taker of takers) {
        if (taker.status === 'rejected') expect(taker.reason).toMatchObject({ code: 'IO_LOCKED' });
      }
      expect(JSON.parse(await fs.readFile(file, 'utf8')).pid).toBe(process.pid);
      await won[0]!.value.release();
      expect(await fs.readdir(dir)).toEqual([]);
    });
  }

  test('is taken over after a contender died during takeover', async () => {
    const pid = await deadPid();
    const dead = await record({ pid, nonce: 'aa' });
    await fs.writeFile(file, JSON.stringify(dead));
    await fs.writeFile(`${file}.after-aa`, JSON.stringify({ ...dead, nonce: 'bb' }));
    const lock = await nodeFileSystem.lock(file);
    expect(await names()).toEqual(HELD);
    await lock.release();
    expect(await fs.readdir(dir)).toEqual([]);
  });
});

describe.runIf(linux)('a lock', () => {
  test('is taken over immediately after a reboot', async () => {
    await nodeFileSystem.lock(file);
    await rewrite({ bootId: 'another-boot', hostname: 'a-container-that-is-gone' });
    const lock = await nodeFileSystem.lock(file);
    await lock.release();
  });

  test('whose holder has unknown liveness is refused with instructions', async () => {
    await nodeFileSystem.lock(file);
    await rewrite({ pidNamespace: 'pid:[1]' });
    for (const name of await fs.readdir(dir)) if (name.endsWith('.sock')) await fs.unlink(path.join(dir, name));
    await expect(nodeFileSystem.lock(file)).rejects.toMatchObject({
      code: 'IO_LOCKED',
      holder: { pid: process.pid },
      message: expect.stringMatching(/may still be running.*remove this file/),
    });
  });

  test('from another PID namespace is held as long as its socket listens', async () => {
    const lock = await nodeFileSystem.lock(file);
    await rewrite({ pidNamespace: 'pid:[1]', pid: 1, startTime: '1' });
    await expect(nodeFileSystem.lock(file)).rejects.toMatchObject({ code: 'IO_LOCKED', holder: { pid: 1 } });
    await lock.release();
    expect(await fs.readdir(dir)).toEqual([]);
  });

  test('does not lock a copy of its directory', async () => {
    const source = path.join(dir, 'source');
    await fs.mkdir(source);
    const lock = await nodeFileSystem.lock(path.join(source, 'LOCK'));
    await promisify(execFile)('cp', ['-a', source, path.join(dir, 'with-socket')]);
    await promisify(execFile)('cp', ['-a', source, path.join(dir, 'without-socket')]);
    for (const name of await fs.readdir(path.join(dir, 'without-socket'))) {
      if (name.endsWith('.sock')) await fs.unlink(path.join(dir, 'without-socket', name));
    }
    for (const copy of ['with-socket', 'without-socket']) {
      const other = await nodeFileSystem.lock(path.join(dir, copy, 'LOCK'));
      await expect(nodeFileSystem.lock(path.join(dir, copy, 'LOCK'))).rejects.toMatchObject({ code: 'IO_LOCKED' });
      await other.release();
      expect(await fs.readdir(path.join(dir, copy))).toEqual([]);
    }
    await expect(nodeFileSystem.lock(path.join(source, 'LOCK'))).rejects.toMatchObject({ code: 'IO_LOCKED' });
    await lock.release();
  });

  test('sweeps the files of dead contenders, but not listening sockets', async () => {
    await fs.writeFile(file, JSON.stringify(await record({ pid: await deadPid() })));
    await fs.writeFile(`${file}.0123456789abcdef.tmp`, '');
    await fs.writeFile(`${file}.after-0123456789abcdef`, '{"pid":');
    await fs.writeFile(`${file}.0000000000000000.sock`, '');
    await fs.writeFile(`${file}.notes`, 'not ours');
    const server = net.createServer();
    await new Promise<void>((resolve) => server.listen(`${file}.fedcba9876543210.sock`, resolve));
    const lock = await nodeFileSystem.lock(file);
    expect(await names()).toEqual(['LOCK', 'LOCK.notes', 'LOCK.sock', 'LOCK.sock']);
    await lock.release();
    await new Promise<void>((resolve) => server.close(() => resolve()));
    expect(await names()).toEqual(['LOCK.notes']);
  });

  test('has exactly one winner in each of many races within a process', async () => {
    for (let round = 0; round < 20; round++) {
      const takers = await Promise.allSettled(Array.from({ length: 8 }, () => nodeFileSystem.lock(file)));
      const won = takers.filter((taker) => taker.status === 'fulfilled');
      expect(won.length).toBe(1);
      await won[0]!.value.release();
      expect(await fs.readdir(dir)).toEqual([]);
    }
  });
});

test("the record has the program's name and no argument, also without a script", async () => {
  const { argv, execPath } = process;
  onTestFinished(() => void (process.argv = argv));
  const script = path.join(dir, 'my app.js');
  await fs.writeFile(script, '');
  for (const [first, name] of [
    [script, 'my_app.js'],
    ['secret', path.basename(execPath)],
    ['/secret', path.basename(execPath)],
  ]) {
    process.argv = [execPath, first, 'secret'];
    expect((await record({})).command).toBe(name);
  }
});

describe('a lock held by a live process', () => {
  test('is refused, naming the holder and changing nothing on disk', async () => {
    const child = spawn(process.execPath, ['-e', 'process.stdin.resume()'], { stdio: ['pipe', 'ignore', 'ignore'] });
    try {
      await once(child, 'spawn');
      // As earlier releases wrote it.
      const command = '/usr/bin/node /srv/app.js --passphrase secret';
      const text = JSON.stringify({ ...(await record({ pid: child.pid, startTime: '' })), command });
      await fs.writeFile(file, text);
      await expect(nodeFileSystem.lock(file)).rejects.toMatchObject({
        code: 'IO_LOCKED',
        holder: { pid: child.pid, command: 'node', hostname: os.hostname() },
        message: expect.stringMatching(new RegExp(`process ${child.pid} .*\\(node\\)`)),
      });
      expect(await fs.readFile(file, 'utf8')).toBe(text);
      expect(await fs.readdir(dir)).toEqual(['LOCK']);
    } finally {
      child.kill();
      await once(child, 'exit');
    }
    await (await nodeFileSystem.lock(file)).release();
  });

  test('is not removed by a holder that lost it', async () => {
    const lock = await nodeFileSystem.lock(file);
    await fs.rm(file);
    const other = await nodeFileSystem.lock(file);
    await lock.release();
    expect(await names()).toEqual(HELD);
    await other.release();
  });

  test('reports its holder and acquisition time', async () => {
    const lock = await nodeFileSystem.lock(file);
    const held = JSON.parse(await fs.readFile(file, 'utf8'));
    expect(held).toMatchObject({ pid: process.pid, hostname: os.hostname() });
    expect(Math.abs(held.sinceMs - Date.now())).toBeLessThan(60_000);
    await lock.release();
  });
});

test.runIf(linux)('a worker thread that exits without releasing the lock loses it', async () => {
  const module = new URL('../../dist/index.js', import.meta.url).href;
  const program = `import(${JSON.stringify(module)}).then(async ({ nodeFileSystem }) => {
    await nodeFileSystem.lock(${JSON.stringify(file)});
    require('node:worker_threads').parentPort.on('message', () => {}).postMessage('locked');
  })`;
  const worker = new Worker(program, { eval: true });
  await once(worker, 'message');
  await expect(nodeFileSystem.lock(file)).rejects.toMatchObject({ code: 'IO_LOCKED', holder: { pid: process.pid } });
  await worker.terminate();
  const lock = await nodeFileSystem.lock(file);
  await lock.release();
  expect(await names()).toEqual([]);
});

test('a second attempt in the same process reports this process as the holder', async () => {
  const lock = await nodeFileSystem.lock(file);
  await expect(nodeFileSystem.lock(file)).rejects.toMatchObject({
    holder: { pid: process.pid, isOwn: true },
    message: expect.stringContaining('this very process'),
  });
  await lock.release();
});

test('an empty LevelDB-style lock file is reported as empty', async () => {
  await fs.writeFile(file, '');
  const taking = nodeFileSystem.lock(file);
  await expect(taking).rejects.toMatchObject({ code: 'IO_LOCKED', message: expect.stringContaining('LevelDB') });
});

test('a file that is too large to read is reported as foreign', async () => {
  await fs.writeFile(file, '');
  await fs.truncate(file, 2 ** 33);
  await expect(nodeFileSystem.lock(file)).rejects.toThrow('is not a nori-io lock file');
});

test('a process that exits without releasing leaves no socket and a free lock', async () => {
  const module = new URL('../../dist/index.js', import.meta.url).href;
  const program = `import { nodeFileSystem } from ${JSON.stringify(module)};
    await nodeFileSystem.lock(${JSON.stringify(file)});
    process.exit(0);`;
  await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program]);
  await fs.cp(dir, `${dir}-copy`, { recursive: true });
  try {
    for (const each of [dir, `${dir}-copy`]) {
      await (await nodeFileSystem.lock(path.join(each, 'LOCK'))).release();
      expect(await fs.readdir(each)).toEqual([]);
    }
  } finally {
    await fs.rm(`${dir}-copy`, { recursive: true });
  }
});

test('a foreign lock file is not modified', async () => {
  for (const text of ['', 'something', '{}', 'null', '{"pid":1}']) {
    await fs.writeFile(file, text);
    await expect(nodeFileSystem.lock(file)).rejects.toMatchObject({ code: 'IO_LOCKED', path: file });
    expect(await fs.readFile(file, 'utf8')).toBe(text);
  }
});
