// Which user holds how much of a worker's limits, and who may exceed a full one (docs/rules.md, 28).

import { limitsOf, type MemoryLimited, type MemoryLimits, type ReservedLimit, reserveOf } from './memory-limits.js';
import type { Holding } from './users/holding.js';
import { type Permissions, ROOT_USER } from './users/user.js';

/** The name of the user that a request counts against. Undefined: it has no valid token. */
export type Holder = string | undefined;

/** What one user holds of one limit. */
export interface Tally {
  amount: number;
}

/** How much of a limit is in use. */
export interface LimitUse {
  readonly limit: ReservedLimit;
  readonly used: number;
  readonly max: number;
}

/** How the component that enforces a limit measures it. */
export interface LimitMeasures {
  /** By all clients, with or without a user. */
  readonly used: () => number;
  /** Default: the value in the table. */
  readonly max?: () => number;
  /** Default: as the table says. */
  readonly reserve?: () => number;
}

/** The rule: a user may end up with half of what is free. Rounding up gives the last unit to a user that has none. */
export const isLight = (wanted: number, free: number): boolean => wanted <= Math.ceil(free / 2);

/**
 * The users' parts of one limit.
 *
 * A limit that counts only a total lets one user's leak refuse everyone. A fixed share for each user would waste most
 * of the limit, and would refuse what earlier releases accept. So the limit itself stays first come, first served, and
 * has a *reserve* on top, for the users that hold little.
 *
 * For example, A holds all 2,048 watches, and is refused. B may still open 171 of the 512 in reserve, which is half of
 * the 341 that are then free. If B leaks too, C can have 114. An only user holds too much to use the reserve.
 *
 * 1. The component that enforces the limit calls {@link Holdings.add} for whatever a user takes or frees.
 * 2. When the limit is full, it refuses or delays a request only if {@link Holdings.fitsReserve} is false.
 */
export class Holdings {
  readonly limit: ReservedLimit;
  readonly #holders: Holders;
  readonly #measures: Required<LimitMeasures>;
  readonly #tallies = new Map<string, Tally>();
  /** Never read. It spares the callers of {@link Holdings.tallyOf} a branch. */
  readonly #ofNobody: Tally = { amount: 0 };

  constructor(holders: Holders, limit: ReservedLimit, measures: Required<LimitMeasures>) {
    this.limit = limit;
    this.#holders = holders;
    this.#measures = measures;
  }

  get use(): LimitUse {
    return { limit: this.limit, used: this.#measures.used(), max: this.#measures.max() };
  }

  /** For a hot path, which changes the amount directly. */
  tallyOf(holder: Holder): Tally {
    if (holder === undefined) return this.#ofNobody;
    let tally = this.#tallies.get(holder);
    if (tally === undefined) {
      tally = { amount: 0 };
      this.#tallies.set(holder, tally);
    }
    return tally;
  }

  heldBy(user: string): number {
    return this.#tallies.get(user)?.amount ?? 0;
  }

  /** A negative amount is freed. */
  add(holder: Holder, amount: number): void {
    this.tallyOf(holder).amount += amount;
  }

  /** For a component that counts again from time to time. */
  clear(): void {
    this.#tallies.clear();
  }

  /** Whether the user may take `amount` although the limit is full. An admin finds the whole reserve free. */
  fitsReserve(holder: Holder, amount: number): boolean {
    if (holder === undefined) return false;
    const { used, max, reserve } = this.#measures;
    const wanted = this.heldBy(holder) + amount;
    const size = reserve();
    if (!isLight(wanted, size)) return false;
    if (isLight(wanted, size - (used() - max())) || this.#holders.isAdmin(holder)) return true;
    // A heavy user can exceed a limit too, by its last request or a burst. That takes nothing from the reserve.
    let ofLightUsers = 0;
    for (const tally of this.#tallies.values()) if (isLight(tally.amount, size)) ofLightUsers += tally.amount;
    return isLight(wanted, size - ofLightUsers);
  }

  list(): Holding[] {
    const { limit, max } = this.use;
    return [...this.#tallies].flatMap(([user, { amount }]) => (amount > 0 ? { limit, user, held: amount, max } : []));
  }

  /** Drops the empty tallies of users that no longer exist. */
  prune(): void {
    for (const [user, { amount }] of this.#tallies) {
      if (amount === 0 && !this.#holders.exists(user)) this.#tallies.delete(user);
    }
  }
}

const shareOf = ({ held, max }: Holding): number => held / max;

/** Keeps the largest share of each user in each limit, and sorts those, the largest first. */
export const largestHoldings = <Row extends Holding>(rows: readonly Row[]): Row[] => {
  const largest = new Map<string, Row>();
  for (const row of rows.toSorted((a, b) => shareOf(b) - shareOf(a))) {
    const name = `${row.limit} ${row.user}`;
    if (!largest.has(name)) largest.set(name, row);
  }
  return [...largest.values()];
};

/** The {@link Holdings} of all limits of a worker. */
export class Holders {
  readonly #users: () => ReadonlyMap<string, Permissions>;
  readonly #all: Holdings[] = [];

  constructor(users: () => ReadonlyMap<string, Permissions> = () => new Map()) {
    this.#users = users;
  }

  /** Root does not count. */
  get userCount(): number {
    return this.#users().size;
  }

  exists(user: string): boolean {
    return user === ROOT_USER || this.#users().has(user);
  }

  isAdmin(user: string): boolean {
    return user === ROOT_USER || this.#users().get(user)?.isAdmin === true;
  }

  /** A limit that several queues have each for itself is opened once for each. */
  open(limits: MemoryLimits, limit: ReservedLimit, measures: LimitMeasures): Holdings {
    const { used, max = () => limits[limit], reserve = () => reserveOf(limit, max()) } = measures;
    const holdings = new Holdings(this, limit, { used, max, reserve });
    this.#all.push(holdings);
    return holdings;
  }

  /** The use of each limit, in its fullest queue. Call it every few seconds. */
  sample(): LimitUse[] {
    const fullest = new Map<ReservedLimit, LimitUse>();
    for (const holdings of this.#all) {
      holdings.prune();
      const { use } = holdings;
      if (use.used >= (fullest.get(use.limit)?.used ?? 0)) fullest.set(use.limit, use);
    }
    return [...fullest.values()];
  }

  largest(): Holding[] {
    return largestHoldings(this.#all.flatMap((holdings) => holdings.list()));
  }
}

/** Part of the dependencies of each component that has a limit with a reserve. */
export interface SharedByUsers extends MemoryLimited {
  /** Default: nothing reports the holdings. */
  readonly holders?: Holders | undefined;
}

export const holdingsOf = (deps: SharedByUsers, limit: ReservedLimit, measures: LimitMeasures): Holdings =>
  (deps.holders ?? new Holders()).open(limitsOf(deps), limit, measures);
