import type { Clock } from 'nori-io';
import {
  CROSS_SHARD_LEVEL,
  EXPIRY_LEVEL,
  SPLIT_LEVEL,
  TOPOLOGY_LEVEL,
  TRANSACTIONS_LEVEL,
  VIEWS_LEVEL,
  WORKERS_LEVEL,
} from '../../domain/cluster/features.js';
import { levelRefusal, type NodeVersion } from '../../domain/cluster/level-gate.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import { ELECTION_MS, FAILOVER_MS } from '../../domain/timing.js';
import type { FeatureGate } from '../../ports/feature-gate.js';
import { within } from '../time/waiting.js';
import type { MetaClient, MetaResponse } from './meta-client.js';
import type { MetaGroup } from './meta-group.js';

/** How long the local replica of the meta group may take to apply the committed command. */
const APPLY_TIMEOUT_MS = ELECTION_MS;
const RETRY_AFTER_MS = 200;

export interface LevelRaiserDependencies {
  readonly clock: Clock;
  readonly meta: Pick<MetaGroup, 'state' | 'onChange'>;
  readonly client: Pick<MetaClient, 'propose'>;
  /** This node with the capabilities that it registers. */
  readonly self: () => NodeVersion;
}

interface Feature {
  readonly level: number;
  readonly name: string;
}

const TRANSACTIONS: Feature = { level: TRANSACTIONS_LEVEL, name: 'Transactions and watch' };
const EXPIRIES: Feature = { level: EXPIRY_LEVEL, name: 'Expiry events and puts that keep the TTL' };
const WORKERS: Feature = { level: WORKERS_LEVEL, name: 'Workers' };
const CROSS_SHARD: Feature = { level: CROSS_SHARD_LEVEL, name: 'Transactions over several shards' };
const VIEWS: Feature = { level: VIEWS_LEVEL, name: 'Snapshots and callback transactions' };
const RAISED_LIMITS: Feature = { level: SPLIT_LEVEL, name: 'Higher limits of the only Raft group' };
const SHARED_LOCKS: Feature = { ...CROSS_SHARD, level: VIEWS_LEVEL };

const notEnabled = ({ name }: Feature, why: string): NodeError =>
  new NodeError('UNAVAILABLE', `${name} are not enabled yet, and nothing was written. ${why}`, {
    retryAfterMs: RETRY_AFTER_MS,
  });

const refused = ({ name }: Feature, why: string): NodeError =>
  new NodeError('UNIMPLEMENTED', `${name} are not available yet, and nothing was written. ${why}`);

const explained = (feature: Feature, error: NodeError): NodeError => {
  if (error.code === 'UNIMPLEMENTED') return refused(feature, error.message);
  return error.code === 'UNAVAILABLE' ? notEnabled(feature, error.message) : error;
};

/** Proposes `raise-level` to the meta group on first use. Concurrent requests share one proposal. */
export class LevelRaiser implements FeatureGate {
  readonly #deps: LevelRaiserDependencies;
  readonly #raising = new Map<Feature, Promise<void>>();
  #enablingCrossShard: Promise<void> | undefined;

  constructor(deps: LevelRaiserDependencies) {
    this.#deps = deps;
  }

  requireTransactions(): Promise<void> | undefined {
    return this.#require(TRANSACTIONS);
  }

  requireExpiries(): Promise<void> | undefined {
    return this.#require(EXPIRIES);
  }

  requireCrossShard(): Promise<void> | undefined {
    if (this.#has(CROSS_SHARD)) return undefined;
    this.#enablingCrossShard ??= this.#enableCrossShard().finally(() => {
      this.#enablingCrossShard = undefined;
    });
    return this.#enablingCrossShard;
  }

  /**
   * A cluster's first use also enables shared locks, if the members allow that. A cluster that already has the level
   * may have got it from an earlier release, so it stays there and can still be rolled back.
   */
  async #enableCrossShard(): Promise<void> {
    try {
      // The local state may lag. This command changes nothing, and returns the leader's state.
      const { state } = await this.#propose({ ...CROSS_SHARD, level: TOPOLOGY_LEVEL });
      if (state.level < CROSS_SHARD_LEVEL) await this.#require(SHARED_LOCKS);
    } catch (error) {
      if (asNodeError(error).code !== 'UNIMPLEMENTED') throw error;
    }
    await this.#require(CROSS_SHARD);
  }

  requireViews(): Promise<void> | undefined {
    return this.#require(VIEWS);
  }

  /** Must resolve before a further worker asks to join, because an older node would take it for a host. */
  requireWorkers(): Promise<void> | undefined {
    return this.#require(WORKERS);
  }

  /** Must resolve before a leader proposes to raise the limits of its group. */
  requireRaisedLimits(): Promise<void> | undefined {
    return this.#require(RAISED_LIMITS);
  }

  #require(feature: Feature): Promise<void> | undefined {
    if (this.#has(feature)) return undefined;
    const raising = this.#raising.get(feature) ?? this.#raise(feature).finally(() => this.#raising.delete(feature));
    this.#raising.set(feature, raising);
    return raising;
  }

  allowReadOnlyTransactions(): Promise<void> | undefined {
    return this.#has(TRANSACTIONS) || this.#refusal === undefined ? undefined : this.#awaitSupport();
  }

  get #refusal(): NodeError | undefined {
    return levelRefusal(TRANSACTIONS_LEVEL, this.#deps.meta.state, this.#deps.self());
  }

  /** Members register just after they start to serve. */
  async #awaitSupport(): Promise<void> {
    await this.#until(() => this.#refusal?.code !== 'UNAVAILABLE', FAILOVER_MS);
    const refusal = this.#refusal;
    if (refusal !== undefined) throw explained(TRANSACTIONS, refusal);
  }

  #has({ level }: Feature): boolean {
    return this.#deps.meta.state.level >= level;
  }

  #propose(feature: Feature): Promise<MetaResponse> {
    const command = { type: 'raise-level', level: feature.level } as const;
    return this.#deps.client.propose(command, FAILOVER_MS).catch((cause: unknown) => {
      throw explained(feature, asNodeError(cause));
    });
  }

  async #raise(feature: Feature): Promise<void> {
    const { result } = await this.#propose(feature);
    if (!result.ok) throw result.code === 'TOO_OLD' ? refused(feature, result.why) : notEnabled(feature, result.why);
    // The store chooses its entry format by the local meta state, which can lag behind the leader's.
    await this.#until(() => this.#has(feature), APPLY_TIMEOUT_MS);
    if (!this.#has(feature)) throw notEnabled(feature, "This node's replica of the meta group is behind.");
  }

  /** Resolves when the local meta state meets a condition, or after the timeout. */
  async #until(isMet: () => boolean, timeoutMs: number): Promise<void> {
    if (isMet()) return;
    const { clock, meta } = this.#deps;
    let unsubscribe = (): void => {};
    const met = new Promise<void>((resolve) => {
      unsubscribe = meta.onChange(() => {
        if (isMet()) resolve();
      });
    });
    await within(clock, timeoutMs, met);
    unsubscribe();
  }
}
