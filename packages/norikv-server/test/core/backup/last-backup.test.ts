import { MemoryFileSystem } from 'nori-io/memory';
import { RecordingMeter } from 'nori-observe';
import { expect, test } from 'vitest';
import { AtomicFile, replaceFile } from '../../../src/adapters/storage/atomic-file.js';
import { LastBackup } from '../../../src/core/backup/last-backup.js';
import { recordedLog } from '../../adapters/support/certs-dir.js';
import { problemsWith } from '../health/support.js';

const PATH = '/data/last-backup';
const TIMESTAMP = 'norikv_last_backup_timestamp_seconds';
const AGE = 'norikv_last_backup_age_seconds';

const disk = async (): Promise<MemoryFileSystem> => {
  const fs = new MemoryFileSystem();
  await fs.mkdir('/data');
  return fs;
};

const start = async (fs: MemoryFileSystem, nowMs = 100_000) => {
  const time = { nowMs, monotonicMs: 0 };
  const meter = new RecordingMeter();
  const { logger, lines } = recordedLog();
  const [file, clock] = [new AtomicFile(fs, PATH), { monotonic: () => time.monotonicMs }];
  const last = new LastBackup({ file, createdAtMs: 50_000, clock, nowMs: () => time.nowMs, meter, logger });
  await last.load();
  const problems = (maxAgeMs = 60_000): string[] =>
    problemsWith({ backup: { timeMs: last.timeMs, ageMs: last.ageMs, maxAgeMs } }).map(({ code }) => code);
  return { last, time, meter, lines, problems };
};

test('keeps the latest of concurrent reports across a restart, and its age grows', async () => {
  const fs = await disk();
  const first = await start(fs);
  expect([first.last.timeMs, first.lines]).toEqual([undefined, []]);
  await Promise.all([70_000, 90_000, 80_000].map((timeMs) => first.last.record(timeMs)));
  const { last, time, meter } = await start(fs);
  expect([meter.value(TIMESTAMP), meter.value(AGE)]).toEqual([90, 10]);
  time.nowMs += 5_000;
  last.sample();
  expect(meter.value(AGE)).toBe(15);
});

test('a time in the future does not hide that later backups are missing', async () => {
  const fs = await disk();
  const ahead = await start(fs, 900_000);
  await ahead.last.record(5_000_000);
  expect(ahead.last.timeMs).toBe(900_000);
  const corrected = await start(fs, 100_000);
  await corrected.last.record(95_000);
  expect(corrected.last.timeMs).toBe(95_000);
});

test('a damaged file is logged, and replaced by the next backup', async () => {
  const fs = await disk();
  await replaceFile(fs, PATH, [Buffer.from('damaged')]);
  const { last, lines } = await start(fs);
  expect([last.timeMs, lines]).toEqual([undefined, [expect.stringContaining('warn: Could not read')]]);
  await last.record(90_000);
  expect((await start(fs)).last.timeMs).toBe(90_000);
});

test('a failed save is logged, and the metrics still have the time', async () => {
  const { last, meter, lines } = await start(new MemoryFileSystem());
  await last.record(90_000);
  expect([meter.value(TIMESTAMP), lines]).toEqual([90, [expect.stringContaining('warn: Could not save')]]);
});

test('a missing or old backup is a problem after the limit, unless the limit is 0', async () => {
  const { last, time, problems } = await start(await disk(), 110_000);
  expect(problems()).toEqual([]);
  time.nowMs++;
  expect([problems(), problems(0)]).toEqual([['BACKUP_MISSING'], []]);
  await last.record(time.nowMs);
  time.nowMs += 60_000;
  expect(problems()).toEqual([]);
  time.nowMs++;
  expect([problems(), problems(0)]).toEqual([['BACKUP_OVERDUE'], []]);
});

test('a stored time in the future is a problem, and does not become fresh when the clock reaches it', async () => {
  const fs = await disk();
  await (await start(fs, 900_000)).last.record(900_000);
  const { time, meter, problems } = await start(fs);
  expect([problems(), meter.value(TIMESTAMP), meter.value(AGE)]).toEqual([['BACKUP_TIME_AHEAD'], 0, 100]);
  Object.assign(time, { nowMs: 900_000, monotonicMs: 800_000 });
  expect(problems()).toEqual(['BACKUP_OVERDUE']);
});

test('a clock that was behind leaves no problem after its correction and the next backup', async () => {
  const { last, time, problems } = await start(await disk(), 900_000);
  await last.record(900_000);
  time.nowMs = 1000;
  await last.record(1000);
  time.nowMs = 910_000;
  expect(problems()).toEqual(['BACKUP_OVERDUE']);
  await last.record(905_000);
  expect(problems()).toEqual([]);
});

test.each([
  [900_000, 90_000, 1000, 900_000],
  [1000, 900_000, 90_000, 90_000],
  [90_000, 110_000, 1000, 900_000],
])('stores the latest past time of its peers: %i, %i, %i, %i', async (...times) => {
  const fs = await disk();
  const { last } = await start(fs);
  for (const timeMs of times) last.merge(timeMs);
  await last.close();
  last.merge(95_000);
  expect([last.timeMs, (await start(fs)).last.timeMs]).toEqual([90_000, 90_000]);
});
