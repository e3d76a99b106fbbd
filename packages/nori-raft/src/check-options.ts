import { optionsProblem } from 'nori-observe/option-names';
import { RaftError } from './errors.js';

/** Refuses options that `call` does not have. */
export function checkOptions(call: string, options: unknown, names: Iterable<string>): void {
  if (options === undefined) return;
  const problem = optionsProblem(call, options, names instanceof Set ? names : new Set(names));
  if (problem !== undefined) throw new RaftError('RAFT_INVALID_OPTION', `${problem}.`);
}
