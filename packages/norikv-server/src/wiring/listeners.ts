import type { Clock } from 'nori-io';
import type { Meter, MetricRegistry } from 'nori-observe';
import type { EventHub } from '../adapters/http/event-hub.js';
import { HttpPort } from '../adapters/http/http-port.js';
import { metricsPage } from '../adapters/http/metrics-page.js';
import { defaultBufferBudget } from '../adapters/net/buffer-budget.js';
import type { TlsFrontEnd } from '../adapters/net/tls-front-end.js';
import { Readiness } from '../adapters/requests/readiness.js';
import { ClientPort } from '../adapters/rpc/client-port.js';
import { RequestMetrics } from '../adapters/telemetry/request-metrics.js';
import { formatAddress, parseAddress } from '../config/address.js';
import type { NodeConfig } from '../config/node-config.js';
import type { SlowOperations } from '../core/monitoring/slow-operations.js';
import type { Credentials } from '../ports/credentials.js';
import type { KvNode, KvOperations } from '../ports/kv.js';
import type { Logger } from '../ports/logger.js';
import type { ClusterWatch } from '../ports/monitoring.js';
import type { Tracing } from '../ports/trace.js';
import type { NodeUsers } from '../ports/users.js';

export interface ListenerDependencies {
  readonly config: NodeConfig;
  /** Serves callers that route requests to leaders themselves. */
  readonly node: KvNode;
  /** Serves all other callers, by forwarding. */
  readonly forwarder: KvOperations;
  readonly users: NodeUsers;
  readonly clock: Clock;
  readonly meter: Meter;
  readonly registry: MetricRegistry;
  readonly events: EventHub;
  readonly watch: ClusterWatch;
  readonly dashboardFile: URL | undefined;
  readonly logger: Logger;
  readonly tracing?: Tracing | undefined;
  readonly slow: SlowOperations;
  /** Undefined with `tls=off`. */
  readonly tls?: TlsFrontEnd | undefined;
  readonly credentials?: Credentials | undefined;
}

/** The node's two client-facing listeners: the RPC port and the HTTP port. */
export class Listeners {
  readonly #readiness: Readiness;
  readonly #clientPort: ClientPort;
  readonly #httpPort: HttpPort;
  /** host:port; empty before {@link Listeners.listen}. */
  rpcAddress = '';
  httpAddress = '';

  constructor(deps: ListenerDependencies) {
    const { config, node, forwarder, clock, meter, registry, events, watch, dashboardFile, logger, tracing, slow } =
      deps;
    const advertised = [config.rpcAdvertise, config.httpAdvertise].flatMap(
      (text) => parseAddress(text)?.host.toLowerCase() ?? [],
    );
    const common = {
      node,
      forwarder,
      clock,
      meter,
      logger,
      tracing,
      metrics: new RequestMetrics(meter, slow),
      readiness: new Readiness(node, clock),
      tls: deps.tls,
      allowedHosts: [...config.allowedHosts, ...advertised],
      allowedOrigins: config.allowedOrigins ?? [],
    };
    this.#readiness = common.readiness;
    const heldBytesMax = defaultBufferBudget(config.memoryBudgetBytes);
    this.#clientPort = new ClientPort({ ...common, address: config.rpcAddr, limits: { heldBytesMax } });
    const shown = { events, watch, dashboardFile, metricsPage: metricsPage(registry, config.metricNames) };
    this.#httpPort = new HttpPort({ ...common, ...shown, address: config.httpAddr, heldBytesMax });
  }

  /** @throws ListenError */
  async listen(): Promise<void> {
    this.rpcAddress = formatAddress(await this.#clientPort.listen());
    this.httpAddress = formatAddress(await this.#httpPort.listen());
  }

  /** Waits for the requests in flight, then closes both listeners. */
  async drain(timeoutMs: number): Promise<void> {
    this.#readiness.drain();
    await Promise.all([this.#clientPort.drain(timeoutMs), this.#httpPort.drain(timeoutMs)]);
    await this.close();
  }

  async close(): Promise<void> {
    await Promise.all([this.#clientPort.close(), this.#httpPort.close()]);
  }
}
