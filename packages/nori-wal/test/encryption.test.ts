import { KeyStreamRecorder, MemoryFileSystem } from 'nori-io/memory';
import { Rng, seedFromEnv } from 'nori-testkit';
import { readLog, salvageLog } from 'nori-wal';
import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  A,
  B,
  contents,
  filesWith,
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

const open = (fs, encryptionKeys, options = {}) => openMemory(recorder.wrap(fs), { encryptionKeys, ...options });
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
  await wal.truncateBefore(wal.end);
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
  if (hasSpare) await wal.truncateBefore(wal.end);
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
  await again.truncateBefore(await again.append(bytes('new')));
  expect(Object.keys(await again.bytesByKey())).toEqual([idOf(B)]);
  await again.close();
});

test.each([[[B]], [['plaintext']], [undefined]])('a missing key is named, and nothing changes (%#)', async (keys) => {
  const { fs, wal } = await filled([A]);
  await wal.close();
  const before = await contents(fs, DIR);
  const options = { dir: DIR, fs, encryptionKeys: keys };
  const error = { code: 'WAL_KEY_MISSING', message: expect.stringContaining(idOf(A)) };
  for (const use of [() => open(fs, keys), () => open(fs, keys, { lock: false }), readLog, salvageLog]) {
    await expect(use(options)).rejects.toMatchObject(error);
  }
  expect(await contents(fs, DIR)).toEqual(before);
});

test.each(HEADER_DAMAGE)('a damaged header (%s) of the last segment is corruption', async (_, offset, damage) => {
  const { fs, wal } = await filled([A]);
  await wal.close();
  const file = (await segmentFiles(fs)).at(-1)!;
  await writeAt(fs, file, damage, offset);
  const error = { code: 'WAL_CORRUPT_HEADER', file, offset: 0 };
  await expect(open(fs, [A])).rejects.toMatchObject(error);
  const { records, problems } = await salvageLog({ dir: DIR, fs, encryptionKeys: [A] });
  expect([records, problems[0]]).toMatchObject([6, error]);
});
