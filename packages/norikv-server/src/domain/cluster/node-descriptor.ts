// The metadata that a node publishes through gossip (docs/formats/node-descriptor.md): its cluster, its addresses,
// and the settings that all members must share.

import { ByteReader } from '../codec/byte-reader.js';
import { readText, writeText } from '../codec/byte-text.js';
import { ByteWriter } from '../codec/byte-writer.js';
import type { BootstrapNotice } from './bootstrap.js';
import type { MemberId } from './hosts.js';
import { readStores, type StoreAddresses, writeStores } from './meta-command.js';

/** The version of the protocols between nodes: gossip metadata, peer connections and meta entries. */
export const PROTOCOL_VERSION = 1;

/** Counts the changes that a node may use only while its peers have them, and that store nothing. */
export const PEER_REVISION = 2;
export const PARTIAL_VIEWS_REVISION = 1;
export const LEADER_QUEUES_REVISION = 2;

/** The positions are sent on the wire, so only append. */
const PHASES = ['blank', 'accepted', 'formed', 'joining', 'applying'] as const;

/**
 * - `blank`: has no identity.
 * - `accepted`: has accepted a bootstrap proposal.
 * - `formed`: is a member.
 * - `joining`: is not a member yet.
 * - `applying`: has no data, and waits to replace the member that has its id. Only clusters of level 5 see it.
 */
export type NodePhase = (typeof PHASES)[number];

export interface NodeDescriptor {
  readonly protocolVersion: number;
  readonly shardCount: number;
  readonly phase: NodePhase;
  /** As hex; empty while the node is blank. */
  readonly clusterId: string;
  /** The `membersKey` of the accepted bootstrap proposal. */
  readonly members: MemberId;
  /** The software version. */
  readonly version: string;
  /** host:port. */
  readonly http: string;
  /** `peer` is empty while the node does not listen for its peers yet. */
  readonly stores: readonly StoreAddresses[];
  /** The number of data groups. A descriptor without this field means one group per shard. */
  readonly groups: number;
  /** Absent if the node has none. Only nodes of feature level 5 send it. */
  readonly zone?: string;
  /** See {@link PEER_REVISION}. Releases up to 0.3.0 send none. */
  readonly revision?: number;
}

/** The first byte of a descriptor. It and the two varints after it keep their positions in all versions. */
const FORMAT = 1;
const STORES_MAX = 64;
/** The limit of gossip metadata. */
export const DESCRIPTOR_BYTES_MAX = 512;

export const encodeDescriptor = (descriptor: NodeDescriptor): Uint8Array => {
  const to = new ByteWriter(256);
  to.u8(FORMAT);
  to.varint(descriptor.protocolVersion);
  to.varint(descriptor.shardCount);
  to.u8(PHASES.indexOf(descriptor.phase));
  for (const text of [descriptor.clusterId, descriptor.members, descriptor.version, descriptor.http])
    writeText(text, to);
  writeStores(descriptor.stores, to);
  // Appended last, where older nodes ignore it.
  const { groups, zone = '', revision } = descriptor;
  if (groups !== descriptor.shardCount || zone || revision) to.varint(groups);
  if (zone || revision) writeText(zone, to);
  if (revision) to.varint(revision);
  return to.view().slice();
};

/** Undefined if the bytes are malformed. For another protocol version, only the version and shard count are set. */
export const decodeDescriptor = (bytes: Uint8Array): NodeDescriptor | undefined => {
  try {
    const from = new ByteReader(bytes);
    if (from.u8() !== FORMAT) return undefined;
    const protocolVersion = from.varint();
    const shardCount = from.varint();
    if (protocolVersion !== PROTOCOL_VERSION) {
      const unknown = { clusterId: '', members: '', version: '', http: '', stores: [], groups: shardCount };
      return { protocolVersion, shardCount, phase: 'blank', ...unknown };
    }
    const phase = PHASES[from.u8()];
    if (phase === undefined) return undefined;
    const [clusterId, members, version, http] = [readText(from), readText(from), readText(from), readText(from)];
    const stores = readStores(from, STORES_MAX);
    const groups = from.remaining > 0 ? from.varint() : shardCount;
    const zone = from.remaining > 0 ? { zone: readText(from) } : {};
    const appended = from.remaining > 0 ? { ...zone, revision: from.varint() } : zone;
    return { protocolVersion, shardCount, phase, clusterId, members, version, http, stores, groups, ...appended };
  } catch {
    return undefined;
  }
};

/** The cluster that a node belongs to or is joining; empty while it is blank or has only accepted a proposal. */
export const clusterOf = (descriptor: NodeDescriptor | undefined): string =>
  descriptor === undefined || descriptor.phase === 'blank' || descriptor.phase === 'accepted'
    ? ''
    : descriptor.clusterId;

/** The bootstrap state in a descriptor. */
export const noticeOf = (nodeId: MemberId, { phase, clusterId, members }: NodeDescriptor): BootstrapNotice => ({
  nodeId,
  // A joining node is not a member yet.
  clusterId: phase === 'joining' || phase === 'applying' ? '' : clusterId,
  members,
  isFormed: phase === 'formed',
});
