// The checks of a cluster's size against its Raft groups, of its split, and of its backups.
import { automaticSplitMembers, ONE_GROUP_MEMBERS_MAX } from '../../../domain/cluster/default-groups.js';
import { REPLICATION_FACTOR } from '../../../domain/cluster/groups.js';
import { countHosts, MEMBERS_MAX } from '../../../domain/cluster/hosts.js';
import { isOverdue } from '../../../ports/backup-status.js';
import type { OwnFinding } from '../../../ports/health.js';
import type { HealthInput, SplitHealth } from '../health-input.js';

/** A repair or a new node copies the whole group from one source. */
const LARGE_BYTES = 10 * 2 ** 30;
/** At this multiple of the room for the copy, the data can still grow by about a quarter. */
const ROOM_MARGIN = 1.5;

function* splitFindings({ nodes, factor, measures }: HealthInput, split: SplitHealth): Generator<OwnFinding> {
  const { status, deferral, replicaBytes, roomBytes } = split;
  const { phase, groups, reason: detail, copiedBytes, totalBytes, startsInMs } = status;
  const plan = { factor, detail, startsInMin: startsInMs === undefined ? undefined : Math.ceil(startsInMs / 60_000) };
  if (phase === 'planned')
    yield deferral ? { kind: 'splitDeferred', detail: deferral } : { kind: 'splitPlanned', ...plan, groups, roomBytes };
  if (phase === 'copying') yield { kind: 'splitCopying', groups, copiedShare: copiedBytes / (totalBytes || 1), detail };
  if (phase === 'restarting') yield { kind: 'splitRestarting' };
  if (phase === 'failed') yield { kind: 'splitFailed', ...plan };
  // The rest is only for a cluster whose operator has not decided, because it lasts until a decision.
  if (!status.automatic || (phase !== 'none' && phase !== 'cancelled')) return;
  const holding = Math.min(factor, countHosts(nodes.map(({ nodeId }) => nodeId)));
  // A further member beside one that is leaving or down is its replacement. Enough members for an automatic split
  // are seen here only while the cluster map lags a change of the factor.
  const isIdle =
    nodes.length < automaticSplitMembers(factor) &&
    nodes.length > Math.max(REPLICATION_FACTOR, holding) &&
    nodes.every(({ state, leaving }) => state === 'alive' && !leaving);
  if (isIdle) yield { kind: 'membersIdle', members: nodes.length, holding, roomBytes };
  if (replicaBytes > LARGE_BYTES) yield { kind: 'groupLarge', roomBytes };
  if (measures.diskBytes > 0 && measures.diskFreeBytes < ROOM_MARGIN * roomBytes) {
    yield { kind: 'splitRoomLow', roomBytes, isLacking: measures.diskFreeBytes < roomBytes };
  }
}

export function* layoutFindings(input: HealthInput): Generator<OwnFinding> {
  const { nodes, groupCount: groups = 0, split, backup } = input;
  if (split !== undefined) yield* splitFindings(input, split);
  const staying = nodes.flatMap(({ nodeId, leaving }) => (leaving ? [] : nodeId));
  const workers = staying.length;
  const hosts = countHosts(staying);
  const willSplit = split?.status.phase === 'copying' || (split?.status.automatic && workers > ONE_GROUP_MEMBERS_MAX);
  if (groups > 0 && workers > groups && workers > hosts && !willSplit) {
    yield { kind: 'workersIdle', workers, groups, needsForce: split?.needsForce };
  }
  // Only further workers are refused at the limit. A node's first one is admitted, since it may replace a lost node.
  if (workers > MEMBERS_MAX) yield { kind: 'tooManyMembers', workers, hosts };
  if (backup === undefined || !isOverdue(backup)) return;
  const { timeMs, ageMs, maxAgeMs } = backup;
  yield {
    kind: timeMs === undefined ? 'backupMissing' : ageMs === undefined ? 'backupAhead' : 'backupOverdue',
    maxAgeMs,
  };
}
