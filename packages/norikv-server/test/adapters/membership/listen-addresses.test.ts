// A node whose machine maps its own name to a loopback address.
import { expect, test } from 'vitest';
import { withReachableAddresses } from '../../../src/adapters/membership/listen-addresses.js';
import { loadConfig } from '../../../src/config/load.js';

const DEBIAN = { 'db1.internal': '127.0.1.1', 'db2.internal': '10.0.0.2', localhost: '127.0.0.1' };

const listening = async (hosts, flags = {}, hostname = 'db1') => {
  const ports = Object.entries({ rpc: 7447, peer: 7448, gossip: 7449, http: 8080 });
  const all = {
    ...Object.fromEntries(ports.map(([name, port]) => [`${name}-addr`, `db1.internal:${port}`])),
    ...{ join: 'db1.internal:7449,db2.internal:7449', 'certs-dir': '/certs', ...flags },
  };
  const { config } = await loadConfig({ flags: all, env: {}, readText: async () => '' });
  const routes = { '10.0.0.2': '10.0.0.1', 'fd00::2': 'fd00::1' };
  const addressTowards = async (peer) => routes[peer] ?? '192.0.2.1';
  const found = await withReachableAddresses(config, {
    hostname,
    resolve: async (host) => hosts[host],
    addressTowards,
  });
  if (found === config) return 'unchanged';
  const { rpcAddr, httpAddr, peerAddr, gossipAddr, rpcAdvertise, httpAdvertise } = found;
  return [...[rpcAddr, httpAddr, peerAddr, gossipAddr].map(({ host }) => host), rpcAdvertise, httpAdvertise].join(' ');
};

test('peers get the address on the route to the seeds, and clients the name', async () => {
  expect(await listening(DEBIAN)).toBe('0.0.0.0 0.0.0.0 10.0.0.1 10.0.0.1 db1.internal:7447 db1.internal:8080');
  expect(await listening({ 'db1.internal': '::1', 'db2.internal': 'fd00::2' })).toMatch(/^:: :: fd00::1 fd00::1 db1/);
});

test('explicit addresses stay', async () => {
  expect(await listening(DEBIAN, { 'http-addr': '127.0.0.1:8080', 'rpc-advertise': 'kv.internal:1' })).toBe(
    '0.0.0.0 127.0.0.1 10.0.0.1 10.0.0.1 kv.internal:1 ',
  );
});

test('a sole member, or one whose seeds do not resolve yet, takes the first external address', async () => {
  expect(await listening(DEBIAN, { join: 'db1.internal:7449' })).toContain('192.0.2.1');
  expect(await listening({ 'db1.internal': '127.0.1.1' })).toContain('192.0.2.1');
});

test('no port is opened more widely without tokens, or for nodes that share a machine', async () => {
  expect([
    await listening({ ...DEBIAN, 'db1.internal': '10.0.0.1' }),
    await listening(DEBIAN, { auth: 'permissive', insecure: true }),
    await listening({ ...DEBIAN, 'db2.internal': '127.0.1.2' }),
    await listening(DEBIAN, { join: 'db1.internal:7449,db1.internal:7459' }),
    await listening(DEBIAN, { join: 'db1.internal:7449' }, 'laptop'),
    await listening(DEBIAN, { join: [] }),
    await listening(DEBIAN, { 'gossip-addr': 'localhost:7449' }),
  ]).toEqual(new Array(7).fill('unchanged'));
});
