// The log's use of `encryptedFileSystem`: checking keys, and moving segments to the current key.
import {
  type Clock,
  type EncryptionKeys,
  type FileSystem,
  fileKey,
  IoError,
  rekeyFile,
  requireKeys,
  selectFileSystem,
  type TimerHandle,
} from 'nori-io';
import { closeReadHandle, inDirectory, type Segment } from './segment.js';
import { parseSegmentName, spareName } from './segment-format.js';
import { isNoSpace, isTooManyFiles, WalError } from './wal-error.js';

/** How often the free space is checked. The interval doubles after each copy that fails. */
const RETRY_MS = 2_000;
const RETRY_MS_MAX = 60_000;
/** The free space that a late copy needs, as a multiple of its size. */
const ROOM_FACTOR = 1.125;

/** The file system that the options select. @throws WalError `WAL_INVALID_OPTION` */
export function fileSystemOf(options: {
  readonly dir: string;
  readonly fs?: FileSystem;
  readonly encryptionKeys?: EncryptionKeys | undefined;
}): FileSystem {
  if (typeof options?.dir !== 'string' || options.dir === '')
    throw new WalError('WAL_INVALID_OPTION', 'dir must be a path');
  try {
    return selectFileSystem(options);
  } catch (error) {
    throw error instanceof IoError ? new WalError('WAL_INVALID_OPTION', error.message) : error;
  }
}

/** @throws IoError `IO_KEY_MISSING` */
export async function requireSegmentKeys(fs: FileSystem, dir: string): Promise<void> {
  const names = (await fs.readdir(dir)).filter((name) => parseSegmentName(name) !== undefined);
  await requireKeys(
    fs,
    names.map((name) => inDirectory(dir, name)),
  );
}

/**
 * Replaces each segment of another key with a copy, or marks it `hasOldKey`. A full disk is no error, because the log
 * must open in order to be truncated.
 */
export async function rekeySegments(fs: FileSystem, dir: string, segments: readonly Segment[]): Promise<void> {
  let isFull = false;
  for (const segment of segments) {
    const found = await fileKey(fs, segment.path);
    segment.hasOldKey = found !== undefined && found.keyId !== fs.encryption?.keys.currentId;
    if (!segment.hasOldKey || isFull) continue;
    try {
      await rekeySegment(fs, dir, segment);
    } catch (error) {
      if (!isNoSpace(error)) throw error;
      isFull = true;
      continue;
    }
    await fs.syncDir(dir);
  }
}

/** An unfinished copy has a spare's name, so recovery removes it. The caller syncs the directory. */
async function rekeySegment(fs: FileSystem, dir: string, segment: Segment): Promise<void> {
  await rekeyFile(fs, segment.path, inDirectory(dir, spareName(segment.id)));
  segment.hasOldKey = false;
  // The handle would keep the old file's blocks allocated.
  closeReadHandle(segment);
}

/** What {@link LateRekeyer} needs of its log. */
export interface RekeyedLog {
  readonly segments: () => readonly Segment[];
  /** Runs `task` while no truncation runs. */
  readonly betweenTruncations: (task: () => Promise<void>) => Promise<void>;
  /** Poisons the log. */
  readonly fail: (cause: unknown) => void;
}

/**
 * Copies the segments that {@link rekeySegments} had no space for, once there is. They are sealed, because an encrypted
 * log never appends to a segment that it found at open. A reader keeps the file it has open, whose content is the same.
 */
export class LateRekeyer {
  readonly #options: { readonly fs: FileSystem; readonly dir: string; readonly clock: Clock };
  readonly #log: RekeyedLog;
  #delayMs = RETRY_MS;
  #timer: TimerHandle | undefined;
  #isStopped = false;

  constructor(options: { readonly fs: FileSystem; readonly dir: string; readonly clock: Clock }, log: RekeyedLog) {
    this.#options = options;
    this.#log = log;
    this.#schedule();
  }

  /** A copy in progress still finishes, within `betweenTruncations`. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #schedule(): void {
    if (this.#isStopped || !this.#log.segments().some(({ hasOldKey }) => hasOldKey)) return;
    this.#timer = this.#options.clock.setTimer(this.#delayMs, () => void this.#run(), { unref: true });
  }

  async #run(): Promise<void> {
    let hasFailed = false;
    for (const segment of this.#log.segments().filter(({ hasOldKey }) => hasOldKey)) {
      await this.#log
        .betweenTruncations(() => this.#copyIfItFits(segment))
        .catch(() => {
          hasFailed = true;
        });
    }
    this.#delayMs = hasFailed ? Math.min(2 * this.#delayMs, RETRY_MS_MAX) : RETRY_MS;
    this.#schedule();
  }

  async #copyIfItFits(segment: Segment): Promise<void> {
    const { fs, dir } = this.#options;
    if (this.#isStopped || !this.#log.segments().includes(segment)) return;
    // A copy that fills the disk would make appends fail.
    if ((await fs.freeBytes(dir)) < segment.endOffset * ROOM_FACTOR) return;
    await rekeySegment(fs, dir, segment);
    await fs.syncDir(dir).catch((error: unknown) => {
      // Either file may survive a crash, and both are complete. But a failed sync may have covered other names too.
      if (!isNoSpace(error) && !isTooManyFiles(error)) this.#log.fail(error);
    });
  }
}
