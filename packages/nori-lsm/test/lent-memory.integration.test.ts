// Callers detach buffers that they received or passed, by transferring them to a byte stream or another thread.
import { Buffer } from 'node:buffer';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MemoryFileSystem } from 'nori-io/memory';
import { afterEach, describe, expect, test } from 'vitest';
import { NoriLevel } from '../src/abstract-level.js';
import { Lsm, type LsmOptions, WriteBatch } from '../src/index.js';
import { TestClock, text, utf8 } from './support.js';

const VALUE = 'x'.repeat(300);
const names = Array.from({ length: 40 }, (_, i) => `icon:${i + 10}`);

/** Passes bytes to a stream, as a web server does with a body. Runtimes that protect the store's memory reject this. */
const takeAway = (bytes: Uint8Array): void => {
  try {
    new ReadableStream({ type: 'bytes', start: (controller) => controller.enqueue(bytes) });
  } catch (error) {
    expect(error).toBeInstanceOf(TypeError);
  }
};

/** A resizable buffer, which the configured TypeScript library does not declare. */
const resizable = (bytes: number): ArrayBuffer & { resize(bytes: number): void } =>
  Reflect.construct(ArrayBuffer, [bytes, { maxByteLength: 64 }]);

/** A clock that ends every time slice immediately. */
class HastyClock extends TestClock {
  #ms = 0;
  override monotonic = (): number => (this.#ms += 10);
}

const dirs: string[] = [];
afterEach(async () => {
  for (const dir of dirs.splice(0)) await rm(dir, { recursive: true, force: true });
});

const open = async (where: string, options: Partial<LsmOptions> = {}): Promise<Lsm> => {
  const db = await Lsm.open({ dir: '/db', fs: new MemoryFileSystem(), ...options });
  for (const name of names) await db.put(name, VALUE);
  if (where === 'tables') await db.flush();
  return db;
};

describe.each(['memtable', 'tables'])('values from %s that a caller detaches', (where) => {
  test('can be read again, as can all others', async () => {
    const db = await open(where);
    takeAway((await db.get('icon:20'))!);
    takeAway(db.getSync('icon:30')!);
    takeAway(db.getEntry('icon:40')!.value);
    for (const value of await db.getMany(names.slice(0, 3))) if (value!.length > 0) takeAway(value!);
    for (const name of names) expect(text(await db.get(name))).toBe(VALUE);
    await db.close();
  });

  test.each([false, true])('do not break the scan that returned them; reverse: %s', async (reverse) => {
    const db = await open(where);
    const found: (string | undefined)[] = [];
    for await (const [key, value] of db.scan({ prefix: 'icon:', reverse })) {
      found.push(text(key));
      expect(text(value)).toBe(VALUE);
      takeAway(value);
      takeAway(key);
    }
    expect(found).toEqual(reverse ? names.toReversed() : names);
    expect(Array.from(db.scanSync({ reverse }), ([, value]) => value.length)).toEqual(names.map(() => 300));
    await db.close();
  });

  test.each([false, true])('are returned again by the cursor positioned on them; reverse: %s', async (reverse) => {
    const db = await open(where);
    const cursor = db.cursor({ reverse });
    const order = reverse ? names.toReversed() : names;
    for (const name of order) {
      for (let i = 0; i < 2; i++) {
        expect([text(cursor.key), text(cursor.value)]).toEqual([name, VALUE]);
        takeAway(cursor.key);
        takeAway(cursor.value);
      }
      cursor.next();
    }
    expect(cursor.valid).toBe(false);
    cursor.last();
    takeAway(cursor.value);
    cursor.previous();
    expect([text(cursor.key), text(cursor.value)]).toEqual([order.at(-2), VALUE]);
    cursor.close();
    await db.close();
  });

  test('are all intact in the result of getMany, even if detached while it yielded', async () => {
    const db = await open(where, { clock: new HastyClock() });
    const keys = names.map(utf8);
    const answer = db.getMany(keys);
    for (const key of keys) key.fill(0);
    let isDone = false;
    const others = (async () => {
      while (!isDone) {
        takeAway(db.getSync('icon:11')!);
        await new Promise((resolve) => setImmediate(resolve));
      }
    })();
    const values = await answer;
    isDone = true;
    expect(values.map((value) => value?.length)).toEqual(names.map(() => 300));
    await others;
    await db.close();
  });
});

test('detaching a returned mark does not affect the database', async () => {
  const db = await open('memtable', { wal: false, collectMarks: () => [[7, utf8('applied up to 12')]] });
  await db.flush();
  takeAway(db.durableMarks().get(7)!);
  expect(text(db.durableMarks().get(7))).toBe('applied up to 12');
  await db.close();
});

describe('arguments that a caller detaches or reuses', () => {
  test('a scan keeps the bounds that it was called with', async () => {
    const db = await open('memtable');
    const [gte, lt] = [Buffer.from('icon:20'), utf8('icon:22')];
    const [prefix, end] = [Buffer.from('icon:3'), utf8('icon:33')];
    const scans = [db.scan({ gte, lt }), db.scanSync({ gte, lt }), db.scan({ prefix })];
    const cursor = db.cursor();
    cursor.seek('icon:31', end);
    for (const bytes of [gte, lt, prefix, end]) bytes.fill(0);
    const found: (string | undefined)[] = [];
    for (const scan of scans) for await (const [key] of scan) found.push(text(key));
    const twice = ['icon:20', 'icon:21', 'icon:20', 'icon:21'];
    expect(found).toEqual([...twice, ...names.filter((name) => name.startsWith('icon:3'))]);
    for (const key of ['icon:31', 'icon:32']) {
      expect(text(cursor.key)).toBe(key);
      cursor.next();
    }
    expect(cursor.valid).toBe(false);
    cursor.close();
    await db.close();
  });

  test('a detached key or value is rejected instead of being read as empty', async () => {
    const db = await open('memtable');
    const lost = utf8('lost');
    takeAway(lost);
    const shrunk = resizable(8);
    const outside = new Uint8Array(shrunk, 4, 4);
    shrunk.resize(2);
    for (const bytes of [lost, outside]) {
      const calls = [
        () => db.put('a', bytes),
        () => db.put(bytes, 'a'),
        () => db.batch([{ type: 'delete', key: bytes }]),
        () => db.deleteRange({ gte: bytes }),
        () => db.get(bytes),
        () => db.getMany([bytes]),
        async () => db.scanSync({ prefix: bytes }).next(),
        async () => new WriteBatch().put(bytes, utf8('a')),
      ];
      for (const call of calls) {
        await expect(call()).rejects.toMatchObject({
          code: 'LSM_INVALID_ARGUMENT',
          message: expect.stringMatching(/memory/),
        });
      }
    }
    expect(Array.from(db.scanSync(), ([key]) => text(key))).toEqual(names);
    await db.put(new Uint8Array(0), new Uint8Array(0));
    expect(db.getSync('')).toEqual(new Uint8Array(0));
    await db.close();
  });

  test('apply rejects a batch whose buffers were detached', async () => {
    const db = await open('memtable', { wal: false });
    const value = utf8('value');
    const batch = new WriteBatch().put(utf8('a'), utf8('1')).put(utf8('b'), value);
    takeAway(value);
    expect(() => db.apply(batch)).toThrow(expect.objectContaining({ code: 'LSM_INVALID_ARGUMENT' }));
    expect(db.getSync('a')).toBeUndefined();
    await db.close();
  });

  test('shared and resizable buffers are accepted', async () => {
    const db = await open('memtable');
    const shared = new Uint8Array(new SharedArrayBuffer(6));
    for (const bytes of [shared, new Uint8Array(resizable(6))]) {
      bytes.set(utf8('shared'));
      await db.put(bytes, bytes);
      await db.batch([{ type: 'put', key: bytes, value: bytes }]);
      await db.flush();
      expect(text(db.getSync(bytes))).toBe('shared');
      expect(Array.from(db.scanSync({ prefix: bytes, lte: bytes }), ([key]) => text(key))).toEqual(['shared']);
      await db.deleteRange({ prefix: bytes });
      expect(db.getSync('shared')).toBeUndefined();
    }
    await db.close();
  });
});

describe('NoriLevel', () => {
  const openLevel = async <V>(valueEncoding: string): Promise<NoriLevel<Uint8Array, V>> => {
    const dir = await mkdtemp(join(tmpdir(), 'nori-lent-'));
    dirs.push(dir);
    const db = new NoriLevel<Uint8Array, V>(join(dir, 'db'), { keyEncoding: 'view', valueEncoding });
    await db.open();
    return db;
  };

  test.each(['buffer', 'view'])('the caller owns returned values and their buffers: %s', async (encoding) => {
    const db = await openLevel<Uint8Array>(encoding);
    for (const name of names) await db.put(utf8(name), utf8(VALUE));
    for (const where of ['memtable', 'tables']) {
      if (where === 'tables') await db.lsm.flush();
      const key = utf8('icon:20');
      const iterator = db.iterator({ limit: 3 });
      const values = [
        (await db.get(key))!,
        db.getSync(key)!,
        ...(await db.getMany([key, key])).map((value) => value!),
        ...(await iterator.all()).flat(),
        ...(await db.values({ limit: 3 }).all()),
      ];
      for await (const [itsKey, value] of db.iterator({ lt: key })) values.push(itsKey, value);
      for (const value of values) {
        expect([300, 7]).toContain(value.length);
        // Every runtime allows this, and it affects no other value.
        new ReadableStream({ type: 'bytes', start: (controller) => controller.enqueue(value) });
        expect(value.length).toBe(0);
      }
    }
    expect(Buffer.from('small').toString()).toBe('small');
    await db.close();
  });

  test('a chained batch copies its arguments at each call, like classic-level', async () => {
    const db = await openLevel<Uint8Array>('buffer');
    const batch = db.batch();
    const bytes = Buffer.alloc(1);
    for (let i = 1; i <= 3; i++) {
      bytes[0] = i;
      batch.put(bytes, bytes);
    }
    bytes[0] = 2;
    batch.del(bytes);
    bytes[0] = 9;
    await batch.write();
    expect(await db.keys().all()).toEqual([Uint8Array.of(1), Uint8Array.of(3)]);
    await db.close();
  });

  test('calls deferred until the database opens copy their arguments', async () => {
    const opened = await openLevel<Uint8Array>('view');
    const { location } = opened;
    await opened.put(utf8('there'), utf8('yes'));
    await opened.close();
    const db = new NoriLevel<Uint8Array, Uint8Array>(location, { keyEncoding: 'view', valueEncoding: 'view' });
    const [key, value, gone] = [utf8('one'), utf8('two'), utf8('there')];
    const read = db.get(gone);
    const done = [db.put(key, value), db.batch([{ type: 'put', key: value, value: key }]), db.del(gone)];
    for (const bytes of [key, value, gone]) bytes.fill(0);
    expect(text(await read)).toBe('yes');
    await Promise.all(done);
    expect((await db.iterator().all()).map((entry) => entry.map(text))).toEqual([
      ['one', 'two'],
      ['two', 'one'],
    ]);
    await db.close();
  });
});

test('reads issued while NoriLevel opens use the bytes of their call', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'nori-opening-'));
  dirs.push(dir);
  const encodings = { keyEncoding: 'buffer', valueEncoding: 'utf8' } as const;
  const first = new NoriLevel<Buffer, string>(dir, encodings);
  for (const letter of 'abcdef') await first.put(Buffer.from(letter), letter);
  await first.close();
  const db = new NoriLevel<Buffer, string>(dir, encodings);
  /** One Buffer for all calls, as in programs that read many keys. */
  const key = Buffer.alloc(1);
  const of = (letter: string): Buffer => {
    key.write(letter);
    return key;
  };
  const answers = Promise.all([
    db.getMany([of('a')]),
    db.has(of('b')),
    db.hasMany([of('c')]),
    db.values({ lt: of('b') }).all(),
    db.keys({ gt: of('e') }).all(),
    db.iterator({ gte: of('f') }).all(),
    db.clear({ gte: of('e') }),
  ]);
  of('A');
  const [many, has, hasMany, values, keys, entries] = await answers;
  expect([many, has, hasMany, values]).toEqual([['a'], true, [true], ['a']]);
  expect(keys.concat(entries.map(([key]) => key)).map(String)).toEqual(['f', 'f']);
  expect(await db.values().all()).toEqual(['a', 'b', 'c', 'd']);
  await db.close();
});
