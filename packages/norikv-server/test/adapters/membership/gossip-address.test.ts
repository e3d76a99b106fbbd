// The choice of the gossip address, in virtual time. cluster/nat.release.test.ts runs it behind a real NAT.
import { expect, test } from 'vitest';
import { startGossip } from '../../../src/adapters/membership/gossip-address.js';
import { loadConfig } from '../../../src/config/load.js';

const [LOCAL, OUTSIDE, SEED] = ['10.0.0.1:7449', '203.0.113.1:7449', '203.0.113.2:7449'];
const DNS = { db1: ['203.0.113.1'], all: ['203.0.113.1', '203.0.113.2'], debian: ['127.0.1.1'], late: [] };
const resolve = (text) => {
  const [host, port] = text.split(':');
  return (DNS[host] ?? [host]).map((each) => `${each}:${port}`);
};

/** Probes arrive only at `reachable`, and the seeds respond from `upMs` on. The node is stopped after two minutes. */
const choose = async (flags, { reachable = '', upMs = 0, standing = 'new', wasAtPeerHost = false } = {}) => {
  const listen = { 'rpc-addr': '0.0.0.0:7447', 'peer-addr': '0.0.0.0:7448', 'gossip-addr': '0.0.0.0:7449' };
  const defaults = { insecure: true, 'peer-advertise': 'db1:7448', join: SEED, ...listen };
  const { config } = await loadConfig({ flags: { ...defaults, ...flags }, env: {}, readText: async () => '' });
  const [stop, announced, logged, open] = [new AbortController(), [], [], new Set()];
  let nowMs = 0;
  const setTimer = (ms, run) => {
    nowMs += ms;
    if (nowMs > 120_000) stop.abort('stopped');
    run();
  };
  const start = async (advertise = LOCAL) => {
    const [address] = resolve(advertise);
    let peers = [];
    open.add(address);
    const membership = {
      address,
      failed: new Promise(() => {}),
      peers: () => peers,
      resolve: async (seeds) => new Set(seeds.flatMap(resolve)),
      leave: async () => open.delete(address),
      join: async () => {
        if (nowMs < upMs || peers.length > 0) return;
        peers = [{}];
        announced.push(address);
        membership.isReached = address === reachable;
      },
    };
    return membership;
  };
  const [clock, logger] = [{ monotonic: () => nowMs, setTimer }, { info: (_, message) => logged.push(message) }];
  const deps = { config, clock, logger, signal: stop.signal, standing, wasAtPeerHost, start };
  const { membership, isAtPeerHost, error } = await startGossip(deps).catch((error) => ({ error }));
  expect([...open]).toEqual(membership === undefined ? [] : [membership.address]);
  return { address: membership?.address, isAtPeerHost, error, announced, logged };
};

const MEMBER = { standing: 'member' };
const listing = (own) => ({ join: `${own},${SEED}`, expect: 2 });

test.each([
  ['gossip-advertise is set', { 'gossip-advertise': 'db1:9' }, { wasAtPeerHost: true }, '203.0.113.1:9'],
  ['peer-advertise was removed', { 'peer-advertise': '' }, { wasAtPeerHost: true }, LOCAL],
  ['join lists the local address', listing(LOCAL), {}, LOCAL],
  ['peer-advertise is a proxy on this machine', { 'peer-advertise': '10.0.0.1:9000' }, {}, LOCAL],
  ['peer-advertise has no DNS record yet', { 'peer-advertise': 'late:7448' }, {}, LOCAL],
  ['peer-advertise resolves to loopback', { 'peer-advertise': 'debian:7448' }, {}, LOCAL],
  ['a member restarts behind a proxy', {}, MEMBER, LOCAL],
  ['a member restarts while its name has its previous address', listing('db1:7449'), MEMBER, LOCAL],
  ['a member restarts behind NAT', {}, { ...MEMBER, wasAtPeerHost: true }, OUTSIDE],
  ['a member has moved behind NAT', { ...listing(OUTSIDE), 'peer-advertise': '203.0.113.1:7448' }, MEMBER, OUTSIDE],
  ['a single node prepares to grow', { join: 'db1:7449' }, { standing: 'sole' }, OUTSIDE],
  ['a new node lists only itself', { join: 'db1:7449' }, {}, OUTSIDE],
])('decides without other nodes when %s', async (_, flags, facts, address) => {
  expect(await choose(flags, facts)).toMatchObject({ address, isAtPeerHost: address === OUTSIDE, announced: [] });
});

test.each([
  ['bootstraps behind NAT', listing(OUTSIDE), [OUTSIDE]],
  ['joins from behind NAT', {}, [LOCAL, OUTSIDE]],
  ['joins from behind a TCP proxy', {}, [LOCAL]],
  ['has a stale DNS record', { join: 'all:7449' }, [OUTSIDE, LOCAL]],
  // With the address of its seed, it would bootstrap a second cluster.
  ['shares a NAT with its seed', { join: 'db1:7449', 'peer-advertise': 'db1:8448' }, [LOCAL, '203.0.113.1:8449']],
])('a new node that %s keeps the address at which it is probed', async (_, flags, announced) => {
  const address = announced.at(-1);
  const result = await choose(flags, { reachable: address, upMs: 30_000 });
  expect(result).toMatchObject({ address, announced, isAtPeerHost: address !== LOCAL });
  expect(result.logged[0]).toContain('no other node in --join responds');
});

test('a new node that is never probed tries both addresses until it is stopped', async () => {
  const { error, announced } = await choose({});
  expect([error, ...announced.slice(0, 4)]).toEqual(['stopped', LOCAL, OUTSIDE, LOCAL, OUTSIDE]);
});
