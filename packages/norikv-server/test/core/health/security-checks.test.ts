// The health problems of a node with TLS.
import { expect, test } from 'vitest';
import type { SecurityHealth } from '../../../src/core/health/health-input.js';
import { problemsOf } from '../../../src/core/health/reports/problem-lists.js';
import { factsOf, problemsWith, stateAfter } from './support.js';

const DAY_MS = 86_400_000;
const STRICT = { tls: 'require', auth: 'require' };
const WELL: SecurityHealth = {
  certificateLeftMs: 31 * DAY_MS,
  caLeftMs: undefined,
  certificateLifetimeMs: 365 * DAY_MS,
  caLifetimeMs: 3650 * DAY_MS,
  reloadFailures: [],
  uncoveredHosts: [],
};

const problems = (changes: Partial<SecurityHealth>): string[] =>
  problemsWith({ security: { ...WELL, ...changes } }).map(
    ({ code, isCritical, message }) => `${code}${isCritical ? '!' : ''} ${message}`,
  );

test('expiry is a warning from 30 days ahead, and critical afterwards', () => {
  expect(problems({})).toEqual([]);
  expect(problems({ certificateLeftMs: 30 * DAY_MS, caLeftMs: 1000 })).toEqual([
    'CERTIFICATE_EXPIRES The certificate of node n1 expires in 30 days.',
    'CERTIFICATE_EXPIRES The CA certificate of node n1 expires in less than a day.',
  ]);
  expect(problems({ certificateLeftMs: -1 })).toEqual([expect.stringMatching(/^CERTIFICATE_EXPIRES! .*has expired/)]);
});

test('a short-lived certificate or CA is reported in the last quarter of its lifetime', () => {
  const left = (ms: number) =>
    problems({ certificateLeftMs: ms, caLeftMs: ms, certificateLifetimeMs: 8 * DAY_MS, caLifetimeMs: 8 * DAY_MS });
  expect(left(2 * DAY_MS + 1)).toEqual([]);
  expect(left(2 * DAY_MS)).toHaveLength(2);
});

test('a failed reload is reported with its cause', () => {
  expect(problems({ reloadFailures: ['tls.crt is empty'] })).toEqual([
    'RELOAD_FAILED Node n1 still uses its previous credentials: tls.crt is empty.',
  ]);
});

test('differing settings are reported in the same words by every node', () => {
  const secure = { security: STRICT, encryption: { currentKeyId: 'a' } };
  const members = Object.entries({ n3: secure, n2: {}, n1: secure, n4: 'left' });
  for (const order of [members, members.slice(0, 3).toReversed()]) {
    const found = problemsOf(stateAfter(5, () => factsOf(Object.fromEntries(order))));
    expect(found.flatMap(({ code, message }) => (code.includes('DIFFER') ? message : []))).toEqual([
      'The nodes have different security settings: tls=require auth=require on n1, n3; tls=off auth=off on n2.',
      'Encryption at rest is off on n2, and on elsewhere.',
    ]);
  }
});
