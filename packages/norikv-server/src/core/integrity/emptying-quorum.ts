// Decides from the reports of the other replicas whether one may delete its keys (docs/rules.md, 25).
import type { GroupConfig } from '../../domain/cluster/group-config.js';
import type { CopyReport, CopyState } from '../../domain/peer-calls/repair-step.js';

/** Completes "node n2 …". */
const OBSTACLES: Readonly<Record<Exclude<CopyState, 'intact'>, string>> = {
  unverified: 'is still verifying its checksums',
  emptied: 'is replacing its own data',
  damaged: 'is damaged',
  stateless: 'has no data of the group',
  behind: 'is behind, or has no leader',
  busy: 'is busy, stopping or out of disk space',
};

/**
 * Why the replica must keep its keys, as a clause. Undefined if it may delete them.
 * @param reports by node, for all other replicas; undefined if the node did not respond
 * @param accepted the states that count towards the majority
 */
export const emptyingObstacle = (
  replicaId: number,
  reports: ReadonlyMap<string, CopyReport | undefined>,
  accepted: readonly CopyState[],
): string | undefined => {
  const responded = new Set([replicaId]);
  const intact = new Set<number>();
  const configs: GroupConfig[] = [];
  const clauses: string[] = [];
  for (const [nodeId, report] of reports) {
    // A silent replica may be emptied.
    if (report === undefined) return `node ${nodeId} does not respond`;
    if (report.state === 'emptied') return `node ${nodeId} ${OBSTACLES.emptied}`;
    responded.add(report.replicaId);
    if (report.config !== undefined) configs.push(report.config);
    if (report.state === 'intact' || accepted.includes(report.state)) intact.add(report.replicaId);
    else clauses.push(`node ${nodeId} ${OBSTACLES[report.state]}`);
  }
  const isMajority = (ids: readonly number[]): boolean => 2 * ids.filter((id) => intact.has(id)).length > ids.length;
  const hasQuorum = ({ voters, votersOutgoing }: GroupConfig): boolean =>
    isMajority(voters) && (votersOutgoing.length === 0 || isMajority(votersOutgoing));
  if (configs.length === 0 || !configs.every(hasQuorum)) {
    return clauses.join(', and ') || 'the other replicas are not a majority';
  }
  const isComplete = ({ voters, votersOutgoing, learners }: GroupConfig): boolean => {
    const members = [...voters, ...votersOutgoing, ...learners];
    return members.includes(replicaId) && members.every((id) => responded.has(id));
  };
  return configs.every(isComplete) ? undefined : 'the replicas of the group are changing';
};
