// Decides in which rival queue a transaction waits (docs/rules.md, 21).
import { LIMITS } from 'norikv-protocol';
import { NO_VALUE } from '../../domain/kv/read.js';
import type { KeyRange } from '../../domain/kv/scan-range.js';
import type { Txn, TxnWrite } from '../../domain/kv/txn.js';
import type { Turn, TurnEnd } from '../../domain/txn/view.js';
import { compareKeys } from '../scan/scan-range.js';
import { hashOf } from './ranges.js';
import type { RivalQueues } from './rival-queues.js';

/** Of a request's keys, only so many are considered. */
const KEYS_MAX = 16;

export interface Place extends Pick<Turn, 'queue' | 'prefixBytes'> {
  /** False: the transaction runs at once, and only reports a conflict to that queue. */
  readonly joins: boolean;
  /** Without a slot, its commit is worth a call to give way. */
  readonly mayHaveRivals: boolean;
}

/**
 * - A rerun joins the queue of what it has conflicted on.
 * - A first run joins none, unless its client has just had a conflict and it begins by reading a contended key. Each
 *   call on a busy key would otherwise waste a run, and often the turn of another.
 * - A client that does not count its runs joins the queue of its first read.
 *
 * All prefer the first contended key that they begin with, so that rivals for several keys meet in few queues. A rerun
 * does not if its rival has left that key alone, as with settings that are seldom changed.
 */
export const placeOf = ({ reads, scanPrefix, run = 0, contended }: Txn, queues: RivalQueues): Place => {
  const first = hashOf(reads[0] ?? scanPrefix ?? NO_VALUE);
  const prefixBytes = reads.length === 0 ? (scanPrefix?.length ?? 0) : 0;
  const busy = queues.isContended(first)
    ? first
    : reads
        .slice(1, KEYS_MAX)
        .map(hashOf)
        .find((name) => queues.isContended(name));
  const named = run > 1 ? hashOf(contended?.subarray(0, LIMITS.keyBytesMax) ?? NO_VALUE) : first;
  const queue = busy === undefined || (run > 1 && queues.isBusier(named, busy)) ? named : busy;
  return {
    queue,
    prefixBytes: queue === first ? prefixBytes : 0,
    joins: run !== 1 || (busy !== undefined && contended !== undefined),
    mayHaveRivals: busy !== undefined || queues.hasStarving,
  };
};

const contains = ({ start, end }: KeyRange, key: Uint8Array): boolean =>
  compareKeys(key, start) >= 0 && (end.length === 0 || compareKeys(key, end) < 0);

/** The ranges of a commit in which it writes. */
const writtenRangesOf = ({ writes, unchanged = [] }: Txn): KeyRange[] =>
  unchanged.filter((range) => writes.some(({ key }, at) => at < KEYS_MAX && contains(range, key)));

/** The names of the keys and ranges that a commit writes. A range is named by its start, which is mostly a prefix. */
export const namesOf = (txn: Txn, { queue, prefixBytes }: Turn): number[] => {
  const { writes, unchanged } = txn;
  const names = writes.slice(0, KEYS_MAX).map(({ key }) => hashOf(key));
  if (unchanged !== undefined)
    for (const { start } of writtenRangesOf(txn).slice(0, KEYS_MAX)) names.push(hashOf(start));
  const isOwn = ({ key }: TxnWrite): boolean => hashOf(prefixBytes > 0 ? key.subarray(0, prefixBytes) : key) === queue;
  if ((prefixBytes > 0 || writes.length > KEYS_MAX) && writes.some(isOwn)) names.push(queue);
  return names;
};

/** Tells the queues which keys a commit has written. `contended` is the first of them that has a queue. */
export const endOfCommit = (
  txn: Txn,
  turn: Turn,
  queues: RivalQueues,
): { readonly end: TurnEnd; readonly contended?: number | undefined } => {
  const names = namesOf(txn, turn);
  const [contended] = names.filter((name) => queues.onWritten(name));
  if (names.includes(turn.queue)) return { end: 'write' };
  return { end: contended !== undefined || writtenRangesOf(txn).length > 0 ? 'commit' : 'bystander', contended };
};
