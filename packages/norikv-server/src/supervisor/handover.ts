import type { Clock, TimerHandle } from 'nori-io';
import type { PortName } from '../adapters/net/tls-reporter.js';
import type { Room } from '../adapters/workers/messages.js';
import type { AcceptedConnection } from '../adapters/workers/supervisor-host.js';
import type { Logger } from '../ports/logger.js';
import type { WorkerProcess } from './worker-process.js';

/** Waits are counted in ticks, so that a pause of the whole machine counts as one. */
const TICK_MS = 50;
/** After this many ticks without a response, a worker's connections go to workers that are as ready. */
const LATE_TICKS = 2;
/** After this many, also to less ready ones. */
const STUCK_TICKS = 15;
/** After this many, they are closed if no other worker takes them. */
const OVERDUE_TICKS = 100;
/** The most connections that are sent for one response, and so the most that a hang can strand. */
const BATCH_MAX = 16;
const LOG_INTERVAL_MS = 60_000;

interface Held {
  readonly port: PortName;
  readonly connection: AcceptedConnection;
  /** The workers that had no room for it. */
  readonly full: WorkerProcess[];
  /** The workers from which it has moved before they responded. */
  readonly late: WorkerProcess[];
}

/** An `ask-room` that awaits its response. */
interface Exchange {
  /** Sent before the request. They stay open here, because Node.js may still have them in its queue. */
  readonly sent: Held[];
  waiting: Held[];
  ticks: number;
}

export interface HandoverOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** The most connections of one port that the supervisor holds. */
  readonly heldMax: number;
  /** The workers that listen, in tiers of descending readiness. */
  readonly tiers: () => readonly (readonly WorkerProcess[])[];
}

/**
 * Hands the connections of the node's ports to its workers, in turn.
 *
 * A socket that was sent to a hung worker cannot be taken back. So the supervisor first asks the worker for its room,
 * and sends the socket after the response. Until then, the connection can move to another worker.
 *
 * The supervisor closes its own descriptor at the worker's next response, whether the worker has received the socket or
 * not, or else when the worker exits or is overdue. If no worker has room, the last one refuses and counts it.
 */
export class Handover {
  readonly #options: HandoverOptions;
  readonly #exchanges = new Map<WorkerProcess, Exchange>();
  readonly #heldCounts: Record<PortName, number> = { rpc: 0, http: 0 };
  readonly #turns: Record<PortName, number> = { rpc: 0, http: 0 };
  #timer: TimerHandle | undefined;
  #loggedMs = Number.NEGATIVE_INFINITY;

  constructor(options: HandoverOptions) {
    this.#options = options;
  }

  accept(port: PortName, connection: AcceptedConnection): void {
    const { clock, heldMax, logger } = this.#options;
    const held: Held = { port, connection, full: [], late: [] };
    const isFull = this.#heldCounts[port]++ >= heldMax;
    if (isFull || !this.#assign(held, this.#candidates())) this.#close(held);
    if (!isFull || clock.monotonic() - this.#loggedMs < LOG_INTERVAL_MS) return;
    this.#loggedMs = clock.monotonic();
    logger.warn({ port }, `Refused a connection on ${port}-addr, because ${heldMax} others are waiting for a worker`);
  }

  onRoom(worker: WorkerProcess, room: Room): void {
    const waiting = [...this.#finish(worker), ...this.#takeBack(worker)];
    const left = { ...room };
    const sent: Held[] = [];
    for (const held of waiting.splice(0, BATCH_MAX)) {
      if (left[held.port]-- <= 0) {
        held.full.push(worker);
        if (
          this.#assign(
            held,
            this.#candidates().filter((other) => !held.full.includes(other)),
          )
        )
          continue;
      }
      worker.send({ type: 'connection', port: held.port }, held.connection);
      sent.push(held);
    }
    if (sent.length + waiting.length > 0) this.#ask(worker, sent, waiting);
  }

  /** Call it once the worker is in no tier. */
  onExit(worker: WorkerProcess): void {
    this.#reassign(this.#finish(worker), this.#candidates());
  }

  /** @returns the connections that were waiting */
  #finish(worker: WorkerProcess): Held[] {
    const { sent = [], waiting = [] } = this.#exchanges.get(worker) ?? {};
    this.#exchanges.delete(worker);
    for (const held of sent) this.#close(held);
    return waiting;
  }

  /** The first response wins. Otherwise a connection would move back and forth for as long as all workers are slow. */
  #takeBack(worker: WorkerProcess): Held[] {
    const isOwn = ({ late, full }: Held): boolean => late.includes(worker) && !full.includes(worker);
    return [...this.#exchanges.values()].flatMap((exchange) => {
      const own = exchange.waiting.filter(isOwn);
      if (own.length > 0) exchange.waiting = exchange.waiting.filter((held) => !isOwn(held));
      return own;
    });
  }

  #candidates(): WorkerProcess[] {
    const tiers = this.#options.tiers();
    const within = (workers: readonly WorkerProcess[], ticks: number): WorkerProcess[] =>
      workers.filter((worker) => (this.#exchanges.get(worker)?.ticks ?? 0) < ticks);
    const choices = tiers.flatMap((tier) => [within(tier, LATE_TICKS), within(tier, STUCK_TICKS)]);
    return choices.find(({ length }) => length > 0) ?? within(tiers.flat(), OVERDUE_TICKS);
  }

  /** @returns false if there is no candidate */
  #assign(held: Held, candidates: readonly WorkerProcess[]): boolean {
    if (candidates.length === 0) return false;
    const worker = candidates[this.#turns[held.port]++ % candidates.length]!;
    const exchange = this.#exchanges.get(worker);
    if (exchange === undefined) this.#ask(worker, [], [held]);
    else exchange.waiting.push(held);
    return true;
  }

  #reassign(waiting: readonly Held[], candidates: readonly WorkerProcess[]): void {
    for (const held of waiting) if (!this.#assign(held, candidates)) this.#close(held);
  }

  #ask(worker: WorkerProcess, sent: Held[], waiting: Held[]): void {
    this.#exchanges.set(worker, { sent, waiting, ticks: 0 });
    worker.send({ type: 'ask-room' });
    this.#scheduleTick();
  }

  #scheduleTick(): void {
    this.#timer ??= this.#options.clock.setTimer(TICK_MS, () => this.#tick(), { unref: true });
  }

  #tick(): void {
    this.#timer = undefined;
    for (const exchange of this.#exchanges.values()) exchange.ticks++;
    const candidates = this.#candidates();
    for (const [worker, { sent, waiting, ticks }] of this.#exchanges) {
      if (ticks >= LATE_TICKS && !candidates.includes(worker)) {
        for (const { late } of waiting) late.push(worker);
        this.#reassign(waiting.splice(0), candidates);
      }
      if (ticks < OVERDUE_TICKS) this.#scheduleTick();
      else for (const held of sent.splice(0)) this.#close(held);
    }
  }

  #close({ port, connection }: Held): void {
    this.#heldCounts[port]--;
    connection.destroy();
  }
}
