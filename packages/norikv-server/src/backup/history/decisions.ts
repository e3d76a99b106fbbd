import type { GroupId } from '../../domain/cluster/groups.js';
import { type AttemptId, nameOf } from '../../domain/txn/step.js';
import type { CommitRecord } from '../../domain/txn/txn-table.js';
import { keyBytes } from '../../domain/watch/key-ranges.js';
import type { Origin } from './key-event.js';
import type { ScratchMap, ScratchSpace } from './scratch-space.js';

interface Attempt {
  readonly origin?: Origin;
  /** The parts that the decision commits. */
  readonly parts?: readonly string[];
  /** The parts of which the history has all changes. */
  readonly recorded?: readonly string[];
}

export const partName = (attempt: AttemptId, group: GroupId, index: number): string =>
  `${nameOf(attempt)} ${group}.${index}`;

const attemptKey = (part: string): Uint8Array => keyBytes(part.slice(0, part.indexOf(' ')));

/**
 * Joins the parts of transactions over several groups with their decisions (docs/rules.md, 18). Only the decision has
 * the client and the time of the commit, and the groups may be replayed in any order.
 */
export class Decisions {
  readonly #attempts: ScratchMap<Attempt>;

  constructor(scratch: ScratchSpace) {
    this.#attempts = scratch.newMap();
  }

  addCommit({ attempt, prepares }: CommitRecord, context: Origin): void {
    const { timeMs, phase, clientId, txn, isPartial, undo, setId } = context;
    const origin = { timeMs, phase, clientId, txn, isPartial, undo, setId };
    const key = keyBytes(`${nameOf(attempt)}`);
    const parts = prepares.map(({ group, index }) => partName(attempt, group, index));
    this.#attempts.set(key, { origin, parts, ...this.#attempts.get(key) });
  }

  markRecorded(part: string): void {
    const key = attemptKey(part);
    const attempt = this.#attempts.get(key);
    this.#attempts.set(key, { ...attempt, recorded: [...(attempt?.recorded ?? []), part] });
  }

  /** Undefined if no known decision commits the part. */
  originOf(part: string): Origin | undefined {
    const { origin, parts = [], recorded = [] } = this.#attempts.get(attemptKey(part)) ?? {};
    if (origin === undefined || !parts.includes(part)) return undefined;
    return parts.every((each) => recorded.includes(each)) ? origin : { ...origin, isPartial: true };
  }
}
