// For which nodes this one keeps its logs: those that are away and may come back, and those that are back and may still lack something.
//
// Who leads a group knows who does not answer, and who lacks something; followers may lead next, and know only whom they are connected to. What
// is noticed in one group counts for all groups of the node.
import type { NodeId, PeerTransport } from '../ports.js';

/** What a group knows of nodes. */
export interface MonitoredGroup {
  readonly peers: ReadonlyMap<number, NodeId>;
  /** Adds the nodes that lack much or do not respond to this leader to `lagging`, and the latter to `silent`, too. */
  addLagging(lagging: Set<NodeId>, silent: Set<NodeId>): void;
}

export class AbsentNodes {
  readonly #transport: PeerTransport;
  readonly #keepMs: number;
  /** Since when nodes have been silent or lagging. */
  readonly #sinceMs = new Map<NodeId, number>();
  readonly #silentSinceMs = new Map<NodeId, number>();
  /** Nodes that are back, and until when they are waited for. */
  readonly #untilMs = new Map<NodeId, number>();

  /** @param keepMs nodes that are away for longer are given up */
  constructor(transport: PeerTransport, keepMs: number) {
    this.#transport = transport;
    this.#keepMs = keepMs;
  }

  /** Sees who has gone, and who has come back, of the nodes with replicas of these groups. */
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
        // It may go again, or those that know what it lacks.
        this.#untilMs.set(node, nowMs + Math.min(nowMs - sinceMs, this.#keepMs));
      }
    }
    for (const map of [this.#sinceMs, this.#silentSinceMs, this.#untilMs])
      for (const node of map.keys()) if (!nodes.has(node)) map.delete(node);
  }

  /** A node has been silent for so long that it gets snapshots, should it come back. Lag alone does not count. */
  isGivenUp(node: NodeId, nowMs: number): boolean {
    const sinceMs = this.#silentSinceMs.get(node);
    return sinceMs !== undefined && nowMs - sinceMs >= this.#keepMs;
  }

  /** Whether all replicas here keep their logs for a node, without knowing what it lacks. */
  isAwaited(node: NodeId, nowMs: number): boolean {
    const sinceMs = this.#sinceMs.get(node);
    return sinceMs === undefined ? nowMs < (this.#untilMs.get(node) ?? 0) : nowMs - sinceMs < this.#keepMs;
  }
}
