// Mistakes that are easy to make in an application, and that must not pass in silence. clients/views.md has the rules.
import { expect } from 'vitest';
import { range } from '../scenarios/scenario.js';
import type { Session } from '../session.js';
import { type CoordinationCase, HOUR_MS, inHours } from './case.js';

const get = (key: string, more = {}) => ({ op: 'get', key, ...more });
const put = (key: string, value = 'new', more = {}) => ({ op: 'put', key, value, ...more });
const remove = (key: string) => ({ op: 'delete', key });
const increment = (key: string, more = {}) => ({ op: 'increment', key, ...more });
const touch = (key: string) => ({ op: 'touch', key, ttlMs: HOUR_MS });
const absent = (key: string) => ({ op: 'check', key, absent: true });
const present = (key: string) => ({ op: 'check', key, present: true });
/** The function itself makes the request through the client, in each run. */
const viaClient = (request: object, more = {}) => ({ op: 'outside', request, always: true, ...more });
/** Another caller makes the request during these runs. */
const rival = (request: object, inRuns = [1]) => ({ op: 'outside', request, inRuns, detached: true });
const transact = (db: Session, steps: object[]) => db.call<{ runs: number; results }>({ op: 'transact', steps });
const failure = async (db: Session, steps: object[]) => (await db.send({ op: 'transact', steps })).error;
const stored = async (db: Session, key: string) => (await db.get(key))?.value;
const naming = (code: string, key: string) => ({ code, message: expect.stringContaining(key) });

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
        expect(await failure(db, [put('user'), ...steps])).toMatchObject({ ...naming(code, key), runs: 1 });
      }
      expect(await db.call({ op: 'count', prefix: '' })).toEqual({ count: 1 });
      await transact(db, [etag, touch('doc'), etag, remove('doc'), absent('doc'), put('doc', 'again'), present('doc')]);
      expect(await stored(db, 'doc')).toBe('again');
    },
  },
  {
    name: 'such a check fails the call only in a run whose reads are current',
    async run({ untagged: db }) {
      for (const read of [get('a'), viaClient(get('a'))]) {
        const steps = [read, rival(put('a')), put('a'), absent('b'), put('b'), absent('b')];
        expect(await failure(db, steps)).toMatchObject({ code: 'ALREADY_EXISTS', runs: 2 });
      }
    },
  },
  {
    name: 'every other check sees the stored state',
    async run({ db }) {
      await db.put('old', '');
      await transact(db, [touch('old'), present('old'), absent('quiet'), absent('quiet'), put('quiet')]);
      for (const key of ['first', 'second']) await transact(db, [put(key), absent(key), absent(key)]);
      await transact(db, [absent('third'), put('third'), present('third'), absent('third')]);
      // Neither a touch nor a read through the client is a previous check.
      await transact(db, [viaClient(get('old')), touch('old'), remove('old'), present('old')]);
      expect(await failure(db, [put('none'), present('none')])).toMatchObject(naming('VERSION_MISMATCH', 'none'));
    },
  },
  {
    name: 'a put or delete of a key that the function has read through the client reruns after a change',
    async run({ untagged: db }) {
      await db.put('other', '');
      for (const read of [
        get('a'),
        get('a', { consistency: 'linearizable' }),
        { op: 'getMany', keys: ['other', 'a'] },
        { op: 'getJson', key: 'a' },
        { op: 'getMany', keys: ['other', 'a'], snapshot: false },
        { op: 'scan', prefix: 'a' },
        { op: 'scan', prefix: 'a', snapshot: false },
        { op: 'page', prefix: 'a' },
        { op: 'txn', reads: ['a'] },
        { op: 'transact', steps: [get('a')] },
        { op: 'transact', steps: [viaClient(get('a'))] },
      ]) {
        await db.put('a', '1');
        const { runs } = await transact(db, [viaClient(read), rival(put('a', '2')), put('a')]);
        expect(runs, JSON.stringify(read)).toBe(2);
      }
      for (const steps of [
        [rival(remove('a')), remove('a')],
        [rival(put('a')), put('a')],
        [rival(put('a')), viaClient(get('a')), put('a')],
        [rival(put('a')), get('a'), put('a')],
      ]) {
        expect(await transact(db, [viaClient(get('a')), ...steps])).toMatchObject({ runs: 2 });
      }
    },
  },
  {
    name: 'stale, snapshot, later and foreign reads cause no rerun, and nor do increments and touches',
    async run({ untagged: db }) {
      const changed = rival(put('a', '2'));
      for (const steps of [
        [viaClient(get('a', { consistency: 'stale' })), changed, put('a')],
        [viaClient({ op: 'scan', prefix: 'a', consistency: 'stale' }), changed, put('a')],
        [viaClient({ op: 'scan', prefix: 'a', keysOnly: true }), changed, put('a')],
        [viaClient({ op: 'snapshot', steps: [get('a')] }), changed, put('a')],
        [viaClient(get('a'), { detached: true }), changed, put('a')],
        [put('a'), viaClient(get('a')), changed],
        [viaClient(get('a')), changed, put('b')],
        [viaClient(get('a')), changed, increment('a')],
        [viaClient(get('a')), changed, touch('a')],
        [viaClient(get('a')), rival(touch('a')), put('a')],
        [viaClient(increment('a')), put('a')],
        [viaClient({ op: 'update', key: 'a' }), put('a')],
        [viaClient({ op: 'txn', reads: ['a'], writes: [{ type: 'put', key: 'a', value: '' }] }), put('a')],
        [viaClient({ op: 'transact', steps: [{ op: 'add', key: 'a', by: '1' }] }), put('a')],
      ]) {
        await db.put('a', '1');
        expect((await transact(db, steps)).runs, JSON.stringify(steps)).toBe(1);
      }
    },
  },
  {
    name: "the function's own write through the client does not count against its earlier read through the client",
    async run({ db }) {
      const read = viaClient(get('a'));
      const writes = [
        put('a', '5'),
        remove('a'),
        increment('a'),
        { op: 'update', key: 'a' },
        { op: 'txn', writes: [{ type: 'put', key: 'a', value: '5' }] },
        { op: 'transact', steps: [{ op: 'add', key: 'a', by: '1' }] },
      ].map((request) => viaClient(request));
      await db.put('a', '1');
      for (const steps of [
        ...writes.map((write) => [read, write, get('other'), put('a', '9')]),
        [read, put('a', '9'), writes[0]!],
        [viaClient({ op: 'scan', prefix: 'a' }), writes[0]!, read, put('a', '9')],
      ]) {
        expect([(await transact(db, steps)).runs, await stored(db, 'a')], JSON.stringify(steps)).toEqual([1, '9']);
      }
    },
  },
  {
    name: 'a lock that the function takes does not count against its earlier read through the client',
    async run({ db }) {
      const steps = [viaClient(get('a')), viaClient({ op: 'lock', name: `${db.prefix}own`, key: 'a' }), remove('a')];
      expect(await transact(db, steps)).toMatchObject({ runs: 1 });
    },
  },
  {
    name: 'a read through the client stays protected after a write that changes nothing, and so is one after any write',
    async run({ db }) {
      const read = viaClient(get('a'));
      for (const before of [
        [read, viaClient(touch('a'))],
        [read, viaClient(put('a', '', { ifAbsent: true }), { catch: true })],
        [read, viaClient(put('b'))],
        [viaClient(increment('a')), read],
        [read, viaClient(increment('a')), read],
      ]) {
        await db.put('a', '1');
        const { runs } = await transact(db, [...before, rival(increment('a'), [1, 2, 3]), put('a')]);
        expect(runs, JSON.stringify(before)).toBe(4);
      }
    },
  },
  {
    name: 'a read through the client between two writes of its key through tx fails the call',
    async run({ db }) {
      const change = (key: string) => [viaClient(get(key)), put(key)];
      await transact(db, [...change('quiet'), put('quiet'), viaClient(get('quiet'))]);
      await transact(db, [touch('quiet'), ...change('quiet')]);
      for (const steps of [
        [...change('lost'), ...change('lost')],
        [increment('lost'), viaClient({ op: 'getMany', keys: ['lost'] }), remove('lost')],
        [remove('lost'), viaClient(get('lost')), put('lost', 'new', { catch: true })],
      ]) {
        const error = await failure(db, [put('other'), ...steps]);
        expect(error).toMatchObject({ ...naming('INVALID_ARGUMENT', 'lost'), runs: 1 });
      }
      expect(await db.call({ op: 'count', prefix: '' })).toEqual({ count: 1 });
    },
  },
  {
    name: 'a call fails if the checks of its reads through the client do not fit into the commit',
    async run({ db }) {
      const rewrite = (keys: string[], value = '') => [
        viaClient({ op: 'getMany', keys }),
        ...keys.map((key) => put(key, value)),
      ];
      const keys = range(501).map(String);
      // The writes alone are just below 2 MiB.
      const long = range(40).map((i) => `${i}`.padEnd(1000, 'k'));
      for (const steps of [rewrite(keys), rewrite(long, 'v'.repeat(51_000))]) {
        expect(await failure(db, steps)).toMatchObject({ code: 'INVALID_ARGUMENT', runs: 1 });
      }
      expect(await db.call({ op: 'count', prefix: '' })).toEqual({ count: 0 });
      expect(await transact(db, rewrite(keys.slice(1)))).toMatchObject({ runs: 1 });
    },
  },
  {
    name: 'the result of an increment is no value',
    needs: 'increment results',
    async run({ db }) {
      for (const more of [{ as: 'key' }, { as: 'json' }, { as: 'key', catch: true }]) {
        const steps = [{ op: 'number', key: 'next', ...more }];
        expect(await failure(db, steps)).toMatchObject({ ...naming('INVALID_ARGUMENT', 'number records'), runs: 1 });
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
        expect(await failure(db, [put('order'), ...steps])).toMatchObject(naming(code, key));
      }
      expect(await stored(db, 'order')).toBeUndefined();
    },
  },
  {
    name: 'a bound without the prefix, swapped bounds and an empty prefix fail every kind of range read',
    async run({ db, raw }) {
      await Promise.all(['day:1', 'day:2', 'day:3'].map((key) => db.put(key, '')));
      const size = async (request: object) => (await db.call({ op: 'scan', ...request })).entries.length;
      expect(await size({ prefix: 'day:', start: 'day:2', end: 'day;' })).toBe(2);
      expect(await size({ start: 'day:2', end: 'day:2' })).toBe(0);
      for (const [session, range, message] of [
        [db, { prefix: 'day:', start: '2' }, /lacks the prefix/],
        [db, { prefix: 'day:', end: '2' }, /lacks the prefix/],
        [db, { start: 'day:2', end: 'day:1' }, /no key/],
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
    name: 'a snapshot or a watch refuses an empty prefix or list',
    async run({ raw }) {
      await raw.fails({ op: 'snapshot', prefix: '', steps: [] }, 'INVALID_ARGUMENT');
      for (const selection of [{ prefixes: [''] }, { prefixes: ['a', ''] }, { prefixes: [] }, { keys: [] }]) {
        await (await raw.watch(selection)).fails('INVALID_ARGUMENT');
      }
    },
  },
  {
    name: 'an error names its key',
    async run({ db }) {
      const version = await db.put('culprit', 'text');
      await db.put('culprit', 'other text');
      const increments = ['bystander', 'culprit'].map((key) => ({ type: 'increment', key }));
      for (const [code, request] of [
        ['ALREADY_EXISTS', put('culprit', '', { ifAbsent: true })],
        ['ALREADY_EXISTS', put('culprit', '', { ifAbsent: true, keepTtl: true })],
        ['VERSION_MISMATCH', put('culprit', '', { ifVersion: version })],
        ['VERSION_MISMATCH', { ...remove('culprit'), ifVersion: version }],
        ['VERSION_MISMATCH', { ...touch('culprit'), ifVersion: version }],
        ['NOT_A_NUMBER', increment('culprit')],
        ['NOT_A_NUMBER', { op: 'txn', writes: increments }],
        ['NOT_A_NUMBER', { op: 'transact', steps: [increment('bystander'), increment('culprit')] }],
        ['OUT_OF_RANGE', increment('culprit:n', { max: '0' })],
        ['INVALID_ARGUMENT', put('culprit', 'x'.repeat(2 ** 20 + 1))],
        ['INVALID_ARGUMENT', get('culprit'.repeat(200))],
      ] as const) {
        const { error } = await db.send(request);
        expect(error).toMatchObject(naming(code, 'culprit'));
        expect(error!.message).not.toContain('bystander');
      }
    },
  },
  {
    name: 'the error of a batch names the key of the operation that failed',
    needs: 'batch',
    async run({ db }) {
      await db.put('culprit', '');
      const operations = ['bystander', 'culprit'].map((key) => put(key, '', { ifAbsent: true }));
      for (const atomic of [true, false]) {
        const { error } = await db.send({ op: 'batch', atomic, operations });
        expect(error).toMatchObject(naming('ALREADY_EXISTS', 'culprit'));
        expect(error!.message).not.toContain('bystander');
      }
    },
  },
  {
    name: 'the key in an error is escaped and shortened',
    async run({ db }) {
      const control = Buffer.from('a\n\x1b[2J\u0085\u2028\u202e').toString('latin1');
      for (const key of [control, '\xff'.repeat(1000), '\0'.repeat(1000), 'k'.repeat(1000)]) {
        await db.put(key, 'text');
        for (const request of [put(key, '', { ifAbsent: true }), { op: 'transact', steps: [absent(key)] }]) {
          const { error } = await db.send(request);
          expect(error).toMatchObject({ code: 'ALREADY_EXISTS', message: expect.stringMatching(/^[ -~…]{1,250}$/) });
        }
      }
    },
  },
];

export const SLIPS = CASES.map((each) => ({ ...each, name: `slips: ${each.name}` }));
