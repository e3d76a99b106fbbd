import { BackupError, type BackupErrorCode } from '../backup-error.js';

/** The store works, but cannot read this object: a sector is bad, access is denied, or it was archived. */
export class UnreadableError extends BackupError {
  constructor(
    code: BackupErrorCode,
    message: string,
    readonly reason: string,
  ) {
    super(code, message);
  }
}

/** An object in a listing. */
export interface ObjectInfo {
  readonly name: string;
  readonly bytes: number;
}

/**
 * Where a repository is kept: a directory or an S3 bucket. Names consist of `[A-Za-z0-9._-]` and `/`. A store retries
 * transient errors itself, and fails with a `BackupError` whose code begins with `DESTINATION_`.
 */
export interface ObjectStore {
  /** The destination as the operator wrote it, for messages. */
  readonly location: string;
  /** The bytes that `get` has returned so far. */
  readonly readBytes: number;
  /** Whether a response has shown that the store retains deleted objects. */
  readonly isVersioned: boolean;
  /** Creates or replaces an object, atomically and durably. `bytes` may be reused once it resolves. */
  put(name: string, bytes: Uint8Array): Promise<void>;
  /**
   * Like `put`, but returns false and changes nothing if the object exists with other bytes. Some S3-compatible servers
   * cannot make this check atomic.
   */
  create(name: string, bytes: Uint8Array): Promise<boolean>;
  /** The object, or a part of it, which is short if the object ends earlier. Undefined if it does not exist. */
  get(name: string, part?: { readonly offset: number; readonly bytes: number }): Promise<Uint8Array | undefined>;
  /** The objects whose names begin with `prefix`, which is empty or ends with `/`, in no particular order. */
  list(prefix: string): AsyncIterable<ObjectInfo>;
  /** Does nothing if the object does not exist. */
  delete(name: string): Promise<void>;
  /**
   * Deletes what interrupted writes have left in a repository: in `folder`, and in the folders directly below it. Only
   * the holder of that repository's lock may call it.
   */
  removeLeftovers(folder?: string): Promise<void>;
}
