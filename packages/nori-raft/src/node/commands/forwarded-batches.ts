import type { Batch } from '../messages.js';
import type { NodeGroup } from '../node-group.js';
import type { ReplicatedState } from '../replicated-state.js';

/**
 * Appends the batches that other members forward to the leader. A sender notices a refusal by itself, and resends. On a
 * slow link it also resends what has arrived, and replicating those copies would slow the link further.
 */
export class ForwardedBatches {
  readonly #unapplied = new Set<string>();

  append(group: NodeGroup, state: ReplicatedState, batch: Batch, data: Uint8Array): void {
    const { replicaId, session, sequence } = batch;
    const applied = state.sessionOf(replicaId);
    if (group.role !== 'leader' || (applied?.session === session && sequence <= applied.sequence)) return;
    const key = `${group.term} ${session} ${sequence}`;
    if (this.#unapplied.has(key)) return;
    this.#unapplied.add(key);
    group.proposeDirect(data, {
      applied: () => {
        this.#unapplied.delete(key);
        group.sendCommit(replicaId);
      },
      failed: () => this.#unapplied.delete(key),
    });
  }
}
