import type { GroupId } from '../../domain/cluster/groups.js';
import { readsKey } from '../../domain/kv/operation.js';
import { forEachLookup, type Txn } from '../../domain/kv/txn.js';
import { asNodeError, type NodeError } from '../../domain/node-error.js';
import type { Storage } from '../../ports/storage.js';
import { type Proposal, unblocksReads } from '../proposals/proposal.js';
import type { DedupGuard } from './dedup-guard.js';
import type { ReplicaDamage } from './replica-damage.js';

export interface WriteScreenDependencies {
  readonly storage: Storage;
  readonly damage: ReplicaDamage;
  readonly dedupGuard: Pick<DedupGuard, 'refusalOf'>;
  readonly hasOtherReplicas: (group: GroupId) => boolean;
  /** Whether applying even a plain put may read its key, to report its expiry. */
  readonly hasExpiryEvents: (group: GroupId) => boolean;
}

/**
 * Keeps a leader from proposing writes that it could not apply, or that a replica has no memory to remember.
 *
 * A delete, a conditional write or a transaction reads keys when it is applied. If a read fails, the replica halts and
 * the writes in flight have an unknown outcome. If it fails on every replica, the whole group halts. The leader
 * therefore reads such keys before it proposes, which also caches their blocks for the apply. While disk reads are
 * deferred, it does so only for a replica that is known to be damaged, because the read blocks the event loop.
 */
export class WriteScreen {
  readonly #deps: WriteScreenDependencies;

  constructor(deps: WriteScreenDependencies) {
    this.#deps = deps;
  }

  /** Why a group that this node leads must not take the write; undefined if it may. */
  refusalOf(group: GroupId, request: Proposal): NodeError | undefined {
    const { storage, damage, dedupGuard } = this.#deps;
    const isStalled = storage.isStalledByDamage && !unblocksReads(request);
    let refusal = isStalled ? damage.stallRefusal(group) : damage.leaderRefusal(group);
    if (request.identity !== undefined) refusal ??= dedupGuard.refusalOf(group, request.identity, request);
    if (refusal !== undefined) return refusal;
    const { txn } = request;
    if (damage.of(group) !== undefined && this.#deps.hasExpiryEvents(group)) {
      for (const { key } of txn?.writes ?? request.operations) refusal ??= this.#readRefusal(group, key);
    }
    if (txn !== undefined) return refusal ?? this.#txnRefusal(group, txn);
    for (const operation of request.operations) {
      if (readsKey(operation)) refusal ??= this.#readRefusal(group, operation.key);
    }
    return refusal;
  }

  #txnRefusal(group: GroupId, txn: Txn): NodeError | undefined {
    let refusal: NodeError | undefined;
    forEachLookup(txn, (key) => {
      refusal ??= this.#readRefusal(group, key);
    });
    return refusal;
  }

  #readRefusal(group: GroupId, key: Uint8Array): NodeError | undefined {
    const { storage, damage, hasOtherReplicas } = this.#deps;
    if (!hasOtherReplicas(group) || (storage.hasSlowReads && damage.of(group) === undefined)) return undefined;
    try {
      storage.get(group, key);
    } catch (error) {
      if (asNodeError(error).code === 'CORRUPTION') return damage.explain(group, error);
    }
    return undefined;
  }

  /** The response to the queued writes if a corrupt table has stalled the storage; otherwise undefined. */
  get stallRefusal(): NodeError | undefined {
    return this.#deps.storage.isStalledByDamage ? this.#deps.damage.stallRefusal() : undefined;
  }
}
