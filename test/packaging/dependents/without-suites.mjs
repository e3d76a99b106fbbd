// Packages that publish no tests. Each program writes, opens the database again, and reads.
import assert from 'node:assert/strict';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { createMPT } from '@ethereumjs/mpt';
import { ValueEncoding } from '@ethereumjs/util';
import { LevelDbController } from '@lodestar/db/controller/level';
import { Level } from 'level';
import { LeveldbPersistence } from 'y-leveldb';
import * as Y from 'yjs';

const bytes = (text) => new TextEncoder().encode(text);
const NUMBERS = Array.from({ length: 50 }, (_, i) => i);

test('@ethereumjs/mpt has the root and the values of a trie in memory', async () => {
  const open = async () => {
    const level = new Level(join(tmpdir(), 'trie'), { valueEncoding: 'view' });
    // The trie's options and operations reach the database as they are.
    const db = {
      get: (key) => level.get(key),
      put: (key, value) => level.put(key, value),
      del: (key) => level.del(key),
      batch: (operations) => level.batch(operations),
      open: () => level.open(),
      shallowCopy: () => db,
    };
    const options = { db, valueEncoding: ValueEncoding.Bytes, useRootPersistence: true, useNodePruning: true };
    return [level, await createMPT(options)];
  };
  const [first, written] = await open();
  const expected = await createMPT();
  for (const trie of [written, expected]) {
    for (const i of NUMBERS) await trie.put(bytes(`key ${i}`), bytes(`value ${i}`));
    await trie.del(bytes('key 7'));
  }
  await first.close();
  const [second, read] = await open();
  assert.deepEqual([...read.root()], [...expected.root()]);
  for (const i of NUMBERS) assert.deepEqual(await read.get(bytes(`key ${i}`)), await expected.get(bytes(`key ${i}`)));
  await second.close();
});

test('@lodestar/db lists, measures and compacts a bucket', async () => {
  const open = () => LevelDbController.create({ name: join(tmpdir(), 'chain') }, { logger: console });
  const bucket = { gte: Buffer.of(1), lt: Buffer.of(2), bucketId: 'blocks' };
  const first = await open();
  await first.batchPut(
    NUMBERS.map((i) => ({ key: Buffer.of(1 + (i % 2), i), value: Buffer.alloc(1000, i) })),
    bucket,
  );
  await first.delete(Buffer.of(1, 48), bucket);
  await first.close();
  const db = await open();
  assert.deepEqual(await db.keys({ ...bucket, reverse: true, limit: 2 }), [Buffer.of(1, 46), Buffer.of(1, 44)]);
  assert.equal((await Array.fromAsync(db.valuesStream(bucket))).length, 24);
  await db.compactRange(bucket.gte, bucket.lt);
  assert.ok((await db.approximateSize(bucket.gte, bucket.lt)) > 0);
  await db.clear();
  assert.deepEqual(await db.entries(), []);
  await db.close();
});

test('y-leveldb keeps, merges and clears documents', async () => {
  const open = () => new LeveldbPersistence(join(tmpdir(), 'documents'));
  const first = open();
  const document = new Y.Doc();
  const stored = [];
  document.on('update', (update) => stored.push(first.storeUpdate('kept', update), first.storeUpdate('gone', update)));
  for (const i of NUMBERS) document.getArray('list').push([i]);
  await Promise.all(stored);
  await first.flushDocument('kept');
  await first.setMeta('kept', 'owner', 'ann');
  await first.clearDocument('gone');
  await first.destroy();
  const db = open();
  assert.deepEqual((await db.getYDoc('kept')).getArray('list').toArray(), NUMBERS);
  assert.deepEqual([await db.getAllDocNames(), await db.getMeta('kept', 'owner')], [['kept'], 'ann']);
  await db.destroy();
});
