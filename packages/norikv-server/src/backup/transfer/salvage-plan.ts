// Decides from the members' surveys which replicas a salvage reads, and how current they must be.
import type { GroupId } from '../../domain/cluster/groups.js';
import { NodeError } from '../../domain/node-error.js';
import type { LogPosition } from '../../ports/backup.js';
import { type ClusterSurvey, newestOf } from '../recover/survey.js';
import { hasOtherGroups } from '../take/replicas.js';

export interface GroupPlan {
  readonly group: GroupId;
  /** The members that have or should have a replica, the most current first. */
  readonly members: readonly string[];
  /** See `NodeSurvey.initialPlacement`. */
  readonly initial: readonly string[];
  /** The end of the most up-to-date log. A commit index would not do: it is too low after a restart without a quorum. */
  readonly required: LogPosition;
  /** Whether `required` is certain to cover every write that was acknowledged before the survey. */
  readonly isConfirmed: boolean;
}

export const comparePositions = (a: LogPosition, b: LogPosition): number => a.term - b.term || a.index - b.index;

/** Whether every majority of `members` includes one of `witnesses`. */
export const meetsEveryMajority = (members: readonly string[], witnesses: readonly string[]): boolean =>
  members.length > 0 && 2 * members.filter((nodeId) => witnesses.includes(nodeId)).length >= members.length;

/** @throws NodeError `UNAVAILABLE` if no member has responded, or the members are on both sides of a split */
export const planSalvage = ({ layout, survivors, failures }: ClusterSurvey): GroupPlan[] => {
  const [newest] = newestOf(survivors).values();
  if (newest === undefined || newest.placement.size === 0) {
    throw [...failures.values()][0] ?? new NodeError('UNAVAILABLE', `Node ${layout.nodeId} is starting. Retry later.`);
  }
  if (survivors.values().some((survey) => hasOtherGroups(survey, layout.groupCount))) {
    throw new NodeError('UNAVAILABLE', 'The cluster is completing a split. Try again in a few seconds.');
  }
  const all = [...survivors].flatMap(([nodeId, { replicas }]) => replicas.map((replica) => ({ nodeId, ...replica })));
  return Array.from(newest.placement, ([group, placed]): GroupPlan => {
    const replicas = all.filter((replica) => replica.group === group).sort((a, b) => b.appliedIndex - a.appliedIndex);
    const voters = replicas.flatMap(({ nodeId, isVoter }) => (isVoter ? nodeId : []));
    const logEnds = replicas.map(({ last }) => last).sort(comparePositions);
    return {
      group,
      members: [...new Set([...replicas.map(({ nodeId }) => nodeId), ...placed])],
      initial: newest.initialPlacement.get(group) ?? [],
      required: logEnds.at(-1) ?? { term: 0, index: 0 },
      isConfirmed: meetsEveryMajority(placed, voters),
    };
  });
};
