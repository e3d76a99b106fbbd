// The configuration of a test node. It is written out because every thread would otherwise load the validator.
import { machineMemory } from '../config/machine-memory.js';
import { budgetBytesOf, planMemory } from '../config/memory-budget.js';
import type { NodeConfig } from '../config/node-config.js';
import { SHARD_COUNT } from '../domain/cluster/groups.js';
import type { Identity } from '../ports/identity.js';
import type { NodePorts } from './messages.js';

export const HOST = '127.0.0.1';
const MIB = 1024 * 1024;

export const nodeIdsOf = (nodes: number): string[] => Array.from({ length: nodes }, (_, index) => `n${index + 1}`);

/** Each node gets this in advance. Bootstrapping by discovery would double the startup time. */
export const initialIdentity = (
  clusterId: string,
  nodes: number,
  groups: number,
): Identity & { readonly phase: 'formed' } => ({
  clusterId,
  phase: 'formed',
  members: nodeIdsOf(nodes),
  // An identity without a number of groups means one group per shard.
  ...(groups === SHARD_COUNT ? {} : { groups }),
});

/** @param ports of all nodes */
export const testConfig = (
  ports: readonly NodePorts[],
  index: number,
  nodeId: string,
  dataDir: string,
  certsDir: string | undefined,
): NodeConfig => {
  const at = (port: number) => ({ host: HOST, port });
  const { rpc, http, peer, gossip } = ports[index]!;
  // The nodes share the default budget. Tests hold little data, so the sizes stay small even if it is large.
  const plan = planMemory(budgetBytesOf(undefined, machineMemory(), ports.length));
  return {
    nodeId,
    dataDir,
    rpcAddr: at(rpc),
    httpAddr: at(http),
    peerAddr: at(peer),
    gossipAddr: at(gossip),
    rpcAdvertise: '',
    peerAdvertise: '',
    httpAdvertise: '',
    join: ports.length === 1 ? [] : ports.map((each) => `${HOST}:${each.gossip}`),
    expect: ports.length,
    insecure: false,
    ...(certsDir === undefined ? {} : { certsDir, tls: 'require', auth: 'require' }),
    logLevel: 'silent',
    logFormat: 'json',
    drainTimeoutMs: 0,
    // A node that a test has killed keeps its place until it is restarted.
    replaceAfterMs: 86_400_000,
    // Several nodes share one clock, and `advanceTime` must take effect at once.
    ...(ports.length > 1 && { maxClockSkewMs: 0 }),
    memoryBudgetBytes: plan.memoryBudgetBytes,
    memtableBytes: Math.min(plan.memtableBytes, 16 * MIB),
    blockCacheBytes: Math.min(plan.blockCacheBytes, 16 * MIB),
    logSegmentBytes: 16 * MIB,
    historyBytes: 16 * MIB,
    ballastBytes: 0,
    // Unsynced data survives the end of a thread, as it survives the end of a process.
    fsync: 'os',
    allowedHosts: [],
  };
};
