// `snapshot` and `backup`: store the state on request, and copy that file.
import { basename, dirname, resolve } from 'node:path';
import { RaftError } from '../errors.js';
import type { CallOptions, Waiter } from '../multi/requests/waiter.js';
import { messageOf } from './machine.js';
import type { NodeDriver } from './node-driver.js';
import { checkPath, randomId, refuse } from './options.js';
import { discard, renameDurably, scanRange, verifyFile, writeFile } from './storage/checked-file.js';

/** The default time for writing a snapshot. */
const SNAPSHOT_MS = 10 * 60_000;

/** What a snapshot or a backup holds. */
export interface SnapshotInfo {
  /** The index of its last command. */
  readonly appliedIndex: number;
}

/** Resolves once the latest snapshot has all commands that completed before the call, in the present format. */
export async function takeSnapshot(node: NodeDriver, options: CallOptions): Promise<SnapshotInfo> {
  const { directory, runner, waits } = node;
  const { snapshots } = runner;
  node.checkServing();
  const deadline = waits.deadline(options, SNAPSHOT_MS);
  const commands = await node.reader.read(() => runner.state.commands, waits.deadline(options));
  const { failures } = snapshots;
  const poll = (waiter: Waiter<SnapshotInfo>): void => {
    node.checkServing();
    const { state, machineVersion } = directory.snapshots.latest!.meta;
    if (state.commands >= commands && machineVersion === snapshots.version) {
      waiter.resolve({ appliedIndex: state.commands });
    } else if (snapshots.failures > failures) waiter.reject(new RaftError('RAFT_STORAGE_FAILED', snapshots.problem!));
    else if (!waiter.settled && snapshots.task === undefined) runner.requestSnapshot();
  };
  return waits.poll(deadline, poll, () => `The snapshot was not complete in time.${node.explain()}`);
}

export async function backup(node: NodeDriver, path: string, options: CallOptions): Promise<SnapshotInfo> {
  const { directory, runner, settings } = node;
  const { fs, dir } = settings;
  checkPath('The backup', path);
  const isOwn = resolve(dirname(path)) === resolve(dir) && basename(path).startsWith('raft-');
  if (isOwn || resolve(dirname(path)) === resolve(dir, 'raft-log')) refuse(`${path} is reserved for the node's files`);
  await takeSnapshot(node, options);
  const file = directory.snapshots.latest!;
  const release = directory.snapshots.hold(file);
  const temporary = `${path}.${randomId(settings).toString(16)}.tmp`;
  try {
    await fs.mkdir(dirname(path));
    await writeFile(fs, temporary, scanRange(fs, file.path, 0, Number.POSITIVE_INFINITY));
    await verifyFile(fs, temporary);
    await renameDurably(fs, temporary, path);
    return { appliedIndex: file.meta.state.commands };
  } catch (error) {
    await discard(fs, temporary);
    // If the snapshot is damaged, this replaces it for the next attempt.
    void runner.checkSnapshot();
    const why = messageOf((error as RaftError).diagnosis ?? error);
    throw new RaftError(
      'RAFT_STORAGE_FAILED',
      `Cannot write the backup ${path}: ${why}. The node continues.`,
      0,
      error,
    );
  } finally {
    await release();
  }
}
