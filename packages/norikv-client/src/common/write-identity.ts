import { LIMITS } from 'norikv-protocol';

/** The ID of a client, or of a lock's waiter. */
// biome-ignore lint/style/noRestrictedGlobals: clients with equally seeded random sources must not share an ID
export const randomId = (): Uint8Array => crypto.getRandomValues(new Uint8Array(LIMITS.clientIdBytes));

/**
 * Issues the idempotency keys of one client's writes: a client ID, a sequence per write, and the floor, which is the
 * lowest unresolved sequence. Nodes keep the outcomes from the floor upwards and return the first outcome to a retry.
 *
 * A write is resolved when it will never be sent again, because it completed or was abandoned. Once a node has seen the
 * floor pass an abandoned write, it rejects a delayed copy instead of applying it late.
 */
export class WriteIdentity {
  /** 16 random bytes, new for each client. */
  readonly clientId: Uint8Array;
  #next = 1;
  #floor = 1;
  /** A ring with one byte per sequence from the floor upwards; 1 means resolved. The length is a power of two. */
  #resolved = new Uint8Array(1024);

  constructor(clientId: Uint8Array = randomId()) {
    this.clientId = clientId;
  }

  /** The lowest unresolved sequence, or the next one to be issued. */
  get floor(): number {
    return this.#floor;
  }

  /** Issues the next sequence, counting from 1. */
  next(): number {
    if (this.#next - this.#floor === this.#resolved.length) this.#grow();
    return this.#next++;
  }

  /** Makes `sequence` the next one. @throws RangeError if it is too low, or a write is unresolved */
  skipTo(sequence: number): void {
    if (this.#floor !== this.#next) throw new RangeError('Sequences cannot be skipped while a write is in flight');
    if (!Number.isSafeInteger(sequence) || sequence < this.#next) throw new RangeError(`Cannot skip to ${sequence}`);
    this.#floor = this.#next = sequence;
  }

  /** Marks a write as completed or abandoned. Call it once per sequence. */
  resolve(sequence: number): void {
    const mask = this.#resolved.length - 1;
    this.#resolved[sequence & mask] = 1;
    // `&` uses only the low 32 bits, which is enough for a ring smaller than 2^31.
    while (this.#floor < this.#next && this.#resolved[this.#floor & mask] === 1) {
      this.#resolved[this.#floor & mask] = 0;
      this.#floor++;
    }
  }

  #grow(): void {
    const grown = new Uint8Array(this.#resolved.length * 2);
    for (let s = this.#floor; s < this.#next; s++) {
      grown[s & (grown.length - 1)] = this.#resolved[s & (this.#resolved.length - 1)]!;
    }
    this.#resolved = grown;
  }
}
