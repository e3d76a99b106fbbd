// The clients of a node whose links to its peers fall silent, in virtual time.
import { afterEach, expect, test } from 'vitest';
import { utf8 } from '../core/fixture.js';
import { isReady, VirtualCluster } from './virtual-cluster.js';

const GROUPS = [1, 2, 3];
const RETRY_MS = 10;

let cluster: VirtualCluster;
let keys: string[];
/** It leads the first group. */
let leader: string;
let others: string[];
let sequence = 0;

afterEach(() => cluster.close());

const now = () => cluster.clock.monotonic();
const pass = (ms: number) => cluster.clock.advanceAsync(ms);
const sleep = (ms: number) => new Promise<void>((resolve) => cluster.clock.setTimer(ms, resolve));
const terms = () =>
  Object.values(cluster.nodes).map(({ parts }) => GROUPS.map((id) => parts.opened.log.leaderTerm(id)));

const start = async (leaderPlacement: 'gather' | 'spread' = 'gather'): Promise<void> => {
  cluster = new VirtualCluster(3, GROUPS.length, { leaderPlacement });
  await cluster.bootstrap();
  const { nodes } = cluster;
  const candidates = Array.from({ length: 100 }, (_, i) => `key{${i}}`);
  keys = GROUPS.map((id) => candidates.find((key) => nodes.n1.parts.router.groupOf(utf8(key)) === id));
  await cluster.put('n1', keys);
  await pass(3_000);
  leader = Object.keys(nodes).find((id) => nodes[id].parts.opened.store.leads(1));
  others = Object.keys(nodes).filter((id) => id !== leader);
};

/** One attempt through a node. Resolves with `OK` or the error's code. */
type Attempt = (via: string) => Promise<string>;

const sinkOf = (done: (code: string) => void) => {
  const ok = () => done('OK');
  return { value: ok, absent: ok, written: ok, failed: (_tag, { code }) => done(code) };
};
const getOf =
  (key: string): Attempt =>
  (via) =>
    new Promise((done) => cluster.nodes[via].forwarder.get(utf8(key), 'lease', now() + 10_000, sinkOf(done), 0));
const putOf = (key: string, ifAbsent = false): Attempt => {
  const [startMs, own] = [now(), ++sequence];
  const operations = [{ kind: 'put', key: utf8(key), value: utf8(''), tag: 0, ttlMs: 0, ifAbsent }];
  return (via) =>
    new Promise((done) => {
      const identity = { clientId: 'ab'.repeat(16), sequence: own, floor: 1, ageMs: Math.round(now() - startMs) };
      const request = { operations, identity, deadlineMs: now() + 10_000, sink: sinkOf(done), cancelled: false };
      cluster.nodes[via].forwarder.write(request);
    });
};

/** Keeps puts and gets of every group going. Like the SDKs, each leaves its node only if that reports no quorum. */
const startClients = (first: string) => {
  const seen = { gapMs: 0, errors: new Set<string>() };
  let isRunning = true;
  const repeat = async (next: () => Attempt): Promise<void> => {
    let via = first;
    for (let lastMs = now(); isRunning; lastMs = now()) {
      const attempt = next();
      for (let code = await attempt(via); code !== 'OK'; code = await attempt(via)) {
        seen.errors.add(code);
        if (code === 'QUORUM_UNAVAILABLE') via = others[0];
        await sleep(RETRY_MS);
      }
      await sleep(RETRY_MS);
      seen.gapMs = Math.max(seen.gapMs, now() - lastMs);
    }
  };
  const loops = keys.flatMap((key) => [repeat(() => putOf(key)), repeat(() => getOf(key))]);
  return async () => {
    isRunning = false;
    await cluster.settle(Promise.all(loops));
    return { gapMs: Math.round(seen.gapMs), errors: [...seen.errors].sort() };
  };
};

test.each([
  ['gather', 300],
  ['gather', 570],
  ['spread', 420],
] as const)('the clients of an isolated leader resume on another node: %s, after %i ms', async (placement, ms) => {
  await start(placement);
  const stop = startClients(leader);
  await pass(ms);
  cluster.partition(leader, others);
  await pass(500);
  const { gapMs, errors } = await stop();
  if (process.env.NORI_VERBOSE) console.log(placement, `${gapMs} ms`);
  expect(gapMs).toBeLessThanOrEqual(1_350);
  expect(errors).toEqual(['COMMIT_TIMEOUT', 'QUORUM_UNAVAILABLE']);
});

test('an isolated leader reports truthful outcomes, and refuses requests until it hears from a peer', async () => {
  await start();
  // The followers get the entry, but their acknowledgements are lost.
  for (const id of others) cluster.wires.hold(id, leader, 12_000);
  const [appended, refused] = [putOf(`${keys[0]}a`, true), putOf(`${keys[0]}b`, true)];
  const first = appended(leader);
  await pass(20);
  for (const id of others) cluster.wires.hold(leader, id, 12_000);
  expect(await cluster.settle(first)).toBe('COMMIT_TIMEOUT');
  // A client returns to a node that is ready.
  do {
    const startMs = now();
    expect(await cluster.settle(refused(leader))).toBe('QUORUM_UNAVAILABLE');
    expect(now() - startMs).toBeLessThan(50);
    await pass(500);
  } while (isReady(cluster.nodes[leader]));
  expect(await cluster.keys(others[0])).toEqual([...keys, `${keys[0]}a`].sort());
  expect(await cluster.settle(appended(others[0]))).toBe('OK');

  await cluster.until(() => isReady(cluster.nodes[leader]));
  expect(await cluster.settle(refused(leader))).toBe('OK');
});

test('short faults and long links fail no request and depose no leader', async () => {
  await start();
  const before = terms();
  const stop = startClients(leader);
  const pause = async (ids: string[], ms: number): Promise<void> => {
    for (const id of ids) cluster.nodes[id].freeze();
    await pass(ms);
    for (const id of ids) cluster.nodes[id].resume();
    await pass(330);
  };
  for (const ids of [others, [leader], others]) await pause(ids, 500);
  await pause([others[0]], 1_500);
  // Each process finds that its peers have owed it a frame for long.
  for (const id of others) cluster.nodes[id].freeze();
  await pass(110);
  await pause([leader, ...others], 3_000);
  for (const id of others) cluster.net.reset(leader, id);
  await pass(1_200);
  cluster.wires.quality = { delayMaxMs: 200 };
  await pass(2_000);
  expect((await stop()).errors).toEqual([]);
  expect(terms()).toEqual(before);
});

test('a follower holds requests through the election after its leader is isolated', async () => {
  await start();
  const stop = startClients(others[1]);
  await pass(300);
  cluster.partition(leader, others);
  await pass(2_000);
  expect((await stop()).errors).toEqual([]);
});
