// The configuration of a test node. It is written out because every thread would otherwise load the validator.
import { machineMemory } from '../config/machine-memory.js';
import { budgetBytesOf, planMemory } from '../config/memory-budget.js';
import type { NodeConfig } from '../config/node-config.js';
import type { NodePorts } from './messages.js';

export const HOST = '127.0.0.1';
const MIB = 1024 * 1024;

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
    // The nodes share one clock, and `advanceTime` must take effect at once.
    maxClockSkewMs: 0,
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
