// Combines what the workers of a node report about themselves into the status of the node.
import { hostOf, mainWorkerOf } from '../../../domain/cluster/hosts.js';
import { asClause } from '../../../domain/punctuation.js';
import type { NodeStatus } from '../../../ports/kv.js';
import type { ClusterMember } from '../../../ports/monitoring.js';
import type { StorageStats } from '../../../ports/storage.js';
import type { WorkerInfo } from '../../../ports/workers.js';
import { combineEncryption } from '../old-keys.js';
import { combineProblems } from './combined-problems.js';

export const sumOf = <T>(items: readonly T[], numberOf: (item: T) => number): number =>
  items.reduce((sum, item) => sum + numberOf(item), 0);

const sumByIndex = (lists: readonly (readonly number[])[]): number[] =>
  Array.from({ length: Math.max(...lists.map(({ length }) => length)) }, (_, at) =>
    sumOf(lists, (list) => list[at] ?? 0),
  );

/** The disk space and memory of several workers together. */
export const combineStorage = (
  parts: readonly Pick<NodeStatus, 'storage' | 'log'>[],
): Pick<NodeStatus, 'storage' | 'log'> => {
  const total = (numberOf: (storage: StorageStats) => number | undefined): number =>
    sumOf(parts, ({ storage }) => numberOf(storage) ?? 0);
  return {
    storage: {
      memtableBytes: total(({ memtableBytes }) => memtableBytes),
      memtables: total(({ memtables }) => memtables),
      tableBytes: total(({ tableBytes }) => tableBytes),
      levelTables: sumByIndex(parts.map(({ storage }) => storage.levelTables)),
      levelBytes: sumByIndex(parts.map(({ storage }) => storage.levelBytes)),
      blockCacheBytes: total(({ blockCacheBytes }) => blockCacheBytes),
      keyFiles: {
        count: total(({ keyFiles }) => keyFiles?.count),
        bytes: total(({ keyFiles }) => keyFiles?.bytes),
        memoryBytes: total(({ keyFiles }) => keyFiles?.memoryBytes),
      },
    },
    log: { segments: sumOf(parts, ({ log }) => log.segments), bytes: sumOf(parts, ({ log }) => log.bytes) },
  };
};

export const isWorkerReady = ({ state, report }: WorkerInfo): boolean =>
  state === 'running' && report?.status.ready === true;

/** Why the node is not ready on account of these workers. */
export const workerReasons = (workers: readonly WorkerInfo[]): string[] =>
  workers
    .filter((worker) => worker.isNeeded && !isWorkerReady(worker))
    .map(({ number, state, detail, report }) => {
      if (state === 'running') return `Worker ${number}: ${report?.status.reasons[0] ?? 'It is not ready'}`;
      if (report?.replay !== undefined) return `Worker ${number}: ${report.replay}`;
      const stuck = report?.status.problems.find(({ code }) => code === 'JOIN_STUCK');
      if (stuck !== undefined) return `Worker ${number} cannot join the cluster. ${asClause(stuck.advice)}`;
      if (state === 'pending' || state === 'starting') return `Worker ${number} is starting`;
      return state === 'unresponsive' ? `Worker ${number} does not respond` : `Worker ${number} has exited: ${detail}`;
    });

/** The status of the node, given that of one of its workers. Readiness is left to `Readiness`. */
export const hostStatus = (own: NodeStatus): NodeStatus => {
  if (own.workers === undefined) return own;
  const statuses = new Map(own.workers.flatMap(({ number, report }) => (report ? [[number, report.status]] : [])));
  const all = [...statuses.set(own.worker!, own).values()];
  const backupTimes = all.flatMap(({ lastBackupMs }) => lastBackupMs ?? []);
  return {
    ...own,
    ...combineStorage(all),
    encryption: combineEncryption(all),
    nodeId: mainWorkerOf(hostOf(own.nodeId)),
    uptimeMs: Math.max(...all.map(({ uptimeMs }) => uptimeMs)),
    // A worker that has not joined yet reaches only its supervisor.
    problems: combineProblems([own, ...all].map(({ problems }) => problems)),
    // Two workers have the same group while it moves between them.
    activeShards: Math.min(
      own.shardCount,
      sumOf(all, ({ activeShards }) => activeShards),
    ),
    activeGroups: Math.min(
      own.groupCount,
      sumOf(all, ({ activeGroups }) => activeGroups),
    ),
    lastBackupMs: backupTimes.length === 0 ? undefined : Math.max(...backupTimes),
  };
};

/** One entry for each node, which is alive while one of its workers is. */
export const hostMembers = <Member extends ClusterMember>(members: readonly Member[]): Member[] => {
  const hosts = new Map<string, Member>();
  for (const member of members) {
    const main = hosts.get(hostOf(member.nodeId));
    if (main === undefined) hosts.set(hostOf(member.nodeId), { ...member, nodeId: hostOf(member.nodeId) });
    else if (member.nodeId === main.nodeId) {
      hosts.set(main.nodeId, { ...member, state: main.state === 'alive' ? 'alive' : member.state });
    } else if (member.state === 'alive') hosts.set(main.nodeId, { ...main, state: 'alive' });
  }
  return [...hosts.values()];
};

/** A worker, as `/health` and `Admin.Status` list it. */
export interface WorkerSummary extends Pick<WorkerInfo, 'number' | 'pid' | 'restarts' | 'detail'> {
  readonly state: string;
  readonly ready: boolean;
  readonly surplus: boolean;
  readonly address: string;
  readonly activeGroups: number;
  readonly ledGroups: number;
}

export const workerSummaries = ({ workers = [] }: Pick<NodeStatus, 'workers'>): WorkerSummary[] =>
  workers.map((worker) => {
    const { number, pid, restarts, detail, state, isSurplus, report } = worker;
    return {
      number,
      state,
      pid,
      restarts,
      detail,
      ready: isWorkerReady(worker),
      surplus: isSurplus,
      address: report?.rpcAddress ?? '',
      activeGroups: report?.status.activeGroups ?? 0,
      ledGroups: report?.leads ?? 0,
    };
  });
