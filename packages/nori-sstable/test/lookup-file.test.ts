// A table as a sorted map: writeTable, put, getValue and entries.
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { generateEncryptionKey } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng } from 'nori-testkit';
import { expect, onTestFinished, test } from 'vitest';
import { compareKeys } from '../src/compare.js';
import { SSTableReader, SSTableWriter, writeTable } from '../src/index.js';

const inMemory = () => ({ fs: new MemoryFileSystem(), path: '/t' });
const pairs = Object.entries;
const contents = (location) => Object.fromEntries(SSTableReader.openSync(location).entries({ as: 'text' }));

test('writes unsorted text to an encrypted file on the real disk, after an interrupted run', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'nori-sstable-'));
  onTestFinished(() => rm(dir, { recursive: true }));
  const location = { path: join(dir, 't'), encryptionKeys: [generateEncryptionKey()] };
  await writeFile(`${location.path}.partial`, 'torn');
  await writeTable(location, [['b', 'old'], ...pairs({ '😀': '1', '\ufeffa': '2', b: 'private', '': '' })]);
  const table = await SSTableReader.open(location);
  expect([...table.entries({ as: 'text' })].map(([key]) => key)).toEqual(['', 'b', '\ufeffa', '😀']);
  expect(['b', '', 'c'].map((key) => table.getString(key))).toEqual(['private', '', undefined]);
  await table.close();
  expect(await readdir(dir)).toEqual(['t']);
  expect(await readFile(location.path, 'latin1')).not.toContain('private');
});

test('writeTable replaces a table durably, and keeps it if the input is invalid', async () => {
  const location = inMemory();
  for (const a of ['1', '2']) await writeTable(location, pairs({ a }));
  for (let seed = 0; seed < 10; seed++)
    expect(contents({ ...location, fs: location.fs.crash(new Rng(seed)) })).toEqual({ a: '2' });
  await expect(writeTable({ ...location, sorted: true }, pairs({ b: '', a: '' }))).rejects.toThrow('Entry 2');
  for (const entries of [{ a: '1' }, ['ab'], [['a', 1]], undefined]) {
    await expect(writeTable(location, entries)).rejects.toMatchObject({ code: 'SSTABLE_INVALID_OPTION' });
  }
  expect(contents(location)).toEqual({ a: '2' });
  expect(await location.fs.readdir('/')).toEqual(['t']);
});

test('a second writer of a path is refused', async () => {
  const location = inMemory();
  async function* entries() {
    await expect(writeTable(location, [])).rejects.toMatchObject({ code: 'IO_LOCKED' });
    yield ['a', '1'];
  }
  await writeTable(location, entries());
  expect(contents(location)).toEqual({ a: '1' });
});

test('entries returns copies of the newest values in any range', () => {
  const rng = new Rng(1);
  const randomKey = () => Uint8Array.from({ length: rng.int(4) }, () => rng.pick([0, 1, 254, 255]));
  const keys = new Map(Array.from({ length: 150 }, randomKey).map((key) => [key.join(), key]));
  const location = inMemory();
  const writer = SSTableWriter.createSync({ ...location, blockBytes: 64 });
  const model = [];
  for (const key of [...keys.values()].sort(compareKeys)) {
    const [kind, value] = [rng.pick([1, 1, 2]), randomKey()];
    writer.add(key, 5, kind, 0, value);
    if (rng.chance(0.5)) writer.put(key, 'older');
    if (kind === 1) model.push([key, value]);
  }
  writer.finishSync();
  const table = SSTableReader.openSync(location);
  expect([...table]).toEqual(model);
  for (const key of keys.values()) expect(table.getValue(key)).toEqual(new Map(model).get(key));
  const conditions = {
    prefix: (key, bound) => compareKeys(key.subarray(0, bound.length), bound) === 0,
    gte: (key, bound) => compareKeys(key, bound) >= 0,
    gt: (key, bound) => compareKeys(key, bound) > 0,
    lte: (key, bound) => compareKeys(key, bound) <= 0,
    lt: (key, bound) => compareKeys(key, bound) < 0,
  };
  for (let round = 0; round < 200; round++) {
    const bounds = Object.keys(conditions)
      .flatMap((name) => (rng.chance(0.3) ? [[name, randomKey()]] : []))
      .filter(([name, bound]) => name !== 'prefix' || bound.length > 0);
    const { prefix } = Object.fromEntries(bounds);
    if (prefix && bounds.some(([, bound]) => bound.length > 0 && !conditions.prefix(bound, prefix))) {
      expect(() => table.entries(Object.fromEntries(bounds))).toThrow('whole key');
      continue;
    }
    const expected = model.filter(([key]) => bounds.every(([name, bound]) => conditions[name](key, bound)));
    const reverse = rng.chance(0.5);
    expect([...table.entries({ ...Object.fromEntries(bounds), reverse })]).toEqual(
      reverse ? expected.reverse() : expected,
    );
  }
  expect([...table.entries({ gte: undefined, lt: undefined })]).toEqual(model);
  expect(() => table.entries({ from: 'a' })).toThrow('no option "from"');
});
