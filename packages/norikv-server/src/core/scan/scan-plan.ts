// Chooses where the groups of a page are read.
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import type { ScanQuery } from '../../ports/kv.js';
import { isAvoided } from './scan-damage.js';
import { isFreshEnough, type PartContext } from './scan-part.js';

export type ScanPlan =
  /** The prefix has a whole hash tag, and the local replica of its group serves it. */
  | { readonly kind: 'ownGroup'; readonly group: GroupId }
  /** The same, but the local replica is damaged or too stale, so another member reads the group. */
  | { readonly kind: 'remoteGroup'; readonly group: GroupId }
  /** This node reads all groups from its own replicas. Those in `followed` need a read index first. */
  | { readonly kind: 'replicas'; readonly followed: readonly GroupId[] }
  /** Each leader reads its groups. With `stale_ok`, any replica may. */
  | { readonly kind: 'leaders' };

/**
 * A plan decides only the cost of a page. The reader of each group checks that it may serve it, and the coordinator
 * requests the remaining groups from their leaders.
 * @throws NodeError `CORRUPTION` if no node can serve the group of a hash tag
 */
export const planScan = (query: ScanQuery, { router, store, peers }: PartContext): ScanPlan => {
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
  const followed: GroupId[] = [];
  for (let at = 0; at < router.groupCount; at++) {
    const group = groupIdAt(at);
    if (store.log.mayLead(group)) continue;
    if (store.isActive(group)) followed.push(group);
    else if (!peers.membersOf(group).includes(peers.nodeId)) return { kind: 'leaders' };
  }
  return { kind: 'replicas', followed };
};
