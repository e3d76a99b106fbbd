// Says why a node is not safe to stop, for the CLI and the dashboard.
import { type HostId, hostOf, type MemberId, mainWorkerOf, onHostOf } from '../../../domain/cluster/hosts.js';
import type { Placement } from '../state/cluster-facts.js';
import { codeOf, isKnown } from '../state/problem-kinds.js';
import type { GroupCount, Lack, VoterCounts } from '../state/voter-counts.js';
import { textOf } from './problem-texts.js';

const LACKS: Readonly<Record<Lack, string>> = {
  silent: 'does not respond',
  notReady: 'is not ready',
  behind: 'is behind its leaders',
  damaged: 'has a damaged replica',
  learner: 'does not vote in all its Raft groups',
  unlinked: 'has no working peer link with another replica',
};

const shardCount = (groups: readonly GroupCount[]): number => groups.reduce((sum, { shards }) => sum + shards, 0);

/** Why stopping the node with all its workers would make data unavailable, as sentences. Empty: it is safe to stop. */
export const stopObstacles = ({ reports }: Placement, counts: VoterCounts, host: HostId): string[] => {
  const { groups, includesMeta } = counts.lossOfStop(host);
  if (groups.length === 0 && !includesMeta) return [];
  const describe = ([id, lack]: [MemberId, Lack]): string =>
    `Node ${hostOf(id)} ${LACKS[lack === 'silent' && !reports.has(id) && onHostOf(id, reports.keys()).length > 0 ? 'notReady' : lack]}.`;
  const causes = (groups.length > 0 ? groups : [counts.meta]).flatMap(({ lacking }) =>
    [...lacking].filter(([id]) => hostOf(id) !== host).map(describe),
  );
  const loss =
    groups.length > 0
      ? `${shardCount(groups)} of ${shardCount(counts.groups)} shards would have no majority of ready replicas.`
      : `The meta group would lose its majority: its voters are ${counts.meta.replicas.join(', ')}.`;
  return [loss, ...new Set(causes.sort())];
};

/** Why the node could not start again, by its periodic check. */
export const restartObstacles = ({ reports }: Placement, host: HostId): string[] => {
  const findings = [...reports].flatMap(([id, { findings = [] }]) => (hostOf(id) === host ? findings : []));
  const blocking = findings.filter((finding) => isKnown(finding) && codeOf(finding) === 'RESTART_BLOCKED');
  return [...new Set(blocking.map((finding) => textOf(finding, mainWorkerOf(host))[0]))];
};
