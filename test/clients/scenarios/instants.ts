// The level of each read on the wire, and what scans, counts and getMany do if they lose their snapshot.
import { expect } from 'vitest';
import { NodeError } from '../../../packages/norikv-server/src/domain/node-error.js';
import type { ScriptedCluster } from '../scripted-cluster.js';
import { Session } from '../session.js';
import { paged, positionOf } from './ranges.js';
import { eventually, expectCode, range, type Scenario } from './scenario.js';

const VIEW = Buffer.from('view');
/** More keys than one transaction takes. */
const MANY = range(1001).map(String);

/** Lets transactions open views, which show current data all the same. */
const serveViews = ({ store }: ScriptedCluster): void => {
  const serve = store.txn.bind(store);
  store.txn = async (request) => {
    const { openView, getMany, view } = request.txn;
    const opens = openView !== undefined || (getMany === 'keep' && view === undefined);
    return { ...(await serve(request)), ...(opens && { view: VIEW }) };
  };
};

/** Fails the next requests for this page with `COMPACTED`. */
const loseAt = ({ store }: ScriptedCluster, page: number, times = 1): void => {
  const serve = store.scan;
  store.scan = (query) =>
    positionOf(query)[0] === page && times-- > 0
      ? Promise.reject(new NodeError('COMPACTED', 'scripted'))
      : serve(query);
};

const closes = ({ attempts }: ScriptedCluster): number => attempts.filter((each) => each.request?.txn.closeView).length;

/** The levels of the attempts so far. A snapshot is closed in the background, and without one. */
const levelsOf = ({ attempts }: ScriptedCluster): Set<unknown> =>
  new Set(attempts.filter((each) => !each.request?.txn.closeView).map((each) => each.level));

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
          expect(levelsOf(cluster), JSON.stringify(request)).toEqual(new Set([consistency ?? 'linearizable']));
        }
      }
    },
  },
  {
    name: 'linearizable, lease and stale name the same levels in every SDK',
    async run(fixture) {
      const { cluster, db } = await paged(fixture);
      for (const [consistency, level] of Object.entries({
        linearizable: 'linearizable',
        lease: 'lease',
        stale: 'stale_ok',
      })) {
        for (const request of [
          { op: 'get', key: 'ka' },
          { op: 'getMany', keys: ['ka', 'kb'] },
          ...['scan', 'count', 'page'].map((op) => ({ op, prefix: 'k' })),
        ]) {
          cluster.attempts.length = 0;
          await db.call({ ...request, consistency });
          expect(levelsOf(cluster), `${request.op} with ${consistency}`).toEqual(new Set([level]));
        }
      }
    },
  },
  {
    name: 'a transaction, an update and a snapshot refuse a stale level, or are linearizable if it belongs to the client',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      serveViews(cluster);
      const isRefused = fixture.offers('levels of calls');
      for (const request of [
        { op: 'update', key: 'a' },
        { op: 'txn', reads: ['a'] },
        { op: 'txn', writes: [{ type: 'delete', key: 'a' }] },
        { op: 'snapshot', steps: [] },
        { op: 'transact', steps: [{ op: 'get', key: 'a' }] },
      ]) {
        expectCode(await db.send({ ...request, consistency: 'stale' }), isRefused ? 'INVALID_ARGUMENT' : 'OK');
      }
      const levels = cluster.attempts.flatMap(({ key, level }) => (key === 'connected' ? [] : (level ?? [])));
      expect(new Set(levels)).toEqual(new Set(isRefused ? [] : ['linearizable']));
    },
  },
  {
    name: 'the first page opens a snapshot, except for a page, a stale read and an opt-out',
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
          return snapshots === 1 && positionOf(query)[0] === 6 ? new Promise(() => {}) : serve(query);
        };
        const response = await db.send({ op: 'count', prefix: 'k', timeoutMs: 2_000 });
        cluster.store.scan = serve;
        expect(response).toMatchObject({ count: 5 });
      });
    },
  },
  {
    name: 'getMany is one transaction, and beyond that continues in the snapshot of the node, again if it is lost',
    async run(fixture) {
      const { cluster, db: client } = await fixture.connected(1);
      const db = new Session(client);
      serveViews(cluster);
      await db.put('1000', 'last');
      const served = () =>
        cluster.store.txns
          .splice(0)
          .flatMap(({ txn }) => (txn.getMany ? [[txn.reads.length, txn.getMany, Boolean(txn.view)]] : []));
      await db.call({ op: 'getMany', keys: MANY.slice(1) });
      expect(served()).toEqual([[1000, 'last', false]]);
      let losses = 1;
      cluster.script = ({ key }) => (key === '1000' && losses-- > 0 ? 'COMPACTED' : 'serve');
      const { values } = await db.call<{ values: unknown[] }>({ op: 'getMany', keys: MANY });
      expect(values).toEqual([...range(1000).map(() => null), 'last']);
      expect(served()).toEqual([
        [1000, 'keep', false],
        [1000, 'keep', false],
        [1, 'last', true],
      ]);
      // The node closes the other snapshot itself.
      await eventually(() => expect(closes(cluster)).toBe(1));
    },
  },
];
