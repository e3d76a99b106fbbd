/** If any recent read was faster, round trips cost little, and small responses disturb other traffic less. */
const NEAR_MS = 15;
const RECENT_READS = 8;
/** A read that takes longer is limited by bandwidth or by a rate limit, and a larger one might time out. */
const SLOW_MS = 500;
const DECAY = 7 / 8;

/** The bytes that a reader requests per round trip. They grow only while the round trips limit its throughput. */
export class ReadWindow {
  readonly #bytesMin: number;
  readonly #bytesMax: number;
  #bytes: number;
  #readsSinceNear = RECENT_READS;

  constructor(bytesMin: number, bytesMax: number) {
    this.#bytesMin = bytesMin;
    this.#bytesMax = bytesMax;
    this.#bytes = bytesMin;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** @param wantsMore the reader would have taken more */
  record(elapsedMs: number, wantsMore: boolean): void {
    this.#readsSinceNear = elapsedMs < NEAR_MS ? 0 : this.#readsSinceNear + 1;
    const growth = wantsMore && this.#readsSinceNear >= RECENT_READS ? 2 : DECAY;
    const factor = elapsedMs > SLOW_MS ? SLOW_MS / elapsedMs / 2 : growth;
    this.#bytes = Math.max(this.#bytesMin, Math.min(this.#bytesMax, Math.floor(factor * this.#bytes)));
  }
}
