// The pages of scans, counts and prefix deletes, and what a prefix delete reports when it is retried or stopped.
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { NodeError } from '../../../packages/norikv-server/src/domain/node-error.js';
import type { ScanQuery } from '../../../packages/norikv-server/src/ports/kv.js';
import type { DriverClient, DriverResponse } from '../driver.js';
import type { Reaction, ScriptedCluster } from '../scripted-cluster.js';
import { Session } from '../session.js';
import { eventually, expectCode, type Fixture, type Scenario } from './scenario.js';

/** The keys of each page. All pages but the last have a continuation token. */
const PAGES: readonly (readonly string[])[] = [[], [], ['ka'], [], ['kb', 'kc', 'kd'], [], ['ke'], []];
const KEYS = PAGES.flat();
const DELETE = { op: 'deletePrefix', prefix: 'k' };
/** Keeps the SDKs that fill a batch from several pages from deleting all keys at once. */
const SMALL_BATCHES = { pendingOperationsMax: 2 };

interface Paged {
  readonly cluster: ScriptedCluster;
  readonly db: Session;
  /** The scans that were served. */
  readonly queries: ScanQuery[];
}

/** A node that stores {@link KEYS}, and serves every scan from {@link PAGES}. */
export const paged = async (fixture: Fixture, options: object = {}): Promise<Paged> => {
  const { cluster, db: client } = await fixture.connected(1, options);
  const db = new Session(client);
  for (const key of KEYS) await db.put(key, key);
  cluster.attempts.length = 0;
  const queries: ScanQuery[] = [];
  cluster.store.scan = async (query) => {
    queries.push(query);
    // A token is the number of a page, and how many of its keys were returned already.
    const [page = 0, from = 0] = query.token;
    const rest = PAGES[page]!.slice(from);
    const keys = rest.slice(0, query.limit || undefined).map((key) => Buffer.from(key));
    const next = keys.length < rest.length ? [page, from + keys.length] : [page + 1, 0];
    const nextToken = Uint8Array.from(next[0]! < PAGES.length ? next : []);
    const position = {
      nextToken,
      ...((query.openSnapshot || query.view) && { covered: { start: Buffer.from('k'), end: Buffer.from('l') } }),
      ...(query.openSnapshot && { view: Buffer.from('view') }),
    };
    if (query.countOnly) return { entries: [], count: keys.length, ...position };
    return { entries: keys.map((key) => ({ key, value: key, version: { term: 1, index: 1 } })), ...position };
  };
  return { cluster, db, queries };
};

const remaining = async (db: Session): Promise<number> => {
  let count = 0;
  for (const key of KEYS) if ((await db.get(key)) !== undefined) count++;
  return count;
};

/** Cancels a call once `isStuck`, and resolves with its error. */
const cancelWhen = async (
  db: DriverClient,
  request: object,
  isStuck: () => boolean,
): Promise<DriverResponse['error']> => {
  const name = randomUUID();
  const response = db.send({ ...request, cancelAs: name });
  await eventually(() => expect(isStuck()).toBe(true));
  expectCode(await db.send({ op: 'cancel', name }), 'OK');
  return (await response).error;
};

export const RANGE_PAGES: readonly Scenario[] = [
  {
    name: 'scans and counts follow empty and short pages',
    async run(fixture) {
      const { db, queries } = await paged(fixture);
      for (const limit of [undefined, 1, 2, 5, 6]) {
        const entries = KEYS.slice(0, limit).map((key) => ({ key }));
        expect(await db.call({ op: 'scan', limit })).toMatchObject({ entries });
      }
      expect(await db.call({ op: 'scan', keysOnly: true })).toEqual({ entries: KEYS.map((key) => ({ key })) });
      expect(queries.at(-1)).toMatchObject({ keysOnly: true });
      expect(await db.call({ op: 'count', consistency: 'stale' })).toEqual({ count: KEYS.length });
      expect(queries.at(-1)).toMatchObject({ countOnly: true, limit: 0, consistency: 'stale_ok' });
      for (const limit of fixture.offers('limited counts') ? [2, 6] : []) {
        expect(await db.call({ op: 'count', limit })).toEqual({ count: Math.min(limit, KEYS.length) });
      }
    },
  },
  {
    name: 'a prefix delete never reads stale pages, and counts each existing key once across retries',
    async run(fixture) {
      const { cluster, db, queries } = await paged(fixture, { consistency: 'stale', ...SMALL_BATCHES });
      await db.call({ op: 'delete', key: 'kc' });
      // The first delete of a key is applied, but its result is lost.
      const apply = cluster.apply.bind(cluster);
      const lost = new Set<string>();
      cluster.apply = async (request) => {
        const results = await apply(request);
        const key = Buffer.from(request.operations[0]!.key).toString();
        if (lost.has(key)) return results;
        lost.add(key);
        return [(sink, tag) => sink.failed(tag, new NodeError('COMMIT_TIMEOUT', 'scripted'))];
      };
      expect(await db.call(DELETE)).toEqual({ deleted: KEYS.length - 1 });
      expect([...lost].sort()).toEqual(KEYS);
      expect(await remaining(db)).toBe(0);
      for (const query of queries)
        expect(query).toMatchObject({ keysOnly: true, forDelete: true, consistency: 'linearizable' });
    },
  },
  {
    name: 'a prefix delete that fails reports its count, and another call deletes the rest',
    async run(fixture) {
      const { cluster, db } = await paged(fixture);
      const serve = cluster.store.scan;
      cluster.store.scan = (query) =>
        query.token[0] === 4 ? Promise.reject(new NodeError('CORRUPTION', 'scripted')) : serve(query);
      const stepwise = await fixture.connect(cluster.endpoints, SMALL_BATCHES);
      expect((await stepwise.send(DELETE)).error).toMatchObject({ code: 'CORRUPTION', deleted: 1 });
      cluster.store.scan = serve;

      // An unknown outcome outranks an earlier failure, and a success after both still counts.
      const reactions: Record<string, Reaction> = { kb: 'CORRUPTION', kc: 'OUTCOME_UNKNOWN' };
      cluster.script = async ({ kind, key }) => {
        if (kind === 'write' && key === 'kd') await sleep(50);
        return (kind === 'write' && reactions[key]) || 'serve';
      };
      const { error } = await db.send(DELETE);
      const left = await remaining(db);
      expect(error).toMatchObject({ code: 'OUTCOME_UNKNOWN', deleted: KEYS.length - 1 - left });
      expect(await db.get('kd')).toBeUndefined();

      cluster.script = () => 'serve';
      expect(await db.call(DELETE)).toEqual({ deleted: left });
    },
  },
  {
    name: 'a cancellation stops a scan, count or prefix delete in progress',
    needs: 'cancellation',
    async run(fixture) {
      const { cluster, db } = await paged(fixture, SMALL_BATCHES);
      const serve = cluster.store.scan;
      const stuck = new Set<string>();
      cluster.store.scan = (query) => {
        if (query.token[0] !== 4) return serve(query);
        stuck.add(Buffer.from(query.prefix).toString());
        return new Promise(() => {});
      };
      for (const request of [{ op: 'scan', prefix: 's', keysOnly: true }, { op: 'count', prefix: 'c' }, DELETE]) {
        const error = await cancelWhen(db.client, request, () => stuck.has(request.prefix));
        expect(error, request.op).toMatchObject({ code: 'CANCELLED' });
      }
      expect(await remaining(db)).toBe(KEYS.length - 1);

      cluster.store.scan = serve;
      cluster.script = ({ key }) => (key === 'kb' ? 'ignore' : 'serve');
      const isSent = () => cluster.attemptsOf('kb').some(({ kind }) => kind === 'write');
      // As for a single write, Go and Java report the unknown outcome rather than the cancellation.
      expect(['CANCELLED', 'OUTCOME_UNKNOWN']).toContain((await cancelWhen(db.client, DELETE, isSent))?.code);
      expect(await db.get('ke')).toBeDefined();
    },
  },
  {
    name: 'a prefix delete accepts the empty prefix only with its option',
    async run(fixture) {
      const db = new Session((await fixture.connected(1)).db);
      await Promise.all(['\x00', 'k', '\xff'].map((key) => db.put(key, '')));
      for (const wrong of [{ prefix: '' }, { prefix: '', all: false }, { prefix: 'k'.repeat(1025) }]) {
        await db.fails({ ...DELETE, ...wrong }, 'INVALID_ARGUMENT');
      }
      expect(await db.call({ ...DELETE, all: true })).toEqual({ deleted: 1 });
      expect(await db.call({ ...DELETE, prefix: '', all: true })).toEqual({ deleted: 2 });
    },
  },
];
