import type { Keyring } from './encryption/keyring.js';
import type { IoError } from './io-error.js';
import type { ReadThreads } from './read-threads.js';

/**
 * How a file is opened.
 * - `read`: an existing file, read-only (`IO_NOT_FOUND` if missing)
 * - `write`: an existing file, read-write (`IO_NOT_FOUND` if missing)
 * - `write-through`: like `write`, but each write is durable when it returns (O_DSYNC). Earlier writes through other
 *   handles are not synced.
 * - `create`: a new file, read-write (`IO_EXISTS` if it exists)
 */
export type OpenMode = 'read' | 'write' | 'write-through' | 'create';

/** Result of {@link FileSystem.stat}. */
export interface FileStat {
  readonly kind: 'file' | 'directory' | 'other';
  readonly sizeBytes: number;
}

/** Operations of `encryptedFileSystem` that replace writes which would reuse a key stream. */
export interface FileEncryption {
  /** The ID of the file's key, or `'plaintext'`. */
  readonly keyId: string;
  /** True if the file's header is damaged, and `withCorrectedHeaders` has reconstructed it. */
  readonly isCorrected?: boolean;
  /** Like {@link File.read}, but does not decrypt. */
  readStored(buffer: Uint8Array, position: number): Promise<number>;
  /** Allocates a range by storing unencrypted zeros. It reads as noise, and can still be written. */
  preallocate(position: number, bytes: number): Promise<void>;
  /** Writes the stored bytes of a range again, so that the next sync covers them. */
  rewrite(from: number, to: number): Promise<void>;
  /** Gives the file a new salt and the current key. Its content turns into noise, and it can be written from 0. */
  reset(): Promise<void>;
}

/** An open file. Positions and sizes are bytes from the start. Methods must not be called after `close`. */
export interface File {
  readonly path: string;
  /** Set by `encryptedFileSystem` if the file is encrypted, or if its writes are restricted. */
  readonly encryption?: FileEncryption;
  /**
   * Fills `buffer` from `position`. Returns the number of bytes read, which is short only at the end of the file.
   * @param threads may perform the read instead of Node's thread pool
   */
  read(buffer: Uint8Array, position: number, threads?: ReadThreads): Promise<number>;
  /** Like {@link File.read}, but blocks the calling thread. */
  readSync(buffer: Uint8Array, position: number): number;
  /**
   * Writes all of `buffers` consecutively at `position`. After an error, an unknown part has been written. Once it has
   * ended, the caller may reuse or free the buffers.
   */
  write(buffers: readonly Uint8Array[], position: number): Promise<void>;
  /** Like {@link File.write} for one buffer, but blocks the calling thread. */
  writeSync(buffer: Uint8Array, position: number): void;
  /** Makes the data and size durable (fdatasync). After an error the state on disk is unknown: do not retry. */
  datasync(): Promise<void>;
  datasyncSync(): void;
  /** Shrinks or zero-extends the file to `sizeBytes`. Durable after the next `datasync`. */
  truncate(sizeBytes: number): Promise<void>;
  sizeSync(): number;
  /** Modification time in milliseconds since the epoch. Absent if the file system does not track it. */
  modifiedMsSync?(): number;
  close(): Promise<void>;
  closeSync(): void;
}

/** Detects that a file or directory in use was deleted, moved, replaced or mounted over. */
export interface PathWatch {
  /** Resolves to an error that names the lost path. Never resolves once the lock is released. */
  readonly lost: Promise<IoError>;
  /** Adds a file or directory to the watch. */
  add(path: string): Promise<void>;
  /** Checks immediately. Resolves to the error if a path is lost. */
  check(): Promise<IoError | undefined>;
}

/** A held lock. */
export interface DirectoryLock {
  /** Watches the lock file and its directory. Absent if the file system does not support it. */
  readonly watch?: PathWatch;
  release(): Promise<void>;
}

/**
 * The file system interface of all storage components: positioned I/O with explicit file and directory syncs. It is
 * implemented by `nodeFileSystem`, and by `MemoryFileSystem` (`nori-io/memory`) for crash and fault injection.
 *
 * Durability follows POSIX: data is durable after `datasync` on the file, and a name after `syncDir` on its directory.
 * Every failure is an `IoError`. Paths are absolute or relative to the working directory.
 */
export interface FileSystem {
  /** Set by `encryptedFileSystem`: its keys, and the file system below it. */
  readonly encryption?: { readonly keys: Keyring; readonly base: FileSystem };
  /** @param permissions of a new file, before the umask; 0o600 by default */
  open(path: string, mode: OpenMode, permissions?: number): Promise<File>;
  openSync(path: string, mode: OpenMode): File;
  /** Names in a directory, sorted. */
  readdir(path: string): Promise<string[]>;
  /**
   * Creates a directory and any missing parents. Durable after `syncDir` on the parents.
   * @param mode permissions of a new directory, before the umask; 0o700 by default, and for its parents
   */
  mkdir(path: string, mode?: number): Promise<void>;
  stat(path: string): Promise<FileStat | undefined>;
  /** Replaces `to` atomically. */
  rename(from: string, to: string): Promise<void>;
  unlink(path: string): Promise<void>;
  /** Removes an empty directory (`IO_FAILED` if it has entries). Absent if the file system does not support it. */
  rmdir?(path: string): Promise<void>;
  /** Hard link. */
  link(existing: string, path: string): Promise<void>;
  /** Makes the entries of a directory durable (fsync), if its file system supports that. */
  syncDir(path: string): Promise<void>;
  /** Bytes available for writing on the file system that holds `path`. */
  freeBytes(path: string): Promise<number>;
  /**
   * Acquires an exclusive lock, using the file `path` and auxiliary files named `path.*`. Takes over a stale lock.
   * @throws IoError `IO_LOCKED`, naming the holder, if the holder is alive or its liveness cannot be determined
   */
  lock(path: string): Promise<DirectoryLock>;
}
