import { live } from '../../core/state-machine/txn-evaluation.js';
import { keyText } from '../../domain/codec/byte-text.js';
import type { Version } from '../../domain/kv/version.js';
import type { ReportedChange } from '../history/request-writes.js';
import type { ScratchMap, ScratchSpace } from '../history/scratch-space.js';
import type { Position } from '../history/undo-mark.js';
import type { UndoPlan } from './plan.js';
import { type Action, actionAt, type Step } from './step.js';
import { REQUEST_WEIGHT, weightOf } from './txn-sets.js';

/** About 2,000 keys or 8 MiB. */
const ROUND_WEIGHT = 4 * REQUEST_WEIGHT;
const CONCURRENT_REQUESTS = 512;

export interface ConditionalWrite {
  readonly key: Uint8Array;
  /** Undefined: the key must be absent. */
  readonly ifVersion: Version | undefined;
  readonly kind: 'put' | 'delete' | 'check';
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
  newSetId(): number;
}

interface Written {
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
 *  1. Catch up with the watch, and leave the keys that it has reported.
 *  2. Send a round of writes, one request for each key or set of transactions.
 *  3. Catch up again. If such a change slipped in just before a write, apply it again on top of that write.
 *
 * A failure or an abort ends the run only after step 3. The requests for a large set go one by one, and stop at the
 * first conflict. From the first to the last of them, the set is among the plan's torn ones.
 */
export class UndoRun {
  /** What has been done, and left by the plan or since. */
  readonly counts: Record<Action, number>;
  /** Whether a change since the plan has stopped a large set. It may be another undo's, so only a new plan can tell. */
  hasLeftLargeSet = false;
  readonly #plan: UndoPlan;
  readonly #target: UndoTarget;
  readonly #scratch: ScratchSpace;
  readonly #onLeft: (steps: readonly Step[]) => Promise<void>;
  readonly #changed: ScratchMap<true>;
  readonly #written = new Map<string, Written>();
  readonly #left: Step[] = [];
  readonly #lookahead: Iterator<Step, undefined>;
  #ahead: Step | undefined;
  /** The keys that remain to be written, in the set whose requests go one by one. */
  #unwritten = 0;

  /** @param onLeft receives the keys that are left against the plan */
  constructor(
    plan: UndoPlan,
    target: UndoTarget,
    scratch: ScratchSpace,
    onLeft: (steps: readonly Step[]) => Promise<void>,
  ) {
    this.counts = { ...plan.counts, restore: 0, remove: 0, rewrite: 0 };
    this.#plan = plan;
    this.#target = target;
    this.#scratch = scratch;
    this.#onLeft = onLeft;
    this.#changed = scratch.newMap();
    this.#lookahead = plan.steps[Symbol.iterator]();
  }

  /** @throws an error of the target, or the reason of an abort */
  async run(): Promise<void> {
    const plan = this.#plan;
    await this.#catchUp();
    let round: Step[][] = [];
    let roundWeight = 0;
    let requestWeight = 0;
    let txn = 0;
    for (const step of plan.steps) {
      const weight = weightOf(step);
      if (step.txn === 0 || step.txn !== txn || requestWeight + weight > REQUEST_WEIGHT) {
        const beginsLargeSet = step.txn !== txn && plan.isInParts(step.txn);
        const endsLargeSet = step.txn !== txn && plan.isInParts(txn);
        if (roundWeight >= ROUND_WEIGHT || beginsLargeSet || endsLargeSet) {
          await this.#send(round);
          round = [];
          roundWeight = 0;
        }
        txn = step.txn;
        if (beginsLargeSet) this.#checkLargeSet(txn);
        round.push([]);
        requestWeight = 0;
      }
      round.at(-1)!.push(step);
      requestWeight += weight;
      roundWeight += weight;
    }
    await this.#send(round);
  }

  /** Leaves all of a set if any of its keys has changed, because no single request checks them all. */
  #checkLargeSet(txn: number): void {
    this.#ahead ??= this.#lookahead.next().value;
    this.#unwritten = 0;
    for (; this.#ahead !== undefined && this.#ahead.txn <= txn; this.#ahead = this.#lookahead.next().value) {
      if (this.#ahead.txn !== txn) continue;
      if (this.#changed.get(this.#ahead.key)) this.#plan.sets.mark(txn, 'left');
      if (this.#ahead.action !== 'none') this.#unwritten++;
    }
  }

  async #send(round: readonly (readonly Step[])[]): Promise<void> {
    this.#scratch.environment.signal?.throwIfAborted();
    const errors: unknown[] = [];
    const fail = (error: unknown): void => void errors.push(error);
    const requests = round.values();
    const work = async (): Promise<void> => {
      for (const steps of requests) if (errors.length === 0) await this.#undo(steps).catch(fail);
    };
    const concurrency = this.#plan.isInParts(round[0]?.[0]?.txn ?? 0) ? 1 : CONCURRENT_REQUESTS;
    await Promise.all(Array.from({ length: Math.min(round.length, concurrency) }, work));
    await this.#catchUp().catch(fail);
    await this.#onLeft(this.#left.splice(0));
    if (errors.length > 0) throw errors[0];
  }

  async #undo(steps: readonly Step[]): Promise<void> {
    const { clock } = this.#scratch.environment;
    const { txn } = steps[0]!;
    if (this.#plan.sets.reasonToLeave(txn) || steps.some(({ key }) => this.#changed.get(key)))
      return this.#leave(steps);
    const nowMs = clock.now();
    const writes = steps.map((step) => writeOf(step, nowMs));
    const result = await this.#write(steps, writes);
    if (typeof result === 'number') {
      const hasJustExpired = writes[result]!.ifVersion !== undefined && !live(steps[result]!.expected, clock.now());
      return hasJustExpired ? this.#undo(steps) : this.#leave(steps, steps[result]);
    }
    for (const [at, step] of steps.entries()) {
      if (step.action !== 'none') this.counts[actionAt(step, nowMs)]++;
      const version = result[at];
      if (version !== undefined) this.#written.set(keyText(step.key), { write: writes[at]!, version });
    }
  }

  async #write(steps: readonly Step[], writes: readonly ConditionalWrite[]): ReturnType<UndoTarget['write']> {
    const { torn, setIds, forced } = this.#plan;
    const { txn, key } = steps[0]!;
    const unwritten = this.#plan.isInParts(txn)
      ? this.#unwritten - steps.filter(({ action }) => action !== 'none').length
      : 0;
    if (writes.some(({ kind }) => kind !== 'check')) {
      const part = this.#partOf(txn, unwritten === 0 && !forced.has(txn));
      const wasTorn = torn.has(txn);
      // If the request fails, it may have been applied.
      if (part !== undefined && !wasTorn) torn.set(txn, { isCertain: false, key: key.slice() });
      const result = await this.#target.write(writes, part);
      if (typeof result === 'number') {
        if (!wasTorn) torn.delete(txn);
        return result;
      }
      if (part !== undefined) {
        setIds.set(txn, part.setId);
        torn.get(txn)!.isCertain = true;
      }
      this.#advance(txn, unwritten);
      return result;
    }
    this.#advance(txn, unwritten);
    return [];
  }

  #partOf(txn: number, isLast: boolean): Part | undefined {
    const setId = this.#plan.setIds.get(txn);
    if (setId !== undefined) return { position: isLast ? 'last' : 'middle', setId };
    return isLast ? undefined : { position: 'first', setId: this.#target.newSetId() };
  }

  #advance(txn: number, unwritten: number): void {
    this.#unwritten = unwritten;
    if (unwritten === 0) this.#plan.torn.delete(txn);
  }

  #leave(steps: readonly Step[], rejected?: Step): void {
    this.#plan.sets.mark(steps[0]!.txn, 'left');
    this.hasLeftLargeSet ||= this.#plan.isInParts(steps[0]!.txn);
    for (const step of steps) {
      if (step.action === 'none') continue;
      const action = step === rejected || this.#changed.get(step.key) ? 'changed' : 'transaction';
      if (step.action === 'rewrite' && action === 'transaction') continue;
      this.counts[action]++;
      this.#left.push({ ...step, action });
    }
  }

  async #catchUp(): Promise<void> {
    for await (const changes of this.#target.catchUp()) {
      for (const change of changes) {
        const written = this.#written.get(keyText(change.key));
        if (written === undefined) this.#changed.set(change.key, true);
        else if (change.version.index < written.version.index) written.overtaken = change;
      }
      await this.#scratch.backpressure();
    }
    for (const { write, version: ifVersion, overtaken } of this.#written.values()) {
      if (overtaken === undefined || write.kind !== 'put') continue;
      // If the write found the key absent, the other client's value was deleted or had expired.
      const kind = write.ifVersion === undefined ? 'delete' : 'put';
      await this.#target.write([{ ...write, kind, ifVersion, expiresAtMs: overtaken.expiresAtMs }]);
      if (kind === 'put') continue;
      this.counts.restore--;
      this.counts.changed++;
      this.#left.push({ key: write.key, action: 'changed', txn: 0, expected: undefined, target: undefined });
    }
    this.#written.clear();
  }
}

const writeOf = (step: Step, nowMs: number): ConditionalWrite => {
  const { key, target } = step;
  const expected = live(step.expected, nowMs);
  return {
    key,
    ifVersion: expected && { term: expected.term, index: expected.index },
    kind: actionAt(step, nowMs) === 'none' ? 'check' : live(target, nowMs) ? 'put' : 'delete',
    value: target?.value,
    expiresAtMs: target?.expiresAtMs,
  };
};
