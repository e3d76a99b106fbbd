// When the restart check runs a key command, in virtual time.
import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { KeyCommandProbe } from '../../../src/adapters/restart/key-command-probe.js';
import { RestartWatcher } from '../../../src/adapters/restart/restart-watcher.js';
import { StartupError } from '../../../src/domain/startup-error.js';
import { silentLogger } from '../../../src/ports/logger.js';

const MINUTE_MS = 60_000;
const OUTAGE = new StartupError('KEY_COMMAND_FAILED', 'denied');

const watched = () => {
  const clock = new VirtualClock();
  const kms = { runs: 0, takesMs: 0, error: undefined as Error | undefined, fingerprint: 'a' };
  const command = {
    fingerprint: async () => kms.fingerprint,
    run: async () => {
      const { error } = kms;
      kms.runs++;
      await new Promise((resolve) => clock.setTimer(kms.takesMs, resolve));
      if (error !== undefined) throw error;
    },
  };
  const probe = new KeyCommandProbe(clock, 'a');
  const dryRun = async ({ isFresh }) => ({
    obstacles: [(await probe.check(command, isFresh)) ?? []].flat(),
    unchecked: [],
  });
  const watcher = new RestartWatcher(clock, dryRun, silentLogger);
  watcher.start(true);
  const state = ({ obstacles: [first] } = watcher.report) =>
    first ? (first.isTentative ? 'tentative' : 'blocked') : 'clear';
  const pass = async (ms: number) => {
    await clock.advanceAsync(ms);
    return state();
  };
  return { kms, watcher, state, pass };
};

test('a working command runs four times an hour, and not after the close', async () => {
  const { kms, watcher, pass } = watched();
  expect([await pass(61 * MINUTE_MS), kms.runs]).toEqual(['clear', 4]);
  watcher.close();
  await pass(60 * MINUTE_MS);
  expect(kms.runs).toBe(4);
});

test('a brief outage stays tentative; a lasting one blocks until the command works again', async () => {
  const { kms, pass } = watched();
  kms.error = OUTAGE;
  expect(await pass(16.5 * MINUTE_MS)).toBe('tentative');
  kms.error = undefined;
  expect(await pass(MINUTE_MS)).toBe('clear');
  kms.error = OUTAGE;
  expect(await pass(18 * MINUTE_MS)).toBe('blocked');
  kms.runs = 0;
  expect([await pass(60 * MINUTE_MS), kms.runs]).toEqual(['blocked', 12]);
  kms.error = undefined;
  expect(await pass(6 * MINUTE_MS)).toBe('clear');
});

test('wrong keys block at the first run', async () => {
  const { kms, pass } = watched();
  kms.error = new StartupError('KEY_MISSING', 'another key');
  expect([await pass(15.5 * MINUTE_MS), kms.runs]).toEqual(['blocked', 1]);
});

test('a changed file runs the command at once, but at most once a minute', async () => {
  const { kms, pass } = watched();
  Object.assign(kms, { error: OUTAGE, fingerprint: 'b' });
  expect(await pass(11_000)).toBe('blocked');
  for (let second = 0; second < 150; second++) {
    kms.fingerprint = `${second}`;
    await pass(1000);
  }
  expect(kms.runs).toBe(3);
});

test('a request reuses no success, not even that of a run in flight', async () => {
  const { kms, watcher, state, pass } = watched();
  kms.takesMs = 20_000;
  const first = watcher.refresh();
  await pass(10_000);
  kms.error = OUTAGE;
  const later = [watcher.refresh(), watcher.refresh()];
  await pass(40_000);
  expect([...(await Promise.all([first, ...later])).map((report) => state(report)), kms.runs]).toEqual([
    ...['clear', 'tentative', 'tentative'],
    2,
  ]);
});

test.each([undefined, OUTAGE])('a loop of requests runs the command at most every 5 s: %s', async (error) => {
  const { kms, watcher, pass } = watched();
  kms.error = error;
  for (let requests = 0; requests < 300; requests++) {
    void watcher.refresh();
    await pass(100);
  }
  expect(kms.runs).toBeOneOf([5, 6]);
});
