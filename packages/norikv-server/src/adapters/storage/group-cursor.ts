import type { Cursor, Lsm } from 'nori-lsm';
import type { GroupId } from '../../domain/cluster/groups.js';
import { NodeError } from '../../domain/node-error.js';
import type { StorageCursor } from '../../ports/storage-cursor.js';
import type { StoredValue } from '../../ports/stored-value.js';
import { decodeStored, GROUP_BYTES, KEY_BYTES_MAX, readFailure } from './stored-entry.js';

/** Entries that a cursor examines before it suspends a move. That takes far less than a scan's time slice. */
export const CURSOR_STEPS_MAX = 64;
/** Where a reverse scan starts. From the next group's prefix, it would fail if that group were damaged. */
const GREATEST_KEY = new Uint8Array(KEY_BYTES_MAX).fill(0xff);

/** Opens a {@link StorageCursor} on the tree as it is now. */
export const openGroupCursor = (lsm: Lsm, reverse: boolean, fillCache: boolean): StorageCursor => {
  const options = { reverse, showExpired: true, unpositioned: true, stepsMax: CURSOR_STEPS_MAX, asyncReads: true };
  return new GroupCursor(lsm.cursor({ ...options, fillCache }), reverse, lsm.readsAreAsync);
};

/** Prefixes one user key with different group IDs, in a reused buffer. */
class StoredKeyBuffer {
  #stored = new Uint8Array(0);
  #key: Uint8Array | undefined;

  /** Returns the stored key, or the group's bare prefix without a key. Valid until the next call. */
  in(group: number, key: Uint8Array | undefined): Uint8Array {
    if (key !== this.#key || this.#stored.length === 0) {
      this.#key = key;
      this.#stored = new Uint8Array(GROUP_BYTES + (key?.length ?? 0));
      if (key !== undefined) this.#stored.set(key, GROUP_BYTES);
    }
    this.#stored[0] = group >>> 8;
    this.#stored[1] = group & 0xff;
    return this.#stored;
  }
}

class GroupCursor implements StorageCursor {
  readonly readsAreAsync: boolean;
  readonly #cursor: Cursor;
  readonly #reverse: boolean;
  readonly #from = new StoredKeyBuffer();
  readonly #before = new StoredKeyBuffer();
  /** Caches the current key, because each access to the cursor's key copies it. */
  #key: Uint8Array | undefined;

  constructor(cursor: Cursor, reverse: boolean, readsAreAsync: boolean) {
    this.readsAreAsync = readsAreAsync;
    this.#cursor = cursor;
    this.#reverse = reverse;
  }

  seek(group: GroupId, key: Uint8Array | undefined, before?: Uint8Array): void {
    this.#key = undefined;
    // No user key is empty, so a group's bare prefix sorts before its first key and after the previous group's last.
    const from = key ?? (this.#reverse ? GREATEST_KEY : undefined);
    const last = this.#reverse || before !== undefined ? group : group + 1;
    try {
      this.#cursor.seek(this.#from.in(group, from), this.#before.in(last, before));
    } catch (error) {
      throw readFailure(error);
    }
  }

  next(): void {
    this.#key = undefined;
    try {
      this.#cursor.next();
    } catch (error) {
      throw readFailure(error);
    }
  }

  get isSuspended(): boolean {
    return this.#cursor.isUnderWay;
  }

  get pendingRead(): Promise<void> | undefined {
    return this.#cursor.pendingRead;
  }

  resume(): void {
    // A closed cursor would look like the end of the group.
    if (!this.#cursor.isUnderWay) throw new NodeError('UNAVAILABLE', 'The storage was closed during the scan.');
    try {
      this.#cursor.resume();
    } catch (error) {
      throw readFailure(error);
    }
  }

  passedKey(): Uint8Array | undefined {
    return this.#cursor.passedKey?.subarray(GROUP_BYTES);
  }

  get valid(): boolean {
    return this.#cursor.valid;
  }

  key(): Uint8Array {
    // A view would move the short key out of V8's heap, which costs ten times as much as a copy.
    this.#key ??= this.#cursor.key.slice(GROUP_BYTES);
    return this.#key;
  }

  get expiresAtMs(): number {
    return this.#cursor.expiresAtMs;
  }

  entry(): StoredValue {
    return decodeStored(this.#cursor.value, this.#cursor.expiresAtMs);
  }

  close(): void {
    this.#cursor.close();
  }
}
