// norikv recover DEST --lost NODES, and norikv recover --cancel
import { Command } from 'commander';
import { trimmed } from '../config/text.js';
import { refuseToken } from './arguments.js';
import { addKeyOptions, type BackupKeyFlags } from './backup/keys.js';
import { usageFailure } from './failure.js';
import { quoted } from './output.js';
import { sessionOptions } from './session.js';

/** The global options that the printed next command must repeat, by attribute name. */
const CONNECTION_FLAGS = { endpoints: '--endpoints', certsDir: '--certs-dir', tokenFile: '--token-file' };

interface RecoverFlags extends BackupKeyFlags {
  readonly lost?: readonly string[];
  readonly yes?: true;
  readonly allowEmpty?: true;
  readonly cancel?: true;
}

export const recoverCommand = (): Command =>
  addKeyOptions(new Command('recover'), 'write')
    .description("Store the survivors' data as a backup after a permanent loss of quorum")
    .argument('[dest]', "directory or s3://BUCKET/PREFIX; use that of the cluster's backups, if it has any")
    .option('--lost <NODE,...>', 'all nodes that are permanently lost, or single workers such as db1~3', addNodeIds)
    .option('--yes', 'stop all writes and take the backup; without it, only print the plan')
    .option('--allow-empty', 'give up the keys of Raft groups that have neither a survivor nor a backup')
    .option('--cancel', 'let the survivors accept writes again, and do nothing else')
    .action(async (dest: string | undefined, flags: RecoverFlags, command: Command) => {
      const session = sessionOptions(command);
      const { lost = [] } = flags;
      if (flags.cancel && (dest !== undefined || Object.keys(flags).some((name) => !/^(cancel|certsDir)$/.test(name))))
        throw usageFailure('--cancel takes no destination, and only the connection options');
      if (flags.cancel) return (await import('./recover/run.js')).runCancel(session);
      if (dest === undefined || lost.length === 0) {
        throw usageFailure(
          'a destination and the lost nodes are required, as in `norikv recover /backups/norikv --lost db2,db3`; ' +
            '`norikv status` shows which nodes are down',
        );
      }
      const { runRecover } = await import('./recover/run.js');
      await runRecover(session, {
        dest,
        lost,
        isConfirmed: flags.yes === true,
        allowEmpty: flags.allowEmpty === true,
        keyFlags: flags,
        connectionFlags: connectionFlagsOf(command),
      });
    });

/** Splits at commas and white space. The option may be repeated. */
const addNodeIds = (text: string, earlier: readonly string[] = []): readonly string[] => {
  const ids = trimmed(refuseToken('--lost', text))
    .split(/[\s,]+/)
    .map(trimmed);
  return [...new Set([...earlier, ...ids])].filter((id) => id !== '');
};

const connectionFlagsOf = (command: Command): string[] =>
  Object.entries(CONNECTION_FLAGS).flatMap(([name, flag]) =>
    command.getOptionValueSourceWithGlobals(name) === 'cli' ? [flag, quoted(command.optsWithGlobals()[name])] : [],
  );
