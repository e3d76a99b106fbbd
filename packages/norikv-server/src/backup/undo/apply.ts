import { live } from '../../core/state-machine/txn-evaluation.js';
import { keyText } from '../../domain/codec/byte-text.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import type { Version } from '../../domain/kv/version.js';
import type { ReportedChange } from '../history/request-writes.js';
import type { ScratchMap, ScratchSpace } from '../history/scratch-space.js';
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

export interface ConditionalWrite {
  readonly key: Uint8Array;
  /** Undefined: the key must be absent. */
  readonly ifVersion: Version | undefined;
  readonly kind: 'put' | 'delete';
  readonly value?: Uint8Array | undefined;
  /** 0: never. */
  readonly expiresAtMs?: number | undefined;
}

/** One of the requests that undo a set in order. */
export interface Part {
  readonly position: Exclude<Position, 'whole'>;
  readonly setId: number;
}

/** The running cluster. */
export interface UndoTarget {
  /** The selected keys' changes since the previous call, or since the last backup, up to at least the present. */
  catchUp(): AsyncIterable<readonly ReportedChange[]>;
  /**
   * Atomic. Resolves to the new versions, or to the position of a condition that does not hold.
   * @param part if set, no other write is in flight
   */
  write(writes: readonly ConditionalWrite[], part?: Part): Promise<readonly (Version | undefined)[] | number>;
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
}

interface Written {
  readonly step: Step;
  readonly write: ConditionalWrite;
  readonly version: Version;
  /** The last change by another client that preceded it. */
  overtaken?: ReportedChange;
}

/**
 * Applies a plan in rounds (docs/rules.md, 26).
 *
 * Each write is conditional on the key's version, or on its absence. That cannot detect a touch, or a put and a delete
 * of an absent key, so a watch follows the keys too:
 *
 *  1. Record the last round's outcomes in the journal, and the keys of the next round as in doubt.
 *  2. Send that round, one request for each key or set of transactions. Leave the keys that the watch has reported.
 *  3. Catch up with the watch. If such a change slipped in just before a write, apply it again on top of that write.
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
  readonly #changed: ScratchMap<true>;
  readonly #written = new Map<string, Written>();
  readonly #left: Step[] = [];
  /** The sets that have met a conflict. */
  readonly #stopped = new Set<number>();
  /** The entries of the next record. */
  readonly #progress = new ByteWriter();
  readonly #lookahead: Iterator<Step, undefined>;
  #ahead: Step | undefined;

  constructor(options: RunOptions) {
    this.counts = { ...options.plan.counts, restore: 0, remove: 0, rewrite: 0 };
    this.#options = options;
    this.#plan = options.plan;
    this.#changed = options.scratch.newMap();
    this.#lookahead = options.plan.steps[Symbol.iterator]();
  }

  /** @throws an error of the target or the journal, or the reason of an abort */
  async run(): Promise<void> {
    await this.#catchUp();
    let round: Request[] = [];
    let roundWeight = 0;
    let requestWeight = 0;
    let txn = 0;
    for (const step of this.#plan.steps) {
      const weight = weightOf(step);
      if (step.txn === 0 || step.txn !== txn || requestWeight + weight > REQUEST_WEIGHT) {
        const isNewSet = step.txn === 0 || step.txn !== txn;
        if (!isNewSet) round.at(-1)!.isLast = false;
        if (roundWeight >= ROUND_WEIGHT || (isNewSet && (this.#isInParts(txn) || this.#isInParts(step.txn)))) {
          await this.#send(round);
          round = [];
          roundWeight = 0;
        }
        txn = step.txn;
        if (isNewSet && this.#isInParts(txn)) this.#checkLargeSet(txn);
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
  #checkLargeSet(txn: number): void {
    this.#ahead ??= this.#lookahead.next().value;
    for (; this.#ahead !== undefined && this.#ahead.txn <= txn; this.#ahead = this.#lookahead.next().value)
      if (this.#ahead.txn === txn && this.#changed.get(this.#ahead.key)) this.#stopped.add(txn);
  }

  async #send(round: readonly Request[]): Promise<void> {
    if (round.length === 0) return;
    const isInParts = this.#isInParts(round[0]!.steps[0]!.txn);
    const errors: unknown[] = [];
    const fail = (error: unknown): void => void errors.push(error);
    for (const requests of isInParts ? round.map((request) => [request]) : [round]) {
      if (this.#options.scratch.environment.signal?.aborted) await this.#record();
      this.#options.scratch.environment.signal?.throwIfAborted();
      for (const { steps } of requests) this.#note(steps, isInParts ? 'part' : 'key');
      await this.#record();
      this.hasBegun = true;
      const queue = requests.values();
      const work = async (): Promise<void> => {
        for (const request of queue) {
          if (errors.length === 0) await this.#undo(request).catch(fail);
          else this.#note(request.steps, 'no');
        }
      };
      await Promise.all(Array.from({ length: Math.min(requests.length, CONCURRENT_REQUESTS) }, work));
      // Without the catch-up, the outcomes stay in doubt, so that a repeat looks for overtaken changes.
      await this.#catchUp().catch((error: unknown) => {
        fail(error);
        this.#progress.reset();
      });
      await this.#options.onLeft(this.#left.splice(0));
      if (errors.length > 0) await this.#record().finally(() => Promise.reject(errors[0]));
    }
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

  async #undo(request: Request): Promise<void> {
    const { steps } = request;
    const { clock } = this.#options.scratch.environment;
    if (this.#stopped.has(steps[0]!.txn) || steps.some(({ key }) => this.#changed.get(key))) return this.#leave(steps);
    const nowMs = clock.now();
    const writes = steps.map((step) => writeOf(step, nowMs));
    const result = await this.#write(request, writes);
    if (typeof result === 'number') {
      const hasJustExpired = writes[result]!.ifVersion !== undefined && !live(steps[result]!.expected, clock.now());
      return hasJustExpired ? this.#undo(request) : this.#leave(steps, steps[result]);
    }
    for (const [at, write] of writes.entries()) {
      const version = result[at];
      const left = write.kind === 'put' ? version : undefined;
      this.counts[actionAt(steps[at]!, nowMs)]++;
      writeProgress({ key: write.key, isUndone: !this.#options.isBack, doubt: 'no', version: left }, this.#progress);
      if (version !== undefined) this.#written.set(keyText(write.key), { step: steps[at]!, write, version });
    }
  }

  async #write({ steps, isLast }: Request, writes: readonly ConditionalWrite[]): ReturnType<UndoTarget['write']> {
    const { header, isBack, target } = this.#options;
    const { torn, forced } = this.#plan;
    const { txn, key } = steps[0]!;
    const wasTorn = torn.has(txn);
    const isBegun = wasTorn || forced.has(txn);
    if (!isBegun && isLast) return target.write(writes);
    // The marks of a forced set stay unfinished, so that a new plan finds the set torn.
    const position = !isBegun ? 'first' : isLast && !forced.has(txn) ? 'last' : 'middle';
    const setId = 1 + ((header.firstSetId + 2 * txn + Number(isBack)) % (SET_ID_LIMIT - 1));
    // If the request fails, it may have been applied.
    if (!wasTorn) torn.set(txn, key.slice());
    const result = await target.write(writes, { position, setId });
    if (typeof result === 'number' ? !isBegun : isLast) torn.delete(txn);
    return result;
  }

  #leave(steps: readonly Step[], rejected?: Step): void {
    const { txn, key } = steps[0]!;
    if (this.#isInParts(txn)) this.#stopped.add(txn);
    if (this.#plan.forced.has(txn)) this.#plan.torn.set(txn, key.slice());
    this.#note(steps, 'no');
    for (const step of steps) {
      const action = step === rejected || this.#changed.get(step.key) ? 'changed' : 'transaction';
      if (step.action === 'rewrite' && action === 'transaction') continue;
      this.counts[action]++;
      this.#left.push({ ...step, action });
    }
  }

  async #catchUp(): Promise<void> {
    const { target, scratch } = this.#options;
    for await (const changes of target.catchUp()) {
      for (const change of changes) {
        const written = this.#written.get(keyText(change.key));
        if (written === undefined) this.#changed.set(change.key, true);
        else if (change.version.index < written.version.index) written.overtaken = change;
      }
      await scratch.backpressure();
    }
    for (const written of this.#written.values()) if (written.overtaken) await this.#repair(written, written.overtaken);
    this.#written.clear();
  }

  async #repair({ step, write, version }: Written, { kind, expiresAtMs }: ReportedChange): Promise<void> {
    const { target } = this.#options;
    const { key } = write;
    if (write.kind === 'put') {
      // If the write found the key absent, the other client's value was deleted or had expired.
      await target.write([repeatOf(write, version, write.ifVersion && { expiresAtMs })]);
      if (write.ifVersion !== undefined) return;
    } else if (kind !== 'touch' || write.ifVersion === undefined) return;
    else if (step.txn === 0)
      await target.write([{ key, kind: 'put', ifVersion: undefined, value: step.expected!.value, expiresAtMs }]);
    // Putting back one removed key would tear its set.
    const action = write.kind === 'delete' && step.txn !== 0 ? 'overtaken' : 'changed';
    this.counts[write.kind === 'put' ? 'restore' : 'remove']--;
    this.counts[action]++;
    this.#left.push({ ...step, action });
  }
}

/** Makes a touch, or else a delete, again on top of the put that has overtaken it. */
export const repeatOf = (
  { key, value }: Pick<ConditionalWrite, 'key' | 'value'>,
  { term, index }: Version,
  touch: { readonly expiresAtMs?: number | undefined } | undefined,
): ConditionalWrite => ({
  key,
  value,
  kind: touch ? 'put' : 'delete',
  ifVersion: { term, index },
  expiresAtMs: touch?.expiresAtMs,
});

const writeOf = ({ key, expected, target }: Step, nowMs: number): ConditionalWrite => ({
  key,
  ifVersion: live(expected, nowMs) && { term: expected!.term, index: expected!.index },
  kind: live(target, nowMs) ? 'put' : 'delete',
  value: target?.value,
  expiresAtMs: target?.expiresAtMs,
});
