import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { isReadCall, PEER_CALLS, peerCallOf } from '../../../src/domain/peer-calls/call-table.js';

const ROWS = Object.entries(PEER_CALLS);
/** A forwarded request of a kind, without a timeout, a caller or a trace context. */
const forwarded = (kind: number): Uint8Array => Uint8Array.of(0, 0, 0, kind);

test('each call has a number of its own', () => {
  for (const [, call] of ROWS) expect(peerCallOf(call.method)).toBe(call);
});

test('the format page lists the same calls under the same numbers', () => {
  const page = readFileSync(new URL('../../../../../docs/formats/peer-call.md', import.meta.url), 'utf8');
  const table = page.split('\n\n').find((block) => block.startsWith('| Method |'))!;
  const documented = Array.from(table.matchAll(/^\| (\d+ [a-z ]+) \|/gm), ([, title]) => title);
  expect(documented).toEqual(
    ROWS.map(([name, { method }]) => `${method} ${name.replace(/[A-Z]/g, ' $&').toLowerCase()}`),
  );
});

test('an applicant may only fetch the meta state and propose to the meta group', () => {
  const admitted = ROWS.filter(([, { method }]) => peerCallOf(method)?.admitsApplicants).map(([name]) => name);
  expect(admitted).toEqual(['fetchMeta', 'proposeMeta']);
});

test('proposals, forwarded writes and unknown methods are not reads', () => {
  const reads = ROWS.filter(([, { method }]) => isReadCall(method, forwarded(1))).map(([name]) => name);
  expect(reads).toEqual([
    'fetchMeta',
    'scanPart',
    'report',
    'readIndexes',
    'backupRelay',
    'readChanges',
    'relay',
    'contact',
    'snapshots',
    'transactionViews',
    'compaction',
    'activity',
  ]);
  expect(isReadCall(PEER_CALLS.forward.method, forwarded(0))).toBe(true);
  expect(isReadCall(1000, forwarded(0))).toBe(false);
});
