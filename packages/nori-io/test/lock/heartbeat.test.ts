import fs from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Heartbeat, watchBeats } from '../../src/lock/heartbeat.js';

let dir: string;
let file: string;

beforeEach(async () => {
  dir = await fs.mkdtemp(path.join(os.tmpdir(), 'nori-beat-'));
  file = path.join(dir, 'LOCK');
  await fs.writeFile(file, '{}');
});
afterEach(async () => {
  await fs.rm(dir, { recursive: true });
});

test('the heartbeat runs until it is stopped', async () => {
  await fs.utimes(file, 1000, 1000);
  const heart = new Heartbeat(await fs.open(file, 'r+'), 1);
  const hasBeaten = async () => expect((await fs.stat(file)).mtimeMs).toBeGreaterThan(1_000_000);
  await vi.waitFor(hasBeaten, { timeout: 20_000, interval: 5 });
  await heart.stop();
  await fs.utimes(file, 1000, 1000);
  await new Promise((resolve) => setTimeout(resolve, 20));
  expect((await fs.stat(file)).mtimeMs).toBe(1_000_000);
});

/** Watches the file and runs `at` during the numbered sleeps. Returns the outcome and the time waited. */
async function watching(at: number, happens: () => Promise<unknown>): Promise<readonly [string, number]> {
  let sleeps = 0;
  let waitedMs = 0;
  const watched = await watchBeats(file, 2000, async (ms) => {
    waitedMs += ms;
    if (++sleeps === at) await happens();
  });
  return [watched, waitedMs];
}

test('one heartbeat ends the watch', async () => {
  expect(await watching(3, () => fs.utimes(file, 5000, 5000))).toEqual(['beats', 3000]);
});

test('an mtime that moves backwards counts as a heartbeat, because clocks differ', async () => {
  expect(await watching(2, () => fs.utimes(file, 5, 5))).toEqual(['beats', 2000]);
});

test('the watch times out after 15 missed heartbeats', async () => {
  expect(await watching(0, async () => undefined)).toEqual(['silent', 30_000]);
});

test('a removed or replaced lock ends the watch', async () => {
  const replace = async () => {
    await fs.writeFile(`${file}.new`, '{}');
    await fs.rename(`${file}.new`, file);
  };
  expect(await watching(2, replace)).toEqual(['changed', 2000]);
  expect(await watching(1, () => fs.rm(file))).toEqual(['changed', 1000]);
  expect(await watching(1, async () => undefined)).toEqual(['changed', 1000]);
});
