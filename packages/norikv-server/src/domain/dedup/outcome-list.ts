// The outcomes of one client by sequence, in log order.
//
// Mostly there are few, which come and go with each write: these stand in arrays, which are searched. A Map would cost more, and keep the
// tables that it has outgrown until V8 collects the whole heap. Many stand in a Map, so that no size makes a write slower.
import type { Outcome } from './outcome.js';

/** So many are searched as fast as a Map finds one. */
const FEW_MAX = 32;
/** A Map that has shrunk to so many is given up. */
const FEW_AGAIN = 8;

/** See the top of this file. */
export class OutcomeList {
  /** How many are searched at most. */
  readonly #fewMax: number;
  #sequences: number[] = [];
  #outcomes: Outcome[] = [];
  /** Instead of the arrays. */
  #many: Map<number, Outcome> | undefined;
  /** Operations of all of them for which `existed` says something. */
  operations = 0;
  /** The greatest sequence that was ever added; 0: none. */
  greatest = 0;

  /** @param isAlwaysLinear whether it always is, however many there are; only then may a sequence be added twice */
  constructor(isAlwaysLinear: boolean) {
    this.#fewMax = isAlwaysLinear ? Number.POSITIVE_INFINITY : FEW_MAX;
  }

  get size(): number {
    return this.#many === undefined ? this.#sequences.length : this.#many.size;
  }

  get(sequence: number): Outcome | undefined {
    // As mostly: a first attempt, in order.
    if (sequence > this.greatest) return undefined;
    if (this.#many !== undefined) return this.#many.get(sequence);
    const sequences = this.#sequences;
    // A retry is looked for among the latest.
    for (let i = sequences.length - 1; i >= 0; i--) if (sequences[i] === sequence) return this.#outcomes[i];
    return undefined;
  }

  add(sequence: number, outcome: Outcome): void {
    if (sequence > this.greatest) this.greatest = sequence;
    this.operations += outcome.existed.length;
    if (this.#many !== undefined) {
      this.#many.set(sequence, outcome);
      return;
    }
    this.#sequences.push(sequence);
    this.#outcomes.push(outcome);
    if (this.#sequences.length > this.#fewMax) this.#index();
  }

  #index(): void {
    const many = new Map<number, Outcome>();
    for (let i = 0; i < this.#sequences.length; i++) many.set(this.#sequences[i]!, this.#outcomes[i]!);
    this.#many = many;
    this.#sequences = [];
    this.#outcomes = [];
  }

  /** Drops all below `floor`. None is below `floorBefore`, unless it is always searched. */
  dropBelow(floor: number, floorBefore: number): void {
    const many = this.#many;
    if (many === undefined) this.#dropFewBelow(floor);
    else {
      // The shorter way. A floor mostly rises by little; one that was held up rises above all.
      if (floor - floorBefore < many.size) for (let s = floorBefore; s < floor; s++) this.#dropOfMany(many, s);
      else for (const sequence of many.keys()) if (sequence < floor) this.#dropOfMany(many, sequence);
      this.#settleMany(many);
    }
  }

  #dropFewBelow(floor: number): void {
    const sequences = this.#sequences;
    const outcomes = this.#outcomes;
    let kept = 0;
    for (let i = 0; i < sequences.length; i++) {
      if (sequences[i]! < floor) {
        this.operations -= outcomes[i]!.existed.length;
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
    this.operations -= outcome.existed.length;
    many.delete(sequence);
  }

  #settleMany(many: Map<number, Outcome>): void {
    if (many.size > FEW_AGAIN) return;
    this.#many = undefined;
    this.#sequences = [...many.keys()];
    this.#outcomes = [...many.values()];
  }

  /** Drops the oldest, one by one, until `isEnough`, or only the newest is left. */
  dropOldest(isEnough: () => boolean, dropped: (sequence: number, outcome: Outcome) => void): void {
    const many = this.#many;
    if (many === undefined) {
      while (this.#sequences.length > 1 && !isEnough()) {
        const outcome = this.#outcomes.shift()!;
        this.operations -= outcome.existed.length;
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
    if (this.#many !== undefined) this.#many.forEach(visit);
    else for (let i = 0; i < this.#sequences.length; i++) visit(this.#outcomes[i]!, this.#sequences[i]!);
  }
}
