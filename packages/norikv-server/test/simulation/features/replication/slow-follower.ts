// Scenarios in which one node takes entries more slowly than the majority commits them, and their oracles.
// All sizes here, and the size limits of the nodes, are 1/128 of real ones: a link of 16 KiB/s stands for 2 MiB/s.

import type { Rng } from 'nori-testkit';
import type { Version } from '../../clients/requesters.js';
import { ReceivedEntries } from '../../cluster/received-entries.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';
import type { Feature } from '../feature.js';
import { LARGE_COPY_SCENARIOS } from './large-copies.js';

const SIZE_DIVISOR = 128;
const KIB = 1024;
/** The log may take a quarter of it for followers that are behind. */
const DISK_BYTES = 4096 * KIB;
/** That quarter, plus what the tables do not hold yet and what is written between two compactions. */
const LOG_BYTES_MAX = 0.45 * DISK_BYTES;
const KEYS = 48;
const VALUE_BYTES = 3 * KIB;
const WRITERS = 8;
/** A node that has just become ready holds every write that was acknowledged this long ago. */
const READY_LAG_MS_MAX = 4_000;
/** The same for a node that was ready before: it notices its lag after some seconds. */
const RUNNING_LAG_MS_MAX = 10_000;
/** Half the capacity of the bulk queue. A full queue drops appends. */
const QUEUED_BYTES_MAX = 256 * KIB;
const DUPLICATE_SHARE_MAX = 0.05;
/** What a leader change or a reconnect may send again, however little was sent before. */
const DUPLICATE_SLACK_BYTES = 24 * KIB;
const POLL_MS = 100;

const isOlder = (one: Version, other: Version): boolean => one.index < other.index;

/** Writers that overwrite a fixed set of keys at a given rate, or more slowly if the cluster makes them wait. */
class Load {
  readonly keys = Array.from({ length: KEYS }, (_, i) => `{load ${i}}`);
  readonly acknowledged: { readonly key: string; readonly version: Version; readonly atMs: number }[] = [];
  readonly #sim: Simulation;
  readonly #rng: Rng;
  /** Values are cut from it. It does not compress, so snapshots are as large as the data. */
  readonly #noise: string;
  #running: Promise<unknown> | undefined;
  #isStopped = false;

  constructor(sim: Simulation, rng: Rng) {
    this.#sim = sim;
    this.#rng = rng;
    this.#noise = Buffer.from(rng.bytes(64 * KIB)).toString('base64');
  }

  #put(key: string) {
    const from = this.#rng.int(this.#noise.length - VALUE_BYTES);
    return { kind: 'put', key, value: this.#noise.slice(from, from + VALUE_BYTES) } as const;
  }

  /** Writes each key once, and so to every group. */
  async fill(keys = this.keys): Promise<void> {
    const caller = this.#sim.newCaller('forwarded');
    for (const key of keys) await caller.sendUntilDone(this.#put(key));
  }

  start(bytesPerSecond: number, keys = this.keys): void {
    const sim = this.#sim;
    const intervalMs = (1000 * WRITERS * VALUE_BYTES) / bytesPerSecond;
    const write = async (): Promise<void> => {
      const caller = sim.newCaller('plain');
      while (!this.#isStopped) {
        const interval = sim.pause(intervalMs * (0.5 + this.#rng.next()));
        const request = this.#put(this.#rng.pick(keys));
        const result = await caller.send(request);
        const atMs = sim.clock.monotonic();
        if (result.kind === 'written') this.acknowledged.push({ key: request.key, version: result.version, atMs });
        await interval;
      }
    };
    this.#running = Promise.all(Array.from({ length: WRITERS }, write));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  bytesPerSecondSince(sinceMs: number): number {
    const writes = this.acknowledged.filter(({ atMs }) => atMs >= sinceMs).length;
    return (1000 * writes * VALUE_BYTES) / (this.#sim.clock.monotonic() - sinceMs);
  }
}

/** One slow node, the load, and the oracles that hold in all scenarios. */
class Stage {
  readonly sim: Simulation;
  readonly load: Load;
  readonly slow: SimulatedNode;
  readonly #received = new ReceivedEntries();

  constructor(sim: Simulation, rng: Rng) {
    this.sim = sim;
    this.load = new Load(sim, rng.fork());
    this.slow = rng.pick(sim.nodes);
  }

  get healthy(): SimulatedNode[] {
    return this.sim.nodes.filter((node) => node !== this.slow);
  }

  /** Limits each connection to the slow node. */
  limit(bytesPerSecond: number): void {
    this.sim.log(`connections to ${this.slow.nodeId} carry ${bytesPerSecond} bytes/s`);
    for (const { nodeId } of this.healthy) this.sim.wires.limit(nodeId, this.slow.nodeId, bytesPerSecond);
    this.slow.onFrame = (frame) => this.#received.add(frame);
  }

  /** Lets `ms` pass, or less if `isDone` returns true before. @returns whether it did */
  async run(ms: number, isDone: () => boolean | Promise<boolean> = () => false): Promise<boolean> {
    for (let passedMs = 0; passedMs < ms; passedMs += POLL_MS) {
      await this.sim.pause(POLL_MS);
      if (passedMs % 1000 === 0) await this.#check();
      if (passedMs % 5000 === 0) this.#log();
      if (await isDone()) return true;
    }
    return false;
  }

  async #check(): Promise<void> {
    const lagMs = this.slow.service?.status().ready ? Math.round(await this.lagMs()) : 0;
    if (lagMs > RUNNING_LAG_MS_MAX) throw new Error(`${this.slow.nodeId} is still ready, and ${lagMs} ms behind`);
    for (const node of this.healthy) {
      const { bytes } = node.service!.status().log;
      if (bytes > LOG_BYTES_MAX) throw new Error(`The log of ${node.nodeId} has grown to ${bytes} bytes`);
      const queued = node.queuedBytes(this.slow.nodeId);
      if (queued > QUEUED_BYTES_MAX) throw new Error(`${node.nodeId} has queued ${queued} bytes for a slow link`);
    }
    const { bytes, duplicateBytes } = this.#received;
    if (duplicateBytes > DUPLICATE_SLACK_BYTES + DUPLICATE_SHARE_MAX * bytes) {
      throw new Error(`${duplicateBytes} of ${bytes} entry bytes sent to ${this.slow.nodeId} were duplicates`);
    }
  }

  #log(): void {
    const logs = this.healthy.map(({ service }) => service!.status().log.bytes);
    const { bytes, duplicateBytes } = this.#received;
    this.sim.log(
      `${this.load.acknowledged.length} writes, logs of ${logs.join(' and ')} bytes; ${this.slow.nodeId} received ` +
        `${bytes} entry bytes, ${duplicateBytes} of them twice, and ${this.slow.snapshotsInstalled} snapshots`,
    );
  }

  /** The age of the oldest acknowledged write that the slow node lacks; 0 if it lacks none. */
  async lagMs(): Promise<number> {
    const held = new Map<string, Version | undefined>();
    for (const key of this.load.keys) held.set(key, await this.slow.versionOf(key));
    const missing = this.load.acknowledged.find(({ key, version }) =>
      isOlder(held.get(key) ?? { term: 0, index: 0 }, version),
    );
    return missing === undefined ? 0 : this.sim.clock.monotonic() - missing.atMs;
  }

  /** Starts the slow node, which must become ready within `ms`, and not before it has caught up. */
  async restart(ms: number): Promise<void> {
    const { nodeId } = this.slow;
    this.sim.log(`${nodeId} returns`);
    await this.sim.restart(this.slow);
    if (!(await this.run(ms, () => this.slow.service!.status().ready))) {
      throw new Error(`${nodeId} is not ready ${ms} ms after its start, and is ${await this.lagMs()} ms behind`);
    }
    const lagMs = Math.round(await this.lagMs());
    this.sim.log(`${nodeId} is ready, ${lagMs} ms behind`);
    if (lagMs > READY_LAG_MS_MAX) throw new Error(`${nodeId} reports ready while it is ${lagMs} ms behind`);
  }

  async catchUp(ms: number): Promise<void> {
    let polls = 0;
    if (await this.run(ms, async () => ++polls % 10 === 0 && (await this.lagMs()) < 1000)) return;
    throw new Error(`${this.slow.nodeId} has not caught up within ${ms} ms: it is ${await this.lagMs()} ms behind`);
  }
}

const SLOW_FOLLOWER_SCENARIOS = {
  /** The load is far above what the link carries, even at the floor of write pacing. The link stays slow afterwards. */
  overloaded: async (stage: Stage, rng: Rng): Promise<void> => {
    const linkRate = rng.range(6, 10) * KIB;
    stage.limit(linkRate);
    stage.load.start(rng.range(200, 260) * KIB);
    await stage.run(rng.range(2000, 4000));
    // The leaders must then probe for the follower's position over the slow link.
    stage.sim.log(`${stage.slow.nodeId} loses its connections`);
    for (const { nodeId } of stage.healthy) stage.sim.disconnect(nodeId, stage.slow.nodeId);
    await stage.run(60_000, () => stage.load.acknowledged.length * VALUE_BYTES > 0.7 * DISK_BYTES);
    await stage.load.stop();
    stage.sim.log('the load has ended');
    // The whole log and a snapshot of each group, over the connection of one leader.
    await stage.catchUp(Math.round((1000 * (LOG_BYTES_MAX + KEYS * VALUE_BYTES)) / linkRate));
  },

  /** A node returns over links that carry less than the load: only write pacing lets it catch up. */
  returning: async (stage: Stage, rng: Rng): Promise<void> => {
    const loadRate = rng.range(60, 80) * KIB;
    stage.load.start(loadRate);
    await stage.run(1000);
    stage.sim.log(`${stage.slow.nodeId} is killed`);
    stage.slow.kill(rng.chance(0.5));
    await stage.run(3000);
    const isPaced = () => stage.healthy.some((node) => node.metric('kv_pacing_peers') > 0);
    if (await stage.run(rng.range(4000, 7000), isPaced)) throw new Error('Writes are paced for a node that is down');
    stage.limit(Math.round(0.45 * loadRate));
    const returnedMs = stage.sim.clock.monotonic();
    await stage.restart(90_000);
    const share = stage.load.bytesPerSecondSince(returnedMs) / loadRate;
    if (share < 0.2) throw new Error(`Writes fell to ${share.toFixed(2)} of their rate while a node caught up`);
    await stage.load.stop();
  },

  /** A node returns after the log was cut, and installs slowly: one snapshot of each group must be enough. */
  rebuilt: async (stage: Stage, rng: Rng): Promise<void> => {
    const { sim, slow } = stage;
    sim.log(`${slow.nodeId} is killed`);
    slow.kill(false);
    await stage.run(sim.profile.settings.replaceAfterMs);
    await stage.load.fill();
    // Leaders cut their logs only behind their tables, and the load is too light to fill a memtable often.
    let isFlushing = true;
    void (async () => {
      for (; isFlushing && !sim.isOver; await sim.pause(1500)) for (const node of stage.healthy) void node.flush();
    })();
    await stage.run(13_000);
    stage.load.start(rng.range(5, 6) * KIB);
    stage.limit(rng.range(7, 9) * KIB);
    slow.delaySyncs(rng.range(20, 50));
    await stage.restart(120_000);
    // Pacing has ended, and the slowest link carries no more than the full load.
    stage.limit(12 * KIB);
    await stage.catchUp(60_000);
    isFlushing = false;
    slow.delaySyncs(0);
    await stage.load.stop();
    const count = slow.snapshotsInstalled;
    if (count === 0) throw new Error('The scenario is ineffective: no snapshot was needed');
    if (count > sim.groups) throw new Error(`${slow.nodeId} needed ${count} snapshots for ${sim.groups} groups`);
  },
};

/** The seed picks one of the scenarios. */
const scripted = (scenarios, configure: Feature['configure']): Feature => ({
  kind: 'script',
  weight: 0.2,
  hosts: [3, 3],
  excludes: { smallTables: 'Its limits on bytes assume the default sizes of tables' },
  configure(profile, rng) {
    profile.choices.scenario = rng.pick(Object.keys(scenarios));
    Object.assign(profile.settings, { replaceAfterMs: 30_000, memtableBytes: 64 * KIB, logSegmentBytes: 16 * KIB });
    Object.assign(profile, { sizeDivisor: SIZE_DIVISOR, diskBytes: DISK_BYTES, historyBytes: [0], checksHealth: true });
    Object.assign(profile, { writers: [profile.writers[0]], restMs: 500, paddingMax: 1, insertShare: 0 });
    configure(profile, rng);
  },
  attach: (sim, rng) => ({
    async script() {
      const stage = new Stage(sim, rng);
      await stage.load.fill();
      await sim.converge(stage.load.keys);
      await scenarios[sim.profile.choices.scenario](stage, rng);
    },
  }),
});

export const slowFollowers: Feature = {
  ...scripted(SLOW_FOLLOWER_SCENARIOS, ({ choices, settings }) => {
    if (choices.scenario === 'rebuilt') settings.replaceAfterMs = 2000;
  }),
  groups: [8, 8],
};

export const largeCopies: Feature = {
  ...scripted(LARGE_COPY_SCENARIOS, (profile, rng) => {
    const { choices, groups, settings } = profile;
    profile.keptBytesMax = 96 * KIB;
    profile.groups = groups > 1 ? 6 : 1;
    settings.leaderPlacement = groups > 1 ? rng.pick(['spread', 'gather']) : 'gather';
    settings.pacingFloorPercent = choices.scenario === 'hopeless' ? 75 : 25;
    settings.snapshotBytesPerSecond = 20 * KIB;
  }),
  groups: [1, 6],
};
