import type { Holder } from '../../domain/holders.js';
import { holderOf, type Proposal } from '../proposals/proposal.js';

/** More than the new clients that can arrive while one write commits. */
const GENERATION_MAX = 4096;

/**
 * The users of the clients whose writes this node has lately been asked to propose. The log has only client IDs, so a
 * deduplication table asks here when it adds a client.
 */
export class RecentWriters {
  #newer = new Map<string, string>();
  #older = new Map<string, string>();
  #lastClientId = '';

  /** Costs one comparison while the writes are of one client, as those of a frame are. */
  note(clientId: string, proposal: Proposal): void {
    if (clientId === this.#lastClientId) return;
    this.#lastClientId = clientId;
    const holder = holderOf(proposal);
    if (holder === undefined || this.#newer.set(clientId, holder).size < GENERATION_MAX) return;
    this.#older = this.#newer;
    this.#newer = new Map();
  }

  readonly holderOf = (clientId: string): Holder => this.#newer.get(clientId) ?? this.#older.get(clientId);
}
