import { optionsProblem } from 'nori-observe/option-names';
import { SwimError } from './errors.js';

/** Refuses options that `call` does not have. */
export function checkOptions(call: string, options: unknown, names: Iterable<string>): void {
  if (options === undefined) return;
  const problem = optionsProblem(call, options, names instanceof Set ? names : new Set(names));
  if (problem !== undefined) throw new SwimError('SWIM_INVALID_OPTION', `${problem}.`);
}
