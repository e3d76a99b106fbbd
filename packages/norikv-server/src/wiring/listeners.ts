import type { Socket } from 'node:net';
import { HttpPort } from '../adapters/http/http-port.js';
import { listenOnBoth } from '../adapters/net/listener.js';
import type { PortName } from '../adapters/net/tls-reporter.js';
import type { WorkerLink } from '../adapters/process/worker-link.js';
import { Readiness } from '../adapters/requests/readiness.js';
import { ClientPort } from '../adapters/rpc/client-port.js';
import { RequestMetrics } from '../adapters/telemetry/request-metrics.js';
import { formatAddress, parseAddress } from '../config/address.js';
import { securityModesOf } from '../config/security-modes.js';
import type { Access } from '../core/access/access.js';
import { RoleMonitor } from '../core/cluster/role-monitor.js';
import { createAccess, type ListenerDependencies } from './access.js';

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
