import { live } from '../../core/state-machine/txn-evaluation.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import type { Version } from '../../domain/kv/version.js';
import { NodeError } from '../../domain/node-error.js';
import type { StoredValue } from '../../ports/stored-value.js';
import type { ScratchSpace } from '../history/scratch-space.js';
import { type Position, SET_ID_LIMIT } from '../history/undo-mark.js';
import type { UndoJournal } from '../repository/undo-journal.js';
import type { UndoPlan } from './plan.js';
import { type Progress, writeProgress } from './progress.js';
import { actionAt, type Counts, type Step } from './step.js';
import type { PlanHeader } from './stored-plan.js';
import { REQUEST_WEIGHT, weightOf } from './txn-sets.js';

/** About 2,000 keys or 8 MiB. */
const ROUND_WEIGHT = 4 * REQUEST_WEIGHT;
const CONCURRENT_REQUESTS = 512;
/** Well below the lifetime of a transaction's view. */
const CATCH_UP_EVERY_MS = 3000;
const ATTEMPTS_MAX = 20;
/** A rejected request with unrelated keys is divided into this many. */
const RETRY_PARTS = 8;

export interface ConditionalWrite {
  readonly key: Uint8Array;
  /** Undefined: the key must be absent. */
  readonly ifVersion: Version | undefined;
  /** Undefined: a delete. */
  readonly target: StoredValue | undefined;
}

export interface Mark {
  readonly position: Position;
  /** 0 unless the request is one of several for a set. */
  readonly setId: number;
}

/** The running cluster. */
export interface UndoTarget {
  /** Learns of the changes up to the present. */
  catchUp(): Promise<void>;
  /** Whether the key has been written between the plan and the last catch-up. */
  hasChanged(write: ConditionalWrite): boolean;
  /**
   * Writes atomically, and only if the cluster can prove that no key has been written since the last catch-up began.
   * `mismatch` is the position of a key with another version. All requests in flight must have the same mark.
   */
  write(
    writes: readonly ConditionalWrite[],
    mark: Mark,
  ): Promise<{ readonly versions?: readonly Version[]; readonly mismatch?: number }>;
}

export interface RunOptions {
  readonly plan: UndoPlan;
  readonly header: PlanHeader;
  readonly journal: UndoJournal;
  /** Whether the steps are those of the stored plan's inverse. */
  readonly isBack: boolean;
  readonly target: UndoTarget;
  readonly scratch: ScratchSpace;
  /** Receives the keys that are left against the plan. */
  readonly onLeft: (steps: readonly Step[]) => Promise<void>;
}

interface Request {
  readonly steps: Step[];
  /** Whether it is the last for its set. */
  isLast: boolean;
  /** The step whose key had another version in the previous attempt. */
  readonly mismatch?: Step | undefined;
}

/**
 * Applies a plan in rounds (docs/rules.md, 26).
 *
 * Applications keep writing, and a version shows neither a touch nor the delete of an absent key. So:
 *
 *  1. Catch up with the changes since the plan, and leave their keys.
 *  2. Record the last round's outcomes in the journal, and the keys of the next round as in doubt.
 *  3. Send that round, on the condition that nothing has written its keys since step 1. A set of transactions has its
 *     own request, and other keys share some.
 *  4. After a rejection, catch up again, and send the keys that are still unchanged.
 *
 * The requests for a large set go one by one, and stop at the first conflict. From the first to the last of them, the
 * set is among the plan's torn ones.
 */
export class UndoRun {
  /** What has been done, and left by the plan or since. */
  readonly counts: Counts;
  /** Whether the journal has progress, without which a plan is void. */
  hasBegun = false;
  readonly #options: RunOptions;
  readonly #plan: UndoPlan;
  readonly #left: Step[] = [];
  /** The sets that have met a conflict. */
  readonly #stopped = new Set<number>();
  /** The entries of the next record. */
  readonly #progress = new ByteWriter();
  readonly #lookahead: Iterator<Step, undefined>;
  #ahead: Step | undefined;
  #catchUpDueMs = 0;

  constructor(options: RunOptions) {
    this.counts = { ...options.plan.counts, restore: 0, remove: 0, rewrite: 0 };
    this.#options = options;
    this.#plan = options.plan;
    this.#lookahead = options.plan.steps[Symbol.iterator]();
  }

  /** @throws an error of the target or the journal, or the reason of an abort */
  async run(): Promise<void> {
    await this.#catchUp();
    let round: Request[] = [];
    let roundWeight = 0;
    let requestWeight = 0;
    let txn: number | undefined;
    for (const step of this.#plan.steps) {
      const weight = weightOf(step);
      const isNewSet = step.txn !== txn;
      if (isNewSet || requestWeight + weight > REQUEST_WEIGHT) {
        if (!isNewSet) round.at(-1)!.isLast = false;
        const changesMark = isNewSet && (!txn || this.#isInParts(txn) || this.#isInParts(step.txn));
        if (roundWeight >= ROUND_WEIGHT || changesMark) {
          await this.#send(round);
          round = [];
          roundWeight = 0;
        }
        txn = step.txn;
        if (isNewSet && this.#isInParts(txn)) await this.#checkLargeSet(txn);
        round.push({ steps: [], isLast: true });
        requestWeight = 0;
      }
      round.at(-1)!.steps.push(step);
      requestWeight += weight;
      roundWeight += weight;
    }
    await this.#send(round);
    await this.#record();
  }

  #isInParts(txn: number): boolean {
    return txn !== 0 && (this.#plan.sets.isLarge(txn) || this.#plan.sets.isTorn(txn));
  }

  /** Leaves all of a set if any of its keys has changed, because no single request checks them all. */
  async #checkLargeSet(txn: number): Promise<void> {
    await this.#record();
    await this.#catchUp();
    this.#ahead ??= this.#lookahead.next().value;
    for (; this.#ahead !== undefined && this.#ahead.txn <= txn; this.#ahead = this.#lookahead.next().value)
      if (this.#ahead.txn === txn && this.#hasChanged(this.#ahead)) this.#stopped.add(txn);
  }

  async #send(round: readonly Request[]): Promise<void> {
    if (round.length === 0) return;
    const isInParts = this.#isInParts(round[0]!.steps[0]!.txn);
    for (const requests of isInParts ? round.map((request) => [request]) : [round]) {
      if (this.#options.scratch.environment.signal?.aborted) await this.#record();
      this.#options.scratch.environment.signal?.throwIfAborted();
      for (const { steps } of requests) this.#note(steps, isInParts ? 'part' : 'key');
      await this.#record();
      this.hasBegun = true;
      const errors = await this.#sendUntilDecided(requests);
      await this.#options.onLeft(this.#left.splice(0));
      if (errors.length > 0) await this.#record().finally(() => Promise.reject(errors[0]));
    }
  }

  /** Resolves to the errors. Only the requests that have failed with an error stay in doubt. */
  async #sendUntilDecided(requests: readonly Request[]): Promise<unknown[]> {
    const errors: unknown[] = [];
    const fail = (error: unknown): never[] => {
      errors.push(error);
      return [];
    };
    for (let attempt = 1, pending = requests; pending.length > 0; attempt++) {
      if (attempt > ATTEMPTS_MAX)
        fail(new NodeError('UNAVAILABLE', 'The leaders have not confirmed that keys are unchanged.'));
      if (errors.length === 0 && (attempt > 1 || this.#nowMs >= this.#catchUpDueMs)) await this.#catchUp().catch(fail);
      const queue = pending.values();
      const rejected: Request[] = [];
      const work = async (): Promise<void> => {
        for (const request of queue) {
          if (errors.length === 0) rejected.push(...(await this.#undo(request).catch(fail)));
          else this.#note(request.steps, 'no');
        }
      };
      await Promise.all(Array.from({ length: Math.min(pending.length, CONCURRENT_REQUESTS) }, work));
      pending = rejected;
    }
    return errors;
  }

  get #nowMs(): number {
    return this.#options.scratch.environment.clock.now();
  }

  #catchUp(): Promise<void> {
    this.#catchUpDueMs = this.#nowMs + CATCH_UP_EVERY_MS;
    return this.#options.target.catchUp();
  }

  #hasChanged(step: Step): boolean {
    return this.#options.target.hasChanged(writeOf(step, this.#nowMs));
  }

  /** Notes keys that have their expected state. */
  #note(steps: readonly Step[], doubt: Progress['doubt']): void {
    const isUndone = this.#options.isBack;
    for (const { key, expected } of steps) writeProgress({ key, isUndone, doubt, version: expected }, this.#progress);
  }

  async #record(): Promise<void> {
    if (this.#progress.length > 0) await this.#options.journal.append('progress', this.#progress.view());
    this.#progress.reset();
  }

  /** Resolves to the requests to send after the next catch-up. */
  async #undo(request: Request): Promise<Request[]> {
    const { txn } = request.steps[0]!;
    const changed = new Set(request.steps.filter((step) => step === request.mismatch || this.#hasChanged(step)));
    const isLeft = (step: Step): boolean =>
      txn === 0 ? changed.has(step) : changed.size > 0 || this.#stopped.has(txn);
    const { left = [], steps } = Object.groupBy(request.steps, (step) => (isLeft(step) ? 'left' : 'steps'));
    if (left.length > 0) this.#leave(left, changed);
    if (steps === undefined) return [];
    const nowMs = this.#nowMs;
    const writes = steps.map((step) => writeOf(step, nowMs));
    const { versions, mismatch = -1 } = await this.#write(request, writes);
    if (versions === undefined) {
      const hasJustExpired = writes[mismatch]?.ifVersion && !live(steps[mismatch]!.expected, this.#nowMs);
      const size = Math.ceil(steps.length / (txn === 0 ? RETRY_PARTS : 1));
      const parts = Map.groupBy(steps, (_, at) => Math.floor(at / size)).values();
      return Array.from(parts, (part) => ({
        ...request,
        steps: part,
        mismatch: hasJustExpired ? undefined : steps[mismatch],
      }));
    }
    for (const [at, { key, target }] of writes.entries()) {
      this.counts[actionAt(steps[at]!, nowMs)]++;
      const version = target && versions[at];
      writeProgress({ key, isUndone: !this.#options.isBack, doubt: 'no', version }, this.#progress);
    }
    return [];
  }

  async #write({ steps, isLast }: Request, writes: readonly ConditionalWrite[]): ReturnType<UndoTarget['write']> {
    const { header, isBack, target } = this.#options;
    const { torn, forced } = this.#plan;
    const { txn, key } = steps[0]!;
    const wasTorn = torn.has(txn);
    const isBegun = wasTorn || forced.has(txn);
    if (txn === 0 || (!isBegun && isLast))
      return target.write(writes, { position: txn ? 'whole' : 'separate', setId: 0 });
    // The marks of a forced set stay unfinished, so that a new plan finds the set torn.
    const position = !isBegun ? 'first' : isLast && !forced.has(txn) ? 'last' : 'middle';
    const setId = 1 + ((header.firstSetId + 2 * txn + Number(isBack)) % (SET_ID_LIMIT - 1));
    // If the request fails, it may have been applied.
    if (!wasTorn) torn.set(txn, key.slice());
    const result = await target.write(writes, { position, setId });
    if (result.versions === undefined ? !isBegun : isLast) torn.delete(txn);
    return result;
  }

  #leave(steps: readonly Step[], changed: ReadonlySet<Step>): void {
    const { txn, key } = steps[0]!;
    if (this.#isInParts(txn)) this.#stopped.add(txn);
    if (this.#plan.forced.has(txn)) this.#plan.torn.set(txn, key.slice());
    this.#note(steps, 'no');
    for (const step of steps) {
      const action = changed.has(step) ? 'changed' : 'transaction';
      if (step.action === 'rewrite' && action === 'transaction') continue;
      this.counts[action]++;
      this.#left.push({ ...step, action });
    }
  }
}

const writeOf = ({ key, expected, target }: Step, nowMs: number): ConditionalWrite => ({
  key,
  ifVersion: live(expected, nowMs) && { term: expected!.term, index: expected!.index },
  target: live(target, nowMs),
});
