import { isMainWorker, type MemberId } from '../../domain/cluster/hosts.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { StartupError } from '../../domain/startup-error.js';
import type { ClusterDirectory } from './cluster-directory.js';

/**
 * The error of a restored node that has not met its cluster yet, if at least as many of the plan's nodes run in other
 * clusters as in its own. It would otherwise wait for them forever.
 */
export const mixedRestoreError = (
  { nodeId, descriptor, seen, foreignNodes }: Pick<ClusterDirectory, 'nodeId' | 'descriptor' | 'seen' | 'foreignNodes'>,
  state: MetaState,
): StartupError | undefined => {
  if (!state.awaitsFirstStart(nodeId)) return undefined;
  const isOwn = (id: MemberId): boolean => id === nodeId || seen.get(id)?.presence === 'alive';
  const planned = [...state.nodes.keys()].filter(isMainWorker);
  const strangers = planned.flatMap((id) => {
    const clusterId = isOwn(id) ? undefined : foreignNodes.find((each) => each.nodeId === id)?.descriptor?.clusterId;
    return clusterId ? `${id} to ${clusterId}` : [];
  });
  if (strangers.length === 0 || strangers.length < planned.filter(isOwn).length) return undefined;
  return new StartupError(
    'CLUSTER_MISMATCH',
    `Node ${nodeId} was restored into cluster ${descriptor.clusterId}, but other members of its plan belong to ` +
      `another: ${strangers.join(', ')}. They were restored from a different plan, or still have their former data. ` +
      'Restore all nodes from the same plan file, or start this one with an empty data directory to join the others.',
  );
};
