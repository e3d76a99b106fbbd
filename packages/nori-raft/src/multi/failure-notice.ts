import type { RaftError } from '../errors.js';

/** The `failed` promise of a node or a replica. It is created on first use, which shows that the program listens. */
export class FailureNotice {
  #error: RaftError | undefined;
  #promise: Promise<RaftError> | undefined;
  #resolve: ((error: RaftError) => void) | undefined;

  get promise(): Promise<RaftError> {
    this.#promise ??= new Promise((resolve) => {
      if (this.#error === undefined) this.#resolve = resolve;
      else resolve(this.#error);
    });
    return this.#promise;
  }

  /** @returns whether the program has asked for the promise */
  resolve(error: RaftError): boolean {
    this.#error = error;
    this.#resolve?.(error);
    return this.#promise !== undefined;
  }
}
