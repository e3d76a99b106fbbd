import type { GroupId } from '../../domain/cluster/groups.js';
import { NodeError } from '../../domain/node-error.js';
import type { Cut, LogPosition, ReservationRequest, ReservationResult } from '../../ports/backup.js';
import type { Backup, BackupDraft } from '../repository/backup.js';
import { hasDiverged, reservationAfter } from './continuation.js';
import { isTransient, type ReadSession } from './read-session.js';
import { type Replica, ReplicaChooser } from './replicas.js';
import type { SnapshotReason } from './snapshot-policy.js';

type OpenSnapshot = Extract<ReservationResult, { kind: 'snapshot' }>;

interface Reservation {
  readonly nodeId: string;
  /** Set until the snapshot is stored. */
  readonly snapshot?: OpenSnapshot;
}

export interface GroupReservationsOptions {
  readonly session: ReadSession;
  readonly draft: BackupDraft;
  readonly groups: readonly GroupId[];
  /** The backup that the draft continues, if any. */
  readonly previous: Backup | undefined;
  /** The groups that get a snapshot whatever the replicas retain. */
  readonly snapshots: ReadonlyMap<GroupId, SnapshotReason>;
}

/**
 * Tracks which replica each group of a backup is read from, and whether the group still needs a snapshot.
 *
 * A group that has a snapshot in the draft is held after the end of its log there. The replica confirms that its own
 * log continues that position. If no replica reaches back to it, the group needs a snapshot again. If any log
 * contradicts it, the cluster has another history than the draft, and every group does.
 */
export class GroupReservations {
  readonly #session: ReadSession;
  #draft: BackupDraft;
  readonly #groups: readonly GroupId[];
  #previous: Backup | undefined;
  #reasons: Map<GroupId, SnapshotReason>;
  /** The groups whose snapshots are still to be stored. */
  #missing: Set<GroupId>;
  readonly #reservations = new Map<GroupId, Reservation>();
  /** How often each node has failed during this backup. */
  readonly #failures = new Map<string, number>();
  /** The last failed call of the latest `acquire`. */
  #reservationError: NodeError | undefined;

  constructor({ session, draft, groups, previous, snapshots }: GroupReservationsOptions) {
    this.#session = session;
    this.#draft = draft;
    this.#groups = groups;
    this.#previous = previous;
    this.#reasons = new Map(snapshots);
    this.#missing = new Set(snapshots.keys());
  }

  /** The groups that have or need a new snapshot. */
  get reasons(): ReadonlyMap<GroupId, SnapshotReason> {
    return this.#reasons;
  }

  get missingSnapshots(): number {
    return this.#missing.size;
  }

  /** The group's snapshot, if it is open and not yet stored. */
  snapshotOf(group: GroupId): OpenSnapshot | undefined {
    return this.#reservations.get(group)?.snapshot;
  }

  byNode(): Map<string, GroupId[]> {
    const byNode = new Map<string, GroupId[]>();
    for (const [group, { nodeId }] of this.#reservations) {
      if (!byNode.has(nodeId)) byNode.set(nodeId, []);
      byNode.get(nodeId)!.push(group);
    }
    return byNode;
  }

  /** Reserves as many groups as it can. Open snapshots stay where they are, and logs are reserved again. */
  async acquire(replicas: readonly Replica[]): Promise<void> {
    this.#reservationError = undefined;
    await this.#reserveLogs(new ReplicaChooser(replicas, this.#failures));
    await this.#reserve(new ReplicaChooser(replicas, this.#failures), [...this.#missing], (group, result) => {
      if (result.kind === 'snapshot') this.#restart(group, result);
    });
  }

  /** Moves the open snapshots to a draft that continues a later backup. Call it before anything is copied. */
  continueWith(draft: BackupDraft, latest: Backup): void {
    this.#draft = draft;
    this.#previous &&= latest;
    for (const [group, { snapshot }] of this.#reservations) if (snapshot !== undefined) this.#restart(group, snapshot);
  }

  #restart(group: GroupId, { position, checksum, timeMs }: OpenSnapshot): void {
    this.#draft.restart(group, position, checksum);
    this.#draft.setTime(group, timeMs);
  }

  /**
   * Checks that every group is held, and that the cut continues the draft. Only a cut tells a log that was rolled back
   * from replicas that lag.
   * @throws NodeError, after which the caller may acquire again
   */
  async check({ positions }: Cut): Promise<void> {
    for (const group of this.#groups) {
      const isInDraft = this.#reservations.has(group) || !this.#missing.has(group);
      const earlier = [
        this.#previous?.groups.get(group)?.position,
        isInDraft ? this.#draft.position(group) : undefined,
      ];
      if (earlier.every((position) => position === undefined || canFollow(position, positions.get(group)!))) continue;
      await this.#startOver();
      throw new NodeError('UNAVAILABLE', `The log of Raft group ${group} was rolled back.`);
    }
    const unreserved = this.#groups.find((group) => !this.#reservations.has(group));
    if (unreserved === undefined) return;
    throw (
      this.#reservationError ??
      new NodeError('UNAVAILABLE', `No up-to-date replica of Raft group ${unreserved} is reachable.`)
    );
  }

  markSnapshotStored(group: GroupId): void {
    this.#reservations.set(group, { nodeId: this.#reservations.get(group)!.nodeId });
    this.#missing.delete(group);
  }

  /** Gives up the reservations on a node that has failed. The next `acquire` prefers other nodes. */
  async abandon(nodeId: string): Promise<void> {
    this.#countFailure(nodeId);
    await this.#drop(nodeId, this.byNode().get(nodeId) ?? []);
  }

  async #reserveLogs(chooser: ReplicaChooser): Promise<void> {
    const groups = this.#groups.filter((group) => !this.#missing.has(group));
    for (const group of groups) this.#reservations.delete(group);
    const compacted = new Set<GroupId>();
    let isOtherHistory = false;
    await this.#reserve(chooser, groups, (group, result) => {
      if (hasDiverged(this.#draft.end(group)!, result)) isOtherHistory = true;
      else if (result.kind === 'log') this.#draft.setTime(group, result.timeMs);
      else if (result.kind === 'refused' && result.reason === 'compacted') compacted.add(group);
    });
    if (isOtherHistory) return this.#startOver();
    for (const group of compacted) {
      if (this.#reservations.has(group)) continue;
      this.#missing.add(group);
      if (!this.#reasons.has(group)) this.#reasons.set(group, 'compacted');
    }
  }

  #requestFor(group: GroupId): ReservationRequest {
    if (this.#missing.has(group)) return { group, after: undefined };
    const end = this.#draft.end(group)!;
    const isArchived = this.#previous?.groups.get(group)?.position.index === end.position.index;
    return reservationAfter(group, end, isArchived ? this.#previous?.timeMs : undefined);
  }

  /** Tries one replica after another for each group that has no reservation, with one call per node and attempt. */
  async #reserve(
    chooser: ReplicaChooser,
    groups: readonly GroupId[],
    onResult: (group: GroupId, result: ReservationResult) => void,
  ): Promise<void> {
    const failed = new Set<string>();
    const reserveOn = async (nodeId: string, assigned: readonly GroupId[]): Promise<void> => {
      if (failed.has(nodeId)) return;
      const requests = assigned.map((group) => this.#requestFor(group));
      const results = await this.#session.reserve(nodeId, requests).catch((error: unknown) => {
        if (!isTransient(error)) throw error;
        failed.add(nodeId);
        this.#reservationError = error;
        this.#countFailure(nodeId);
        return [];
      });
      for (const [at, result] of results.entries()) {
        const group = assigned[at]!;
        if (result.kind === 'log') this.#reservations.set(group, { nodeId });
        if (result.kind === 'snapshot') this.#reservations.set(group, { nodeId, snapshot: result });
        onResult(group, result);
      }
    };
    for (;;) {
      const assigned = chooser.assign(groups.filter((group) => !this.#reservations.has(group)));
      if (assigned.size === 0) return;
      await Promise.all(Array.from(assigned, ([nodeId, each]) => reserveOn(nodeId, each)));
    }
  }

  async #startOver(): Promise<void> {
    this.#previous = undefined;
    this.#reasons = new Map(this.#groups.map((group) => [group, 'diverged']));
    this.#missing = new Set(this.#groups);
    await Promise.all(Array.from(this.byNode(), ([nodeId, groups]) => this.#drop(nodeId, groups)));
  }

  async #drop(nodeId: string, groups: readonly GroupId[]): Promise<void> {
    const open = groups.filter((group) => this.snapshotOf(group) !== undefined);
    for (const group of groups) this.#reservations.delete(group);
    if (open.length > 0) await this.#session.closeSnapshots(nodeId, open);
  }

  #countFailure(nodeId: string): void {
    this.#failures.set(nodeId, (this.#failures.get(nodeId) ?? 0) + 1);
  }
}

/** Whether one log can contain both positions, in this order. */
const canFollow = (earlier: LogPosition, later: LogPosition): boolean =>
  earlier.index === later.index
    ? earlier.term === later.term
    : earlier.index < later.index && earlier.term <= later.term;
