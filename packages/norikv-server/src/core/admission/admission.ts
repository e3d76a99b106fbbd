import type { Clock, TimerHandle } from 'nori-io';
import type { Counter, Gauge, Meter } from 'nori-observe';
import { type Holder, Holders, type Holdings, type LimitMeasures } from '../../domain/holders.js';
import { LIGHT, type MemoryLimits, type ReservedLimit } from '../../domain/memory-limits.js';
import type { NodeError } from '../../domain/node-error.js';
import type { Logger } from '../../ports/logger.js';
import type { ValueSizes } from '../../ports/value-sizes.js';
import { Account, type AccountHost, type AccountKind, type BudgetName, type ClientLink } from './account.js';
import { Budget } from './budget.js';
import { Refusals } from './refusals.js';
import { Slices } from './slices.js';
import { StalledClients, TICK_MS } from './stalled-clients.js';

const RESERVED_BYTES_MIN = 64 * 1024;

/**
 * Decides when a worker takes on its clients' work (docs/rules.md, 24).
 *
 * Requests within all limits can still add up to more than a node has. For example, 40 clients each ask for 64 values
 * of 1 MB. The requests take a few kilobytes, and their responses 2.5 GB. So every transport goes through these steps:
 *
 * 1. It opens an {@link Account} for the stream or call.
 * 2. It reserves a request's bytes before it reads them. Until then, flow control slows the client.
 * 3. It starts an operation when the {@link Budget} of operations and the present slice ({@link Slices}) have room.
 * 4. A read also reserves room for its result, or waits with only its key (admitted-get.ts, admitted-reads.ts).
 * 5. The room is freed when the client has read the response.
 *
 * While anything waits, a timer refuses what is about to miss its deadline ({@link Refusals}), tells the waiting
 * clients that the node is alive, and looks for {@link StalledClients}.
 */
export class Admission implements AccountHost {
  readonly limits: MemoryLimits;
  readonly budgets: Readonly<Record<BudgetName, Budget>>;
  readonly calls: Holdings;
  readonly slices: Slices;
  readonly refusals: Refusals;
  /** Set once the store is open. */
  sizes: Pick<ValueSizes, 'largestBytes'> | undefined;
  hasWritten = false;
  /** The open HTTP/2 calls of `Kv` with a single response. The client port counts them. */
  unaryCalls = 0;
  readonly #holders: Holders;
  readonly #clock: Clock;
  readonly #accounts = new Set<Account>();
  readonly #stalled: StalledClients;
  readonly #usage = new Map<Budget, Gauge>();
  readonly #saturated: Counter;
  #timer: TimerHandle | undefined;

  constructor(limits: MemoryLimits, clock: Clock, meter: Meter, logger: Logger, holders: Holders = new Holders()) {
    this.limits = limits;
    this.#holders = holders;
    const budgetOf = (name: BudgetName, limit: ReservedLimit, light: number): Budget => {
      const holdings = this.holdingsOf(limit, { used: () => budget.used });
      const budget: Budget = new Budget(limits[limit], light, () => this.#startTimer(), holdings);
      const help = 'The part of each admission budget that is in use. Busy clients wait from 0.5 on.';
      this.#usage.set(budget, meter.gauge('admission_usage_ratio', { budget: name }, { help }));
      return budget;
    };
    this.calls = this.holdingsOf('unaryCalls', { used: () => this.unaryCalls });
    this.budgets = {
      requests: budgetOf('requests', 'requestBytes', LIGHT.bytes),
      operations: budgetOf('operations', 'operations', LIGHT.operations),
      responses: budgetOf('responses', 'responseBytes', LIGHT.bytes),
      watches: budgetOf('watches', 'watchResponseBytes', LIGHT.bytes),
      waiters: budgetOf('waiters', 'waiters', LIGHT.operations),
      forwarded: budgetOf('forwarded', 'responseBytes', LIGHT.bytes),
    };
    this.slices = new Slices(clock);
    this.refusals = new Refusals(clock, meter);
    this.#clock = clock;
    this.#saturated = meter.counter('admission_waiting_seconds_total', undefined, {
      help: 'Time during which a client waited for room in an admission budget.',
    });
    const disconnects = meter.counter('admission_disconnects_total', undefined, {
      help: 'Streams and calls that were ended because their client had stalled while others waited.',
    });
    this.#stalled = new StalledClients(logger, () => disconnects.inc());
  }

  /** A worker with more memory than its budgets use can afford more results that exceed their reservation. */
  get reservedBytesMin(): number {
    // The windows keep growing with the memory after the response budget has reached its maximum.
    const { responseBytes, windowBytes } = this.limits;
    const halfBytes = (this.sizes?.largestBytes ?? 0) / 2;
    return Math.max(RESERVED_BYTES_MIN, Math.floor((halfBytes * responseBytes) / windowBytes));
  }

  /** For the limits that the transports enforce. */
  holdingsOf(limit: ReservedLimit, measures: LimitMeasures): Holdings {
    return this.#holders.open(this.limits, limit, measures);
  }

  open(kind: AccountKind, link: ClientLink): Account {
    const account = new Account(this, kind, link);
    this.#accounts.add(account);
    return account;
  }

  /** For a forwarded request, whose bytes and operation the forwarding node has admitted. */
  openForPeer(holder?: Holder): Account {
    const account = new Account(this, 'call', undefined);
    account.holdFor(holder);
    return account;
  }

  closed(account: Account): void {
    if (account.link !== undefined) this.#accounts.delete(account);
  }

  /**
   * An open call takes as much memory while it waits as while it runs, so a surplus is refused.
   * @param ownCalls those of the caller's connection
   */
  refusalOfCall(ownCalls: number, holder: Holder): NodeError | undefined {
    // All three counts include this call.
    const isSurplus = ownCalls > LIGHT.operations && this.unaryCalls - 1 > this.limits.unaryCalls;
    return isSurplus && !this.calls.fitsReserve(holder, 0) ? this.refusals.tooMany('calls') : undefined;
  }

  /** Updates the gauges. */
  sample(): void {
    for (const [{ used, limit }, gauge] of this.#usage) gauge.set(used / limit);
  }

  #startTimer(): void {
    this.#timer ??= this.#clock.setTimer(TICK_MS, () => this.#tick(), { unref: true });
  }

  #tick(): void {
    this.#timer = undefined;
    const crowded = Object.values(this.budgets).filter(({ waiting }) => waiting.size > 0);
    if (crowded.length === 0) return;
    this.#startTimer();
    this.#saturated.inc(TICK_MS / 1000);
    const nextMs = this.#clock.monotonic() + TICK_MS;
    for (const budget of crowded) {
      for (const share of budget.waiting) share.failUntil(nextMs, () => this.refusals.late());
      budget.wake();
    }
    this.#keepAlive();
    this.#stalled.tick(this.#accounts);
  }

  /**
   * The SDKs take a silent stream for a frozen node, and send its operations elsewhere too, which adds load. So clients
   * that wait get a keepalive. But a node that completes nothing sends none, or they would never leave it.
   */
  #keepAlive(): void {
    const { hasWritten } = this;
    this.hasWritten = false;
    let isSending = false;
    for (const { kind, responses, link } of this.#accounts) {
      isSending ||= kind !== 'watch' && responses.held > 0 && link!.hasUnread;
    }
    for (const { keepAlive, requests, operations, responses } of this.#accounts) {
      if (responses.isWaiting ? isSending : hasWritten && (requests.isWaiting || operations.isWaiting)) keepAlive?.();
    }
  }
}
