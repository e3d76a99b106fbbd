import type { Clock } from 'nori-io';
import { earlierEnd, isBefore, keyAfter } from '../../core/backup/key-spans.js';
import { prefixEnd } from '../../core/scan/scan-range.js';
import { sleep } from '../../core/time/waiting.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import { compareKeys } from '../../domain/kv/scan-range.js';
import { NodeError } from '../../domain/node-error.js';
import { asClause } from '../../domain/punctuation.js';
import type { BackupSource } from '../../ports/backup.js';
import type { KeySpan, ReplicaPage, ReplicaReadResult } from '../../ports/salvage.js';
import type { KeyRow } from '../key-row.js';
import { type ClusterSurvey, surveyCluster } from '../recover/survey.js';
import { comparePositions, type GroupPlan, meetsEveryMajority, planSalvage } from './salvage-plan.js';

const PAGE_BYTES = 1024 * 1024;
/** How long after the survey the entries and transactions that were in flight may take to be applied. */
const SETTLE_MS = 3_000;
const RETRY_MS = 250;
const ATTEMPTS_MAX = 4;

const REFUSALS: Readonly<Record<Exclude<ReplicaReadResult['kind'], 'page'>, string>> = {
  unused: 'has no data',
  'no-state': 'has no data',
  diverged: 'has diverged',
};

/** Keys of one group that a salvage cannot vouch for. */
export interface SalvageGap extends KeySpan {
  readonly group: GroupId;
  /** `unreadable`: keys may be missing. `outdated`: they may also have older values, or have been deleted. */
  readonly kind: 'unreadable' | 'outdated';
  readonly reason: string;
}

type MemberPage = ReplicaPage & { readonly nodeId: string };

/** The first part of a span. */
interface Part {
  readonly rows: readonly KeyRow[];
  readonly end: Uint8Array | undefined;
  readonly gaps: readonly SalvageGap[];
}

/**
 * Reads what the replicas of a damaged cluster still have, group by group and in key order. It needs no quorum.
 *
 *  1. A survey finds the end of each group's log. A replica is *current* once it has applied that.
 *  2. Each page comes from the first current replica that can read all of it.
 *  3. Without one, the pages of all replicas are merged, and the span becomes a gap.
 *
 * Invariant: outside the gaps, the rows reflect every write that was acknowledged before the salvage began.
 */
export class Salvage {
  /** Grows while the rows are read. */
  readonly gaps: SalvageGap[] = [];
  readonly #source: BackupSource;
  readonly #clock: Clock;
  readonly #survey: ClusterSurvey;
  readonly #settledMs: number;
  /** The members that are no longer asked. */
  readonly #failures: Map<string, NodeError>;
  /** By group and reason: the index of the latest such gap. */
  readonly #latestGaps = new Map<string, number>();

  private constructor(source: BackupSource, clock: Clock, survey: ClusterSurvey) {
    this.#source = source;
    this.#clock = clock;
    this.#survey = survey;
    this.#settledMs = clock.monotonic() + SETTLE_MS;
    this.#failures = new Map(survey.failures);
  }

  static async begin(source: BackupSource, clock: Clock): Promise<Salvage> {
    return new Salvage(source, clock, await surveyCluster(source));
  }

  /** @throws NodeError if no member can be read any more */
  async *rows(prefix: Uint8Array): AsyncGenerator<KeyRow> {
    const end = prefixEnd(prefix);
    for (const plan of planSalvage(this.#survey)) {
      for (let start: Uint8Array | undefined = prefix; start !== undefined && isBefore(start, end);) {
        const part: Part = await this.#readPart(plan, { start, end });
        if (part.gaps.some(({ kind }) => kind === 'outdated') && this.#clock.monotonic() < this.#settledMs) {
          await sleep(this.#clock, RETRY_MS);
          continue;
        }
        for (const gap of part.gaps) this.#addGap(gap);
        yield* part.rows;
        start = part.end;
      }
    }
  }

  async #readPart(plan: GroupPlan, { start, end }: KeySpan): Promise<Part> {
    const pages: MemberPage[] = [];
    const reasons: string[] = [];
    const unused: string[] = [];
    for (const nodeId of plan.members) {
      const result = await this.#ask(nodeId, plan.group, { start, end });
      if (result instanceof NodeError) reasons.push(`${nodeId} failed (${asClause(result.message)})`);
      else if (result.kind === 'page') {
        const page = { ...result, nodeId };
        // A copy, because a gap would otherwise retain the whole response.
        end = earlierEnd(end, page.end && Uint8Array.from(page.end));
        if (!page.isDamaged && isCurrent(page, plan)) return this.#merge(plan, { start, end }, [page], []);
        pages.push(page);
        if (page.isDamaged) reasons.push(`${nodeId} is damaged`);
      } else {
        reasons.push(`${nodeId} ${REFUSALS[result.kind]}`);
        if (result.kind === 'unused') unused.push(nodeId);
      }
    }
    // Groups are created by their first request. A node that replaces a lost one is not among the initial replicas.
    if (plan.required.index <= 1 && meetsEveryMajority(plan.initial, unused)) return { rows: [], end, gaps: [] };
    return this.#merge(plan, { start, end }, pages, reasons);
  }

  /** Takes each key from the most current page that has it. None comes from a page that is older than an intact one. */
  #merge(plan: GroupPlan, span: KeySpan, pages: MemberPage[], reasons: string[]): Part {
    const { group, required, isConfirmed } = plan;
    const rows = new Map<string, KeyRow>();
    const locked = new Map<string, Uint8Array>();
    const gaps: SalvageGap[] = [];
    const outdated = (reason: string, keys: KeySpan = span): void =>
      void gaps.push({ group, ...keys, kind: 'outdated', reason });
    for (const page of pages.sort((a, b) => comparePositions(b.applied, a.applied))) {
      const added = page.rows.filter(({ key }) => isBefore(key, span.end) && !rows.has(keyText(key)));
      if (page.isDamaged && added.length === 0) continue;
      for (const row of added) rows.set(keyText(row.key), row);
      for (const { key, index } of page.prepared) {
        // A later prepare belongs to a transaction that was not acknowledged before the survey.
        if (index <= required.index && isBefore(key, span.end)) locked.set(keyText(key), Uint8Array.from(key));
      }
      if (!isCurrent(page, plan)) {
        outdated(`read from ${page.nodeId}, which has applied the log to ${page.applied.index} of ${required.index}`);
      }
      if (!page.isDamaged) break;
    }
    for (const key of locked.values()) {
      outdated('a transaction that writes this key may have committed', { start: key, end: keyAfter(key) });
    }
    if (pages.length > 0 && !isConfirmed) outdated('too few replicas have responded to rule out later writes');
    if (pages.length > 0 && this.#survey.layout.isReplaced) outdated('a restored cluster has replaced this one');
    if (pages.every(({ isDamaged }) => isDamaged)) {
      gaps.push({ group, ...span, kind: 'unreadable', reason: reasons.sort().join(', ') });
    }
    return { rows: [...rows.values()].sort((a, b) => compareKeys(a.key, b.key)), end: span.end, gaps };
  }

  async #ask(nodeId: string, group: GroupId, span: KeySpan): Promise<ReplicaReadResult | NodeError> {
    const { layout, survivors } = this.#survey;
    const read = { group, groupCount: layout.groupCount, ...span, bytesMax: PAGE_BYTES };
    for (let attempt = 1; !this.#failures.has(nodeId); attempt++) {
      try {
        return await this.#source.node(nodeId).readReplica(read);
      } catch (error) {
        if (!(error instanceof NodeError) || error.code === 'INVALID_ARGUMENT') throw error;
        // The member may still be able to read other spans.
        if (error.code === 'CORRUPTION') return error;
        if (attempt < ATTEMPTS_MAX) await sleep(this.#clock, attempt * RETRY_MS);
        else this.#failures.set(nodeId, error);
        if (survivors.keys().every((each) => this.#failures.has(each))) throw error;
      }
    }
    return this.#failures.get(nodeId)!;
  }

  /** Extends the previous gap with the same reason, if they adjoin. */
  #addGap(gap: SalvageGap): void {
    const name = `${gap.group} ${gap.reason}`;
    const at = this.#latestGaps.get(name) ?? -1;
    const previous = this.gaps[at];
    if (previous?.end && compareKeys(previous.end, gap.start) === 0) this.gaps[at] = { ...previous, end: gap.end };
    else this.#latestGaps.set(name, this.gaps.push(gap) - 1);
  }
}

const isCurrent = ({ applied }: ReplicaPage, { required }: GroupPlan): boolean =>
  comparePositions(applied, required) >= 0;
