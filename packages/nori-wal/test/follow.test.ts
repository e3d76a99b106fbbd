import { generateEncryptionKey } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, sleep } from 'nori-testkit';
import { readLog } from 'nori-wal';
import { expect, onTestFinished, test } from 'vitest';
import { bytes, DIR, openMemory, readAll, replaceAll, segmentFiles } from './helpers.js';

const TRUNCATED = { code: 'WAL_TRUNCATED' };
const take = async (follower) => new TextDecoder().decode((await follower.next()).value.data).trim();
const isPending = (promise) => Promise.race([promise.then(() => false), sleep(10).then(() => true)]);

/** A log with the records 0 to `count - 1`, three to a segment by default. */
async function filled(count, options = {}, fs = new MemoryFileSystem()) {
  const wal = await openMemory(fs, options);
  onTestFinished(() => wal.close().catch(() => {}));
  const positions = [];
  for (let n = 0; n < count; n++) positions.push(await wal.append(bytes(`${n}`.padEnd(1200))));
  return { wal, fs, positions };
}

test('yields only durable records', async () => {
  const { wal } = await filled(0, { fsync: 'os', syncIntervalMs: 600_000 });
  const first = take(wal.follow(0));
  await wal.append(bytes('a'));
  expect(await isPending(first)).toBe(true);
  await wal.sync();
  expect(await first).toBe('a');
});

test('wakes after a background sync', async () => {
  const { wal } = await filled(1, { fsync: 'os', syncIntervalMs: 5 });
  expect(await take(wal.follow(0))).toBe('0');
});

test('stops waiting on abort, return and close', async () => {
  const { wal } = await filled(0);
  const controller = new AbortController();
  const followers = [wal.follow(0, { signal: controller.signal }), wal.follow(0), wal.follow(0)];
  const [aborted, returned, closed] = followers.map((follower) => follower.next());
  controller.abort(new Error('enough'));
  await expect(aborted).rejects.toThrow('enough');
  await followers[1].return();
  await wal.close();
  expect([(await returned).done, (await closed).done]).toEqual([true, true]);
});

test('fails when the log is poisoned', async () => {
  const { wal, fs } = await filled(1);
  const waiting = wal.follow(wal.end).next();
  fs.inject({ on: 'write', code: 'IO_FAILED', times: Number.POSITIVE_INFINITY });
  wal.append(bytes('lost')).catch(() => {});
  await expect(waiting).rejects.toMatchObject({ code: 'WAL_POISONED' });
});

test('refuses a position at which no record starts', async () => {
  const { wal, positions } = await filled(2);
  for (const position of [positions[1] + 1, wal.end + 1, '0', undefined, Number.NaN]) {
    await expect(wal.follow(position).next()).rejects.toMatchObject({ code: 'WAL_INVALID_POSITION' });
  }
});

test('fails at a gap instead of skipping records', async () => {
  const { wal, positions } = await filled(9);
  const running = wal.follow(0);
  await take(running);
  await wal.dropSegmentsBefore(positions[7]);
  expect([await take(running), await take(running)]).toEqual(['1', '2']);
  for (const follower of [running, wal.follow(0), wal.follow(positions[5])]) {
    await expect(follower.next()).rejects.toMatchObject(TRUNCATED);
  }
  expect(await take(wal.follow(wal.start))).toBe('6');
});

test('fails after a truncation behind it, also from a stored position', async () => {
  const { wal, fs, positions } = await filled(5);
  const { end } = wal;
  const waiting = expect(wal.follow(end).next()).rejects.toMatchObject(TRUNCATED);
  await wal.truncateFrom(positions[1]);
  await waiting;
  await wal.close();
  const { wal: reopened } = await filled(1, {}, fs);
  for (const position of [positions[2], positions[4], end]) {
    await expect(reopened.follow(position).next()).rejects.toMatchObject(TRUNCATED);
  }
});

test.each([1, 2, 3, 4])(
  'delivers each record once through crashes and truncations ahead of it (seed %i)',
  async (seed) => {
    const rng = new Rng(seed);
    const options = seed % 2 === 0 ? { encryptionKeys: [generateEncryptionKey()] } : {};
    let { wal, fs } = await filled(0, options);
    let stored = 0;
    let follower = wal.follow(stored);
    const pending = [];
    for (let step = 0; step < 250; step++) {
      const action = rng.pick(['append', 'append', 'take', 'take', 'take', 'cut', 'drop', 'rotate', 'restart']);
      if (action === 'append')
        pending.push(...(await wal.appendBatch([rng.int(1500), 0].map((size) => new Uint8Array(size)))));
      else if (action === 'drop') await wal.dropSegmentsBefore(stored);
      else if (action === 'rotate') await wal.beginSegment();
      else if (action === 'restart') {
        if (rng.chance(0.5)) await wal.close();
        ({ wal, fs } = await filled(0, options, fs.crash(rng)));
        follower = wal.follow(stored);
      } else if (pending.length === 0) continue;
      else if (action === 'cut') await wal.truncateFrom(pending.splice(rng.int(pending.length))[0]);
      else {
        const { value } = await follower.next();
        expect(value.position).toBe(pending.shift());
        stored = value.next;
      }
    }
  },
);

test.each([4096, 2 ** 20])(
  'reading from a position reads no earlier records (segments of %i bytes)',
  async (segmentBytesMax) => {
    const { wal, fs, positions } = await filled(12, { segmentBytesMax });
    const [path] = await segmentFiles(fs);
    await replaceAll(fs, path, readAll(fs, path).fill(7, positions[1], positions[1] + 20));
    await expect(readLog({ dir: DIR, fs })).rejects.toMatchObject({ code: 'WAL_CORRUPT_RECORD' });
    expect(await take(wal.follow(positions[10]))).toBe('10');
    for (const from of [positions[11], wal.end]) {
      expect(await readLog({ dir: DIR, fs, from })).toMatchObject({ records: 1, start: 0, end: wal.end });
    }
  },
);

test.each([[undefined], [[generateEncryptionKey()]]])(
  'readLog returns the records from any position on (%#)',
  async (encryptionKeys) => {
    const rng = new Rng(1);
    const { wal, fs, positions } = await filled(0, {
      ...(encryptionKeys && { encryptionKeys }),
      segmentBytesMax: 200_000,
    });
    for (let n = 0; n < 20; n++) {
      const batch = [rng.pick([0, 100, 70_000]), 10].map((size) => new Uint8Array(size));
      positions.push(...(await wal.appendBatch(batch, { durability: rng.pick(['os', 'sync']) })));
      if (n % 7 === 6) await wal.truncateFrom(positions.splice(-3)[0]);
    }
    await wal.close();
    const { end } = await readLog({ dir: DIR, fs, ...(encryptionKeys && { encryptionKeys }) });
    for (const from of [...positions, ...positions.map(() => rng.int(end)), end, end + 1000]) {
      const read = [];
      const onRecords = (records) => void read.push(...records.map(({ position }) => position));
      expect((await readLog({ dir: DIR, fs, ...(encryptionKeys && { encryptionKeys }), from, onRecords })).end).toBe(
        end,
      );
      expect(read).toEqual(positions.filter((position) => position >= from));
    }
  },
);

test('a stored position past the end drops nothing', async () => {
  const { wal, positions } = await filled(9);
  await expect(wal.dropSegmentsBefore(wal.end + 1)).rejects.toMatchObject({ code: 'WAL_INVALID_POSITION' });
  expect(await take(wal.follow(positions[0]))).toBe('0');
  await wal.dropSegmentsBefore(wal.end);
  expect(wal.start).toBeGreaterThan(positions[0]);
  await wal.dropSegmentsBefore(await wal.beginSegment());
});

test('a wrong option is named', async () => {
  await expect(filled(0, { segmentBytesMax: '4096' })).rejects.toThrow('not a string');
  await expect(filled(0, { meter: {} })).rejects.toThrow('meter must be');
});
