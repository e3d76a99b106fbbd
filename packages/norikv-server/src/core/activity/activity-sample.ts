import { LIMITS } from 'norikv-protocol';
import { keyText } from '../../domain/codec/byte-text.js';
import type { Txn } from '../../domain/kv/txn.js';
import { keyBytes } from '../../domain/watch/key-ranges.js';
import type { ClientLoad, Load, MemberActivity, Renewal, Requester } from '../../ports/activity.js';
import { TopCounts } from './top-counts.js';

/** The rows of each list that a member reports. */
export const MEMBER_ROWS_MAX = 100;
/** After this many recorded operations, the stride doubles. */
const RECORDS_PER_STRIDE = 500;
const STRIDE_MAX = 128;
/** With fewer records, an estimate only shows that the key happened to be picked. */
const RECORDS_MIN = 5;
const RENEWALS_MAX = 1_024;

interface Tally extends Record<keyof Load, number> {
  total: number;
  records: number;
  /** The candidate of a Boyer-Moore majority vote, and its lead. */
  requester: Requester | undefined;
  lead: number;
}

const newTally = (): Tally => ({ reads: 0, writes: 0, scans: 0, total: 0, records: 0, requester: undefined, lead: 0 });

const loadOf = ({ requester, reads, writes, scans }: Tally): ClientLoad => ({ ...requester!, reads, writes, scans });

/** The node has not validated the key yet. */
const nameOf = (key: Uint8Array): string =>
  keyText(key.length > LIMITS.keyBytesMax ? key.subarray(0, LIMITS.keyBytesMax) : key);

/**
 * The counts of one sample on one member.
 *
 * Looking up every key would slow a busy node down, and picking every hundredth would show nothing on a quiet one. So
 * the first operations are all recorded. Later, one in a growing *stride* is, and counts for the whole stride. The gaps
 * are random, because a client that alternates between two keys would otherwise show only one of them.
 */
export class ActivitySample {
  readonly #random: () => number;
  readonly #keys = new TopCounts(newTally);
  readonly #clients = new TopCounts(newTally);
  readonly #conflicts = new TopCounts(() => ({ total: 0 }));
  readonly #renewals = new Map<string, Omit<Renewal, 'key'>>();
  #stride = 1;
  #gap = 1;
  #records = 0;

  constructor(random: () => number) {
    this.#random = random;
  }

  add(kind: 'reads' | 'writes', key: Uint8Array, requester: Requester): void {
    if (--this.#gap > 0) return;
    this.#record(kind, key, requester, this.#stride);
    if (++this.#records % RECORDS_PER_STRIDE === 0) this.#stride = Math.min(STRIDE_MAX, 2 * this.#stride);
    this.#gap = 1 + Math.floor(this.#random() * (2 * this.#stride - 1));
  }

  /** A few scans can keep a node busy, so none is skipped. */
  addScan(prefix: Uint8Array, requester: Requester): void {
    this.#record('scans', prefix, requester, 1);
  }

  addTxn({ checks, reads, writes, lock }: Txn, requester: Requester): void {
    // The repeated polls of a lock's waiter are one claim.
    if (lock !== undefined && lock.ticket > 0) return;
    for (const key of reads) this.add('reads', key, requester);
    for (const { key } of writes) this.add('writes', key, requester);
    const check = checks[0];
    if (check?.kind !== 'version' || writes[0]?.kind !== 'touch' || this.#renewals.size >= RENEWALS_MAX) return;
    this.#renewals.set(nameOf(check.key), { ...requester, index: check.version.index });
  }

  addConflict(key: Uint8Array): void {
    this.#conflicts.add(nameOf(key), 1);
  }

  result(): Omit<MemberActivity, 'locks' | 'holdings'> {
    const keys = this.#keys.ranked().filter(([, { records, total }]) => records >= RECORDS_MIN || records === total);
    const clients = this.#clients.ranked().slice(0, 10 * MEMBER_ROWS_MAX);
    const conflicts = this.#conflicts.ranked().slice(0, MEMBER_ROWS_MAX);
    return {
      keys: keys.slice(0, MEMBER_ROWS_MAX).map(([name, tally]) => ({ key: keyBytes(name), ...loadOf(tally) })),
      clients: clients.map(([, tally]) => loadOf(tally)),
      conflicts: conflicts.map(([name, { total }]) => ({ key: keyBytes(name), conflicts: total, waiters: 0 })),
      renewals: Array.from(this.#renewals, ([name, renewal]) => ({ key: keyBytes(name), ...renewal })),
    };
  }

  #record(kind: keyof Load, key: Uint8Array, requester: Requester, amount: number): void {
    const client = this.#clients.add(`${requester.user} ${requester.address}`, amount);
    client[kind] += amount;
    client.requester ??= requester;
    const tally = this.#keys.add(nameOf(key), amount);
    tally[kind] += amount;
    tally.records++;
    tally.lead += tally.requester === client.requester ? amount : -amount;
    if (tally.lead >= 0) return;
    tally.requester = client.requester;
    tally.lead = -tally.lead;
  }
}
