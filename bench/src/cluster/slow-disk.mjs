// Delays a node's reads through ./slow-disk.c.
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { temporaryPath } from '../storage/children.mjs';

const SOURCE = fileURLToPath(new URL('./slow-disk.c', import.meta.url));

/** @type {string | undefined} */
let compiled;

/** @type {() => string} */
const compile = () => {
  if (process.platform !== 'linux') throw new Error('delaying the disk with LD_PRELOAD needs Linux');
  const library = `${temporaryPath('slow-disk')}.so`;
  try {
    execFileSync('cc', ['-std=gnu23', '-O2', '-shared', '-fPIC', '-o', library, SOURCE, '-ldl'], { stdio: 'pipe' });
  } catch (error) {
    throw error.code === 'ENOENT' ? new Error('delaying the disk needs a C compiler (cc)') : error;
  }
  return library;
};

/** @type {(delays: { readUs?: number }) => Record<string, string>} The variables of a node. */
export const slowDiskEnv = ({ readUs = 0 }) => ({
  LD_PRELOAD: (compiled ??= compile()),
  SLOW_READ_US: String(readUs),
  // Calls through io_uring would bypass the library.
  UV_USE_IO_URING: '0',
});
