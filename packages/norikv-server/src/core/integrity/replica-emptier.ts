import type { Clock, TimerHandle } from 'nori-io';
import type { Counter, Gauge, Meter } from 'nori-observe';
import type { GroupId } from '../../domain/cluster/groups.js';
import { asNodeError } from '../../domain/node-error.js';
import {
  type CopyReport,
  type CopyState,
  decodeCopyReport,
  encodeRepairStep,
} from '../../domain/peer-calls/repair-step.js';
import { inMib } from '../../domain/snapshot-room.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { RefusedSnapshot } from '../../ports/integrity.js';
import type { Logger } from '../../ports/logger.js';
import { PEER_METHOD, type PeerCalls } from '../../ports/peer-calls.js';
import type { ReplicaRebuild } from '../../ports/replica-rebuild.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import type { Store } from '../store/store.js';
import { emptyingObstacle } from './emptying-quorum.js';

const POLL_INTERVAL_MS = 1_000;
/** Also the greatest age of the reports on which keys are deleted. */
const REPORT_TIMEOUT_MS = 5_000;

export interface ReplicaEmptierDependencies {
  readonly store: Pick<Store, 'position' | 'snapshots' | 'storage'>;
  readonly log: Pick<ReplicatedLog, 'localReplicas' | 'leaderTerm'>;
  readonly rebuild: ReplicaRebuild;
  readonly peers: Pick<GroupPeers, 'nodeId' | 'membersOf'>;
  /** Undefined: there are no other nodes. */
  readonly calls: PeerCalls | undefined;
  /** Why the feature level forbids an emptied replica, as sentences. */
  readonly levelRefusal: () => string | undefined;
  /** Whether the local replica is being repaired. */
  readonly isDamaged: (group: GroupId) => boolean;
  readonly clock: Clock;
  readonly random: () => number;
  readonly meter: Meter;
  readonly logger: Logger;
}

/**
 * Deletes the keys of a replica whose snapshot does not fit beside them (docs/rules.md, 25).
 *
 * A snapshot is normally staged before it replaces anything. With one Raft group, that takes room for a second copy of
 * all data, so a node whose disk is 60 % full could neither catch up nor be repaired. But its old or damaged copy may
 * be the last one. So it deletes that only once the others have shown that it is not needed:
 *
 *  1. Check that the snapshot would then fit.
 *  2. Ask all other replicas. A majority of the voters must be current and undamaged.
 *  3. Have them verify their checksums, and ask until they have.
 *  4. Pause the replica, begin to report it as emptied, and ask once more. Of two replicas that get here together, at
 *     least one therefore sees the other.
 *  5. Halt the replica, and delete its keys. Its leader or `ReplicaRepair` then supplies the snapshot.
 *
 * Only step 5 stores anything, and it is atomic.
 */
export class ReplicaEmptier {
  readonly #deps: ReplicaEmptierDependencies;
  readonly #obstacles = new Map<GroupId, string>();
  readonly #refused: Gauge;
  readonly #emptied: Counter;
  /** The group in step 4 or 5. */
  #claimed: GroupId | undefined;
  /** Names the verification that the other nodes run for this one. */
  #verification: number | undefined;
  /** Set until its poll has ended. */
  #timer: TimerHandle | undefined;
  #isClosed = false;

  constructor(deps: ReplicaEmptierDependencies) {
    this.#deps = deps;
    this.#refused = deps.meter.gauge('norikv_snapshots_without_room', undefined, {
      help: 'Replicas on this node that need a snapshot for which the disk has no room.',
    });
    this.#emptied = deps.meter.counter('norikv_emptied_replicas_total', undefined, {
      help: 'Replicas that deleted their keys to make room for a snapshot.',
    });
    deps.store.snapshots.incoming.onRefused = () => this.#schedule();
    this.#schedule();
  }

  /** Whether the local replica has deleted its keys, or may be about to. */
  isEmptying(group: GroupId): boolean {
    return this.#claimed === group || this.#deps.store.storage.snapshots.emptied.has(group);
  }

  status(): RefusedSnapshot[] {
    return [...this.#wanted()].flatMap(([group, neededBytes]) => {
      const reason = this.#obstacles.get(group);
      return reason === undefined ? [] : { group, neededBytes, reason };
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  /** The space that each refused snapshot needs. */
  #wanted(): ReadonlyMap<GroupId, number> {
    const { store, isDamaged } = this.#deps;
    const wanted = new Map<GroupId, number>();
    for (const [group, { origin, neededBytes }] of store.snapshots.incoming.refused()) {
      if (origin === 'leader' || isDamaged(group)) wanted.set(group, neededBytes);
    }
    return wanted;
  }

  async #poll(): Promise<void> {
    const wanted = this.#wanted();
    for (const group of this.#obstacles.keys()) if (!wanted.has(group)) this.#obstacles.delete(group);
    if (wanted.size === 0) this.#verification = undefined;
    for (const [group, neededBytes] of wanted) {
      const obstacle = await this.#makeRoom(group, neededBytes).catch((error) => asNodeError(error).message);
      if (this.#isClosed) return;
      if (obstacle === undefined) this.#obstacles.delete(group);
      else this.#obstacles.set(group, obstacle);
    }
    this.#refused.set(this.#obstacles.size);
    this.#timer = undefined;
    this.#schedule(wanted.size > 0);
  }

  /** Polls while a snapshot is refused. @param wasWanted the last poll has left state to clear */
  #schedule(wasWanted: boolean = false): void {
    const { store, clock, random } = this.#deps;
    if (this.#isClosed || (!wasWanted && store.snapshots.incoming.refused().size === 0)) return;
    // Two replicas that have met in step 4 must not meet again.
    this.#timer ??= clock.setTimer(POLL_INTERVAL_MS * (0.5 + random()), () => void this.#poll(), { unref: true });
  }

  /** Returns why the snapshot still has no room, as sentences. */
  async #makeRoom(group: GroupId, neededBytes: number): Promise<string | undefined> {
    const { store, log, levelRefusal, random } = this.#deps;
    const { snapshots } = store.storage;
    if (store.snapshots.incoming.isReceiving(group)) return undefined;
    const { freeBytes, groupBytes } = await snapshots.spaceOf(group);
    if (freeBytes >= neededBytes) return undefined;
    if (freeBytes + groupBytes < neededBytes || store.position(group) === undefined) {
      return `Even without the group's old data, only ${inMib(freeBytes + groupBytes)} would be free.`;
    }
    if (snapshots.emptied.size > 0)
      return 'The node has deleted old data, and waits for that space to be freed or reused.';
    const tooOld = levelRefusal();
    if (tooOld !== undefined) return `The node may not delete its old data first. ${tooOld}`;
    this.#verification ??= 1 + Math.floor(random() * 2 ** 48);
    const obstacle =
      (await this.#ask(group, 0, ['unverified'])) ??
      (log.leaderTerm(group) === undefined ? undefined : 'it leads the group') ??
      (await this.#ask(group, this.#verification)) ??
      (await this.#empty(group, this.#verification));
    return (
      obstacle && `The node deletes its old data first only beside a majority of intact replicas, but ${obstacle}.`
    );
  }

  /** Steps 4 and 5. Returns an obstacle, as a clause. */
  async #empty(group: GroupId, verification: number): Promise<string | undefined> {
    const { store, rebuild, clock, logger } = this.#deps;
    // The deletion needs a flush too. If that cannot succeed, the replica must not halt.
    await store.storage.flush();
    const paused = await rebuild.pause(group);
    if (paused === undefined) return undefined;
    this.#claimed = group;
    try {
      const askedMs = clock.monotonic();
      const obstacle = await this.#ask(group, verification);
      if (obstacle !== undefined) return obstacle;
      if (clock.monotonic() - askedMs > REPORT_TIMEOUT_MS) return 'their reports came too late';
      if (this.#isClosed || !this.#wanted().has(group) || store.snapshots.incoming.isReceiving(group)) return undefined;
      if (!paused.abandonState()) return 'the group is electing a leader';
      logger.warn({ group }, `Deleting the data of Raft group ${group} on this node, to make room for a snapshot`);
      this.#emptied.inc();
      await store.snapshots.empty(group);
      return undefined;
    } finally {
      this.#claimed = undefined;
      paused.resume();
    }
  }

  /** @param verification 0 starts none */
  async #ask(group: GroupId, verification: number, accepted: readonly CopyState[] = []): Promise<string | undefined> {
    const { peers, calls, log } = this.#deps;
    const request = encodeRepairStep({ kind: 'report', group, verification });
    const reportOf = async (nodeId: string): Promise<[string, CopyReport | undefined]> => [
      nodeId,
      await calls
        ?.call(nodeId, PEER_METHOD.repair, request, REPORT_TIMEOUT_MS)
        .then(decodeCopyReport)
        .catch(() => undefined),
    ];
    const others = peers.membersOf(group).filter((nodeId) => nodeId !== peers.nodeId);
    const reports = new Map(await Promise.all(others.map(reportOf)));
    const replicaId = [...log.localReplicas()].find((each) => each.group === group)?.replicaId ?? 0;
    return emptyingObstacle(replicaId, reports, accepted);
  }
}
