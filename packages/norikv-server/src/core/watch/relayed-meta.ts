import type { Clock } from 'nori-io';
import { EXPIRY_LEVEL, TRANSACTIONS_LEVEL } from '../../domain/cluster/features.js';
import { NodeError } from '../../domain/node-error.js';
import type { FeatureGate } from '../../ports/feature-gate.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { PeerRelay } from '../../ports/peer-relay.js';
import { within } from '../time/waiting.js';

/** How long the node tries by itself to raise the level, before it asks its peers too. */
const HEDGE_MS = 500;
/** How long a peer's confirmation of the users counts. */
const CONFIRMED_MS = 1_500;

export type WatchGate = Pick<FeatureGate, 'requireTransactions' | 'requireExpiries'>;

export interface RelayedMetaDependencies {
  readonly features: WatchGate;
  readonly relay: PeerRelay;
  readonly peers: Pick<GroupPeers, 'reachable'>;
  readonly usersRevision: () => number;
  /** The meta group has committed this level, although the local replica may not have it. */
  readonly onLevel: (level: number) => void;
  readonly clock: Clock;
}

/**
 * What watches need of the meta group, on a node whose link to that group's leader may be down: the feature level, and
 * the knowledge that no user has lost a grant. Any peer that reaches the leader can supply both.
 */
export class RelayedMeta implements WatchGate {
  readonly #deps: RelayedMetaDependencies;
  readonly #raising = new Map<number, Promise<void>>();
  #level = 0;
  /** The highest that a peer has reported. */
  #usersRevision = 0;
  #confirmedMs = Number.NEGATIVE_INFINITY;

  constructor(deps: RelayedMetaDependencies) {
    this.#deps = deps;
  }

  requireTransactions(): Promise<void> | undefined {
    return this.#require(TRANSACTIONS_LEVEL, () => this.#deps.features.requireTransactions());
  }

  requireExpiries(): Promise<void> | undefined {
    return this.#require(EXPIRY_LEVEL, () => this.#deps.features.requireExpiries());
  }

  #require(level: number, raise: () => Promise<void> | undefined): Promise<void> | undefined {
    if (this.#level >= level) return undefined;
    if (this.#raising.has(level)) return this.#raising.get(level);
    const own = raise();
    if (own === undefined) return undefined;
    const raising = this.#hedge(level, own).finally(() => this.#raising.delete(level));
    this.#raising.set(level, raising);
    return raising;
  }

  async #hedge(level: number, own: Promise<void>): Promise<void> {
    const { relay, peers, clock, onLevel } = this.#deps;
    const raised = own.then(() => true);
    if (await within(clock, HEDGE_MS, raised)) return;
    const asked = peers.reachable().map((via) => relay.enableWatch(via, level === EXPIRY_LEVEL));
    const refusal = await Promise.race([own, Promise.any(asked).catch(() => own)]);
    if (typeof refusal === 'string') throw new NodeError('UNIMPLEMENTED', refusal);
    this.#level = Math.max(this.#level, level);
    onLevel(this.#level);
  }

  /** Whether a peer has reported a change of the users that this node still lacks. */
  get hasOutdatedUsers(): boolean {
    return this.#usersRevision > this.#deps.usersRevision();
  }

  /** Whether a peer has just confirmed that this node has the current users. Each call asks again for the next. */
  confirmUsers(): boolean {
    const { relay, peers, clock, usersRevision } = this.#deps;
    const nowMs = clock.monotonic();
    const confirm = (revision: number): void => {
      this.#usersRevision = Math.max(this.#usersRevision, revision);
      if (revision <= usersRevision()) this.#confirmedMs = nowMs;
    };
    for (const via of peers.reachable()) relay.usersRevision(via).then(confirm, () => {});
    return nowMs - this.#confirmedMs < CONFIRMED_MS;
  }
}
