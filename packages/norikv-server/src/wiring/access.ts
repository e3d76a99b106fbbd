import type { Clock } from 'nori-io';
import type { Meter, MetricRegistry } from 'nori-observe';
import type { NodeRole } from 'norikv-protocol';
import { metricsPage } from '../adapters/http/metrics-page.js';
import type { ConnectionLimits } from '../adapters/net/connection-limits.js';
import type { TlsFrontEnd } from '../adapters/net/tls-front-end.js';
import type { WorkerLink } from '../adapters/process/worker-link.js';
import type { ReadinessSource } from '../adapters/requests/readiness.js';
import type { DataDir } from '../adapters/storage/data-dir.js';
import { hashToken } from '../adapters/users/tokens.js';
import type { NodeConfig } from '../config/node-config.js';
import { securityModesOf } from '../config/security-modes.js';
import { Access } from '../core/access/access.js';
import type { EventFeed } from '../core/access/caller.js';
import type { ActivitySampler } from '../core/activity/activity-sampler.js';
import type { Admission } from '../core/admission/admission.js';
import type { QuorumSignal } from '../core/cluster/quorum-signal.js';
import type { SlowOperations } from '../core/monitoring/slow-operations.js';
import type { ActivitySurvey } from '../ports/activity.js';
import type { BackupSource } from '../ports/backup.js';
import type { ContentionSurvey } from '../ports/contention.js';
import type { Credentials } from '../ports/credentials.js';
import type { KvNode, KvOperations } from '../ports/kv.js';
import type { Logger } from '../ports/logger.js';
import type { ClusterWatch } from '../ports/monitoring.js';
import type { RestartCheck } from '../ports/restart-check.js';
import type { Tracing } from '../ports/trace.js';
import type { NodeUsers } from '../ports/users.js';
export interface ListenerDependencies {
  readonly config: NodeConfig;
  readonly dataDir: Pick<DataDir, 'assertNotLost'>;
  /** Serves callers that route requests to leaders themselves. */
  readonly node: KvNode & { role(): NodeRole };
  readonly readiness: ReadinessSource['status'];
  /** Serves all other callers, by forwarding. */
  readonly forwarder: KvOperations;
  readonly admission: Admission;
  readonly users: NodeUsers;
  readonly backup: BackupSource;
  readonly contention: ContentionSurvey;
  readonly activity: ActivitySurvey;
  readonly sampler: ActivitySampler;
  readonly clock: Clock;
  readonly meter: Meter;
  readonly registry: MetricRegistry;
  readonly events: EventFeed;
  readonly watch: ClusterWatch;
  readonly dashboardFile: URL | undefined;
  readonly logger: Logger;
  readonly tracing?: Tracing | undefined;
  readonly slow: SlowOperations;
  readonly quorum: QuorumSignal;
  /** Undefined with `tls=off`. */
  readonly tls?: TlsFrontEnd | undefined;
  readonly credentials?: Credentials | undefined;
  readonly connectionLimits?: ConnectionLimits;
  /** Set in a worker, whose supervisor listens on the node's addresses. */
  readonly link?: WorkerLink | undefined;
  readonly restartCheck?: RestartCheck | undefined;
}

/** Puts everything that the ports serve behind access control. */
export const createAccess = (deps: ListenerDependencies): Access => {
  const { config, node, forwarder, watch, events, registry, users, credentials, clock, logger, meter } = deps;
  const { tls, auth } = securityModesOf(config);
  const page = metricsPage(registry, deps.link);
  return new Access({
    mode: auth,
    requiresTls: tls === 'require',
    services: {
      node,
      forwarder,
      watch,
      events,
      metricsPage: page,
      users: users.admin,
      backup: deps.backup,
      contention: deps.contention,
      activity: deps.activity,
    },
    sampler: deps.sampler,
    directory: users.directory,
    rootTokens: {
      has: (hash) => credentials?.current.rootTokenHashes.includes(hash) ?? false,
      onChange: (listener) => credentials?.onChange(listener),
    },
    sha256: hashToken,
    clock,
    logger,
    meter,
  });
};
