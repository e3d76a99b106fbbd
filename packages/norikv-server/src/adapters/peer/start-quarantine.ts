// After a restart, a node waits for its Raft leaders' heartbeats before it sends anything or registers its start.
//
// A leader's heartbeat names an index that this node has acknowledged, so a node with an outdated log exits.
// By then it has cast no vote, acknowledged no entry and registered no start, and the real node can still return.

import type { Clock, TimerHandle } from 'nori-io';
import type { PeerTransport } from 'nori-raft';
import type { PeerEvent } from 'nori-raft/tcp-transport';
import { ELECTION_MS, TWO_HEARTBEATS_MS } from '../../domain/timing.js';

/** Ticks are counted instead of time, so that frames are read between them even if the event loop stalls. */
const TICK_MS = 100;
/** Two Raft heartbeat intervals. */
const TICKS_PER_PEER = TWO_HEARTBEATS_MS / TICK_MS;
/** Limits the wait for further peers after the first one has connected. */
const TICKS_MAX = ELECTION_MS / TICK_MS;

export interface StartQuarantineOptions {
  readonly clock: Clock;
  /** The other members that gossip reports alive. */
  readonly expected: () => readonly string[];
  readonly onEnd: () => void;
}

export class StartQuarantine {
  readonly #options: StartQuarantineOptions;
  /** Ticks since each peer's incoming control connection opened. */
  readonly #ticks = new Map<string, number>();
  #timer: TimerHandle | undefined;
  #isActive = true;

  constructor(options: StartQuarantineOptions) {
    this.#options = options;
  }

  get isActive(): boolean {
    return this.#isActive;
  }

  /** Returns a transport that drops outgoing frames during the quarantine. Raft retransmits them. */
  wrap(transport: Required<PeerTransport>): PeerTransport {
    return {
      nodeId: transport.nodeId,
      start: (receiver) => transport.start(receiver),
      send: (to, lane, frame, isResponse) => !this.#isActive && transport.send(to, lane, frame, isResponse),
      queuedBytes: (to, lane) => transport.queuedBytes(to, lane),
      reachable: () => transport.reachable(),
      close: () => transport.close(),
    };
  }

  onPeerEvent(event: PeerEvent): void {
    if (!this.#isActive || (event.type !== 'connected' && event.type !== 'disconnected')) return;
    if (event.direction !== 'in' || event.lane !== 'control') return;
    if (event.type === 'disconnected') this.#ticks.delete(event.peer);
    else this.#ticks.set(event.peer, 0);
    this.#timer ??= this.#options.clock.setTimer(TICK_MS, () => this.#tick());
  }

  #tick(): void {
    for (const [peer, ticks] of this.#ticks) this.#ticks.set(peer, ticks + 1);
    const longest = Math.max(0, ...this.#ticks.values());
    const heardAll = this.#options.expected().every((peer) => (this.#ticks.get(peer) ?? 0) >= TICKS_PER_PEER);
    this.#timer = undefined;
    if (longest >= (heardAll ? TICKS_PER_PEER : TICKS_MAX)) {
      this.#isActive = false;
      this.#options.onEnd();
    } else if (this.#ticks.size > 0) this.#timer = this.#options.clock.setTimer(TICK_MS, () => this.#tick());
  }

  close(): void {
    this.#timer?.cancel();
  }
}
