import type { GroupId } from '../../domain/cluster/groups.js';
import type { ReplicaTable } from './replica-table.js';

/** The entries after a snapshot take their space twice: in the log, and later in tables. */
const SPARE_SHARE = 1 / 2;
/** Beside other groups, more unapplied entries could keep their shared log from being truncated. */
const SHARED_LOG_BYTES_MAX = 64 * 1024;
/** An allowance that admits not even an append without data. */
const USED_UP = -1;

/**
 * Keeps the log of a replica that applies nothing out of the room that its snapshot needs (docs/rules.md, 25).
 *
 * Such a replica should go on acknowledging, because the quorum may need it if another node fails. But its log only
 * grows until the snapshot is installed. So it has an *allowance*: a part of what the disk has to spare beside that
 * snapshot. Once that is used up, it drops its leader's appends, and catches up later like a replica that was down.
 */
export class ReservedRoom {
  readonly #replicas: ReplicaTable;
  readonly #allowances = new Map<GroupId, number>();
  /** The groups whose snapshot has once run out of room. Each further attempt gets all that there is. */
  readonly #starved = new Set<GroupId>();

  constructor(replicas: ReplicaTable) {
    this.#replicas = replicas;
  }

  /** Charges the append if it fits. After a restart, an emptied replica does not know the size of its snapshot. */
  admitsAppend(group: GroupId, bytes: number): boolean {
    const allowance = this.#allowances.get(group) ?? (this.#replicas.emptied.has(group) ? 0 : undefined);
    if (allowance === undefined) return true;
    this.#allowances.set(group, bytes <= allowance ? allowance - bytes : USED_UP);
    return bytes <= allowance;
  }

  /** @param spareBytes the free space beyond what the group's snapshot needs */
  reserve(group: GroupId, spareBytes: number): void {
    const sharesLog = this.#replicas.emptied.has(group) && [...this.#replicas.activeGroups()].length > 1;
    const bytes = Math.min(SPARE_SHARE * spareBytes, sharesLog ? SHARED_LOG_BYTES_MAX : Number.POSITIVE_INFINITY);
    this.#allowances.set(group, this.#starved.has(group) ? 0 : Math.max(0, bytes));
  }

  /** The disk had no room for the rest of the group's snapshot. */
  starve(group: GroupId): void {
    this.#starved.add(group);
    this.#allowances.set(group, 0);
  }

  /** A transfer has ended. An emptied replica keeps its room for the next one. */
  release(group: GroupId): void {
    if (!this.#replicas.emptied.has(group)) this.#allowances.delete(group);
  }

  /** The replica has a new state, or none. */
  forget(group: GroupId): void {
    this.#allowances.delete(group);
    this.#starved.delete(group);
  }
}
