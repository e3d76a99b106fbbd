// The log commands of a transaction over several Raft groups, and their encoding (docs/formats/log-entry.md).

import { asGroupId, type GroupId } from '../cluster/groups.js';
import type { ByteReader } from '../codec/byte-reader.js';
import type { ByteWriter } from '../codec/byte-writer.js';
import { decodeList, encodeList } from '../codec/lists.js';
import type { TxnVerdict } from '../kv/txn.js';
import { decodeTag, decodeVerdict, encodeVerdict } from '../kv/txn-codec.js';
import type { Version } from '../kv/version.js';
import { type Change, decodeChange, encodeChange } from '../watch/change.js';

/** One try to commit a transaction. Only the leader of `home` in `term` can decide it. */
export interface AttemptId {
  readonly home: GroupId;
  readonly term: number;
  readonly counter: number;
}

/** The log entry in which a participant has prepared its part. */
export interface PreparePosition extends Version {
  readonly group: GroupId;
}

/** The evaluation of one group's part. */
export interface PartResult {
  readonly verdict: TxnVerdict;
  /** The part's keys and values, with the values that it touches. */
  readonly bytes: number;
}

export interface Vote extends PreparePosition, PartResult {}

/** The part that has each check, read and write of a transaction. Parts are numbered like the votes. */
export interface TxnLayout {
  readonly checks: readonly number[];
  readonly reads: readonly number[];
  readonly writes: readonly number[];
}

/** Evaluates the command's transaction and locks its keys. */
export interface PrepareStep {
  readonly kind: 'prepare';
  readonly attempt: AttemptId;
  /** Whether the keys that the part does not write get shared locks. That needs entry format 6. */
  readonly shares?: boolean;
}

/** The commit point. The command's transaction is the home's part, which is the last one. */
export interface DecideStep {
  readonly kind: 'decide';
  readonly attempt: AttemptId;
  readonly layout: TxnLayout;
  readonly votes: readonly Vote[];
  /** For each vote, what its resolve will change. Only watches use these copies. They need entry format 8. */
  readonly changes?: readonly (readonly Change[])[] | undefined;
}

/** Applies or discards a prepared part, and unlocks its keys. */
export interface ResolveStep {
  readonly kind: 'resolve';
  readonly attempt: AttemptId;
  /** The index of the prepare's entry. 0, only in an abort: any prepare of the attempt. */
  readonly index: number;
  readonly commits: boolean;
  /** The index of the decision in the home's log, if that has the part's changes. It needs entry format 8. */
  readonly decisionIndex?: number | undefined;
}

/** Deletes commit records whose participants have all resolved. */
export interface ForgetStep {
  readonly kind: 'forget';
  readonly attempts: readonly AttemptId[];
}

export type TxnStep = PrepareStep | DecideStep | ResolveStep | ForgetStep;

/** The positions are stored, so only append. */
const KINDS = [
  'prepare',
  'decide',
  'resolve',
  'forget',
  'sharing_prepare',
  'copying_decide',
  'copied_resolve',
] as const;

export const takesSharedLocks = (step: TxnStep | undefined): boolean =>
  step?.kind === 'prepare' && step.shares === true;

/** Whether a step is a decision with changes, or the resolve of one. */
export const hasCopies = (step: TxnStep | undefined): boolean =>
  step?.kind === 'decide' ? step.changes !== undefined : step?.kind === 'resolve' && step.decisionIndex !== undefined;

const storedKindOf = (step: TxnStep): (typeof KINDS)[number] => {
  if (hasCopies(step)) return step.kind === 'decide' ? 'copying_decide' : 'copied_resolve';
  return takesSharedLocks(step) ? 'sharing_prepare' : step.kind;
};

/** Lets an attempt index a map. */
export type AttemptName = number | string;

/** A number if the attempt fits into one, because each step needs its name several times, and text is slow to build. */
export const nameOf = ({ home, term, counter }: AttemptId): AttemptName =>
  home < 2 ** 11 && term < 2 ** 11 && counter < 2 ** 31
    ? counter * 2 ** 22 + term * 2 ** 11 + home
    : `${home}.${term}.${counter}`;

/** Whether the command of a step has a transaction. */
export const hasPart = ({ kind }: TxnStep): boolean => kind === 'prepare' || kind === 'decide';

export const encodeAttempt = ({ home, term, counter }: AttemptId, to: ByteWriter): void => {
  to.varint(home);
  to.varint(term);
  to.varint(counter);
};

export const decodeAttempt = (from: ByteReader): AttemptId => ({
  home: asGroupId(from.varint()),
  term: from.varint(),
  counter: from.varint(),
});

export const encodePosition = ({ group, term, index }: PreparePosition, to: ByteWriter): void => {
  to.varint(group);
  to.varint(term);
  to.varint(index);
};

export const decodePosition = (from: ByteReader): PreparePosition => ({
  group: asGroupId(from.varint()),
  term: from.varint(),
  index: from.varint(),
});

const encodeVote = (vote: Vote, to: ByteWriter): void => {
  encodePosition(vote, to);
  to.varint(vote.bytes);
  encodeVerdict(vote.verdict, to);
};

const decodeVote = (from: ByteReader): Vote => {
  const { group, term, index } = decodePosition(from);
  return { group, term, index, bytes: from.varint(), verdict: decodeVerdict(from) };
};

const encodeNumber = (value: number, to: ByteWriter): void => to.varint(value);
const decodeNumber = (from: ByteReader): number => from.varint();

export const encodeStep = (step: TxnStep, to: ByteWriter): void => {
  to.u8(KINDS.indexOf(storedKindOf(step)));
  if (step.kind === 'forget') {
    encodeList(step.attempts, to, encodeAttempt);
    return;
  }
  encodeAttempt(step.attempt, to);
  if (step.kind === 'resolve') {
    to.varint(step.index);
    if (step.decisionIndex === undefined) to.u8(step.commits ? 1 : 0);
    else to.varint(step.decisionIndex);
  } else if (step.kind === 'decide') {
    const { checks, reads, writes } = step.layout;
    for (const parts of [checks, reads, writes]) encodeList(parts, to, encodeNumber);
    encodeList(step.votes, to, encodeVote);
    for (const changes of step.changes ?? []) encodeList(changes, to, encodeChange);
  }
};

/** @throws RangeError if the bytes are not what {@link encodeStep} writes */
export const decodeStep = (from: ByteReader): TxnStep => {
  const kind = KINDS[decodeTag(from, KINDS.length - 1, 'kind of a step')]!;
  if (kind === 'forget') return { kind, attempts: decodeList(from, decodeAttempt) };
  const attempt = decodeAttempt(from);
  if (kind === 'prepare') return { kind, attempt };
  if (kind === 'sharing_prepare') return { kind: 'prepare', attempt, shares: true };
  if (kind === 'resolve') return { kind, attempt, index: from.varint(), commits: decodeTag(from, 1, 'decision') === 1 };
  if (kind === 'copied_resolve') {
    return { kind: 'resolve', attempt, index: from.varint(), commits: true, decisionIndex: from.varint() };
  }
  const checks = decodeList(from, decodeNumber);
  const reads = decodeList(from, decodeNumber);
  const writes = decodeList(from, decodeNumber);
  const layout = { checks, reads, writes };
  const votes = decodeList(from, decodeVote);
  if (kind === 'decide') return { kind, attempt, layout, votes };
  return { kind: 'decide', attempt, layout, votes, changes: votes.map(() => decodeList(from, decodeChange)) };
};
