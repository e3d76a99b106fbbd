import type { TlsMode } from '../../config/node-config.js';
import type { Credentials } from '../../ports/credentials.js';

/** How a node protects its peer connections and its gossip. A node with `tls=off` has none. */
export interface PeerSecurity {
  readonly mode: Exclude<TlsMode, 'off'>;
  readonly credentials: Credentials;
}
