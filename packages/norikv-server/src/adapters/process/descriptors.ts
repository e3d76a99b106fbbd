// Paths that name a descriptor of this process on Linux, such as /dev/fd/3, /dev/stdin and those of `<(command)`.
import { readdirSync, readFileSync, readlinkSync, realpathSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';

/** The kernel's limit. */
const LINKS_MAX = 40;

/** The descriptor that a path names, also through symbolic links. */
export const descriptorOf = (given: string): number | undefined => {
  try {
    const own = realpathSync.native('/proc/self');
    let path = resolve(given);
    for (let links = 0; links < LINKS_MAX; links++) {
      const dir = realpathSync.native(dirname(path));
      if (dir.replace(/\/task\/\d+/, '') === `${own}/fd`) return Number(basename(path));
      path = resolve(dir, readlinkSync(path));
    }
  } catch {
    // It is missing, or no link.
  }
  return undefined;
};

const writesTo = (fd: string, pipe: string): boolean => {
  try {
    const isSame = readlinkSync(`/proc/self/fd/${fd}`) === pipe;
    return isSame && /^flags:\s*\d*[12]$/m.test(readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8'));
  } catch {
    return false;
  }
};

/**
 * Whether a descriptor can be an input. If the caller has not passed it, its number may belong to the event loop, or to
 * a pipe that this process writes itself, whose end would never come.
 */
export const isInput = (fd: number): boolean => {
  try {
    const target = readlinkSync(`/proc/self/fd/${fd}`);
    if (!target.startsWith('pipe:')) return !target.startsWith('anon_inode:');
    return !readdirSync('/proc/self/fd').some((other) => writesTo(other, target));
  } catch {
    return false;
  }
};
