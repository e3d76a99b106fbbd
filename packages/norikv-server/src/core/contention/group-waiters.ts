import type { GroupId } from '../../domain/cluster/groups.js';
import type { NodeError } from '../../domain/node-error.js';
import type { PreparedPart } from '../../domain/txn/txn-table.js';

/** A request that needs keys which a transaction may have locked. */
export interface KeyWaiter {
  readonly group: GroupId;
  readonly mode: 'read' | 'write' | 'prepare';
  /** As `keyText`, each once. */
  readonly keys: readonly string[];
  /** In place of `keys`, for the read of a range. */
  readonly covers?: (key: string) => boolean;
  /** For a prepare: its attempt has locked keys of other groups. */
  readonly holdsLocks?: boolean;
  readonly bytes: number;
  readonly deadlineMs: number;
  /** After this long, it fails with a retryable error. Default: 20 s. */
  readonly waitMsMax?: number;
  isCancelled?(): boolean;
  /** Must not throw. A prepare reserves its keys until it leaves. */
  run(): void;
  fail(error: NodeError): void;
}

export interface GroupWaitersDependencies {
  /** The holder of each locked key. */
  readonly locks: () => ReadonlyMap<string, PreparedPart> | undefined;
  readonly releasing: ReadonlySet<PreparedPart>;
  /** Gets a waiter that has left the queues, and must now run. */
  readonly onReady: (waiter: KeyWaiter) => void;
}

/** The waiters of one key. Each set is in order of arrival. */
interface KeyQueue {
  /** Reads and writes. */
  readonly plain: Set<KeyWaiter>;
  /** The prepares that get the key next. */
  readonly prepares: Set<KeyWaiter>;
  /** The prepares whose attempts hold no lock. Only the first may also be in `prepares`. */
  readonly backlog: Set<KeyWaiter>;
}

const firstOf = (waiters: ReadonlySet<KeyWaiter>): KeyWaiter | undefined => waiters.values().next().value;

/**
 * Decides in which order the requests of one group get its locked keys (docs/rules.md, 18). A waiter is in the queues
 * of all its keys.
 *
 *  - A *read* runs as soon as none of its keys is locked: right after the entry that unlocks the last one, and before
 *    the next entry is applied.
 *  - A *write*, which includes a decision, takes no lock. It runs as soon as no prepare is ahead of it in the log.
 *  - A *prepare* has its *turn* when it is the first for all its keys, and they are free. It lets the reads and writes
 *    go first that wait at that moment, but no later ones. The two kinds thus alternate, as in a phase-fair lock.
 *  - Prepares that hold no lock elsewhere enter that order one at a time per key. One that does hold locks therefore
 *    passes their backlog, and does not pass the wait on to the users of its other keys.
 *
 * A write or a prepare follows the holder's resolve into the log without waiting for its commit.
 *
 * Invariants:
 *
 *  - For each of its keys, a read or write waits for the holder, and for a prepare whose turn has already begun.
 *  - No waiter starves. A prepare joins the queues of all its keys at once, so they have no cycle.
 */
export class GroupWaiters {
  readonly #deps: GroupWaitersDependencies;
  readonly #queues = new Map<string, KeyQueue>();
  readonly #ranges = new Set<KeyWaiter>();
  /** The keys of the prepares that are on their way through the log. */
  readonly #reserved = new Map<string, KeyWaiter>();
  /** Orders the arrivals of reads and writes, and the turns of prepares. */
  readonly #tickets = new Map<KeyWaiter, number>();
  #lastTicket = 0;
  /** The keys whose waiters must be looked at. */
  readonly #changed = new Set<string>();
  #isWaking = false;

  constructor(deps: GroupWaitersDependencies) {
    this.#deps = deps;
  }

  /** Whether a request waits for one of these keys. */
  areAwaited(keys: readonly string[]): boolean {
    if (this.#queues.size > 0 && keys.some((key) => this.#queues.has(key))) return true;
    if (this.#ranges.size > 0) for (const { covers } of this.#ranges) if (keys.some(covers!)) return true;
    return false;
  }

  /** Whether a prepare of these keys would run at once. */
  areFree(keys: readonly string[]): boolean {
    return !this.#areTaken(keys) && !this.areAwaited(keys);
  }

  /** The length of the longest queue that the waiter would join. */
  lengthFor({ keys, mode, holdsLocks }: KeyWaiter): number {
    const kind = mode !== 'prepare' ? 'plain' : holdsLocks ? 'prepares' : 'backlog';
    return keys.reduce((length, key) => Math.max(length, this.#queues.get(key)?.[kind].size ?? 0), 0);
  }

  /** The key with the most waiters among those that pass the test. */
  longestQueue(test: (key: string) => boolean): { readonly key: string; readonly waiters: KeyWaiter[] } | undefined {
    let longest: { key: string; waiters: KeyWaiter[] } | undefined;
    for (const [key, { plain, prepares, backlog }] of this.#queues) {
      const inBoth = prepares.has(firstOf(backlog)!) ? 1 : 0;
      if (plain.size + prepares.size + backlog.size - inBoth <= (longest?.waiters.length ?? 0) || !test(key)) continue;
      longest = { key, waiters: [...new Set([...plain, ...prepares, ...backlog])] };
    }
    return longest;
  }

  holderFor({ keys, covers }: KeyWaiter): PreparedPart | undefined {
    const locks = this.#deps.locks();
    if (locks === undefined) return undefined;
    if (covers !== undefined) for (const [key, part] of locks) if (covers(key)) return part;
    for (const key of keys) if (locks.has(key)) return locks.get(key);
    return undefined;
  }

  /** Whether a new request may run without waiting. If so, a prepare has reserved its keys. */
  admits(waiter: KeyWaiter): boolean {
    if (waiter.mode !== 'prepare') return this.#isReady(waiter);
    const isFree = this.areFree(waiter.keys);
    if (isFree) this.#reserve(waiter);
    return isFree;
  }

  add(waiter: KeyWaiter): void {
    const { keys, mode, holdsLocks, covers } = waiter;
    if (covers !== undefined) this.#ranges.add(waiter);
    for (const key of keys) {
      if (!this.#queues.has(key)) this.#queues.set(key, { plain: new Set(), prepares: new Set(), backlog: new Set() });
      const { plain, prepares, backlog } = this.#queues.get(key)!;
      (mode !== 'prepare' ? plain : holdsLocks ? prepares : backlog).add(waiter);
    }
    if (mode === 'prepare') this.wake(keys);
    else this.#tickets.set(waiter, ++this.#lastTicket);
  }

  /** Takes a waiter out of its queues. Call {@link GroupWaiters.wake} afterwards. */
  remove(waiter: KeyWaiter): void {
    this.#tickets.delete(waiter);
    if (this.#ranges.delete(waiter)) for (const key of this.#queues.keys()) this.#changed.add(key);
    for (const key of waiter.keys) {
      const { plain, prepares, backlog } = this.#queues.get(key)!;
      for (const waiters of [plain, prepares, backlog]) waiters.delete(waiter);
      if (plain.size + prepares.size + backlog.size === 0) this.#queues.delete(key);
      else this.#changed.add(key);
    }
  }

  /** A prepare has its result. */
  leave(prepare: KeyWaiter): void {
    for (const key of prepare.keys) if (this.#reserved.get(key) === prepare) this.#reserved.delete(key);
    this.wake(prepare.keys);
  }

  onUnlocked(keys: readonly string[]): void {
    if (this.#ranges.size > 0) for (const range of this.#ranges) if (this.#isReady(range)) this.#run(range);
    this.wake(keys);
  }

  /** Runs the waiters that are ready. One that runs can free or add others, so this loops instead of recursing. */
  wake(keys: readonly string[]): void {
    if (this.#queues.size === 0) return;
    for (const key of keys) if (this.#queues.has(key)) this.#changed.add(key);
    if (this.#isWaking) return;
    this.#isWaking = true;
    for (const key of this.#changed) {
      this.#changed.delete(key);
      const queue = this.#queues.get(key);
      if (queue !== undefined) this.#serve(key, queue);
    }
    this.#isWaking = false;
  }

  #serve(key: string, { plain, prepares, backlog }: KeyQueue): void {
    const oldest = firstOf(backlog);
    if (oldest !== undefined && !prepares.has(oldest) && this.#isFirst(oldest, 'backlog')) {
      for (const each of oldest.keys) this.#queues.get(each)!.prepares.add(oldest);
    }
    if (this.#isHeld(key)) return;
    for (const waiter of plain) if (this.#isReady(waiter)) this.#run(waiter);
    const next = firstOf(prepares);
    if (next === undefined || !this.#isFirst(next, 'prepares') || this.#areTaken(next.keys)) return;
    if (!this.#tickets.has(next)) this.#tickets.set(next, ++this.#lastTicket);
    if (this.#mustYield(next)) return;
    this.#reserve(next);
    this.#run(next);
  }

  #isFirst(prepare: KeyWaiter, kind: keyof KeyQueue): boolean {
    return prepare.keys.every((key) => firstOf(this.#queues.get(key)![kind]) === prepare);
  }

  /** Whether a read or write from before the prepare's turn still waits, for the holder of another key. */
  #mustYield(prepare: KeyWaiter): boolean {
    const isEarlier = (waiter: KeyWaiter): boolean => this.#tickets.get(waiter)! < this.#tickets.get(prepare)!;
    for (const range of this.#ranges) if (isEarlier(range) && prepare.keys.some(range.covers!)) return true;
    for (const key of prepare.keys) {
      for (const waiter of this.#queues.get(key)!.plain) {
        // The read of a single key runs between the entries of the resolve and the prepare.
        if (isEarlier(waiter) && (waiter.mode === 'write' || waiter.keys.length > 1)) return true;
      }
    }
    return false;
  }

  /** For a read or a write. */
  #isReady(waiter: KeyWaiter): boolean {
    return waiter.mode === 'read' ? this.holderFor(waiter) === undefined : !this.#areTaken(waiter.keys);
  }

  #isHeld(key: string): boolean {
    const holder = this.#deps.locks()?.get(key);
    return holder !== undefined && !this.#deps.releasing.has(holder);
  }

  /** Whether a command that is proposed now would find one of the keys locked. */
  #areTaken(keys: readonly string[]): boolean {
    for (const key of keys) if (this.#reserved.has(key) || this.#isHeld(key)) return true;
    return false;
  }

  #reserve(prepare: KeyWaiter): void {
    for (const key of prepare.keys) this.#reserved.set(key, prepare);
  }

  #run(waiter: KeyWaiter): void {
    this.remove(waiter);
    this.#deps.onReady(waiter);
  }
}
