import type { Operation, UNKNOWN } from './history.js';

/** A cheap identity of a state. Equal keys mean equal states. */
export type StateKey = string | number | boolean | null;

/** The sequential specification of an object. States are immutable. */
export interface SequentialModel<State, Input, Output> {
  init(): State;
  /**
   * Returns the state after `input` produced `output`, or undefined if that output is impossible. With `UNKNOWN`,
   * returns the resulting state whatever the output was.
   */
  step(state: State, input: Input, output: Output | typeof UNKNOWN): State | undefined;
  key(state: State): StateKey;
  /** Partitions are independent and checked separately, each starting from `init`. */
  partition?(input: Input): string | number;
  /** True only if the operation with this output never changes the state, like a read. Prunes most of the search. */
  isRead?(input: Input, output: Output | typeof UNKNOWN): boolean;
  /**
   * Allows a read to fill in parts of the state that the model did not know, such as the version of a write with an
   * unknown outcome. A read that is possible without adding anything must have nothing to add later either.
   */
  readonly readsRefineState?: boolean;
  /**
   * Concurrent operations are tried in ascending order of this number, such as a log position in the output. It affects
   * only the speed of the search. Default: in the order of their returns.
   */
  orderHint?(input: Input, output: Output): number;
  /**
   * Maps a partition's operations one to one, making irrelevant differences equal. Pending operations with equal JSON
   * inputs are interchangeable, which prunes the search when many outcomes are unknown.
   */
  simplify?(operations: readonly Operation<Input, Output>[]): readonly Operation<Input, Output>[];
  /** For explanations. Default: both as JSON. */
  describe?(input: Input, output: Output | typeof UNKNOWN): string;
  /** For explanations. Default: the key as JSON. */
  describeState?(state: State): string;
}
