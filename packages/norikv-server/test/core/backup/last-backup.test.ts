import { MemoryFileSystem } from 'nori-io/memory';
import { RecordingMeter } from 'nori-observe';
import { expect, test } from 'vitest';
import { AtomicFile, replaceFile } from '../../../src/adapters/storage/atomic-file.js';
import { LastBackup } from '../../../src/core/backup/last-backup.js';
import { recordedLog } from '../../adapters/support/certs-dir.js';

const PATH = '/data/last-backup';
const TIMESTAMP = 'norikv_last_backup_timestamp_seconds';
const AGE = 'norikv_last_backup_age_seconds';

const disk = async (): Promise<MemoryFileSystem> => {
  const fs = new MemoryFileSystem();
  await fs.mkdir('/data');
  return fs;
};

const start = async (fs: MemoryFileSystem, nowMs = 100_000) => {
  const time = { nowMs };
  const meter = new RecordingMeter();
  const { logger, lines } = recordedLog();
  const last = new LastBackup({ file: new AtomicFile(fs, PATH), nowMs: () => time.nowMs, meter, logger });
  await last.load();
  return { last, time, meter, lines };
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
