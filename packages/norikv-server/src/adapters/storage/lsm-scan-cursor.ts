import type { Lsm, MergedCursor, MergedCursorOptions } from 'nori-lsm';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { ScanRange } from '../../domain/kv/read.js';
import { NodeError } from '../../domain/node-error.js';
import type { ScanCursor } from '../../ports/scan-cursor.js';
import type { StoredValue } from '../../ports/stored-value.js';
import { CURSOR_STEPS_MAX } from './group-cursor.js';
import { decodeStored, prefixOf, readFailure } from './stored-entry.js';

/** By group, filled on demand. */
const PREFIXES: Uint8Array[] = [];

type View = Pick<MergedCursorOptions, 'snapshot' | 'showDeletedAfter' | 'expiredToMs'>;

/** A {@link ScanCursor} on nori-lsm's merged cursor, with one prefix per group. */
export class LsmScanCursor implements ScanCursor {
  readonly #cursor: MergedCursor;
  #hasStarted = false;

  constructor(lsm: Lsm, groups: readonly GroupId[], range: ScanRange, view: View) {
    const { lower, upper, lowerExclusive, upperExclusive, reverse } = range;
    const prefixes = groups.map((group) => (PREFIXES[group] ??= prefixOf(group)));
    this.#cursor = lsm.mergedCursor(prefixes, {
      gt: lowerExclusive ? lower : undefined,
      gte: lowerExclusive ? undefined : lower,
      lt: upperExclusive ? upper : undefined,
      lte: upperExclusive ? undefined : upper,
      reverse,
      showExpired: true,
      stepsMax: CURSOR_STEPS_MAX,
      asyncReads: true,
      ...view,
    });
  }

  advance(): void {
    const cursor = this.#open();
    try {
      if (cursor.valid) cursor.next();
      else if (this.#hasStarted) cursor.resume();
      else cursor.first();
    } catch (error) {
      throw readFailure(error);
    }
    this.#hasStarted = true;
  }

  get valid(): boolean {
    return this.#cursor.valid;
  }

  get isSuspended(): boolean {
    return this.#open().isUnderWay;
  }

  get pendingRead(): Promise<void> | undefined {
    return this.#cursor.pendingRead;
  }

  passedKey(): Uint8Array | undefined {
    return this.#cursor.passedKey;
  }

  key(): Uint8Array {
    return this.#cursor.key;
  }

  get groupAt(): number {
    return this.#cursor.prefixIndex;
  }

  get expiresAtMs(): number {
    return this.#cursor.expiresAtMs;
  }

  get seq(): number {
    return this.#cursor.seq;
  }

  /** Every stored value has its version. */
  get isDeleted(): boolean {
    return this.#cursor.valueLength === 0;
  }

  get storedBytes(): number {
    return this.#cursor.valueLength;
  }

  keep(): void {
    this.#cursor.keep();
  }

  readKept(): boolean {
    try {
      return this.#open().readKept();
    } catch (error) {
      throw readFailure(error);
    }
  }

  kept(at: number): StoredValue {
    return decodeStored(this.#cursor.keptValue(at), 0);
  }

  close(): void {
    this.#cursor.close();
  }

  /** A closed cursor would look like the end of the range. */
  #open(): MergedCursor {
    if (!this.#cursor.isOpen) throw new NodeError('UNAVAILABLE', 'The storage was closed during the scan.');
    return this.#cursor;
  }
}
