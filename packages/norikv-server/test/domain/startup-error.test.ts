// A replica that puts back a copy of a file forgets what it has acknowledged, so the libraries' advice must not reach
// its operator.
import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor, Lsm, LsmError } from 'nori-lsm';
import { noopMeter } from 'nori-observe';
import { RaftError } from 'nori-raft';
import { WalStorage } from 'nori-raft/wal-storage';
import { SSTableError } from 'nori-sstable';
import { Wal } from 'nori-wal';
import { describe, expect, test } from 'vitest';
import { asStartupError, dataCorrupt } from '../../src/domain/startup-error.js';

describe.each([
  'Restore it from a backup',
  'Copy /backups/000001 over it',
  'Stop the process. Then put back an older copy',
])('the startup error omits the advice "%s"', (remedy) => {
  const diagnosis = 'The file is damaged.';
  const text = { message: `${diagnosis} ${remedy}`, diagnosis, remedy };

  test.each([
    new SSTableError('SSTABLE_CORRUPT_BLOCK', 'The file is damaged', { remedy }),
    new LsmError('LSM_MISSING_TABLE', text),
    new RaftError('RAFT_CORRUPT_STATE', text),
  ])('of $code', (error) => {
    expect(error.message).toContain(remedy);
    const { message } = dataCorrupt('The file is damaged');
    expect(asStartupError('/data', error)).toMatchObject({ code: 'DATA_CORRUPT', message, cause: error });
  });

  test('of an I/O error', () => {
    expect(asStartupError('/data', new LsmError('LSM_IO_FAILED', text))).toMatchObject({
      message: '/data cannot be used: The file is damaged.',
    });
  });
});

test('only an I/O error blames the directory', () => {
  const coded = (code: string, cause?: Error) => Object.assign(new Error('It failed.', { cause }), { code });
  for (const error of [coded('QUORUM_UNAVAILABLE'), coded('RAFT_STORAGE_FAILED', new RangeError('Out of memory'))]) {
    expect(asStartupError('/data', error)).toBe(error);
  }
  for (const error of [coded('RAFT_NO_SPACE'), coded('UNAVAILABLE', coded('LSM_INTERNAL', coded('IO_PERMISSION')))]) {
    expect(asStartupError('/data', error)).toMatchObject({ code: 'DATA_DIR_NOT_WRITABLE' });
  }
  expect(asStartupError('/data', coded('RAFT_WRONG_NODE'))).toMatchObject({ code: 'DATA_DIR_OTHER_NODE' });
});

test('the startup error keeps the whole message of an error without a diagnosis', () => {
  const error = Object.assign(new Error('The applied state is malformed.'), { code: 'CORRUPTION' });
  const { message } = dataCorrupt('The applied state is malformed');
  expect(asStartupError('/data', error)).toMatchObject({ message });
});

type Open = (fs: MemoryFileSystem) => Promise<void>;

const openTables: Open = async (fs) => {
  const db = await Lsm.open({ dir: '/data', fs, executor: inlineExecutor(fs) });
  try {
    if ((await db.get('key')) === undefined) await db.put('key', 'value');
    await db.flush();
  } finally {
    await db.close();
  }
};

const openLog: Open = async (fs) => {
  const environment = { fs, clock: systemClock, meter: noopMeter, random: Math.random };
  const log = await WalStorage.open({ dir: '/data', nodeId: 'n1', clusterId: '0'.repeat(32), ...environment });
  await log.createGroup({ groupId: 1, replicaId: 1, bootstrap: true });
  await log.close();
};

test.each([
  { part: 'CURRENT', open: openTables, name: /^CURRENT$/, offset: 12 },
  { part: 'manifest', open: openTables, name: /^MANIFEST/, offset: 12 },
  { part: 'table footer', open: openTables, name: /\.sst$/, offset: -40 },
  { part: 'Raft log', open: openLog, name: /\.wal$/, offset: 20 },
])('the startup error for a damaged $part names the file, without the advice', async ({ open, name, offset }) => {
  const fs = new MemoryFileSystem();
  await fs.mkdir('/data');
  await open(fs);
  const path = `/data/${(await fs.readdir('/data')).find((each) => name.test(each))}`;
  const file = await fs.open(path, 'write');
  const position = offset < 0 ? file.sizeSync() + offset : offset;
  const byte = new Uint8Array(1);
  await file.read(byte, position);
  await file.write([Uint8Array.of(byte[0]! ^ 0x40)], position);
  await file.close();

  const error = await open(fs).catch((thrown: unknown) => thrown);
  const advice = expect.stringContaining('from a backup');
  expect(error).toMatchObject({ message: advice, remedy: advice });
  const refusal = asStartupError('/data', error);
  expect(refusal).toMatchObject({ code: 'DATA_CORRUPT', message: expect.stringContaining(path) });
  expect((refusal as Error).message).not.toMatch(/from a backup|\.\./);
});

test('a log record of a newer release is reported as a newer format', async () => {
  const fs = new MemoryFileSystem();
  await fs.mkdir('/data');
  await openLog(fs);
  const wal = await Wal.open({ dir: '/data', fs });
  await wal.append(Uint8Array.of(99));
  await wal.close();
  const error = await openLog(fs).catch((thrown: unknown) => thrown);
  expect(asStartupError('/data', error)).toMatchObject({ code: 'DATA_DIR_NEWER_FORMAT' });
});
