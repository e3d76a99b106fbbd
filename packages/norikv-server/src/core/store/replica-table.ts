import { GROUP_COUNT_MAX, type GroupId } from '../../domain/cluster/groups.js';
import type { DedupLimits } from '../../domain/dedup/dedup-limits.js';
import { EvictedOutcomes, type SharedUsage } from '../../domain/dedup/evicted-outcomes.js';
import { GroupStateMachine } from '../state-machine/group-state-machine.js';
import { DurabilityTracker } from './durability-tracker.js';
import { RecentWriters } from './recent-writers.js';

/** The state machines of a node's data groups. */
export class ReplicaTable {
  readonly durability: DurabilityTracker;
  /** Groups whose data is being deleted. What remains of them must not be read. */
  readonly dropping = new Set<GroupId>();
  /** Groups whose keys may already be those of a snapshot, while their state machine is still the old one. */
  readonly installing = new Set<GroupId>();
  /** Groups that have a state machine but no keys. The store sets it to the storage's own set. */
  emptied: ReadonlySet<GroupId> = new Set();
  readonly writers: RecentWriters = new RecentWriters();
  /** Those of new groups. */
  readonly dedupLimits: DedupLimits;
  readonly #groups: (GroupStateMachine | undefined)[] = new Array(GROUP_COUNT_MAX).fill(undefined);
  readonly #evictedUsage: SharedUsage;

  constructor(dedupLimits: DedupLimits, evictedOutcomeBytes: number) {
    this.#evictedUsage = { bytes: 0, bytesMax: evictedOutcomeBytes };
    this.dedupLimits = dedupLimits;
    this.durability = new DurabilityTracker(this.#groups, this.installing);
  }

  /** The group's state machine, even while its state is being replaced or deleted. */
  get(group: GroupId): GroupStateMachine | undefined {
    return this.#groups[group];
  }

  getOrCreate(group: GroupId): GroupStateMachine {
    return this.#groups[group] ?? this.#add(new GroupStateMachine(group, this.dedupLimits));
  }

  /** Whether this node has applied state of the group. */
  isActive(group: GroupId): boolean {
    return this.#groups[group] !== undefined && !this.dropping.has(group) && !this.emptied.has(group);
  }

  /** The group's state machine, if it describes exactly the keys that the storage has now. */
  settledMachine(group: GroupId): GroupStateMachine | undefined {
    return this.isActive(group) && !this.installing.has(group) ? this.#groups[group] : undefined;
  }

  /** The groups that have applied state on this node, ascending. */
  *activeGroups(): IterableIterator<GroupId> {
    for (const machine of this.#groups) if (machine !== undefined) yield machine.group;
  }

  /** Adds or replaces a state machine whose state is durable in the storage. */
  restore(machine: GroupStateMachine): void {
    this.#add(machine);
    this.durability.restored(machine);
  }

  delete(group: GroupId): void {
    this.#groups[group] = undefined;
    this.durability.forget(group);
  }

  /** Releases old {@link EvictedOutcomes}, and the share of state machines that were replaced. */
  ageEvictedOutcomes(elapsedMs: number): void {
    let bytes = 0;
    for (const machine of this.#groups) bytes += machine?.dedup.recent?.age(elapsedMs) ?? 0;
    this.#evictedUsage.bytes = bytes;
  }

  #add(machine: GroupStateMachine): GroupStateMachine {
    machine.dedup.recent = new EvictedOutcomes(this.#evictedUsage);
    machine.dedup.holderOf = this.writers.holderOf;
    this.#groups[machine.group] = machine;
    return machine;
  }
}
