import type { Clock } from 'nori-io';
import { keyText } from '../../domain/codec/byte-text.js';
import type { TxnWrite } from '../../domain/kv/txn.js';
import { within } from '../time/waiting.js';

/**
 * The keys that this member's commits under contention are about to write.
 *
 * A commit takes a round of replication. A run that reads one of its keys meanwhile gets a value that is about to
 * change, and is wasted. A commit that checks one locks its other keys only to be rejected, and holds up the next run.
 * Both therefore wait here for the result of the earlier commit. Safety does not depend on it.
 */
export class CommitsInFlight {
  readonly #clock: Clock;
  /** By `keyText`. The promises never reject. */
  readonly #ends = new Map<string, Promise<void>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(writes: readonly TxnWrite[], commit: Promise<unknown>): void {
    const keys = writes.map(({ key }) => keyText(key));
    const remove = (): void => {
      for (const key of keys) if (this.#ends.get(key) === end) this.#ends.delete(key);
    };
    const end = commit.then(remove, remove);
    for (const key of keys) this.#ends.set(key, end);
  }

  /** Runs `next` once no commit is about to write one of the keys, or after `waitMsMax`. */
  after<T>(keys: readonly Uint8Array[], waitMsMax: number, next: () => Promise<T>): Promise<T> {
    if (this.#ends.size === 0 || waitMsMax < 1) return next();
    const end = keys.map((key) => this.#ends.get(keyText(key))).find((each) => each !== undefined);
    if (end === undefined) return next();
    const untilMs = this.#clock.monotonic() + waitMsMax;
    return within(this.#clock, waitMsMax, end).then(() => this.after(keys, untilMs - this.#clock.monotonic(), next));
  }
}
