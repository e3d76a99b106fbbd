import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import type { ScanRange } from '../../domain/kv/read.js';
import type { ScanCursor } from '../../ports/scan-cursor.js';
import type { ChangeWitness } from '../../ports/views.js';
import type { Store } from '../store/store.js';
import type { ScanExpiry } from './scan-expiry.js';
import type { LockedKeys } from './scan-locks.js';
import type { LocalKeys, Step } from './scan-merge.js';

/** After about so many deleted or expired entries in a row, the merge considers ending the page. */
const SKIPS_MAX = 64;
/** What a deferred disk read counts as. */
const SKIPS_PER_READ = 16;
/** A read that must be repeated goes on for so many due keys per group, so that one repetition serves most groups. */
const DUE_KEYS_PER_GROUP = 8;

/** Counts the entries that a cursor has passed since its last live key. */
export class SkipCounter {
  #skips = 0;

  /** The cursor is on no key. */
  stopped(cursor: ScanCursor): Step {
    if (!cursor.isSuspended) return 'end';
    return this.skip(cursor.pendingRead === undefined ? SKIPS_MAX : SKIPS_PER_READ);
  }

  skip(entries: number): Step {
    this.#skips += entries;
    if (this.#skips < SKIPS_MAX) return 'moving';
    this.#skips = 0;
    return 'skipping';
  }

  live(): Step {
    this.#skips = 0;
    return 'live';
  }
}

/** A group, with its applied index and time when the cursor was opened. */
interface OpenedGroup {
  readonly group: GroupId;
  readonly index: number;
  readonly timeMs: number;
}

/** Reads the keys of a page's local groups from one moment's state, and tells live keys from expired ones. */
export class LocalScanReader implements LocalKeys {
  readonly cursor: ScanCursor;
  readonly #store: Store;
  readonly #expiry: ScanExpiry;
  readonly #sources: readonly OpenedGroup[];
  readonly #locked: LockedKeys | undefined;
  readonly #witness: ChangeWitness | undefined;
  readonly #skips = new SkipCounter();
  #dueKeys = 0;

  /** Captures the current state. */
  constructor(
    groups: readonly GroupId[],
    range: ScanRange,
    store: Store,
    expiry: ScanExpiry,
    locked?: LockedKeys,
    witness?: ChangeWitness,
  ) {
    this.#witness = witness;
    this.#locked = locked;
    this.#store = store;
    this.#expiry = expiry;
    for (const group of store.storage.snapshots.emptied) if (groups.includes(group)) throw store.log.notLeader(group);
    // A group that has applied nothing has no keys.
    const active = groups.filter((group) => store.isActive(group));
    this.#sources = active.map((group) => ({
      group,
      index: store.position(group)?.index ?? 0,
      timeMs: store.groupTimeMs(group),
    }));
    let lockedMs = Number.POSITIVE_INFINITY;
    for (const { part } of locked?.values() ?? []) lockedMs = Math.min(lockedMs, part.timeMs);
    const expiredToMs = this.#sources.map(({ group, timeMs }) =>
      Math.min(timeMs, lockedMs, witness?.timeMsOf(group) ?? timeMs),
    );
    this.cursor = store.storage.scanCursor(active, range, expiredToMs, witness?.seq);
  }

  step(): Step {
    const { cursor } = this;
    cursor.advance();
    if (!cursor.valid) return this.#skips.stopped(cursor);
    this.#witness?.see(this.#sources[cursor.groupAt]!.group, cursor);
    if (this.#witness !== undefined && cursor.isDeleted) return this.#skips.skip(1);
    const { expiresAtMs } = cursor;
    if (expiresAtMs !== 0 && !this.#isKeptByLock(expiresAtMs)) {
      const { group, timeMs } = this.#sources[cursor.groupAt]!;
      const verdict = expiresAtMs <= timeMs ? 'expired' : this.#expiry.of(group).judge(expiresAtMs);
      if (verdict !== 'live') return verdict === 'due' ? verdict : this.#skips.skip(1);
    }
    return this.#skips.live();
  }

  /** A lock postpones the expiry of a key that was live at its prepare, because the transaction may renew it. */
  #isKeptByLock(expiresAtMs: number): boolean {
    const locker = this.#locked?.get(keyText(this.cursor.key()));
    return locker !== undefined && expiresAtMs > locker.part.timeMs;
  }

  noteDue(): boolean {
    const { groupAt, expiresAtMs } = this.cursor;
    this.#expiry.noteDue(this.#expiry.of(this.#sources[groupAt]!.group), expiresAtMs);
    return ++this.#dueKeys < DUE_KEYS_PER_GROUP * this.#sources.length;
  }

  /**
   * Detects a replica removed since, which would look empty to a new reader.
   * @throws NodeError `NOT_LEADER`
   */
  checkReplicas(): void {
    const store = this.#store;
    for (const { group, index } of this.#sources) {
      if (!store.isActive(group) || (store.position(group)?.index ?? 0) < index) throw store.log.notLeader(group);
    }
  }
}
