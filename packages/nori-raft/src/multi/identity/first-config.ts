// Compares the member list of a starting replica with the recorded one.
import { RaftError } from '../../errors.js';
import type { GroupLog, Mark } from '../ports.js';
import { type FirstConfig, isIds, isSame, type ReplicaRecord } from './identity-format.js';

export const ascending = (ids: readonly number[]): number[] => [...new Set(ids)].sort((a, b) => a - b);

export function describeConfig({ voters, learners }: FirstConfig): string {
  return `voters [${voters.join(', ')}]${learners.length === 0 ? '' : ` and learners [${learners.join(', ')}]`}`;
}

export interface Start {
  readonly record: ReplicaRecord;
  /** The mark from which the replica starts. */
  readonly mark: Mark;
  readonly warning?: string;
}

/**
 * Records the first configuration, or corrects a mark that has another. The program may have updated its list after a
 * proper change, even one that this replica has missed, so the start is refused only if there cannot have been any.
 * @throws RaftError RAFT_REPLICA_REFUSED
 */
export function checkStart(record: ReplicaRecord, mark: Mark, log: GroupLog): Start {
  const isUnchangedTo = (index: number) => log.firstIndex() === 2 && log.lastConfChange?.(2, index + 1) === 0;
  const { voters, votersOutgoing, learners } = mark.config;
  // The mark shows the first configuration only if the log proves that no change lies between them.
  if (voters.length === 0 || votersOutgoing.length > 0 || !isUnchangedTo(mark.index)) return { record, mark };
  // The core refuses these.
  if (!isIds(voters) || !isIds(learners)) return { record, mark };
  const given = { voters: ascending(voters), learners: ascending(learners) };
  const { groupId, replicaId, first, logs } = record;
  const isUnchanged = isUnchangedTo(log.lastIndex());
  if (isSame(first, given)) return { record, mark };
  const isUnused = log.hardState.term <= 1 && Object.keys(logs).length === 1;
  if (first === null || isUnused) return { record: { ...record, first: given, isCertain: isUnchanged }, mark };
  const diagnosis = `Group ${groupId} began with ${describeConfig(first)}, but its state machine starts with ${describeConfig(given)}.`;
  const remedy = 'Keep the first list in the mark, and change the members with changeConfig.';
  if (isUnchanged && isSame(first.voters, [replicaId])) {
    throw new RaftError('RAFT_REPLICA_REFUSED', { diagnosis, remedy });
  }
  const config = { ...mark.config, ...first };
  const warning = `${diagnosis} That list is ignored. ${remedy}`;
  return { record, mark: { term: mark.term, index: mark.index, config }, warning };
}
