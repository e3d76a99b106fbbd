// Arguments from another realm, as in Jest, Electron preload scripts and `node:vm`, where `instanceof` fails.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createContext, runInContext } from 'node:vm';
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { NoriLevel } from '../src/abstract-level.js';
import { Lsm, WriteBatch } from '../src/index.js';
import { text } from './support.js';

const realm = createContext({});
const evaluate = <T>(code: string): T => runInContext(`(${code})`, realm) as T;
const bytes = (content: string): Uint8Array => evaluate(`new Uint8Array([${[...Buffer.from(content)]}])`);

test('accepts bytes, arrays and options from another realm', async () => {
  const marks = evaluate<[number, Uint8Array][]>('[[1, new Uint8Array([49])]]');
  const options = { fs: new MemoryFileSystem(), ...evaluate<object>('{ dir: "/db" }') } as never;
  expect(bytes('a')).not.toBeInstanceOf(Uint8Array);
  const db = await Lsm.open(options);
  await db.put(bytes('a'), bytes('1'));
  await db.batch(evaluate('[{ type: "put", key: new Uint8Array([98]), value: new Uint8Array([50]) }]'));
  expect([text(db.getSync(bytes('a'))), text((await db.getMany([bytes('b')]))[0])]).toEqual(['1', '2']);
  for (const range of [
    { gte: bytes('a'), lte: bytes('b') },
    { gt: bytes(' '), lt: bytes('c') },
  ]) {
    expect(Array.from(db.scanSync(range), ([key]) => text(key))).toEqual(['a', 'b']);
  }
  await db.deleteRange({ gte: bytes('b') });
  expect(db.getSync('b')).toBeUndefined();
  await db.close();

  const machine = await Lsm.open({
    dir: '/machine',
    fs: new MemoryFileSystem(),
    wal: false,
    collectMarks: () => marks,
  });
  machine.apply(new WriteBatch().put(bytes('a'), bytes('1')).delete(bytes('b')).deleteRange(bytes('c'), bytes('d')));
  await machine.flush();
  expect(text(machine.durableMarks().get(1))).toBe('1');
  await machine.close();
});

test('NoriLevel accepts them too, and non-native abort signals', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'nori-realm-'));
  const db = new NoriLevel<Uint8Array, Uint8Array>(join(dir, 'db'), { keyEncoding: 'view', valueEncoding: 'view' });
  await Promise.all([db.put(bytes('a'), bytes('1')), db.batch([{ type: 'put', key: bytes('b'), value: bytes('2') }])]);
  await db.put(bytes('c'), bytes('3'));
  expect(text(await db.get(bytes('c')))).toBe('3');
  const signal = { aborted: false, addEventListener: () => {}, removeEventListener: () => {} } as never;
  expect((await db.keys({ gte: bytes('b'), signal }).all()).map(text)).toEqual(['b', 'c']);
  const aborted = { aborted: true, reason: 'enough' } as never;
  await expect(db.keys({ signal: aborted }).all()).rejects.toMatchObject({ name: 'AbortError' });
  await db.clear({ lt: bytes('c') });
  expect((await db.keys().all()).map(text)).toEqual(['c']);
  await db.close();
  await rm(dir, { recursive: true });
});
