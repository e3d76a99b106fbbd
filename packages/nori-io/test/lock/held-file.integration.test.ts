// The routes of Windows and macOS. Every holder has this process's ID, so the ID alone would always say "alive".
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import { Worker } from 'node:worker_threads';
import { type DirectoryLock, nodeFileSystem, waitForLock } from 'nori-io';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { pretendPlatform, systemError } from '../platform.js';
import { fakeKernel } from './fake-kernel.js';

vi.mock('../../src/time.js', async (original) => ({
  ...(await original<object>()),
  setTimeout: (work: () => void) => setImmediate(work),
}));

const isLinux = process.platform === 'linux';
const locks: DirectoryLock[] = [];
let base: string;
let dir: string;
let file: string;

function useDirectory(name: string): void {
  dir = `${base}/${name}`;
  file = `${dir}/LOCK`;
  fs.mkdirSync(dir);
}
beforeEach(() => {
  // The temporary directory of a test run may be too long for a socket address.
  base = fs.mkdtempSync(`${isLinux ? '/tmp' : os.tmpdir()}/nori-`);
  useDirectory('a');
});
afterEach(async () => {
  vi.restoreAllMocks();
  for (const lock of locks.splice(0)) await lock.release();
  fs.rmSync(base, { recursive: true });
});

async function take(path = file): Promise<DirectoryLock> {
  const lock = await nodeFileSystem.lock(path);
  locks.push(lock);
  return lock;
}
const record = () => JSON.parse(fs.readFileSync(file, 'utf8'));
const zero = (): void => fs.writeFileSync(file, Buffer.alloc(300));
const expectRefused = (more = {}) => expect(take()).rejects.toMatchObject({ code: 'IO_LOCKED', ...more });

async function expectOneWinner(): Promise<void> {
  const results = await Promise.allSettled(Array.from({ length: 8 }, () => take()));
  const errors = results.flatMap((each) => (each.status === 'rejected' ? [each.reason] : []));
  expect(errors.map(({ code, isDamaged }) => [code, isDamaged])).toEqual(new Array(7).fill(['IO_LOCKED', undefined]));
  await locks.at(-1)!.release();
  expect(fs.readdirSync(dir)).toEqual([]);
}

async function holdInThread(): Promise<Worker> {
  const worker = new Worker(
    `Object.defineProperty(process, 'platform', { value: '${process.platform}' });
    import('${new URL('../../dist/index.js', import.meta.url)}').then(async ({ nodeFileSystem }) => {
      await nodeFileSystem.lock(${JSON.stringify(file)});
      require('node:worker_threads').parentPort.on('message', () => {}).postMessage('locked');
    })`,
    { eval: true },
  );
  onTestFinished(async () => void (await worker.terminate()));
  await once(worker, 'message');
  return worker;
}

describe.runIf(isLinux).each(['win32', 'darwin'] as const)('the kernel lock of %s', (platform) => {
  test('excludes until its holder ends, even if its process ID is reused', async () => {
    const kernel = fakeKernel(platform);
    await take();
    expect(record()).toMatchObject({ pid: process.pid, socket: '', held: expect.stringMatching(/^LOCK\..*\.held$/) });
    fs.writeFileSync(file, JSON.stringify({ ...record(), pid: 2 ** 30 }));
    await expectRefused();
    fs.writeFileSync(file, JSON.stringify({ ...record(), pid: process.pid }));
    kernel.endHolders();
    await expectOneWinner();
  });

  test.each([true, false])('does not lock a copy; held file copied: %s', async (isCopied) => {
    fakeKernel(platform);
    await take();
    fs.cpSync(dir, `${base}/b`, { recursive: true, filter: (path) => isCopied || !path.endsWith('.held') });
    await take(`${base}/b/LOCK`);
    await expectRefused();
  });

  test('yields to an older release, even if its record is damaged', async () => {
    const kernel = fakeKernel(platform);
    await take();
    kernel.endHolders();
    fs.writeFileSync(`${base}/older`, JSON.stringify({ ...record(), held: undefined, nonce: 'aa' }));
    fs.renameSync(`${base}/older`, file);
    await expectRefused({ message: expect.stringContaining('process ID was reused') });
    zero();
    await expectRefused({ isDamaged: true });
  });

  test.each(['ignored', 'rejected'] as const)('is not relied on if its flag is %s', async (flags) => {
    const kernel = fakeKernel(platform);
    kernel.flags = flags;
    const lock = await take();
    await expectRefused();
    kernel.flags = 'honoured';
    await expectRefused();
    await lock.release();
    expect(fs.readdirSync(dir)).toEqual([]);
  });

  test('excludes a contender whose runtime ignores the flag', async () => {
    const kernel = fakeKernel(platform);
    await take();
    kernel.flags = 'ignored';
    await expectRefused();
  });

  test('decides about a damaged record', async () => {
    const kernel = fakeKernel(platform);
    await take();
    zero();
    await expectRefused({ message: expect.stringContaining('a running process') });
    kernel.endHolders();
    await expectOneWinner();
  });
});

describe.runIf(isLinux)('a held file', () => {
  test('that is deleted on macOS does not free the lock', async () => {
    fakeKernel('darwin');
    await take();
    fs.unlinkSync(`${dir}/${record().held}`);
    await expectRefused();
  });

  test('that is swept before the record is published makes the contender start again', async () => {
    fakeKernel('darwin');
    vi.spyOn(fs.promises, 'link').mockImplementationOnce(async (from, to) => {
      fs.linkSync(from, to);
      fs.unlinkSync(`${dir}/${record().held}`);
    });
    await take();
    expect(fs.readdirSync(dir)).toContain(record().held);
  });

  test('releases the lock on Windows although a scanner keeps every file', async () => {
    fakeKernel('win32');
    const lock = await take();
    const unlink = vi.spyOn(fs.promises, 'unlink').mockRejectedValue(systemError('EBUSY'));
    await lock.release();
    unlink.mockRestore();
    await expectOneWinner();
  });
});

test.runIf(isLinux)('a claim behind a withdrawn claim does not replace the lock', async () => {
  const kernel = fakeKernel('win32');
  await take();
  kernel.endHolders();
  const claim = `${file}.after-${record().nonce}`;
  fs.writeFileSync(claim, JSON.stringify({ ...record(), nonce: 'bb' }));
  vi.spyOn(fs.promises, 'link').mockImplementationOnce(async (from, to) => {
    fs.writeFileSync(claim, JSON.stringify({ ...record(), nonce: 'cc', held: '' }));
    fs.linkSync(from, to);
  });
  await expectRefused();
});

test.runIf(isLinux)(
  'on Windows, a denied link does not lead to a rename over a lock that was linked meanwhile',
  async () => {
    fakeKernel('win32');
    const { link } = fs.promises;
    let denials = 5;
    vi.spyOn(fs.promises, 'link').mockImplementation((from, to) =>
      to === file && denials-- > 0 ? Promise.reject(systemError('EPERM')) : link(from, to),
    );
    const rename = vi.spyOn(fs.promises, 'rename');
    await take();
    expect(rename).not.toHaveBeenCalled();
  },
);

test.runIf(isLinux)('on Windows without links, a partly removed claim does not block acquisition', async () => {
  fakeKernel('win32');
  vi.spyOn(fs.promises, 'link').mockRejectedValue(systemError('EISDIR'));
  const { rename } = fs.promises;
  vi.spyOn(fs.promises, 'rename').mockImplementation((from, to) =>
    fs.existsSync(to) ? Promise.reject(systemError('EPERM')) : rename(from, to),
  );
  fs.mkdirSync(`${file}.after-0`);
  await take();
});

describe.runIf(isLinux)('macOS without a kernel lock', () => {
  test('holds a socket until the thread ends', async () => {
    pretendPlatform('darwin');
    const worker = await holdInThread();
    await expectRefused();
    await worker.terminate();
    await (await take()).release();
    expect(fs.readdirSync(dir)).toEqual([]);
  });

  test('distrusts a refusal once the probes could have filled the backlog', async () => {
    pretendPlatform('darwin');
    const worker = await holdInThread();
    for (let i = 0; i < 64; i++) await expectRefused();
    await worker.terminate();
    await expectRefused({ message: expect.stringContaining('process ID was reused') });
  });

  test('uses the process ID if the path is too long for a socket', async () => {
    pretendPlatform('darwin');
    useDirectory('x'.repeat(55));
    await take();
    expect(fs.readdirSync(dir)).toEqual(['LOCK']);
    await expectRefused();
  });
});

describe.runIf(isLinux)('a damaged record on Linux', () => {
  test.each(['', '\0\0\0\0', '{"pid":12'])('is taken over once its holder has ended: %j', async (text) => {
    const worker = await holdInThread();
    fs.writeFileSync(file, text);
    await expectRefused();
    await worker.terminate();
    await expectOneWinner();
  });

  test('is taken over if its claim is zeroed too', async () => {
    zero();
    fs.linkSync(file, `${file}.after-000`);
    await expectOneWinner();
  });

  test('is removed by its holder', async () => {
    const lock = await take();
    zero();
    await lock.release();
    expect(fs.readdirSync(dir)).toEqual([]);
  });

  test("stays beside another system's held file", async () => {
    zero();
    fs.writeFileSync(`${file}.aa-1.held`, '');
    await expectRefused({ isDamaged: true });
  });

  test('stays on a network file system, and is not waited for', async () => {
    zero();
    vi.spyOn(fs.promises, 'statfs').mockResolvedValue({ type: 0x6969 });
    await expect(waitForLock(nodeFileSystem, file, Infinity)).rejects.toThrow(/damaged.*remove this file/);
  });
});
