import { runInNewContext } from 'node:vm';
import { Rng, seedFromEnv } from 'nori-testkit';
import { describe, expect, onTestFinished, test } from 'vitest';
import { decodeKeyed, decodeValue, encodeJson } from '../../src/common/values.js';

const utf8 = (text) => new TextEncoder().encode(text);
const decode = (text) => decodeValue('k', utf8(text), 'json');
const encode = (value) => encodeJson('k', value);

describe('reading', () => {
  test.each([
    ['9007199254740993', 9007199254740993n],
    ['-9007199254740993', -9007199254740993n],
    ['\ufeff [ 18446744073709551615 ]', [18446744073709551615n]],
    ['1000000000000000000000', 10n ** 21n],
    ['9007199254740992', 2 ** 53],
    ['1152921504606847000', 2 ** 60],
    ['1152921504606846976', 2n ** 60n],
    ['[1e21,1.0,0.12345678901234567891,12345678901234567891.5]', [1e21, 1, 0.12345678901234568, 12345678901234567e3]],
    ['[1e-12345678901234567891,12345678901234567891E2]', [0, 1.2345678901234568e21]],
    ['["12345678901234567891","\\" 12345678901234567891"]', ['12345678901234567891', '" 12345678901234567891']],
    ['["\\\\",12345678901234567891]', ['\\', 12345678901234567891n]],
    ['{"12345678901234567891":1,"a":12345678901234567891,"a":2}', { '12345678901234567891': 1, a: 2 }],
    ['{"a":1,"a":12345678901234567891}', { a: 12345678901234567891n }],
  ])('%s', (text, value) => expect(decode(text)).toEqual(value));

  test.each(['{12345678901234567891:1}', '012345678901234567891', '[12345678901234567891', ''])('refuses %j', (text) =>
    expect(() => decode(text)).toThrow('not valid JSON'),
  );

  test('keeps __proto__ as a field', () => {
    for (const text of ['{"__proto__":12345678901234567891}', '{"__proto__":{"a":12345678901234567891}}']) {
      expect(Object.getPrototypeOf(decode(text))).toBe(Object.prototype);
      expect(encode(decode(text))).toBe(text);
    }
  });

  test('takes very deep values, long integers and long strings', () => {
    let value = decode(`${'['.repeat(50_000)}12345678901234567891${']'.repeat(50_000)}`);
    while (Array.isArray(value)) value = value[0];
    expect(value).toBe(12345678901234567891n);
    const text = `[${'7'.repeat(20_000)},"${'\\n'.repeat(500_000)}"]`;
    expect(encode(decode(text)) === text).toBe(true);
  });

  test('an empty value is null only in JSON entries and changes', () => {
    const entry = { key: utf8('k'), value: utf8('') };
    expect([decodeKeyed(entry, 'json').value, decodeKeyed(entry, 'text').value]).toEqual([null, '']);
    expect(decodeKeyed({ key: utf8('k') }, 'json')).toEqual({ key: 'k' });
  });
});

describe('writing', () => {
  class Point {
    x = 1;
    get [Symbol.toStringTag]() {
      return 'Point';
    }
  }
  class Query {
    // biome-ignore lint/suspicious/noThenProperty: a query builder is awaited like this
    then() {}
  }
  const shared = { a: 1 };

  test.each([
    ['undefined', { a: undefined, b: [undefined, ...new Array(1)], c: new Array(2), [Symbol('s')]: 1 }],
    ['toJSON', { a: new Date(0), b: Buffer.of(1), c: new URL('http://a/'), d: [{ toJSON: (name) => name }] }],
    [
      'a toJSON that hides its object',
      { a: Object.assign(new Map(), { toJSON: () => undefined }), b: new Object(true) },
    ],
    ['boxed values', [new Object(1), new Object('a'), new Object(false), -0]],
    ['classes', [new Point(), new (class {})(), Object.create(null), runInNewContext('({ a: [{}] })')]],
    ['a repeated object', [shared, shared]],
    ['odd strings', { '"\n': '\ud800\u2028' }],
  ])('treats %s like JSON.stringify, also beside a bigint', (_, value) => {
    expect(encode(value)).toBe(JSON.stringify(value));
    expect(encode([value, 1n])).toBe(JSON.stringify([value, 1]));
  });

  test.each([
    ['NaN', Number.NaN],
    ['-Infinity', Number.NEGATIVE_INFINITY],
    ['NaN', new Object(Number.NaN)],
    ['NaN', { toJSON: () => Number.NaN }],
    ['NaN', Object.defineProperty({}, 'toJSON', { value: () => Number.NaN })],
    ['an invalid Date', new Date('never')],
    ['a function', () => 1],
    ['a symbol', Symbol('s')],
    ['a Promise', Promise.resolve(1)],
    ['a Promise', new Query()],
    ['of type Map', Object.assign(new (class extends Map {})(), { max: 1 })],
    ['of type Set', runInNewContext('new Set([1])')],
    ['of type WeakMap', new WeakMap()],
    [
      'an object with only private fields',
      new (new Function('return class { #n = 1; get n() { return this.#n; } }')())(),
    ],
    ['of type Error', Object.assign(new Error('lost'), { code: 1 })],
    ['of type RegExp', /a/],
    ['of type Uint8Array', Uint8Array.of(1)],
    ['of type ArrayBuffer', new ArrayBuffer(1)],
    ['of type Array Iterator', [1].values()],
    ['of type URLSearchParams', new URLSearchParams('a=1')],
  ])('refuses %s at any depth', (what, value) => {
    expect(() => encode(value)).toThrow(`has no JSON form ($ is ${what}`);
    expect(() => encode({ items: [0, { 'a b': value }] })).toThrow(`($.items[1]["a b"] is ${what}`);
  });

  test('refuses undefined, cycles and a depth beyond the stack', () => {
    const cyclic = { a: [] };
    cyclic.a.push(cyclic, cyclic);
    expect(() => encode(undefined)).toThrow('$ is undefined');
    expect(() => encode(cyclic)).toThrow('$.a[0] is a circular reference');
    expect(() => encode(decode(`${'['.repeat(50_000)}${']'.repeat(50_000)}`))).toThrow('it was not written');
    const deep = `${'['.repeat(1000)}${']'.repeat(1000)}`;
    expect(encode(decode(deep))).toBe(deep);
  });

  test('writes a bigint as digits, whatever BigInt.prototype.toJSON returns', () => {
    BigInt.prototype.toJSON = () => 'patched';
    onTestFinished(() => void delete BigInt.prototype.toJSON);
    expect(encode([-5n, new Object(6n), { toJSON: () => 7n }])).toBe('[-5,6,7]');
  });
});

test('random texts are written back as they were read', () => {
  const rng = new Rng(seedFromEnv());
  const digits = () => `${1 + rng.int(9)}${Array.from({ length: rng.int(26) }, () => rng.int(10)).join('')}`;
  const string = () => JSON.stringify(Array.from({ length: 4 }, () => rng.pick(['"', '\\', ':', digits()])).join(''));
  const some = (make) => Array.from({ length: rng.int(4) }, (_, i) => make(i)).join();
  const json = (depth) =>
    rng.pick([
      digits,
      () => `-${digits()}`,
      string,
      () => `${rng.pick([null, true, 1 / (1 + rng.int(1e9)), 1e21 * (1 + rng.int(1e9))])}`,
      () => `[${depth > 0 ? some(() => json(depth - 1)) : ''}]`,
      () => `{${depth > 0 ? some((i) => `"k${i}${digits()}":${json(depth - 1)}`) : ''}}`,
    ])();
  for (let round = 0; round < 2000; round++) {
    const text = json(4);
    expect(encode(decode(text))).toBe(text);
  }
});
