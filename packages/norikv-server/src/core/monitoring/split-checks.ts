// The health checks of a cluster with one Raft group: a split that is planned, runs or has failed, and signs that the
// cluster has outgrown its group. All are warnings.
import { automaticSplitMembers } from '../../domain/cluster/default-groups.js';
import { REPLICATION_FACTOR } from '../../domain/cluster/groups.js';
import { inMib } from '../../domain/snapshot-room.js';
import type { SplitStatus } from '../../ports/monitoring.js';
import type { Condition } from './condition.js';
import type { HealthInput } from './health-input.js';
import { isSaturated } from './worker-checks.js';

const GIB = 2 ** 30;
/** A repair or a new node copies the whole group from one source. */
const LARGE_BYTES = 10 * GIB;
/** At this multiple of the room for the copy, the data can still grow by about a quarter. */
const ROOM_MARGIN = 1.5;

const RUNNING_SHARE = 0.8;
const GETS_PER_MS_MIN = 2;

const COST =
  'It needs disk space for a second copy, pauses requests for some seconds, makes transactions over several keys ' +
  'up to ten times as costly, and cannot be undone.';
const KEEP = 'To keep one group, run norikv split --cancel.';

const warning = (code: Condition['code'], subject: string, message: string, advice: string): Condition[] => [
  { code, subject, isCritical: false, message, advice },
];

const roomOf = (bytes: number): string => (bytes === 0 ? '' : `The copy needs ${inMib(bytes)} on this node. `);

const startOf = ({ startsInMs }: SplitStatus, replicationFactor: number): string =>
  startsInMs === undefined
    ? `once ${automaticSplitMembers(replicationFactor)} members have been healthy for an hour`
    : `in ${Math.ceil(startsInMs / 60_000)} min at the earliest`;

/** The messages are the same on all nodes, so that lists have them once. What changes is in the advice. */
const ofPhase = (split: SplitStatus, roomBytes: number, replicationFactor: number): Condition[] => {
  const { phase, groups, reason, copiedBytes, totalBytes, startsInMs } = split;
  const waits = reason === '' ? '' : `It waits: ${reason} `;
  if (phase === 'planned') {
    const message = `The cluster has grown, and will split its Raft group into ${groups} by itself.`;
    const five =
      replicationFactor > REPLICATION_FACTOR ? '' : 'If the nodes are for five replicas, run norikv replicas 5. ';
    const advice =
      `${five}To split now, run norikv split. ${KEEP} Otherwise the split begins ${startOf(split, replicationFactor)}. ${waits}${COST} ${roomOf(roomBytes)}`.trimEnd();
    return warning('SPLIT_PLANNED', '', message, advice);
  }
  if (phase === 'copying') {
    const copied = `${totalBytes === 0 ? 0 : Math.floor((100 * copiedBytes) / totalBytes)} % of the data is copied.`;
    const advice = `${copied} ${waits}A node that restarts begins its copy again. ${KEEP}`;
    return warning('SPLIT_RUNNING', '', `The cluster is splitting its Raft group into ${groups}.`, advice);
  }
  if (phase !== 'failed') return [];
  const retry = startsInMs === undefined ? '' : `The cluster tries again ${startOf(split, replicationFactor)}. `;
  const message = `A split has given up, and the cluster still has one Raft group. ${reason}`;
  return warning('SPLIT_FAILED', '', message, `Remove the cause, and run norikv split. ${retry}${KEEP}`);
};

/** Only for a cluster whose operator has not decided, because these last until a decision. */
const outgrown = ({ nodes, replication, split, measures }: HealthInput): Condition[] => {
  const { replicaBytes, roomBytes } = split!;
  const advise = (subject: string, message: string, purpose: string): Condition[] =>
    warning('SPLIT_ADVISED', subject, message, `${purpose}, run norikv split. ${COST} ${roomOf(roomBytes)}${KEEP}`);
  // A further member beside one that is leaving or down is its replacement. Enough members for an automatic split
  // are seen here only while the cluster map lags a change of the factor.
  const isIdle =
    nodes.length < automaticSplitMembers(replication.factor) &&
    nodes.length > Math.max(REPLICATION_FACTOR, replication.wanted) &&
    nodes.every(({ state, leaving }) => state === 'alive' && !leaving);
  const { diskBytes, diskFreeBytes } = measures;
  const idle = `The cluster has ${nodes.length} members, but only ${replication.wanted} can hold its one Raft group.`;
  const large = 'The only Raft group has more than 10 GiB, which a repair or a new node copies in one piece.';
  const lacksRoom = diskFreeBytes < roomBytes;
  const room = `The disk of this node ${lacksRoom ? 'lacks' : 'will soon lack'} room for the copy that a split needs.`;
  const inTime = lacksRoom
    ? `Make ${(Math.ceil((10 * roomBytes) / GIB) / 10).toFixed(1)} GiB free. Then`
    : 'To split while there is room';
  return [
    ...(isIdle ? advise('members', idle, 'To use all members') : []),
    ...(replicaBytes > LARGE_BYTES ? advise('size', large, 'To divide it') : []),
    ...(diskBytes > 0 && diskFreeBytes < ROOM_MARGIN * roomBytes ? advise('disk', room, inTime) : []),
  ];
};

/** Only the leader serves lease reads, so further members do not help until there are further groups. */
const saturatedByGets = (now: HealthInput, before: HealthInput): Condition[] => {
  const { leads, gets, needsForce } = now.split!;
  if (!leads || before.split === undefined || !isSaturated(now, before)) return [];
  // On a starved host the event loop is busy too, but the process gets little CPU time, and serves few gets.
  const ms = now.monotonicMs - before.monotonicMs;
  if (
    now.cpu!.processMs - before.cpu!.processMs < RUNNING_SHARE * ms ||
    gets - before.split.gets < GETS_PER_MS_MIN * ms
  )
    return [];
  const responses = ({ measures }: HealthInput): number => [...measures.responses.values()].reduce((a, b) => a + b, 0);
  if (2 * (gets - before.split.gets) <= responses(now) - responses(before)) return [];
  const command = `norikv split${needsForce ? ' --force' : ''}`;
  return warning(
    'SPLIT_ADVISED',
    'gets',
    'This node leads the only Raft group, and its event loop is saturated by gets.',
    now.nodes.length > 1
      ? `Let followers serve reads that may be stale. Or, to spread the leaders, run ${command}. ${COST}`
      : `To use more cores, run ${command}, and raise --workers. ${COST}`,
  );
};

export const splitConditions = (now: HealthInput, before: HealthInput): Condition[] => {
  if (now.split === undefined) return [];
  const { status, deferral } = now.split;
  if (status.phase === 'planned' && deferral) {
    const message = 'The cluster has grown, but does not split its Raft group, because that would make it slower.';
    const remedy =
      'Give keys that are used together a common hash tag, or add nodes. To split anyway, run norikv split.';
    return warning('SPLIT_DEFERRED', '', message, `${deferral} ${remedy} ${KEEP}`);
  }
  if (status.phase !== 'none' && status.phase !== 'cancelled')
    return ofPhase(status, now.split.roomBytes, now.replication.factor);
  return [...(status.automatic ? outgrown(now) : []), ...saturatedByGets(now, before)];
};
