import type { Clock } from 'nori-io';
import { nextEstimate } from '../../core/admission/account.js';
import { LIGHT } from '../../domain/memory-limits.js';
import type { ValueSizes } from '../../ports/value-sizes.js';

/** Of large values, between two pauses. */
const SLICE_BYTES = 4 * 1024 * 1024;

export class ValueMeter implements ValueSizes {
  largestBytes = 0;
  readonly #clock: Clock;
  #recentBytes = 0;
  #loadedBytes = 0;
  #pause: Promise<void> | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get expectedBytes(): number {
    return Math.max(this.#recentBytes, this.largestBytes >> 1);
  }

  stored(bytes: number): void {
    if (bytes > LIGHT.bytes && bytes > this.largestBytes) this.largestBytes = bytes;
  }

  /** Counts the result of a lookup, and returns it. */
  readonly found = <Found extends { readonly value: Uint8Array } | undefined>(found: Found): Found => {
    const bytes = found?.value.length ?? 0;
    this.#recentBytes = nextEstimate(this.#recentBytes, bytes);
    if (bytes <= LIGHT.bytes) return found;
    this.stored(bytes);
    this.#loadedBytes += bytes;
    return found;
  };

  get pause(): Promise<void> | undefined {
    if (this.#loadedBytes < SLICE_BYTES) return undefined;
    this.#pause ??= new Promise((resolve) => {
      this.#clock.nextTurn(() => {
        this.#loadedBytes = 0;
        this.#pause = undefined;
        resolve();
      });
    });
    return this.#pause;
  }
}
