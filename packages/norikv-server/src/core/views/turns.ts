// Decides in which rival queue a transaction waits (docs/rules.md, 21).
import { LIMITS } from 'norikv-protocol';
import { NO_VALUE } from '../../domain/kv/read.js';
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
 * All prefer the first contended key that they begin with, so that rivals for several keys meet in few queues.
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
  const queue = busy ?? (run > 1 ? hashOf(contended?.subarray(0, LIMITS.keyBytesMax) ?? NO_VALUE) : first);
  return {
    queue,
    prefixBytes: queue === first ? prefixBytes : 0,
    joins: run !== 1 || (busy !== undefined && contended !== undefined),
    mayHaveRivals: busy !== undefined || queues.hasStarving,
  };
};

/** The names of the keys that a commit writes. Of the prefixes, only that of its own queue is known. */
export const namesOf = (writes: readonly TxnWrite[], { queue, prefixBytes }: Turn): number[] => {
  const names = writes.slice(0, KEYS_MAX).map(({ key }) => hashOf(key));
  const isOwn = ({ key }: TxnWrite): boolean => hashOf(prefixBytes > 0 ? key.subarray(0, prefixBytes) : key) === queue;
  if ((prefixBytes > 0 || writes.length > KEYS_MAX) && writes.some(isOwn)) names.push(queue);
  return names;
};

/** Tells the queues which keys a commit has written. */
export const endOfCommit = ({ writes, unchanged }: Txn, turn: Turn, queues: RivalQueues): TurnEnd => {
  const names = namesOf(writes, turn);
  const hasRivals = names.filter((name) => queues.onWritten(name)).length > 0;
  if (names.includes(turn.queue)) return 'write';
  const isInRanges = ({ key }: TxnWrite): boolean | undefined =>
    unchanged?.some(
      ({ start, end }) => compareKeys(key, start) >= 0 && (end.length === 0 || compareKeys(key, end) < 0),
    );
  return hasRivals || writes.slice(0, KEYS_MAX).some(isInRanges) ? 'commit' : 'bystander';
};
