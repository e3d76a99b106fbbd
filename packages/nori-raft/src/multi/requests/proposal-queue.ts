// Proposals of one group on their way: waiting for their turn, then appended and waiting to be applied.
import { mustAscend } from 'nori-observe/invariants';
import type { RaftError } from '../../errors.js';
import { none, withLast } from '../../short-list.js';
import type { EntryId } from '../../types.js';
import type { Applied, ProposalOutcome } from '../raft-group.js';
import { outcomeUnknown, proposalLost, timedOut } from './request-errors.js';
import { type ProposalTimeline, Timelines } from './timelines.js';
import { rejectExpired, unexpired, type Waiting } from './waiter.js';

/** One proposal. */
interface Proposal<Result> {
  /** Nothing once it is appended. */
  data: Uint8Array;
  readonly waiter: Waiting<Applied<Result>>;
  /** When it was made. */
  readonly sinceMs: number;
  /** Of its entry; 0: not yet appended. */
  term: number;
  index: number;
}

/** Whoever waits without a promise: told at once, on the stack of what settles it. */
export class DirectWaiter<Result> implements Waiting<Applied<Result>> {
  readonly deadlineMs: number;
  settled = false;
  sent = false;
  readonly #outcome: ProposalOutcome<Result>;

  constructor(deadlineMs: number, outcome: ProposalOutcome<Result>) {
    this.deadlineMs = deadlineMs;
    this.#outcome = outcome;
  }

  get timeline(): ProposalTimeline | undefined {
    return this.#outcome.timeline;
  }

  resolve({ result }: Applied<Result>): void {
    if (this.settled) return;
    this.settled = true;
    this.#outcome.applied(result);
  }

  reject(error: unknown): void {
    if (this.settled) return;
    this.settled = true;
    this.#outcome.failed(error as Error);
  }
}

const NO_DATA = new Uint8Array(0);

export class ProposalQueue<Result> {
  #queued: readonly Proposal<Result>[] = none();
  /** In the order of their indexes. */
  #appended: readonly Proposal<Result>[] = none();
  #head = 0;
  queuedBytes = 0;
  /** Of proposals that are followed closely; undefined: none is. */
  timelines: Timelines | undefined;
  readonly #onApplied: (sinceMs: number) => void;

  /** @param onApplied a proposal that was made then is applied */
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
   * Proposes what waits, by way of `propose`, which returns the id of the last entry or throws.
   * @returns bytes that wait no longer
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

  /** The entry (term, index) is applied. Those that were to have its index or an earlier one are lost. */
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

  /** Lets go of what has been answered: many groups would keep much that is long over. */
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

  /** Everything up to `index` is applied, and all results are told: what is still waiting there was overtaken. */
  passed(index: number): void {
    while (this.#head < this.#appended.length && this.#appended[this.#head]!.index <= index) {
      this.#appended[this.#head++]!.waiter.reject(proposalLost());
    }
  }

  /**
   * A leader that comes back appends where it had proposals in an earlier term. Those are not lost yet: another replica may still have them,
   * be elected next, and commit them.
   */
  #sort(): void {
    this.#appended = this.#appended.slice(this.#head).sort((a, b) => a.index - b.index);
    this.#head = 0;
  }

  /** A snapshot stands for everything up to `index`: what became of the proposals among it, it does not say. */
  skippedTo(index: number): void {
    while (this.#head < this.#appended.length && this.#appended[this.#head]!.index <= index) {
      this.#appended[this.#head++]!.waiter.reject(outcomeUnknown());
    }
  }

  /** Gives up what is past its deadline. @returns bytes that wait no longer */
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
    // Their places in the log may be gone, and never be taken again: the group would not rest for them.
    while (this.#head < this.#appended.length && this.#appended[this.#head]!.waiter.settled) this.#head++;
    this.#trim();
    return bytes;
  }

  /** The end: what was not appended fails with `error`, of the rest nobody knows. @returns bytes that wait no longer */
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
