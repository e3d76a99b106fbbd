import { closeSync, openSync, readSync } from 'node:fs';
import { unescape as percentDecoded } from 'node:querystring';
import { isValidHeader } from './endpoint.js';

export type Environment = Readonly<Record<string, string | undefined>>;

/** Credentials that `base64` has wrapped after 76 characters, with or without a scheme such as `Basic`. */
const WRAPPED_BASE64 = /^(\w+ )?[\w+/\r\n-]+[=\r\n]*$/;

/**
 * Reads variables, tolerating surrounding quotes and whitespace, and collects warnings. An invalid value counts as
 * unset. Warnings never quote a value that may be secret.
 */
export class VariableReader {
  readonly #environment: Environment;
  /** A set, because a variable that applies to several signals is read once for each. */
  readonly problems = new Set<string>();

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  text(name: string): string | undefined {
    const trimmed = (this.#environment[name] ?? '').trim();
    const value = /^(["'])(.*)\1$/s.exec(trimmed)?.[2]?.trim() ?? trimmed;
    return value === '' ? undefined : value;
  }

  /** Records that a variable, whose value is not secret, is not what it `mustBe`. */
  reject(name: string, mustBe: string, consequence: string): void {
    this.problems.add(`${name} is ${JSON.stringify(this.text(name))} but must be ${mustBe}. ${consequence}.`);
  }

  /** Reads one of `choices`, in any case. The first is the default. */
  choice<const T extends string>(name: string, choices: readonly [T, ...T[]]): T {
    const value = this.text(name)?.toLowerCase() ?? choices[0];
    if (choices.includes(value as T)) return value as T;
    this.reject(name, `${choices.slice(0, -1).join(', ')} or ${choices.at(-1)}`, `Using ${choices[0]}`);
    return choices[0];
  }

  integer(name: string, otherwise: number, min: 0 | 1 = 1): number {
    const number = Number(this.text(name) ?? otherwise);
    if (Number.isInteger(number) && number >= min && number < 2 ** 31) return number;
    this.reject(name, min === 0 ? '0 or a positive integer' : 'a positive integer', `Using ${otherwise}`);
    return otherwise;
  }

  /** Reads `key=value,key=value` with percent-encoded values. `clean` returns undefined for an invalid entry. */
  pairs(
    name: string,
    clean: (key: string, value: string) => string | undefined = (_, value) => value,
  ): Record<string, string> {
    const pairs: Record<string, string> = {};
    for (const [index, entry] of (this.text(name) ?? '').split(',').entries()) {
      if (entry.trim() === '') continue;
      const at = entry.indexOf('=');
      const key = entry.slice(0, Math.max(at, 0)).trim();
      const value = key === '' ? undefined : clean(key, percentDecoded(entry.slice(at + 1)).trim());
      if (value !== undefined) pairs[key] = value;
      else this.problems.add(`Entry ${index + 1} of ${name} is not a valid name=value pair, and is ignored.`);
    }
    return pairs;
  }

  headers(name: string): Record<string, string> {
    return this.pairs(name, (key, given) => {
      const value = WRAPPED_BASE64.test(given) ? given.replace(/[\r\n]/g, '') : given;
      return isValidHeader(key, value) ? value : undefined;
    });
  }

  /** Reads the PEM file that a variable names. The variable may hold a key by mistake, so it is never quoted. */
  pemFile(name: string): string | undefined {
    const path = this.text(name);
    if (path === undefined) return undefined;
    let problem = 'is not in PEM format';
    try {
      const content = readPem(path);
      if (content === undefined) problem = 'is larger than 1 MiB';
      else if (content.includes('-----BEGIN ')) return content;
    } catch (error) {
      problem = `cannot be read (${(error as NodeJS.ErrnoException).code})`;
    }
    this.problems.add(`${name} is ignored, because the file that it names ${problem}.`);
    return undefined;
  }
}

/** Several times the size of a system's bundle of public CAs. */
const PEM_BYTES_MAX = 1024 * 1024;

/** Undefined beyond the limit. It counts while reading, because pipes and devices report no size. */
function readPem(path: string): string | undefined {
  const file = openSync(path, 'r');
  try {
    const bytes = Buffer.alloc(PEM_BYTES_MAX + 1);
    for (let length = 0; length < bytes.length;) {
      const count = readSync(file, bytes.subarray(length));
      if (count === 0) return bytes.toString('utf8', 0, length);
      length += count;
    }
    return undefined;
  } finally {
    closeSync(file);
  }
}
