// What RaftNode writes to its log and sends beside Raft's frames: MessagePack arrays that start with their kind
// (docs/formats/raft-node.md).
import { Decoder, Encoder } from '@msgpack/msgpack';
import { RaftError } from '../errors.js';
import { isBytes } from '../realms.js';
import type { MemberChange, MemberTable } from './members.js';
import { checkAddress, isId } from './options.js';

/** Makes members compare their states at this entry. It is encoded as a change of no member. */
export interface StateCheck {
  readonly type: 'leave';
  readonly replicaId: 0;
  /** The replicas that compute a checksum. */
  readonly check: readonly number[];
  /** All members begin a new digest of the log, because the proposer's snapshot had none. */
  readonly restartsDigest: boolean;
}

/** An encoded command, a change of the members, or a check. */
export type BatchItem = Uint8Array | MemberChange | StateCheck;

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
}

export const NO_PROGRESS: ReplicaProgress = {
  hasLeader: false,
  appliedIndex: 0,
  commitIndex: 0,
  commitTerm: 0,
  lastIndex: 0,
  lastTerm: 0,
  restoringIndex: 0,
};

export type StateChecksum = readonly [index: number, commands: number, snapshotVersion: number, checksum: number];

/** What members compare. */
export interface MachineReport {
  readonly applyVersion: number;
  readonly snapshotVersion: number;
  /** The last command whose outcome it has. */
  readonly commands: number;
  /** Of the entries from `since` to `index`. */
  readonly digest: readonly [since: number, index: number, value: number];
  /** The first command whose outcome it wants from each member. */
  readonly wanted: readonly (readonly [id: string, from: number])[];
  /** The latest ones, oldest first. */
  readonly states: readonly StateChecksum[];
  readonly disputed: readonly Dispute[];
  /**
   * The member's committed entries in whose place a peer has committed one of an earlier term. Absent if there are
   * none.
   */
  readonly overwrites?: readonly (readonly [index: number, term: number])[];
}

/** Describes the state with which an empty node has started; see `initial-state.ts`. */
export interface InitialState {
  readonly origin: 'values' | 'bytes' | 'backup';
  readonly checksum: number;
  /** The number of values, or of bytes, that are not empty or zero. */
  readonly size: number;
  /** The member's option `bootstrapFrom`; empty if it has none. */
  readonly source: string;
}

/** A node's outcome of a command that only some members have rejected. */
export type Dispute = readonly [index: number, outcome: number];

/** The outcomes of consecutive commands, 4 bytes each. */
export interface Outcomes {
  readonly kind: 'outcomes';
  readonly from: number;
  readonly outcomes: Uint8Array;
}

/** Asks the leader of `term` to transfer its leadership. */
export interface TransferRequest {
  readonly kind: 'transfer';
  readonly term: number;
  readonly replicaId: number;
}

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
  /** Absent from a recovery in progress, which also has no log. */
  readonly machine?: MachineReport | undefined;
  /** Present while it belongs to no cluster, once it has read its machine. */
  readonly initial?: InitialState | undefined;
}

export type NodeMessage = Batch | Recovery | Announcement | Outcomes | TransferRequest;

const KIND = { batch: 1, recovery: 2, announcement: 3, outcomes: 4, transfer: 5 } as const;
/** No member reads these, but the decoder of 0.8.0 requires them. The release after the next can stop sending them. */
const UNUSED_PROGRESS = { snapshotIndex: 0, snapshotVersion: 0, snapshotChecksum: 0 };
const UNUSED_INITIAL = { shape: 0, samples: [], seedItems: 0 };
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
  if (m.kind === 'outcomes') return encoder.encode([KIND.outcomes, m.from, m.outcomes]);
  if (m.kind === 'transfer') return encoder.encode([KIND.transfer, m.term, m.replicaId]);
  return encoder.encode([
    KIND.announcement,
    m.address,
    m.peers,
    m.clusterId,
    m.table,
    { ...m.progress, ...UNUSED_PROGRESS },
    m.machine,
    m.initial && { ...m.initial, ...UNUSED_INITIAL },
  ]);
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
    if (fields[0] === KIND.announcement) return decodeAnnouncement(fields as never[]);
    return decodeRequest(fields as never[]);
  } catch {
    return undefined;
  }
}

function decodeAnnouncement(fields: readonly never[]): Announcement | undefined {
  const [, address, peers, clusterId, table, progress] = fields as [never, never, never, never, never, never];
  const machine = fields[6] ?? undefined;
  const initial = fields[7] ?? undefined;
  const isValid =
    isAddress(address) &&
    isList(peers, isId) &&
    (clusterId === '' || isId(clusterId)) &&
    isTable(table) &&
    Object.keys(NO_PROGRESS).every((name) => name === 'hasLeader' || isCount(progress[name])) &&
    (machine === undefined || isMachineReport(machine)) &&
    (initial === undefined || isInitialState(initial));
  return isValid ? { kind: 'announcement', address, peers, clusterId, table, progress, machine, initial } : undefined;
}

function decodeRequest([kind, first, second]: readonly unknown[]): Outcomes | TransferRequest | undefined {
  if (!isCount(first)) return undefined;
  if (kind === KIND.transfer && isCount(second)) return { kind: 'transfer', term: first, replicaId: second };
  const isOutcomes = kind === KIND.outcomes && isBytes(second) && second.length % 4 === 0;
  return isOutcomes ? { kind: 'outcomes', from: first, outcomes: second } : undefined;
}

/** @throws RaftError RAFT_UNSUPPORTED_FORMAT: newer members apply such an entry, so this one must not skip it */
export function decodeEntry(data: Uint8Array): Batch | Recovery {
  const message = decodeMessage(data);
  if (message?.kind === 'batch' || message?.kind === 'recovery') return message;
  throw new RaftError('RAFT_UNSUPPORTED_FORMAT', 'The log has an entry from a newer version. Upgrade this node.');
}

// These checks may also throw, which `decodeMessage` treats like false.

const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;

function isList<T>(list: readonly T[], isValid: (element: T) => boolean): boolean {
  return Array.isArray(list) && list.every(isValid);
}

function isAddress(address: string): true {
  checkAddress('a peer', address);
  return true;
}

function isItem(item: BatchItem): boolean {
  if (isBytes(item)) return true;
  if ('check' in item && !isList(item.check, isCount)) return false;
  if (item.type === 'add') return isId(item.id) && isId(item.incarnation) && isAddress(item.address);
  if (item.type === 'move') return isCount(item.replicaId) && isAddress(item.address);
  return (item.type === 'leave' || item.type === 'remove') && isCount(item.replicaId);
}

function isMachineReport({
  applyVersion,
  snapshotVersion,
  commands,
  digest,
  wanted,
  states,
  disputed,
  overwrites = [],
}: MachineReport): boolean {
  const isCounts = (list: readonly number[], length: number): boolean =>
    isList(list, isCount) && list.length === length;
  return (
    [applyVersion, snapshotVersion, commands].every(isCount) &&
    isCounts(digest, 3) &&
    isList(wanted, (each) => Array.isArray(each) && isId(each[0]) && isCount(each[1])) &&
    isList(states, (state) => isCounts(state, 4)) &&
    isList(disputed, (dispute) => isCounts(dispute, 2)) &&
    isList(overwrites, (entry) => isCounts(entry, 2))
  );
}

function isInitialState({ origin, checksum, size, source }: InitialState): boolean {
  return isId(origin) && isCount(checksum) && isCount(size) && (source === '' || isId(source));
}

function isTable({ version, nextReplicaId, members, removed }: MemberTable): boolean {
  return (
    isCount(version) &&
    isCount(nextReplicaId) &&
    isList(members, (m) => isId(m.id) && isId(m.incarnation) && isAddress(m.address) && isCount(m.replicaId)) &&
    isList(removed, (m) => isId(m.id) && isId(m.incarnation))
  );
}
