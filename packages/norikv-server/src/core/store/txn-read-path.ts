import { LIMITS } from 'norikv-protocol';
import type { GroupId } from '../../domain/cluster/groups.js';
import { forEachLookup, keysOf, type Txn, type TxnResult, type TxnVerdict, txnBytes } from '../../domain/kv/txn.js';
import { NodeError } from '../../domain/node-error.js';
import type { TxnTable } from '../../domain/txn/txn-table.js';
import { NOT_CACHED, type Storage } from '../../ports/storage.js';
import type { StoredValue } from '../../ports/stored-value.js';
import type { LockedKeyQueue } from '../contention/locked-key-queue.js';
import { resultOfVerdict } from '../proposals/txn-result.js';
import type { GroupClocks } from '../state-machine/group-clocks.js';
import { evaluateTxn, live } from '../state-machine/txn-evaluation.js';
import type { ReplicaDamage } from './replica-damage.js';
import { WaitingGets, type WaitingGetsDependencies, type WaitingRead } from './waiting-gets.js';

const NO_VALUE = new Uint8Array(0);
/** A read-only transaction has no writes that would receive a version. */
const NO_VERSION = { term: 0, index: 0 };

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

interface TxnReadPathDependencies extends WaitingGetsDependencies {
  readonly storage: Storage;
  readonly clocks: GroupClocks;
  readonly damage: ReplicaDamage;
  readonly waits: LockedKeyQueue;
  readonly tableOf: (group: GroupId) => TxnTable | undefined;
}

/** The methods of `ReadPath` that transactions share with gets. */
interface ReadSteps {
  leases(): (group: GroupId) => boolean;
  barrier(group: GroupId): Promise<void>;
  commitExpiry(group: GroupId, expiresAtMs: number, deadlineMs: number): Promise<boolean>;
}

interface WaitingTxn extends WaitingRead {
  readonly txn: Txn;
  /** Whether the clock hides keys too, and not only the group's applied time. */
  readonly usesClock: boolean;
  readonly resolve: (snapshot: KeySnapshot) => void;
}

/**
 * Serves transactions without writes from applied state, without a log entry.
 *
 *  1. Confirm the leadership by the lease, or else with a read barrier.
 *  2. Wait until no key is locked, and start the lookups of all keys without yielding. A disk read returns the state of
 *     the moment at which it started, so all keys are from one instant, however slow the disk is.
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
  async read(group: GroupId, txn: Txn, deadlineMs: number): Promise<TxnResult> {
    const result = resultOfVerdict(txn, await this.evaluate(group, txn, deadlineMs));
    if (result instanceof NodeError) throw result;
    return result;
  }

  /** @throws NodeError */
  async evaluate(group: GroupId, txn: Txn, deadlineMs: number): Promise<TxnVerdict> {
    const refusal = this.#deps.damage.leaderRefusal(group);
    if (refusal !== undefined) throw refusal;
    if (!this.#reads.leases()(group)) await this.#reads.barrier(group);
    let snapshot = await this.#lookUp(group, txn, deadlineMs, 'by-clock');
    if (snapshot.expiredMs > 0) {
      const isCommitted = await this.#reads.commitExpiry(group, snapshot.expiredMs, deadlineMs);
      if (isCommitted) snapshot = await this.#lookUp(group, txn, deadlineMs, 'by-group-time');
    }
    return snapshot.evaluate(txn);
  }

  #lookUp(group: GroupId, txn: Txn, deadlineMs: number, time: 'by-clock' | 'by-group-time'): Promise<KeySnapshot> {
    return new Promise((resolve, reject) => {
      const sink = { failed: (_tag: number, error: NodeError) => reject(error) };
      this.#start({ group, deadlineMs, sink, tag: 0, txn, usesClock: time === 'by-clock', resolve });
    });
  }

  #start(waiting: WaitingTxn): void {
    const { group, txn, deadlineMs, sink, tag } = waiting;
    const run = (): void => this.#startUnlocked(waiting);
    const fail = (error: NodeError): void => sink.failed(tag, error);
    if (this.#deps.tableOf(group)?.hasLocks !== true) run();
    else this.#deps.waits.add({ group, mode: 'read', keys: keysOf(txn), bytes: txnBytes(txn), deadlineMs, run, fail });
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
    let mustQueue = false;
    let lookups = 0;
    try {
      forEachLookup(txn, (key, needsValue) => {
        if (mustQueue || snapshot.isTooLarge) return;
        const position = lookups++;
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
    if (mustQueue) this.#waiting.enqueue(waiting);
    else if (diskReads.length === 0) resolve(snapshot);
    else this.#waiting.reading(waiting, Promise.all(diskReads), () => resolve(snapshot), fail);
  }

  /** Fails the waiting transactions of one group, or of all. */
  fail(group: GroupId | undefined, error: () => NodeError): void {
    this.#waiting.fail((waiting) => group === undefined || waiting.group === group, error);
  }
}
