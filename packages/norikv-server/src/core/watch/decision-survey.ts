import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { Holder } from '../../domain/holders.js';
import type { TimedPosition } from '../../domain/kv/timed-position.js';
import type { GroupChanges, Skip } from '../../domain/peer-calls/read-changes.js';
import type { KeyRanges } from '../../domain/watch/key-ranges.js';
import { within } from '../time/waiting.js';
import type { LeaderConfirmations } from './leader-confirmations.js';
import type { ReplicaClient } from './replica-client.js';
import type { ResponseBudget } from './response-budget.js';

/** The other groups' transactions wait for the survey, so it gives up on a leader that takes longer. */
const READ_TIMEOUT_MS = 2_000;
/** The decisions that one read of a group lists, and those that a survey keeps. */
const LISTED_MAX = 1024;
const DECISIONS_MAX = 65_536;

export interface SurveyContext {
  readonly tail: { readonly leaders: Pick<LeaderConfirmations, 'leaderOf'> };
  readonly client: Pick<ReplicaClient, 'enqueue' | 'read'>;
  readonly budget: Pick<ResponseBudget, 'bytesMax' | 'isAmple'>;
  readonly clock: Clock;
}

/**
 * Finds the entries that a merge needs from the groups without a watched key (docs/rules.md, 32).
 *
 * Those are the decisions of transactions with a watched part. The part's resolve is in the log of a watched group, and
 * names its decision. So the survey reads ahead in the watched groups, up to a read barrier, and keeps only those names.
 *
 * For example, a watch of keys in groups 3 and 5 resumes, and group 7 has moved from index 100 to 9,000. Barriers in 3
 * and 5 then find no unresolved part, and their logs name only decision 4,711 of group 7. The watch reads that entry,
 * and skips the rest.
 *
 * Invariant: a part is prepared before its decision is proposed. So a run that began after a decision was applied finds
 * the part resolved, or fails.
 */
export class DecisionSurvey {
  readonly #context: SurveyContext;
  readonly #ranges: KeyRanges;
  readonly #holder: Holder;
  /** How far it has read each watched group. */
  readonly #positions: Map<GroupId, TimedPosition>;
  /** The indexes, by home. */
  readonly #decisions = new Map<GroupId, Set<number>>();
  #count = 0;

  /** @param positions the stream's, in all groups with a watched key */
  constructor(context: SurveyContext, ranges: KeyRanges, holder: Holder, positions: Map<GroupId, TimedPosition>) {
    this.#context = context;
    this.#ranges = ranges;
    this.#holder = holder;
    this.#positions = positions;
  }

  /** Resolves with whether it knows every needed decision that was applied before the call. One call at a time. */
  async run(): Promise<boolean> {
    const byLeader = Map.groupBy(this.#positions.keys(), (group) => this.#context.tail.leaders.leaderOf(group));
    const results = await Promise.all(
      Array.from(byLeader, ([nodeId, groups]) => nodeId !== undefined && this.#readToBarriers(nodeId, groups)),
    );
    return !results.includes(false);
  }

  /** @param throughIndex was applied in the group before a successful run began */
  skipOf(group: GroupId, afterIndex: number, throughIndex: number): Skip {
    const isAhead = (index: number): boolean => index > afterIndex && index <= throughIndex;
    const except = [...(this.#decisions.get(group) ?? [])].filter(isAhead).sort((a, b) => a - b);
    if (except.length <= LISTED_MAX) return { throughIndex, except };
    return { throughIndex: except[LISTED_MAX]! - 1, except: except.slice(0, LISTED_MAX) };
  }

  async #readToBarriers(nodeId: string, groups: readonly GroupId[]): Promise<boolean> {
    const barriers = new Map<GroupId, number>();
    for (let due = groups; due.length > 0;) {
      const results = await this.#read(nodeId, due, barriers.size === 0);
      if (results?.length !== due.length || this.#count > DECISIONS_MAX) return false;
      for (const result of results) {
        const { group, status, appliedIndex, isSettled } = result;
        if (status !== 'ok' || !(barriers.has(group) || isSettled)) return false;
        if (!barriers.has(group)) barriers.set(group, appliedIndex);
        this.#note(result);
      }
      due = due.filter((group) => this.#positions.get(group)!.index < barriers.get(group)!);
    }
    return true;
  }

  #note({ group, position, entries }: GroupChanges): void {
    this.#positions.set(group, position);
    for (const { changes } of entries) {
      for (const { part } of changes) {
        if (part === undefined || part.isCopy || this.#positions.has(part.home)) continue;
        this.#decisions.getOrInsertComputed(part.home, () => new Set()).add(part.decisionIndex);
        this.#count++;
      }
    }
  }

  #read(nodeId: string, due: readonly GroupId[], confirm: boolean): Promise<readonly GroupChanges[] | undefined> {
    const { client, budget, clock } = this.#context;
    const groups = due.map((group) => ({ group, after: this.#positions.get(group), confirm }));
    const request = { waitMs: 0, bytesMax: budget.bytesMax(this.#holder), ranges: this.#ranges, parts: true, groups };
    const read = new Promise<readonly GroupChanges[] | undefined>((resolve) => {
      const readFrom = (): Promise<void> =>
        client.read(nodeId, request, budget.isAmple ? Infinity : 0).then(resolve, () => resolve(undefined));
      client.enqueue(nodeId, { holder: this.#holder, readFrom });
    });
    return within(clock, READ_TIMEOUT_MS, read);
  }
}
