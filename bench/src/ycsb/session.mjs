import { connect, fastestClient, measureWindow } from '../sdks/rounds.mjs';
import { CALLERS, WARMUP_COUNT, WORKLOADS } from './workloads.mjs';

/** @typedef {import('../runner/rows.mjs').Plan} Plan */

/** NoriKV's counters that the notes report, summed over the nodes. */
const COUNTERS = {
  blockReads: 'norikv_sstable_reads_total',
  compactedBytes: 'norikv_lsm_compaction_written_bytes_total',
  warmedBytes: 'norikv_lsm_page_cache_warmed_bytes_total',
  stalls: 'norikv_lsm_stalls_total',
};
/** The arguments of a generator that its YCSB jobs do not use. */
const UNUSED = { callers: 1, keys: 1, valueBytes: 1 };
const TRIALS = { put: { ...WORKLOADS.get, shares: { update: 1 } }, get: WORKLOADS.get, scan: WORKLOADS.scan };

/** Tracks how many records a store holds, and keeps a generator for each kind of traffic. */
export class Session {
  /** The number of records from `load`. */
  loaded = 0;
  /** The same, plus the inserts of workloads. */
  records = 0;
  #generators = {};

  /** @param {any} cluster @param {Plan} plan */
  constructor(cluster, plan) {
    this.cluster = cluster;
    this.plan = plan;
  }

  /** @param {number} records the store holds this many afterwards */
  async load(records) {
    const result = await this.#run('ycsb-load', 0, { from: this.records, records, callers: CALLERS, like: 'put' });
    this.loaded = this.records = records;
    return result;
  }

  /** @param {any} workload @param {number} [ms] */
  async mix(workload, ms = this.plan.durationS * 1000) {
    const result = await this.#run('ycsb-mix', ms, workload);
    this.records = result.records;
    return result;
  }

  /** @param {any} workload */
  warmUp(workload) {
    const count = workload.warmupCount ?? WARMUP_COUNT;
    return this.mix({ ...workload, perSecond: 0, count }, this.plan.warmupS * 1000);
  }

  /** @param {string} like Finds the fastest connections of etcd's client for this kind of traffic, once. */
  async tune(like) {
    const { cluster, plan, loaded, records } = this;
    if (!('leaderEndpoint' in cluster) || like in this.#generators) return;
    const sizes = { ...UNUSED, windowMs: plan.durationS * 1000 };
    const trial = { ...TRIALS[like], loaded, records };
    this.#generators[like] = await fastestClient(cluster, sizes, 'etcd', 'ycsb-mix', trial);
  }

  /** Stops the generators. */
  async end() {
    await Promise.all(Object.values(this.#generators).map((generator) => generator.end()));
  }

  async #run(task, ms, job) {
    const { cluster, loaded, records } = this;
    const generator = this.#generators[job.like] ?? (this.#generators.any ??= await connect(cluster, UNUSED));
    // A node that is too busy to respond only costs the notes their counters.
    const counters = async () => (await cluster.sumMetrics?.(COUNTERS).catch(() => undefined)) ?? {};
    const before = await counters();
    const result = await measureWindow(cluster, generator, task, ms, { loaded, records, ...job });
    const counted = Object.entries(await counters()).map(([name, after]) => [name, after - before[name]]);
    return { ...result, ...Object.fromEntries(counted), errors: result.failed > 0 ? { failed: result.failed } : {} };
  }
}
