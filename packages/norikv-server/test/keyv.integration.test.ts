// norikv-client/keyv on a real node: Keyv's own suite, and what that suite does not try.
import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite';
import { createCache } from 'cache-manager';
import Keyv from 'keyv';
import Keyv6 from 'keyv-6';
import { NoriClient } from 'norikv-client';
import { KeyvNori } from 'norikv-client/keyv';
import * as vitest from 'vitest';
import { launchNode, temporaryDir } from './cluster/launch.js';

const { afterAll, describe, expect, onTestFinished, test } = vitest;

const dir = await temporaryDir();
let node = await launchNode(dir.path);
const client = await NoriClient.connect({ endpoints: node.rpc });
afterAll(async () => {
  await client.close();
  await node.stop();
  await dir.remove();
});

const storedKeys = async (prefix) => {
  const keys = [];
  for await (const { key } of client.scan({ prefix })) keys.push(Buffer.from(key).toString());
  return keys;
};

describe("Keyv's suite", () => {
  keyvTestSuite(vitest, Keyv, () => new KeyvNori(client));
  keyvIteratorTests(vitest, Keyv, () => new KeyvNori(client));
});

describe.each([
  ['Keyv 5', Keyv],
  ['Keyv 6', Keyv6],
])('%s', (version, Version) => {
  const open = (namespace, store = new KeyvNori(client), options = {}) => {
    const keyv = new Version({ store, namespace, throwOnErrors: true, ...options });
    onTestFinished(() => client.deletePrefix('keyv:'));
    return keyv;
  };

  test('keeps any key apart from all others, and iterates over it', async () => {
    const long = `https://example.org/?q=${'é'.repeat(2000)}`;
    const edge = Array.from({ length: 30 }, (_, at) => 'k'.repeat(1000 + at));
    const keys = [long, `${long}!`, '{"a":1}', '%007b"a":1%007d', '%#', '\ud800', '\ud801', '\ufffd', 'a\nb', ...edge];
    const keyv = open('keys');
    await Promise.all(keys.map((key, at) => keyv.set(key, `\ufeff${at}\n`)));
    expect(await keyv.get(keys)).toEqual(keys.map((_, at) => `\ufeff${at}\n`));
    const found = [];
    for await (const [key] of keyv.iterator()) found.push(key);
    expect(found.sort()).toEqual(keys.toSorted());
    expect((await storedKeys('keyv:')).filter((key) => /[{}]/.test(key))).toEqual([]);
  });

  test('clears only its namespace', async () => {
    const others = [undefined, 'a:b', 'a%003ab', 'ab', '{a}', 'n'.repeat(2000), 'n'.repeat(2001)].map((name) =>
      open(name),
    );
    const all = [open('a'), ...others];
    await client.put('keyv', 'not of Keyv');
    await Promise.all(all.map((keyv) => keyv.set('b:key', 1)));
    for (const [at, keyv] of all.entries()) {
      await keyv.clear();
      expect(await Promise.all(all.map((each) => each.has('b:key')))).toEqual(all.map((_, other) => other > at));
    }
    expect(await client.getString('keyv')).toBe('not of Keyv');
  });

  test.each(['first', undefined])('never shows a value of the namespace %s to another one', async (namespace) => {
    const store = new KeyvNori(client);
    const read = async () => {
      const [first, second] = [namespace, 'second'].map((each) => open(each, store, { useKeyPrefix: false }));
      await first.set('key', 'secret');
      return second.get('key');
    };
    await expect(read()).rejects.toThrow('Give each Keyv its own');
  });

  if (version === 'Keyv 5') {
    test('clears nothing if two namespaces share one store', async () => {
      const store = new KeyvNori(client);
      const [first, second] = [open('first', store), open('second', store)];
      await second.set('key', 1);
      await expect(first.clear()).rejects.toThrow('Give each Keyv its own');
      expect(await second.get('key')).toBe(1);
    });

    test('never iterates over the values of another namespace that shares its store', async () => {
      const store = new KeyvNori(client);
      const [first, second] = [open('first', store), open('second', store)];
      await second.set('key', 1);
      const firstEntry = async (keyv) => {
        const failed = new Promise((resolve) => keyv.on('error', resolve));
        const { value } = await keyv
          .iterator()
          .next()
          .catch((error) => ({ value: error }));
        return value ?? failed;
      };
      const refusal = { message: expect.stringContaining('Give each Keyv its own') };
      expect(await firstEntry(first)).toMatchObject(refusal);
      expect(await firstEntry(second)).toMatchObject(['key', 1]);
    });
  }

  test('lets NoriKV expire the key, with any TTL', async () => {
    const keyv = open('ttl');
    for (const ttl of [60_000.5, 1e15]) expect(await keyv.set(String(ttl), 1, ttl)).toBe(true);
    const [distant, soon] = await Promise.all((await storedKeys('keyv:ttl:')).map((key) => client.get(key)));
    expect([distant.expiresAtMs, Math.round((soon.expiresAtMs - Date.now()) / 30_000)]).toEqual([undefined, 2]);
  });

  test('replaces a value that is too large with a miss', async () => {
    const keyv = open('large');
    for (const value of [Buffer.alloc(800_000), 'é'.repeat(600_000)]) {
      await keyv.set('key', 'former');
      expect([await keyv.set('key', value), await keyv.get('key')]).toEqual([false, undefined]);
      const entries = [value, 'small'].map((each, at) => ({ key: String(at), value: each }));
      expect(await keyv.setMany(entries)).toEqual([false, true]);
    }
  });

  test('reports the results of deleteMany in the form of its version', async () => {
    const keyv = open('many');
    expect(await keyv.setMany([{ key: 'a', value: 1, ttl: 60_000 }])).toEqual([true]);
    expect(await keyv.deleteMany(['a', 'b'])).toEqual(version === 'Keyv 5' ? false : [true, false]);
  });
});

test('stores a value of exactly the limit, unless a hashed key is stored with it', async () => {
  const store = new KeyvNori(client);
  const value = 'x'.repeat(2 ** 20);
  expect([await store.set('key', value), await store.set('k'.repeat(2000), value)]).toEqual([true, false]);
});

test('refuses options and a TTL that it would ignore', async () => {
  expect(() => new KeyvNori(client, { namespace: 'a' })).toThrow('one argument');
  const store = new KeyvNori(client);
  for (const ttl of [Number.NaN, '1h', { ttl: 1000 }]) {
    await expect(store.set('k', 'v', ttl)).rejects.toThrow('milliseconds');
    await expect(store.setMany([{ key: 'k', value: 'v', ttl }])).rejects.toThrow('milliseconds');
  }
  expect(await store.has('k')).toBe(false);
  await expect(store.clear('k')).rejects.toThrow('no argument');
  await expect(store.delete('a', 'b')).rejects.toThrow('deleteMany');
  await expect(store.set('a', 'b', 5000, { nx: true })).rejects.toThrow('no options');
  await expect(store.setMany([{ key: 'a', value: 'b', ttlMs: 5000 }])).rejects.toThrow('ttlMs');
  await expect(store.setMany([{ key: 'a', value: 'b' }], 5000)).rejects.toThrow('too many');
});

test('serves cache-manager from an address, and closes only a client of its own', async () => {
  const cache = createCache({ stores: [new Keyv6({ store: new KeyvNori(node.rpc) })] });
  expect([await cache.wrap('page', () => 1, 60_000), await cache.wrap('page', () => 2)]).toEqual([1, 1]);
  await cache.disconnect();
  await new KeyvNori(client).disconnect();
  expect(await storedKeys('keyv:')).toContainEqual(expect.stringMatching(/:page$/));
});

test('connects once a node that was down has returned', async () => {
  const { rpc } = node;
  await node.stop();
  const store = new KeyvNori({ endpoints: rpc });
  onTestFinished(() => store.disconnect());
  await expect(store.get('key')).rejects.toMatchObject({ code: 'UNAVAILABLE' });
  node = await launchNode(dir.path, ['--rpc-addr', rpc]);
  await expect.poll(() => store.set('key', 'value'), { timeout: 30_000 }).toBe(true);
});
