import { checkOptions } from '../check-options.js';
import { explain } from './explanation.js';
import { assertTimes, FAILED, type Operation } from './history.js';
import type { SequentialModel } from './model.js';
import { type SearchResult, searchOrder } from './search.js';

/** Options of {@link checkLinearizability}. */
export interface CheckOptions {
  /** Search steps per partition before the result is `undecided`. Default 5 million. */
  readonly stepsMax?: number;
}

/** Why a history is not linearizable. */
export interface Violation<Input, Output> {
  /** The model's partition; undefined when it has none. */
  readonly partition: string | number | undefined;
  /**
   * The earliest-returning operation that cannot be linearized. The history up to its return has no valid order, but it
   * has one without that return.
   */
  readonly operation: Operation<Input, Output>;
  /** A longest valid order of the earlier operations. */
  readonly prefix: readonly Operation<Input, Output>[];
  /** A readable explanation, in time order. */
  readonly text: string;
}

/** Result of {@link checkLinearizability}. `steps` is the number of operations tried. */
export type Verdict<Input, Output> =
  | { readonly result: 'linearizable'; readonly steps: number }
  | { readonly result: 'undecided'; readonly steps: number; readonly partition: string | number | undefined }
  | { readonly result: 'not-linearizable'; readonly steps: number; readonly violation: Violation<Input, Output> };

const STEPS_MAX = 5_000_000;
const EXPLANATION_STEPS_MAX = 100_000;

const partitionsOf = <State, Input, Output>(
  model: SequentialModel<State, Input, Output>,
  history: readonly Operation<Input, Output>[],
): Map<string | number | undefined, number[]> => {
  const partitions = new Map<string | number | undefined, number[]>();
  history.forEach(({ input, output }, at) => {
    if (output === FAILED) return;
    const key = model.partition?.(input);
    const positions = partitions.get(key);
    if (positions === undefined) partitions.set(key, [at]);
    else positions.push(at);
  });
  return partitions;
};

/** Repeats the search without simplification, so that the explanation shows the values actually written. */
const searchUnsimplified = <State, Input, Output>(
  model: SequentialModel<State, Input, Output>,
  operations: readonly Operation<Input, Output>[],
  found: SearchResult<State>,
): SearchResult<State> => {
  const again = searchOrder(model, operations, EXPLANATION_STEPS_MAX);
  return again.result === 'not-linearizable' ? again : found;
};

/**
 * Checks whether each operation can take effect between its call and its return so that all outputs match the
 * sequential model. A violation in one partition takes precedence over an undecided one.
 * @throws RangeError if an operation has invalid times
 */
export const checkLinearizability = <State, Input, Output>(
  model: SequentialModel<State, Input, Output>,
  history: readonly Operation<Input, Output>[],
  options: CheckOptions = {},
): Verdict<Input, Output> => {
  checkOptions('checkLinearizability', options, ['stepsMax']);
  assertTimes(history);
  let steps = 0;
  let undecided: { partition: string | number | undefined } | undefined;
  for (const [partition, positions] of partitionsOf(model, history)) {
    const operations = positions.map((at) => history[at]!);
    const found = searchOrder(model, model.simplify?.(operations) ?? operations, options.stepsMax ?? STEPS_MAX);
    steps += found.steps;
    if (found.result === 'undecided') undecided ??= { partition };
    if (found.result !== 'not-linearizable') continue;
    const { blockedAt, order, states } = searchUnsimplified(model, operations, found);
    const violation = {
      partition,
      operation: operations[blockedAt!]!,
      prefix: order.map((at) => operations[at]!),
      text: explain(model, operations, { partition, blockedAt: blockedAt!, order, states }),
    };
    return { result: 'not-linearizable', steps, violation };
  }
  return undecided === undefined
    ? { result: 'linearizable', steps }
    : { result: 'undecided', steps, partition: undecided.partition };
};
