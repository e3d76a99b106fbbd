// The health checks of workers: whether they run, whether a node has too few, and whether the cluster has too many.
import { ONE_GROUP_MEMBERS_MAX } from '../../domain/cluster/default-groups.js';
import { countGroups } from '../../domain/cluster/groups.js';
import { hostOf, MEMBERS_MAX, workerNumberOf } from '../../domain/cluster/hosts.js';
import { asSentence } from '../../domain/punctuation.js';
import type { WorkerInfo } from '../../ports/workers.js';
import type { Condition } from './condition.js';
import { stopAdvice } from './failure-tolerance.js';
import type { HealthInput } from './health-input.js';
import { hostMembers } from './host-status.js';

/** An event loop that is busy for this share of the time limits the throughput. */
const SATURATED_SHARE = 0.9;
/** Shorter than the window of the checks, and longer than a burst. */
const SATURATED_MS = 8_000;

/** Workers that are down, on any node that is up otherwise. */
const workersAway = ({ nodes, failureTolerance }: HealthInput): Condition[] => {
  const upHosts = hostMembers(nodes).flatMap(({ nodeId, state }) => (state === 'alive' ? nodeId : []));
  return nodes
    .filter(({ nodeId, state }) => state !== 'alive' && upHosts.includes(hostOf(nodeId)))
    .map(({ nodeId, state }) => ({
      code: 'WORKER_AWAY',
      subject: nodeId,
      isCritical: state === 'dead',
      message: `Worker ${workerNumberOf(nodeId)} of node ${hostOf(nodeId)} is unreachable.`,
      advice:
        `Check the log of node ${hostOf(nodeId)}, and that the firewall admits its worker-ports over TCP and UDP. ` +
        stopAdvice(failureTolerance),
    }));
};

const ownWorkers = (workers: readonly WorkerInfo[]): Condition[] => {
  const conditions = workers
    .filter(({ state }) => state === 'failed' || state === 'restarting')
    .map(
      ({ number, state, detail, isNeeded }): Condition => ({
        code: 'WORKER_EXITED',
        subject: String(number),
        isCritical: isNeeded,
        message: `Worker ${number} of this node ${state === 'failed' ? 'stays down' : 'keeps exiting'}: ${asSentence(detail)}`,
        advice:
          'Remove the cause, and restart the node. If the data is damaged and the other nodes are healthy, stop the ' +
          `node, delete ${number === 0 ? 'its data' : `worker-${number} in its data directory`}, and start it again.`,
      }),
    );
  const waiting = workers.filter(({ state }) => state === 'waiting');
  if (waiting.length === 0) return conditions;
  const message = `This node runs ${workers.length - waiting.length} of its ${workers.length} workers.`;
  const advice = `${asSentence(waiting[0]!.detail)} The other workers then start by themselves.`;
  return [...conditions, { code: 'WORKERS_WAITING', subject: '', isCritical: false, message, advice }];
};

const tooFewGroups = ({ nodes, groupCount = 0, split }: HealthInput): Condition[] => {
  const staying = nodes.filter(({ leaving }) => !leaving);
  if (groupCount === 0 || staying.length <= groupCount || hostMembers(staying).length === staying.length) return [];
  // The checks of the split say more.
  if (split?.status.phase === 'copying' || (split?.status.automatic && staying.length > ONE_GROUP_MEMBERS_MAX))
    return [];
  return [
    {
      code: 'WORKERS_IDLE',
      subject: '',
      isCritical: false,
      message:
        `The cluster has ${staying.length} workers for ${countGroups(groupCount)}, ` +
        `so at least ${staying.length - groupCount} of them ${staying.length - groupCount === 1 ? 'leads' : 'lead'} nothing.`,
      advice:
        split === undefined
          ? 'Lower --workers, or restore a backup with more --replication-groups.'
          : `Lower --workers, or run norikv split${split.needsForce ? ' --force' : ''}, which pauses requests for some ` +
            'seconds, and makes transactions over several keys up to ten times as costly.',
    },
  ];
};

/** Only further workers are refused at the limit. A node's first one is admitted, since it may replace a lost node. */
const tooManyMembers = ({ nodes }: HealthInput): Condition[] => {
  const staying = nodes.filter(({ leaving }) => !leaving);
  if (staying.length <= MEMBERS_MAX) return [];
  const hosts = hostMembers(staying).length;
  return [
    {
      code: 'CLUSTER_TOO_LARGE',
      subject: '',
      isCritical: false,
      message: `The cluster has ${staying.length} workers on ${hosts} nodes, but at most ${MEMBERS_MAX} are supported.`,
      advice:
        `Every worker connects to every other. ${hosts > MEMBERS_MAX ? 'Decommission nodes' : 'Lower --workers'} ` +
        `until ${MEMBERS_MAX} workers remain.`,
    },
  ];
};

/** Whether the event loop has limited the throughput between two samples. */
export const isSaturated = (now: HealthInput, before: HealthInput): boolean => {
  const ms = now.monotonicMs - before.monotonicMs;
  if (now.cpu === undefined || before.cpu === undefined || ms < SATURATED_MS) return false;
  return now.cpu.loopBusyMs - before.cpu.loopBusyMs >= SATURATED_SHARE * ms;
};

const tooFewWorkers = (now: HealthInput, before: HealthInput): Condition[] => {
  const ms = now.monotonicMs - before.monotonicMs;
  const { cpu } = now;
  const earlier = before.cpu;
  if (cpu === undefined || earlier === undefined || !isSaturated(now, before)) return [];
  const running = now.workers?.length ?? 1;
  // The machine's idle time says nothing about a container's quota.
  const unusedQuota = cpu.cores - (running * (cpu.processMs - earlier.processMs)) / ms;
  const idleCores = Math.floor(Math.min((cpu.machineIdleMs - earlier.machineIdleMs) / ms, unusedQuota));
  if (idleCores < 1) return [];
  return [
    {
      code: 'CORES_IDLE',
      subject: '',
      isCritical: false,
      message: `The event loop of this node is saturated, while ${idleCores} of ${Math.floor(cpu.cores)} cores idle.`,
      advice:
        (now.split === undefined ? '' : 'One worker leads the only Raft group, so run norikv split first. ') +
        (running < cpu.workersFitting || running === 1
          ? `Restart this node with --workers ${Math.max(2, cpu.workersFitting)}, and 1 GiB of memory-budget for each.`
          : 'Spread the load over more keys and connections, and use an SDK that sends to the leading worker. ' +
            'If this node leads all Raft groups of a cluster, set --leader-placement spread.'),
    },
  ];
};

export const workerConditions = (now: HealthInput, before: HealthInput): Condition[] => [
  ...workersAway(now),
  ...ownWorkers(now.workers ?? []),
  ...tooFewGroups(now),
  ...tooManyMembers(now),
  ...tooFewWorkers(now, before),
];
