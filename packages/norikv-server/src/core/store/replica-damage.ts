import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import { SLOW_FAILOVER_MS } from '../../domain/timing.js';
import type { DamagedReplica } from '../../ports/integrity.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';

/** About the time of a leadership transfer. */
const RETRY_AFTER_MS = 50;
/** A node that still leads a group this long after its storage stalled has found no successor. */
const HANDOVER_MS = SLOW_FAILOVER_MS;

/** What is wrong with a local replica. */
export interface Damage {
  /** The corrupt table, if one is known. */
  readonly file: string | undefined;
  /** `diverged`: it differs from the majority, and no repair has been requested. */
  readonly state: DamagedReplica['state'] | 'diverged';
  /** False while the replica is halted or paused. */
  isApplying(): boolean;
}

/** An emptied replica has no key that it could serve, whatever the state of its repair. */
const EMPTIED: Damage = { file: undefined, state: 'repairing', isApplying: () => false };

/**
 * Decides how requests treat the local replicas that are damaged. `ReplicaRepair` keeps it up to date.
 *
 * | State                 | Intact keys                         | Unreadable keys         |
 * |-----------------------|-------------------------------------|-------------------------|
 * | `repairing`           | sent away                           | sent away               |
 * | `waiting`, `diverged` | served unless another node leads    | sent away               |
 * | `no_copy`             | served                              | fail with `CORRUPTION`  |
 *
 * A request is sent away with `NOT_LEADER` if another node leads, and otherwise with `UNAVAILABLE` and a retry delay.
 * The forwarder and every SDK retry both. A leader that is not applying entries serves only stale reads.
 */
export class ReplicaDamage {
  readonly #log: ReplicatedLog;
  readonly #clock: Clock;
  readonly #emptied: ReadonlySet<GroupId>;
  readonly #byGroup = new Map<GroupId, Damage>();
  /** Groups that were damaged earlier. A read that began before the repair can still fail after it. */
  readonly #cleared = new Set<GroupId>();
  #revision = 0;
  /** The replicas whose readable keys may be wrong, whatever the state of their repair. */
  readonly diverged: Set<GroupId> = new Set();
  /** Since when the storage has been stalled behind a corrupt table, on the monotonic clock. */
  stalledSinceMs: number | undefined;

  constructor(log: ReplicatedLog, clock: Clock, emptied: ReadonlySet<GroupId> = new Set()) {
    this.#emptied = emptied;
    this.#log = log;
    this.#clock = clock;
  }

  /** Changes whenever a replica becomes damaged or intact. */
  get revision(): number {
    return this.#revision;
  }

  of(group: GroupId): Damage | undefined {
    if (this.#emptied.size > 0 && this.#emptied.has(group)) return EMPTIED;
    return this.#byGroup.size === 0 ? undefined : this.#byGroup.get(group);
  }

  /** Undefined: the replica is intact, or gone. */
  set(group: GroupId, damage: Damage | undefined): void {
    if (this.#byGroup.get(group) === damage) return;
    this.#revision++;
    if (damage !== undefined) this.#byGroup.set(group, damage);
    else if (this.#byGroup.delete(group)) this.#cleared.add(group);
  }

  /** Why the replica serves no stale reads; undefined if it does. */
  staleRefusal(group: GroupId): NodeError | undefined {
    const damage = this.of(group);
    if (damage === undefined || damage.state === 'no_copy') return undefined;
    return this.#redirect(group) ?? (damage.state === 'repairing' ? beingRepaired(group) : undefined);
  }

  /** Why the replica serves no requests although it leads; undefined if it does, or is not the leader. */
  leaderRefusal(group: GroupId): NodeError | undefined {
    const damage = this.of(group);
    if (damage === undefined || this.#log.leaderTerm(group) === undefined) return undefined;
    if (damage.state !== 'repairing' && damage.isApplying()) return undefined;
    return damage.state === 'no_copy' ? noIntactReplica(group, damage) : beingRepaired(group);
  }

  /** The response to a request whose read of a group has failed. Errors other than `CORRUPTION` are unchanged. */
  explain(group: GroupId, cause: unknown): NodeError {
    const error = asNodeError(cause);
    const damage = this.of(group);
    if (error.code !== 'CORRUPTION' || (damage === undefined && !this.#cleared.has(group))) return error;
    return (
      this.#redirect(group) ??
      (damage?.state === 'no_copy' ? noIntactReplica(group, damage, error) : beingRepaired(group))
    );
  }

  /** Like {@link ReplicaDamage.explain}, for a `CORRUPTION` from reading several groups. Never redirects. */
  explainAny(groups: Iterable<GroupId>, error: NodeError): NodeError {
    let failure = error;
    for (const group of groups) {
      const damage = this.of(group);
      if (damage?.state === 'no_copy') return noIntactReplica(group, damage, error);
      if (damage !== undefined) failure = beingRepaired(group);
    }
    return failure;
  }

  /** The response to a write while the storage is stalled behind a corrupt table. Default: no particular group. */
  stallRefusal(group?: GroupId): NodeError {
    const stalledMs = this.#clock.monotonic() - (this.stalledSinceMs ?? Number.POSITIVE_INFINITY);
    if (group !== undefined && (stalledMs > HANDOVER_MS || this.#log.isSoleVoter(group))) {
      for (const [lost, damage] of this.#byGroup) if (damage.state === 'no_copy') return noIntactReplica(lost, damage);
    }
    const message =
      'A corrupt table blocks compaction on this node, which is handing over its leadership. ' +
      'The write was not applied. Retry it.';
    return new NodeError('UNAVAILABLE', message, { retryAfterMs: RETRY_AFTER_MS });
  }

  #redirect(group: GroupId): NodeError | undefined {
    const error = this.#log.notLeader(group);
    return error.leader === undefined ? undefined : error;
  }
}

const beingRepaired = (group: GroupId): NodeError =>
  new NodeError(
    'UNAVAILABLE',
    `The replica of Raft group ${group} on this node is damaged and must be rebuilt from another node. ` +
      'The request was not applied. Retry it, and see `norikv status` if this persists.',
    { retryAfterMs: RETRY_AFTER_MS },
  );

/** The error for a request that needs data of which no replica has a readable copy. */
export const noIntactReplica = (group: GroupId, { file }: Damage, cause?: NodeError): NodeError => {
  const detail = cause?.message ?? (file === undefined ? undefined : `Table ${file} is damaged.`);
  const sentences = [
    `The data of Raft group ${group} is corrupt, and no intact replica exists.`,
    ...(detail === undefined ? [] : [detail]),
    'The request was not applied.',
    'Save the readable keys with `norikv export --salvage`, or restore a backup with `norikv restore`.',
  ];
  return new NodeError('CORRUPTION', sentences.join(' '), { cause });
};
