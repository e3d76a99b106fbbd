// What a repair or a replacement must not do to a replica's Raft state.
import { type GroupId, META_GROUP } from '../../../../src/domain/cluster/groups.js';
import { dataGroups, raftStatus } from '../../cluster/replicas.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';

type Status = NonNullable<ReturnType<typeof raftStatus>>;

const regression = (before: Status, now: Status): string | undefined => {
  if (now.id !== before.id) return now.id < before.id ? 'id' : undefined;
  if (now.term === before.term && before.vote !== 0 && now.vote !== before.vote) return 'vote';
  return (['term', 'commit', 'applied'] as const).find((field) => now[field] < before[field]);
};

export class RaftOracles {
  readonly #sim: Simulation;
  /** By process, because a crash may lose state that was not yet durable. */
  readonly #seen = new WeakMap<object, Map<GroupId, Status>>();

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  checkAll(): void {
    for (const group of [META_GROUP, ...dataGroups(this.#sim)]) this.check(group);
  }

  /** Fails the run if a replica has gone back since the last call, or lacks entries that its leader counts on. */
  check(group: GroupId): void {
    const replicas = this.#sim.nodes.flatMap((node) => {
      const status = raftStatus(node, group);
      return status === undefined ? [] : [{ node, status }];
    });
    for (const { node, status } of replicas) {
      this.#checkProgress(node, group, status);
      const leader = replicas.find((other) => other.status.role === 'leader' && other.status.term >= status.term);
      const match = leader?.status.progress.find(({ id }) => id === status.id)?.match ?? 0;
      if (match <= status.lastIndex) continue;
      this.#fail(node, group, `has acknowledged entry ${match}, but its log ends at ${status.lastIndex}`);
    }
  }

  #checkProgress(node: SimulatedNode, group: GroupId, status: Status): void {
    const seen = this.#seen.get(node.parts!) ?? new Map<GroupId, Status>();
    const before = seen.get(group);
    this.#seen.set(node.parts!, seen.set(group, status));
    const field = (before && regression(before, status)) as keyof Status | undefined;
    if (field !== undefined) this.#fail(node, group, `changed ${field} from ${before![field]} to ${status[field]}`);
  }

  #fail({ nodeId }: SimulatedNode, group: GroupId, what: string): void {
    this.#sim.fail(new Error(`The replica of group ${group} on ${nodeId} ${what}`));
  }
}
