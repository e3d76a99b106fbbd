import { type ApplyPause, RaftError, type RaftGroup } from 'nori-raft';
import type { GroupId } from '../../domain/cluster/groups.js';
import { type ReplicaIneligibility, severityOf } from '../../domain/cluster/unfitness.js';
import type { LogSpace, PausedReplica, ReplicaRebuild } from '../../ports/replica-rebuild.js';
import type { BallastedStorage } from './ballasted-storage.js';
import { replicaError } from './raft-errors.js';

/** The replicas of a node. */
export interface RebuiltReplicas {
  /** Undefined: none is open. */
  replicaOf(group: GroupId): RaftGroup | undefined;
  /** The index of the last entry that the group's state contains. */
  stateIndex(group: GroupId): number;
  /** The same for its durable state. */
  durableIndex(group: GroupId): number;
  storage(): BallastedStorage;
  unstoredBytes(): number;
}

/** {@link ReplicaRebuild} on nori-raft's groups. */
export class RaftRebuild implements ReplicaRebuild {
  readonly #replicas: RebuiltReplicas;
  readonly #damaged = new Map<GroupId, ReplicaIneligibility>();

  constructor(replicas: RebuiltReplicas) {
    this.#replicas = replicas;
  }

  setDamaged(group: GroupId, isDamaged: boolean, reason: ReplicaIneligibility = 'damaged'): void {
    if (isDamaged) this.#damaged.set(group, reason);
    else this.#damaged.delete(group);
    this.#replicas.replicaOf(group)?.setLeaderEligible(!isDamaged, severityOf([reason]));
  }

  /** Called when a replica has been opened, because it may have been marked as damaged before. */
  opened(group: GroupId): void {
    if (this.#damaged.has(group)) this.setDamaged(group, true, this.#damaged.get(group));
  }

  /** Whether the local replica is marked as damaged, or has halted and is about to be. */
  isDamaged(group: GroupId): boolean {
    return this.#damaged.has(group) || this.isHalted(group);
  }

  get hasDamage(): boolean {
    return this.#damaged.size > 0;
  }

  isHalted(group: GroupId): boolean {
    return this.#replicas.replicaOf(group)?.applyState === 'halted';
  }

  logSpace(group: GroupId): LogSpace {
    const storage = this.#replicas.storage();
    const { bytes, neededBytes } = storage.stats();
    const log = this.#replicas.replicaOf(group) && storage.log(group);
    return {
      unflushedBytes: log?.dataBytes?.(this.#replicas.durableIndex(group) + 1, log.lastIndex() + 1) ?? 0,
      retainedBytes: Math.max(0, bytes - neededBytes),
      unstoredBytes: this.#replicas.unstoredBytes(),
      ballastBytes: storage.releasedBytes,
    };
  }

  freeLog(): Promise<void> {
    return this.#replicas.storage().freeSpace();
  }

  releaseReserve(): Promise<unknown> {
    return this.#replicas.storage().releaseMore();
  }

  async pause(group: GroupId): Promise<PausedReplica | undefined> {
    const replica = this.#replicas.replicaOf(group);
    if (replica === undefined) return undefined;
    let pause: ApplyPause;
    try {
      pause = await replica.pauseApply();
    } catch (error) {
      if (error instanceof RaftError && error.code === 'RAFT_CLOSED') return undefined;
      throw replicaError(error);
    }
    // A halted replica's state may contain the first entries of the batch that failed.
    const appliedIndex = (): number => Math.max(replica.appliedIndex, this.#replicas.stateIndex(group));
    return {
      get appliedIndex() {
        return appliedIndex();
      },
      replace: async ({ term, index, config }, staged) => {
        if (index < appliedIndex()) {
          pause.resume();
          await staged.discard();
          return false;
        }
        try {
          return await pause.replace({ term, index, config }, staged);
        } catch (error) {
          throw replicaError(error);
        }
      },
      abandonState: () => pause.abandonState(),
      get commitIndex() {
        return replica.commitIndex;
      },
      lastCommitted: (indexMax) => pause.lastCommitted(indexMax),
      skipTo: async (position, store) => {
        // Makes the entries droppable at once, instead of with the replica's next compaction.
        if (await pause.skipTo(position, store)) this.#replicas.storage().compact(group, position.index);
      },
      resume: () => pause.resume(),
    };
  }
}
