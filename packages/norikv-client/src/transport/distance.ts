import type { ClientClock } from '../clock.js';
import type { Probed } from './channel-health.js';

const SAMPLES = 7;
const SAMPLES_MIN = 3;
const INTERVAL_MS = 1_000;
const LOADED_RISE_MS = 2;

/**
 * The round trip time of one connection, from its latest health checks. Only stale reads ask for those. The README of
 * norikv-protocol has the rule, under "Stale gets".
 */
export class Distance {
  /** The fastest of the latest checks. 0 until there are enough. */
  fastestMs = 0;
  /** Their median. Infinite until there are enough. */
  medianMs: number = Number.POSITIVE_INFINITY;
  /** The current checks may be waiting behind a heavy load of stale reads, which says nothing about distance. */
  isLoaded = false;
  readonly #clock: ClientClock;
  readonly #connection: Pick<Probed, 'checkHealth'>;
  readonly #samplesMs: number[] = [];
  #refreshedMs = Number.NEGATIVE_INFINITY;
  #isChecking = false;

  constructor(clock: ClientClock, connection: Pick<Probed, 'checkHealth'>) {
    this.#clock = clock;
    this.#connection = connection;
  }

  get isKnown(): boolean {
    return this.#samplesMs.length >= SAMPLES_MIN;
  }

  /** Sends one check for each second since the last time, one after the other. */
  refresh(nowMs: number): void {
    const elapsedMs = nowMs - this.#refreshedMs;
    if (elapsedMs < INTERVAL_MS || this.#isChecking) return;
    this.#refreshedMs = nowMs;
    this.isLoaded = false;
    void this.#measure(Math.min(SAMPLES, Math.floor(elapsedMs / INTERVAL_MS)));
  }

  async #measure(checks: number): Promise<void> {
    this.#isChecking = true;
    for (let left = checks; left > 0; left--) {
      const sentMs = this.#clock.monotonic();
      if (!(await this.#connection.checkHealth())) break;
      this.#record(this.#clock.monotonic() - sentMs);
    }
    this.#isChecking = false;
  }

  #record(sampleMs: number): void {
    const samples = this.#samplesMs;
    samples.push(this.isLoaded ? Math.min(sampleMs, (samples.at(-1) ?? sampleMs) + LOADED_RISE_MS) : sampleMs);
    if (samples.length > SAMPLES) samples.shift();
    if (!this.isKnown) return;
    const sorted = [...samples].sort((a, b) => a - b);
    this.fastestMs = sorted[0]!;
    this.medianMs = sorted[sorted.length >> 1]!;
  }
}
