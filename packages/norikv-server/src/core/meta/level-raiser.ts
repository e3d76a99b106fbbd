import type { Clock } from 'nori-io';
import { TRANSACTIONS_LEVEL } from '../../domain/cluster/features.js';
import { levelRefusal, type NodeVersion } from '../../domain/cluster/level-gate.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { FeatureGate } from '../../ports/feature-gate.js';
import { within } from '../time/waiting.js';
import type { MetaClient } from './meta-client.js';
import type { MetaGroup } from './meta-group.js';

const PROPOSE_TIMEOUT_MS = 3_000;
/** How long the local replica of the meta group may take to apply the committed command. */
const APPLY_TIMEOUT_MS = 2_000;
const RETRY_AFTER_MS = 200;

export interface LevelRaiserDependencies {
  readonly clock: Clock;
  readonly meta: Pick<MetaGroup, 'state' | 'onChange'>;
  readonly client: Pick<MetaClient, 'propose'>;
  /** This node's version as it registers it. */
  readonly self: () => NodeVersion;
}

const notEnabled = (why: string): NodeError =>
  new NodeError('UNAVAILABLE', `Transactions and watch are not enabled yet, and nothing was written. ${why}`, {
    retryAfterMs: RETRY_AFTER_MS,
  });

const refused = (why: string): NodeError =>
  new NodeError('UNIMPLEMENTED', `Transactions and watch are not available yet, and nothing was written. ${why}`);

const explained = (error: NodeError): NodeError => {
  if (error.code === 'UNIMPLEMENTED') return refused(error.message);
  return error.code === 'UNAVAILABLE' ? notEnabled(error.message) : error;
};

/** Proposes `raise-level` to the meta group on first use. Concurrent requests share one proposal. */
export class LevelRaiser implements FeatureGate {
  readonly #deps: LevelRaiserDependencies;
  #raising: Promise<void> | undefined;

  constructor(deps: LevelRaiserDependencies) {
    this.#deps = deps;
  }

  requireTransactions(): Promise<void> | undefined {
    if (this.#isRaised) return undefined;
    this.#raising ??= this.#raise().finally(() => {
      this.#raising = undefined;
    });
    return this.#raising;
  }

  allowReadOnlyTransactions(): Promise<void> | undefined {
    return this.#isRaised || this.#refusal === undefined ? undefined : this.#awaitSupport();
  }

  get #refusal(): NodeError | undefined {
    return levelRefusal(TRANSACTIONS_LEVEL, this.#deps.meta.state, this.#deps.self());
  }

  /** Members register just after they start to serve. */
  async #awaitSupport(): Promise<void> {
    await this.#until(() => this.#refusal?.code !== 'UNAVAILABLE', PROPOSE_TIMEOUT_MS);
    const refusal = this.#refusal;
    if (refusal !== undefined) throw explained(refusal);
  }

  get #isRaised(): boolean {
    return this.#deps.meta.state.level >= TRANSACTIONS_LEVEL;
  }

  async #raise(): Promise<void> {
    const command = { type: 'raise-level', level: TRANSACTIONS_LEVEL } as const;
    const { result } = await this.#deps.client.propose(command, PROPOSE_TIMEOUT_MS).catch((cause: unknown) => {
      throw explained(asNodeError(cause));
    });
    if (!result.ok) throw result.code === 'TOO_OLD' ? refused(result.why) : notEnabled(result.why);
    // The store chooses its entry format by the local meta state, which can lag behind the leader's.
    await this.#until(() => this.#isRaised, APPLY_TIMEOUT_MS);
    if (!this.#isRaised) throw notEnabled("This node's replica of the meta group is behind.");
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
