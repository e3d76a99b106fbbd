// Salvage returns only records that were written and does not modify the log. It loses only corrupt records, or their
// whole group if a length field is corrupt.
import { IoError } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, seedFromEnv } from 'nori-testkit';
import { readLog, salvageLog, Wal, WalError } from 'nori-wal';
import { expect, test } from 'vitest';
import { bytes, DIR, openMemory, readAll, replaceAll, segmentFiles } from './helpers.js';

const ROUNDS = 300;
const GROUPS = 60;

/** A log of groups of three records, over several segments. */
const filled = async (): Promise<MemoryFileSystem> => {
  const fs = new MemoryFileSystem();
  const wal = await openMemory(fs, { preallocateBytes: 0 });
  for (let group = 0; group < GROUPS; group++) {
    await Promise.all([0, 1, 2].map((i) => wal.append([bytes(`${group}.${i} ${'x'.repeat((group * 7) % 100)}`)])));
  }
  await wal.close();
  return fs;
};

const salvage = async (fs: MemoryFileSystem) => {
  const names: string[] = [];
  const positions: number[] = [];
  const found = await salvageLog({
    dir: DIR,
    fs,
    onRecords: (records) => {
      for (const { data, position } of records) {
        names.push(new TextDecoder().decode(data).split(' ')[0]!);
        positions.push(position);
      }
    },
  });
  return { ...found, names, positions };
};

const all = Array.from({ length: GROUPS * 3 }, (_, i) => `${Math.floor(i / 3)}.${i % 3}`);

test('reads an intact log like readLog, without modifying it', async () => {
  const fs = await filled();
  const before = fs.stats().mutations;
  const { names, problems, start, segments, records } = await salvage(fs);
  expect([names, problems, start, records]).toEqual([all, [], 0, all.length]);
  let count = 0;
  const found = await readLog({ dir: DIR, fs, onRecords: (some) => void (count += some.length) });
  expect(fs.stats().mutations).toBe(before);
  const wal = await openMemory(fs);
  expect([found.start, found.end, found.segments, found.cut]).toEqual([wal.start, wal.end, segments, undefined]);
  expect(count).toBe(all.length);
  await wal.close();
});

test('treats a missing log as empty', async () => {
  const fs = new MemoryFileSystem();
  expect(await salvageLog({ dir: DIR, fs })).toMatchObject({ records: 0, start: 0, problems: [] });
});

test('loses at most the group that contains the corruption', async () => {
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  const original = await filled();
  const files = await segmentFiles(original);
  expect(files.length).toBeGreaterThan(2);
  const place = new Map(all.map((name, i) => [name, i]));
  let single = 0;
  for (let round = 0; round < ROUNDS; round++) {
    const fs = original.kill();
    const path = rng.pick(files);
    const content = readAll(fs, path);
    const at = rng.int(content.length);
    content[at]! ^= 1 + rng.int(255);
    await replaceAll(fs, path, content);
    const { names, positions, problems } = await salvage(fs);
    const where = `NORI_SEED=${seed}, ${path} at ${at}`;
    const order = names.map((name) => place.get(name) ?? -1);
    expect([where, order.includes(-1), order.every((n, i) => i === 0 || order[i - 1]! < n)]).toEqual([
      where,
      false,
      true,
    ]);
    expect(positions.every((position, i) => i === 0 || positions[i - 1]! < position)).toBe(true);
    const lost = all.filter((name) => !names.includes(name));
    expect([where, new Set(lost.map((name) => name.split('.')[0])).size <= 1]).toEqual([where, true]);
    if (lost.length === 1) single++;
    if (lost.length > 0) expect(problems.length).toBeGreaterThan(0);
    for (const { file, offset } of problems) expect([file, (offset ?? -1) >= 0 && offset! <= at]).toEqual([path, true]);
  }
  // Usually the record's length field is intact.
  expect(single).toBeGreaterThan(ROUNDS / 3);
});

test('reports a missing or truncated segment and reads the others', async () => {
  const fs = await filled();
  const [first, second, third] = (await segmentFiles(fs)) as [string, string, string];
  const whole = (await salvage(fs)).names.length;
  await fs.unlink(second);
  const without = await salvage(fs);
  expect(without.names.length).toBeLessThan(whole);
  expect(without.problems.map(({ code, file }) => [code, file])).toEqual([['WAL_MISSING_SEGMENT', first]]);
  await replaceAll(fs, third, readAll(fs, third).subarray(0, 2000));
  const shorter = await salvage(fs);
  expect(shorter.names.length).toBeLessThan(without.names.length);
  expect(shorter.names.at(-1)).toBe(all.at(-1));
});

test('skips records dropped by truncateFrom', async () => {
  const fs = await filled();
  const wal = await Wal.open({ dir: DIR, fs, segmentBytesMax: 4096 });
  const { positions } = await salvage(fs);
  await wal.truncateFrom(positions[50]!);
  await wal.append([bytes('new ')]);
  await wal.close();
  expect((await salvage(fs)).names).toEqual([...all.slice(0, 50), 'new']);
});

test('loses only the records in unreadable pages', async () => {
  const fs = new MemoryFileSystem();
  const wal = await openMemory(fs, { segmentBytesMax: 2 ** 24 });
  const count = 300;
  for (let index = 0; index < count; index++) await wal.append(bytes(`${index} `.padEnd(1000, 'x')));
  await wal.close();
  const open = fs.open.bind(fs);
  for (const bad of [0, 12, 73].map((page) => page * 4096)) {
    fs.open = async (path, mode) => {
      const file = await open(path, mode);
      const read = file.read.bind(file);
      file.read = async (buffer, position) => {
        const isBad = position < bad + 4096 && position + buffer.length > bad;
        if (isBad) throw new IoError('IO_FAILED', 'the device failed', { path });
        return read(buffer, position);
      };
      return file;
    };
    const { names, problems } = await salvage(fs);
    // A page overlaps at most six records.
    expect([bad, names.length >= count - 6, names.length < count]).toEqual([bad, true, true]);
    expect(problems[0]).toMatchObject({ file: (await segmentFiles(fs))[0] });
  }
});

test('loses the records at an unreadable offset', async () => {
  const fs = await filled();
  const [first] = (await segmentFiles(fs)) as [string];
  fs.inject({ on: 'read', path: first, after: 1, times: Number.POSITIVE_INFINITY });
  const { names, problems } = await salvage(fs);
  expect(names.length).toBeGreaterThan(30);
  expect(problems.length).toBeGreaterThan(0);
  fs.inject({ on: 'open', path: first });
  await expect(salvage(fs)).rejects.toThrow(WalError);
});
