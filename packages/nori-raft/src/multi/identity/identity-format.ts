// What a replica stores and sends about its identity (docs/formats/raft-identity.md).
import { RaftError } from '../../errors.js';
import type { ConfState } from '../../types.js';
import type { NodeId } from '../ports.js';
import { FRAME_KIND, FRAME_VERSION } from '../wire/frame-format.js';

/** A group's configuration at index 1, in ascending order. */
export type FirstConfig = Pick<ConfState, 'voters' | 'learners'>;

/** The incarnation of each replica's log, by replica ID. */
export type Logs = Readonly<Record<string, string>>;

/** In {@link Logs}: the replica was seen with two logs, and neither is accepted. */
export const DISPUTED = '';

interface Identity {
  readonly groupId: number;
  readonly replicaId: number;
  /** Null: unknown. */
  readonly first: FirstConfig | null;
  /** Includes the replica's own. */
  readonly logs: Logs;
  /** The replica had entries before it had a record, so `first` is only what the program said at that time. */
  readonly isUpgraded: boolean;
}

export interface Refusal {
  readonly by: NodeId;
  /** True for a lost log. A refusal for other members ends when its cause does. */
  readonly isFinal: boolean;
  readonly reason: string;
}

/** What a node stores for one of its replicas. */
export interface ReplicaRecord extends Identity {
  /** False if `first` may be a list that the program updated after a change. Peers then do not see it. */
  readonly isCertain: boolean;
  readonly refusal: Refusal | null;
}

/** What a replica tells its peers. */
export interface Introduction extends Identity {
  /** All replicas of its current configuration. */
  readonly members: readonly number[];
  /** It has no entry of any leader, and so nothing to lose. */
  readonly isBlank: boolean;
  readonly isRefused: boolean;
  /** The replica is gone, and peers forget its introduction. */
  readonly isRemoved?: true;
}

export const isIntroductionFrame = (frame: Uint8Array): boolean =>
  frame[1] === FRAME_KIND.introductions && frame[0] === FRAME_VERSION;

export function encodeIntroductions(introductions: readonly Introduction[]): Uint8Array {
  const head = String.fromCharCode(FRAME_VERSION, FRAME_KIND.introductions);
  return new TextEncoder().encode(head + JSON.stringify(introductions));
}

/** @throws RaftError RAFT_BAD_FRAME */
export function decodeIntroductions(frame: Uint8Array): readonly Introduction[] {
  const value = parseJson(frame.subarray(2));
  if (Array.isArray(value) && value.every(isIntroduction)) return value;
  throw new RaftError('RAFT_BAD_FRAME', 'A frame of introductions is malformed.');
}

/** @returns undefined if it is malformed */
export function parseJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes));
  } catch {
    return undefined;
  }
}

type Fields = Readonly<Record<string, unknown>>;

export const isObject = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
const isId = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) >= 0;
export const isIds = (value: unknown): boolean => Array.isArray(value) && value.every(isId);

function isIdentity({ groupId, replicaId, first, logs, isUpgraded }: Fields): boolean {
  if (!isId(groupId) || !isId(replicaId) || !isObject(logs) || typeof isUpgraded !== 'boolean') return false;
  if (first !== null && !(isObject(first) && isIds(first.voters) && isIds(first.learners))) return false;
  return (
    `${replicaId}` in logs && Object.entries(logs).every(([id, log]) => /^\d+$/.test(id) && typeof log === 'string')
  );
}

function isIntroduction(value: unknown): value is Introduction {
  if (!isObject(value) || !isIdentity(value)) return false;
  return isIds(value.members) && typeof value.isBlank === 'boolean' && typeof value.isRefused === 'boolean';
}

export function isRecord(value: unknown): value is ReplicaRecord {
  if (!isObject(value) || !isIdentity(value) || typeof value.isCertain !== 'boolean') return false;
  const { refusal } = value;
  if (!isObject(refusal)) return refusal === null;
  return typeof refusal.by === 'string' && typeof refusal.isFinal === 'boolean' && typeof refusal.reason === 'string';
}

/** Equality of JSON values of one type. */
export function isSame<T>(a: T, b: T): boolean {
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (Array.isArray(a) && Array.isArray(b)) return a.length === b.length && a.every((each, i) => isSame(each, b[i]));
  const keys = Object.keys(a) as (keyof T)[];
  return keys.length === Object.keys(b).length && keys.every((key) => isSame(a[key], b[key]));
}
