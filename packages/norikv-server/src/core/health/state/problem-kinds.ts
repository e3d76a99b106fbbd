// For each kind of finding: its documented code, its severity, its identity, and the other kinds that it explains.
import type { OwnFindings, Tagged } from '../../../ports/health.js';
import type { Severity } from '../../../ports/monitoring.js';
import { RESTART_MS } from './member-history.js';
import type { Verdicts } from './verdicts.js';

export type Findings = OwnFindings & Verdicts;
export type Finding = Tagged<Findings>;
export type Kind = keyof Findings;

interface Rule<Figures> {
  readonly code: string;
  /** Default: a warning. */
  readonly severity?: Severity | ((figures: Figures, lastedMs: number) => Severity);
  /** Who has the problem once, however many members report it. Default: each member. */
  readonly scope?: 'host' | 'cluster';
  /** With the `peer`, this field tells apart the problems of one kind. */
  readonly by?: keyof Figures;
  /** The consequences of this kind, if they blame the same members. */
  readonly explains?: readonly Kind[];
  /** Its consequences on any member. */
  readonly explainsAll?: readonly Kind[] | ((figures: Figures) => readonly Kind[]);
}

/** A suspected node counts as dead after this long. */
const SUSPECT_CRITICAL_MS = 30_000;

/** The consequences of a replica that does not count. */
const SHORTFALL: readonly Kind[] = ['fewCopies', 'zoneAtRisk', 'ledElsewhere'];
const LAG: readonly Kind[] = ['catchingUp', 'behind'];
/** What catching up does to a node. */
const STRAIN: readonly Kind[] = ['loopBlocked', 'diskSlow', 'writesStall', 'coresIdle', 'impaired', 'snapshotPaced'];
const OUTAGE: readonly Kind[] = ['nodeAway', 'workerAway', 'noMajority', 'logCheck', ...SHORTFALL, ...LAG];
const NO_QUORUM: readonly Kind[] = [...OUTAGE, 'flaps', 'keysLocked', 'requestsFail', 'receiving'];
/** These often end a moment after their cause. */
export const LINGERING: readonly Kind[] = [...SHORTFALL, 'noMajority', 'logCheck', 'peerDisconnected', 'impaired'];

const criticalIf = (holds: boolean): Severity => (holds ? 'critical' : 'warning');
const plannedAtFirst = (isExpected: boolean, lastedMs: number): Severity =>
  isExpected && lastedMs < RESTART_MS ? 'planned' : 'warning';
const severityOfAbsence = (state: Verdicts['nodeAway']['state'], lastedMs: number): Severity =>
  state === 'dead' ? 'critical' : state === 'restarting' ? 'planned' : plannedAtFirst(state === 'left', lastedMs);
const [severity, scope] = ['critical', 'cluster'] as const;

const RULES: { readonly [Each in Kind]: Rule<Findings[Each]> } = {
  noQuorum: {
    code: 'NO_LEADER',
    severity,
    // While running nodes are out of contact, an impairment may name the reason.
    explainsAll: ({ down, lacksContact }) =>
      down.length > 0 && !lacksContact ? [...NO_QUORUM, 'impaired'] : NO_QUORUM,
  },
  nodeAway: {
    code: 'NODE_AWAY',
    severity: ({ state, replaceAfterMs }, lastedMs) =>
      (state === 'left' && lastedMs >= replaceAfterMs) || (state === 'suspect' && lastedMs >= SUSPECT_CRITICAL_MS)
        ? 'critical'
        : severityOfAbsence(state, lastedMs),
    explains: [...SHORTFALL, 'peerDisconnected'],
  },
  workerAway: {
    code: 'WORKER_AWAY',
    severity: ({ state }, lastedMs) => severityOfAbsence(state, lastedMs),
    explains: [...SHORTFALL, 'peerDisconnected'],
  },
  flaps: { code: 'NODE_FLAPS', explains: ['nodeAway', 'catchingUp'] },
  fewCopies: { code: 'FEW_COPIES', severity: ({ lacksContact }, lastedMs) => plannedAtFirst(!lacksContact, lastedMs) },
  catchingUp: {
    code: 'REPLICA_BEHIND',
    severity: 'planned',
    explains: [...SHORTFALL, ...STRAIN, 'peerDisconnected', 'noMajority', 'logCheck'],
  },
  behind: { code: 'REPLICA_BEHIND', severity: ({ isStuck }) => criticalIf(isStuck), explains: SHORTFALL },
  receiving: { code: 'REPLICA_BEHIND', severity: 'planned', explains: [...SHORTFALL, 'snapshotPaced'] },
  modesDiffer: { code: 'SECURITY_MODES_DIFFER' },
  encryptionDiffers: { code: 'ENCRYPTION_DIFFERS' },
  zoneAtRisk: { code: 'ZONE_AT_RISK', by: 'zone' },
  ledElsewhere: { code: 'LEADER_ZONE_UNMET', severity: ({ cause }, ms) => plannedAtFirst(cause === 'moving', ms) },

  noCluster: { code: 'NO_CLUSTER', severity },
  joinStuck: { code: 'JOIN_STUCK', severity },
  refusal: { code: 'WRITES_REFUSED', severity, explains: [...SHORTFALL, ...LAG, 'diskFills'] },
  noMajority: { code: 'WRITES_REFUSED', severity, explains: SHORTFALL },
  logCheck: { code: 'WRITES_REFUSED', severity, explains: SHORTFALL },
  belowBaseLevel: { code: 'WRITES_REFUSED', severity, explains: SHORTFALL },
  peerDisconnected: { code: 'PEER_UNREACHABLE', explains: SHORTFALL },
  linkBroken: { code: 'PEER_UNREACHABLE', explains: [...SHORTFALL, 'peerDisconnected'] },
  cutOff: { code: 'LEADER_UNREACHABLE', severity, explains: [...SHORTFALL, ...LAG, 'impaired'] },
  udpBlocked: { code: 'UDP_BLOCKED' },
  impaired: { code: 'NOT_LEADING', by: 'reason' },
  snapshotPaced: { code: 'REPLICA_BEHIND' },
  snapshotLoop: { code: 'REPLICA_BEHIND', explains: ['behind', 'catchingUp', 'receiving'] },
  keysLocked: { code: 'KEYS_LOCKED', severity, by: 'home' },
  keyContended: { code: 'KEY_CONTENDED', by: 'group' },
  damaged: { code: 'REPLICA_DAMAGED', explains: [...SHORTFALL, ...LAG] },
  emptied: { code: 'REPLICA_EMPTIED', explains: [...SHORTFALL, ...LAG] },
  noIntactReplica: { code: 'NO_INTACT_REPLICA', severity, explains: SHORTFALL },
  diverged: { code: 'REPLICA_DIVERGED', severity, explains: SHORTFALL },
  snapshotNoRoom: { code: 'SNAPSHOT_NO_ROOM', explains: [...SHORTFALL, ...LAG, 'receiving'] },
  repaired: { code: 'REPLICA_REPAIRED' },
  diskFills: { code: 'DISK_FILLS', scope: 'host' },
  diskSlow: { code: 'DISK_SLOW' },
  diskStalled: { code: 'DISK_STALLED', severity, explains: [...SHORTFALL, ...LAG, 'diskSlow', 'impaired'] },
  writesStall: { code: 'WRITES_STALL' },
  overloaded: { code: 'OVERLOADED' },
  requestsFail: { code: 'REQUESTS_FAIL', by: 'status' },
  shardHot: { code: 'SHARD_HOT', by: 'shard' },
  loopBlocked: { code: 'PROCESS_BUSY' },
  coresIdle: { code: 'CORES_IDLE' },
  memoryLow: { code: 'MEMORY_LOW' },
  heapLow: { code: 'MEMORY_LOW' },
  dedupLow: { code: 'DEDUP_MEMORY_LOW' },
  limitNear: { code: 'LIMIT_NEAR', by: 'limit' },
  portFull: { code: 'CONNECTIONS_REFUSED', by: 'port' },
  outOfFiles: { code: 'CONNECTIONS_REFUSED', severity },
  snapshotOld: { code: 'SNAPSHOT_OLD' },
  snapshotEnded: { code: 'SNAPSHOT_LIMIT' },
  snapshotRefused: { code: 'SNAPSHOT_LIMIT' },
  clockJumped: { code: 'CLOCKS_APART', scope: 'host' },
  clockSkewed: { code: 'CLOCKS_APART', scope: 'host' },
  clockDisputed: { code: 'CLOCKS_APART', severity, scope: 'host' },
  groupClockAhead: { code: 'CLOCKS_APART' },
  certificateExpires: {
    code: 'CERTIFICATE_EXPIRES',
    severity: ({ leftDays }) => criticalIf(leftDays < 0),
    scope: 'host',
    by: 'isOfCa',
  },
  certificateLacksHost: { code: 'CERTIFICATE_LACKS_HOST', scope: 'host', by: 'host' },
  reloadFailed: { code: 'RELOAD_FAILED', scope: 'host', by: 'detail' },
  restartBlocked: { code: 'RESTART_BLOCKED', severity, scope: 'host', by: 'cause' },
  filesRemain: { code: 'OLD_KEY_IN_USE', scope: 'host', by: 'keyId' },
  plaintextRemains: { code: 'PLAINTEXT_REMAINS', scope: 'host' },
  workerExited: {
    code: 'WORKER_EXITED',
    severity: ({ isNeeded }) => criticalIf(isNeeded),
    scope: 'host',
    by: 'number',
    explains: ['workerAway'],
  },
  workersWaiting: { code: 'WORKERS_WAITING', scope: 'host' },
  replaced: { code: 'CLUSTER_REPLACED', severity, scope, by: 'successorId', explainsAll: ['refusal', ...SHORTFALL] },
  predecessorRuns: {
    code: 'PREDECESSOR_RUNNING',
    severity: ({ isServing }) => criticalIf(isServing),
    scope,
    by: 'clusterId',
  },
  backupMissing: { code: 'BACKUP_MISSING', scope },
  backupOverdue: { code: 'BACKUP_OVERDUE', scope },
  backupAhead: { code: 'BACKUP_TIME_AHEAD', scope },
  workersIdle: { code: 'WORKERS_IDLE', scope },
  tooManyMembers: { code: 'CLUSTER_TOO_LARGE', scope },
  splitPlanned: { code: 'SPLIT_PLANNED', severity: 'planned', scope },
  splitDeferred: { code: 'SPLIT_DEFERRED', severity: 'notice', scope },
  splitCopying: { code: 'SPLIT_RUNNING', severity: 'planned', scope },
  splitRestarting: {
    code: 'SPLIT_RUNNING',
    severity: (_, lastedMs) => (lastedMs < RESTART_MS ? 'planned' : 'critical'),
    scope,
    explainsAll: [...OUTAGE, 'noQuorum', 'refusal', 'peerDisconnected'],
  },
  splitFailed: { code: 'SPLIT_FAILED', scope },
  membersIdle: { code: 'SPLIT_ADVISED', severity: 'notice', scope },
  groupLarge: { code: 'SPLIT_ADVISED', severity: 'notice', scope },
  splitRoomLow: { code: 'SPLIT_ADVISED', severity: 'notice', scope: 'host' },
  saturatedByGets: { code: 'SPLIT_ADVISED', severity: 'notice' },
  quoted: {
    code: '',
    severity: ({ isCritical, advice }) => (isCritical ? 'critical' : advice === '' ? 'planned' : 'warning'),
    scope: 'host',
    by: 'number',
  },
};

/** A later release may report kinds that this one cannot describe. */
export const isKnown = ({ kind }: { readonly kind: string }): boolean => Object.hasOwn(RULES, kind);

export const ruleOf = ({ kind }: Finding): Rule<Finding> => RULES[kind] as Rule<Finding>;

export const consequencesOf = (finding: Finding, relation: 'explains' | 'explainsAll'): readonly Kind[] => {
  const kinds = ruleOf(finding)[relation] ?? [];
  return typeof kinds === 'function' ? kinds(finding) : kinds;
};

export const codeOf = (finding: Finding): string => (finding.kind === 'quoted' ? finding.code : ruleOf(finding).code);

export const peerOf = (finding: Finding): string | undefined => ('peer' in finding ? finding.peer : undefined);

/** Equal for the findings of one member that describe the same problem at different times. */
export const keyOf = (finding: Finding): string => {
  const { by } = ruleOf(finding);
  return [codeOf(finding), finding.kind, peerOf(finding), by && finding[by]]
    .filter((part) => part !== undefined)
    .join('/');
};
