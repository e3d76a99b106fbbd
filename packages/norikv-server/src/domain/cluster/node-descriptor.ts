// What a node tells all others of itself through membership gossip, in at most 512 bytes (docs/formats/node-card.md): which cluster it
// belongs to or helps to form, where it is, and what it must have in common with them.

import { ByteReader } from '../codec/byte-reader.js';
import { readText, writeText } from '../codec/byte-text.js';
import { ByteWriter } from '../codec/byte-writer.js';
import type { BootstrapNotice } from './bootstrap.js';
import type { StoreAddresses } from './meta-command.js';

/** Version of what nodes say to each other: gossip, peer connections, entries of the meta group. */
export const PROTOCOL_VERSION = 1;

/** How far a node is. Positions are what is sent: append only. */
const PHASES = ['blank', 'accepted', 'formed', 'joining'] as const;

/** `blank`: has stored nothing; `accepted`: a proposal; `formed`: it belongs to the cluster; `joining`: it wants to. */
export type NodePhase = (typeof PHASES)[number];

/** A node's card. */
export interface NodeDescriptor {
  readonly protocolVersion: number;
  readonly shardCount: number;
  readonly phase: NodePhase;
  /** As hex; empty while the node is blank. */
  readonly clusterId: string;
  /** Names the nodes of the proposal that was accepted: `membersKey`. */
  readonly members: string;
  /** Of the software. */
  readonly version: string;
  /** host:port. */
  readonly http: string;
  /** `peer` is empty while the node does not listen for its peers yet. */
  readonly stores: readonly StoreAddresses[];
  /** Raft groups that the shards of the node's cluster share, or are to share. Nodes that do not say so know only one a shard. */
  readonly groups: number;
}

/** The first byte of a card; it and the two numbers behind it stay where they are in all versions. */
const FORMAT = 1;
const STORES_MAX = 64;
/** What gossip carries of a node. */
export const DESCRIPTOR_BYTES_MAX = 512;

export const encodeDescriptor = (descriptor: NodeDescriptor): Uint8Array => {
  const to = new ByteWriter(256);
  to.u8(FORMAT);
  to.varint(descriptor.protocolVersion);
  to.varint(descriptor.shardCount);
  to.u8(PHASES.indexOf(descriptor.phase));
  for (const text of [descriptor.clusterId, descriptor.members, descriptor.version, descriptor.http])
    writeText(text, to);
  to.varint(descriptor.stores.length);
  for (const { client, peer } of descriptor.stores) {
    writeText(client, to);
    writeText(peer, to);
  }
  // Behind what older nodes read.
  if (descriptor.groups !== descriptor.shardCount) to.varint(descriptor.groups);
  return to.view().slice();
};

/** Undefined if the bytes are no card; of another protocol version, only the numbers are known. */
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
    const [clusterId, members, version, http] = Array.from({ length: 4 }, () => readText(from)) as [
      string,
      string,
      string,
      string,
    ];
    const count = from.varint();
    if (count > STORES_MAX) return undefined;
    const stores = Array.from({ length: count }, () => ({ client: readText(from), peer: readText(from) }));
    const groups = from.remaining > 0 ? from.varint() : shardCount;
    return { protocolVersion, shardCount, phase, clusterId, members, version, http, stores, groups };
  } catch {
    return undefined;
  }
};

/** The cluster that a node belongs to or is joining; empty while it is blank or has only accepted a proposal. */
export const clusterOf = (descriptor: NodeDescriptor | undefined): string =>
  descriptor?.phase === 'formed' || descriptor?.phase === 'joining' ? descriptor.clusterId : '';

/** What a card says about forming a cluster. */
export const noticeOf = (nodeId: string, { phase, clusterId, members }: NodeDescriptor): BootstrapNotice => ({
  nodeId,
  // Who is joining belongs to no cluster yet.
  clusterId: phase === 'joining' ? '' : clusterId,
  members,
  isFormed: phase === 'formed',
});
