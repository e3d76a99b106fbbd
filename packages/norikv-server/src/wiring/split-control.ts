// Assembles what an operator sees of a split: `norikv split`, the automatic split, and their status.
import { readLoadCounters } from '../adapters/telemetry/monitoring-input.js';
import { requestReport } from '../core/monitoring/cluster-watcher.js';
import type { SplitHealth } from '../core/monitoring/health-input.js';
import { roomForCopy } from '../core/split/replica-copier.js';
import { SplitControl } from '../core/split/split-control.js';
import type { SplitCoordinator } from '../core/split/split-coordinator.js';
import { SplitScheduler } from '../core/split/split-scheduler.js';
import type { MemberId } from '../domain/cluster/hosts.js';
import { ONLY_GROUP } from '../domain/cluster/split-state.js';
import type { NodeReport } from '../ports/monitoring.js';
import type { JoinedNode } from './node-context.js';
import type { Served } from './subsystems.js';

/** A report since this time has no history. */
const NEVER_MS = Number.MAX_SAFE_INTEGER;

/** @param coordinator undefined if the node has several groups */
export const serveSplitControl = (
  node: JoinedNode,
  coordinator: SplitCoordinator | undefined,
): Served<SplitControl> => {
  const { cluster, opened, health, registry, config, clock, logger } = node;
  const { calls, peers, meta } = cluster;
  const gossipStateOf = (id: MemberId): string | undefined =>
    cluster.clusterMap().nodes.find(({ nodeId }) => nodeId === id)?.state;
  const reportOf = async (id: MemberId): Promise<NodeReport | undefined> =>
    calls === undefined || id === peers.nodeId
      ? health.report(NEVER_MS)
      : requestReport(calls, id, NEVER_MS).catch(() => undefined);
  const common = { clock, logger, state: () => meta.state, self: () => cluster.self };
  const control = new SplitControl({
    ...common,
    client: cluster.metaClient,
    log: opened.log,
    hasOneGroup: coordinator !== undefined,
    survey: async () => coordinator?.survey() ?? [],
    reportOf,
    isGone: (id) => ['dead', 'left'].includes(gossipStateOf(id) ?? 'left'),
  });
  if (coordinator === undefined) {
    const split = () => ({ split: control.recorded });
    return { part: control, status: split, report: split };
  }
  const scheduler = new SplitScheduler({
    ...common,
    control,
    isUp: (id) => gossipStateOf(id) === 'alive' && !cluster.links?.isUnresponsive(id),
    replaceAfterMs: config.replaceAfterMs,
    waitMs: node.host.automaticSplitMs,
  });
  meta.onChange(() => scheduler.wake());
  scheduler.wake();
  const sample = (): SplitHealth => {
    const { store } = opened;
    const replicaBytes = store.isActive(ONLY_GROUP) ? store.snapshots.bytesOf(ONLY_GROUP) : 0;
    return {
      status: scheduler.status!,
      needsForce: !meta.state.hasDefaultGroup,
      replicaBytes,
      roomBytes: roomForCopy(replicaBytes),
      leads: store.leads(ONLY_GROUP),
      gets: readLoadCounters(registry).gets,
    };
  };
  const split = () => ({ split: scheduler.status });
  return {
    part: control,
    status: split,
    report: split,
    sample: () => ({ split: sample() }),
    close: { monitors: () => scheduler.close() },
  };
};
