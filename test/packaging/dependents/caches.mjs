// Packages that cache through Keyv, and publish no tests. STORE is the path of norikv-client/keyv, or empty for a Map.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { createCache } from 'cache-manager';
import { Cacheable } from 'cacheable';
import Keyv from 'keyv';

const { STORE, ENDPOINTS } = process.env;
const VALUES = [{ value: 5, currency: 'EUR' }, [1, 'two'], 'text', '', 0, false, Buffer.of(0, 255)];

const openKeyv = (t, namespace) => {
  const store = STORE ? new (createRequire(import.meta.url)(STORE).KeyvNori)(ENDPOINTS) : new Map();
  const keyv = new Keyv({ store, namespace });
  keyv.on('error', assert.ifError);
  t.after(() => keyv.disconnect());
  return keyv;
};

test('cache-manager computes each value once, and deletes', async (t) => {
  const cache = createCache({ stores: [openKeyv(t, 'manager')], ttl: 600_000 });
  for (const [i, value] of VALUES.entries()) {
    await cache.wrap(`k${i}`, () => value);
    assert.deepEqual(await cache.wrap(`k${i}`, () => 'computed again'), value);
  }
  await cache.mdel(['k0', 'k1']);
  assert.deepEqual(await cache.mget(['k0', 'k2']), [undefined, 'text']);
  await cache.clear();
  assert.equal(await cache.get('k2'), undefined);
});

test('cacheable refills its memory from the secondary store', async (t) => {
  const secondary = openKeyv(t, 'cacheable');
  const [writer, reader] = [1, 2].map(() => new Cacheable({ secondary, ttl: '10m' }));
  const keys = VALUES.map((_, i) => `k${i}`);
  await writer.setMany(keys.map((key, i) => ({ key, value: VALUES[i] })));
  assert.deepEqual(await reader.getMany(keys), VALUES);
  assert.equal(await reader.take('k2'), 'text');
  assert.equal(await secondary.has('k2'), false);
  await writer.set('left', 'for the test to find');
});
