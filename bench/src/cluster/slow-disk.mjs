// Delays a node's disk reads or syncs through ./slow-disk.c.
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { temporaryPath } from '../storage/children.mjs';

const SOURCE = fileURLToPath(new URL('./slow-disk.c', import.meta.url));

/** @type {(calls: 'reads' | 'syncs') => Record<string, string>} Compiles the library, and returns the variables. */
export const slowDiskEnv = (calls) => {
  if (process.platform !== 'linux') throw new Error(`delaying ${calls} with LD_PRELOAD needs Linux`);
  const library = `${temporaryPath('slow-disk')}.so`;
  const defines = calls === 'reads' ? ['-DSLOW_READS'] : [];
  try {
    execFileSync('cc', ['-O2', '-shared', '-fPIC', ...defines, '-o', library, SOURCE, '-ldl'], { stdio: 'pipe' });
  } catch (error) {
    throw error.code === 'ENOENT' ? new Error(`delaying ${calls} needs a C compiler (cc)`) : error;
  }
  // Calls through io_uring would bypass the library.
  return { LD_PRELOAD: library, UV_USE_IO_URING: '0' };
};
