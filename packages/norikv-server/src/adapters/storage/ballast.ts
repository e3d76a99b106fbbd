import { basename } from 'node:path';
import { type Clock, type FileSystem, parentOf, type TimerHandle } from 'nori-io';

/** How often creating the file is retried. */
const RETRY_MS = 1_000;
/** The file takes at most this share of the free space. */
const FREE_SHARE = 1 / 16;
/** The file is recreated once the free space is this multiple of its size. */
const RESTORE_FACTOR = 1.5;
/** The share of a released file's space that the remnant holds back. */
const REMNANT_SHARE = 1 / 8;
/** A smaller remnant would free no block. */
const REMNANT_BYTES_MIN = 4096;
/** Follows the ballast's name, and precedes its size. */
const REMNANT_INFIX = '.released-';
const CHUNK_BYTES = 1024 * 1024;

export interface BallastOptions {
  readonly path: string;
  /** The requested size. A small disk gets less. 0 disables the ballast. */
  readonly bytes: number;
  readonly fs: FileSystem;
  readonly clock: Clock;
}

/**
 * A file that reserves disk space. It is deleted when a write finds the disk full, so that the writes in flight can
 * complete and files can be closed. The node refuses new writes until there is space to recreate it, with a margin.
 *
 * For example, a compaction fills the disk. Without reserved space, the node could not even store a vote, and its
 * groups might have no leader to serve reads.
 *
 * Deleting the file is not enough, because flushes, other workers and other programs compete for the released space. So
 * a second file, the *remnant*, takes a part of it back, and shrinks only for the log and the commit of a split. It
 * also tells a restarted node that the ballast is released.
 *
 *     absent → present ⇄ released      absent: the node has just started, or there was never enough space
 */
export class Ballast {
  readonly #options: BallastOptions;
  #state: 'absent' | 'present' | 'released' = 'absent';
  /** The size of the file, also while it is released. */
  #bytes = 0;
  #remnantBytes = 0;
  #timer: TimerHandle | undefined;
  #work: Promise<unknown> = Promise.resolve();
  #closed = false;
  /** Called when a released file has been recreated. */
  onRestored: () => void = () => {};

  private constructor(options: BallastOptions) {
    this.#options = options;
  }

  /** Adopts an existing file. A missing one is created in the background, so that startup does not wait. */
  static async open(options: BallastOptions): Promise<Ballast> {
    const ballast = new Ballast(options);
    const { fs, path, bytes } = options;
    const found = await fs.stat(path);
    const size = found?.kind === 'file' ? found.sizeBytes : 0;
    // A file smaller than a new one would be was truncated by a crash, or predates a larger setting.
    if (
      size > 0 &&
      size <= bytes &&
      size >= fitting(bytes, size + (await fs.freeBytes(parentOf(path)).catch(() => 0)))
    ) {
      ballast.#bytes = size;
      ballast.#state = 'present';
    } else {
      if (found !== undefined) await fs.unlink(path);
      ballast.#schedule();
    }
    await ballast.#adoptRemnant();
    return ballast;
  }

  /** Stays released if the disk is still full. Otherwise each restart would give the reserve to new writes. */
  async #adoptRemnant(): Promise<void> {
    const { fs, path } = this.#options;
    const prefix = path + REMNANT_INFIX;
    for (const remnant of await remnantsOf(fs, path)) {
      const bytes = Number(remnant.slice(prefix.length));
      const remnantBytes = (await fs.stat(remnant))?.sizeBytes ?? 0;
      const free = remnantBytes + (await fs.freeBytes(parentOf(path)).catch(() => 0));
      if (this.#state === 'absent' && bytes <= this.#options.bytes && free < bytes * RESTORE_FACTOR) {
        this.#state = 'released';
        this.#bytes = bytes;
        this.#remnantBytes = remnantBytes;
      } else await fs.unlink(remnant);
    }
  }

  get #remnantPath(): string {
    return this.#options.path + REMNANT_INFIX + this.#bytes;
  }

  /** The size of the file, also while it is released. */
  get bytes(): number {
    return this.#bytes;
  }

  get isReleased(): boolean {
    return this.#state === 'released';
  }

  /** Deletes the file. Resolves with whether there was one. */
  async release(): Promise<boolean> {
    if (this.#state !== 'present') return false;
    this.#state = 'released';
    const { fs, path } = this.#options;
    await this.#serialize(async () => {
      await fs.unlink(path).catch(() => {});
      await this.#resizeRemnant(this.#bytes * REMNANT_SHARE);
    });
    this.#schedule();
    return true;
  }

  /** Halves the remnant. Resolves with whether that has freed any space. */
  releaseMore(): Promise<boolean> {
    return this.#serialize(async () => {
      if (this.#remnantBytes === 0) return false;
      await this.#resizeRemnant(this.#remnantBytes / 2);
      return true;
    });
  }

  /** Replaces the remnant by one of this size. */
  async #resizeRemnant(wantedBytes: number): Promise<void> {
    const bytes = wantedBytes < REMNANT_BYTES_MIN ? 0 : Math.floor(wantedBytes);
    // Whatever fits is of use.
    await this.#writeFile(this.#remnantPath, bytes).catch(() => {});
    const found = await this.#options.fs.stat(this.#remnantPath).catch(() => undefined);
    this.#remnantBytes = Math.min(bytes, found?.sizeBytes ?? 0);
  }

  /** Runs one change of the files at a time. `work` must not reject. */
  #serialize<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#work.then(work);
    this.#work = done;
    return done;
  }

  #schedule(): void {
    if (this.#closed || this.#options.bytes === 0) return;
    this.#timer?.cancel();
    this.#timer = this.#options.clock.setTimer(RETRY_MS, () => void this.#serialize(() => this.#create()), {
      unref: true,
    });
  }

  async #create(): Promise<void> {
    const { fs, path } = this.#options;
    try {
      if (await this.#write()) {
        if (this.#closed) return;
        const wasReleased = this.isReleased;
        if (wasReleased) await fs.unlink(this.#remnantPath).catch(() => {});
        this.#remnantBytes = 0;
        this.#state = 'present';
        if (wasReleased) this.onRestored();
        return;
      }
    } catch {
      // The disk filled up meanwhile, or has another fault that the Raft log will report.
      if ((await fs.stat(path).catch(() => undefined)) !== undefined) await fs.unlink(path).catch(() => {});
    }
    this.#schedule();
  }

  /** @returns whether there was enough space */
  async #write(): Promise<boolean> {
    const { fs, path } = this.#options;
    const free = await fs.freeBytes(parentOf(path));
    const bytes = this.isReleased ? this.#bytes : fitting(this.#options.bytes, free);
    if (bytes === 0 || free + this.#remnantBytes < bytes * RESTORE_FACTOR) {
      // A failed flush or compaction returns the space that it took.
      const wantedBytes = bytes * REMNANT_SHARE;
      const hasShrunk = this.isReleased && this.#remnantBytes + REMNANT_BYTES_MIN <= wantedBytes;
      if (hasShrunk && free >= 2 * wantedBytes) await this.#resizeRemnant(wantedBytes);
      return false;
    }
    await this.#writeFile(path, bytes);
    if (this.#closed) throw new Error('closed');
    this.#bytes = bytes;
    return true;
  }

  async #writeFile(path: string, bytes: number): Promise<void> {
    const { fs } = this.#options;
    if ((await fs.stat(path)) !== undefined) await fs.unlink(path);
    const file = await fs.open(path, 'create');
    try {
      // With a buffer per chunk, tens of MiB of garbage would pile up, which malloc may never return to the system.
      const words = new Uint32Array(Math.ceil(Math.min(CHUNK_BYTES, bytes) / 4));
      for (let at = 0; at < bytes && !this.#closed; at += CHUNK_BYTES) {
        await file.write([noise(words, Math.min(CHUNK_BYTES, bytes - at), at)], at);
      }
      await file.datasync();
    } finally {
      await file.close();
    }
    await fs.syncDir(parentOf(path));
  }

  /** Stops the background work. The file stays. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#timer?.cancel();
    await this.#work;
  }
}

const remnantsOf = async (fs: FileSystem, path: string): Promise<string[]> =>
  (await fs.readdir(parentOf(path)))
    .filter((name) => name.startsWith(basename(path) + REMNANT_INFIX))
    .map((name) => path + name.slice(basename(path).length));

/**
 * Releases the ballast at `path`, or else halves its remnant, for a node that has no space to start.
 * @returns whether that has freed any space
 */
export const releaseForStart = async (fs: FileSystem, path: string): Promise<boolean> => {
  for (const found of [path, ...(await remnantsOf(fs, path))]) {
    const bytes = (await fs.stat(found))?.sizeBytes ?? 0;
    if (bytes === 0) continue;
    const file = await fs.open(found, 'write');
    await file.truncate(Math.floor(found === path ? bytes * REMNANT_SHARE : bytes / 2)).finally(() => file.close());
    if (found === path) await fs.rename(path, path + REMNANT_INFIX + bytes);
    return true;
  }
  return false;
};

/** The ballast size for a disk with this much free space. */
const fitting = (wantedBytes: number, freeBytes: number): number =>
  Math.min(wantedBytes, Math.floor(freeBytes * FREE_SHARE));

/** Fills `words` with incompressible bytes, so that a compressing file system reserves the full size. */
const noise = (words: Uint32Array, length: number, seed: number): Uint8Array => {
  let state = (seed ^ 0x9e3779b9) | 1;
  for (let i = 0; i < words.length; i++) {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    words[i] = state;
  }
  return new Uint8Array(words.buffer, 0, length);
};
