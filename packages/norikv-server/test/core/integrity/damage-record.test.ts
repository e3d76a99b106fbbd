import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test, vi } from 'vitest';
import { AtomicFile, replaceFile } from '../../../src/adapters/storage/atomic-file.js';
import { DamageRecord } from '../../../src/core/integrity/damage-record.js';
import { filesBelow } from '../../encryption-keys.js';

const PATH = '/store/damaged-tables';
const NAMES = ['000007.sst', '000012.sst'];
/** The file as 0.7.0 writes it. */
const GOLDEN = Buffer.concat([Buffer.from('000007.sst\n000012.sst'), Buffer.from('7c871295', 'hex')]);

const start = async (stored, damaged) => {
  const fs = new MemoryFileSystem();
  await fs.mkdir('/store');
  if (stored !== undefined) await replaceFile(fs, PATH, [stored]);
  const integrity = { verify: vi.fn(), onChange() {}, damage: () => damaged.map((name) => ({ file: `/a/${name}` })) };
  const logger = { warn: vi.fn() };
  const record = new DamageRecord({ file: new AtomicFile(fs, PATH), integrity, logger });
  await record.open();
  await record.close();
  return { verify: integrity.verify, warn: logger.warn, file: (await filesBelow(fs, '/store')).get(PATH) };
};

test('writes the golden file', async () => {
  expect((await start(undefined, NAMES.toReversed())).file).toEqual(GOLDEN);
});

test('verifies the tables of the golden file, and removes it if they are intact', async () => {
  const { verify, file } = await start(GOLDEN, []);
  expect(verify.mock.calls).toEqual([[NAMES]]);
  expect(file).toBeUndefined();
});

test('warns about a damaged file, and replaces it', async () => {
  const { warn, file } = await start(GOLDEN.subarray(1), NAMES);
  expect(warn).toHaveBeenCalledOnce();
  expect(file).toEqual(GOLDEN);
});
