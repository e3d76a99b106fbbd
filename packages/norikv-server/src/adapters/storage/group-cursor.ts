import type { Cursor, Lsm } from 'nori-lsm';
import type { GroupId } from '../../domain/cluster/groups.js';
import { NodeError } from '../../domain/node-error.js';
import type { StorageCursor } from '../../ports/storage-cursor.js';
import type { StoredValue } from '../../ports/stored-value.js';
import { decodeStored, GROUP_BYTES, prefixOf, readFailure } from './stored-entry.js';

/** Entries that a cursor examines before it suspends a move. That takes far less than a scan's time slice. */
export const CURSOR_STEPS_MAX = 64;

/** Opens a {@link StorageCursor} on the tree as it is now. */
export const openGroupCursor = (lsm: Lsm, fillCache: boolean, skipDamage = false): StorageCursor => {
  const options = { showExpired: true, unpositioned: true, stepsMax: CURSOR_STEPS_MAX, asyncReads: true };
  return new GroupCursor(lsm.cursor({ ...options, fillCache, skipDamage }));
};

class GroupCursor implements StorageCursor {
  readonly #cursor: Cursor;
  /** Caches the current key, because each access to the cursor's key copies it. */
  #key: Uint8Array | undefined;

  constructor(cursor: Cursor) {
    this.#cursor = cursor;
  }

  seek(group: GroupId, key: Uint8Array | undefined, before?: Uint8Array): void {
    this.#key = undefined;
    // No user key is empty, so a group's bare prefix sorts before its first key and after the previous group's last.
    const from = key === undefined ? prefixOf(group) : Buffer.concat([prefixOf(group), key]);
    const end = before === undefined ? prefixOf(group + 1) : Buffer.concat([prefixOf(group), before]);
    try {
      this.#cursor.seek(from, end);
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
