import type { Clock } from 'nori-io';
import { ELECTION_TIMEOUT_MS } from '../../domain/timing.js';
import type { PeerLinks } from '../../ports/leader-fitness.js';
import { type LinkListener, type LinkMonitor, ROUND_MS } from './link-monitor.js';

/** The least time that a peer gets to respond to its probe. */
const PROBE_MS = 250;
/** The next round would be too late for a peer that has owed a frame for longer. */
const OVERDUE_MS = ELECTION_TIMEOUT_MS - PROBE_MS - ROUND_MS;
const STEP_MS = 50;

export interface SilentPeersDependencies {
  readonly clock: Clock;
  readonly transport: Pick<PeerLinks, 'linkTo'>;
  readonly links: Pick<LinkMonitor, 'others' | 'prompt'>;
  /** Another peer has fallen silent. */
  readonly onSilent: () => void;
}

/**
 * The peers that have owed this node a frame for an election timeout, over open connections. They are frozen or out of
 * reach, and in the second case may have elected other leaders. A peer stays silent until its next frame arrives.
 *
 * An overdue peer is probed, because not every frame asks for a response. The rest of the timeout is counted in steps,
 * so that a stall of this process does not count against the peer.
 */
export class SilentPeers implements LinkListener {
  readonly #deps: SilentPeersDependencies;
  /** The number of frames that each had sent before. */
  readonly #silent = new Map<string, number>();
  readonly #overdue = new Set<string>();

  constructor(deps: SilentPeersDependencies) {
    this.#deps = deps;
  }

  /** An upper bound. */
  get size(): number {
    return this.#silent.size;
  }

  has(nodeId: string): boolean {
    const frames = this.#silent.get(nodeId);
    return frames !== undefined && frames === (this.#deps.transport.linkTo(nodeId)?.framesReceived ?? frames);
  }

  onRound(): void {
    const { transport, links } = this.#deps;
    const { others } = links;
    for (const id of this.#silent.keys()) if (!this.has(id) || !others.includes(id)) this.#silent.delete(id);
    for (const id of others) {
      const link = transport.linkTo(id);
      if (link === undefined || link.awaitedMs < OVERDUE_MS || this.#overdue.has(id) || this.#silent.has(id)) continue;
      this.#overdue.add(id);
      links.prompt(id);
      this.#countDown(id, link.framesReceived, Math.max(PROBE_MS, ELECTION_TIMEOUT_MS - link.awaitedMs));
    }
  }

  #countDown(nodeId: string, frames: number, leftMs: number): void {
    const { clock, transport, onSilent } = this.#deps;
    if (transport.linkTo(nodeId)?.framesReceived !== frames) this.#overdue.delete(nodeId);
    else if (leftMs > 0) {
      const next = (): void => this.#countDown(nodeId, frames, leftMs - STEP_MS);
      clock.setTimer(Math.min(leftMs, STEP_MS), next, { unref: true });
    } else {
      this.#overdue.delete(nodeId);
      this.#silent.set(nodeId, frames);
      onSilent();
    }
  }
}
