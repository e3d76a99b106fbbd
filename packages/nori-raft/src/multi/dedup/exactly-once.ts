import { checkOptions } from '../../check-options.js';
import { corruptState, RaftError } from '../../errors.js';
import { isPromise } from '../../realms.js';
import type { Entry } from '../../types.js';
import type { ApplyMark, Mark, SnapshotSource, StagedSnapshot, StateMachine } from '../ports.js';
import { refusePromises } from '../ready/promised-results.js';
import { decodeOutcomes, encodeOutcomes } from './outcome-codec.js';
import {
  EMPTY_OUTCOME_STATE,
  OUTCOME_LIMITS,
  type OutcomeLimits,
  type OutcomeSlot,
  OutcomeTable,
} from './outcome-table.js';
import { decodeRequest, isOfFirstVersion, isOfLaterVersion } from './request-codec.js';
import { readPrefixed, withPrefix } from './snapshot-prefix.js';

/** The outcome of a request. */
export type Outcome<Result> =
  /** Applied once, by this entry or an earlier one. */
  | { readonly status: 'applied'; readonly result: Result }
  /** Applied by an earlier entry. Its result exceeded 4 KiB and was not stored. */
  | { readonly status: 'result-forgotten' }
  /** Not applied by this entry. It can no longer be determined whether an earlier entry applied it. */
  | { readonly status: 'unknown' }
  /** Not applied by this entry: the client has already declared the request resolved. */
  | { readonly status: 'below-floor' }
  /** Not applied: the entry was not made by `encodeRequest`. */
  | { readonly status: 'malformed' };

/** Options of {@link exactlyOnce}. Both functions must give the same results on all replicas. */
export interface ExactlyOnceOptions<Result> {
  /** Encodes a result to be stored for retries. Results over 4 KiB are not stored. */
  encodeResult(result: Result): Uint8Array;
  decodeResult(bytes: Uint8Array): Result;
}

/**
 * Wraps a state machine so that each request is applied once, however often it is proposed.
 *
 * A client retries when a proposal or its response is lost, so the log may hold a request twice. The wrapper passes the
 * first copy to `machine` and returns the stored result for the others. Entries must come from {@link encodeRequest} or
 * an `OutcomeSession`. Wrap all replicas of a group, from its first entry on.
 *
 * The deduplication table is bounded and is part of the replicated state (docs/formats/raft-outcomes.md):
 * - In a snapshot it precedes the machine's own bytes.
 * - A durable machine must store it with its applied state. Each `mark` passed to `applied` or `stage` has an
 *   `attachment()`: write these bytes atomically with the mark, and return them from `machine.mark`. A machine that
 *   replays the whole log from index 1 after each restart can ignore it.
 * - To store it inside `apply`, call `mark.attachment(results)` on that call's mark, with the results to be returned.
 */
export function exactlyOnce<Result>(
  machine: StateMachine<Result>,
  options: ExactlyOnceOptions<Result>,
): StateMachine<Outcome<Result>> {
  checkOptions('exactlyOnce', options, ['encodeResult', 'decodeResult']);
  return new ExactlyOnceMachine(machine, options);
}

const UNKNOWN = { status: 'unknown' } as const;
const BELOW_FLOOR = { status: 'below-floor' } as const;
const MALFORMED = { status: 'malformed' } as const;
const RESULT_FORGOTTEN = { status: 'result-forgotten' } as const;

/** An entry's outcome, or where to find it: in a slot or, if undefined, in the machine's next result. */
type Pending<Result> = Outcome<Result> | OutcomeSlot | undefined;

/** Implements {@link exactlyOnce}. Tests pass smaller limits. */
export class ExactlyOnceMachine<Result> implements StateMachine<Outcome<Result>> {
  readonly #machine: StateMachine<Result>;
  readonly #options: ExactlyOnceOptions<Result>;
  readonly #limits: OutcomeLimits;
  #table: OutcomeTable;
  /** Index of the last mark, which is the index of the table's settled state. */
  #markIndex: number;

  constructor(machine: StateMachine<Result>, options: ExactlyOnceOptions<Result>, limits = OUTCOME_LIMITS) {
    this.#machine = machine;
    this.#options = options;
    this.#limits = limits;
    const { index, attachment } = machine.mark;
    this.#markIndex = index;
    this.#table = new OutcomeTable(limits, this.#decode(attachment?.(), index));
  }

  get mark(): Mark {
    return this.#machine.mark;
  }

  /** For tests. */
  get table(): OutcomeTable {
    return this.#table;
  }

  refuses(data: Uint8Array): RaftError | undefined {
    const isLater = isOfLaterVersion(data);
    const request = isLater ? undefined : decodeRequest(data);
    // Replicas that do not know the version would fail on this entry, even if it only resembles a request.
    if (isLater || (request === undefined && !isOfFirstVersion(data))) {
      const message = 'The proposal is not an encoded request. Create it with encodeRequest or an OutcomeSession.';
      return new RaftError('RAFT_MISUSE', message);
    }
    if (request?.identity !== undefined && this.#table.isLateDuplicate(request.identity)) {
      const message =
        'This first attempt arrived after a retry, and its client was evicted. The request may have been applied.';
      return new RaftError('RAFT_OUTCOME_UNKNOWN', message);
    }
    return request && this.#machine.refuses?.(request.payload);
  }

  backpressure(): Promise<void> | undefined {
    return this.#machine.backpressure?.();
  }

  apply(entries: readonly Entry[], mark?: ApplyMark): readonly Outcome<Result>[] | Promise<readonly Outcome<Result>[]> {
    const fresh: Entry[] = [];
    const freshSlots: (OutcomeSlot | undefined)[] = [];
    const pending: Pending<Result>[] = [];
    for (const entry of entries) {
      const request = decodeRequest(entry.data);
      if (request === undefined) {
        pending.push(MALFORMED);
        continue;
      }
      const { version, identity, payload } = request;
      const admission = identity === undefined ? undefined : this.#table.admit(identity, version);
      if (admission === undefined) {
        fresh.push({ ...entry, data: payload });
        freshSlots.push(identity === undefined ? undefined : this.#table.record(identity, entry.index));
        pending.push(undefined);
      } else pending.push(admission === 'unknown' ? UNKNOWN : admission === 'below-floor' ? BELOW_FLOOR : admission);
    }
    if (fresh.length === 0) return this.#finish(pending, freshSlots, []);
    const results = this.#machine.apply(fresh, mark && this.#withTable(mark, freshSlots));
    if (isPromise(results)) return results.then((values) => this.#finish(pending, freshSlots, values));
    return this.#finish(pending, freshSlots, results);
  }

  /** Adds the table as it will be after the `apply` in progress. */
  #withTable(mark: ApplyMark, slots: readonly (OutcomeSlot | undefined)[]): ApplyMark {
    const { index } = mark;
    const attachment = (results: readonly unknown[]) => {
      if (index <= this.#markIndex) return this.#attachment(index);
      if (!Array.isArray(results)) {
        throw new RaftError('RAFT_MISUSE', 'Inside apply, call mark.attachment(results) with the results to return.');
      }
      this.#fill(slots, results);
      return encodeOutcomes({ index, state: this.#table.current });
    };
    return { ...mark, attachment };
  }

  #fill(slots: readonly (OutcomeSlot | undefined)[], results: readonly Result[]): void {
    refusePromises(results);
    if (results.length !== slots.length) {
      throw new RaftError(
        'RAFT_MISUSE',
        `The state machine returned ${results.length} results for ${slots.length} entries.`,
      );
    }
    for (let i = 0; i < slots.length; i++) {
      const slot = slots[i];
      if (slot === undefined) continue;
      const bytes = this.#options.encodeResult(results[i]!);
      // Copy: the bytes may be reused, or be part of a larger buffer.
      if (bytes.length <= this.#limits.resultBytesMax) slot.result = Uint8Array.from(bytes);
    }
  }

  #finish(
    pending: readonly Pending<Result>[],
    slots: readonly (OutcomeSlot | undefined)[],
    results: readonly Result[],
  ): readonly Outcome<Result>[] {
    this.#fill(slots, results);
    let next = 0;
    return pending.map((outcome) => {
      if (outcome === undefined) return { status: 'applied', result: results[next++]! };
      return 'status' in outcome ? outcome : this.#duplicateOutcome(outcome);
    });
  }

  #duplicateOutcome({ result }: OutcomeSlot): Outcome<Result> {
    if (result === undefined) return RESULT_FORGOTTEN;
    return { status: 'applied', result: this.#options.decodeResult(Uint8Array.from(result)) };
  }

  applied(mark: Mark): void {
    this.#table.settle();
    this.#markIndex = mark.index;
    this.#machine.applied({ ...mark, attachment: () => this.#attachment(mark.index) });
  }

  #attachment(index: number): Uint8Array {
    if (index !== this.#markIndex) {
      throw new RaftError('RAFT_MISUSE', `The attachment of the mark at ${index} was requested after a later mark.`);
    }
    return encodeOutcomes({ index, state: this.#table.settled });
  }

  durableIndex(): number {
    return this.#machine.durableIndex();
  }

  snapshotBytes(): number {
    return this.#machine.snapshotBytes?.() ?? 0;
  }

  snapshot(): SnapshotSource {
    const source = this.#machine.snapshot();
    if (source.index !== this.#markIndex) {
      source.release();
      throw new RaftError(
        'RAFT_MISUSE',
        `The snapshot is at index ${source.index}, but the last mark is at ${this.#markIndex}.`,
      );
    }
    return withPrefix(this.#attachment(source.index), source);
  }

  async stage(mark: Mark, chunks: AsyncIterable<Uint8Array>): Promise<StagedSnapshot> {
    const { prefix, rest, cancel } = await readPrefixed(chunks, this.#limits);
    try {
      const state = this.#decode(prefix, mark.index);
      const staged = await this.#machine.stage({ ...mark, attachment: () => prefix }, rest);
      return {
        install: async () => {
          await staged.install();
          this.#table = new OutcomeTable(this.#limits, state);
          this.#markIndex = mark.index;
        },
        discard: () => staged.discard(),
      };
    } catch (error) {
      await cancel();
      throw error;
    }
  }

  #decode(bytes: Uint8Array | undefined, markIndex: number) {
    if (bytes === undefined) {
      if (markIndex <= 1) return EMPTY_OUTCOME_STATE;
      throw corruptState(
        `The state machine is at index ${markIndex} but has no deduplication table.`,
        'It must store mark.attachment() with each mark, and return it in its own mark.',
      );
    }
    const { index, state } = decodeOutcomes(bytes, this.#limits);
    if (index === markIndex) return state;
    throw corruptState(`The deduplication table is at index ${index}, but the state is at ${markIndex}.`);
  }
}
