import { mustAscend } from 'nori-observe/invariants';
import type { WriteIdentity } from '../kv/operation.js';
import { memoryBytes, type Outcome } from './outcome.js';

/** In this last part of its limit, or the second half, a node notes only which sequences were applied. */
const SEQUENCES_ONLY_BYTES = 16 * 1024 * 1024;
/** Well below the time for which the table itself refuses the sequences of an evicted client. */
export const RETENTION_MS = 30_000;
const CLIENT_BYTES = 512;
const SEQUENCE_BYTES = 48;

/** The memory that all groups of a node use for evicted outcomes. */
export interface SharedUsage {
  bytes: number;
  /** Above this, the node forgets a client instead of noting more. */
  readonly bytesMax: number;
}

/** What the table knows about a client just before an eviction. */
interface Bounds {
  readonly floor: number;
  readonly evictedSequence: number;
  readonly watermarkMs: number;
}

/** The bounds precede the first eviction that the record has seen. Nothing is known about the writes within them. */
interface ClientRecord extends Bounds {
  floor: number;
  watermarkMs: number;
  /** By sequence. Undefined: applied, but there was no room for the outcome. */
  readonly applied: Map<number, Outcome | undefined>;
  bytes: number;
  idleMs: number;
}

const bytesOf = (outcome: Outcome | undefined): number => SEQUENCE_BYTES + (outcome ? memoryBytes(outcome) : 0);

/**
 * What one replica has recently seen leave its deduplication table. It is only in memory, differs between replicas, and
 * never affects how an entry is applied.
 *
 * Invariant: a client's record has every applied sequence that is beyond the record's bounds and not in the table.
 * Forgetting a whole record is always safe, because the next one starts from the table's bounds at that time.
 */
export class EvictedOutcomes {
  readonly #usage: SharedUsage;
  readonly #clients = new Map<string, ClientRecord>();

  constructor(usage: SharedUsage) {
    this.#usage = usage;
  }

  /** Must precede the {@link add} calls of each eviction. */
  beforeEviction(clientId: string, { floor, evictedSequence, watermarkMs }: Bounds): void {
    let client = this.#clients.get(clientId);
    if (client === undefined) {
      if (this.#usage.bytes >= this.#usage.bytesMax) return;
      client = { floor, evictedSequence, watermarkMs, applied: new Map(), bytes: 0, idleMs: 0 };
      this.#clients.set(clientId, client);
      this.#charge(client, CLIENT_BYTES);
    }
    client.idleMs = 0;
    this.raiseFloor(clientId, floor);
  }

  /** Notes an applied write that the table does not have. */
  add(clientId: string, sequence: number, outcome: Outcome): void {
    const client = this.#clients.get(clientId);
    if (client === undefined || sequence < client.floor || client.applied.has(sequence)) return;
    const { bytes, bytesMax } = this.#usage;
    if (bytes >= bytesMax) {
      this.forget(clientId);
      return;
    }
    // The earlier outcomes stay, because a client waits for the one at its floor.
    const kept = bytes < Math.max(bytesMax / 2, bytesMax - SEQUENCES_ONLY_BYTES) ? outcome : undefined;
    client.applied.set(sequence, kept);
    this.#charge(client, bytesOf(kept));
  }

  raiseFloor(clientId: string, floor: number): void {
    const client = this.#clients.size === 0 ? undefined : this.#clients.get(clientId);
    if (client === undefined || floor <= client.floor) return;
    const { applied } = client;
    const drop = (sequence: number): void => {
      const outcome = applied.get(sequence);
      if (applied.delete(sequence)) this.#charge(client, -bytesOf(outcome));
    };
    if (floor - client.floor < applied.size) for (let sequence = client.floor; sequence < floor;) drop(sequence++);
    else for (const sequence of applied.keys()) if (sequence < floor) drop(sequence);
    client.floor = floor;
  }

  /** Writes that were first sent up to this time may have been applied without leaving a trace here. */
  raiseWatermark(watermarkMs: number): void {
    for (const client of this.#clients.values()) client.watermarkMs = Math.max(client.watermarkMs, watermarkMs);
  }

  forget(clientId: string): void {
    this.#usage.bytes -= this.#clients.get(clientId)?.bytes ?? 0;
    this.#clients.delete(clientId);
  }

  /** What happened to a write that the table does not have. @param timeMs at most the time of the write's entry */
  find({ clientId, sequence, ageMs }: WriteIdentity, timeMs: number): Outcome | 'not_applied' | 'unknown' {
    const client = this.#clients.get(clientId);
    if (client === undefined || sequence < client.floor) return 'unknown';
    if (client.applied.has(sequence)) return client.applied.get(sequence) ?? 'unknown';
    const isOlder = sequence <= client.evictedSequence || (ageMs > 0 && timeMs - ageMs <= client.watermarkMs);
    return isOlder ? 'unknown' : 'not_applied';
  }

  /** Forgets the clients whose last eviction is too long ago. Returns the bytes that remain. */
  age(elapsedMs: number): number {
    let bytes = 0;
    for (const [clientId, client] of this.#clients) {
      client.idleMs += elapsedMs;
      if (client.idleMs >= RETENTION_MS) this.forget(clientId);
      else bytes += client.bytes;
    }
    return bytes;
  }

  #charge(client: ClientRecord, bytes: number): void {
    client.bytes += bytes;
    this.#usage.bytes += bytes;
    globalThis.NORI_CHECKS &&
      mustAscend(
        "a client's evicted outcomes count in the node's usage",
        CLIENT_BYTES,
        client.bytes,
        this.#usage.bytes,
      );
  }
}
