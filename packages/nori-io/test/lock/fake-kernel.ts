import fs from 'node:fs';
import { vi } from 'vitest';
import { pretendPlatform, systemError } from '../platform.js';

export interface FakeKernel {
  /** What the runtime and the file system do with the lock flags. */
  flags: 'honoured' | 'ignored' | 'rejected';
  /** Ends all locks, as the death of their holders would. */
  endHolders(): void;
}

/** Gives `fs.promises.open` the locks of Windows or macOS until the test ends. */
export function fakeKernel(platform: 'win32' | 'darwin'): FakeKernel {
  pretendPlatform(platform);
  const [exclusive, shared] = platform === 'win32' ? [0x10000000, 0] : [0x20, 0x10];
  const locks = new Map<string, fs.promises.FileHandle>();
  const kernel: FakeKernel = { flags: 'honoured', endHolders: () => locks.clear() };
  const { open } = fs.promises;
  vi.spyOn(fs.promises, 'open').mockImplementation(async (path, flags, mode) => {
    const asked = typeof flags === 'number' ? flags & (exclusive | shared) : 0;
    const wanted = kernel.flags === 'ignored' ? 0 : asked;
    const file = await open(path, asked ? Number(flags) & ~asked : flags, mode);
    const fail = (code: string) => file.close().then(() => Promise.reject(systemError(code)));
    if (wanted && kernel.flags === 'rejected') return fail('ENOTSUP');
    if ((locks.get(String(path))?.fd ?? -1) >= 0) {
      if (platform === 'win32') return fail('EBUSY');
      if (wanted) return fail(Number(flags) & fs.constants.O_NONBLOCK ? 'EAGAIN' : 'EDEADLK');
    }
    if (wanted === exclusive) locks.set(String(path), file);
    return file;
  });
  return kernel;
}
