import type { RaftError } from '../../errors.js';
import type { ConfState, EntryId } from '../../types.js';
import type { GroupHost } from '../group-host.js';
import type { Applied, ProposalOutcome } from '../raft-group.js';
import { ConfChangeQueue } from './conf-change-queue.js';
import { DirectWaiter, ProposalQueue } from './proposal-queue.js';
import { ReadQueue } from './read-queue.js';
import { outcomeUnknown } from './request-errors.js';
import { type CallOptions, Waiter } from './waiter.js';

/**
 * A group's outstanding proposals, reads and configuration changes. Each is settled by its deadline at the latest.
 * `GroupDriver` decides beforehand whether to admit a request.
 */
export class PendingRequests {
  readonly #host: GroupHost<never>;
  readonly proposals: ProposalQueue<unknown>;
  // Created on demand: most groups have neither.
  #reads: ReadQueue | undefined;
  #confChanges: ConfChangeQueue | undefined;

  constructor(host: GroupHost<never>) {
    this.#host = host;
    this.proposals = new ProposalQueue(host.proposalApplied);
  }

  get reads(): ReadQueue | undefined {
    return this.#reads;
  }

  get isEmpty(): boolean {
    return this.proposals.pending === 0 && this.#reads?.isEmpty !== false && this.#confChanges?.isEmpty !== false;
  }

  propose(data: Uint8Array, options: CallOptions): Promise<Applied<unknown>> {
    const nowMs = this.#host.clock.nowMs();
    return Waiter.promise<Applied<unknown>>(
      this.#deadline(options, nowMs),
      options.signal,
      (waiter, reason) => waiter.reject(waiter.sent ? outcomeUnknown(reason) : reason),
      // Copy the data: the caller may reuse its buffer, even after aborting before the entry is written and sent.
      (waiter) => this.proposals.push(new Uint8Array(data), waiter, nowMs),
    );
  }

  proposeDirect(data: Uint8Array, outcome: ProposalOutcome<unknown>): void {
    const nowMs = this.#host.clock.nowMs();
    this.proposals.push(data, new DirectWaiter(this.#deadline(NO_OPTIONS, nowMs), outcome), nowMs);
  }

  read(options: CallOptions): Promise<number> {
    return Waiter.promise<number>(
      this.#deadline(options),
      options.signal,
      (waiter, reason) => waiter.reject(reason),
      (waiter) => {
        this.#reads ??= new ReadQueue();
        this.#reads.push(waiter);
      },
    );
  }

  /** Waits for the configuration change that was proposed as entry `id`. */
  changeConfig(id: EntryId, options: CallOptions): Promise<ConfState> {
    return Waiter.promise<ConfState>(
      this.#deadline(options),
      options.signal,
      (waiter, reason) => waiter.reject(outcomeUnknown(reason)),
      (waiter) => {
        this.#confChanges ??= new ConfChangeQueue();
        this.#confChanges.push(id, waiter);
      },
    );
  }

  #deadline({ timeoutMs }: CallOptions, nowMs = this.#host.clock.nowMs()): number {
    return nowMs + (timeoutMs ?? this.#host.options.timeoutMs);
  }

  /**
   * Entries up to (term, index) are applied. `config` is the result of a change at that index. Proposals complete
   * separately, with their results.
   */
  appliedTo(term: number, index: number, config: ConfState | undefined): void {
    this.#confChanges?.applied(term, index, config);
    this.#reads?.applied(index);
  }

  /** A snapshot replaces the entries up to `index`, so the outcome of requests among them is unknown. */
  skippedTo(index: number): void {
    this.proposals.skippedTo(index);
    this.#confChanges?.skippedTo(index);
  }

  /** Rejects requests that are past their deadline. */
  expire(nowMs: number): void {
    if (this.proposals.pending > 0) this.#host.backlog.releaseProposals(this.proposals.expire(nowMs));
    this.#reads?.expire(nowMs, this.#host.options.electionTimeoutMs);
    if (this.#reads?.isEmpty === true) this.#reads = undefined;
    this.#confChanges?.expire(nowMs);
    if (this.#confChanges?.isEmpty === true) this.#confChanges = undefined;
  }

  /** Rejects all requests. */
  fail(error: RaftError): void {
    this.#host.backlog.releaseProposals(this.proposals.fail(error));
    this.#reads?.fail(error);
    this.#confChanges?.fail(error);
  }
}

const NO_OPTIONS: CallOptions = {};
