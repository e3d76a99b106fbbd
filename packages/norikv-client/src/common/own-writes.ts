// Finds the writes and reads that the function of `transact`, `update` or `updateJson` makes through its own client,
// instead of through `tx`. Those are its *own writes* here; what `tx` has buffered is in transact-buffer.ts.
// clients/views.md has the rules.
//
// That mistake is easy to make, as by calling a helper that uses `db`:
//
//   await db.transact(async (tx) => {
//     const stock = await tx.getJson('stock');
//     await db.putJson('stock', stock - 1); // should be tx.putJson
//     tx.putJson('order', { stock });
//   });
//
// The put through `db` is applied at once, and changes a key that the transaction has read. So the commit conflicts,
// and the function runs again. Without this file, as in a browser, the stock would fall with every run until the
// timeout. In the opposite mistake, a get through `db` is followed by a put through `tx`. The commit would not check
// that read, and could lose an update.
//
// Refusing `db` while a transaction runs is no answer: the other callers of the process share that client, and a
// function may write a log entry through it on purpose. So the client finds out which call each operation belongs to:
//
//  1. `Reruns` stands for one call of `transact` or an update. It runs the function in an `AsyncLocalStorage` context.
//  2. The client passes each write and read to `OwnWrites`, which finds the call by that context. If calls are nested,
//     the operation counts for the outer ones too.
//  3. After a conflict, `Reruns` checks whether the function itself has written a key that it had read. The second
//     such conflict ends the call with an error that names the key. The first may be a coincidence, or a one-time
//     initialization.
//  4. A read is reported to the current run (transact-buffer.ts), which adds a check to the commit if `tx` then puts or
//     deletes that key.
import { OPERATION_KIND } from 'norikv-protocol';
import { checkInteger } from './checks.js';
import { invalidArgument, NoriError } from './errors.js';
import { binaryText } from './key-order.js';
import type { Version } from './types.js';
import { keyText } from './values.js';

/** The part of `AsyncLocalStorage` that is used here. */
interface Storage {
  run<Result>(store: Reruns, work: () => Result): Result;
  getStore(): Reruns | undefined;
}

interface Runtime {
  readonly process?: { getBuiltinModule?(name: string): { AsyncLocalStorage: new () => Storage } | undefined };
}

/** A single put or delete, whose kind is a code of the protocol, or a write of a transaction, whose kind is a name. */
interface Write {
  readonly key: Uint8Array;
  readonly kind: string | number;
}

/** The result of any write, batch or transaction. */
interface Outcome {
  readonly ok?: boolean;
  readonly deleted?: boolean;
  readonly writes?: readonly Outcome[];
}

/** A write that a call's function has made through the client. */
interface OwnWrite extends Write {
  /** The write's response has not arrived yet. */
  isPending: boolean;
}

/** One run of a `transact` function, as the receiver of what the function does through the client. */
interface Run {
  /** @param startedAt the value of {@link writeClock} when the read began */
  onClientRead(key: Uint8Array, version: Version | undefined, startedAt: number): void;
  /** @param endedAt greater than `startedAt` of every read that may have missed the write */
  onClientWrite(id: string, endedAt: number): void;
}

/** A logical clock that orders reads and writes. It advances when a function's write through a client has ended. */
let writeClock = 0;

/** Reports the version that a read has found. Undefined: the key is absent. */
export type ReadRecorder = (key: Uint8Array, version: Version | undefined) => void;

/** Whether a write of this key, as {@link binaryText}, changes what a run has read. A touch keeps the version. */
export type ReadTest = (id: string, kind: Write['kind']) => boolean;

/**
 * Attributes the writes and reads of one client to the calls whose functions make them, by their asynchronous context.
 * Browsers have none, so nothing is attributed there.
 */
export class OwnWrites {
  readonly #storage: Storage | undefined;
  #callCount = 0;

  constructor() {
    const hooks = (globalThis as Runtime).process?.getBuiltinModule?.('node:async_hooks');
    this.#storage = hooks && new hooks.AsyncLocalStorage();
  }

  /** Runs a call that may run its function several times. @throws NoriError `INVALID_ARGUMENT` */
  async during<Result>(maxAttempts: number | undefined, call: (reruns: Reruns) => Promise<Result>): Promise<Result> {
    const isLimited = maxAttempts !== undefined && maxAttempts !== Number.POSITIVE_INFINITY;
    if (isLimited) checkInteger('maxAttempts', maxAttempts, 1, Number.MAX_SAFE_INTEGER);
    const reruns = new Reruns(this.#storage, maxAttempts);
    this.#callCount++;
    try {
      return await call(reruns);
    } finally {
      reruns.hasEnded = true;
      reruns.current = undefined;
      this.#callCount--;
    }
  }

  /** Returns the function that records the results of a read which starts now. Undefined outside `transact`. */
  readRecorder(): ReadRecorder | undefined {
    const innermost = this.#callCount > 0 ? this.#storage?.getStore() : undefined;
    return innermost && recorderOf(innermost);
  }

  /**
   * Notes a write for the calls whose function is making it. It counts from now on, and is forgotten again if its
   * result shows that it has changed nothing. Returns a promise that settles like `sent`.
   */
  record<Result>(sent: Promise<Result>, given: Write | readonly Write[]): Promise<Result> {
    const innermost = this.#callCount > 0 ? this.#storage?.getStore() : undefined;
    if (innermost === undefined) return sent;
    const writes = [given].flat().map(({ key, kind }) => ({ key, kind, isPending: true }));
    const calls: Reruns[] = [];
    for (let call: Reruns | undefined = innermost; call; call = call.outer) if (!call.hasEnded) calls.push(call);
    for (const call of calls) for (const write of writes) call.writes.add(write);
    const end = (isApplied: (write: Write, at: number) => unknown): void => {
      for (const [at, write] of writes.entries()) {
        write.isPending = false;
        for (const call of calls) {
          if (isApplied(write, at)) call.onWritten(write);
          else call.writes.delete(write);
        }
      }
    };
    return sent.then(
      (result) => {
        const { ok = true, writes: each = [result].flat() as Outcome[] } = (result ?? {}) as Outcome;
        end(({ kind }, at) => ok && (!isDelete(kind) || each[at]?.deleted));
        return result;
      },
      (error: NoriError) => {
        end(() => error.code === 'OUTCOME_UNKNOWN');
        throw error;
      },
    );
  }
}

const recorderOf = (innermost: Reruns): ReadRecorder | undefined => {
  const runs: Run[] = [];
  for (let call: Reruns | undefined = innermost; call; call = call.outer) if (call.current) runs.push(call.current);
  if (runs.length === 0) return undefined;
  const startedAt = writeClock;
  return (key, version) => {
    for (const run of runs) run.onClientRead(key, version && { ...version }, startedAt);
  };
};

const isDelete = (kind: Write['kind']): boolean => kind === 'delete' || kind === OPERATION_KIND.delete;

/** One call of `transact` or an update. It decides whether the function may run again after a conflict. */
export class Reruns {
  /** The call whose function has made this one. */
  readonly outer: Reruns | undefined;
  /** The function's writes through the client that the current run may have missed. */
  readonly writes = new Set<OwnWrite>();
  /** The run that receives the function's reads. Undefined for an update, which reads only its own key. */
  current: Run | undefined;
  /** Whether any run has written through the client, or may have. */
  hasWritten = false;
  hasEnded = false;
  conflicts = 0;
  readonly #storage: Storage | undefined;
  readonly #maxAttempts: number | undefined;
  #hasOwnConflict = false;

  constructor(storage: Storage | undefined, maxAttempts: number | undefined) {
    const outer = storage?.getStore();
    // A chain of calls that each start the next must not retain the ended ones.
    this.outer = outer?.hasEnded ? outer.outer : outer;
    this.#storage = storage;
    this.#maxAttempts = maxAttempts;
  }

  /**
   * A sentence to append to an error which says that the call wrote nothing. Empty if the function has written nothing
   * through the client, which a browser cannot know.
   */
  get caveat(): string {
    const mayHaveWritten = !this.#storage || this.hasWritten || this.writes.size > 0;
    return mayHaveWritten ? '. Any writes that its function made through the client were applied in each run' : '';
  }

  /** The end of an error message such as "The check does not hold, so …". */
  get outcome(): string {
    const { caveat } = this;
    return caveat ? `the call was not applied${caveat}` : 'nothing was written';
  }

  run<Result>(work: () => Result): Result {
    return this.#storage ? this.#storage.run(this, work) : work();
  }

  /** A write through the client was applied, or may have been. */
  onWritten({ key, kind }: Write): void {
    this.hasWritten = true;
    if (kind !== 'touch') this.current?.onClientWrite(binaryText(key), ++writeClock);
  }

  /** A run begins to read. It will see the writes that have ended, so those cannot cause its conflict. */
  onFirstRead(): void {
    for (const write of this.writes) if (!write.isPending) this.writes.delete(write);
  }

  /**
   * @param subject what the call is, for messages
   * @param remedy what the function should do instead of writing through the client
   * @throws NoriError if the call must end
   */
  onConflict(conflict: string, hasRead: ReadTest, subject: string, remedy: string): void {
    this.conflicts++;
    const own = [...this.writes].find(({ key, kind }) => hasRead(binaryText(key), kind));
    if (own !== undefined) {
      if (this.#hasOwnConflict) {
        throw invalidArgument(
          `The ${subject} has twice conflicted with its function's own write of key ${keyText(own.key)} through the ` +
            `client. Those writes were applied, but the ${subject} was not. ${remedy}`,
        );
      }
      this.#hasOwnConflict = this.hasWritten = true;
      // A write that is still in flight must not count again for the next run.
      this.writes.clear();
    }
    if (this.conflicts === this.#maxAttempts) {
      const message = `The ${subject} was not applied in ${this.conflicts} attempts (maxAttempts). ${conflict}`;
      throw new NoriError('CONFLICT', message + this.caveat);
    }
  }
}
