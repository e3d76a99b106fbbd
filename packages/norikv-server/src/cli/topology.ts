// norikv replicas, norikv leaders
import { Argument, Command } from 'commander';
import { trimmed } from '../config/text.js';
import { REPLICATION_FACTORS } from '../domain/cluster/topology.js';
import { sessionOptions } from './session.js';

export const replicasCommand = (): Command =>
  new Command('replicas')
    .description('Show or change the replication factor while the cluster serves, and wait for the replicas')
    .addArgument(
      new Argument('[factor]', 'three replicas survive one node failure, and five survive two').choices(
        REPLICATION_FACTORS.map(String),
      ),
    )
    .action(async (factor: string | undefined, _flags: unknown, command: Command) => {
      const session = sessionOptions(command);
      const { runReplicas } = await import('./topology/run.js');
      await runReplicas(session, factor === undefined ? undefined : Number(factor));
    });

export const leadersCommand = (): Command =>
  new Command('leaders')
    .description('Show where the leaders of the Raft groups are, or set the zones that should lead')
    .option('--zones <ZONE,...>', "zones that should lead, best first; '' removes the preference")
    .action(async ({ zones }: { readonly zones?: string }, command: Command) => {
      const session = sessionOptions(command);
      const { runLeaders } = await import('./topology/run.js');
      await runLeaders(session, zones === undefined ? undefined : listOf(zones));
    });

const listOf = (zones: string): string[] => (trimmed(zones) === '' ? [] : zones.split(',').map(trimmed));
