import type { Clock } from 'nori-io';
import type { NodeReport, ReportedModes } from '../../ports/monitoring.js';
import type { PeerCalls } from '../../ports/peer-calls.js';
import { requestReport } from './cluster-watcher.js';

const POLL_INTERVAL_MS = 10_000;
/** A report without modes comes from a node with security off, or from a version without it. */
const SECURITY_OFF: ReportedModes = { tls: 'off', auth: 'off' };

/**
 * Learns the `tls` and `auth` settings of the connected peers from their reports. Only nodes with TLS run it, so a
 * plaintext cluster sends no extra messages, and any difference still involves a node that sees it.
 */
export class PeerModes {
  readonly #clock: Pick<Clock, 'monotonic'>;
  readonly #known = new Map<string, ReportedModes>();
  #polledMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock;
  }

  /** Returns the modes known so far, by node ID, and asks again if it is time. */
  sample(peers: PeerCalls | undefined): ReadonlyMap<string, ReportedModes> {
    const reachable = peers?.reachable() ?? [];
    // A peer that reconnects may have restarted with other settings.
    for (const nodeId of this.#known.keys()) if (!reachable.includes(nodeId)) this.#known.delete(nodeId);
    const nowMs = this.#clock.monotonic();
    if (peers !== undefined && nowMs - this.#polledMs >= POLL_INTERVAL_MS) {
      this.#polledMs = nowMs;
      for (const nodeId of reachable) {
        requestReport(peers, nodeId, Number.MAX_SAFE_INTEGER).then(
          ({ security = SECURITY_OFF }: NodeReport) => this.#known.set(nodeId, security),
          // The peer is starting, or too old to report.
          () => this.#known.delete(nodeId),
        );
      }
    }
    return new Map(this.#known);
  }
}
