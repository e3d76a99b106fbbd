import type { MemberId } from '../../domain/cluster/hosts.js';
import type { LeaderStanding } from '../../domain/cluster/leader-zones.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { FAILOVER_MS } from '../../domain/timing.js';
import { Cooldown } from './cooldown.js';

/** A preferred leader stays preferred through a shorter fault, such as its catch-up after a restart. */
const FAULT_MS = 10_000;
/** How long a member must be well after a fault before it gains leaderships. Each further fault doubles the time. */
const PROBATION = { minMs: 6_000, maxMs: 48_000, relapseMs: 10 * 60_000 };

/** `unknown`: it is up, but has not reported to this node. */
export type MemberHealth = 'well' | 'unknown' | 'unfit' | 'down';

interface History {
  incarnation: string;
  unwellSinceMs: number | undefined;
  readonly probation: Cooldown;
}

/**
 * Decides which members may lead, both for leader zones and for the host on which leaders are gathered.
 *
 * Following each member's present health would make leaders flap. For example, a node in the first zone crashes every
 * twenty seconds. It would get its groups back after each start, and each crash would cost a failover. So:
 *
 * 1. A member loses its groups only once it has been down for a failover, or unfit for {@link FAULT_MS}.
 * 2. After that, or after a restart, it is on probation, and gains no groups.
 * 3. A repeated fault doubles the probation, and costs the member its groups however short it was.
 *
 * Every node keeps this history, so that a new meta leader has it. It is lost with the process.
 */
export class LeaderStandings {
  readonly #histories = new Map<MemberId, History>();

  update({ nodes }: MetaState, nowMs: number, healthOf: (nodeId: MemberId) => MemberHealth): LeaderStanding {
    const fit: MemberId[] = [];
    const failed: MemberId[] = [];
    for (const id of this.#histories.keys()) if (!nodes.has(id)) this.#histories.delete(id);
    for (const { id, incarnation } of nodes.values()) {
      const history = this.#histories.get(id) ?? {
        incarnation,
        unwellSinceMs: undefined,
        probation: new Cooldown(PROBATION),
      };
      this.#histories.set(id, history);
      const health = healthOf(id);
      const isUnwell = health === 'down' || health === 'unfit';
      history.unwellSinceMs = isUnwell ? (history.unwellSinceMs ?? nowMs) : undefined;
      const hasFailed = nowMs - (history.unwellSinceMs ?? nowMs) >= (health === 'down' ? FAILOVER_MS : FAULT_MS);
      const hasRestarted = history.incarnation !== '' && history.incarnation !== incarnation;
      history.incarnation = incarnation;
      const { probation } = history;
      if (!probation.isRunning(nowMs)) {
        if (hasFailed || hasRestarted) probation.start(nowMs);
      } else if (isUnwell || hasRestarted) probation.extend(nowMs);
      const isOnProbation = probation.isRunning(nowMs);
      if (hasFailed || (isOnProbation && probation.isDoubled)) failed.push(id);
      else if (health === 'well' && !isOnProbation) fit.push(id);
    }
    return { fit, failed };
  }
}
