// Arguments and results of `lock` and `tryLock`. See docs/locks.md.
import type { Bytes, Version } from './types.js';

/** Options of `lock` and `tryLock`. */
export interface LockOptions {
  /** How long the lock outlives a holder that has stopped, in milliseconds. At least 1,000. Default: 10,000. */
  readonly ttlMs?: number | undefined;
  /** Stored in the lock's key, so that others can see who holds it. Default: empty. */
  readonly value?: Bytes | undefined;
  /** The longest wait in milliseconds. Default: no limit for `lock`, and the client's `timeoutMs` for `tryLock`. */
  readonly timeoutMs?: number | undefined;
  /** Ends the wait. It has no effect on a lock that was acquired. */
  readonly signal?: AbortSignal | undefined;
}

/** `AsyncDisposable`, in programs whose libraries declare it. */
export type AsyncDisposal = SymbolConstructor extends { readonly asyncDispose: infer Key extends symbol }
  ? { [Method in Key]: () => Promise<void> }
  : object;

/** A lock that was acquired. It renews itself until it is released or lost. `await using` releases it. */
export interface Lock extends AsyncDisposal {
  /** The fencing token: the version of the lock's key. Each holder has a higher one than all before it. */
  readonly token: Version;
  /** A transaction check that holds only while this holder has the lock. */
  readonly check: { readonly key: Bytes; readonly version: Version };
  /**
   * Aborted when the lock is lost or released, with a `NoriError` as the reason. Its `aborted`, `reason` and
   * `throwIfAborted` consult the clocks, so they are right even straight after a pause of the process.
   */
  readonly signal: AbortSignal;
  /**
   * Deletes the key if this holder still has it. Calling it again does nothing.
   *
   * @throws NoriError if the lock was held and the delete failed. The key then expires with its TTL
   */
  release(): Promise<void>;
}
