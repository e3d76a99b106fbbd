// norikv restore: writes the data directory of a new one-node cluster from a backup.
import { randomBytes } from 'node:crypto';
import { Command } from 'commander';
import type { Keyring } from 'nori-io';
import type { Backup, BackupReader } from '../backup/repository/backup.js';
import type { DoubtfulTxn } from '../backup/restore/prepared-txns.js';
import { checkRestoreKeys } from '../backup/source-encryption.js';
import { refuseStrayKeyVariable } from '../config/key-source.js';
import type { LoadedConfig, SettingSource } from '../config/load.js';
import { SHARD_COUNT } from '../domain/cluster/groups.js';
import { toHex } from '../domain/codec/hex.js';
import { displayKey } from '../domain/display-text.js';
import { addKeyOptions, type BackupKeyFlags } from './backup/keys.js';
import { CommandFailure, usageFailure } from './failure.js';
import { addSettingOptions, loadNodeConfig } from './node-options.js';
import { writeResult } from './output.js';
import { outputFormatOf } from './session.js';
import { StopSignal } from './stop-signal.js';
import { formatBytes } from './units.js';

interface RestoreFlags extends BackupKeyFlags, Readonly<Record<string, unknown>> {
  readonly at?: string;
  readonly dataEncryptionKeyFile?: string;
  readonly dataEncryptionKeyCommand?: string;
  readonly dataEncryptionKeyOnce?: true;
  readonly dataUnencrypted?: true;
  readonly replace?: boolean;
}

/** The result, as `-o json` prints it. */
interface Restored {
  readonly backup: string;
  readonly time: string;
  readonly dataDir: string;
  readonly nodeId: string;
  readonly clusterId: string;
  /** Null without `--replace`. */
  readonly replacesClusterId: string | null;
  readonly groups: number;
  readonly backupGroups: number;
  readonly bytes: number;
  readonly users: number;
  readonly startCommand: string;
  /** Only for a recovery that has any. */
  readonly doubtfulTransactions?: readonly Doubt[];
}

/** A {@link DoubtfulTxn}, with its keys as text. */
type Doubt = Omit<DoubtfulTxn, 'keys'> & { readonly keys?: readonly string[] };

const DOUBTS_SHOWN_MAX = 20;
const KEYS_SHOWN_MAX = 3;

export const restoreCommand = (): Command =>
  addSettingOptions(addKeyOptions(new Command('restore'), 'read'), ['data-dir', 'node-id'])
    .description('Write the data directory of a new one-node cluster from a backup')
    .argument('<DEST>', 'the backups: a directory, or s3://BUCKET/PREFIX')
    .option('--at <ID|TIME>', 'the backup with this ID, or the last one at or before this time (default: the latest)')
    .option('--replication-groups <N>', "number of Raft groups, 1 to 1024 (default: the backup's, but 24 for 1024)")
    .option('--replace', 'let running clients of the former cluster accept the new one')
    .option('--data-encryption-key-file <FILE>', "encrypts the new directory (default: the node's encryption-key-file)")
    .option('--data-encryption-key-command <COMMAND>', "prints those keys (default: the node's encryption-key-command)")
    .option('--data-encryption-key-once', 'use that key without fetching it twice; it must be stored elsewhere')
    .option('--data-unencrypted', 'write plaintext, although the cluster of the backup was encrypted at rest')
    .action(async (destination: string, flags: RestoreFlags, command: Command) => {
      const output = outputFormatOf(command);
      // A restore listens nowhere, so it accepts addresses that the node's own flags will secure.
      const loaded = await loadNodeConfig({
        ...flags,
        encryptionKeyFile: undefined,
        encryptionKeyCommand: undefined,
        insecure: true,
      });
      const { withBackup } = await import('./backup/reader.js');
      const { restored, ownerNote } = await withBackup(destination, flags, (reader) => restore(reader, flags, loaded));
      const { backup, time, nodeId, clusterId, groups, bytes, users } = restored;
      await writeResult(output, {
        json: restored,
        table: {
          BACKUP: backup,
          TIME: time,
          NODE: nodeId,
          CLUSTER: clusterId,
          GROUPS: String(groups),
          SIZE: formatBytes(bytes),
          USERS: String(users),
        },
        plain: describe(restored, ownerNote, sourceOf(loaded, 'node-id') === 'default'),
      });
    });

const restore = async (
  reader: BackupReader,
  flags: RestoreFlags,
  loaded: LoadedConfig,
): Promise<{ readonly restored: Restored; readonly ownerNote: string | undefined }> => {
  const { formatTime } = await import('./backup/time.js');
  const { encryptedFileSystem, nodeFileSystem, systemClock: clock } = await import('nori-io');
  const { limitGarbage } = await import('../adapters/process/garbage-limit.js');
  const { restoreBackup } = await import('../backup/restore/restore.js');
  const { successorId } = await import('../domain/cluster/cluster-id.js');
  const { planOwnerChange } = await import('./backup/ownership.js');
  const { describeTransfer, ProgressLine } = await import('./backup/progress.js');

  const { backup } = reader;
  const { dataDir, nodeId } = loaded.config;
  const groupCount = groupCountOf(backup, loaded);
  const clusterId = flags.replace ? successorId(backup.clusterId, randomBytes) : toHex(randomBytes(16));
  const dataKeys = await loadDataKeys(flags, loaded);
  if (dataKeys === undefined) refuseStrayKeyVariable(process.env, 'NORIKV_');
  checkRestoreKeys(backup, dataKeys, flags.dataUnencrypted === true);
  const fs = encryptedFileSystem(nodeFileSystem, dataKeys);
  const owner = await planOwnerChange(dataDir);
  process.umask(0o077);
  limitGarbage();

  const stop = new AbortController();
  void new StopSignal().received.then((name) =>
    stop.abort(new CommandFailure('CANCELLED', `The restore was stopped by ${name}. Nothing was restored.`)),
  );
  const line = new ProgressLine();
  if (groupCount !== backup.groupCount) {
    line.note(
      `Changing the number of Raft groups from ${backup.groupCount} to ${groupCount}. ` +
        `--replication-groups ${backup.groupCount} would keep it.`,
    );
  }
  if (backup.keyId !== undefined && dataKeys?.current === undefined && !flags.dataUnencrypted) {
    line.note(`WARNING: The backup is encrypted, but ${dataDir} will not be. --data-encryption-key-file encrypts it.`);
  }
  const startMs = clock.monotonic();
  const { bytes, users, doubtfulTxns } = await restoreBackup({
    reader,
    dataDir,
    nodeId,
    groupCount,
    clusterId,
    fs,
    clock,
    signal: stop.signal,
    onProgress: ({ doneBytes, totalBytes }) =>
      line.update(() => `Restoring: ${describeTransfer(doneBytes, totalBytes, clock.monotonic() - startMs)}`),
    beforeCommit: owner?.apply,
  }).finally(() => line.end());

  const restored: Restored = {
    backup: backup.id,
    time: formatTime(backup.timeMs),
    dataDir,
    nodeId,
    clusterId,
    replacesClusterId: flags.replace ? backup.clusterId : null,
    groups: groupCount,
    backupGroups: backup.groupCount,
    bytes,
    users,
    startCommand: startCommandOf(loaded, flags),
    ...(doubtfulTxns && { doubtfulTransactions: doubtfulTxns.map(doubtOf) }),
  };
  return { restored, ownerNote: ownerNoteOf(dataDir, owner?.uid) };
};

const loadDataKeys = async (flags: RestoreFlags, { config }: LoadedConfig): Promise<Keyring | undefined> => {
  const { assertKeyRetrievable, keySourceOf, loadEncryptionKeys } = await import(
    '../adapters/credentials/encryption-keys.js'
  );
  const given = { file: flags.dataEncryptionKeyFile, command: flags.dataEncryptionKeyCommand };
  const isGiven = (given.file ?? given.command) !== undefined;
  const source = { ...(isGiven ? given : keySourceOf(config)), ...(flags.dataEncryptionKeyOnce && { once: true }) };
  const options = { outside: config.dataDir, ...(isGiven && { option: 'data-encryption-key' }) };
  const keys = await loadEncryptionKeys(source, options);
  await assertKeyRetrievable(source, keys, options);
  if (flags.dataUnencrypted && keys?.current !== undefined) {
    throw usageFailure("--data-unencrypted contradicts the data key in the options or the node's configuration");
  }
  return keys;
};

const sourceOf = ({ resolved }: LoadedConfig, key: string): SettingSource['kind'] =>
  resolved.find(({ setting }) => setting.key === key)!.source.kind;

/**
 * The configured number of groups, or else the backup's. One group per shard was the only layout of the first release,
 * so it is rarely a choice, and it makes a cluster much slower to replicate.
 */
const groupCountOf = (backup: Backup, loaded: LoadedConfig): number =>
  loaded.config.hasDefaultGroups && backup.groupCount !== SHARD_COUNT
    ? backup.groupCount
    : loaded.config.replicationGroups!;

const quoted = (word: string): string => (/^[\w%+,./:=@-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

/** Repeats the flags that the node needs to find the directory. */
const startCommandOf = (loaded: LoadedConfig, flags: RestoreFlags): string => {
  const { dataDir, nodeId } = loaded.config;
  const words = [
    ...(flags.config === undefined ? [] : ['--config', loaded.file!]),
    ...(sourceOf(loaded, 'data-dir') === 'file' ? [] : ['--data-dir', dataDir]),
    ...(['flag', 'env'].includes(sourceOf(loaded, 'node-id')) ? ['--node-id', nodeId] : []),
    ...(flags.dataEncryptionKeyFile === undefined ? [] : ['--encryption-key-file', flags.dataEncryptionKeyFile]),
    ...(flags.dataEncryptionKeyCommand === undefined ? [] : ['--encryption-key-command', 'COMMAND']),
  ];
  return ['norikv', 'start', ...words.map(quoted)].join(' ');
};

const ownerNoteOf = (dataDir: string, uid: number | undefined): string | undefined => {
  if (uid !== undefined) return `The files belong to user ${uid}, like the directory. Run the node as that user.`;
  if (process.geteuid?.() !== 0 || process.env.SUDO_USER === undefined) return undefined;
  return `The files belong to root. For a node that runs as another user: sudo chown -R USER: ${quoted(dataDir)}`;
};

const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`;

const doubtOf = (txn: DoubtfulTxn): Doubt =>
  txn.kind === 'undecided' ? { ...txn, keys: txn.keys.map(displayKey) } : txn;

const describeDoubt = ({ home, group, keys }: Doubt): string => {
  if (keys === undefined) return `  Committed in Raft group ${home}, but its writes to group ${group} are lost.`;
  const shown = keys.slice(0, KEYS_SHOWN_MAX).join(', ') + (keys.length > KEYS_SHOWN_MAX ? ', ...' : '');
  return `  Undecided in Raft group ${home}, so its writes to group ${group} were dropped: ${shown}`;
};

const describeDoubts = (doubts: readonly Doubt[]): string =>
  [
    'These transactions may be applied in part. An undecided one is safe if its deciding group kept its quorum:',
    ...doubts.slice(0, DOUBTS_SHOWN_MAX).map(describeDoubt),
    ...(doubts.length > DOUBTS_SHOWN_MAX
      ? [`  ... and ${doubts.length - DOUBTS_SHOWN_MAX} more (-o json lists all)`]
      : []),
  ].join('\n');

const describe = (restored: Restored, ownerNote: string | undefined, isDefaultId: boolean): string => {
  const { backup, time, dataDir, nodeId, clusterId, replacesClusterId, groups, bytes, users } = restored;
  return [
    `Restored backup ${backup} of ${time} to ${dataDir}: ` +
      `${formatBytes(bytes)} in ${counted(groups, 'Raft group')}, and ${counted(users, 'user')}.`,
    `Node ${nodeId} is the only member of the new cluster ${clusterId}.`,
    isDefaultId ? `${nodeId} is the default ID. For a node with another ID, restore again with --node-id.` : undefined,
    replacesClusterId === null
      ? 'Clients that are still running refuse a new cluster until they are restarted.'
      : `It replaces cluster ${replacesClusterId}. Stop all nodes of that cluster first.`,
    users === 0 ? undefined : 'Tokens, grants and users that were removed after the backup are valid again.',
    restored.doubtfulTransactions && describeDoubts(restored.doubtfulTransactions),
    'Point scheduled backups to a new destination: this one belongs to the former cluster.',
    ownerNote,
    'Start the node, and then any other nodes with empty data directories:',
    `  ${restored.startCommand}`,
  ]
    .filter((line) => line !== undefined)
    .join('\n');
};
