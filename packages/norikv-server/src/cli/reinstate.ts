// norikv reinstate SUCCESSOR
import { Command } from 'commander';
import { distinctHosts } from '../domain/cluster/hosts.js';
import { NodeError } from '../domain/node-error.js';
import type { BackupSource } from '../ports/backup.js';
import { parseClusterId } from './arguments.js';
import { CommandFailure } from './failure.js';
import { writeResult } from './output.js';
import { sessionOptions } from './session.js';

export const reinstateCommand = (): Command =>
  new Command('reinstate')
    .description('Let a cluster serve again that a restored one has replaced')
    .argument('<SUCCESSOR>', 'the ID of the restored cluster, which must be stopped')
    .action(async (text: string, _flags: unknown, command: Command) => {
      const session = sessionOptions(command);
      const successorId = parseClusterId('SUCCESSOR', text);
      const { withBackupSource } = await import('./backup/remote-source.js');
      const result = await withBackupSource(session, (source) => reinstate(source, successorId));
      const { clusterId, reinstated, unreachable, replacedBy } = result;
      if (replacedBy.length > 0) {
        throw new CommandFailure(
          'FAILED_PRECONDITION',
          `Cluster ${successorId} no longer stops this one, but it is also replaced by ${replacedBy.join(', ')}. ` +
            'If that is stopped too, run the command again with its ID.',
        );
      }
      await writeResult(session.output, {
        json: { clusterId, successorId, reinstated, unreachable },
        table: { CLUSTER: clusterId, REINSTATED: reinstated.join(','), UNREACHABLE: unreachable.join(',') || '-' },
        plain: [
          `OK cluster ${clusterId} is reinstated on ${reinstated.join(', ')}.`,
          ...(unreachable.length === 0 ? [] : [`${unreachable.join(', ')} will learn that from the other members.`]),
          `Keep cluster ${successorId} stopped, or both accept writes. If it has taken a backup, run norikv backup ` +
            'once with --take-over.',
        ].join('\n'),
      });
    });

/** The contacted node comes first, so that a wrong ID or token fails before anything changes. */
const reinstate = async (source: BackupSource, successorId: string) => {
  const { nodeId: contacted, clusterId, members } = await source.layout();
  const replacedBy = new Set(await source.node(contacted).reinstate(successorId));
  const failed = new Set<string>();
  const ask = async (nodeId: string): Promise<void> => {
    try {
      for (const id of await source.node(nodeId).reinstate(successorId)) replacedBy.add(id);
    } catch (error) {
      if (!(error instanceof NodeError && error.code === 'UNAVAILABLE')) throw error;
      failed.add(nodeId);
    }
  };
  await Promise.all(members.filter((nodeId) => nodeId !== contacted).map(ask));
  const reinstated = distinctHosts(members.filter((nodeId) => !failed.has(nodeId)));
  return { clusterId, reinstated, unreachable: distinctHosts([...failed].sort()), replacedBy: [...replacedBy] };
};
