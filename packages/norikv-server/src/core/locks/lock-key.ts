import { keyText } from '../../domain/codec/byte-text.js';
import { claimOf, type Txn, type TxnResult } from '../../domain/kv/txn.js';
import type { Version } from '../../domain/kv/version.js';
import type { ResultSink, TxnRequest } from '../../ports/kv.js';
import { txnProposal } from '../proposals/proposal.js';
import type { LockStore } from '../store/store.js';
import type { Leadership } from './leadership.js';

/** The size of {@link RecentHolders} at which its older half is dropped. */
const HOLDERS_MAX = 16_384;

/** A key that exists. */
export interface KeyState {
  readonly version: Version;
  /** 0: never. */
  readonly expiresAtMs: number;
}

/** By key: the waiter to which this node last gave the lock, and its token. The most recent is last. */
export type RecentHolders = Map<string, { readonly id: string; readonly token: Version }>;

/** Reads a lock's key on the leader. @throws NodeError such as `NOT_LEADER` */
export const readKey = (
  store: LockStore,
  group: Leadership['group'],
  key: Uint8Array,
  deadlineMs: number,
): Promise<KeyState | undefined> =>
  new Promise((resolve, reject) => {
    const sink: ResultSink = {
      value: (_tag, _value, term, index, expiresAtMs) => resolve({ version: { term, index }, expiresAtMs }),
      absent: () => resolve(undefined),
      written: () => {},
      failed: (_tag, error) => reject(error),
    };
    store.reads.get(group, key, 'linearizable', deadlineMs, sink, 0);
  });

/** The reads and writes of one lock's key. */
export class LockKey {
  readonly leadership: Leadership;
  readonly #key: Uint8Array;
  readonly #text: string;
  readonly #store: LockStore;
  readonly #holders: RecentHolders;

  constructor(key: Uint8Array, leadership: Leadership, store: LockStore, holders: RecentHolders) {
    this.leadership = leadership;
    this.#key = new Uint8Array(key);
    this.#text = keyText(key);
    this.#store = store;
    this.#holders = holders;
  }

  read(deadlineMs: number): Promise<KeyState | undefined> {
    return readKey(this.#store, this.leadership.group, this.#key, deadlineMs);
  }

  hasExpired({ expiresAtMs }: KeyState): boolean {
    return expiresAtMs !== 0 && this.#store.hasReached(this.leadership.group, expiresAtMs);
  }

  /** The waiter that has this token, if it is known. */
  holderOf({ term, index }: Version): string | undefined {
    const holder = this.#holders.get(this.#text);
    return holder?.token.term === term && holder.token.index === index ? holder.id : undefined;
  }

  /** What replaces the claim of a waiter that already has the key. Its result has the same form. */
  renewal(claim: Txn, version: Version): Txn {
    const { key, ttlMs } = claimOf(claim)!;
    return { checks: [{ kind: 'version', key, version }], reads: [], writes: [{ kind: 'touch', key, ttlMs }] };
  }

  /** Proposes a claim or its {@link renewal}, with the request's idempotency key. */
  async claim(id: string, txn: Txn, request: TxnRequest): Promise<TxnResult> {
    const { identity, deadlineMs, cancelled, trace, holder } = request;
    const result = await this.#write(
      txn === request.txn ? request : { txn, identity, deadlineMs, cancelled, trace, holder },
    );
    if (result.ok) this.#remember(id, result.writes[0]!.version);
    return result;
  }

  /** Deletes the key if this waiter has it. If that fails, the key expires. */
  releaseFor(id: string): void {
    const holder = this.#holders.get(this.#text);
    if (holder?.id !== id) return;
    this.#holders.delete(this.#text);
    const key = this.#key;
    const checks = [{ kind: 'version', key, version: holder.token }] as const;
    const txn: Txn = { checks, reads: [], writes: [{ kind: 'delete', key }] };
    this.#write({ txn, identity: undefined, deadlineMs: Number.POSITIVE_INFINITY, cancelled: false }).catch(() => {});
  }

  #remember(id: string, token: Version): void {
    const holders = this.#holders;
    // A late duplicate of a former holder's claim gets its stored result.
    if ((holders.get(this.#text)?.token.index ?? 0) > token.index) return;
    holders.delete(this.#text);
    holders.set(this.#text, { id, token });
    if (holders.size < HOLDERS_MAX) return;
    for (const text of [...holders.keys()].slice(0, HOLDERS_MAX / 2)) holders.delete(text);
  }

  #write(request: TxnRequest): Promise<TxnResult> {
    const { group } = this.leadership;
    return new Promise((resolve, reject) => this.#store.writes.write(group, txnProposal(request, resolve, reject)));
  }
}
