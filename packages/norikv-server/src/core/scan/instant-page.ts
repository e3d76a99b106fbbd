// Reads a page at one instant without a snapshot (docs/rules.md, 10). Most scans fit into one page, and a snapshot
// would cost them more than their keys do.
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import type { ScanPage, ScanQuery } from '../../ports/kv.js';
import type { LogHistory } from '../../ports/log-history.js';
import type { ChangeWitness } from '../../ports/views.js';
import { execute, NotLocal, type PageContext, pageContextOf, pageOf, readOf, type ScanContext } from './scan.js';
import { isAvoided, readAroundDamage } from './scan-damage.js';
import { planScan } from './scan-plan.js';
import { type Merged, readMerged, type SkipBudget } from './scan-read.js';

/** A page that does not end its scan is read again in a snapshot, so a long count should give up soon. */
const SKIP_BUDGET: SkipBudget = { share: 1 / 8, maxMs: 25 };

export interface InstantPageContext extends ScanContext {
  readonly history: Pick<LogHistory, 'commitIndex'>;
}

/** Whether the caller will ask for no further page. */
export const endsScan = ({ limit, limitIsTotal }: ScanQuery, { nextToken, count, entries }: ScanPage): boolean =>
  nextToken.length === 0 || (limitIsTotal === true && limit > 0 && (count ?? entries.length) >= limit);

/** The group of all keys that the scan can return. Undefined: there may be several. */
export const onlyGroupOf = ({ prefix }: ScanQuery, { router }: ScanContext): GroupId | undefined =>
  router.groupCount === 1 ? groupIdAt(0) : router.groupOfPrefix(prefix);

/**
 * Reads a page whose keys are in one group. One cursor shows one state of that group, on whichever member.
 * @throws NodeError, `NOT_LEADER` if this member has lost the leadership meanwhile
 */
export const readPageOfGroup = async (
  group: GroupId,
  query: ScanQuery,
  context: InstantPageContext,
): Promise<ScanPage> => {
  const { store, router } = context;
  const page: PageContext = { ...pageContextOf(query, context), skipBudget: SKIP_BUDGET, isInstant: true };
  const hasTag = router.groupOfPrefix(query.prefix) !== undefined;
  const read = (): Promise<Merged> => {
    if (store.log.mayLead(group) && !isAvoided(group, query.consistency, store)) {
      const readOwn = (): Promise<Merged> => readMerged([group], { ...readOf(page, SKIP_BUDGET), isInstant: true });
      return whileConfirming(group, query, context, hasTag ? readOwn : () => context.admission.run(query, readOwn));
    }
    return execute(hasTag ? { kind: 'remoteGroup', group } : planScan(query, context), page);
  };
  return pageOf(await readAroundDamage(store, read), page.shape);
};

/**
 * Makes a read of the applied state linearizable. A leader that has applied all that it has committed needs the read
 * barrier only to confirm its term, so it reads meanwhile.
 */
const whileConfirming = async (
  group: GroupId,
  { consistency }: ScanQuery,
  { store, history }: InstantPageContext,
  read: () => Promise<Merged>,
): Promise<Merged> => {
  if (store.reads.withoutBarrier(consistency)(group)) return read();
  const term = store.log.leaderTerm(group);
  const applied = store.position(group);
  const hasAppliedAll = applied !== undefined && applied.term === term && applied.index === history.commitIndex(group);
  if (!hasAppliedAll) return store.reads.barrier(group).then(read);
  const [, merged] = await Promise.all([store.reads.barrier(group), read()]);
  // A barrier also succeeds on a replica that has become a follower, after it has caught up with the new leader.
  if (store.log.leaderTerm(group) !== term) throw store.log.notLeader(group);
  return merged;
};

/**
 * Reads an ordinary page of all groups from this member's storage. It shows one instant only if the witness finds its
 * range unchanged. Undefined: another member would have to serve a group.
 * @throws NodeError
 */
export const readLocalPage = async (
  query: ScanQuery,
  context: ScanContext,
  witness: ChangeWitness,
): Promise<ScanPage | undefined> => {
  const page: PageContext = { ...pageContextOf(query, context), skipBudget: SKIP_BUDGET, witness };
  try {
    return pageOf(await readAroundDamage(context.store, () => execute(planScan(query, context), page)), page.shape);
  } catch (error) {
    if (error instanceof NotLocal) return undefined;
    throw error;
  }
};

/** Whether {@link readLocalPage} is likely to succeed. */
export const mayReadLocally = (query: ScanQuery, context: ScanContext): boolean => {
  const plan = planScan(query, context);
  if (plan.kind === 'replicas') return plan.delegations.size === 0;
  return context.allGroups.every((group) => context.store.log.mayLead(group));
};
