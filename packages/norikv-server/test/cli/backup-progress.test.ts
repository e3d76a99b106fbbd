import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { describeTransfer, ProgressLine } from '../../src/cli/backup/progress.js';

const ERASE = '\r\x1b[K';

const setUp = (isTTY: boolean) => {
  const clock = new VirtualClock();
  const written: string[] = [];
  const line = new ProgressLine({ isTTY, columns: 11, write: (text) => written.push(text) }, clock, {});
  return { clock, written, line };
};

test('a terminal gets one line that never wraps, and is erased before other output', () => {
  const { clock, written, line } = setUp(true);
  line.update('one');
  clock.advance(1000);
  line.update(() => 'a text that is too long');
  clock.advance(200);
  line.note('a\x1b[2Jnote');
  clock.advance(200);
  line.end();
  clock.advance(10_000);
  expect(written).toEqual([`${ERASE}one`, `${ERASE}a text tha`, ERASE, 'a [2Jnote\n', `${ERASE}a text tha`, ERASE]);
});

test('a log gets a plain line every five seconds, if the text has changed', () => {
  const { clock, written, line } = setUp(false);
  for (let second = 1; second <= 12; second++) {
    line.update(`second ${second} of 12`);
    clock.advance(1000);
  }
  clock.advance(60_000);
  line.end();
  expect(written).toEqual(['second 5 of 12\n', 'second 10 of 12\n', 'second 12 of 12\n']);
});

test('a transfer shows its share only while the estimate holds', () => {
  expect(describeTransfer(1024, 4096, 2000)).toBe('1.0 KiB of 4.0 KiB (25%), 512 B/s');
  expect(describeTransfer(8192, 4096, 1000)).toBe('8.0 KiB, 8.0 KiB/s');
  expect(describeTransfer(0, undefined, 0)).toBe('0 B, 0 B/s');
});
