/** Weight of the newest task. */
const WEIGHT = 0.3;

/**
 * The moving average speed of one kind of background task. It averages rates instead of durations, so that one starved
 * task has little effect.
 */
export class Throughput {
  #bytesPerMs = 0;

  /** 0 until a task has been measured. */
  get msPerByte(): number {
    return this.#bytesPerMs === 0 ? 0 : 1 / this.#bytesPerMs;
  }

  record(bytes: number, durationMs: number): void {
    if (bytes === 0 || durationMs <= 0) return;
    const rate = bytes / durationMs;
    this.#bytesPerMs += (rate - this.#bytesPerMs) * (this.#bytesPerMs === 0 ? 1 : WEIGHT);
  }
}
