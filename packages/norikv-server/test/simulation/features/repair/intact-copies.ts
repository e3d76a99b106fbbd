// Records which replicas the injected faults have damaged, so that no fault destroys the last good copy of a group.
import type { GroupId } from '../../../../src/domain/cluster/groups.js';
import { hasStarted, plannedNodes, raftStatus } from '../../cluster/replicas.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';

/** One group that has keys in a corrupted table. */
interface CorruptCopy {
  readonly node: SimulatedNode;
  readonly path: string;
  readonly group: GroupId;
}

/**
 * The record errs on the safe side. A replica counts as corrupt from the injection on, whether or not its node has
 * noticed and whichever part of the table is affected, until the table is deleted or the replica's state is replaced.
 */
export class IntactCopies {
  /** Nodes that have lost their disk, and whose successors do not vote in all their groups yet. */
  readonly wiped = new Set<SimulatedNode>();
  /** Nodes on which a table of effect records has ever been corrupted. That shortens only their history. */
  readonly withCorruptEffects = new Set<SimulatedNode>();
  readonly #sim: Simulation;
  #corrupt: readonly CorruptCopy[] = [];

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  get corrupt(): readonly CorruptCopy[] {
    return this.#corrupt;
  }

  add(node: SimulatedNode, path: string, groups: readonly GroupId[]): void {
    if (groups.length === 0) this.withCorruptEffects.add(node);
    this.#corrupt = [...this.#corrupt, ...groups.map((group) => ({ node, path, group }))];
  }

  remove(isGone: (copy: CorruptCopy) => boolean): void {
    this.#corrupt = this.#corrupt.filter((copy) => !isGone(copy));
  }

  isCorrupt(node: SimulatedNode, group: GroupId): boolean {
    return this.#corrupt.some((copy) => copy.node === node && copy.group === group);
  }

  /** Whether each of the groups has an intact voter on another node, which can catch up without a snapshot. */
  canSpare(node: SimulatedNode, groups: readonly GroupId[]): boolean {
    return groups.every((group) => {
      const nodes = plannedNodes(this.#sim, group);
      if (this.#sim.nodes.every(({ parts }) => parts !== undefined) && !hasStarted(this.#sim, group)) return true;
      const firstIndex = Math.max(...nodes.map((other) => raftStatus(other, group)?.firstIndex ?? 0));
      return nodes.some((other) => {
        const status = raftStatus(other, group);
        if (other === node || status === undefined || this.wiped.has(other) || this.isCorrupt(other, group))
          return false;
        const hasState = other.parts!.opened.store.position(group) !== undefined;
        return hasState && status.config.voters.includes(status.id) && status.durableIndex + 1 >= firstIndex;
      });
    });
  }
}
