import type { Clock } from 'nori-io';
import { countHosts, hostOf } from '../../domain/cluster/hosts.js';
import type { LinkState, PeerLinks, ReachedNode } from '../../ports/leader-fitness.js';

/** A link is broken once third nodes have reached the peer in this many rounds in which this node could not. */
const CONFIRMATIONS = 3;
/** Confirmations lapse after this long without another, because the peer may be down by now. */
const CONFIRMATION_LIFETIME_MS = 5_000;
/** After a restart or a partition, links return up to a connect timeout and a retry delay apart. */
const RECONNECT_MS = 8_000;
/** An outage is noticed up to this long after it began. */
const NOTICE_MS = 1_000;

/** The time from a doubt about a link to the next response over it. */
interface Outage {
  readonly sinceMs: number;
  rounds: number;
  confirmations: number;
  /** When the latest confirmation was requested. */
  confirmedMs: number;
  /** The number of hosts that the peer has no link to. */
  hostsMissing: number;
}

/**
 * Tells a broken link from a peer that is down. It sends nothing itself, and advances by one round in each `sample`.
 *
 * 1. A link is *suspected* if it lacks a connection, if the peer has ignored this node for a round, or if the peer
 *    suspects it. The response to a probe ends the suspicion, at this and every later step.
 * 2. After another round it is *missing*, and third nodes are asked to probe the peer.
 * 3. Once they have reached the peer repeatedly, it is *broken*.
 */
export class LinkMonitor {
  readonly #nodeId: string;
  readonly #links: PeerLinks;
  readonly #clock: Pick<Clock, 'monotonic'>;
  readonly #outages = new Map<string, Outage>();
  /** Of all other members, as of the last round. */
  #states: ReadonlyMap<string, LinkState | undefined> = new Map();

  constructor(nodeId: string, links: PeerLinks, clock: Pick<Clock, 'monotonic'>) {
    this.#nodeId = nodeId;
    this.#links = links;
    this.#clock = clock;
  }

  /** @param peers all other members */
  sample(peers: readonly string[]): void {
    const before = this.#states;
    this.#states = new Map(peers.map((id) => [id, this.#links.linkTo(id)]));
    for (const [id, state] of this.#states) {
      const last = before.get(id);
      if (state === undefined || (last?.isAwaited && last.framesReceived === state.framesReceived)) this.suspect(id);
    }
    for (const [id, outage] of this.#outages) {
      outage.rounds++;
      if (!this.#states.has(id)) this.clear(id);
      else if (this.#clock.monotonic() - outage.confirmedMs > CONFIRMATION_LIFETIME_MS) {
        outage.confirmations = 0;
        this.#links.setBroken(id, false);
      }
    }
  }

  suspect(nodeId: string): void {
    if (this.#outages.has(nodeId) || !this.#states.has(nodeId)) return;
    const sinceMs = this.#clock.monotonic();
    this.#outages.set(nodeId, { sinceMs, rounds: 0, confirmations: 0, confirmedMs: sinceMs, hostsMissing: 0 });
  }

  clear(nodeId: string): void {
    if (this.#outages.delete(nodeId)) this.#links.setBroken(nodeId, false);
  }

  /** Node `via` has reached a peer. @param askedMs when the round began that asked it to */
  confirm(via: string, { nodeId, connectedMs, hostsMissing }: ReachedNode, askedMs: number): void {
    const outage = this.#outages.get(nodeId);
    // The workers of a host reach each other even if it is closed to all others.
    if (outage === undefined || askedMs <= outage.confirmedMs || hostOf(via) === hostOf(nodeId)) return;
    // A detour that is younger than the outage may only have reconnected first.
    const detourMs = Math.min(connectedMs, this.#links.linkTo(via)?.connectedMs ?? 0);
    if (detourMs < Math.min(RECONNECT_MS, this.#clock.monotonic() - outage.sinceMs + NOTICE_MS)) return;
    outage.confirmedMs = askedMs;
    outage.hostsMissing = hostsMissing;
    if (++outage.confirmations === CONFIRMATIONS) this.#links.setBroken(nodeId, true);
  }

  isSuspected(nodeId: string): boolean {
    return this.#outages.has(nodeId);
  }

  get missing(): string[] {
    return this.#peersWith(({ rounds }) => rounds > 1);
  }

  get broken(): string[] {
    return this.#peersWith(({ confirmations }) => confirmations >= CONFIRMATIONS);
  }

  /** The number of other hosts of which this node reaches no worker. */
  get hostsMissing(): number {
    const { missing } = this;
    const members = [this.#nodeId, ...this.#states.keys()];
    return countHosts(members) - countHosts(members.filter((id) => !missing.includes(id)));
  }

  /** The broken links that count against this node. A worse connected peer without a majority bears its own alone. */
  get blamed(): string[] {
    return this.broken.filter((id) => {
      const { hostsMissing } = this.#outages.get(id)!;
      return hostsMissing <= this.hostsMissing || 2 * hostsMissing < countHosts([this.#nodeId, ...this.#states.keys()]);
    });
  }

  #peersWith(test: (outage: Outage) => boolean): string[] {
    return [...this.#outages].flatMap(([id, outage]) => (test(outage) ? [id] : []));
  }
}
