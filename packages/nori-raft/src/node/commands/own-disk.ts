// What a start does for a machine that stores its state itself.
import { RaftError } from '../../errors.js';
import { type Machine, messageOf } from '../machine.js';
import type { NodeSettings } from '../options.js';
import type { MachineSnapshots } from './machine-snapshots.js';

/** The last command that the machine has stored. 0 for a machine in memory. */
export async function readStoredIndex(machine: Machine): Promise<number> {
  const stored: unknown = await machine.appliedIndex?.();
  const index = Number(stored ?? 0);
  if (Number.isSafeInteger(index) && index >= 0) return index;
  throw new RaftError('RAFT_MISUSE', `machine.appliedIndex() must return an integer, not this ${typeof stored}.`);
}

/**
 * The machine's files may hold the only copy of what an earlier `snapshot` has omitted.
 * @returns the warning that names the backup
 */
export async function saveBeforeRewind(
  { fs, dir }: NodeSettings,
  machine: Machine,
  snapshots: MachineSnapshots,
): Promise<string> {
  try {
    const path = `${dir}/raft-replaced-${await readStoredIndex(machine)}`;
    if ((await fs.stat(path)) === undefined) await snapshots.saveAs(path);
    return `The rewind replaces the machine's files. Until you delete it, ${path} is their backup.`;
  } catch (error) {
    const message =
      `Cannot save the machine's files before the rewind replaces them: ${messageOf(error)}. Fix the cause, or ` +
      'move those files away, and restart the node.';
    throw new RaftError('RAFT_GROUP_FAILED', message, 0, error);
  }
}

/** Such a machine is not restored at a start, so `restore` converts nothing. */
export const unconvertedWarning = (from: number, to: number): string =>
  `machine.snapshotVersion has changed from ${from} to ${to}, but restore() is not called for a machine with its own ` +
  'disk. Unless the machine has converted its files itself, its state is wrong: stop the node, and let ' +
  'RaftNode.rewind rebuild them.';
