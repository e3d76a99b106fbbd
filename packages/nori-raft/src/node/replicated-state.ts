import { changeMembers, type MemberChange, type MemberTable, memberByReplica, NO_MEMBERS } from './members.js';
import type { Batch, BatchItem, Recovery } from './messages.js';

/** The last batch that was applied for a member. */
export type Session = Pick<Batch, 'replicaId' | 'session' | 'sequence'>;

/** The contents of a {@link ReplicatedState}, as a snapshot stores them. */
export interface StoredState {
  readonly table: MemberTable;
  readonly sessions: readonly Session[];
  readonly commands: number;
  readonly logBytes: number;
  /** Absent from the snapshots of 0.6.0. */
  readonly digest?: number;
  readonly digestSince?: number;
}

export const EMPTY_STATE: StoredState = { table: NO_MEMBERS, sessions: [], commands: 0, logBytes: 0 };

/**
 * What the log determines besides the application's state: the members, and which batches are duplicates.
 *
 * A member resends its batches until it has applied them, so the log can hold one twice, or before its predecessor.
 * Each member takes the results from its own machine. So, unlike `exactlyOnce`, this stores no results and needs no
 * clock or eviction: one sequence per member applies its batches once and in order.
 *
 * A restarted member starts a new session, which names the one that it replaces. A late batch of the old process cannot
 * name the new session, and is ignored.
 */
export class ReplicatedState {
  table: MemberTable;
  /** The index of the last command. */
  commands: number;
  /** The size of all entries so far. It schedules snapshots, so that members can compare theirs. */
  logBytes: number;
  /** A hash of the entries after the one at `digestSince`. That is 0 while there is none. */
  digest: number;
  digestSince: number;
  readonly #sessions: Map<number, Session>;

  constructor({ table, sessions, commands, logBytes, digest = 0, digestSince = 0 }: StoredState) {
    this.digest = digest;
    this.digestSince = digestSince;
    this.table = table;
    this.commands = commands;
    this.logBytes = logBytes;
    this.#sessions = new Map(sessions.map((session) => [session.replicaId, session]));
  }

  get stored(): StoredState {
    const { table, commands, logBytes, digest, digestSince } = this;
    const sessions = table.members.flatMap(({ replicaId }) => this.#sessions.get(replicaId) ?? []);
    return { table, sessions, commands, logBytes, digest, digestSince };
  }

  sessionOf(replicaId: number): Session | undefined {
    return this.#sessions.get(replicaId);
  }

  /** Records the next entry. @returns the items to apply; undefined if there are none */
  admit(entry: Batch | Recovery): readonly BatchItem[] | undefined {
    if (entry.kind === 'recovery') {
      this.table = entry.table;
      return undefined;
    }
    const { replicaId, session, replaces, sequence, after } = entry;
    if (memberByReplica(this.table, replicaId) === undefined) return undefined;
    const current = this.#sessions.get(replicaId);
    const isCurrent = current?.session === session;
    if (!isCurrent && replaces !== (current?.session ?? 0)) return undefined;
    const last = isCurrent ? current.sequence : 0;
    if (sequence <= last || after > last) return undefined;
    this.#sessions.set(replicaId, { replicaId, session, sequence });
    return entry.items;
  }

  changeMembers(change: MemberChange): void {
    this.table = changeMembers(this.table, change);
  }
}
