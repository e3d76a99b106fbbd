import type { Clock, FileSystem, TimerHandle } from 'nori-io';

/** How often creating the file is retried. */
const RETRY_MS = 1_000;
/** The file takes at most this share of the free space. */
const FREE_SHARE = 1 / 16;
/** The file is recreated once the free space is this multiple of its size. */
const RESTORE_FACTOR = 1.5;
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
 *     absent → present ⇄ released      absent: the node has just started, or there was never enough space
 */
export class Ballast {
  readonly #options: BallastOptions;
  #state: 'absent' | 'present' | 'released' = 'absent';
  /** The size of the file, also while it is released. */
  #bytes = 0;
  #timer: TimerHandle | undefined;
  #work: Promise<void> = Promise.resolve();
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
    if (size > 0 && size <= bytes && size >= fitting(bytes, size + (await fs.freeBytes(dirOf(path)).catch(() => 0)))) {
      ballast.#bytes = size;
      ballast.#state = 'present';
    } else {
      if (found !== undefined) await fs.unlink(path);
      ballast.#schedule();
    }
    return ballast;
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
    await (this.#work = fs.unlink(path).catch(() => {}));
    this.#schedule();
    return true;
  }

  #schedule(): void {
    if (this.#closed || this.#options.bytes === 0) return;
    this.#timer?.cancel();
    this.#timer = this.#options.clock.setTimer(RETRY_MS, () => void (this.#work = this.#create()), { unref: true });
  }

  async #create(): Promise<void> {
    const { fs, path } = this.#options;
    try {
      if (await this.#write()) {
        if (this.#closed) return;
        const wasReleased = this.isReleased;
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
    const free = await fs.freeBytes(dirOf(path));
    const bytes = this.isReleased ? this.#bytes : fitting(this.#options.bytes, free);
    if (bytes === 0 || free < bytes * RESTORE_FACTOR) return false;
    if ((await fs.stat(path)) !== undefined) await fs.unlink(path);
    const file = await fs.open(path, 'create');
    try {
      for (let at = 0; at < bytes && !this.#closed; at += CHUNK_BYTES) {
        await file.write([noise(Math.min(CHUNK_BYTES, bytes - at), at)], at);
      }
      await file.datasync();
    } finally {
      await file.close();
    }
    await fs.syncDir(dirOf(path));
    if (this.#closed) throw new Error('closed');
    this.#bytes = bytes;
    return true;
  }

  /** Stops the background work. The file stays. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#timer?.cancel();
    await this.#work;
  }
}

/** The ballast size for a disk with this much free space. */
const fitting = (wantedBytes: number, freeBytes: number): number =>
  Math.min(wantedBytes, Math.floor(freeBytes * FREE_SHARE));

const dirOf = (path: string): string => path.slice(0, path.lastIndexOf('/'));

/** Incompressible bytes, so that a compressing file system reserves the full size. */
const noise = (length: number, seed: number): Uint8Array => {
  const words = new Uint32Array(Math.ceil(length / 4));
  let state = (seed ^ 0x9e3779b9) | 1;
  for (let i = 0; i < words.length; i++) {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    words[i] = state;
  }
  return new Uint8Array(words.buffer, 0, length);
};
