import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve, sep, toNamespacedPath } from 'node:path';
import { repair } from 'norikv/lsm/repair';
import { Wal } from 'norikv/wal';
import { noriLsm } from './commands.mjs';
import { check, defer } from './harness.mjs';
import { assertKept, populate, withStore } from './stores.mjs';

check('a compressed store flushes, compacts and takes a checkpoint', async () => {
  await withStore(
    { dir: 'db', compression: 'lz4', memtableBytes: 2 ** 18, walSegmentBytesMax: 2 ** 19 },
    async (db) => {
      await populate(db, 3000);
      await db.compact();
      await db.checkpoint(resolve('copies', 'first'));
      assert.deepEqual((await db.verify()).problems, []);
      assert.equal(db.stats().backgroundError, undefined);
    },
  );
  for (const dir of ['db', 'copies/first']) await assertKept({ dir });
});

check('a store creates its missing parents, for each form of path', async () => {
  for (const dir of ['./a/b/db', join('c', 'd', 'db', sep), resolve('e/f/db'), toNamespacedPath(resolve('g/h/db'))]) {
    await withStore({ dir }, populate);
    await assertKept({ dir: resolve(dir) });
  }
});

check('a store ingests the tables that another has exported', async () => {
  await withStore({ dir: 'source' }, populate);
  const exported = await withStore({ dir: 'source' }, (db) => db.exportTables('exported', {}));
  await withStore({ dir: 'target' }, (db) => db.ingest(exported.tables.map((table) => table.path)));
  await assertKept({ dir: 'target' });
});

check('a store is encrypted later, and its key is rotated', async () => {
  const keys = [randomBytes(32), randomBytes(32)];
  await withStore({ dir: 'db' }, populate);
  for (const encryptionKeys of [keys.slice(1), keys])
    await withStore({ dir: 'db', encryptionKeys }, (db) => db.compact());
  await assertKept({ dir: 'db', encryptionKeys: keys.slice(0, 1) });
});

check('the nori-lsm command finds a damaged block, and repair keeps the others', async () => {
  await withStore({ dir: 'db' }, populate);
  await noriLsm('compact db').exits();
  for (const name of readdirSync('db').filter((each) => each.endsWith('.sst'))) {
    writeFileSync(`db/${name}`, readFileSync(`db/${name}`).fill('damage', 500, 600));
  }
  await noriLsm('verify db').exits(1);
  await repair({ dir: 'db' });
  await noriLsm('stats db').exits();
  assert.equal(await noriLsm('dump db --prefix last').exits(), 'last\tkept\n');
});

check('a WAL keeps its tail while it recycles segments', async () => {
  const writer = await Wal.open({ dir: 'logs/wal', segmentBytesMax: 2 ** 16 });
  for (let round = 1; round <= 6; round++) {
    const start = writer.end;
    for (let count = 0; count < 15; count++) await writer.append(Buffer.alloc(10_000, round));
    await writer.dropSegmentsBefore(start);
  }
  await writer.close();
  const reader = await Wal.open({ dir: 'logs/wal' });
  defer(() => reader.close());
  const rounds = [];
  for await (const record of reader.readFrom(reader.start)) rounds.push(record.data[0]);
  assert.deepEqual(rounds.slice(-15), new Array(15).fill(6));
  assert.ok(!rounds.includes(1));
});

check('the libraries load with require', async () => {
  const require = createRequire(import.meta.url);
  for (const name of ['io', 'sstable', 'lsm/abstract-level', 'observe/otlp', 'web']) require(`norikv/${name}`);
});
