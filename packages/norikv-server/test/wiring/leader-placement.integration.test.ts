// The default placement of leaders, on real nodes in virtual time.
import { afterEach, expect, test } from 'vitest';
import { isReady, VirtualCluster } from './virtual-cluster.js';

const IDS = ['n1', 'n2', 'n3'];
const GROUPS = [1, 2, 3, 4, 5, 6];
const KEYS = Array.from({ length: 48 }, (_, at) => `key-${at}`);
const SPREAD = { leaderPlacement: 'spread' };

let cluster: VirtualCluster;

afterEach(() => cluster.close());

const start = async (configOf = (_id) => ({})) => {
  cluster = new VirtualCluster(IDS.length, GROUPS.length);
  const nodes = IDS.map((id) => cluster.start(id, { config: configOf(id) }));
  await cluster.requestInit(nodes);
  await cluster.until(() => nodes.some(isReady), 1);
  await cluster.put(IDS[nodes.findIndex(isReady)], KEYS);
  await cluster.until(() => nodes.every(isReady));
};

const termsAt = (id) => GROUPS.flatMap((group) => cluster.nodes[id].parts.opened.log.leaderTerm(group) ?? []);
const counts = () => IDS.map((id) => termsAt(id).length).join();
const decisions = () => IDS.flatMap((id) => cluster.nodes[id].logs).filter((line) => /ing the leaders/.test(line));

const restart = async (id, config = {}) => {
  const disk = cluster.nodes[id].kill();
  await cluster.put(id === 'n1' ? 'n2' : 'n1', KEYS);
  const node = cluster.start(id, { disk, config });
  await cluster.until(() => isReady(node));
};

test.each([
  ['without zones', () => ({})],
  ['with zones', (id) => ({ zone: `zone-${id}` })],
])('one node wins the first elections of a cluster %s, and keeps leading', async (_, configOf) => {
  await start(configOf);
  const terms = termsAt('n1');
  expect(terms).toHaveLength(GROUPS.length);
  await cluster.clock.advanceAsync(20_000);
  expect(termsAt('n1')).toEqual(terms);
});

test('the leaders are gathered again seconds after each step of a rolling restart', async () => {
  await start();
  await cluster.clock.advanceAsync(2_000);
  for (const id of IDS) {
    await restart(id);
    await cluster.clock.advanceAsync(8_000);
    expect([counts(), decisions()]).toEqual(['6,0,0', []]);
  }
});

test('the leaders stay beside slightly slower syncs, as a busy node has, and leave a slow disk together', async () => {
  await start();
  const write = async (syncMs, seconds) => {
    cluster.nodes.n1.syncMs = syncMs;
    for (let step = 0; step < 2 * seconds; step++) {
      await cluster.put('n2', KEYS.slice(0, 1));
      await cluster.clock.advanceAsync(500);
    }
  };
  await write(25, 30);
  expect([counts(), decisions()]).toEqual(['6,0,0', []]);
  await write(200, 30);
  expect([counts(), decisions()]).toEqual(['0,6,0', [expect.stringContaining('node n1 lags or has a fault')]]);
});

test('the leaders gather only while no node has spread', async () => {
  await start((id) => (id === 'n3' ? SPREAD : {}));
  await cluster.until(() => counts() === '2,2,2', 500);
  const terms = IDS.map(termsAt);
  await cluster.clock.advanceAsync(70_000);
  expect(IDS.map(termsAt)).toEqual(terms);
  await restart('n3');
  await cluster.until(() => counts() === '6,0,0', 500);
  expect(decisions()).toEqual([expect.stringContaining('n3 does not report'), expect.stringContaining('Gathering')]);
});
