const FIRST_BYTES = 64 * 1024;
/** The only intermediate size, and so the most that growing up to the full size copies. */
const SECOND_BYTES = 1024 * 1024;

/**
 * Allocates and recycles the arenas of memtables.
 *
 * An arena starts small, so that opening many databases is cheap, and reaches its full size in two steps. Each step
 * copies the arena on the event loop, whereas untouched pages of a large arena cost no physical memory. Full-size
 * arenas are reused, which saves mapping and zeroing one for each memtable.
 */
export class ArenaPool {
  readonly #fullBytes: number;
  readonly #freeMax: number;
  readonly #free: SharedArrayBuffer[] = [];

  /** @param freeMax how many returned arenas to keep for reuse */
  constructor(fullBytes: number, freeMax: number) {
    this.#fullBytes = fullBytes;
    this.#freeMax = freeMax;
  }

  /** Returns an arena of at least `needBytes` for a new memtable. */
  take(needBytes: number): SharedArrayBuffer {
    const kept = needBytes <= this.#fullBytes ? this.#free.pop() : undefined;
    return kept ?? new SharedArrayBuffer(this.#fitting(FIRST_BYTES, needBytes));
  }

  /** Returns the next larger arena that holds `needBytes`. */
  grow(currentBytes: number, needBytes: number): SharedArrayBuffer {
    return new SharedArrayBuffer(
      this.#fitting(currentBytes < SECOND_BYTES ? SECOND_BYTES : this.#fullBytes, needBytes),
    );
  }

  /** Takes back an arena that has no readers left. */
  give(memory: SharedArrayBuffer): void {
    if (memory.byteLength === this.#fullBytes && this.#free.length < this.#freeMax) this.#free.push(memory);
  }

  /** Releases the arenas kept for reuse, and returns their bytes. */
  clear(): number {
    return this.#free.splice(0).length * this.#fullBytes;
  }

  #fitting(wantBytes: number, needBytes: number): number {
    if (needBytes > this.#fullBytes) return roundUp(needBytes);
    const size = needBytes <= wantBytes ? wantBytes : needBytes <= SECOND_BYTES ? SECOND_BYTES : this.#fullBytes;
    return Math.min(size, this.#fullBytes);
  }
}

const roundUp = (bytes: number): number => Math.ceil(bytes / 4096) * 4096;
