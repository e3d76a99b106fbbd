import type { File } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { RecordingMeter } from 'nori-observe';
import { Rng, VirtualClock } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import { Deferred } from '../src/write-group.js';
import { bytes, openMemory, segmentFiles, texts } from './helpers.js';

/** Tracks the files opened from now on. */
function countOpen(fs: MemoryFileSystem): ReadonlySet<File> {
  const files = new Set<File>();
  const open = fs.open.bind(fs);
  fs.open = async (path, mode) => {
    const file = await open(path, mode);
    const close = file.close.bind(file);
    file.close = () => {
      files.delete(file);
      return close();
    };
    files.add(file);
    return file;
  };
  return files;
}

describe('a full disk', () => {
  test('fails appends that do not fit, keeps the log readable, and recovers when space is freed', async () => {
    const fs = new MemoryFileSystem({ capacityBytes: 12 * 4096 });
    const wal = await openMemory(fs, { segmentBytesMax: 16_384 });
    const kept: string[] = [];
    let failures = 0;
    for (let index = 0; index < 40; index++) {
      const text = `record ${index} `.padEnd(2000, '.');
      await wal.append(bytes(text)).then(
        () => kept.push(text),
        (error: unknown) => {
          failures += 1;
          expect(error).toMatchObject({ code: 'WAL_NO_SPACE' });
        },
      );
    }
    expect(failures).toBeGreaterThan(5);
    expect(await texts(wal)).toEqual(kept);
    fs.capacityBytes = Number.POSITIVE_INFINITY;
    await wal.append(bytes('space again'));
    kept.push('space again');
    expect(await texts(wal)).toEqual(kept);
    await wal.close();
    const again = await openMemory(fs.crash({ next: () => 0 }));
    expect(again.recovery.cut).toBeUndefined();
    expect(await texts(again)).toEqual(kept);
  });

  test('rolls back a partial write', async () => {
    const fs = new MemoryFileSystem();
    const wal = await openMemory(fs);
    await wal.append(bytes('before'));
    for (const writtenFraction of [0, 0.3, 0.99]) {
      const fault = fs.inject({ on: 'write', code: 'IO_NO_SPACE', writtenFraction, times: Number.POSITIVE_INFINITY });
      const results = await Promise.allSettled([
        wal.append(bytes('lost')),
        wal.appendBatch([bytes('lost'), bytes('too')]),
      ]);
      for (const result of results) expect(result).toMatchObject({ reason: { code: 'WAL_NO_SPACE' } });
      expect(wal.stats().synced).toBe(wal.end);
      fault.remove();
    }
    await wal.append(bytes('after'));
    expect(await texts(wal)).toEqual(['before', 'after']);
    expect(await texts(await openMemory(fs.kill()))).toEqual(['before', 'after']);
    await wal.close();
  });

  test('leaves no trace of a partial write after the data that replaces it', async () => {
    const fs = new MemoryFileSystem();
    const wal = await openMemory(fs);
    fs.inject({ on: 'write', after: fs.encryption ? 2 : 1, code: 'IO_NO_SPACE', writtenFraction: 0.99 });
    const lost = ['lost 1', 'lost 2', 'lost 3'].map((text) => wal.append(bytes(text)));
    for (const result of await Promise.allSettled(lost)) expect(result.status).toBe('rejected');
    await wal.append(bytes('kept 1'));
    for (const found of [fs.kill(), fs.crash({ next: () => 0 }), fs.crash({ next: () => 0.99 })]) {
      const again = await openMemory(found);
      expect(again.recovery.cut).toBeUndefined();
      expect(await texts(again)).toEqual(['kept 1']);
    }
    await wal.close();
  });

  test('detected at sync fails only the appends waiting for that sync', async () => {
    const fs = new MemoryFileSystem();
    const wal = await openMemory(fs);
    await wal.append(bytes('before'));
    fs.inject({ on: 'datasync', code: 'IO_NO_SPACE' });
    await expect(wal.append(bytes('lost'))).rejects.toMatchObject({ code: 'WAL_NO_SPACE' });
    await wal.append(bytes('after'));
    expect(await texts(wal)).toEqual(['before', 'after']);
    for (const found of [fs.kill(), fs.crash({ next: () => 0 })]) {
      expect(await texts(await openMemory(found))).toEqual(['before', 'after']);
    }
    await wal.close();
  });

  test('does not prevent syncing earlier writes', async () => {
    const fs = new MemoryFileSystem();
    const wal = await openMemory(fs);
    await wal.append(bytes('written'), { durability: 'os' });
    fs.inject({ on: 'write', code: 'IO_NO_SPACE' });
    const failing = wal.append(bytes('lost'));
    const synced = wal.sync();
    await expect(failing).rejects.toMatchObject({ code: 'WAL_NO_SPACE' });
    await synced;
    expect(await texts(await openMemory(fs.crash({ next: () => 0 })))).toEqual(['written']);
    await wal.close();
  });

  test('at rotation fails only that group', async () => {
    const fs = new MemoryFileSystem();
    const wal = await openMemory(fs);
    await wal.append(new Uint8Array(4000));
    for (const on of ['create', 'write'] as const) {
      fs.inject({ on, path: '2.wal', code: 'IO_NO_SPACE', writtenFraction: 0.5, times: 2 });
      await expect(wal.append(new Uint8Array(4000))).rejects.toMatchObject({ code: 'WAL_NO_SPACE' });
      expect(wal.stats().segments).toBe(1);
    }
    for (const on of ['create', 'sync-dir'] as const) {
      fs.inject({ on, code: 'IO_TOO_MANY_FILES' });
      await expect(wal.append(new Uint8Array(4000))).rejects.toMatchObject({ code: 'WAL_IO_FAILED' });
    }
    const results = await Promise.all([wal.append(new Uint8Array(4000)), wal.append(new Uint8Array(3000))]);
    expect(results.length).toBe(2);
    expect(wal.stats().segments).toBe(3);
    await wal.close();
    const again = await openMemory(fs);
    expect(again.recovery.records).toBe(3);
    await again.close();
  });

  test('detected when syncing a new segment or its directory fails only that group', async () => {
    for (const rule of [{ on: 'datasync', path: '2.wal' }, { on: 'sync-dir' }] as const) {
      const fs = new MemoryFileSystem();
      const wal = await openMemory(fs);
      await wal.append(new Uint8Array(3000));
      fs.inject({ ...rule, code: 'IO_NO_SPACE', after: fs.encryption && rule.on === 'datasync' ? 1 : 0 });
      await expect(wal.append(new Uint8Array(2000))).rejects.toMatchObject({ code: 'WAL_NO_SPACE' });
      expect(await segmentFiles(fs)).toHaveLength(1);
      await wal.append(new Uint8Array(2000));
      for (const found of [fs.kill(), fs.crash({ next: () => 0 })]) {
        expect((await openMemory(found)).recovery).toMatchObject({ segments: 2, records: 2 });
      }
      await wal.close();
    }
  });

  test('does not prevent opening and reading the log', async () => {
    const fs = new MemoryFileSystem();
    const wal = await openMemory(fs);
    await wal.append(bytes('here'));
    const full = fs.kill();
    full.capacityBytes = 4096;
    const again = await openMemory(full);
    expect(await texts(again)).toEqual(['here']);
    await expect(again.append(bytes('no'))).rejects.toMatchObject({ code: 'WAL_NO_SPACE' });
    await again.close();
  });
});

describe('a failed sync', () => {
  test('fails all unacknowledged and later appends, with the cause', async () => {
    const fs = new MemoryFileSystem();
    const meter = new RecordingMeter();
    const wal = await openMemory(fs, { meter, stagingBytesMax: 300 });
    await wal.append(bytes('before'));
    fs.inject({ on: 'datasync' });
    const osAppend = wal.append(bytes('written'), { durability: 'os' });
    const results = await Promise.allSettled(Array.from({ length: 10 }, () => wal.append(new Uint8Array(100))));
    for (const result of results) expect(result).toMatchObject({ reason: { code: 'WAL_POISONED' } });
    await osAppend;
    await expect(wal.append(bytes('after'))).rejects.toMatchObject({ code: 'WAL_POISONED', message: /injected/ });
    await expect(wal.appendBatch([bytes('after')])).rejects.toMatchObject({ code: 'WAL_POISONED' });
    await expect(wal.sync()).rejects.toMatchObject({ code: 'WAL_POISONED' });
    expect(wal.stats().poisoned).toBe(true);
    expect(meter.events.filter(({ type }) => type === 'wal.poisoned').length).toBe(1);
    expect(await texts(wal)).toEqual(['before']);
    await wal.close();
    expect(await texts(await openMemory(fs))).toContain('before');
  });

  test('of a new segment or the directory also poisons the log', async () => {
    for (const rule of [{ on: 'datasync', path: '2.wal' }, { on: 'sync-dir' }] as const) {
      const fs = new MemoryFileSystem();
      const wal = await openMemory(fs);
      await wal.append(new Uint8Array(4000));
      fs.inject(rule);
      await expect(wal.append(new Uint8Array(4000))).rejects.toMatchObject({ code: 'WAL_POISONED' });
      await wal.close();
      const again = await openMemory(fs);
      expect(again.recovery.records).toBe(1);
      await again.close();
    }
  });

  test('that no call has reported is reported by close', async () => {
    const fs = new MemoryFileSystem();
    const wal = await openMemory(fs);
    await wal.append(bytes('durable'));
    await wal.append(bytes('only written'), { durability: 'os' });
    fs.inject({ on: 'datasync' });
    await expect(wal.close()).rejects.toMatchObject({ code: 'WAL_POISONED' });
    expect(await texts(await openMemory(fs.crash({ next: () => 0 })))).toEqual(['durable']);
    await (await openMemory(fs)).close();
  });

  test('of a new segment leaves no file open', async () => {
    for (const rule of [{ on: 'datasync', path: '2.wal' }, { on: 'sync-dir' }] as const) {
      const fs = new MemoryFileSystem();
      const files = countOpen(fs);
      const wal = await openMemory(fs);
      await wal.append(new Uint8Array(4000));
      fs.inject(rule);
      await expect(wal.append(new Uint8Array(4000))).rejects.toMatchObject({ code: 'WAL_POISONED' });
      await wal.close();
      expect(files.size).toBe(0);
    }
  });

  test('concurrent with writes fails appends waiting for their own sync, and all later ones', async () => {
    const fs = new MemoryFileSystem();
    const wal = await openMemory(fs, { syncBehindBytes: 1 });
    await wal.append(bytes('before'));
    const began = new Deferred<void>();
    const held = new Deferred<void>();
    let dataSyncs = 0;
    fs.onOperation = ({ kind }) => {
      if (kind !== 'datasync') return undefined;
      dataSyncs += 1;
      began.resolve();
      return held.promise;
    };
    await wal.append(bytes('written'), { durability: 'os' });
    await began.promise;
    // Written during that sync. The kernel reports a writeback error once, so a second sync could falsely succeed.
    const own = wal.append(bytes('own'));
    await wal.append(bytes('also written'), { durability: 'os' });
    expect(dataSyncs).toBe(1);
    fs.inject({ on: 'datasync' });
    held.resolve();
    await expect(own).rejects.toMatchObject({ code: 'WAL_POISONED' });
    await expect(wal.append(bytes('after'), { durability: 'os' })).rejects.toMatchObject({ code: 'WAL_POISONED' });
    expect(dataSyncs).toBe(1);
    await wal.close();
  });

  test('in the background poisons the log', async () => {
    const fs = new MemoryFileSystem();
    const wal = await openMemory(fs, { fsync: 'os', syncIntervalMs: 1 });
    fs.inject({ on: 'datasync', after: 1 });
    await wal.append(bytes('x'));
    await wal.sync().catch(() => undefined);
    await expect(wal.append(bytes('y'))).rejects.toMatchObject({ code: 'WAL_POISONED' });
    await wal.close();
  });
});

test('any other write error poisons the log, and a read error is reported', async () => {
  const fs = new MemoryFileSystem();
  const wal = await openMemory(fs);
  await wal.append(bytes('before'));
  fs.inject({ on: 'read' });
  await expect(texts(wal)).rejects.toMatchObject({ code: 'WAL_IO_FAILED' });
  fs.inject({ on: 'write', writtenFraction: 0.5 });
  await expect(wal.append(bytes('lost'))).rejects.toMatchObject({ code: 'WAL_POISONED' });
  expect(await texts(wal)).toEqual(['before']);
  await wal.close();
  expect(await texts(await openMemory(fs))).toEqual(['before']);
});

test('a slow disk is reported: data syncs beyond slowSyncMs become events', async () => {
  const fs = new MemoryFileSystem();
  const meter = new RecordingMeter();
  const clock = new VirtualClock();
  const wal = await openMemory(fs, { meter, clock, fsync: 'always', slowSyncMs: 250 });
  const slow = () => meter.events.filter(({ type }) => type === 'wal.slow_sync');
  await wal.append(bytes('fast'));
  expect(slow()).toEqual([]);
  fs.onOperation = ({ kind }) => (kind === 'datasync' ? clock.advanceAsync(300) : undefined);
  await wal.append(bytes('slow'));
  fs.onOperation = undefined;
  expect(slow()).toMatchObject([{ durationMs: 300 }]);
  expect(meter.count('wal_fsync_duration_seconds')).toBe(2);
  await wal.close();
});

test('a crash that loses the unsynced name of a new segment loses nothing acknowledged', async () => {
  const fs = new MemoryFileSystem();
  const wal = await openMemory(fs);
  await wal.append(new Uint8Array(4000));
  const disks: MemoryFileSystem[] = [];
  fs.onOperation = ({ kind }) => {
    if (kind === 'sync-dir') disks.push(fs.crash({ next: () => 0 }));
  };
  await wal.append(new Uint8Array(4000));
  fs.onOperation = undefined;
  expect(disks.length).toBe(1);
  const before = await openMemory(disks[0]);
  expect(before.recovery).toMatchObject({ segments: 1, records: 1 });
  await before.close();
  const after = await openMemory(fs.crash({ next: () => 0 }));
  expect(after.recovery).toMatchObject({ segments: 2, records: 2 });
  await after.close();
  await wal.close();
});

test('a failed directory sync is retried before more segments are removed, so a crash leaves no gap', async () => {
  const fs = new MemoryFileSystem();
  const wal = await openMemory(fs, { spareSegmentsMax: 0 });
  const positions: number[] = [];
  for (let index = 0; index < 4; index++) positions.push(await wal.append(new Uint8Array(4000)));
  fs.inject({ on: 'sync-dir' });
  await expect(wal.dropSegmentsBefore(positions[1]!)).rejects.toMatchObject({ code: 'WAL_IO_FAILED' });
  const disks: MemoryFileSystem[] = [];
  fs.onOperation = ({ kind }) => {
    if (kind === 'sync-dir') for (let seed = 0; seed < 20; seed++) disks.push(fs.crash(new Rng(seed)));
  };
  await wal.dropSegmentsBefore(positions[2]!);
  fs.onOperation = undefined;
  expect(disks.length).toBe(40);
  for (const disk of disks) expect((await openMemory(disk)).recovery.records).toBeGreaterThan(1);
  await wal.close();
});

test('segments that cannot be removed are reported, and removed the next time', async () => {
  const fs = new MemoryFileSystem();
  const wal = await openMemory(fs);
  for (let index = 0; index < 4; index++) await wal.append(new Uint8Array(4000));
  fs.inject({ on: 'unlink' });
  await expect(wal.dropSegmentsBefore(wal.end)).rejects.toMatchObject({ code: 'WAL_IO_FAILED' });
  await wal.dropSegmentsBefore(wal.end);
  expect(wal.stats().segments).toBe(1);
  await wal.close();
});
