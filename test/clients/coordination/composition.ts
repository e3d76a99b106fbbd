// Functions of `transact` that build on their own writes, and calls that conflict with themselves.
import { expect } from 'vitest';
import { range } from '../scenarios/scenario.js';
import type { Session } from '../session.js';
import { type CoordinationCase, HOUR_MS, inHours } from './case.js';

const get = (key: string, more = {}) => ({ op: 'get', key, ...more });
const put = (key: string, value = 'new', more = {}) => ({ op: 'put', key, value, ...more });
const remove = (key: string) => ({ op: 'delete', key });
const increment = (key: string, more = {}) => ({ op: 'increment', key, ...more });
const touch = (key: string, ttlMs = HOUR_MS) => ({ op: 'touch', key, ttlMs });
const scan = (more = {}) => ({ op: 'scan', prefix: '', ...more });
const COUNT = { op: 'count', prefix: '' };
const always = (request: object, more = {}) => ({ op: 'outside', request, always: true, ...more });
const inRuns = (runs: number[], request: object, more = {}) => ({ op: 'outside', request, inRuns: runs, ...more });
const transact = (db: Session, steps: object[], more = {}) =>
  db.call<{ runs: number; results; versions: string[] }>({ op: 'transact', steps, ...more });
const failure = async (db: Session, steps: object[], more = {}) =>
  (await db.send({ op: 'transact', steps, ...more })).error;
const stored = async (db: Session, key: string) => (await db.get(key))?.value;
const pairs = ({ entries }) => entries.map(({ key, value }) => `${key}=${value}`).join(' ');
const ownConflict = (key: string) => ({
  code: 'INVALID_ARGUMENT',
  message: expect.stringMatching(new RegExp(`${key}.* were applied`)),
});

const CASES: readonly CoordinationCase[] = [
  {
    name: 'scans, pages and counts see the earlier puts and deletes',
    async run({ untagged: db }) {
      await Promise.all([...'bdfh'].map((key) => db.put(key, 'old')));
      const writes = [put('a'), remove('b'), put('d'), put('e'), remove('g'), touch('h'), put('z')];
      const reads = [
        scan(),
        scan({ reverse: true, limit: 2 }),
        scan({ start: 'b', end: 'z', limit: 1 }),
        { op: 'page', prefix: '', limit: 3 },
      ];
      const counts = [COUNT, { ...COUNT, start: 'b', end: 'e' }, increment('n'), COUNT];
      const { results } = await transact(db, [...writes, ...reads, ...counts]);
      expect(results.slice(writes.length, -counts.length).map(pairs)).toEqual([
        'a=new d=new e=new f=old h=old z=new',
        'z=new h=old',
        'd=new',
        'a=new d=new e=new',
      ]);
      expect(results.slice(-counts.length)).toEqual([{ count: 6 }, { count: 1 }, {}, { count: 7 }]);
      expect(await failure(db, [increment('n'), scan()])).toMatchObject({
        code: 'INVALID_ARGUMENT',
        message: expect.stringMatching(/read first/i),
      });
    },
  },
  {
    name: 'own writes are merged into each page of a long scan',
    async run({ db }) {
      const keys = range(1100).map((i) => `${1000 + i}`);
      for (const part of [keys.slice(0, 550), keys.slice(550)]) {
        await db.txn({ writes: part.map((key) => ({ type: 'put', key, value: 'old' })) });
      }
      const writes = [...keys.slice(0, 20).map(remove), put('1500x'), remove('2050'), put('2090x')];
      const expected = [...keys.slice(20).filter((key) => key !== '2050'), '1500x', '2090x'].sort();
      const { results } = await transact(db, [...writes, scan(), scan({ reverse: true }), scan({ limit: 1 })]);
      expect(results.slice(-3).map(({ entries }) => entries.map(({ key }) => key))).toEqual([
        expected,
        expected.toReversed(),
        ['1020'],
      ]);
    },
  },
  {
    name: 'a count over own writes still admits no phantom',
    async run({ untagged: db }) {
      const { results } = await transact(db, [put('a'), COUNT, inRuns([1], put('b'))]);
      expect(results[1]).toEqual({ count: 2 });
    },
  },
  {
    name: 'reads return the expiry, and a touch then causes a rerun',
    async run({ untagged: db }) {
      await Promise.all([...'abc'].map((key) => db.put(key, 'old', HOUR_MS)));
      const withExpiry = { withExpiry: true };
      const renamed = await transact(db, [get('a', withExpiry), inRuns([1], touch('a', 2 * HOUR_MS)), put('x')]);
      expect(renamed.results[0]).toMatchObject({ value: 'old', expiresAtMs: inHours(2) });
      const writes = [
        put('b', 'new', { keepTtl: true }),
        touch('c', 3 * HOUR_MS),
        put('d', '', { ttlMs: 4 * HOUR_MS }),
      ];
      const { results } = await transact(db, [...writes, get('b', withExpiry), get('y', withExpiry), scan(withExpiry)]);
      expect(results.slice(3, 5)).toEqual([{ value: 'new', expiresAtMs: inHours(1) }, {}]);
      expect(results[5].entries.map(({ expiresAtMs }) => expiresAtMs)).toEqual([
        ...[2, 1, 3, 4].map(inHours),
        undefined,
      ]);
    },
  },
  {
    name: 'a caller gets the versions that its commit wrote',
    async run({ untagged: db }) {
      const steps = [put('b'), get('c'), increment('a'), put('b', 'last')];
      const { versions } = await transact(db, steps, { versionsOf: ['a', 'b', 'c'] });
      expect(versions).toEqual([(await db.get('a'))!.version, (await db.get('b'))!.version, null]);
    },
  },
  {
    name: 'a put or delete keeps the condition of an earlier touch',
    async run({ db }) {
      for (const write of [put('session'), put('session', 'new', { keepTtl: true }), remove('session')]) {
        expect(await failure(db, [touch('session'), write, put('x')])).toMatchObject({ code: 'VERSION_MISMATCH' });
      }
      expect(await db.call(COUNT)).toEqual({ count: 0 });
      await db.put('session', 'old');
      await transact(db, [touch('session'), put('session', 'new', { keepTtl: true })]);
      expect(await db.get('session')).toMatchObject({ value: 'new', expiresAtMs: inHours(1) });
    },
  },
  {
    name: 'two increments of one key keep all their bounds',
    async run({ db }) {
      await db.put('seats', '3');
      const take = increment('seats', { by: '-1', min: '0' });
      await transact(db, [take, take]);
      for (const steps of [
        [take, take],
        [increment('seats', { by: '-2', min: '0' }), increment('seats', { by: '5' })],
        [increment('seats', { by: '2', max: '2' }), increment('seats', { by: '-2' })],
      ]) {
        expect(await failure(db, steps)).toMatchObject({ code: 'OUT_OF_RANGE' });
      }
      expect(await stored(db, 'seats')).toBe('1');
    },
  },
  {
    name: 'a call stops at its second conflict with its own write through the client',
    async run({ db }) {
      const nested = (key: string) => ({ op: 'transact', steps: [{ op: 'add', key, by: '1' }] });
      for (const [key, ...steps] of [
        ['plain', get('plain'), always(increment('plain'))],
        ['nested', get('nested'), always(nested('nested'))],
        ['deep', get('deep'), always({ op: 'transact', steps: [always(increment('deep'))] })],
        ['range:a', { op: 'count', prefix: 'range:' }, always({ op: 'update', key: 'range:a' })],
        ['later', get('other'), always(increment('later')), get('later')],
      ] as [string, ...object[]][]) {
        expect(await failure(db, [...steps, put('order')])).toMatchObject({ ...ownConflict(key), runs: 2 });
        expect(await stored(db, key)).toBe('2');
      }
      expect(await failure(db, [get('put'), always(put('put')), put('order')])).toMatchObject(ownConflict('put'));
      expect(await stored(db, 'order')).toBeUndefined();
      const { error } = await db.send({ op: 'update', key: 'updated', outside: increment('updated') });
      expect(error).toMatchObject(ownConflict('updated'));
      expect(await stored(db, 'updated')).toBe('2');
    },
  },
  {
    name: 'independent, rejected and earlier writes, and other callers, are no conflicts of the call itself',
    async run({ db }) {
      await db.put('a', '0');
      const { runs } = await transact(db, [
        always(increment('before')),
        get('before'),
        get('a'),
        get('none'),
        always(increment('log')),
        always(remove('none')),
        always(touch('a')),
        always(put('a', 'new', { ifAbsent: true }), { catch: true }),
        inRuns([1, 2, 3], increment('a'), { detached: true }),
        inRuns([4], increment('a')),
        put('order'),
      ]);
      expect([runs, await stored(db, 'order')]).toEqual([5, 'new']);
    },
  },
  {
    name: 'maxAttempts limits the runs',
    async run({ db }) {
      const steps = [get('busy'), inRuns([1, 2, 3], put('busy'), { detached: true }), put('order')];
      const conflict = { code: 'CONFLICT', message: expect.stringMatching(/busy/) };
      expect(await failure(db, steps, { maxAttempts: 3 })).toMatchObject({ ...conflict, runs: 3 });
      expect(await stored(db, 'order')).toBeUndefined();
      expect(await transact(db, steps, { maxAttempts: 4 })).toMatchObject({ runs: 4 });
      expect(await failure(db, steps, { maxAttempts: -1 })).toMatchObject({ code: 'INVALID_ARGUMENT' });
      const update = { op: 'update', key: 'busy:n', outside: increment('busy:n'), maxAttempts: 1 };
      expect((await db.send(update)).error).toMatchObject(conflict);
    },
  },
];

export const COMPOSITION = CASES.map((each) => ({ ...each, name: `composition: ${each.name}`, needs: 'composition' }));
