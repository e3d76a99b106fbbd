import { RaftError } from '../errors.js';
import { asRaftError } from '../wal-storage/storage-error.js';
import { OUTCOMES_FILE } from './checks/outcome-log.js';
import type { NodeSettings } from './options.js';
import { type KeptSnapshot, keptSnapshotOf } from './status.js';
import { duplicate } from './storage/checked-file.js';
import { describeKept } from './storage/kept-snapshots.js';
import { NodeDirectory } from './storage/node-directory.js';
import type { SnapshotFile } from './storage/snapshot-store.js';

/**
 * Makes a kept snapshot the latest one of a stopped member, so that its next start applies the later commands again.
 * The log, the vote and the membership stay as they are, so this is safe for Raft.
 *
 * 1. Marks the machine's own disk as invalid, and deletes the recorded outcomes, which the replay may contradict.
 * 2. Gives the kept file the name of a snapshot. A start would still prefer the newer one.
 * 3. Deletes the newer one, and marks the kept ones in between.
 */
export async function rewind(settings: NodeSettings, to: string | undefined): Promise<KeptSnapshot> {
  const { fs, dir } = settings;
  if ((await fs.stat(dir)) === undefined) throw refused(`${dir} does not exist`);
  const directory = await NodeDirectory.open(settings);
  try {
    const file = choose(directory, dir, to);
    const latest = directory.snapshots.latest!;
    if (!directory.kept.hasLog(file)) {
      throw refused(
        `The log no longer has the commands after ${file.path}. Rewind another member, and replace this one. If none ` +
          `has them, the file is only a backup for restoreFrom, without any command after ${file.meta.state.commands}`,
      );
    }
    await directory.snapshots.verify(file);
    await directory.updateIdentity({ isRestoring: true, isRewound: true, disputed: [], outvoted: null });
    const outcomes = `${dir}/${OUTCOMES_FILE}`;
    if ((await fs.stat(outcomes)) !== undefined) await fs.unlink(outcomes);
    const path = `${dir}/raft-snapshot-${file.meta.mark.index}`;
    await duplicate(fs, file.path, `${path}.tmp`);
    await fs.rename(`${path}.tmp`, path);
    await fs.syncDir(dir);
    if (latest.path !== path) await fs.unlink(latest.path);
    await directory.kept.markRewound(file);
    await fs.syncDir(dir);
    return keptSnapshotOf(file, true);
  } catch (error) {
    throw asRaftError(error);
  } finally {
    await directory.log.close();
  }
}

function choose({ identity, kept, snapshots }: NodeDirectory, dir: string, to: string | undefined): SnapshotFile {
  if (identity === undefined || snapshots.latest === undefined || kept.files.length === 0) {
    throw refused(`${dir} has no kept snapshot. Check the path, or replace this member`);
  }
  const file = to === undefined ? undefined : kept.find(to);
  if (file !== undefined) return file;
  const choices = kept.files.map((each) => describeKept(each) + (kept.hasLog(each) ? '' : ' without its log'));
  throw refused(
    `Set the option "to" to the last of these that was taken before any wrong code ran, or replace this member if none was: ${choices.join(', ')}`,
  );
}

function refused(why: string): RaftError {
  return new RaftError('RAFT_INVALID_OPTION', `${why}. RaftNode.rewind changed nothing.`);
}
