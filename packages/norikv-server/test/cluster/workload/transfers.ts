// Transfers between accounts in different Raft groups. Each also increments a receipt of its own, which shows how often
// it was applied. Every read of all accounts has the total, and in the end the receipts explain every balance.
// Each transfer also moves its caller's marker to another key, so every count of the markers is the same.
import { type Rng, sleep } from 'nori-testkit';
import { expect } from 'vitest';
import { FINAL_READ, type Part, SdkPart, textOf } from './part.js';

const ACCOUNTS = 5;
const CALLERS = 3;
/** An audit waits for the lock of each account in turn. */
const AUDIT = { timeoutMs: 20_000 };

const numberOf = (entry): number => (entry === undefined ? 0 : Number(textOf(entry.value)));

export class Transfers extends SdkPart implements Part {
  readonly progress = { transfers: 0, txn: 0, getMany: 0, scan: 0, count: 0 };
  readonly quota = { transfers: 15, txn: 2, getMany: 2, scan: 2, count: 2 };
  readonly #accounts = Array.from({ length: ACCOUNTS }, (_, i) => `${this.name} account/${i}`);
  readonly #sent: { receipt: string; from: string; to: string; amount: number; outcome: string }[] = [];

  #marker = (caller: number, place: number): string => `${this.name} marker/${place}/${caller}`;

  override async connect(): Promise<void> {
    await super.connect();
    for (let caller = 0; caller < CALLERS; caller++) await this.db.put(this.#marker(caller, 0), '', FINAL_READ);
  }

  async run(isDone: () => boolean): Promise<void> {
    const callers = Array.from({ length: CALLERS }, (_, caller) => this.#transfer(caller, this.rng.fork(), isDone));
    await Promise.all([...callers, this.#audit(isDone)]);
  }

  async #transfer(caller: number, rng: Rng, isDone: () => boolean): Promise<void> {
    for (; !isDone(); await sleep(rng.int(60))) {
      const [from, to] = rng.shuffle(this.#accounts);
      const [receipt, amount] = [`${this.name} receipt/${this.#sent.length}`, rng.range(1, 1000)];
      const transfer = { receipt, from, to, amount, outcome: 'unknown' };
      this.#sent.push(transfer);
      const changes = Object.entries({ [from]: -amount, [to]: amount, [receipt]: 1 });
      const writes = changes.map(([key, by]) => ({ type: 'increment', key, by }) as const);
      const [left, entered] = rng.shuffle([0, 1]).map((place) => this.#marker(caller, place));
      const move = [
        { type: 'delete', key: left },
        { type: 'put', key: entered, value: '' },
      ] as const;
      const result = await this.attempt(this.db.txn({ writes: [...writes, ...move] }));
      transfer.outcome = typeof result === 'string' ? result : 'acknowledged';
      if (typeof result === 'string') continue;
      expect(result.ok, `Transfers: ${receipt} has no check that could reject it`).toBe(true);
      this.progress.transfers++;
      const found = await this.attempt(this.db.get(receipt));
      if (typeof found !== 'string') expect(numberOf(found), `Transfers: ${receipt} after its response`).toBe(1);
    }
  }

  /** The default reads of several keys, each of which must show one instant. */
  readonly #audits: Readonly<Record<string, () => Promise<number[]>>> = {
    txn: async () => (await this.db.txn({ reads: this.#accounts }, AUDIT)).reads.map(numberOf),
    getMany: async () => (await this.db.getMany(this.#accounts, AUDIT)).map(numberOf),
    scan: async () => {
      const balances = [];
      for await (const entry of this.db.scan({ prefix: `${this.name} account/`, ...AUDIT })) {
        balances.push(numberOf(entry));
      }
      return balances;
    },
    // Each caller has exactly one marker.
    count: async () => [(await this.db.count({ prefix: `${this.name} marker/`, ...AUDIT })) - CALLERS],
  };

  async #audit(isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      for (const [kind, read] of Object.entries(this.#audits)) {
        const balances = await this.attempt(read());
        await sleep(40);
        if (typeof balances === 'string') continue;
        const total = balances.reduce((sum, balance) => sum + balance, 0);
        expect(total, `Transfers: the total of ${balances} in a ${kind}`).toBe(0);
        this.progress[kind]++;
      }
    }
  }

  async verify(): Promise<void> {
    const stored = new Map<string, number>();
    for await (const entry of this.db.scan({ prefix: `${this.name} receipt/`, ...FINAL_READ })) {
      stored.set(textOf(entry.key), numberOf(entry));
    }
    // A transfer with an unknown outcome may still be applied, so its receipt is read together with the balances.
    const unknown = this.#sent.filter(({ outcome }) => outcome === 'unknown').map(({ receipt }) => receipt);
    const keys = [...this.#accounts, ...unknown];
    const { reads } = await this.db.txn({ reads: keys }, FINAL_READ);
    for (const [at, key] of keys.entries()) stored.set(key, numberOf(reads[at]));
    const balances = Object.fromEntries(this.#accounts.map((account) => [account, 0]));
    for (const { receipt, from, to, amount, outcome } of this.#sent) {
      const times = stored.get(receipt) ?? 0;
      const allowed = { acknowledged: [1], failed: [0], unknown: [0, 1] }[outcome];
      expect(allowed, `Transfers: how often the ${outcome} ${receipt} was applied`).toContain(times);
      balances[from] -= times * amount;
      balances[to] += times * amount;
    }
    expect(Object.fromEntries(stored), 'Transfers: the balances by the receipts').toMatchObject(balances);
  }
}
