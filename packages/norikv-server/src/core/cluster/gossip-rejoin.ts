// Repeats the gossip join while it can still find a member: at the stored addresses of members that gossip has no
// record of, and at the addresses of --join. It also repeats the join until this start is registered, to detect an id
// conflict, or nodes that were restored from different plans.
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { StartupError } from '../../domain/startup-error.js';
import type { ClusterDirectory } from './cluster-directory.js';
import type { IdentityGuard } from './identity-guard.js';
import { mixedRestoreError } from './mixed-restore.js';
import { PeriodicTask, type PeriodicTaskDependencies } from './periodic-task.js';

const INTERVAL_MS = 1_000;
/** A member that is down may return at a new address, which only a name in --join leads to. */
const RETRY_GONE_MS = 10_000;
/** Nodes that start together find each other within this time. */
const MIXED_RESTORE_MS = 5_000;

export interface GossipRejoinDependencies extends PeriodicTaskDependencies {
  readonly directory: ClusterDirectory;
  readonly guard: Pick<IdentityGuard, 'isConfirmed' | 'onIdConflict'>;
  readonly state: () => MetaState;
  readonly seeds: readonly string[];
  readonly fail: (error: StartupError) => void;
}

export class GossipRejoin extends PeriodicTask {
  readonly #deps: GossipRejoinDependencies;
  #lastJoinMs: number;
  #mixedSinceMs: number | undefined;

  constructor(deps: GossipRejoinDependencies) {
    super(deps, 'The gossip join', INTERVAL_MS);
    this.#deps = deps;
    this.#lastJoinMs = deps.clock.monotonic();
  }

  protected async runOnce(): Promise<void> {
    const { clock, directory, guard, state, seeds } = this.#deps;
    const ids = [...state().nodes.keys()];
    const unseen = ids.filter((id) => id !== directory.nodeId && !directory.seen.has(id));
    const isRetryDue = clock.monotonic() - this.#lastJoinMs >= RETRY_GONE_MS && ids.some((id) => directory.isGone(id));
    if (unseen.length === 0 && ids.length > 0 && guard.isConfirmed && !isRetryDue) return;
    this.#lastJoinMs = clock.monotonic();
    const wanted = seeds.length === 0 ? ids.filter((id) => id !== directory.nodeId) : unseen;
    const stored = wanted.flatMap((id) => directory.storedGossipOf(id) || []);
    await directory.membership?.join([...new Set([...stored, ...seeds])]).catch((error: unknown) => {
      if (error instanceof StartupError) guard.onIdConflict(error);
    });
    this.#checkRestore();
  }

  #checkRestore(): void {
    const { clock, directory, state, fail } = this.#deps;
    const error = mixedRestoreError(directory, state());
    this.#mixedSinceMs = error && (this.#mixedSinceMs ?? clock.monotonic());
    if (error !== undefined && clock.monotonic() - this.#mixedSinceMs! >= MIXED_RESTORE_MS) fail(error);
  }
}
