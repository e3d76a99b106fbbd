// The record of a restore on its machines (docs/formats/prepared-directory.md), and the rule for resuming it.
import { PLAN_LIFETIME_MS } from '../../backup/restore/plan.js';
import { CommandFailure } from '../failure.js';
import type { MachineState } from './machine.js';

const FORMAT = 1;
/** Leaves an hour for the restores that a resumed run begins. */
const RESUME_WITHIN_MS = PLAN_LIFETIME_MS - 3_600_000;

export interface RestoreRecord {
  readonly format: number;
  /** The destination that it reads. */
  readonly from: string;
  /** `--at` as it was given. Null for the latest backup. */
  readonly requestedAt: string | null;
  /** `--users-at`, if it was given. */
  readonly usersAt?: string | undefined;
  /** Present if the restore has taken a backup for the newest users before it wrote this record. */
  readonly hasOwnBackup?: true;
  readonly backup: string;
  readonly time: string;
  /** Names the backup in every destination of a succession. */
  readonly at: string;
  /** Null for a copy. */
  readonly replacesClusterId: string | null;
  readonly clusterId: string;
  readonly plan: {
    readonly createdAtMs: number;
    readonly members: readonly { readonly id: string }[];
    readonly users?: { readonly id: string; readonly revision: number };
  };
}

export const newRecord = (fields: Omit<RestoreRecord, 'format'>): RestoreRecord => {
  const { from, requestedAt, usersAt, backup, time, at, replacesClusterId, clusterId, plan } = fields;
  return { format: FORMAT, from, requestedAt, usersAt, backup, time, at, replacesClusterId, clusterId, plan };
};

/** The newest first. A damaged one counts as absent, because a new restore can do without it. */
export const recordsOf = (states: readonly Pick<MachineState, 'restore'>[]): RestoreRecord[] => {
  const records = states.flatMap(({ restore }): RestoreRecord[] => {
    try {
      return [JSON.parse(restore)];
    } catch {
      return [];
    }
  });
  if (records.some(({ format }) => format !== FORMAT)) {
    throw new CommandFailure('FAILED_PRECONDITION', 'A newer release has begun a restore here. Use that release.');
  }
  return records.sort((a, b) => b.plan.createdAtMs - a.plan.createdAtMs);
};

/** Whether a node has been stopped for the restore, or already has its data. */
export const hasSwitched = ({ clusterId }: RestoreRecord, states: readonly MachineState[]): boolean =>
  states.some(({ target, cluster }) => target === clusterId || cluster === clusterId);

/**
 * Whether a machine has lost its share, which the destination does not let it restore twice. All machines get the
 * record before any restores its share.
 */
export const hasLostShare = (record: RestoreRecord, state: MachineState, states: readonly MachineState[]): boolean =>
  ![state.cluster, recordsOf([state])[0]?.clusterId].includes(record.clusterId) &&
  (hasSwitched(record, states) || states.some(({ staged }) => staged === record.clusterId));

export interface Rerun {
  /** By node ID. */
  readonly states: ReadonlyMap<string, MachineState>;
  readonly from: string;
  readonly at: string | undefined;
  /** The ID of the latest backup. */
  readonly latest: string | undefined;
  readonly nowMs: number;
}

/**
 * Whether a run continues a recorded restore, and so keeps its backup and its plan.
 *
 * Until the first node is stopped, the operator may have abandoned it, so only the same request continues it. "The
 * latest" is the same while no backup but the restore's own last one has been taken. From then on, every run continues
 * it unless it names another backup.
 */
export const resumes = (record: RestoreRecord, { states: byId, from, at, latest, nowMs }: Rerun): boolean => {
  const { clusterId, plan, requestedAt } = record;
  const states = [...byId.values()];
  const isPlanned = byId.keys().every((id) => plan.members.some((member) => member.id === id));
  const isNamed = [requestedAt, record.at, record.backup].includes(at ?? '');
  const isFresh = nowMs - plan.createdAtMs < RESUME_WITHIN_MS;
  if (!isPlanned || from !== record.from || (at !== undefined && !isNamed)) return false;
  if (!hasSwitched(record, states)) {
    const hasOwnBackup = record.hasOwnBackup === true || states.some(({ lastBackup }) => lastBackup);
    const isLatest = requestedAt === null && (latest === record.backup || hasOwnBackup);
    return isFresh && byId.size === plan.members.length && (isNamed || isLatest);
  }
  const hasAllShares = states.every(({ cluster, staged }) => cluster === clusterId || staged === clusterId);
  // Without a stopped node, the new cluster has run, and a missing share means another disaster.
  return states.some(({ target }) => target === clusterId) ? isFresh || hasAllShares : isFresh && hasAllShares;
};
