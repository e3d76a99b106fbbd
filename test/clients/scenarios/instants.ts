// The level of each read on the wire, and what scans, counts and getMany do if they lose their snapshot.
import { expect } from 'vitest';
import { NodeError } from '../../../packages/norikv-server/src/domain/node-error.js';
import type { ScriptedCluster } from '../scripted-cluster.js';
import { Session } from '../session.js';
import { paged } from './ranges.js';
import { eventually, expectCode, range, type Scenario } from './scenario.js';

const VIEW = Buffer.from('view');
/** More keys than one transaction takes. */
const MANY = range(1001).map(String);

/** Lets transactions open views, which show current data all the same. */
const serveViews = ({ store }: ScriptedCluster): void => {
  const serve = store.txn.bind(store);
  store.txn = async (request) => ({ ...(await serve(request)), ...(request.txn.openView && { view: VIEW }) });
};

/** Fails the next requests for this page with `COMPACTED`. */
const loseAt = ({ store }: ScriptedCluster, page: number, times = 1): void => {
  const serve = store.scan;
  store.scan = (query) =>
    query.token[0] === page && times-- > 0 ? Promise.reject(new NodeError('COMPACTED', 'scripted')) : serve(query);
};

const closes = ({ attempts }: ScriptedCluster): number => attempts.filter((each) => each.request?.txn.closeView).length;

export const INSTANTS: readonly Scenario[] = [
  {
    name: 'every read is linearizable, unless its call asks for a lease',
    async run(fixture) {
      const { cluster, db } = await paged(fixture);
      serveViews(cluster);
      const steps = [
        { op: 'get', key: 'ka' },
        { op: 'count', prefix: 'k' },
        { op: 'get', key: 'kb' },
        { op: 'put', key: 'n', value: '1' },
      ];
      for (const request of [
        { op: 'get', key: 'ka' },
        { op: 'getMany', keys: ['ka', 'kb'] },
        { op: 'getMany', keys: ['ka', 'kb'], snapshot: false },
        ...['scan', 'count', 'page'].map((op) => ({ op, prefix: 'k' })),
        { op: 'update', key: 'n', action: 'keep' },
        { op: 'txn', reads: ['ka'] },
        { op: 'snapshot', steps: [] },
        { op: 'transact', steps },
      ]) {
        for (const consistency of [undefined, 'lease']) {
          cluster.attempts.length = 0;
          await db.call({ ...request, ...(consistency && { consistency }) });
          const levels = cluster.attempts.filter((each) => !each.request?.txn.closeView).map((each) => each.level);
          expect(new Set(levels), JSON.stringify(request)).toEqual(new Set([consistency ?? 'linearizable']));
        }
      }
    },
  },
  {
    name: 'a stale level never weakens a transaction, an update or a snapshot',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      serveViews(cluster);
      for (const request of [
        { op: 'update', key: 'a' },
        { op: 'txn', reads: ['a'] },
        { op: 'snapshot', steps: [] },
        { op: 'transact', steps: [{ op: 'get', key: 'a' }] },
      ]) {
        // Java has only a level for the whole client, which these calls raise.
        expectCode(await db.send({ ...request, consistency: 'stale' }), 'INVALID_ARGUMENT', 'OK');
      }
      expect(cluster.attempts.filter(({ level = 'linearizable' }) => level !== 'linearizable')).toEqual([]);
    },
  },
  {
    name: 'the first page opens a snapshot, except for a page, a prefix delete, a stale read and an opt-out',
    async run(fixture) {
      const { cluster, db, queries } = await paged(fixture);
      for (const [request, limitIsTotal] of [
        [{ op: 'scan', limit: 2 }, true],
        [{ op: 'scan', limit: 1001 }, false],
        [{ op: 'count' }, false],
      ] as const) {
        queries.length = 0;
        await db.call({ ...request, prefix: 'k' });
        const [first, ...later] = queries;
        expect([first!.openSnapshot, Boolean(first!.limitIsTotal)]).toEqual([true, limitIsTotal]);
        expect(later.filter(({ view, openSnapshot }) => view === undefined || openSnapshot)).toEqual([]);
      }
      await eventually(() => expect(closes(cluster)).toBe(3));
      queries.length = 0;
      for (const request of [
        { op: 'scan', snapshot: false },
        { op: 'count', snapshot: false },
        { op: 'scan', consistency: 'stale' },
        { op: 'page' },
        { op: 'deletePrefix' },
      ])
        await db.call({ ...request, prefix: 'k' });
      expect(queries.filter(({ view, openSnapshot }) => view !== undefined || openSnapshot)).toEqual([]);
    },
  },
  {
    name: 'a scan that loses its snapshot has its last key, and starts again only if it has delivered nothing',
    async run(fixture) {
      const { cluster, db, queries } = await paged(fixture);
      loseAt(cluster, 1);
      expect((await db.call({ op: 'scan', prefix: 'k' })).entries).toHaveLength(5);
      queries.length = 0;
      loseAt(cluster, 6);
      expect((await db.send({ op: 'scan', prefix: 'k' })).error).toMatchObject({
        code: 'COMPACTED',
        lastKey: btoa('kd'),
        message: expect.stringMatching(/^(?!.*\bkd\b).*(snapshot.{1,2}false|NoSnapshot)/is),
      });
      expect(queries.filter(({ openSnapshot }) => openSnapshot)).toHaveLength(1);
      await eventually(() => expect(closes(cluster)).toBe(3));
    },
  },
  {
    name: 'a count starts again from zero if its snapshot ends, and gives up if all do',
    async run(fixture) {
      const { cluster, db } = await paged(fixture);
      loseAt(cluster, 6, 2);
      expect(await db.call({ op: 'count', prefix: 'k' })).toEqual({ count: 5 });
      loseAt(cluster, 6, 9);
      await db.fails({ op: 'count', prefix: 'k' }, 'COMPACTED');
    },
  },
  {
    name: 'a count starts again before its deadline if the node of its snapshot is silent',
    async run(fixture) {
      const { cluster, db } = await paged(fixture);
      await eventually(async () => {
        const serve = cluster.store.scan;
        let snapshots = 0;
        // Retries of the page meet the same silence.
        cluster.store.scan = (query) => {
          if (query.openSnapshot) snapshots++;
          return snapshots === 1 && query.token[0] === 6 ? new Promise(() => {}) : serve(query);
        };
        const response = await db.send({ op: 'count', prefix: 'k', timeoutMs: 2_000 });
        cluster.store.scan = serve;
        expect(response).toMatchObject({ count: 5 });
      });
    },
  },
  {
    name: 'getMany is one transaction, and beyond that takes a snapshot, again if it is lost',
    async run(fixture) {
      const { cluster, db: client } = await fixture.connected(1);
      const db = new Session(client);
      serveViews(cluster);
      await db.call({ op: 'getMany', keys: MANY.slice(1) });
      expect(cluster.attempts.map(({ request }) => request?.txn.reads.length)).toEqual([1000]);
      await db.put('1000', 'last');
      let losses = 1;
      cluster.script = ({ key, request }) =>
        key === '1000' && request?.txn.view && losses-- > 0 ? 'COMPACTED' : 'serve';
      const { values } = await db.call<{ values: unknown[] }>({ op: 'getMany', keys: MANY });
      expect(values).toEqual([...range(1000).map(() => null), 'last']);
      await eventually(() => expect(closes(cluster)).toBe(2));
    },
  },
];
