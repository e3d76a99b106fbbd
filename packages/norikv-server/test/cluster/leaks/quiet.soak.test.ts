// Real nodes with default settings under a light, steady load. ../README.md describes the run and its report.
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { Rng, seedFromEnv, sleep } from 'nori-testkit';
import { expect, test } from 'vitest';
import { norikv } from '../../cli/norikv.js';
import { ServerCluster } from '../server-cluster.js';
import { keptForWrites } from './expect-no-leak.js';
import { type Census, gains, probeProcesses } from './memory-probe.js';
import { QuietWriter } from './quiet-writer.js';
import { describeSample, type Sample, trendsOf } from './trends.js';
import { TIMEOUT_MS, Visitor } from './visitor.js';

const RUN_MS = Number(process.env.NORI_SOAK_MINUTES ?? 1) * 60_000;
/** The sizes of the clusters, which run side by side. */
const NODES = (process.env.NORI_SOAK_NODES ?? '1,3').split(',').map(Number);
/** At most 15 minutes, by which the nodes have begun to evict the sessions of former clients. */
const WARM_UP_MS = Math.min(RUN_MS / 3, 15 * 60_000);
const SAMPLE_INTERVAL_MS = Math.max(RUN_MS / 120, Math.min(RUN_MS / 12, 10_000));
const SAMPLES_MIN = 5;
const REPORT_INTERVAL_MS = Math.min(RUN_MS / 6, 5 * 60_000);
const WRITE_INTERVAL_MS = 100;
const VISIT_INTERVAL_MS = 500;
const SCRAPE_INTERVAL_MS = 15_000;
const FAILURES_IN_A_ROW_MAX = 3;
/** Smaller gains may be objects that a node creates for each group on its first use. */
const OBJECTS_GAINED_MIN = 300;

const bytesBelow = (dir: string): number =>
  readdirSync(dir, { recursive: true }).reduce(
    (sum, name) => sum + (statSync(join(dir, name), { throwIfNoEntry: false })?.size ?? 0),
    0,
  );

class QuietRun {
  readonly #cluster: ServerCluster;
  readonly #probe: ReturnType<typeof probeProcesses>;
  readonly #writer = new QuietWriter(new Rng(seedFromEnv()));
  readonly #actions = new Set<Promise<unknown>>();
  readonly #failuresInARow = new Map<string, number>();
  #startMs = performance.now();
  #censuses = 0;
  #visits = 0;
  #isOver = false;

  constructor(cluster: ServerCluster, probe: ReturnType<typeof probeProcesses>) {
    this.#cluster = cluster;
    this.#probe = probe;
  }

  /** Returns the leaks that it has found. */
  async run(): Promise<string[]> {
    const cluster = this.#cluster;
    const db = await cluster.client({ timeoutMs: TIMEOUT_MS });
    const visitors = await Promise.all(cluster.numbers.map((number) => Visitor.connect(cluster, number)));
    const visits = visitors.flatMap((visitor) => Object.entries({ ...visitor.reads, ...visitor.writes }));
    // The first visit of each kind loads modules, which a short run would mistake for a leak.
    await Promise.all(
      visitors.map(async ({ reads, writes }) => {
        for (const visit of Object.entries({ ...reads, ...writes })) await this.#attempt(...visit);
      }),
    );
    this.#startMs = performance.now();
    const scrape = () => Promise.all(visitors.flatMap(({ reads }) => [reads.probes(), reads.metrics()]));
    const load = Promise.all([
      this.#every(WRITE_INTERVAL_MS, () => this.#writer.write(db)),
      this.#every(VISIT_INTERVAL_MS, () => this.#attempt(...visits[this.#visits++ % visits.length])),
      this.#every(SCRAPE_INTERVAL_MS, () => this.#attempt('scrape', scrape)),
    ]);
    try {
      const watching = Promise.all(cluster.numbers.map((number) => this.#watch(number, visits.length)));
      const leaks = await Promise.race([watching, load]);
      this.#isOver = true;
      await load;
      await this.#crashAndCheck();
      return leaks.flat();
    } catch (cause) {
      throw new Error(`${cause}\n${cluster.logs()}`, { cause });
    } finally {
      this.#isOver = true;
      await Promise.all(visitors.map((visitor) => visitor.close()));
    }
  }

  get #elapsedMs(): number {
    return performance.now() - this.#startMs;
  }

  #print(text: string): void {
    const size = this.#cluster.numbers.length;
    process.stdout.write(`${(this.#elapsedMs / 60_000).toFixed(1).padStart(6)} min, cluster of ${size}: ${text}\n`);
  }

  /** Short enough to notice the end of a census or of the run. */
  #pauseMs(dueMs: number): number {
    return this.#censuses > 0 ? WRITE_INTERVAL_MS : Math.max(0, Math.min(dueMs - this.#elapsedMs, WRITE_INTERVAL_MS));
  }

  async #every(intervalMs: number, action: () => Promise<unknown>): Promise<void> {
    for (let dueMs = 0; !this.#isOver; await sleep(this.#pauseMs(dueMs))) {
      if (this.#elapsedMs < dueMs || this.#censuses > 0) continue;
      dueMs = Math.max(dueMs + intervalMs, this.#elapsedMs);
      const running = action();
      this.#actions.add(running);
      await running.finally(() => this.#actions.delete(running));
    }
  }

  /** A busy machine may fail a visit, which says nothing about leaks. A kind that keeps failing ends the run. */
  async #attempt(name: string, visit: () => Promise<unknown>): Promise<void> {
    try {
      await visit();
      this.#failuresInARow.delete(name);
    } catch (cause) {
      const failures = (this.#failuresInARow.get(name) ?? 0) + 1;
      if (failures > FAILURES_IN_A_ROW_MAX) throw new Error(`The visit "${name}" keeps failing`, { cause });
      this.#failuresInARow.set(name, failures);
      this.#print(`the visit "${name}" failed: ${cause}`);
    }
  }

  /** Suspends the load, because a census blocks the node for about a second, and would count the calls in flight. */
  async #census(pid: number): Promise<Census> {
    this.#censuses++;
    await Promise.allSettled(this.#actions);
    return this.#probe.census(pid).finally(() => this.#censuses--);
  }

  /** Samples a node until the end of the run, and returns its leaks. */
  async #watch(number: number, visitsPerRound: number): Promise<string[]> {
    const { pid } = this.#cluster.node(number);
    const store = join(this.#cluster.dir, `n${number}`, 'store-0');
    const samples: Sample[] = [];
    const printTrends = () => this.#print([`n${number}`, ...trendsOf(samples).map(({ text }) => text)].join('\n    '));
    let start: { census: Census; visits: number } | undefined;
    // The nodes take turns, so that their pauses do not coincide.
    await sleep(((number - 1) * SAMPLE_INTERVAL_MS) / this.#cluster.numbers.length);
    for (let reportMs = 0; this.#elapsedMs < RUN_MS || samples.length < SAMPLES_MIN; await sleep(SAMPLE_INTERVAL_MS)) {
      if (this.#elapsedMs >= WARM_UP_MS) start ??= { census: await this.#census(pid), visits: this.#visits };
      const disk = { tables: bytesBelow(join(store, 'tables')), log: bytesBelow(join(store, 'raft')) };
      const sample = { ...(await this.#probe.usage(pid)), ...disk, hours: this.#elapsedMs / 3_600_000 };
      if (start !== undefined) samples.push(sample);
      if (this.#elapsedMs < reportMs) continue;
      reportMs = this.#elapsedMs + REPORT_INTERVAL_MS;
      this.#print(`n${number} ${start === undefined ? '(warm-up) ' : ''}${describeSample(sample)}`);
    }
    printTrends();
    // A leak of a few bytes per call hides in the heap's slope, but not in the number of objects.
    const rounds = (this.#visits - start.visits) / visitsPerRound;
    const [census, least] = [await this.#census(pid), Math.max(OBJECTS_GAINED_MIN, 0.75 * rounds)];
    const gained = (allowed?: Census) =>
      gains(start.census, census, least, allowed).map(([name, gain]) => `${gain} ${name}`);
    this.#print(`n${number} gained ${gained().join(', ') || `fewer than ${Math.ceil(least)} objects of any class`}`);
    const leaks = [
      ...trendsOf(samples).flatMap(({ isLeak, text }) => (isLeak ? text : [])),
      ...gained(keptForWrites(rounds * this.#cluster.numbers.length)),
    ];
    return leaks.map((leak) => `n${number} of ${this.#cluster.numbers.length}: ${leak}`);
  }

  async #crashAndCheck(): Promise<void> {
    const cluster = this.#cluster;
    this.#print(`killing all nodes after ${this.#writer.writes} writes and ${this.#visits} visits`);
    await Promise.all(cluster.numbers.map((number) => cluster.kill(number)));
    const killedMs = this.#elapsedMs;
    await Promise.all(cluster.numbers.map((number) => cluster.startNode(number)));
    const seconds = ((this.#elapsedMs - killedMs) / 1000).toFixed(1);
    const keys = await this.#writer.check(await cluster.client({ timeoutMs: TIMEOUT_MS }));
    const { code, text, stderr } = await norikv(['check'], { env: cluster.commandEnv });
    expect(code, text + stderr).toBe(0);
    this.#print(`restarted in ${seconds} s, with all ${keys} keys and equal replicas`);
  }
}

test('quiet nodes leak no memory, descriptors or disk, and survive a crash', {
  timeout: RUN_MS * 1.1 + 600_000,
}, async () => {
  const probe = probeProcesses();
  const clusters: ServerCluster[] = [];
  for (const nodes of NODES) clusters.push(await ServerCluster.start({ nodes, plain: true }));
  const leaks = await Promise.all(clusters.map((cluster) => new QuietRun(cluster, probe).run()));
  expect(leaks.flat()).toEqual([]);
});
