// Files that another program keeps open on Windows for longer than nori-io retries.
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { bytes, DIR, openMemory, texts } from './helpers.js';

const LARGE = 'x'.repeat(3000);
const hold = (fs: MemoryFileSystem) => fs.inject({ on: ['rename', 'unlink'], isBusy: true, times: Infinity });

async function withSpare() {
  const fs = new MemoryFileSystem({ platform: 'windows' });
  const wal = await openMemory(fs);
  await wal.append(bytes(LARGE));
  await wal.dropSegmentsBefore(await wal.append(bytes(LARGE)));
  expect(wal.stats().spareBytes).toBeGreaterThan(0);
  return { fs, wal };
}

test('a busy spare is passed over, and removed once it is free', async () => {
  const { fs, wal } = await withSpare();
  const held = hold(fs);
  await wal.append(bytes(LARGE));
  const recovered = await openMemory(fs.crash({ next: () => 0 }));
  expect(await texts(recovered, recovered.start)).toEqual([LARGE, LARGE]);
  held.remove();
  await wal.dropSegmentsBefore(wal.start);
  expect((await fs.readdir(DIR)).filter((name) => name.endsWith('.spare'))).toEqual([]);
});

test('a busy spare does not prevent recovery', async () => {
  const fs = (await withSpare()).fs.kill();
  hold(fs);
  await (await openMemory(fs)).append(bytes(LARGE));
});

test('a tail truncation whose file is busy drops nothing, and can be repeated', async () => {
  const fs = new MemoryFileSystem({ platform: 'windows' });
  const wal = await openMemory(fs);
  await wal.append(bytes('a'));
  const position = await wal.append(bytes('b'));
  const held = hold(fs);
  for (let i = 0; i < 2; i++) await expect(wal.truncateFrom(position)).rejects.toMatchObject({ code: 'WAL_IO_FAILED' });
  await wal.append(bytes('c'));
  expect(await texts(await openMemory(fs.kill()))).toEqual(['a', 'b', 'c']);
  held.remove();
  await wal.truncateFrom(position);
  expect(await texts(wal)).toEqual(['a']);
});

test('recovery fails while a dropped segment is busy, because it would later look like a gap', async () => {
  const fs = new MemoryFileSystem({ platform: 'windows' });
  const wal = await openMemory(fs);
  const position = await wal.append(bytes('a'));
  for (let i = 0; i < 2; i++) await wal.append(bytes(LARGE));
  fs.inject({ on: ['rename', 'unlink'], path: /2\.(wal|spare)$/, isBusy: true });
  await wal.truncateFrom(position);
  const killed = fs.kill();
  hold(killed);
  await expect(openMemory(killed)).rejects.toMatchObject({ code: 'WAL_IO_FAILED' });
});
