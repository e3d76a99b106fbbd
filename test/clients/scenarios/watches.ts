// "Resuming" in docs/watch.md.
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import type { Change } from '../../../packages/norikv-server/src/domain/watch/change.js';
import type { ChangeBatch } from '../../../packages/norikv-server/src/ports/change-feed.js';
import type { Reaction } from '../scripted-cluster.js';
import { change } from '../scripted-watches.js';
import { type Batch, Session, type Watch } from '../session.js';
import { eventually, type Fixture, range, SCENARIO_TIMEOUT_MS, type Scenario } from './scenario.js';

/** No stream is silent for long enough to count as lost. */
const PATIENT = { progressIntervalMs: 60_000 };
const TRANSIENT = [
  ...(['UNAVAILABLE', 'NOT_LEADER', 'QUORUM_UNAVAILABLE'] as const),
  ...(['RESOURCE_EXHAUSTED', 'DEADLINE_EXCEEDED', 'CANCELLED'] as const),
];

const interruption = (cursor?: string): Batch => ({
  ...{ changes: [], synced: false, reset: false, unreachableGroups: 0 },
  ...(cursor && { cursor }),
});

const keysOf = (changes: readonly { readonly key: string }[]): string[] => changes.map(({ key }) => key);

/** A watch that starts at its call may resume on a second stream at its first read. Faults must meet that one. */
class ScriptedSession extends Session {
  override async started(options: object) {
    const watch = await super.started(options);
    if (!('initial' in options || 'cursor' in options) && !watch.batches[0]!.synced) {
      await watch.until(({ synced }) => synced);
      watch.batches.shift();
    }
    return watch;
  }
}

const connected = async (fixture: Fixture, nodes: number) => {
  const { cluster, db } = await fixture.connected(nodes);
  return { cluster, watches: cluster.watches, db: new ScriptedSession(db) };
};

/**
 * Freezes the leader while it serves two watches, and publishes a change that only the other node can deliver. The
 * watch that is not synced must stay. That also shows that no keepalive has closed the connection.
 */
const freezeWatchedNode = async (fixture: Fixture) => {
  const { cluster, watches, db } = await connected(fixture, 2);
  const [frozen, other] = cluster.nodes;
  watches.script = ({ node, feed }) => {
    if (node !== frozen) return 'UNAVAILABLE';
    if (!feed.query.initial) return 'serve';
    feed.push({ changes: [change('first')], reset: true, synced: false });
    return 'ignore';
  };
  const watch = await db.started(PATIENT);
  const loading = await db.watch({ ...PATIENT, initial: true });
  await loading.until(({ reset }) => reset);
  loading.until(({ synced }) => synced).catch(() => {});
  const before = watches.streams.length;
  watches.script = () => 'serve';
  frozen!.link.mode = 'held';
  watches.publish(change('missed'));
  const expectMove = async (): Promise<void> => {
    expect(keysOf(await watch.through('missed'))).toEqual(['missed']);
    await sleep(200);
    expect(watches.streams.slice(before).filter(({ feed }) => feed.query.initial)).toEqual([]);
  };
  return { cluster, db, other: other!, moved: expectMove() };
};

export const WATCH_FAULTS: readonly Scenario[] = [
  {
    name: 'a watch reports each interruption once, and resumes from its cursor',
    async run(fixture) {
      const { cluster, watches, db } = await connected(fixture, 2);
      const watch = await db.started(PATIENT);
      const refusals: Reaction[] = [];
      watches.script = () => refusals.pop() ?? 'serve';
      const faults = [
        ...TRANSIENT.map((code) => () => watches.end(code)),
        () => {
          refusals.push('UNAVAILABLE', 'RESOURCE_EXHAUSTED');
          for (const { link } of cluster.nodes) link.reset();
        },
      ];
      for (const [at, fault] of faults.entries()) {
        fault();
        watches.publish(change(`${at}`));
        const batches = await watch.until(({ changes }) => changes.length > 0);
        expect(batches.filter(({ synced }) => !synced)).toEqual([interruption(`${at}`)]);
        expect(watches.streams.at(-1)!.feed.query.cursor).toBe(`${at}`);
      }
      expect(keysOf(watch.changes)).toEqual(faults.map((_, at) => `${at}`));
    },
  },
  {
    name: 'a watch leaves a silent node for another',
    async run(fixture) {
      const { watches, db } = await connected(fixture, 2);
      const watch = await db.started({ progressIntervalMs: 200 });
      const silent = watches.streams.at(-1)!;
      watches.script = ({ node }) => (node === silent.node ? 'ignore' : 'serve');
      watches.silence();
      watches.publish(change('missed'));
      expect(keysOf(await watch.through('missed'))).toEqual(['missed']);
      expect(watch.batches).toContainEqual(interruption('0'));
      await watch.close();
      await eventually(() => expect(watches.streams.filter(({ feed }) => !feed.closed)).toEqual([]));
    },
  },
  {
    name: 'a watch leaves a node that a call has found frozen',
    async run(fixture) {
      const { cluster, db, moved } = await freezeWatchedNode(fixture);
      let isOver = false;
      // A client that prefers the other node must try the frozen one too.
      cluster.script = () => (isOver ? 'serve' : 'UNAVAILABLE');
      await Promise.all([moved.finally(() => (isOver = true)), db.get('a')]);
    },
  },
  {
    name: 'the watch of an idle client leaves a frozen leader after the election',
    needs: 'cluster views',
    async run(fixture) {
      const { cluster, other, moved } = await freezeWatchedNode(fixture);
      cluster.elect(other);
      await moved;
    },
  },
  {
    name: 'only the first batch of a watch has a deadline',
    async run(fixture) {
      const cluster = await fixture.cluster(1);
      const { watches } = cluster;
      // A busy machine needs a longer timeout to connect.
      const start = async (timeoutMs: number): Promise<{ db: Session; watch: Watch }> => {
        const db = new Session(await fixture.connect(cluster.endpoints, { timeoutMs }));
        return db.started(PATIENT).then(
          (watch) => ({ db, watch }),
          (error) => (timeoutMs < SCENARIO_TIMEOUT_MS / 8 ? start(2 * timeoutMs) : Promise.reject(error)),
        );
      };
      const { db, watch } = await start(500);
      watches.script = ({ feed }) => (feed.query.initial ? 'ignore' : 'UNAVAILABLE');
      watches.end('UNAVAILABLE');
      watches.publish(change('a'));
      const outlast = async () => {
        const failing = await Promise.all([true, false].map((initial) => db.watch({ ...PATIENT, initial })));
        await Promise.all(failing.map((each) => each.fails('UNAVAILABLE', 'DEADLINE_EXCEEDED')));
        watches.script = () => 'serve';
      };
      await Promise.all([watch.through('a'), outlast()]);
    },
  },
  {
    name: 'an interrupted initial state continues from its last resume, which is never reported as a cursor',
    async run(fixture) {
      const { watches, db } = await connected(fixture, 2);
      const responses: Record<string, Partial<ChangeBatch>[]> = {
        '': [{ changes: [change('a')], reset: true, resume: 'a' }, { resume: 'past a' }],
        'past a': [{ changes: [change('b')], cursor: 'complete' }],
      };
      watches.script = ({ feed }) => {
        for (const response of responses[feed.query.cursor] ?? []) feed.push({ synced: false, ...response });
        return 'ignore';
      };
      const watch = await db.watch({ ...PATIENT, initial: true });
      await watch.until(({ resume }) => resume === 'past a');
      watches.end('UNAVAILABLE');
      await watch.through('b');
      expect(
        watch.batches.map(({ changes, cursor, resume, reset }) => [keysOf(changes), cursor, resume, reset]),
      ).toEqual([
        [['a'], undefined, 'a', true],
        [[], undefined, 'past a', false],
        [[], undefined, 'past a', false],
        [['b'], 'complete', undefined, false],
      ]);
    },
  },
  {
    name: 'a saved initial state starts over, also without initial, if a reset has voided its resume',
    async run(fixture) {
      const { watches, db } = await connected(fixture, 2);
      watches.publish(change('a'));
      watches.script = ({ feed }) => {
        feed.push({ synced: false, reset: true });
        return 'ignore';
      };
      const watch = await db.started({ ...PATIENT, cursor: 'saved' });
      watches.script = ({ feed }) => (feed.query.cursor === '' ? 'serve' : 'COMPACTED');
      watches.end('UNAVAILABLE');
      const batches = await watch.until(({ cursor }) => cursor !== undefined);
      expect(batches.at(-1)).toMatchObject({ reset: true, changes: [{ key: 'a' }] });
    },
  },
  {
    name: 'an interrupted initial state without a resume starts over',
    async run(fixture) {
      const { watches, db } = await connected(fixture, 2);
      watches.publish(change('a'), change('b'));
      watches.script = ({ feed }) => {
        feed.push({ changes: [change('deleted')], reset: true, synced: false });
        return 'ignore';
      };
      const watch = await db.started({ ...PATIENT, initial: true });
      watches.script = () => 'serve';
      watches.end('UNAVAILABLE');
      await watch.through('b');
      const [partial, ...later] = watch.batches;
      expect(partial).toEqual({
        ...interruption(),
        reset: true,
        changes: [expect.objectContaining({ key: 'deleted' })],
      });
      expect(later).toEqual([interruption(), expect.objectContaining({ reset: true, cursor: '1', synced: true })]);
      expect(keysOf(watch.changes)).toEqual(['deleted', 'a', 'b']);
    },
  },
  {
    name: 'a watch asks for parts only with partial, and reports whole, also at an interruption',
    async run(fixture) {
      const { watches, db } = await connected(fixture, 1);
      const watch = await db.started(PATIENT);
      await db.started({ ...PATIENT, partial: true });
      const open = () => watches.streams.filter(({ feed }) => !feed.closed);
      await eventually(() => expect(open().map(({ feed }) => feed.query.partial === true)).toEqual([false, true]));
      const { feed } = open()[0]!;
      for (const whole of [false, true]) feed.push({ cursor: '1', whole });
      await watch.until(({ whole }) => whole === true);
      watches.end('UNAVAILABLE');
      expect(await watch.next()).toEqual({ ...interruption('1'), whole: true });
    },
  },
  {
    name: 'a watch skips unknown kinds of change, and responses that say nothing new',
    async run(fixture) {
      const { watches, db } = await connected(fixture, 1);
      const watch = await db.started(PATIENT);
      const unknown = change('unknown', { kind: 'future' as Change['kind'], expiresAtMs: 1 });
      const last = change('last', { version: { term: 2, index: 3 }, expiresAtMs: 4_000 });
      const states = [
        { cursor: '1', synced: true, unreachableGroups: 0 },
        { cursor: '1', synced: false, unreachableGroups: 0 },
        { cursor: '1', synced: false, unreachableGroups: 2 },
      ];
      const { feed } = watches.streams.at(-1)!;
      for (const state of [{ cursor: '0' }, ...states.flatMap((each) => [each, each])]) feed.push(state);
      feed.push({ changes: [unknown, last], cursor: '2' });
      expect(await watch.through('last')).toEqual([
        { kind: 'put', key: 'last', value: 'last', version: '2.3', expiresAtMs: 4_000 },
      ]);
      expect(watch.batches.slice(1, -1)).toEqual(states.map((state) => ({ ...state, changes: [], reset: false })));
    },
  },
  {
    name: 'a watch fails with COMPACTED or another permanent error, also when it resumes',
    async run(fixture) {
      const { watches, db } = await connected(fixture, 2);
      for (const code of ['COMPACTED', 'PERMISSION_DENIED', 'INVALID_ARGUMENT'] as const) {
        watches.script = () => 'serve';
        const ended = await db.started(PATIENT);
        watches.end(code);
        await ended.fails(code);
        const resumed = await db.started({ ...PATIENT, initial: true });
        watches.script = ({ feed }) => (feed.query.cursor === '' ? 'serve' : code);
        watches.end('UNAVAILABLE');
        await resumed.fails(code);
      }
    },
  },
  {
    name: 'a watch never reads from a foreign node, and waits for its own cluster',
    async run(fixture) {
      const { cluster, watches, db } = await connected(fixture, 2);
      const foreign = await fixture.cluster(1);
      const watch = await db.started(PATIENT);
      const replaced = watches.streams.at(-1)!.node;
      // The client returns to the foreign node in between.
      const refusals = range(3).map((): Reaction => 'UNAVAILABLE');
      watches.script = () => refusals.pop() ?? 'serve';
      watches.silence();
      replaced.replaceWith(foreign.nodes[0]!);
      cluster.elect(cluster.nodes.find((node) => node !== replaced)!);
      foreign.watches.publish(change('foreign'));
      watches.publish(change('own'));
      expect(keysOf((await watch.until(({ changes }) => changes.length > 0)).at(-1)!.changes)).toEqual(['own']);
      expect(foreign.watches.streams).toEqual([]);
    },
  },
  {
    name: 'a watch that is not read stops its stream, and blocks neither operations nor other watches',
    async run(fixture) {
      const { watches, db } = await connected(fixture, 1);
      const stalled = await db.started(PATIENT);
      const { feed } = watches.streams.at(-1)!;
      watches.silence();
      const other = await db.started(PATIENT);
      // Far more than the buffers of sockets and HTTP/2 hold.
      const [batches, value] = [1024, new Uint8Array(256 * 1024)];
      for (const i of range(batches)) feed.push({ changes: [change(`${i}`, { value })], cursor: `stalled ${i}` });
      for (let round = 0, unchanged = 0; unchanged < 3; round++) {
        const { taken } = feed;
        await db.put('a', 'a');
        watches.publish(change(`${round}`));
        await other.through(`${round}`);
        unchanged = feed.taken === taken ? unchanged + 1 : 0;
      }
      expect(feed.taken).toBeLessThan(batches);
      expect(keysOf(await stalled.through('1'))).toEqual(['0', '1']);
      await stalled.close();
    },
  },
];
