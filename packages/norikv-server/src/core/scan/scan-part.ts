// Reads this node's part of a page for a coordinator: the requested groups that it leads and may read now, and those
// whose read index comes with the request and is applied here.

import type { Clock } from 'nori-io';
import { LIMITS } from 'norikv-protocol';
import type { GroupId } from '../../domain/cluster/groups.js';
import { NodeError } from '../../domain/node-error.js';
import {
  decodePartRequest,
  encodePartResponse,
  GroupSet,
  type PartRequest,
  type PartResponse,
} from '../../domain/peer-calls/scan-part.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { ReadFreshness } from '../../ports/kv.js';
import type { LeaderLocator } from '../leaders/leader-locator.js';
import type { Router } from '../requests/router.js';
import type { Store } from '../store/store.js';
import { barrierWaitMs, OwnGroups } from './own-groups.js';
import { shareOf } from './part-limits.js';
import { followable, ReplicaCatchUp } from './replica-catch-up.js';
import { isAvoided, readAroundDamage } from './scan-damage.js';
import { LeaderNeeded, readMerged, SHARED_SKIP_BUDGET } from './scan-read.js';
import { ScanSlicer } from './scan-slicer.js';

/** The number of parts that a node reads at once. */
const PARTS_MAX = 256;
const RETRY_AFTER_MS = 50;

/** What a scan needs to read the groups of this node. */
export interface PartContext {
  readonly router: Router;
  readonly store: Store;
  readonly peers: GroupPeers;
  readonly clock: Clock;
}

/** What the node that coordinates a page needs. */
export interface CoordinatorContext extends PartContext {
  readonly leaders: LeaderLocator;
}

/**
 * Whether this node may serve a stale read of a group: its replica has applied state, or is an initial one. A replica
 * that was added later would report every key as absent until it has caught up.
 */
export const hasReplica = (group: GroupId, store: Store, peers: GroupPeers): boolean =>
  store.isActive(group) ||
  (!store.storage.snapshots.emptied.has(group) && peers.initialMembersOf(group).includes(peers.nodeId));

/** Whether this node may serve a stale read within `maxStalenessMs`. 0: no bound. */
export const isFreshEnough = (group: GroupId, maxStalenessMs: number, store: Store, peers: GroupPeers): boolean =>
  maxStalenessMs > 0 ? store.reads.isFresh(group, maxStalenessMs) : hasReplica(group, store, peers);

/** Returns the groups that this node appears able to serve, and reports those that it never had to `onBlank`. */
export const selectReadable = (
  groups: Iterable<GroupId>,
  { consistency, maxStalenessMs }: ReadFreshness,
  { store, peers }: PartContext,
  onBlank: (group: GroupId) => void,
): GroupId[] => {
  const readable: GroupId[] = [];
  for (const group of groups) {
    const isReadable =
      consistency === 'stale_ok' ? isFreshEnough(group, maxStalenessMs, store, peers) : store.log.mayLead(group);
    if (isReadable && !isAvoided(group, consistency, store)) readable.push(group);
    // A coordinator whose meta state lags may take this node for the initial replica that it has replaced.
    else if (store.isBlank(group) && peers.initialMembersOf(group).includes(peers.nodeId)) onBlank(group);
  }
  return readable;
};

/**
 * Reads this node's part.
 * @throws NodeError `DEADLINE_EXCEEDED`, and the errors of reading
 */
export const readPart = (request: PartRequest, context: PartContext): Promise<PartResponse> =>
  readAroundDamage(context.store, () => readPartOnce(request, context)).catch((error: unknown) => {
    if (error instanceof LeaderNeeded) return readPart({ ...request, indexes: [] }, context);
    throw error;
  });

const readPartOnce = async (request: PartRequest, context: PartContext): Promise<PartResponse> => {
  const { store, clock } = context;
  const { groups, consistency, limit, bytesMax, timeoutMs, keysOnly, withExpiry } = request;
  const deadlineMs = clock.monotonic() + timeoutMs;
  const { groupCount } = context.router;
  const blank = GroupSet.ofSize(groupCount);
  const known = GroupSet.ofSize(groupCount);
  for (const group of groups) if (group <= groupCount) known.add(group);
  const candidates = selectReadable(known, request, context, (group) => blank.add(group));
  const barriers = new OwnGroups(store, candidates, consistency, Math.min(barrierWaitMs(store), timeoutMs / 2), clock);
  await barriers.confirmed;
  const own = barriers.readable();
  const followed = followable(store, request.indexes ?? []).filter(
    ({ group }) => known.has(group) && !own.includes(group),
  );
  const readable = [...own, ...followed.map(({ group }) => group)];
  const served = GroupSet.ofSize(groupCount);
  for (const group of readable) served.add(group);
  const keysMax = request.isShare ? shareOf(limit, readable.length / groupCount) : limit;
  const { entries, resume } = await readMerged(readable, {
    store,
    followed,
    range: request,
    consistency,
    maxStalenessMs: request.maxStalenessMs,
    // A page of one hash tag is requested like this when the coordinator's own replica is damaged.
    isInstant: own.length === 1 && known.size === 1,
    shape: { content: keysOnly ? 'keys' : 'values', withExpiry, keysMax, bytesMax },
    skipBudget: SHARED_SKIP_BUDGET,
    deadlineMs,
    clock,
    slicer: new ScanSlicer({ deadlineMs, signal: undefined }, clock),
  });
  return { served, blank, resume, entries };
};

/** Serves the part requests of other nodes. */
export class ScanPartServer {
  readonly #context: PartContext;
  readonly #catchUp: ReplicaCatchUp;
  #running = 0;

  constructor(context: PartContext) {
    this.#context = context;
    this.#catchUp = new ReplicaCatchUp(context.store, context.clock);
  }

  /** @throws NodeError, which is sent to the caller */
  async handle(body: Uint8Array): Promise<Uint8Array> {
    if (this.#running >= PARTS_MAX) {
      const message = `This node is already serving ${this.#running} scan requests from other nodes. Retry later.`;
      throw new NodeError('UNAVAILABLE', message, { retryAfterMs: RETRY_AFTER_MS });
    }
    let request: PartRequest;
    try {
      request = decodePartRequest(body);
    } catch (cause) {
      throw new NodeError('INVALID_ARGUMENT', 'Cannot decode the scan request of another node.', { cause });
    }
    const { limit, bytesMax } = request;
    if (limit < 1 || limit > LIMITS.scanLimitMax || bytesMax > LIMITS.scanPageBytesMax) {
      throw new NodeError('INVALID_ARGUMENT', `A scan of ${limit} entries and ${bytesMax} bytes exceeds the limits.`);
    }
    this.#running++;
    try {
      if (request.indexes !== undefined) await this.#catchUp.wait(request.indexes);
      return encodePartResponse(await readPart(request, this.#context));
    } finally {
      this.#running--;
    }
  }
}
