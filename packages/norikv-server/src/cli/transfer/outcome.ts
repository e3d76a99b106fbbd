import { asSentence } from '../../domain/punctuation.js';
import { CommandFailure } from '../failure.js';

/** Adds to an error's message what the command has done so far. The error keeps its code and exit code. */
export const withOutcome = (error: unknown, outcome: string, source = ''): unknown => {
  if (!(error instanceof Error)) return new CommandFailure('INTERNAL', `${String(error)}. ${outcome}`);
  error.message = `${source}${asSentence(error.message)} ${outcome}`;
  return error;
};
