// Recorded operations with their call and return times. Times can have any unit, including a simulator's event count. A
// call at the same time as another operation's return is concurrent with it.

/** Output of an operation that may take effect at any time after its call, or never, as after a timeout. */
export const UNKNOWN: unique symbol = Symbol('unknown');

/** Output of an operation that is known not to have happened. The checker leaves it out. */
export const FAILED: unique symbol = Symbol('failed');

/** One operation of a history. */
export interface Operation<Input, Output> {
  /** The caller, for explanations only. The checker uses just the times. */
  readonly process: number;
  readonly input: Input;
  readonly output: Output | typeof UNKNOWN | typeof FAILED;
  readonly callAt: number;
  /** When the output arrived. Needed unless the output is `UNKNOWN`. */
  readonly returnAt?: number | undefined;
}

/** @throws RangeError when a time is missing or an operation returns before it is called */
export const assertTimes = (operations: readonly Operation<unknown, unknown>[]): void => {
  operations.forEach(({ callAt, returnAt, output }, at) => {
    if (Number.isNaN(callAt)) throw new RangeError(`Operation ${at} has no time of call.`);
    if (output === UNKNOWN) return;
    if (returnAt === undefined || !(returnAt >= callAt)) {
      throw new RangeError(`Operation ${at} must return at or after ${callAt}, not at ${returnAt}.`);
    }
  });
};
