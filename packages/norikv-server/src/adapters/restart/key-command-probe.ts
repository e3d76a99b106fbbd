import type { Clock } from 'nori-io';
import { sleepUnref } from '../../core/time/waiting.js';
import { StartupError } from '../../domain/startup-error.js';

const INTERVAL_MS = { passing: 15 * 60_000, retrying: 60_000, failing: 5 * 60_000 };
/** The least pause between two runs, whoever asks for them. */
const PAUSE_MS = 5_000;
/** The same for runs that a changed file causes, because an argument may name a busy log. */
const PAUSE_AFTER_CHANGE_MS = 60_000;
/** Failures that last this long are more than a brief outage of a KMS. */
const BRIEF_MS = 2 * 60_000;

export interface KeyCommand {
  /** Changes with the command, and with the files that it names. */
  fingerprint(): Promise<string>;
  /** Runs it, and rejects unless it gives the needed keys. */
  run(): Promise<void>;
}

export interface KeyCommandFailure {
  readonly error: unknown;
  readonly isTentative: boolean;
}

/**
 * Decides when a key command runs again, because each run may be a paid and audited call of a KMS.
 *
 * It runs every 15 minutes, after a change of its fingerprint, and on request. Wrong keys, and a failure after a
 * change, count at once. Any other failure is tentative until it has repeated for two minutes.
 */
export class KeyCommandProbe {
  readonly #clock: Clock;
  #fingerprint: string;
  #ranMs: number;
  #changedMs = Number.NEGATIVE_INFINITY;
  #failure: (KeyCommandFailure & { readonly sinceMs: number }) | undefined;

  /** @param fingerprint of the command with which the node starts */
  constructor(clock: Clock, fingerprint: string) {
    this.#clock = clock;
    this.#fingerprint = fingerprint;
    this.#ranMs = clock.monotonic();
  }

  async check(command: KeyCommand, isFresh: boolean): Promise<KeyCommandFailure | undefined> {
    const clock = this.#clock;
    const isChanged = (await command.fingerprint()) !== this.#fingerprint;
    const idleMs = clock.monotonic() - this.#ranMs;
    if (isFresh && idleMs < PAUSE_MS) {
      // An old failure can only delay a stop. An old success could allow a fatal one.
      if (this.#failure !== undefined && !isChanged) return this.#failure;
      await sleepUnref(clock, PAUSE_MS - idleMs);
    }
    const isNews = isChanged && clock.monotonic() - this.#changedMs >= PAUSE_AFTER_CHANGE_MS;
    if (!isFresh && !isNews && idleMs < this.#intervalMs) return this.#failure;
    if (isChanged) this.#changedMs = clock.monotonic();
    try {
      await command.run();
      this.#failure = undefined;
    } catch (error) {
      const { sinceMs = clock.monotonic(), isTentative: wasTentative = true } = this.#failure ?? {};
      const isBrief = clock.monotonic() - sinceMs < BRIEF_MS;
      const mayPass = error instanceof StartupError && error.code === 'KEY_COMMAND_FAILED' && !isChanged;
      this.#failure = { error, sinceMs, isTentative: wasTentative && mayPass && isBrief };
    }
    // Taken after the run, because the command may write to a file that it names.
    this.#fingerprint = await command.fingerprint();
    this.#ranMs = clock.monotonic();
    return this.#failure;
  }

  get #intervalMs(): number {
    if (this.#failure === undefined) return INTERVAL_MS.passing;
    return this.#failure.isTentative ? INTERVAL_MS.retrying : INTERVAL_MS.failing;
  }
}
