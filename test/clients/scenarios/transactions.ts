// Transactions under the failure contract, and the arguments that an SDK must reject itself.
import { expect } from 'vitest';
import { NodeError } from '../../../packages/norikv-server/src/domain/node-error.js';
import { Session } from '../session.js';
import { eventually, expectCode, expectOneWrite, range, type Scenario } from './scenario.js';

const READ_ONLY = { op: 'txn', checks: [{ key: 'a', absent: true }], reads: ['a'] };
const WRITING = { ...READ_ONLY, writes: [{ type: 'increment', key: 'a' }] };

export const TRANSACTION_FAULTS: readonly Scenario[] = [
  {
    name: 'a transaction whose response is lost keeps its sequence, and gets its first result',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(3);
      cluster.script = async (attempt) => {
        const { length } = cluster.attemptsOf('a');
        if (attempt.key !== 'a' || length > 2) return 'serve';
        await cluster.applyTxn(attempt.request!);
        if (length === 1) return 'COMMIT_TIMEOUT';
        attempt.node.link.reset();
        return 'ignore';
      };
      expect(await db.send(WRITING)).toMatchObject({ committed: true, reads: [null], writes: [{ value: '1' }] });
      expect(cluster.attemptsOf('a').length).toBeGreaterThan(2);
      expectOneWrite(cluster.attemptsOf('a'));
    },
  },
  {
    name: 'a transaction without a response has an unknown outcome only if it writes',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      cluster.script = () => 'ignore';
      await eventually(async () => expectCode(await db.send({ ...WRITING, timeoutMs: 300 }), 'OUTCOME_UNKNOWN'));
      const reads = () => cluster.attemptsOf('a').filter(({ kind }) => kind === 'get');
      do expectCode(await db.send({ ...READ_ONLY, timeoutMs: 300 }), 'DEADLINE_EXCEEDED', 'UNAVAILABLE');
      while (reads().length === 0);
      expect(reads().filter(({ identity }) => identity !== undefined)).toEqual([]);
    },
  },
  {
    name: 'the key of a failed write comes from its index, and never from the message',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      const keys = [...'abc'];
      const requests = [
        { op: 'txn', writes: keys.map((key) => ({ type: 'delete', key })) },
        { op: 'batch', atomic: true, operations: keys.map((key) => ({ op: 'delete', key })) },
      ].filter(({ op }) => fixture.offers(op));
      for (const writeIndex of [0, 2, undefined]) {
        cluster.script = () => Promise.reject(new NodeError('NOT_A_NUMBER', 'scripted (write 1)', { writeIndex }));
        for (const request of requests) {
          const { code, key } = (await db.send(request)).error!;
          expect([code, key ? atob(key) : undefined], request.op).toEqual(['NOT_A_NUMBER', keys[writeIndex ?? -1]]);
        }
      }
    },
  },
  {
    name: 'an empty or invalid transaction, watch or lock sends nothing',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      const session = new Session(db);
      const txn = (write: object) => ({ op: 'txn', writes: [{ key: 'a', ...write }] });
      const large = { type: 'put', value: 'x'.repeat(2 ** 20) };
      for (const request of [
        ...[2n ** 63n, -(2n ** 63n) - 1n].flatMap((number) =>
          ['by', 'min', 'max'].map((field) => ({ op: 'increment', key: 'a', [field]: `${number}` })),
        ),
        ...[0, -1, ...(fixture.offers('huge TTLs') ? [2 ** 54] : [])].flatMap((ttlMs) => [
          ...['increment', 'touch'].flatMap((op) => [{ op, key: 'a', ttlMs }, txn({ type: op, ttlMs })]),
          txn({ type: 'put', value: '', ttlMs }),
        ]),
        ...['', 'k'.repeat(1025)].flatMap((key) => [
          { op: 'txn', checks: [{ key, absent: true }] },
          { op: 'txn', reads: ['a', key] },
          txn({ type: 'delete', key }),
          { op: 'lock', name: 'never held', key },
        ]),
        { op: 'txn', checks: [{ key: 'a', version: `1.${2 ** 53}` }] },
        { op: 'txn', reads: range(1001).map(String) },
        txn({ ...large, value: `${large.value}x` }),
        { op: 'txn', writes: ['a', 'b'].map((key) => ({ ...large, key })) },
        { op: 'lock', name: 'never held', key: 'a', ttlMs: 999 },
      ]) {
        await session.fails(request, 'INVALID_ARGUMENT');
      }
      for (const options of [
        ...[
          { keys: [] },
          { keys: [''] },
          { prefixes: ['k'.repeat(1025)] },
          { keys: range(1024).map(String), prefixes: ['a'] },
        ],
        ...[199, 60_001, -1].map((progressIntervalMs) => ({ keys: ['a'], progressIntervalMs })),
      ]) {
        await (await session.watch(options)).fails('INVALID_ARGUMENT');
      }
      await session.txn({});
      expect(cluster.attempts.filter(({ key }) => key !== 'connected')).toEqual([]);
      expect(cluster.watches.streams).toEqual([]);
    },
  },
];
