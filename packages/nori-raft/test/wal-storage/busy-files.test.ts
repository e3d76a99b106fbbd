import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { IdentityFile } from '../../src/wal-storage/identity-file.js';
import { entriesOf, openStorage, writeOf } from './helpers.js';

test('a write to a busy segment can be retried', async () => {
  const fs = new MemoryFileSystem({ platform: 'windows' });
  const storage = await openStorage(fs, { segmentBytesMax: 4096 });
  await storage.createGroup({ groupId: 0, replicaId: 1, bootstrap: true });
  const write = () => storage.write([writeOf(0, { entries: entriesOf(2, 2000, 1) })]);
  const held = fs.inject({ on: ['open', 'create'], isBusy: true, times: Infinity });
  await expect(write()).rejects.toMatchObject({ code: 'RAFT_NO_SPACE' });
  held.remove();
  await write();
});

test('saving the identity file can be retried while another program reads it', async () => {
  const fs = new MemoryFileSystem({ platform: 'windows' });
  await fs.mkdir('/log');
  const identity = new IdentityFile(fs, '/log', 'a');
  await identity.save([]);
  const reader = await fs.open('/log/IDENTITY', 'read');
  await expect(identity.save([])).rejects.toMatchObject({ code: 'RAFT_NO_SPACE' });
  await reader.close();
  await identity.save([]);
});
