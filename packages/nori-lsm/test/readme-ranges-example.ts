import { Lsm } from 'nori-lsm';

export async function rangesExample(dir: string): Promise<string[]> {
  const db = await Lsm.open({ dir: `${dir}/a` });
  const sessions = await db.openKeyspace('sessions', { compression: 'lz4', ttlMs: 3_600_000 });
  // One atomic batch across two keyspaces.
  await db.batch([
    { type: 'put', key: 'user:42', value: 'alice' },
    { type: 'put', key: 'user:43', value: 'bob' },
    { type: 'put', keyspace: sessions, key: 'token:7', value: 'user:42' },
  ]);
  // Deletes all users from 43 on, with one range tombstone.
  await db.deleteRange({ gte: 'user:43', prefix: 'user:' });

  // Copies a key range to another database as tables, replacing what was there.
  const { tables } = await db.exportTables(`${dir}/tables`, { prefix: 'user:' });
  const other = await Lsm.open({ dir: `${dir}/b` });
  const paths = tables.map(({ path }) => path);
  await other.ingest(paths, { replace: { prefix: 'user:' } });
  const found = Array.from(other.keysSync({ as: 'text' }));
  await Promise.all([db.close(), other.close()]);
  return found;
}
