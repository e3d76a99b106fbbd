import { expect, test } from 'vitest';
import { HeartbeatRounds } from '../../src/core/heartbeat-rounds.js';

test('the lease advances with more rounds in flight than lease ends are kept', () => {
  const rounds = new HeartbeatRounds();
  // One round per millisecond, as under a read load, acknowledged after half a second.
  for (let ms = 1; ms <= 5000; ms++) {
    expect(rounds.begin(ms)).toBe(ms);
    if (ms <= 500) continue;
    rounds.confirm(ms - 500);
    expect(rounds.confirmed).toBe(ms - 500);
    if (ms < 1000) continue;
    // The recorded end is never later than the real one, and not much earlier.
    expect(rounds.confirmedEndMs).toBeLessThanOrEqual(ms - 500);
    expect(rounds.confirmedEndMs).toBeGreaterThan(ms - 600);
  }
});

test('every lease end is kept again once few rounds are in flight', () => {
  const rounds = new HeartbeatRounds();
  for (let ms = 1; ms <= 1000; ms++) rounds.begin(ms);
  for (let ms = 1001; ms <= 1100; ms++) {
    rounds.begin(ms);
    rounds.confirm(rounds.last);
  }
  rounds.begin(2000);
  rounds.begin(2001);
  rounds.confirm(rounds.last - 1);
  expect(rounds.confirmedEndMs).toBe(2000);
});

test("a round's lease end is exact while few rounds are in flight", () => {
  const rounds = new HeartbeatRounds();
  for (let ms = 10; ms <= 60; ms += 10) rounds.begin(ms);
  for (const round of [1, 2, 5, 6]) {
    rounds.confirm(round);
    expect(rounds.confirmedEndMs).toBe(10 * round);
  }
});
