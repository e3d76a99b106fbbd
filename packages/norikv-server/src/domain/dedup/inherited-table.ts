import { ByteReader } from '../codec/byte-reader.js';
import { keyFingerprint } from '../codec/byte-text.js';
import { ByteWriter } from '../codec/byte-writer.js';
import { hexToBytes } from '../codec/hex.js';
import type { WriteIdentity } from '../kv/operation.js';
import { RAISED_LIMITS } from './dedup-limits.js';
import type { Outcome } from './outcome.js';
import { OutcomeList } from './outcome-list.js';
import { decodeRuns, encodeRuns } from './outcome-runs.js';

const ID_BYTES = 16;
/** Clients and outcomes that take some tens of milliseconds to encode. */
const SLICE_ITEMS = 32_768;
const NO_RUNS = Uint8Array.of(0);
const OUTCOMES_MAX = RAISED_LIMITS.totalSizeMax / RAISED_LIMITS.outcomeSize;

/** What the split group knew about a client. The fields mean what they do in a `DedupTable`. */
interface Bounds {
  readonly floor: number;
  readonly evictedSequence: number;
  readonly watermarkMs: number;
  /** No later sequence has an outcome. */
  readonly greatest: number;
}

export interface FrozenClient extends Bounds {
  readonly clientId: string;
  readonly outcomes: OutcomeList;
}

interface StoredClient extends Bounds {
  readonly runs: Uint8Array;
}

/** Reads what follows the client ID. */
const decodeClient = (from: ByteReader): StoredClient => ({
  floor: from.varint(),
  evictedSequence: from.varint(),
  watermarkMs: from.varint(),
  greatest: from.varint(),
  runs: from.blob(),
});

/**
 * The deduplication table of a group at its split (docs/rules.md, 23). It never changes.
 *
 * A write that the old group has applied may be retried in any new one, because an outcome does not name its keys. A
 * copy for each would not fit in memory, so the replicas of a node share one. It stays encoded, which takes a tenth of
 * the memory and shortens the pause of the split. A hash index finds a client, and a retry decodes its outcomes.
 */
export class InheritedTable {
  /** The encoding (docs/formats/applied-state.md). */
  readonly bytes: Uint8Array;
  readonly #stranger: StoredClient;
  /** The offset of each client, by open addressing. 0: a free slot. */
  readonly #slots: Uint32Array;
  readonly #decoded = new Map<string, OutcomeList>();
  /** Caches the last lookup, because consecutive writes mostly come from one client. */
  #lastId = '';
  #last: StoredClient;

  /** @throws RangeError if the bytes are not a table */
  constructor(bytes: Uint8Array) {
    const from = new ByteReader(bytes);
    this.bytes = bytes;
    this.#stranger = { floor: 0, evictedSequence: 0, watermarkMs: from.varint(), greatest: 0, runs: NO_RUNS };
    this.#last = this.#stranger;
    const count = from.varint();
    if (count * ID_BYTES > from.remaining) throw new RangeError('a table claims more clients than it has bytes');
    this.#slots = new Uint32Array(2 * count + 1);
    for (let i = 0; i < count; i++) {
      const offset = bytes.length - from.remaining;
      // A client that was evicted and has returned is listed again. Its first record is the latest.
      this.#slots[this.#slotOf(from.bytes(ID_BYTES))] ||= offset;
      decodeClient(from);
    }
    if (from.remaining > 0) throw new RangeError('an inherited table is followed by further bytes');
  }

  /**
   * Encodes a table, and yields after each slice of the work.
   * @param watermarkMs for the clients that are not listed
   */
  static *encode(watermarkMs: number, count: number, clients: Iterable<FrozenClient>): Generator<void, Uint8Array> {
    const to = new ByteWriter();
    const runs = new ByteWriter();
    to.varint(watermarkMs);
    to.varint(count);
    let items = 0;
    for (const client of clients) {
      to.hex(client.clientId);
      to.varint(client.floor);
      to.varint(client.evictedSequence);
      to.varint(client.watermarkMs);
      to.varint(client.greatest);
      runs.reset();
      encodeRuns(client.outcomes, client.floor, runs);
      to.blob(runs.view());
      items += 1 + client.outcomes.size;
      if (items < SLICE_ITEMS) continue;
      items = 0;
      yield;
    }
    return to.view();
  }

  outcomeOf({ clientId, sequence }: WriteIdentity): Outcome | undefined {
    const { floor, greatest, runs } = this.#find(clientId);
    if (sequence > greatest || sequence < floor) return undefined;
    let outcomes = this.#decoded.get(clientId);
    if (outcomes === undefined) {
      outcomes = new OutcomeList(false);
      decodeRuns(outcomes, floor, OUTCOMES_MAX, new ByteReader(runs));
      this.#decoded.set(clientId, outcomes);
    }
    return outcomes.get(sequence);
  }

  /** What the split group would have responded in an entry of time `timeMs`. Undefined: it never applied the write. */
  responseTo(identity: WriteIdentity, timeMs: number): Outcome | 'below_floor' | 'unknown' | undefined {
    const { clientId, sequence, ageMs } = identity;
    const outcome = this.outcomeOf(identity);
    if (outcome !== undefined) return outcome;
    const { floor, evictedSequence, watermarkMs } = this.#find(clientId);
    if (sequence < floor) return 'below_floor';
    return sequence <= evictedSequence || (ageMs > 0 && timeMs - ageMs <= watermarkMs) ? 'unknown' : undefined;
  }

  #find(clientId: string): StoredClient {
    if (clientId !== this.#lastId) {
      const offset = this.#slots[this.#slotOf(hexToBytes(clientId))]!;
      this.#last = offset === 0 ? this.#stranger : decodeClient(new ByteReader(this.bytes, offset + ID_BYTES));
      this.#lastId = clientId;
    }
    return this.#last;
  }

  /** The slot that has the client, or else the free one for it. */
  #slotOf(id: Uint8Array): number {
    const slots = this.#slots;
    let slot = keyFingerprint(id) % slots.length;
    while (slots[slot] !== 0 && !new ByteReader(this.bytes, slots[slot]).skip(id)) slot = (slot + 1) % slots.length;
    return slot;
  }
}
