import { expect, test } from 'vitest';
import { gapJson, gapLine } from '../../src/cli/transfer/salvage-report.js';

const GAP = { kind: 'unreadable', group: 7, reason: 'n1 is damaged' };

test.each([
  ['', undefined, 'all keys', {}],
  ['a', 'b', 'keys from a and before b', { start: 'a', end: 'b' }],
  ['a\0', 'b\0', 'keys after a and through b', { start: 'a\0', end: 'b\0' }],
  ['', '\xff\n', "keys before $'\\xff\\n'", { endBase64: '/wo=' }],
])('a range from %j to %j is listed as %s', (start, end, text, json) => {
  const gap = { ...GAP, start: Buffer.from(start, 'latin1'), end: end && Buffer.from(end, 'latin1') };
  expect(gapLine(gap)).toBe(`Unreadable: ${text} in Raft group 7: n1 is damaged.`);
  expect(gapJson(gap)).toEqual({ ...GAP, ...json });
});
