// norikv import: writes the rows of a JSON Lines file or JSON array.
import { Command } from 'commander';
import { parsePath, takePrefix } from './arguments.js';
import { sessionOptions } from './session.js';
import { parseTempDir } from './transfer/temp-dir.js';

interface ImportFlags {
  readonly prefix?: string;
  readonly ifAbsent?: boolean;
  readonly partial?: boolean;
  readonly dryRun?: boolean;
  readonly tempDir?: string;
}

export const importCommand = (): Command =>
  new Command('import')
    .description('Validate a file that `norikv export` has written, and then write its keys')
    .argument('<file>', 'JSON Lines or a JSON array; - for stdin')
    .option('--prefix <TEXT>', 'import only keys with this prefix', takePrefix)
    .option('--if-absent', 'do not overwrite existing keys')
    .option('--partial', 'accept a part of an export, such as one that was filtered, split or cut off')
    .option('--dry-run', 'only validate and count the rows, without contacting a node')
    .option('--temp-dir <DIR>', "where to keep a copy of stdin or a pipe (default: the system's temporary directory)")
    .action(async (file: string, flags: ImportFlags, command: Command) => {
      const session = sessionOptions(command);
      const options = {
        path: parsePath('FILE', file),
        prefix: flags.prefix ?? '',
        ifAbsent: flags.ifAbsent === true,
        isPartial: flags.partial === true,
        isDryRun: flags.dryRun === true,
        tempDir: parseTempDir(flags.tempDir),
      };
      const { runImport } = await import('./transfer/run-import.js');
      await runImport(options, session);
    });
