// norikv restore: writes a plan for a new cluster, or one node's data directory from a backup.
import { Command, Option } from 'commander';
import { addKeyOptions } from './backup/keys.js';
import { usageFailure } from './failure.js';
import { addSettingOptions } from './node-options.js';
import type { RestoreFlags } from './restore/run.js';
import { outputFormatOf } from './session.js';

/** What each node chooses for itself. */
const NODE_OPTIONS = [
  'dataDir',
  'nodeId',
  'dataEncryptionKeyFile',
  'dataEncryptionKeyCommand',
  'dataEncryptionKeyOnce',
  'dataUnencrypted',
];
/** What a plan fixes. */
const PLAN_OPTIONS = ['members', 'at', 'usersAt', 'replicationGroups', 'replace', 'replaceCluster', 'copy'];

export const restoreCommand = (): Command =>
  addSettingOptions(addKeyOptions(new Command('restore'), 'read'), ['data-dir', 'node-id'])
    .description('Restore a backup as a new cluster: of one node, or of many with --members and then --plan')
    .argument('<DEST>', 'the backups: a directory, or s3://BUCKET/PREFIX')
    .addOption(
      new Option(
        '--members <ID[=ZONE][:WORKERS],...>',
        'print a plan for a cluster of these nodes, and restore nothing',
      ).conflicts(NODE_OPTIONS),
    )
    .addOption(new Option('--plan <FILE>', "restore this node's share of that plan").conflicts(PLAN_OPTIONS))
    .option('--at <ID|TIME>', 'the backup with this ID, or the last one at or before this time (default: the latest)')
    .option('--users-at <ID|TIME>', 'take the users of this backup (default: of the latest, or none with --copy)')
    .option('--replication-groups <N>', "number of Raft groups, 1 to 1024 (default: the backup's, if it was a choice)")
    .option('--replace', "take the former cluster's place: for its clients and its backups, and stop its nodes")
    .option('--replace-cluster <ID>', 'like --replace, and names that cluster; confirms going back behind its restore')
    .addOption(
      new Option(
        '--copy',
        'make a separate cluster without users, as for staging, and record nothing in DEST',
      ).conflicts(['replace', 'replaceCluster']),
    )
    .option('--dry-run', 'verify the backup and check that the command would succeed, but change nothing')
    .option('--check-data-key', "with --members, also check this machine's data key, as the nodes will")
    .option('--data-encryption-key-file <FILE>', "encrypts the new directory (default: the node's encryption-key-file)")
    .option('--data-encryption-key-command <COMMAND>', "prints those keys (default: the node's encryption-key-command)")
    .option('--data-encryption-key-once', 'use that key without fetching it twice; it must be stored elsewhere')
    .option('--data-unencrypted', 'write plaintext, although the cluster of the backup was encrypted at rest')
    .action(async (destination: string, flags: RestoreFlags, command: Command) => {
      const output = outputFormatOf(command);
      if (flags.checkDataKey && flags.members === undefined) throw usageFailure('--check-data-key needs --members');
      if (flags.plan === undefined && !flags.replace && flags.replaceCluster === undefined && !flags.copy) {
        throw usageFailure(
          "add --replace if the new cluster takes the place of the backup's cluster, or --copy for a separate one " +
            'without its users',
        );
      }
      const { runRestore } = await import('./restore/run.js');
      await runRestore(destination, flags, output);
    });
