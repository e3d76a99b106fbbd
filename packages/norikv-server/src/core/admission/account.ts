import { LIMITS } from 'norikv-protocol';
import type { Holder, Holdings } from '../../domain/holders.js';
import { LIGHT, type MemoryLimits } from '../../domain/memory-limits.js';
import { NodeError } from '../../domain/node-error.js';
import { type Budget, Share } from './budget.js';
import type { Refusals } from './refusals.js';
import type { Slices } from './slices.js';

/** The transport's side of an account. */
export interface ClientLink {
  readonly address: string | undefined;
  /** Whether output waits for the client to read it. */
  readonly hasUnread: boolean;
  /** Whether the connection carries other streams too. */
  readonly isShared: boolean;
  /** Changes while the client reads from the connection, or sends a request on it. */
  readonly transferredBytes: number;
  disconnect(scope: 'watch' | 'stream' | 'connection'): void;
  /** Called with the size of each chunk of a request, and with 0 when a request begins to wait. */
  onUpload?(bytes: number): void;
}

/** What the accounts of a worker share. */
export interface AccountHost {
  readonly limits: MemoryLimits;
  readonly budgets: Readonly<Record<BudgetName, Budget>>;
  /** The users' open unary calls. */
  readonly calls: Holdings;
  readonly slices: Slices;
  readonly refusals: Refusals;
  /** What a scan or a transaction reserves at least. With less, thousands could start, and all load large results. */
  readonly reservedBytesMin: number;
  /** Set when a write succeeds. Only a node that makes progress sends keepalives to the clients that wait. */
  hasWritten: boolean;
  closed(account: Account): void;
}

export type BudgetName = 'requests' | 'operations' | 'responses' | 'forwarded' | 'watches' | 'waiters';

/**
 * Decides how long a result counts towards the response budget.
 *
 *  - `stream` and `watch` send each result at once, and hold room only until the client has read it.
 *  - `call` has one result, and holds its room until the account closes.
 *  - `batch` collects many results for one response, and holds the room of all until the account closes.
 */
export type AccountKind = 'stream' | 'watch' | 'call' | 'batch';

/** A result up to this size needs no reservation: the budget of operations already bounds how many there are. */
export const SMALL_RESULT_BYTES = 2 * 1024;
/** The unary calls that wait for their request each buffer up to this much. */
const WAITING_UPLOAD_BYTES = 64 * 1024;
/** Shorter than the time that a request may take to arrive, so that its client learns the real cause. */
const UPLOAD_WAIT_MS = 20_000;

const disconnected = (): NodeError => new NodeError('CANCELLED', 'The client disconnected');

/** What one stream, call or watch holds of a worker's budgets. Closing it frees all but its running waiters. */
export class Account {
  readonly host: AccountHost;
  readonly link: ClientLink | undefined;
  readonly requests: Share;
  readonly operations: Share;
  readonly responses: Share;
  readonly kind: AccountKind;
  /** Tells the client that the node is alive, although it makes the client wait. */
  keepAlive: (() => void) | undefined;
  /** The largest of the recent results: of gets, and of scans and transactions. */
  valueBytes = 0;
  pageBytes = 0;
  /** Grows when the client has sent part of a request or has read part of a response. */
  progress = 0;
  /** Room is reserved for a request that has not arrived whole. */
  isReceiving = false;
  isClosed = false;
  /** Whether it counts towards the limit of open unary calls. Set it before {@link Account.holdFor}. */
  isUnaryCall = false;
  #holder: Holder;
  #waiters: Share | undefined;
  /** What is reserved for the present request, and for the response of a call or batch. */
  #requestBytes = 0;
  #responseBytes = 0;
  /** The results that a batch has so far. */
  #batchBytes = 0;

  constructor(host: AccountHost, kind: AccountKind, link: ClientLink | undefined) {
    const { requests, operations, responses, forwarded, watches } = host.budgets;
    this.host = host;
    this.kind = kind;
    this.link = link;
    this.requests = new Share(requests);
    this.operations = new Share(operations);
    // Forwarded reads have a budget of their own. With a shared one, two nodes could each fill theirs with reads that
    // they have forwarded to the other, and neither could respond.
    this.responses = new Share(link === undefined ? forwarded : kind === 'watch' ? watches : responses);
    if (kind === 'stream') this.pageBytes = LIMITS.scanPageBytesMax;
  }

  get waiters(): Share {
    if (this.#waiters === undefined) {
      this.#waiters = new Share(this.host.budgets.waiters);
      this.#waiters.holdFor(this.#holder);
    }
    return this.#waiters;
  }

  get holder(): Holder {
    return this.#holder;
  }

  /** Counts the account against a user. The transport calls it once, when it has checked the token. */
  holdFor(holder: Holder): void {
    if (holder === undefined || this.isClosed) return;
    this.#holder = holder;
    this.requests.holdFor(holder);
    this.operations.holdFor(holder);
    this.responses.holdFor(holder);
    if (this.isUnaryCall) this.host.calls.add(holder, 1);
  }

  /**
   * Reserves room for a request, in place of any earlier one. The transport reads it only afterwards.
   * @returns undefined if there is room at once
   * @throws NodeError `RESOURCE_EXHAUSTED`, `CANCELLED`
   */
  expectRequest(bytes: number, deadlineMs: number = Number.POSITIVE_INFINITY): Promise<void> | undefined {
    this.keepRequest(0);
    if (this.requests.fits(bytes)) return void this.#receive(bytes);
    const { refusals } = this.host;
    const { waiting, limit } = this.requests.budget;
    const isCall = this.kind !== 'stream';
    if (isCall && waiting.size * WAITING_UPLOAD_BYTES >= 4 * limit) return Promise.reject(refusals.tooMany('uploads'));
    return new Promise((resolve, fail) => {
      const untilMs = isCall ? Math.min(deadlineMs, refusals.clock.monotonic() + UPLOAD_WAIT_MS) : deadlineMs;
      this.requests.wait({ amount: bytes, deadlineMs: untilMs, resume: () => resolve(this.#receive(bytes)), fail });
      this.link?.onUpload?.(0);
    });
  }

  #receive(bytes: number): void {
    this.keepRequest(bytes);
    this.isReceiving = true;
  }

  /** Call for each chunk of a request. */
  received(bytes: number): void {
    if (!this.link?.hasUnread) this.progress++;
    this.link?.onUpload?.(bytes);
  }

  /** The request has arrived, and takes so many bytes from now on. */
  keepRequest(bytes: number): void {
    this.isReceiving = false;
    this.requests.add(bytes - this.#requestBytes);
    this.#requestBytes = bytes;
  }

  /** The response of a call takes so many bytes from now on. */
  keepResponse(bytes: number): void {
    this.responses.pinned = 0;
    this.responses.add(bytes - this.#responseBytes);
    this.#responseBytes = bytes;
  }

  /** Whether a read should wait before its lookup, because the slice is spent or its result would only be discarded. */
  shouldPostpone(reserved: number): boolean {
    if (reserved < LIGHT.bytes && !this.host.slices.hasRoomForLookups) return true;
    return this.valueBytes > Math.max(2 * reserved, SMALL_RESULT_BYTES) && !this.#mayExceed(this.valueBytes);
  }

  /** What a read must reserve to be sure that it may keep a result of this size. */
  roomFor(bytes: number): number {
    const isFirstOfBatch = this.kind === 'batch' && this.responses.pinned === 0;
    // A batch frees nothing before it is complete, so several half-filled ones would deadlock. Once a batch is no
    // longer light, it therefore reserves the largest response in one step.
    return isFirstOfBatch && this.#batchBytes + bytes > LIGHT.bytes ? LIMITS.responseBytesMax : bytes;
  }

  /** Ends a read, and frees its reservation. @returns false if its result must be discarded */
  endRead(reserved: number, bytes: number, canRepeat: boolean = true): boolean {
    if (bytes > SMALL_RESULT_BYTES) this.host.slices.spend(0, bytes);
    if (reserved > 0) this.responses.add(-reserved);
    if (bytes === 0 || (this.kind === 'stream' && bytes <= SMALL_RESULT_BYTES)) return true;
    if (this.responses.pinned > 0) return true;
    const needed = this.roomFor(bytes);
    if (canRepeat && needed > reserved && !this.#mayExceed(needed)) return false;
    if (this.kind === 'call') this.keepResponse(bytes);
    else if (needed > bytes) {
      this.keepResponse(needed);
      this.responses.pinned = needed;
      this.responses.budget.wake();
    } else if (this.kind === 'batch') this.#batchBytes += bytes;
    return true;
  }

  /** Whether to keep a result that exceeds its reservation. That saves a read, so it may use half the reserve. */
  #mayExceed(bytes: number): boolean {
    const { held, budget } = this.responses;
    return budget.allows(held, bytes) || (2 * held < budget.limit && 2 * budget.used < budget.limit + budget.ceiling);
  }

  /** Idempotent. */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.host.closed(this);
    if (this.isUnaryCall) this.host.calls.add(this.#holder, -1);
    this.requests.close(disconnected);
    this.operations.close(disconnected);
    this.responses.close(disconnected);
  }
}

/** The expected size of the next result. It rises at once, and falls by an eighth with each smaller result. */
export const nextEstimate = (estimate: number, bytes: number): number => Math.max(bytes, estimate - (estimate >> 3));
