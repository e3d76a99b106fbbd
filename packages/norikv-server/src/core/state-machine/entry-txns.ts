import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import { type Outcome, txnOutcome } from '../../domain/dedup/outcome.js';
import { counterText } from '../../domain/kv/counter.js';
import {
  appliedKindOf,
  readOnlyKeysOf,
  type Txn,
  type TxnSuccess,
  type TxnWrite,
  txnBytes,
} from '../../domain/kv/txn.js';
import type { Version } from '../../domain/kv/version.js';
import { asNodeError, type NodeError } from '../../domain/node-error.js';
import { changesOfPart } from '../../domain/txn/parts.js';
import type { PreparedPart } from '../../domain/txn/txn-table.js';
import type { Change } from '../../domain/watch/change.js';
import { keyBytes } from '../../domain/watch/key-ranges.js';
import type { EntryPosition } from '../../ports/replicated-log.js';
import type { ApplyStorage } from '../../ports/storage.js';
import type { StoredValue } from '../../ports/stored-value.js';
import { evaluateTxn, live, type TxnState } from './txn-evaluation.js';

/** Decides and stages the transactions of one log entry. It keeps the touched values from one step to the next. */
export class EntryTxns implements TxnState {
  readonly version: Version;
  readonly timeMs: number;
  readonly #group: GroupId;
  readonly #storage: ApplyStorage;
  #touched: Map<TxnWrite, Uint8Array> | undefined;

  constructor({ group, term, index }: EntryPosition, timeMs: number, storage: ApplyStorage) {
    this.version = { term, index };
    this.timeMs = timeMs;
    this.#group = group;
    this.#storage = storage;
  }

  get(key: Uint8Array): StoredValue | undefined {
    return live(this.#storage.get(this.#group, key), this.timeMs);
  }

  onTouch(write: TxnWrite, value: Uint8Array): void {
    this.#touched ??= new Map();
    this.#touched.set(write, value);
  }

  /** The outcome of a new transaction, or the error if one of its keys is unreadable. */
  decide(txn: Txn): Outcome | NodeError {
    try {
      return txnOutcome(evaluateTxn(txn, this), this.timeMs);
    } catch (error) {
      return asNodeError(error);
    }
  }

  /** The expiry of each key that a transaction only checks or reads, or the error if one is unreadable. */
  readOnlyExpiries(txn: Txn): ReadonlyMap<string, number> | NodeError {
    const expiries = new Map<string, number>();
    try {
      for (const key of readOnlyKeysOf(txn) ?? []) expiries.set(key, this.get(keyBytes(key))?.expiresAtMs ?? 0);
    } catch (error) {
      return asNodeError(error);
    }
    return expiries;
  }

  /** Stages the writes of a transaction that {@link EntryTxns.decide} has accepted. */
  stage({ writes }: Txn, success: TxnSuccess): void {
    for (let i = 0; i < writes.length; i++) {
      const write = writes[i]!;
      const { version, value, expiresAtMs } = success.writes[i]!;
      if (appliedKindOf(write, success.writes[i]!) !== 'delete') {
        const bytes = this.#valueOf(write, value);
        this.#storage.stagePut(this.#group, write.key, bytes, version.term, version.index, expiresAtMs);
      } else this.#storage.stageDelete(this.#group, write.key);
    }
  }

  /** The absent keys that a part has locked for writing. A part stores only changes, so its writes lack their deletes. */
  absentKeysOf({ keys, shared, writes }: PreparedPart): Uint8Array[] {
    if (writes.length + (shared?.size ?? 0) === keys.length) return [];
    const written = new Set(writes.map(({ key }) => keyText(key)));
    try {
      const unwritten = keys.filter((key) => !written.has(key) && !shared?.has(key)).map(keyBytes);
      // An old entry format also takes a write lock on a key that the part only checks.
      return unwritten.filter((key) => this.get(key) === undefined);
    } catch {
      // The lookup of expiries reports the damage.
      return [];
    }
  }

  /** What {@link EntryTxns.stage} would store. */
  changesOf(txn: Txn, success: TxnSuccess): Change[] {
    return changesOfPart(txn, success, this.#touched);
  }

  /** The size of a decided transaction, with the values that it has touched. */
  bytesOf(txn: Txn): number {
    return txn.writes.reduce((bytes, write) => bytes + (this.#touched?.get(write)?.length ?? 0), txnBytes(txn));
  }

  #valueOf(write: TxnWrite, counter: bigint): Uint8Array {
    if (write.kind === 'put') return write.value;
    return write.kind === 'increment' ? counterText(counter) : this.#touched!.get(write)!;
  }
}
