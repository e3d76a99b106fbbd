// Simulated links with TCP semantics: a connection delivers bytes in order or not at all. A stalled connection may
// deliver its bytes after the sender has timed out and opened another one. A reset drops the bytes in flight.
import type { Rng } from './rng.js';
import type { VirtualClock } from './virtual-clock.js';

/** The longest stall of a connection, and so the greatest age of delivered bytes. */
export const HELD_MS_MAX = 40_000;

/** Latency without faults. */
export const DELAY_MAX_MS = 2;
/** The minimum gap between two deliveries on a connection, which keeps their order despite rounding. */
const GAP_MS = 0.001;

interface Connection {
  /** The earliest time of the next delivery. */
  freeAtMs: number;
  isReset: boolean;
}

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
  /** Deliveries that took more than 5 s. */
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

  /** Holds all traffic in one direction, on new connections too. */
  hold(from: string, to: string, forMs: number): void {
    const untilMs = this.#clock.monotonic() + forMs;
    this.#held.set(`${from}>${to}`, Math.max(untilMs, this.#held.get(`${from}>${to}`) ?? 0));
  }

  /** Ends the holds between two hosts for new connections. */
  lift(one: string, other: string): void {
    this.#held.delete(`${one}>${other}`);
    this.#held.delete(`${other}>${one}`);
  }

  /** Limits the bandwidth of each connection in one direction. Infinity lifts the limit. */
  limit(from: string, to: string, bytesPerSecond: number): void {
    this.#bytesPerSecond.set(`${from}>${to}`, bytesPerSecond);
  }

  /** Bytes that arrive together: on a limited link, what it carries in 50 ms. */
  segmentBytes(from: string, to: string): number {
    return Math.ceil((this.#bytesPerSecond.get(`${from}>${to}`) ?? Number.POSITIVE_INFINITY) / 20);
  }

  /** Stalls the existing connections in one direction. New connections work. */
  stall(from: string, to: string, forMs: number): void {
    const untilMs = this.#clock.monotonic() + Math.min(forMs, HELD_MS_MAX);
    for (const [name, connection] of this.#connections) {
      if (name.startsWith(`${from}>${to}/`)) connection.freeAtMs = Math.max(connection.freeAtMs, untilMs);
    }
  }

  /** Lifts all holds and limits for new traffic. Bytes that are already held keep their delivery time. */
  release(): void {
    this.#held.clear();
    this.#bytesPerSecond.clear();
    this.#connections.clear();
  }

  /** Opens new connections from the sender. The bytes that the old ones hold still arrive. */
  renew(from: string, to: string): void {
    for (const name of this.#connections.keys()) if (name.startsWith(`${from}>${to}/`)) this.#connections.delete(name);
  }

  /** Drops the bytes in flight between two hosts, in both directions. */
  reset(one: string, other: string): void {
    for (const [name, connection] of this.#connections) {
      if (name.startsWith(`${one}>${other}/`) || name.startsWith(`${other}>${one}/`)) connection.isReset = true;
    }
  }

  /** Drops the bytes in flight to a process that has ended. The bytes that it sent may still arrive. */
  end(process: string): void {
    for (const [name, connection] of this.#connections) if (name.includes(`>${process}/`)) connection.isReset = true;
    for (const name of this.#connections.keys()) if (name.startsWith(`${process}>`)) this.#connections.delete(name);
  }
}
