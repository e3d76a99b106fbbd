import { mustAscend } from 'nori-observe/invariants';
import type { Holder, Holdings, Tally } from '../../domain/holders.js';
import { WITH_RESERVE } from '../../domain/memory-limits.js';
import type { NodeError } from '../../domain/node-error.js';
import { inMicrotask } from '../time/waiting.js';

/** Waits for room in a budget. Exactly one of its methods is called. */
export interface Claim {
  /** May change during the wait. */
  readonly amount: number;
  /** On the monotonic clock. */
  readonly deadlineMs: number;
  /** There is room now. The claim must take it before it returns. */
  resume(): void;
  fail(error: NodeError): void;
}

/** Accounts with less than this part of the limit may use the reserve, so that large requests do not starve them. */
const MODEST_PART = 1 / 64;

/**
 * An amount that all accounts share (docs/rules.md, 24).
 *
 * A fixed allowance for each account bounds nothing, and one queue for all lets a burst delay everyone. So an account
 * may take more while it holds less than is still free. For example, one busy account gets 6 of 12 MiB. When two more
 * arrive, all three settle at 3 MiB, and 3 stay free for the next.
 *
 * A user with many accounts can fill it all the same. So a light user's accounts may also use the users' reserve.
 *
 * The total stays within {@link Budget.ceiling}, plus that reserve, one claim, and the light amount for each account.
 */
export class Budget {
  readonly limit: number;
  readonly ceiling: number;
  readonly holdings: Holdings;
  used = 0;
  /** The shares with claims, in the order of their turns. */
  readonly waiting = new Set<Share>();
  /** Called when a claim begins to wait. */
  readonly onWait: () => void;
  readonly #light: number;
  readonly #modest: number;
  #isWakeDue = false;

  /** @param light what an account may hold however full the budget is */
  constructor(limit: number, light: number, onWait: () => void, holdings: Holdings) {
    this.holdings = holdings;
    this.limit = limit;
    this.ceiling = limit * WITH_RESERVE;
    this.onWait = onWait;
    this.#light = light;
    this.#modest = limit * MODEST_PART;
  }

  allows(held: number, amount: number): boolean {
    if (held < this.limit - this.used) return true;
    return held + amount <= this.#light || (held + amount <= this.#modest && this.used < this.ceiling);
  }

  /** Lets the newest and the oldest waiting shares alternate, so that a newcomer does not wait behind all others. */
  interleave(): void {
    const shares = [...this.waiting];
    this.waiting.clear();
    for (let i = 0; this.waiting.size < shares.length; i++) this.waiting.add(shares.at(-1 - i)!).add(shares[i]!);
  }

  /** Resumes the claims that fit. It uses a microtask, or new requests would take the room and starve those claims. */
  wake(): void {
    if (this.#isWakeDue || this.waiting.size === 0) return;
    this.#isWakeDue = true;
    inMicrotask(() => {
      this.#isWakeDue = false;
      // A share that has had its turn moves to the end, where this loop meets it again.
      for (const share of this.waiting) share.takeTurn();
    });
  }
}

/** One account's part of a {@link Budget}, and its claims in the order of their arrival. */
export class Share {
  readonly budget: Budget;
  /**
   * The part of `held` that a batch keeps for its whole response, and frees only once all its reads have run. If those
   * reads had to wait for room, the batch would wait for itself. So a claim always fits while nothing else is held.
   */
  pinned = 0;
  #held = 0;
  #holder: Holder;
  #tally: Tally;
  #claims: Claim[] | undefined;
  /** The claims before this position have been resumed. */
  #head = 0;
  #closed: (() => NodeError) | undefined;

  constructor(budget: Budget) {
    this.budget = budget;
    this.#tally = budget.holdings.tallyOf(undefined);
  }

  holdFor(holder: Holder): void {
    this.#tally.amount -= this.#held;
    this.#holder = holder;
    this.#tally = this.budget.holdings.tallyOf(holder);
    this.#tally.amount += this.#held;
  }

  get held(): number {
    return this.#held;
  }

  get isWaiting(): boolean {
    return this.#claims !== undefined;
  }

  fits(amount: number): boolean {
    return (
      this.budget.allows(this.#held, amount) ||
      (this.pinned > 0 && this.#held === this.pinned) ||
      this.budget.holdings.fitsReserve(this.#holder, amount)
    );
  }

  /** Takes `amount` whether or not it fits. A negative one is freed. Does nothing once the share is closed. */
  add(amount: number): void {
    if (this.#closed !== undefined) return;
    this.#held += amount;
    this.budget.used += amount;
    this.#tally.amount += amount;
    if (amount < 0) this.budget.wake();
    if (this.#held >= 0) return;
    globalThis.NORI_CHECKS && mustAscend('0 <= a share of a budget', 0, this.#held);
  }

  /** Takes `amount` if it fits, and no claim is ahead of it. */
  take(amount: number): boolean {
    if (this.#claims !== undefined || !this.fits(amount)) return false;
    this.add(amount);
    return true;
  }

  /** Resolves once `amount` is taken. Undefined: it has been taken at once. @throws NodeError */
  acquire(amount: number, deadlineMs: number = Number.POSITIVE_INFINITY): Promise<void> | undefined {
    if (this.take(amount)) return undefined;
    return new Promise((resolve, fail) => {
      this.wait({ amount, deadlineMs, resume: () => resolve(this.add(amount)), fail });
    });
  }

  wait(claim: Claim): void {
    if (this.#closed !== undefined) {
      claim.fail(this.#closed());
      return;
    }
    this.#claims ??= [];
    this.#claims.push(claim);
    this.budget.waiting.add(this);
    this.budget.onWait();
    if (this.fits(claim.amount)) this.budget.wake();
  }

  /** Resumes the first claim, if it fits. */
  takeTurn(): void {
    const claims = this.#claims!;
    const claim = claims[this.#head]!;
    if (!this.fits(claim.amount)) return;
    this.budget.waiting.delete(this);
    if (2 * ++this.#head >= claims.length) this.#keep(claims.slice(this.#head));
    if (this.#claims !== undefined) this.budget.waiting.add(this);
    claim.resume();
  }

  /** Fails the claims whose deadline is not after `timeMs`. */
  failUntil(timeMs: number, error: () => NodeError): void {
    if (this.#claims === undefined) return;
    const claims = this.#claims.slice(this.#head);
    const failed = claims.filter(({ deadlineMs }) => deadlineMs <= timeMs);
    if (failed.length === 0) return;
    this.#keep(claims.filter(({ deadlineMs }) => deadlineMs > timeMs));
    for (const claim of failed) claim.fail(error());
  }

  /** Frees everything, and fails all present and later claims. */
  close(error: () => NodeError): void {
    if (this.#held > 0) this.add(-this.#held);
    this.#closed = error;
    this.failUntil(Number.POSITIVE_INFINITY, error);
  }

  #keep(claims: Claim[]): void {
    this.#head = 0;
    this.#claims = claims.length > 0 ? claims : undefined;
    if (claims.length === 0) this.budget.waiting.delete(this);
  }
}
