// Connections as TCP has them: bytes arrive in the order in which they were sent, or not at all. A connection may hold them back for as long
// as its sender goes on trying, and deliver them after that has given up and begun another one. A reset loses what is under way.
import type { Rng, VirtualClock } from 'nori-testkit';

/** A silent connection is cut after this time: so old can bytes be that arrive. */
export const HELD_MS_MAX = 40_000;

/** Latency without faults. */
export const DELAY_MAX_MS = 2;
/** Between two deliveries of a connection: it keeps their order despite rounding. */
const GAP_MS = 0.001;

interface Connection {
  /** Nothing arrives before this, nor before what was sent earlier. */
  freeAtMs: number;
  isReset: boolean;
}

/** How long things take, and what goes wrong by itself. */
export interface WireQuality {
  readonly delayMaxMs: number;
}

export class Wires {
  readonly #clock: VirtualClock;
  readonly #rng: Rng;
  readonly #connections = new Map<string, Connection>();
  readonly #held = new Map<string, number>();
  readonly #bytesPerSecond = new Map<string, number>();
  quality: WireQuality = { delayMaxMs: DELAY_MAX_MS };
  delivered = 0;
  /** Deliveries that were under way for seconds. */
  late = 0;

  constructor(clock: VirtualClock, rng: Rng) {
    this.#clock = clock;
    this.#rng = rng;
  }

  /** Delivers by calling `arrive`, some time later, or never. `bytes` take time on a link with a bandwidth limit. */
  send(from: string, to: string, lane: string, arrive: () => void, bytes = 0): void {
    const link = `${from}>${to}`;
    const nowMs = this.#clock.monotonic();
    const connection = this.#connection(`${link}/${lane}`);
    const heldUntilMs = this.#held.get(link) ?? 0;
    const transferMs = (1000 * bytes) / (this.#bytesPerSecond.get(link) ?? Number.POSITIVE_INFINITY);
    const latencyMs = this.#rng.next() * this.quality.delayMaxMs;
    const dueMs = Math.max(Math.max(nowMs, heldUntilMs) + latencyMs, connection.freeAtMs + GAP_MS) + transferMs;
    connection.freeAtMs = dueMs;
    this.#clock.setTimer(dueMs - nowMs, () => {
      if (connection.isReset) return;
      this.delivered++;
      if (dueMs - nowMs > 5000) this.late++;
      arrive();
    });
  }

  #connection(name: string): Connection {
    const present = this.#connections.get(name);
    if (present !== undefined && !present.isReset) return present;
    const fresh = { freeAtMs: 0, isReset: false };
    this.#connections.set(name, fresh);
    return fresh;
  }

  /** Holds back what goes from one to the other for so long, over whatever connection. */
  hold(from: string, to: string, forMs: number): void {
    const untilMs = this.#clock.monotonic() + forMs;
    this.#held.set(`${from}>${to}`, Math.max(untilMs, this.#held.get(`${from}>${to}`) ?? 0));
  }

  /** Limits the bandwidth of each connection from one to the other; Infinity lifts the limit. */
  limit(from: string, to: string, bytesPerSecond: number): void {
    this.#bytesPerSecond.set(`${from}>${to}`, bytesPerSecond);
  }

  /** Bytes that arrive together: on a limited link, what it carries in 50 ms. */
  segmentBytes(from: string, to: string): number {
    return Math.ceil((this.#bytesPerSecond.get(`${from}>${to}`) ?? Number.POSITIVE_INFINITY) / 20);
  }

  /** Holds back what goes over the present connections; new ones work. */
  stall(from: string, to: string, forMs: number): void {
    const untilMs = this.#clock.monotonic() + Math.min(forMs, HELD_MS_MAX);
    for (const [name, connection] of this.#connections) {
      if (name.startsWith(`${from}>${to}/`)) connection.freeAtMs = Math.max(connection.freeAtMs, untilMs);
    }
  }

  /** What is sent from now on goes at once, over new connections. What was held back arrives when it would have. */
  release(): void {
    this.#held.clear();
    this.#bytesPerSecond.clear();
    this.#connections.clear();
  }

  /** The sender begins a new connection; what the old one holds back still arrives. */
  renew(from: string, to: string): void {
    for (const name of this.#connections.keys()) if (name.startsWith(`${from}>${to}/`)) this.#connections.delete(name);
  }

  /** Loses what is under way between two, both ways. */
  reset(one: string, other: string): void {
    for (const [name, connection] of this.#connections) {
      if (name.startsWith(`${one}>${other}/`) || name.startsWith(`${other}>${one}/`)) connection.isReset = true;
    }
  }

  /** A process has ended: nothing that was sent to it arrives; what it had sent may. */
  end(process: string): void {
    for (const [name, connection] of this.#connections) if (name.includes(`>${process}/`)) connection.isReset = true;
    for (const name of this.#connections.keys()) if (name.startsWith(`${process}>`)) this.#connections.delete(name);
  }
}
