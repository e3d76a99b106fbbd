// Parsers for command line values. Every error names the option, the given value and the allowed values.
import { fileURLToPath } from 'node:url';
import { INT64_RANGE, parseInt64 } from '../adapters/http/int64-text.js';
import { parseVersion as parseVersionText } from '../adapters/http/version-text.js';
import { parseAddress } from '../config/address.js';
import { asWord, pathProblem, shown, trimmed } from '../config/text.js';
import type { Version } from '../domain/kv/version.js';
import { TOKEN, usageFailure } from './failure.js';

const UNITS_MS = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;

/** `HOST:PORT,…`, each also as `http://HOST:PORT` or `https://HOST:PORT`. Returns them without the scheme. */
export const parseEndpoints = (text: string): string[] => {
  const endpoints = trimmed(text)
    .split(',')
    .map((each) => trimmed(each).replace(/^https?:\/\/([^/]*)\/?$/i, '$1'));
  for (const endpoint of endpoints) {
    const address = parseAddress(endpoint);
    if (address === undefined || address.port === 0) {
      // A URL may contain a password or a token.
      const safe = text.replace(/[^/,]*@/g, '...@');
      throw usageFailure(`--endpoints: ${shown(safe)} is not allowed; allowed: HOST:PORT,HOST:PORT,... or file:DIR`);
    }
  }
  return endpoints;
};

/** The directory in `file:DIR` or in a `file://` URL. Undefined for addresses, also of a host that is named `file`. */
export const parseStoreDir = (endpoints: string): string | undefined => {
  const text = trimmed(endpoints);
  if (!/^file:(?!\d+(,|$))/.test(text)) return undefined;
  return text.startsWith('file:///') ? fileURLToPath(text) : parsePath('--endpoints', text.slice('file:'.length));
};

/** The scheme of those endpoints that have one. */
export const parseScheme = (text: string): 'http' | 'https' | undefined => {
  const isPlain = /http:\/\//i.test(text);
  const isTls = /https:\/\//i.test(text);
  if (isPlain && isTls) throw usageFailure('--endpoints has both http:// and https://; use one scheme for all nodes');
  return isPlain ? 'http' : isTls ? 'https' : undefined;
};

/**
 * Validates a key or value argument. Node.js has already replaced invalid UTF-8 with U+FFFD, which would make different
 * keys equal.
 */
export const takeText =
  (name: string) =>
  (text: string): string => {
    if (!text.includes('\ufffd')) return text;
    throw usageFailure(
      `${name}: ${shown(text)} is not allowed; allowed: UTF-8 without U+FFFD ` +
        '(pass binary values on stdin, and binary keys over HTTP, as in /kv/%FF)',
    );
  };

export const takePrefix: (text: string) => string = takeText('--prefix');

/** A whole cluster ID. A part is refused, because the clusters of one lineage share half of their digits. */
export const parseClusterId = (option: string, text: string): string => {
  const id = trimmed(refuseToken(option, text)).toLowerCase();
  if (/^[0-9a-f]{32}$/.test(id)) return id;
  throw usageFailure(`${option}: ${shown(text)} is not allowed; allowed: a cluster ID of 32 hexadecimal digits`);
};

export const parseInteger = (option: string, text: string, min: number, max: number): number => {
  const value = /^\d{1,16}$/.test(trimmed(text)) ? Number(trimmed(text)) : Number.NaN;
  if (value >= min && value <= max) return value;
  throw usageFailure(`${option}: ${shown(text)} is not allowed; allowed: a whole number from ${min} to ${max}`);
};

/** Parses the amount or a bound of an increment. */
export const parseAmount = (option: string, text: string): bigint => {
  const value = parseInt64(trimmed(text));
  if (value !== undefined) return value;
  throw usageFailure(`${option}: ${shown(text)} is not allowed; allowed: ${INT64_RANGE}`);
};

export const parseNumber = (option: string, text: string, min: number, max: number): number => {
  const value = /^\d+(\.\d+)?$/.test(trimmed(text)) ? Number(trimmed(text)) : Number.NaN;
  if (value >= min && value <= max) return value;
  throw usageFailure(`${option}: ${shown(text)} is not allowed; allowed: a number from ${min} to ${max}`);
};

/** For arguments that become public, such as names in a certificate. */
export const refuseToken = (option: string, text: string): string => {
  if (text.search(TOKEN) < 0) return text;
  throw usageFailure(`${option}: a token is not allowed here; give a token with --token-file FILE or NORIKV_TOKEN`);
};

export const parsePath = (option: string, text: string): string => {
  const path = trimmed(refuseToken(option, text));
  const problem = path === '' ? 'the path is empty' : pathProblem(path);
  if (problem === undefined) return path;
  throw usageFailure(`${option}: ${shown(text)} is not allowed: ${problem}`);
};

export const parseChoice = <T extends string>(option: string, text: string, choices: readonly T[]): T => {
  const choice = choices.find((candidate) => candidate === asWord(text));
  if (choice !== undefined) return choice;
  throw usageFailure(`${option}: ${shown(text)} is not allowed; allowed: ${choices.join(', ')}`);
};

/** Parses `500ms`, `30s`, `5m`, `2h` or `1d` into at least 1 millisecond. */
export const parseDurationMs = (option: string, text: string): number => {
  // Elsewhere, a capital M means months.
  const match = /\dM\s*$/.test(text) ? null : /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/.exec(asWord(text));
  const durationMs = match === null ? Number.NaN : Number(match[1]) * UNITS_MS[match[2] as keyof typeof UNITS_MS];
  // `toFixed` drops the error of the multiplication, by which 1.1h would become a millisecond longer.
  if (durationMs > 0 && durationMs <= Number.MAX_SAFE_INTEGER) return Math.ceil(Number(durationMs.toFixed(4))) || 1;
  throw usageFailure(
    `${option}: ${shown(text)} is not allowed; allowed: a positive duration with a unit, such as 500ms, 30s, 5m, 2h, 1d`,
  );
};

/** `TERM.INDEX`. */
export const parseVersion = (option: string, text: string): Version => {
  const version = parseVersionText(trimmed(text));
  if (version !== undefined) return version;
  throw usageFailure(`${option}: ${shown(text)} is not allowed; allowed: TERM.INDEX, for example 1.42`);
};

/** A bound of a range. An empty one, as from an unset variable, must not widen it. */
export const takeBound =
  (flag: string) =>
  (text: string): string => {
    if (text === '') throw usageFailure(`${flag} is empty; for an open end, omit it`);
    return takeText(flag)(text);
  };
