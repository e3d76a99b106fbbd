// Watches that continue on another node: within their initial state, and far behind. Real nodes in virtual time.
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { decodeCursor, encodeCursor } from '../../src/core/watch/cursor.js';
import { around } from './split-steps.js';
import { VirtualCluster } from './virtual-cluster.js';
import { keyLedBy, put, remove, syncedWatcher, Watcher, write } from './watcher.js';

/** About five fit into a page. */
const LARGE = 'x'.repeat(200_000);
const ROWS = Array.from({ length: 20 }, (_, i) => `row:${10 + i}`);
const LOAD = { keys: ['a', 'b'], prefixes: ['row:', 'z'], initial: true };
let cluster: VirtualCluster;

beforeAll(async () => {
  cluster = new VirtualCluster(3, 3, { leaderPlacement: 'spread', historyBytes: 2 ** 26 });
  await cluster.bootstrap();
  await write(cluster, 'n1', put('a'), put('b'), put('z1'), ...ROWS.map((key) => put(key, LARGE)));
}, 60_000);
afterAll(() => cluster.close());

const loadBatches = async (nodeId: string, cursor: string, count: number): Promise<Watcher> => {
  const watcher = new Watcher(cluster, nodeId, { ...LOAD, initial: cursor === '', cursor }, count);
  await cluster.until(() => watcher.batches.length === count || watcher.error !== undefined, 10);
  watcher.feed.close();
  return watcher;
};

const keysOf = ({ changes }: Watcher): string[] => changes.map((change) => change.split(' ')[1]);

test('an initial state continues on another node after every batch, with each key once (rule 15)', async () => {
  const steps = [await loadBatches('n1', '', 1)];
  while (steps.at(-1).last.cursor === '') {
    steps.push(await loadBatches(`n${1 + (steps.length % 3)}`, steps.at(-1).last.resume, 1));
  }
  expect(steps.flatMap(keysOf)).toEqual(['a', 'b', ...ROWS, 'z1']);
  expect(steps.map(({ last }) => last.reset)).toEqual(steps.map((_, at) => at === 0));
  expect([steps.length > 5, steps.at(-1).last.resume]).toEqual([true, undefined]);
}, 30_000);

test('a continued initial state has the changes of delivered and of outstanding keys', async () => {
  const first = await loadBatches('n1', '', 2);
  await write(cluster, 'n1', remove(ROWS[0]), put(ROWS[19], 'new'), put('a', 'new'));
  const second = await syncedWatcher(cluster, 'n2', { ...LOAD, cursor: first.last.resume });
  const fresh = await syncedWatcher(cluster, 'n3', LOAD);
  second.batches.unshift(...first.batches);
  expect(second.batches.filter(({ reset }) => reset)).toHaveLength(1);
  expect(second.state).toEqual(fresh.state);
  for (const { feed } of [second, fresh]) feed.close();
}, 30_000);

test.each([
  ['another cluster', () => ({ clusterId: new Uint8Array(16) })],
  ['another log', ({ positions }) => ({ positions: positions.map((each) => ({ ...each, term: each.term + 1 })) })],
  ['other groups', ({ positions }) => ({ positions: positions.slice(1), starts: undefined })],
])(
  'an initial state from %s starts over with a reset',
  async (_, change) => {
    const cursor = decodeCursor((await loadBatches('n1', '', 2)).last.resume);
    const watcher = await syncedWatcher(cluster, 'n2', {
      ...LOAD,
      cursor: encodeCursor({ ...cursor, ...change(cursor) }),
    });
    watcher.feed.close();
    expect(watcher.batches.some(({ reset }) => reset)).toBe(true);
    expect(Object.keys(watcher.state)).toEqual(expect.arrayContaining(['a', 'b', ...ROWS.slice(1), 'z1']));
  },
  30_000,
);

test('a watch that is far behind reads most changes from the replica of its own node', async () => {
  const key = keyLedBy(cluster, 'n1');
  const start = await syncedWatcher(cluster, 'n2', { keys: [key] });
  start.feed.close();
  for (let i = 0; i < 12; i++) await write(cluster, 'n1', put(key, LARGE));
  await cluster.clock.advanceAsync(5000);
  const entries = { n1: 0, n2: 0 };
  for (const id of ['n1', 'n2']) {
    const { history } = cluster.nodes[id].parts.opened.store;
    around(history, 'read', async (read) => {
      const found = await read();
      entries[id] += found.length;
      return found;
    });
  }
  const watcher = await syncedWatcher(cluster, 'n2', { keys: [key], cursor: start.last.cursor });
  onTestFinished(() => watcher.feed.close());
  expect(watcher.changes).toHaveLength(12);
  expect(entries.n2).toBeGreaterThan(2 * entries.n1);
}, 30_000);
