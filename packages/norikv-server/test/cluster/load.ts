// A workload on a few contended keys and many keys that are written once, and its checks: the history is linearizable,
// acknowledged writes survive, and all replicas agree.

import { type Rng, sleep } from 'nori-testkit';
import type { NoriClient } from 'norikv-client';
import { expect } from 'vitest';
import { expectLinearizable, historyOf } from './checker.js';
import { RestClient } from './rest-client.js';
import type { ServerCluster } from './server-cluster.js';
import { StaleReader } from './stale-reader.js';
import { freshValue, Observations, StoreClient, type StoreOperation } from './store-client.js';
import type { Part, Progress } from './workload/part.js';

const CALLERS = 12;
const CLIENTS = 3;
/** Every second caller uses REST, so that its node has to forward the requests for groups that it does not lead. */
const REST_SHARE = 2;
const REPLICAS = 3;
/** A family is a set of keys with one hash tag, which are scanned together. */
const FAMILIES = 2;
const KEYS_PER_FAMILY = 4;
const KEYS_ELSEWHERE = 4;
/** At most one operation with an unknown outcome is tolerated per this many completed ones. */
const UNKNOWN_SHARE = 20;

export interface Counts {
  readonly completed: number;
  readonly unknown: number;
  readonly failed: number;
  readonly written: number;
  readonly leastOfAKey: number;
}

interface Family {
  readonly prefix: string;
  readonly keys: readonly string[];
}

export class Load implements Part {
  readonly quota = { completed: 200, written: 50, leastOfAKey: 5, scans: 4, bounded: 5 };
  readonly observations = new Observations();
  readonly stale: StaleReader;
  readonly #name: string;
  readonly #cluster: ServerCluster;
  readonly #rng: Rng;
  readonly #families: readonly Family[];
  /** Keys without a hash tag, which usually fall into different shards. */
  readonly #elsewhere: readonly string[];
  readonly #keys: readonly string[];
  readonly #callers: StoreClient[] = [];
  readonly #clients: NoriClient[] = [];
  /** The acknowledged write-once keys and their values. */
  readonly #once = new Map<string, string>();
  #scans = 0;

  /** @param name the prefix of all keys, unique to this load */
  constructor(cluster: ServerCluster, rng: Rng, name: string) {
    this.#name = name;
    this.#cluster = cluster;
    this.#rng = rng;
    this.stale = new StaleReader(cluster, this.observations);
    this.#families = Array.from({ length: FAMILIES }, (_, f) => {
      const prefix = `{${name}-${f}}`;
      return { prefix, keys: Array.from({ length: KEYS_PER_FAMILY }, (_, i) => `${prefix}${i}`) };
    });
    this.#elsewhere = Array.from({ length: KEYS_ELSEWHERE }, (_, i) => `${name}/${i}`);
    this.#keys = [...this.#families.flatMap(({ keys }) => keys), ...this.#elsewhere];
  }

  /** Call it before injecting faults: a client cannot connect while all nodes are down. */
  async connect(): Promise<void> {
    while (this.#clients.length < CLIENTS) this.#clients.push(await this.#cluster.client());
  }

  async run(isDone: () => boolean): Promise<void> {
    await this.connect();
    for (let i = 0; i < CALLERS; i++) {
      const isRest = i % REST_SHARE === REST_SHARE - 1;
      const rest = new RestClient(this.#cluster, (i % this.#cluster.numbers.length) + 1);
      this.#callers.push(new StoreClient(isRest ? rest : this.#clients[i % CLIENTS]!, this.observations, i + 1));
    }
    const calls = this.#callers.map((caller) => this.#call(caller, this.#rng.fork(), isDone));
    await Promise.all([...calls, this.stale.run(this.#rng.fork(), this.#keys, isDone)]);
  }

  async #call(caller: StoreClient, rng: Rng, isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      const key = rng.pick(this.#keys);
      const dice = rng.int(100);
      if (dice < 22) await caller.get(key);
      else if (dice < 37) await caller.get(key, 'linearizable');
      else if (dice < 57) await caller.put(key);
      else if (dice < 77) await caller.compareAndSet(key);
      else if (dice < 83) await caller.delete(key);
      else if (dice < 90) await this.#writeOnce(caller);
      else if (caller.canScan) await this.#scan(caller, rng);
      await sleep(rng.int(12));
    }
  }

  /** Scans one family, or the untagged keys across all groups. */
  async #scan(caller: StoreClient, rng: Rng): Promise<void> {
    const everywhere = { prefix: `${this.#name}/`, keys: this.#elsewhere };
    const { prefix, keys } = rng.pick([...this.#families, everywhere]);
    if (await caller.scan(prefix, keys, rng.chance(0.5) ? 'lease' : 'linearizable')) this.#scans++;
  }

  async #writeOnce(caller: StoreClient): Promise<void> {
    const value = freshValue();
    const key = `${this.#name} once/${value}`;
    if ((await caller.put(key, value)) === true) this.#once.set(key, value);
  }

  get history(): StoreOperation[] {
    return historyOf(...this.#callers);
  }

  count(): Counts {
    const perKey = new Map(this.#keys.map((key) => [key, 0]));
    let [completed, unknown, failed, written] = [0, 0, 0, 0];
    for (const { input, output } of this.history) {
      if (typeof output === 'symbol') {
        if (output.description === 'unknown') unknown++;
        else failed++;
        continue;
      }
      completed++;
      if (input.f !== 'get' && output !== false) written++;
      if (perKey.has(input.key)) perKey.set(input.key, perKey.get(input.key)! + 1);
    }
    return { completed, unknown, failed, written, leastOfAKey: Math.min(...perKey.values()) };
  }

  get progress(): Progress {
    return { ...this.count(), scans: this.#scans, bounded: this.stale.bounded };
  }

  /** Whether the history is long enough to be worth checking, also beside the unknown outcomes that faults caused. */
  isEnough(): boolean {
    const { completed, unknown, written, leastOfAKey } = this.count();
    if (completed <= (unknown + CALLERS) * UNKNOWN_SHARE) return false;
    return completed > 1500 && written > 400 && leastOfAKey > 40 && this.#scans > 30 && this.stale.bounded > 50;
  }

  async verify(): Promise<void> {
    await this.readEverything();
    this.check();
  }

  /** After healing: every key can be read, and every acknowledged write is on all replicas. */
  async readEverything(): Promise<void> {
    const reader = new StoreClient(this.#clients[0]!, this.observations, CALLERS + 1);
    reader.timeoutMs = 30_000;
    this.#callers.push(reader);
    for (const key of this.#keys) {
      const value = await reader.get(key, 'linearizable');
      expect(value, `${key} in the end`).not.toBeUndefined();
      await this.#settled(key, value!);
    }
    for (const [key, value] of this.#once) expect(await reader.get(key), `${key}, written once`).toBe(value);
    for (const [key, value] of [...this.#once].slice(-50)) await this.#settled(key, value);
  }

  /** Waits until all replicas of the key hold `value`, and no node returns another one. */
  async #settled(key: string, value: string | null): Promise<void> {
    for (let tries = 0; ; tries++) {
      const found = await Promise.all(this.#cluster.numbers.map((number) => this.stale.read(number, key)));
      const same = found.filter((each) => each === value).length;
      const silent = found.filter((each) => each === undefined).length;
      // Nodes without a replica forward the read to the leader.
      if (same >= REPLICAS && same + silent === found.length) return;
      if (tries > 600) throw new Error(`${key} should be ${value}, but the nodes return ${found.join(', ')}`);
      await sleep(50);
    }
  }

  /** @throws Error that describes the first violation */
  check(): void {
    const history = this.history;
    expectLinearizable(history);
    expect(this.observations.violations).toEqual([]);
    expect(this.stale.violations).toEqual([]);
    const written = new Set(history.map(({ input }) => (input.f === 'put' || input.f === 'cas' ? input.value : '')));
    expect([...this.stale.values].filter((value) => !written.has(value))).toEqual([]);
    const { completed, unknown } = this.count();
    expect(unknown, `unknown outcomes, beside ${completed} completed operations`).toBeLessThan(
      completed / UNKNOWN_SHARE,
    );
  }

  summary(): string {
    const failures = Object.fromEntries(this.observations.failures);
    return JSON.stringify({
      ...this.count(),
      once: this.#once.size,
      scans: this.#scans,
      stale: this.stale.completed,
      bounded: this.stale.bounded,
      failures,
    });
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()));
  }
}
