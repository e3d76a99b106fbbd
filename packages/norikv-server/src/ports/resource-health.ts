// What the subsystems that hold memory, disk space or connections tell health about their use of these.
import type { MemberId } from '../domain/cluster/hosts.js';
import type { LimitedPort } from './health.js';

/** The memory that a member has for its deduplication tables. */
export interface DedupRoom {
  readonly memberId: MemberId;
  readonly bytes: number;
}

/** The deduplication tables of all replicas of a worker. */
export interface DedupHealth {
  readonly bytes: number;
  readonly clients: number;
  /** Of the member that has the least memory for them. */
  readonly room: DedupRoom | undefined;
  readonly isRefusing: boolean;
}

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

export interface DiskUse {
  /** Used and free space together, as `df` counts them for its percentage. */
  readonly diskBytes: number;
  readonly diskFreeBytes: number;
}

export interface ConnectionHealth {
  /** The ports that are full, or have just refused a connection. */
  readonly refusing: readonly LimitedPort[];
  readonly openFilesMax: number;
  /** Whether the ports would accept more connections with more open files. */
  readonly isFileLimitLow: boolean;
  /** The process cannot open a file, because its limit was lowered or something else has taken the reserve. */
  readonly isOutOfFiles: boolean;
}
