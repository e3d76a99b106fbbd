// Leaders that cannot commit although their heartbeats arrive, on real nodes in virtual time.
import { IS_LONG } from 'nori-testkit';
import { afterEach, expect, test } from 'vitest';
import { asGroupId } from '../../src/domain/cluster/groups.js';
import { VirtualCluster } from './virtual-cluster.js';
import { put, write } from './watcher.js';

const LARGE = 'x'.repeat(2_000);
const MIB = 'x'.repeat(1024 * 1024 - 100);
const ROOMY = { memtableBytes: 2 ** 26, logSegmentBytes: 2 ** 24 };

let cluster: VirtualCluster;
let ids: string[];
let groups: number;
/** One of each group. */
let keys: string[];

afterEach(() => cluster.close());

const run = (ms) => cluster.clock.advanceAsync(ms);
const running = () => ids.filter((id) => cluster.nodes[id].isRunning);
const except = (id) => ids.filter((other) => other !== id);
const logOf = (id) => cluster.nodes[id].parts.opened.log;
const allGroups = () => Array.from({ length: groups + 1 }, (_, i) => asGroupId(i));
const ledBy = (id) => allGroups().filter((group) => logOf(id).mayLead(group));
const terms = () =>
  running().flatMap((id) => ledBy(id).map((group) => `${id} ${group} ${logOf(id).leaderTerm(group)}`));
const firstLeader = () => running().find((id) => logOf(id).mayLead(asGroupId(1)));
const problemsOf = (id) =>
  cluster.nodes[id].service
    .status()
    .problems.map(({ code, message, advice }) => `${code} ${message} ${advice}`)
    .join('\n');
const impaired = () => running().filter((id) => cluster.nodes[id].parts.cluster.fitness.impairments.length > 0);

const start = async ({ size = 3, groupCount = 3, leaderPlacement = 'gather', ...config } = {}) => {
  groups = groupCount;
  cluster = new VirtualCluster(size, groups, { leaderPlacement, ...config });
  ids = Array.from({ length: size }, (_, i) => `n${i + 1}`);
  await cluster.bootstrap();
  const { router } = cluster.nodes.n1.parts;
  keys = [...new Map(Array.from({ length: 300 }, (_, i) => [router.groupOf(Buffer.from(`k${i}`)), `k${i}`])).values()];
  await writeAll('n1');
  await run(5_000);
  return firstLeader();
};

/** Writes to each group, and returns the virtual time that it took. */
const writeAll = async (through, value = LARGE, some = keys) => {
  const startMs = cluster.clock.monotonic();
  await write(cluster, through, ...some.map((key) => put(key, value)));
  return cluster.clock.monotonic() - startMs;
};

/** Starts writes that need not succeed. */
const tryWrites = (through) => {
  for (const key of keys) {
    const txn = { checks: [], reads: [], writes: [put(key, LARGE)] };
    cluster.nodes[through].forwarder.txn({ txn, deadlineMs: cluster.clock.monotonic() + 2_000 }).catch(() => {});
  }
};

const loseFrom = (id, loss) => {
  for (const other of except(id)) cluster.net.lose(id, other, loss);
};
const loseTo = (id, loss) => {
  for (const other of except(id)) cluster.net.lose(other, id, loss);
};

const expectSteadyWrites = async (through, seconds) => {
  for (let second = 0; second < seconds; second++) {
    expect(await writeAll(through[second % through.length]), `after ${second} s`).toBeLessThan(100);
    await run(1_000);
  }
};

const FAULTS = {
  'large packets from it': [(id) => loseFrom(id, 'large packets'), 3_200, /large packets.*MTU/],
  'its bulk lane': [(id) => loseFrom(id, 'bulk'), 3_200, /log entries/],
  'large packets both ways': [(id) => [loseFrom, loseTo].map((lose) => lose(id, 'large packets')), 3_200, /MTU/],
  'large packets to it': [(id) => loseTo(id, 'large packets'), 3_200, /MTU|no link/],
  'its control lane': [(id) => loseFrom(id, 'control'), 1_250, /no responses/],
  'all frames to it': [(id) => loseTo(id, 'control'), 1_250, /no responses.*peer port/],
};
const LAYOUTS = [{}, { leaderPlacement: 'spread' }, { groupCount: 1 }, { size: 5, leaderPlacement: 'spread' }];
const CASES = Object.keys(FAULTS).flatMap((fault, i) =>
  LAYOUTS.flatMap((layout, j) => (IS_LONG || (i % 4 === j && i < 4) || (i === 5 && j === 0) ? [[fault, layout]] : [])),
);

test.each(CASES)('a leader gives way and stays away while the network loses %s: %j', async (fault, layout) => {
  const leader = await start(layout);
  const [inject, limitMs, cause] = FAULTS[fault];
  inject(leader);
  const healthy = except(leader);
  expect(Math.max(await writeAll(healthy[0]), await writeAll(healthy[1]))).toBeLessThan(limitMs);
  await run(2_000);
  await expectSteadyWrites(healthy, 7);
  expect(
    problemsOf(leader)
      .match(/NOT_LEADING.*/g)
      ?.join(),
  ).toMatch(cause);
  await expectSteadyWrites(healthy, 7);
  expect(ledBy(leader)).toEqual([]);
  // A new connection that carries only small frames ends the impairment. The node then still lacks the entries.
  expect(problemsOf(leader)).toMatch(/NOT_LEADING|REPLICA_BEHIND/);
  cluster.net.unblock();
  await cluster.until(() => impaired().length === 0);
  if (layout.leaderPlacement === 'spread') await cluster.until(() => ledBy(leader).length > 0);
  await writeAll(leader);
});

test('the leaderships pass on until they reach a node whose packets arrive', async () => {
  const leader = await start({ size: 5, groupCount: 1 });
  const [second, last] = logOf(leader).otherVoters(asGroupId(1));
  for (const id of [leader, second]) loseFrom(id, 'large packets');
  const through = ids.find((id) => ![leader, second, last].includes(id));
  expect(await writeAll(through)).toBeLessThan(7_000);
  await run(3_000);
  await expectSteadyWrites([through], 5);
  expect(firstLeader()).toBe(last);
});

test('while all nodes lose their entries, the elections end and reads go on', async () => {
  await start();
  for (const id of ids) loseFrom(id, 'bulk');
  const tryFor = async (seconds) => {
    for (let second = 0; second < seconds; second += 2) {
      tryWrites(firstLeader() ?? 'n1');
      await run(2_000);
    }
  };
  await tryFor(24);
  const before = terms();
  await tryFor(20);
  expect([before.length, terms()]).toEqual([groups + 1, before]);
  cluster.net.unblock();
  await writeAll('n1');
});

test('a leader stays while only it can win, and gives way when a majority can', async () => {
  const leader = await start();
  const [down, other] = except(leader);
  const disk = cluster.nodes[down].kill();
  loseFrom(leader, 'large packets');
  const before = terms().filter((term) => !term.startsWith(`${leader} 0`));
  tryWrites(leader);
  await run(7_000);
  expect(terms()).toEqual(expect.arrayContaining(before));
  expect([problemsOf(leader), await cluster.keys(leader, 'lease')]).toEqual([
    expect.stringMatching(/MTU/),
    keys.toSorted(),
  ]);
  cluster.start(down, { disk });
  await run(10_000);
  await expectSteadyWrites([other], 2);
});

test('large values on a slow link depose nobody, and get no padding behind them', async () => {
  const leader = await start({ groupCount: 1, ...ROOMY });
  const before = terms();
  const padded = [];
  const { links } = cluster.nodes[leader].parts.cluster;
  links.probeFullSize = (id) => Promise.resolve(padded.push(id) < 0);
  for (const other of except(leader)) cluster.wires.limit(leader, other, 125_000);
  expect(await writeAll(leader, MIB)).toBeGreaterThan(8_000);
  expect([terms(), impaired(), padded]).toEqual([before, [], []]);
});

test('followers that receive entries but acknowledge none depose nobody', async () => {
  const leader = await start({ groupCount: 1 });
  const before = terms();
  const replicas = except(leader).map((id) => logOf(id).control(asGroupId(1)).group);
  // As under backpressure.
  for (const replica of replicas) {
    const send = replica.send.bind(replica);
    replica.send = (message) => message.type === 'append-response' || send(message);
  }
  tryWrites(leader);
  await run(8_000);
  expect([terms(), impaired()]).toEqual([before, []]);
});

test('a commit hold and slow disks depose nobody', async () => {
  const leader = await start({ groupCount: 1 });
  const before = terms();
  const release = logOf(leader).control(asGroupId(1)).group.holdCommits();
  tryWrites(leader);
  await run(5_000);
  release();
  for (const id of except(leader)) cluster.nodes[id].syncMs = 1_500;
  for (let writes = 0; writes < 4; writes++) expect(await writeAll(leader)).toBeGreaterThan(1_400);
  expect([terms(), impaired().includes(leader)]).toEqual([before, false]);
});

test('an outage of all links leaves nobody impaired', async () => {
  await start();
  for (const id of ids) cluster.partition(id, except(id));
  await run(3_000);
  cluster.wires.release();
  for (const id of ids) for (const other of except(id)) cluster.net.reset(id, other);
  await run(2_000);
  expect(impaired()).toEqual([]);
  await writeAll('n1');
});
