// One page of an ordered scan over all shards (docs/rules.md, 10). Shards are hashed, so neighbours in key order lie in different groups, and
// their leaders on different nodes: the node that is asked reads the groups that it leads, has the other nodes read theirs at the same
// time, and merges what comes.
//
//   scan-range      which keys            scan-groups   what is read here       scan-merge, scan-heap   in order
//   scan-nearest    what a short page leaves unread
//   scan-expiry     which keys have expired           scan-read     reads again once an expiry is committed
//   scan-coverage   which groups          scan-part     for another node        scan-gathering          from other nodes
//
// Each key that is returned, or absent, is linearizable within the call: each group is read once, after the call has begun, by its leader.
// A page may end before its limit: where the part of another node does, since its groups would have to be read a second time.
// It also ends, possibly empty, when it has spent its time on deleted and expired keys.
import { LIMITS } from 'norikv-protocol';
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import type { ScanPage, ScanQuery } from '../../ports/kv.js';
import { freshnessProblem } from '../service/validation.js';
import { readableGroups } from './local-scan-reader.js';
import type { ScanAdmission } from './scan-admission.js';
import { ScanCoverage } from './scan-coverage.js';
import { type PartTemplate, ScanGathering } from './scan-gathering.js';
import type { Merged } from './scan-merge.js';
import { BARRIER_MS_MAX, isFreshEnough, type PartContext, selectReadable } from './scan-part.js';
import { encodeToken, NO_TOKEN, pageLimit, rangeOf, type ScanRange } from './scan-range.js';
import {
  type PageRead,
  readMerged,
  SHARED_SKIP_BUDGET,
  SINGLE_GROUP_SKIP_BUDGET,
  type SkipBudget,
} from './scan-read.js';
import { ScanSlicer } from './scan-slicer.js';

/** Up to this limit every node is asked for as much as the page can hold. */
const WHOLE_LIMIT_MAX = 128;
/** What a node is asked for at least, where it is asked for a share. */
const SHARE_BYTES_MIN = 256 * 1024;

/** What the coordinator of a scan needs. */
export interface ScanContext extends PartContext {
  readonly admission: ScanAdmission;
}

/** What the steps of one page share. */
interface PageContext extends ScanContext {
  readonly query: ScanQuery;
  readonly range: ScanRange;
  readonly limit: number;
  readonly slicer: ScanSlicer;
}

/**
 * Reads one page.
 * @throws NodeError `INVALID_ARGUMENT`, `UNAVAILABLE`, `RESOURCE_EXHAUSTED`, `DEADLINE_EXCEEDED`, `CANCELLED`; `NOT_LEADER` if the keys are of one shard, which
 * another node leads
 */
export const scanPage = async (query: ScanQuery, context: ScanContext): Promise<ScanPage> => {
  const problem = freshnessProblem(query.consistency, query.maxStalenessMs);
  if (problem !== undefined) throw problem;
  const limit = pageLimit(query.limit);
  const range = rangeOf(query);
  const page = { ...context, query, range, limit, slicer: new ScanSlicer(query, context.clock) };
  page.slicer.check();
  const { router, store, peers, admission } = context;
  const only = router.groupOfPrefix(query.prefix);
  if (only === undefined) {
    const groups = Array.from({ length: router.groupCount }, (_, groupIndex) => groupIdAt(groupIndex));
    return admission.run(query, () => readGroups(groups, page));
  }
  const { consistency, maxStalenessMs } = query;
  if (consistency === 'stale_ok') {
    if (!isFreshEnough(only, maxStalenessMs, store, peers)) return readGroups([only], page);
  } else if (consistency === 'linearizable' || !store.reads.leases()(only)) await store.reads.barrier(only);
  return pageOf(await readMerged([only], readOf(page, SINGLE_GROUP_SKIP_BUDGET)));
};

const readGroups = async (groups: readonly GroupId[], page: PageContext): Promise<ScanPage> => {
  const { query, router, store, peers, clock } = page;
  const { consistency } = query;
  const coverage = new ScanCoverage(groups, router.groupCount, peers);
  const own = selectReadable(groups, query, page, (group) => coverage.blank(group, peers.nodeId));
  const gathering = new ScanGathering(page, query, templateOf(page), coverage);
  try {
    gathering.request(own);
    const { readable, failure } = await readableGroups(store, own, consistency, BARRIER_MS_MAX, clock);
    if (failure !== undefined) gathering.noteFailure(failure);
    const merged = await readMerged(
      readable.filter((group) => coverage.serve(group)),
      readOf(page, SHARED_SKIP_BUDGET),
      () => gathering.finish(),
    );
    return pageOf(merged);
  } finally {
    gathering.close();
  }
};

const readOf = ({ query, range, limit, slicer, store, clock }: PageContext, skipBudget: SkipBudget): PageRead => ({
  store,
  range,
  consistency: query.consistency,
  limits: { entries: limit, bytes: LIMITS.scanPageBytesMax },
  skipBudget,
  deadlineMs: query.deadlineMs,
  clock,
  slicer,
});

/** What other nodes are asked for: of a large page their share and half as much again. */
const templateOf = ({ query, range, limit, peers }: PageContext): PartTemplate => {
  const share = Math.min(1, 1.5 / (peers.reachable().length + 1));
  const { scanPageBytesMax } = LIMITS;
  return {
    ...range,
    consistency: query.consistency,
    maxStalenessMs: query.maxStalenessMs,
    limit: limit <= WHOLE_LIMIT_MAX ? limit : Math.max(WHOLE_LIMIT_MAX, Math.ceil(limit * share)),
    bytesMax: Math.max(SHARE_BYTES_MIN, Math.ceil(scanPageBytesMax * share)),
  };
};

const pageOf = ({ entries, resume }: Merged): ScanPage => ({
  entries,
  nextToken: resume === undefined ? NO_TOKEN : encodeToken(resume),
});
