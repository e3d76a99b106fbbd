import type { TlsMode } from '../../config/node-config.js';
import type { Credentials } from '../../ports/credentials.js';

/** How a node protects its peer connections and its gossip. A node with `tls=off` has none. */
export interface PeerSecurity {
  readonly mode: Exclude<TlsMode, 'off'>;
  readonly credentials: Credentials;
}

/** The advice in log lines about nodes whose modes are too far apart. */
export const MIGRATE = 'Move all nodes through --tls allow, prefer and require, one mode at a time';
