// Splits a transaction by Raft group, and merges the results of the parts. Replicas must merge alike, so a change to
// those rules needs a new entry format (docs/formats/log-entry.md).
import { LIMITS } from 'norikv-protocol';
import type { GroupId } from '../cluster/groups.js';
import { counterText } from '../kv/counter.js';
import { withPresenceChecks } from '../kv/keep-ttl.js';
import { NO_VALUE } from '../kv/read.js';
import {
  appliedKindOf,
  type Txn,
  type TxnCheck,
  type TxnError,
  type TxnFailure,
  type TxnSuccess,
  type TxnVerdict,
  type TxnWrite,
} from '../kv/txn.js';
import type { Change } from '../watch/change.js';
import type { PartResult, TxnLayout, Vote } from './step.js';

export interface TxnPart {
  readonly group: GroupId;
  readonly txn: Txn;
}

export interface SplitTxn {
  /** By ascending group. */
  readonly parts: readonly TxnPart[];
  readonly layout: TxnLayout;
}

type Rejection = TxnFailure | TxnError;

/** The order of evaluation. */
const PHASES = ['checks', 'writes', 'reads'] as const;

interface GrowingPart extends TxnPart {
  readonly txn: { readonly checks: TxnCheck[]; readonly reads: Uint8Array[]; readonly writes: TxnWrite[] };
}

/** Where the group's part is, or belongs. */
const positionOf = (parts: readonly TxnPart[], group: number): number => {
  let at = 0;
  while (at < parts.length && parts[at]!.group < group) at++;
  return at;
};

/** Appends the group to `groups`, and returns the transaction of its part, which it adds if necessary. */
const txnFor = (parts: GrowingPart[], group: GroupId, groups: number[]): GrowingPart['txn'] => {
  groups.push(group);
  const at = positionOf(parts, group);
  if (at === parts.length || parts[at]!.group !== group) {
    parts.splice(at, 0, { group, txn: { checks: [], reads: [], writes: [] } });
  }
  return parts[at]!.txn;
};

export const splitTxn = (txn: Txn, groupOf: (key: Uint8Array) => GroupId): SplitTxn => {
  const { checks, reads, writes } = withPresenceChecks(txn);
  const parts: GrowingPart[] = [];
  // The layout holds the groups until the positions of their parts are final.
  const layout: Record<keyof TxnLayout, number[]> = { checks: [], reads: [], writes: [] };
  for (const check of checks) txnFor(parts, groupOf(check.key), layout.checks).checks.push(check);
  for (const key of reads) txnFor(parts, groupOf(key), layout.reads).reads.push(key);
  for (const write of writes) txnFor(parts, groupOf(write.key), layout.writes).writes.push(write);
  for (const list of [layout.checks, layout.reads, layout.writes]) {
    for (let i = 0; i < list.length; i++) list[i] = positionOf(parts, list[i]!);
  }
  return { parts, layout };
};

/** Moves the part at this position to the end, where a decision has the home's. */
export const withLast = ({ parts, layout }: SplitTxn, at: number): SplitTxn => {
  const moved = (list: readonly number[]): number[] =>
    list.map((part) => (part === at ? parts.length - 1 : part > at ? part - 1 : part));
  return {
    parts: [...parts.toSpliced(at, 1), parts[at]!],
    layout: { checks: moved(layout.checks), reads: moved(layout.reads), writes: moved(layout.writes) },
  };
};

export const hasIncrement = ({ writes }: Txn): boolean => writes.some(({ kind }) => kind === 'increment');

/** The groups that may be the home of a transaction without ranges, ascending (docs/rules.md, 18). */
export const possibleHomesOf = ({ parts }: SplitTxn): GroupId[] =>
  parts.filter(({ txn }, at) => at === parts.length - 1 || hasIncrement(txn)).map(({ group }) => group);

const phaseOf = ({ reason }: Rejection): number => (reason === 'check' ? 0 : reason === 'reads_too_large' ? 2 : 1);

/** The rejection that an evaluation of the whole transaction would have met first, with its position there. */
const firstRejection = (layout: TxnLayout, results: readonly PartResult[]): Rejection | undefined => {
  let first: Rejection | undefined;
  for (let part = 0; part < results.length; part++) {
    const { verdict } = results[part]!;
    if (verdict.ok) continue;
    const phase = phaseOf(verdict);
    let index = -1;
    for (let left = verdict.index; left >= 0; left--) index = layout[PHASES[phase]!].indexOf(part, index + 1);
    const isFirst = first === undefined || phase < phaseOf(first) || (phase === phaseOf(first) && index < first.index);
    if (isFirst) first = { ...verdict, index };
  }
  return first;
};

/** Takes each item from the list of its part. */
const interleave = <T>(parts: readonly number[], lists: readonly (readonly T[])[]): T[] => {
  const taken = new Array<number>(lists.length).fill(0);
  return parts.map((part) => lists[part]![taken[part]!++]!);
};

const tooLarge = (reason: TxnError['reason']): TxnError => ({ ok: false, reason, index: 0, current: undefined });

/** The size of the values that a verdict returns. */
export const readBytesOf = (verdict: TxnVerdict): number =>
  verdict.ok ? verdict.reads.reduce((bytes, read) => bytes + (read?.value.length ?? 0), 0) : 0;

/**
 * Replaces each result whose values take the total beyond the limit, so that a decision has a bounded size. The
 * transaction cannot succeed then.
 */
export const withinReadLimit = <Result extends PartResult>(layout: TxnLayout, results: readonly Result[]): Result[] => {
  let leftBytes = layout.writes.length === 0 ? LIMITS.txnReadBytesMax : LIMITS.txnStoredReadBytesMax;
  return results.map((result) => {
    const bytes = readBytesOf(result.verdict);
    leftBytes -= bytes;
    return bytes > 0 && leftBytes < 0 ? { ...result, verdict: tooLarge('reads_too_large') } : result;
  });
};

/** The verdict of the whole transaction. @param results one for each part */
export const mergeResults = (layout: TxnLayout, results: readonly PartResult[]): TxnVerdict => {
  const rejection = firstRejection(layout, layout.reads.length === 0 ? results : withinReadLimit(layout, results));
  if (rejection !== undefined && rejection.reason !== 'reads_too_large') return rejection;
  const bytes = results.reduce((sum, result) => sum + result.bytes, 0);
  if (bytes > LIMITS.requestBytesMax) return tooLarge('touches_too_large');
  if (rejection !== undefined) return rejection;
  const reads = results.map(({ verdict }) => (verdict as TxnSuccess).reads);
  const writes = results.map(({ verdict }) => (verdict as TxnSuccess).writes);
  return { ok: true, reads: interleave(layout.reads, reads), writes: interleave(layout.writes, writes) };
};

/** Whether all votes are for a transaction, and it writes in more than one group. @param own the home's part */
export const writesInSeveralGroups = (home: GroupId, votes: readonly Vote[], own: Txn): boolean => {
  let writer = own.writes.length > 0 ? home : undefined;
  let isSpread = false;
  for (const { group, verdict } of votes) {
    if (!verdict.ok) return false;
    if (verdict.writes.length === 0) continue;
    writer ??= group;
    isSpread ||= writer !== group;
  }
  return isSpread;
};

/** What a successful part changes. @param touched the values of its touches. Default: empty, as for a watch */
export const changesOfPart = (
  { writes }: Txn,
  success: TxnSuccess,
  touched?: ReadonlyMap<TxnWrite, Uint8Array>,
): Change[] => {
  const changes: Change[] = [];
  for (const [at, write] of writes.entries()) {
    const { key } = write;
    const kind = appliedKindOf(write, success.writes[at]!);
    const { version, deleted, value, expiresAtMs } = success.writes[at]!;
    if (kind === 'put' && write.kind === 'put') changes.push({ kind, key, value: write.value, version, expiresAtMs });
    else if (kind === 'increment') changes.push({ kind: 'put', key, value: counterText(value), version, expiresAtMs });
    else if (kind === 'touch' || deleted) {
      changes.push({ kind, key, value: touched?.get(write) ?? NO_VALUE, version, expiresAtMs });
    }
  }
  return changes;
};
