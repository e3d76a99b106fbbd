// Accounts that a bad client has charged in connected transactions, of more keys than one request can undo.
import { Rng } from 'nori-testkit';
import type { NoriClient } from 'norikv-client';
import { expect } from 'vitest';

const FEE = 10;
const OPENING = 100;
const ACCOUNTS_PER_TXN = 200;

/** Where a good client pays into an account: among the first keys of the set, or among the last. */
type Payment = 'none' | 'early' | 'late';

/** The first seeds cover the combinations that matter most. */
const STEPS: readonly (readonly [Payment, number, Payment, Payment])[] = [
  ['early', 1, 'none', 'none'],
  ['none', 1, 'early', 'none'],
  ['none', 1, 'late', 'none'],
  ['none', 1, 'late', 'early'],
  ['none', 1, 'none', 'late'],
  ['none', 2, 'none', 'none'],
];

export class Ledger {
  prefix: string;
  readonly steps: { before: Payment; requests: number; between: Payment; afterwards: Payment };
  readonly #rng: Rng;
  readonly #seed: number;
  #accounts: string[];
  /** What the bad and the good client have added to each key. */
  readonly #charged = new Map<string, number>();
  readonly #paid = new Map<string, number>();

  constructor(seed: number) {
    const rng = new Rng(seed);
    const payment = () => rng.pick(['none', 'none', 'early', 'late'] as const);
    const [before, requests, between, afterwards] = STEPS[seed % 8] ?? [
      payment(),
      rng.pick([0, 1, 2]),
      payment(),
      payment(),
    ];
    this.#rng = rng;
    this.steps = { before, requests, between, afterwards };
    this.#seed = seed;
  }

  /** Moves to new accounts. */
  reset(name: string): void {
    const rng = this.#rng;
    this.#charged.clear();
    this.#paid.clear();
    this.prefix = rng.chance(0.5) ? `{${name}${this.#seed}}:` : `${name}${this.#seed}:`;
    this.#accounts = Array.from({ length: rng.pick([600, 1000, 1200]) }, (_, at) => this.prefix + (1000 + at));
  }

  async open(db: NoriClient): Promise<void> {
    for (const keys of this.#batches())
      await db.txn({ writes: keys.map((key) => ({ type: 'increment', key, by: OPENING })) });
    await db.put(`${this.prefix}fees`, String(OPENING));
  }

  async charge(db: NoriClient): Promise<void> {
    for (const keys of this.#batches())
      await this.#add(db, this.#charged, [
        ...keys.map((key) => [key, -FEE] as const),
        [`${this.prefix}fees`, FEE * keys.length],
      ]);
  }

  /** Mostly the amount of the fee, which returns a charged account to its old value. */
  async pay(db: NoriClient, payment: Payment): Promise<void> {
    if (payment === 'none') return;
    const key = this.#rng.pick(payment === 'early' ? this.#accounts.slice(0, 100) : this.#accounts.slice(-50));
    const amount = this.#paid.size === 0 || this.#rng.chance(0.5) ? FEE : 3;
    await this.#add(db, this.#paid, [
      [key, amount],
      [`payer of ${this.prefix}`, -amount],
    ]);
  }

  /** Fails if a key lacks a payment. Each has its whole charge, or none of it. */
  async read(db: NoriClient) {
    const state = { undone: 0, kept: 0, isFree: true, mayGoBack: true };
    for await (const { key, value } of db.scan({ prefix: this.prefix, as: 'text' })) {
      const charge = Number(value) - OPENING - (this.#paid.get(key) ?? 0);
      if (charge !== 0) expect(charge, key).toBe(this.#charged.get(key));
      state[charge === 0 ? 'undone' : 'kept']++;
      if (this.#paid.has(key)) state[charge === 0 ? 'mayGoBack' : 'isFree'] = false;
    }
    expect(state.undone + state.kept).toBe(this.#charged.size);
    return { ...state, isTorn: state.undone > 0 && state.kept > 0 };
  }

  *#batches(): Generator<string[]> {
    for (let at = 0; at < this.#accounts.length; at += ACCOUNTS_PER_TXN)
      yield this.#accounts.slice(at, at + ACCOUNTS_PER_TXN);
  }

  async #add(
    db: NoriClient,
    sums: Map<string, number>,
    amounts: readonly (readonly [string, number])[],
  ): Promise<void> {
    expect(await db.txn({ writes: amounts.map(([key, by]) => ({ type: 'increment', key, by })) })).toMatchObject({
      ok: true,
    });
    for (const [key, by] of amounts) sums.set(key, (sums.get(key) ?? 0) + by);
  }
}
