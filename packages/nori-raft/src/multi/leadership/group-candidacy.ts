import type { Candidacy } from '../../core/options.js';
import type { ResolvedMultiOptions } from '../multi-options.js';

/** The application's ranks are below this. */
const RANK_END = 2 ** 32;
/** Penalties from here on rank alike. */
const PENALTY_MAX = 2 ** 16;

/** A node's willingness to lead. */
export interface NodeCandidacy extends Omit<Candidacy, 'rank'> {
  /** See `MultiRaft.setLeaderPenalties`. */
  readonly penalty: number;
}

interface CandidateGroup {
  readonly groupId: number;
  readonly replicaId: number;
  readonly preferredLeader: number;
  readonly avoidsLeading: boolean;
  readonly hasGivenWay: boolean;
  readonly lacksState?: boolean;
}

/** A replica wants to lead unless it or its node avoids leading. */
export class GroupCandidacy implements Candidacy {
  readonly #node: NodeCandidacy;
  readonly #group: CandidateGroup;
  readonly #rankOf: ResolvedMultiOptions['electionRank'];

  constructor(node: NodeCandidacy, group: CandidateGroup, rankOf: ResolvedMultiOptions['electionRank']) {
    this.#node = node;
    this.#group = group;
    this.#rankOf = rankOf;
  }

  get declinesTransfers(): boolean {
    return this.#node.declinesTransfers || this.#group.avoidsLeading;
  }

  get avoidsElections(): boolean {
    return this.#node.avoidsElections || this.#group.avoidsLeading || this.#group.hasGivenWay;
  }

  get refusesElections(): boolean {
    return this.#group.lacksState === true;
  }

  /** The lowest penalty comes first, then the preferred leader, then the application's order. */
  get rank(): number {
    const { groupId, replicaId, preferredLeader } = this.#group;
    // A node that declines transfers is about to stop, or would pass the leadership on.
    const fitness = this.declinesTransfers ? 0 : PENALTY_MAX - Math.min(Math.ceil(this.#node.penalty), PENALTY_MAX);
    const tier = 2 * fitness + Number(replicaId === preferredLeader);
    return tier * RANK_END + (this.#rankOf(groupId, replicaId) >>> 0);
  }
}
