// The health checks of clients' snapshots.
import type { Condition } from './condition.js';

const OLD_MS = 3_600_000;
/** Of the limit on pinned space. */
const WARNING_SHARE = 0.5;
const MIB = 1024 * 1024;

export interface SnapshotHealth {
  /** 0: none is open. */
  readonly oldestMs: number;
  readonly pinnedBytes: number;
  readonly pinnedBytesMax: number;
  /** Why this node has recently ended a snapshot that was in use. */
  readonly endedBecause: string | undefined;
  /** Whether it has recently refused one, because too many were open. */
  readonly hasRefused: boolean;
}

export const snapshotConditions = ({ snapshots }: { readonly snapshots?: SnapshotHealth | undefined }): Condition[] => {
  if (snapshots === undefined) return [];
  const { oldestMs, pinnedBytes, pinnedBytesMax, endedBecause, hasRefused } = snapshots;
  const conditions: Omit<Condition, 'isCritical'>[] = [];
  if (oldestMs > OLD_MS || pinnedBytes > WARNING_SHARE * pinnedBytesMax) {
    conditions.push({
      code: 'SNAPSHOT_OLD',
      subject: '',
      message:
        `A client's snapshot has been open for ${Math.round(oldestMs / 1000)} s, and pins about ` +
        `${Math.round(pinnedBytes / MIB)} MiB on this node. It ends at ${Math.round(pinnedBytesMax / MIB)} MiB.`,
      advice: 'Check that clients close their snapshots. If a long read must finish, raise max-pinned-mb.',
    });
  }
  if (endedBecause !== undefined) {
    conditions.push({
      code: 'SNAPSHOT_LIMIT',
      subject: 'ended',
      message: `A client's snapshot was ended on this node: ${endedBecause}.`,
      advice: 'Repeat the read when there are fewer writes, free disk space, or raise max-pinned-mb.',
    });
  }
  if (hasRefused) {
    conditions.push({
      code: 'SNAPSHOT_LIMIT',
      subject: 'refused',
      message: 'A snapshot was refused on this node, because too many are open.',
      advice: 'Check that clients close their snapshots, or raise max-snapshots-per-user.',
    });
  }
  return conditions.map((condition) => ({ ...condition, isCritical: false }));
};
