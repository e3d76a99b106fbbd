import type { Clock } from 'nori-io';
import type { StorageIntegrity } from '../../ports/storage-integrity.js';
import { ExpiringSessions } from '../time/expiring-sessions.js';
import { sleep } from '../time/waiting.js';

/** A result is forgotten when its caller has not asked for this long. */
const IDLE_MS = 30_000;
const PASSES_MAX = 2;
/** Timers are not more precise than this. */
const PAUSE_MS_MIN = 10;

interface Pass {
  readonly abort: AbortController;
  isDone: boolean;
}

/**
 * Verifies the checksums of this node's tables before another node deletes its keys. A bad block that no read has met
 * yet would otherwise be found by the copy, when it is too late.
 */
export class CopyVerifier {
  readonly #integrity: StorageIntegrity;
  readonly #clock: Clock;
  readonly #bytesPerSecond: number;
  readonly #passes: ExpiringSessions<number, Pass>;

  constructor(integrity: StorageIntegrity, clock: Clock, bytesPerSecond: number) {
    this.#integrity = integrity;
    this.#clock = clock;
    this.#bytesPerSecond = bytesPerSecond;
    this.#passes = new ExpiringSessions(clock, IDLE_MS, ({ abort }) => abort.abort());
  }

  /** Whether all tables were read since the first call with this ID. The storage reports the damage that was found. */
  hasVerified(id: number): boolean {
    const known = this.#passes.renew(id);
    if (known !== undefined) return known.isDone;
    if (this.#passes.size >= PASSES_MAX) return false;
    const pass: Pass = { abort: new AbortController(), isDone: false };
    const { signal } = pass.abort;
    let dueMs = this.#clock.monotonic();
    const pace = async (bytes: number): Promise<void> => {
      dueMs += (1000 * bytes) / this.#bytesPerSecond;
      const waitMs = dueMs - this.#clock.monotonic();
      if (waitMs >= PAUSE_MS_MIN) await sleep(this.#clock, waitMs, signal);
    };
    this.#passes.add(id, pass);
    this.#integrity.scrub(pace, signal).then(
      () => {
        pass.isDone = !signal.aborted;
      },
      () => this.#passes.end(id),
    );
    return false;
  }

  close(): void {
    this.#passes.endAll();
  }
}
