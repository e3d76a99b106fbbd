// Every package that ignores unknown options gets the same misnamed conditions. Python, REST's parameters and the
// CLI refuse every unknown name, and Go and Java do not compile with one.
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { MemoryFileSystem } from '../../packages/nori-io/src/memory.js';
import { NoriLevel } from '../../packages/nori-lsm/src/abstract-level.js';
import * as calls from '../../packages/norikv-client/src/common/call-options.js';

const NAMES = `ifNotPresent onlyIfVersion insertOnly failIfExists errorIfExists notExists onlyIfAbsent setIfAbsent nx
  createOnly createIfMissing create noOverwrite if_absent ifAbsnet fiAbsent ifVerison ifVer ifSeq if_match onlyIf cas
  expectedValue prevIndex expectedVersion ifExists xx mustExist ifEmpty onlyIfNewer unlessChanged
  expectedVerison ifNotExsts currentVersion resourceVersion casToken precondition mustBeAbsent noClobber skipExisting IF_EMPTY
  matchValue create_revision writeIfUnchanged`;
const CONDITIONS: object[] = [
  ...NAMES.split(/\s+/).map((name) => ({ [name]: true })),
  // These ask for a condition by being false.
  ...['overwrite', 'Overwrite', 'allowOverwrite', 'replace', 'upsert', 'prevExist'].map((name) => ({ [name]: false })),
  { ifAbsent: false, nx: true },
];
const OTHERS: object[] = [
  { schemaVersion: 1 },
  { user: 1 },
  { iface: 1 },
  { ifNotPresent: false },
  { overwrite: true },
  { upsert: true },
  { replace: true },
  { retryIfBusy: true },
];

const level = new NoriLevel('/db', { fs: new MemoryFileSystem() });
const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
beforeAll(() => level.open());
afterAll(() => level.close().finally(() => warn.mockRestore()));

const check = calls.optionChecker(() => {});
const put = { type: 'put', key: 'k', value: 'v' };
const WRITES = {
  'put of the TypeScript SDK': (options) => check(options, calls.PUT),
  'update of the TypeScript SDK': (options) => check(options, calls.UPDATE),
  'batch of the TypeScript SDK': (options) => check(options, calls.BATCH),
  'batch operation of the TypeScript SDK': (options) => check({ ...put, ...options }, calls.BATCH_PUT),
  'transaction of the TypeScript SDK': (options) => check({ ...put, ...options }, calls.TXN_PUT),
  'put of nori-lsm': (options) => level.lsm.put('k', 'v', options),
  'batch operation of nori-lsm': (options) => level.lsm.batch([{ ...put, ...options }]),
  'put of NoriLevel': (options) => level.put('k', 'v', options),
  'put of a sublevel': (options) => level.sublevel('s').put('k', 'v', options),
  'batch of NoriLevel': (options) => level.batch([put], options),
  'batch operation of NoriLevel': (options) => level.batch([{ ...put, ...options }]),
  'encoded batch operation of NoriLevel': (options) => level.batch([{ ...put, valueEncoding: 'json', ...options }]),
  'chained batch of NoriLevel': (options) => level.batch().put('k', 'v', options).write(),
  'write of a chained batch': (options) => level.batch().put('k', 'v').write(options),
};

describe.each(Object.entries(WRITES))('a %s', (_, write) => {
  const accepted = async (all: object[]): Promise<object[]> => {
    const results = await Promise.allSettled(all.map(async (options) => write(options)));
    for (const { reason } of results) if (reason) expect(reason.code).toMatch(/INVALID_ARGUMENT$/);
    return all.filter((_, at) => results[at].status === 'fulfilled');
  };

  test('refuses a misnamed condition', async () => {
    const seq = level.lsm.lastSeq;
    expect(await accepted(CONDITIONS)).toEqual([]);
    expect(level.lsm.lastSeq).toBe(seq);
  });

  test('accepts other unknown names', async () => expect(await accepted(OTHERS)).toEqual(OTHERS));
});

test("a misnamed condition is refused as a class's getter too", async () => {
  class Base {
    get ifAbsnet() {
      return true;
    }
  }
  class Options extends Base {}
  class Record {
    get version() {
      return 1;
    }
    get etag() {
      throw new Error('not loaded');
    }
    get ifAbsent() {
      return false;
    }
  }
  const operation = Object.assign(new Options(), put);
  const writes = [
    () => check(new Options(), calls.PUT),
    () => check(operation, calls.BATCH_PUT),
    () => level.lsm.put('k', 'v', new Options()),
    () => level.lsm.batch([operation]),
    () => level.lsm.batch([put], new Options()),
  ];
  for (const write of writes) await expect(async () => write(), String(write)).rejects.toThrow('ifAbsnet');
  check(new Record(), calls.PUT);
  await level.lsm.put('k', 'v', new Record());
});

test('nori-lsm refuses a misspelled version of an absent key, as it does the right spelling', async () => {
  for (const name of ['ifVersion', 'ifVerison', 'expectedVersion']) {
    await expect(async () => level.lsm.put('k', 'v', { [name]: undefined })).rejects.toThrow('ifVersion');
    await expect(async () => level.lsm.batch([{ ...put, [name]: undefined }])).rejects.toThrow('ifVersion');
  }
  await level.lsm.put('k', 'v', { version: undefined, revision: undefined, nx: undefined, user: undefined });
});

test('a delete refuses a misnamed version', async () => {
  const options = { onlyIfVersion: 1 };
  expect(() => check(options, calls.DELETE)).toThrow('ifVersion');
  await expect(async () => level.lsm.delete('k', options)).rejects.toThrow('ifVersion');
  await expect(level.del('k', options)).rejects.toThrow('db.lsm');
  expect(() => level.batch().del('k', options)).toThrow('db.lsm');
});

test('a read of the TypeScript SDK ignores the options of a put, and common words', () => {
  for (const name of ['ifNotPresent', 'insertOnly', 'onlyIfVersion', 'checks', 'key', 'since', 'last']) {
    expect(() => check({ [name]: 1 }, calls.GET), name).not.toThrow();
  }
});
