// The servers of one store during a `ycsb` run, and the jobs that run on them.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { runGenerator } from '../cluster/generate.mjs';
import { goClient } from '../cluster/go-programs.mjs';
import { openNori } from '../cluster/nori-cluster.mjs';
import { connectionSetups, openEtcd } from '../cluster/peers.mjs';
import { cpuMicrosOf } from '../compare.mjs';
import { peakResidentMibOf } from '../process-stats.mjs';
import { syncDisks } from '../storage/children.mjs';
import { inEmptyDirectory } from '../storage/directories.mjs';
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
const TRIAL = { warmupMs: 300, durationMs: 1500 };
const TRIAL_WORKLOADS = {
  put: { ...WORKLOADS.get, shares: { update: 1 } },
  get: WORKLOADS.get,
  scan: WORKLOADS.scan,
};

const sum = (values) => values.reduce((total, value) => total + value, 0);
export const monotonicMicros = () => Number(process.hrtime.bigint() / 1000n);

/** Tracks how many records the store holds, and adds CPU and memory usage to each job's result. */
export class Session {
  /** The number of records from `load`. */
  loaded = 0;
  /** The same, plus the inserts of workloads. */
  records = 0;
  /** The generator of the latest measurement. */
  #generator;

  constructor(cluster, plan) {
    this.cluster = cluster;
    this.plan = plan;
  }

  /** Inserts records until the store holds `records`. */
  async load(records, row) {
    const result = await this.run({ task: 'load', from: this.records, records, callers: CALLERS, like: 'put' }, row);
    this.loaded = records;
    return result;
  }

  /** Runs a timed workload. */
  mix(workload, row) {
    const { warmupS, durationS } = this.plan;
    const timing = { warmupCount: WARMUP_COUNT, warmupMs: warmupS * 1000, durationMs: durationS * 1000 };
    return this.run({ task: 'mix', ...timing, ...workload }, row);
  }

  /** Sends a signal to the servers, and to the generator once it is measuring. */
  signal(name) {
    for (const each of [...this.cluster.servers, this.#generator]) each?.child.kill(name);
  }

  /** @param row the table row that the job measures */
  async run(job, row) {
    const { servers } = this.cluster;
    const command = await this.commandOf({ loaded: this.loaded, records: this.records, ...job }, row);
    const before = await this.counters();
    let fromMicros;
    const result = await runGenerator(command, servers, (generator) => {
      this.#generator = generator;
      fromMicros = monotonicMicros();
    });
    const after = await this.counters();
    this.records = result.records;
    return {
      ...result,
      ...Object.fromEntries(Object.keys(after).map((name) => [name, after[name] - before[name]])),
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

const profilerOptions = ({ profiles }, name) => ['--cpu-prof', `--cpu-prof-dir=${join(profiles, name)}`];

class NoriSession extends Session {
  commandOf(job, row) {
    const { plan, cluster } = this;
    const profiler = row !== undefined && row === plan.profiledRow ? profilerOptions(plan, 'generator') : [];
    const argument = JSON.stringify({ ...job, root: plan.root, endpoints: cluster.endpoints });
    return [process.execPath, ...GENERATOR_OPTIONS, ...profiler, GENERATOR, argument];
  }

  /** A node that is too busy to respond only costs the notes their counters. */
  counters() {
    return this.cluster.sumMetrics(COUNTERS).catch(() => ({}));
  }
}

class EtcdSession extends Session {
  /** The connection setup for each kind of traffic. */
  #setups = { put: FIRST_SETUP };

  async commandOf({ like, setup = this.#setups[like], ...job }) {
    const { cluster } = this;
    await cluster.settle();
    const endpoints = setup.toLeader ? [await cluster.leaderEndpoint()] : cluster.endpoints;
    return [await goClient(), JSON.stringify({ ...job, task: `ycsb-${job.task}`, clients: setup.clients, endpoints })];
  }

  async run(job, row) {
    return { ...(await super.run(job, row)), ...(job.setup ?? this.#setups[job.like]) };
  }

  /** Tries several connection counts, to the leader and spread over all members, for each kind of traffic. */
  async tune(say) {
    const setups = connectionSetups(this.cluster.servers.length);
    for (const [like, workload] of Object.entries(TRIAL_WORKLOADS)) {
      const rates = [];
      for (const setup of setups) rates.push((await this.mix({ ...workload, ...TRIAL, setup })).perSecond);
      this.#setups[like] = setups[rates.indexOf(Math.max(...rates))];
      const texts = setups.map(
        ({ clients, toLeader }, at) => `${clients} to ${toLeader ? 'the leader' : 'all'} ${rates[at].toFixed(0)}/s`,
      );
      say(`etcd, connections for ${like}: ${texts.join(', ')}`);
    }
  }
}

/**
 * Runs `use(session)` on fresh servers with empty directories.
 * @param options `nodes`, and for NoriKV further `flags` and `env`
 */
export const withSession = (store, plan, { nodes, flags, env }, use) =>
  inEmptyDirectory(store, async (dir) => {
    mkdirSync(dir, { recursive: true });
    syncDisks();
    const servers = [];
    const isProfiled = plan.profiledRow !== undefined;
    try {
      if (store === 'etcd') return await use(new EtcdSession(await openEtcd({ nodes, dir, servers }), plan));
      const execArgv = (name) => (isProfiled ? profilerOptions(plan, name) : []);
      const all = { ...plan.nodeFlags, ...flags };
      const root = store === 'previous' ? plan.previous : plan.root;
      const options = { nodes, dir, servers, root, execArgv, flags: Object.entries(all).flat(), env };
      return await use(new NoriSession(await openNori(options), { ...plan, root }));
    } finally {
      // Under a profiler, the servers need a clean exit to write their profiles.
      await Promise.all(servers.map((server) => server.end(isProfiled ? 'SIGTERM' : 'SIGKILL')));
    }
  });
