// The sequential model of a key-value store. Each key is a register in its own partition.
import { type Operation, UNKNOWN } from './history.js';
import type { SequentialModel } from './model.js';

/** A stored value. Unique values let the checker detect more violations. */
export type RegisterValue = string | number;

/** One call of a key-value store. */
export type RegisterInput =
  | { readonly f: 'get'; readonly key: string }
  | { readonly f: 'put'; readonly key: string; readonly value: RegisterValue }
  | { readonly f: 'delete'; readonly key: string }
  /** Writes `value` if the key holds `expected`. An undefined `expected` means absent. */
  | {
      readonly f: 'cas';
      readonly key: string;
      readonly expected: RegisterValue | undefined;
      readonly value: RegisterValue;
    }
  /** Adds to a number; an absent key counts as 0. */
  | { readonly f: 'increment'; readonly key: string; readonly by: number };

/**
 * The output of a call. `get`: the value, or undefined if absent. `put`: anything. `delete`: whether the key existed,
 * or undefined if the store does not report that. `cas`: whether it wrote. `increment`: the sum.
 */
export type RegisterOutput = RegisterValue | boolean | undefined;

/** null: absent. */
export type RegisterState = RegisterValue | null;

type Answer = RegisterOutput | typeof UNKNOWN;

const increment = (state: RegisterState, by: number, output: Answer): RegisterState | undefined => {
  if (typeof state === 'string') return undefined;
  const sum = (state ?? 0) + by;
  return output === UNKNOWN || output === sum ? sum : undefined;
};

const step = (state: RegisterState, input: RegisterInput, output: Answer): RegisterState | undefined => {
  switch (input.f) {
    case 'get':
      return output === UNKNOWN || (output ?? null) === state ? state : undefined;
    case 'put':
      return input.value;
    case 'delete':
      return output === UNKNOWN || output === undefined || output === (state !== null) ? null : undefined;
    case 'cas': {
      const matches = (input.expected ?? null) === state;
      if (output !== UNKNOWN && output !== matches) return undefined;
      return matches ? input.value : state;
    }
    case 'increment':
      return increment(state, input.by, output);
  }
};

type RegisterOperation = Operation<RegisterInput, RegisterOutput>;

/** Replaces all values of a key that are never read or expected. */
const UNSEEN = 'a value that nobody sees';

/** Replaces every written value that is never observed with the same placeholder. */
const simplify = (operations: readonly RegisterOperation[]): readonly RegisterOperation[] => {
  const seen = new Set<unknown>();
  for (const { input, output } of operations) {
    // A sum depends on values that are not observed directly.
    if (input.f === 'increment') return operations;
    if (input.f === 'get') seen.add(output);
    if (input.f === 'cas') seen.add(input.expected);
  }
  if (seen.has(UNSEEN)) return operations;
  return operations.map((operation) =>
    'value' in operation.input && !seen.has(operation.input.value)
      ? { ...operation, input: { ...operation.input, value: UNSEEN } }
      : operation,
  );
};

const json = (value: unknown): string | undefined => JSON.stringify(value);

const callText = (input: RegisterInput): string => {
  switch (input.f) {
    case 'get':
    case 'delete':
      return `${input.f}(${json(input.key)})`;
    case 'put':
      return `put(${json(input.key)}, ${json(input.value)})`;
    case 'cas':
      return `cas(${json(input.key)}, ${json(input.expected) ?? 'absent'} to ${json(input.value)})`;
    case 'increment':
      return `increment(${json(input.key)}, ${input.by})`;
  }
};

const answerText = (input: RegisterInput, output: Answer): string => {
  if (output === UNKNOWN) return 'unknown';
  if (output === undefined) return input.f === 'get' ? 'absent' : 'ok';
  return JSON.stringify(output);
};

/** A map of registers, all absent at first. */
export const registerMap: SequentialModel<RegisterState, RegisterInput, RegisterOutput> = {
  init: () => null,
  step,
  key: (state) => state,
  partition: (input) => input.key,
  simplify,
  isRead: (input, output) => input.f === 'get' || (input.f === 'cas' && output === false),
  describe: (input, output) => `${callText(input)} -> ${answerText(input, output)}`,
  describeState: (state) => (state === null ? 'absent' : JSON.stringify(state)),
};
