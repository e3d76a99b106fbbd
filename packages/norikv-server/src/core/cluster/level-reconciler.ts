import type { Clock } from 'nori-io';
import { BASE_LEVEL, BASE_RELEASE, isOlder } from '../../domain/cluster/features.js';
import { distinctHosts, type MemberId } from '../../domain/cluster/hosts.js';
import { describeLowMember, nextLevelStep, refusalBeside } from '../../domain/cluster/level-step.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { StartupError } from '../../domain/startup-error.js';
import { SLOW_FAILOVER_MS } from '../../domain/timing.js';
import type { MetaClient } from '../meta/meta-client.js';
import { abortable, sleep } from '../time/waiting.js';
import type { ClusterDirectory } from './cluster-directory.js';
import { PeriodicTask, type PeriodicTaskDependencies } from './periodic-task.js';

const INTERVAL_MS = 250;
/** The member may be stopping for its own upgrade, or have just started without its hold. */
const REFUSAL_DELAY_MS = 3_000;
/** By then a node that reaches a quorum has raised the level, or has been refused. */
export const VERDICT_MS: number = 3 * REFUSAL_DELAY_MS;
/** After a full stop, the nodes do not start at the same moment. */
const ABSENCE_DELAY_MS = 10_000;
/** A running member is about to register its own level. Waiting for that lets a new cluster start at the newest one. */
const REGISTRATION_DELAY_MS = 2_000;

export interface LevelReconcilerDependencies extends PeriodicTaskDependencies {
  readonly directory: Pick<ClusterDirectory, 'releaseOf' | 'self'>;
  readonly client: Pick<MetaClient, 'propose'>;
  readonly state: () => MetaState;
  /** The members with a peer connection, which run even if gossip does not show that. */
  readonly connected: () => readonly MemberId[];
  /** Whether the local state has this start's registration. Until then its levels and holds may be outdated. */
  readonly isRegistered: () => boolean;
  readonly isFenced: () => boolean;
  /** This node must exit. */
  readonly onRefused: (error: StartupError) => void;
}

/**
 * Raises the cluster's feature level by the steps of {@link nextLevelStep}.
 *
 * The meta leader may run the previous release, which does not know this build's level. So every node does this, until the
 * cluster has the level of its build. The commands are idempotent, and the meta group checks each when it applies it.
 * A step that ends this node, or bars a member that is down, is taken only once its cause has lasted.
 */
export class LevelReconciler extends PeriodicTask {
  readonly #deps: LevelReconcilerDependencies;
  #cause = '';
  #causeSinceMs = 0;

  constructor(deps: LevelReconcilerDependencies) {
    super(deps, 'Raising the feature level', INTERVAL_MS);
    this.#deps = deps;
  }

  protected async runOnce(): Promise<void> {
    const { directory, client, logger, state, connected, isRegistered, isFenced, onRefused } = this.#deps;
    if (state().level >= directory.self().capabilities.buildLevel) return this.close();
    if (!isRegistered() || isFenced()) return;
    const step = nextLevelStep(state(), (id) => directory.releaseOf(id));
    if (step.type === 'raise' && connected().some((id) => step.barred.includes(id))) return;
    const barred = step.type === 'raise' ? distinctHosts(step.barred).join(', ') : '';
    const lastedMs = this.#lastedMs(step.type + barred, barred);
    if (step.type === 'refuse' && lastedMs >= REFUSAL_DELAY_MS)
      onRefused(new StartupError('PROTOCOL_MISMATCH', step.why));
    if (step.type !== 'raise' || (barred !== '' && lastedMs < ABSENCE_DELAY_MS)) return;
    const isRegistering = step.commands.some(
      (command) => command.type === 'register' && directory.releaseOf(command.node.id) === 'current',
    );
    if (isRegistering && lastedMs < REGISTRATION_DELAY_MS) return;
    if (barred !== '') logger.warn({}, `The upgrade continues without ${barred}. Start only this release there`);
    await Promise.all(step.commands.map((command) => client.propose(command, SLOW_FAILOVER_MS)));
  }

  #lastedMs(cause: string, barred: string): number {
    const { clock, logger } = this.#deps;
    if (cause !== this.#cause) {
      this.#cause = cause;
      this.#causeSinceMs = clock.monotonic();
      if (barred !== '')
        logger.info({}, `Waiting ${ABSENCE_DELAY_MS / 1000} s for ${barred}, to reach feature level ${BASE_LEVEL}`);
    }
    return clock.monotonic() - this.#causeSinceMs;
  }
}

/**
 * For a node that does not know its cluster to have the base level. A release before {@link BASE_RELEASE} may not
 * understand this node at all, so gossip decides, before the node opens its log.
 * @throws StartupError `PROTOCOL_MISMATCH`, or the signal's reason
 */
export const refuseOlderReleases = async (
  directory: Pick<ClusterDirectory, 'seen'>,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> => {
  for (const sinceMs = clock.monotonic(); ; await abortable(sleep(clock, INTERVAL_MS), signal)) {
    const older = directory.seen
      .values()
      .find(
        ({ presence, descriptor }) =>
          presence === 'alive' && descriptor?.version && isOlder(descriptor.version, BASE_RELEASE),
      );
    if (older === undefined) return;
    if (clock.monotonic() - sinceMs < REFUSAL_DELAY_MS) continue;
    throw new StartupError('PROTOCOL_MISMATCH', refusalBeside(describeLowMember(older.nodeId, older.descriptor!)));
  }
};
