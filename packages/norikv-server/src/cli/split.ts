// norikv split
import { Command, Option } from 'commander';
import { SPLIT_GROUPS_MAX } from '../domain/cluster/split-state.js';
import { parseInteger } from './arguments.js';
import { sessionOptions } from './session.js';

interface SplitFlags {
  readonly groups?: string;
  readonly force?: true;
  readonly cancel?: true;
}

export const splitCommand = (): Command =>
  new Command('split')
    .description("Split the cluster's only Raft group into many while it serves; this cannot be undone")
    .option(
      '--groups <N>',
      `number of new Raft groups, 2 to ${SPLIT_GROUPS_MAX} (default: three for each worker, and at least 24)`,
    )
    .option('--force', 'also split a cluster that was configured with replication-groups 1')
    .addOption(
      new Option('--cancel', 'stop a split, and keep the cluster from ever splitting by itself').conflicts([
        'groups',
        'force',
      ]),
    )
    .action(async (flags: SplitFlags, command: Command) => {
      const session = sessionOptions(command);
      const groups = flags.groups === undefined ? 0 : parseInteger('--groups', flags.groups, 2, SPLIT_GROUPS_MAX);
      const { runSplit } = await import('./split/run.js');
      await runSplit(session, { groups, force: flags.force === true, cancel: flags.cancel === true });
    });
