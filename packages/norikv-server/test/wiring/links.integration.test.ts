// Relays, on real nodes in virtual time. Readiness, leader fitness and watches have files of their own.
import { afterEach, expect, test, vi } from 'vitest';
import { PEER_METHOD } from '../../src/ports/peer-calls.js';
import { VirtualCluster } from './virtual-cluster.js';

const LINK_METHODS = [PEER_METHOD.contact, PEER_METHOD.placement, PEER_METHOD.relay];

let cluster: VirtualCluster;

afterEach(() => cluster.close());

const runtime = (id) => cluster.nodes[id].parts.cluster;
const pass = (ms) => cluster.clock.advanceAsync(ms);
const call = (kind = 'call') => runtime('n1').routes[kind]('n2', PEER_METHOD.readClock, new Uint8Array(0), 10_000);
const outcome = (work) =>
  work.then(
    () => 'ok',
    ({ message }) => message,
  );
const relay = () => runtime('n1').routes.relayOf('n2');

const start = async (size = 3) => {
  cluster = new VirtualCluster(size, 1, { leaderPlacement: 'spread' });
  await cluster.bootstrap();
  await pass(3_000);
};

const linkCallsIn = async (ms) => {
  const spies = Object.keys(cluster.nodes).map((id) => vi.spyOn(runtime(id).calls, 'call').mockClear());
  await pass(ms);
  return spies.flatMap((spy) => spy.mock.calls).filter(([, method]) => LINK_METHODS.includes(method)).length;
};

test('a slow call finds a relay at once', async () => {
  await start();
  expect(await linkCallsIn(3_000)).toBe(0);
  cluster.wires.hold('n1', 'n2', 3_600_000);
  const [first, poll] = [outcome(call()), outcome(call('poll'))];
  await pass(600);
  expect(relay()).toBe('n3');
  expect([await first, await poll]).toEqual(new Array(2).fill('The link to node n2 is down.'));
  await cluster.settle(call());
  await pass(5_000);
  expect(runtime('n1').links.isBroken('n2')).toBe(true);
  cluster.wires.release();
  await cluster.until(() => relay() === undefined);
  await pass(15_000);
  expect(await linkCallsIn(3_000)).toBe(0);
});

test('checks do not make a link count as broken', async () => {
  await start();
  runtime('n1').links.close();
  cluster.wires.hold('n1', 'n2', 3_600_000);
  runtime('n1').links.suspect('n2');
  for (let checks = 0; checks < 6; checks++) await Promise.all([runtime('n1').links.check('n2'), pass(250)]);
  expect([relay(), runtime('n1').links.isBroken('n2')]).toEqual(['n3', false]);
});

test('a relay that falls silent is replaced', async () => {
  await start(4);
  cluster.partition('n1', ['n2']);
  await cluster.until(() => relay() !== undefined);
  const first = relay();
  cluster.partition(first, ['n2']);
  const lost = outcome(call());
  await pass(600);
  expect([await lost, relay()]).toEqual(['The link to node n2 is down.', first === 'n3' ? 'n4' : 'n3']);
  await cluster.settle(call());
});

test('calls leave a silent relay when the direct link returns', async () => {
  await start();
  cluster.wires.hold('n1', 'n2', 3_600_000);
  await cluster.settle(outcome(call()));
  cluster.wires.release();
  cluster.wires.hold('n1', 'n3', 3_600_000);
  const stuck = Promise.all([outcome(call()), outcome(call('poll'))]);
  void runtime('n1').links.probeFor('', ['n2']);
  await pass(450);
  expect(await Promise.race([stuck, pass(1)])).toEqual(new Array(2).fill('The link to node n2 is down.'));
});
