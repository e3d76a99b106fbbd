// Depth-first search for a linearization, after Wing and Gong, with Lowe's improvements ("Testing for linearizability",
// 2017). Visited configurations are memoized, and an operation is placed only when a return requires it.
//
// A configuration is the rank of the first return whose operation is not placed, the set of placed operations that are
// open at that time, the model state, and the set of pending operations used. Two more rules prune the search:
//
// - A read that is possible now and leaves the state as it is, is placed now. That cannot rule out any order.
// - A pending operation need not be placed at all. A configuration is therefore skipped if a visited one differs only
//   by using fewer of them, and they are tried last. Among identical ones, the earliest goes first.
import { ConfigurationSet } from './configurations.js';
import type { Operation, UNKNOWN } from './history.js';
import type { SequentialModel, StateKey } from './model.js';
import { layOut, type Timeline } from './timeline.js';

/** Result of a search. */
export interface SearchResult<State> {
  readonly result: 'linearizable' | 'not-linearizable' | 'undecided';
  /** Operations tried. */
  readonly steps: number;
  /** History indexes of the linearization, or of the longest partial one. */
  readonly order: readonly number[];
  /** Index of the operation that could not be placed by its return. */
  readonly blockedAt: number | undefined;
  /** States in which the longest orders end. */
  readonly states: readonly State[];
}

// Word offsets in a stack frame. The configuration comes first, in the layout that `ConfigurationSet` expects.
const RANK = 0;
const STATE = 1;
const PLACED = 2;

const candidatesOf = <State, Input, Output>(
  model: SequentialModel<State, Input, Output>,
  history: readonly Operation<Input, Output>[],
  { operations, returned, open, openFrom }: Timeline,
): readonly number[] => {
  if (model.orderHint === undefined) return open;
  const hints = Array.from(operations.subarray(0, returned), (at) =>
    model.orderHint!(history[at]!.input, history[at]!.output as Output),
  );
  const byHint = (a: number, b: number): number => hints[a]! - hints[b]! || a - b;
  return hints.flatMap((_, rank) => open.slice(openFrom[rank], openFrom[rank + 1]).sort(byHint));
};

/** One search; see {@link searchOrder}. */
class Search<State, Input, Output> {
  readonly #model: SequentialModel<State, Input, Output>;
  readonly #history: readonly Operation<Input, Output>[];
  readonly #timeline: Timeline;
  readonly #isRead: readonly boolean[];
  /** `Timeline.open`, with each set in the order in which its operations are tried. */
  readonly #candidates: readonly number[];
  readonly #states: State[] = [];
  readonly #stateIds = new Map<StateKey, number>();
  readonly #seen: ConfigurationSet;
  /** Frame offsets of the pending bit set, the candidate cursor, and the number of placed operations. */
  readonly #used: number;
  readonly #cursor: number;
  readonly #length: number;
  readonly #frameWords: number;
  readonly #stack: Int32Array;
  /** Ranks in the order in which they are placed. */
  readonly #order: Int32Array;
  #steps = 0;
  #bestRank = -1;
  #bestOrder = new Int32Array(0);
  readonly #bestStates = new Set<number>();

  constructor(
    model: SequentialModel<State, Input, Output>,
    history: readonly Operation<Input, Output>[],
    timeline: Timeline,
  ) {
    this.#model = model;
    this.#history = history;
    this.#timeline = timeline;
    this.#isRead = Array.from(timeline.operations, (at) => {
      const { input, output } = history[at]!;
      return model.isRead?.(input, output as Output | typeof UNKNOWN) ?? false;
    });
    this.#candidates = candidatesOf(model, history, timeline);
    const placedWords = (timeline.bitCount + 31) >>> 5;
    const usedWords = (timeline.pending + 31) >>> 5;
    this.#used = PLACED + placedWords;
    this.#cursor = this.#used + usedWords;
    this.#length = this.#cursor + 1;
    this.#frameWords = this.#length + 1;
    this.#seen = new ConfigurationSet(this.#used, usedWords);
    this.#order = new Int32Array(timeline.operations.length);
    this.#stack = new Int32Array((timeline.operations.length + 2) * this.#frameWords);
  }

  run(stepsMax: number): SearchResult<State> {
    const stack = this.#stack;
    stack[STATE] = this.#idOf(this.#model.init());
    if (this.#settle(0)) return this.#result('linearizable', stack[this.#length]!);
    this.#seen.add(stack, 0);
    for (let frame = 0; frame >= 0;) {
      const next = this.#placeNext(frame, stepsMax);
      if (next === 'linearizable') return this.#result(next, stack[frame + this.#frameWords + this.#length]!);
      if (next === 'undecided') return this.#result(next, 0);
      if (next === 'pushed') {
        frame += this.#frameWords;
      } else {
        this.#noteDeadEnd(frame);
        frame -= this.#frameWords;
      }
    }
    return this.#result('not-linearizable', 0);
  }

  /** Tries the remaining candidates of `frame` until one yields a new configuration, which becomes the next frame. */
  #placeNext(frame: number, stepsMax: number): 'pushed' | 'exhausted' | 'linearizable' | 'undecided' {
    const { openFrom, pendingBefore, returned, bits } = this.#timeline;
    const stack = this.#stack;
    const rank = stack[frame + RANK]!;
    const state = stack[frame + STATE]!;
    const from = openFrom[rank]!;
    const openCount = openFrom[rank + 1]! - from;
    const count = openCount + pendingBefore[rank]!;
    const child = frame + this.#frameWords;
    for (let cursor = stack[frame + this.#cursor]!; cursor < count; cursor++) {
      const isPending = cursor >= openCount;
      const candidate = isPending ? returned + cursor - openCount : this.#candidates[from + cursor]!;
      const bit = bits[candidate]!;
      const word = (isPending ? this.#used : PLACED) + (bit >>> 5);
      // A read that could be placed would have been, unless it refines the state.
      if (this.#isRead[candidate] && this.#model.readsRefineState !== true) continue;
      if ((stack[frame + word]! & (1 << (bit & 31))) !== 0) continue;
      if (isPending && this.#mustWait(frame, bit)) continue;
      if (++this.#steps > stepsMax) return 'undecided';
      const next = this.#step(state, candidate);
      if (next < 0 || (isPending && next === state)) continue;
      stack.copyWithin(child, frame, child);
      stack[child + STATE] = next;
      stack[child + word] = stack[child + word]! | (1 << (bit & 31));
      stack[child + this.#cursor] = 0;
      this.#order[stack[child + this.#length]!] = candidate;
      stack[child + this.#length]!++;
      if (this.#settle(child)) return 'linearizable';
      if (!this.#seen.add(stack, child)) continue;
      stack[frame + this.#cursor] = cursor + 1;
      return 'pushed';
    }
    return 'exhausted';
  }

  /** True if an identical earlier pending operation has to be used first. */
  #mustWait(frame: number, pending: number): boolean {
    const twin = this.#timeline.twins[pending]!;
    return twin >= 0 && (this.#stack[frame + this.#used + (twin >>> 5)]! & (1 << (twin & 31))) === 0;
  }

  /** Places all possible reads and advances past the returns of placed operations. True at the end of the history. */
  #settle(frame: number): boolean {
    const { open, openFrom, returned, bits } = this.#timeline;
    const stack = this.#stack;
    const state = stack[frame + STATE]!;
    for (let rank = stack[frame + RANK]!; ; rank++) {
      stack[frame + RANK] = rank;
      if (rank === returned) return true;
      for (let i = openFrom[rank]!; i < openFrom[rank + 1]!; i++) {
        const candidate = open[i]!;
        if (!this.#isRead[candidate]) continue;
        const word = frame + PLACED + (bits[candidate]! >>> 5);
        const mask = 1 << (bits[candidate]! & 31);
        if ((stack[word]! & mask) !== 0 || this.#step(state, candidate) !== state) continue;
        stack[word] = stack[word]! | mask;
        this.#order[stack[frame + this.#length]!] = candidate;
        stack[frame + this.#length]!++;
      }
      const word = frame + PLACED + (bits[rank]! >>> 5);
      const mask = 1 << (bits[rank]! & 31);
      if ((stack[word]! & mask) === 0) return false;
      // The bit is free for another operation from here on.
      stack[word] = stack[word]! & ~mask;
    }
  }

  /** ID of the state after the operation, or -1 if it is impossible. */
  #step(state: number, rank: number): number {
    const { input, output } = this.#history[this.#timeline.operations[rank]!]!;
    const next = this.#model.step(this.#states[state]!, input, output as Output | typeof UNKNOWN);
    return next === undefined ? -1 : this.#idOf(next);
  }

  #idOf(state: State): number {
    const key = this.#model.key(state);
    let id = this.#stateIds.get(key);
    if (id === undefined) {
      id = this.#states.length;
      this.#states.push(state);
      this.#stateIds.set(key, id);
    }
    return id;
  }

  /** Keeps the order that gets furthest, preferring the one with the fewest operations. */
  #noteDeadEnd(frame: number): void {
    const rank = this.#stack[frame + RANK]!;
    const length = this.#stack[frame + this.#length]!;
    if (rank < this.#bestRank) return;
    if (rank > this.#bestRank) this.#bestStates.clear();
    if (rank > this.#bestRank || length < this.#bestOrder.length) this.#bestOrder = this.#order.slice(0, length);
    this.#bestRank = rank;
    this.#bestStates.add(this.#stack[frame + STATE]!);
  }

  #result(result: SearchResult<State>['result'], length: number): SearchResult<State> {
    const { operations } = this.#timeline;
    const isBad = result === 'not-linearizable';
    const order = result === 'linearizable' ? this.#order.subarray(0, length) : this.#bestOrder;
    return {
      result,
      steps: this.#steps,
      order: Array.from(order, (rank) => operations[rank]!),
      blockedAt: isBad ? operations[this.#bestRank] : undefined,
      states: isBad ? Array.from(this.#bestStates, (id) => this.#states[id]!) : [],
    };
  }
}

/** Searches for a linearization of `history`, which must not contain failed operations. */
export const searchOrder = <State, Input, Output>(
  model: SequentialModel<State, Input, Output>,
  history: readonly Operation<Input, Output>[],
  stepsMax: number,
): SearchResult<State> => new Search(model, history, layOut(history)).run(stepsMax);
