import type { Clock } from 'nori-io';

export interface LineLimits {
  readonly intervalMs: number;
  /** The lines in an interval: of one source, and of all. */
  readonly sourceMax: number;
  readonly totalMax: number;
}

/** Limits one kind of log line, so that one user or address can neither flood the log nor hide the others. */
export class LineBudget {
  readonly #clock: Clock;
  readonly #limits: LineLimits;
  readonly #onOmitted: (count: number) => void;
  readonly #lines = new Map<string, number>();
  #total = 0;
  #omitted = 0;

  /** @param onOmitted called at the end of an interval in which lines were refused */
  constructor(clock: Clock, limits: LineLimits, onOmitted: (count: number) => void) {
    this.#clock = clock;
    this.#limits = limits;
    this.#onOmitted = onOmitted;
  }

  /** Whether the source may log a line now. A refusal allocates nothing. */
  take(source: string): boolean {
    const { intervalMs, sourceMax, totalMax } = this.#limits;
    const lines = this.#lines.get(source) ?? 0;
    if (lines === sourceMax || this.#total === totalMax) {
      this.#omitted++;
      return false;
    }
    if (this.#total++ === 0) this.#clock.setTimer(intervalMs, this.#endInterval, { unref: true });
    this.#lines.set(source, lines + 1);
    return true;
  }

  readonly #endInterval = (): void => {
    if (this.#omitted > 0) this.#onOmitted(this.#omitted);
    this.#lines.clear();
    this.#total = 0;
    this.#omitted = 0;
  };
}
