// Since when nodes are away. To be heard of is not enough to be there: a node that cannot start, and is started again and again, is heard of each
// time. Who takes part can be connected to.
import type { Clock } from 'nori-io';
import type { ClusterDirectory } from '../cluster/cluster-directory.js';

/** What absences are told by. */
export interface AbsencesDependencies {
  readonly clock: Clock;
  readonly directory: ClusterDirectory;
  /** Other nodes that this one is connected to. */
  readonly connected: () => readonly string[];
}

export class Absences {
  readonly #deps: AbsencesDependencies;
  readonly #sinceMs = new Map<string, number>();

  constructor(deps: AbsencesDependencies) {
    this.#deps = deps;
  }

  /** Sees who has gone, and who has come back. */
  update(nodeIds: Iterable<string>): void {
    const { clock, directory, connected } = this.#deps;
    const reached = new Set([directory.nodeId, ...connected()]);
    for (const id of nodeIds) {
      const presence = directory.presence(id);
      if (reached.has(id) && (presence === 'alive' || presence === 'suspect')) this.#sinceMs.delete(id);
      else if (!this.#sinceMs.has(id)) this.#sinceMs.set(id, clock.monotonic());
    }
  }

  /** For how long a node had been away at the last look until now; undefined: it was there. */
  awayMs(nodeId: string): number | undefined {
    const sinceMs = this.#sinceMs.get(nodeId);
    return sinceMs === undefined ? undefined : this.#deps.clock.monotonic() - sinceMs;
  }
}
