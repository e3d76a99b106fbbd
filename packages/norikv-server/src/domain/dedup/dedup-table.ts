// Exactly-once application of retried writes (docs/rules.md, 9), one instance a group, changed only by applying entries, so
// that every replica decides alike. How much is kept, and who makes way, is in outcome-bounds.ts.
//
// For each client the group keeps the outcomes of its sequences at or above its floor. A retry is answered with the
// first outcome. What was forgotten is remembered as bounds, and what may be among it is never applied:
//
//   floor              below it the client itself has said that nobody asks any more
//   evicted sequence   of outcomes forgotten because the client had too many
//   forgotten clients  with the greatest sequence of each, for as long as a copy of a write can be under way (forgotten-clients.ts)
//   watermark          a time, for clients forgotten longer ago: a retry first sent before it is answered OUTCOME_UNKNOWN
//
// "First sent" of a retry is the entry's time less the age that the client states: no clock but the group's is involved. An age of 0 says
// that a write is sent for the first time, and proves nothing: the copy that says so may have been held up on its way, and arrive after its
// own retry. The watermark lies a margin ahead of the forgetting, since a retry's way to the node, and the difference between two leaders'
// clocks, are not part of the age.
//
// Entries of format 1 know no forgotten clients: there a first copy counts as new, whatever was forgotten, and retries of clients that the group does
// not know are unknown for a minute after any other client was forgotten. With the first entry of format 2 a group begins to remember them.
import type { ByteReader } from '../codec/byte-reader.js';
import type { ByteWriter } from '../codec/byte-writer.js';
import { hexToBytes, toHex } from '../codec/hex.js';
import type { WriteIdentity } from '../kv/operation.js';
import { type DedupLimits, SINGLE_SHARD_LIMITS } from './dedup-limits.js';
import { EvictedClients } from './evicted-clients.js';
import { decodeOutcome, encodeOutcome, type Outcome } from './outcome.js';
import { OutcomeList } from './outcome-list.js';
import { decodeRuns, encodeRuns } from './outcome-runs.js';

/** Clients kept in a group of one shard. */
export const CLIENTS_PER_SHARD_MAX = SINGLE_SHARD_LIMITS.clientsMax;
/** Clients idle for longer (by the time of entries) are forgotten. */
export const CLIENT_RETENTION_MS = 10 * 60_000;
/** Clients idle for so long hardly wait for an answer any more: the SDK gives up long before, unless it is told otherwise. */
const QUIET_MS = 60_000;
/** How far ahead of the forgetting the watermark lies: transit times, and differences between leaders' clocks. */
export const CLOCK_MARGIN_MS = 60_000;

/** What {@link DedupTable.admit} decides. */
export type Admission = Outcome | 'new' | 'below_floor' | 'unknown';

interface ClientRecord {
  floor: number;
  lastTimeMs: number;
  /** The greatest sequence forgotten for want of room; a lower one that is not found may have been applied. */
  evictedSequence: number;
  /** At first, the group's watermark when the record was made; by rules 1 then the time of the newest outcome forgotten for want of room. */
  watermarkMs: number;
  readonly outcomes: OutcomeList;
}

/** The outcomes one group remembers. */
export class DedupTable {
  readonly #limits: DedupLimits;
  /** In order of last use, longest idle first. */
  readonly #clients = new Map<string, ClientRecord>();
  /** The last of them, which is mostly the next one, too. */
  #newestId = '';
  #newest: ClientRecord | undefined;
  /** Of all clients, as the bounds count it. */
  #size = 0;
  #watermarkMs = 0;
  /** No client was used last before this. */
  #oldestMs = 0;
  /** Undefined: by rules 1, and all entries had format 1 so far. */
  #evicted: EvictedClients | undefined;

  constructor(limits: DedupLimits = SINGLE_SHARD_LIMITS) {
    this.#limits = limits;
    if (limits.rules === 2) this.#evicted = new EvictedClients(0);
  }

  /** Whether clients that were forgotten are remembered as such: then {@link encode} writes them, too. */
  get tracksEvicted(): boolean {
    return this.#evicted !== undefined;
  }

  /** From now on, for good, clients that are forgotten leave their greatest sequence behind. */
  trackEvicted(timeMs: number): void {
    this.#evicted ??= new EvictedClients(timeMs);
  }

  /** Clients remembered. */
  get clientCount(): number {
    return this.#clients.size;
  }

  /** What they and their outcomes take, as the bounds count it. */
  get size(): number {
    return this.#size;
  }

  /**
   * Decides whether a write in an entry of time `timeMs` is to be applied. A write that is new must be followed by {@link record},
   * unless it could not be decided. What is kept until then must decide the same again: a mark may have it, and the entry come anew.
   */
  admit(identity: WriteIdentity, timeMs: number): Admission {
    const { clientId, sequence, floor, ageMs } = identity;
    const isRetry = ageMs > 0;
    const firstSentMs = timeMs - ageMs;
    const client = this.#find(clientId);
    if (client === undefined) {
      if (sequence <= this.#evictedSequenceOf(clientId)) return 'unknown';
      if (isRetry && firstSentMs <= this.#watermarkMs) return 'unknown';
      this.#add(clientId, floor, timeMs);
      return 'new';
    }
    const outcome = client.outcomes.get(sequence);
    if (outcome !== undefined) return outcome;
    if (sequence < client.floor) return 'below_floor';
    if (sequence <= client.evictedSequence || (isRetry && firstSentMs <= client.watermarkMs)) return 'unknown';
    return 'new';
  }

  /** Remembers the outcome of a write that {@link admit} called new, and its floor. */
  record(identity: WriteIdentity, outcome: Outcome): void {
    const { clientId, sequence, floor } = identity;
    let client = this.#find(clientId);
    if (client === undefined) client = this.#add(clientId, floor, outcome.timeMs);
    else {
      if (client !== this.#newest) {
        // To the end of the order of use.
        this.#clients.delete(clientId);
        this.#append(clientId, client);
      }
      client.lastTimeMs = outcome.timeMs;
      if (floor > client.floor) this.#raiseFloor(client, floor);
    }
    const { rules, outcomeSize, operationSize } = this.#limits;
    if (rules === 1 || (sequence >= client.floor && client.outcomes.get(sequence) === undefined)) {
      client.outcomes.add(sequence, outcome);
      this.#size += outcomeSize + outcome.existed.length * operationSize;
    }
    this.#enforceLimits(client, outcome.timeMs);
    if (this.#evicted?.isDue(outcome.timeMs) === true) {
      const evictedMs = this.#evicted.rotate(outcome.timeMs);
      if (evictedMs > 0) this.#watermarkMs = Math.max(this.#watermarkMs, evictedMs + CLOCK_MARGIN_MS);
    }
  }

  /** The greatest sequence that was applied for a client before it was forgotten; 0: none that is remembered. */
  #evictedSequenceOf(clientId: string): number {
    return this.#evicted === undefined ? 0 : this.#evicted.greatestOf(clientId);
  }

  #add(clientId: string, floor: number, timeMs: number): ClientRecord {
    // The client may have been here before, and been forgotten.
    const evictedSequence = this.#evictedSequenceOf(clientId);
    const watermarkMs = this.#watermarkMs;
    const outcomes = new OutcomeList(this.#limits.rules === 1);
    const client = { floor, lastTimeMs: timeMs, evictedSequence, watermarkMs, outcomes };
    this.#append(clientId, client);
    this.#size += this.#limits.clientSize;
    return client;
  }

  #find(clientId: string): ClientRecord | undefined {
    return clientId === this.#newestId ? this.#newest : this.#clients.get(clientId);
  }

  #append(clientId: string, client: ClientRecord): void {
    this.#clients.set(clientId, client);
    this.#newestId = clientId;
    this.#newest = client;
  }

  /** What a client's outcomes take. */
  #sizeOf({ size, operations }: OutcomeList): number {
    return size * this.#limits.outcomeSize + operations * this.#limits.operationSize;
  }

  #raiseFloor(client: ClientRecord, floor: number): void {
    const { outcomes } = client;
    this.#size -= this.#sizeOf(outcomes);
    outcomes.dropBelow(floor, client.floor);
    this.#size += this.#sizeOf(outcomes);
    client.floor = floor;
  }

  /** Makes room after a write of `client`. */
  #enforceLimits(client: ClientRecord, timeMs: number): void {
    const { rules, clientSizeMax, totalSizeMax, slack } = this.#limits;
    if (rules === 1) this.#dropOldest(client, clientSizeMax);
    else if (this.#size > totalSizeMax) {
      // Whoever has no write under way any more comes first, then the client itself if it has much, and only then others that are in use.
      this.#evictIdle(timeMs, QUIET_MS);
      if (this.#size > totalSizeMax) {
        this.#dropOldest(
          client,
          Math.max(clientSizeMax, this.#sizeOf(client.outcomes) - (this.#size - totalSizeMax + slack)),
        );
      }
    }
    this.#evictIdle(timeMs, Number.NEGATIVE_INFINITY);
  }

  /** Drops a client's oldest outcomes until the others take no more than `sizeMax`. */
  #dropOldest(client: ClientRecord, sizeMax: number): void {
    const { outcomes } = client;
    const size = this.#sizeOf(outcomes);
    if (size <= sizeMax) return;
    outcomes.dropOldest(
      () => this.#sizeOf(outcomes) <= sizeMax,
      (sequence, { timeMs }) => {
        client.evictedSequence = Math.max(client.evictedSequence, sequence);
        if (this.#limits.rules === 1) client.watermarkMs = Math.max(client.watermarkMs, timeMs);
      },
    );
    this.#size += this.#sizeOf(outcomes) - size;
  }

  /** Forgets clients that are idle for too long, and if there is too much, those idle for `crowdedMs`; never the one that was just used. */
  #evictIdle(timeMs: number, crowdedMs: number): void {
    const { clientsMax, totalSizeMax, slack, clientSize } = this.#limits;
    const isCrowded = this.#clients.size > clientsMax || this.#size > totalSizeMax;
    // Looking at the oldest client costs more than all the rest: it has not been used for long.
    if (!isCrowded && this.#oldestMs + CLIENT_RETENTION_MS > timeMs) return;
    const sizeMax = isCrowded ? totalSizeMax - slack : totalSizeMax;
    for (const [clientId, client] of this.#clients) {
      this.#oldestMs = client.lastTimeMs;
      const isOverLimit = this.#clients.size > clientsMax || this.#size > sizeMax;
      if (client.lastTimeMs + (isOverLimit ? crowdedMs : CLIENT_RETENTION_MS) > timeMs) return;
      if (this.#clients.size === 1) return;
      this.#clients.delete(clientId);
      this.#size -= clientSize + this.#sizeOf(client.outcomes);
      if (this.#evicted === undefined) this.#watermarkMs = Math.max(this.#watermarkMs, timeMs + CLOCK_MARGIN_MS);
      else this.#evicted.add(clientId, greatestSequence(client));
    }
  }

  /** Appends everything, for the group's mark. Forgotten clients only if they are remembered. */
  encode(to: ByteWriter): void {
    to.varint(this.#watermarkMs);
    to.varint(this.#clients.size);
    for (const [clientId, client] of this.#clients) {
      to.bytes(hexToBytes(clientId));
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
   * @param tracksEvicted whether it did when it was encoded
   * @param limits those of the table that was encoded
   * @throws RangeError if the bytes are not what {@link encode} writes.
   */
  static decode(from: ByteReader, tracksEvicted: boolean, limits: DedupLimits = SINGLE_SHARD_LIMITS): DedupTable {
    const all = new DedupTable(limits);
    const { rules, totalSizeMax, clientSize, outcomeSize } = limits;
    all.#watermarkMs = from.varint();
    const clientCount = from.varint();
    for (let i = 0; i < clientCount; i++) {
      const clientId = toHex(from.bytes(16));
      const client: ClientRecord = {
        floor: from.varint(),
        lastTimeMs: from.varint(),
        evictedSequence: from.varint(),
        watermarkMs: from.varint(),
        outcomes: new OutcomeList(rules === 1),
      };
      if (rules === 1) decodeOneByOne(client.outcomes, from);
      else decodeRuns(client.outcomes, client.floor, totalSizeMax / outcomeSize, from);
      all.#size += clientSize + all.#sizeOf(client.outcomes);
      all.#append(clientId, client);
    }
    if (tracksEvicted) all.#evicted = EvictedClients.decode(from);
    return all;
  }
}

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
