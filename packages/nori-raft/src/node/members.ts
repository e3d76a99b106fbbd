// The replicated table of a cluster's members, and the changes to it.

/** A node and the directory with which it was added. Another directory under the same ID is not that member. */
export interface Member {
  readonly id: string;
  readonly address: string;
  /** The incarnation of its log. */
  readonly incarnation: string;
  readonly replicaId: number;
  /** Its removal was requested. It keeps running, because the others may need its vote to complete that. */
  readonly isLeaving: boolean;
}

export type NewMember = Pick<Member, 'id' | 'address' | 'incarnation'>;

/** The members that a cluster should have. Its leader makes Raft's configuration follow. */
export interface MemberTable {
  /** Counts the changes. */
  readonly version: number;
  readonly nextReplicaId: number;
  readonly members: readonly Member[];
  /** The latest former members, so that they can be told to stop. Their replica IDs are never used again. */
  readonly removed: readonly Pick<Member, 'id' | 'incarnation'>[];
}

export type MemberChange =
  | ({ readonly type: 'add' } & NewMember)
  | { readonly type: 'move'; readonly replicaId: number; readonly address: string }
  | { readonly type: 'leave' | 'remove'; readonly replicaId: number };

export const NO_MEMBERS: MemberTable = { version: 0, nextReplicaId: 1, members: [], removed: [] };
/** The member that has bootstrapped the cluster. All others start with an empty log, and receive a snapshot. */
export const FIRST_REPLICA_ID = 1;
const REMOVED_MAX = 256;

export function memberById(table: MemberTable, id: string): Member | undefined {
  return table.members.find((member) => member.id === id);
}

export function memberByReplica(table: MemberTable, replicaId: number): Member | undefined {
  return table.members.find((member) => member.replicaId === replicaId);
}

export function isRemoved(table: MemberTable, incarnation: string): boolean {
  return table.removed.some((member) => member.incarnation === incarnation);
}

/** Returns `table` itself if the change does not apply to it, for example because a concurrent one came first. */
export function changeMembers(table: MemberTable, change: MemberChange): MemberTable {
  const version = table.version + 1;
  if (change.type === 'add') {
    const { id, address, incarnation } = change;
    if (memberById(table, id) !== undefined || isRemoved(table, incarnation)) return table;
    const added = { id, address, incarnation, replicaId: table.nextReplicaId, isLeaving: false };
    return { ...table, version, nextReplicaId: table.nextReplicaId + 1, members: [...table.members, added] };
  }
  const member = memberByReplica(table, change.replicaId);
  if (member === undefined) return table;
  const others = table.members.filter((other) => other !== member);
  if (change.type === 'remove') {
    const removed = [...table.removed, { id: member.id, incarnation: member.incarnation }].slice(-REMOVED_MAX);
    return { ...table, version, members: others, removed };
  }
  if (change.type === 'leave' && others.every(({ isLeaving }) => isLeaving)) return table;
  const changed = change.type === 'move' ? { ...member, address: change.address } : { ...member, isLeaving: true };
  return { ...table, version, members: table.members.map((each) => (each === member ? changed : each)) };
}
