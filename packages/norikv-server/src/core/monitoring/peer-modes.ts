import type { Clock } from 'nori-io';
import type { ReportedModes } from '../../ports/monitoring.js';
import type { PeerCalls } from '../../ports/peer-calls.js';
import { PeerPoller } from './peer-poller.js';

const POLL_INTERVAL_MS = 10_000;
/** A report without modes comes from a node with security off, or from a version without it. */
const SECURITY_OFF: ReportedModes = { tls: 'off', auth: 'off' };

/**
 * Learns the `tls` and `auth` settings of the connected peers from their reports. Only nodes with TLS run it, because
 * any difference involves such a node.
 */
export class PeerModes {
  readonly #known = new Map<string, ReportedModes>();
  readonly #poller: PeerPoller;

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#poller = new PeerPoller(clock, POLL_INTERVAL_MS, (nodeId, report) => {
      // A peer that reconnects may have restarted with other settings.
      if (report === undefined) this.#known.delete(nodeId);
      else this.#known.set(nodeId, report.security ?? SECURITY_OFF);
    });
  }

  /** Returns the modes known so far, by node ID, and asks again if it is time. */
  sample(peers: PeerCalls | undefined): ReadonlyMap<string, ReportedModes> {
    this.#poller.poll(peers);
    return new Map(this.#known);
  }
}
