import { fileURLToPath } from 'node:url';
import { runGenerator } from '../cluster/generate.mjs';
import { goClient } from '../cluster/go-programs.mjs';
import { connectionSetups } from '../cluster/peers.mjs';
import { peakResidentMibOf } from '../process-stats.mjs';
import { sum } from '../runner/compare.mjs';
import { monotonicMicros } from '../runner/profile.mjs';
import { ROOT } from '../sdks/programs.mjs';
import { WRONG } from './records.mjs';
import { CALLERS, WARMUP_COUNT, WORKLOADS } from './workloads.mjs';

const GENERATOR = fileURLToPath(new URL('./generator.mjs', import.meta.url));
/** A large young generation keeps the generator's garbage collection cheap. */
const GENERATOR_OPTIONS = ['--min-semi-space-size=16', '--max-semi-space-size=32'];
/** NoriKV's counters that the notes report, summed over the nodes. */
const COUNTERS = {
  blockReads: 'norikv_sstable_reads_total',
  compactedBytes: 'norikv_lsm_compaction_written_bytes_total',
  warmedBytes: 'norikv_lsm_page_cache_warmed_bytes_total',
  stalls: 'norikv_lsm_stalls_total',
};

/** etcd's connections until the trials have run. */
const FIRST_SETUP = { clients: 3, toLeader: true };
const TRIAL_WORKLOADS = {
  put: { ...WORKLOADS.get, shares: { update: 1 } },
  get: WORKLOADS.get,
  scan: WORKLOADS.scan,
};

const cpuMicrosOf = (percent, perSecond) => (percent * 1e4) / perSecond;

/** Tracks how many records the store holds, and adds CPU and memory usage to each job's result. */
class Session {
  /** The number of records from `load`. */
  loaded = 0;
  /** The same, plus the inserts of workloads. */
  records = 0;

  constructor(cluster, plan) {
    this.cluster = cluster;
    this.plan = plan;
  }

  /** Inserts records until the store holds `records`. */
  async load(records) {
    const result = await this.run({ task: 'load', from: this.records, records, callers: CALLERS, like: 'put' });
    this.loaded = records;
    return result;
  }

  /** Runs a timed workload. */
  mix(workload) {
    const { warmupS, durationS } = this.plan;
    const timing = {
      warmupCount: WARMUP_COUNT,
      warmupMs: Math.ceil(warmupS * 1000),
      durationMs: Math.ceil(durationS * 1000),
    };
    return this.run({ task: 'mix', ...timing, ...workload });
  }

  async run(job) {
    const { servers } = this.cluster;
    const command = await this.commandOf({ loaded: this.loaded, records: this.records, ...job });
    const before = await this.counters();
    let fromMicros;
    const result = await runGenerator(command, servers, () => {
      fromMicros = monotonicMicros();
    });
    const after = await this.counters();
    this.records = result.records;
    const wrong = Object.keys(result.errors).filter((name) => name.startsWith(WRONG));
    if (wrong.length > 0) throw new Error(`reads returned wrong data: ${wrong.join(', ')}`);
    return {
      ...result,
      ...Object.fromEntries(Object.keys(after).map((name) => [name, after[name] - before[name]])),
      leaders: await this.cluster.leaderShares?.().catch(() => undefined),
      windows: [[fromMicros, fromMicros + result.seconds * 1e6]],
      serverCpuMicros: cpuMicrosOf(sum(result.serverCpu), result.perSecond),
      generatorCpuMicros: cpuMicrosOf(result.generatorCpu, result.perSecond),
      peakResidentMib: Math.max(...servers.map(({ pid }) => peakResidentMibOf(pid))),
    };
  }

  async counters() {
    return {};
  }

  /** Finds the fastest client setup. NoriKV's client has nothing to choose. */
  async tune() {}
}

class NoriSession extends Session {
  async commandOf(job) {
    const {
      plan,
      cluster: { endpoints },
    } = this;
    const isInGo = ['load', 'mix'].includes(job.task) && !plan.nodeClient;
    if (isInGo)
      return [await goClient(), JSON.stringify({ ...job, task: `ycsb-${job.task}`, driver: 'sdk', endpoints })];
    return [
      process.execPath,
      ...GENERATOR_OPTIONS,
      GENERATOR,
      JSON.stringify({ ...job, root: plan.root ?? ROOT, endpoints }),
    ];
  }

  /** A node that is too busy to respond only costs the notes their counters. */
  counters() {
    return this.cluster.sumMetrics(COUNTERS).catch(() => ({}));
  }
}

class EtcdSession extends Session {
  /** The connection setup for each kind of traffic. */
  #setups = {};

  async commandOf({ like, setup = this.#setups[like] ?? FIRST_SETUP, ...job }) {
    const { cluster } = this;
    await cluster.settle();
    const endpoints = setup.toLeader ? [await cluster.leaderEndpoint()] : cluster.endpoints;
    return [await goClient(), JSON.stringify({ ...job, task: `ycsb-${job.task}`, clients: setup.clients, endpoints })];
  }

  async run(job) {
    return { ...(await super.run(job)), ...(job.setup ?? this.#setups[job.like]) };
  }

  /** Tries several connection counts, to the leader and spread over all members, once for each kind of traffic. */
  async tune(like) {
    if (like in this.#setups) return;
    const setups = connectionSetups(this.cluster.servers.length);
    const trial = { ...TRIAL_WORKLOADS[like], warmupMs: 200, durationMs: Math.ceil(this.plan.durationS * 300) };
    const rates = [];
    for (const setup of setups) rates.push((await this.mix({ ...trial, setup })).perSecond);
    this.#setups[like] = setups[rates.indexOf(Math.max(...rates))];
  }
}

/** @type {(variant: string, cluster: any, plan: import('../runner/rows.mjs').Plan) => Session} */
export const newSession = (variant, cluster, plan) => {
  if (variant === 'etcd') return new EtcdSession(cluster, plan);
  return new NoriSession(cluster, { ...plan, root: (variant === 'other' && plan.other.root) || plan.root });
};
