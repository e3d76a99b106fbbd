/** An acknowledgement is late after twice the shortest round trip plus this, and always after `LATE_MS_MAX`. */
const JITTER_MS = 25;
const LATE_MS_MAX = 500;
/** The window stays within this multiple of the bytes in flight. The excess covers the receiver's syncs. */
const HEADROOM = 4;

/**
 * Sizes the window of one transfer by the delay of its acknowledgements. While they are prompt, the window doubles with
 * each round trip, and so fills a long link. When they are late, chunks are queuing ahead of appends, and it halves.
 */
export class SnapshotWindow {
  bytes = 0;
  /** Oldest first. */
  #inflight: { readonly end: number; readonly bytes: number; readonly sentMs: number }[] = [];
  #roundTripMs = Number.POSITIVE_INFINITY;

  sent(end: number, bytes: number, sentMs: number): void {
    this.#inflight.push({ end, bytes, sentMs });
  }

  acknowledged(offset: number, nowMs: number): void {
    while (this.#inflight.length > 0 && this.#inflight[0]!.end <= offset) {
      const sentTo = this.#inflight.at(-1)!.end;
      const { end, bytes, sentMs } = this.#inflight.shift()!;
      const inflightBytes = sentTo - end + bytes;
      this.#roundTripMs = Math.min(this.#roundTripMs, nowMs - sentMs);
      if (nowMs - sentMs > Math.min(2 * this.#roundTripMs + JITTER_MS, LATE_MS_MAX)) {
        this.bytes = Math.max(0, this.bytes - bytes / 2);
      } else if (this.bytes < HEADROOM * inflightBytes) this.bytes = Math.max(this.bytes, inflightBytes) + bytes;
    }
  }

  /** The chunks in flight count as lost. */
  reset(): void {
    this.bytes = 0;
    this.#inflight = [];
  }
}
