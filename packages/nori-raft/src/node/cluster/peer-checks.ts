// Compares a peer's announcement with this member, to notice what Raft alone would not.
import { corruptState, RaftError } from '../../errors.js';
import type { RaftGroup } from '../../multi/raft-group.js';
import { memberById } from '../members.js';
import type { MachineReport, ReplicaProgress } from '../messages.js';
import type { NodeSettings } from '../options.js';
import { REPLACE_MEMBER } from '../storage/checked-file.js';
import type { PeerNetwork, PeerReport } from './peer-network.js';

/** An error stops this node, and a text is a warning. */
export type Finding = RaftError | string | undefined;

export function checkOtherCluster({ id, address }: NodeSettings, network: PeerNetwork, report: PeerReport): Finding {
  // Only a cluster that has never had a second member gives way, so that a stray node cannot stop a real one.
  if (network.table.nextReplicaId === 2 && memberById(report.table, id)?.address === address) {
    return new RaftError('RAFT_WRONG_NODE', {
      diagnosis:
        `This node started a cluster of its own in an empty directory, but ${id} is a member of the cluster of ` +
        `${report.id}, which lacks the commands that were applied here.`,
      remedy: `List all members in peers. ${REPLACE_MEMBER}`,
    });
  }
  return (
    `${report.id} at ${report.address} belongs to another cluster, with other data, and is ignored. To add a node, ` +
    'start it with an empty directory and a member among its peers, and call addMember.'
  );
}

/** Undefined unless the entry is committed here, and still in the log. */
const committedTermAt = (group: RaftGroup, own: ReplicaProgress, index: number): number | undefined =>
  index <= own.commitIndex ? group.history.termAt(index) : undefined;

/**
 * What an announcement must add for peers whose last committed entries were overwritten. Once this member has committed
 * further, its own progress would look to them like an ordinary lead.
 */
export function overwritesOf(
  group: RaftGroup,
  own: ReplicaProgress,
  reports: readonly PeerReport[],
): Pick<MachineReport, 'overwrites'> {
  const overwrites = reports.flatMap(({ progress: { commitIndex, commitTerm } }) => {
    const term = committedTermAt(group, own, commitIndex) ?? 0;
    return term > commitTerm ? [[commitIndex, term] as const] : [];
  });
  return overwrites.length === 0 ? {} : { overwrites };
}

export function checkSameCluster(group: RaftGroup, own: ReplicaProgress, report: PeerReport): Finding {
  const { id, progress, machine } = report;
  const ownTerm = committedTermAt(group, own, progress.commitIndex);
  // Committed entries never change, and their terms never decrease.
  const isBehind = [[progress.commitIndex, progress.commitTerm] as const, ...(machine?.overwrites ?? [])].some(
    ([index, term]) => index <= own.commitIndex && term > (committedTermAt(group, own, index) ?? own.commitTerm),
  );
  const isAhead = progress.commitTerm < (progress.commitIndex > own.commitIndex ? own.commitTerm : (ownTerm ?? 0));
  if (isBehind || isAhead) {
    const diagnosis =
      `${id} and this node have committed different commands: a member has run on an older copy of its directory, or ` +
      'its disk has lost writes.';
    const remedy = overwrittenRemedy(isBehind ? 'this node' : id);
    return isBehind ? corruptState(diagnosis, remedy) : `${diagnosis} ${remedy}`;
  }
  return undefined;
}

export const overwrittenRemedy = (holder: string): string =>
  `Only ${holder} has the overwritten commands. Replace it to keep those of the other members. To keep its own ` +
  'instead, stop the others, and run RaftNode.recover on it.';
