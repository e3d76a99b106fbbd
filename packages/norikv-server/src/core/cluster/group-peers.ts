// The other nodes as those that have groups: by what the cluster has agreed on, and by who is there.
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { placeOf } from '../../domain/cluster/placement.js';
import { NodeError } from '../../domain/node-error.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import { PEER_METHOD, type PeerCalls, type PeerMethod } from '../../ports/peer-calls.js';
import type { ClusterDirectory } from './cluster-directory.js';

/** What it is made of. */
export interface ClusterGroupPeersParts {
  readonly directory: ClusterDirectory;
  readonly state: () => MetaState;
  /** Undefined: there are no other nodes. */
  readonly calls: () => PeerCalls | undefined;
}

export class ClusterGroupPeers implements GroupPeers {
  readonly nodeId: string;
  readonly #parts: ClusterGroupPeersParts;

  constructor(parts: ClusterGroupPeersParts) {
    this.#parts = parts;
    this.nodeId = parts.directory.nodeId;
  }

  reachable(): readonly string[] {
    const { nodes } = this.#parts.state();
    return (this.#parts.calls()?.reachable() ?? []).filter((nodeId) => nodes.has(nodeId));
  }

  hostsOf(group: number): readonly string[] {
    return this.#parts.state().groups[placeOf(group)]?.replicas.map(({ nodeId }) => nodeId) ?? [];
  }

  foundersOf(group: number): readonly string[] {
    const descriptor = this.#parts.state().groups[placeOf(group)];
    if (descriptor === undefined) return [];
    const { founders, replicas } = descriptor;
    return founders.map((id) => replicas.find(({ replicaId }) => replicaId === id)?.nodeId ?? '');
  }

  scanPart(nodeId: string, request: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    return this.#call(nodeId, PEER_METHOD.scanPart, request, timeoutMs);
  }

  operate(nodeId: string, request: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    return this.#call(nodeId, PEER_METHOD.operate, request, timeoutMs);
  }

  #call(nodeId: string, method: PeerMethod, request: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const calls = this.#parts.calls();
    if (calls === undefined) return Promise.reject(new NodeError('UNAVAILABLE', 'There are no other nodes.'));
    return calls.call(nodeId, method, request, timeoutMs);
  }
}
