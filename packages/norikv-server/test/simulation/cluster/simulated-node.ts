// A simulated node: the code of `norikv start` on an in-memory disk and simulated sockets. It has no HTTP port, and its
// gossip is a model.
import { encryptedFileSystem, type FileSystem, type TimerHandle } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor, type TaskExecutor } from 'nori-lsm';
import type { MetricRegistry } from 'nori-observe';
import type { TcpTransport } from 'nori-raft/tcp-transport';
import type { Process, Rng, VirtualClock, VirtualNet, Wires } from 'nori-testkit';
import type { KeyHasher } from 'norikv-protocol';
import { FRAME_KIND, FRAME_VERSION } from '../../../../nori-raft/src/multi/wire/frame-format.js';
import type { ClientPort } from '../../../src/adapters/rpc/client-port.js';
import { formatAddress } from '../../../src/config/address.js';
import type { NodeConfig } from '../../../src/config/node-config.js';
import type { Admission } from '../../../src/core/admission/admission.js';
import type { Router } from '../../../src/core/requests/router.js';
import type { NodeError } from '../../../src/domain/node-error.js';
import type { InspectingHost, RunningNode } from '../../../src/node.js';
import type { BackupSource } from '../../../src/ports/backup.js';
import type { Departure, KvNode, KvOperations, ResultSink } from '../../../src/ports/kv.js';
import { type Logger, silentLogger } from '../../../src/ports/logger.js';
import type { ClusterReport, ClusterWatch } from '../../../src/ports/monitoring.js';
import type { NodeUsers } from '../../../src/ports/users.js';
import type { StartedParts } from '../../../src/wiring/services.js';
import { KEY_A, KEY_B } from '../../encryption-keys.js';
import type { RecordedWrite } from '../clients/caller.js';
import type { Version } from '../clients/requesters.js';
import type { Splits } from '../features/splits/splits.js';
import type { Profile } from '../runner/profile.js';
import { BUILDS } from './builds.js';
import { type GossipEndpoints, startGossip } from './gossip.js';
import { type ClockSpread, NodeClock } from './node-clock.js';

/** The longest duration of a sync without faults. */
const SYNC_MS_MAX = 2;
/** The longest duration of an asynchronous table read without faults. */
const READ_MS_MAX = 2;
/** Few, so that reads also wait for each other. */
const CONCURRENT_READS = 8;
/** Between two health checks, as in a real process. */
const HEALTH_INTERVAL_MS = 2000;
const KIB = 1024;
const COMPRESSIONS = ['auto', 'lz4', 'none'] as const;
const SCRUB_RATES = [0, 0, 32 * KIB];
export const DATA_DIR = '/data/node';
const PORTS = { rpc: 7447, peer: 7448, gossip: 7946, http: 8080 };

/** Events inside a node's current process. */
export interface NodeObserver {
  onStarted(node: SimulatedNode): void;
  /** The process has failed without an injected crash. */
  onExit?(node: SimulatedNode, error: Error): void;
  /** The process is about to be killed, as each one is at the end of a run. */
  onKill?(node: SimulatedNode): void;
  onTaskFailed?(kind: Parameters<TaskExecutor['run']>[0]['kind'], error: unknown): void;
  onUnlink?(node: SimulatedNode, path: string): void;
}

/** The state that all nodes and callers of a run share. */
export interface SharedState {
  readonly clock: VirtualClock;
  readonly wires: Wires;
  readonly net: VirtualNet;
  readonly endpoints: GossipEndpoints;
  readonly hasher: KeyHasher;
  /** A split replaces it at its commit. */
  readonly router: Router;
  readonly splits: Splits | undefined;
  readonly profile: Profile;
  readonly log: (line: string) => void;
  readonly count: (event: 'pipeline upgraded') => void;
  /** The version that callers have seen of each value, by its label. */
  readonly versions: Map<string, string>;
  /** The puts and deletes of the keys that `isRecorded` selects. */
  readonly writes: RecordedWrite[];
  /** The initial members. */
  readonly founders: readonly string[];
  /** By host: what its next processes run. Default: this build, without a hold. */
  readonly installed: Map<string, { readonly isReleased: boolean; readonly hold: number }>;
  /** The keys of the next process, of which it encrypts with the first. Default: none. */
  encryptionKeys?: () => readonly string[];
  /** The number of Raft groups at the bootstrap. */
  readonly groups: number;
  /** The current members. */
  readonly nodeIds: readonly string[];
  readonly nodeOf: (nodeId: string) => SimulatedNode | undefined;
  /** The largest offsets that the nodes' wall clocks have had so far. */
  readonly clocks: ClockSpread;
  /** They watch every process of every node. */
  readonly observers: NodeObserver[];
  /** Receives the nodes' logs. */
  readonly logger?: Logger;
}

/** Each worker has a host name of its own, which cannot contain the `~` of its ID. `VirtualNet` maps it back. */
const hostName = (nodeId: string): string => nodeId.replace('~', '_');

/** The node's RPC address. */
export const clientAddress = (nodeId: string): string => `${hostName(nodeId)}:${PORTS.rpc}`;

/** `join` lists the initial members for an initial member, and the current members for a later node. */
const configOf = (node: SimulatedNode, { founders, groups, nodeIds, profile }: SharedState): NodeConfig => {
  const { nodeId, host, zone, isFounder } = node;
  const others = nodeIds.filter((id) => id !== nodeId);
  const at = (port: number) => ({ host: hostName(host), port });
  return {
    nodeId,
    zone,
    ...(node.workers !== undefined && { workers: node.workers }),
    dataDir: DATA_DIR,
    rpcAddr: at(PORTS.rpc),
    peerAddr: at(PORTS.peer),
    gossipAddr: at(PORTS.gossip),
    httpAddr: at(PORTS.http),
    rpcAdvertise: '',
    peerAdvertise: '',
    httpAdvertise: '',
    join: (isFounder && founders.length > 1 ? founders : others).map((id) => `${hostName(id)}:${PORTS.gossip}`),
    expect: isFounder ? founders.length : 1,
    insecure: true,
    logLevel: 'silent',
    logFormat: 'json',
    drainTimeoutMs: 1000,
    replicationGroups: groups,
    ...profile.settings,
    fsync: 'batch',
    allowedHosts: [],
  };
};

/** One process of a node, from start to exit. */
interface NodeProcess {
  readonly clock: NodeClock;
  readonly process: Process;
  readonly ended: Promise<void>;
  end: () => void;
  port: ClientPort | undefined;
  /** The entry points without and with request forwarding. */
  node: KvNode | undefined;
  forwarder: KvOperations | undefined;
  running: RunningNode | undefined;
  parts?: Readonly<StartedParts>;
  /** From the close of the old layout of a split until the new one has started. */
  isRestarting?: boolean;
  users?: NodeUsers;
  backup?: BackupSource;
  watch?: ClusterWatch;
  registry?: MetricRegistry;
  transport?: TcpTransport;
}

export class SimulatedNode {
  readonly nodeId: string;
  /** The machine of the next process. Only a second process with a member's ID has another one than its ID. */
  host: string;
  /** The zone of the next process. Empty: none. */
  zone = '';
  /** Whether the next process has the settings of an initial member. */
  isFounder: boolean;
  readonly #shared: SharedState;
  readonly #rng: Rng;
  #fs: MemoryFileSystem;
  #current: NodeProcess | undefined;
  /** The two parts of its wall clock's offset: the sum of its jumps, and what {@link setWrongClock} has set. */
  #jumpedMs = 0;
  wrongClockMs = 0;
  #starts = 0;
  /** The delay before each flush or compaction task. */
  #tableMs = 0;
  /** Added to each sync. */
  #syncMs = 0;
  /** Added to the longest duration of a table read, in runs with cold reads. */
  #readMs = 0;
  /** Sees each frame that arrives from a peer. */
  onFrame: ((frame: Uint8Array) => void) | undefined;
  /** Sees each call from a peer, and returns the request that the node gets. Not in a process that has to join. */
  onCall: ((method: number, body: Uint8Array) => Uint8Array) | undefined;
  /** How long a call from a peer waits before the node gets it. Not in a process that has to join. */
  callDelayMs: ((method: number) => number) | undefined;
  /** When its process last ended. Infinity once its disk has been damaged or full, which it may notice any time. */
  harmedAtMs = -1;
  /** What the storage of the next process reports, however small its tables are. */
  residency: { readonly exceedsCache?: boolean; readonly cachesKeys?: boolean } = {};
  /** Sees the users of each process from its start. */
  onUsers: ((users: NodeUsers) => void) | undefined;
  /** Sees the admission of each process before its first client. */
  onAdmission: ((admission: Admission) => void) | undefined;
  /** A fault expects its process to stop by itself. */
  mayExit = false;
  /** The next process starts without the encryption key that its run gives it. */
  forgetsKey = false;
  /** Its counters show an event loop that is saturated by reads. */
  isOverloaded = false;
  /** Set when the node has failed without an injected crash. */
  failure: Error | undefined;

  /** The setting, for the next start. Undefined leaves the node's other workers alone. */
  workers: number | undefined;

  /** @param fs its disk. Default: an empty one */
  constructor(nodeId: string, shared: SharedState, rng: Rng, fs?: MemoryFileSystem) {
    this.nodeId = nodeId;
    this.#shared = shared;
    this.#rng = rng;
    this.host = nodeId;
    this.isFounder = shared.founders.includes(nodeId);
    this.#fs = fs ?? new MemoryFileSystem({ capacityBytes: shared.profile.diskBytes });
  }

  get isUp(): boolean {
    return this.#current !== undefined;
  }

  get isPaused(): boolean {
    return this.#current?.clock.isPaused ?? false;
  }

  /** The state of the cluster as the node sees it. Undefined unless it serves, and for the released build. */
  get health() {
    return this.parts && this.#current?.watch?.state?.();
  }

  /** The entry point that does not forward requests. Undefined while the node is down. */
  get service(): KvNode | undefined {
    return this.#current?.node;
  }

  /** The entry point that forwards requests to the leader. */
  get forwarder(): KvOperations | undefined {
    return this.#current?.forwarder;
  }

  /** The internals of the current process. Undefined until it has started, and with a layout that a split has ended. */
  get parts(): Required<StartedParts> | undefined {
    const { running, isRestarting, parts } = this.#current ?? {};
    if (running === undefined || isRestarting) return undefined;
    const isOutdated = this.#shared.splits?.isCommitted && parts!.router!.groupCount === 1;
    return isOutdated ? undefined : (parts as Required<StartedParts>);
  }

  /** Those that the current process has so far, of whichever layout. */
  get startingParts(): Readonly<StartedParts> | undefined {
    return this.#current?.parts;
  }

  /** A crash replaces the disk by what has survived. */
  get disk(): MemoryFileSystem {
    return this.#fs;
  }

  /** The disk with its files decrypted. */
  get files(): FileSystem {
    return this.#shared.encryptionKeys ? encryptedFileSystem(this.#fs, ['plaintext', KEY_A, KEY_B]) : this.#fs;
  }

  /** Powers the node off and gives it another disk. @returns the previous one */
  swapDisk(disk: MemoryFileSystem): MemoryFileSystem {
    this.kill(true);
    const previous = this.#fs;
    this.#fs = disk;
    return previous;
  }

  get users(): NodeUsers | undefined {
    return this.#current?.users;
  }

  get backup(): BackupSource | undefined {
    return this.#current?.backup;
  }

  /** What a dashboard gets from a node that is up, with all of its history. */
  get clusterReport(): ClusterReport {
    return this.#current!.watch!.since(0).report;
  }

  get metricSeries(): number {
    return this.#current?.registry?.snapshot().flatMap(({ series }) => series).length ?? 0;
  }

  /** Resolves when the current process ends, or at once if there is none. */
  get ended(): Promise<void> {
    return this.#current?.ended ?? Promise.resolve();
  }

  /** Runs `fn` in the process, if there is one. */
  run(fn: () => void, over?: string): void {
    this.#current?.clock.run(fn, over);
  }

  /** Resolves when the node serves, fails or is killed. */
  async start(): Promise<void> {
    const current = this.#newProcess();
    const { clock } = current;
    const fs = this.#fs;
    const { logger, observers, splits } = this.#shared;
    fs.onOperation = (operation) => {
      const { kind, path } = operation;
      if (kind === 'unlink' && !clock.hasEnded) for (const observer of observers) observer.onUnlink?.(this, path);
      const struck = clock.hasEnded ? undefined : splits?.onOperation(this, operation);
      if (struck !== undefined || (kind !== 'datasync' && kind !== 'sync-dir')) return struck;
      // Syncs take time, so that a crash can interrupt them.
      return new Promise((resolve) =>
        clock.setTimer(this.#syncMs + this.#rng.next() * SYNC_MS_MAX, () => {
          splits?.onSynced(this, path);
          resolve();
        }),
      );
    };
    const { profile } = this.#shared;
    // Asynchronous reads meet corruption in other code than synchronous ones.
    const hasSlowReads = profile.hasColdReads || (profile.has.smallTables && this.#rng.chance(0.25));
    if (hasSlowReads) {
      fs.onRead = (path) =>
        path.endsWith('.sst') || path.endsWith('.keys')
          ? new Promise((resolve) => clock.setTimer(this.#rng.next() * (READ_MS_MAX + this.#readMs), resolve))
          : undefined;
    }
    const executor = inlineExecutor(fs);
    const run: typeof executor.run = async (task) => {
      if (this.#tableMs > 0) await new Promise<void>((resolve) => clock.setTimer(this.#tableMs, resolve));
      const result = executor.run(task);
      for (const observer of observers) result.catch((error: unknown) => observer.onTaskFailed?.(task.kind, error));
      return result;
    };
    const historyBytes = this.#rng.pick(profile.historyBytes);
    // Without the scrub, corruption stays hidden until something else meets it.
    const scrub = profile.has.smallTables && {
      scrubBytesPerSecond: this.#rng.pick(SCRUB_RATES),
      scrubIntervalMs: 3000,
    };
    // Nodes differ in their compression, and change it at restarts.
    const compression =
      profile.settings.compression ?? COMPRESSIONS[(this.#starts++ + this.nodeId.charCodeAt(1)) % COMPRESSIONS.length];
    const { isReleased, hold: holdFeatureLevel } = this.#shared.installed.get(this.nodeId.split('~')[0]) ?? {};
    const build = isReleased ? BUILDS.released! : BUILDS.current;
    const config = { ...configOf(this, this.#shared), historyBytes, holdFeatureLevel, compression, ...scrub };
    const serving = build
      .startNodeOn(this.#host(current, build), config, {
        logger: logger ?? silentLogger,
        fs,
        encryptionKeys: this.forgetsKey ? undefined : this.#shared.encryptionKeys?.(),
        clock,
        random: () => this.#rng.next(),
        randomBytes: (length) => this.#rng.bytes(length),
        executor: { ...executor, run },
        tableReads: { diskReads: hasSlowReads ? 'async' : 'sync', concurrentReadsMax: CONCURRENT_READS },
      })
      .then(
        (running) => {
          current.running = running;
          this.#onStarted(current);
          void running.failed.then((error) => this.#fail(current, error));
        },
        (error: Error) => this.#fail(current, error),
      );
    await Promise.race([serving, current.ended]);
  }

  #onStarted(current: NodeProcess): void {
    const { storage } = current.parts!.opened!.store;
    current.isRestarting = false;
    for (const [name, value] of Object.entries(this.residency)) Object.defineProperty(storage, name, { value });
    if (this.#current !== current) return;
    this.#shared.splits?.onStarted(this);
    if (this.parts !== undefined) for (const observer of this.#shared.observers) observer.onStarted(this);
  }

  troubledCopies() {
    return this.#current?.parts?.opened?.log.health.troubledCopies() ?? [];
  }

  #newProcess(): NodeProcess {
    const clock = new NodeClock(this.#shared.clock, this.#jumpedMs + this.wrongClockMs);
    let end!: () => void;
    const ended = new Promise<void>((resolve) => {
      end = resolve;
    });
    const process: Process = {
      name: this.host,
      run: (fn, over) => clock.run(fn, over),
      get hasEnded() {
        return clock.hasEnded;
      },
    };
    const current: NodeProcess = {
      clock,
      process,
      ended,
      end,
      port: undefined,
      node: undefined,
      forwarder: undefined,
      running: undefined,
    };
    this.#current = current;
    return current;
  }

  #fail(current: NodeProcess, error: Error): void {
    if (this.#current !== current) return;
    this.failure = error;
    this.#shared.log(`${this.nodeId} exits: ${error.message}`);
    if (!this.mayExit) for (const observer of this.#shared.observers) observer.onExit?.(this, error);
  }

  #host(current: NodeProcess, build: typeof BUILDS.current): InspectingHost {
    const { ClientPort, Readiness, RequestMetrics, createAccess, TcpTransport } = build;
    const { net, endpoints, wires, profile } = this.#shared;
    const { clock, process } = current;
    const own = net.of(process);
    return {
      automaticSplitMs: profile.choices.splits?.automaticMs,
      limits: profile.limits,
      inspect: (parts) => {
        current.parts = parts;
        current.isRestarting = current.running !== undefined;
        if (current.isRestarting) this.harmedAtMs = Math.max(this.harmedAtMs, clock.monotonic());
        if (this.#shared.splits === undefined) return;
        const set = (value: unknown): void => {
          Object.defineProperty(parts, 'cluster', { value });
          if (this.#current === current) this.#shared.splits!.onClusterOpened(this);
        };
        Object.defineProperty(parts, 'cluster', { configurable: true, set });
      },
      ports: (deps) => {
        const { config, node, forwarder, meter, logger, users } = deps;
        const { rpcAddr: address, httpAddr } = config;
        const readiness = new Readiness({ status: deps.readiness }, clock);
        const metrics = new RequestMetrics(meter);
        const { createServer } = own;
        const port = new ClientPort({
          access: createAccess(deps),
          admission: deps.admission,
          clock,
          meter,
          logger,
          metrics,
          readiness,
          quorum: deps.quorum,
          pipelineUpgrade: this.#shared.profile.settings?.pipelineUpgrade,
          address,
          createServer,
        });
        current.port = port;
        current.node = node;
        current.forwarder = forwarder;
        current.users = users;
        current.backup = deps.backup;
        current.watch = deps.watch;
        this.onUsers?.(users);
        this.onAdmission?.(deps.admission);
        return {
          rpcAddress: formatAddress(address),
          httpAddress: formatAddress(httpAddr),
          readiness,
          listen: async () => void (await port.listen()),
          drain: async (timeoutMs) => {
            readiness.drain();
            await port.drain(timeoutMs);
          },
          close: () => port.close(),
        };
      },
      membership: async ({ nodeId, bind, descriptor, policy }) =>
        startGossip(endpoints, wires, process, clock, { nodeId, address: formatAddress(bind), descriptor, policy }),
      peers: (options) => {
        const cluster = current.parts?.cluster;
        if (cluster !== undefined) {
          const serve = cluster.serve.bind(cluster);
          cluster.serve = (method, handler) =>
            serve(method, (body, from) => {
              const handle = () => handler(this.onCall?.(method, body) ?? body, from);
              const delayMs = this.callDelayMs?.(method);
              return delayMs ? new Promise<void>((resolve) => clock.setTimer(delayMs, resolve)).then(handle) : handle();
            });
        }
        const transport = new TcpTransport({ ...options, net: own });
        current.transport = transport;
        const start = transport.start.bind(transport);
        transport.start = (receiver) =>
          start({
            ...receiver,
            onFrame: (from, lane, frame, isResponse) => {
              this.onFrame?.(frame);
              const isConfirmation = frame[0] === FRAME_VERSION && frame[1] >= FRAME_KIND.confirmationRequest;
              if (isConfirmation && !receiver.frameRevision) throw new Error(`${this.nodeId} cannot read a frame`);
              receiver.onFrame(from, lane, frame, isResponse);
            },
          });
        return transport;
      },
      eventLoopBusyMs: () => {
        if (!this.isOverloaded) return 0;
        current.registry?.counter('raft_reads_total', { by: 'lease' }).inc(10_000);
        const gets = current.registry?.histogram('kv_request_duration_seconds', { operation: 'get', status: 'OK' });
        for (let count = 0; count < 10_000; count++) gets?.observe(0.001);
        return clock.monotonic();
      },
      watchProcess: (registry, _dir, look) => {
        current.registry = registry;
        // This is the last step of a start.
        if (current.isRestarting) this.#onStarted(current);
        let timer: TimerHandle | undefined;
        const check = () => {
          look({ lateMs: 0, cpuSeconds: 0, memoryBytes: 0 });
          timer = clock.setTimer(HEALTH_INTERVAL_MS, check);
        };
        if (profile.checksHealth) check();
        return () => timer?.cancel();
      },
    };
  }

  /** Kills the process. @param power also lose power, so that unsynced data may be lost */
  kill(power: boolean): void {
    const current = this.#current;
    if (current === undefined) return;
    for (const observer of this.#shared.observers) observer.onKill?.(this);
    this.harmedAtMs = Math.max(this.harmedAtMs, this.#shared.clock.monotonic());
    current.clock.end();
    this.#current = undefined;
    this.failure = undefined;
    this.#fs = power ? this.#fs.crash(this.#rng) : this.#fs.kill();
    this.#shared.net.end(current.process, power);
    this.#shared.wires.end(current.process.name);
    // The port uses real timers, which would keep it in memory.
    void current.port?.close();
    current.end();
  }

  /** The value and version of a key in the node's own replica. */
  async holds(key: string): Promise<string> {
    const held = await this.readStale(key);
    return typeof held === 'string' ? held : `${Buffer.from(held.value)} (${held.term}.${held.index})`;
  }

  async versionOf(key: string): Promise<Version | undefined> {
    const held = await this.readStale(key);
    return typeof held === 'string' ? undefined : held;
  }

  /** A counter or gauge of the current process. @param label a label value, if the metric has several series */
  metric(name: string, label?: string): number {
    const metric = this.#current?.registry?.read(name);
    if (metric === undefined || metric.type === 'histogram') return 0;
    const series = metric.series.find(({ labels }) => label === undefined || labels.some(([, text]) => text === label));
    return series?.value ?? 0;
  }

  /** Bytes that wait in the bulk queue to a peer. */
  queuedBytes(peer: string): number {
    return this.#current?.transport?.queuedBytes(peer, 'bulk') ?? 0;
  }

  /** Snapshots of data groups that the current process has installed. */
  get snapshotsInstalled(): number {
    return this.metric('raft_snapshots_installed_total', 'shard');
  }

  /** A stale read. A string stands for no value: `nothing`, or an error code. */
  readStale(key: string): Promise<string | (Version & { readonly value: Uint8Array })> {
    return new Promise((resolve) => {
      const sink: ResultSink = {
        value: (_tag, value, term, index) => resolve({ value, term, index }),
        absent: () => resolve('nothing'),
        written: () => {},
        failed: (_tag, { code }) => resolve(code),
      };
      const deadlineMs = this.#shared.clock.monotonic() + 1000;
      this.run(() => this.service?.get(new TextEncoder().encode(key), 'stale_ok', deadlineMs, sink, 0));
    });
  }

  /** Requests the decommission of a node through this one. Undefined: no definite response. */
  decommission(nodeId: string): Promise<Departure | undefined> {
    const timeout = new Promise<undefined>((resolve) => this.#shared.clock.setTimer(10_000, () => resolve(undefined)));
    const response = this.service?.decommission(nodeId, true).catch((error: NodeError) => {
      // The replacement node may not have joined yet.
      if (error.code === 'UNAVAILABLE' || error.code === 'INVALID_ARGUMENT') return undefined;
      throw error;
    });
    return Promise.race([response, timeout]);
  }

  /** Flushes the memtables, unless the process ends first. */
  async flush(): Promise<void> {
    await this.#current?.running?.releaseMemory().catch(() => {});
  }

  /** Delays each further flush or compaction task. */
  delayTables(ms: number): void {
    this.#tableMs = ms;
  }

  delaySyncs(ms: number): void {
    this.#syncMs = ms;
  }

  /** Each further table read takes a random time of up to `ms` longer, so reads complete out of order. */
  delayReads(ms: number): void {
    this.#readMs = ms;
  }

  /** Moves all keys from the memtables to tables. */
  async flushTables(): Promise<void> {
    const current = this.#current;
    await Promise.race([current?.node?.flush().catch(() => {}), current?.ended]);
  }

  stop(): void {
    this.#current?.clock.stop();
  }

  /** Pauses the process with its clocks. Returns the function that corrects them after it has resumed. */
  stopClocks(): () => void {
    const clock = this.#current?.clock;
    clock?.stop(true);
    return () => clock?.catchUp();
  }

  resume(): void {
    this.#current?.clock.resume(this.#rng);
  }

  /** Sets the clock far from the right time, which the other nodes must mask; 0 corrects that. */
  setWrongClock(offsetMs: number): void {
    this.#shared.clocks.noteWrongMinority();
    this.#current?.clock.jumpWallTime(offsetMs - this.wrongClockMs);
    this.wrongClockMs = offsetMs;
  }

  /** Any number of clocks may jump like this: the oracles of expiry allow for the whole jump. */
  jumpWallTime(deltaMs: number): void {
    this.#jumpedMs += deltaMs;
    this.#shared.clocks.note(this.#jumpedMs);
    this.#current?.clock.jumpWallTime(deltaMs);
  }

  get hasJumped(): boolean {
    return this.#jumpedMs !== 0;
  }

  undoJumps(): void {
    this.jumpWallTime(-this.#jumpedMs);
  }

  correctClock(): void {
    this.undoJumps();
    if (this.wrongClockMs !== 0) this.setWrongClock(0);
  }
}
