// What can be wrong with a node or its cluster: how it is noticed, what is said of it, and what helps. Each check compares the facts of now with those
// of some seconds ago.
import { describeSkew } from '../time/clock-reporter.js';
import { type Facts, isFailure, type Measures } from './facts.js';

export type ProblemCode =
  | 'NODE_AWAY'
  | 'NODE_FLAPS'
  | 'PEER_UNREACHABLE'
  | 'NO_LEADER'
  | 'FEW_COPIES'
  | 'REPLICA_BEHIND'
  | 'WRITES_REFUSED'
  | 'DISK_FILLS'
  | 'DISK_SLOW'
  | 'WRITES_STALL'
  | 'PROCESS_BUSY'
  | 'CLOCKS_APART'
  | 'SHARD_HOT'
  | 'REQUESTS_FAIL';

/** Something that a check has found. */
export interface Finding {
  readonly code: ProblemCode;
  /** Which node, shard or outcome; empty: there is only one of its kind. */
  readonly subject: string;
  /** Something does not work. Else it may soon, or is slow. */
  readonly isCritical: boolean;
  /** It becomes critical once it has lasted this long. */
  readonly criticalAfterMs?: number;
  /** What is wrong, as a sentence. */
  readonly message: string;
  /** What to do about it, likewise. */
  readonly advice: string;
}

type Check = (now: Facts, before: Facts) => readonly Finding[];

const SYNC_SLOW_MS = 20;
/** Groups are routinely ahead by the difference between two leaders' clocks. */
const AHEAD_SECONDS = 5;
/** A node that gossip has only suspected for so long, or never heard of, is as good as dead. */
const SUSPECT_CRITICAL_MS = 30_000;
/** Less than this is ordinary replication delay under load. */
const BEHIND_BYTES = 16 * 2 ** 20;
/** A node that starts gossips before it accepts peers, and one that crashed is not suspected at once. */
const DISCONNECTED_MS = 10_000;
const LATE_MS = 100;
const FREE_SHARE_MIN = 0.1;
/** Of a single shard, once there are so many writes a second. */
const HOT_SHARE = 0.5;
const HOT_WRITES_PER_SECOND = 1000;
/** Failures a second that are no accident any more, if they are such a share of all answers. */
const FAILURES_PER_SECOND = 10;
const FAILURES_SHARE = 0.2;

const NONE: readonly Finding[] = [];
const count = (number: number, one: string, many = `${one}s`): string => `${number} ${number === 1 ? one : many}`;
const size = (bytes: number): string =>
  bytes >= 2 ** 30 ? `${(bytes / 2 ** 30).toFixed(1)} GiB` : `${Math.round(bytes / 2 ** 20)} MiB`;

const nodesAway: Check = ({ nodes, replaceAfterMs }) =>
  nodes
    .filter(({ state }) => state !== 'alive')
    .map(({ nodeId, state }) => ({
      code: 'NODE_AWAY',
      subject: nodeId,
      isCritical: state === 'dead',
      criticalAfterMs: state === 'left' ? replaceAfterMs : SUSPECT_CRITICAL_MS,
      message:
        state === 'left' ? `Node ${nodeId} was stopped and has not returned.` : `Node ${nodeId} does not answer.`,
      advice: 'Check its process and its machine, and start it again. If it is lost, decommission it.',
    }));

const isAlive = ({ nodes }: Facts, id: string): boolean =>
  nodes.some(({ nodeId, state }) => nodeId === id && state === 'alive');

const disconnected = (facts: Facts): string[] =>
  facts.lags.flatMap(({ nodeId, isDisconnected }) => (isDisconnected && isAlive(facts, nodeId) ? [nodeId] : []));

const peersUnreachable: Check = (now, before) => {
  if (now.monotonicMs - before.monotonicMs < DISCONNECTED_MS) return NONE;
  return disconnected(now)
    .filter((nodeId) => disconnected(before).includes(nodeId))
    .map((nodeId) => ({
      code: 'PEER_UNREACHABLE',
      subject: nodeId,
      isCritical: false,
      message: `Node ${nodeId} is up, but this node has no peer connection to it and cannot replicate to it.`,
      advice: `Check peer-addr and peer-advertise of node ${nodeId}, the firewall, and both logs. Do not stop another node meanwhile.`,
    }));
};

const noLeader: Check = ({ replication: { unavailable } }) => {
  if (unavailable.length === 0) return NONE;
  const shards = unavailable.reduce((sum, group) => sum + group.shards, 0);
  return [
    {
      code: 'NO_LEADER',
      subject: '',
      isCritical: true,
      message: `${count(unavailable.length, 'Raft group has', 'Raft groups have')} no majority of live replicas. The keys of ${count(shards, 'shard')} cannot be read or written.`,
      advice: 'Start the nodes that are down.',
    },
  ];
};

const fewCopies: Check = ({ nodes, replication: { underReplicated, wanted } }) => {
  if (underReplicated.length === 0) return NONE;
  return [
    {
      code: 'FEW_COPIES',
      subject: '',
      isCritical: false,
      message: `${count(underReplicated.length, 'Raft group is', 'Raft groups are')} under-replicated, with fewer than ${wanted} live replicas.`,
      advice: nodes.every(({ state }) => state === 'alive')
        ? 'Replicas are being added. If that takes long, check the disk and the network of the newest nodes.'
        : 'Start or replace the nodes that are down, and do not stop another node meanwhile.',
    },
  ];
};

const replicasBehind: Check = (now, before) =>
  now.lags
    .filter(({ bytes, isPaced, isAbandoned }) => bytes >= BEHIND_BYTES || isPaced || isAbandoned)
    // A node that is down is reported as that.
    .filter((lag) => isAlive(now, lag.nodeId))
    .map(({ nodeId, bytes, isPaced, isAbandoned, isStalled }) => {
      const earlier = before.lags.find((lag) => lag.nodeId === nodeId)?.bytes ?? 0;
      const trend = bytes < earlier ? 'and is catching up' : 'and is not catching up';
      return {
        code: 'REPLICA_BEHIND',
        subject: nodeId,
        isCritical: isAbandoned || isStalled,
        message: `Node ${nodeId} is ${size(bytes)} behind in the groups that this node leads, ${trend}.${isPaced ? ' Writes are being slowed down for it.' : ''}`,
        advice:
          isAbandoned || isStalled
            ? `Node ${nodeId} cannot keep up. Check its disk, network and CPU, or replace it.`
            : `Do not stop another node until node ${nodeId} has caught up.`,
      };
    });

const votersMissing: Check = (now) =>
  now.lags
    .filter((lag) => lag.missingVoters && isAlive(now, lag.nodeId))
    .map(({ nodeId, missingVoters = 0 }) => ({
      code: 'REPLICA_BEHIND',
      subject: `${nodeId} as a voter`,
      isCritical: false,
      message: `Node ${nodeId} does not vote yet in ${count(missingVoters, 'Raft group')} that this node leads. A group with fewer than three voters cannot lose one.`,
      advice: 'Do not stop a node until the new nodes have received their replicas.',
    }));

const writesRefused: Check = ({ refusals }) =>
  refusals.map((reason) => ({
    code: 'WRITES_REFUSED',
    subject: '',
    isCritical: true,
    message: `This node is not ready: ${reason}${/[.!]$/.test(reason) ? '' : '.'}`,
    advice: 'Other nodes serve what they lead meanwhile.',
  }));

const diskFills: Check = ({ refusals, measures: { diskBytes, diskFreeBytes } }) => {
  // It is told already.
  if (refusals.some((reason) => /disk.* full/.test(reason))) return NONE;
  if (diskBytes === 0 || diskFreeBytes >= FREE_SHARE_MIN * diskBytes) return NONE;
  return [
    {
      code: 'DISK_FILLS',
      subject: '',
      isCritical: false,
      message: `The disk of this node is nearly full: ${Math.ceil(100 * (1 - diskFreeBytes / diskBytes))} % used, ${size(diskFreeBytes)} free.`,
      advice: 'Free some space, or add a node. Once the disk is full, writes are refused.',
    },
  ];
};

const diskSlow: Check = ({ measures: now }, { measures: before }) => {
  const syncs = now.syncs - before.syncs;
  const meanMs = syncs === 0 ? 0 : ((now.syncSeconds - before.syncSeconds) / syncs) * 1000;
  if (meanMs < SYNC_SLOW_MS) return NONE;
  return [
    {
      code: 'DISK_SLOW',
      subject: '',
      isCritical: false,
      message: `The disk of this node takes ${Math.round(meanMs)} ms to make a write durable. Writes to the shards that it leads wait for it.`,
      advice: 'Look for other programs that use the disk, or give the node a faster one.',
    },
  ];
};

const writesStall: Check = ({ measures: now }, { measures: before }) => {
  if (now.stalls === before.stalls) return NONE;
  return [
    {
      code: 'WRITES_STALL',
      subject: '',
      isCritical: false,
      message: 'Writes on this node wait for tables to be merged.',
      advice: 'More is written than its disk and processor take: spread the load, or add a node.',
    },
  ];
};

const processBusy: Check = ({ measures: { lateMs } }) => {
  if (lateMs < LATE_MS) return NONE;
  return [
    {
      code: 'PROCESS_BUSY',
      subject: '',
      isCritical: false,
      message: `This node has stood still for ${Math.round(lateMs)} ms: it has more to do than one core can, or its machine has paused it.`,
      advice: 'Look for other programs on the machine and for very large requests, or add nodes.',
    },
  ];
};

const clockSkewed: Check = ({ clock }) => {
  if (clock.state !== 'skewed' && clock.state !== 'disputed') return NONE;
  const skew = `The clock of this node is ${describeSkew(clock.aheadMs)}`;
  return [
    {
      code: 'CLOCKS_APART',
      subject: '',
      isCritical: clock.state === 'disputed',
      message:
        clock.state === 'disputed'
          ? `${skew} that of node ${clock.nodeId}, and no majority agrees on the time. Writes with a TTL may be refused.`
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
      message: `The time of a Raft group on this node is ${describeSkew(aheadSeconds * 1000)} the clock, which was set back or was ahead earlier. Keys with a TTL can expire late.`,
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
      message: `Shard ${hottest} gets ${Math.round((100 * most) / all)} % of all writes on this node, ${Math.round(most / seconds)} a second.`,
      advice: 'Spread what is written over more keys, and over more hash tags: keys with one tag share a shard.',
    },
  ];
};

const requestsFail: Check = (now, before) => {
  const seconds = (now.monotonicMs - before.monotonicMs) / 1000;
  const since = ({ answers }: Measures, status: string): number => answers.get(status) ?? 0;
  const rates = [...now.measures.answers].map(([status, answers]) => {
    return { status, perSecond: (answers - since(before.measures, status)) / seconds };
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
      message: `${Math.round(perSecond)} requests a second fail on this node with ${status}, ${Math.round((100 * perSecond) / all)} % of all.`,
      advice:
        status === 'VERSION_MISMATCH' || status === 'ALREADY_EXISTS'
          ? 'A program repeats writes whose condition does not hold: see that it reads the key anew, and waits longer each time.'
          : 'Look for a program that repeats what fails without waiting.',
    }));
};

const CHECKS: readonly Check[] = [
  ...[nodesAway, peersUnreachable, noLeader, writesRefused, fewCopies, replicasBehind, votersMissing],
  ...[diskFills, diskSlow, writesStall],
  ...[processBusy, clockSkewed, groupsAhead, hotShard, requestsFail],
];

/** Everything that is wrong now. */
export const findingsOf = (now: Facts, before: Facts): Finding[] => CHECKS.flatMap((check) => check(now, before));
