// One round of the linearizability test: callers load every node while each fault is injected, and then all nodes read
// all keys.
import { FAILED, type RegisterValue, Rng, sleep, UNKNOWN } from 'nori-testkit';
import { expect } from 'vitest';
import { type Fault, LINK_FAULTS, NODE_FAULTS } from './faults.js';
import { MapClient } from './map-client.js';
import { IDS, type ProcessCluster } from './process-cluster.js';
import type { MapCall } from './protocol.js';

/** Callers stay with their node. Otherwise all would soon wait at a faulty one, and leave the others idle. */
const CALLERS_PER_NODE = 5;
/** Keys in use at one time. Half are counters. */
const SLOTS = 8;
/** A key is retired after this many unknown writes, because each doubles the states that the checker may visit. */
const UNKNOWN_PER_KEY = 4;
/** Commands between two node faults, which show that the cluster has recovered. */
const COMMANDS_BETWEEN_FAULTS = 20;

/** Shorter than the tests' timeouts, which would report neither the faults nor the nodes' state. */
const ROUND_TIMEOUT_MS = 170_000;

export interface RoundOptions {
  readonly seed: number;
  /** The shortest and the longest duration of a fault. */
  readonly faultMs: readonly [number, number];
  /** Names in `NODE_FAULTS`. Default: all. */
  readonly nodeFaults?: readonly string[];
}

class FaultRound {
  readonly log: string[] = [];
  readonly #cluster: ProcessCluster;
  readonly #options: RoundOptions;
  readonly #client: MapClient;
  readonly #unknownBySlot: number[] = new Array(SLOTS).fill(0);
  /** The last value read or written, for compare-and-set. */
  readonly #seen = new Map<string, RegisterValue | undefined>();
  #isOver = false;

  constructor(cluster: ProcessCluster, options: RoundOptions) {
    this.#cluster = cluster;
    this.#options = options;
    this.#client = new MapClient(cluster);
  }

  async run(): Promise<void> {
    const rng = new Rng(this.#options.seed);
    const callers = IDS.flatMap((id) => Array.from({ length: CALLERS_PER_NODE }, () => this.#load(id, rng.fork())));
    const faults = Promise.all([this.#injectNodeFaults(rng.fork()), this.#injectLinkFaults(rng.fork())]);
    await Promise.all([faults.finally(() => (this.#isOver = true)), ...callers]);
    const { history } = this.#client;
    const keys = [...new Set(history.map(({ input }) => input.key))];
    expect(await Promise.all(IDS.flatMap((id) => keys.map((key) => this.#client.get(id, key))))).not.toContain(FAILED);
    const [unknown, failed] = [UNKNOWN, FAILED].map((kind) => history.filter(({ output }) => output === kind).length);
    this.#note(
      `${history.length} calls, ${unknown} unknown, ${failed} failed; ${this.#cluster.catchUps} catch-ups so far`,
    );
    this.#client.check();
  }

  async #load(id: string, rng: Rng): Promise<void> {
    while (!this.#isOver) {
      const slot = rng.int(SLOTS);
      const input = this.#nextCall(slot, rng);
      // Short timeouts end calls on both sides of the border between "not applied" and "unknown".
      const output = await this.#client.call(id, input, rng.chance(0.2) ? rng.range(1, 100) : 2000);
      if (output === UNKNOWN) this.#unknownBySlot[slot]!++;
      else if (output === FAILED) await sleep(20);
      else if (input.f === 'get') this.#seen.set(input.key, output as RegisterValue | undefined);
      else if (output === true && 'value' in input) this.#seen.set(input.key, input.value);
      await sleep(rng.int(12));
    }
  }

  #nextCall(slot: number, rng: Rng): MapCall {
    const key = `${this.#options.seed}/${slot}/${Math.floor(this.#unknownBySlot[slot]! / UNKNOWN_PER_KEY)}`;
    if (rng.chance(0.4)) return { f: 'get', key };
    // Amounts differ, so that an unknown increment cannot account for another one that was applied twice.
    const value = rng.range(1, 2 ** 30);
    if (slot % 2 === 0) return { f: 'increment', key, by: value };
    return rng.chance(0.5) ? { f: 'put', key, value } : { f: 'cas', key, value, expected: this.#seen.get(key) };
  }

  async #injectNodeFaults(rng: Rng): Promise<void> {
    const cluster = this.#cluster;
    for (const name of rng.shuffle(this.#options.nodeFaults ?? Object.keys(NODE_FAULTS))) {
      const leader = await cluster.leader();
      const target = (await cluster.status(leader))!.appliedIndex + COMMANDS_BETWEEN_FAULTS;
      await cluster.untilStatus(leader, ({ appliedIndex }) => appliedIndex >= target);
      await this.#inject([name, NODE_FAULTS[name]!], rng.pick([leader, ...IDS]), rng);
    }
  }

  async #injectLinkFaults(rng: Rng): Promise<void> {
    for (const fault of rng.shuffle(Object.entries(LINK_FAULTS))) {
      await sleep(rng.range(...this.#options.faultMs));
      await this.#inject(fault, rng.pick(IDS), rng);
    }
  }

  #inject([name, fault]: [string, Fault], id: string, rng: Rng): Promise<void> {
    const durationMs = rng.range(...this.#options.faultMs);
    this.#note(`${name}: ${id}, ${durationMs} ms`);
    return fault(this.#cluster, id, durationMs, rng);
  }

  #note(what: string): void {
    this.log.push(`${Math.round(performance.now())} ms: ${what}`);
  }
}

/** @throws Error with the seed and the faults, if the history is not linearizable or the cluster does not recover */
export async function runFaultRound(cluster: ProcessCluster, options: RoundOptions): Promise<void> {
  const round = new FaultRound(cluster, options);
  const report = (): string => [`NORI_SEED=${options.seed}`, ...round.log].join('\n');
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise((resolve) => (timer = setTimeout(resolve, ROUND_TIMEOUT_MS))).then(async () => {
    throw new Error(`The round did not end:\n${await cluster.describe()}`);
  });
  try {
    await Promise.race([round.run(), cluster.broken, late]);
  } catch (cause) {
    throw new Error(`${report()}\n${(cause as Error).message}`, { cause });
  } finally {
    clearTimeout(timer);
  }
  if (process.env.NORI_VERBOSE !== undefined) console.log(report());
}
