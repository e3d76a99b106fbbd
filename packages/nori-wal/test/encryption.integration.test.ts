import { KeyStreamRecorder, MemoryFileSystem } from 'nori-io/memory';
import { Rng, seedFromEnv, VirtualClock } from 'nori-testkit';
import { readLog, salvageLog } from 'nori-wal';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  A,
  B,
  contents,
  filesWith,
  flipAt,
  HEADER_DAMAGE,
  idOf,
  KEY_CHANGES,
  writeAt,
} from '../../nori-io/test/encryption/helpers.js';
import { bytes, DIR, openMemory, segmentFiles, texts } from './helpers.js';

let recorder: KeyStreamRecorder;
beforeEach(() => {
  recorder = new KeyStreamRecorder();
});
afterEach(() => expect(recorder.violations, recorder.violations[0]).toEqual([]));

const open = (fs, encryptionKeys, options = {}) =>
  openMemory(recorder.wrap(fs), { ...(encryptionKeys && { encryptionKeys }), ...options });
const RECORDS = Array.from({ length: 8 }, (_, i) => `secret ${i}`.padEnd(1000, '.'));

const filled = async (keys, options = {}) => {
  const fs = new MemoryFileSystem();
  const wal = await open(fs, keys, options);
  for (const record of RECORDS) await wal.append(bytes(record));
  return { fs, wal };
};

test('preallocation and recycling reuse no key stream, and leave no torn tail', async () => {
  const { fs, wal } = await filled([A]);
  expect(wal.stats().preallocatedBytes).toBeGreaterThan(0);
  expect((await readLog({ dir: DIR, fs, encryptionKeys: [A] })).cut).toBeUndefined();
  expect(await salvageLog({ dir: DIR, fs, encryptionKeys: [A] })).toMatchObject({ records: 8, problems: [] });
  await wal.dropSegmentsBefore(wal.end);
  expect(wal.stats().spareSegments).toBe(1);
  expect((await wal.bytesByKey())[idOf(A)]).toBe(Object.values(await contents(fs, DIR)).join('').length);
  for (const record of RECORDS) await wal.append(bytes(record));
  expect(wal.stats().spareSegments).toBe(0);
  expect((await texts(wal)).slice(-8)).toEqual(RECORDS);
  expect(await filesWith(fs, DIR, 'secret')).toEqual([]);
  await wal.close();
});

test('copies of a closed log append different records', async () => {
  const { fs, wal } = await filled([A]);
  await wal.close();
  for (const last of ['left', 'right']) {
    const copy = await open(fs.kill(), [A]);
    await copy.append(bytes(last));
    expect(await texts(copy)).toEqual([...RECORDS, last]);
    await copy.close();
  }
});

test.each([false, true])('after a partial write, queued records go to a new segment (spare: %s)', async (hasSpare) => {
  const { fs, wal } = await filled([A], { preallocateBytes: 0 });
  if (hasSpare) await wal.dropSegmentsBefore(wal.end);
  const before = await texts(wal);
  const later = ['small', 'large'.repeat(20_000), 'last'];
  let queued: Promise<unknown> | undefined;
  fs.onOperation = () => {
    queued ??= Promise.all(later.map((record) => wal.append(bytes(record))));
  };
  fs.inject({ on: 'write', code: 'IO_NO_SPACE', writtenFraction: 0.9 });
  // Removing the spare frees space for a second attempt.
  const failure = await wal.append(bytes('first')).then(
    () => undefined,
    ({ code }) => code,
  );
  expect(failure).toBe(hasSpare ? undefined : 'WAL_NO_SPACE');
  await queued;
  const recovered = await open(fs.crash(new Rng(seedFromEnv())), [A]);
  expect(await texts(recovered)).toEqual([...before, ...(hasSpare ? ['first'] : []), ...later]);
  await Promise.all([wal.close(), recovered.close()]);
});

test('repeated attempts on a full disk do not fill it with empty segments', async () => {
  const { fs, wal } = await filled([A], { segmentBytesMax: 2 ** 20, preallocateBytes: 0 });
  fs.capacityBytes = 50_000;
  for (let i = 0; i < 20; i++) {
    await expect(wal.append(new Uint8Array(60_000).fill(i))).rejects.toMatchObject({ code: 'WAL_NO_SPACE' });
  }
  await wal.append(bytes('fits'));
  expect(wal.stats().segments).toBe(2);
  await wal.close();
});

test.each(KEY_CHANGES)('%s rewrites an idle log, and a crash at any step loses nothing', async (_, before, after) => {
  const { fs: old, wal } = await filled(before);
  const [fs, rng, images] = [old.kill(), new Rng(seedFromEnv()), []];
  await wal.close();
  fs.onOperation = () => void images.push(fs.crash(rng), fs.crash(rng), fs.kill());
  const changed = await open(fs, after);
  fs.onOperation = undefined;
  const done = Array.from({ length: 5 }, () => fs.crash(rng));
  await changed.close();
  for (const image of [...images, ...done]) {
    const again = await open(image, done.includes(image) ? [after[0]] : after);
    expect(await texts(again)).toEqual(RECORDS);
    expect(Object.keys(await again.bytesByKey())).toEqual([idOf(after[0])]);
    await again.close();
  }
});

test('on a full disk the log opens with its old key, which truncation then releases', async () => {
  const { fs, wal } = await filled([A]);
  await wal.close();
  fs.capacityBytes = 0;
  const again = await open(fs, [B, A]);
  expect(Object.keys(await again.bytesByKey())).toEqual([idOf(A)]);
  fs.capacityBytes = Number.POSITIVE_INFINITY;
  await again.dropSegmentsBefore(await again.append(bytes('new')));
  expect(Object.keys(await again.bytesByKey())).toEqual([idOf(B)]);
  await again.close();
});

describe.each(KEY_CHANGES)('%s on a full disk', (_, before, after) => {
  const opened = async () => {
    const { fs, wal: first } = await filled(before);
    await first.close();
    fs.capacityBytes = 0;
    const clock = new VirtualClock();
    const wal = await open(fs, after, { clock });
    const pass = async (ms: number) => {
      for (let passed = 0; passed < ms; passed += 1000) {
        clock.advance(1000);
        await new Promise(setImmediate);
      }
    };
    const free = () => {
      fs.capacityBytes = Number.POSITIVE_INFINITY;
    };
    return { fs, wal, clock, pass, free, keys: async () => Object.keys(await wal.bytesByKey()) };
  };
  const NEW = [idOf(after[0])];

  test('finishes once there is space, beside a reader, and a crash at any step loses nothing', async () => {
    const { fs, wal, clock, pass, free, keys } = await opened();
    const operations: unknown[] = [];
    fs.onOperation = (operation) => void operations.push(operation);
    await pass(10_000);
    expect(operations).toEqual([]);
    expect(await keys()).toEqual([idOf(before?.[0] ?? 'plaintext')]);

    const reader = wal.readFrom(0);
    const { position } = (await reader.next()).value;
    const [early, late] = [new Uint8Array(100), new Uint8Array(100)];
    wal.readSync(position, early);
    const [rng, images] = [new Rng(seedFromEnv()), []];
    fs.onOperation = () => void images.push(fs.crash(rng), fs.kill());
    free();
    await pass(2000);
    fs.onOperation = undefined;
    const finished = fs.crash(rng);
    expect([await keys(), clock.pending]).toEqual([NEW, 0]);
    wal.readSync(position, late);
    expect(late).toEqual(early);
    const rest: string[] = [];
    for await (const { data } of reader) rest.push(Buffer.from(data).toString());
    expect(rest).toEqual(RECORDS.slice(1));
    await wal.close();
    for (const image of [...images, finished]) {
      const again = await open(image, image === finished ? [after[0]] : after);
      expect(await texts(again)).toEqual(RECORDS);
      await again.close();
    }
  });

  test('tries again after a failed copy', async () => {
    const { fs, wal, pass, free, keys } = await opened();
    free();
    fs.inject({ on: 'write' });
    await pass(2000);
    expect(await keys()).toHaveLength(2);
    await pass(4000);
    expect([await keys(), await texts(wal)]).toEqual([NEW, RECORDS]);
    await wal.close();
  });

  test('poisons the log if the directory cannot be synced', async () => {
    const { fs, wal, pass, free } = await opened();
    free();
    fs.inject({ on: 'sync-dir' });
    await pass(2000);
    await expect(wal.sync()).rejects.toMatchObject({ code: 'WAL_POISONED' });
    await wal.close();
  });

  test('does not bring back a segment that is truncated during a copy', async () => {
    const { fs, wal, pass, free, keys } = await opened();
    free();
    let truncated: Promise<void> | undefined;
    fs.onOperation = () => {
      truncated ??= Promise.resolve().then(() => wal.dropSegmentsBefore(wal.end, { keepSpares: false }));
    };
    await pass(2000);
    await truncated;
    expect([await keys(), (await segmentFiles(fs)).length]).toEqual([NEW, 1]);
    await wal.close();
  });

  test('stops when the log is closed', async () => {
    const { wal, clock } = await opened();
    await wal.close();
    expect(clock.pending).toBe(0);
  });
});

test.each([[[B]], [['plaintext']], [undefined]])('a missing key is named, and nothing changes (%#)', async (keys) => {
  const { fs, wal } = await filled([A]);
  await wal.close();
  const before = await contents(fs, DIR);
  const options = { dir: DIR, fs, ...(keys && { encryptionKeys: keys }) };
  const error = { code: 'WAL_KEY_MISSING', message: expect.stringContaining(idOf(A)) };
  for (const use of [() => open(fs, keys), () => open(fs, keys, { lock: false }), readLog, salvageLog]) {
    await expect(use(options)).rejects.toMatchObject(error);
  }
  expect(await contents(fs, DIR)).toEqual(before);
});

test.each(HEADER_DAMAGE)('a damaged header (%s) of the last segment is corruption', async (part, offset, damage) => {
  const { fs, wal } = await filled([A]);
  await wal.close();
  const file = (await segmentFiles(fs)).at(-1)!;
  await writeAt(fs, file, damage, offset);
  const error = { code: 'WAL_CORRUPT_HEADER', file, offset: 0 };
  await expect(open(fs, [A])).rejects.toMatchObject(error);
  const { records, problems } = await salvageLog({ dir: DIR, fs, encryptionKeys: [A] });
  expect([records, problems[0]]).toMatchObject([part === 'salt' || part === 'whole' ? 6 : 8, error]);
});

test('salvage keeps all records after a flipped bit in any byte of any encryption header', async () => {
  const { fs, wal } = await filled([A]);
  await wal.close();
  for (const file of await segmentFiles(fs)) {
    for (let offset = 0; offset < 64; offset++) {
      await flipAt(fs, file, offset);
      const problems = [{ code: 'WAL_CORRUPT_HEADER', file }];
      expect(await salvageLog({ dir: DIR, fs, encryptionKeys: [B, A] })).toMatchObject({ records: 8, problems });
      await flipAt(fs, file, offset);
    }
  }
});
