import { LIMITS } from 'norikv-protocol';
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import type { SharedByUsers } from '../../domain/holders.js';
import type { ScanRange } from '../../domain/kv/read.js';
import type { ReadIndex } from '../../domain/peer-calls/read-indexes.js';
import { LEADER_WAIT_MS } from '../../domain/timing.js';
import type { ScanPage, ScanQuery } from '../../ports/kv.js';
import type { ChangeWitness } from '../../ports/views.js';
import type { Refusals } from '../admission/refusals.js';
import { freshnessProblem } from '../requests/validation.js';
import { within } from '../time/waiting.js';
import { FollowerReads } from './follower-reads.js';
import { barrierWaitMs, OwnGroups } from './own-groups.js';
import type { PageShape } from './page-builder.js';
import { partBytesMax, SMALL_PAGE_MAX } from './part-limits.js';
import { followable } from './replica-catch-up.js';
import { ScanAdmission } from './scan-admission.js';
import { ScanCoverage } from './scan-coverage.js';
import { readAroundDamage } from './scan-damage.js';
import { type PartTemplate, ScanGathering } from './scan-gathering.js';
import { blockedAfterMs } from './scan-locks.js';
import { type CoordinatorContext, selectReadable } from './scan-part.js';
import { type Delegations, type PlanContext, planScan, type ScanPlan } from './scan-plan.js';
import { encodeToken, NO_TOKEN, pageLimit, rangeOf } from './scan-range.js';
import {
  LeaderNeeded,
  type Merged,
  type PageRead,
  readMerged,
  SHARED_SKIP_BUDGET,
  SINGLE_GROUP_SKIP_BUDGET,
  type SkipBudget,
} from './scan-read.js';
import { ScanSlicer } from './scan-slicer.js';

/** How long scans read through the leaders after the part of a sibling has timed out. */
const SIBLING_AVOIDED_MS = 5_000;
/** Small pages mostly wait for the siblings, and those that run together share their socket writes. */
const DELEGATING_MAX = 16;
/** With more siblings, so many pages of each would exceed the parts that a worker reads at once. */
const DELEGATING_SIBLINGS_MAX = 11;

/** What the coordinator of a scan needs. */
export interface ScanContext extends PlanContext {
  readonly followerReads: FollowerReads;
  readonly allGroups: readonly GroupId[];
  readonly admission: ScanAdmission;
  readonly delegatingAdmission: ScanAdmission;
}

/** Adds the state that the scans of one node share. */
export const scanContextOf = <Context extends CoordinatorContext & SharedByUsers>(
  context: Context,
  refusals: Refusals,
): Context & ScanContext => ({
  ...context,
  allGroups: Array.from({ length: context.router.groupCount }, (_, at) => groupIdAt(at)),
  admission: new ScanAdmission(context.clock, refusals, context),
  delegatingAdmission: new ScanAdmission(context.clock, refusals, context, DELEGATING_MAX),
  followerReads: new FollowerReads(context),
  avoidedUntilMs: new Map(),
});

/** What the steps of one page share. */
export interface PageContext {
  readonly context: ScanContext;
  readonly query: ScanQuery;
  readonly range: ScanRange;
  readonly shape: PageShape;
  readonly slicer: ScanSlicer;
  /** Set once the scan has a slot. */
  readonly admission?: ScanAdmission;
  /** For the local groups. Default: {@link SHARED_SKIP_BUDGET}. */
  readonly skipBudget?: SkipBudget;
  /** Whether the page has one group, which it must show at a single instant. Default: false. */
  readonly isInstant?: boolean;
  /** Sees the keys that the page passes. With it, the page throws {@link NotLocal} instead of asking another member. */
  readonly witness?: ChangeWitness;
}

/** This member cannot read all groups of the page itself. */
export class NotLocal extends Error {}

/** What lets this node read groups. */
interface Replicas {
  /** For the groups that it leads. Undefined: their barriers have not begun. */
  readonly own?: OwnGroups | undefined;
  readonly indexes: readonly ReadIndex[];
  readonly delegations: Delegations;
}

const LEADERS_ONLY: Replicas = { indexes: [], delegations: new Map() };

/**
 * Reads one page of an ordered scan (docs/rules.md, 10).
 *
 * Keys are hashed to groups, so neighbours in key order are anywhere: the next 50 keys after `user/a` can be in all 24
 * groups, with leaders on every node. Reading one group after the other would not give them in order. Reading the local
 * replicas as they are could miss acknowledged writes. So a page takes the next keys of every group, from a replica
 * that is proven current, and merges them.
 *
 * For example, n1 of three nodes serves that page. It asks the two other nodes for the *read indexes* of the groups
 * that they lead, which are their commit indexes, confirmed by a lease or a quorum. It waits until its own replicas
 * have applied those, and then merges all 24 groups from its own disk. In a cluster of nine it lacks most replicas, so
 * each other leader sends a *part*: the first keys of its groups. A *sibling* is another worker of the same node.
 *
 * {@link planScan} chooses where the groups are read. A prefix with a whole hash tag needs one group. Otherwise the
 * keys are hashed over all groups, and this node coordinates:
 *
 *  1. Resolve the query to a key range (scan-range.ts), and begin the barriers of the groups led here (own-groups.ts).
 *  2. With the plan `replicas`, get read indexes from the other leaders (follower-reads.ts). A group is local if this
 *     worker leads it or has applied its read index. The node's other workers get the indexes of their groups.
 *  3. Take a slot (scan-admission.ts), and request the other groups from those workers or the leaders
 *     (scan-gathering.ts). Each reads a part (scan-part.ts). Wait for them without the slot.
 *  4. Meanwhile capture the local groups (local-scan-reader.ts).
 *  5. Once every group is covered (scan-coverage.ts), merge the keys (scan-merge.ts).
 *  6. If the page depends on an expiry that is not committed, commit it and reread the local groups (scan-read.ts).
 *     If it depends on a prepared transaction, wait for that without the slot, and do the same (scan-locks.ts).
 *  7. Read the local values that the page returns (page-builder.ts).
 *
 * The page starts over from step 3 if that expiry or transaction is in a group that another node leads, or if a node's
 * share of a small page was too small (part-limits.ts). Each happens at most once. It is planned again when
 * it finds a local replica damaged, and then requests that group from the other nodes (scan-damage.ts).
 *
 * Invariants:
 *
 *  - Each group contributes one state to a page. Unless the scan is `stale_ok`, that state contains every write that
 *    was acknowledged before the call, so each key that is returned or absent is linearizable within the call.
 *  - A page may end before its limit. It ends where a remote part does, because continuing would read that part's
 *    groups twice. It also ends, possibly empty, when it has spent its time on deleted and expired keys.
 * @throws NodeError `INVALID_ARGUMENT`, `UNAVAILABLE`, `RESOURCE_EXHAUSTED`, `DEADLINE_EXCEEDED`, `CANCELLED`;
 * `NOT_LEADER` if the keys are in one shard whose group another node leads; `CORRUPTION` if it needs data that no replica can read
 */
export const scanPage = async (query: ScanQuery, context: ScanContext): Promise<ScanPage> => {
  const page = pageContextOf(query, context);
  return pageOf(await readAroundDamage(context.store, () => execute(planScan(query, context), page)), page.shape);
};

/** @throws NodeError `INVALID_ARGUMENT`, `DEADLINE_EXCEEDED`, `CANCELLED` */
export const pageContextOf = (query: ScanQuery, context: ScanContext): PageContext => {
  const problem = freshnessProblem(query.consistency, query.maxStalenessMs);
  if (problem !== undefined) throw problem;
  const shape = shapeOf(query);
  const range = rangeOf(query);
  const page = { context, query, range, shape, slicer: new ScanSlicer(query, context.clock) };
  page.slicer.check();
  return page;
};

export const execute = (plan: ScanPlan, page: PageContext): Promise<Merged> => {
  const { store, allGroups } = page.context;
  switch (plan.kind) {
    case 'ownGroup':
      return readOwnGroup(plan.group, page);
    case 'remoteGroup':
      return readGroups([plan.group], page, LEADERS_ONLY);
    case 'leaders':
      // The barriers of this member should overlap with the calls to the others.
      return readAllGroups(
        page,
        [],
        LEADERS_ONLY.delegations,
        allGroups.every((group) => store.log.mayLead(group)),
      );
    case 'replicas':
      return readAllGroups(page, plan.followed, plan.delegations, true);
  }
};

const readAllGroups = (
  page: PageContext,
  followed: readonly GroupId[],
  delegations: Delegations,
  confirmsFirst: boolean,
): Promise<Merged> => {
  const { query, shape, context } = page;
  const { allGroups, followerReads, clock } = context;
  const { consistency } = query;
  const hasFewSiblings = delegations.size > 0 && delegations.size <= DELEGATING_SIBLINGS_MAX;
  const admission = hasFewSiblings && shape.keysMax <= SMALL_PAGE_MAX ? context.delegatingAdmission : context.admission;
  let own: OwnGroups | undefined;
  let indexes: readonly ReadIndex[] = [];
  const prepare = (): Promise<unknown> | undefined => {
    if (consistency === 'stale_ok') return undefined;
    if (!query.confirmed) own = confirm(selectReadable(allGroups, query, context, noop), page);
    if (followed.length === 0) return confirmsFirst ? own?.confirmed : undefined;
    // Half of the remaining time is left for requesting the groups from their leaders instead.
    const waitMs = Math.min(LEADER_WAIT_MS, (query.deadlineMs - clock.monotonic()) / 2);
    return within(clock, waitMs, followerReads.join(consistency, followed)).then((found = []) => {
      indexes = found;
      return own?.confirmed;
    });
  };
  const read = async (): Promise<Merged> => {
    const merged = await readGroups(allGroups, { ...page, admission }, { own, indexes, delegations });
    admission.notePage(shape.keysMax, merged.count);
    return merged;
  };
  return admission.run(query, read, prepare);
};

const confirm = (groups: readonly GroupId[], { query, context: { store, clock } }: PageContext): OwnGroups =>
  new OwnGroups(store, groups, query.consistency, barrierWaitMs(store), clock);

const noop = (): void => {};

type ShapeOptions = Pick<ScanQuery, 'limit' | 'keysOnly' | 'countOnly' | 'withExpiry'>;

export const shapeOf = ({ limit, keysOnly, countOnly, withExpiry }: ShapeOptions): PageShape => ({
  content: countOnly ? 'count' : keysOnly ? 'keys' : 'values',
  withExpiry: withExpiry === true && !countOnly,
  keysMax: countOnly && limit === 0 ? Number.POSITIVE_INFINITY : pageLimit(limit),
  bytesMax: LIMITS.scanPageBytesMax,
});

const readOwnGroup = async (only: GroupId, page: PageContext): Promise<Merged> => {
  const { reads } = page.context.store;
  const { consistency, confirmed } = page.query;
  if (consistency !== 'stale_ok' && !confirmed && !reads.withoutBarrier(consistency)(only)) await reads.barrier(only);
  return readMerged([only], { ...readOf(page, SINGLE_GROUP_SKIP_BUDGET), isInstant: true });
};

/** @param asksWhole whether each node is asked for a whole page instead of its share */
const readGroups = async (
  groups: readonly GroupId[],
  page: PageContext,
  replicas: Replicas,
  asksWhole = groups.length === 1,
): Promise<Merged> => {
  const { query, range, shape, context } = page;
  const limit = Math.min(shape.keysMax, LIMITS.scanLimitMax);
  const { router, store, peers, clock } = context;
  const { consistency, maxStalenessMs } = query;
  const coverage = new ScanCoverage(groups, router.groupCount, peers);
  const own = selectReadable(groups, query, context, (group) => coverage.blank(group, peers.nodeId));
  const { indexes, delegations } = replicas;
  const usable = followable(store, indexes);
  if (page.witness && own.length + usable.length < groups.length) throw new NotLocal();
  const partCount = (delegations.size || peers.reachable().length) + 1;
  const limits = { limit, bytesMax: partBytesMax(partCount), isShare: !asksWhole };
  const { withExpiry } = shape;
  const keysOnly = shape.content !== 'values';
  const template: PartTemplate = { consistency, maxStalenessMs, withExpiry, keysOnly, ...range, ...limits };
  const gathering = new ScanGathering(context, query, template, coverage);
  const outsideSlot = <T>(wait: Promise<T>): Promise<T> => {
    const { admission } = page;
    if (admission === undefined) return wait;
    const isLink = delegations.size === 0 && admission.mayWaitOutside(shape.keysMax);
    const afterMs = isLink ? 0 : blockedAfterMs(store, coverage.open, range);
    return afterMs === undefined ? wait : admission.whileBlocked(wait, afterMs);
  };
  let merged: Merged | undefined;
  try {
    const assigned = [...own, ...usable.map(({ group }) => group)];
    for (const [sibling, its] of delegations) {
      const avoid = (): void => void context.avoidedUntilMs.set(sibling, clock.monotonic() + SIBLING_AVOIDED_MS);
      gathering.delegate(sibling, its, indexes, avoid);
      assigned.push(...its);
    }
    gathering.request(assigned);
    const barriers = query.confirmed ? undefined : (replicas.own ?? confirm(own, page));
    if (barriers?.isPending) await outsideSlot(barriers.confirmed!);
    if (barriers?.failure !== undefined) gathering.noteFailure(barriers.failure);
    const readable = barriers?.readable(own) ?? own;
    // A replica may have been removed during the wait.
    const followed = followable(store, usable);
    const local = [...readable, ...followed.map(({ group }) => group)].filter((group) => coverage.serve(group));
    if (page.witness && local.length < groups.length) throw new NotLocal();
    if (local.length < groups.length && query.confirmed) query.confirmed.isLocal = false;
    // A follower cannot wait for a lock. It leaves such a page to the leader.
    const isInstant = page.isInstant === true && readable.length === 1;
    merged = await readMerged(
      local,
      { ...readOf(page, page.skipBudget ?? SHARED_SKIP_BUDGET, followed), isInstant },
      () => (coverage.openCount > 0 ? outsideSlot(gathering.finish()) : gathering.finish()),
    );
  } catch (error) {
    if (!(error instanceof LeaderNeeded)) throw error;
  } finally {
    gathering.close();
  }
  if (merged === undefined) return readGroups(groups, page, LEADERS_ONLY, asksWhole);
  const isShort = merged.count < limit && gathering.wasFullAt(merged.resume);
  return isShort && !asksWhole && limit <= SMALL_PAGE_MAX ? readGroups(groups, page, replicas, true) : merged;
};

export const readOf = (
  { query, range, shape, slicer, admission, witness, context: { store, clock } }: PageContext,
  skipBudget: SkipBudget,
  followed: readonly ReadIndex[] = [],
): PageRead => ({
  store,
  range,
  consistency: query.consistency,
  maxStalenessMs: query.maxStalenessMs,
  shape,
  skipBudget,
  deadlineMs: query.deadlineMs,
  clock,
  slicer,
  admission,
  witness,
  followed,
});

export const pageOf = ({ entries, count, resume }: Merged, { content }: PageShape): ScanPage => {
  const nextToken = resume === undefined ? NO_TOKEN : encodeToken(resume);
  return content === 'count' ? { entries, nextToken, count } : { entries, nextToken };
};
