// Snapshots, callback transactions, pages and JSON values. clients/views.md has the rules and the requests.
import { expect } from 'vitest';
import VECTORS from '../page-cursors.json' with { type: 'json' };
import { eventually, range } from '../scenarios/scenario.js';
import type { Request, Session } from '../session.js';
import { aboutKey, type CoordinationCase, HOUR_MS, inHours, put as putWrite } from './case.js';

const get = (key: string, more = {}) => ({ op: 'get', key, ...more });
const put = (key: string, value: string, more = {}) => ({ op: 'put', key, value, ...more });
const add = (key: string, by: number) => ({ op: 'add', key, by: `${by}` });
const outside = (request: object) => ({ op: 'outside', request });
const transact = (db: Session, ...steps: object[]) =>
  db.call<{ runs: number; results: object[] }>({ op: 'transact', steps });
const failure = async (db: Session, ...steps: object[]) => (await db.send({ op: 'transact', steps })).error;
const values = (db: Session, ...keys: string[]) => Promise.all(keys.map(async (key) => (await db.get(key))?.value));
const error = (code: string, message: RegExp) => ({ code, message: expect.stringMatching(message) });
const latin1 = (hex: string) => Buffer.from(hex, 'hex').toString('latin1');

const pageOf = ({ entries, ...cursors }: { entries: { key: string }[]; cursor?: string; previous?: string }) => ({
  keys: entries.map(({ key }) => key),
  ...cursors,
});

const page = async (db: Session, options: object) => {
  const { keys, cursor } = pageOf(await db.call({ op: 'page', ...options }));
  return { keys, cursor };
};

const CASES: readonly CoordinationCase[] = [
  {
    name: 'a snapshot shows no later write, and cannot be read after it is closed',
    async run({ untagged: db }) {
      await Promise.all([db.put('a', '1'), db.put('b', '2')]);
      const writes = [put('a', '3'), { op: 'delete', key: 'b' }, put('c', '4'), put('d', '5')];
      const steps = [
        ...writes.map((write) => outside(write)),
        get('a'),
        { op: 'getMany', keys: [...range(1000).map(String), 'b', 'c'] },
        { op: 'scan', prefix: '', reverse: true },
        { op: 'count', prefix: '' },
        { op: 'close' },
        get('a', { catch: true }),
      ];
      const { results } = await db.call<{ results: object[] }>({ op: 'snapshot', steps });
      expect(results.slice(writes.length)).toMatchObject([
        { value: '1' },
        { values: [...new Array(1000).fill(null), '2', null] },
        { entries: [{ key: 'b' }, { key: 'a', value: '1' }] },
        { count: 2 },
        {},
        { caught: 'INVALID_ARGUMENT' },
      ]);
      expect(await db.call({ op: 'count', prefix: '', snapshot: true })).toEqual({ count: 3 });
      expect((await db.call({ op: 'scan', prefix: '', snapshot: true, limit: 1 })).entries).toMatchObject([
        { value: '3' },
      ]);
    },
  },
  {
    name: 'a snapshot of a prefix shows no later write, and refuses reads outside it',
    async run({ untagged: db }) {
      for (const prefix of ['{t}a', 'a']) {
        await Promise.all([db.put(`${prefix}1`, '1'), db.put(`${prefix}2`, '2')]);
        const shorter = prefix.slice(0, -1);
        const refused = [
          get(`${shorter}b`),
          { op: 'getMany', keys: [`${prefix}1`, `${shorter}b`] },
          { op: 'scan', prefix: shorter },
          { op: 'count', prefix: shorter, start: prefix },
        ];
        const steps = [
          outside(put(`${prefix}1`, 'later')),
          get(`${prefix}1`),
          { op: 'count', prefix },
          { op: 'scan', start: `${prefix}2`, end: `${prefix}3` },
          ...refused.map((step) => ({ ...step, catch: true })),
        ];
        const { results } = await db.call<{ results: object[] }>({ op: 'snapshot', prefix, steps });
        expect(results.slice(1)).toMatchObject([
          { value: '1' },
          { count: 2 },
          { entries: [{ value: '2' }] },
          ...refused.map(() => ({ caught: 'INVALID_ARGUMENT' })),
        ]);
      }
    },
  },
  {
    name: 'a snapshot scan of one hash tag returns its keys from one page or several',
    async run({ untagged: db }) {
      for (const half of [0, 1]) {
        const writes = range(600).map((i) => putWrite(`{t}${half}.${i}`));
        await db.call({ op: 'txn', writes });
      }
      const scan = async (options: object) => (await db.call({ op: 'scan', snapshot: true, ...options })).entries;
      expect(await scan({ prefix: '{t}' })).toHaveLength(1200);
      expect(await scan({ prefix: '{t}1' })).toHaveLength(600);
      expect(await scan({ prefix: '{t}', limit: 1, reverse: true })).toMatchObject([{ key: '{t}1.99' }]);
      expect(await db.call({ op: 'count', prefix: '{t}', snapshot: true })).toEqual({ count: 1200 });
    },
  },
  {
    name: 'a scan, a count and a getMany show no part of a transfer',
    async run({ untagged: db }) {
      // Each transfer moves a key between the first and the last page.
      const [firsts, lasts] = ['a', 'z'].map((side) => range(8).map((i) => `${side}${i}`)) as [string[], string[]];
      const middle = range(1000).map((i) => `m${i}`);
      await db.txn({ writes: middle.map((key) => putWrite(key, '')) });
      await db.txn({ writes: firsts.map((key) => putWrite(key)) });
      let isReading = true;
      const transfers = firsts.map(async (_, at) => {
        for (let [from, to] = [firsts[at]!, lasts[at]!]; isReading; [from, to] = [to, from])
          await db.txn({ writes: [{ type: 'delete', key: from }, putWrite(to)] });
      });
      const found = async (request: Request) => (await db.call(request)).entries.filter(Boolean).length;
      try {
        for (const _ of range(4)) {
          expect(await found({ op: 'scan', prefix: '' })).toBe(1008);
          expect(await db.call({ op: 'count', prefix: '' })).toEqual({ count: 1008 });
          expect(await found({ op: 'getMany', keys: [...firsts, ...lasts] })).toBe(8);
          expect(await found({ op: 'getMany', keys: [...firsts, ...middle, ...lasts] })).toBe(1008);
        }
      } finally {
        isReading = false;
        await Promise.all(transfers);
      }
    },
  },
  {
    name: 'a getMany of over 2 MiB keeps its order, duplicates and expiries',
    async run({ untagged: db }) {
      const value = 'v'.repeat(800_000);
      const [a, b] = [await db.put('a', value, HOUR_MS), await db.put('b', value), await db.put('c', value)];
      const { entries } = await db.call({ op: 'getMany', keys: ['b', 'none', 'a', 'c', 'b'] });
      expect(entries.map((each) => each?.value === value)).toEqual([true, false, true, true, true]);
      expect([entries[0]!.version, entries[2]!.version, entries[2]!.expiresAtMs]).toEqual([b, a, inHours(1)]);
    },
  },
  {
    name: 'a snapshot and a transaction get over 2 MiB, and over 1,000 keys',
    async run({ untagged: db }) {
      await Promise.all([...[...'abc'].map((key) => db.put(key, key.repeat(700_000))), db.put('last', 'small')]);
      const large = { op: 'getMany', keys: ['b', 'none', 'a', 'c', 'last'] };
      const many = { op: 'getMany', keys: [...range(1000).map(String), 'last'] };
      for (const op of ['snapshot', 'transact']) {
        // The first read of a transaction opens its view, and the last shows that the view is still open.
        const { results } = await db.call<{ results: { values: string[] }[] }>({ op, steps: [large, many, get('x')] });
        expect(results[0]!.values.map((each) => each?.at(-1) ?? '-').join(''), op).toBe('b-acl');
        expect(results[1]!.values, op).toEqual([...range(1000).map(() => null), 'small']);
      }
    },
  },
  {
    name: 'concurrent transfers by transact lose no update',
    async run({ untagged: db }) {
      await Promise.all(range(8).map((i) => transact(db, add(`${i % 2}`, -1), add('sum', 1))));
      expect(await values(db, '0', '1', 'sum')).toEqual(['-4', '-4', '8']);
    },
  },
  {
    name: 'transact sees and merges its own writes',
    async run({ untagged: db }) {
      await Promise.all([db.put('b', 'old'), db.put('t', 'kept')]);
      const { results } = await transact(
        db,
        ...[put('a', '1', { ttlMs: HOUR_MS }), put('a', '2', { keepTtl: true }), { op: 'delete', key: 'b' }],
        ...['2', '3'].map((by) => ({ op: 'increment', key: 'n', by })),
        { op: 'touch', key: 't', ttlMs: HOUR_MS },
        { op: 'getMany', keys: ['a', 'b', 't'] },
      );
      expect(results.at(-1)).toMatchObject({ values: ['2', null, 'kept'] });
      expect(await values(db, 'a', 'b', 'n')).toEqual(['2', undefined, '5']);
      for (const key of ['a', 't']) expect(await db.get(key)).toMatchObject({ expiresAtMs: inHours(1) });
    },
  },
  {
    name: 'transact reruns after a changed key, a phantom and a caught conflict',
    async run({ untagged: db }) {
      await transact(db, add('a', 1), outside(put('a', '10')));
      expect(await values(db, 'a')).toEqual(['11']);
      const counted = await transact(db, { op: 'count', prefix: 'c:' }, outside(put('c:1', '')), put('c:2', ''));
      expect(counted.results[0]).toEqual({ count: 1 });
      const scanned = await transact(db, { op: 'scan', prefix: 's:' }, outside(put('s:1', '')), put('x', ''));
      expect(scanned.results[0]).toMatchObject({ entries: [{ key: 's:1' }] });
      const caught = await transact(
        db,
        get('a'),
        outside(put('a', '0')),
        outside(put('b', '0')),
        get('b', { catch: true }),
      );
      expect(caught.results).toMatchObject([{ value: '0' }, {}, {}, { value: '0' }]);
    },
  },
  {
    name: 'a failed function, check, bound or limit ends transact without a write or a rerun',
    async run({ untagged: db }) {
      const version = await db.put('lock', 'lost');
      const held = { op: 'check', key: 'lock', version: await db.put('lock', 'held') };
      const lost = { ...held, version };
      const readFirst = error('INVALID_ARGUMENT', /read first/i);
      for (const [expected, ...steps] of [
        [{ code: 'CALLBACK' }, { op: 'fail' }],
        [aboutKey(db, 'VERSION_MISMATCH', 'lock'), lost],
        [{ code: 'ALREADY_EXISTS' }, { op: 'check', key: 'lock', absent: true }],
        [{ code: 'VERSION_MISMATCH' }, { op: 'touch', key: 'none' }],
        [{ code: 'OUT_OF_RANGE' }, { op: 'increment', key: 'n', max: '0' }],
        [readFirst, { op: 'increment', key: 'n' }, get('n')],
        [error('INVALID_ARGUMENT', /1,?000/), ...range(1000).map((i) => put(`${i}`, ''))],
      ]) {
        expect(await failure(db, put('a', ''), ...steps)).toMatchObject({ ...expected, runs: 1 });
      }
      expect(await failure(db, get('a'), lost)).toMatchObject({ code: 'VERSION_MISMATCH' });
      expect((await transact(db, { op: 'count', prefix: '' }, held)).results[0]).toEqual({ count: 1 });
    },
  },
  {
    name: 'transact reports a failed check only for a run whose reads are current',
    async run({ untagged: db }) {
      for (const [key, read] of [
        ['a', get('a')],
        ['b', { op: 'count', prefix: 'b' }],
      ] as const) {
        const failed = await failure(db, read, outside(put(key, '')), { op: 'check', key, absent: true }, put('c', ''));
        expect(failed).toMatchObject({ code: 'ALREADY_EXISTS', runs: expect.toSatisfy((runs) => runs > 1) });
      }
      expect(await values(db, 'c')).toEqual([undefined]);
    },
  },
  {
    name: 'the deadline of transact has the contended key or range',
    async run({ db }) {
      let timeoutMs = 200;
      for (const read of [get('busy'), { op: 'count', prefix: 'busy' }]) {
        const steps = [read, { ...outside(put('busy', '')), always: true }, put('a', '')];
        await eventually(async () => {
          timeoutMs += 200;
          expect((await db.send({ op: 'transact', steps, timeoutMs })).error).toMatchObject(
            aboutKey(db, 'DEADLINE_EXCEEDED', 'busy'),
          );
        });
      }
      expect(await db.get('a')).toBeUndefined();
    },
  },
  {
    name: 'pages are full, end without a cursor, and stay within their bounds',
    async run({ untagged: db }) {
      await Promise.all([...'abcd'].map((key) => db.put(key, '')));
      for (const [reverse, order, bound] of [
        [false, 'abcd', { start: 'd' }],
        [true, 'dcba', { end: 'b' }],
      ] as const) {
        const options = { prefix: '', limit: 2, reverse };
        const { keys, cursor } = await page(db, { ...options, cursor: '' });
        expect(keys).toEqual([...order.slice(0, 2)]);
        expect(await page(db, { ...options, cursor })).toEqual({ keys: [...order.slice(2)] });
        expect(await page(db, { ...options, cursor, ...bound })).toEqual({ keys: [order[3]] });
        expect(await page(db, { ...options, cursor, ...(reverse ? { start: 'd' } : { end: 'a' }) })).toEqual({
          keys: [],
        });
      }
    },
  },
  {
    name: 'pages lead back to the first, within their bounds, also from a page that has become empty',
    async run({ untagged: db }) {
      await Promise.all([...'abcdefg'].map((key) => db.put(key, '')));
      for (const [reverse, op] of [[false], [true], [false, 'transact'], [true, 'snapshot']] as const) {
        const at = async (cursor?: string, bounds = { start: 'b', end: 'g' }) => {
          const request = { op: 'page', prefix: '', limit: 2, reverse, cursor, ...bounds };
          return pageOf(
            op ? (await db.call<{ results: [never] }>({ op, steps: [request] })).results[0] : await db.call(request),
          );
        };
        const first = await at();
        const second = await at(first.cursor);
        const third = await at(second.cursor);
        expect([first, second, third].map(({ keys }) => keys.join(''))).toEqual(
          reverse ? ['fe', 'dc', 'b'] : ['bc', 'de', 'f'],
        );
        expect([first.previous, third.cursor]).toEqual([undefined, undefined]);
        expect([await at(third.previous), await at(second.previous)]).toEqual([second, first]);

        const middle = { start: 'd', end: 'e' };
        for (const [cursor, back] of [
          [second.cursor, 'previous'],
          [second.previous, 'cursor'],
        ] as const) {
          const empty = await at(cursor, middle);
          expect(empty).toEqual({ keys: [], [back]: expect.any(String) });
          expect(await at(empty[back], middle)).toEqual({ keys: ['d'] });
        }
      }
    },
  },
  {
    name: 'a page of over 1 MiB is whole and in order, in both directions',
    async run({ untagged: db }) {
      await Promise.all([...'abcde'].map((key) => db.put(key, key === 'a' || key === 'e' ? '' : 'v'.repeat(600_000))));
      for (const [reverse, order] of [
        [false, 'abcde'],
        [true, 'edcba'],
      ] as const) {
        const at = async (cursor?: string) =>
          pageOf((await db.call({ op: 'page', prefix: '', limit: 4, reverse, cursor })) as never);
        const first = await at();
        const last = await at(first.cursor);
        expect([first, last]).toEqual([
          { keys: [...order.slice(0, 4)], cursor: expect.any(String) },
          { keys: [order[4]], previous: expect.any(String) },
        ]);
        expect(await at(last.previous)).toEqual(first);
      }
    },
  },
  {
    name: 'page cursors match the shared vectors',
    async run({ raw: db }) {
      for (const { prefix, key, reverse, cursor, previous, last } of VECTORS.valid) {
        const keys = [latin1(key), reverse ? latin1(prefix) : `${latin1(key)}\0`];
        await Promise.all(keys.map((each) => db.put(each, '')));
        const options = { prefix: latin1(prefix), reverse, limit: 1 };
        expect(await page(db, options)).toEqual({ keys: [keys[0]], cursor });
        expect(pageOf(await db.call({ op: 'page', ...options, cursor }))).toEqual({ keys: [keys[1]], previous });
        expect(await page(db, { ...options, cursor: last })).toEqual({ keys: [keys[1]] });
      }
      for (const { prefix, reverse, cursor } of VECTORS.invalid) {
        await db.fails({ op: 'page', prefix: latin1(prefix), reverse, cursor }, 'INVALID_ARGUMENT');
      }
    },
  },
  {
    name: 'JSON values round-trip, and the error of an invalid one has its key',
    async run({ db }) {
      const json = { name: 'Zoë', seats: [4, 5], paid: true };
      await db.call({ op: 'putJson', key: 'a', json, ttlMs: HOUR_MS });
      expect(await db.call({ op: 'getJson', key: 'a' })).toEqual({ json });
      await db.put('a', '\xef\xbb\xbf[1]');
      expect(await db.call({ op: 'getJson', key: 'a' })).toEqual({ json: [1] });
      for (const value of ['', '{', '"\xff"']) {
        await db.put('culprit', value);
        expect((await db.send({ op: 'getJson', key: 'culprit' })).error).toMatchObject(
          aboutKey(db, 'INVALID_ARGUMENT', 'culprit'),
        );
      }
    },
  },
  {
    name: 'an increment and its OUT_OF_RANGE report when the counter expires',
    async run({ db }) {
      const request = { op: 'increment', key: 'rate', max: '1', ttlMs: HOUR_MS };
      const { value, expiresAtMs } = await db.call({ ...request, withExpiry: true });
      expect([value, expiresAtMs]).toEqual(['1', inHours(1)]);
      expect((await db.send(request)).error).toMatchObject({ code: 'OUT_OF_RANGE', expiresAtMs });
    },
  },
  {
    name: 'an update can keep or delete its key',
    async run({ db }) {
      const version = await db.put('a', '1');
      expect(await db.call({ op: 'update', key: 'a', action: 'keep' })).toMatchObject({ value: '1', version });
      for (const action of ['delete', 'delete', 'keep']) {
        expect((await db.call({ op: 'update', key: 'a', action })).value).toBeUndefined();
        expect(await db.get('a')).toBeUndefined();
      }
    },
  },
];

export const VIEWS = CASES.map((each) => ({ ...each, name: `views: ${each.name}`, needs: 'views' }));
