// The health problems of a node with TLS.
import { expect, test } from 'vitest';
import type { SecurityHealth } from '../../../src/core/monitoring/health-input.js';
import { PeerModes } from '../../../src/core/monitoring/peer-modes.js';
import { securityConditions } from '../../../src/core/monitoring/security-checks.js';
import { NodeError } from '../../../src/domain/node-error.js';
import type { PeerCalls } from '../../../src/ports/peer-calls.js';

const DAY_MS = 86_400_000;
const STRICT = { tls: 'require', auth: 'require' };
const WELL: SecurityHealth = {
  certificateLeftMs: 31 * DAY_MS,
  caLeftMs: undefined,
  certificateLifetimeMs: 365 * DAY_MS,
  caLifetimeMs: 3650 * DAY_MS,
  reloadFailures: [],
  uncoveredHosts: [],
  modes: new Map(Object.entries({ n1: STRICT, n2: STRICT })),
};

const problems = (changes: Partial<SecurityHealth>): string[] =>
  securityConditions({ ...WELL, ...changes }).map(
    ({ code, isCritical, message }) => `${code}${isCritical ? '!' : ''} ${message}`,
  );

test('expiry is a warning from 30 days ahead, and critical afterwards', () => {
  expect(problems({})).toEqual([]);
  expect(problems({ certificateLeftMs: 30 * DAY_MS, caLeftMs: 1000 })).toEqual([
    'CERTIFICATE_EXPIRES The certificate of this node expires in 30 days.',
    'CERTIFICATE_EXPIRES The CA certificate of this node expires in less than a day.',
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
    'RELOAD_FAILED This node still uses its previous credentials: tls.crt is empty.',
  ]);
});

test('differing modes are reported in the same words by every node', () => {
  const modes = Object.entries({ n3: STRICT, n2: { tls: 'prefer', auth: 'off' }, n1: STRICT });
  const expected =
    'SECURITY_MODES_DIFFER The nodes have different security settings: ' +
    'tls=require auth=require on n1, n3; tls=prefer auth=off on n2.';
  for (const order of [modes, modes.toReversed()]) expect(problems({ modes: new Map(order) })).toEqual([expected]);
});

test('PeerModes takes a report without modes as off, and omits peers that fail or disconnect', async () => {
  const reports: Record<string, object | undefined> = { secure: { security: STRICT }, older: {}, oldest: undefined };
  let [nowMs, calls] = [0, 0];
  const peers: PeerCalls = {
    reachable: () => Object.keys(reports),
    call: async (nodeId) => {
      calls++;
      if (reports[nodeId] === undefined) throw new NodeError('UNIMPLEMENTED', 'Unknown method');
      return new TextEncoder().encode(JSON.stringify(reports[nodeId]));
    },
  };
  const modes = new PeerModes({ monotonic: () => nowMs });
  const settled = async () => {
    modes.sample(peers);
    await new Promise(setImmediate);
    return Object.fromEntries(modes.sample(peers));
  };
  expect(await settled()).toEqual({ secure: STRICT, older: { tls: 'off', auth: 'off' } });
  expect(calls).toBe(3);
  delete reports.secure;
  reports.older = { security: STRICT };
  nowMs += 10_000;
  expect(await settled()).toEqual({ older: STRICT });
});
