// The commands in the meta group's log, and their encoding (docs/formats/meta-group.md).
import { ByteReader } from '../codec/byte-reader.js';
import { readText, writeText } from '../codec/byte-text.js';
import { ByteWriter } from '../codec/byte-writer.js';
import type { UserCommand } from '../users/user.js';
import { readUserCommand, writeUserCommand } from '../users/user-codec.js';
import { decodeCapabilities, type NodeCapabilities } from './capabilities.js';
import type { MemberId } from './hosts.js';
import { readBoundary, writeBoundary } from './split-boundary.js';
import type { SplitCommand } from './split-state.js';
import { readRemovals, readZones, type TopologyCommand, writeRemovals, writeZones } from './topology.js';

/** The addresses of one store of a node, as host:port. */
export interface StoreAddresses {
  readonly client: string;
  readonly peer: string;
}

/** The record that a node registers in the meta group. */
export interface NodeDescription {
  readonly id: MemberId;
  /** Identifies the node's log and start (incarnation.ts). */
  readonly incarnation: string;
  readonly capabilities: NodeCapabilities;
  readonly gossip: string;
  readonly http: string;
  readonly stores: readonly StoreAddresses[];
}

/** A member, as far as its build and settings concern the cluster. */
export type NodeVersion = Pick<NodeDescription, 'id' | 'capabilities'>;

/** Compares everything except the ids. */
export const isSameNode = (a: NodeDescription, b: NodeDescription): boolean =>
  a.incarnation === b.incarnation &&
  a.capabilities.encoded === b.capabilities.encoded &&
  a.gossip === b.gossip &&
  a.http === b.http &&
  a.stores.length === b.stores.length &&
  a.stores.every(({ client, peer }, i) => client === b.stores[i]!.client && peer === b.stores[i]!.peer);

/** Fixed at bootstrap, except that the replication factor can change, and that a single group can be split. */
export interface ClusterSettings {
  readonly shardCount: number;
  /** The number of data groups. */
  readonly groupCount: number;
  readonly replicationFactor: number;
  readonly protocolVersion: number;
}

/** The zones and the placement of a cluster that is bootstrapped with zones. */
export interface ZonedBootstrap {
  /** In the order of the members. */
  readonly zones: readonly string[];
  /** By group index: the nodes of the group's replicas, the preferred leader first. */
  readonly layout: readonly (readonly string[])[];
}

/** A change of the meta state. */
export type MetaCommand =
  /** Bootstraps the cluster and places all groups. Only the first such command has an effect. */
  | {
      readonly type: 'form';
      readonly settings: ClusterSettings;
      readonly members: readonly MemberId[];
      readonly zoned?: ZonedBootstrap;
      /** See `MetaState.hasDefaultGroup`. */
      readonly hasDefaultGroup?: boolean;
    }
  /** Records a member's current start and addresses. */
  | { readonly type: 'register'; readonly node: NodeDescription }
  /** Admits a new node. */
  | { readonly type: 'join'; readonly node: NodeDescription }
  /** Removes a decommissioned node that has no replicas left. */
  | { readonly type: 'remove-node'; readonly id: MemberId }
  /** Places a new replica of a group on a node. */
  | { readonly type: 'add-replica'; readonly groupIndex: number; readonly nodeId: MemberId }
  /** Removes a replica from a group's placement. Its id is never reused. */
  | { readonly type: 'remove-replica'; readonly groupIndex: number; readonly replicaId: number }
  /** Sets a group's preferred leader. */
  | { readonly type: 'prefer'; readonly groupIndex: number; readonly replicaId: number }
  /**
   * Starts or cancels the decommission of a node. `successor` is its number if it has reused the id, so that a delayed
   * command for one member cannot affect a later one.
   */
  | { readonly type: 'decommission'; readonly id: MemberId; readonly isLeaving: boolean; readonly successor?: number }
  /** Raises the replication factor as the cluster grows to three nodes. */
  | { readonly type: 'replicate'; readonly replicationFactor: number }
  /** Adds, changes or removes a user. */
  | ({ readonly type: 'change-user' } & UserCommand)
  /** Records a member's zone. Empty: it has none. */
  | { readonly type: 'set-zone'; readonly id: MemberId; readonly zone: string }
  /**
   * Admits an empty node under the ID of a lost or removed one, as a new member with new replicas. `formerNumber` is
   * the number of that node, so that a delayed copy of the command cannot displace a later member. The incarnation is
   * that of an applicant, and the node registers its log with `join`.
   */
  | { readonly type: 'replace-node'; readonly node: NodeDescription; readonly formerNumber: number }
  /** Raises the feature level, if all members support the new one. */
  | { readonly type: 'raise-level'; readonly level: number }
  | SplitCommand
  | TopologyCommand;

const FORMAT = 1;
/** The positions are stored in the log, so only append. */
const TYPES: readonly MetaCommand['type'][] = [
  'form',
  'register',
  'join',
  'remove-node',
  'add-replica',
  'remove-replica',
  'prefer',
  'decommission',
  'replicate',
  'form',
  'change-user',
  'set-zone',
  'replace-node',
  'form',
  'raise-level',
  'begin-split',
  'abort-split',
  'commit-split',
  'cancel-split',
  'set-replicas',
  'set-leader-zones',
];
/** The type number of a `form` with several shards per group, which older nodes must reject rather than misread. */
const FORM_WITH_GROUPS = 9;
/** The type number of a `form` with zones. It starts like the one above. */
const FORM_WITH_ZONES = 13;
const STORES_MAX = 1024;

export const writeStores = (stores: readonly StoreAddresses[], to: ByteWriter): void => {
  to.varint(stores.length);
  for (const { client, peer } of stores) {
    writeText(client, to);
    writeText(peer, to);
  }
};

/** @throws RangeError if the bytes are malformed, or list more than `countMax` stores */
export const readStores = (from: ByteReader, countMax: number): StoreAddresses[] => {
  const count = from.varint();
  if (count > countMax) throw new RangeError(`a node claims ${count} stores`);
  return Array.from({ length: count }, () => ({ client: readText(from), peer: readText(from) }));
};

export const encodeNode = (node: NodeDescription, to: ByteWriter): void => {
  for (const text of [node.id, node.incarnation, node.capabilities.encoded, node.gossip, node.http])
    writeText(text, to);
  writeStores(node.stores, to);
};

/** @throws RangeError if the bytes are malformed */
export const decodeNode = (from: ByteReader): NodeDescription => ({
  id: readText(from),
  incarnation: readText(from),
  capabilities: decodeCapabilities(readText(from)),
  gossip: readText(from),
  http: readText(from),
  stores: readStores(from, STORES_MAX),
});

const typeNumberOf = (command: MetaCommand): number => {
  if (command.type === 'form' && command.zoned !== undefined) return FORM_WITH_ZONES;
  const hasGroups = command.type === 'form' && command.settings.groupCount !== command.settings.shardCount;
  return hasGroups ? FORM_WITH_GROUPS : TYPES.indexOf(command.type);
};

const writeZoned = ({ zones, layout }: ZonedBootstrap, members: readonly MemberId[], to: ByteWriter): void => {
  for (const zone of zones) writeText(zone, to);
  for (const id of layout.flat()) to.varint(members.indexOf(id));
};

const readZoned = (from: ByteReader, settings: ClusterSettings, members: readonly MemberId[]): ZonedBootstrap => {
  const { groupCount, replicationFactor } = settings;
  const zones = members.map(() => readText(from));
  if (replicationFactor < 1 || groupCount < 1 || groupCount * replicationFactor > from.remaining) {
    throw new RangeError('a command claims no replicas, or more than it has bytes');
  }
  const readMember = (): string => {
    const id = members[from.varint()];
    if (id === undefined) throw new RangeError('a command places a replica on an unknown node');
    return id;
  };
  const readGroup = (): string[] => Array.from({ length: replicationFactor }, readMember);
  return { zones, layout: Array.from({ length: groupCount }, readGroup) };
};

/** The optional last byte of a `form` command, and of the meta file. */
export const readHasDefaultGroup = (from: ByteReader): boolean => from.remaining > 0 && from.u8() === 1;

export const encodeMetaCommand = (command: MetaCommand): Uint8Array => {
  const to = new ByteWriter(256);
  to.u8(FORMAT);
  const type = typeNumberOf(command);
  to.u8(type);
  switch (command.type) {
    case 'form': {
      const { shardCount, groupCount, replicationFactor, protocolVersion } = command.settings;
      if (type >= FORM_WITH_GROUPS) to.varint(groupCount);
      for (const number of [shardCount, replicationFactor, protocolVersion, command.members.length]) to.varint(number);
      for (const member of command.members) writeText(member, to);
      if (command.zoned !== undefined) writeZoned(command.zoned, command.members, to);
      // Last, where older releases do not look.
      if (command.hasDefaultGroup) to.u8(1);
      break;
    }
    case 'register':
    case 'join':
      encodeNode(command.node, to);
      break;
    case 'remove-node':
      writeText(command.id, to);
      break;
    case 'add-replica':
      to.varint(command.groupIndex);
      writeText(command.nodeId, to);
      break;
    case 'remove-replica':
    case 'prefer':
      to.varint(command.groupIndex);
      to.varint(command.replicaId);
      break;
    case 'decommission':
      writeText(command.id, to);
      to.u8(command.isLeaving ? 1 : 0);
      if (command.successor !== undefined) to.varint(command.successor);
      break;
    case 'replicate':
      to.varint(command.replicationFactor);
      break;
    case 'change-user':
      writeUserCommand(command, to);
      break;
    case 'set-zone':
      writeText(command.id, to);
      writeText(command.zone, to);
      break;
    case 'replace-node':
      encodeNode(command.node, to);
      to.varint(command.formerNumber);
      break;
    case 'raise-level':
      to.varint(command.level);
      break;
    case 'begin-split':
      to.varint(command.attempt);
      to.varint(command.groupCount);
      break;
    case 'abort-split':
      to.varint(command.attempt);
      to.u8(Number(command.isFinal));
      writeText(command.reason, to);
      break;
    case 'commit-split':
      to.varint(command.attempt);
      writeBoundary(command.boundary, to);
      break;
    case 'cancel-split':
      break;
    case 'set-replicas':
      to.varint(command.revision);
      to.varint(command.replicationFactor);
      writeRemovals(command.removals, to);
      break;
    case 'set-leader-zones':
      to.varint(command.revision);
      writeZones(command.zones, to);
      break;
  }
  return to.view().slice();
};

/** @throws RangeError if the bytes are malformed or the command is unknown */
export const decodeMetaCommand = (bytes: Uint8Array): MetaCommand => {
  const from = new ByteReader(bytes);
  const format = from.u8();
  if (format !== FORMAT) throw new RangeError(`unknown meta command format ${format}`);
  const number = from.u8();
  const type = TYPES[number];
  switch (type) {
    case 'form': {
      const groups = number >= FORM_WITH_GROUPS ? from.varint() : undefined;
      const shardCount = from.varint();
      const replicationFactor = from.varint();
      const protocolVersion = from.varint();
      const settings = { shardCount, groupCount: groups ?? shardCount, replicationFactor, protocolVersion };
      const count = from.varint();
      if (count > from.remaining) throw new RangeError('a command claims more members than it has bytes');
      const members = Array.from({ length: count }, () => readText(from));
      const zoned = number === FORM_WITH_ZONES && { zoned: readZoned(from, settings, members) };
      return { type, settings, members, ...zoned, ...(readHasDefaultGroup(from) && { hasDefaultGroup: true }) };
    }
    case 'register':
    case 'join':
      return { type, node: decodeNode(from) };
    case 'remove-node':
      return { type, id: readText(from) };
    case 'add-replica':
      return { type, groupIndex: from.varint(), nodeId: readText(from) };
    case 'remove-replica':
    case 'prefer':
      return { type, groupIndex: from.varint(), replicaId: from.varint() };
    case 'decommission': {
      const command = { type, id: readText(from), isLeaving: from.u8() === 1 };
      return from.remaining > 0 ? { ...command, successor: from.varint() } : command;
    }
    case 'replicate':
      return { type, replicationFactor: from.varint() };
    case 'change-user':
      return { type, ...readUserCommand(from) };
    case 'set-zone':
      return { type, id: readText(from), zone: readText(from) };
    case 'replace-node':
      return { type, node: decodeNode(from), formerNumber: from.varint() };
    case 'raise-level':
      return { type, level: from.varint() };
    case 'begin-split':
      return { type, attempt: from.varint(), groupCount: from.varint() };
    case 'abort-split':
      return { type, attempt: from.varint(), isFinal: from.u8() === 1, reason: readText(from) };
    case 'commit-split':
      return { type, attempt: from.varint(), ...readBoundary(from) };
    case 'cancel-split':
      return { type };
    case 'set-replicas':
      return { type, revision: from.varint(), replicationFactor: from.varint(), removals: readRemovals(from) };
    case 'set-leader-zones':
      return { type, revision: from.varint(), zones: readZones(from) };
    default:
      throw new RangeError(`unknown meta command ${number}`);
  }
};
