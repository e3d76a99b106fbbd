import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { ScanAdmission } from '../../../src/core/scan/scan-admission.js';
import { testRefusals } from '../../adapters/support/admission.js';

test('a bounded number of blocked scans give up their slots, and take one again also after a failure', async () => {
  const clock = new VirtualClock();
  const admission = new ScanAdmission(clock, testRefusals(clock));
  const sleep = (ms) => new Promise((resolve) => clock.setTimer(ms, resolve));
  const seen = { started: 0, reading: 0, readingMax: 0, ended: 0 };
  for (let i = 0; i < 120; i++) {
    void admission.run({ deadlineMs: Infinity }, async () => {
      seen.started++;
      await admission.whileBlocked(sleep(100).then(() => i % 2 || Promise.reject(new Error()))).catch(() => {});
      seen.readingMax = Math.max(seen.readingMax, ++seen.reading);
      await sleep(1);
      seen.reading--;
      seen.ended++;
    });
  }
  await clock.advanceAsync(50);
  expect(seen.started).toBe(104);
  await clock.advanceAsync(500);
  expect(seen).toEqual({ started: 120, reading: 0, readingMax: 4, ended: 120 });
});
