// A record is synced before it is published, but a disk that ignores syncs can still lose it in a power failure.
import { dirname } from 'node:path';
import { IoError } from '../io-error.js';
import { probeHeld } from './held-file.js';
import { isLocal } from './local-file-system.js';
import { listSiblings, showsLiveness } from './lock-names.js';
import type { DamagedLock } from './lock-record.js';

/**
 * Resolves if the files beside the lock at `path` show that nobody holds the unreadable record `found`. No socket or
 * held file may be in use, and one of these must apply:
 *
 * - Windows and macOS: a held file names the record's inode. Any other may be older than a holder that has none.
 * - Linux, on a local disk, where holders of all releases listen: there is a dead socket, or the record is zeroed.
 *   Otherwise the file may be another program's.
 * @throws IoError `IO_LOCKED`
 */
export async function requireAbandoned(path: string, found: DamagedLock): Promise<void> {
  const siblings = (await listSiblings(path)).filter(showsLiveness);
  const states = await Promise.all(siblings.map(({ name }) => probeHeld(path, name)));
  if (states.includes('held')) {
    throw new IoError('IO_LOCKED', `Cannot lock ${path}: a running process holds it, but its record is damaged`, {
      path,
    });
  }
  if (!states.includes('unknown')) {
    if (siblings.some(({ inode }) => inode === found.inode)) return;
    if ((siblings.length > 0 || found.content === 'zeros') && (await isLocal(dirname(path)))) return;
  }
  const what =
    found.content === 'empty'
      ? 'the file is empty, so it is damaged or a LevelDB or RocksDB lock'
      : 'the file is damaged, or is not a nori-io lock file';
  const message = `Cannot lock ${found.path}: ${what}. If no program uses the directory, remove this file and try again`;
  throw new IoError('IO_LOCKED', message, { path: found.path, isDamaged: true });
}
