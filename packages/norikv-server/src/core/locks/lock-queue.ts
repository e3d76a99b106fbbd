import type { Clock } from 'nori-io';
import type { Holder } from '../../domain/holders.js';
import type { Txn, TxnResult } from '../../domain/kv/txn.js';
import type { Version } from '../../domain/kv/version.js';
import { NodeError } from '../../domain/node-error.js';
import type { TxnRequest } from '../../ports/kv.js';
import type { KeyState, LockKey } from './lock-key.js';

/** The SDKs resend a request through another node after 2 s. */
const POLL_MAX_MS = 1_500;
/** How long a waiter without an open poll keeps its place. */
const ABSENCE_MAX_MS = 1_000;

/** A claim that has neither been proposed nor answered. */
interface Poll {
  readonly request: TxnRequest;
  readonly resolve: (result: TxnResult) => void;
  readonly reject: (error: unknown) => void;
}

interface Waiter {
  readonly id: string;
  readonly holder: Holder;
  /** 0 for a `tryLock`, which stays only while its claim is in flight. */
  readonly ticket: number;
  poll: Poll | undefined;
  /** When its poll ends or, without one, when it loses its place. */
  untilMs: number;
  hasLeft: boolean;
}

/** The response to a claim that did not get the lock. */
export const notAcquired = (current: Version | undefined, ticket = 0): TxnResult => ({
  ok: false,
  reason: 'check',
  index: 0,
  current,
  ...(ticket === 0 ? {} : { ticket }),
});

/**
 * The waiters for one key, during one term of this node's leadership.
 *
 * Invariants:
 *
 * - At most one claim is in flight, and it belongs to the first waiter or to the one that already has the key.
 * - A poll succeeds only through its own proposal, so the TTL starts after the client sent it.
 * - A poll is proposed at most once, because the deduplication table keeps the result of its sequence.
 * - `#state` may be outdated. That costs a rejected claim or a delay, because the claim itself checks the key.
 */
export class LockQueue {
  readonly key: LockKey;
  readonly #clock: Clock;
  /** Ascending by ticket. */
  #waiters: Waiter[] = [];
  readonly #byId = new Map<string, Waiter>();
  #state: KeyState | undefined;
  #claiming: Waiter | undefined;
  #isReading = false;
  #isReadOutdated = false;
  #usedMs: number;

  constructor(key: LockKey, clock: Clock) {
    this.key = key;
    this.#clock = clock;
    this.#usedMs = clock.monotonic();
  }

  get size(): number {
    return this.#waiters.length;
  }

  get waiters(): readonly { readonly holder: Holder }[] {
    return this.#waiters;
  }

  /** The key as it was last read. Undefined: the lock is free. */
  get state(): KeyState | undefined {
    return this.#state;
  }

  /** When it last had a waiter. */
  get usedMs(): number {
    return this.#usedMs;
  }

  has(id: string): boolean {
    return this.#byId.has(id);
  }

  /** @param state the key, as read since the request arrived */
  poll(id: string, request: TxnRequest, state: KeyState | undefined): Promise<TxnResult> {
    const lock = request.txn.lock!;
    const nowMs = this.#clock.monotonic();
    this.#usedMs = nowMs;
    this.#state = state;
    let waiter = this.#byId.get(id);
    if (waiter === undefined) {
      const isTry = lock.waiter.length === 0;
      if (isTry && (state !== undefined || this.#first() !== undefined)) {
        return Promise.resolve(notAcquired(state?.version));
      }
      waiter = this.#add(id, isTry ? 0 : this.key.leadership.ticket(lock.ticket), request.holder);
    }
    // Half of the time to the deadline is left for the commit.
    const waitMs = lock.ticket === 0 ? 0 : Math.min(lock.waitMs, POLL_MAX_MS, (request.deadlineMs - nowMs) / 2);
    return new Promise((resolve, reject) => {
      if (waiter.poll !== undefined) waiter.poll.resolve(notAcquired(state?.version, waiter.ticket));
      waiter.poll = { request, resolve, reject };
      waiter.untilMs = nowMs + waitMs;
      this.#advance();
      if (waitMs <= 0 && waiter !== this.#claiming) this.#endPoll(waiter);
    });
  }

  /** @param isFinal false if only its connection was lost. It may then return, and still use a claim in flight */
  leave(id: string, isFinal: boolean): void {
    const waiter = this.#byId.get(id);
    if (waiter === undefined) return;
    waiter.hasLeft ||= isFinal;
    waiter.poll?.resolve(notAcquired(this.#state?.version, isFinal ? 0 : waiter.ticket));
    waiter.poll = undefined;
    if (waiter !== this.#claiming) this.#remove(waiter);
    this.#advance();
  }

  /** A delete of the key has been queued for the log. The next claim follows it in the same batch. */
  onRelease(ifVersion: Version | undefined): void {
    const held = this.#state?.version;
    if (held === undefined || this.#claiming !== undefined) return;
    if (ifVersion !== undefined && (ifVersion.term !== held.term || ifVersion.index !== held.index)) return;
    const first = this.#first();
    if (first?.poll === undefined || this.key.leadership.graceMs > 0) return;
    void this.#claim(first, first.poll.request.txn);
  }

  /** Reads the key, which may have changed. */
  async refresh(): Promise<void> {
    this.#isReadOutdated = true;
    if (this.#isReading) return;
    this.#isReading = true;
    try {
      while (this.#isReadOutdated && this.size > 0 && this.#claiming === undefined) {
        this.#isReadOutdated = false;
        this.#state = await this.key.read(this.#clock.monotonic() + POLL_MAX_MS);
        if (!this.#isReadOutdated) this.#advance();
      }
    } catch (error) {
      this.fail(error);
    } finally {
      this.#isReading = false;
    }
  }

  /** Ends the polls that are due, removes dead waiters, and notices that the key has expired. */
  tick(nowMs: number): void {
    if (this.size === 0) return;
    this.#usedMs = nowMs;
    this.#waiters = this.#waiters.filter((waiter) => !this.#forgetIfDead(waiter, nowMs));
    if (this.#state !== undefined && this.key.hasExpired(this.#state)) void this.refresh();
    else this.#advance();
    for (const waiter of this.#waiters) if (waiter.untilMs <= nowMs && waiter !== this.#claiming) this.#endPoll(waiter);
  }

  /** Ends the open polls without the lock. */
  endPolls(): void {
    for (const waiter of this.#waiters) this.#endPoll(waiter);
  }

  /** Fails the open polls. Their waiters keep their places. */
  fail(error: unknown): void {
    for (const waiter of this.#waiters) this.#takePoll(waiter)?.reject(error);
  }

  #add(id: string, ticket: number, holder: Holder): Waiter {
    const waiter: Waiter = { id, holder, ticket, poll: undefined, untilMs: 0, hasLeft: false };
    let at = this.#waiters.length;
    while (at > 0 && this.#waiters[at - 1]!.ticket > ticket) at--;
    this.#waiters.splice(at, 0, waiter);
    this.#byId.set(id, waiter);
    return waiter;
  }

  #remove(waiter: Waiter): void {
    this.#byId.delete(waiter.id);
    this.#waiters.splice(this.#waiters.indexOf(waiter), 1);
  }

  /** If it returns true, the caller must remove the waiter from `#waiters`. */
  #forgetIfDead(waiter: Waiter, nowMs: number): boolean {
    const { poll, untilMs, id } = waiter;
    if (waiter === this.#claiming || !(poll === undefined ? untilMs <= nowMs : poll.request.cancelled)) return false;
    poll?.reject(new NodeError('CANCELLED', 'The caller cancelled the wait for the lock. Nothing was written.'));
    waiter.poll = undefined;
    this.#byId.delete(id);
    return true;
  }

  #first(): Waiter | undefined {
    const nowMs = this.#clock.monotonic();
    while (this.size > 0 && this.#forgetIfDead(this.#waiters[0]!, nowMs)) this.#waiters.shift();
    return this.#waiters[0];
  }

  #takePoll(waiter: Waiter): Poll | undefined {
    const { poll } = waiter;
    waiter.poll = undefined;
    if (poll !== undefined) this.#keepPlace(waiter);
    return poll;
  }

  #keepPlace(waiter: Waiter): void {
    waiter.untilMs = waiter.ticket === 0 ? 0 : this.#clock.monotonic() + ABSENCE_MAX_MS;
  }

  #endPoll(waiter: Waiter): void {
    this.#takePoll(waiter)?.resolve(notAcquired(this.#state?.version, waiter.ticket));
  }

  /** Proposes the next claim, if one is due. */
  #advance(): void {
    if (this.#claiming !== undefined) return;
    if (this.#state !== undefined) {
      // A holder that still polls has missed the response to its claim.
      const { version } = this.#state;
      const holder = this.#byId.get(this.key.holderOf(version) ?? '');
      if (holder?.poll !== undefined) void this.#claim(holder, this.key.renewal(holder.poll.request.txn, version));
      return;
    }
    const first = this.#first();
    if (first?.poll === undefined) return;
    if (first.ticket !== 0 && this.key.leadership.graceMs > 0) return;
    void this.#claim(first, first.poll.request.txn);
  }

  async #claim(waiter: Waiter, txn: Txn): Promise<void> {
    const { request, resolve, reject } = this.#takePoll(waiter)!;
    this.#claiming = waiter;
    let isDone = false;
    try {
      const result = await this.key.claim(waiter.id, txn, request);
      isDone = result.ok;
      if (result.ok) this.#state = result.writes[0];
      else this.#state = result.current && { version: result.current, expiresAtMs: 0 };
      resolve(result.ok ? result : notAcquired(result.current, waiter.hasLeft ? 0 : waiter.ticket));
    } catch (error) {
      isDone = request.cancelled;
      reject(error);
    }
    this.#claiming = undefined;
    if (waiter.hasLeft) this.key.releaseFor(waiter.id);
    // An open poll is a retry that arrived meanwhile.
    if (waiter.poll !== undefined) this.#advance();
    else if (isDone || waiter.hasLeft) this.#remove(waiter);
    else this.#keepPlace(waiter);
    void this.refresh();
  }
}
