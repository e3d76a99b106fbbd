// Recovery from quorum loss: a backup from the survivors, without a cut.
//
// An ordinary backup needs a leader in every group for its cut, and a group that has lost two of three disks can never
// elect one. Copying what the survivor has applied is not enough either. For example, the lost leader committed entry
// 50 with the survivor's acknowledgement, and responded to its client. The survivor has stored that entry, but has not
// heard that it is committed. So a recovery copies each log to its very end.
//
// 1. Find the newest whole backup, survey and plan. A refusal here changes nothing.
// 2. Fence all survivors. From then on no write enters their logs.
// 3. Survey and plan again. Only now do the logs contain every write that the survivors will ever acknowledge.
// 4. Reserve each group on its most up-to-date replica, and copy its log to the end. The uncommitted tail is included,
//    because a lost leader may have acknowledged it. If an election has changed a log meanwhile, return to step 3.
// 5. Copy the snapshots, and commit a backup of kind `recovery`.
//
// The survivors stay fenced however this ends, and the backup is invisible until its commit. So a recovery that failed
// or was killed can be repeated.

import type { Clock } from 'nori-io';
import { abortable, sleep } from '../../core/time/waiting.js';
import { FEATURE_LEVEL } from '../../domain/cluster/features.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import { NodeError } from '../../domain/node-error.js';
import { asSentence } from '../../domain/punctuation.js';
import { ELECTION_TIMEOUT_MS } from '../../domain/timing.js';
import type { BackupSource, LogPosition } from '../../ports/backup.js';
import { BackupError } from '../backup-error.js';
import type { Backup, BackupDraft, BackupHeader, BackupWriter } from '../repository/backup.js';
import { hasDiverged, reservationAfter } from '../take/continuation.js';
import { copyLogs, copySnapshot } from '../take/copy.js';
import { ReadSession } from '../take/read-session.js';
import { isAbandoned } from './abandoned-backup.js';
import { checkNothingMissing, planRecovery, type RecoveryPlan } from './plan.js';
import { type ClusterSurvey, checkOneLayout, fencedOf, lostMembers, refuse, surveyCluster } from './survey.js';

const ATTEMPTS_MAX = 5;
/** About as long as an election takes. */
const ATTEMPT_PAUSE_MS = ELECTION_TIMEOUT_MS;
const STILL_FENCED =
  'No backup was added, and the survivors may be fenced. Repeat the command, or run norikv recover --cancel.';

export interface RecoverOptions {
  readonly source: BackupSource;
  readonly writer: BackupWriter;
  /** The nodes that are permanently lost, or single workers. */
  readonly lost: readonly string[];
  /** Leave out the groups of which no copy is left, instead of refusing. */
  readonly allowEmpty: boolean;
  readonly clock: Clock;
  readonly randomBytes: (length: number) => Uint8Array;
  /** `totalBytes` is an estimate, and undefined while the logs are copied. */
  readonly onProgress?: ((doneBytes: number, totalBytes: number | undefined) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface Recovery {
  /** The plan that was carried out. */
  readonly plan: RecoveryPlan;
  readonly backup: Backup;
}

/** What to read from one survivor: the last position of each of its groups. */
type Assignment = ReadonlyMap<GroupId, LogPosition>;

type PlanOptions = Omit<RecoverOptions, 'writer'> & { readonly latest: Backup | undefined };

const makePlan = async (survey: ClusterSurvey, options: PlanOptions): Promise<RecoveryPlan> => {
  const { latest, allowEmpty } = options;
  const lost = lostMembers(survey, options.lost);
  checkOneLayout(survey);
  const plan = (await isAbandoned(latest, survey, options))
    ? { ...planRecovery(survey, lost, undefined), abandoned: latest }
    : planRecovery(survey, lost, latest);
  if (!allowEmpty) checkNothingMissing(plan);
  return plan;
};

/** Step 1. @throws BackupError `RECOVERY_REFUSED`, and the errors of `source` */
export const previewRecovery = async (options: PlanOptions): Promise<RecoveryPlan> => {
  const survey = await surveyCluster(options.source);
  try {
    return await makePlan(survey, options);
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    const fenced = fencedOf(survey).join(', ');
    const reminder = fenced && ` An earlier run has fenced ${fenced}; norikv recover --cancel resumes writes.`;
    throw refuse(`${error.message} Nothing was changed.${reminder}`);
  }
};

/** Fences the survivors and stores their data. @throws BackupError, and the reason of `signal` */
export const recover = async (options: RecoverOptions): Promise<Recovery> => {
  const { source, writer, clock, signal } = options;
  await abortable(writer.fallBack(), signal);
  const { survivors, lost } = await abortable(previewRecovery({ ...options, latest: writer.latest }), signal);
  try {
    await abortable(Promise.all(survivors.map((nodeId) => source.node(nodeId).setFence({ lost }))), signal);
    for (let attempt = 1; ; attempt++) {
      const survey = await abortable(surveyCluster(source), signal);
      checkFenced(survey, lost);
      const plan = await makePlan(survey, { ...options, latest: writer.latest });
      const result = await copy(plan, options);
      if (typeof result !== 'string') return { plan, backup: result };
      if (attempt === ATTEMPTS_MAX) throw new BackupError('BACKUP_FAILED', result);
      await sleep(clock, ATTEMPT_PAUSE_MS, signal);
    }
  } catch (cause) {
    if (cause === signal?.reason || !(cause instanceof BackupError || cause instanceof NodeError)) throw cause;
    const code = cause instanceof BackupError ? cause.code : 'BACKUP_FAILED';
    throw new BackupError(code, `${asSentence(cause.message)} ${STILL_FENCED}`, { cause });
  }
};

const checkFenced = ({ survivors }: ClusterSurvey, lost: readonly string[]): void => {
  const [open] = [...survivors].find(([nodeId, { isFenced }]) => !isFenced && !lost.includes(nodeId)) ?? [];
  if (open !== undefined) throw new BackupError('BACKUP_FAILED', `The fence of node ${open} was lifted meanwhile.`);
};

/** Steps 4 and 5. Returns the reason instead if a replica no longer matches the plan. */
const copy = async (plan: RecoveryPlan, options: RecoverOptions): Promise<Backup | string> => {
  const { source, writer, clock, randomBytes, onProgress, signal } = options;
  const draft = writer.begin();
  const isContinued = plan.abandoned === undefined && writer.latest?.groupCount === plan.layout.groupCount;
  const latest = isContinued ? writer.latest : undefined;
  if (!isContinued) for (const group of writer.latest?.groups.keys() ?? []) draft.omit(group);
  const assignments = new Map<string, Map<GroupId, LogPosition>>();
  for (const { group, origin } of plan.groups) {
    if (origin.kind !== 'replica') continue;
    assignments.set(origin.nodeId, (assignments.get(origin.nodeId) ?? new Map()).set(group, origin.last));
  }
  let doneBytes = 0;
  let totalBytes: number | undefined;
  const onBytes = (bytes: number): void => {
    doneBytes += bytes;
    onProgress?.(doneBytes, totalBytes);
  };
  const session = new ReadSession({ source, clock, randomBytes, onBytes, signal });
  try {
    const snapshots: HeldSnapshot[] = [];
    for (const [nodeId, assignment] of assignments) {
      const held = await reserveAndCopyLogs(session, nodeId, assignment, draft, latest, plan.survivors);
      if (typeof held === 'string') return held;
      snapshots.push(...held);
    }
    totalBytes = snapshots.reduce((sum, { approximateBytes }) => sum + approximateBytes, doneBytes);
    for (const { nodeId, group, position } of snapshots) {
      try {
        await copySnapshot(session, nodeId, draft, group, position);
      } catch (error) {
        // If the export has found corruption, the next attempt takes the snapshot from another survivor.
        if (error instanceof NodeError && error.code === 'UNAVAILABLE') return error.message;
        throw error;
      }
    }
  } finally {
    await session.close();
  }
  for (const { group, origin } of plan.groups) {
    if (origin.kind === 'unused' || origin.kind === 'missing') draft.omit(group);
  }
  const survey = await abortable(surveyCluster(source), signal);
  // A cancellation during the copy has let the survivors acknowledge writes that this backup lacks.
  checkFenced(survey, plan.lost);
  // A survivor that has completed a split meanwhile may have served its new group 1 for the old one.
  const isUnchanged = (nodeId: string): boolean => survey.survivors.get(nodeId)?.placement.size === 1;
  if (plan.layout.groupCount === 1 && !plan.survivors.every(isUnchanged)) return 'A survivor has restarted.';
  return draft.commit(headerOf(plan, latest, clock.now()), { isRecovery: true });
};

interface HeldSnapshot {
  readonly nodeId: string;
  readonly group: GroupId;
  readonly position: LogPosition;
  readonly approximateBytes: number;
}

/** Returns the snapshots that remain to be copied, or why the node cannot serve a group. */
const reserveAndCopyLogs = async (
  session: ReadSession,
  nodeId: string,
  assignment: Assignment,
  draft: BackupDraft,
  latest: Backup | undefined,
  survivors: readonly string[],
): Promise<HeldSnapshot[] | string> => {
  const refusal = (group: GroupId, reason: string): string =>
    `Node ${nodeId} does not serve its replica of Raft group ${group} (${reason}).`;
  const continued = await reserveLogs(session, nodeId, [...assignment.keys()], latest);
  const requests = [...assignment.keys()].flatMap((group) => (continued.has(group) ? [] : { group, after: undefined }));
  const snapshots: HeldSnapshot[] = [];
  for (const [at, first] of (await session.reserve(nodeId, requests)).entries()) {
    const { group } = requests[at]!;
    let sourceId = nodeId;
    let result = first;
    // A damaged replica serves only its log. That log also continues the applied state of any other survivor.
    for (const other of survivors) {
      if (result.kind === 'snapshot' || other === nodeId) continue;
      result = (await session.reserve(other, [requests[at]!]))[0]!;
      sourceId = other;
    }
    if (result.kind !== 'snapshot') return refusal(group, result.kind === 'refused' ? result.reason : result.kind);
    draft.restart(group, result.position, result.checksum);
    snapshots.push({ nodeId: sourceId, group, position: result.position, approximateBytes: result.approximateBytes });
  }
  const [refused] = await copyLogs(session, nodeId, draft, assignment);
  return refused === undefined ? snapshots : refusal(...refused);
};

/** Reserves the logs that reach back to the latest backup, and returns their groups. These need no snapshot. */
const reserveLogs = async (
  session: ReadSession,
  nodeId: string,
  groups: readonly GroupId[],
  latest: Backup | undefined,
): Promise<ReadonlySet<GroupId>> => {
  // The positions of an earlier recovery may never have been committed.
  if (latest === undefined || latest.kind === 'recovery') return new Set();
  const results = await session.reserve(
    nodeId,
    groups.map((group) => reservationAfter(group, latest.groups.get(group)!, latest.timeMs)),
  );
  return new Set(
    groups.filter((group, at) => {
      const result = results[at]!;
      return result.kind === 'log' && !hasDiverged(latest.groups.get(group)!, result);
    }),
  );
};

const headerOf = (
  { layout, users, isSourceEncrypted }: RecoveryPlan,
  _latest: Backup | undefined,
  nowMs: number,
): BackupHeader => ({
  timeMs: Math.floor(nowMs),
  // A survivor's meta state can lag behind the entries of the data groups, which have at most this build's level.
  featureLevel: Math.max(layout.featureLevel, FEATURE_LEVEL),
  groupOfShard: layout.groupOfShard,
  groupCount: layout.groupCount,
  hasDefaultGroup: layout.hasDefaultGroup,
  replicationFactor: layout.replicationFactor,
  users: users.table.encode(),
  isSourceEncrypted,
});

export interface Cancellation {
  /** The members that were fenced, and no longer are. */
  readonly lifted: readonly string[];
  /** The members that did not respond. Any that is fenced stays so. */
  readonly unreachable: readonly string[];
}

/** Lifts the fence on every member that responds. @throws NodeError; the call can be repeated */
export const cancelRecovery = async (source: BackupSource): Promise<Cancellation> => {
  const survey = await surveyCluster(source);
  const lifted = fencedOf(survey);
  await Promise.all(lifted.map((nodeId) => source.node(nodeId).setFence(undefined)));
  return { lifted, unreachable: [...survey.failures.keys()] };
};
