// A near miss of `encryptionKeys` must not leave a library's files in plaintext.
import { generateEncryptionKey } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { describe, expect, test } from 'vitest';
import { NoriLevel } from '../packages/nori-lsm/src/abstract-level.js';
import { Lsm } from '../packages/nori-lsm/src/index.js';
import { repair } from '../packages/nori-lsm/src/repair.js';
import { WalStorage } from '../packages/nori-raft/src/wal-storage/wal-storage.js';
import { SSTableWriter } from '../packages/nori-sstable/src/index.js';
import { readLog, salvageLog, Wal } from '../packages/nori-wal/src/index.js';

const key = generateEncryptionKey();
const NEAR_MISSES = [
  'encryptionKey',
  'encryptionKeyFile',
  'encryptionkeys',
  'encryption_keys',
  'encryption-key-file',
  'ENCRYPTION_KEYS',
  'encryption',
  'encrypted',
  'dataEncryptionKeys',
  'encyptionKeys',
  'encrpytionKeys',
  'enryptionKey',
  'encKey',
];

describe.each([
  ['Lsm.open', (options) => Lsm.open(options), 'LSM_INVALID_OPTIONS'],
  ['repair', repair, 'LSM_INVALID_OPTIONS'],
  ['Wal.open', (options) => Wal.open(options), 'WAL_INVALID_OPTION'],
  ['readLog', readLog, 'WAL_INVALID_OPTION'],
  ['salvageLog', salvageLog, 'WAL_INVALID_OPTION'],
  [
    'WalStorage.open',
    (options) => WalStorage.open({ ...options, nodeId: 'a', random: () => 0 }),
    'RAFT_INVALID_OPTION',
  ],
  [
    'NoriLevel',
    (options) => new NoriLevel('/db', options).open().catch(({ cause }) => Promise.reject(cause)),
    undefined,
  ],
])('%s', (_, open, code) => {
  test('refuses a near miss, also with an unset value, and writes nothing', async () => {
    const fs = new MemoryFileSystem();
    for (const name of NEAR_MISSES) {
      for (const value of [[key], undefined]) {
        await expect(open({ dir: '/db', fs, [name]: value }), name).rejects.toMatchObject({
          ...(code && { code }),
          message: expect.stringContaining(`no option "${name}"`),
        });
      }
    }
    expect(await fs.readdir('/')).toEqual([]);
  });
});

test.each([
  { encryptionKeys: [key], encryptionKeyFile: 'data.key' },
  { encryptionKeys: undefined },
  { encrypted: false },
  { keyEncoding: 'utf8', entryKeys: 1 },
])('options that get what they ask for are accepted (%#)', async (options) => {
  await expect(Lsm.open({ dir: '/db', fs: new MemoryFileSystem(), ...options }).then((db) => db.close())).resolves.toBe(
    undefined,
  );
});

test('a table writer, which takes its keys through fs, refuses them as an option', async () => {
  const fs = new MemoryFileSystem();
  expect(() => SSTableWriter.createSync({ fs, path: '/table', encryptionKeys: [key] })).toThrow('encryptedFileSystem');
  expect(await fs.readdir('/')).toEqual([]);
});
