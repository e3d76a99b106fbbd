// Workloads of transactions that keep an invariant: bank transfers, an on-call roster and counters.
import { isDeepStrictEqual } from 'node:util';
import type { Rng } from 'nori-testkit';
import type { Caller } from '../../clients/caller.js';
import type { Result } from '../../clients/requesters.js';
import { type TextTxn, TXN_PREFIX } from '../../clients/txn-requests.js';
import type { Simulation } from '../../runner/simulation.js';

const tagged = (name: string, tags: number, keys: number): string[][] =>
  Array.from({ length: tags }, (_, tag) => Array.from({ length: keys }, (_, i) => `${TXN_PREFIX}{${name} ${tag}}${i}`));

/** An absent account holds 0, so the total of a bank is always 0. */
export const BANKS = tagged('bank', 2, 4);
const BALANCE_MIN = -50;
/** A key exists while its doctor is off duty. Each may leave only if the other has not: both leaving is write skew. */
export const ROSTERS = tagged('roster', 2, 2);
export interface InvariantKeys {
  readonly banks: readonly (readonly string[])[];
  readonly rosters: readonly (readonly string[])[];
}
const TAGGED: InvariantKeys = { banks: BANKS, rosters: ROSTERS };
const untagged = (sets: readonly string[][]): string[][] =>
  sets.map((keys) => keys.map((key) => key.replace(/[{}]/g, '.')));
/** The same without hash tags. */
export const SPREAD: InvariantKeys = { banks: untagged(BANKS), rosters: untagged(ROSTERS) };
export const COUNTERS = tagged('counter', 6, 1).flat();
/** The share of results that are requested again, as by a client that has lost the response. */
const REPEATED_SHARE = 0.1;
const FINAL_ATTEMPTS_MAX = 20;
const SHORT_TRANSFERS = 4;
/** They share few other keys, so that their locks meet. */
const ORDERS = Array.from({ length: 6 }, (_, i) => `${TXN_PREFIX}order ${i}`);
/** Only transactions of {@link TxnInvariants.order} increment these. */
export const STOCKS = Array.from({ length: 3 }, (_, i) => `${TXN_PREFIX}stock ${i}`);

/** @throws Error if the values of the keys of one moment break the invariant of a bank or of a roster */
export const checkInvariants = (
  where: string,
  valueAt: (key: string) => string | undefined,
  { banks, rosters }: InvariantKeys = TAGGED,
): void => {
  for (const accounts of banks) {
    const balances = accounts.map((key) => Number(valueAt(key) ?? 0));
    if (balances.reduce((sum, balance) => sum + balance) === 0 && Math.min(...balances) >= BALANCE_MIN) continue;
    throw new Error(`${where} has the balances ${balances.join(', ')} in ${accounts.join(', ')}`);
  }
  const skewed = rosters.find((doctors) => doctors.every((key) => valueAt(key) !== undefined));
  if (skewed !== undefined) throw new Error(`${where} shows write skew: it has both ${skewed.join(' and ')}`);
};

/** What the callers know of a counter. Each increment adds 1. */
interface Tally {
  readonly returned: Set<number>;
  /** The highest value that a completed increment or read has returned. */
  highest: number;
  unknown: number;
}

export class TxnInvariants {
  readonly keys: InvariantKeys;
  readonly #sim: Simulation;
  readonly #tallies = new Map<string, Tally>(
    [...COUNTERS, ...STOCKS].map((key) => [key, { returned: new Set(), highest: 0, unknown: 0 }]),
  );

  constructor(sim: Simulation) {
    this.#sim = sim;
    this.keys = sim.profile.has.crossGroup ? SPREAD : TAGGED;
  }

  /** Runs one random action of the three workloads. */
  async step(caller: Caller, rng: Rng): Promise<void> {
    const roll = rng.int(100);
    const { banks, rosters } = this.keys;
    if (roll < 4 && this.#sim.profile.has.crossGroup) await this.#wideTransfer(caller, rng);
    else if (roll < 12 && this.#sim.profile.has.crossGroup) await this.order(caller, rng, rng.pick(STOCKS));
    else if (roll < 25) await this.transfer(caller, rng, rng.pick(banks));
    else if (roll < 40) await this.#checkedTransfer(caller, rng, rng.pick(banks));
    else if (roll < 50) await this.#audit(caller, rng.pick([...banks, ...rosters]));
    else if (roll < 60) await this.leave(caller, rng, rng.shuffle(rng.pick(rosters)));
    else if (roll < 70) await this.comeBack(caller, rng, rng.pick(rosters));
    else if (roll < 90) await this.increment(caller, rng, rng.pick(COUNTERS));
    else await this.readCounter(caller, rng.pick(COUNTERS));
  }

  /** It also reads the accounts, and checks their total if they are a whole bank. */
  async transfer(caller: Caller, rng: Rng, accounts: readonly string[]): Promise<Result> {
    const [from, to] = rng.shuffle(accounts) as [string, string];
    const by = rng.range(1, 60);
    const debit = { kind: 'increment', key: from, by: -by, min: BALANCE_MIN } as const;
    const writes = rng.shuffle([debit, { kind: 'increment', key: to, by } as const]);
    const result = await this.#write(caller, rng, { reads: accounts, writes });
    if (this.keys.banks.includes(accounts)) this.#checkReads(accounts, result);
    return result;
  }

  /** Writes the accounts of all banks while short transfers keep locking them, so that it must release some groups. */
  async #wideTransfer(caller: Caller, rng: Rng): Promise<void> {
    const { banks } = this.keys;
    const keepLocking = async (accounts: readonly string[], own: Rng): Promise<void> => {
      const other = this.#sim.newCaller('forwarded');
      for (let left = SHORT_TRANSFERS; left > 0; left--) await this.transfer(other, own, accounts);
    };
    const short = banks.map((accounts) => keepLocking(rng.shuffle(accounts).slice(0, 2), rng.fork()));
    const writes = banks.flatMap((accounts) =>
      rng
        .shuffle(accounts)
        .map((key, at) => ({ kind: 'increment', key, by: at % 2 ? 1 : -1, min: BALANCE_MIN }) as const),
    );
    await Promise.all([...short, this.#sim.pause(rng.int(5)).then(() => this.#write(caller, rng, { writes }))]);
  }

  async #checkedTransfer(caller: Caller, rng: Rng, accounts: readonly string[]): Promise<void> {
    const audit = await this.#audit(caller, accounts);
    if (audit.kind !== 'committed') return;
    const pair = rng.shuffle(accounts.map((key, at) => ({ key, cell: audit.reads[at] }))).slice(0, 2);
    const balances = pair.map(({ cell }) => Number(cell?.value ?? 0));
    const by = rng.int(balances[0]! - BALANCE_MIN + 1);
    await this.#write(caller, rng, {
      checks: pair.map(({ key, cell }) => ({ key, is: cell?.version ?? 'absent' })),
      writes: pair.map(({ key }, at) => ({ kind: 'put', key, value: `${balances[at]! + (at === 0 ? -by : by)}` })),
    });
  }

  /** The first of the two doctors tries to leave. */
  async leave(caller: Caller, rng: Rng, doctors: readonly string[]): Promise<void> {
    const [key, other] = doctors as [string, string];
    const writes = [{ kind: 'put', key, value: 'off duty' } as const];
    await this.#write(caller, rng, { checks: [{ key: other, is: 'absent' }], writes });
  }

  async comeBack(caller: Caller, rng: Rng, doctors: readonly string[]): Promise<void> {
    const writes = doctors.map((key) => ({ kind: 'delete', key }) as const);
    this.#checkReads(doctors, await this.#write(caller, rng, { reads: doctors, writes }));
  }

  async #audit(caller: Caller, keys: readonly string[]): Promise<Result> {
    const result = await caller.send({ kind: 'txn', key: keys[0]!, txn: { reads: keys } });
    this.#checkReads(keys, result);
    return result;
  }

  #checkReads(keys: readonly string[], result: Result): void {
    if (result.kind !== 'committed') return;
    checkInvariants('A transaction', (key) => result.reads[keys.indexOf(key)]?.value, this.keys);
  }

  increment(caller: Caller, rng: Rng, key: string): Promise<void> {
    const keys = this.#sim.profile.has.crossGroup ? [key, key.replace(/[{}]/g, '.')] : [key];
    return this.#count(caller, rng, keys, { writes: keys.map((key) => ({ kind: 'increment', key, by: 1 })) });
  }

  /** Increments one counter, which becomes the home once it is busy, and writes or only reads other keys. */
  order(caller: Caller, rng: Rng, key: string): Promise<void> {
    const others = rng.shuffle(ORDERS).slice(0, rng.range(1, 3));
    const reads = others.filter(() => rng.chance(0.4));
    const puts = others
      .filter((each) => !reads.includes(each))
      .map((key) => ({ kind: 'put', key, value: 'x' }) as const);
    return this.#count(caller, rng, [key], { reads, writes: [{ kind: 'increment', key, by: 1 }, ...puts] });
  }

  /** @param keys equal counters, which the first writes of the transaction increment */
  async #count(caller: Caller, rng: Rng, keys: readonly string[], txn: TextTxn): Promise<void> {
    const key = keys[0]!;
    const tally = this.#tallies.get(key)!;
    const before = tally.highest;
    const result = await this.#write(caller, rng, txn);
    if (result.kind === 'unknown') tally.unknown++;
    if (result.kind !== 'committed') return;
    const { value } = result.writes[0]!;
    if (result.writes[keys.length - 1]!.value !== value)
      throw new Error(`${keys.join(' and ')} differ after an increment of both`);
    if (tally.returned.has(value)) throw new Error(`Two increments of ${key} returned ${value}`);
    if (value <= before) throw new Error(`An increment of ${key} returned ${value}, after it had reached ${before}`);
    tally.returned.add(value);
    tally.highest = Math.max(tally.highest, value);
  }

  /** @returns undefined if the read failed */
  async readCounter(caller: Caller, key: string): Promise<number | undefined> {
    const tally = this.#tallies.get(key)!;
    const before = tally.highest;
    const result = await this.#audit(caller, [key]);
    if (result.kind !== 'committed') return undefined;
    const value = Number(result.reads[0]?.value ?? 0);
    if (value < before) throw new Error(`A transaction read ${key} = ${value}, after it had reached ${before}`);
    tally.highest = Math.max(tally.highest, value);
    return value;
  }

  async #write(caller: Caller, rng: Rng, txn: TextTxn): Promise<Result> {
    const result = await caller.send({ kind: 'txn', key: txn.writes![0]!.key, txn });
    if (result.kind === 'unknown') this.#sim.count('transaction unknown');
    if (result.kind !== 'committed' && result.kind !== 'rejected') return result;
    this.#sim.count(`transaction ${result.kind}`);
    if (caller.kind === 'sdk' || !rng.chance(REPEATED_SHARE)) return result;
    await this.#sim.pause(rng.range(0, 500));
    const again = await caller.repeat();
    if (again.kind === 'failed' || again.kind === 'unknown') return result;
    this.#sim.count('transaction repeated');
    if (isDeepStrictEqual(again, result)) return result;
    throw new Error(`A retry returned ${JSON.stringify(again)} instead of ${JSON.stringify(result)}`);
  }

  /** Reads everything from the healed cluster. @throws Error that describes the first violation */
  async check(): Promise<void> {
    const caller = this.#sim.newCaller('forwarded');
    for (const keys of [...this.keys.banks, ...this.keys.rosters, ...[...this.#tallies.keys()].map((key) => [key])]) {
      let result = await this.#audit(caller, keys);
      for (let attempt = 1; result.kind !== 'committed'; attempt++) {
        if (attempt === FINAL_ATTEMPTS_MAX) throw new Error(`No transaction can read ${keys[0]} after healing`);
        await this.#sim.pause(500);
        result = await this.#audit(caller, keys);
      }
      const tally = this.#tallies.get(keys[0]!);
      if (tally === undefined) continue;
      const { returned, highest, unknown } = tally;
      const value = Number(result.reads[0]?.value ?? 0);
      if (value >= Math.max(highest, returned.size) && value <= returned.size + unknown) continue;
      throw new Error(`${keys[0]} is ${value} after ${returned.size} acknowledged and ${unknown} unknown increments`);
    }
  }
}
