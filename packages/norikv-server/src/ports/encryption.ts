// What a node reports about encryption at rest. Keys appear only as their IDs.

/** Takes the place of a key ID for files that are not encrypted. */
export const NO_KEY = 'plaintext';

/** The files of a data directory under one key. */
export interface KeyUsage {
  readonly keyId: string;
  readonly bytes: number;
  /** Whether the directory cannot be opened without the key. It stays true a little longer than the last file. */
  readonly isNeeded: boolean;
}

/** Whether the cluster can do without a key. */
export interface OldKey {
  readonly keyId: string;
  /** The nodes whose data directories need it. */
  readonly neededBy: readonly string[];
  /** The nodes that might need it: they or one of their workers are down or silent. */
  readonly unknown: readonly string[];
}

export interface EncryptionStatus {
  /** The key of new files. */
  readonly currentKeyId: string;
  /** All keys of the node, and {@link NO_KEY} while it has such files. Empty if it was started without keys. */
  readonly keys: readonly KeyUsage[];
  /** The node's keys other than the current one. */
  readonly oldKeys: readonly OldKey[];
}
