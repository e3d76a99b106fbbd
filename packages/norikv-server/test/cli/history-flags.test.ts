import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { parseMoment, takeClients } from '../../src/cli/history/flags.js';

const NOW_MS = Date.UTC(2026, 2, 1);

test('an age means the same however it is typed', () => {
  const rng = new Rng(seedFromEnv());
  const units = Object.entries({ s: 1, seconds: 1, m: 60, min: 60, H: 3600, Hours: 3600, d: 86_400, day: 86_400 });
  for (let round = 0; round < 500; round++) {
    const [unit, seconds] = rng.pick(units);
    const count = rng.int(200) / 2;
    const text = `${rng.pick(['', ' ', '-'])}${count}${rng.pick(['', ' ', '\u00a0'])}${unit}${rng.pick(['', ' ago', '\r\n'])}`;
    expect(parseMoment('--since', text, NOW_MS), text).toEqual({ timeMs: NOW_MS - 1000 * seconds * count });
  }
});

test.each([
  ['30', /^--since: .*an age such as/],
  ['', /^--since: .*an age such as/],
  ['1 month', /^--since: .*an age such as/],
  ['2026-03-01 14:30', /^--since: .*has no time zone/],
])('refuses the moment "%s"', (text, message) => {
  expect(() => parseMoment('--since', text)).toThrow(message);
});

test('collects client IDs, and refuses one that would match too many', () => {
  expect(takeClients(' 0123ABCD, none', ['ffffffff'])).toEqual(['ffffffff', '0123abcd', 'none']);
  for (const text of ['', '0123abcd,', '0123', 'billing']) expect(() => takeClients(text)).toThrow('--client');
});
