import type { BigIntStats } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { resolve } from 'node:path';
import { fs } from '../builtin-module.js';
import type { PathWatch } from '../file-system.js';
import { IoError } from '../io-error.js';
import { clearInterval, setInterval } from '../time.js';

const CHECK_INTERVAL_MS = 1000;
/** Consecutive failed checks after which a path is lost. */
const MISSES_MAX = 2;

/** Windows cannot move or remove a directory that has open files. */
const CAN_BE_LOST = process.platform !== 'win32';

interface Held {
  readonly path: string;
  readonly file: FileHandle;
  identity: string;
  /** Consecutive failed checks. */
  misses: number;
}

/**
 * Detects that a path in use was deleted, moved, replaced or mounted over. Writes to open files would still succeed
 * then, but the data would be lost on restart. Does not keep the process alive.
 *
 * Each path is compared with an open descriptor instead of a remembered inode number. Inode numbers are reused, and
 * some file systems keep them stable only while the file is open.
 *
 * A false alarm would stop a healthy node, so:
 * - a path whose `stat` fails for another reason counts as present;
 * - a path that does not match its own descriptor at the start is not watched;
 * - a path must fail two consecutive checks.
 */
export class PathWatcher implements PathWatch {
  /** One timer serves all watchers, so that a process with many locks wakes once per interval. */
  static readonly #active = new Set<PathWatcher>();
  static #timer: NodeJS.Timeout | undefined;

  readonly lost: Promise<IoError>;
  #report!: (error: IoError) => void;
  readonly #held: Held[] = [];
  #checking: Promise<void> | undefined;
  #found: IoError | undefined;
  #isStopped = false;

  constructor() {
    this.lost = new Promise((report) => (this.#report = report));
  }

  async add(path: string): Promise<void> {
    if (!CAN_BE_LOST) return;
    const target = resolve(path);
    let file: FileHandle | undefined;
    try {
      file = await fs.promises.open(target, 'r');
      const identity = identityOf(fs.fstatSync(file.fd, { bigint: true }));
      if (identity === (await identityAt(target)) && !this.#isStopped) {
        this.#held.push({ path: target, file, identity, misses: 0 });
        this.#schedule();
        return;
      }
    } catch {
      // Watching is best effort.
    }
    await file?.close();
  }

  async check(): Promise<IoError | undefined> {
    for (let attempt = 0; attempt < MISSES_MAX; attempt++) await this.#checkOnce();
    return this.#found;
  }

  /** Where a watched path is now, if the system says so. Linux does. */
  async locate(path: string): Promise<string> {
    const held = this.#held.find((each) => each.path === path);
    if (held === undefined || process.platform !== 'linux') return path;
    return await fs.promises.readlink(`/proc/self/fd/${held.file.fd}`).catch(() => path);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    if (PathWatcher.#active.delete(this) && PathWatcher.#active.size === 0) clearInterval(PathWatcher.#timer);
    await this.#checking;
    for (const { file } of this.#held.splice(0)) await file.close();
  }

  #schedule(): void {
    if (PathWatcher.#active.size === 0) {
      PathWatcher.#timer = setInterval(() => {
        for (const watcher of PathWatcher.#active) void watcher.#checkOnce();
      }, CHECK_INTERVAL_MS);
      PathWatcher.#timer.unref();
    }
    PathWatcher.#active.add(this);
  }

  /** Runs one check at a time, so that checks do not pile up on a hung file system. */
  #checkOnce(): Promise<void> {
    this.#checking ??= this.#checkAll().finally(() => {
      this.#checking = undefined;
    });
    return this.#checking;
  }

  async #checkAll(): Promise<void> {
    for (const held of this.#held) {
      held.misses = (await isLost(held)) ? held.misses + 1 : 0;
      if (held.misses < MISSES_MAX || this.#found !== undefined) continue;
      this.#found = lostError(held.path);
      this.#report(this.#found);
    }
  }
}

const isLost = async (held: Held): Promise<boolean> => {
  let there: string | undefined;
  try {
    there = await identityAt(held.path);
  } catch {
    return false;
  }
  if (there === held.identity) return false;
  if (there === undefined) return true;
  try {
    held.identity = identityOf(await held.file.stat({ bigint: true }));
  } catch (error) {
    // A network file system returns ESTALE for a deleted file.
    return (error as NodeJS.ErrnoException).code === 'ESTALE';
  }
  return there !== held.identity;
};

/** Device and inode at `path`, or undefined if it does not exist. */
const identityAt = async (path: string): Promise<string | undefined> => {
  try {
    return identityOf(await fs.promises.stat(path, { bigint: true }));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined;
    throw error;
  }
};

const identityOf = ({ dev, ino }: BigIntStats): string => `${dev}:${ino}`;

const lostError = (path: string): IoError =>
  new IoError(
    'IO_NOT_FOUND',
    `${path} was deleted, moved or replaced while it was in use. Further writes would be lost`,
    { path },
  );
