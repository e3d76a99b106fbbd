// Connects a node's load reports to the leader policy of the meta group's leader (docs/formats/peer-call.md).
import type { MetricRegistry } from 'nori-observe';
import { protobufCaller, protobufHandler } from '../adapters/peer/protobuf-call.js';
import { readLoadCounters } from '../adapters/telemetry/monitoring-input.js';
import type { NodeMonitor } from '../core/monitoring/node-monitor.js';
import { LeaderPolicy } from '../core/placement/leader-policy.js';
import { LoadReporter, REPORT_INTERVAL_MS } from '../core/placement/load-reporter.js';
import type { LeaderPlacer } from '../core/placement/placement-reconciler.js';
import { PEER_CALLS } from '../domain/peer-calls/call-table.js';
import type { LoadReport, LoadSource } from '../ports/load-reports.js';
import type { CallHandler, PeerCalls } from '../ports/peer-calls.js';
import type { ClusterOptions } from './cluster-options.js';
import type { NodeHost } from './node-host.js';
import type { OpenedStore } from './store.js';

export const loadSource = (
  host: NodeHost,
  registry: MetricRegistry,
  monitor: NodeMonitor,
  { store, log }: OpenedStore,
): LoadSource => ({
  counters: () => ({ busyMs: host.eventLoopBusyMs?.() ?? 0, ...store.proposed, ...readLoadCounters(registry) }),
  condition: () => ({
    isImpaired:
      log.avoidsLeading || store.refusal !== undefined || monitor.problems.some(({ code }) => code === 'DISK_SLOW'),
    exceedsCache: store.storage.exceedsCache,
  }),
});

/** @returns what the reconciler needs, and the handler of `PEER_METHOD.placement` */
export const leaderPlacement = (
  { config, clock, meter, logger }: ClusterOptions,
  source: LoadSource,
  calls: PeerCalls,
): LeaderPlacer & { readonly handler: CallHandler } => {
  const { nodeId, leaderPlacement: placement = 'spread' } = config;
  const policy = new LeaderPolicy({ placement, clock, logger });
  const call = protobufCaller(PEER_CALLS.placement, calls);
  const send = (to: string, report: LoadReport): void => {
    if (to === nodeId) policy.accept(report);
    // The report is repeated, and an older node does not know the method.
    else call(to, 'reportLoad', report, REPORT_INTERVAL_MS).catch(() => {});
  };
  const reportLoad = async (report: LoadReport): Promise<object> => {
    policy.accept(report);
    return {};
  };
  return {
    policy,
    reporter: placement === 'spread' ? undefined : new LoadReporter({ nodeId, clock, meter, source, send }),
    handler: protobufHandler(PEER_CALLS.placement, { reportLoad }, 'This node does not know that placement call.'),
  };
};
