// A misnamed security option must not leave files or traffic in plaintext.

import { systemClock as clock, generateEncryptionKey } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { freePort } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import { NoriLevel } from '../../packages/nori-lsm/src/abstract-level.js';
import { Lsm } from '../../packages/nori-lsm/src/index.js';
import { repair } from '../../packages/nori-lsm/src/repair.js';
import { Collector } from '../../packages/nori-observe/src/otlp/collector.js';
import { MultiRaft } from '../../packages/nori-raft/src/index.js';
import { TcpTransport } from '../../packages/nori-raft/src/tcp-transport.js';
import { WalStorage } from '../../packages/nori-raft/src/wal-storage/wal-storage.js';
import { SSTableWriter, writeTable } from '../../packages/nori-sstable/src/index.js';
import { Swim } from '../../packages/nori-swim/src/index.js';
import { readLog, salvageLog, Wal } from '../../packages/nori-wal/src/index.js';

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
  ['SSTableWriter.create', (options) => SSTableWriter.create({ ...options, path: '/t' }), 'SSTABLE_INVALID_OPTION'],
  ['writeTable', (options) => writeTable({ ...options, path: '/t' }, []), 'SSTABLE_INVALID_OPTION'],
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
  test("refuses other libraries' names for a key", async () => {
    for (const name of ['keys', 'key', 'secretKey', 'masterKey', 'password', 'cipher', 'encription']) {
      await expect(open({ dir: '/db', fs: new MemoryFileSystem(), [name]: key })).rejects.toThrow(
        `no option "${name}"`,
      );
    }
  });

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
  { keys: true, keyFiles: 'never', password: undefined, tls: {} },
])('options that get what they ask for are accepted (%#)', async (options) => {
  await expect(Lsm.open({ dir: '/db', fs: new MemoryFileSystem(), ...options }).then((db) => db.close())).resolves.toBe(
    undefined,
  );
});

describe('traffic', () => {
  const NAMES = [
    ...NEAR_MISSES,
    ...'encryptionKeys key Keys keyring gossipKey secret ssl TLS tsl tlsOptions useTls mtls ca cert certsDir secure'.split(
      ' ',
    ),
  ];
  const node = { nodeId: 'a', clusterId: 'c', incarnation: 'i', listen: '127.0.0.1:0', clock, random: () => 0.5 };
  const member = { id: 'a', bind: '127.0.0.1:0' };

  test.each([
    ['Swim.start', (options) => Swim.start({ ...member, ...options }), 'tls'],
    ['the protocol of Swim.start', (protocol) => Swim.start({ ...member, protocol }), 'keys'],
    ['TcpTransport', async (options) => new TcpTransport({ ...node, ...options }), 'keys'],
  ])('%s refuses a near miss, and does not show its value', async (_, start, neighbour) => {
    for (const name of [...NAMES, neighbour]) {
      const { code, message } = await start({ [name]: key }).catch((error) => error);
      expect(code, name).toMatch(/_INVALID_OPTION$/);
      expect(message).toContain(`no option "${name}"`);
      expect(message).not.toContain(key);
    }
  });

  test('a misnamed requireEncrypted does not leave plaintext accepted', async () => {
    const rollout = { keys: [new Uint8Array(32)], encryptOutgoing: false, requireEncryption: true };
    await expect(Swim.start({ ...member, ...rollout })).rejects.toThrow('no option "requireEncryption"');
  });

  test('MultiRaft.open refuses the options that its storage or transport should have got', async () => {
    const open = async (ofStorage, ofRaft) => {
      const storage = await WalStorage.open({ ...node, dir: '/db', fs: new MemoryFileSystem(), ...ofStorage });
      const opening = MultiRaft.open({ ...node, storage, transport: new TcpTransport(node), ...ofRaft });
      await opening.then((raft) => raft.close()).finally(() => storage.close());
    };
    const keys = { encryptionKeys: [key] };
    await expect(open({}, keys)).rejects.toThrow('no option "encryptionKeys"');
    await expect(open(keys, { tls: {} })).rejects.toThrow('no option "tls"');
    await open(keys, keys);
  });

  test('an OTLP exporter with a near miss sends nothing over http', async () => {
    const collector = new Collector('Logs', { url: `http://127.0.0.1:${await freePort()}/v1/logs`, ssl: true });
    expect(await collector.send([])).toEqual({
      outcome: 'rejected',
      reason: expect.stringContaining('no option "ssl"'),
    });
  });
});
