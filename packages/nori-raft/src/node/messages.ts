// What RaftNode writes to its log and sends beside Raft's frames: MessagePack arrays that start with their kind
// (docs/formats/raft-node.md).
import { Decoder, Encoder } from '@msgpack/msgpack';
import { RaftError } from '../errors.js';
import { isBytes } from '../realms.js';
import type { MemberChange, MemberTable } from './members.js';
import { checkAddress, isId } from './options.js';

/** An encoded command, or a change of the members. */
export type BatchItem = Uint8Array | MemberChange;

/** Concurrent proposals of one member. It is an entry, and also the frame that forwards this entry to the leader. */
export interface Batch {
  readonly kind: 'batch';
  readonly replicaId: number;
  /** Random, and new at each start of the member. */
  readonly session: number;
  /** The session of that member which this one replaces; 0: none. */
  readonly replaces: number;
  readonly sequence: number;
  /** The sequence of the batch that must be applied first; 0: none. */
  readonly after: number;
  readonly items: readonly BatchItem[];
}

/** The entry with which `RaftNode.recover` replaces the members. */
export interface Recovery {
  readonly kind: 'recovery';
  readonly table: MemberTable;
}

/** How far a replica has come. */
export interface ReplicaProgress {
  readonly hasLeader: boolean;
  readonly appliedIndex: number;
  readonly commitIndex: number;
  readonly commitTerm: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** Of the leader's snapshot that its machine is restoring; 0: none. */
  readonly restoringIndex: number;
  /** Of its newest snapshot, if that holds a value; otherwise 0. */
  readonly snapshotIndex: number;
  readonly snapshotVersion: number;
  readonly snapshotChecksum: number;
}

export const NO_PROGRESS: ReplicaProgress = {
  hasLeader: false,
  appliedIndex: 0,
  commitIndex: 0,
  commitTerm: 0,
  lastIndex: 0,
  lastTerm: 0,
  restoringIndex: 0,
  snapshotIndex: 0,
  snapshotVersion: 0,
  snapshotChecksum: 0,
};

/** What each node regularly reports about itself to its peers. */
export interface Announcement {
  readonly kind: 'announcement';
  readonly address: string;
  /** The sorted IDs of its option `peers`. */
  readonly peers: readonly string[];
  /** Empty while it belongs to no cluster. */
  readonly clusterId: string;
  /** The newest one that it has applied or heard of. */
  readonly table: MemberTable;
  readonly progress: ReplicaProgress;
}

export type NodeMessage = Batch | Recovery | Announcement;

const KIND = { batch: 1, recovery: 2, announcement: 3 } as const;
const encoder = new Encoder();
// The decoder allocates an array before it reads the elements.
const decoder = new Decoder({ maxArrayLength: 4096 });

/** Raft's frames start with their version, and these with the marker of an array. */
export const isNodeFrame = (frame: Uint8Array): boolean => frame[0]! >= 0x80;

export function encodeMessage(m: NodeMessage): Uint8Array {
  if (m.kind === 'batch') {
    return encoder.encode([KIND.batch, m.replicaId, m.session, m.replaces, m.sequence, m.after, m.items]);
  }
  if (m.kind === 'recovery') return encoder.encode([KIND.recovery, m.table]);
  return encoder.encode([KIND.announcement, m.address, m.peers, m.clusterId, m.table, m.progress]);
}

/** @returns undefined if it is malformed, or of an unknown kind */
export function decodeMessage(bytes: Uint8Array): NodeMessage | undefined {
  try {
    const fields = decoder.decode(bytes);
    if (!Array.isArray(fields)) return undefined;
    if (fields[0] === KIND.batch) {
      const [, replicaId, session, replaces, sequence, after, items] = fields;
      const isValid = [replicaId, session, replaces, sequence, after].every(isCount) && isList(items, isItem);
      return isValid ? { kind: 'batch', replicaId, session, replaces, sequence, after, items } : undefined;
    }
    if (fields[0] === KIND.recovery) return isTable(fields[1]) ? { kind: 'recovery', table: fields[1] } : undefined;
    const [kind, address, peers, clusterId, table, progress] = fields;
    const isValid =
      kind === KIND.announcement &&
      isAddress(address) &&
      isList(peers, isId) &&
      (clusterId === '' || isId(clusterId)) &&
      isTable(table) &&
      Object.keys(NO_PROGRESS).every((name) => name === 'hasLeader' || isCount(progress[name]));
    return isValid ? { kind: 'announcement', address, peers, clusterId, table, progress } : undefined;
  } catch {
    return undefined;
  }
}

/** @throws RaftError RAFT_UNSUPPORTED_FORMAT: newer members apply such an entry, so this one must not skip it */
export function decodeEntry(data: Uint8Array): Batch | Recovery {
  const message = decodeMessage(data);
  if (message !== undefined && message.kind !== 'announcement') return message;
  throw new RaftError('RAFT_UNSUPPORTED_FORMAT', 'The log has an entry from a newer version. Upgrade this node.');
}

// These checks may also throw, which `decodeMessage` treats like false.

const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) >= 0;

function isList<T>(list: readonly T[], isValid: (element: T) => boolean): boolean {
  return Array.isArray(list) && list.every(isValid);
}

function isAddress(address: string): true {
  checkAddress('a peer', address);
  return true;
}

function isItem(item: BatchItem): boolean {
  if (isBytes(item)) return true;
  if (item.type === 'add') return isId(item.id) && isId(item.incarnation) && isAddress(item.address);
  if (item.type === 'move') return isCount(item.replicaId) && isAddress(item.address);
  return (item.type === 'leave' || item.type === 'remove') && isCount(item.replicaId);
}

function isTable({ version, nextReplicaId, members, removed }: MemberTable): boolean {
  return (
    isCount(version) &&
    isCount(nextReplicaId) &&
    isList(members, (m) => isId(m.id) && isId(m.incarnation) && isAddress(m.address) && isCount(m.replicaId)) &&
    isList(removed, (m) => isId(m.id) && isId(m.incarnation))
  );
}
