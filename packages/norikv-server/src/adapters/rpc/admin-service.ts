// The `Admin` service: status, init, flush, decommission, the consistency check, manual compaction, the split and the
// topology.

import type { MessageInitShape } from '@bufbuild/protobuf';
import type { ServiceImpl } from '@connectrpc/connect';
import {
  type Admin,
  type CheckRequest as CheckRequestMessage,
  type CheckResponseSchema,
  type CompactRequest as CompactRequestMessage,
  type CompactResponseSchema,
  CompactVerdict,
  type EncryptionStatusSchema,
  GroupVerdict,
  ReplicaVerdict,
  SplitPhase,
  type SplitStatusSchema,
} from 'norikv-protocol';
import type { Caller } from '../../core/access/caller.js';
import { isReleased } from '../../core/health/old-keys.js';
import { hostStatus, isWorkerReady, workerSummaries } from '../../core/health/reports/host-status.js';
import { linkedController } from '../../core/time/waiting.js';
import { asGroupId } from '../../domain/cluster/groups.js';
import { isMainWorker } from '../../domain/cluster/hosts.js';
import { hexToBytes } from '../../domain/codec/hex.js';
import { NodeError } from '../../domain/node-error.js';
import type { CheckEvent, CheckRequest } from '../../ports/check.js';
import type { CompactEvent, CompactRequest } from '../../ports/compaction.js';
import { type EncryptionStatus, NO_KEY } from '../../ports/encryption.js';
import type { KvNode, NodeStatus } from '../../ports/kv.js';
import type { SplitStatus } from '../../ports/monitoring.js';
import type { RestartCheck } from '../../ports/restart-check.js';
import type { Readiness } from '../requests/readiness.js';
import { toInteger } from './request-fields.js';

/** At a lower rate, a check would pin tables for days. */
const BYTES_PER_SECOND_MIN = 64 * 1024;
const RUN_ID_LENGTH_MAX = 64;
const INIT_WAIT_MS = { default: 30_000, max: 3_600_000 };
const LAST_RESULT = 'This is the result of its last periodic check, because only an admin can request a new one.';

const GROUP_VERDICTS = {
  equal: GroupVerdict.EQUAL,
  diverged: GroupVerdict.DIVERGED,
  incomplete: GroupVerdict.INCOMPLETE,
} as const;

const REPLICA_VERDICTS = {
  agrees: ReplicaVerdict.AGREES,
  minority: ReplicaVerdict.MINORITY,
  disputed: ReplicaVerdict.DISPUTED,
  unchecked: ReplicaVerdict.UNCHECKED,
} as const;

const COMPACT_VERDICTS = {
  done: CompactVerdict.DONE,
  incomplete: CompactVerdict.INCOMPLETE,
  failed: CompactVerdict.FAILED,
} as const;

const SPLIT_PHASES = {
  none: SplitPhase.NONE,
  planned: SplitPhase.PLANNED,
  copying: SplitPhase.COPYING,
  restarting: SplitPhase.RESTARTING,
  done: SplitPhase.DONE,
  cancelled: SplitPhase.CANCELLED,
  failed: SplitPhase.FAILED,
} as const;

/**
 * Builds the implementation of `norikv.v1.Admin`.
 *
 * @param drainSignal ends checks and compactions with its reason
 */
export const adminService = (
  node: KvNode,
  caller: Pick<Caller, 'ifAdmin'>,
  readiness: Readiness,
  drainSignal: AbortSignal,
  flushOthers?: () => Promise<void>,
  restartCheck?: RestartCheck,
): ServiceImpl<typeof Admin> => ({
  async status({ checkRestart }) {
    const restart = checkRestart && restartCheck ? await restartStatusFor(caller, restartCheck) : undefined;
    const { storage, log, featureLevel, ...status } = hostStatus(node.status());
    const self = node.cluster().nodes.find(({ nodeId }) => nodeId === status.nodeId);
    return {
      nodeId: status.nodeId,
      version: status.version,
      uptimeMs: BigInt(Math.floor(status.uptimeMs)),
      ready: readiness.nodeVerdict().ready,
      ...(status.worker !== undefined && { worker: status.worker, workers: workerSummaries(status) }),
      ...factsOf(status),
      clusterId: status.clusterId,
      shardCount: status.shardCount,
      activeShards: status.activeShards,
      groupCount: status.groupCount,
      activeGroups: status.activeGroups,
      storage: {
        memtableBytes: BigInt(storage.memtableBytes),
        memtables: storage.memtables,
        tableBytes: BigInt(storage.tableBytes),
        levelTables: [...storage.levelTables],
        levelBytes: [...storage.levelBytes],
        blockCacheBytes: BigInt(storage.blockCacheBytes),
        keyFiles: storage.keyFiles?.count ?? 0,
        keyFileBytes: BigInt(storage.keyFiles?.bytes ?? 0),
        keyFileMemoryBytes: BigInt(storage.keyFiles?.memoryBytes ?? 0),
      },
      log: { segments: log.segments, bytes: BigInt(log.bytes) },
      ...(status.lastBackupMs !== undefined && { lastBackupMs: BigInt(status.lastBackupMs) }),
      ...(featureLevel && { featureLevel: { ...featureLevel, heldBy: [...featureLevel.heldBy] } }),
      ...(status.encryption && { encryption: encryptionOf(status.encryption) }),
      ...(restart && { restart }),
      ...(status.split && { split: splitOf(status.split) }),
      ...(status.replication && { replication: status.replication }),
      leaving: self?.leaving ?? false,
      zone: self?.zone ?? '',
      problems: status.problems.map(({ isCritical, sinceMs, nodeIds, cause = '', ...problem }) => ({
        ...problem,
        cause,
        nodeIds: [...nodeIds],
        critical: isCritical,
        sinceMs: BigInt(Math.round(sinceMs)),
      })),
    };
  },

  async init({ waitMs }, context) {
    if (waitMs > INIT_WAIT_MS.max) {
      throw new NodeError('INVALID_ARGUMENT', `wait_ms must be at most ${INIT_WAIT_MS.max}.`);
    }
    const call = linkedController(context.signal, drainSignal);
    try {
      return { clusterId: hexToBytes(await node.init(waitMs || INIT_WAIT_MS.default, call.signal)) };
    } finally {
      call.abort();
    }
  },

  async flush() {
    await node.flush();
    await flushOthers?.();
    return {};
  },

  async decommission({ nodeId, cancel }) {
    if (!isMainWorker(nodeId)) {
      throw new NodeError('INVALID_ARGUMENT', 'That is a worker. To remove it, restart its node with fewer --workers.');
    }
    return { ...(await node.decommission(nodeId, !cancel)) };
  },

  async *check(request, context) {
    const { signal } = linkedController(context.signal, drainSignal);
    for await (const event of await node.check(checkRequestOf(request), signal)) yield checkResponseOf(event);
  },

  async *compact(request, context) {
    for await (const event of await node.compact(compactRequestOf(request))) {
      context.signal.throwIfAborted();
      drainSignal.throwIfAborted();
      yield compactResponseOf(event);
    }
  },

  async split({ groups, force, cancel }) {
    return { split: splitOf(await node.split({ groups, force, cancel })) };
  },

  async getSplit() {
    const { split, downMembers } = await node.splitProgress();
    return { ...(split && { split: splitOf(split) }), downMembers: [...downMembers] };
  },

  async setReplicas({ replicationFactor }) {
    return { revision: BigInt(await node.changeTopology({ replicationFactor })) };
  },

  async setLeaderZones({ zones }) {
    return { revision: BigInt(await node.changeTopology({ leaderZones: zones })) };
  },

  async getTopology() {
    const { revision, silentNodes, leaderZones, ...status } = await node.topology();
    return { ...status, revision: BigInt(revision), silentNodes: [...silentNodes], leaderZones: [...leaderZones] };
  },
});

const splitOf = ({ startsInMs, ...split }: SplitStatus): MessageInitShape<typeof SplitStatusSchema> => ({
  ...split,
  phase: SPLIT_PHASES[split.phase],
  revision: BigInt(split.revision),
  copiedBytes: BigInt(Math.round(split.copiedBytes)),
  totalBytes: BigInt(Math.round(split.totalBytes)),
  ...(startsInMs !== undefined && { startsInMs: BigInt(Math.round(startsInMs)) }),
});

/** A fresh check runs the key command, which may be a paid call of a KMS, and may print what only admins should see. */
const restartStatusFor = async (
  caller: Pick<Caller, 'ifAdmin'>,
  check: RestartCheck,
): Promise<{ obstacles: string[]; unchecked: string[] }> => {
  const fresh = await caller.ifAdmin('restart check', () => check.refresh());
  if (fresh !== undefined) {
    const obstacles = fresh.obstacles.map(({ message, adminMessage = message }) => adminMessage);
    return { obstacles, unchecked: [...fresh.unchecked] };
  }
  const { obstacles, unchecked } = check.report;
  return { obstacles: obstacles.map(({ message }) => message), unchecked: [...unchecked, LAST_RESULT] };
};

/** @throws NodeError `INVALID_ARGUMENT` */
const rateOf = (given: bigint): number => {
  const bytesPerSecond = toInteger('bytes_per_second', given);
  if (bytesPerSecond === 0 || bytesPerSecond >= BYTES_PER_SECOND_MIN) return bytesPerSecond;
  throw new NodeError('INVALID_ARGUMENT', `bytes_per_second must be 0 (no limit) or at least ${BYTES_PER_SECOND_MIN}.`);
};

/** @throws NodeError `INVALID_ARGUMENT` */
const checkRequestOf = (message: CheckRequestMessage): CheckRequest => ({
  bytesPerSecond: rateOf(message.bytesPerSecond),
  groups: Array.from(new Set(message.groups), (group) => asGroupId(group)),
  repair: message.repair,
});

/** @throws NodeError `INVALID_ARGUMENT` */
const compactRequestOf = ({ nodeIds, bytesPerSecond, runId, cancel }: CompactRequestMessage): CompactRequest => {
  if (runId.length > RUN_ID_LENGTH_MAX || (cancel && runId === '')) {
    const message = `run_id must have at most ${RUN_ID_LENGTH_MAX} characters, and is required with cancel.`;
    throw new NodeError('INVALID_ARGUMENT', message);
  }
  return { nodeIds: [...new Set(nodeIds)], bytesPerSecond: rateOf(bytesPerSecond), runId, cancel };
};

const compactResponseOf = (event: CompactEvent): MessageInitShape<typeof CompactResponseSchema> => {
  if (event.type === 'plan') return { event: { case: 'plan', value: { nodeIds: [...event.nodeIds] } } };
  const { nodeId, verdict, code, reason } = event;
  if (verdict === 'running') {
    const value = { nodeId, doneBytes: BigInt(event.doneBytes), totalBytes: BigInt(event.totalBytes) };
    return { event: { case: 'progress', value } };
  }
  const sizes = { bytesBefore: BigInt(event.bytesBefore), bytesAfter: BigInt(event.bytesAfter) };
  return { event: { case: 'result', value: { nodeId, verdict: COMPACT_VERDICTS[verdict], ...sizes, code, reason } } };
};

const checkResponseOf = (event: CheckEvent): MessageInitShape<typeof CheckResponseSchema> => {
  if (event.type === 'plan') {
    return { event: { case: 'plan', value: { groups: [...event.groups], groupCount: event.groupCount } } };
  }
  const { group } = event;
  if (event.type === 'progress') {
    return { event: { case: 'progress', value: { group, bytes: BigInt(event.bytes), rebuilding: event.rebuilding } } };
  }
  const replicas = event.replicas.map((replica) => ({
    ...replica,
    verdict: REPLICA_VERDICTS[replica.verdict],
    keys: BigInt(replica.keys),
    bytes: BigInt(replica.bytes),
  }));
  const value = { group, verdict: GROUP_VERDICTS[event.verdict], index: BigInt(event.index), replicas };
  return { event: { case: 'result', value } };
};

const encryptionOf = ({
  currentKeyId,
  keys,
  oldKeys,
}: EncryptionStatus): MessageInitShape<typeof EncryptionStatusSchema> => ({
  enabled: currentKeyId !== NO_KEY,
  currentKeyId,
  keys: keys.map(({ keyId, bytes }) => ({ keyId, bytes: BigInt(bytes) })),
  oldKeys: oldKeys.map((key) => ({
    keyId: key.keyId,
    released: isReleased(key),
    neededBy: [...key.neededBy],
    unknown: [...key.unknown],
  })),
});

/** A 0.8.0 command reads the two fields beside `facts`. */
const factsOf = ({
  workers = [],
  worker = 0,
  facts: own,
}: Pick<NodeStatus, 'workers' | 'worker' | 'facts'>): {
  facts: string;
  votingShards: { worker: number; bounds: number[] }[];
  unlinkedMembers: string[];
} => {
  const byWorker = new Map(
    workers.flatMap((each) =>
      each.report ? [[each.number, { ...each.report.status.facts, ready: isWorkerReady(each) }]] : [],
    ),
  ).set(worker, own);
  const linking = [...byWorker.values()].filter(({ ready }) => ready || workers.length === 0);
  return {
    facts: JSON.stringify(Object.fromEntries(byWorker)),
    votingShards: [...byWorker].flatMap(([number, { votingShards }]) =>
      votingShards ? { worker: number, bounds: [...votingShards] } : [],
    ),
    unlinkedMembers: [...new Set(linking.flatMap(({ unlinkedMembers = [] }) => unlinkedMembers))],
  };
};
