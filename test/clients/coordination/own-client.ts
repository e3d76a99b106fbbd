// The function of `transact` or `update` cannot use its own client. clients/views.md has the rules.
import { expect } from 'vitest';
import { type CoordinationCase, HOUR_MS } from './case.js';

const put = (key: string, value = 'new') => ({ op: 'put', key, value });
const REFUSAL = { code: 'INVALID_ARGUMENT', message: expect.stringMatching(/\btx\b.*outside/is) };

const callsOf = (name: string) => [
  { op: 'get', key: 'a' },
  { op: 'get', key: 'a', consistency: 'stale' },
  { op: 'getMany', keys: ['a', 'b'] },
  ...['scan', 'page', 'count', 'deletePrefix', 'deleteRange'].map((op) => ({ op, prefix: 'a' })),
  put('b'),
  { op: 'delete', key: 'a' },
  { op: 'increment', key: 'a' },
  { op: 'touch', key: 'a', ttlMs: HOUR_MS },
  { op: 'update', key: 'a' },
  { op: 'txn', reads: ['a'] },
  { op: 'txn', writes: [{ type: 'put', key: 'b', value: '' }] },
  { op: 'transact', steps: [put('b')] },
  { op: 'snapshot', steps: [] },
  { op: 'lock', name, key: 'b' },
  { op: 'lock', name, key: 'b', try: true },
  { op: 'watchOpen', name, keys: ['a'] },
];

const CASES: readonly CoordinationCase[] = [
  {
    name: 'every call fails at once, and changes nothing',
    async run({ db }) {
      const version = await db.put('a', '1');
      for (const request of callsOf(`${db.prefix}refused`)) {
        const { error } = await db.send({ op: 'transact', steps: [put('order'), { op: 'client', request }] });
        expect(error, JSON.stringify(request)).toMatchObject({ ...REFUSAL, runs: 1 });
        const updated = await db.send({ op: 'update', key: 'order', direct: request });
        expect(updated.error, JSON.stringify(request)).toMatchObject(REFUSAL);
      }
      expect((await db.call({ op: 'scan', prefix: '' })).entries).toEqual([{ key: 'a', value: '1', version }]);
    },
  },
  {
    name: 'so does a batch',
    needs: 'batch',
    async run({ db }) {
      for (const atomic of [true, false]) {
        const steps = [{ op: 'client', request: { op: 'batch', atomic, operations: [put('a'), put('b')] } }];
        expect((await db.send({ op: 'transact', steps })).error).toMatchObject(REFUSAL);
      }
      expect(await db.call({ op: 'count', prefix: '' })).toEqual({ count: 0 });
    },
  },
  {
    name: 'a refusal that is caught does not fail the transaction',
    async run({ db }) {
      const steps = [{ op: 'client', request: put('a'), catch: true }, put('order')];
      expect(await db.call({ op: 'transact', steps })).toEqual({
        runs: 1,
        results: [{ caught: 'INVALID_ARGUMENT' }, {}],
      });
      expect((await db.call({ op: 'scan', prefix: '' })).entries).toMatchObject([{ key: 'order' }]);
    },
  },
  {
    name: 'a call through outside is independent: it repeats in each run, and outlasts a rollback',
    async run({ db }) {
      const steps = [
        { op: 'get', key: 'busy' },
        { op: 'outside', request: { op: 'increment', key: 'runs' }, always: true },
        { op: 'outside', request: put('busy') },
        put('order'),
      ];
      expect(await db.call({ op: 'transact', steps })).toMatchObject({ runs: 2 });
      await db.fails({ op: 'transact', steps: [steps[1], put('lost'), { op: 'fail' }] }, 'CALLBACK');
      expect([(await db.get('runs'))?.value, await db.get('lost')]).toEqual(['3', undefined]);
    },
  },
  {
    name: 'the rule holds again after outside, and in a transaction inside it',
    async run({ db }) {
      const slip = { op: 'client', request: put('a') };
      for (const steps of [
        [{ op: 'outside', request: { op: 'get', key: 'a' } }, slip],
        [{ op: 'outside', request: { op: 'transact', steps: [slip] } }],
      ]) {
        expect((await db.send({ op: 'transact', steps })).error).toMatchObject(REFUSAL);
      }
      expect(await db.get('a')).toBeUndefined();
    },
  },
  {
    name: 'other callers of the client are unaffected while a function runs',
    async run({ db }) {
      const gate = (await db.lock('gate', { ttlMs: HOUR_MS }))!;
      const name = `${db.prefix}gate`;
      const watch = await db.started({ keys: ['entered'] });
      const steps = [put('entered'), { op: 'lock', name, key: 'gate' }].map((request) => ({ op: 'outside', request }));
      const running = db.call({ op: 'transact', steps });
      await watch.through('entered');
      await db.put('a', '1');
      await db.call({ op: 'update', key: 'a' });
      await gate.release();
      await running;
      await Promise.all([db.call({ op: 'unlock', name }), watch.close()]);
      expect((await db.get('a'))?.value).toBe('2');
    },
  },
];

export const OWN_CLIENT = CASES.map((each) => ({ ...each, name: `own client: ${each.name}` }));
