import { encodeTxnRequest, type TxnFields, type TxnResultFields } from 'norikv-protocol';
import type { Clock } from './client-scope.js';
import type { OperationOptions } from './types.js';

/** Large values in polls would delay the renewals on their connection. */
const POLL_BYTES_MAX = 1024 * 1024;
const CLOSE_TIMEOUT_MS = 1_000;

/** Sends the transactions of locks, apart from the application's operations (clients/locks.md, "Isolation"). */
export interface LockTransport {
  /** The longest poll, and how many may be open in all and for one key. */
  readonly pollMsMax: number;
  readonly pollsMax: number;
  readonly keyPollsMax: number;
  /** How many holders may have a watch. */
  readonly watchesMax: number;
  /** Opens the connections ahead of the first renewal. */
  prepare?(): void;
  /** Ends the application's operations. The claims that were sent among them continue until `close`. */
  closeShared?(): void;
  close(): void;
  /** @param request `txn`, encoded */
  send(txn: TxnFields, request: Uint8Array, options: OperationOptions): Promise<TxnResultFields>;
}

/** A waiter that has a ticket. */
export interface LocalWaiter {
  /** Identifies the key. */
  readonly name: string;
  readonly ticket: number;
  readonly wake: () => void;
}

/** What the locks of one client share: a transport, and the budgets that leave it room for renewals. */
export class LockSession {
  readonly transport: LockTransport;
  /** The holders that have a watch. */
  watches = 0;
  /** Waits, claims and their cleanups that have not ended. */
  #tasks = 0;
  #onIdle: (() => void) | undefined;
  #closing: Promise<void> | undefined;
  #polls = 0;
  #pollBytes = 0;
  /** By key, in the order of their tickets. */
  readonly #waiters = new Map<string, LocalWaiter[]>();

  constructor(transport: LockTransport) {
    this.transport = transport;
  }

  async send(txn: TxnFields, options: OperationOptions): Promise<TxnResultFields> {
    const request = encodeTxnRequest(txn);
    if (!txn.lock?.waitMs) return this.transport.send(txn, request, options);
    this.#polls++;
    this.#pollBytes += request.length;
    try {
      return await this.transport.send(txn, request, options);
    } finally {
      this.#polls--;
      this.#pollBytes -= request.length;
    }
  }

  /** Delays {@link close} until the task has ended. */
  async track<T>(task: Promise<T>): Promise<T> {
    this.#tasks++;
    try {
      return await task;
    } finally {
      if (--this.#tasks === 0) this.#onIdle?.();
    }
  }

  /** Closes the whole client. Waiters leave first, because a claim in flight could block its lock for a TTL. */
  close(clock: Clock): Promise<void> {
    this.#closing ??= new Promise((resolve) => {
      this.transport.closeShared?.();
      const finish = (): void => {
        this.#onIdle = undefined;
        stopTimer?.();
        this.transport.close();
        resolve();
      };
      const stopTimer = this.#tasks === 0 ? undefined : clock.after(CLOSE_TIMEOUT_MS, finish);
      if (stopTimer === undefined) finish();
      else this.#onIdle = finish;
    });
    return this.#closing;
  }

  /** How long the next poll may wait. 0 while too many are open. */
  get pollMs(): number {
    const { pollMsMax, pollsMax } = this.transport;
    return this.#polls < pollsMax && this.#pollBytes < POLL_BYTES_MAX ? pollMsMax : 0;
  }

  add(waiter: LocalWaiter): void {
    const waiters = this.#waiters.get(waiter.name) ?? [];
    this.#waiters.set(waiter.name, waiters);
    let at = waiters.length;
    while (at > 0 && waiters[at - 1]!.ticket > waiter.ticket) at--;
    waiters.splice(at, 0, waiter);
  }

  /** Whether few enough of this client's waiters are ahead of it. If not, it is woken when that changes. */
  mustPoll({ name, ticket }: LocalWaiter): boolean {
    return ticket <= (this.#waiters.get(name)?.[this.transport.keyPollsMax - 1]?.ticket ?? ticket);
  }

  remove(waiter: LocalWaiter): void {
    const waiters = this.#waiters.get(waiter.name)!;
    waiters.splice(waiters.indexOf(waiter), 1);
    waiters[this.transport.keyPollsMax - 1]?.wake();
    if (waiters.length === 0) this.#waiters.delete(waiter.name);
  }
}
