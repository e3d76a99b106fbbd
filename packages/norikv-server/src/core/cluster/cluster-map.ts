import type { Clock, TimerHandle } from 'nori-io';
import { asGroupId, type GroupId, groupIdAt, groupIndexOf, SHARD_COUNT } from '../../domain/cluster/groups.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { hexToBytes } from '../../domain/codec/hex.js';
import type { ClusterSnapshot } from '../../ports/kv.js';
import type { ClusterDirectory } from './cluster-directory.js';
import type { MetaPlacement } from './meta-placement.js';

/** Changes within this time produce one new revision. */
const DEBOUNCE_MS = 50;

const STATES = { alive: 'alive', suspect: 'suspect', unknown: 'suspect', dead: 'dead', left: 'left' } as const;

export interface ClusterMapDependencies {
  readonly clock: Clock;
  readonly clusterId: string;
  readonly state: () => MetaState;
  readonly directory: ClusterDirectory;
  readonly placement: MetaPlacement;
  readonly leaderOf: (group: GroupId) => { readonly nodeId: MemberId; readonly term: number } | undefined;
  /** The numbers of the nodes that vote in the meta group. */
  readonly metaVoters: () => readonly number[];
  /** Called for each new revision. */
  readonly onChange: () => void;
}

/**
 * Builds the cluster map that clients route by: members and replicas from the meta state, liveness and addresses from
 * gossip, and leaders from Raft. The map is built on demand, at most once per revision.
 */
export class ClusterMapBuilder {
  readonly #deps: ClusterMapDependencies;
  #revision = 1;
  #built: ClusterSnapshot | undefined;
  #timer: TimerHandle | undefined;
  #closed = false;

  constructor(deps: ClusterMapDependencies) {
    this.#deps = deps;
  }

  /** Reports that an input of the map may have changed. */
  changed(): void {
    if (this.#timer !== undefined || this.#closed) return;
    this.#timer = this.#deps.clock.setTimer(
      DEBOUNCE_MS,
      () => {
        this.#timer = undefined;
        this.#revision++;
        this.#built = undefined;
        this.#deps.onChange();
      },
      { unref: true },
    );
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  get(): ClusterSnapshot {
    this.#built ??= this.#build();
    return this.#built;
  }

  #build(): ClusterSnapshot {
    const { clusterId, directory, metaVoters } = this.#deps;
    const state = this.#deps.state();
    const stores = [...state.nodes.keys()].flatMap((nodeId) =>
      directory.storesOf(nodeId).map(({ client }, store) => ({ nodeId, store, address: client })),
    );
    /** The position of each node's first store in `stores`, from 1. */
    const positions = new Map(
      stores.flatMap(({ nodeId, store }, at) => (store === 0 ? [[nodeId, at + 1] as const] : [])),
    );
    return {
      clusterId: hexToBytes(clusterId),
      epoch: state.epoch,
      revision: this.#revision,
      shardCount: state.settings?.shardCount ?? SHARD_COUNT,
      replicationFactor: state.settings?.replicationFactor ?? 0,
      nodes: [...state.nodes.values()].map(({ id: nodeId, number }) => ({
        nodeId,
        state: STATES[directory.presence(nodeId)],
        version: directory.versionOf(nodeId),
        httpAddress: directory.httpOf(nodeId),
        leaving: state.leavingNodes.has(nodeId),
        zone: state.zoneOf(nodeId),
        metaVoter: metaVoters().includes(number),
      })),
      stores,
      ...this.#shards(state, positions),
    };
  }

  #shards(
    state: MetaState,
    positions: ReadonlyMap<string, number>,
  ): Pick<ClusterSnapshot, 'shardLeaders' | 'shardTerms' | 'replicaCounts' | 'replicas' | 'newReplicas'> {
    const { directory, placement, leaderOf } = this.#deps;
    const shardLeaders: number[] = [];
    const shardTerms: number[] = [];
    const replicaCounts: number[] = [];
    const replicas: number[] = [];
    const newReplicas = new Map<number, number>();
    const groups = state.groups.map((group, groupIndex) => {
      if (group.replicas.length > state.settings!.replicationFactor && !state.topology.lowering.has(groupIndex)) {
        const youngest = group.replicas.reduce((a, b) => (a.replicaId > b.replicaId ? a : b));
        newReplicas.set(groupIdAt(groupIndex), positions.get(youngest.nodeId) ?? 0);
      }
      const known = leaderOf(groupIdAt(groupIndex));
      const leader = known !== undefined && !directory.isGone(known.nodeId) ? known : undefined;
      const nodeId = leader?.nodeId ?? placement.expectedLeaderOf(group);
      return {
        leader: nodeId === undefined ? 0 : (positions.get(nodeId) ?? 0),
        term: leader?.term ?? 0,
        replicas: group.replicas.map((replica) => positions.get(replica.nodeId) ?? 0),
      };
    });
    for (const group of state.groupOfShard) {
      const { leader, term, replicas: own } = groups[groupIndexOf(asGroupId(group))]!;
      shardLeaders.push(leader);
      shardTerms.push(term);
      replicaCounts.push(own.length);
      replicas.push(...own);
    }
    return { shardLeaders, shardTerms, replicaCounts, replicas, newReplicas };
  }
}
