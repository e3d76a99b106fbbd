import { RaftError } from '../errors.js';
import { type CallOptions, Waiter } from '../multi/requests/waiter.js';
import type { NodeSettings } from './options.js';

/** When a call gives up, over all its steps. */
export interface Deadline {
  readonly atMs: number;
  readonly signal: AbortSignal | undefined;
}

interface Wait {
  readonly waiter: Waiter<never>;
  readonly poll: (waiter: Waiter<never>) => void;
  readonly onTimeout: () => string;
}

/** Calls that wait for a condition, which the node's timer polls. */
export class Waits {
  readonly #settings: NodeSettings;
  #waits: Wait[] = [];
  #ended: RaftError | undefined;

  constructor(settings: NodeSettings) {
    this.#settings = settings;
  }

  get size(): number {
    return this.#waits.filter(({ waiter }) => !waiter.settled).length;
  }

  deadline({ timeoutMs, signal }: CallOptions, defaultMs = this.#settings.timeoutMs): Deadline {
    return { atMs: this.#settings.clock.monotonic() + (timeoutMs ?? defaultMs), signal };
  }

  /** The options for one step of a call. */
  remaining({ atMs, signal }: Deadline): CallOptions {
    return { timeoutMs: Math.max(0, atMs - this.#settings.clock.monotonic()), ...(signal && { signal }) };
  }

  /** Calls `poll` now and at each tick, until it has settled the waiter or thrown. */
  poll<T>({ atMs, signal }: Deadline, poll: (waiter: Waiter<T>) => void, onTimeout: () => string): Promise<T> {
    if (this.#ended !== undefined) return Promise.reject(this.#ended);
    return Waiter.promise<T>(
      atMs,
      signal,
      (waiter, reason) => waiter.reject(reason),
      (waiter) => {
        const wait = { waiter, poll, onTimeout } as unknown as Wait;
        this.#waits.push(wait);
        pollOnce(wait);
      },
    );
  }

  /** Resolves with the first truthy result of `find`. */
  until<T>(deadline: Deadline, find: () => T | false | undefined, onTimeout: () => string): Promise<T> {
    const poll = (waiter: Waiter<T>): void => {
      const found = find();
      if (found) waiter.resolve(found);
    };
    return this.poll(deadline, poll, onTimeout);
  }

  tick(nowMs: number): void {
    this.#waits = this.#waits.filter(({ waiter }) => !waiter.settled);
    // Many reads can expire at once.
    const errors = new Map<unknown, RaftError>();
    for (const wait of this.#waits) {
      pollOnce(wait);
      if (!wait.waiter.settled && wait.waiter.deadlineMs <= nowMs) {
        if (!errors.has(wait.onTimeout)) errors.set(wait.onTimeout, new RaftError('RAFT_TIMEOUT', wait.onTimeout()));
        wait.waiter.reject(errors.get(wait.onTimeout));
      }
    }
  }

  end(error: RaftError): void {
    this.#ended = error;
    for (const { waiter } of this.#waits.splice(0)) waiter.reject(error);
  }
}

function pollOnce({ waiter, poll }: Wait): void {
  try {
    poll(waiter);
  } catch (error) {
    waiter.reject(error);
  }
}
