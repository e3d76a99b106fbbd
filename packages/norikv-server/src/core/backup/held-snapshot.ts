import { NodeError } from '../../domain/node-error.js';
import type { LogPosition } from '../../ports/backup.js';
import type { GroupSnapshot } from '../../ports/replicated-log.js';

const NO_BYTES = new Uint8Array(0);

/**
 * A group snapshot that a backup reads front to back. Reads run one at a time, because a retry may arrive while the
 * first attempt is still running. Each read deletes the temporary tables before its offset, and the read that finds the
 * end releases the snapshot.
 */
export class HeldSnapshot {
  readonly position: LogPosition;
  /** Undefined once it is released. */
  #snapshot: GroupSnapshot | undefined;
  /** A read may start anywhere from the last read's offset to the end of the bytes served so far. */
  #offsetMin = 0;
  #offsetMax = 0;
  #isStarted = false;
  #isClosed = false;
  #lastRead: Promise<unknown> = Promise.resolve();

  constructor(snapshot: GroupSnapshot) {
    this.position = { term: snapshot.term, index: snapshot.index };
    this.#snapshot = snapshot;
  }

  /** Whether no read has been requested yet. */
  get isUnread(): boolean {
    return !this.#isStarted;
  }

  /** Whether it may have temporary tables. */
  get isStreaming(): boolean {
    return this.#isStarted && this.#snapshot !== undefined;
  }

  /**
   * Exactly `bytesMax` bytes, or fewer at the end. Undefined: it was closed before the read finished.
   * @throws NodeError `INVALID_ARGUMENT`, or `UNAVAILABLE` after which it is closed
   */
  read(offset: number, bytesMax: number): Promise<Uint8Array | undefined> {
    this.#isStarted = true;
    const read = this.#lastRead.then(() => this.#read(offset, bytesMax));
    this.#lastRead = read.catch(() => {});
    return read;
  }

  async #read(offset: number, bytesMax: number): Promise<Uint8Array | undefined> {
    if (this.#isClosed) return undefined;
    if (offset < this.#offsetMin || offset > this.#offsetMax) {
      const message =
        `Cannot read a snapshot at offset ${offset}: the next read must start between ` +
        `${this.#offsetMin} and ${this.#offsetMax}.`;
      throw new NodeError('INVALID_ARGUMENT', message);
    }
    if (this.#snapshot === undefined) return NO_BYTES;
    this.#offsetMin = offset;
    this.#snapshot.passed?.(offset);
    let bytes: Uint8Array;
    try {
      bytes = await firstBytes(this.#snapshot.read(offset), bytesMax);
    } catch (cause) {
      if (this.#isClosed) return undefined;
      this.close();
      throw new NodeError('UNAVAILABLE', `Cannot export a snapshot: ${(cause as Error).message}`, { cause });
    }
    if (this.#isClosed) return undefined;
    this.#offsetMax = Math.max(this.#offsetMax, offset + bytes.length);
    if (bytes.length === 0) this.#release();
    return bytes;
  }

  close(): void {
    this.#isClosed = true;
    this.#release();
  }

  #release(): void {
    this.#snapshot?.release();
    this.#snapshot = undefined;
  }
}

const firstBytes = async (source: AsyncIterable<Uint8Array>, bytesMax: number): Promise<Uint8Array> => {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of source) {
    chunks.push(chunk.subarray(0, bytesMax - length));
    length += chunks.at(-1)!.length;
    if (length === bytesMax) break;
  }
  if (chunks.length === 1) return chunks[0]!;
  const bytes = new Uint8Array(length);
  let at = 0;
  for (const chunk of chunks) {
    bytes.set(chunk, at);
    at += chunk.length;
  }
  return bytes;
};
