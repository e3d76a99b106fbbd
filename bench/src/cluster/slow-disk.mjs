// Delays a node's syncs through ./slow-disk.c.
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { temporaryPath } from '../storage/children.mjs';

const SOURCE = fileURLToPath(new URL('./slow-disk.c', import.meta.url));

/** @type {() => Record<string, string>} Compiles the library, and returns the variables. */
export const slowDiskEnv = () => {
  if (process.platform !== 'linux') throw new Error('delaying syncs with LD_PRELOAD needs Linux');
  const library = `${temporaryPath('slow-disk')}.so`;
  try {
    execFileSync('cc', ['-O2', '-shared', '-fPIC', '-o', library, SOURCE, '-ldl'], { stdio: 'pipe' });
  } catch (error) {
    throw error.code === 'ENOENT' ? new Error('delaying syncs needs a C compiler (cc)') : error;
  }
  // Calls through io_uring would bypass the library.
  return { LD_PRELOAD: library, UV_USE_IO_URING: '0' };
};
