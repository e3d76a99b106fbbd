import type { Clock } from 'nori-io';
import type { MemberId } from '../../domain/cluster/hosts.js';
import type { Absence, MemberFacts } from '../../ports/health.js';
import type { ClusterSnapshot } from '../../ports/kv.js';
import type { PeerFacts } from './peer-facts.js';
import { assess, type ClusterState } from './state/assess.js';
import { type PlacedGroup, placedGroups } from './state/cluster-facts.js';
import { absencesIn } from './state/member-history.js';

/** Without news from the map or a peer, a state is reused for this long. */
const REUSED_MS = 250;

export interface ClusterHealthDependencies {
  readonly nodeId: MemberId;
  readonly clock: Pick<Clock, 'now' | 'monotonic'>;
  readonly replaceAfterMs: number;
  readonly clusterMap: () => ClusterSnapshot;
  readonly groupOfShard: () => Readonly<Uint16Array>;
  readonly leaderZones: () => readonly string[];
  readonly own: () => MemberFacts;
  readonly peers: PeerFacts;
}

/** Gathers the facts for `assess`, and keeps its latest state. */
export class ClusterHealth {
  readonly #deps: ClusterHealthDependencies;
  #last: { state: ClusterState; map: ClusterSnapshot; groups: PlacedGroup[]; revision: number } | undefined;

  constructor(deps: ClusterHealthDependencies) {
    this.#deps = deps;
  }

  get state(): ClusterState {
    const { clock, clusterMap, peers } = this.#deps;
    const last = this.#last;
    const isCurrent = last?.map === clusterMap() && last.revision === peers.revision;
    return isCurrent && clock.monotonic() - last.state.facts.monotonicMs < REUSED_MS ? last.state : this.refresh();
  }

  get absences(): Absence[] {
    return absencesIn(this.#last?.state.members ?? new Map());
  }

  refresh(): ClusterState {
    const { nodeId, clock, replaceAfterMs, clusterMap, groupOfShard, leaderZones, own, peers } = this.#deps;
    const map = clusterMap();
    const groups = this.#last?.map === map ? this.#last.groups : placedGroups(map, groupOfShard());
    const facts = {
      viewer: nodeId,
      atMs: clock.now(),
      monotonicMs: clock.monotonic(),
      replaceAfterMs,
      nodes: map.nodes,
      groups,
      factor: map.replicationFactor,
      leaderZones: leaderZones(),
      reports: peers.current().set(nodeId, own()),
    };
    this.#last = { state: assess(facts, this.#last?.state), map, groups, revision: peers.revision };
    return this.#last.state;
  }
}
