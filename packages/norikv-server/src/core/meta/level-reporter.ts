import type { Gauge, Meter } from 'nori-observe';
import type { NodeDescription } from '../../domain/cluster/meta-command.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import type { FeatureLevelStatus } from '../../ports/feature-gate.js';
import type { Logger } from '../../ports/logger.js';

export interface LevelReporterDependencies {
  readonly meter: Meter;
  readonly logger: Logger;
  readonly config: { readonly holdFeatureLevel?: number };
  readonly state: () => MetaState;
  /** The record that this start registers. */
  readonly self: () => NodeDescription;
  readonly hasMetaLeader: () => boolean;
}

/**
 * Reports the feature level and its hold in the status, the metrics and the log.
 *
 * A hold is reported from the meta state, never from the setting alone. That state may be outdated until it has
 * registered this start. Without a meta leader, the node cannot know whether the other members still hold the level.
 */
export class LevelReporter {
  readonly #deps: LevelReporterDependencies;
  readonly #gauges: Readonly<Record<'current' | 'supported' | 'heldAt', Gauge>>;
  #loggedHold = 0;
  #hasWarned = false;

  constructor(deps: LevelReporterDependencies) {
    this.#deps = deps;
    const { meter } = deps;
    this.#gauges = {
      current: meter.gauge(
        'cluster_feature_level',
        {},
        { help: 'Feature level in use. It rises once all members support a higher one.' },
      ),
      supported: meter.gauge(
        'cluster_feature_level_supported',
        {},
        { help: 'Highest feature level that the releases of all members support.' },
      ),
      heldAt: meter.gauge(
        'cluster_feature_level_hold',
        {},
        { help: 'Level at which hold-feature-level holds the cluster. 0 if this node cannot confirm a hold.' },
      ),
    };
  }

  status(): FeatureLevelStatus {
    const { config, state, self, hasMetaLeader } = this.#deps;
    const { level, nodes } = state();
    const members = [...nodes.values()];
    const known = this.#isRegistered ? members.filter(({ id }) => hasMetaLeader() || id === self().id) : [];
    const withHold = known.filter(({ capabilities }) => capabilities.isHeld);
    const heldAt = lowest(withHold.map(({ capabilities }) => capabilities.level));
    return {
      current: level,
      supported: Math.max(level, lowest(members.map(({ capabilities }) => capabilities.buildLevel))),
      heldAt,
      heldBy: withHold.flatMap(({ id, capabilities }) => (capabilities.level === heldAt ? [id] : [])).sort(),
      configuredHold: config.holdFeatureLevel ?? 0,
    };
  }

  /** Updates the gauges, and logs a change of the hold. */
  sample(): void {
    const status = this.status();
    for (const name of ['current', 'supported', 'heldAt'] as const) this.#gauges[name].set(status[name]);
    if (this.#isRegistered && this.#deps.hasMetaLeader()) this.#log(status);
  }

  get #isRegistered(): boolean {
    const { id, incarnation, capabilities } = this.#deps.self();
    const known = this.#deps.state().nodes.get(id);
    return known?.incarnation === incarnation && known.capabilities.encoded === capabilities.encoded;
  }

  #log({ current, heldAt, heldBy, configuredHold }: FeatureLevelStatus): void {
    const { logger } = this.#deps;
    if (configuredHold > 0 && configuredHold < current && !this.#hasWarned) {
      this.#hasWarned = true;
      logger.warn(
        { featureLevel: current },
        `hold-feature-level is ${configuredHold}, but the cluster has already reached level ${current}, and is held ` +
          'there. It cannot be rolled back to a release below that level',
      );
    }
    if (heldAt === this.#loggedHold) return;
    this.#loggedHold = heldAt;
    logger.info({ heldBy }, `The feature level is ${heldAt > 0 ? `held at ${heldAt}` : 'no longer held'}`);
  }
}

const lowest = (levels: readonly number[]): number => (levels.length === 0 ? 0 : Math.min(...levels));
