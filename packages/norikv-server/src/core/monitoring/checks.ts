// The health checks. Each compares the current input with that of about ten seconds ago.
//
// Messages and advice refer to the local node as "this node", which `withNodeId` replaces in cluster-wide lists.

import { REPLICATION_FACTOR } from '../../domain/cluster/groups.js';
import { hostOf, isMainWorker, workerNumberOf } from '../../domain/cluster/hosts.js';
import { asSentence } from '../../domain/punctuation.js';
import { BELOW_BASE_LEVEL } from '../meta/base-level.js';
import { describeJump, describeSkew } from '../time/clock-reporter.js';
import { backupConditions } from './backup-checks.js';
import type { Condition, ProblemCode } from './condition.js';
import { connectionConditions } from './connection-checks.js';
import { isBehind, stopAdvice } from './failure-tolerance.js';
import { type HealthCounters, type HealthInput, isFailure } from './health-input.js';
import { awayHosts, hostMembers } from './host-status.js';
import { integrityConditions } from './integrity-checks.js';
import { leadershipConditions } from './leadership-checks.js';
import { limitConditions } from './limit-checks.js';
import { dedupConditions, memoryConditions } from './memory-checks.js';
import { networkConditions } from './network-checks.js';
import { overloadConditions } from './overload-checks.js';
import { securityConditions } from './security-checks.js';
import { snapshotConditions } from './snapshot-checks.js';
import { splitConditions } from './split-checks.js';
import { successionConditions } from './succession-checks.js';
import { txnConditions } from './txn-checks.js';
import { workerConditions } from './worker-checks.js';
import { leaderZoneConditions, zoneConditions } from './zone-checks.js';

type Check = (now: HealthInput, before: HealthInput) => readonly Condition[];

const SYNC_SLOW_MS = 20;
/** Groups are routinely ahead by the difference between two leaders' clocks. */
const AHEAD_SECONDS = 5;
/** A suspected node counts as dead after this long. */
const SUSPECT_CRITICAL_MS = 30_000;
/** A starting node gossips before it accepts peer connections, and a crashed node is not suspected at once. */
const DISCONNECTED_MS = 10_000;
/** A node that was stopped counts as restarting for this long. */
const RESTART_MS = 60_000;
const EFFECTS_OF_RESTART: readonly ProblemCode[] = ['NODE_AWAY', 'FEW_COPIES', 'ZONE_AT_RISK', 'LEADER_ZONE_UNMET'];
const EFFECTS_OF_OUTAGE: readonly ProblemCode[] = ['FEW_COPIES', 'NO_LEADER'];
const LATE_MS = 100;
const FREE_SHARE_MIN = 0.1;
/** A shard is hot if it receives this fraction of the writes and the node's write rate reaches the next limit. */
const HOT_SHARE = 0.5;
const HOT_WRITES_PER_SECOND = 1000;
/** Failures are reported when they reach both this rate and the next fraction of all responses. */
const FAILURES_PER_SECOND = 10;
const FAILURES_SHARE = 0.2;

const KEEP_OTHERS_UP = 'Do not stop another node meanwhile.';
const CHECK_CONTACT =
  'Some replicas are on running nodes, but out of contact. Check the peer ports, the firewall and the disks.';
const NONE: readonly Condition[] = [];
const count = (number: number, one: string, many = `${one}s`): string => `${number} ${number === 1 ? one : many}`;
const nameOf = (memberId: string): string =>
  isMainWorker(memberId) ? `Node ${memberId}` : `Worker ${workerNumberOf(memberId)} of node ${hostOf(memberId)}`;
const size = (bytes: number): string =>
  bytes >= 2 ** 30 ? `${(bytes / 2 ** 30).toFixed(1)} GiB` : `${Math.ceil(bytes / 2 ** 20)} MiB`;

const nodesDown: Check = ({ nodes, replaceAfterMs }) =>
  hostMembers(nodes)
    .filter(({ state }) => state !== 'alive')
    .map(({ nodeId, state }) => ({
      code: 'NODE_AWAY',
      subject: nodeId,
      awayNodes: [nodeId],
      isCritical: state === 'dead',
      criticalAfterMs: state === 'left' ? replaceAfterMs : SUSPECT_CRITICAL_MS,
      message: state === 'left' ? `Node ${nodeId} was stopped and has not rejoined.` : `Node ${nodeId} is unreachable.`,
      advice:
        'Restart the node, and check its host if that fails. ' +
        'If its disk is lost, start it with an empty data directory, or decommission it. ' +
        'If a quorum is lost with it, run norikv recover instead.',
    }));

const isAlive = ({ nodes }: HealthInput, id: string): boolean =>
  nodes.some(({ nodeId, state }) => nodeId === id && state === 'alive');

const disconnected = (input: HealthInput): string[] =>
  input.lags.flatMap(({ nodeId, isDisconnected }) => (isDisconnected && isAlive(input, nodeId) ? [nodeId] : []));

const peersUnreachable: Check = (now, before) => {
  if (now.monotonicMs - before.monotonicMs < DISCONNECTED_MS) return NONE;
  return disconnected(now)
    .filter((nodeId) => disconnected(before).includes(nodeId))
    .map((nodeId) => ({
      code: 'PEER_UNREACHABLE',
      subject: nodeId,
      isCritical: false,
      message: `${nameOf(nodeId)} is up, but this node has no peer connection to it and cannot replicate to it.`,
      advice: `Check peer-addr and peer-advertise of node ${hostOf(nodeId)}, the firewall, and both logs. ${KEEP_OTHERS_UP}`,
    }));
};

const noLeader: Check = ({ replication: { unavailable, lacksContact } }) => {
  if (unavailable.length === 0) return NONE;
  const shards = unavailable.reduce((sum, group) => sum + group.shards, 0);
  return [
    {
      code: 'NO_LEADER',
      subject: '',
      isCritical: true,
      message:
        `${count(unavailable.length, 'Raft group has', 'Raft groups have')} no majority of ` +
        `${lacksContact ? 'replicas in contact' : 'live replicas'}. ` +
        `The keys of ${count(shards, 'shard')} cannot be read or written.`,
      summary: 'At least one Raft group has no majority, so its keys cannot be read or written.',
      advice: lacksContact
        ? `${CHECK_CONTACT} Start any nodes that are down.`
        : 'Start the nodes that are down. If they are permanently lost, see norikv recover --help.',
    },
  ];
};

const isAllAlive = ({ nodes }: HealthInput): boolean => nodes.every(({ state }) => state === 'alive');

const underReplicatedGroups: Check = (now, before) => {
  const { underReplicated, wanted, lacksContact } = now.replication;
  const { failureTolerance = 0 } = now;
  if (underReplicated.length === 0) return NONE;
  const allRun = isAllAlive(now);
  // What the peers have reported about a node's links outlasts its restart by some seconds.
  const hasLasted = now.monotonicMs - before.monotonicMs >= DISCONNECTED_MS && before.replication.lacksContact;
  if (allRun && lacksContact && !(hasLasted && isAllAlive(before))) return NONE;
  const whileAllRun = lacksContact
    ? `${CHECK_CONTACT} ${stopAdvice(failureTolerance)}`
    : 'Replicas are being added. If that takes long, check the disk and the network of the newest nodes.';
  const whileSomeAreDown = `Start or replace the nodes that are down. ${stopAdvice(failureTolerance)}`;
  return [
    {
      code: 'FEW_COPIES',
      subject: allRun ? 'running' : '',
      isCritical: false,
      ...(allRun && !lacksContact && { plannedMs: RESTART_MS }),
      message:
        `${count(underReplicated.length, 'Raft group is', 'Raft groups are')} under-replicated, ` +
        `with fewer than ${wanted} live replicas.`,
      summary: 'At least one Raft group is under-replicated.',
      advice: allRun ? whileAllRun : whileSomeAreDown,
    },
  ];
};

const replicasBehind: Check = (now, before) =>
  now.lags
    .filter(isBehind)
    // A node that is down is reported as NODE_AWAY instead.
    .filter((lag) => isAlive(now, lag.nodeId))
    .map(({ nodeId, bytes, isPaced, isAbandoned, isStalled }) => {
      const earlier = before.lags.find((lag) => lag.nodeId === nodeId)?.bytes ?? 0;
      const trend = bytes < earlier ? 'and is catching up' : 'and is not catching up';
      return {
        code: 'REPLICA_BEHIND',
        subject: nodeId,
        isCritical: isAbandoned || isStalled,
        message:
          `${nameOf(nodeId)} is ${bytes > 0 ? `${size(bytes)} ` : ''}behind in the groups that this node leads, ${trend}.` +
          (isPaced ? ' Writes are throttled so that it can catch up.' : ''),
        advice:
          isAbandoned || isStalled
            ? `Node ${hostOf(nodeId)} cannot keep up. Check its disk, network and CPU, or replace it.`
            : `Do not stop another node until node ${hostOf(nodeId)} has caught up.`,
      };
    });

const votersMissing: Check = (now) =>
  now.lags
    .filter((lag) => lag.missingVoters && isAlive(now, lag.nodeId))
    // A node that is leaving has lost its vote, and receives nothing.
    .filter((lag) => !now.nodes.some(({ nodeId, leaving }) => nodeId === lag.nodeId && leaving))
    .map(({ nodeId, missingVoters = 0 }) => ({
      code: 'REPLICA_BEHIND',
      subject: `${nodeId} as a voter`,
      isCritical: false,
      message: `${nameOf(nodeId)} is not yet a voter in ${count(missingVoters, 'Raft group')} that this node leads. It is receiving their data.`,
      summary: `${nameOf(nodeId)} is receiving the data of Raft groups in which it is not yet a voter.`,
      advice: '',
    }));

const copiesTroubled: Check = (now) =>
  (now.troubledCopies ?? [])
    .filter(({ nodeId }) => isAlive(now, nodeId))
    .map(({ nodeId, group, overruns }) => ({
      code: 'REPLICA_BEHIND',
      subject: `${nodeId} ${overruns > 0 ? 'in a snapshot loop' : 'with a paced snapshot'}`,
      isCritical: false,
      message:
        overruns > 0
          ? `${nameOf(nodeId)} needs another snapshot of Raft group ${group}: the log of this node has outgrown ` +
            `its limit during ${count(overruns, 'transfer')}.`
          : `${nameOf(nodeId)} is receiving a snapshot. Writes are throttled, so that the log of this node stays ` +
            'within its limit meanwhile.',
      advice:
        'On the sending node, raise snapshot-mb-per-s or free disk space: its log may use a quarter of the free space.' +
        (overruns > 0 ? ' Otherwise reduce the writes, or lower pacing-floor-percent on all nodes.' : ''),
    }));

const writesRefused: Check = ({ refusals, isFenced, replacedBy = [], nodes, split }) =>
  // A replaced node reports CLUSTER_REPLACED instead.
  (replacedBy.length > 0 ? [] : refusals).map((reason) => ({
    code: 'WRITES_REFUSED',
    subject: '',
    ...(split?.status.phase === 'restarting'
      ? { isCritical: false, plannedMs: RESTART_MS, criticalAfterMs: RESTART_MS }
      : { isCritical: true }),
    message: `This node is not ready: ${asSentence(reason)}`,
    advice: isFenced
      ? 'Finish the recovery: when norikv recover has stored its backup, stop this cluster and run norikv restore.'
      : reason === BELOW_BASE_LEVEL
        ? 'Start the remaining nodes with this release. The others wait briefly for them, and then continue.'
        : nodes.every(({ state }) => state === 'alive')
          ? 'Other nodes continue to serve the groups that they lead.'
          : 'Start the nodes that are down.',
  }));

const lowDiskSpace: Check = ({ isDiskFull, groupCount, replication, measures: { diskBytes, diskFreeBytes } }) => {
  // A full disk is reported as WRITES_REFUSED instead.
  if (isDiskFull) return NONE;
  if (diskBytes === 0 || diskFreeBytes >= FREE_SHARE_MIN * diskBytes) return NONE;
  return [
    {
      code: 'DISK_FILLS',
      subject: '',
      isCritical: false,
      message:
        `Disk space is low on this node: ${Math.ceil(100 * (1 - diskFreeBytes / diskBytes))} % used, ` +
        `${size(diskFreeBytes)} free.`,
      advice:
        'Free disk space, run norikv compact after deletes, or ' +
        (groupCount === 1
          ? 'enlarge the disks, one node at a time. With one Raft group, further nodes take no data.'
          : `add nodes beyond the ${replication.factor > REPLICATION_FACTOR ? 'fifth' : 'third'}.`) +
        ' Writes are rejected when the disk is full.',
    },
  ];
};

const diskSlow: Check = ({ measures: now }, { measures: before }) => {
  const syncs = now.syncs - before.syncs;
  const meanMs = syncs === 0 ? 0 : ((now.syncSeconds - before.syncSeconds) / syncs) * 1000;
  // A busy event loop sees each sync complete late.
  if (meanMs - now.lateMs - before.lateMs < SYNC_SLOW_MS) return NONE;
  return [
    {
      code: 'DISK_SLOW',
      subject: '',
      isCritical: false,
      message: `WAL fsync takes ${Math.round(meanMs)} ms on average on this node, which delays writes.`,
      advice: 'Check for other processes that use the disk, or move the node to a faster disk.',
    },
  ];
};

const diskStalled: Check = ({ diskStalledMs = 0, failureTolerance }) => {
  if (diskStalledMs === 0) return NONE;
  return [
    {
      code: 'DISK_STALLED',
      subject: '',
      isCritical: true,
      message: `The disk of this node is stalled: a WAL write has not completed for ${Math.round(diskStalledMs / 1000)} s.`,
      advice: `Check the data volume and the kernel log. If the disk does not recover, replace the node. ${stopAdvice(failureTolerance)}`,
    },
  ];
};

const writesStall: Check = ({ measures: now, groupCount }, { measures: before }) => {
  if (now.stalls === before.stalls) return NONE;
  return [
    {
      code: 'WRITES_STALL',
      subject: '',
      isCritical: false,
      message: 'Writes on this node are stalling until flushes and compactions catch up.',
      advice:
        'The write rate exceeds the capacity of the disk or CPU. Spread the load or ' +
        (groupCount === 1 ? 'use faster machines. Further nodes help only after norikv split.' : 'add a node.'),
    },
  ];
};

const eventLoopBlocked: Check = ({ measures: { lateMs }, groupCount }) => {
  if (lateMs < LATE_MS) return NONE;
  return [
    {
      code: 'PROCESS_BUSY',
      subject: '',
      isCritical: false,
      message: `The event loop of this node was blocked for ${Math.round(lateMs)} ms.`,
      advice:
        'The node is CPU-bound or was paused by its host. ' +
        'Check for competing processes and very large requests' +
        (groupCount === 1
          ? '. Further workers or nodes help only after norikv split.'
          : ', raise --workers if cores are idle, or add nodes.'),
    },
  ];
};

const clockSkewed: Check = ({ clock }) => {
  if (clock.state === 'jumped') {
    const advice = 'If the clock is wrong, correct it before then, and do not restart the node meanwhile.';
    return [{ code: 'CLOCKS_APART', subject: '', isCritical: false, message: describeJump(clock), advice }];
  }
  if (clock.state !== 'skewed' && clock.state !== 'disputed') return NONE;
  const skew = `The clock of this node is ${describeSkew(clock.aheadMs)}`;
  return [
    {
      code: 'CLOCKS_APART',
      subject: '',
      isCritical: clock.state === 'disputed',
      message:
        clock.state === 'disputed'
          ? `${skew} that of node ${clock.nodeId}, and no majority agrees on the time. ` +
            'Writes with a TTL may be rejected.'
          : `${skew} the majority's. The node does not lead Raft groups until the clock is corrected.`,
      advice: 'Synchronize the clock with NTP.',
    },
  ];
};

const groupsAhead: Check = ({ measures: { aheadSeconds } }) => {
  if (aheadSeconds < AHEAD_SECONDS) return NONE;
  return [
    {
      code: 'CLOCKS_APART',
      subject: 'groups',
      isCritical: false,
      message:
        `The TTL clock of a Raft group on this node is ${describeSkew(aheadSeconds * 1000)} the system clock, ` +
        'which was set back or ran ahead earlier. Keys with a TTL can expire late.',
      advice: 'Keep the clocks of all nodes synchronized with NTP.',
    },
  ];
};

const hotShard: Check = (now, before) => {
  const seconds = (now.monotonicMs - before.monotonicMs) / 1000;
  let all = 0;
  let most = 0;
  let hottest = 0;
  for (let shard = 0; shard < now.measures.writes.length; shard++) {
    const writes = now.measures.writes[shard]! - before.measures.writes[shard]!;
    all += writes;
    if (writes > most) {
      most = writes;
      hottest = shard;
    }
  }
  if (all === 0 || all < HOT_WRITES_PER_SECOND * seconds || most < HOT_SHARE * all) return NONE;
  return [
    {
      code: 'SHARD_HOT',
      subject: String(hottest),
      isCritical: false,
      message:
        `Shard ${hottest} receives ${Math.round((100 * most) / all)} % of the writes on this node ` +
        `(${Math.round(most / seconds)} per second).`,
      advice:
        '`norikv top --keys` shows the busiest keys. ' +
        'Spread writes over more keys and hash tags. Keys with the same tag share a shard.',
    },
  ];
};

const requestsFail: Check = (now, before) => {
  const seconds = (now.monotonicMs - before.monotonicMs) / 1000;
  const since = ({ responses }: HealthCounters, status: string): number => responses.get(status) ?? 0;
  const rates = [...now.measures.responses].map(([status, responses]) => {
    return { status, perSecond: (responses - since(before.measures, status)) / seconds };
  });
  const all = rates.reduce((sum, { perSecond }) => sum + perSecond, 0);
  return rates
    .filter(
      ({ status, perSecond }) =>
        isFailure(status) && perSecond >= FAILURES_PER_SECOND && perSecond >= FAILURES_SHARE * all,
    )
    .map(({ status, perSecond }) => ({
      code: 'REQUESTS_FAIL',
      subject: status,
      isCritical: false,
      message:
        `${Math.round(perSecond)} requests per second fail on this node with ${status}, ` +
        `${Math.round((100 * perSecond) / all)} % of all requests.`,
      advice:
        status === 'VERSION_MISMATCH' || status === 'ALREADY_EXISTS'
          ? 'A client is retrying failed conditional writes. It should reread the key and back off between attempts.'
          : 'Check for a client that retries without backoff.',
    }));
};

const securityProblems: Check = ({ security }) => (security === undefined ? NONE : securityConditions(security));

const integrityProblems: Check = ({ integrity, atMs }) =>
  integrity === undefined ? NONE : integrityConditions(integrity, atMs);

const backupProblems: Check = ({ backup }) => (backup === undefined ? NONE : backupConditions(backup));

const zonesAtRisk: Check = ({ nodes, replication }) =>
  zoneConditions(hostMembers(nodes), replication.zonesAtRisk, replication.factor);

const leaderZonesUnmet: Check = ({ leadership }) =>
  leadership === undefined ? NONE : leaderZoneConditions(leadership);

const CHECKS: readonly Check[] = [
  nodesDown,
  peersUnreachable,
  noLeader,
  writesRefused,
  underReplicatedGroups,
  replicasBehind,
  votersMissing,
  networkConditions,
  diskStalled,
  copiesTroubled,
  txnConditions,
  integrityProblems,
  zonesAtRisk,
  leaderZonesUnmet,
  lowDiskSpace,
  diskSlow,
  writesStall,
  overloadConditions,
  memoryConditions,
  dedupConditions,
  limitConditions,
  workerConditions,
  snapshotConditions,
  eventLoopBlocked,
  clockSkewed,
  groupsAhead,
  hotShard,
  requestsFail,
  securityProblems,
  backupProblems,
  splitConditions,
  successionConditions,
  leadershipConditions,
  connectionConditions,
  ({ encryption }) => encryption ?? NONE,
  ({ restart }) => restart ?? NONE,
];

/** Runs every check. */
export const detectConditions = (now: HealthInput, before: HealthInput): Condition[] => {
  const away = now.nodes.filter(({ state }) => state !== 'alive');
  const isRestart = away.length > 0 && away.every(({ state }) => state === 'left');
  const awayNodes = awayHosts(now.nodes);
  return CHECKS.flatMap((check) => check(now, before)).map((condition) => ({
    ...(awayNodes.length > 0 && EFFECTS_OF_OUTAGE.includes(condition.code) && { awayNodes }),
    ...condition,
    ...(isRestart && EFFECTS_OF_RESTART.includes(condition.code) && { plannedMs: RESTART_MS }),
  }));
};
