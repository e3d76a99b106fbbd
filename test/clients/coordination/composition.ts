// Functions of `transact` that build on their own writes.
import { expect } from 'vitest';
import { range } from '../scenarios/scenario.js';
import type { Session } from '../session.js';
import { aboutKey, type CoordinationCase, HOUR_MS, inHours } from './case.js';

const get = (key: string, more = {}) => ({ op: 'get', key, ...more });
const put = (key: string, value = 'new', more = {}) => ({ op: 'put', key, value, ...more });
const remove = (key: string) => ({ op: 'delete', key });
const increment = (key: string, more = {}) => ({ op: 'increment', key, ...more });
const touch = (key: string, ttlMs = HOUR_MS) => ({ op: 'touch', key, ttlMs });
const scan = (more = {}) => ({ op: 'scan', prefix: '', ...more });
const COUNT = { op: 'count', prefix: '' };
const inRuns = (runs: number[], request: object, more = {}) => ({ op: 'outside', request, inRuns: runs, ...more });
const transact = (db: Session, steps: object[], more = {}) =>
  db.call<{ runs: number; results; versions: string[] }>({ op: 'transact', steps, ...more });
const failure = async (db: Session, steps: object[], more = {}) =>
  (await db.send({ op: 'transact', steps, ...more })).error;
const stored = async (db: Session, key: string) => (await db.get(key))?.value;
const pairs = ({ entries }) => entries.map(({ key, value }) => `${key}=${value}`).join(' ');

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
    name: 'the cursors of pages pass over the earlier puts and deletes, in both directions',
    async run({ untagged: db }) {
      await Promise.all([...'bdf'].map((key) => db.put(key, 'old')));
      const pageAt = async (cursor?: string) => {
        // Each transaction ends by restoring the stored state.
        const undo = [remove('a'), put('b', 'old'), remove('c'), remove('g')];
        const steps = [
          put('a'),
          remove('b'),
          put('c'),
          put('g'),
          { op: 'page', prefix: '', limit: 2, cursor },
          ...undo,
        ];
        return (await transact(db, steps)).results[4];
      };
      const first = await pageAt();
      const second = await pageAt(first.cursor);
      const third = await pageAt(second.cursor);
      expect([first, second, third].map(pairs)).toEqual(['a=new c=new', 'd=old f=old', 'g=new']);
      expect([first.previous, third.cursor]).toEqual([undefined, undefined]);
      expect(await pageAt(second.previous)).toEqual(first);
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
    name: 'maxAttempts limits the runs',
    async run({ db }) {
      const steps = [get('busy'), inRuns([1, 2, 3], put('busy')), put('order')];
      expect(await failure(db, steps, { maxAttempts: 3 })).toMatchObject({
        ...aboutKey(db, 'CONFLICT', 'busy'),
        runs: 3,
      });
      expect(await stored(db, 'order')).toBeUndefined();
      expect(await transact(db, steps, { maxAttempts: 4 })).toMatchObject({ runs: 4 });
      expect(await failure(db, steps, { maxAttempts: -1 })).toMatchObject({ code: 'INVALID_ARGUMENT' });
      const update = { op: 'update', key: 'busy:n', outside: increment('busy:n'), maxAttempts: 1 };
      expect((await db.send(update)).error).toMatchObject(aboutKey(db, 'CONFLICT', 'busy:n'));
    },
  },
];

export const COMPOSITION = CASES.map((each) => ({ ...each, name: `composition: ${each.name}`, needs: 'composition' }));
