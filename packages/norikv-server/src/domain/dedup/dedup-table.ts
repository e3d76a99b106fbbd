import { mustAscend, mustHold } from 'nori-observe/invariants';
import type { ByteReader } from '../codec/byte-reader.js';
import type { ByteWriter } from '../codec/byte-writer.js';
import { toHex } from '../codec/hex.js';
import type { Holder, Tally } from '../holders.js';
import type { WriteIdentity } from '../kv/operation.js';
import { type DedupLimits, MULTI_SHARD_LIMITS, RAISED_LIMITS, SINGLE_SHARD_LIMITS } from './dedup-limits.js';
import { EvictedClientHistory } from './evicted-clients.js';
import type { EvictedOutcomes } from './evicted-outcomes.js';
import { type FrozenClient, InheritedTable } from './inherited-table.js';
import { decodeOutcome, encodeOutcome, type Outcome, verdictBytes } from './outcome.js';
import { OutcomeList } from './outcome-list.js';
import { decodeRuns, encodeRuns } from './outcome-runs.js';

/** The number of clients that a single-shard group keeps. */
export const CLIENTS_PER_SHARD_MAX = SINGLE_SHARD_LIMITS.clientsMax;
/** A client is evicted after this much idle time, measured by entry timestamps. */
export const CLIENT_RETENTION_MS = 10 * 60_000;
/** A client this idle is unlikely to await a response: by default the SDK gives up much earlier. */
const QUIET_MS = 60_000;
/** The watermark's margin for transit times and for skew between the clocks of leaders. */
export const CLOCK_MARGIN_MS = 60_000;
/** The measured heap of a client without its outcomes. */
const CLIENT_BYTES = 300;

/** The retention of an inherited table has two halves. An entry ends at most one, so a clock's jump spares the other. */
const HALF_RETENTION_MS = CLIENT_RETENTION_MS / 2;

/** A new group's hold on the table of the group that was split. */
export interface Inheritance {
  readonly table: InheritedTable;
  /** The group time at which the present half of the retention began. */
  readonly sinceMs: number;
  readonly isSecondHalf: boolean;
}

/** What {@link DedupTable.admit} decides. */
export type DedupVerdict = Outcome | 'new' | 'below_floor' | 'unknown';

interface ClientRecord {
  readonly clientId: string;
  floor: number;
  lastTimeMs: number;
  /** The greatest evicted sequence. A sequence up to it that has no outcome may have been applied. */
  evictedSequence: number;
  /**
   * The table's watermark when the record was created. Under eviction policy 1, evicting an outcome raises this
   * watermark to that outcome's time.
   */
  watermarkMs: number;
  readonly outcomes: OutcomeList;
  /** The memory of all its user's clients. Undefined if this replica does not know the user. */
  readonly tally: Tally | undefined;
  /** The neighbours in the order of last use. */
  older: ClientRecord | undefined;
  newer: ClientRecord | undefined;
}

/**
 * The deduplication table of one group, which makes retried writes apply exactly once (docs/rules.md, 9). Only applying
 * entries changes it, so it is the same on all replicas.
 *
 * A client that gets no response cannot tell whether its write was applied, and must retry. Applying it again is wrong
 * even for a plain put, which could overwrite a later write. Remembering every write would fill the memory. So a client
 * numbers its writes (their *sequences*), and sends its *floor* with each: the lowest sequence that still awaits a
 * response. For example, a client sends increments 5 and 6 with floor 5, and the response to 5 is lost. Its retry gets
 * the stored result (*outcome*). Write 7 then arrives with floor 7, and the outcomes of 5 and 6 are dropped.
 *
 * For each client it stores the outcomes of the sequences at or above the client's floor:
 *
 *  1. {@link DedupTable.admit} returns the stored outcome for a duplicate, or reports that the write is new.
 *  2. The state machine applies a new write.
 *  3. {@link DedupTable.record} stores the outcome, drops those below the floor and enforces the {@link DedupLimits}.
 *
 * Invariant: a write that may have been evicted is never applied. Every eviction leaves a bound behind:
 *
 *  - The floor: the client has declared that it retries nothing below it.
 *  - The evicted sequence: the greatest one dropped because the client had too many outcomes.
 *  - {@link EvictedClientHistory}: each evicted client's greatest sequence, while a duplicate can still be in flight.
 *  - The watermark, for clients evicted longer ago: a retry first sent before it fails with `OUTCOME_UNKNOWN`.
 *
 * A retry was first sent at the entry's time minus the age that the client states, so only the group's clock is
 * involved. An age of 0 proves nothing, because a delayed first attempt can arrive after its own retry. The watermark
 * is set a margin after the eviction, because the age includes neither transit time nor skew between leaders.
 *
 * After a split, a write is new only if the {@link InheritedTable} agrees. When that is dropped, the watermark of every
 * client rises beyond the split.
 *
 * Entries of format 1 do not track evicted clients. There a first attempt always counts as new, and retries of unknown
 * clients fail for a minute after any eviction. Tracking starts with a group's first entry of format 2.
 *
 * nori-raft's `exactlyOnce` has a similar table, which the server does not use. It stores opaque results and evicts by
 * other rules. Stored logs must replay to the same decisions, so neither table can adopt the rules of the other.
 */
export class DedupTable {
  #limits: DedupLimits;
  readonly #clients = new Map<string, ClientRecord>();
  /** The ends of a list in the order of last use. A large Map is slow to yield its first key after many deletions. */
  #oldest: ClientRecord | undefined;
  #newest: ClientRecord | undefined;
  /** The size of all clients, in the unit of the limits. */
  #size = 0;
  /** The memory of all outcomes. */
  #outcomeBytes = 0;
  #watermarkMs = 0;
  /** A lower bound for the last use of any client. */
  #oldestMs = 0;
  /** Undefined under rules 1 until the first entry of format 2. */
  #evicted: EvictedClientHistory | undefined;
  /** Receives what the table evicts. It is not replicated, and only {@link reconsider} reads it. */
  recent: EvictedOutcomes | undefined;
  /** Names the user of a new client. It is not replicated, and decides only what a leader proposes. */
  holderOf: ((clientId: string) => Holder) | undefined;
  readonly #tallies = new Map<string, Tally>();
  /** Not part of {@link encode}. */
  inheritance: Inheritance | undefined;

  constructor(limits: DedupLimits = SINGLE_SHARD_LIMITS) {
    this.#limits = limits;
    if (limits.rules === 2) this.#evicted = new EvictedClientHistory(0);
  }

  get limits(): DedupLimits {
    return this.#limits;
  }

  /** Has no effect on a single-shard group. */
  raiseLimits(): void {
    if (this.#limits === MULTI_SHARD_LIMITS) this.#limits = RAISED_LIMITS;
  }

  /** Whether evicted clients are tracked. If so, {@link encode} writes them too. */
  get tracksEvicted(): boolean {
    return this.#evicted !== undefined;
  }

  /** Permanently enables the tracking of evicted clients. */
  trackEvicted(timeMs: number): void {
    this.#evicted ??= new EvictedClientHistory(timeMs);
  }

  /** Declares that the table lacks the outcomes of entries up to `timeMs`, so that their retries are never applied. */
  forgetUntil(timeMs: number): void {
    this.#watermarkMs = Math.max(this.#watermarkMs, timeMs + CLOCK_MARGIN_MS);
  }

  get clientCount(): number {
    return this.#clients.size;
  }

  /** The size of all clients and outcomes, in the unit of the limits. */
  get size(): number {
    return this.#size;
  }

  /** The approximate memory of the table. Unlike {@link size}, it decides no eviction, so a release may change it. */
  get memoryBytes(): number {
    return this.#clients.size * CLIENT_BYTES + this.#outcomeBytes + (this.#evicted?.memoryBytes ?? 0);
  }

  /** The part of {@link memoryBytes} that belongs to each known user. */
  get tallies(): ReadonlyMap<string, Readonly<Tally>> {
    return this.#tallies;
  }

  /**
   * Decides whether to apply a write in an entry of time `timeMs`. A new write must be followed by {@link record},
   * unless it could not be evaluated. The state in between must lead to the same decision again: it can be persisted,
   * and the entry replayed on top of it.
   */
  admit(identity: WriteIdentity, timeMs: number): DedupVerdict {
    const { clientId, floor } = identity;
    const client = this.#find(clientId);
    const verdict = this.#verdictFor(client, identity, timeMs);
    if (verdict === 'new' && client === undefined) this.#add(clientId, floor, timeMs);
    return verdict;
  }

  /** What {@link admit} would decide. Changes nothing. */
  verdictOf(identity: WriteIdentity, timeMs: number): DedupVerdict {
    return this.#verdictFor(this.#find(identity.clientId), identity, timeMs);
  }

  #verdictFor(client: ClientRecord | undefined, identity: WriteIdentity, timeMs: number): DedupVerdict {
    const { clientId, sequence, ageMs } = identity;
    const isRetry = ageMs > 0;
    const firstSentMs = timeMs - ageMs;
    const found = client?.outcomes.get(sequence) ?? this.inheritance?.table.responseTo(identity, timeMs);
    if (found !== undefined) return found;
    if (client === undefined) {
      if (sequence <= this.#evictedSequenceOf(clientId)) return 'unknown';
      if (isRetry && firstSentMs <= this.#watermarkMs) return 'unknown';
      return 'new';
    }
    if (sequence < client.floor) return 'below_floor';
    if (sequence <= client.evictedSequence || (isRetry && firstSentMs <= client.watermarkMs)) return 'unknown';
    return 'new';
  }

  /** Unlike {@link admit}, this changes nothing. */
  outcomeOf(identity: WriteIdentity): Outcome | undefined {
    return (
      this.#find(identity.clientId)?.outcomes.get(identity.sequence) ?? this.inheritance?.table.outcomeOf(identity)
    );
  }

  /**
   * What a write would add to the table. Undefined for a duplicate, and for a known client's oldest write or one that
   * raises its floor, which let the table drop outcomes. Changes nothing.
   */
  growthBy(identity: WriteIdentity): 'client' | 'outcome' | undefined {
    if (this.outcomeOf(identity) !== undefined) return undefined;
    const client = this.#find(identity.clientId);
    if (client === undefined) return 'client';
    return identity.floor > client.floor || identity.sequence <= client.floor ? undefined : 'outcome';
  }

  /**
   * What this replica knows now about a write that {@link admit} reported as unknown at `timeMs`. Changes nothing.
   * @returns for a write that was never applied, `overtaken` if the table refuses its sequence for good, and `new` if
   * it refuses only its age
   */
  reconsider(identity: WriteIdentity, timeMs: number): DedupVerdict | 'overtaken' {
    const { clientId, sequence } = identity;
    const client = this.#find(clientId);
    const inherited = this.inheritance?.table.responseTo(identity, timeMs);
    const found = client?.outcomes.get(sequence) ?? inherited ?? this.recent?.find(identity, timeMs) ?? 'unknown';
    if (found !== 'not_applied') return found;
    if (this.#evicted === undefined) return 'unknown';
    return sequence > (client?.evictedSequence ?? this.#evictedSequenceOf(clientId)) ? 'new' : 'overtaken';
  }

  /** Stores the outcome and the floor of a write that {@link admit} reported as new. */
  record(identity: WriteIdentity, outcome: Outcome): void {
    const { clientId, sequence, floor } = identity;
    let client = this.#find(clientId);
    const bytesBefore = client?.outcomes.memoryBytes ?? 0;
    if (client === undefined) client = this.#add(clientId, floor, outcome.timeMs);
    else {
      if (client !== this.#newest) {
        this.#unlink(client);
        this.#append(client);
      }
      globalThis.NORI_CHECKS && mustAscend("a client's last use never goes back", client.lastTimeMs, outcome.timeMs);
      client.lastTimeMs = outcome.timeMs;
      if (floor > client.floor) this.#raiseFloor(client, floor);
    }
    this.recent?.raiseFloor(clientId, client.floor);
    const { rules, outcomeSize, operationSize, verdictByteSize } = this.#limits;
    if (rules === 1 || (sequence >= client.floor && client.outcomes.get(sequence) === undefined)) {
      client.outcomes.add(sequence, outcome);
      this.#size += outcomeSize + outcome.existed.length * operationSize;
      if (outcome.status === 'txn') this.#size += verdictBytes(outcome) * verdictByteSize;
    }
    this.#enforceLimits(clientId, client, outcome.timeMs);
    const addedBytes = client.outcomes.memoryBytes - bytesBefore;
    this.#outcomeBytes += addedBytes;
    if (client.tally !== undefined) client.tally.amount += addedBytes;
    globalThis.NORI_CHECKS &&
      mustHold('a write does not evict its own client', this.#clients.get(clientId) === client, sequence);
    globalThis.NORI_CHECKS &&
      mustHold(
        'an applied write is never admitted again',
        this.admit(identity, outcome.timeMs) !== 'new',
        sequence,
        client.floor,
      );
    globalThis.NORI_CHECKS && mustFit(this);
    if (this.#evicted?.isDue(outcome.timeMs, this.#limits.generationClientsMax) === true) {
      const evictedMs = this.#evicted.rotate(outcome.timeMs);
      if (evictedMs > 0) this.forgetUntil(evictedMs);
    }
  }

  /** The time of the next entry that brings the end of the inherited table closer. Infinite if there is none. */
  get inheritanceDueMs(): number {
    return this.inheritance === undefined ? Number.POSITIVE_INFINITY : this.inheritance.sinceMs + HALF_RETENTION_MS;
  }

  /** Call it at the end of each entry. */
  ageInheritance(timeMs: number): void {
    if (this.inheritance === undefined || timeMs < this.inheritanceDueMs) return;
    const { table, sinceMs, isSecondHalf } = this.inheritance;
    this.inheritance = isSecondHalf ? undefined : { table, sinceMs: timeMs, isSecondHalf: true };
    if (!isSecondHalf) return;
    this.forgetUntil(sinceMs);
    const watermarkMs = sinceMs + CLOCK_MARGIN_MS;
    for (const client of this.#clients.values()) client.watermarkMs = Math.max(client.watermarkMs, watermarkMs);
    this.recent?.raiseWatermark(watermarkMs);
    globalThis.NORI_CHECKS &&
      mustAscend('an inherited table leaves a watermark after the split', sinceMs + 1, this.#watermarkMs);
  }

  /** Encodes all that the table knows as an {@link InheritedTable}. It needs rules 2, and must not change meanwhile. */
  freeze(): Generator<void, Uint8Array> {
    globalThis.NORI_CHECKS && mustHold('a table that is frozen has inherited none', this.inheritance === undefined);
    const count = this.#evicted!.generations.reduce((sum, { size }) => sum + size, this.#clients.size);
    return InheritedTable.encode(this.#watermarkMs, count, this.#frozenClients());
  }

  *#frozenClients(): Iterable<FrozenClient> {
    for (let client = this.#oldest; client !== undefined; client = client.newer) {
      const { clientId, floor, evictedSequence, watermarkMs, outcomes } = client;
      yield { clientId, floor, evictedSequence, watermarkMs, greatest: greatestSequence(client), outcomes };
    }
    const watermarkMs = this.#watermarkMs;
    const outcomes = new OutcomeList(false);
    for (const sequences of this.#evicted!.generations) {
      for (const [clientId, evictedSequence] of sequences) {
        yield { clientId, floor: 0, evictedSequence, watermarkMs, greatest: 0, outcomes };
      }
    }
  }

  /** The greatest sequence that was applied for a client before its eviction. 0: none is known. */
  #evictedSequenceOf(clientId: string): number {
    return this.#evicted === undefined ? 0 : this.#evicted.greatestOf(clientId);
  }

  #add(clientId: string, floor: number, timeMs: number): ClientRecord {
    // The client may have been evicted earlier.
    const evictedSequence = this.#evictedSequenceOf(clientId);
    const watermarkMs = this.#watermarkMs;
    const outcomes = new OutcomeList(this.#limits.rules === 1);
    const client: ClientRecord = {
      clientId,
      floor,
      lastTimeMs: timeMs,
      evictedSequence,
      watermarkMs,
      outcomes,
      tally: this.#chargeNew(clientId),
      older: undefined,
      newer: undefined,
    };
    this.#clients.set(clientId, client);
    this.#append(client);
    this.#size += this.#limits.clientSize;
    return client;
  }

  #chargeNew(clientId: string): Tally | undefined {
    const holder = this.holderOf?.(clientId);
    if (holder === undefined) return undefined;
    const tally = this.#tallies.get(holder) ?? { amount: 0 };
    this.#tallies.set(holder, tally);
    tally.amount += CLIENT_BYTES;
    return tally;
  }

  #release({ tally, outcomes }: ClientRecord): void {
    if (tally === undefined) return;
    tally.amount -= CLIENT_BYTES + outcomes.memoryBytes;
    if (tally.amount > 0) return;
    for (const [holder, each] of this.#tallies) if (each === tally) this.#tallies.delete(holder);
  }

  #find(clientId: string): ClientRecord | undefined {
    // The most recently used client usually sends the next write too.
    return clientId === this.#newest?.clientId ? this.#newest : this.#clients.get(clientId);
  }

  #append(client: ClientRecord): void {
    client.older = this.#newest;
    client.newer = undefined;
    if (this.#newest === undefined) this.#oldest = client;
    else this.#newest.newer = client;
    this.#newest = client;
  }

  /** Takes any client but the newest out of the list. */
  #unlink({ older, newer }: ClientRecord): void {
    newer!.older = older;
    if (older === undefined) this.#oldest = newer;
    else older.newer = newer;
  }

  /** The size of a client's outcomes. */
  #sizeOf(outcomes: OutcomeList): number {
    const { outcomeSize, operationSize, verdictByteSize } = this.#limits;
    const size = outcomes.size * outcomeSize + outcomes.operations * operationSize;
    return outcomes.verdictBytes === 0 ? size : size + outcomes.verdictBytes * verdictByteSize;
  }

  #raiseFloor(client: ClientRecord, floor: number): void {
    const { outcomes } = client;
    this.#size -= this.#sizeOf(outcomes);
    outcomes.dropBelow(floor, client.floor);
    this.#size += this.#sizeOf(outcomes);
    globalThis.NORI_CHECKS && mustAscend("a client's floor never falls", client.floor, floor);
    client.floor = floor;
  }

  /** Evicts as needed after a write of `client`. */
  #enforceLimits(clientId: string, client: ClientRecord, timeMs: number): void {
    const { rules, clientSizeMax, totalSizeMax, slack } = this.#limits;
    if (rules === 1) this.#dropOldest(clientId, client, clientSizeMax);
    else if (this.#size > totalSizeMax) {
      // Evict quiet clients first, then this client's own outcomes if it has many, and only then active clients.
      this.#evictIdle(timeMs, QUIET_MS);
      if (this.#size > totalSizeMax) {
        this.#dropOldest(
          clientId,
          client,
          Math.max(clientSizeMax, this.#sizeOf(client.outcomes) - (this.#size - totalSizeMax + slack)),
        );
      }
    }
    this.#evictIdle(timeMs, Number.NEGATIVE_INFINITY);
  }

  /** Drops a client's oldest outcomes until the rest fit in `sizeMax`. */
  #dropOldest(clientId: string, client: ClientRecord, sizeMax: number): void {
    const { outcomes } = client;
    const size = this.#sizeOf(outcomes);
    if (size <= sizeMax) return;
    this.recent?.beforeEviction(clientId, client);
    outcomes.dropOldest(
      () => this.#sizeOf(outcomes) <= sizeMax,
      (sequence, outcome) => {
        const { timeMs } = outcome;
        this.recent?.add(clientId, sequence, outcome);
        client.evictedSequence = Math.max(client.evictedSequence, sequence);
        if (this.#limits.rules === 1) client.watermarkMs = Math.max(client.watermarkMs, timeMs);
      },
    );
    this.#size += this.#sizeOf(outcomes) - size;
  }

  /**
   * Evicts clients past their retention and, while the table is over a limit, those idle for `crowdedMs`. Never evicts
   * the most recently used client.
   */
  #evictIdle(timeMs: number, crowdedMs: number): void {
    const { clientsMax, totalSizeMax, slack, clientSize } = this.#limits;
    const isCrowded = this.#clients.size > clientsMax || this.#size > totalSizeMax;
    // Avoid reading the oldest client. It has not been used for long, so that costs more than all the rest.
    if (!isCrowded && this.#oldestMs + CLIENT_RETENTION_MS > timeMs) return;
    const sizeMax = isCrowded ? totalSizeMax - slack : totalSizeMax;
    for (let client = this.#oldest; client !== undefined; client = this.#oldest) {
      const { clientId } = client;
      this.#oldestMs = client.lastTimeMs;
      const isOverLimit = this.#clients.size > clientsMax || this.#size > sizeMax;
      if (client.lastTimeMs + (isOverLimit ? crowdedMs : CLIENT_RETENTION_MS) > timeMs) return;
      if (this.#clients.size === 1) return;
      this.#clients.delete(clientId);
      this.#unlink(client);
      if (client.lastTimeMs + QUIET_MS <= timeMs) this.recent?.forget(clientId);
      else {
        this.recent?.beforeEviction(clientId, client);
        client.outcomes.forEach((outcome, sequence) => void this.recent?.add(clientId, sequence, outcome));
      }
      this.#outcomeBytes -= client.outcomes.memoryBytes;
      this.#release(client);
      this.#size -= clientSize + this.#sizeOf(client.outcomes);
      if (this.#evicted === undefined) this.forgetUntil(timeMs);
      else this.#evicted.add(clientId, greatestSequence(client));
    }
  }

  /** Appends the table, as part of the group's applied state. */
  encode(to: ByteWriter): void {
    to.varint(this.#watermarkMs);
    to.varint(this.#clients.size);
    for (let client = this.#oldest; client !== undefined; client = client.newer) {
      to.hex(client.clientId);
      to.varint(client.floor);
      to.varint(client.lastTimeMs);
      to.varint(client.evictedSequence);
      to.varint(client.watermarkMs);
      if (this.#limits.rules === 1) encodeOneByOne(client.outcomes, to);
      else encodeRuns(client.outcomes, client.floor, to);
    }
    this.#evicted?.encode(to);
  }

  /**
   * @param tracksEvicted whether the encoded table tracked evicted clients
   * @param limits those of the encoded table
   * @throws RangeError if the bytes are not what {@link encode} writes
   */
  static decode(from: ByteReader, tracksEvicted: boolean, limits: DedupLimits = SINGLE_SHARD_LIMITS): DedupTable {
    const all = new DedupTable(limits);
    const { rules, totalSizeMax, clientSize, outcomeSize } = limits;
    all.#watermarkMs = from.varint();
    const clientCount = from.varint();
    for (let i = 0; i < clientCount; i++) {
      const clientId = toHex(from.bytes(16));
      if (all.#clients.has(clientId)) throw new RangeError('a table lists a client twice');
      const client: ClientRecord = {
        clientId,
        floor: from.varint(),
        lastTimeMs: from.varint(),
        evictedSequence: from.varint(),
        watermarkMs: from.varint(),
        outcomes: new OutcomeList(rules === 1),
        tally: undefined,
        older: undefined,
        newer: undefined,
      };
      if (rules === 1) decodeOneByOne(client.outcomes, from);
      else decodeRuns(client.outcomes, client.floor, totalSizeMax / outcomeSize, from);
      all.#size += clientSize + all.#sizeOf(client.outcomes);
      all.#outcomeBytes += client.outcomes.memoryBytes;
      all.#clients.set(clientId, client);
      all.#append(client);
    }
    if (tracksEvicted) all.#evicted = EvictedClientHistory.decode(from);
    return all;
  }
}

const mustFit = ({ clientCount, size, limits }: DedupTable): void => {
  mustAscend('a table keeps within its number of clients', clientCount, limits.clientsMax);
  mustHold('only a sole client exceeds the size of a table', size <= limits.totalSizeMax || clientCount === 1, size);
  mustAscend("a table's size counts every client", clientCount * limits.clientSize, size);
};

const greatestSequence = ({ floor, evictedSequence, outcomes }: ClientRecord): number =>
  Math.max(floor - 1, evictedSequence, outcomes.greatest);

const encodeOneByOne = (outcomes: OutcomeList, to: ByteWriter): void => {
  to.varint(outcomes.size);
  outcomes.forEach((outcome, sequence) => {
    to.varint(sequence);
    encodeOutcome(outcome, to);
  });
};

const decodeOneByOne = (outcomes: OutcomeList, from: ByteReader): void => {
  for (let left = from.varint(); left > 0; left--) outcomes.add(from.varint(), decodeOutcome(from));
};
