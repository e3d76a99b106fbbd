import { mustAscend } from 'nori-observe/invariants';
import type { RaftError } from '../../errors.js';
import { none, withLast } from '../../short-list.js';
import type { EntryId } from '../../types.js';
import type { Applied, ProposalOutcome } from '../raft-group.js';
import { outcomeUnknown, proposalLost, timedOut } from './request-errors.js';
import { type ProposalTimeline, Timelines } from './timelines.js';
import { rejectExpired, unexpired, type Waiting } from './waiter.js';

interface Proposal<Result> {
  /** Emptied once the proposal is appended. */
  data: Uint8Array;
  readonly waiter: Waiting<Applied<Result>>;
  /** When it was proposed. */
  readonly sinceMs: number;
  /** Of its entry; 0 until it is appended. */
  term: number;
  index: number;
}

/** A waiter without a promise. Its callbacks run synchronously when it is settled. */
export class DirectWaiter<Result> implements Waiting<Applied<Result>> {
  readonly deadlineMs: number;
  settled = false;
  sent = false;
  /** Dropped once it is settled. The queue keeps settled waiters for a while, and this may hold large requests. */
  #outcome: ProposalOutcome<Result> | undefined;

  constructor(deadlineMs: number, outcome: ProposalOutcome<Result>) {
    this.deadlineMs = deadlineMs;
    this.#outcome = outcome;
  }

  get timeline(): ProposalTimeline | undefined {
    return this.#outcome?.timeline;
  }

  resolve({ result }: Applied<Result>): void {
    this.#settle()?.applied(result);
  }

  reject(error: unknown): void {
    this.#settle()?.failed(error as Error);
  }

  #settle(): ProposalOutcome<Result> | undefined {
    const outcome = this.#outcome;
    this.#outcome = undefined;
    this.settled = true;
    return outcome;
  }
}

const NO_DATA = new Uint8Array(0);

/** A group's proposals: first queued for the next Ready cycle, then appended and waiting to be applied. */
export class ProposalQueue<Result> {
  #queued: readonly Proposal<Result>[] = none();
  /** Ordered by index. */
  #appended: readonly Proposal<Result>[] = none();
  #head = 0;
  queuedBytes = 0;
  /** Created when the first traced proposal is appended. */
  timelines: Timelines | undefined;
  readonly #onApplied: (sinceMs: number) => void;

  /** @param onApplied called with the start time of each applied proposal */
  constructor(onApplied: (sinceMs: number) => void) {
    this.#onApplied = onApplied;
  }

  get hasQueued(): boolean {
    return this.#queued.length > 0;
  }

  get pending(): number {
    return this.#queued.length + this.#appended.length - this.#head;
  }

  push(data: Uint8Array, waiter: Waiting<Applied<Result>>, sinceMs: number): void {
    this.#queued = withLast(this.#queued, { data, waiter, sinceMs, term: 0, index: 0 });
    this.queuedBytes += data.length;
  }

  /**
   * Passes the queued proposals as one batch to `propose`, which returns the ID of the last entry or throws.
   * @returns the bytes that left the queue
   */
  append(propose: (data: readonly Uint8Array[]) => EntryId): number {
    const queued = this.#queued;
    this.#queued = none();
    const bytes = this.queuedBytes;
    this.queuedBytes = 0;
    let data: readonly Uint8Array[] = none();
    for (let i = 0; i < queued.length; i++) if (!queued[i]!.waiter.settled) data = withLast(data, queued[i]!.data);
    if (data.length === 0) return bytes;
    try {
      const { term, index } = propose(data);
      let next = index - data.length + 1;
      const isBack = this.#appended.length > 0 && this.#appended[this.#appended.length - 1]!.index >= next;
      for (let i = 0; i < queued.length; i++) {
        const proposal = queued[i]!;
        if (proposal.waiter.settled) continue;
        proposal.waiter.sent = true;
        proposal.data = NO_DATA;
        proposal.term = term;
        proposal.index = next++;
        const { timeline } = proposal.waiter;
        if (timeline !== undefined) {
          this.timelines ??= new Timelines();
          this.timelines.add(proposal.index, timeline);
        }
        this.#appended = withLast(this.#appended, proposal);
      }
      if (isBack) this.#sort();
    } catch (error) {
      for (const { waiter } of queued) waiter.reject(error);
    }
    return bytes;
  }

  /** Resolves the proposal of entry (term, index). Other proposals at or before that index are lost. */
  applied(term: number, index: number, result: Result): void {
    const appended = this.#appended;
    while (this.#head < appended.length) {
      const next = appended[this.#head]!;
      if (next.index > index) break;
      this.#head++;
      if (next.index === index && next.term === term) {
        this.#onApplied(next.sinceMs);
        next.waiter.resolve({ term, index, result });
      } else next.waiter.reject(proposalLost());
    }
    this.#trim();
  }

  /** Drops settled proposals, so that idle groups do not retain them. */
  #trim(): void {
    const appended = this.#appended;
    if (this.#head === appended.length) {
      this.#appended = none();
      this.#head = 0;
    } else if (this.#head > 64 && this.#head * 2 > appended.length) {
      this.#appended = appended.slice(this.#head);
      this.#head = 0;
    }
  }

  /** All entries up to `index` are applied and resolved. Proposals still waiting there were overwritten. */
  passed(index: number): void {
    while (this.#head < this.#appended.length && this.#appended[this.#head]!.index <= index) {
      this.#appended[this.#head++]!.waiter.reject(proposalLost());
    }
  }

  /**
   * A re-elected leader may append at indexes that it used in an earlier term. Those earlier proposals are not lost
   * yet: another replica may still have them, be elected next, and commit them.
   */
  #sort(): void {
    this.#appended = this.#appended.slice(this.#head).sort((a, b) => a.index - b.index);
    this.#head = 0;
  }

  /** A snapshot replaces the entries up to `index`, so the outcome of proposals among them is unknown. */
  skippedTo(index: number): void {
    while (this.#head < this.#appended.length && this.#appended[this.#head]!.index <= index) {
      this.#appended[this.#head++]!.waiter.reject(outcomeUnknown());
    }
  }

  /**
   * Rejects proposals that are past their deadline.
   * @returns the bytes that left the queue
   */
  expire(nowMs: number): number {
    const queued = this.#queued;
    this.#queued = unexpired(queued, nowMs);
    const bytes = this.#queued === queued ? 0 : bytesOf(queued) - bytesOf(this.#queued);
    this.queuedBytes -= bytes;
    globalThis.NORI_CHECKS && mustAscend('0 <= queued bytes', 0, this.queuedBytes);
    if (this.#queued !== queued) rejectExpired(queued, nowMs, () => timedOut('The proposal'));
    for (let i = this.#head; i < this.#appended.length; i++) {
      const { waiter } = this.#appended[i]!;
      if (waiter.deadlineMs <= nowMs) waiter.reject(outcomeUnknown());
    }
    // Drop settled proposals. Their indexes may never be applied, and they would keep the group from quiescing.
    while (this.#head < this.#appended.length && this.#appended[this.#head]!.waiter.settled) this.#head++;
    this.#trim();
    return bytes;
  }

  /**
   * Rejects queued proposals with `error`, and appended ones with an unknown outcome.
   * @returns the bytes that left the queue
   */
  fail(error: RaftError): number {
    const queued = this.#queued;
    const appended = this.#appended;
    this.#queued = none();
    this.#appended = none();
    this.#head = 0;
    for (const { waiter } of queued) waiter.reject(error);
    for (const { waiter } of appended) waiter.reject(outcomeUnknown(error));
    const bytes = this.queuedBytes;
    this.queuedBytes = 0;
    return bytes;
  }
}

function bytesOf(proposals: readonly Proposal<never>[]): number {
  return proposals.reduce((sum, { data }) => sum + data.length, 0);
}
