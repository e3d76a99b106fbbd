import type { Clock } from 'nori-io';

/** One of this many skipped entries is reported. It is prime, so as not to align with a period in the data. */
export const SKIPS_PER_SAMPLE = 251;
/** A few versions between two live keys are normal, and are not counted. */
const FREE_ENTRIES = 4;

/** Receives a sample of the entries that the cursors of a database skip. */
export interface SkipListener {
  /** Counted down by all cursors, so that short ones are sampled too. */
  untilSample: number;
  /** @param key a stored key, valid during the call */
  skipped(key: Uint8Array, seq: number, expiresAtMs: number): void;
}

/** Counts the entries that one cursor examines between two live keys. */
export class SkipCounter {
  readonly listener: SkipListener;
  readonly #clock: Clock | undefined;
  #examined = 0;
  #nowMs: number | undefined;

  /** @param clock for a cursor that returns expired entries, which its caller presumably skips */
  constructor(listener: SkipListener, clock: Clock | undefined) {
    this.listener = listener;
    this.#clock = clock;
  }

  /** Counts an entry. True if the cursor must report it to the listener. */
  examine(): boolean {
    if (++this.#examined <= FREE_ENTRIES || --this.listener.untilSample > 0) return false;
    this.listener.untilSample = SKIPS_PER_SAMPLE;
    return true;
  }

  /** The cursor has arrived at an entry that it returns. */
  arrive(expiresAtMs: number): void {
    if (expiresAtMs === 0 || expiresAtMs > (this.#nowMs ??= this.#clock?.now() ?? 0)) this.#examined = 0;
  }
}
