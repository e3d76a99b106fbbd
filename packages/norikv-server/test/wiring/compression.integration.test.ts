// The `compression` setting, on real nodes in virtual time.
import { afterEach, expect, test } from 'vitest';
import { asGroupId } from '../../src/domain/cluster/groups.js';
import { KEY_A } from '../encryption-keys.js';
import { isReady, type StartOptions, VirtualCluster } from './virtual-cluster.js';

const KIB = 1024;
const KEYS = Array.from({ length: 100 }, (_, i) => `key ${i}`);
const DATA_BYTES = KEYS.length * KIB;
const GROUP = asGroupId(1);

let cluster: VirtualCluster;
afterEach(() => cluster.close());

const bytesOf = (text: string) => new TextEncoder().encode(text);
const storage = () => cluster.nodes.n1.parts.opened.store.storage;
const isCompressed = () => storage().stats().tableBytes < DATA_BYTES / 5;

const start = async (options: StartOptions = {}) => {
  cluster = new VirtualCluster(1, 1);
  await cluster.bootstrap({ n1: options });
  const writes = KEYS.map((key) => ({ kind: 'put', key: bytesOf(key), value: bytesOf(key.padEnd(KIB)), ttlMs: 0 }));
  const request = { identity: undefined, deadlineMs: cluster.clock.monotonic() + 20_000, cancelled: false };
  await cluster.settle(cluster.nodes.n1.forwarder.txn({ ...request, txn: { checks: [], reads: [], writes } }));
  await cluster.settle(cluster.nodes.n1.service.flush());
};

const restart = async (options: StartOptions) => {
  const node = cluster.start('n1', { disk: cluster.nodes.n1.kill(), ...options });
  await cluster.until(() => isReady(node));
};

const compact = async () => {
  await cluster.settle(storage().compact({ expiredByMs: 0 }));
  for (const key of KEYS) expect(storage().get(GROUP, bytesOf(key)).value).toEqual(bytesOf(key.padEnd(KIB)));
};

test.each([
  ['by default', {}, true],
  ['with none', { config: { compression: 'none' } }, false],
  ['with a key', { encryptionKeys: [KEY_A] }, false],
  ['with a key and lz4', { encryptionKeys: [KEY_A], config: { compression: 'lz4' } }, true],
  ['with a key that only decrypts', { encryptionKeys: ['plaintext', KEY_A] }, true],
])('whether a node compresses %s', async (_, options, expected) => {
  await start(options);
  expect(isCompressed()).toBe(expected);
  await compact();
  expect(isCompressed()).toBe(expected);
});

test('the setting can change at any restart, and a compaction converts the tables', async () => {
  await start({ config: { compression: 'none' } });
  for (const compression of ['lz4', 'none', 'auto'] as const) {
    await restart({ config: { compression } });
    expect(isCompressed()).toBe(compression === 'none');
    await compact();
    expect(isCompressed()).toBe(compression !== 'none');
  }
});

test('a node that stops compressing says how much its tables will grow', async () => {
  await start();
  await restart({ config: { compression: 'none' } });
  expect(cluster.nodes.n1.logs.join()).toMatch(/tables grow by 1 MiB .* set compression to lz4/);
});

test('a node that begins to encrypt keeps no compressed table', async () => {
  await start();
  await restart({ encryptionKeys: [KEY_A] });
  await cluster.until(() => storage().stats().savedBytes === 0);
});

test.each(['lz4', 'none'] as const)(
  'a snapshot of compressed tables announces its size with %s',
  async (compression) => {
    await start();
    await restart({ config: { compression } });
    const exported = storage().snapshots.export(GROUP);
    const bytes = Buffer.concat(await cluster.settle(collect(exported.read(0))));
    exported.release();
    expect(bytes.length > DATA_BYTES).toBe(compression === 'none');
    expect(Number(bytes.readBigUInt64BE(4))).toBe(storage().snapshots.bytesOf(GROUP));
    expect(Math.abs(storage().snapshots.bytesOf(GROUP) - bytes.length)).toBeLessThan(2 * KIB);
  },
);

const collect = async (chunks: AsyncIterable<Uint8Array>) => {
  const all: Uint8Array[] = [];
  for await (const chunk of chunks) all.push(chunk);
  return all;
};
