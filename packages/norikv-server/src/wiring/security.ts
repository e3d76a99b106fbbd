import type { Clock } from 'nori-io';
import type { Meter } from 'nori-observe';
import { CredentialsDirectory, credentialNeedsOf } from '../adapters/credentials/credentials-directory.js';
import { coversHost } from '../adapters/net/covers-host.js';
import { TlsFrontEnd } from '../adapters/net/tls-front-end.js';
import { isWildcard, parseAddress } from '../config/address.js';
import type { NodeConfig } from '../config/node-config.js';
import { type SecurityModes, securityModesOf } from '../config/security-modes.js';
import type { SecurityHealth } from '../core/health/health-input.js';
import type { ClusterSnapshot } from '../ports/kv.js';
import type { Logger } from '../ports/logger.js';
import type { NodeContext } from './node-context.js';
import type { Served } from './subsystems.js';

interface SecurityDependencies {
  readonly config: NodeConfig;
  readonly clock: Clock;
  readonly meter: Meter;
  readonly logger: Logger;
}

/** What a node has only with TLS: its credentials, the TLS front end, and the monitoring of both. */
export class NodeSecurity {
  readonly modes: SecurityModes;
  readonly credentials: CredentialsDirectory;
  readonly frontEnd: TlsFrontEnd;
  readonly #deps: SecurityDependencies;
  #warnings: readonly string[] = [];

  constructor(deps: SecurityDependencies, modes: SecurityModes, credentials: CredentialsDirectory) {
    this.#deps = deps;
    this.modes = modes;
    this.credentials = credentials;
    this.frontEnd = new TlsFrontEnd({
      ...deps,
      credentials: () => credentials.current.tls,
      covers: (host) => coversHost(credentials.certificate.leaf, host),
    });
  }

  /** Logs new warnings, and returns the input of the health checks. Call every few seconds. */
  sample(view: ClusterSnapshot): SecurityHealth {
    const { clock, logger } = this.#deps;
    const warnings = this.credentials.exposedSecrets.map(
      (path) => `Every user of this machine can read ${path}. Restrict it with chmod 600`,
    );
    for (const warning of warnings) if (!this.#warnings.includes(warning)) logger.warn({}, warning);
    this.#warnings = warnings;
    const { certificate, failures } = this.credentials;
    return {
      certificateLeftMs: certificate.expiresMs - clock.now(),
      caLeftMs: certificate.caExpiresMs === undefined ? undefined : certificate.caExpiresMs - clock.now(),
      certificateLifetimeMs: certificate.lifetimeMs,
      caLifetimeMs: certificate.caLifetimeMs,
      reloadFailures: failures,
      uncoveredHosts: this.#uncoveredHosts(view),
    };
  }

  #uncoveredHosts({ nodes, stores }: ClusterSnapshot): string[] {
    const { nodeId } = this.#deps.config;
    const advertised = [
      ...stores.flatMap((store) => (store.nodeId === nodeId ? store.address : [])),
      ...nodes.flatMap((node) => (node.nodeId === nodeId ? node.httpAddress : [])),
    ];
    const hosts = new Set(advertised.flatMap((address) => parseAddress(address)?.host ?? []));
    return [...hosts].filter((host) => !isWildcard(host) && !this.frontEnd.covers(host));
  }
}

/** With `tls=off` there is no part, and `certs-dir` is not read. @throws ConfigError or CredentialsError */
export const serveSecurity = async (node: NodeContext): Promise<Served<NodeSecurity | undefined>> => {
  const { config, clock, meter, logger } = node;
  const deps = { config, clock, meter, logger };
  const modes = securityModesOf(config);
  if (modes.tls === 'off') return { part: undefined };
  const credentials = await CredentialsDirectory.open({ ...deps, ...credentialNeedsOf(config) });
  const security = new NodeSecurity(deps, modes, credentials);
  return {
    part: security,
    sample: () => ({ security: security.sample(node.health.clusterMap()) }),
    facts: () => ({ security: modes }),
    report: () => {
      const { expiresMs: nodeMs, caExpiresMs: caMs } = credentials.certificate;
      return { certificateExpiry: { nodeMs, caMs } };
    },
    close: { monitors: () => credentials.close() },
  };
};
