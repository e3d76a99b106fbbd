// The attempts of one forwarded write: the idempotency key that each carries, and the response that the caller gets.
// Once an attempt has an unknown outcome, later ones reuse its key, and their refusals no longer mean "not applied".

import type { Clock } from 'nori-io';
import type { ErrorCodeName } from 'norikv-protocol';
import type { Holder } from '../../domain/holders.js';
import { NodeError } from '../../domain/node-error.js';
import type { ResultSink, WriteIdentity, WriteRequest } from '../../ports/kv.js';
import type { AssignedKey } from './idempotency-keys.js';

/** These describe the write, whichever attempt was applied. Other errors describe one attempt. */
const VERDICTS: ReadonlySet<ErrorCodeName> = new Set([
  'ALREADY_EXISTS',
  'VERSION_MISMATCH',
  'NOT_A_NUMBER',
  'OUT_OF_RANGE',
  'INVALID_ARGUMENT',
  'OUTCOME_UNKNOWN',
]);

/** The attempts of a write or of a transaction with writes. */
export class Attempts {
  /** The caller's own idempotency key. */
  readonly #identity: WriteIdentity | undefined;
  readonly #clock: Clock;
  readonly #assignKey: () => AssignedKey;
  /** What the age in the idempotency key is counted from. */
  #sinceMs: number;
  #key: AssignedKey | undefined;
  /** Replaces refusals, once the write may have been applied. */
  #unknownOutcome: NodeError | undefined;

  /** @param arrivedMs when the node received the request */
  constructor(identity: WriteIdentity | undefined, arrivedMs: number, clock: Clock, assignKey: () => AssignedKey) {
    this.#identity = identity;
    this.#sinceMs = arrivedMs;
    this.#clock = clock;
    this.#assignKey = assignKey;
  }

  /** The idempotency key for the next attempt. */
  nextIdentity(): WriteIdentity {
    const identity = this.#identity;
    const nowMs = this.#clock.monotonic();
    const isRetry = this.#unknownOutcome !== undefined;
    const elapsedMs = Math.max(isRetry ? 1 : 0, Math.round(nowMs - this.#sinceMs));
    if (identity !== undefined) return { ...identity, ageMs: identity.ageMs + elapsedMs };
    if (isRetry) return this.#key!.identity(elapsedMs);
    // All earlier attempts were refused. A fresh key cannot have been evicted by the writes that overtook this one.
    this.#key?.release();
    this.#key = this.#assignKey();
    this.#sinceMs = nowMs;
    return this.#key.identity(0);
  }

  onUnknownOutcome(nodeId: string, cause: unknown): void {
    const message = `The write was forwarded to node ${nodeId}, which did not respond. It may or may not be applied.`;
    this.#unknownOutcome =
      this.#identity === undefined
        ? new NodeError('OUTCOME_UNKNOWN', `${message} Read the key.`, { cause })
        : new NodeError('COMMIT_TIMEOUT', `${message} Retry it with the same identity.`, { cause });
  }

  /** No further attempt follows. */
  end(): void {
    this.#key?.release();
  }

  /** Ends the attempts, and returns what the caller gets for the error of the last one. */
  endWith(error: NodeError): NodeError {
    this.end();
    return VERDICTS.has(error.code) ? error : (this.#unknownOutcome ?? error);
  }
}

/** The attempts of a write, as the sink of their results. */
export class WriteAttempts extends Attempts implements ResultSink {
  readonly #request: WriteRequest;

  constructor(request: WriteRequest, arrivedMs: number, clock: Clock, assignKey: () => AssignedKey) {
    super(request.identity, arrivedMs, clock, assignKey);
    this.#request = request;
  }

  get holder(): Holder {
    return this.#request.sink.holder;
  }

  value(tag: number, value: Uint8Array, term: number, index: number, expiresAtMs: number): void {
    this.#request.sink.value(tag, value, term, index, expiresAtMs);
  }

  absent(tag: number): void {
    this.#request.sink.absent(tag);
  }

  written(tag: number, term: number, index: number, existed: boolean): void {
    this.end();
    this.#request.sink.written(tag, term, index, existed);
  }

  failed(tag: number, error: NodeError): void {
    this.#request.sink.failed(tag, this.endWith(error));
  }
}
