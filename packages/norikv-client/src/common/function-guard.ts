import { invalidArgument, type NoriError } from './errors.js';

/** One run of a function. Work that the function has started keeps this context after the run has ended. */
interface Run {
  readonly method: keyof typeof ADVICE;
  isRunning: boolean;
}

/** The part of `AsyncLocalStorage` that is used here. */
interface Storage {
  run<Result>(store: Run | undefined, work: () => Result): Result;
  getStore(): Run | undefined;
}

interface Runtime {
  readonly process?: { getBuiltinModule?(name: string): { AsyncLocalStorage: new () => Storage } | undefined };
}

/** For browsers, which have no asynchronous context. It covers a function up to its first `await`. */
class SynchronousStorage implements Storage {
  #store: Run | undefined;

  run<Result>(store: Run | undefined, work: () => Result): Result {
    const outer = this.#store;
    this.#store = store;
    try {
      return work();
    } finally {
      this.#store = outer;
    }
  }

  getStore(): Run | undefined {
    return this.#store;
  }
}

const ADVICE = {
  transact: 'Use tx, and pass it to helpers',
  update: 'Return the new value, or use transact and its tx',
} as const;

/**
 * Keeps the function of `transact` or `update` from using its own client.
 *
 * Writing `db.count` for `tx.count` is an easy slip, and passes every test with one caller. But the commit does not
 * check such a read. A write through `db` is applied again in each run, and survives a rollback. The client cannot
 * refuse all calls meanwhile, because other callers share it. So it tells them apart by their asynchronous context:
 *
 * 1. {@link run} calls the function in a new context, until its result has settled.
 * 2. Each public call of the client checks its context first.
 * 3. {@link outside} leaves that context for a deliberate call.
 *
 * The SDK's background work, and objects that are already open, do not pass through the public calls.
 */
export class FunctionGuard {
  readonly #storage: Storage;
  /** Spares the other calls a lookup while no function runs. */
  #runCount = 0;

  constructor() {
    const hooks = (globalThis as Runtime).process?.getBuiltinModule?.('node:async_hooks');
    this.#storage = hooks ? new hooks.AsyncLocalStorage() : new SynchronousStorage();
  }

  async run<Result>(method: keyof typeof ADVICE, work: () => Result | PromiseLike<Result>): Promise<Result> {
    const run: Run = { method, isRunning: true };
    this.#runCount++;
    try {
      // A thenable, such as a query builder, starts its work only when it is awaited.
      return await this.#storage.run(run, async () => work());
    } finally {
      run.isRunning = false;
      this.#runCount--;
    }
  }

  outside<Result>(work: () => Result): Result {
    return this.#runCount > 0 ? this.#storage.run(undefined, work) : work();
  }

  /** @throws NoriError `INVALID_ARGUMENT` inside a function */
  check(): void {
    const refusal = this.#refusal();
    if (refusal !== undefined) throw refusal;
  }

  /** Like {@link check}, for a method that returns a promise and is not `async`. Undefined if the call may proceed. */
  rejection(): Promise<never> | undefined {
    const refusal = this.#refusal();
    return refusal && Promise.reject(refusal);
  }

  #refusal(): NoriError | undefined {
    const run = this.#runCount > 0 ? this.#storage.getStore() : undefined;
    if (!run?.isRunning) return undefined;
    return invalidArgument(
      `The client was called inside the function of its own ${run.method}, so this call was not sent. ` +
        `${ADVICE[run.method]}. For a call that is meant to be independent, use db.outside(() => …)`,
    );
  }
}
