// docs/transactions.md.
import { expect } from 'vitest';
import { eventually, range } from '../scenarios/scenario.js';
import VERSIONS from '../versions.json' with { type: 'json' };
import { aboutKey, type CoordinationCase, expectIncreasing, HOUR_MS, increment, inHours, put } from './case.js';

const INT64_MAX = 2n ** 63n - 1n;
const INT64_MIN = -(2n ** 63n);
const KIB = 1024;
const BINARY = '\x00\xff\xfe\x80/';

export const TRANSACTIONS: readonly CoordinationCase[] = [
  {
    name: 'a transaction checks and reads the state before its writes, and reports each write',
    async run({ db }) {
      const [a, touched] = [await db.put('a', 'old', HOUR_MS), await db.put('touched', '')];
      await db.put('deleted', '1');
      const { committed, reads, writes } = await db.txn({
        checks: [
          { key: 'a', version: a },
          { key: 'new', absent: true },
          { key: 'deleted', present: true },
        ],
        reads: ['touched', 'new', 'a', 'touched'],
        writes: [
          { type: 'touch', key: 'touched', ttlMs: 2 * HOUR_MS },
          ...[put('a', 'new'), put('new', '', HOUR_MS)],
          ...['deleted', 'absent'].map((key) => ({ type: 'delete', key })),
          increment('count'),
          increment('zero', { by: '0', ttlMs: 3 * HOUR_MS }),
        ],
      });
      expect(committed).toBe(true);
      const empty = { value: '', version: touched };
      expect(reads).toEqual([empty, null, { value: 'old', version: a, expiresAtMs: inHours(1) }, empty]);
      const { version } = writes[1]!;
      expectIncreasing([a, touched, version]);
      expect(writes).toEqual([
        { version: touched, expiresAtMs: inHours(2) },
        ...[{ version }, { version, expiresAtMs: inHours(1) }],
        ...[true, false].map((deleted) => ({ version, deleted })),
        { version, value: '1' },
        { version, value: '0', expiresAtMs: inHours(3) },
      ]);
      expect(await db.txn({ reads: ['a', 'deleted', 'count', 'touched'] })).toEqual({
        committed: true,
        reads: [{ value: 'new', version }, null, { value: '1', version }, { ...empty, expiresAtMs: inHours(2) }],
        writes: [],
      });
    },
  },
  {
    name: 'a rejected transaction names its first failed condition, and writes nothing',
    async run({ db }) {
      const [former, current] = [await db.put('a', '4'), await db.put('a', '5')];
      const holds = { key: 'a', present: true };
      const failing = [
        [{ key: 'a', version: former }, current],
        [{ key: 'a', absent: true }, current],
        [{ key: 'none', version: current }, undefined],
        [{ key: 'none', present: true }, undefined],
      ] as const;
      for (const [check, version] of failing) {
        const rejection = { committed: false, reason: 'check', index: 1, key: check.key, current: version };
        const checks = [holds, check, { key: 'later', present: true }];
        expect(await db.txn({ checks, writes: [put('written')] })).toEqual(rejection);
        expect(await db.txn({ checks, reads: ['a'] })).toEqual(rejection);
      }
      for (const [write, rejection] of [
        [increment('a', { max: '5' }), { reason: 'bounds', key: 'a', current }],
        [increment('a', { by: '-6', min: '0' }), { reason: 'bounds', key: 'a', current }],
        [increment('none', { max: '0' }), { reason: 'bounds', key: 'none' }],
        [
          { type: 'touch', key: 'none', ttlMs: HOUR_MS },
          { reason: 'absent', key: 'none' },
        ],
      ]) {
        const result = await db.txn({ checks: [holds, holds, holds], writes: [put('written'), write] });
        expect(result).toEqual({ committed: false, index: 1, ...rejection });
      }
      expect((await db.txn({ reads: ['written', 'none', 'a'] })).reads).toEqual([
        null,
        null,
        { value: '5', version: current },
      ]);
    },
  },
  {
    name: 'a transaction that fails writes nothing',
    async run({ db }) {
      await db.txn({ writes: [put('text'), put('largest', `${INT64_MAX}`)] });
      for (const [write, code] of [
        [increment('text'), 'NOT_A_NUMBER'],
        [increment('largest'), 'OUT_OF_RANGE'],
        [{ type: 'delete', key: 'written' }, 'INVALID_ARGUMENT'],
      ] as const) {
        await db.fails({ op: 'txn', writes: [put('written'), write] }, code);
      }
      expect(await db.get('written')).toBeUndefined();
    },
  },
  {
    name: 'a transaction takes keys of any shards',
    async run({ untagged }) {
      const keys = ['{a}', '{b}', '{c}', '{d}', '{e}'];
      const checks = keys.map((key) => ({ key, absent: true }));
      expect(await untagged.txn({ checks, writes: keys.map((key) => put(key, key)) })).toMatchObject({
        committed: true,
      });
      const late = { checks: [{ key: '{f}', absent: true }, ...checks], writes: [put('{f}')] };
      expect(await untagged.txn(late)).toMatchObject({ committed: false });
      expect(await untagged.get('{f}')).toBeUndefined();
      expect(await untagged.txn({ reads: keys })).toMatchObject({ reads: keys.map((value) => ({ value })) });
    },
  },
  {
    name: 'an atomic batch takes any keys, with the results and errors of one hash tag',
    needs: 'batch',
    async run({ db: tagged, untagged }) {
      for (const db of [tagged, untagged]) {
        const [old, former] = [await db.put('a', 'old', HOUR_MS), await db.put('b', 'old')];
        const batch = (...operations: object[]) => ({ op: 'batch', atomic: true, operations });
        const set = (key: string, value: string, more = {}) => ({ op: 'put', key, value, ...more });
        for (const [write, code, current] of [
          [set('b', 'new', { ifAbsent: true }), 'ALREADY_EXISTS', former],
          [{ op: 'delete', key: 'b', ifVersion: '1.1' }, 'VERSION_MISMATCH', former],
        ] as const) {
          const { error } = await db.send(batch(set('c', 'new'), set('a', 'new', { ifVersion: old }), write));
          expect(error).toMatchObject({ code, current, key: btoa(`${db.prefix}b`) });
        }
        expect(await db.get('c')).toBeUndefined();
        const remove = (key: string) => ({ op: 'delete', key });
        const { results } = await db.call<{ results: { version: string; deleted?: boolean }[] }>(
          batch(remove('b'), set('b', 'new'), set('c', 'new'), remove('c'), { op: 'putJson', key: 'd', json: [1] }),
        );
        expect(results.map(({ deleted }) => deleted === true)).toEqual([true, false, false, false, false]);
        const kept = await db.call<{ results: object[] }>(batch(set('a', 'new', { keepTtl: true }), remove('e')));
        expect((await db.txn({ reads: [...'abcd'] })).reads).toMatchObject([
          { value: 'new', version: (kept.results[0] as { version: string }).version, expiresAtMs: inHours(1) },
          { value: 'new', version: results[1]!.version },
          null,
          { value: '[1]', version: results[4]!.version },
        ]);
      }
      const operations = range(1001).map((i) => ({ op: 'delete', key: `${i}` }));
      await untagged.fails({ op: 'batch', atomic: true, operations }, 'INVALID_ARGUMENT');
    },
  },
  {
    name: 'an atomic batch over several shards keeps one expiry and sets another, or writes nothing',
    needs: 'batch',
    async run({ untagged: db }) {
      const expiresAtMs = Date.UTC(2090, 0, 1);
      await db.put('{a}', 'old', HOUR_MS);
      const operations = [
        { op: 'put', key: '{a}', value: 'new', keepTtl: true },
        { op: 'put', key: '{b}', value: 'new', expiresAtMs },
        { op: 'put', key: '{c}', value: 'new', ttlMs: 2 * HOUR_MS },
      ];
      const failing = { op: 'put', key: '{d}', value: '', ifVersion: '1.1' };
      for (const at of [0, 2, 3]) {
        const { error } = await db.send({
          op: 'batch',
          atomic: true,
          operations: operations.toSpliced(at, 0, failing),
        });
        expect(error).toMatchObject(aboutKey(db, 'VERSION_MISMATCH', '{d}'));
      }
      const reads = ['{a}', '{b}', '{c}'];
      expect((await db.txn({ reads })).reads).toMatchObject([{ value: 'old' }, null, null]);
      await db.call({ op: 'batch', atomic: true, operations });
      expect((await db.txn({ reads })).reads).toMatchObject(
        [inHours(1), expiresAtMs, inHours(2)].map((each) => ({ value: 'new', expiresAtMs: each })),
      );
    },
  },
  {
    name: 'the error of a transaction over several shards has the key of its failed write',
    async run({ untagged: db }) {
      const keys = [...'abcde'].map((tag) => `{${tag}}`);
      await db.txn({ writes: keys.map((key) => put(key, 'text')) });
      for (const key of keys) {
        const writes = keys.map((each) => (each === key ? increment(each) : put(each, 'text')));
        const { error } = await db.send({ op: 'txn', checks: [{ key: 'none', absent: true }], writes });
        expect(error).toMatchObject(aboutKey(db, 'NOT_A_NUMBER', key));
      }
    },
  },
  {
    name: 'a transaction takes JSON values',
    async run({ db }) {
      await db.txn({ writes: [{ type: 'putJson', key: 'a', json: { seats: [4] } }] });
      expect((await db.get('a'))?.value).toBe('{"seats":[4]}');
    },
  },
  {
    name: 'the error of a failed condition or increment has its key',
    async run({ db }) {
      const [, version] = [await db.put('a', ''), await db.put('b', '1')];
      const holds = { op: 'check', key: 'b', version };
      const transact = (...steps: object[]) => ({ op: 'transact', steps: [holds, ...steps] });
      for (const request of [
        { op: 'put', key: 'a', value: '', ifAbsent: true },
        { op: 'put', key: 'a', value: '', ifVersion: version, keepTtl: true },
        { op: 'delete', key: 'a', ifVersion: version },
        { op: 'touch', key: 'a', ifVersion: version },
        { op: 'increment', key: 'a' },
        { op: 'txn', writes: [put('c'), increment('a')] },
        transact({ op: 'check', key: 'a', version }),
        transact(
          { op: 'check', key: 'a', present: true },
          { op: 'delete', key: 'a' },
          { op: 'check', key: 'a', present: true },
        ),
        transact({ op: 'put', key: 'a', value: '1' }, { op: 'increment', key: 'a', max: '1' }),
      ]) {
        expect((await db.send(request)).error, JSON.stringify(request)).toMatchObject({ key: btoa(`${db.prefix}a`) });
      }
      for (const request of [
        { op: 'increment', key: 'b', max: '1' },
        transact({ op: 'increment', key: 'b', max: '1' }),
      ]) {
        expect((await db.send(request)).error).toMatchObject({ code: 'OUT_OF_RANGE', key: btoa(`${db.prefix}b`) });
      }
    },
  },
  {
    name: 'a version is accepted as any SDK, route or command writes it',
    async run({ db }) {
      let version = await db.put('a', '');
      for (const form of VERSIONS.valid) {
        const ifVersion = form.replace(/3|14/g, (part) => version.split('.')[part === '3' ? 0 : 1]!);
        ({ version } = await db.call({ op: 'put', key: 'a', value: '', ifVersion }));
      }
      for (const ifVersion of VERSIONS.invalid)
        await db.fails({ op: 'delete', key: 'a', ifVersion }, 'INVALID_ARGUMENT');
    },
  },
  {
    name: 'a transaction may be empty, or have only checks',
    async run({ db }) {
      const nothing = { committed: true, reads: [], writes: [] };
      expect(await db.txn({})).toEqual(nothing);
      expect(await db.txn({ checks: [{ key: 'a', absent: true }] })).toEqual(nothing);
    },
  },
  {
    name: 'the keys and values of a transaction are any bytes',
    async run({ db }) {
      const txn = { checks: [{ key: BINARY, absent: true }], writes: [put(BINARY), increment(`${BINARY}\xff`)] };
      const { version } = (await db.txn(txn)).writes[0]!;
      expect(await db.txn(txn)).toMatchObject({ committed: false, key: BINARY, current: version });
      expect((await db.txn({ reads: [BINARY] })).reads).toEqual([{ value: BINARY, version }]);
    },
  },
  {
    name: 'a transaction may reach its limits, but not exceed them',
    async run({ db }) {
      const keys = range(998).map(String);
      const full = { checks: [{ key: 'a', absent: true }], reads: ['a'], writes: keys.map((key) => increment(key)) };
      await db.fails({ op: 'txn', ...full, reads: ['a', 'b'] }, 'INVALID_ARGUMENT');
      expect((await db.txn(full)).writes.map(({ value }) => value)).toEqual(keys.map(() => '1'));

      const large = 'x'.repeat(64 * KIB);
      await db.txn({ writes: [put('large', large), put('small', 'x')] });
      expect((await db.txn({ reads: ['large'], writes: [put('a')] })).reads[0]!.value).toBe(large);
      await db.fails({ op: 'txn', reads: ['large', 'small'], writes: [put('b')] }, 'INVALID_ARGUMENT');
      const twoMiB = range(32).map(() => 'large');
      expect((await db.send({ op: 'txn', reads: twoMiB })).reads).toHaveLength(32);
      await db.fails({ op: 'txn', reads: [...twoMiB, 'small'] }, 'INVALID_ARGUMENT');
      expect(await db.get('b')).toBeUndefined();
    },
  },
  {
    name: 'a counter is exact over the whole 64-bit range',
    async run({ db }) {
      const add = async (key: string, by: bigint, more: object = {}) =>
        BigInt((await db.call({ op: 'increment', key, by: `${by}`, ...more })).value!);
      expect(await add('a', 2n ** 53n + 1n)).toBe(2n ** 53n + 1n);
      expect(await add('max', INT64_MAX, { min: `${INT64_MAX}` })).toBe(INT64_MAX);
      expect(await add('min', INT64_MIN, { max: `${INT64_MIN}` })).toBe(INT64_MIN);
      await db.fails({ op: 'increment', key: 'max' }, 'OUT_OF_RANGE');
      await db.fails({ op: 'increment', key: 'min', by: '-1' }, 'OUT_OF_RANGE');
      expect(await db.get('min')).toMatchObject({ value: `${INT64_MIN}` });
      const { writes } = await db.txn({ writes: [increment('min'), increment('max', { by: `${INT64_MIN}` })] });
      expect(writes.map(({ value }) => value)).toEqual([`${INT64_MIN + 1n}`, '-1']);
    },
  },
  {
    name: 'increment keeps to its bounds, to decimal text, and to the first TTL',
    async run({ db }) {
      const limited = { op: 'increment', key: 'rate', max: '2' };
      expect(await db.call({ ...limited, ttlMs: HOUR_MS })).toEqual({ value: '1' });
      const { expiresAtMs } = (await db.get('rate'))!;
      expect(expiresAtMs).toEqual(inHours(1));
      expect(await db.call({ ...limited, ttlMs: 2 * HOUR_MS })).toEqual({ value: '2' });
      await db.fails(limited, 'OUT_OF_RANGE');
      await db.fails({ op: 'increment', key: 'rate', by: '-3', min: '0' }, 'OUT_OF_RANGE');
      expect(await db.call({ op: 'increment', key: 'rate', by: '-2', min: '0' })).toEqual({ value: '0' });
      expect(await db.get('rate')).toMatchObject({ value: '0', expiresAtMs });

      const texts = ['', '+1', ' 1', '1\n', '1.0', '1e3', '-', `${INT64_MAX + 1n}`];
      await db.txn({ writes: [...texts, '-7'].map((text) => put(text)) });
      await Promise.all(texts.map((key) => db.fails({ op: 'increment', key }, 'NOT_A_NUMBER')));
      expect(await db.call({ op: 'increment', key: '-7' })).toEqual({ value: '-6' });
    },
  },
  {
    name: 'concurrent increments and transactions each get their own result',
    async run({ db }) {
      const values = await Promise.all(
        range(40).map(async (i) => {
          if (i % 2 === 0) return Number((await db.call({ op: 'increment', key: 'a' })).value);
          const { reads, writes } = await db.txn({
            reads: ['a'],
            writes: [increment('a'), increment(`${i}`, { by: `${i}` })],
          });
          expect(writes.map(({ value }) => Number(value))).toEqual([Number(reads[0]?.value ?? 0) + 1, i]);
          return Number(writes[0]!.value);
        }),
      );
      expect(values.sort((a, b) => a - b)).toEqual(range(40).map((i) => i + 1));
    },
  },
  {
    name: 'touch replaces or clears the expiry, and keeps value and version',
    async run({ db }) {
      const touch = { op: 'touch', key: 'a', ttlMs: HOUR_MS };
      expect(await db.call(touch)).toEqual({ found: false });
      const [former, version] = [await db.put('a', 'old'), await db.put('a', 'kept')];
      const { error } = await db.send({ ...touch, ifVersion: former });
      expect(error).toMatchObject({ code: 'VERSION_MISMATCH', current: version });
      await db.fails({ ...touch, key: 'none', ifVersion: version }, 'VERSION_MISMATCH');
      expect(await db.get('a')).toEqual({ value: 'kept', version });

      expect(await db.call({ ...touch, ifVersion: version })).toEqual({ found: true });
      expect(await db.get('a')).toEqual({ value: 'kept', version, expiresAtMs: inHours(1) });
      expect(await db.call({ op: 'touch', key: 'a' })).toEqual({ found: true });
      expect(await db.get('a')).toEqual({ value: 'kept', version });
    },
  },
  {
    name: 'an expired key is absent for checks, reads, touches and increments',
    async run({ db }) {
      await db.put('a', '41');
      await db.call({ op: 'touch', key: 'a', ttlMs: 1 });
      await eventually(async () => expect(await db.get('a')).toBeUndefined());
      expect(await db.call({ op: 'touch', key: 'a', ttlMs: HOUR_MS })).toEqual({ found: false });
      expect(await db.txn({ checks: [{ key: 'a', absent: true }], reads: ['a'], writes: [increment('a')] })).toEqual({
        committed: true,
        reads: [null],
        writes: [{ value: '1', version: expect.any(String) }],
      });
    },
  },
  {
    name: 'gets, multi-gets, reads and scans report the same expiry',
    async run({ db }) {
      const { writes } = await db.txn({ writes: [put('a', '1'), put('b', '1', HOUR_MS), put('c', '1', 2 * HOUR_MS)] });
      const [a, b, c] = writes.map((write) => ({ ...write, value: '1' }));
      expect([a!.expiresAtMs, b!.expiresAtMs, c!.expiresAtMs]).toEqual([undefined, inHours(1), inHours(2)]);
      expect([await db.get('a'), await db.get('b')]).toEqual([a, b]);
      const keys = ['c', 'none', 'a', 'b'];
      expect((await db.call({ op: 'getMany', keys })).entries).toEqual([c, null, a, b]);
      expect((await db.txn({ reads: keys })).reads).toEqual([c, null, a, b]);
      const entries = Object.entries({ a, b, c }).map(([key, entry]) => ({ key, ...entry }));
      expect(await db.call({ op: 'scan', prefix: '', withExpiry: true })).toEqual({ entries });
      const plain = entries.map((entry) => ({ ...entry, expiresAtMs: undefined }));
      expect(await db.call({ op: 'scan', prefix: '' })).toEqual({ entries: plain });
    },
  },
];
