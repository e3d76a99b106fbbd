// A large IDENTITY file takes changes as appends.
import { generateEncryptionKey } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { WalStorage } from 'nori-raft/wal-storage';
import { Rng } from 'nori-testkit';
import { expect, test } from 'vitest';
import { IDENTITY_STORE } from '../../../src/multi/identity/identity-ports.js';
import { IdentityRecords } from '../../../src/multi/identity/identity-records.js';
import { GuardedCluster } from './guarded-cluster.js';

async function open(fs: MemoryFileSystem, encryptionKeys?) {
  const storage = await WalStorage.open({
    dir: '/d',
    nodeId: 'n1',
    random: () => 0,
    fs,
    ...(encryptionKeys && { encryptionKeys }),
  });
  const records = new IdentityRecords(storage[IDENTITY_STORE](), { saved() {}, async pause() {}, failed() {} });
  await records.load(() => true);
  return records;
}

function add(records: IdentityRecords, count: number): Promise<void> {
  const fields = { replicaId: 1, first: null, logs: { 1: 'aa' }, isUpgraded: false, isCertain: false, refusal: null };
  for (let i = 0; i < count; i++) records.set({ groupId: records.current.size, ...fields });
  return records.written;
}

test('groups that are created one by one rarely rewrite the file', async () => {
  const c = await GuardedCluster.formed([1], { voters: [1] });
  let rewrites = 0;
  c.hosts[1].fs.onOperation = ({ kind, path }) => {
    if (kind === 'rename' && path.includes('IDENTITY')) rewrites++;
  };
  for (let groupId = 2; groupId <= 300; groupId++) await c.create([1], groupId, { 1: 1 });
  expect(rewrites).toBeLessThan(40);
  c.kill(1);
  await c.start([1], { voters: [1] });
  await expect(c.create([1], 300)).rejects.toMatchObject({ code: 'RAFT_REPLICA_REFUSED' });
});

test.each([false, true])('a power cut or a full disk loses no durable record (encrypted: %s)', async (isEncrypted) => {
  const keys = isEncrypted ? [generateEncryptionKey()] : undefined;
  for (let seed = 0; seed < 60; seed++) {
    const fs = new MemoryFileSystem();
    const records = await open(fs, keys);
    await add(records, 60);
    fs.inject({ on: 'write', code: 'IO_NO_SPACE', after: 2, writtenFraction: 0.5 });
    let left = seed % 20;
    let cut: { fs: MemoryFileSystem; count: number } | undefined;
    fs.onOperation = () => {
      if (left-- === 0) cut = { fs: fs.crash(new Rng(seed)), count: records.durable.size };
    };
    while (cut === undefined) await add(records, 10);
    const ids = [...(await open(cut.fs, keys)).current.keys()];
    expect(ids.length).toBeGreaterThanOrEqual(cut.count);
    expect(ids).toEqual([...ids.keys()]);
  }
});

test('damage before the last append is reported', async () => {
  const fs = new MemoryFileSystem();
  const records = await open(fs);
  for (const count of [60, 5, 1]) await add(records, count);
  const file = await fs.open('/d/IDENTITY', 'write');
  await file.write([Uint8Array.of(0)], file.sizeSync() - 400);
  await file.datasync();
  await expect(open(fs.crash(new Rng(1)))).rejects.toMatchObject({ code: 'RAFT_CORRUPT_STATE' });
});
