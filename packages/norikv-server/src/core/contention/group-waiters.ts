import { mustHold } from 'nori-observe/invariants';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { Holder } from '../../domain/holders.js';
import type { NodeError } from '../../domain/node-error.js';
import { nameOf } from '../../domain/txn/step.js';
import type { PreparedPart, TxnTable } from '../../domain/txn/txn-table.js';

/** How many prepares at the head of a queue are tried at once. It bounds the work if they wait for other keys. */
const FRONT_MAX = 64;

/** A request that needs keys which a transaction may have locked. */
export interface KeyWaiter {
  readonly group: GroupId;
  readonly mode: 'read' | 'write' | 'prepare';
  /** As `keyText`, each once. */
  readonly keys: readonly string[];
  /** For a write or a prepare: those of the keys that it can use beside shared locks. A read can use all. */
  readonly shared?: ReadonlySet<string> | undefined;
  /** For a read: it waits for the resolve of this locker of its key, even if the lock is shared. */
  readonly part?: PreparedPart;
  /** In place of `keys`, for the read of a range. */
  readonly covers?: (key: string) => boolean;
  /** For a prepare: its attempt has locked keys of other groups. */
  readonly holdsLocks?: boolean;
  readonly holder?: Holder;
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
  readonly table: () => TxnTable | undefined;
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
  /** The prepares whose attempts hold no lock. Only those at its front may also be in `prepares`. */
  readonly backlog: Set<KeyWaiter>;
  /** The waiters of all three sets that cannot share the key. */
  readonly exclusive: Set<KeyWaiter>;
}

type Need = Pick<KeyWaiter, 'keys' | 'shared'> & Partial<Pick<KeyWaiter, 'mode'>>;

/** A shared use of a key conflicts only with an exclusive lock. */
type Use = 'shared' | 'exclusive';

const shares = ({ mode, shared }: Need, key: string): boolean => mode === 'read' || shared?.has(key) === true;

const firstOf = (waiters: ReadonlySet<KeyWaiter>): KeyWaiter | undefined => waiters.values().next().value;

/** The first prepare of a key's queue, and those right behind it that can share the key with it. */
const frontOf = (prepares: ReadonlySet<KeyWaiter>, key: string): KeyWaiter[] => {
  const front: KeyWaiter[] = [];
  for (const prepare of prepares) {
    const canShare = shares(prepare, key);
    if (canShare || front.length === 0) front.push(prepare);
    if (!canShare || front.length === FRONT_MAX) break;
  }
  return front;
};

const mustBeNew = (waiter: KeyWaiter, queues: ReadonlyMap<string, KeyQueue>): void => {
  mustHold('a waiter names each key once', new Set(waiter.keys).size === waiter.keys.length);
  const queue = queues.get(waiter.keys[0]!);
  const isQueued = queue?.plain.has(waiter) || queue?.prepares.has(waiter) || queue?.backlog.has(waiter);
  mustHold('a waiter queues once', !isQueued);
};

const mustBeQueuedEverywhere = (prepare: KeyWaiter, queues: ReadonlyMap<string, KeyQueue>): void => {
  const isQueued = (key: string): boolean => queues.get(key)!.prepares.has(prepare);
  mustHold('a prepare joins the queues of all its keys at once', prepare.keys.every(isQueued));
};

const mustCoexist = (reserving: ReadonlySet<KeyWaiter>, newest: KeyWaiter, key: string): void => {
  const isShared = shares(newest, key) && shares(firstOf(reserving)!, key);
  mustHold('only prepares that share a key reserve it together', reserving.size === 1 || isShared, reserving.size);
};

/**
 * Decides in which order the requests of one group get its locked keys (docs/rules.md, 18).
 *
 * A transaction over several groups locks its keys with a *prepare*, and unlocks them with a *resolve*. In between, its
 * prepared part is the *locker* of those keys, and other requests for them wait. One queue in order of arrival would
 * not do: if a thousand transfers wait for one account, a get of it or a lock's renewal would wait for all of them.
 * Letting reads and writes always go first would starve the transfers instead. So the two kinds alternate, as in a
 * phase-fair lock, and the get waits for about one transfer.
 *
 * A waiter is in the queues of all its keys.
 *
 *  - A *read* runs as soon as none of its keys is locked: right after the entry that unlocks the last one, and before
 *    the next entry is applied.
 *  - A *write*, which includes a decision, takes no lock. It runs as soon as no prepare is ahead of it in the log.
 *  - A *prepare* becomes *eligible* when it is the first for all its keys, and they are free. It lets the reads and
 *    writes go first that wait at that moment, but no later ones.
 *  - A prepare that holds no lock in another group first waits in a *backlog*, from which one at a time per key joins
 *    the prepares. One that does hold locks skips the backlog, because others are waiting for those locks meanwhile.
 *  - Requests that only check or read a key *share* it: they ignore each other's locks and places in its queue. A
 *    prepare still queues behind a waiting writer, so the lockers drain. All that share the key then run together.
 *
 * A write or a prepare follows the locker's resolve into the log without waiting for its commit.
 *
 * Invariants:
 *
 *  - For each of its keys, a read or write waits for the lockers, and for the prepares that were eligible first.
 *  - No waiter starves. A prepare joins the queues of all its keys at once, so they have no cycle.
 */
export class GroupWaiters {
  readonly #deps: GroupWaitersDependencies;
  readonly #queues = new Map<string, KeyQueue>();
  readonly #ranges = new Set<KeyWaiter>();
  /** The keys of the prepares that are on their way through the log. */
  readonly #reserved = new Map<string, Set<KeyWaiter>>();
  /** Numbers the reads and writes as they arrive, and the prepares as they become eligible. */
  readonly #order = new Map<KeyWaiter, number>();
  #lastOrder = 0;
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
  areFree(need: Need): boolean {
    const { keys, shared } = need;
    if (this.#areTaken(need)) return false;
    if (shared === undefined) return !this.areAwaited(keys);
    for (const key of shared) if (this.#queues.get(key)?.exclusive.size) return false;
    return !this.areAwaited(keys.filter((key) => !shared.has(key)));
  }

  /** The length of the longest queue that the waiter would join. */
  lengthFor({ keys, mode, holdsLocks }: KeyWaiter): number {
    const kind = mode !== 'prepare' ? 'plain' : holdsLocks ? 'prepares' : 'backlog';
    return keys.reduce((length, key) => Math.max(length, this.#queues.get(key)?.[kind].size ?? 0), 0);
  }

  /** The key with the most waiters among those that pass the test. */
  longestQueue(test: (key: string) => boolean): { readonly key: string; readonly waiters: KeyWaiter[] } | undefined {
    let longest: { key: string; waiters: KeyWaiter[] } | undefined;
    for (const [key, { plain, prepares, backlog, exclusive }] of this.#queues) {
      const length = longest?.waiters.length ?? 0;
      if (plain.size + prepares.size + backlog.size <= length || !test(key)) continue;
      // Waiters that all share a key are waiting for other keys.
      if (exclusive.size === 0 && !this.#isTaken(key, 'shared')) continue;
      const waiters = [...new Set([...plain, ...prepares, ...backlog])];
      if (waiters.length > length) longest = { key, waiters };
    }
    return longest;
  }

  /** A prepared part whose lock is in the waiter's way. */
  lockerFor(waiter: KeyWaiter): PreparedPart | undefined {
    const { keys, covers, part } = waiter;
    const table = this.#deps.table();
    if (table === undefined) return undefined;
    if (part !== undefined) return table.parts.get(nameOf(part.attempt));
    if (covers !== undefined) for (const [key, locker] of table.locks) if (covers(key)) return locker;
    for (const key of keys) {
      const locker = shares(waiter, key) ? table.locks.get(key) : table.lockerOf(key);
      if (locker !== undefined) return locker;
    }
    return undefined;
  }

  /** Whether a new request may run without waiting. If so, a prepare has reserved its keys. */
  admits(waiter: KeyWaiter): boolean {
    if (waiter.mode !== 'prepare') return this.#isReady(waiter);
    const isFree = this.areFree(waiter);
    if (isFree) this.#reserve(waiter);
    return isFree;
  }

  add(waiter: KeyWaiter): void {
    const { keys, mode, holdsLocks, covers } = waiter;
    globalThis.NORI_CHECKS && mustBeNew(waiter, this.#queues);
    if (covers !== undefined) this.#ranges.add(waiter);
    for (const key of keys) {
      if (!this.#queues.has(key)) {
        this.#queues.set(key, { plain: new Set(), prepares: new Set(), backlog: new Set(), exclusive: new Set() });
      }
      const { plain, prepares, backlog, exclusive } = this.#queues.get(key)!;
      if (!shares(waiter, key)) exclusive.add(waiter);
      (mode !== 'prepare' ? plain : holdsLocks ? prepares : backlog).add(waiter);
    }
    if (mode === 'prepare') this.wake(keys);
    else this.#order.set(waiter, ++this.#lastOrder);
  }

  /** Takes a waiter out of its queues. Call {@link GroupWaiters.wake} afterwards. */
  remove(waiter: KeyWaiter): void {
    this.#order.delete(waiter);
    if (this.#ranges.delete(waiter)) for (const key of this.#queues.keys()) this.#changed.add(key);
    for (const key of waiter.keys) {
      const { plain, prepares, backlog, exclusive } = this.#queues.get(key)!;
      for (const waiters of [plain, prepares, backlog, exclusive]) waiters.delete(waiter);
      if (plain.size + prepares.size + backlog.size === 0) this.#queues.delete(key);
      else this.#changed.add(key);
    }
    globalThis.NORI_CHECKS &&
      mustHold(
        'only waiters have a place in the order',
        this.#queues.size + this.#ranges.size > 0 || !this.#order.size,
      );
  }

  /** A prepare has its result. */
  leave(prepare: KeyWaiter): void {
    this.unreserve(prepare);
    this.wake(prepare.keys);
  }

  /** Call {@link GroupWaiters.wake} afterwards. */
  unreserve(prepare: KeyWaiter): void {
    for (const key of prepare.keys) {
      const reserving = this.#reserved.get(key);
      if (reserving?.delete(prepare) && reserving.size === 0) this.#reserved.delete(key);
    }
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
    for (const oldest of frontOf(backlog, key)) {
      if (!prepares.has(oldest) && this.#isFirst(oldest, 'backlog')) {
        for (const each of oldest.keys) this.#queues.get(each)!.prepares.add(oldest);
      }
    }
    if (this.#isHeld(key, 'shared')) return;
    for (const waiter of plain) if (this.#isReady(waiter)) this.#run(waiter);
    for (const next of frontOf(prepares, key)) {
      if (!prepares.has(next) || this.#areTaken(next) || !this.#isFirst(next, 'prepares')) continue;
      if (!this.#order.has(next)) this.#order.set(next, ++this.#lastOrder);
      if (this.#mustYield(next)) continue;
      globalThis.NORI_CHECKS && mustBeQueuedEverywhere(next, this.#queues);
      this.#reserve(next);
      this.#run(next);
    }
  }

  /** Whether the prepare can share each key with all that are ahead of it. */
  #isFirst(prepare: KeyWaiter, kind: 'prepares' | 'backlog'): boolean {
    return prepare.keys.every((key) => {
      const queue = this.#queues.get(key)!;
      if (queue.exclusive.size === 0 || firstOf(queue[kind]) === prepare) return true;
      return shares(prepare, key) && frontOf(queue[kind], key).includes(prepare);
    });
  }

  /** Whether a read or write from before the prepare became eligible still waits, for a shared lock or another key. */
  #mustYield(prepare: KeyWaiter): boolean {
    const isEarlier = (waiter: KeyWaiter): boolean => this.#order.get(waiter)! < this.#order.get(prepare)!;
    for (const key of prepare.keys) {
      const canShare = shares(prepare, key);
      if (!canShare) for (const range of this.#ranges) if (isEarlier(range) && range.covers!(key)) return true;
      for (const waiter of this.#queues.get(key)!.plain) {
        if (canShare && shares(waiter, key)) continue;
        // The read of a single key runs between the entries of the resolve and the prepare.
        if (isEarlier(waiter) && (waiter.mode === 'write' || waiter.keys.length > 1)) return true;
      }
    }
    return false;
  }

  /** For a read or a write. */
  #isReady(waiter: KeyWaiter): boolean {
    return waiter.mode === 'read' ? this.lockerFor(waiter) === undefined : !this.#areTaken(waiter);
  }

  /** Whether the key has a conflicting lock whose resolve is not on its way yet. */
  #isHeld(key: string, use: Use): boolean {
    const { releasing } = this.#deps;
    const table = this.#deps.table();
    const locker = use === 'shared' ? table?.locks.get(key) : table?.lockerOf(key);
    if (locker === undefined) return false;
    for (const part of table!.sharers.get(key) ?? [locker]) if (!releasing.has(part)) return true;
    return false;
  }

  /** Whether a command that is proposed now would meet a lock on the key. */
  #isTaken(key: string, use: Use): boolean {
    const reserving = this.#reserved.get(key);
    if (reserving !== undefined && !(use === 'shared' && shares(firstOf(reserving)!, key))) return true;
    return this.#isHeld(key, use);
  }

  #areTaken(need: Need): boolean {
    for (const key of need.keys) if (this.#isTaken(key, shares(need, key) ? 'shared' : 'exclusive')) return true;
    return false;
  }

  #reserve(prepare: KeyWaiter): void {
    for (const key of prepare.keys) {
      this.#reserved.set(key, (this.#reserved.get(key) ?? new Set<KeyWaiter>()).add(prepare));
      globalThis.NORI_CHECKS && mustCoexist(this.#reserved.get(key)!, prepare, key);
    }
  }

  #run(waiter: KeyWaiter): void {
    this.remove(waiter);
    this.#deps.onReady(waiter);
  }
}
