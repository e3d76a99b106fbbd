// Measures event loop lag. Node's monitor includes its sampling interval in each value, so that is subtracted.
import { type ELDHistogram, monitorEventLoopDelay } from 'node:perf_hooks';

/** Coarse, because only lag near the probe timeout matters and finer sampling costs CPU. */
const RESOLUTION_MS = 50;

export class LoopDelay {
  readonly #histogram: ELDHistogram = monitorEventLoopDelay({ resolution: RESOLUTION_MS });

  constructor() {
    this.#histogram.enable();
  }

  /** The worst delay since the last call, in milliseconds. */
  takeMs(): number {
    const maxMs = this.#histogram.max / 1e6 - RESOLUTION_MS;
    this.#histogram.reset();
    return Math.max(0, maxMs);
  }

  stop(): void {
    this.#histogram.disable();
  }
}
