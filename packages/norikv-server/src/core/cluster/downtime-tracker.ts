import type { Clock } from 'nori-io';
import type { MemberId } from '../../domain/cluster/hosts.js';
import type { ClusterDirectory } from './cluster-directory.js';

export interface DowntimeDependencies {
  readonly clock: Clock;
  readonly directory: ClusterDirectory;
  /** Other nodes that this one is connected to. */
  readonly connected: () => readonly MemberId[];
}

/**
 * Tracks how long each node has been down. A node is up only if gossip reports it alive or suspect and it has a peer
 * connection. Gossip alone would miss a node in a crash loop, which announces itself at every start.
 */
export class DowntimeTracker {
  readonly #deps: DowntimeDependencies;
  readonly #sinceMs = new Map<string, number>();

  constructor(deps: DowntimeDependencies) {
    this.#deps = deps;
  }

  /**
   * Samples the state of these nodes.
   * @param onReturn called for each node that was down at the previous sample, and is up
   */
  update(nodeIds: Iterable<MemberId>, onReturn?: (nodeId: MemberId, downtimeMs: number) => void): void {
    const { clock, directory, connected } = this.#deps;
    const reached = new Set([directory.nodeId, ...connected()]);
    for (const id of nodeIds) {
      const presence = directory.presence(id);
      const downtimeMs = this.downtimeMs(id);
      if (reached.has(id) && (presence === 'alive' || presence === 'suspect')) {
        this.#sinceMs.delete(id);
        if (downtimeMs !== undefined) onReturn?.(id, downtimeMs);
      } else if (downtimeMs === undefined) this.#sinceMs.set(id, clock.monotonic());
    }
  }

  /** How long a node has been down. Undefined if it was up at the last sample. */
  downtimeMs(nodeId: MemberId): number | undefined {
    const sinceMs = this.#sinceMs.get(nodeId);
    return sinceMs === undefined ? undefined : this.#deps.clock.monotonic() - sinceMs;
  }
}
