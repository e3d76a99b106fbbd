import { LIMITS } from 'norikv-protocol';
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import type { ScanRange } from '../../domain/kv/read.js';
import type { ScanPage, ScanQuery } from '../../ports/kv.js';
import { freshnessProblem } from '../service/validation.js';
import { readableGroups } from './local-scan-reader.js';
import type { ScanAdmission } from './scan-admission.js';
import { ScanCoverage } from './scan-coverage.js';
import { type PartTemplate, ScanGathering } from './scan-gathering.js';
import type { Merged } from './scan-merge.js';
import { BARRIER_MS_MAX, isFreshEnough, type PartContext, selectReadable } from './scan-part.js';
import { encodeToken, NO_TOKEN, pageLimit, rangeOf } from './scan-range.js';
import {
  type PageRead,
  readMerged,
  SHARED_SKIP_BUDGET,
  SINGLE_GROUP_SKIP_BUDGET,
  type SkipBudget,
} from './scan-read.js';
import { ScanSlicer } from './scan-slicer.js';

/** Up to this limit, every node is asked for a whole page. */
const WHOLE_LIMIT_MAX = 128;
/** The smallest byte limit for a node that is asked for a share of the page. */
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
 * Reads one page of an ordered scan (docs/rules.md, 10).
 *
 * A prefix with a whole hash tag needs one group. Otherwise the keys are hashed over all groups, whose leaders are on
 * different nodes, and this node coordinates:
 *
 *  1. Resolve the query to a key range (scan-range.ts) and wait for admission (scan-admission.ts).
 *  2. Request the remote groups from the other nodes (scan-gathering.ts), each of which reads a part (scan-part.ts).
 *  3. Meanwhile pass the read barriers of the local groups and read them (local-scan-reader.ts).
 *  4. Once every group is covered (scan-coverage.ts), merge the runs (scan-merge.ts).
 *  5. If the page depends on an expiry that is not committed, commit it and reread the local groups (scan-read.ts).
 *
 * Invariants:
 *
 *  - Each group contributes one state to a page. Unless the scan is `stale_ok`, its leader read that state after the
 *    call began, so each key that is returned or absent is linearizable within the call.
 *  - A page may end before its limit. It ends where a remote part does, because continuing would read that part's
 *    groups twice. It also ends, possibly empty, when it has spent its time on deleted and expired keys.
 * @throws NodeError `INVALID_ARGUMENT`, `UNAVAILABLE`, `RESOURCE_EXHAUSTED`, `DEADLINE_EXCEEDED`, `CANCELLED`;
 * `NOT_LEADER` if the keys are in one shard whose group another node leads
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

/** For a large page, each node is asked for one and a half times its even share. */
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
