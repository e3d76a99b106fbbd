// Clients that ask for far more at once than the nodes' budgets hold, and clients that read slowly or not at all.

import http2 from 'node:http2';
import type { Process, Rng } from 'nori-testkit';
import { OPERATION_KIND } from 'norikv-protocol';
import { type NoriClient, NoriError } from '../../../../../norikv-client/src/index.js';
import { asGroupId } from '../../../../src/domain/cluster/groups.js';
import { PipelineClient, utf8 } from '../../../adapters/support/pipeline-client.js';
import { connectClient, isExpectedError, type Version } from '../../clients/requesters.js';
import { clientAddress } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';
import { because, type Feature } from '../feature.js';
import { AdmissionOracle } from './admission-oracle.js';

const VALUE_BYTES = 24 * 1024;
const PREFIX = '{large}';
const KEYS = Array.from({ length: 4 }, (_, i) => `${PREFIX}${i}`);
const CONSISTENCIES = ['lease', 'linearizable', 'stale_ok'] as const;
/** The calls in a burst of each kind. */
const BURSTS = { get: 48, scan: 6, readTxn: 12, upload: 20, increment: 80, lock: 4, transact: 4 };
const KINDS = Object.keys(BURSTS) as Kind[];
/** During the faults, and after them. */
const TIMEOUTS_MS = [300, 2000, 12_000];
const PATIENT_MS = 60_000;
const SLOW_BYTES_PER_SECOND = 50_000;

type Kind = keyof typeof BURSTS;
type Found = { readonly value: Uint8Array; readonly version: Version };

const processOf = (name: string): Process => ({ name, run: (fn) => fn(), hasEnded: false, isClient: true });
const largeValue = (number: number): string => String(number).padEnd(VALUE_BYTES);
const numberIn = (value: Uint8Array = utf8('0')): number => Number(Buffer.from(value.subarray(0, 16)).toString());

/**
 * 1. During the faults, each SDK client sends bursts of random kinds, which may fail.
 * 2. After healing, a burst of each kind starts at once. Every call must succeed.
 *
 * Slow and stalled readers run beside both. A burst has too many concurrent reads for the checker of histories, so
 * versions decide instead: no read may return an older one than was acknowledged or read before its call.
 */
export class GreedyClients {
  readonly #sim: Simulation;
  readonly #rng: Rng;
  readonly #oracle: AdmissionOracle;
  readonly #clients: NoriClient[] = [];
  readonly #pipelines: PipelineClient[] = [];
  /** The newest index that a client has seen of each key, and the index of each value. */
  readonly #newest = new Map<string, number>();
  readonly #indexes = new Map<number, number>();
  /** By the kind of call, which is also the key that it increments. */
  readonly #counters = { increment: { done: 0, unknown: 0 }, transact: { done: 0, unknown: 0 } };
  #values = 0;

  constructor(sim: Simulation, rng: Rng) {
    this.#sim = sim;
    this.#rng = rng;
    this.#oracle = new AdmissionOracle(sim);
  }

  async start(): Promise<void> {
    const { shared } = this.#sim;
    this.#clients.push(await connectClient(shared, processOf('greedy')));
    // Each of these reaches only one node, which must forward unless it leads.
    for (const nodeId of shared.nodeIds) {
      const name = `greedy-at-${nodeId}`;
      for (const other of shared.nodeIds) if (other !== nodeId) shared.net.block(name, other, 'refused');
      this.#clients.push(await connectClient(shared, processOf(name)));
    }
    for (const key of KEYS) await this.#put(this.#clients[0]!, key, PATIENT_MS);
  }

  async run(): Promise<void> {
    const rng = this.#rng;
    // A follower forwards all gets of a new stream before it learns that their values are large.
    const followers = this.#sim.nodes.filter(({ parts }) => parts?.opened.log.leaderTerm(asGroupId(0)) === undefined);
    this.#startReaders(rng.pick(followers.length > 0 ? followers : this.#sim.nodes).nodeId);
    const work = async (client: NoriClient): Promise<void> => {
      for (const kind of rng.shuffle(['get', ...rng.shuffle(KINDS).slice(0, 2)] as const)) {
        await this.#sim.pause(rng.int(1500));
        await this.#burst(kind, client, rng.pick(TIMEOUTS_MS));
      }
    };
    await Promise.all(this.#clients.map(work));
  }

  async check(): Promise<void> {
    const sim = this.#sim;
    const client = this.#clients[0]!;
    const slow = this.#startReaders(this.#rng.pick(sim.shared.nodeIds));
    await Promise.all(KINDS.map((kind) => this.#burst(kind, this.#rng.pick(this.#clients), PATIENT_MS)));
    await sim.eventually(PATIENT_MS, () => {
      const values = [...slow.rows.values()].filter(({ value }) => value?.length === VALUE_BYTES).length;
      return values === BURSTS.get / 4 ? undefined : `A slow reader has ${values} values in ${slow.rows.size} results`;
    });
    for (const [key, { done, unknown }] of Object.entries(this.#counters)) {
      const count = numberIn((await client.get(key))?.value);
      if (count >= done && count <= done + unknown) continue;
      throw new Error(`${key} is ${count} after ${done} acknowledged calls and ${unknown} with an unknown outcome`);
    }
    for (const { stream } of this.#pipelines) stream.resume();
    await this.#oracle.checkReleased();
  }

  close(): void {
    for (const client of this.#clients) void client.close();
    for (const pipeline of this.#pipelines) pipeline.destroy();
  }

  /** Starts two readers that read nothing, and one behind a slow link. @returns the slow one */
  #startReaders(nodeId: string): PipelineClient {
    this.#oracle.stalledHosts.add('stalled');
    for (let i = 0; i < 2; i++) this.#sendGets('stalled', nodeId, BURSTS.get).stream.pause();
    this.#sim.wires.limit(nodeId, 'slow', SLOW_BYTES_PER_SECOND);
    return this.#sendGets('slow', nodeId, BURSTS.get / 4);
  }

  #sendGets(name: string, nodeId: string, rows: number): PipelineClient {
    const url = new URL(`http://${clientAddress(nodeId)}`);
    const socket = this.#sim.shared.net.of(processOf(name)).connect({ host: url.hostname, port: Number(url.port) });
    const pipeline = new PipelineClient(url.href, http2.connect(url, { createConnection: () => socket }));
    const keys = Array.from({ length: rows }, () => utf8(this.#rng.pick(KEYS)));
    pipeline.send({ kinds: new Uint8Array(rows).fill(OPERATION_KIND.get), keys });
    this.#pipelines.push(pipeline);
    return pipeline;
  }

  async #burst(kind: Kind, client: NoriClient, timeoutMs: number): Promise<void> {
    const sim = this.#sim;
    const name = `${kind} of greedy client ${this.#clients.indexOf(client)}`;
    const counter = kind === 'increment' || kind === 'transact' ? this.#counters[kind] : { done: 0, unknown: 0 };
    const call = async (of: Kind): Promise<void> => {
      try {
        await this.#call(of, client, timeoutMs);
        counter.done++;
      } catch (error) {
        if (!(error instanceof NoriError)) return sim.fail(error);
        const isUnknown = error.code === 'OUTCOME_UNKNOWN';
        if (isUnknown) counter.unknown++;
        if (error.code === 'RESOURCE_EXHAUSTED') sim.count('refused as overloaded');
        if (timeoutMs < PATIENT_MS && (isUnknown || isExpectedError(error.code))) return;
        sim.fail(new Error(`A ${name} received ${error.code}: ${error.message}`, { cause: error }));
      }
    };
    sim.log(`a burst begins: ${name}, with a timeout of ${timeoutMs} ms`);
    // The followers apply this write a moment later, so a read that has lost its consistency misses it.
    if (kind === 'get') await call('upload');
    await Promise.all(Array.from({ length: BURSTS[kind] }, () => call(kind)));
    sim.log(`a burst has ended: ${name}`);
  }

  async #call(kind: Kind, client: NoriClient, timeoutMs: number): Promise<unknown> {
    const [key, other] = this.#rng.shuffle(KEYS) as [string, string];
    const consistency = kind === 'readTxn' ? 'lease' : this.#rng.pick(CONSISTENCIES);
    const before = new Map(consistency === 'stale_ok' ? [] : this.#newest);
    switch (kind) {
      case 'get':
        return this.#observe(key, await client.get(key, { consistency, timeoutMs }), before);
      case 'scan': {
        const found: Found[] = [];
        for await (const entry of client.scan({ prefix: PREFIX, consistency, timeoutMs })) found.push(entry);
        return KEYS.map((each, i) => this.#observe(each, found[i], before));
      }
      case 'readTxn': {
        const result = await client.txn({ reads: [key, other] }, { timeoutMs });
        return [key, other].map((each, i) => this.#observe(each, result.ok ? result.reads[i] : undefined, before));
      }
      case 'upload':
        return this.#put(client, key, timeoutMs);
      case 'increment':
        return client.txn({ writes: [{ type: 'increment', key: kind, by: 1 }] }, { timeoutMs });
      case 'lock':
        return (await client.lock(kind, { ttlMs: 3000, timeoutMs })).release();
      case 'transact':
        return client.transact(async (tx) => tx.put(kind, largeValue(numberIn((await tx.get(kind))?.value) + 1)), {
          timeoutMs,
        });
    }
  }

  async #put(client: NoriClient, key: string, timeoutMs: number): Promise<void> {
    const before = new Map(this.#newest);
    const value = utf8(largeValue(++this.#values));
    this.#observe(key, { value, version: (await client.put(key, value, { timeoutMs })).version }, before);
  }

  /** @param before the newest indexes at the time of the call; empty for a stale read */
  #observe(key: string, found: Found | undefined, before: ReadonlyMap<string, number>): void {
    const index = found?.version.index ?? 0;
    if (index < (before.get(key) ?? 0)) throw new Error(`${key} went back from index ${before.get(key)} to ${index}`);
    if (found === undefined) return;
    const number = numberIn(found.value);
    if (found.value.length !== VALUE_BYTES || (this.#indexes.get(number) ?? index) !== index) {
      throw new Error(`${key} has a wrong value at index ${index}`);
    }
    this.#indexes.set(number, index);
    this.#newest.set(key, Math.max(index, this.#newest.get(key) ?? 0));
  }
}

const BUDGET_BYTES = 384 * 1024;

export const greedyClients: Feature = {
  kind: 'workload',
  weight: 0.5,
  hosts: [1, 5],
  excludes: {
    largeValues: 'The budgets are scaled down to less than one such value',
    retries: "Its faults hold a client's traffic",
  },
  excludesFaults: because(
    "It holds a client's traffic, and a node may then disconnect a client that reads",
    ...['requestsStalled', 'responsesHeld', 'lateDuplicate', 'allRestarted', 'consumerStalled'],
  ),
  configure(profile) {
    Object.assign(profile.limits, {
      ...{ requestBytes: BUDGET_BYTES, responseBytes: BUDGET_BYTES, windowBytes: BUDGET_BYTES },
      ...{ watchResponseBytes: BUDGET_BYTES, peerOutboxBytes: BUDGET_BYTES },
      ...{ operations: 128, unaryCalls: 64, waiters: 512 },
    });
  },
  attach(sim, rng) {
    const greedy = new GreedyClients(sim, rng);
    sim.greedy = greedy;
    return { fill: () => greedy.start(), script: () => greedy.run(), check: () => greedy.check() };
  },
  events: {
    common: ['waited for operations', 'waited for responses', 'stalled client disconnected'],
    rare: ['waited for requests', 'refused as overloaded'],
  },
};
