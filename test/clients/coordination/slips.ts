// Mistakes that are easy to make in an application, and that must not pass in silence. clients/views.md has the rules.
import { expect } from 'vitest';
import type { Session } from '../session.js';
import { aboutKey, type CoordinationCase, HOUR_MS, inHours } from './case.js';

const get = (key: string, more = {}) => ({ op: 'get', key, ...more });
const put = (key: string, value = 'new', more = {}) => ({ op: 'put', key, value, ...more });
const remove = (key: string) => ({ op: 'delete', key });
const increment = (key: string, more = {}) => ({ op: 'increment', key, ...more });
const touch = (key: string) => ({ op: 'touch', key, ttlMs: HOUR_MS });
const absent = (key: string) => ({ op: 'check', key, absent: true });
const present = (key: string) => ({ op: 'check', key, present: true });
/** Another caller makes the request during these runs. */
const rival = (request: object, inRuns = [1]) => ({ op: 'outside', request, inRuns });
const transact = (db: Session, steps: object[]) => db.call<{ runs: number; results }>({ op: 'transact', steps });
const failure = async (db: Session, steps: object[]) => (await db.send({ op: 'transact', steps })).error;
const stored = async (db: Session, key: string) => (await db.get(key))?.value;
const SECRETS = /culprit|bystander|hunter2/;

const CASES: readonly CoordinationCase[] = [
  {
    name: 'a check that follows a check and a write of its key is judged against that write',
    async run({ untagged: db }) {
      const etag = { op: 'check', key: 'doc', version: await db.put('doc', '1') };
      for (const [code, key, ...steps] of [
        ['ALREADY_EXISTS', 'email', absent('email'), put('email'), absent('email'), put('email')],
        ['ALREADY_EXISTS', 'hits', absent('hits'), increment('hits'), absent('hits')],
        ['VERSION_MISMATCH', 'doc', etag, put('doc'), etag],
        ['VERSION_MISMATCH', 'doc', etag, put('doc'), touch('doc'), etag],
        ['VERSION_MISMATCH', 'doc', present('doc'), remove('doc'), present('doc')],
        // The first condition that fails is reported.
        ['VERSION_MISMATCH', 'none', present('none'), put('none'), absent('none')],
        ['ALREADY_EXISTS', 'email', absent('email'), put('email'), absent('email'), present('none')],
      ] as [string, string, ...object[]][]) {
        expect(await failure(db, [put('user'), ...steps])).toMatchObject({ ...aboutKey(db, code, key), runs: 1 });
      }
      expect(await db.call({ op: 'count', prefix: '' })).toEqual({ count: 1 });
      await transact(db, [etag, touch('doc'), etag, remove('doc'), absent('doc'), put('doc', 'again'), present('doc')]);
      expect(await stored(db, 'doc')).toBe('again');
    },
  },
  {
    name: 'such a check fails the call only in a run whose reads are current',
    async run({ untagged: db }) {
      const steps = [get('a'), rival(put('a')), put('a'), absent('b'), put('b'), absent('b')];
      expect(await failure(db, steps)).toMatchObject({ code: 'ALREADY_EXISTS', runs: 2 });
    },
  },
  {
    name: 'every other check sees the stored state',
    async run({ db }) {
      await db.put('old', '');
      await transact(db, [touch('old'), present('old'), absent('quiet'), absent('quiet'), put('quiet')]);
      for (const key of ['first', 'second']) await transact(db, [put(key), absent(key), absent(key)]);
      await transact(db, [absent('third'), put('third'), present('third'), absent('third')]);
      // Neither a touch nor a get is a previous check.
      await transact(db, [get('old'), touch('old'), remove('old'), present('old')]);
      expect(await failure(db, [put('none'), present('none')])).toMatchObject(aboutKey(db, 'VERSION_MISMATCH', 'none'));
    },
  },
  {
    name: 'the result of an increment is no value',
    needs: 'increment results',
    async run({ db }) {
      for (const more of [{ as: 'key' }, { as: 'json' }, { as: 'key', catch: true }]) {
        const steps = [{ op: 'number', key: 'next', ...more }];
        expect(await failure(db, steps)).toMatchObject({
          code: 'INVALID_ARGUMENT',
          message: expect.stringContaining('number records'),
          runs: 1,
        });
      }
      expect(await db.call({ op: 'count', prefix: '' })).toEqual({ count: 0 });
    },
  },
  {
    name: 'an increment may follow a put or delete, and a get may follow that of a key that was read',
    async run({ untagged: db }) {
      await Promise.all([db.put('reset', '9'), db.put('read', '5', HOUR_MS), db.put('text', 'x')]);
      const { results } = await transact(db, [
        ...[put('put', '-07', { ttlMs: HOUR_MS }), increment('put', { by: '10', ttlMs: 2 * HOUR_MS })],
        ...[remove('reset'), increment('reset', { ttlMs: 2 * HOUR_MS }), increment('reset')],
        ...[get('read'), get('none'), increment('read'), increment('read'), increment('none', { by: '-1' })],
        { op: 'getMany', keys: ['put', 'reset', 'read', 'none'] },
      ]);
      expect(results.at(-1).values).toEqual(['3', '2', '7', '-1']);
      expect(await Promise.all(['put', 'reset', 'read'].map((key) => db.get(key)))).toMatchObject([
        { value: '3', expiresAtMs: inHours(1) },
        { value: '2', expiresAtMs: inHours(2) },
        { value: '7', expiresAtMs: inHours(1) },
      ]);
      for (const [code, key, ...steps] of [
        ...['', ' 1', '+1', '1\n', '1.0', `${2n ** 63n}`, '0'.repeat(21)].map((text) => [
          ...['NOT_A_NUMBER', 'word'],
          ...[put('word', text), increment('word')],
        ]),
        ['NOT_A_NUMBER', 'text', get('text'), increment('text'), get('text')],
        ['OUT_OF_RANGE', 'large', put('large', `${2n ** 63n - 1n}`), increment('large')],
        ['OUT_OF_RANGE', 'seats', remove('seats'), increment('seats', { by: '-1', min: '0' }), put('seats', '1')],
        ['OUT_OF_RANGE', 'read', get('read'), increment('read', { max: '7' }), get('read')],
      ] as [string, string, ...object[]][]) {
        expect(await failure(db, [put('order'), ...steps])).toMatchObject(aboutKey(db, code, key));
      }
      expect(await stored(db, 'order')).toBeUndefined();
    },
  },
  {
    name: 'a bound without the prefix and an empty prefix fail every kind of range read',
    async run({ db, raw }) {
      await Promise.all(['day:1', 'day:2', 'day:3'].map((key) => db.put(key, '')));
      const size = async (request: object) => (await db.call({ op: 'scan', ...request })).entries.length;
      expect(await size({ prefix: 'day:', start: 'day:2', end: 'day;' })).toBe(2);
      expect(await size({ start: 'day:2', end: 'day:2' })).toBe(0);
      for (const [session, range, message] of [
        [db, { prefix: 'day:', start: '2' }, /lacks the prefix/],
        [db, { prefix: 'day:', end: '2' }, /lacks the prefix/],
        [raw, { prefix: '' }, /prefix is empty|empty prefix/],
      ] as const) {
        for (const read of ['scan', 'count', 'page'].map((op) => ({ op, ...range }))) {
          for (const request of [read, { op: 'snapshot', steps: [read] }, { op: 'transact', steps: [read] }]) {
            const { error } = await session.send(request);
            const refusal = { code: 'INVALID_ARGUMENT', message: expect.stringMatching(message) };
            expect(error, JSON.stringify(request)).toMatchObject(refusal);
          }
        }
      }
    },
  },
  {
    name: 'a range whose start has passed its end is empty',
    async run({ db }) {
      await Promise.all(['day:1', 'day:2', 'day:3'].map((key) => db.put(key, '')));
      for (const range of [{ prefix: 'day:' }, {}].map((each) => ({ ...each, start: 'day:3', end: 'day:1' }))) {
        for (const reverse of [false, true])
          for (const op of ['scan', 'page']) expect((await db.call({ op, ...range, reverse })).entries).toEqual([]);
        expect((await db.call({ op: 'count', ...range })).count).toBe(0);
        const steps = [{ op: 'scan', ...range }];
        await db.call({ op: 'snapshot', steps });
        await db.call({ op: 'transact', steps: [...steps, put('other')] });
        await db.call({ op: 'deleteRange', ...range });
      }
      expect((await db.call({ op: 'count', prefix: 'day:' })).count).toBe(3);
    },
  },
  {
    name: 'a snapshot or a watch refuses an empty prefix or list',
    async run({ raw }) {
      await raw.fails({ op: 'snapshot', prefix: '', steps: [] }, 'INVALID_ARGUMENT');
      for (const selection of [{ prefixes: [''] }, { prefixes: ['a', ''] }, { prefixes: [] }, { keys: [] }]) {
        await (await raw.watch(selection)).fails('INVALID_ARGUMENT');
      }
    },
  },
  {
    name: 'an error has its key in a field, and a log of it shows neither key nor value',
    async run({ db }) {
      const version = await db.put('culprit', 'text');
      await db.put('culprit', 'hunter2');
      const increments = ['bystander', 'culprit'].map((key) => ({ type: 'increment', key }));
      for (const [code, request, key = 'culprit'] of [
        ['ALREADY_EXISTS', put('culprit', '', { ifAbsent: true })],
        ['VERSION_MISMATCH', put('culprit', '', { ifVersion: version, keepTtl: true })],
        ['ALREADY_EXISTS', { op: 'transact', steps: [absent('culprit')] }],
        [
          'CONFLICT',
          {
            op: 'transact',
            maxAttempts: 1,
            steps: [get('culprit'), rival(put('culprit', 'hunter2')), put('bystander')],
          },
        ],
        ['VERSION_MISMATCH', put('culprit', '', { ifVersion: version })],
        ['VERSION_MISMATCH', { ...remove('culprit'), ifVersion: version }],
        ['VERSION_MISMATCH', { ...touch('culprit'), ifVersion: version }],
        ['NOT_A_NUMBER', increment('culprit')],
        ['NOT_A_NUMBER', { op: 'txn', writes: increments }],
        ['NOT_A_NUMBER', { op: 'transact', steps: [increment('bystander'), increment('culprit')] }],
        ['OUT_OF_RANGE', increment('culprit:n', { max: '0' }), 'culprit:n'],
        ['INVALID_ARGUMENT', put('culprit', 'x'.repeat(2 ** 20 + 1))],
        ['INVALID_ARGUMENT', get('culprit'.repeat(200)), 'culprit'.repeat(200)],
      ] as const) {
        const { error } = await db.send(request);
        expect(error, JSON.stringify(request).slice(0, 200)).toMatchObject(aboutKey(db, code, key));
        expect(error!.logged).not.toMatch(SECRETS);
      }
    },
  },
  {
    name: 'nor does it show a value that is not JSON',
    needs: 'setJson',
    async run({ db }) {
      await db.put('culprit', '{"password": hunter2}');
      for (const request of [
        { op: 'getJson', key: 'culprit' },
        { op: 'scanJson', prefix: 'culprit' },
        ...['transact', 'update'].map((via) => ({ op: 'setJson', key: 'culprit', field: 'a', to: true, via })),
      ]) {
        const { error } = await db.send(request);
        expect(error, JSON.stringify(request)).toMatchObject(aboutKey(db, 'INVALID_ARGUMENT', 'culprit'));
        expect(error!.logged).not.toMatch(SECRETS);
      }
    },
  },
  {
    name: 'the error of a batch has the key of the operation that failed',
    needs: 'batch',
    async run({ db }) {
      await db.put('culprit', '');
      const operations = ['bystander', 'culprit'].map((key) => put(key, '', { ifAbsent: true }));
      for (const atomic of [true, false]) {
        const { error } = await db.send({ op: 'batch', atomic, operations });
        expect(error).toMatchObject(aboutKey(db, 'ALREADY_EXISTS', 'culprit'));
        expect(error!.logged).not.toMatch(SECRETS);
      }
    },
  },
];

export const SLIPS = CASES.map((each) => ({ ...each, name: `slips: ${each.name}` }));
