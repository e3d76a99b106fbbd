// The lock where the file system has no hard links, as exFAT, FAT, some network shares and phones.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { nodeFileSystem } from 'nori-io';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';

let dir: string;
let file: string;

beforeEach(() => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'nori-unlinked-'));
  file = path.join(dir, 'LOCK');
  refuseLinks('EPERM');
});
afterEach(() => {
  vi.restoreAllMocks();
  fs.rmSync(dir, { recursive: true });
});

function refuseLinks(code: string): void {
  vi.spyOn(fs.promises, 'link').mockImplementation(async () => {
    throw Object.assign(new Error(`${code}: link`), { code });
  });
}

const names = (): string[] => fs.readdirSync(dir).filter((name) => !name.endsWith('.sock'));

/** A lock, or a claim, of a process that is gone. */
async function dead(nonce: string): Promise<string> {
  const child = execFile(process.execPath, ['-e', '0']);
  await once(child, 'exit');
  return JSON.stringify({ pid: child.pid, nonce });
}

test.each(['EPERM', 'ENOTSUP', 'ENOSYS', 'EINVAL'])(
  'the lock is acquired, refused to others and released; %s',
  async (code) => {
    refuseLinks(code);
    const lock = await nodeFileSystem.lock(file);
    expect(names()).toEqual(['LOCK']);
    await expect(nodeFileSystem.lock(file)).rejects.toMatchObject({ code: 'IO_LOCKED', holder: { pid: process.pid } });
    await lock.release();
    expect(fs.readdirSync(dir)).toEqual([]);
  },
);

test('exactly one contender wins each of many races', async () => {
  for (let round = 0; round < 8; round++) {
    if (round % 2 === 1) fs.writeFileSync(file, await dead('aa'));
    const takers = await Promise.allSettled(Array.from({ length: 8 }, () => nodeFileSystem.lock(file)));
    const won = takers.filter((taker) => taker.status === 'fulfilled');
    expect(won).toHaveLength(1);
    for (const taker of takers) if (taker.status === 'rejected') expect(taker.reason.code).toBe('IO_LOCKED');
    expect(names()).toEqual(['LOCK']);
    await won[0]!.value.release();
    expect(fs.readdirSync(dir)).toEqual([]);
  }
});

test.each([false, true])('contenders that died during takeover are succeeded; existing lock: %s', async (wasLocked) => {
  if (wasLocked) fs.writeFileSync(file, await dead('aa'));
  const first = wasLocked ? 'aa' : '0';
  fs.mkdirSync(`${file}.after-${first}`);
  fs.writeFileSync(`${file}.after-${first}/record`, await dead('bb'));
  fs.mkdirSync(`${file}.after-bb`);
  fs.mkdirSync(`${file}.cc.tmp.claim`);
  const lock = await nodeFileSystem.lock(file);
  expect(names()).toEqual(['LOCK']);
  await lock.release();
  expect(fs.readdirSync(dir)).toEqual([]);
});

test('a claim that is removed while it is read does not block acquisition', async () => {
  const claim = `${file}.after-0`;
  fs.mkdirSync(claim);
  fs.writeFileSync(`${claim}/record`, await dead('bb'));
  const { open } = fs.promises;
  // The claimant removes it between the open and the read.
  let reads = 0;
  vi.spyOn(fs.promises, 'open').mockImplementation(async (target, ...how) => {
    const opened = await open(target, ...how);
    if (target === claim && reads++ === 0) fs.rmSync(claim, { recursive: true });
    return opened;
  });
  const lock = await nodeFileSystem.lock(file);
  expect(names()).toEqual(['LOCK']);
  await lock.release();
});
