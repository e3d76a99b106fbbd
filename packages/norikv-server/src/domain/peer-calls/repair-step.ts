// The encoding of the steps of a repair, and of their responses (docs/formats/peer-call.md).

import { decodeGroupConfig, encodeGroupConfig, type GroupConfig } from '../cluster/group-config.js';
import type { GroupId } from '../cluster/groups.js';
import { ByteReader } from '../codec/byte-reader.js';
import { ByteWriter } from '../codec/byte-writer.js';
import { readDataGroup } from './group-id.js';

/** A `read` returns exactly this many bytes, or fewer at the end of the snapshot. */
export const REPAIR_READ_BYTES = 512 * 1024;

/** The positions are the numbers on the wire. */
const STEP_KINDS = ['probe', 'open', 'read', 'close', 'report'] as const;
const OFFER_KINDS = ['ready', 'damaged', 'stateless', 'behind', 'busy'] as const;
const COPY_STATES = ['intact', 'damaged', 'stateless', 'behind', 'busy', 'unverified', 'emptied'] as const;

export type RepairStep =
  /** Could the callee serve a snapshot? Response: an offer without a session. */
  | { readonly kind: 'probe'; readonly group: GroupId }
  /** Open a snapshot at or after `indexMin`. Response: an offer. */
  | { readonly kind: 'open'; readonly group: GroupId; readonly indexMin: number }
  /** Response: the snapshot's bytes from `offset` on. Earlier bytes cannot be read afterwards. */
  | { readonly kind: 'read'; readonly session: number; readonly offset: number }
  /** Response: empty. */
  | { readonly kind: 'close'; readonly session: number }
  /** May the caller rely on the callee's copy? A new `verification` other than 0 starts one. Response: a report. */
  | { readonly kind: 'report'; readonly group: GroupId; readonly verification: number };

/** `unverified`: current, and not known to be damaged. `intact`: its checksums were also verified. */
export type CopyState = (typeof COPY_STATES)[number];

export interface CopyReport {
  readonly state: CopyState;
  /** 0: no replica is running. */
  readonly replicaId: number;
  /** Only of a current replica. */
  readonly config: GroupConfig | undefined;
}

/** Why a replica is not a source. `damaged` includes halted and diverged replicas. */
export type RepairRefusal = Exclude<(typeof OFFER_KINDS)[number], 'ready'>;

/** The applied position of a replica that can be copied. */
export interface ReadyOffer {
  readonly kind: 'ready';
  readonly isLeader: boolean;
  /** Its disk is full. Such an offer does not say whether it leads. */
  readonly isFull?: true;
  readonly position: { readonly term: number; readonly index: number; readonly config: GroupConfig };
  /** Names the open snapshot. 0: none was opened. */
  readonly session: number;
}

export type RepairOffer = ReadyOffer | { readonly kind: RepairRefusal };

export const encodeRepairStep = (step: RepairStep): Uint8Array => {
  const to = new ByteWriter(32);
  to.u8(STEP_KINDS.indexOf(step.kind));
  to.varint('group' in step ? step.group : step.session);
  if (step.kind === 'open') to.varint(step.indexMin);
  if (step.kind === 'read') to.varint(step.offset);
  if (step.kind === 'report') to.varint(step.verification);
  return to.view();
};

/** @throws RangeError if the bytes are malformed */
export const decodeRepairStep = (bytes: Uint8Array): RepairStep => {
  const from = new ByteReader(bytes);
  const kind = STEP_KINDS[from.u8()];
  switch (kind) {
    case 'probe':
      return { kind, group: readDataGroup(from) };
    case 'open':
      return { kind, group: readDataGroup(from), indexMin: from.varint() };
    case 'read':
      return { kind, session: from.varint(), offset: from.varint() };
    case 'close':
      return { kind, session: from.varint() };
    case 'report':
      return { kind, group: readDataGroup(from), verification: from.varint() };
    default:
      throw new RangeError('unknown step');
  }
};

export const encodeRepairOffer = (offer: RepairOffer): Uint8Array => {
  const to = new ByteWriter(64);
  to.u8(OFFER_KINDS.indexOf(offer.kind));
  if (offer.kind === 'ready') {
    to.u8(offer.isFull ? 2 : Number(offer.isLeader));
    to.varint(offer.session);
    to.varint(offer.position.term);
    to.varint(offer.position.index);
    encodeGroupConfig(offer.position.config, to);
  }
  return to.view();
};

/** @throws RangeError if the bytes are malformed */
export const decodeRepairOffer = (bytes: Uint8Array): RepairOffer => {
  const from = new ByteReader(bytes);
  const kind = OFFER_KINDS[from.u8()];
  if (kind === undefined) throw new RangeError('unknown offer');
  if (kind !== 'ready') return { kind };
  const role = from.u8();
  return {
    kind,
    isLeader: role === 1,
    ...(role === 2 && { isFull: true }),
    session: from.varint(),
    position: { term: from.varint(), index: from.varint(), config: decodeGroupConfig(from) },
  };
};

export const encodeCopyReport = ({ state, replicaId, config }: CopyReport): Uint8Array => {
  const to = new ByteWriter(64);
  to.u8(COPY_STATES.indexOf(state));
  to.varint(replicaId);
  if (config !== undefined) encodeGroupConfig(config, to);
  return to.view();
};

/** @throws RangeError if the bytes are malformed */
export const decodeCopyReport = (bytes: Uint8Array): CopyReport => {
  const from = new ByteReader(bytes);
  const state = COPY_STATES[from.u8()];
  if (state === undefined) throw new RangeError('unknown state');
  const replicaId = from.varint();
  return {
    state,
    replicaId,
    config: state === 'intact' || state === 'unverified' ? decodeGroupConfig(from) : undefined,
  };
};
