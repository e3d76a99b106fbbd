import { LIMITS } from 'norikv-protocol';
import type { Holder } from '../../domain/holders.js';
import { LIGHT } from '../../domain/memory-limits.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { ResultSink } from '../../ports/kv.js';
import { type Account, nextEstimate, SMALL_RESULT_BYTES } from './account.js';
import type { Claim } from './budget.js';

/**
 * A get that waits until its value has room, and is repeated if the value turns out to need more. Each attempt is a
 * whole get, so its result has the requested consistency however long the wait was.
 */
export class AdmittedGet implements ResultSink, Claim {
  readonly deadlineMs: number;
  readonly #account: Account;
  readonly #attempt: (sink: ResultSink) => void;
  readonly #sink: ResultSink;
  readonly #tag: number;
  /** The size of the value that an earlier attempt has found. */
  #knownBytes = 0;
  #reserved = 0;
  #sinceMs: number | undefined;
  #cancellation: NodeError | undefined;

  /** @param attempt calls the node's `get` @param sink receives the final result under `tag` */
  constructor(
    account: Account,
    deadlineMs: number,
    attempt: (sink: ResultSink) => void,
    sink: ResultSink,
    tag: number,
  ) {
    this.#account = account;
    this.deadlineMs = deadlineMs;
    this.#attempt = attempt;
    this.#sink = sink;
    this.#tag = tag;
  }

  get holder(): Holder {
    return this.#account.holder;
  }

  start(): void {
    const account = this.#account;
    if (account.kind === 'call') account.keepResponse(0);
    if (account.valueBytes > SMALL_RESULT_BYTES) this.wait(0);
    else if (account.host.slices.hasRoom(account.kind === 'call')) this.#run();
    else account.host.slices.wait(() => this.#run(), account.kind === 'call');
  }

  /** @param knownBytes the size of the value, or 0 */
  wait(knownBytes: number): void {
    this.#knownBytes = Math.max(this.#knownBytes, knownBytes);
    this.#reserved = 0;
    this.#sinceMs ??= this.#account.host.refusals.clock.monotonic();
    this.#account.responses.wait(this);
  }

  /** Prevents further attempts. */
  cancel(): void {
    this.#cancellation = new NodeError('CANCELLED', 'The caller cancelled the read while it was waiting');
  }

  get amount(): number {
    return this.#account.roomFor(Math.max(this.#knownBytes, this.#account.valueBytes));
  }

  resume(): void {
    const { responses, operations, host } = this.#account;
    this.#reserved = this.amount;
    responses.add(this.#reserved);
    if (host.slices.hasRoom(false)) this.#run();
    else host.slices.wait(() => this.#run(), this.#reserved < LIGHT.bytes && operations.held <= LIGHT.operations);
  }

  #run(): void {
    const { slices, refusals } = this.#account.host;
    const refusal =
      this.#cancellation ?? (this.#sinceMs === undefined ? undefined : refusals.ifLate(this.#sinceMs, this.deadlineMs));
    slices.spend(1, 0);
    if (refusal !== undefined) {
      this.fail(refusal);
      return;
    }
    try {
      this.#attempt(this);
    } catch (defect) {
      this.fail(asNodeError(defect));
    }
  }

  postpone(_tag: number, isLarge: boolean): boolean {
    if (!isLarge && !this.#account.shouldPostpone(this.#reserved)) return false;
    this.#account.endRead(this.#reserved, 0);
    this.wait(isLarge ? LIMITS.valueBytesMax : 0);
    return true;
  }

  value(_tag: number, value: Uint8Array, term: number, index: number, expiresAtMs: number): void {
    if (endGet(this.#account, this.#reserved, value.length)) {
      this.#sink.value(this.#tag, value, term, index, expiresAtMs);
    } else this.wait(value.length);
  }

  absent(): void {
    endGet(this.#account, this.#reserved, 0);
    this.#sink.absent(this.#tag);
  }

  written(): void {}

  failed(_tag: number, error: NodeError): void {
    this.fail(error);
  }

  fail(error: NodeError): void {
    this.#account.endRead(this.#reserved, 0);
    this.#sink.failed(this.#tag, error);
  }
}

/** {@link Account.endRead} for a get that has a result. */
export const endGet = (account: Account, reserved: number, bytes: number): boolean => {
  account.valueBytes = nextEstimate(account.valueBytes, bytes);
  return account.endRead(reserved, bytes);
};
