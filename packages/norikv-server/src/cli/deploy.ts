// norikv deploy, rehearse and restore-cluster: they work on the machines of a directory of `norikv prepare`, over ssh.
import { Command, Option } from 'commander';
import { asWord, shown, trimmed } from '../config/text.js';
import { parseInteger, parsePath } from './arguments.js';
import type { FleetOptions } from './deploy/fleet.js';
import { usageFailure } from './failure.js';

interface FleetFlags {
  readonly without?: readonly string[];
  readonly allowOlder?: true;
  readonly waitS?: string;
  readonly dryRun?: true;
  readonly archive?: string;
}

const addWithout = (command: Command): Command =>
  command.option(
    '--without <ID,...>',
    'leave out the machines of these nodes',
    (list: string, earlier: readonly string[] = []) => [...earlier, ...list.split(/[\s,]+/).filter(Boolean)],
  );

const addChangeOptions = (command: Command): Command =>
  addWithout(command)
    .option('--archive <FILE>', 'install this archive of norikv where no node runs')
    .option('--dry-run', 'check the machines, print the steps, and stop')
    .option('--allow-older', "replace the machines' secrets and settings by those of an older copy of the directory")
    .option('--wait-s <N>', 'how long to wait for a node', '600');

const fleetOptions = (flags: FleetFlags): FleetOptions => ({
  without: flags.without ?? [],
  allowsOlder: flags.allowOlder === true,
  waitMs: 1000 * parseInteger('--wait-s', flags.waitS ?? '600', 0, 604_800),
  isDryRun: flags.dryRun === true,
  archive: flags.archive === undefined ? undefined : parsePath('--archive', flags.archive),
});

interface DeployFlags extends FleetFlags {
  readonly start: boolean;
  readonly restart?: true;
  readonly downgrade?: true;
}

export const deployCommand = (): Command =>
  addChangeOptions(new Command('deploy'))
    .description("Install this directory's folders on their machines, and start the nodes")
    .option('--restart', 'also restart the running nodes, one at a time, and install --archive there')
    .option('--downgrade', 'allow an --archive that is older than the installed release')
    .addOption(new Option('--no-start', 'start no node').conflicts('restart'))
    .action(async (flags: DeployFlags) => {
      if (flags.downgrade && flags.archive === undefined) throw usageFailure('--downgrade needs --archive');
      const request = { starts: flags.start, restarts: flags.restart === true, downgrades: flags.downgrade === true };
      const { withFleet } = await import('./deploy/fleet.js');
      const { deploy } = await import('./deploy/deploy.js');
      await withFleet(fleetOptions(flags), (fleet) => {
        fleet.reportStops();
        return deploy(fleet, request);
      });
    });

const FROM = '--from <DEST>';

export const rehearseCommand = (): Command =>
  addWithout(new Command('rehearse'))
    .description('Test this directory against the cluster, and restore the latest backup into a temporary node')
    .option('--get <KEY>', 'print the value that this key has in the backup')
    .option(FROM, "read these backups from this machine, and use no ssh (default: the backup job's)")
    .action(async (flags: FleetFlags & { readonly get?: string; readonly from?: string }) => {
      const { rehearse } = await import('./deploy/rehearse.js');
      await rehearse(fleetOptions(flags), flags);
    });

interface RestoreFlags extends FleetFlags {
  readonly at?: string;
  readonly usersAt?: string;
  readonly from?: string;
  readonly copy?: true;
  readonly confirm?: string;
  readonly lastBackup: boolean;
  readonly discardOldData?: true;
  readonly switchTo?: string;
}

/** The last 16 digits are those of every successor too, so they identify no cluster. */
const parseClusterId = (option: string, text: string | undefined): string | undefined => {
  if (text === undefined || /^[0-9a-f]{8,32}$/.test(asWord(text))) return text && asWord(text);
  throw usageFailure(`${option}: ${shown(text)} is not allowed; allowed: a cluster ID, or its first 8 digits or more`);
};

export const restoreClusterCommand = (): Command =>
  addChangeOptions(new Command('restore-cluster'))
    .description("Replace the cluster on this directory's machines by one from a backup; repeat it to resume")
    .option('--at <ID|TIME>', 'the backup with this ID, or the last one at or before this time (default: the latest)')
    .option('--users-at <ID|TIME>', 'take the users of this backup (default: the newest users, or none with --copy)')
    .option(FROM, "the backups, as the machines see them (default: the backup job's)")
    .option('--copy', 'make an unrelated cluster of the backups in --from, without their users, as for staging')
    .option('--confirm <CLUSTER-ID>', 'replace this cluster without asking')
    .option('--no-last-backup', 'do not back up the cluster that still serves')
    .option('--discard-old-data', 'delete the replaced data on machines that lack room for both')
    .addOption(
      new Option(
        '--switch-to <CLUSTER-ID>',
        "restore nothing, and run this cluster's data that the machines have kept",
      ).conflicts(['at', 'usersAt', 'from', 'copy', 'discardOldData']),
    )
    .action(async (flags: RestoreFlags) => {
      const at = flags.at === undefined ? undefined : trimmed(flags.at);
      if (at !== undefined) (await import('./backup/time.js')).parseAt(at);
      const usersAt = flags.usersAt === undefined ? undefined : trimmed(flags.usersAt);
      if (usersAt !== undefined) (await import('./backup/time.js')).parseAt(usersAt, '--users-at');
      const from = flags.from === undefined ? undefined : trimmed(flags.from);
      if (from !== undefined && !/^(\/|s3:\/\/)/.test(from)) {
        throw usageFailure('--from: give an absolute path on the machines, or s3://BUCKET/PREFIX');
      }
      if (flags.copy && from === undefined) throw usageFailure('--copy needs --from, with the backups of the original');
      const request = {
        isCopy: flags.copy === true,
        at: at === 'latest' ? undefined : at,
        usersAt,
        from,
        confirmed: parseClusterId('--confirm', flags.confirm),
        takesLastBackup: flags.lastBackup,
        discardsOldData: flags.discardOldData === true,
      };
      const target = parseClusterId('--switch-to', flags.switchTo);
      const { withFleet } = await import('./deploy/fleet.js');
      const { restoreCluster } = await import('./deploy/restore-cluster.js');
      const { switchCluster } = await import('./deploy/switch-cluster.js');
      await withFleet(fleetOptions(flags), (fleet) => {
        fleet.reportStops();
        return target === undefined ? restoreCluster(fleet, request) : switchCluster(fleet, target, request);
      });
    });
