// Admission control for cluster-wide scans.

import { systemClock } from 'nori-io';
import { expect, test } from 'vitest';
import { ScanAdmission } from '../../../src/core/scan/scan-admission.js';
import { testRefusals } from '../../adapters/support/admission.js';

const FOREVER = { deadlineMs: Number.POSITIVE_INFINITY, signal: undefined };

/** A read that completes when the test releases it. */
const held = () => {
  let release!: () => void;
  const done = new Promise<void>((resolve) => {
    release = resolve;
  });
  return { release, read: () => done };
};

test('a few scans run at once and the others follow in FIFO order', async () => {
  const admission = new ScanAdmission(systemClock, testRefusals());
  const started: number[] = [];
  const all = Array.from({ length: 10 }, (_, i) => {
    const { release, read } = held();
    const done = admission.run(FOREVER, () => {
      started.push(i);
      return read();
    });
    return { release, done };
  });
  expect(started).toEqual([0, 1, 2, 3]);
  for (const [i, { release, done }] of all.entries()) {
    release();
    await done;
    expect(started).toEqual(Array.from({ length: Math.min(10, 5 + i) }, (_, n) => n));
  }
});

test('a failed scan frees its slot', async () => {
  const admission = new ScanAdmission(systemClock, testRefusals());
  for (let i = 0; i < 20; i++) {
    await expect(admission.run(FOREVER, () => Promise.reject(new Error('no')))).rejects.toThrow('no');
  }
  expect(await admission.run(FOREVER, async () => 'done')).toBe('done');
});

test('a queued scan leaves the queue at its deadline or on cancellation', async () => {
  const admission = new ScanAdmission(systemClock, testRefusals());
  const running = Array.from({ length: 4 }, () => {
    const { release, read } = held();
    return { release, done: admission.run(FOREVER, read) };
  });
  const abort = new AbortController();
  const nothing = async () => 'read';
  const late = admission.run({ deadlineMs: systemClock.monotonic() + 20, signal: undefined }, nothing);
  const gone = admission.run({ deadlineMs: Number.POSITIVE_INFINITY, signal: abort.signal }, nothing);
  const last = admission.run(FOREVER, nothing);
  setTimeout(() => abort.abort(), 5);
  await Promise.all([
    expect(late).rejects.toMatchObject({ code: 'DEADLINE_EXCEEDED' }),
    expect(gone).rejects.toMatchObject({ code: 'CANCELLED' }),
  ]);
  for (const { release } of running) release();
  expect(await last).toBe('read');
  await Promise.all(running.map(({ done }) => done));
});

test('a scan is refused with a retryable error when the queue is full (rule 13)', async () => {
  const admission = new ScanAdmission(systemClock, testRefusals());
  const { release, read } = held();
  const all = Array.from({ length: 4 + 1024 }, () => admission.run(FOREVER, read));
  await expect(admission.run(FOREVER, read)).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
  release();
  await Promise.all(all);
});

test('scans that wait for a round trip have no slot, but count as queued (rule 13)', async () => {
  const admission = new ScanAdmission(systemClock, testRefusals());
  const { release, read: roundTrip } = held();
  const nothing = async () => 'read';
  const waiting = (count: number) => Array.from({ length: count }, () => admission.run(FOREVER, nothing, roundTrip));
  const all = waiting(1023);
  expect(await admission.run(FOREVER, nothing)).toBe('read');
  all.push(admission.run(FOREVER, () => admission.whileBlocked(roundTrip()).then(nothing)));
  await expect(waiting(1)[0]).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
  release();
  await Promise.all(all);
});

test('the users of the waiting scans take turns (rule 28)', async () => {
  const admission = new ScanAdmission(systemClock, testRefusals(), {}, 1);
  const order: string[] = [];
  const scan = (holder: string) =>
    admission.run({ deadlineMs: Number.POSITIVE_INFINITY, signal: undefined, holder }, async () => order.push(holder));
  await Promise.all([...'aaaabb'].map(scan));
  expect(order.join('')).toBe('aababa');
});
