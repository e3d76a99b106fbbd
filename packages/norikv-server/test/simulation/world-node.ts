// A node of the world: what `norikv start` runs, on a disk in memory, with connections over the world's wires. Only its HTTP port is missing, and
// its gossip is simulated.
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import type { MetricRegistry } from 'nori-observe';
import { TcpTransport } from 'nori-raft/tcp-transport';
import type { Rng, VirtualClock } from 'nori-testkit';
import type { KeyHasher } from 'norikv-protocol';
import { Readiness } from '../../src/adapters/requests/readiness.js';
import { ClientPort } from '../../src/adapters/rpc/client-port.js';
import { RequestMetrics } from '../../src/adapters/telemetry/request-metrics.js';
import { formatAddress } from '../../src/config/address.js';
import type { NodeConfig } from '../../src/config/node-config.js';
import type { NodeError } from '../../src/domain/node-error.js';
import { type RunningNode, startNodeOn } from '../../src/node.js';
import type { Departure, KvNode, ResultSink } from '../../src/ports/kv.js';
import { type Logger, silentLogger } from '../../src/ports/logger.js';
import type { NodeHost } from '../../src/wiring/node-host.js';
import type { Version } from './askers.js';
import { type GossipPlaces, startGossip } from './gossip.js';
import { type ClockSpread, NodeClock } from './node-clock.js';
import type { Profile } from './profiles.js';
import { DISK_BYTES } from './slow-follower.js';
import type { Process, VirtualNet } from './virtual-net.js';
import type { Wires } from './wires.js';

/** How long a sync takes at most. */
const SYNC_MS_MAX = 2;
/** Between two health checks, as in a real process. */
const HEALTH_INTERVAL_MS = 2000;
const KIB = 1024;
const PORTS = { rpc: 7447, peer: 7448, gossip: 7946, http: 8080 };

/** What all nodes share. */
export interface Surroundings {
  readonly clock: VirtualClock;
  readonly wires: Wires;
  readonly net: VirtualNet;
  readonly places: GossipPlaces;
  readonly hasher: KeyHasher;
  readonly profile: Profile;
  /** The version that callers have seen of each value, by its label. */
  readonly versions: Map<string, string>;
  /** Who forms the cluster. */
  readonly founders: readonly string[];
  /** Raft groups that the shards share. */
  readonly groups: number;
  /** Who belongs to it now. */
  readonly nodeIds: readonly string[];
  readonly nodeOf: (nodeId: string) => WorldNode | undefined;
  /** How far the wall clocks of nodes have been from the right time so far. */
  readonly clocks: ClockSpread;
  /** Of the nodes. */
  readonly logger?: Logger;
}

/** Where clients reach a node. */
export const clientAddress = (nodeId: string): string => `${nodeId}:${PORTS.rpc}`;

/** Who founds the cluster is told of its founders; who comes later, of those that are there then. */
const configOf = (nodeId: string, { founders, groups, nodeIds, profile }: Surroundings): NodeConfig => {
  const isFounder = founders.includes(nodeId);
  const at = (port: number) => ({ host: nodeId, port });
  return {
    nodeId,
    dataDir: '/data/node',
    rpcAddr: at(PORTS.rpc),
    peerAddr: at(PORTS.peer),
    gossipAddr: at(PORTS.gossip),
    httpAddr: at(PORTS.http),
    rpcAdvertise: '',
    peerAdvertise: '',
    httpAdvertise: '',
    join: (isFounder ? founders : nodeIds.filter((id) => id !== nodeId)).map((id) => `${id}:${PORTS.gossip}`),
    expect: isFounder ? founders.length : 1,
    insecure: true,
    logLevel: 'silent',
    logFormat: 'json',
    drainTimeoutMs: 1000,
    replaceAfterMs: profile.replaceAfterMs ?? 30_000,
    replicationGroups: groups,
    memtableBytes: 64 * KIB,
    blockCacheBytes: 256 * KIB,
    // Less than a memtable: a log that is cut too early shows.
    logSegmentBytes: 16 * KIB,
    ballastBytes: 0,
    fsync: 'batch',
    allowedHosts: [],
  };
};

/** The process of a node from its start to its end. */
interface Life {
  readonly clock: NodeClock;
  readonly process: Process;
  readonly ended: Promise<void>;
  end: () => void;
  port: ClientPort | undefined;
  /** For callers who know who leads, and for others. */
  node: KvNode | undefined;
  anybody: KvNode | undefined;
  running: RunningNode | undefined;
  registry?: MetricRegistry;
  transport?: TcpTransport;
}

export class WorldNode {
  readonly nodeId: string;
  readonly #all: Surroundings;
  readonly #rng: Rng;
  #fs: MemoryFileSystem;
  #life: Life | undefined;
  #wallOffsetMs = 0;
  /** How long threads that write tables wait before each. */
  #tableMs = 0;
  /** Added to each sync. */
  #syncMs = 0;
  /** Sees each frame that arrives from a peer. */
  onFrame: ((frame: Uint8Array) => void) | undefined;
  /** Set when a node has ended by itself. */
  failure: Error | undefined;

  constructor(nodeId: string, all: Surroundings, rng: Rng) {
    this.nodeId = nodeId;
    this.#all = all;
    this.#rng = rng;
    this.#fs = new MemoryFileSystem(all.profile.scenario === undefined ? {} : { capacityBytes: DISK_BYTES });
  }

  get isUp(): boolean {
    return this.#life !== undefined;
  }

  /** What serves callers who know who leads; undefined: it is down. */
  get service(): KvNode | undefined {
    return this.#life?.node;
  }

  /** What serves those who do not. */
  get anybody(): KvNode | undefined {
    return this.#life?.anybody;
  }

  /** Runs `fn` in the process, if there is one. */
  run(fn: () => void, over?: string): void {
    this.#life?.clock.run(fn, over);
  }

  /** Resolves when it serves, or has been killed before. */
  async start(): Promise<void> {
    const life = this.#newLife();
    const { clock } = life;
    const fs = this.#fs;
    // Disks take their time, so that a process can die in the middle.
    fs.onOperation = ({ kind }) =>
      kind === 'datasync' || kind === 'sync-dir'
        ? new Promise((resolve) => clock.setTimer(this.#syncMs + this.#rng.next() * SYNC_MS_MAX, resolve))
        : undefined;
    const executor = inlineExecutor(fs);
    const run: typeof executor.run = async (task) => {
      if (this.#tableMs > 0) await new Promise<void>((resolve) => clock.setTimer(this.#tableMs, resolve));
      return executor.run(task);
    };
    const { logger } = this.#all;
    const serving = startNodeOn(this.#host(life), configOf(this.nodeId, this.#all), {
      logger: logger ?? silentLogger,
      fs,
      clock,
      random: () => this.#rng.next(),
      randomBytes: (length) => this.#rng.bytes(length),
      executor: { ...executor, run },
    }).then(
      (running) => {
        life.running = running;
        void running.failed.then((error) => this.#fail(life, error));
      },
      (error: Error) => this.#fail(life, error),
    );
    await Promise.race([serving, life.ended]);
  }

  #newLife(): Life {
    const clock = new NodeClock(this.#all.clock, this.#wallOffsetMs);
    let end!: () => void;
    const ended = new Promise<void>((resolve) => {
      end = resolve;
    });
    const name = this.nodeId;
    const process: Process = {
      name,
      run: (fn, over) => clock.run(fn, over),
      get hasEnded() {
        return clock.hasEnded;
      },
    };
    const life: Life = {
      clock,
      process,
      ended,
      end,
      port: undefined,
      node: undefined,
      anybody: undefined,
      running: undefined,
    };
    this.#life = life;
    return life;
  }

  #fail(life: Life, error: Error): void {
    if (this.#life === life) this.failure = error;
  }

  #host(life: Life): NodeHost {
    const { net, places, wires, profile } = this.#all;
    const { clock, process } = life;
    const own = net.of(process);
    return {
      ports: ({ config, node, anybody, meter, logger }) => {
        const { rpcAddr: address, httpAddr } = config;
        const readiness = new Readiness(node, clock);
        const metrics = new RequestMetrics(meter);
        const { createServer } = own;
        const port = new ClientPort({ node, anybody, clock, meter, logger, metrics, readiness, address, createServer });
        life.port = port;
        life.node = node;
        life.anybody = anybody;
        return {
          rpcAddress: formatAddress(address),
          httpAddress: formatAddress(httpAddr),
          listen: async () => void (await port.listen()),
          drain: async (timeoutMs) => {
            readiness.drain();
            await port.drain(timeoutMs);
          },
          close: () => port.close(),
        };
      },
      membership: async ({ nodeId, bind, card }) =>
        startGossip(places, wires, process, clock, { nodeId, address: formatAddress(bind), card }),
      peers: (options) => {
        const transport = new TcpTransport({ ...options, net: own });
        life.transport = transport;
        const start = transport.start.bind(transport);
        transport.start = (receiver) =>
          start({
            onUnreachable: (peer) => receiver.onUnreachable(peer),
            onFrame: (from, lane, frame) => {
              this.onFrame?.(frame);
              receiver.onFrame(from, lane, frame);
            },
          });
        return transport;
      },
      watchProcess: (registry, _dir, look) => {
        life.registry = registry;
        const check = () => {
          look({ lateMs: 0, cpuSeconds: 0, memoryBytes: 0 });
          clock.setTimer(HEALTH_INTERVAL_MS, check);
        };
        // Health checks cost time, and only these profiles look at their results.
        if (profile.hasWrongClocks || profile.scenario !== undefined) check();
        return () => {};
      },
    };
  }

  /** The process ends in the middle of whatever it does. @param power the machine with it: what was not synced may be gone */
  kill(power: boolean): void {
    const life = this.#life;
    if (life === undefined) return;
    life.clock.end();
    this.#life = undefined;
    this.failure = undefined;
    this.#fs = power ? this.#fs.crash(this.#rng) : this.#fs.kill();
    this.#all.net.end(life.process, power);
    this.#all.wires.end(this.nodeId);
    // Node's own timers would keep it in memory.
    void life.port?.close();
    life.end();
  }

  /** What its own replica has of a key. */
  async holds(key: string): Promise<string> {
    const held = await this.#read(key);
    return typeof held === 'string' ? held : `${Buffer.from(held.value)} (${held.term}.${held.index})`;
  }

  async versionOf(key: string): Promise<Version | undefined> {
    const held = await this.#read(key);
    return typeof held === 'string' ? undefined : held;
  }

  /** A counter or gauge of the present process. @param label the value of a label, if the metric has several series */
  metric(name: string, label?: string): number {
    const metric = this.#life?.registry?.read(name);
    if (metric === undefined || metric.type === 'histogram') return 0;
    const series = metric.series.find(({ labels }) => label === undefined || labels.some(([, text]) => text === label));
    return series?.value ?? 0;
  }

  /** Bytes that wait in the bulk queue to a peer. */
  queuedBytes(peer: string): number {
    return this.#life?.transport?.queuedBytes(peer, 'bulk') ?? 0;
  }

  /** Of data groups, by the present process. */
  get snapshotsInstalled(): number {
    return this.metric('raft_snapshots_installed_total', 'shard');
  }

  /** A stale read. A string stands for no value: `nothing`, or an error code. */
  #read(key: string): Promise<string | (Version & { readonly value: Uint8Array })> {
    return new Promise((resolve) => {
      const sink: ResultSink = {
        value: (_tag, value, term, index) => resolve({ value, term, index }),
        absent: () => resolve('nothing'),
        written: () => {},
        failed: (_tag, { code }) => resolve(code),
      };
      const deadlineMs = this.#all.clock.monotonic() + 1000;
      this.run(() => this.service?.get(new TextEncoder().encode(key), 'stale_ok', deadlineMs, sink, 0));
    });
  }

  /** Asks it to have a node of the cluster leave for good; undefined: it could not say. */
  decommission(nodeId: string): Promise<Departure | undefined> {
    const patience = new Promise<undefined>((resolve) => this.#all.clock.setTimer(10_000, () => resolve(undefined)));
    const answer = this.service?.decommission(nodeId, true).catch((error: NodeError) => {
      // A new node that is to take its place may not have got so far yet.
      if (error.code === 'UNAVAILABLE' || error.code === 'INVALID_ARGUMENT') return undefined;
      throw error;
    });
    return Promise.race([answer, patience]);
  }

  /** Writes memory to tables, as far as the process lives. */
  async flush(): Promise<void> {
    await this.#life?.running?.releaseMemory().catch(() => {});
  }

  /** Threads that write tables have to wait so long before each from now on. */
  delayTables(ms: number): void {
    this.#tableMs = ms;
  }

  delaySyncs(ms: number): void {
    this.#syncMs = ms;
  }

  stop(): void {
    this.#life?.clock.stop();
  }

  goOn(): void {
    this.#life?.clock.goOn(this.#rng);
  }

  get hasWrongClock(): boolean {
    return this.#wallOffsetMs !== 0;
  }

  /** Sets the clock far from the right time, which the other nodes must mask; 0 corrects it. */
  setWrongClock(offsetMs: number): void {
    this.#all.clocks.noteWrongMinority();
    this.#life?.clock.jumpWallTime(offsetMs - this.#wallOffsetMs);
    this.#wallOffsetMs = offsetMs;
  }

  /** Any number of clocks may jump like this: the oracles of expiry allow for the whole jump. */
  jumpWallTime(deltaMs: number): void {
    this.#wallOffsetMs += deltaMs;
    this.#all.clocks.note(this.#wallOffsetMs);
    this.#life?.clock.jumpWallTime(deltaMs);
  }
}
