// Assembles what an operator sees of a split: `norikv split`, the automatic split, and their status.
import { readLoadCounters } from '../adapters/telemetry/monitoring-input.js';
import type { SplitHealth } from '../core/health/health-input.js';
import { OwnRequests } from '../core/split/observed-requests.js';
import { SplitControl } from '../core/split/split-control.js';
import { AUTOMATIC_SPLIT_MS, SplitScheduler } from '../core/split/split-scheduler.js';
import type { MemberId } from '../domain/cluster/hosts.js';
import { ONLY_GROUP } from '../domain/cluster/split-state.js';
import type { NodeReport } from '../ports/monitoring.js';
import type { JoinedNode } from './node-context.js';
import type { ServedSplit } from './split.js';
import type { Served } from './subsystems.js';

/** A report since this time has no history. */
const NEVER_MS = Number.MAX_SAFE_INTEGER;
/** The restart of a split forgets which members were down. One that stays disconnected this long still is. */
const REDISCOVERY_MS = 15_000;
/** Health samples the data for the size of a split at most this often. */
const ESTIMATE_INTERVAL_MS = 10_000;

/** Returns a function that asks any member for its report. The result is undefined if the member does not respond. */
export const reportsOf =
  ({ cluster: { calls, peers }, health }: JoinedNode) =>
  async (id: MemberId): Promise<NodeReport | undefined> =>
    calls === undefined || id === peers.nodeId ? health.report(NEVER_MS) : health.peers.request(id, NEVER_MS);

/** @param served undefined if the node has several groups */
export const serveSplitControl = (node: JoinedNode, served: ServedSplit | undefined): Served<SplitControl> => {
  const { cluster, opened, registry, config, clock, logger } = node;
  const { calls, meta } = cluster;
  const gossipStateOf = (id: MemberId): string | undefined =>
    cluster.clusterMap().nodes.find(({ nodeId }) => nodeId === id)?.state;
  const help = 'Free disk space that a split would need on this node. 0 if no split is to be expected.';
  const room = node.meter.gauge('norikv_split_room_bytes', undefined, { help });
  room.set(0);
  const common = { clock, logger, state: () => meta.state, self: () => cluster.self };
  const control = new SplitControl({
    ...common,
    client: cluster.metaClient,
    log: opened.log,
    hasOneGroup: served !== undefined,
    survey: async () => served?.coordinator.survey() ?? [],
    reportOf: reportsOf(node),
    isGone: (id) =>
      ['dead', 'left'].includes(gossipStateOf(id) ?? 'left') ||
      (gossipStateOf(id) === 'suspect' && (calls?.absentMs(id) ?? 0) > REDISCOVERY_MS),
  });
  if (served === undefined) {
    const split = () => ({ split: control.recorded });
    return { part: control, status: split, report: split };
  }
  const waitMs = node.host.automaticSplitMs ?? AUTOMATIC_SPLIT_MS;
  const requests = new OwnRequests({
    clock,
    waitMs,
    take: () => node.service.takeRequests(),
    leads: () => opened.store.leads(ONLY_GROUP),
    hadData: !opened.store.isBlank(ONLY_GROUP),
  });
  const scheduler = new SplitScheduler({
    ...common,
    control,
    isUp: (id) => gossipStateOf(id) === 'alive' && !cluster.links?.isUnresponsive(id),
    replaceAfterMs: config.replaceAfterMs,
    waitMs,
  });
  meta.onChange(() => scheduler.wake());
  scheduler.wake();
  const { estimate } = served;
  let estimatedMs = Number.NEGATIVE_INFINITY;
  const sample = (): SplitHealth => {
    const { store } = opened;
    const replicaBytes = store.isActive(ONLY_GROUP) ? store.snapshots.bytesOf(ONLY_GROUP) : 0;
    const status = scheduler.status!;
    const isExpected = replicaBytes > 0 && status.automatic && ['none', 'planned', 'failed'].includes(status.phase);
    if (isExpected && clock.monotonic() - estimatedMs >= ESTIMATE_INTERVAL_MS) {
      estimatedMs = clock.monotonic();
      estimate.refresh().catch(() => {});
    }
    const roomBytes = isExpected && estimate.isSampled ? estimate.roomBytes : 0;
    room.set(roomBytes);
    requests.sample();
    return {
      status,
      deferral: scheduler.deferral,
      needsForce: !meta.state.hasDefaultGroup,
      replicaBytes,
      roomBytes,
      leads: store.leads(ONLY_GROUP),
      gets: readLoadCounters(registry).gets,
    };
  };
  const split = () => ({ split: scheduler.status });
  return {
    part: control,
    status: split,
    report: () => ({ ...split(), requests: requests.sample() }),
    sample: () => ({ split: sample() }),
    close: { monitors: () => scheduler.close() },
  };
};
