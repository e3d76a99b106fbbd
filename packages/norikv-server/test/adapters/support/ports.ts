// A client port and an HTTP port around a MemoryNode, on free ports.
import { systemClock } from 'nori-io';
import { RecordingMeter } from 'nori-observe';
import { NodeRole } from 'norikv-protocol';
import { HttpPort, type HttpPortOptions } from '../../../src/adapters/http/http-port.js';
import type { TlsFrontEnd } from '../../../src/adapters/net/tls-front-end.js';
import { Readiness } from '../../../src/adapters/requests/readiness.js';
import { ClientPort, type ClientPortLimits, type ClientPortOptions } from '../../../src/adapters/rpc/client-port.js';
import { RequestMetrics } from '../../../src/adapters/telemetry/request-metrics.js';
import { QuorumSignal } from '../../../src/core/cluster/quorum-signal.js';
import { RoleMonitor } from '../../../src/core/cluster/role-monitor.js';
import { type Logger, silentLogger } from '../../../src/ports/logger.js';
import { type TestAccessOptions, testAccess } from './access.js';
import { testAdmission } from './admission.js';
import { MemoryNode } from './memory-node.js';

const LOOPBACK = { host: '127.0.0.1', port: 0 };

/** What both ports depend on. */
export const environment = (security: Security) => {
  const clock = systemClock;
  const node = new MemoryNode(clock);
  const meter = new RecordingMeter();
  return {
    ...testAccess(node, { meter, ...security }),
    admission: security.admission ?? testAdmission(clock),
    clock,
    node,
    meter,
    logger: silentLogger,
    metrics: new RequestMetrics(meter),
    readiness: new Readiness(node, clock),
  };
};

type Security = TestAccessOptions &
  Partial<Pick<HttpPortOptions, 'anonymousLimits' | 'admission'>> &
  Pick<ClientPortOptions, 'pipelineUpgrade'>;

/** Starts a client port. */
export const startClientPort = async (
  limits: Partial<ClientPortLimits> = {},
  logger: Logger = silentLogger,
  allowedOrigins: readonly string[] = [],
  tls?: TlsFrontEnd,
  security: Security = {},
) => {
  const parts = { ...environment(security), logger, quorum: new QuorumSignal(), state: { role: NodeRole.LEADER } };
  const roles = new RoleMonitor(parts.clock, () => parts.state.role);
  const transport = new ClientPort({ ...parts, ...security, roles, address: LOOPBACK, limits, allowedOrigins, tls });
  const { port } = await transport.listen();
  return { ...parts, transport, port, target: `127.0.0.1:${port}`, url: `http://127.0.0.1:${port}` };
};

/** Starts an HTTP port. */
export const startHttpPort = async (options: Partial<HttpPortOptions> = {}, security: Security = {}) => {
  const parts = environment(security);
  const transport = new HttpPort({
    ...{ ...security, ...parts, address: LOOPBACK },
    dashboardFile: new URL('page.html', import.meta.url),
    ...options,
  });
  const { port } = await transport.listen();
  return { ...parts, transport, port, url: `http://127.0.0.1:${port}` };
};
