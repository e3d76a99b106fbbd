import type { Logger } from '../../ports/logger.js';
import type { ClusterDirectory, Presence } from './cluster-directory.js';

/** The log line of each state. Suspicions are not logged. */
const NEWS: Partial<Record<Presence, { readonly level: 'info' | 'warn'; readonly text: string }>> = {
  alive: { level: 'info', text: 'is up' },
  dead: { level: 'warn', text: 'is down: it stopped responding to gossip probes' },
  left: { level: 'info', text: 'was stopped' },
};

/** Logs each change in another node's liveness, until the directory is closed. */
export const logPresence = (directory: ClusterDirectory, logger: Logger): void => {
  const told = new Map<string, Presence>();
  const look = () => {
    for (const { nodeId, address, presence } of directory.seen.values()) {
      const news = NEWS[presence];
      if (news === undefined || told.get(nodeId) === presence) continue;
      told.set(nodeId, presence);
      // The `node` field names the node that writes the log.
      logger[news.level]({ peer: nodeId, gossip: address }, `Node ${nodeId} ${news.text}`);
    }
    // Forget the nodes whose gossip records were dropped.
    for (const nodeId of told.keys()) if (!directory.seen.has(nodeId)) told.delete(nodeId);
  };
  look();
  directory.onChange(look);
};
