import { nodeProcessReaders } from 'nori-observe/process';
import { ConnectionLimits } from '../adapters/net/connection-limits.js';
import { readGossipRefusals } from '../adapters/telemetry/monitoring-input.js';
import type { NodeConfig } from '../config/node-config.js';
import { planOpenFiles } from '../config/open-files.js';
import { securityModesOf } from '../config/security-modes.js';
import type { NodeHost } from './node-host.js';

const tableLimits = (maxOpenFiles: number | undefined): NonNullable<NodeHost['tableLimits']> => {
  if (maxOpenFiles === undefined) return {};
  // A table stays open while it is read, so a large thread pool could exceed the limit.
  const isPoolLarger = Number(process.env.UV_THREADPOOL_SIZE) > maxOpenFiles;
  return { maxOpenFiles, ...(isPoolLarger && { concurrentReadsMax: Math.floor((maxOpenFiles * 3) / 4) }) };
};

/** A host for one node, whose four ports and tables stay within the process's limit of open files. */
export const withinFileLimit = <Host extends NodeHost>(host: Host, config: NodeConfig): Host => {
  const requiresTokens = securityModesOf(config).auth === 'require';
  const { openFilesMax } = nodeProcessReaders;
  const { tables, handshakes } = planOpenFiles(openFilesMax() ?? Number.POSITIVE_INFINITY, requiresTokens);
  /** Set by `ports`, which a node calls first. */
  let limits: ConnectionLimits;
  let gossipRefusals = 0;
  const limited: NodeHost = {
    ports: (deps) => {
      const { clock, meter, logger, node } = deps;
      const peers = (): number => Math.max(0, node.cluster().nodes.length - 1);
      limits = new ConnectionLimits({ clock, meter, logger, openFilesMax, peers, requiresTokens });
      return host.ports({ ...deps, connectionLimits: limits });
    },
    connectionRoom: (port) => limits.room(port),
    tableLimits: tableLimits(tables),
    membership: (options) => host.membership({ ...options, connectionsMax: handshakes }),
    peers: (options) =>
      host.peers({
        ...options,
        handshakesMax: handshakes,
        onEvent: (event) => {
          if (event.type === 'refused' && event.reason === 'busy') limits.countRefused('peer');
          else options.onEvent?.(event);
        },
      }),
    watchProcess: (registry, dir, onSample) =>
      host.watchProcess(registry, dir, (sample) => {
        const refused = readGossipRefusals(registry) - gossipRefusals;
        gossipRefusals += refused;
        if (refused > 0) limits.countRefused('gossip', refused);
        return onSample({ ...sample, connections: limits.health() });
      }),
  };
  return { ...host, ...limited };
};
