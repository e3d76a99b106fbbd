// norikv export: the keys of a cluster or a backup, as JSON Lines on stdout.
import { Command } from 'commander';
import { takePrefix, takeText } from './arguments.js';
import { addKeyOptions, type BackupKeyFlags } from './backup/keys.js';
import { usageFailure } from './failure.js';
import { restrictOutput } from './output.js';
import { boundsOf, type RangeFlags } from './range-flags.js';
import { sessionOptions } from './session.js';
import { parseTempDir } from './transfer/temp-dir.js';

interface ExportFlags extends BackupKeyFlags, RangeFlags {
  readonly snapshot?: boolean;
  readonly salvage?: boolean;
  readonly from?: string;
  readonly at?: string;
  readonly tempDir?: string;
}

export const exportCommand = (): Command =>
  addKeyOptions(new Command('export'), 'read')
    .description('Print keys with their values and expiry as JSON Lines, from the cluster or from a backup')
    .option('--prefix <TEXT>', 'export only keys with this prefix', takePrefix)
    .option('--start <KEY>', 'export only keys from this one upwards', takeText('--start'))
    .option('--end <KEY>', 'export only keys below this one', takeText('--end'))
    .option('--after <KEY>', 'continue an export after this key, which was its last', takeText('--after'))
    .option('--snapshot', "read the cluster's keys at one instant (default); a backup always has one instant")
    .option('--no-snapshot', 'read each page from current data, so that the export outlasts the loss of a node')
    .option('--salvage', 'read damaged replicas too, and list the ranges that none can read; needs an admin')
    .option('--from <DEST>', 'read this backup repository instead of the cluster')
    .option('--at <ID|TIME>', 'with --from: this backup, or the last one at or before this time (default: the latest)')
    .option('--temp-dir <DIR>', "with --from: where to unpack the backup (default: the system's temporary directory)")
    .action(async (flags: ExportFlags, command: Command) => {
      const { prefix, start, after, end, snapshot, salvage, from, at, tempDir, ...keyFlags } = flags;
      const session = sessionOptions(command);
      if (salvage && (snapshot || from !== undefined)) {
        throw usageFailure("--salvage reads the cluster's replicas one by one, so it excludes --snapshot and --from");
      }
      if (at !== undefined && from === undefined) {
        throw usageFailure('--at requires --from DEST, because only a backup has earlier states');
      }
      if (from === undefined && (keyFlags.encryptionKeyFile ?? keyFlags.encryptionKeyCommand) !== undefined) {
        throw usageFailure('an encryption key requires --from DEST; it decrypts a backup, and the export is plaintext');
      }
      if (from === undefined && (tempDir !== undefined || keyFlags.unencrypted)) {
        throw usageFailure('--temp-dir and --unencrypted require --from DEST');
      }
      const range = { prefix: prefix ?? '', bounds: boundsOf({ start, after, end }) };
      const backup = from === undefined ? undefined : { ...keyFlags, from, at, tempDir: parseTempDir(tempDir) };
      restrictOutput();
      const { runExport } = await import('./transfer/run-export.js');
      await runExport(range, backup ?? (salvage ? 'salvage' : snapshot === false ? 'scan' : 'snapshot'), session);
    });
