import { encryptedFileSystem, generateEncryptionKey } from 'nori-io';
import { loadKeyHasher } from 'norikv-protocol';
import { OWNER_ONLY } from '../../adapters/storage/data-dir.js';
import { removeTree } from '../../adapters/storage/remove-tree.js';
import { Router } from '../../core/requests/router.js';
import type { KeyRow } from '../key-row.js';
import type { BackupReader } from '../repository/backup.js';
import { allGroups, checkFeatureLevel, inBatches } from './archived-groups.js';
import { GroupReplay } from './group-replay.js';
import type { LiveKeys } from './live-keys.js';
import { PreparedTxns } from './prepared-txns.js';
import { asRestoreError } from './restore-error.js';
import type { RestoreEnvironment } from './scratch-storage.js';

/** How much of the backup is replayed at a time, unless a single group is larger. */
export const REPLAY_BYTES = 32 * 1024 * 1024;
const BATCH_BYTES = 256 * 1024;
const BATCH_ROWS_MAX = 1024;

export interface ReadKeysOptions extends RestoreEnvironment {
  readonly reader: BackupReader;
  /** Undefined or empty: all keys. */
  readonly prefix: Uint8Array | undefined;
  /** Belongs to the caller, and must not be shared. The replay creates a folder in it, and removes that again. */
  readonly tempDir: string;
}

/**
 * Yields the keys that were live at a backup's cut: group by group in descending order, and in key order within a
 * group. The rows stay valid.
 * @throws BackupError
 */
export async function* readKeys(options: ReadKeysOptions): AsyncGenerator<readonly KeyRow[], void> {
  const { reader, prefix, signal } = options;
  const { backup } = reader;
  checkFeatureLevel(backup);
  // This key is never stored, so the tables that a killed command leaves behind are unreadable.
  const fs = encryptedFileSystem(options.fs, generateEncryptionKey());
  const only = prefix && new Router(await loadKeyHasher(), backup.groupOfShard).groupOfPrefix(prefix);
  const groups = only === undefined ? allGroups(backup.groupCount).reverse() : [only];
  const dir = `${options.tempDir}/replay`;
  const dirs = { tables: `${dir}/tables`, incoming: `${dir}/incoming` };
  const txns = new PreparedTxns(backup);
  try {
    for (const batch of inBatches(backup, groups, REPLAY_BYTES)) {
      let replay: GroupReplay | undefined;
      try {
        await fs.mkdir(dir, OWNER_ONLY);
        replay = await GroupReplay.run({ ...options, fs, txns }, dirs, batch);
        for (const group of batch) {
          for (const rows of rowsOf(replay.liveKeys(group, options.clock.now(), prefix))) {
            signal?.throwIfAborted();
            yield rows;
          }
        }
      } finally {
        await replay?.storage.close().catch(() => {});
        await removeTree(fs, dir);
      }
    }
  } catch (error) {
    throw asRestoreError(error, `Cannot replay backup ${backup.id} in ${options.tempDir}`, signal);
  }
}

function* rowsOf(keys: LiveKeys): Generator<readonly KeyRow[], void> {
  try {
    let rows: KeyRow[] = [];
    let bytes = 0;
    while (keys.next()) {
      const key = keys.key();
      const { value, term, index, expiresAtMs } = keys.entry();
      rows.push({ key, value, version: { term, index }, expiresAtMs });
      bytes += key.length + value.length;
      if (bytes < BATCH_BYTES && rows.length < BATCH_ROWS_MAX) continue;
      yield rows;
      rows = [];
      bytes = 0;
    }
    if (rows.length > 0) yield rows;
  } finally {
    keys.close();
  }
}
