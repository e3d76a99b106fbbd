import type { NodeId, PeerTransport } from '../ports.js';

export interface MonitoredGroup {
  readonly peers: ReadonlyMap<number, NodeId>;
  /** Adds nodes that lag or do not respond to this leader to `lagging`, and the latter also to `silent`. */
  addLagging(lagging: Set<NodeId>, silent: Set<NodeId>): void;
}

/**
 * Tracks the nodes for which this node retains log entries: absent nodes that may return, and returned nodes that may
 * still lag.
 *
 * A leader knows which replicas are silent or lagging. A follower, which may lead next, knows only which nodes it is
 * connected to. An observation in one group counts for all groups of the node.
 */
export class AbsentNodes {
  readonly #transport: PeerTransport;
  readonly #keepMs: number;
  /** Since when each node has been silent or lagging. */
  readonly #sinceMs = new Map<NodeId, number>();
  readonly #silentSinceMs = new Map<NodeId, number>();
  /** Until when entries are retained for each node that has returned. */
  readonly #untilMs = new Map<NodeId, number>();

  /** @param keepMs entries are not retained for a node that is absent for longer */
  constructor(transport: PeerTransport, keepMs: number) {
    this.#transport = transport;
    this.#keepMs = keepMs;
  }

  /** Updates which of the nodes with replicas of these groups have left or returned. */
  poll(nowMs: number, groups: Iterable<MonitoredGroup>): void {
    const nodes = new Set<NodeId>();
    const lagging = new Set<NodeId>();
    const silent = new Set<NodeId>();
    for (const group of groups) {
      for (const node of group.peers.values()) nodes.add(node);
      group.addLagging(lagging, silent);
    }
    const reachable = this.#transport.reachable === undefined ? undefined : new Set(this.#transport.reachable());
    for (const node of nodes) {
      const isSilent = silent.has(node) || (reachable?.has(node) === false && node !== this.#transport.nodeId);
      if (!isSilent) this.#silentSinceMs.delete(node);
      else if (!this.#silentSinceMs.has(node)) this.#silentSinceMs.set(node, nowMs);
      const isAbsent = isSilent || lagging.has(node);
      const sinceMs = this.#sinceMs.get(node);
      if (isAbsent) {
        if (sinceMs === undefined) this.#sinceMs.set(node, nowMs);
      } else if (sinceMs !== undefined) {
        this.#sinceMs.delete(node);
        // It may leave again, or the leaders that know what it lacks may fail.
        this.#untilMs.set(node, nowMs + Math.min(nowMs - sinceMs, this.#keepMs));
      }
    }
    for (const map of [this.#sinceMs, this.#silentSinceMs, this.#untilMs])
      for (const node of map.keys()) if (!nodes.has(node)) map.delete(node);
  }

  /** Whether a node has been silent for so long that it will need snapshots. Lag alone does not count. */
  isGivenUp(node: NodeId, nowMs: number): boolean {
    const sinceMs = this.#silentSinceMs.get(node);
    return sinceMs !== undefined && nowMs - sinceMs >= this.#keepMs;
  }

  /** Whether all local replicas retain their logs for a node, without knowing what it lacks. */
  isAwaited(node: NodeId, nowMs: number): boolean {
    const sinceMs = this.#sinceMs.get(node);
    return sinceMs === undefined ? nowMs < (this.#untilMs.get(node) ?? 0) : nowMs - sinceMs < this.#keepMs;
  }
}
