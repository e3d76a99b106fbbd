// Detects that a group has a new leader while requests wait for the old one. A frozen leader keeps its connections open
// for seconds after it was replaced, so the transport reports nothing.
//
// While a forwarded request is slow, the watch probes its group with a lease read. The local replica either serves the
// read or names the leader. A node without a replica sends the probe to one of the other replicas.

import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { LeaderHint } from '../../domain/node-error.js';
import { decodeResults, encodeForwarded } from '../../domain/peer-calls/forwarded-operation.js';
import { ELECTION_TIMEOUT_MS } from '../../domain/timing.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { KvOperations } from '../../ports/kv.js';

const PROBE_INTERVAL_MS = 100;
/** A replica without a leader holds the probe until the election is over. */
const PROBE_TIMEOUT_MS = ELECTION_TIMEOUT_MS;

/** A forwarded request in flight. */
export interface WatchedRequest {
  /** Any key of the group. */
  readonly key: Uint8Array;
  /** The term in which the target was said to lead; 0: unknown. */
  readonly term: number;
  /** Called at most once, with the new leader. That can be this node. */
  onFailover(leader: LeaderHint): void;
}

/** The requests of one group that were sent to one node. */
interface Route {
  readonly group: GroupId;
  readonly target: string;
  /** Oldest first, each with the number of ticks that had passed when it was sent. */
  readonly requests: Map<WatchedRequest, number>;
  ticks: number;
}

/** What a probe found. `isCertain`: the node served the read, which proves that it leads, whatever its term. */
interface ProbeResult {
  readonly leader: LeaderHint;
  readonly isCertain: boolean;
}

const servedBy = (id: string): ProbeResult => ({ leader: { id, address: '' }, isCertain: true });

/** A hint without a term is only a guess from the placement. */
const hinted = (leader: LeaderHint | undefined): ProbeResult | undefined =>
  leader?.term === undefined ? undefined : { leader, isCertain: false };

export class FailoverWatch {
  readonly #node: KvOperations;
  readonly #peers: GroupPeers;
  readonly #clock: Clock;
  readonly #routes = new Map<string, Route>();

  constructor(node: KvOperations, peers: GroupPeers, clock: Clock) {
    this.#node = node;
    this.#peers = peers;
    this.#clock = clock;
  }

  /** Watches a request that was sent to `target`. Returns the function that stops watching it. */
  add(group: GroupId, target: string, request: WatchedRequest): () => void {
    const name = `${group} ${target}`;
    const route = this.#routes.get(name) ?? this.#open(name, group, target);
    route.requests.set(request, route.ticks);
    return () => route.requests.delete(request);
  }

  #open(name: string, group: GroupId, target: string): Route {
    const route: Route = { group, target, requests: new Map(), ticks: 0 };
    this.#routes.set(name, route);
    const schedule = (): void => void this.#clock.setTimer(PROBE_INTERVAL_MS, tick, { unref: true });
    const tick = (): void => {
      const [oldest] = route.requests;
      if (oldest === undefined) this.#routes.delete(name);
      else if (oldest[1] === route.ticks++) schedule();
      else void this.#probe(route, oldest[0].key).then(schedule, schedule);
    };
    schedule();
    return route;
  }

  async #probe(route: Route, key: Uint8Array): Promise<void> {
    const result = (await this.#probeLocally(key)) ?? (await this.#probeReplica(route, key));
    if (result === undefined || result.leader.id === route.target) return;
    for (const request of [...route.requests.keys()]) {
      if (!result.isCertain && result.leader.term! <= request.term) continue;
      route.requests.delete(request);
      request.onFailover(result.leader);
    }
  }

  #probeLocally(key: Uint8Array): Promise<ProbeResult | undefined> {
    return new Promise((resolve) => {
      const served = (): void => resolve(servedBy(this.#peers.nodeId));
      this.#node.get(
        key,
        'lease',
        Number.POSITIVE_INFINITY,
        { value: served, absent: served, written: served, failed: (_tag, error) => resolve(hinted(error.leader)) },
        0,
      );
    });
  }

  async #probeReplica({ group, target, ticks }: Route, key: Uint8Array): Promise<ProbeResult | undefined> {
    const peers = this.#peers;
    const reachable = peers.reachable();
    const others = peers.membersOf(group).filter((nodeId) => nodeId !== target && reachable.includes(nodeId));
    const nodeId = others[ticks % others.length];
    if (nodeId === undefined) return undefined;
    const operation = { kind: 'get', key, consistency: 'lease', maxStalenessMs: 0 } as const;
    const request = encodeForwarded({ timeoutMs: PROBE_TIMEOUT_MS, operation });
    const [result] = decodeResults(await peers.forward(nodeId, request, PROBE_TIMEOUT_MS));
    return result?.kind === 'failed' ? hinted(result.error.leader) : servedBy(nodeId);
  }
}
