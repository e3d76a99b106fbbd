// This node's part of a scan that another node puts together: of the groups that are asked for, those that it leads, and may read now.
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
import type { Router } from '../service/router.js';
import type { Store } from '../store/store.js';
import { readableGroups } from './local-scan-reader.js';
import { readMerged, SHARED_SKIP_BUDGET } from './scan-read.js';
import { ScanSlicer } from './scan-slicer.js';

/** Parts that are made at the same time. */
const PARTS_MAX = 256;
/** How long a group may take to tell whether it may be read; without it the part is made of the others. */
export const BARRIER_MS_MAX = 400;
const RETRY_AFTER_MS = 50;

/** What a scan needs to read the groups of this node. */
export interface PartContext {
  readonly router: Router;
  readonly store: Store;
  readonly peers: GroupPeers;
  readonly clock: Clock;
}

/**
 * Whether a node can say what is not in a group, however old the answer may be: it has a replica with something in it, or one from the
 * beginning. One that was added later knows nothing before it has caught up.
 */
export const hasReplica = (group: GroupId, store: Store, peers: GroupPeers): boolean =>
  store.isActive(group) || peers.initialHostsOf(group).includes(peers.nodeId);

/** Whether a node can answer a read of a group that may be as old as `maxStalenessMs`; 0: of any age. */
export const isFreshEnough = (group: GroupId, maxStalenessMs: number, store: Store, peers: GroupPeers): boolean =>
  maxStalenessMs > 0 ? store.reads.isFresh(group, maxStalenessMs) : hasReplica(group, store, peers);

/** Groups of a request that this node can speak for, as things stand. */
export const selectReadable = (
  groups: Iterable<GroupId>,
  { consistency, maxStalenessMs }: ReadFreshness,
  { store, peers }: PartContext,
  onBlank: (group: GroupId) => void,
): GroupId[] => {
  const readable: GroupId[] = [];
  for (const group of groups) {
    const isReadable =
      consistency === 'stale_ok' ? isFreshEnough(group, maxStalenessMs, store, peers) : store.mayLead(group);
    if (isReadable) readable.push(group);
    else if (store.isBlank(group)) onBlank(group);
  }
  return readable;
};

/** Makes a node's part. @throws NodeError `DEADLINE_EXCEEDED` and what reading throws */
export const readPart = async (request: PartRequest, context: PartContext): Promise<PartResponse> => {
  const { store, clock } = context;
  const { groups, consistency, limit, bytesMax, timeoutMs } = request;
  const deadlineMs = clock.monotonic() + timeoutMs;
  const { groupCount } = context.router;
  const blank = GroupSet.ofSize(groupCount);
  const known = GroupSet.ofSize(groupCount);
  for (const group of groups) if (group <= groupCount) known.add(group);
  const candidates = selectReadable(known, request, context, (group) => blank.add(group));
  const barrierTimeoutMs = Math.min(BARRIER_MS_MAX, timeoutMs / 2);
  const { readable } = await readableGroups(store, candidates, consistency, barrierTimeoutMs, clock);
  const served = GroupSet.ofSize(groupCount);
  for (const group of readable) served.add(group);
  const { entries, resume } = await readMerged(readable, {
    store,
    range: request,
    consistency,
    limits: { entries: limit, bytes: bytesMax },
    skipBudget: SHARED_SKIP_BUDGET,
    deadlineMs,
    clock,
    slicer: new ScanSlicer({ deadlineMs, signal: undefined }, clock),
  });
  return { served, blank, resume, entries };
};

/** Answers other nodes. */
export class ScanPartServer {
  readonly #context: PartContext;
  #running = 0;

  constructor(context: PartContext) {
    this.#context = context;
  }

  /** @throws NodeError, which travels */
  async handle(body: Uint8Array): Promise<Uint8Array> {
    if (this.#running >= PARTS_MAX) {
      const message = `This node makes ${this.#running} parts of scans already. Try again later.`;
      throw new NodeError('UNAVAILABLE', message, { retryAfterMs: RETRY_AFTER_MS });
    }
    let request: PartRequest;
    try {
      request = decodePartRequest(body);
    } catch (cause) {
      throw new NodeError('INVALID_ARGUMENT', 'The part of a scan that is asked for cannot be understood.', { cause });
    }
    const { limit, bytesMax } = request;
    if (limit < 1 || limit > LIMITS.scanLimitMax || bytesMax > LIMITS.scanPageBytesMax) {
      throw new NodeError('INVALID_ARGUMENT', `A part of ${limit} entries and ${bytesMax} bytes is beyond the limits.`);
    }
    this.#running++;
    try {
      return encodePartResponse(await readPart(request, this.#context));
    } finally {
      this.#running--;
    }
  }
}
