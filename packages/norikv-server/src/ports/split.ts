// What the split of a cluster's only Raft group needs of a node's files, and of the other members.
import type { GroupId } from '../domain/cluster/groups.js';
import type { Version } from '../domain/kv/version.js';
import type { ApplyStorage } from './storage.js';

/**
 * A second LSM tree, which receives the keys of the only group under their new groups. A key that has been copied
 * follows every later commit of the first tree, so the two are equal once the copy is complete.
 */
export interface SplitCopy {
  readonly isComplete: boolean;
  /** About how much of the first tree's tables is copied, from 0 to 1. */
  readonly copiedShare: number;
  /** The size of the second tree's tables. */
  readonly writtenBytes: number;
  /** Copies a further range of keys, in slices between which the node serves. @throws the error of {@link check} */
  advance(): Promise<void>;
  /** @throws if the second tree has missed a write, or cannot be written. The copy must then be discarded. */
  check(): void;
  /** Writes to the second tree alone. It ignores the group that it is given, and finds that of each key. */
  readonly writer: Omit<ApplyStorage, 'get'>;
  /** Flushes what has gathered in memory, so that a `store` soon afterwards is quick. */
  prepareStore(): Promise<void>;
  /** Makes the tree durable with these applied states. The first tree must commit nothing meanwhile. */
  store(appliedStates: readonly (readonly [GroupId, Uint8Array])[]): Promise<void>;
  /** Keeps the files. */
  close(): Promise<void>;
}

/** The groups into which keys are hashed. */
export interface Regrouped {
  readonly groupCount: number;
  groupOf(key: Uint8Array): GroupId;
}

export interface SplitFiles {
  /** `tableBytes` is without compression. */
  replicaSize(): Readonly<Record<'tableBytes' | 'memtableBytes' | 'scanIndexBytes', number>>;
  /** For equal parts of the replica in key order: the size of their copy, as a multiple of their uncompressed size. */
  sampleCopy(to: Regrouped): Promise<readonly number[]>;
  /** Starts an empty copy. No other may be open. */
  openCopy(groupOf: (key: Uint8Array) => GroupId): Promise<SplitCopy>;
  /** Deletes the files of a copy that is not open, if there are any. */
  removeCopy(): Promise<void>;
  freeBytes(): Promise<number>;
  /** Durably records the attempt in which the replica is sealed, or that it is not. */
  saveSeal(attempt: number | undefined): Promise<void>;
}

export interface SurveyOptions {
  /** The seal follows this survey, so the member flushes its copy first, while the clients are still served. */
  readonly isLast: boolean;
}

export interface SplitReadiness {
  /** Why the member cannot take part now, as a sentence with its remedy. Empty if it can. */
  readonly obstacle: string;
  /** Estimates, which are 0 without a replica. */
  readonly copiedBytes: number;
  readonly totalBytes: number;
  /** The copy is complete, and the replica has caught up with its leader. */
  readonly isReady: boolean;
}

/** A member as the coordinator of a split calls it. Each method may be repeated. @throws NodeError */
export interface SplitMember {
  /** Reports whether the member is ready to be sealed. */
  survey(options?: SurveyOptions): Promise<SplitReadiness>;
  /** Resolves once the member's watches have got the cursor of this applied entry, or have had their time. */
  flushWatches(end: Version): Promise<void>;
  /** Resolves once the replica has stopped applying entries. */
  seal(attempt: number): Promise<void>;
  /** Resolves with the term and index of the last applied entry, once the seal and the copy are durable. */
  report(attempt: number): Promise<Version>;
}
