import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { testAdmission, testLink } from '../../adapters/support/admission.js';

const MIB = 1024 * 1024;

test('a new read waits for one round of disconnects, not for every stalled client (rule 24)', async () => {
  const clock = new VirtualClock();
  const admission = testAdmission(clock, { bytes: 8 * MIB });
  for (let i = 0; i < 200; i++) void admission.open('call', { ...testLink(), hasUnread: true }).responses.acquire(MIB);
  const { responses } = admission.open('call', testLink());
  void responses.acquire(MIB);
  await clock.advanceAsync(4000);
  expect(responses.held).toBe(MIB);
});

test('surplus unary calls are refused, except on a connection that has few (rule 24)', () => {
  const admission = testAdmission(new VirtualClock(), { operations: 200 });
  const refusalOf = (others: number, ownCalls: number) => {
    admission.unaryCalls = others + 1;
    return admission.refusalOfCall(ownCalls, undefined);
  };
  expect(refusalOf(101, 9)).toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
  expect([refusalOf(100, 9), refusalOf(101, 8)]).toEqual([undefined, undefined]);
});
