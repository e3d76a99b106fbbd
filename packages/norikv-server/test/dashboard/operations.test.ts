// The dashboard's operational state, with nodes that are older or down.
import { expect, test } from 'vitest';
import { backupAge, certificateExpiry, featureLevel, securityMode } from '../../dashboard/operations.js';
import type { ClusterNode, ClusterReport, NodeReport } from '../../src/ports/monitoring.js';

const DAY_MS = 86_400_000;
const security = { tls: 'require', auth: 'require' };
const nodesOf = (...reports: (Partial<NodeReport> | undefined)[]): ClusterNode[] =>
  reports.map((report, i) => ({ nodeId: `n${i + 1}`, report: report && { problems: [], ...report } }) as ClusterNode);

test('the backup age is highlighted unless a recent backup is known', () => {
  const at = (timeMs?: number, ageMs?: number) => ({ backup: { timeMs, ageMs, maxAgeMs: DAY_MS } });
  const [none, old] = [at(undefined, 0), at(0, 3 * DAY_MS)];
  expect(backupAge(nodesOf(none, none))).toEqual({ value: 'never', mood: 'warn' });
  expect(backupAge(nodesOf(none, {}))).toEqual({ value: 'none known', note: 'Not reported by n2', mood: 'warn' });
  expect(backupAge(nodesOf(none, old))).toMatchObject({ value: '3 days ago', mood: 'warn' });
  expect(backupAge(nodesOf(old, at(9 * DAY_MS)))).toMatchObject({ value: 'in the future', mood: 'warn' });
  expect(backupAge(nodesOf(old, at(DAY_MS, 5000), {}))).toEqual({ value: '5 s ago', note: '1970-01-02 00:00 UTC' });
});

test('the first certificate to expire counts, and an older node with TLS is unknown', () => {
  const expiring = (caDays: number) => ({
    security,
    certificateExpiry: { nodeMs: 90 * DAY_MS, caMs: caDays * DAY_MS },
  });
  const problems = [{ code: 'CERTIFICATE_EXPIRES', isCritical: false, sinceMs: 0, message: '', advice: '' }];
  expect(certificateExpiry(nodesOf(expiring(900)), 0)).toMatchObject({ value: 'in 90 days', mood: undefined });
  const nodes = nodesOf(expiring(900), { ...expiring(10.5), problems }, { security }, undefined);
  const note = 'CA of n2, 1970-01-11 12:00 UTC. Not reported by n3, n4';
  expect(certificateExpiry(nodes, 0)).toEqual({ value: 'in 10 days', note, mood: 'warn' });
  expect(certificateExpiry(nodes, 11 * DAY_MS)).toEqual({ value: 'expired', note, mood: 'bad' });
  expect(certificateExpiry(nodesOf({ security }), 0).value).toBe('unknown');
  expect(certificateExpiry(nodesOf({}), 0).value).toBe('no TLS');
});

test('different security modes are listed by node', () => {
  const note = 'require on n1; off on n2. Not reported by n3';
  expect(securityMode(nodesOf({ security }, {}, undefined), 'auth')).toEqual({ value: 'mixed', note, mood: 'warn' });
});

test('a held feature level says so', () => {
  const nodes = nodesOf({}, { featureLevel: { current: 3, supported: 6, heldAt: 4 } });
  const report = { nodeId: 'n2', nodes } as unknown as ClusterReport;
  expect(featureLevel(report)).toEqual({ value: '3', note: 'Held at 4. All nodes support 6' });
});
