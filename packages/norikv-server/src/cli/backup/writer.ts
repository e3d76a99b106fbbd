// Opens a repository's writer for this process.
import { randomBytes } from 'node:crypto';
import { readFile, readlink } from 'node:fs/promises';
import { hostname } from 'node:os';
import { systemClock } from 'nori-io';
import type { BackupWriter } from '../../backup/repository/backup.js';
import type { LeaseOptions } from '../../backup/repository/lease.js';
import { openWriter, type WriterOptions } from '../../backup/repository/writer.js';
import type { ObjectStore } from '../../backup/stores/object-store.js';
import { writeError } from '../output.js';

/**
 * Prints the writer's notices on stderr. A process must have only one writer open per repository.
 * @param signal ends the wait for an expired lock
 */
export const openSystemWriter = async (
  store: ObjectStore,
  clusterId?: string,
  signal?: AbortSignal,
  options?: Pick<
    WriterOptions,
    'key' | 'keys' | 'verifyAgeMs' | 'onNotice' | 'onVerifying' | 'sequenceAbove' | 'beforeCommit'
  >,
): Promise<BackupWriter> =>
  openWriter(store, {
    clusterId,
    ...(await systemLeaseOptions()),
    ...(signal && { signal }),
    ...options,
  });

export const systemLeaseOptions = async (): Promise<LeaseOptions> => ({
  clock: systemClock,
  randomBytes,
  holder: { host: hostname(), pid: process.pid, pidScope: await pidScope(), isAlive },
  onNotice: writeError,
});

/** Containers can share a host name without seeing each other's processes. Blank outside Linux. */
const pidScope = async (): Promise<string> => {
  const parts = [readFile('/proc/sys/kernel/random/boot_id', 'utf8'), readlink('/proc/self/ns/pid')];
  return (await Promise.all(parts.map((part) => part.catch(() => '')))).map((part) => part.trim()).join(' ');
};

const isAlive = (pid: number): boolean => {
  // A restarted container gives its command the ID that the killed one had.
  if (pid === process.pid) return false;
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ESRCH';
  }
};
