import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { NodeError } from '../../domain/node-error.js';
import { NoRoomForSnapshot } from '../../domain/snapshot-room.js';
import type { ReplicaTable } from './replica-table.js';
import { ReservedRoom } from './reserved-room.js';

/** A leader offers a refused snapshot again within 10 s, and a repair retries within 30 s. */
const RETRIED_WITHIN_MS = { leader: 15_000, repair: 60_000 } as const;

/** Whether the leader sends a snapshot, or a repair fetches it. */
export type SnapshotOrigin = keyof typeof RETRIED_WITHIN_MS;

/** One snapshot, from its first byte until it is installed or discarded. */
export interface Transfer {
  readonly chunks: AsyncIterable<Uint8Array>;
  /** The snapshot fits, with so much to spare. */
  onRoom(spareBytes: number): void;
  /** @param error why it could not be staged */
  end(error?: unknown): void;
}

interface Refusal {
  readonly origin: SnapshotOrigin;
  readonly neededBytes: number;
  /** False once the replica may no longer need a snapshot. */
  isCurrent(): boolean;
}

/**
 * Tracks the snapshots that this node is receiving, and those that it has refused for lack of space. An emptied replica
 * has room for only one. It prefers its leader's, because the leader keeps the log that follows it.
 */
export class IncomingSnapshots {
  readonly room: ReservedRoom;
  readonly #clock: Clock;
  readonly #replicas: ReplicaTable;
  readonly #running = new Set<{ readonly group: GroupId; readonly origin: SnapshotOrigin }>();
  readonly #refusals = new Map<GroupId, Refusal>();
  /** Called when a snapshot has been refused for lack of space, and every second while the disk is full. */
  onNoRoom: (() => void) | undefined;

  constructor(clock: Clock, replicas: ReplicaTable) {
    this.room = new ReservedRoom(replicas);
    this.#clock = clock;
    this.#replicas = replicas;
  }

  begin(group: GroupId, origin: SnapshotOrigin, chunks: AsyncIterable<Uint8Array>): Transfer {
    const transfer = { group, origin };
    const machine = this.#replicas.get(group);
    const index = machine?.index;
    let hadRoom = false;
    this.#running.add(transfer);
    return {
      chunks: origin === 'repair' ? this.#untilLeaderSends(group, chunks) : chunks,
      onRoom: (spareBytes) => {
        hadRoom = true;
        this.room.reserve(group, spareBytes);
      },
      end: (error) => {
        this.#running.delete(transfer);
        if (hadRoom && error instanceof NoRoomForSnapshot) this.room.starve(group);
        if (!this.isReceiving(group)) this.room.release(group);
        if (!(error instanceof NoRoomForSnapshot)) return;
        const untilMs = this.#clock.monotonic() + RETRIED_WITHIN_MS[origin];
        // A replica that applies entries needs no snapshot from its leader.
        const isCurrent = (): boolean =>
          this.#clock.monotonic() < untilMs &&
          this.#replicas.get(group) === machine &&
          (origin === 'repair' || machine?.index === index);
        this.#refusals.set(group, { origin, neededBytes: error.neededBytes, isCurrent });
        this.onNoRoom?.();
      },
    };
  }

  isReceiving(group: GroupId): boolean {
    return [...this.#running].some((each) => each.group === group);
  }

  /** The groups that still need a snapshot which did not fit, each with the space that it needs. */
  refused(): ReadonlyMap<GroupId, Pick<Refusal, 'neededBytes' | 'origin'>> {
    for (const [group, refusal] of this.#refusals) if (!refusal.isCurrent()) this.#refusals.delete(group);
    return this.#refusals;
  }

  /** Whether the replica is emptied, and its leader is sending a snapshot or will try again. */
  awaitsLeader(group: GroupId): boolean {
    if (!this.#replicas.emptied.has(group)) return false;
    const isSending = [...this.#running].some((each) => each.group === group && each.origin === 'leader');
    return isSending || this.refused().get(group)?.origin === 'leader';
  }

  async *#untilLeaderSends(group: GroupId, chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      if (this.awaitsLeader(group)) throw new NodeError('UNAVAILABLE', 'The leader is sending a snapshot instead.');
      yield chunk;
    }
  }
}
