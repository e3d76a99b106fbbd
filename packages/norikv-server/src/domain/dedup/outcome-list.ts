import { type Outcome, verdictBytes } from './outcome.js';

/** Up to this size, a linear search is as fast as a Map. */
const FEW_MAX = 32;
/** A Map that has shrunk to this size is converted back to arrays. */
const FEW_AGAIN = 8;
/** Shared by the lists that need no arrays. It is never changed. */
const NONE: never[] = [];
/** Measured bytes of heap. */
const ARRAYS_BYTES = 320;
const OUTCOME_BYTES = 120;
const OPERATION_BYTES = 8;

/**
 * The outcomes of one client by sequence, in log order.
 *
 * Usually there are few, and each write adds and removes one. They are then held in arrays: a Map would cost more, and
 * V8 keeps its outgrown tables until a full collection. A long list moves to a Map, so writes stay fast at any size.
 * Most idle clients have one outcome, which is held in fields, because the arrays would double their memory.
 */
export class OutcomeList {
  /** The size above which the list moves to a Map. */
  readonly #fewMax: number;
  #sequences: number[] = NONE;
  #outcomes: Outcome[] = NONE;
  /** Replaces the arrays for an outcome that was added to an empty list, until the next one. */
  #sole: Outcome | undefined;
  #soleSequence = 0;
  /** Replaces the arrays while the list is long. */
  #many: Map<number, Outcome> | undefined;
  /** The total length of the outcomes' `existed` arrays. */
  operations = 0;
  /** The total of the outcomes' {@link verdictBytes}. */
  verdictBytes = 0;
  /** The greatest sequence that was ever added; 0: none. */
  greatest = 0;

  /** @param isAlwaysLinear never use a Map; only then may a sequence be added twice */
  constructor(isAlwaysLinear: boolean) {
    this.#fewMax = isAlwaysLinear ? Number.POSITIVE_INFINITY : FEW_MAX;
  }

  get size(): number {
    if (this.#sole !== undefined) return 1;
    return this.#many === undefined ? this.#sequences.length : this.#many.size;
  }

  /** The approximate memory of the outcomes. */
  get memoryBytes(): number {
    const { size, operations, verdictBytes } = this;
    return (size > 1 ? ARRAYS_BYTES : 0) + size * OUTCOME_BYTES + operations * OPERATION_BYTES + verdictBytes;
  }

  get(sequence: number): Outcome | undefined {
    // The common case: a first attempt that arrives in order.
    if (sequence > this.greatest) return undefined;
    if (this.#sole !== undefined) return sequence === this.#soleSequence ? this.#sole : undefined;
    if (this.#many !== undefined) return this.#many.get(sequence);
    const sequences = this.#sequences;
    // A retry is most likely among the latest.
    for (let i = sequences.length - 1; i >= 0; i--) if (sequences[i] === sequence) return this.#outcomes[i];
    return undefined;
  }

  add(sequence: number, outcome: Outcome): void {
    if (sequence > this.greatest) this.greatest = sequence;
    this.operations += outcome.existed.length;
    this.verdictBytes += verdictBytes(outcome);
    if (this.#many !== undefined) this.#many.set(sequence, outcome);
    else if (this.#sole !== undefined) {
      this.#sequences = [this.#soleSequence, sequence];
      this.#outcomes = [this.#sole, outcome];
      this.#sole = undefined;
    } else if (this.#sequences.length === 0) {
      this.#sole = outcome;
      this.#soleSequence = sequence;
      this.#sequences = NONE;
      this.#outcomes = NONE;
    } else {
      this.#sequences.push(sequence);
      this.#outcomes.push(outcome);
      if (this.#sequences.length > this.#fewMax) this.#index();
    }
  }

  #subtract(outcome: Outcome): void {
    this.operations -= outcome.existed.length;
    this.verdictBytes -= verdictBytes(outcome);
  }

  #index(): void {
    const many = new Map<number, Outcome>();
    for (let i = 0; i < this.#sequences.length; i++) many.set(this.#sequences[i]!, this.#outcomes[i]!);
    this.#many = many;
    this.#sequences = NONE;
    this.#outcomes = NONE;
  }

  /** Drops the outcomes below `floor`. Unless the list is always linear, none is below `floorBefore`. */
  dropBelow(floor: number, floorBefore: number): void {
    const many = this.#many;
    if (many === undefined) this.#dropFewBelow(floor);
    else {
      // Take the shorter loop. A floor usually rises a little, but one that was held back jumps past everything.
      if (floor - floorBefore < many.size) for (let s = floorBefore; s < floor; s++) this.#dropOfMany(many, s);
      else for (const sequence of many.keys()) if (sequence < floor) this.#dropOfMany(many, sequence);
      this.#settleMany(many);
    }
  }

  #dropFewBelow(floor: number): void {
    if (this.#sole !== undefined && this.#soleSequence < floor) {
      this.#subtract(this.#sole);
      this.#sole = undefined;
    }
    const sequences = this.#sequences;
    const outcomes = this.#outcomes;
    let kept = 0;
    for (let i = 0; i < sequences.length; i++) {
      if (sequences[i]! < floor) {
        this.#subtract(outcomes[i]!);
        continue;
      }
      sequences[kept] = sequences[i]!;
      outcomes[kept++] = outcomes[i]!;
    }
    for (let dropped = sequences.length - kept; dropped > 0; dropped--) {
      sequences.pop();
      outcomes.pop();
    }
  }

  #dropOfMany(many: Map<number, Outcome>, sequence: number): void {
    const outcome = many.get(sequence);
    if (outcome === undefined) return;
    this.#subtract(outcome);
    many.delete(sequence);
  }

  #settleMany(many: Map<number, Outcome>): void {
    if (many.size > FEW_AGAIN) return;
    this.#many = undefined;
    this.#sequences = [...many.keys()];
    this.#outcomes = [...many.values()];
  }

  /** Drops the oldest outcomes until `isEnough` returns true or only the newest is left. */
  dropOldest(isEnough: () => boolean, dropped: (sequence: number, outcome: Outcome) => void): void {
    const many = this.#many;
    if (many === undefined) {
      while (this.#sequences.length > 1 && !isEnough()) {
        const outcome = this.#outcomes.shift()!;
        this.#subtract(outcome);
        dropped(this.#sequences.shift()!, outcome);
      }
      return;
    }
    for (const [sequence, outcome] of many) {
      if (many.size === 1 || isEnough()) break;
      this.#dropOfMany(many, sequence);
      dropped(sequence, outcome);
    }
    this.#settleMany(many);
  }

  forEach(visit: (outcome: Outcome, sequence: number) => void): void {
    if (this.#sole !== undefined) visit(this.#sole, this.#soleSequence);
    else if (this.#many !== undefined) this.#many.forEach(visit);
    else for (let i = 0; i < this.#sequences.length; i++) visit(this.#outcomes[i]!, this.#sequences[i]!);
  }
}
