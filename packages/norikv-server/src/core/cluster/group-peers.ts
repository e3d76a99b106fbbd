// The GroupPeers port, over the meta state and the peer transport.

import type { GroupId } from '../../domain/cluster/groups.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { NodeError } from '../../domain/node-error.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import { PEER_METHOD, type PeerCalls, type PeerMethod } from '../../ports/peer-calls.js';
import type { ClusterDirectory } from './cluster-directory.js';

export interface GroupPeersDependencies {
  readonly directory: ClusterDirectory;
  readonly state: () => MetaState;
  /** Undefined: there are no other nodes. */
  readonly calls: () => PeerCalls | undefined;
}

export class ClusterGroupPeers implements GroupPeers {
  readonly nodeId: MemberId;
  readonly #deps: GroupPeersDependencies;

  constructor(deps: GroupPeersDependencies) {
    this.#deps = deps;
    this.nodeId = deps.directory.nodeId;
  }

  reachable(): readonly MemberId[] {
    const { nodes } = this.#deps.state();
    return (this.#deps.calls()?.reachable() ?? []).filter((nodeId) => nodes.has(nodeId));
  }

  membersOf(group: GroupId): readonly MemberId[] {
    return (
      this.#deps
        .state()
        .descriptorOf(group)
        ?.replicas.map(({ nodeId }) => nodeId) ?? []
    );
  }

  initialMembersOf(group: GroupId): readonly MemberId[] {
    const descriptor = this.#deps.state().descriptorOf(group);
    if (descriptor === undefined) return [];
    const { initialReplicas, replicas } = descriptor;
    return initialReplicas.map((id) => replicas.find(({ replicaId }) => replicaId === id)?.nodeId ?? '');
  }

  scanPart(nodeId: MemberId, request: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    return this.#call(nodeId, PEER_METHOD.scanPart, request, timeoutMs);
  }

  readIndexes(nodeId: MemberId, request: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    return this.#call(nodeId, PEER_METHOD.readIndexes, request, timeoutMs);
  }

  forward(nodeId: MemberId, request: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    return this.#call(nodeId, PEER_METHOD.forward, request, timeoutMs);
  }

  #call(nodeId: MemberId, method: PeerMethod, request: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const calls = this.#deps.calls();
    if (calls === undefined) return Promise.reject(new NodeError('UNAVAILABLE', 'This node has no peers.'));
    return calls.call(nodeId, method, request, timeoutMs);
  }
}
