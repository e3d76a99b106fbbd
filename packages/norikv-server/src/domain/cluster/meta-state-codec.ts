// The storage formats of the meta state (docs/formats/meta-group.md).
import { ByteReader } from '../codec/byte-reader.js';
import { readText, writeText } from '../codec/byte-text.js';
import { ByteWriter } from '../codec/byte-writer.js';
import { UserTable } from '../users/user-table.js';
import { evenRanges, groupIdAt } from './groups.js';
import type { MemberId } from './hosts.js';
import { type ClusterSettings, decodeNode, encodeNode } from './meta-command.js';
import type { GroupDescriptor, MetaNode } from './meta-records.js';
import type { SplitBoundary } from './split-boundary.js';
import { NO_SPLIT, readSplit, type SplitState, writeSplit } from './split-state.js';
import { DEFAULT_TOPOLOGY, readRemovals, readZones, type Topology, writeRemovals, writeZones } from './topology.js';

/** The format of a cluster with one group per shard. */
const FORMAT = 2;
/** The format that includes the map from shards to groups. */
const FORMAT_WITH_GROUPS = 3;
/** The format of a cluster that has had a user: the users, then the rest in one of the formats above. */
const FORMAT_WITH_USERS = 4;
/** Format 4 with the zones at its end, for a cluster at `TOPOLOGY_LEVEL`. Older releases must refuse it. */
const FORMAT_WITH_ZONES = 5;
/** Format 5 with the feature level at its end, for a cluster above `TOPOLOGY_LEVEL`. */
const FORMAT_WITH_LEVEL = 6;
/** Format 6 with the split at its end, for a cluster that has begun or cancelled one. */
const FORMAT_WITH_SPLIT = 7;
/** Format 7 with the boundary of the split at its end. */
const FORMAT_WITH_BOUNDARY = 8;
/** Format 8 with the topology at its end. It has a placeholder for a split or a boundary that does not exist. */
const FORMAT_WITH_TOPOLOGY = 9;
const NO_BOUNDARY: SplitBoundary = { end: { term: 0, index: 0 }, start: { term: 0, index: 0 }, timeMs: 0 };

/** The fields of `MetaState` that are stored. That class explains them. */
export interface StoredMetaState {
  epoch: number;
  settings: ClusterSettings | undefined;
  nextNumber: number;
  nodes: Map<MemberId, MetaNode>;
  removed: Map<MemberId, number>;
  leaving: Set<MemberId>;
  groups: GroupDescriptor[];
  groupOfShard: Uint16Array;
  users: UserTable;
  zones: Map<MemberId, string> | undefined;
  raisedLevel: number | undefined;
  split: SplitState;
  topology: Topology;
}

const emptyState = (): StoredMetaState => ({
  epoch: 0,
  settings: undefined,
  nextNumber: 1,
  nodes: new Map(),
  removed: new Map(),
  leaving: new Set(),
  groups: [],
  groupOfShard: new Uint16Array(0),
  users: UserTable.EMPTY,
  zones: undefined,
  raisedLevel: undefined,
  split: NO_SPLIT,
  topology: DEFAULT_TOPOLOGY,
});

/** In the oldest format that can hold the state. */
export const encodeMetaState = (state: StoredMetaState): Uint8Array => {
  const rest = encodeWithoutUsers(state);
  if (state.users.revision === 0 && state.zones === undefined) return rest;
  const to = new ByteWriter();
  if (state.topology.revision > 0) to.u8(FORMAT_WITH_TOPOLOGY);
  else if (state.split.boundary !== undefined) to.u8(FORMAT_WITH_BOUNDARY);
  else if (state.split !== NO_SPLIT) to.u8(FORMAT_WITH_SPLIT);
  else if (state.raisedLevel !== undefined) to.u8(FORMAT_WITH_LEVEL);
  else to.u8(state.zones === undefined ? FORMAT_WITH_USERS : FORMAT_WITH_ZONES);
  to.blob(state.users.encode());
  to.bytes(rest);
  return to.view().slice();
};

/** Format 2 or 3, which every release can read. */
export const encodeWithoutUsers = (state: StoredMetaState): Uint8Array => {
  const to = new ByteWriter(16 * 1024);
  const settings = state.settings;
  const hasGroups = settings !== undefined && settings.groupCount !== settings.shardCount;
  to.u8(hasGroups ? FORMAT_WITH_GROUPS : FORMAT);
  to.varint(state.epoch);
  to.u8(settings === undefined ? 0 : 1);
  if (settings === undefined) return to.view().slice();
  const { shardCount, groupCount, replicationFactor, protocolVersion } = settings;
  for (const number of [shardCount, replicationFactor, protocolVersion, state.nextNumber]) to.varint(number);
  if (hasGroups) {
    to.varint(groupCount);
    for (const group of state.groupOfShard) to.varint(group);
  }
  to.varint(state.nodes.size);
  for (const node of state.nodes.values()) {
    to.varint(node.number);
    encodeNode(node, to);
  }
  to.varint(state.removed.size);
  for (const [id, number] of state.removed) {
    writeText(id, to);
    to.varint(number);
  }
  const numberOf = (id: MemberId): number => state.nodes.get(id)!.number;
  to.varint(state.leaving.size);
  for (const id of state.leaving) to.varint(numberOf(id));
  for (const { replicas, initialReplicas, nextReplicaId } of state.groups) {
    to.varint(nextReplicaId);
    to.varint(initialReplicas.length);
    for (const id of initialReplicas) to.varint(id);
    to.varint(replicas.length);
    for (const { replicaId, nodeId } of replicas) {
      to.varint(replicaId);
      to.varint(numberOf(nodeId));
    }
  }
  // Last, where older releases do not look.
  if (state.zones !== undefined) for (const id of state.nodes.keys()) writeText(state.zones.get(id) ?? '', to);
  if (state.raisedLevel !== undefined) to.varint(state.raisedLevel);
  if (state.topology.revision > 0) writeTopology(state, to);
  else if (state.split !== NO_SPLIT) writeSplit(state.split, to);
  return to.view().slice();
};

const writeTopology = ({ split, topology }: StoredMetaState, to: ByteWriter): void => {
  writeSplit({ boundary: NO_BOUNDARY, ...split }, to);
  to.varint(topology.revision);
  writeZones(topology.leaderZones, to);
  writeRemovals(topology.lowering, to);
};

/** Also removes the placeholders from the split that has been read. */
const readTopology = (from: ByteReader, state: StoredMetaState): void => {
  const { boundary, ...split } = state.split;
  if (boundary?.start.index === 0) state.split = split.attempt === 0 ? NO_SPLIT : split;
  state.topology = { revision: from.varint(), leaderZones: readZones(from), lowering: readRemovals(from) };
  if (state.topology.lowering.keys().some((groupIndex) => groupIndex >= state.groups.length)) {
    throw new RangeError('an unknown group is being lowered');
  }
};

/** @throws RangeError if the bytes are malformed */
export const decodeMetaState = (bytes: Uint8Array): StoredMetaState => {
  const from = new ByteReader(bytes);
  const state = emptyState();
  let format = from.u8();
  if (format >= FORMAT_WITH_USERS && format <= FORMAT_WITH_TOPOLOGY) {
    state.users = UserTable.decode(from.blob());
    format = from.u8();
  }
  if (format !== FORMAT && format !== FORMAT_WITH_GROUPS) throw new RangeError(`unknown meta state format ${format}`);
  state.epoch = from.varint();
  if (from.u8() === 0) return state;
  const shardCount = from.varint();
  const replicationFactor = from.varint();
  const protocolVersion = from.varint();
  state.nextNumber = from.varint();
  const groupCount = format === FORMAT ? shardCount : from.varint();
  state.groupOfShard =
    format === FORMAT ? evenRanges(shardCount, shardCount) : decodeGroups(from, shardCount, groupCount);
  state.settings = { shardCount, groupCount, replicationFactor, protocolVersion };
  const idOf = new Map<number, string>();
  for (let left = from.varint(); left > 0; left--) {
    const number = from.varint();
    const node = { ...decodeNode(from), number };
    state.nodes.set(node.id, node);
    idOf.set(number, node.id);
  }
  for (let left = from.varint(); left > 0; left--) state.removed.set(readText(from), from.varint());
  for (let left = from.varint(); left > 0; left--) {
    const id = idOf.get(from.varint());
    if (id === undefined) throw new RangeError('a leaving node is not a member');
    state.leaving.add(id);
  }
  for (let groupIndex = 0; groupIndex < groupCount; groupIndex++) {
    const nextReplicaId = from.varint();
    const initialReplicas = Array.from({ length: bounded(from) }, () => from.varint());
    const replicas = Array.from({ length: bounded(from) }, () => {
      const replicaId = from.varint();
      const nodeId = idOf.get(from.varint());
      if (nodeId === undefined) throw new RangeError(`group ${groupIdAt(groupIndex)} has a replica on an unknown node`);
      return { replicaId, nodeId };
    });
    state.groups.push({ replicas, initialReplicas, nextReplicaId });
  }
  if (from.remaining > 0) state.zones = new Map(Array.from(state.nodes.keys(), (id) => [id, readText(from)]));
  if (from.remaining > 0) state.raisedLevel = from.varint();
  if (from.remaining > 0) state.split = readSplit(from);
  if (from.remaining > 0) readTopology(from, state);
  return state;
};

const decodeGroups = (from: ByteReader, shardCount: number, groupCount: number): Uint16Array => {
  if (shardCount > from.remaining) throw new RangeError('the state claims more shards than it has bytes');
  const groups = Uint16Array.from({ length: shardCount }, () => from.varint());
  if (groups.some((group) => group < 1 || group > groupCount)) {
    throw new RangeError('a shard maps to an unknown group');
  }
  return groups;
};

const bounded = (from: ByteReader): number => {
  const count = from.varint();
  if (count > from.remaining) throw new RangeError('the state claims more replicas than it has bytes');
  return count;
};
