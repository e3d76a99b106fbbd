import { expect, test } from 'vitest';
import { EvictedOutcomes } from '../../../src/domain/dedup/evicted-outcomes.js';
import { txnOutcome } from '../../../src/domain/dedup/outcome.js';

test('a node that is short of memory drops outcomes, then clients, and never reports them as not applied', () => {
  const usage = { bytes: 0, bytesMax: 20_000 };
  const recent = new EvictedOutcomes(usage);
  const read = { value: new Uint8Array(1000), version: { term: 1, index: 1 }, expiresAtMs: 0 };
  const outcome = txnOutcome({ ok: true, reads: [read], writes: [] }, 1);
  const find = (sequence: number, ageMs = 0) => recent.find({ clientId: 'c', sequence, floor: 1, ageMs }, 200);
  recent.beforeEviction('c', { floor: 1, evictedSequence: 1, watermarkMs: 100 });
  const emptyBytes = usage.bytes;
  recent.add('c', 2, outcome);
  expect(usage.bytes - emptyBytes).toBeGreaterThan(1000);
  expect([find(1), find(2), find(3, 99), find(3, 100)]).toEqual(['unknown', outcome, 'not_applied', 'unknown']);
  recent.raiseFloor('c', 3);
  expect([find(2), usage.bytes]).toEqual(['unknown', emptyBytes]);

  usage.bytes = usage.bytesMax / 2;
  recent.add('c', 4, outcome);
  expect([find(3), find(4)]).toEqual(['not_applied', 'unknown']);
  usage.bytes = usage.bytesMax;
  recent.add('c', 5, outcome);
  expect([find(3), find(5), recent.age(0)]).toEqual(['unknown', 'unknown', 0]);
});
