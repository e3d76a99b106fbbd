// Whom contended callback transactions delay (docs/rules.md, 21), on a real node in virtual time.
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { utf8 } from '../core/fixture.js';
import { TransactCluster } from './transact-cluster.js';

let cluster: TransactCluster;

beforeAll(async () => {
  cluster = await TransactCluster.start(1, 3);
});
afterAll(() => cluster.close());
// Idle queues are dropped.
afterEach(() => cluster.clock.advanceAsync(2_100));

/** Reads something first, and then rewrites a key after a pause. */
const change =
  (first, key, pauseMs = 0) =>
  async (tx) => {
    await first(tx);
    await tx.get(key);
    if (pauseMs > 0) await cluster.sleep(pauseMs);
    tx.put(key, '');
  };
const nothing = () => {};
const getSettings = (tx) => tx.get('settings');
const countSettings = (tx) => tx.count({ prefix: 'settings:' });

/** The longest call of one caller while eight others repeat theirs, in units of its duration without them. */
const slowdown = async (contender, call, forMs = 3_000) => {
  const aloneMs = await cluster.timed(call);
  const contenders = cluster.repeat(8, forMs, contender);
  await cluster.clock.advanceAsync(forMs / 2);
  let longestMs = 0;
  for (let i = 0; i < 5; i++) {
    longestMs = Math.max(longestMs, await cluster.timed(call));
    await cluster.clock.advanceAsync(forMs / 20);
  }
  return { ratio: longestMs / aloneMs, ...(await cluster.settle(contenders)) };
};

describe.each(['current', 'released', 'rest'])('a %s client', (kind) => {
  test.each([getSettings, countSettings].slice(0, kind === 'rest' ? 1 : 2))(
    'is not delayed by slow transactions with which it only shares its first read (%#)',
    async (first) => {
      const transact = cluster.client(kind);
      const contenders = cluster.repeat(8, 2_500, () => transact(change(first, 'order', 300)));
      const others = () => cluster.repeat(1, 2_400, () => transact(change(first, 'cart', 50)));
      const beside = (await cluster.settle(others())).tookMs.length;
      expect((await cluster.settle(contenders)).failures).toEqual([]);
      expect(beside / (2_400 / (await cluster.timed(() => transact(change(first, 'cart', 50)))))).toBeGreaterThan(0.95);
    },
  );

  test('is not delayed by functions that lose to plain writes', async () => {
    const transact = cluster.client(kind);
    const writer = cluster.repeat(1, 1_500, () => cluster.write('busy').then(() => cluster.sleep(20)));
    const loser = () => transact(change(getSettings, 'busy', 60));
    const { ratio } = await slowdown(loser, () => transact(getSettings), 1_400);
    await cluster.settle(writer);
    expect(ratio).toBeLessThan(1.1);
  });

  test('commits transfers among five keys in few runs, and none gives up', async () => {
    const transact = cluster.client(kind);
    const transfer = () => {
      const keys = cluster.rng.shuffle([...'abcde']).slice(0, 2);
      return transact(async (tx) => {
        await tx.getMany(keys);
        for (const key of keys) tx.put(key, '');
      });
    };
    cluster.runs = 0;
    const { tookMs, failures } = await cluster.settle(cluster.repeat(64, 700, transfer));
    expect(failures).toEqual([]);
    expect(cluster.runs / tookMs.length).toBeLessThan(3);
  });
});

test('a function that only reads the keys of queued transactions finishes in its sixth run', async () => {
  const [writer, reader] = [cluster.client(), cluster.client()];
  const keys = [...'uvwxyz'];
  const writers = cluster.repeat(8, 3_000, () => {
    const [from, to] = cluster.rng.shuffle(keys);
    return writer(change((tx) => tx.get(from), to, 5));
  });
  await cluster.clock.advanceAsync(500);
  let runs = 0;
  const readAll = async (tx) => {
    runs++;
    for (const key of keys) await tx.get(key).then(() => cluster.sleep(30));
  };
  await cluster.timed(() => reader(readAll));
  await cluster.settle(writers);
  expect(runs).toBe(6);
});

test('a first run does not wait for slow transactions on its own key', async () => {
  const transact = cluster.client();
  const contender = () => transact(change(nothing, 'order', 300));
  const { ratio, failures } = await slowdown(contender, () => transact((tx) => tx.get('order')), 4_000);
  expect([ratio < 1.1, failures]).toEqual([true, []]);
});

test('a client without conflicts does not wait for quick transactions on its key', async () => {
  const [contenders, reader] = [cluster.client(), cluster.client()];
  const contender = () => contenders(change(nothing, 'order', 20));
  const { ratio } = await slowdown(contender, () => reader((tx) => tx.get('order')), 1_000);
  expect(ratio).toBeLessThan(1.1);
});

test('slow transactions queue by the key that conflicts, whatever they read first', async () => {
  const transact = cluster.client();
  const call = (caller) => transact(change((tx) => tx.get(`user:${caller}`), 'order', 100));
  cluster.runs = 0;
  const { tookMs, failures } = await cluster.settle(cluster.repeat(16, 5_000, call));
  expect(failures).toEqual([]);
  expect(tookMs.at(-1)).toBeLessThan(3_000);
  expect(cluster.runs / tookMs.length).toBeLessThan(3.5);
});

test.each([1, 3])('a slightly faster client does not starve the others (nodes: %i)', async (size) => {
  const nodes = size === 1 ? cluster : await TransactCluster.start(size, 3);
  const [low, high] = [1, 3].map((group) => [...'abcdefghijklmnop'].find((key) => nodes.groupOf(utf8(key)) === group));
  const clients = Array.from({ length: 8 }, () => nodes.client());
  const transfer = (caller) =>
    clients[caller](async (tx) => {
      await tx.getMany([low, high]);
      await nodes.sleep(caller === 0 ? 90 : 120);
      for (const key of [low, high]) tx.put(key, '');
    });
  const { tookMs, failures } = await nodes.settle(nodes.repeat(8, 5_000, transfer));
  if (nodes !== cluster) nodes.close();
  expect(failures).toEqual([]);
  expect(tookMs.at(-1)).toBeLessThan(3_000);
});

describe('contending transactions that first read a key of another leader', () => {
  let nodes: TransactCluster;
  let [settings, order, cart] = ['', '', ''];
  beforeAll(async () => {
    nodes = await TransactCluster.start(3, 3);
    [settings, order, cart] = [
      nodes.keyOn('n1'),
      ...['order', 'cart'].map((it) => nodes.keyOn('n2', (i) => `{${it}${i}}`)),
    ];
  });
  afterAll(() => nodes.close());
  afterEach(async () => {
    vi.restoreAllMocks();
    await nodes.clock.advanceAsync(3_100);
  });

  /** The first caller is a little faster. Without a queue, it would win for as long as it runs. */
  const compete = (callers, key, pauseMs, read = (tx) => tx.get(key)) => {
    const transact = nodes.client();
    return nodes.repeat(callers, 5_000, (caller) =>
      transact(async (tx) => {
        await tx.get(settings);
        await read(tx);
        await nodes.sleep(caller === 0 ? 0.8 * pauseMs : pauseMs);
        tx.put(key, '');
      }),
    );
  };

  test.each([
    ['key', (tx) => tx.get(order)],
    ['range', (tx) => tx.count({ prefix: order })],
  ])('queue at the %s that conflicts', async (_, read) => {
    const { tookMs } = await nodes.settle(compete(8, `${order}${_ === 'range' ? ':1' : ''}`, 120, read));
    expect(tookMs.at(-1)).toBeLessThan(3_000);
  });

  test('keep their own queues if a transaction sometimes changes that key', async () => {
    const transact = nodes.client();
    const edit = () => nodes.sleep(1_200).then(() => transact(change(nothing, settings)));
    const all = Promise.all([compete(8, order, 120), compete(3, cart, 40), nodes.repeat(1, 5_000, edit)]);
    const [slow, quick] = await nodes.settle(all);
    expect(slow.tookMs.at(-1)).toBeLessThan(3_000);
    expect(quick.tookMs.at(-1)).toBeLessThan(1_500);
  });

  /** Each caller reads its own key, which that node leads, and updates `order`. The second is a little faster. */
  const update = async (leaders: string[], work, forMs = 1_500) => {
    const own = leaders.map((id, caller) => nodes.keyOn(id, (i) => `user:${caller}:${i}`));
    const clients = leaders.map(() => nodes.client());
    const runs: number[] = [];
    const call = (caller) => {
      const at = runs.push(0) - 1;
      return clients[caller](async (tx) => {
        runs[at]++;
        await work(tx, own[caller]);
        await nodes.sleep(caller === 1 ? 45 : 60);
        tx.put(order, '');
      });
    };
    const { tookMs, failures } = await nodes.settle(nodes.repeat(leaders.length, forMs, call));
    expect(failures).toEqual([]);
    return { mean: runs.reduce((sum, each) => sum + each) / runs.length, most: Math.max(...runs), tookMs };
  };
  const SPREAD = ['n1', 'n3', 'n2', 'n1', 'n2', 'n3'];
  const getBoth = (tx, own) => tx.get(own).then(() => tx.get(order));
  const queueCalls = () =>
    Object.values(nodes.nodes).flatMap(({ parts }) =>
      ['enter', 'giveWay', 'finish', 'announce'].map((name) => vi.spyOn(parts.txnViews.calls, name).mock.calls),
    );

  test.each([
    ['read their key first', getBoth],
    ['read both keys at once, and write both', (tx, own) => tx.getMany([own, order]).then(() => tx.put(own, ''))],
  ])('need as few runs wherever their own keys are, if they %s', async (_, work) => {
    const together = await update(new Array(6).fill('n2'), work);
    await nodes.clock.advanceAsync(3_100);
    const spread = await update(SPREAD, work);
    expect(spread.mean / together.mean).toBeLessThan(1.2);
    expect(spread.most).toBeLessThan(10);
  });

  test('cause no call of admission control without a conflict', async () => {
    const calls = queueCalls();
    for (const id of ['n1', 'n2', 'n3']) expect((await update([id], getBoth, 100)).most).toBe(1);
    expect(calls.flat()).toEqual([]);
  });

  test('commit without permits if the calls to their queue fail', async () => {
    const { calls } = nodes.nodes.n2.parts.txnViews;
    for (const name of ['enter', 'giveWay']) vi.spyOn(calls, name).mockRejectedValue(new Error('Refused.'));
    await update(SPREAD, getBoth, 300);
    expect(calls.enter).toHaveBeenCalled();
  });

  // This comes last, because it moves a leader.
  test('stop waiting for a hanging member when their key has a new leader', async () => {
    const enter = vi.spyOn(nodes.nodes.n2.parts.txnViews.calls, 'enter').mockReturnValue(new Promise(() => {}));
    const transact = nodes.client();
    const updating = nodes.repeat(2, 1, () => transact((tx) => getBoth(tx, settings).then(() => tx.put(order, ''))));
    await nodes.until(() => enter.mock.calls.length > 0);
    await nodes.moveLeader(nodes.groupOf(utf8(order)), 'n3');
    const { tookMs, failures } = await nodes.settle(updating);
    expect([failures, tookMs.at(-1) < 1_000]).toEqual([[], true]);
  });
});
