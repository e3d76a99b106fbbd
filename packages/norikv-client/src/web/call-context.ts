import { NoriError } from '../common/errors.js';
import { RetryBudget } from '../common/retry.js';
import { WriteIdentity } from '../common/write-identity.js';
import { ClusterGuard } from './cluster-guard.js';
import { Endpoints } from './endpoints.js';
import { pageUrl, type ResolvedOptions } from './options.js';
import { TurnLines } from './turn-lines.js';

/** Two for each call that can be in flight. */
const COPIES_MAX = 128;

/** The part of a call that the client uses. */
export interface PendingCall {
  /** More than 1 for a batch. */
  readonly operations: number;
  /** The size of their keys and values. */
  readonly bytes: number;
  /** The value of a put, or an encoded transaction. */
  readonly value?: Uint8Array | undefined;
  /** The deadline passed long ago, so the call's timer no longer runs. */
  readonly isAbandoned: boolean;
  fail(code: 'CLIENT_CLOSED' | 'CANCELLED', message: string, details?: object, cause?: unknown): void;
  /** Gives up everything that the call holds in the context. It must not be sent again. */
  release(): void;
}

/** State shared by all calls of a client. */
export class CallContext {
  readonly options: ResolvedOptions;
  readonly endpoints: Endpoints;
  readonly cluster: ClusterGuard;
  /** Keeps an overloaded leader from getting every slow call a second time. */
  readonly copies = new RetryBudget(COPIES_MAX);
  /** In creation order. */
  readonly pending = new Set<PendingCall>();
  readonly turns: TurnLines | undefined = pageUrl() === undefined ? undefined : new TurnLines();
  /** Whether these are the calls of locks, which wait for no others. */
  readonly isUrgent: boolean;
  /** Until when these calls let those of locks go first. */
  lowPriorityUntilMs = 0;
  isClosed = false;
  #pendingOperations = 0;
  #pendingBytes = 0;
  #identity: WriteIdentity | undefined;

  /** @param parent for the calls of locks: the client's other context, whose knowledge of the nodes they share */
  constructor(options: ResolvedOptions, parent?: CallContext) {
    this.isUrgent = parent !== undefined;
    this.options = options;
    this.endpoints = parent?.endpoints ?? new Endpoints(options.endpoints);
    this.cluster = parent?.cluster ?? new ClusterGuard(options.clusterId);
  }

  /**
   * Checks the pending limits, after it has released the calls that are long overdue. An edge runtime stops the timers
   * of a cancelled request, whose calls would otherwise fill the queue and hold back the floor forever.
   *
   * @throws NoriError `RESOURCE_EXHAUSTED` if there is no room for these operations
   */
  checkRoom(operations: number, bytes: number): void {
    const { pending, options } = this;
    for (const oldest of pending) {
      if (!oldest.isAbandoned) break;
      oldest.release();
    }
    const { pendingOperationsMax, pendingBytesMax } = options;
    if (this.#pendingOperations + operations <= pendingOperationsMax && this.#pendingBytes + bytes <= pendingBytesMax)
      return;
    throw new NoriError(
      'RESOURCE_EXHAUSTED',
      `Client queue full: ${this.#pendingOperations} operations of ${this.#pendingBytes} bytes are pending; ` +
        `the limits are ${pendingOperationsMax} (pendingOperationsMax) and ${pendingBytesMax} (pendingBytesMax)`,
    );
  }

  add(call: PendingCall): void {
    this.pending.add(call);
    this.#pendingOperations += call.operations;
    this.#pendingBytes += call.bytes;
  }

  /** Returns false if the call had already been removed. */
  remove(call: PendingCall): boolean {
    if (!this.pending.delete(call)) return false;
    this.#pendingOperations -= call.operations;
    this.#pendingBytes -= call.bytes;
    return true;
  }

  /** @param exempt the values of the calls that continue */
  close(exempt?: WeakSet<Uint8Array>): void {
    this.isClosed = true;
    for (const call of [...this.pending]) {
      if (!(call.value && exempt?.has(call.value))) call.fail('CLIENT_CLOSED', 'The client was closed');
    }
  }

  /** Created on the first write, because edge runtimes forbid random numbers while a module loads. */
  get identity(): WriteIdentity {
    this.#identity ??= new WriteIdentity();
    return this.#identity;
  }
}
