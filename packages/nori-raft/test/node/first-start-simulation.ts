// One seed of a first start. Nodes with random states start and restart in any order. The cluster must begin with the
// only data there is, or wait until `bootstrapFrom` names a node.
import assert from 'node:assert/strict';
import { Cluster, errorOf } from './cluster.js';

const STATES = [{ next: 0 }, { next: 1 }, { next: 700_000 }, { next: 0, users: ['ann'] }];

export async function simulateFirstStart(seed) {
  const cluster = new Cluster(3, { electionTimeoutMs: 100 }, seed);
  const rng = cluster.rng.fork();
  const { hosts } = cluster;
  const initial = new Map(hosts.map((host) => [host, rng.pick(STATES.slice(0, seed % 2 === 0 ? 2 : 4))]));
  const machine = (host) => {
    host.state = initial.get(host);
    return { apply() {}, snapshot: () => host.state, restore: (state) => void (host.state = state) };
  };
  const waiting = [...hosts];
  while (waiting.length > 0) {
    await waiting.splice(rng.int(waiting.length), 1)[0].start({ machine });
    await cluster.advance(rng.int(200));
  }
  await rng.pick(hosts).kill().start({ machine });
  const data = new Set([...initial.values()].filter((state) => state !== STATES[0]));
  let [expected = STATES[0]] = data;
  if (data.size > 1) {
    assert.match(await errorOf(rng.pick(hosts).propose('a', { timeoutMs: 2000 })), /different data.*bootstrapFrom/);
    for (const host of hosts) assert.equal(host.state, initial.get(host));
    const source = rng.pick(hosts);
    expected = initial.get(source);
    await rng.pick(hosts).kill().start({ machine, bootstrapFrom: source.id });
  }
  for (const host of hosts) assert.deepEqual(await cluster.run(host.node.read(() => host.state)), expected);
}
