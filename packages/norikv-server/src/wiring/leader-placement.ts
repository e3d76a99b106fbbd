// Connects a node's load reports and its leader fitness to the other nodes (docs/formats/peer-call.md).
import type { MetricRegistry } from 'nori-observe';
import { protobufCaller, protobufHandler } from '../adapters/peer/protobuf-call.js';
import { readLoadCounters, readSyncCounters } from '../adapters/telemetry/monitoring-input.js';
import { LeaderFitness, type LeaderFitnessDependencies } from '../core/placement/leader-fitness.js';
import { LeaderPolicy } from '../core/placement/leader-policy.js';
import { LoadReporter, REPORT_INTERVAL_MS } from '../core/placement/load-reporter.js';
import type { LeaderPlacer } from '../core/placement/placement-reconciler.js';
import { DEFAULT_LEADER_PLACEMENT } from '../domain/cluster/leader-plan.js';
import { PEER_CALLS } from '../domain/peer-calls/call-table.js';
import type { LoadReport, LoadSource } from '../ports/load-reports.js';
import type { CallHandler, PeerCalls } from '../ports/peer-calls.js';
import type { ClusterOptions } from './cluster-context.js';
import type { NodeHost } from './node-host.js';
import type { OpenedStore } from './store.js';

export const loadSource = (host: NodeHost, registry: MetricRegistry, { store, log }: OpenedStore): LoadSource => ({
  counters: () => ({
    busyMs: host.eventLoopBusyMs?.() ?? 0,
    machineIdleMs: host.machineIdleMs?.(),
    ...store.proposed,
    ...readLoadCounters(registry),
  }),
  syncs: () => readSyncCounters(registry),
  condition: () => ({
    // `DISK_SLOW` does not count: a busy event loop raises it too, so it would follow the leaders from node to node.
    isImpaired: log.avoidsLeading || store.refusal !== undefined,
    exceedsCache: store.storage.exceedsMemory,
  }),
});

/** @returns what the reconciler needs, and the handler of `PEER_METHOD.placement` */
export const leaderPlacement = (
  { config, clock, meter, logger, quorum }: ClusterOptions,
  source: LoadSource,
  calls: PeerCalls,
  cluster: Pick<LeaderFitnessDependencies, 'links' | 'state' | 'log' | 'connected'>,
): LeaderPlacer & { readonly fitness: LeaderFitness; readonly handler: CallHandler } => {
  const { nodeId, leaderPlacement: placement = DEFAULT_LEADER_PLACEMENT } = config;
  const policy = new LeaderPolicy({ placement, clock, logger });
  const call = protobufCaller(PEER_CALLS.placement, calls);
  const send = (to: string, report: LoadReport): void => {
    if (to === nodeId) policy.accept(report);
    // The report is repeated.
    else call(to, 'reportLoad', report, REPORT_INTERVAL_MS).catch(() => {});
  };
  const reportLoad = async (report: LoadReport): Promise<object> => {
    policy.accept(report);
    return {};
  };
  const { links } = cluster;
  const fitness = new LeaderFitness({ ...cluster, clock, meter, logger, quorum, source });
  links.subscribe(fitness);
  const newReporter = (): LoadReporter => new LoadReporter({ nodeId, clock, meter, source, send });
  let reporter = placement === 'spread' ? undefined : newReporter();
  return {
    links,
    fitness,
    policy,
    get reporter() {
      if (placement === 'spread' && cluster.state().topology.leaderZones.length === 0) return undefined;
      reporter ??= newReporter();
      return reporter;
    },
    handler: protobufHandler(
      PEER_CALLS.placement,
      {
        reportLoad,
        probe: async (request) => fitness.handleProbe(request),
        probeIndirectly: async (request) => ({ reached: await links.probeFor(request.nodeId, request.targets) }),
      },
      'This node does not know that placement call.',
    ),
  };
};
