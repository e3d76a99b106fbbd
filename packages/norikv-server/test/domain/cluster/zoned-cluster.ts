// A meta state with zones that follows the placement plan, and independent checks of the result.
import type { Rng } from 'nori-testkit';
import { capabilitiesOf } from '../../../src/domain/cluster/capabilities.js';
import { zonedLayout } from '../../../src/domain/cluster/layout.js';
import type { MetaCommand, NodeDescription } from '../../../src/domain/cluster/meta-command.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';
import {
  type NodeAvailability,
  planChanges,
  replicaLoads,
  surplusReplicas,
} from '../../../src/domain/cluster/placement-plan.js';

export const describeNode = (id: string, level?: number): NodeDescription => ({
  ...{
    id,
    incarnation: '',
    capabilities: capabilitiesOf('0.1.0', { buildLevel: level }),
    gossip: '',
    http: '',
    stores: [],
  },
});

/** The bootstrap of the nodes n1, n2, … in `zones`, as the meta leader proposes it. */
export const formCommand = (zones: readonly string[], groupCount: number): MetaCommand & { type: 'form' } => {
  const members = zones.map((_, at) => `n${at + 1}`);
  const replicationFactor = Math.min(3, members.length);
  const settings = { shardCount: groupCount, groupCount, replicationFactor, protocolVersion: 1 };
  if (zones.includes('')) return { type: 'form', settings, members };
  const layout = zonedLayout(members, groupCount, replicationFactor, (id) => zones[members.indexOf(id)]!);
  return { type: 'form', settings, members, zoned: { zones, layout } };
};

export class ZonedCluster {
  readonly state = new MetaState();
  readonly gone = new Set<string>();
  /** Nodes that are down, and expected back. */
  readonly down = new Set<string>();
  /** The replicas that were added so far. */
  added = 0;
  #index = 0;

  constructor(zones: readonly string[], groupCount: number) {
    const form = formCommand(zones, groupCount);
    this.apply(form);
    for (const id of form.members) this.apply({ type: 'register', node: describeNode(id) });
  }

  apply(command: MetaCommand): void {
    const result = this.state.apply(command, ++this.#index);
    if (!result.ok) throw new Error(result.why);
    if (command.type === 'add-replica') this.added++;
  }

  join(zone: string): void {
    const id = `j${this.#index}`;
    this.apply({ type: 'join', node: describeNode(id) });
    this.apply({ type: 'set-zone', id, zone });
  }

  readonly availabilityOf = (id: string): NodeAvailability => {
    if (this.down.has(id)) return 'down';
    return this.gone.has(id) ? 'gone' : this.state.leavingNodes.has(id) ? 'leaving' : 'up';
  };

  get up(): string[] {
    return [...this.state.nodes.keys()].filter((id) => this.availabilityOf(id) === 'up');
  }

  get layout(): string[][] {
    return this.state.groups.map(({ replicas }) => replicas.map(({ nodeId }) => nodeId));
  }

  plan(): MetaCommand[] {
    return planChanges(this.state, this.availabilityOf, 64);
  }

  /**
   * Follows the plan to its end. Moves finish in random order, several at a time.
   * @throws if a move between live nodes worsens a group's spread, or the plan does not end
   */
  settle(rng: Rng): void {
    for (let round = 0; round < 1000; round++) {
      const commands = this.plan();
      for (const command of commands) this.apply(command);
      const surpluses = [...surplusReplicas(this.state, this.availabilityOf)];
      if (commands.length === 0 && surpluses.length === 0) return;
      for (const [groupIndex, { replicaId, nodeId }] of surpluses.filter(() => rng.chance(0.6))) {
        const all = this.state.groups[groupIndex]!.replicas.map((replica) => replica.nodeId);
        const [before, after] = [all.slice(0, -1), all.filter((id) => id !== nodeId)];
        if (this.availabilityOf(nodeId) === 'up' && this.pairsInOneZone(after) > this.pairsInOneZone(before)) {
          throw new Error(`The move from ${before} to ${after} worsens the spread`);
        }
        this.apply({ type: 'remove-replica', groupIndex, replicaId });
      }
    }
    throw new Error('The plan does not end');
  }

  pairsInOneZone(nodeIds: readonly string[]): number {
    const zones = nodeIds.map((id) => this.state.zoneOf(id));
    return zones.reduce((sum, zone, at) => sum + zones.slice(0, at).filter((other) => other === zone).length, 0);
  }

  /** What keeps the placement of three replicas from being the best possible. Empty if nothing does. */
  flaws(): string[] {
    const { up, layout } = this;
    const triples = up.flatMap((a, i) => up.slice(0, i).flatMap((b, j) => up.slice(0, j).map((c) => [a, b, c])));
    const fewest = Math.min(...triples.map((triple) => this.pairsInOneZone(triple)));
    const best = triples.filter((triple) => this.pairsInOneZone(triple) === fewest);
    const isMisplaced = (members: string[]) =>
      members.length !== 3 || members.some((id) => !up.includes(id)) || this.pairsInOneZone(members) > fewest;
    return [
      ...layout.filter(isMisplaced).map((members) => `a group is on ${members}`),
      ...this.#unevenReplicas(best),
      ...this.#unevenLeaders(),
    ];
  }

  /** Counts may differ by two only between zones, and only if the spread fixes the total of one of them. */
  #unevenReplicas(best: readonly string[][]): string[] {
    const { up, layout, state } = this;
    const loads = replicaLoads(state);
    const nodes = up.map((id) => {
      const zone = state.zoneOf(id);
      const inZone = (nodeIds: readonly string[]) => nodeIds.filter((other) => state.zoneOf(other) === zone).length;
      const [perGroup, mean] = [best.map(inZone), inZone(layout.flat()) / layout.length];
      const [mayLose, mayGain] = [mean > Math.min(...perGroup), mean < Math.max(...perGroup)];
      return { id, zone, load: loads.get(id)!, mayLose, mayGain };
    });
    return nodes.flatMap((from) =>
      nodes
        .filter((to) => from.load >= to.load + 2 && (from.zone === to.zone || (from.mayLose && to.mayGain)))
        .map((to) => `${from.id} has ${from.load} replicas and ${to.id} has ${to.load}`),
    );
  }

  /** Counts may differ by two only if no chain of leadership transfers connects the nodes. */
  #unevenLeaders(): string[] {
    const { up, layout } = this;
    const ledBy = (id: string) => layout.filter(([leader]) => leader === id);
    return up.flatMap((from) => {
      const reached = new Set([from]);
      for (const id of reached) for (const member of ledBy(id).flat()) reached.add(member);
      return [...reached]
        .filter((to) => ledBy(from).length >= ledBy(to).length + 2)
        .map((to) => `${from} leads ${ledBy(from).length} groups and ${to} leads ${ledBy(to).length}`);
    });
  }
}
