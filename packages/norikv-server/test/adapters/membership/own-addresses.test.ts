// A node that would advertise a loopback address to other machines fails at once instead of waiting for them.
import { expect, test } from 'vitest';
import { asAdvertised, checkOthersReachable, checkReachable } from '../../../src/adapters/membership/own-addresses.js';
import { loadConfig } from '../../../src/config/load.js';
import type { NodeDescriptor } from '../../../src/domain/cluster/node-descriptor.js';

/** Resolves names as Debian does, where a machine's own name is 127.0.1.1. */
const HOSTS: Readonly<Record<string, string>> = { 'db1.internal': '127.0.1.1', 'db2.internal': '10.0.0.2' };
const JOIN = ['db1.internal:7449', 'db2.internal:7449'];

const resolve = async (texts: readonly string[]) =>
  new Set(
    texts.map((text) => {
      const [host, port] = text.split(':');
      return `${HOSTS[host!] ?? host}:${port}`;
    }),
  );

const check = async (flags: Record<string, string>, address: string, join: readonly string[] = JOIN) => {
  const { config } = await loadConfig({ flags: { insecure: 'true', ...flags }, env: {}, readText: async () => '' });
  return checkReachable(config, { address, resolve }, await resolve(join));
};

const named = (host: string) => ({
  'gossip-addr': `${host}:7449`,
  'peer-addr': `${host}:7448`,
  'rpc-addr': `${host}:7447`,
});

test('refuses loopback addresses when a seed is on another machine', async () => {
  const refused = check(named('db1.internal'), '127.0.1.1:7449');
  await expect(refused).rejects.toMatchObject({ code: 'ADDRESS_UNUSABLE' });
  await expect(refused).rejects.toThrow(
    /10\.0\.0\.2:7449 cannot .* --gossip-addr db1\.internal:7449 \(127\.0\.1\.1\), --peer-addr /,
  );
  await expect(refused).rejects.toThrow(/--peer-addr .*, --rpc-addr .*\/etc\/hosts/);
  await expect(check({}, '127.0.0.1:7449')).rejects.toThrow(/--gossip-addr 127\.0\.0\.1:7449, --peer-addr/);
  await expect(check({ 'gossip-addr': '10.0.0.1:7449' }, '10.0.0.1:7449')).rejects.toThrow(/: --peer-addr/);
});

test.each([
  ['others reach it', named('10.0.0.1'), '10.0.0.1:7449', JOIN],
  ['it listens on all addresses', named('0.0.0.0'), '10.0.0.1:7449', JOIN],
  [
    'it advertises other addresses',
    { 'peer-advertise': 'nat:1', 'rpc-advertise': 'nat:2', 'gossip-addr': '10.0.0.1:7449' },
    '10.0.0.1:7449',
    JOIN,
  ],
  ['all nodes are on this machine', {}, '127.0.0.1:7449', ['127.0.0.1:7449', '127.0.0.1:7459']],
  [
    'all nodes gossip at one address',
    { 'gossip-addr': '10.0.0.1:7449' },
    '10.0.0.1:7449',
    ['10.0.0.1:7449', '10.0.0.1:7459'],
  ],
])('a node may start when %s', async (_, flags, address, join) => {
  await check(flags as Record<string, string>, address, join);
});

test('refuses to join a remote member that advertises a loopback address', () => {
  const seen = (address: string, client: string, peer: string) => [
    {
      nodeId: 'db1',
      address,
      presence: 'alive' as const,
      descriptor: { stores: [{ client, peer }] } as unknown as NodeDescriptor,
    },
  ];
  const check = (...others: [string, string, string]) => checkOthersReachable('10.0.0.2:7449', seen(...others));
  expect(() => check('10.0.0.1:7449', '127.0.0.1:7447', '127.0.0.1:7448')).toThrow(
    /db1 at 10\.0\.0\.1:7449 .* --rpc-addr 127\.0\.0\.1:7447, --peer-addr 127\.0\.0\.1:7448\. Restart it/,
  );
  expect(() => check('10.0.0.1:7449', '10.0.0.1:7447', '127.0.0.1:7448')).toThrow(/: --peer-addr/);
  check('10.0.0.1:7449', 'db1.internal:7447', '10.0.0.1:7448');
  // Loopback is fine for a member on this machine.
  check('10.0.0.2:7459', '127.0.0.1:7457', '127.0.0.1:7458');
});

test("maps this machine's name to the node's gossip address, even if it resolves to loopback", () => {
  expect(asAdvertised('127.0.1.1:7449', '10.0.0.1:7449')).toBe('10.0.0.1:7449');
  expect(asAdvertised('127.0.1.1:7459', '10.0.0.1:7449')).toBe('127.0.1.1:7459');
  expect(asAdvertised('10.0.0.2:7449', '10.0.0.1:7449')).toBe('10.0.0.2:7449');
  expect(asAdvertised('127.0.0.1:7449', '127.0.1.1:7449')).toBe('127.0.0.1:7449');
});

test('behind NAT, maps only the listen addresses to the advertised one', () => {
  const own = '203.0.113.1:17449';
  expect(asAdvertised('172.17.0.2:7449', own, ['172.17.0.2:7449'])).toBe(own);
  expect(asAdvertised('127.0.1.1:7449', own, ['172.17.0.2:7449'])).toBe(own);
  expect(asAdvertised('127.0.0.1:17449', own, ['172.17.0.2:7449'])).toBe('127.0.0.1:17449');
  expect(asAdvertised('127.0.0.1:7449', own, ['127.0.0.2:7449'])).toBe('127.0.0.1:7449');
});

test('refuses a gossip-advertise that resolves to loopback when a seed is on another machine', async () => {
  const refused = check({ ...named('0.0.0.0'), 'gossip-advertise': 'db1.internal:7449' }, '127.0.1.1:7449');
  await expect(refused).rejects.toThrow('--gossip-advertise db1.internal:7449 (127.0.1.1)');
});
