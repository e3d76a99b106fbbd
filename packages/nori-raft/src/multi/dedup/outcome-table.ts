import { EvictedClients, type EvictedState } from './evicted-clients.js';
import type { DecodedRequest, RequestVersion } from './request-codec.js';

type Identity = NonNullable<DecodedRequest['identity']>;

/** Limits of the table. Decisions depend on them, so they must be equal on all replicas. */
export interface OutcomeLimits {
  /** Beyond this many clients, the longest idle one is evicted. */
  readonly clientsMax: number;
  /** Beyond this many results in total, the longest idle client is evicted. At least `outcomesPerClientMax`. */
  readonly outcomesMax: number;
  /** Beyond this many results, a client's oldest is evicted. */
  readonly outcomesPerClientMax: number;
  /** A generation of evicted clients ends early at this size. */
  readonly evictedMax: number;
  /** For a larger result, the table only records that the request was applied. */
  readonly resultBytesMax: number;
}

/** Constants rather than options, because replicas with different limits would diverge. */
export const OUTCOME_LIMITS: OutcomeLimits = {
  clientsMax: 1024,
  outcomesMax: 4096,
  outcomesPerClientMax: 1024,
  evictedMax: 32_768,
  resultBytesMax: 4096,
};

/** Allowance for what ages do not include: the delay from client to log, and clock skew between leaders. */
export const CLOCK_MARGIN_MS = 60_000;
/** A client idle for this long has no retries in flight, even if a leader's clock has jumped by as much. */
export const LONG_IDLE_MS = 10 * 60_000;

/** Holds a request's result once the state machine has applied it. */
export interface OutcomeSlot {
  /** The encoded result; undefined if it is not known yet or exceeds `resultBytesMax`. */
  result: Uint8Array | undefined;
}

export interface ClientRecord {
  floor: number;
  /** Index and time of the client's last recorded entry. */
  lastIndex: number;
  lastTimeMs: number;
  /** The greatest sequence whose result was evicted; 0: none. */
  evictedSequence: number;
  /** The table's watermark when this record was created. */
  readonly watermarkMs: number;
  /** By sequence, in log order. */
  readonly outcomes: Map<number, OutcomeSlot>;
}

/** The contents of a table at an index. */
export interface OutcomeState {
  /** The greatest time of any entry so far. */
  readonly timeMs: number;
  readonly watermarkMs: number;
  /** Ordered by last index. */
  readonly clients: ReadonlyMap<string, ClientRecord>;
  /** Undefined while all requests have had version 1. */
  readonly evicted: EvictedState | undefined;
}

export const EMPTY_OUTCOME_STATE: OutcomeState = {
  timeMs: 0,
  watermarkMs: 0,
  clients: new Map(),
  evicted: undefined,
};

/**
 * A group's deduplication table: the results of its clients' recent requests.
 *
 * For each entry, `ExactlyOnceMachine`:
 * 1. calls `admit`, which returns a duplicate's stored result, rejects the request, or admits it;
 * 2. calls `record` for an admitted request, which may evict other results, and fills the slot after applying it;
 * 3. calls `settle` at each mark. `settled` is the table as of that mark, for the durable state and snapshots.
 *
 * What the table drops, it summarises in bounds:
 *
 *     floor             the client will not retry sequences below it
 *     evicted sequence  the greatest one dropped because the client had too many results, or was itself evicted
 *     evicted clients   the greatest sequence of each, while a duplicate may be in flight
 *     watermark         a time that covers clients evicted longer ago
 *
 * Invariants:
 * - The table changes only by applying entries in log order, so all replicas decide alike.
 * - A request that is not found but may have been dropped is `unknown`, and is never applied.
 * - A retry's first send time is the group's time minus the age that the client states, so client clocks are never
 *   compared. Age 0 proves nothing: a first attempt may arrive after its own retry.
 * - A new record inherits the watermark, because its client may have been evicted before.
 *
 * A group tracks evicted clients from its first version 2 request on. Until then the watermark covers all of them, and
 * a first attempt counts as new.
 */
export class OutcomeTable {
  readonly #limits: OutcomeLimits;
  /** Ordered by last use, longest idle first. */
  #clients: Map<string, ClientRecord>;
  #outcomeCount = 0;
  #timeMs: number;
  #watermarkMs: number;
  /** The records as of the last {@link OutcomeTable.settle}, for clients that have changed since. */
  readonly #before = new Map<string, ClientRecord | undefined>();
  #settledTimeMs: number;
  #settledWatermarkMs: number;
  #evicted: EvictedClients | undefined;
  #settledEvicted: EvictedState | undefined;
  /** Before version 2: the evictions that this replica has observed. Not replicated, so it never decides an entry. */
  #seenEvicted: EvictedClients | undefined;

  /** Takes ownership of the maps in `state`. */
  constructor(limits: OutcomeLimits, state: OutcomeState = EMPTY_OUTCOME_STATE) {
    this.#limits = limits;
    this.#clients = new Map(state.clients);
    for (const { outcomes } of state.clients.values()) this.#outcomeCount += outcomes.size;
    this.#timeMs = this.#settledTimeMs = state.timeMs;
    this.#watermarkMs = this.#settledWatermarkMs = state.watermarkMs;
    if (state.evicted !== undefined) this.#evicted = new EvictedClients(limits.evictedMax, 0, state.evicted);
    this.#settledEvicted = state.evicted;
  }

  get clientCount(): number {
    return this.#clients.size;
  }

  get outcomeCount(): number {
    return this.#outcomeCount;
  }

  /**
   * Whether a first attempt duplicates an applied request of a client that this replica has seen evicted. The leader
   * then does not propose it.
   */
  isLateDuplicate({ client, sequence, ageMs }: Identity): boolean {
    if (this.#seenEvicted === undefined || ageMs > 0 || this.#clients.has(client)) return false;
    return sequence <= this.#seenEvicted.greatestOf(client);
  }

  /**
   * Returns the slot of a duplicate, a reason to reject the request, or undefined if it must be applied. In the last
   * case, call {@link OutcomeTable.record} next.
   */
  admit(
    { client, sequence, floor, ageMs, timeMs }: Identity,
    version: RequestVersion,
  ): OutcomeSlot | 'below-floor' | 'unknown' | undefined {
    this.#timeMs = Math.max(this.#timeMs, timeMs);
    if (version > 1 && this.#evicted === undefined) {
      this.#evicted = new EvictedClients(this.#limits.evictedMax, this.#timeMs);
      this.#seenEvicted = undefined;
    }
    const isRetry = ageMs > 0;
    const firstSentMs = this.#timeMs - ageMs;
    const record = this.#clients.get(client);
    if (record === undefined) {
      if (sequence <= this.#evictedSequenceOf(client)) return 'unknown';
      return isRetry && firstSentMs <= this.#watermarkMs ? 'unknown' : undefined;
    }
    if (floor > record.floor) this.#raiseFloor(client, record, floor);
    const slot = record.outcomes.get(sequence);
    if (slot !== undefined) return slot;
    if (sequence < record.floor) return 'below-floor';
    if (sequence <= record.evictedSequence) return 'unknown';
    return isRetry && firstSentMs <= record.watermarkMs ? 'unknown' : undefined;
  }

  /** Creates the slot for a request that the entry at `index` applies. */
  record({ client, sequence, floor }: Identity, index: number): OutcomeSlot {
    this.#copyOnWrite(client);
    let record = this.#clients.get(client);
    if (record === undefined) {
      const watermarkMs = this.#watermarkMs;
      const evictedSequence = this.#evictedSequenceOf(client);
      record = { floor, lastIndex: 0, lastTimeMs: 0, evictedSequence, watermarkMs, outcomes: new Map() };
    } else this.#clients.delete(client);
    this.#clients.set(client, record);
    record.lastIndex = index;
    record.lastTimeMs = this.#timeMs;
    const slot: OutcomeSlot = { result: undefined };
    record.outcomes.set(sequence, slot);
    this.#outcomeCount++;
    if (record.outcomes.size > this.#limits.outcomesPerClientMax) this.#evictOldest(record);
    const { clientsMax, outcomesMax } = this.#limits;
    while (this.#clients.size > 1 && (this.#clients.size > clientsMax || this.#outcomeCount > outcomesMax)) {
      this.#evictLongestIdle();
    }
    this.#seenEvicted?.rotate(this.#timeMs);
    const droppedUntilMs = this.#evicted?.rotate(this.#timeMs) ?? 0;
    if (droppedUntilMs > 0) this.#watermarkMs = Math.max(this.#watermarkMs, droppedUntilMs + CLOCK_MARGIN_MS);
    return slot;
  }

  #evictedSequenceOf(client: string): number {
    return this.#evicted === undefined ? 0 : this.#evicted.greatestOf(client);
  }

  /** Makes the current state the {@link OutcomeTable.settled} one. All slots must be filled. */
  settle(): void {
    this.#before.clear();
    this.#settledTimeMs = this.#timeMs;
    this.#settledWatermarkMs = this.#watermarkMs;
    this.#settledEvicted = this.#evicted?.state;
  }

  /** A view of the state at the last {@link OutcomeTable.settle}, valid until the next call on the table. */
  get settled(): OutcomeState {
    return {
      timeMs: this.#settledTimeMs,
      watermarkMs: this.#settledWatermarkMs,
      clients: this.#settledClients(),
      evicted: this.#settledEvicted,
    };
  }

  /** A view of the state that {@link OutcomeTable.settle} would make the settled one. */
  get current(): OutcomeState {
    return {
      timeMs: this.#timeMs,
      watermarkMs: this.#watermarkMs,
      clients: this.#clients,
      evicted: this.#evicted?.state,
    };
  }

  #settledClients(): ReadonlyMap<string, ClientRecord> {
    if (this.#before.size === 0) return this.#clients;
    const clients = [...this.#clients].filter(([client]) => !this.#before.has(client));
    for (const [client, record] of this.#before) if (record !== undefined) clients.push([client, record]);
    return new Map(clients.sort(([, a], [, b]) => a.lastIndex - b.lastIndex));
  }

  /** Call before changing a client's record. */
  #copyOnWrite(client: string): void {
    if (this.#before.has(client)) return;
    const record = this.#clients.get(client);
    this.#before.set(client, record === undefined ? undefined : { ...record, outcomes: new Map(record.outcomes) });
  }

  #raiseFloor(client: string, record: ClientRecord, floor: number): void {
    this.#copyOnWrite(client);
    const { outcomes } = record;
    this.#outcomeCount -= outcomes.size;
    // Iterate over the smaller set. Usually the floor rises a little and many results remain.
    if (floor - record.floor < outcomes.size) for (let s = record.floor; s < floor; s++) outcomes.delete(s);
    else for (const sequence of outcomes.keys()) if (sequence < floor) outcomes.delete(sequence);
    this.#outcomeCount += outcomes.size;
    record.floor = floor;
  }

  #evictOldest(record: ClientRecord): void {
    for (const sequence of record.outcomes.keys()) {
      record.outcomes.delete(sequence);
      this.#outcomeCount--;
      record.evictedSequence = Math.max(record.evictedSequence, sequence);
      return;
    }
  }

  /**
   * With evicted clients tracked, the watermark rises when their generation is dropped. Otherwise it rises at once.
   *
   * All applied requests of the client were first sent before its last time plus the margin. The watermark is set to
   * now plus the margin instead, which tolerates a leader whose clock has jumped ahead. But a watermark in the future
   * makes retries of new clients `unknown`, so it is not raised that far for a long-idle client.
   */
  #evictLongestIdle(): void {
    for (const [client, record] of this.#clients) {
      this.#copyOnWrite(client);
      this.#clients.delete(client);
      this.#outcomeCount -= record.outcomes.size;
      if (this.#evicted !== undefined) {
        this.#evicted.add(client, greatestSequence(record));
        return;
      }
      this.#seenEvicted ??= new EvictedClients(this.#limits.evictedMax, this.#timeMs);
      this.#seenEvicted.add(client, greatestSequence(record));
      const sinceMs = Math.min(this.#timeMs, record.lastTimeMs + LONG_IDLE_MS);
      this.#watermarkMs = Math.max(this.#watermarkMs, sinceMs + CLOCK_MARGIN_MS);
      return;
    }
  }
}

function greatestSequence({ floor, evictedSequence, outcomes }: ClientRecord): number {
  let greatest = Math.max(floor - 1, evictedSequence);
  for (const sequence of outcomes.keys()) if (sequence > greatest) greatest = sequence;
  return greatest;
}
