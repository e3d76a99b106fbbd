import { MemoryFileSystem } from 'nori-io/memory';
import { SSTableWriter } from 'nori-sstable';
import { DirectoryStore } from '../../../src/backup/stores/directory-store.js';

const u64 = (value: number): Buffer => Buffer.from(value.toString(16).padStart(16, '0'), 'hex');

/** A group snapshot with two real tables, in either framing of docs/formats/group-snapshot.md. */
export const snapshotWithTables = async (inParts: boolean): Promise<Buffer> => {
  const fs = new MemoryFileSystem();
  const writer = await SSTableWriter.create({ fs, path: '/table' });
  for (let i = 10; i < 30; i++) writer.add(Buffer.from(`key ${i}`), 1, 1, 0, Buffer.from(`value ${i}`));
  await writer.finish();
  const table = (await new DirectoryStore(fs, '/').get('table'))!;
  const length = u64(table.length);
  const keys = inParts
    ? [Buffer.from('ffffffff', 'hex'), u64(1000), length, table, length, table, u64(0)]
    : [Buffer.from('00000002', 'hex'), length, length, table, table];
  return Buffer.concat([Buffer.from('00000003010203', 'hex'), ...keys]);
};
