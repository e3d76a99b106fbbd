import type { Socket } from 'node:net';
import type { Clock } from 'nori-io';
import type { Meter, MetricRegistry } from 'nori-observe';
import type { NodeRole } from 'norikv-protocol';
import { HttpPort } from '../adapters/http/http-port.js';
import { metricsPage } from '../adapters/http/metrics-page.js';
import type { ConnectionLimits } from '../adapters/net/connection-limits.js';
import { listenOnBoth } from '../adapters/net/listener.js';
import type { TlsFrontEnd } from '../adapters/net/tls-front-end.js';
import type { PortName } from '../adapters/net/tls-reporter.js';
import type { WorkerLink } from '../adapters/process/worker-link.js';
import { Readiness, type ReadinessSource } from '../adapters/requests/readiness.js';
import { ClientPort } from '../adapters/rpc/client-port.js';
import { RequestMetrics } from '../adapters/telemetry/request-metrics.js';
import { hashToken } from '../adapters/users/tokens.js';
import { formatAddress, parseAddress } from '../config/address.js';
import type { NodeConfig } from '../config/node-config.js';
import { securityModesOf } from '../config/security-modes.js';
import { Access } from '../core/access/access.js';
import type { EventFeed } from '../core/access/caller.js';
import type { ActivitySampler } from '../core/activity/activity-sampler.js';
import type { Admission } from '../core/admission/admission.js';
import type { QuorumSignal } from '../core/cluster/quorum-signal.js';
import { RoleMonitor } from '../core/cluster/role-monitor.js';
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

/** The node's two client-facing listeners: the RPC port and the HTTP port. */
export class Listeners {
  readonly #access: Access;
  readonly readiness: Readiness;
  readonly #clientPort: ClientPort;
  readonly #httpPort: HttpPort;
  readonly #link: WorkerLink | undefined;
  /** host:port; empty before {@link Listeners.listen}. */
  rpcAddress = '';
  httpAddress = '';

  constructor(deps: ListenerDependencies) {
    const { config, node, clock, meter, dashboardFile, logger, tracing, slow } = deps;
    const advertised = [config.rpcAdvertise, config.httpAdvertise].flatMap(
      (text) => parseAddress(text)?.host.toLowerCase() ?? [],
    );
    this.#access = createAccess(deps);
    const requiresTls = securityModesOf(config).tls === 'require';
    const common = {
      access: this.#access,
      admission: deps.admission,
      clock,
      meter,
      logger,
      tracing,
      metrics: new RequestMetrics(meter, slow),
      readiness: new Readiness(
        { status: deps.readiness },
        clock,
        this.#access,
        requiresTls ? deps.credentials : undefined,
      ),
      tls: deps.tls,
      connectionLimits: deps.connectionLimits,
      allowedHosts: [...config.allowedHosts, ...advertised],
      allowedOrigins: config.allowedOrigins ?? [],
    };
    this.readiness = common.readiness;
    const { link, restartCheck } = deps;
    this.#link = link;
    const flushOthers = link && ((): Promise<void> => link.flushOthers());
    this.#clientPort = new ClientPort({
      ...common,
      address: config.rpcAddr,
      quorum: deps.quorum,
      pipelineUpgrade: config.pipelineUpgrade ?? 'auto',
      roles: new RoleMonitor(clock, () => node.role()),
      flushOthers,
      restartCheck,
    });
    this.#httpPort = new HttpPort({ ...common, dashboardFile, address: config.httpAddr });
  }

  /** @throws ListenError */
  async listen(): Promise<void> {
    const shared = this.#link?.httpAddress;
    const { rpc, http } = await listenOnBoth(async (port) => {
      if (port === 'rpc') return this.#clientPort.listen();
      return shared ? this.#httpPort.serveAt(shared) : this.#httpPort.listen();
    });
    this.rpcAddress = formatAddress(rpc);
    this.httpAddress = formatAddress(http);
  }

  /** Serves a connection that the supervisor has accepted. */
  adopt(port: PortName, socket: Socket): void {
    (port === 'rpc' ? this.#clientPort : this.#httpPort).adopt(socket);
  }

  /** Waits for the requests in flight, then closes both listeners. */
  async drain(timeoutMs: number): Promise<void> {
    this.readiness.drain();
    await Promise.all([this.#clientPort.drain(timeoutMs), this.#httpPort.drain(timeoutMs)]);
    await this.close();
  }

  async close(): Promise<void> {
    this.#access.close();
    await Promise.all([this.#clientPort.close(), this.#httpPort.close()]);
  }
}
