// The encoding of the steps of a consistency check, and of their responses (docs/formats/peer-call.md).

import type { GroupId } from '../cluster/groups.js';
import { ByteReader } from '../codec/byte-reader.js';
import { readText, writeText } from '../codec/byte-text.js';
import { ByteWriter } from '../codec/byte-writer.js';
import { readChoice } from '../codec/lists.js';
import { readGroup } from './group-id.js';

// In these lists, the position is the number on the wire.
const KINDS = ['arm', 'poll', 'hash', 'finish', 'rebuild', 'passed'] as const;
const VERDICTS = ['unchecked', 'agrees', 'minority', 'disputed'] as const;
const STATES = ['blank', 'waiting', 'captured', 'hashing', 'hashed', 'lost', 'failed', 'rebuilding', 'done'] as const;

/**
 * - `agrees`: a majority of the group's replicas has its hash.
 * - `minority`: a majority has another hash.
 * - `disputed`: the hashes differ, and none has a majority.
 */
export type ReplicaVerdict = (typeof VERDICTS)[number];

/** Every step can be repeated. `session` names one attempt to compare one group. */
export type CheckStep =
  /** Capture the replica as soon as its group's applied time is at least `timeMs`. */
  | { readonly kind: 'arm'; readonly session: string; readonly group: GroupId; readonly timeMs: number }
  /** Report. A leader that has not captured yet commits a time entry. */
  | { readonly kind: 'poll'; readonly session: string }
  /** Begin to hash the capture, and report. A rate of 0 is unlimited. */
  | { readonly kind: 'hash'; readonly session: string; readonly bytesPerSecond: number }
  /** Record the verdict on the hashed replica, and end the session. */
  | { readonly kind: 'finish'; readonly session: string; readonly verdict: ReplicaVerdict }
  /** If the replica is recorded as the minority, rebuild it from one of these nodes. Report. */
  | { readonly kind: 'rebuild'; readonly group: GroupId; readonly sources: readonly string[] }
  /** Record that a check of all groups has found all their replicas equal. */
  | { readonly kind: 'passed' };

/** The response to every step. Fields that do not apply are 0 or empty. */
export interface ReplicaReport {
  /**
   * - `blank`: the node has never started a replica of the group.
   * - `waiting`, `captured`, `hashing`, `hashed`: the phases of a session.
   * - `lost`: the session has ended early. Another attempt may succeed.
   * - `failed`: the replica cannot be checked, or rebuilt, now.
   * - `rebuilding`: with a reason if the rebuild makes no progress.
   * - `done`: `finish`, `rebuild` or `passed` is complete.
   */
  readonly state: (typeof STATES)[number];
  /** The log index and the group's time of the capture. */
  readonly index: number;
  readonly timeMs: number;
  /** The live keys that have been hashed so far, and the size of those keys and their values. */
  readonly keys: number;
  readonly bytes: number;
  /** SHA-256, as hex. */
  readonly hash: string;
  /** A lower-case clause. */
  readonly reason: string;
}

export const replicaReport = (state: ReplicaReport['state'], fields: Partial<ReplicaReport> = {}): ReplicaReport => ({
  index: 0,
  timeMs: 0,
  keys: 0,
  bytes: 0,
  hash: '',
  reason: '',
  ...fields,
  state,
});

export const encodeCheckStep = (step: CheckStep): Uint8Array => {
  const to = new ByteWriter(128);
  to.u8(KINDS.indexOf(step.kind));
  if ('session' in step) writeText(step.session, to);
  if ('group' in step) to.varint(step.group);
  if (step.kind === 'arm') to.varint(step.timeMs);
  if (step.kind === 'hash') to.varint(step.bytesPerSecond);
  if (step.kind === 'finish') to.u8(VERDICTS.indexOf(step.verdict));
  if (step.kind === 'rebuild') {
    to.varint(step.sources.length);
    for (const nodeId of step.sources) writeText(nodeId, to);
  }
  return to.view();
};

/** @throws RangeError if the bytes are malformed */
export const decodeCheckStep = (bytes: Uint8Array): CheckStep => {
  const from = new ByteReader(bytes);
  const kind = readChoice(KINDS, from);
  if (kind === 'passed') return { kind };
  if (kind === 'rebuild') {
    const group = readGroup(from);
    const sources: string[] = [];
    for (let left = from.varint(); left > 0; left--) sources.push(readText(from));
    return { kind, group, sources };
  }
  const session = readText(from);
  if (kind === 'arm') return { kind, session, group: readGroup(from), timeMs: from.varint() };
  if (kind === 'hash') return { kind, session, bytesPerSecond: from.varint() };
  return kind === 'poll' ? { kind, session } : { kind, session, verdict: readChoice(VERDICTS, from) };
};

export const encodeReplicaReport = ({ state, index, timeMs, keys, bytes, hash, reason }: ReplicaReport): Uint8Array => {
  const to = new ByteWriter(128);
  to.u8(STATES.indexOf(state));
  for (const number of [index, timeMs, keys, bytes]) to.varint(number);
  writeText(hash, to);
  writeText(reason, to);
  return to.view();
};

/** @throws RangeError if the bytes are malformed */
export const decodeReplicaReport = (bytes: Uint8Array): ReplicaReport => {
  const from = new ByteReader(bytes);
  return {
    state: readChoice(STATES, from),
    index: from.varint(),
    timeMs: from.varint(),
    keys: from.varint(),
    bytes: from.varint(),
    hash: readText(from),
    reason: readText(from),
  };
};
