import type { Logger } from '../../ports/logger.js';
import type { IdentityGuard } from './identity-guard.js';

/** Each distinct refusal is logged once. The set is bounded, because anyone who connects can claim any node id. */
const LOGGED_REFUSALS_MAX = 1_000;

/** A failed handshake of a peer connection (docs/formats/peer-connection.md). */
export interface PeerRefusal {
  /** The side that refused. */
  readonly by: 'us' | 'peer';
  /** `out`: this node dialled. */
  readonly direction: 'in' | 'out';
  /** With direction `in`, the unverified id that was claimed. */
  readonly peer?: string | undefined;
  readonly reason: string;
  readonly detail: string;
  readonly address?: string | undefined;
  /** The peer's own incarnation. */
  readonly incarnation?: string | undefined;
}

/** Logs refused peer connections, and reports those that dispute this node's identity to its guard. */
export class PeerRefusals {
  readonly #guard: Pick<IdentityGuard, 'onOutdated' | 'onDeferred'>;
  readonly #logger: Logger;
  readonly #logged = new Set<string>();

  constructor(guard: Pick<IdentityGuard, 'onOutdated' | 'onDeferred'>, logger: Logger) {
    this.#guard = guard;
    this.#logger = logger;
  }

  handle({ by, direction, peer, reason, detail, address, incarnation }: PeerRefusal): void {
    // Any process can dial this node, so only the verdict of a peer that this node dialled counts.
    if (by === 'peer' && direction === 'out' && peer !== undefined) {
      if (reason === 'incarnation') this.#guard.onOutdated(peer, incarnation ?? '');
      if (reason === 'deferred') this.#guard.onDeferred(peer, detail, incarnation);
    }
    const key = `${peer}:${by}:${reason}`;
    if (this.#logged.has(key) || this.#logged.size >= LOGGED_REFUSALS_MAX) return;
    this.#logged.add(key);
    // This is normal until gossip has spread the record of a new node.
    if (reason === 'unknown-node') {
      const message = 'A peer connection was refused because the node is not known yet';
      this.#logger.debug({ peer, by, reason, address }, message);
    } else this.#logger.warn({ peer, by, reason, detail, address }, 'A peer connection was refused');
  }
}
