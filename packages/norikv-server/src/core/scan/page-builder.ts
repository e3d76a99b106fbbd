import { NO_VALUE, NO_VERSION, type ScanEntry, withoutValue } from '../../domain/kv/read.js';
import type { ScanCursor } from '../../ports/scan-cursor.js';
import type { ScanSlicer } from './scan-slicer.js';

/** What a page holds. Its first entry is returned whatever its size. */
export interface PageShape {
  readonly content: 'values' | 'keys' | 'count';
  readonly withExpiry: boolean;
  readonly keysMax: number;
  /** Of keys and values. */
  readonly bytesMax: number;
}

type Unread = { -readonly [Field in keyof ScanEntry]: ScanEntry[Field] };

/** Collects the entries of a page up to its limits. Local values are read last, and only for those entries. */
export class PageBuilder {
  readonly entries: ScanEntry[] = [];
  count = 0;
  /** The last key that was added. */
  last: Uint8Array | undefined;
  readonly #shape: PageShape;
  /** The local entries, in the order of the cursor's kept values. */
  readonly #unread: Unread[] = [];
  #bytes = 0;

  constructor(shape: PageShape) {
    this.#shape = shape;
  }

  get isFull(): boolean {
    return this.count === this.#shape.keysMax;
  }

  /** Adds an entry that another node has read. Returns false if it does not fit. */
  addRemote(entry: ScanEntry): boolean {
    const { content } = this.#shape;
    if (!this.#admit(entry.key, entry.value.length)) return false;
    if (content !== 'count') this.entries.push(content === 'keys' ? withoutValue(entry) : entry);
    return true;
  }

  /** Adds the cursor's entry. Returns false if it does not fit. */
  addLocal(key: Uint8Array, cursor: ScanCursor): boolean {
    const { content, withExpiry } = this.#shape;
    if (!this.#admit(key, content === 'values' ? cursor.storedBytes : 0)) return false;
    if (content === 'count') return true;
    const entry = withExpiry
      ? { key, value: NO_VALUE, version: NO_VERSION, expiresAtMs: cursor.expiresAtMs }
      : { key, value: NO_VALUE, version: NO_VERSION };
    this.entries.push(entry);
    if (content === 'keys') return true;
    cursor.keep();
    this.#unread.push(entry);
    return true;
  }

  #admit(key: Uint8Array, valueBytes: number): boolean {
    const { content, bytesMax } = this.#shape;
    if (content !== 'count') this.#bytes += key.length + (content === 'values' ? valueBytes : 0);
    if (this.isFull || (this.count > 0 && this.#bytes > bytesMax)) return false;
    this.count++;
    this.last = key;
    return true;
  }

  /** Completes the local entries. @throws NodeError */
  async readValues(cursor: ScanCursor, slicer: ScanSlicer): Promise<void> {
    if (this.#unread.length === 0) return;
    while (!cursor.readKept()) {
      const pause = slicer.pauseAfterRead(cursor.pendingRead);
      if (pause !== undefined) await pause;
    }
    this.#unread.forEach((entry, at) => {
      const { value, term, index } = cursor.kept(at);
      entry.value = value;
      entry.version = { term, index };
    });
  }
}
