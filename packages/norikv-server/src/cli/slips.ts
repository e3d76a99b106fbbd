// Warnings about arguments that are usually a mistake. A script may mean them, so none is refused.
import { asWord } from '../config/text.js';
import { parseDurationMs } from './arguments.js';
import { writeError } from './output.js';

/** Parses `--ttl`. Other stores count seconds. */
export const parseTtlMs = (text: string, parse: typeof parseDurationMs = parseDurationMs): number => {
  const ttlMs = parse('--ttl', text);
  const word = asWord(text);
  if (/\d$/.test(word)) {
    writeError(
      `WARNING: --ttl ${word} has no unit, so it means milliseconds (${ttlMs / 1000} s). Write ${word}s or ${word}ms.`,
    );
  }
  return ttlMs;
};

export const warnOfEmptyPrefix = (prefix: string | undefined): void => {
  if (prefix !== '') return;
  writeError(
    'WARNING: --prefix is empty, as with an unset variable, so it selects ALL keys. If you mean that, omit it.',
  );
};

/** Call it when a key or prefix has matched nothing. */
export const warnOfWildcard = (text: string | undefined): void => {
  if (!text?.includes('*')) return;
  writeError(
    'WARNING: No key matched, and * is not a wildcard. To select the keys that begin with TEXT, use --prefix TEXT.',
  );
};
