import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { asNodeError, type NodeError } from '../../domain/node-error.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import { within } from '../time/waiting.js';

/** The next batch waits for the running one for at most so long, because a long link can carry many. */
const OVERLAP_AFTER_MS = 3;

/** The read barriers of several groups, which begin together. */
export interface BarrierBatch {
  /** Resolves when all have passed or failed. */
  readonly settled: Promise<void>;
  /** By group whose barrier has passed so far: the term in which this member led it at the start. */
  readonly terms: ReadonlyMap<GroupId, number>;
  readonly failure: NodeError | undefined;
}

interface OpenBatch extends BarrierBatch {
  readonly groups: Set<GroupId>;
  readonly terms: Map<GroupId, number>;
  failure: NodeError | undefined;
}

export interface SharedBarriersDependencies {
  readonly clock: Clock;
  readonly log: Pick<ReplicatedLog, 'leaderTerm'>;
}

/**
 * Lets scans share their read barriers, of which each needs one per group. A batch has the scans of one event loop
 * iteration, and those that arrive while the previous batch is in flight.
 *
 * Invariant: a batch begins after its last caller has joined. A barrier that has begun may miss a write that was
 * acknowledged since.
 */
export class SharedBarriers {
  readonly #deps: SharedBarriersDependencies;
  readonly #barrier: (group: GroupId) => Promise<void>;
  #next: OpenBatch | undefined;
  #running: Promise<void> | undefined;
  #lastMs = 0;

  constructor(deps: SharedBarriersDependencies, barrier: (group: GroupId) => Promise<void>) {
    this.#deps = deps;
    this.#barrier = barrier;
  }

  /** How long the last batch without a failure took. */
  get lastMs(): number {
    return this.#lastMs;
  }

  /** Returns a batch that has these groups, and perhaps others. */
  join(groups: readonly GroupId[]): BarrierBatch {
    const batch = this.#next ?? this.#open(groups.length > 1);
    for (const group of groups) batch.groups.add(group);
    return batch;
  }

  /** @param waitsForOthers false: it begins in a microtask, because a single barrier is not worth a delay */
  #open(waitsForOthers: boolean): OpenBatch {
    const { promise: settled, resolve } = Promise.withResolvers<void>();
    const batch: OpenBatch = { settled, groups: new Set(), terms: new Map(), failure: undefined };
    const begin = (): void => this.#begin(batch, resolve);
    const { clock } = this.#deps;
    if (!waitsForOthers) void Promise.resolve().then(begin);
    else if (this.#running === undefined) clock.nextTurn(begin);
    else void within(clock, OVERLAP_AFTER_MS, this.#running).then(begin);
    this.#next = batch;
    return batch;
  }

  #begin(batch: OpenBatch, onSettled: () => void): void {
    const { clock, log } = this.#deps;
    this.#next = undefined;
    this.#running = batch.settled;
    const startMs = clock.monotonic();
    let left = batch.groups.size;
    const settle = (): void => {
      if (--left > 0) return;
      if (batch.failure === undefined) this.#lastMs = clock.monotonic() - startMs;
      if (this.#running === batch.settled) this.#running = undefined;
      onSettled();
    };
    const fail = (error: unknown): void => {
      batch.failure = asNodeError(error);
      settle();
    };
    for (const group of batch.groups) {
      const term = log.leaderTerm(group);
      const pass = (): void => {
        if (term !== undefined) batch.terms.set(group, term);
        settle();
      };
      this.#barrier(group).then(pass, fail);
    }
  }
}
