import { describe, expect, test } from 'vitest';
import { machineCores } from '../../src/adapters/process/machine-cores.js';
import { loadConfig } from '../../src/config/load.js';
import { memoryProblem } from '../../src/config/memory-budget.js';
import { workerConfig } from '../../src/config/workers.js';
import { silentLogger, startNode } from '../../src/index.js';

const [MIB, GIB] = [2 ** 20, 2 ** 30];
const machineOf = (gib, isLimited = false) => ({ usableBytes: gib * GIB, isLimited });
const load = (flags, { cores = 16, memory = machineOf(64), yaml = '' } = {}) =>
  loadConfig({ flags: { config: 'norikv.yaml', ...flags }, env: {}, cores, memory, readText: async () => yaml });
const refusalOf = (...given) => load(...given).then(String, ({ problems }) => problems.join('\n'));
const hosts = (count) => ({ expect: count, join: 'all.example:7449' });

const workerOf = async (number, flags, sharers = Number(flags.workers)) => {
  const { config, givenSizes } = await load(flags);
  const placement = { number, dataDir: 'd', sharers, mainGossipAddress: '10.0.0.1:7449', givenSizes };
  return workerConfig(config, { ...placement, machine: machineOf(64) });
};

describe('auto', () => {
  test.each([
    ['two cores each', {}, { cores: 16 }, 8],
    ['one on a small machine', {}, { cores: 1 }, 1],
    ['a GiB of the budget each', { 'memory-budget': '3GiB' }, {}, 3],
    ['half of the memory of a container', {}, { memory: machineOf(4, true) }, 2],
    ['a third of the members', {}, { cores: 256, memory: machineOf(1024) }, 24],
    ['the share of nine nodes', hosts(9), { cores: 256, memory: machineOf(1024) }, 8],
    ['as many as the ports allow', { 'worker-ports': '9000-9010' }, {}, 3],
  ])('takes %s', async (_, flags, machine, workers) => {
    expect((await load({ workers: 'auto', ...flags }, machine)).config.workers).toBe(workers);
  });

  test('is not the default', async () => {
    expect((await load({})).config.workers).toBe(1);
  });

  test.each([
    ['no cgroup', {}, 16],
    ['no quota', { '/sys/fs/cgroup/cpu.max': 'max 100000\n' }, 16],
    ['a container', { '/sys/fs/cgroup/cpu.max': '450000 100000\n' }, 4.5],
    ['the slice of a service', { '/proc/self/cgroup': '0::/a/b\n', '/sys/fs/cgroup/a/cpu.max': '200000 100000\n' }, 2],
    ['version 1', { '/sys/fs/cgroup/cpu/cpu.cfs_quota_us': '300\n', '/sys/fs/cgroup/cpu/cpu.cfs_period_us': '100' }, 3],
    ['version 1 without a quota', { '/sys/fs/cgroup/cpu/cpu.cfs_quota_us': '-1\n' }, 16],
  ])('counts the cores with %s', (_, files, cores) => {
    expect(machineCores((path) => files[path] ?? '', 16)).toBe(cores);
  });
});

describe('refusals name a remedy that works', () => {
  test('too few ports', async () => {
    const flags = { workers: 4, 'worker-ports': '9000-9010' };
    expect(await refusalOf(flags)).toContain('need 12 ports, but 9000-9010 has 11; set --worker-ports 9000-9011');
    await expect(load({ ...flags, 'worker-ports': '9000-9011' })).resolves.toBeDefined();
  });

  test("a range with one of the node's other ports", async () => {
    expect(await refusalOf({ workers: 2, 'worker-ports': '8077-8099' })).toContain('but http-addr has 8080');
    expect(await refusalOf({ workers: 2, 'gossip-addr': '127.0.0.1:65533' })).toContain('set --worker-ports');
  });

  test('too small a budget', async () => {
    const refusal = await refusalOf({ workers: 4, 'memory-budget': '1GiB' });
    expect(refusal).toContain('set --memory-budget 1408MiB or more, or --workers 2');
    const least = await workerOf(1, { workers: 4, 'memory-budget': '1408MiB' });
    expect(memoryProblem(least, machineOf(64))).toBeUndefined();
  });

  test('too small a container, whatever the budget says', async () => {
    for (const flags of [{ workers: 4 }, { workers: 4, 'memory-budget': '8GiB' }]) {
      expect(await refusalOf(flags, { memory: machineOf(1, true) })).toContain('the memory limit is 1024 MiB');
    }
  });

  test('too many members', async () => {
    expect(await refusalOf({ workers: 9, ...hosts(9) })).toContain('set --workers 8 or less');
  });

  test.each(['0', '-1', '73', 'four', '2.5'])('workers %s', async (workers) => {
    expect(await refusalOf({ workers })).toContain('allowed: auto, or a whole number from 1 to 72');
  });

  test.each(['9000', '9010-9000', '0-9', '65530-65540', '9000:9010', '9000-'])('worker-ports %s', async (range) => {
    expect(await refusalOf({ 'worker-ports': range })).toContain('such as 7450-7497');
  });

  test('several workers in the process of a program', async () => {
    const { config } = await load({ workers: 2 });
    await expect(startNode(config, { logger: silentLogger })).rejects.toThrow('only the command `norikv start`');
  });
});

test.each(['9000-9011', '"9000 - 9011"', '9000–9011', '９０００-９０１１'])(
  'YAML takes the range %s',
  async (range) => {
    const { config } = await load({}, { yaml: `workers: Auto\nworker-ports: ${range}\n` });
    expect([config.workers, config.workerPorts]).toEqual([4, { low: 9000, high: 9011 }]);
  },
);

test('by default up to three members have one Raft group', async () => {
  const groupsOf = async (flags) => (await load(flags)).config.replicationGroups;
  for (const small of [{}, hosts(3), { workers: 3, 'memory-budget': '4GiB' }, { 'hold-feature-level': 15 }]) {
    expect(await groupsOf(small)).toBe(1);
  }
  for (const other of [hosts(4), { workers: 2, ...hosts(2) }, { workers: 'auto' }]) {
    expect(await groupsOf(other)).toBe(24);
  }
});

test('otherwise every worker of the initial members can lead three groups, from 24 to 72 in all', async () => {
  const groupsOf = async (flags) => (await load(flags)).config.replicationGroups;
  expect(await groupsOf({ workers: 2, ...hosts(3) })).toBe(24);
  expect(await groupsOf({ workers: 4, ...hosts(3) })).toBe(36);
  expect(await groupsOf({ workers: 12, ...hosts(3) })).toBe(72);
  expect(await groupsOf({ workers: 12, ...hosts(3), 'replication-groups': 6 })).toBe(6);
});

test("the workers together stay within the node's budgets", async () => {
  const flags = { workers: 4, 'memory-budget': '4GiB', 'block-cache-mb': 400, 'snapshot-mb-per-s': 100 };
  expect(await workerOf(2, flags)).toMatchObject({
    ...{ memoryBudgetBytes: 992 * MIB, blockCacheBytes: 100 * MIB },
    ...{ snapshotBytesPerSecond: 100 * MIB, historyBytes: 64 * MIB, ballastBytes: 16 * MIB },
  });
});

test("a worker advertises the node's hosts with its own ports, and joins only through its main worker", async () => {
  const flags = { workers: 3, 'rpc-advertise': 'db1.example:7447', 'peer-advertise': '[fd00::1]:7448', ...hosts(3) };
  expect(await workerOf(0, flags)).toMatchObject({
    ...{ nodeId: 'n1', rpcAdvertise: 'db1.example:7450', peerAdvertise: '[fd00::1]:7448' },
    ...{ gossipAddr: { port: 7449 }, expect: 3 },
  });
  expect(await workerOf(2, flags)).toMatchObject({
    ...{ nodeId: 'n1~2', rpcAdvertise: 'db1.example:7456', peerAdvertise: '[fd00::1]:7457' },
    ...{ gossipAddr: { port: 7458 }, join: ['10.0.0.1:7449'] },
  });
});

test('a surplus worker outside the range takes free ports', async () => {
  const worker = await workerOf(2, { workers: 2, 'worker-ports': '9000-9005' }, 3);
  expect([worker.rpcAddr.port, worker.peerAddr.port, worker.gossipAddr.port]).toEqual([0, 0, 0]);
});

describe('behind NAT', () => {
  const hostFlags = { 'rpc-advertise': 'db1:17447', 'peer-advertise': 'db1:17448', 'gossip-advertise': 'db1:7449' };
  const flags = { workers: 3, ...hostFlags, 'worker-ports-advertise': '9000-9008' };

  test("a worker advertises its outside ports, and knows the other workers' inside ports", async () => {
    const worker = await workerOf(1, flags);
    expect(worker).toMatchObject({ rpcAdvertise: 'db1:9003', peerAdvertise: 'db1:9004' });
    expect(worker.gossipAdvertise).toBe('10.0.0.1:9005');
    expect(Object.fromEntries(worker.localPorts.peer)).toEqual({ 17448: 7448, 9007: 7457 });
    expect(Object.fromEntries(worker.localPorts.gossip)).toEqual({ 7449: 7449, 9008: 7458 });
    expect(await workerOf(0, flags)).toMatchObject({ rpcAdvertise: 'db1:9000', gossipAdvertise: 'db1:7449' });
  });

  test('auto takes as many workers as the published ports allow', async () => {
    expect((await load({ ...flags, workers: 'auto' })).config.workers).toBe(3);
  });

  test.each([
    [{ workers: 4 }, 'need 12 ports, but 9000-9008 has 9'],
    [{ 'gossip-advertise': '' }, 'set --gossip-advertise'],
    [{ 'peer-advertise': 'db1:9001' }, 'peer-advertise has 9001 too'],
  ])('refuses %o', async (change, message) => {
    expect(await refusalOf({ ...flags, ...change })).toContain(message);
  });
});

test('a hold below the base level is refused, and not raised to it', async () => {
  await expect(load({ 'hold-feature-level': 14 })).rejects.toThrow(/needs feature level 15, .* Remove the setting/);
});
