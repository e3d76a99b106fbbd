import { LIMITS } from 'norikv-protocol';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { Holder } from '../../domain/holders.js';
import { forEachLookup, keysOf, type Txn, type TxnResult, type TxnVerdict, txnBytes } from '../../domain/kv/txn.js';
import { limitsOf } from '../../domain/memory-limits.js';
import { NodeError } from '../../domain/node-error.js';
import type { TxnTable } from '../../domain/txn/txn-table.js';
import type { ReadConsistency } from '../../ports/kv.js';
import { NOT_CACHED, type Storage } from '../../ports/storage.js';
import type { StoredValue } from '../../ports/stored-value.js';
import type { LockedKeyQueue } from '../contention/locked-key-queue.js';
import { resultOfVerdict } from '../proposals/txn-result.js';
import type { GroupClocks } from '../state-machine/group-clocks.js';
import { evaluateTxn, live } from '../state-machine/txn-evaluation.js';
import type { DurabilityTracker } from './durability-tracker.js';
import type { ReplicaDamage } from './replica-damage.js';
import { WaitingGets, type WaitingGetsDependencies, type WaitingRead } from './waiting-gets.js';

const NO_VALUE = new Uint8Array(0);
/** A read-only transaction has no writes that would receive a version. */
const NO_VERSION = { term: 0, index: 0 };
/** Lookups of a sliced transaction in flight, however small the recent values were. */
const PINNED_READS_MAX = 16;

interface Lookup {
  readonly position: number;
  readonly key: Uint8Array;
  readonly needsValue: boolean;
}

/** The keys of a transaction at one instant, in the order in which the evaluation asks for them. */
class KeySnapshot {
  readonly #timeMs: number;
  readonly #found: (StoredValue | undefined)[] = [];
  #valueBytes = 0;
  /** The latest expiry that has hidden a key. 0: none has. */
  expiredMs = 0;

  /** @param timeMs keys that have expired by then count as absent */
  constructor(timeMs: number) {
    this.#timeMs = timeMs;
  }

  /** Once the values exceed the limit, the transaction cannot succeed, and further ones are dropped. */
  set(position: number, stored: StoredValue | undefined, needsValue: boolean): void {
    if (stored === undefined) return;
    if (live(stored, this.#timeMs) === undefined) this.expiredMs = Math.max(this.expiredMs, stored.expiresAtMs);
    else if (needsValue && this.#valueBytes <= LIMITS.txnReadBytesMax) {
      this.#valueBytes += stored.value.length;
      this.#found[position] = stored;
    } else this.#found[position] = { ...stored, value: NO_VALUE };
  }

  /** The evaluation will fail before it asks for a further key. */
  get isTooLarge(): boolean {
    return this.#valueBytes > LIMITS.txnReadBytesMax;
  }

  evaluate(txn: Txn): TxnVerdict {
    let position = 0;
    return evaluateTxn(txn, { version: NO_VERSION, timeMs: 0, get: () => this.#found[position++] });
  }
}

export interface TxnReadPathDependencies extends WaitingGetsDependencies {
  readonly storage: Storage;
  readonly clocks: GroupClocks;
  readonly damage: ReplicaDamage;
  readonly waits: LockedKeyQueue;
  readonly replicas: { readonly durability: Pick<DurabilityTracker, 'groupTimeMs' | 'pin'> };
  readonly tableOf: (group: GroupId) => TxnTable | undefined;
}

/** The methods of `ReadPath` that transactions share with gets. */
interface ReadSteps {
  withoutBarrier(consistency?: ReadConsistency): (group: GroupId) => boolean;
  barrier(group: GroupId): Promise<void>;
  commitExpiry(group: GroupId, expiresAtMs: number, deadlineMs: number): Promise<boolean>;
}

interface WaitingTxn extends WaitingRead {
  readonly txn: Txn;
  /** Whether the clock hides keys too, and not only the group's applied time. */
  readonly usesClock: boolean;
  readonly holder: Holder;
  readonly resolve: (snapshot: KeySnapshot) => void;
  hasFailed: boolean;
}

/**
 * Serves transactions without writes from applied state, without a log entry.
 *
 *  1. Confirm the leadership with a read barrier, or by the lease if the transaction asks for that.
 *  2. Wait until no key is locked, and start the lookups of all keys without yielding. A disk read returns the state of
 *     the moment at which it started, so all keys are from one instant, however slow the disk is. But even a check
 *     loads a whole value, and 1,000 checks could block the event loop with a gigabyte. So once the lookups have loaded
 *     a slice, pin the storage, still at that instant, and read the other keys from the pin in further slices.
 *  3. If a key has expired only by the clock, commit a time entry as a get does, and look up all keys again.
 *     The applied time is then later than the start of the call, so it alone decides, and one repetition is enough.
 *  4. Evaluate the checks and reads.
 *
 * A transaction with deferred disk reads waits in {@link WaitingGets}, where each of its disk reads takes a slot. So
 * does one that waits for the next event loop iteration, because this one has loaded many large values.
 */
export class TxnReadPath {
  readonly #deps: TxnReadPathDependencies;
  readonly #reads: ReadSteps;
  readonly #waiting: WaitingGets<WaitingTxn>;

  constructor(deps: TxnReadPathDependencies, reads: ReadSteps) {
    this.#deps = deps;
    this.#reads = reads;
    this.#waiting = new WaitingGets(deps, (waiting) => this.#start(waiting));
  }

  /** @throws NodeError */
  async read(group: GroupId, txn: Txn, deadlineMs: number, holder?: Holder): Promise<TxnResult> {
    const result = resultOfVerdict(txn, await this.evaluate(group, txn, deadlineMs, holder));
    if (result instanceof NodeError) throw result;
    return result;
  }

  /** @throws NodeError */
  async evaluate(group: GroupId, txn: Txn, deadlineMs: number, holder?: Holder): Promise<TxnVerdict> {
    if (!this.#reads.withoutBarrier(txn.consistency)(group)) await this.#reads.barrier(group);
    return this.evaluateConfirmed(group, txn, deadlineMs, holder);
  }

  /** Like {@link TxnReadPath.evaluate}, for a caller that has confirmed the leadership. @throws NodeError */
  async evaluateConfirmed(group: GroupId, txn: Txn, deadlineMs: number, holder?: Holder): Promise<TxnVerdict> {
    const refusal = this.#deps.damage.leaderRefusal(group);
    if (refusal !== undefined) throw refusal;
    let snapshot = await this.#lookUp(group, txn, deadlineMs, 'by-clock', holder);
    if (snapshot.expiredMs > 0) {
      const isCommitted = await this.#reads.commitExpiry(group, snapshot.expiredMs, deadlineMs);
      if (isCommitted) snapshot = await this.#lookUp(group, txn, deadlineMs, 'by-group-time', holder);
    }
    return snapshot.evaluate(txn);
  }

  #lookUp(
    group: GroupId,
    txn: Txn,
    deadlineMs: number,
    time: 'by-clock' | 'by-group-time',
    holder: Holder,
  ): Promise<KeySnapshot> {
    return new Promise((resolve, reject) => {
      const failed = (_tag: number, error: NodeError): void => {
        waiting.hasFailed = true;
        reject(error);
      };
      const usesClock = time === 'by-clock';
      const waiting = {
        group,
        deadlineMs,
        sink: { failed },
        tag: 0,
        txn,
        usesClock,
        holder,
        resolve,
        hasFailed: false,
      };
      this.#start(waiting);
    });
  }

  #start(waiting: WaitingTxn): void {
    const { group, txn, deadlineMs, sink, tag, holder } = waiting;
    const run = (): void => this.#startUnlocked(waiting);
    const fail = (error: NodeError): void => sink.failed(tag, error);
    if (this.#deps.tableOf(group)?.hasLocks !== true) run();
    else
      this.#deps.waits.add({
        group,
        mode: 'read',
        keys: keysOf(txn),
        holder,
        bytes: txnBytes(txn),
        deadlineMs,
        run,
        fail,
      });
  }

  #startUnlocked(waiting: WaitingTxn): void {
    const { storage, clocks, damage } = this.#deps;
    const { group, txn, usesClock, sink, tag, resolve } = waiting;
    const fail = (error: unknown): void => sink.failed(tag, damage.explain(group, error));
    const { pause } = storage.sizes;
    if (pause !== undefined) {
      this.#waiting.reading(waiting, pause, () => this.#start(waiting), fail);
      return;
    }
    const snapshot = new KeySnapshot(usesClock ? clocks.nowMs(group) : 0);
    const mayUseDisk = this.#waiting.hasFreeSlot;
    const diskReads: Promise<void>[] = [];
    let rest: Lookup[] | undefined;
    let mustQueue = false;
    let lookups = 0;
    try {
      forEachLookup(txn, (key, needsValue) => {
        if (mustQueue || snapshot.isTooLarge) return;
        const position = lookups++;
        if (position > 0 && (rest !== undefined || this.#isSliceSpent(diskReads.length))) {
          // The rest may need the disk, and so a slot.
          mustQueue = !mayUseDisk;
          rest ??= [];
          rest.push({ position, key, needsValue });
          return;
        }
        const stored = mayUseDisk ? storage.read(group, key) : storage.getCached(group, key);
        if (stored === NOT_CACHED) mustQueue = true;
        else if (stored instanceof Promise) {
          const read = stored.then((found) => snapshot.set(position, found, needsValue));
          this.#waiting.discard(read);
          diskReads.push(read);
        } else snapshot.set(position, stored, needsValue);
      });
    } catch (error) {
      fail(error);
      return;
    }
    if (rest !== undefined && !mustQueue) diskReads.push(this.#readPinned(waiting, rest, snapshot));
    if (mustQueue) this.#waiting.enqueue(waiting);
    else if (diskReads.length === 0) resolve(snapshot);
    else this.#waiting.reading(waiting, Promise.all(diskReads), () => resolve(snapshot), fail);
  }

  #isSliceSpent(diskReads: number): boolean {
    const { sizes } = this.#deps.storage;
    return sizes.pause !== undefined || diskReads * sizes.expectedBytes >= limitsOf(this.#deps).diskReadBytes;
  }

  /** Looks keys up in slices, as they are at the moment of this call. @throws NodeError */
  async #readPinned(waiting: WaitingTxn, lookups: readonly Lookup[], snapshot: KeySnapshot): Promise<void> {
    const { storage, replicas } = this.#deps;
    const { group } = waiting;
    const { sizes } = storage;
    const appliedMs = replicas.durability.groupTimeMs(group);
    const pinned = storage.pin();
    // Compaction could otherwise drop a key that expires while the slices run.
    const unpinExpiry = replicas.durability.pin(group);
    const read = async ({ position, key, needsValue }: Lookup): Promise<void> =>
      snapshot.set(position, live(await pinned.read(group, key), appliedMs), needsValue);
    try {
      for (let next = 0; next < lookups.length;) {
        while (sizes.pause !== undefined) await sizes.pause;
        if (waiting.hasFailed || snapshot.isTooLarge) return;
        const count = Math.min(PINNED_READS_MAX, Math.ceil(LIMITS.txnReadBytesMax / sizes.expectedBytes));
        await Promise.all(lookups.slice(next, next + count).map(read));
        next += count;
      }
    } finally {
      pinned.close();
      unpinExpiry();
    }
  }

  /** Fails the waiting transactions of one group, or of all. */
  fail(group: GroupId | undefined, error: () => NodeError): void {
    this.#waiting.fail((waiting) => group === undefined || waiting.group === group, error);
  }
}
