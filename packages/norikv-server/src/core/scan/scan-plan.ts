// Chooses where the groups of a page are read.
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import { hostOf } from '../../domain/cluster/hosts.js';
import type { ScanQuery } from '../../ports/kv.js';
import { isAvoided } from './scan-damage.js';
import { type CoordinatorContext, isFreshEnough } from './scan-part.js';

/** What a plan depends on. A *sibling* is another worker of this node. */
export interface PlanContext extends CoordinatorContext {
  /** By sibling whose part has timed out: until when no plan relies on it. */
  readonly avoidedUntilMs: Map<string, number>;
}

/** The groups that each sibling reads. */
export type Delegations = ReadonlyMap<string, readonly GroupId[]>;

export type ScanPlan =
  /** The prefix has a whole hash tag, and the local replica of its group serves it. */
  | { readonly kind: 'ownGroup'; readonly group: GroupId }
  /** The same, but the local replica is damaged or too stale, so another member reads the group. */
  | { readonly kind: 'remoteGroup'; readonly group: GroupId }
  /** This node reads all groups from its workers' replicas. Those in `followed` need a read index first. */
  | { readonly kind: 'replicas'; readonly followed: readonly GroupId[]; readonly delegations: Delegations }
  /** Each leader reads its groups. With `stale_ok`, any replica may. */
  | { readonly kind: 'leaders' };

/**
 * A plan decides only the cost of a page. The reader of each group checks that it may serve it, and the coordinator
 * requests the remaining groups from their leaders.
 * @throws NodeError `CORRUPTION` if no node can serve the group of a hash tag
 */
export const planScan = (query: ScanQuery, context: PlanContext): ScanPlan => {
  const { router, store, peers, leaders, clock, avoidedUntilMs } = context;
  const { consistency, maxStalenessMs } = query;
  const isStale = consistency === 'stale_ok';
  const only = router.groupOfPrefix(query.prefix);
  if (only !== undefined) {
    const isRemote =
      isAvoided(only, consistency, store) || (isStale && !isFreshEnough(only, maxStalenessMs, store, peers));
    return { kind: isRemote ? 'remoteGroup' : 'ownGroup', group: only };
  }
  // A node that reads its replicas caches all groups, instead of only those that it leads.
  const canCache = !store.storage.exceedsCache || ((query.keysOnly || query.countOnly) && store.storage.cachesKeys);
  if (!canCache && !isStale) return { kind: 'leaders' };
  if (store.storage.snapshots.emptied.size > 0) return { kind: 'leaders' };
  const nowMs = clock.monotonic();
  const followed: GroupId[] = [];
  const delegations = new Map<string, GroupId[]>();
  const isSibling = (id: string): boolean =>
    hostOf(id) === hostOf(peers.nodeId) && nowMs >= (avoidedUntilMs.get(id) ?? nowMs);
  let siblings: readonly string[] | undefined;
  for (let at = 0; at < router.groupCount; at++) {
    const group = groupIdAt(at);
    if (store.log.mayLead(group)) continue;
    if (store.isActive(group)) {
      followed.push(group);
      continue;
    }
    const members = peers.membersOf(group);
    if (members.includes(peers.nodeId)) continue;
    siblings ??= peers.reachable().filter(isSibling);
    const sibling = siblings.find((id) => members.includes(id));
    if (sibling === undefined) return { kind: 'leaders' };
    if (!delegations.has(sibling)) delegations.set(sibling, []);
    delegations.get(sibling)!.push(group);
    // A sibling that leads the group passes its own read barrier.
    if (members.length > 1 && leaders.leaderOf(group)?.nodeId !== sibling) followed.push(group);
  }
  return { kind: 'replicas', followed, delegations };
};
