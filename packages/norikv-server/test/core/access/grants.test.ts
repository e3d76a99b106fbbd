// Compares the grant checks with a model that enumerates a small key space.
import { systemClock } from 'nori-io';
import { noopMeter } from 'nori-observe';
import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { SingleOperations } from '../../../src/adapters/requests/single-operation.js';
import { RequestMetrics } from '../../../src/adapters/telemetry/request-metrics.js';
import type { Caller } from '../../../src/core/access/caller.js';
import { Grants } from '../../../src/core/access/grants.js';
import { encodeToken, NO_TOKEN } from '../../../src/core/scan/scan-range.js';
import type { Grant } from '../../../src/domain/users/user.js';
import type { ScanQuery } from '../../../src/ports/kv.js';
import { testAccess } from '../../adapters/support/access.js';
import { testAccount } from '../../adapters/support/admission.js';
import { MemoryNode } from '../../adapters/support/memory-node.js';

const SEED = seedFromEnv();
const ROUNDS = Number(process.env.NORI_ROUNDS ?? 150);

// The model holds keys as Latin-1 strings, which compare like bytes.
const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'latin1'));
const words = (letters: string, length: number): string[] =>
  length === 0
    ? ['']
    : ['', ...[...letters].flatMap((first) => words(letters, length - 1).map((rest) => first + rest))];

/** Prefixes, bounds and page tokens. They have neighbouring bytes, and the two at which a successor is special. */
const BOUNDS = words('\x00\x01\xfe\xff', 2);
/** Longer than any bound and with more letters, so that a key lies in every gap between bounds. */
const KEYS = words('\x00\x01\x02\xfe\xff', 3).slice(1);

interface Scan {
  readonly prefix: string;
  readonly start: string | undefined;
  readonly end: string | undefined;
  /** The key in a page token, which may come from any other scan. */
  readonly after: string | undefined;
  readonly startExclusive: boolean;
  readonly endInclusive: boolean;
  readonly reverse: boolean;
}

const selects = ({ prefix, start, end, after, startExclusive, endInclusive, reverse }: Scan, key: string): boolean =>
  key.startsWith(prefix) &&
  (start === undefined || (startExclusive ? key > start : key >= start)) &&
  (end === undefined || (endInclusive ? key <= end : key < end)) &&
  (after === undefined || (reverse ? key < after : key > after));

const randomScan = (rng: Rng, granted: readonly string[]): Scan => {
  const near = () => (granted.length > 0 && rng.chance(0.5) ? rng.pick(granted) : rng.pick(BOUNDS));
  const bound = () => (rng.chance(0.5) ? undefined : near());
  return {
    ...{ prefix: rng.chance(0.5) ? '' : near(), start: bound(), end: bound(), after: bound() || undefined },
    ...{ startExclusive: rng.chance(0.5), endInclusive: rng.chance(0.5), reverse: rng.chance(0.5) },
  };
};

const queryOf = ({ prefix, start, end, after, ...flags }: Scan): ScanQuery => ({
  ...flags,
  prefix: bytes(prefix),
  start: start === undefined ? undefined : bytes(start),
  end: end === undefined ? undefined : bytes(end),
  token: after === undefined ? NO_TOKEN : encodeToken(bytes(after)),
  ...{ limit: 0, consistency: 'lease', maxStalenessMs: 0, deadlineMs: Number.POSITIVE_INFINITY, signal: undefined },
});

const randomGrants = (rng: Rng) => {
  const model = Array.from({ length: rng.int(6) }, () => ({ text: rng.pick(BOUNDS), canWrite: rng.chance(0.5) }));
  const grants: Grant[] = model.map(({ text, canWrite }) => ({ prefix: bytes(text), canWrite }));
  const readable = model.map(({ text }) => text);
  const writable = model.filter(({ canWrite }) => canWrite).map(({ text }) => text);
  return { grants, readable, writable };
};

const covers = (prefixes: readonly string[], key: string): boolean => prefixes.some((prefix) => key.startsWith(prefix));

test(`a key is allowed exactly if a grant's prefix matches, and writing implies reading (seed ${SEED})`, () => {
  const rng = new Rng(SEED);
  for (let round = 0; round < ROUNDS; round++) {
    const { grants, readable, writable } = randomGrants(rng);
    const real = new Grants({ isAdmin: false, grants });
    expect(KEYS.filter((key) => real.canRead(bytes(key)))).toEqual(KEYS.filter((key) => covers(readable, key)));
    expect(KEYS.filter((key) => real.canWrite(bytes(key)))).toEqual(KEYS.filter((key) => covers(writable, key)));
  }
});

test(`a scan is served whole if one grant covers its range, and denied otherwise (seed ${SEED})`, async () => {
  const rng = new Rng(SEED);
  const node = new MemoryNode(systemClock);
  const operations = new SingleOperations(node, testAccount(), systemClock, new RequestMetrics(noopMeter));
  const puts = KEYS.map((key) => ({ kind: 'put' as const, key: bytes(key) }));
  await operations.writeAtomically(puts, Number.POSITIVE_INFINITY, new AbortController().signal);
  const { access, users } = testAccess(node, { mode: 'require' });
  const seen = { served: 0, denied: 0 };
  for (let round = 0; round < ROUNDS; round++) {
    const { grants, readable } = randomGrants(rng);
    const token = users.add(`user${round}`, { isAdmin: false, grants });
    const caller = access.authenticate(token, { address: '', isTls: true }, { name: 'scan', need: 'keys' }) as Caller;
    for (let i = 0; i < 40; i++) {
      const scan = randomScan(rng, readable);
      // The empty string is no key, but it begins a range that is open at the bottom.
      const range = ['', ...KEYS].filter((key) => selects(scan, key));
      const isAllowed = range.length === 0 || readable.some((prefix) => range.every((key) => key.startsWith(prefix)));
      const keys = range.filter((key) => key !== '').sort();
      const result = await caller.forwarder.scan(queryOf(scan)).then(
        ({ entries }) => entries.map(({ key }) => Buffer.from(key).toString('latin1')),
        (error: { code: string }) => error.code,
      );
      const expected = isAllowed ? (scan.reverse ? keys.reverse() : keys) : 'PERMISSION_DENIED';
      expect(result, JSON.stringify({ readable, scan })).toEqual(expected);
      if (keys.length > 0) seen[isAllowed ? 'served' : 'denied']++;
    }
  }
  expect(Math.min(seen.served, seen.denied)).toBeGreaterThan(ROUNDS);
});

test('an admin needs no grants', () => {
  const grants = new Grants({ isAdmin: true, grants: [] });
  expect(KEYS.every((key) => grants.canWrite(bytes(key)) && grants.canRead(bytes(key)))).toBe(true);
});
