import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  BATCH,
  BATCH_DELETE,
  BATCH_PUT,
  type CallShape,
  checkConnectNames,
  DELETE,
  GET,
  optionChecker,
  PUT,
  SCAN,
  UPDATE,
} from '../../src/common/call-options.js';
import { formatVersion, type NoriError, parseVersion } from '../../src/index.js';
import { connect, failure, startNode } from '../support/harness.js';

const version = { term: 1, index: 2 };
const entry = { key: new Uint8Array([1]), value: new Uint8Array([2]), version };

const checker = () => {
  const warnings: string[] = [];
  return { warnings, check: optionChecker((message) => warnings.push(message)) };
};

/** The message that rejects the options, or `accepted`. */
const verdict = (options: unknown, call: CallShape): string => {
  try {
    checker().check(options, call);
    return 'accepted';
  } catch (error) {
    expect((error as NoriError).code).toBe('INVALID_ARGUMENT');
    return (error as NoriError).message;
  }
};

describe('a property whose loss would change the result', () => {
  test.each<[string, CallShape, string]>([
    ['ttl TTL ttl_ms ttlMS ttlSeconds tllMs tlmMs ex PX exat expire expiresIn expirationTtl lease', PUT, '{ ttlMs: 6'],
    ['ifabsent if_absent ifAbsnet ifAbset ifAbcend nx NX ifNotExists onlyIfAbsent', PUT, '{ ifAbsent: true }'],
    ['version cas if_version ifversion ifVerison ifVersoin expectedVersion modRevision', PUT, '{ ifVersion: version }'],
    ['withTtl cacheTtl keyTTL validUntil', PUT, '{ ttlMs: 6'],
    ['setIfAbsent createIfMissing noOverwrite mustNotExist unlessExists prevExist', PUT, '{ ifAbsent: true }'],
    ['ifUnchanged ifVersionEquals ifGenerationMatch oldVersion previousVersion prevValue', PUT, '{ ifVersion: v'],
    ['ConditionExpression', DELETE, '{ ifVersion: version }'],
    ['ExclusiveStartKey startFrom startingAfter afterKey greaterThan', SCAN, '{ gte: key }'],
    ['endingBefore beforeKey lessThan', SCAN, '{ lt: key }'],
    ['xx ifExists', PUT, 'Read the key'],
    ['version cas if_version', DELETE, '{ ifVersion: version }'],
    ['ifAbsent nx prefix recurse end lt', DELETE, 'It deletes one key'],
    ['start from min startKey after $gte GT', SCAN, '{ gte: key }'],
    ['end to max rangeEnd before LTE', SCAN, '{ lt: key }'],
    ['count limt Limit maxKeys', SCAN, '{ limit: 100 }'],
    ['prefx perfix match startsWith', SCAN, "{ prefix: 'user:' }"],
    ['reversed desc', SCAN, '{ reverse: true }'],
    ['max_staleness maxStaleness', GET, '{ maxStalenessMs: 1000 }'],
    ['revision EX prefix', GET, 'belong to put'],
    ['ttlMs ttl ifAbsent ifVersion', BATCH, 'on each operation'],
    ['ttl expiresAtMs', BATCH_PUT, '{ ttlMs: 6'],
    ['ifAbsent', BATCH_DELETE, 'It deletes one key'],
    ['ifVersion ifAbsent nx', UPDATE, 'its own condition'],
  ])('%s is rejected with the right form', (names, call, form) => {
    for (const name of names.split(' ')) expect(verdict({ [name]: 1 }, call), name).toContain(form);
  });

  test('any one or two typos in a condition are rejected', () => {
    const edit = fc.tuple(fc.nat(), fc.constantFrom('', 'q', 'z'), fc.constantFrom(0, 1));
    const edits = fc.array(edit, { minLength: 1, maxLength: 2 });
    const property = fc.property(fc.constantFrom('ifAbsent', 'ifVersion'), edits, (option, typos) => {
      let name: string = option;
      for (const [place, letter, removed] of typos) {
        const at = 1 + (place % (name.length - 1));
        name = name.slice(0, at) + letter + name.slice(at + removed);
      }
      return name === option || verdict({ [name]: true }, PUT).includes(`{ ${option}:`);
    });
    fc.assert(property, { seed: 54 });
  });

  test('is rejected when nested, inherited or passed bare', () => {
    expect(verdict({ type: 'put', options: { ttlMs: 1 } }, BATCH_PUT)).toContain('Pass its properties directly');
    expect(verdict(Object.create({ ttl: 1 }), PUT)).toContain('ttlMs');
    expect(verdict(version, PUT)).toContain('{ ifVersion: version }');
    expect(verdict({ overwrite: false }, PUT)).toContain('{ ifAbsent: true }');
    expect(verdict({ type: 'put', key: 'k', value: 'v', version }, BATCH_PUT)).toContain('{ ifVersion: version }');
    expect(verdict({ type: 'delete', key: entry.key, version }, BATCH_DELETE)).toContain('{ ifVersion: version }');
    for (const bare of [60, 'EX', true, null, ['EX', 10], new Date(), new Map(), entry.key, () => {}]) {
      expect(verdict(bare, PUT)).toContain('as in put(key, value, { ttlMs: 60_000 })');
    }
  });
});

test.each<[string, unknown, CallShape]>([
  ['wrong names that ask for nothing', { ttl: undefined, ex: null, nx: false, overwrite: true, options: {} }, PUT],
  ['a wrong name beside the right one', { ttl: 1, ttlMs: 1000, version, ifVersion: version }, PUT],
  ['an entry spread into a batch put', { type: 'put', ...entry, value: 'new' }, BATCH_PUT],
  ['an expiring entry spread into a batch put', { type: 'put', ...entry, expiresAtMs: 1 }, BATCH_PUT],
  ['an entry spread into a batch delete', { type: 'delete', ...entry }, BATCH_DELETE],
  ['the options of a put, given to get', { ttlMs: 1, ifAbsent: true, ifVersion: version }, GET],
  ['the options of a put, given to delete', { ttlMs: 1, ifAbsent: false }, DELETE],
  ['the options of a get, given to put', { consistency: 'stale', maxStalenessMs: 1 }, PUT],
  ['unrelated names', { items: 1, title: 1, dbVersion: 1, apiVersion: 1, start: 1, count: 1, expand: 1 }, PUT],
  ['names that only contain an option', { iface: 1, throttle: 1, settle: 1, conditioner: 1 }, PUT],
  ['an object without a prototype', Object.assign(Object.create(null), { ttlMs: 1 }), PUT],
  ['an instance of a class', new (class Options {})(), PUT],
])('%s: accepted', (_, options, call) => {
  expect(verdict(options, call)).toBe('accepted');
});

test('unrelated properties cause one warning, with their names escaped', () => {
  const { check, warnings } = checker();
  for (let call = 0; call < 3; call++) check({ ttlMs: 1, user: 1, '\n\x1b\x9b': 1, unset: undefined }, PUT);
  expect(warnings).toEqual([
    'NoriKV: put ignores "user", "\\n\\u001b\\u009b"; it takes ttlMs, keepTtl, ifAbsent, ifVersion, timeoutMs, signal',
  ]);
});

test('ever new names cause a bounded number of warnings, and wrong names are still rejected', () => {
  const { check, warnings } = checker();
  for (let name = 0; name < 500; name++) check({ [`name${name}`]: 1 }, PUT);
  expect(warnings).toHaveLength(100);
  expect(() => check({ ttl: 1 }, PUT)).toThrow('ttlMs');
});

test('connect rejects every unknown option that has a value', () => {
  expect(() => checkConnectNames({ cluster_id: 'a' }, ['clusterId'])).toThrow('Did you mean clusterId?');
  expect(() => checkConnectNames({ defaultTtl: 1 }, ['clusterId'])).toThrow('to each call');
  expect(() => checkConnectNames({ ttl: undefined }, ['clusterId'])).not.toThrow();
});

test('every method checks its options and surplus arguments before it sends anything', async () => {
  const node = await startNode();
  const db = (await connect(node)) as unknown as Record<string, (...args: unknown[]) => Promise<unknown>>;
  const put = { type: 'put', key: 'k', value: 'v' };
  const call = async (method: string, ...args: unknown[]) => db[method]!(...args);
  const calls = [
    call('batch', [put, { ...put, ttl: 1 }], { atomic: false }),
    call('batch', [{ type: 'delete', key: 'k', ifAbsent: true }]),
    call('scan', 'user:'),
    call('scan', { start: 'a' }),
    call('scan', {}, { limit: 1 }),
  ];
  const methods = { put: ['k', 'v'], get: ['k'], getString: ['k'], getJson: ['k'], getMany: [[]], delete: ['k'] };
  const updates = { update: ['k', () => 'v'], updateJson: ['k', () => 1] };
  for (const [method, args] of Object.entries({ ...methods, ...updates, batch: [[put]] })) {
    calls.push(call(method, ...args, { cas: 1 }), call(method, ...args, 'EX', 10), call(method, ...args, undefined, 1));
  }
  for (const error of await Promise.all(calls.map(failure))) expect(error.code).toBe('INVALID_ARGUMENT');
  await call('put', 'k', 'v', { ifVersion: undefined });
  expect(node.rows).toMatchObject([{ ifAbsent: false, ifVersion: undefined }]);
});

test('surplus arguments that ask for nothing are accepted', async () => {
  const db = await connect(await startNode());
  await db.put('k', 'v', undefined, null as never);
  expect(await Promise.all(['k', 'absent'].map(db.getString as never, db))).toEqual(['v', undefined]);
});

test('a version survives its text form', () => {
  const part = fc.maxSafeNat();
  const property = fc.property(part, part, (term, index) => {
    expect(parseVersion(formatVersion({ term, index }))).toEqual({ term, index });
  });
  fc.assert(property, { seed: 54 });
  expect(parseVersion(' "3.10"\n')).toEqual({ term: 3, index: 10 });
  for (const text of ['', '3', '3.', '-3.1', '3.1.4', '"3.1', '1.9007199254740993', 3.1, undefined]) {
    expect(() => parseVersion(text as string)).toThrow(expect.objectContaining({ code: 'INVALID_ARGUMENT' }));
  }
});
