// Converts between `BackupSource` and the messages of `norikv.v1.Backup`. `backupHandlers` serves the messages, on the
// client port and for the peer relay. `backupClient` sends them, from the CLI and from the relay.

import type { MessageInitShape, MessageShape } from '@bufbuild/protobuf';
import { type Backup, type BackupTarget, type LogPosition as PositionMessage, ReplicaRefusal } from 'norikv-protocol';
import { invalid } from '../../core/requests/validation.js';
import { asGroupId } from '../../domain/cluster/groups.js';
import type { BackupNode, BackupSource, LogPosition, LogSlice, ReservationResult } from '../../ports/backup.js';
import { replicaResultOf, toReplicaResponse } from './replica-page.js';

type Methods = typeof Backup.method;
export type BackupMethod = keyof Methods;
export type RequestInit<M extends BackupMethod> = MessageInitShape<Methods[M]['input']>;
export type Response<M extends BackupMethod> = MessageShape<Methods[M]['output']>;

export type BackupHandlers = {
  readonly [M in BackupMethod]: (
    request: MessageShape<Methods[M]['input']>,
  ) => Promise<MessageInitShape<Methods[M]['output']>>;
};

/** Sends a request, and adds its target. `nodeId` is the member that it addresses, if any. */
export type BackupCall = <M extends BackupMethod>(
  method: M,
  request: RequestInit<M>,
  nodeId?: string,
) => Promise<Response<M>>;

/**
 * The most data that one read asks a replica for. A relayed response shares a connection with Raft and with large
 * forwarded requests, which wait while it is sent. A backup requests this much only over a long link.
 */
export const READ_BYTES_MAX = 4 * 1024 * 1024;

/**
 * How long a node may work on each method. A reservation flushes memtables, and a snapshot read may first write a
 * table.
 */
export const WORK_TIMEOUT_MS: Readonly<Record<BackupMethod, number>> = {
  getLayout: 0,
  startGroups: 120_000,
  takeCut: 30_000,
  recordBackup: 3_000,
  surveyNode: 10_000,
  setFence: 30_000,
  reinstate: 30_000,
  holdReplicas: 120_000,
  readLogs: 30_000,
  readSnapshot: 120_000,
  closeSnapshots: 10_000,
  renewSession: 5_000,
  releaseSession: 5_000,
  readReplica: 120_000,
};

type Refused = Extract<ReservationResult, { kind: 'refused' }>;

const REFUSALS: Readonly<Record<Refused['reason'], ReplicaRefusal>> = {
  compacted: ReplicaRefusal.COMPACTED,
  behind: ReplicaRefusal.BEHIND,
  diverged: ReplicaRefusal.DIVERGED,
  'no-replica': ReplicaRefusal.NO_REPLICA,
};

/** A reason of a newer release counts as `no-replica`, so that the caller turns to another replica. */
const refusalOf = (value: ReplicaRefusal | undefined): Refused => ({
  kind: 'refused',
  reason: (Object.keys(REFUSALS) as Refused['reason'][]).find((reason) => REFUSALS[reason] === value) ?? 'no-replica',
});

const toUint64 = (value: number): bigint => BigInt(Math.ceil(value));

const numberOf = (value: bigint): number => {
  if (value > Number.MAX_SAFE_INTEGER) throw invalid('Terms, indexes, offsets and times must be below 2^53.');
  return Number(value);
};

const toPosition = ({ term, index }: LogPosition) => ({ term: BigInt(term), index: BigInt(index) });

const positionOf = (message: Pick<PositionMessage, 'term' | 'index'> | undefined): LogPosition => {
  if (message === undefined) throw invalid('A log position is missing.');
  return { term: numberOf(message.term), index: numberOf(message.index) };
};

const readBytes = (bytesMax: number): number => Math.max(1, Math.min(Math.floor(bytesMax), READ_BYTES_MAX));

type Identity = Pick<Exclude<ReservationResult, Refused>, 'checksum' | 'timeMs'>;

const toIdentity = ({ checksum, timeMs }: Identity): { checksum?: number; timeMs?: bigint } => ({
  ...(checksum !== undefined && { checksum }),
  ...(timeMs !== undefined && { timeMs: toUint64(timeMs) }),
});

const identityOf = (message: { checksum?: number | undefined; timeMs?: bigint | undefined }): Identity => ({
  checksum: message.checksum,
  ...(message.timeMs !== undefined && { timeMs: numberOf(message.timeMs) }),
});

const toReservationResult = (result: ReservationResult) => {
  switch (result.kind) {
    case 'log':
      return { case: 'log', value: toIdentity(result) } as const;
    case 'snapshot': {
      const value = { position: toPosition(result.position), approximateBytes: toUint64(result.approximateBytes) };
      return { case: 'snapshot', value: { ...value, ...toIdentity(result) } } as const;
    }
    case 'refused':
      return { case: 'refused', value: REFUSALS[result.reason] } as const;
  }
};

const reservationResultOf = ({ result }: Response<'holdReplicas'>['results'][number]): ReservationResult => {
  switch (result.case) {
    case 'log':
      return { kind: 'log', ...identityOf(result.value) };
    case 'snapshot': {
      const { position, approximateBytes } = result.value;
      return {
        kind: 'snapshot',
        position: positionOf(position),
        ...identityOf(result.value),
        approximateBytes: Number(approximateBytes),
      };
    }
    default:
      return refusalOf(result.value);
  }
};

const toSlice = (slice: LogSlice) =>
  slice.kind === 'refused'
    ? { refused: REFUSALS[slice.reason] }
    : { entries: slice.entries.map(({ term, index, data }) => ({ term: BigInt(term), index: BigInt(index), data })) };

const sliceOf = ({ entries, refused }: Response<'readLogs'>['slices'][number]): LogSlice =>
  refused !== undefined
    ? refusalOf(refused)
    : {
        kind: 'entries',
        entries: entries.map(({ term, index, data }) => ({ term: Number(term), index: Number(index), data })),
      };

/** Serves the messages from `source`. The addressed member validates sessions, groups and ranges. */
export const backupHandlers = (source: BackupSource): BackupHandlers => {
  // A long-running command must not continue on a restored cluster that has taken over the addresses.
  const cluster = async (
    target: BackupTarget | undefined,
    { usesGroups = false }: { readonly usesGroups?: boolean } = {},
  ): Promise<BackupSource> => {
    if (!target?.clusterId) return source;
    const { nodeId, clusterId, isSplit } = await source.layout();
    if (clusterId !== target.clusterId) {
      throw invalid(
        `Node ${nodeId} belongs to cluster ${clusterId}, not to the cluster that the command began with. ` +
          'Give only the endpoints of one cluster.',
      );
    }
    // An older command would take the new group 1 for the old one.
    if (usesGroups && isSplit && !target.supportsSplit) {
      throw invalid(
        'The cluster has been split, which this version of norikv does not support. Use that of the nodes.',
      );
    }
    return source;
  };
  const member = async (
    target: BackupTarget | undefined,
    { usesGroups = false }: { readonly usesGroups?: boolean } = {},
  ): Promise<BackupNode> => (await cluster(target, { usesGroups })).node(target?.nodeId ?? '');
  return {
    async getLayout({ target }) {
      const { lastBackupMs, isSplit: _, ...layout } = await (await cluster(target)).layout();
      return {
        ...layout,
        groupOfShard: [...layout.groupOfShard],
        members: [...layout.members],
        ...(lastBackupMs !== undefined && { lastBackupMs: toUint64(lastBackupMs) }),
      };
    },
    async startGroups({ target }) {
      await (await cluster(target, { usesGroups: true })).startGroups();
      return {};
    },
    async takeCut({ target }) {
      const { timeMs, positions, users, featureLevel } = await (await cluster(target, { usesGroups: true })).cut();
      const byGroup = Object.fromEntries(Array.from(positions, ([group, position]) => [group, toPosition(position)]));
      return { timeMs: toUint64(timeMs), positions: byGroup, users, featureLevel };
    },
    async recordBackup({ target, timeMs }) {
      await (await cluster(target)).recordBackup(numberOf(timeMs));
      return {};
    },
    async surveyNode({ target }) {
      const survey = await (await member(target)).survey();
      const { replicas, epoch, placement, initialPlacement, metaVoters, connected, users, isFenced } = survey;
      return {
        replicas: replicas.map(({ group, isLeader, isVoter, appliedIndex, last, snapshotBytes }) => ({
          group,
          leader: isLeader,
          voter: isVoter,
          appliedIndex: BigInt(appliedIndex),
          last: toPosition(last),
          snapshotBytes: toUint64(snapshotBytes),
        })),
        epoch: BigInt(epoch),
        placement: Array.from(placement, ([group, nodeIds]) => ({
          group,
          nodeIds: [...nodeIds],
          initialNodeIds: [...(initialPlacement.get(group) ?? [])],
        })),
        metaVoters: [...metaVoters],
        connected: [...connected],
        users,
        fenced: isFenced,
        clientP99Ms: survey.clientP99Ms,
        isEncrypted: survey.isEncrypted === true,
      };
    },
    async setFence({ target, fence }) {
      await (await member(target, { usesGroups: fence !== undefined })).setFence(fence && { lost: fence.lost });
      return {};
    },
    async reinstate({ target, successorId }) {
      return { replacedBy: [...(await (await member(target)).reinstate(successorId))] };
    },
    async holdReplicas(request) {
      const reservations = request.holds.map(({ group, after, time }) => ({
        group: asGroupId(group),
        after: after && positionOf(after),
        ...(time && { time: { minMs: numberOf(time.minMs), maxMs: numberOf(time.maxMs) } }),
      }));
      const results = await (await member(request.target, { usesGroups: true })).reserve(request.session, reservations);
      return { results: results.map((result) => ({ result: toReservationResult(result) })) };
    },
    async readLogs(request) {
      const ranges = request.ranges.map(({ group, afterIndex, through }) => ({
        group: asGroupId(group),
        afterIndex: numberOf(afterIndex),
        through: positionOf(through),
      }));
      const node = await member(request.target);
      return { slices: (await node.readLogs(request.session, ranges, readBytes(request.bytesMax))).map(toSlice) };
    },
    async readSnapshot(request) {
      const data = await (await member(request.target)).readSnapshot(request.session, {
        group: asGroupId(request.group),
        position: positionOf(request.position),
        offset: numberOf(request.offset),
        bytesMax: readBytes(request.bytesMax),
      });
      return data === undefined ? {} : { data };
    },
    async readReplica({ target, group, groupCount, start, end, bytesMax }) {
      const read = { group: asGroupId(group), groupCount, start, end, bytesMax: readBytes(bytesMax) };
      return toReplicaResponse(await (await member(target)).readReplica(read));
    },
    async closeSnapshots(request) {
      await (await member(request.target)).closeSnapshots(request.session, request.groups.map(asGroupId));
      return {};
    },
    async renewSession(request) {
      await (await member(request.target)).renew(request.session);
      return {};
    },
    async releaseSession(request) {
      await (await member(request.target)).release(request.session);
      return {};
    },
  };
};

/** A `BackupSource` that sends its calls as messages. Data in the results is a view of the response, not a copy. */
export const backupClient = (call: BackupCall): BackupSource => ({
  async layout() {
    const {
      nodeId,
      clusterId,
      featureLevel,
      groupOfShard,
      groupCount,
      members,
      lastBackupMs,
      isEncrypted,
      isReplaced,
      hasDefaultGroup,
      marksAssignedIds,
      replicationFactor,
    } = await call('getLayout', {});
    return {
      nodeId,
      clusterId,
      featureLevel,
      groupOfShard: Uint16Array.from(groupOfShard),
      groupCount,
      members,
      lastBackupMs: lastBackupMs === undefined ? undefined : Number(lastBackupMs),
      ...(isEncrypted && { isEncrypted }),
      ...(isReplaced && { isReplaced }),
      ...(hasDefaultGroup && { hasDefaultGroup }),
      ...(replicationFactor > 0 && { replicationFactor }),
      ...(marksAssignedIds && { marksAssignedIds }),
    };
  },
  async startGroups() {
    await call('startGroups', {});
  },
  async cut() {
    const { timeMs, positions, users, featureLevel } = await call('takeCut', {});
    const byGroup = Object.entries(positions).map(([group, at]) => [asGroupId(Number(group)), positionOf(at)] as const);
    return { timeMs: Number(timeMs), positions: new Map(byGroup), users, featureLevel };
  },
  async recordBackup(timeMs) {
    await call('recordBackup', { timeMs: toUint64(timeMs) });
  },
  node: (nodeId) => memberClient(call, nodeId),
});

const memberClient = (call: BackupCall, nodeId: string): BackupNode => ({
  async survey() {
    const survey = await call('surveyNode', {}, nodeId);
    const { replicas, epoch, placement, metaVoters, connected, users, fenced, clientP99Ms } = survey;
    return {
      replicas: replicas.map(({ group, leader, voter, appliedIndex, last, snapshotBytes }) => ({
        group: asGroupId(group),
        isLeader: leader,
        isVoter: voter,
        appliedIndex: Number(appliedIndex),
        last: positionOf(last),
        snapshotBytes: Number(snapshotBytes),
      })),
      epoch: Number(epoch),
      placement: new Map(placement.map(({ group, nodeIds }) => [asGroupId(group), nodeIds])),
      initialPlacement: new Map(placement.map(({ group, initialNodeIds }) => [asGroupId(group), initialNodeIds])),
      metaVoters,
      connected,
      users,
      isFenced: fenced,
      clientP99Ms,
      ...(survey.isEncrypted && { isEncrypted: true }),
    };
  },
  async setFence(fence) {
    await call('setFence', fence === undefined ? {} : { fence: { lost: [...fence.lost] } }, nodeId);
  },
  async reinstate(successorId) {
    return (await call('reinstate', { successorId }, nodeId)).replacedBy;
  },
  async reserve(session, requests) {
    const reservations = requests.map(({ group, after, time }) => ({
      group,
      ...(after && { after: toPosition(after) }),
      ...(time && { time: { minMs: toUint64(time.minMs), maxMs: toUint64(time.maxMs) } }),
    }));
    return (await call('holdReplicas', { session, holds: reservations }, nodeId)).results.map(reservationResultOf);
  },
  async readLogs(session, logRanges, bytesMax) {
    const ranges = logRanges.map(({ group, afterIndex, through }) => ({
      group,
      afterIndex: BigInt(afterIndex),
      through: toPosition(through),
    }));
    return (await call('readLogs', { session, ranges, bytesMax: readBytes(bytesMax) }, nodeId)).slices.map(sliceOf);
  },
  async readSnapshot(session, { group, position, offset, bytesMax }) {
    const read = { group, position: toPosition(position), offset: BigInt(offset), bytesMax: readBytes(bytesMax) };
    return (await call('readSnapshot', { session, ...read }, nodeId)).data;
  },
  async readReplica({ end, ...read }) {
    return replicaResultOf(await call('readReplica', { ...read, ...(end && { end }) }, nodeId));
  },
  async closeSnapshots(session, groups) {
    await call('closeSnapshots', { session, groups: [...groups] }, nodeId);
  },
  async renew(session) {
    await call('renewSession', { session }, nodeId);
  },
  async release(session) {
    await call('releaseSession', { session }, nodeId);
  },
});
