// Repeats the gossip join while it can still find a member: at the stored addresses of members that were not heard of
// since this start, and at the addresses of --join. It also repeats the join until this start is registered, to detect
// an id conflict.
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { StartupError } from '../../domain/startup-error.js';
import type { ClusterDirectory } from './cluster-directory.js';
import type { IdentityGuard } from './identity-guard.js';
import { Upkeep, type UpkeepParts } from './periodic-task.js';

const INTERVAL_MS = 1_000;
/** A member that is down may return at a new address, which only a name in --join leads to. */
const RETRY_GONE_MS = 10_000;

/** What a keeper is made of. */
export interface GossipKeeperParts extends UpkeepParts {
  readonly directory: ClusterDirectory;
  readonly guard: Pick<IdentityGuard, 'isConfirmed' | 'onIdConflict'>;
  readonly state: () => MetaState;
  readonly seeds: readonly string[];
}

export class GossipKeeper extends Upkeep {
  readonly #parts: GossipKeeperParts;
  #lastJoinMs: number;

  constructor(parts: GossipKeeperParts) {
    super(parts, 'Gossip', INTERVAL_MS);
    this.#parts = parts;
    this.#lastJoinMs = parts.clock.monotonic();
  }

  protected async look(): Promise<void> {
    const { clock, directory, guard, state, seeds } = this.#parts;
    const ids = [...state().nodes.keys()];
    const unheard = ids.filter((id) => directory.presence(id) === 'unknown');
    const isRetryDue = clock.monotonic() - this.#lastJoinMs >= RETRY_GONE_MS && ids.some((id) => directory.isGone(id));
    if (unheard.length === 0 && ids.length > 0 && guard.isConfirmed && !isRetryDue) return;
    this.#lastJoinMs = clock.monotonic();
    const wanted = seeds.length === 0 ? ids.filter((id) => id !== directory.nodeId) : unheard;
    const stored = wanted.flatMap((id) => directory.storedGossipOf(id) || []);
    await directory.membership?.join([...new Set([...stored, ...seeds])]).catch((error: unknown) => {
      if (error instanceof StartupError) guard.onIdConflict(error);
    });
  }
}
