// The pages of scans and counts, and what a range delete sends and reports when it is retried or stopped.
import { randomUUID } from 'node:crypto';
import { expect } from 'vitest';
import { decodeToken, encodeToken, NO_TOKEN } from '../../../packages/norikv-server/src/core/scan/scan-range.js';
import type { ScanQuery } from '../../../packages/norikv-server/src/ports/kv.js';
import type { DriverClient, DriverResponse } from '../driver.js';
import type { Attempt, ScriptedCluster } from '../scripted-cluster.js';
import { Session } from '../session.js';
import { eventually, expectCode, expectOneWrite, type Fixture, type Scenario } from './scenario.js';

/** The keys of each page. All pages but the last have a continuation token. */
const PAGES: readonly (readonly string[])[] = [[], [], ['ka'], [], ['kb', 'kc', 'kd'], [], ['ke'], []];
const KEYS = PAGES.flat();
const DELETE = { op: 'deletePrefix', prefix: 'k' };
/** How many keys each step of a range delete removes. */
const STEPS = [0, 1000, 0, 7];

interface Paged {
  readonly cluster: ScriptedCluster;
  readonly db: Session;
  /** The scans that were served. */
  readonly queries: ScanQuery[];
}

/** The number of the page that a scan asks for, and how many of its keys were returned already. */
export const positionOf = ({ token }: ScanQuery): [page: number, from: number] =>
  token.length === 0 ? [0, 0] : ([...decodeToken(token)] as [number, number]);

/** A node that stores {@link KEYS}, and serves every scan from {@link PAGES}. */
export const paged = async (fixture: Fixture): Promise<Paged> => {
  const { cluster, db: client } = await fixture.connected(1);
  const db = new Session(client);
  for (const key of KEYS) await db.put(key, key);
  cluster.attempts.length = 0;
  const queries: ScanQuery[] = [];
  cluster.store.scan = async (query) => {
    queries.push(query);
    const [page, from] = positionOf(query);
    const rest = PAGES[page]!.slice(from);
    const keys = rest.slice(0, query.limit || undefined).map((key) => Buffer.from(key));
    const next = keys.length < rest.length ? [page, from + keys.length] : [page + 1, 0];
    const nextToken = next[0]! < PAGES.length ? encodeToken(Uint8Array.from(next)) : NO_TOKEN;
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

/** Serves every range delete in {@link STEPS}. A step's bytes are its number. Step 1 has the largest size. */
const serveSteps = ({ store }: ScriptedCluster): void => {
  const serve = store.txn.bind(store);
  store.txn = async (request) => {
    const { deleteRange } = request.txn;
    if (deleteRange === undefined) return serve(request);
    const at = deleteRange.step?.[0] ?? 0;
    const nextStep = at + 1 < STEPS.length ? new Uint8Array(at === 0 ? 1.75 * 2 ** 20 : 1).fill(at + 1) : undefined;
    return { ok: true, reads: [], writes: [], deleted: STEPS[at]!, nextStep };
  };
};

const stepOf = ({ request }: Attempt): number => request?.txn.deleteRange?.step?.[0] ?? 0;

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
    name: 'a page follows empty and short responses',
    async run(fixture) {
      const { db } = await paged(fixture);
      const page = (limit: number) => db.call({ op: 'page', prefix: 'k', limit });
      const entries = KEYS.map((key) => ({ key }));
      expect(await page(3)).toMatchObject({ entries: entries.slice(0, 3), cursor: expect.any(String) });
      expect(await page(5)).toEqual({ entries: entries.map((entry) => expect.objectContaining(entry)) });
    },
  },
  {
    name: 'each step of a range delete is a write with the whole range, and counts once across retries',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1, { consistency: 'stale' });
      serveSteps(cluster);
      const attemptsAt = (step: number) => cluster.attemptsOf('k').filter((each) => stepOf(each) === step);
      // The first attempt of each step is applied, but its result is lost.
      cluster.script = async (attempt) => {
        if (attemptsAt(stepOf(attempt)).length > 1) return 'serve';
        await cluster.applyTxn(attempt.request!);
        return 'COMMIT_TIMEOUT';
      };
      const request = { op: 'deleteRange', prefix: 'k', after: 'ka', end: 'kz' };
      expect(await new Session(db).call(request)).toEqual({ deleted: 1007 });
      for (const step of STEPS.keys()) expectOneWrite(attemptsAt(step));
      for (const { kind, request } of cluster.attemptsOf('k')) {
        const { start, startExclusive, end, endInclusive } = request!.txn.deleteRange!;
        const bounds = [start, end].map((bound) => Buffer.from(bound!).toString());
        expect([kind, bounds, startExclusive, endInclusive]).toEqual(['write', ['ka', 'kz'], true, false]);
      }
    },
  },
  {
    name: 'a prefix delete that fails reports the count of its earlier steps, and sends no further one',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(1);
      serveSteps(cluster);
      for (const code of ['CORRUPTION', 'OUTCOME_UNKNOWN'] as const) {
        cluster.script = (attempt) => (stepOf(attempt) === 2 ? code : 'serve');
        expect((await db.send(DELETE)).error).toMatchObject({ code, deleted: 1000 });
      }
      expect(cluster.attempts.map(stepOf)).not.toContain(3);
    },
  },
  {
    name: 'a cancellation stops a scan, count or prefix delete in progress',
    needs: 'cancellation',
    async run(fixture) {
      const { cluster, db } = await paged(fixture);
      const serve = cluster.store.scan;
      const stuck = new Set<string>();
      cluster.store.scan = (query) => {
        if (positionOf(query)[0] !== 4) return serve(query);
        stuck.add(Buffer.from(query.prefix).toString());
        return new Promise(() => {});
      };
      for (const request of [
        { op: 'scan', prefix: 's', keysOnly: true },
        { op: 'count', prefix: 'c' },
      ]) {
        const error = await cancelWhen(db.client, request, () => stuck.has(request.prefix));
        expect(error, request.op).toMatchObject({ code: 'CANCELLED' });
      }

      serveSteps(cluster);
      cluster.script = (attempt) => (stepOf(attempt) === 2 ? 'ignore' : 'serve');
      const steps = () => cluster.attempts.map(stepOf);
      // As for a single write, Go and Java report the unknown outcome rather than the cancellation.
      const error = await cancelWhen(db.client, DELETE, () => steps().includes(2));
      expect(['CANCELLED', 'OUTCOME_UNKNOWN']).toContain(error?.code);
      expect(steps()).not.toContain(3);
    },
  },
  {
    name: 'a prefix delete accepts the empty prefix only with its option',
    async run(fixture) {
      const { cluster, db: client } = await fixture.connected(1);
      const db = new Session(client);
      const prefixes = () =>
        new Set(cluster.attempts.flatMap(({ key, request }) => (request?.txn.deleteRange ? [key] : [])));
      for (const wrong of [{ prefix: '' }, { prefix: '', all: false }, { prefix: 'k'.repeat(1025) }]) {
        await db.fails({ ...DELETE, ...wrong }, 'INVALID_ARGUMENT');
      }
      await db.call({ ...DELETE, all: true });
      expect(prefixes()).toEqual(new Set(['k']));
      await db.call({ ...DELETE, prefix: '', all: true });
      expect(prefixes()).toEqual(new Set(['k', '']));
    },
  },
];
