// Decides how many workers a node has, and divides its ports, memory and disk bandwidth among them.
import { manyGroupsFor, ONE_GROUP_MEMBERS_MAX } from '../domain/cluster/default-groups.js';
import { hostOf, MEMBERS_MAX, memberIdOf } from '../domain/cluster/hosts.js';
import type { SeedSettings } from '../domain/cluster/seeds.js';
import { type Address, formatAddress, parseAddress } from './address.js';
import { ConfigError } from './config-error.js';
import type { MachineMemory } from './machine-memory.js';
import { budgetBytesOf, type GivenSizes, type MemoryPlan, pageCacheBytesOf, planMemory } from './memory-budget.js';
import type { MemorySize } from './memory-size.js';
import type { NodeConfig, PortRange } from './node-config.js';

const MIB = 1024 * 1024;
const PORT_MAX = 65_535;

/** A client, a peer and a gossip port. The main worker needs only the first. */
export const PORTS_PER_WORKER = 3;
/** The supervisor's part of the budget. */
const SUPERVISOR_BYTES = 128 * MIB;
/** The least that holds the runtime, memtables and a cache. */
const WORKER_BYTES_MIN = 320 * MIB;
/** What `auto` plans for each worker. Flushes, compactions and the garbage collector use the second core. */
const AUTO_PLAN = { bytes: 1024 * MIB, cores: 2 };
/** `auto` leaves room for a cluster of this many nodes, or of as many as the settings name. */
const AUTO_HOSTS_MIN = 3;

/** The number of workers that `cores` cores can keep busy. */
export const workersForCores = (cores: number): number => Math.max(1, Math.floor(cores / AUTO_PLAN.cores));

/** The number of nodes that bootstrap the cluster. */
export const initialHosts = ({ expect, initialMembers = [] }: SeedSettings): number => initialMembers.length || expect;

/** As if all initial members had this node's workers. If they differ, the highest default wins (`ClusterBootstrap`). */
export const defaultGroups = (config: SeedSettings, workers: number): number => {
  const members = initialHosts(config) * workers;
  return members <= ONE_GROUP_MEMBERS_MAX ? 1 : manyGroupsFor(members);
};

export const autoWorkers = (
  config: SeedSettings & Pick<NodeConfig, 'workerPorts' | 'workerPortsAdvertise'>,
  budgetBytes: number,
  cores: number,
): number => {
  const hosts = Math.max(AUTO_HOSTS_MIN, initialHosts(config), config.join.length);
  const ranges = [config.workerPorts ?? [], config.workerPortsAdvertise ?? []].flat();
  const limits = [
    workersForCores(cores),
    budgetBytes / AUTO_PLAN.bytes,
    MEMBERS_MAX / hosts,
    ...ranges.map(({ low, high }) => (high - low + 1) / PORTS_PER_WORKER),
  ];
  return Math.max(1, Math.floor(Math.min(...limits)));
};

/** The least budget of a node with several workers. */
export const memoryForWorkers = (workers: number): number => SUPERVISOR_BYTES + workers * WORKER_BYTES_MIN;

/** The budget of a node. The default grows with its workers, as far as the machine's memory allows. */
export const nodeBudgetBytes = (size: MemorySize | undefined, machine: MachineMemory, workers: number): number =>
  workers === 1 || size !== undefined
    ? budgetBytesOf(size, machine)
    : workers * budgetBytesOf(undefined, machine, workers);

/** The sizes of each of `workers` workers under a supervisor. Given sizes are for all of them together. */
export const workerMemory = (budgetBytes: number, given: GivenSizes, workers: number): MemoryPlan => {
  const share = (bytes: number, minBytes: number): number =>
    Math.max(minBytes, Math.floor(bytes / workers / MIB) * MIB);
  return planMemory(share(budgetBytes - SUPERVISOR_BYTES, WORKER_BYTES_MIN), {
    memtableBytes: given.memtableBytes && share(given.memtableBytes, 4 * MIB),
    blockCacheBytes: given.blockCacheBytes && share(given.blockCacheBytes, MIB),
  });
};

/** Undefined: the workers take free ports, like gossip. */
const rangeOf = ({ workerPorts, gossipAddr: { port } }: NodeConfig): PortRange | undefined =>
  workerPorts ?? (port === 0 ? undefined : { low: port + 1, high: PORT_MAX });

/** A worker's own ports. Those of a surplus worker that the range no longer covers are free ones. */
export const workerAddresses = (
  config: NodeConfig,
  worker: number,
): Pick<NodeConfig, 'rpcAddr' | 'peerAddr' | 'gossipAddr'> => {
  const range = rangeOf(config);
  const first = (range?.low ?? 0) + worker * PORTS_PER_WORKER;
  const isCovered = range !== undefined && first + PORTS_PER_WORKER - 1 <= range.high;
  const at = ({ host }: Address, offset: number): Address => ({ host, port: isCovered ? first + offset : 0 });
  const { rpcAddr, peerAddr, gossipAddr } = config;
  return worker === 0
    ? { rpcAddr: at(rpcAddr, 0), peerAddr, gossipAddr }
    : { rpcAddr: at(rpcAddr, 0), peerAddr: at(peerAddr, 1), gossipAddr: at(gossipAddr, 2) };
};

/**
 * @param named adds to a setting's name the variable, or the file and line, that has set it
 * @throws ConfigError if the workers do not fit in the ports, the memory or the cluster
 */
export const checkWorkers = (config: NodeConfig, machine: MachineMemory, named: (key: string) => string): void => {
  const { workers = 1, memoryBudgetBytes = 0 } = config;
  if (workers === 1) return;
  const problems = [...portProblems(config, workers), ...advertisedPortProblems(config, workers)];
  const neededMib = memoryForWorkers(workers) / MIB;
  const bytes = Math.min(memoryBudgetBytes, machine.usableBytes);
  const fitting = Math.max(1, Math.floor((bytes - SUPERVISOR_BYTES) / WORKER_BYTES_MIN));
  if (fitting < workers) {
    const isMachineShort = neededMib * MIB > machine.usableBytes;
    const [limit, remedy] = isMachineShort
      ? [`${machine.isLimited ? 'the memory limit is' : 'the machine has'} ${mib(machine.usableBytes)}`, 'add memory']
      : [`${named('memory-budget')} is ${mib(memoryBudgetBytes)}`, `set --memory-budget ${neededMib}MiB or more`];
    problems.push(
      `${named('workers')}: ${workers} workers need at least ${neededMib} MiB, but ${limit}; ` +
        `${remedy}, or --workers ${fitting}`,
    );
  }
  const hosts = initialHosts(config);
  if (hosts * workers > MEMBERS_MAX) {
    problems.push(
      `${named('workers')}: ${hosts} nodes with ${workers} workers each exceed the limit of ${MEMBERS_MAX} ` +
        `in a cluster; set --workers ${Math.max(1, Math.floor(MEMBERS_MAX / hosts))} or less`,
    );
  }
  if (problems.length > 0) throw new ConfigError('INVALID_CONFIG', problems);
};

const mib = (bytes: number): string => `${Math.floor(bytes / MIB)} MiB`;

const portProblems = (config: NodeConfig, workers: number): string[] => {
  const range = rangeOf(config);
  if (range === undefined) return [];
  const count = workers * PORTS_PER_WORKER;
  const { low, high } = range;
  const last = low + count - 1;
  if (last > high) {
    const start = Math.min(low, PORT_MAX - count + 1);
    return [
      `worker-ports: ${workers} workers need ${count} ports, but ${low}-${high} has ${high - low + 1}; ` +
        `set --worker-ports ${start}-${start + count - 1}, or fewer --workers`,
    ];
  }
  const { rpcAddr, peerAddr, gossipAddr, httpAddr } = config;
  return Object.entries({ rpc: rpcAddr, peer: peerAddr, gossip: gossipAddr, http: httpAddr })
    .filter(([, { port }]) => port >= low && port <= last)
    .map(
      ([name, { port }]) =>
        `worker-ports: ${workers} workers need the ports ${low}-${last}, but ${name}-addr has ${port}; ` +
        `set --worker-ports to ${count} other ports`,
    );
};

const advertisedPortProblems = (config: NodeConfig, workers: number): string[] => {
  if (config.workerPortsAdvertise === undefined) return [];
  const { low, high } = config.workerPortsAdvertise;
  const count = workers * PORTS_PER_WORKER;
  const { rpcAdvertise: rpc, peerAdvertise: peer, gossipAdvertise: gossip = '' } = config;
  const problems = Object.entries({ rpc, peer, gossip }).flatMap(([name, advertised]) => {
    const port = parseAddress(advertised)?.port;
    if (port === undefined) return `the workers also need an advertised host; set --${name}-advertise`;
    return port >= low && port < low + count ? `${name}-advertise has ${port} too; choose other ports` : [];
  });
  if (high - low + 1 < count) {
    problems.push(`${workers} workers need ${count} ports, but ${low}-${high} has ${high - low + 1}; publish more`);
  }
  return problems.map((problem) => `worker-ports-advertise: ${problem}`);
};

/** What the supervisor knows beyond the node's configuration. */
export interface WorkerPlacement {
  readonly number: number;
  readonly dataDir: string;
  /** The workers that share the node's resources, including surplus ones. */
  readonly sharers: number;
  /** Those workers' numbers. Default: those from 0. */
  readonly numbers?: readonly number[];
  readonly mainGossipAddress: string;
  readonly givenSizes: GivenSizes;
  readonly machine: MachineMemory;
}

/** The configuration of one worker, as a member of the cluster. */
export const workerConfig = (config: NodeConfig, placement: WorkerPlacement): NodeConfig => {
  const { number, dataDir, sharers, mainGossipAddress, givenSizes, machine } = placement;
  const addresses = workerAddresses(config, number);
  const share = (total: number | undefined): number => Math.ceil((total ?? 0) / sharers);
  const memory = workerMemory(config.memoryBudgetBytes!, givenSizes, sharers);
  const { pinnedAllowanceBytes: _, ...rest } = config;
  const isTranslated = Boolean(config.peerAdvertise || config.gossipAdvertise);
  const own: NodeConfig = {
    ...rest,
    ...addresses,
    ...memory,
    nodeId: memberIdOf(hostOf(config.nodeId), number),
    dataDir,
    rpcAdvertise: atPort(config.rpcAdvertise, advertisedPort(config, addresses.rpcAddr)),
    ...(isTranslated && { localPorts: localPorts(config, placement) }),
    pageCacheBytes: pageCacheBytesOf(memory, { ...machine, usableBytes: share(machine.usableBytes) }),
    ballastBytes: share(config.ballastBytes),
    historyBytes: share(config.historyBytes),
    scrubBytesPerSecond: share(config.scrubBytesPerSecond),
  };
  if (number === 0) return own;
  // Through its main worker, a further one can join no other cluster than its node's.
  const joining = { join: [mainGossipAddress], expect: 1, initialMembers: [] } as const;
  const peerAdvertise = atPort(config.peerAdvertise, advertisedPort(config, addresses.peerAddr));
  const gossipAdvertise = isTranslated ? atPort(mainGossipAddress, advertisedPort(config, addresses.gossipAddr)) : '';
  return { ...own, ...joining, peerAdvertise, gossipAdvertise };
};

/** The advertised number of one of the workers' ports. 0 if the port is not known yet. */
const advertisedPort = (config: NodeConfig, { port }: Address): number =>
  port === 0 || config.workerPortsAdvertise === undefined
    ? port
    : port - rangeOf(config)!.low + config.workerPortsAdvertise.low;

/** The advertised host with a worker's port. Empty if there is no such host, or the port is not known yet. */
const atPort = (advertised: string, port: number): string =>
  advertised === '' || port === 0 ? '' : formatAddress({ host: parseAddress(advertised)!.host, port });

/** Lets the workers of a node contact each other directly, because a NAT may not forward from its inside. */
const localPorts = (config: NodeConfig, placement: WorkerPlacement): NonNullable<NodeConfig['localPorts']> => {
  const { sharers, numbers = [...new Array(sharers).keys()], mainGossipAddress } = placement;
  const portsOf = (field: 'peerAddr' | 'gossipAddr', mainAdvertised: string): Map<number, number> => {
    const ports = new Map<number, number>();
    for (const number of numbers) {
      const address = workerAddresses(config, number)[field];
      if (number === placement.number || address.port === 0) continue;
      const advertised = number === 0 ? parseAddress(mainAdvertised)?.port : advertisedPort(config, address);
      ports.set(advertised ?? address.port, address.port);
    }
    return ports;
  };
  return { peer: portsOf('peerAddr', config.peerAdvertise), gossip: portsOf('gossipAddr', mainGossipAddress) };
};
