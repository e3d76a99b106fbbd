import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { LiveTail } from '../../../src/core/watch/live-tail.js';
import { KeyRanges } from '../../../src/domain/watch/key-ranges.js';

test('the tail advances while watches come and go faster than its leader responds, and narrows again later', async () => {
  const clock = new VirtualClock();
  const group = 1;
  let asked: KeyRanges;
  const read = async (_nodeId, { groups: [{ after }], ranges }) => {
    asked = ranges;
    await new Promise((resolve) => clock.setTimer(200, resolve));
    const position = { term: 1, index: after.index + 1 };
    return [{ group, status: 'ok', position, appliedIndex: position.index, entries: [], isCurrent: true }];
  };
  const locator = { onChange() {}, note() {}, leaderOf: () => ({ nodeId: 'leader' }) };
  const tail = new LiveTail({ read, locate: async () => [group], membersOf: () => ['leader'] }, locator, clock);
  const subscriber = (key) => ({ ranges: new KeyRanges([key], []), groups: [group], wake() {} });
  tail.subscribe(subscriber('steady'));
  tail.follow(group, { term: 1, index: 0 }, { index: 0, asOfMs: 0, areExpiriesLate: false });
  for (let i = 1; i <= 30; i++) {
    const brief = subscriber(`key ${i}`);
    tail.subscribe(brief);
    await clock.advanceAsync(100);
    tail.unsubscribe(brief);
    if (i % 10 === 0) tail.everySecond();
  }
  expect(tail.windows.get(group).end.index).toBeGreaterThan(8);
  expect(asked.prefixes).toEqual([]);
  for (let i = 0; i < 12; i++) {
    await clock.advanceAsync(1000);
    tail.everySecond();
  }
  expect(asked).toEqual(subscriber('steady').ranges);
});

test('a response to an earlier filter serves the earlier subscribers, and wakes and excludes a later one (rule 15)', async () => {
  const clock = new VirtualClock();
  const group = 1;
  const responders = [];
  const read = () => new Promise((respond) => responders.push(respond));
  const locator = { onChange() {}, note() {}, leaderOf: () => ({ nodeId: 'leader' }) };
  const tail = new LiveTail({ read, locate: async () => [group], membersOf: () => ['leader'] }, locator, clock);
  const woken = [];
  const [early, late] = ['early', 'late'].map((key) => ({
    ...{ ranges: new KeyRanges([key], []), groups: [group] },
    wake: () => woken.push(key),
  }));
  tail.subscribe(early);
  tail.follow(group, { term: 1, index: 0 }, { index: 0, asOfMs: 0, areExpiriesLate: false });
  await clock.advanceAsync(1);
  tail.subscribe(late);
  expect(tail.covers(late, group, 0)).toBe(true);
  responders[0]([{ group, status: 'ok', position: { term: 1, index: 5 }, appliedIndex: 5, entries: [] }]);
  await clock.advanceAsync(1);
  expect(woken).toEqual(['late']);
  expect([tail.covers(early, group, 0), tail.covers(late, group, 4), tail.covers(late, group, 5)]).toEqual([
    true,
    false,
    true,
  ]);
});
