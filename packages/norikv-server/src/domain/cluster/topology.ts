// The meta group's record of what an operator has chosen with `norikv replicas` and `norikv leaders`.

import type { ByteReader } from '../codec/byte-reader.js';
import { readText, writeText } from '../codec/byte-text.js';
import type { ByteWriter } from '../codec/byte-writer.js';
import { decodeList } from '../codec/lists.js';
import { REPLICATION_FACTOR } from './groups.js';

/** The factor that survives two failures. */
export const HIGH_REPLICATION_FACTOR = 5;

/** The factors that an operator can choose. */
export const REPLICATION_FACTORS: readonly number[] = [REPLICATION_FACTOR, HIGH_REPLICATION_FACTOR];

export const LEADER_ZONES_MAX = 16;

/** By group index: the IDs of the replicas that a group should drop, unless others have failed. */
export type Removals = ReadonlyMap<number, readonly number[]>;

export interface Topology {
  /** The index of the entry that last changed the replication factor or the leader zones. 0 if none has. */
  readonly revision: number;
  /** The zones that should lead, best first. Empty: no preference. */
  readonly leaderZones: readonly string[];
  /** The groups that still have more replicas than the lowered factor. */
  readonly lowering: Removals;
}

export const DEFAULT_TOPOLOGY: Topology = { revision: 0, leaderZones: [], lowering: new Map() };

/** Each command names the revision that its proposer saw, so that a delayed duplicate cannot undo a later choice. */
export type TopologyCommand =
  | {
      readonly type: 'set-replicas';
      readonly revision: number;
      readonly replicationFactor: number;
      readonly removals: Removals;
    }
  | { readonly type: 'set-leader-zones'; readonly revision: number; readonly zones: readonly string[] };

/** @throws RangeError if the bytes are malformed */
export const writeZones = (zones: readonly string[], to: ByteWriter): void => {
  to.varint(zones.length);
  for (const zone of zones) writeText(zone, to);
};

export const readZones = (from: ByteReader): string[] => decodeList(from, () => readText(from));

export const writeRemovals = (removals: Removals, to: ByteWriter): void => {
  to.varint(removals.size);
  for (const [groupIndex, ids] of removals) for (const number of [groupIndex, ids.length, ...ids]) to.varint(number);
};

export const readRemovals = (from: ByteReader): Removals =>
  new Map(decodeList(from, () => [from.varint(), decodeList(from, () => from.varint())] as const));
