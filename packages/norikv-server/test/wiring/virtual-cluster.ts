// Real nodes in virtual time, for scripted scenarios. It uses the simulation's network and gossip, and no client port.

import { type KeyStreamRecorder, MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import type { MetricRegistry } from 'nori-observe';
import { TcpTransport } from 'nori-raft/tcp-transport';
import { Rng, VirtualClock, VirtualNet, Wires } from 'nori-testkit';
import { formatAddress } from '../../src/config/address.js';
import type { ProcessMemory } from '../../src/config/memory-budget.js';
import type { NodeConfig } from '../../src/config/node-config.js';
import type { Admission } from '../../src/core/admission/admission.js';
import type { QuorumSignal } from '../../src/core/cluster/quorum-signal.js';
import type { GroupId } from '../../src/domain/cluster/groups.js';
import { type InspectingHost, type RunningNode, startNodeOn } from '../../src/node.js';
import type { BackupSource } from '../../src/ports/backup.js';
import type { ContentionSurvey } from '../../src/ports/contention.js';
import type { KvNode, KvOperations, ReadConsistency } from '../../src/ports/kv.js';
import { silentLogger } from '../../src/ports/logger.js';
import type { ClusterWatch } from '../../src/ports/monitoring.js';
import type { NodeUsers } from '../../src/ports/users.js';
import type { StartedParts } from '../../src/wiring/services.js';
import { type GossipEndpoints, startGossip } from '../simulation/cluster/gossip.js';
import { NodeClock } from '../simulation/cluster/node-clock.js';

const GOSSIP_PORT = 7946;
const HEALTH_INTERVAL_MS = 500;
const NOTHING = new Uint8Array(0);

export interface StartOptions {
  /** Default: an empty one. */
  readonly disk?: MemoryFileSystem;
  /** Default: the node's ID. */
  readonly host?: string;
  readonly featureLevel?: number;
  /** The module of `buildReleasedNode`. Default: this build. */
  readonly build?: { readonly startNodeOn: typeof startNodeOn; readonly TcpTransport: typeof TcpTransport };
  readonly automaticSplitMs?: number;
  readonly memory?: ProcessMemory;
  readonly limits?: InspectingHost['limits'];
  readonly encryptionKeys?: readonly string[] | undefined;
  readonly config?: Partial<NodeConfig>;
}

/** Applies to every start of every node. */
export interface ClusterOptions extends Partial<NodeConfig> {
  /** With `async`, the default, a read that misses the block cache is suspended. */
  readonly diskReads?: 'sync' | 'async';
}

/** One process of a node. */
export interface VirtualNode {
  readonly disk: MemoryFileSystem;
  running?: RunningNode;
  readonly clock: NodeClock;
  readonly logs: string[];
  /** The duration of a sync. */
  syncMs: number;
  /** What the samples of the process report. */
  usage?: { readonly memoryBytes?: number; readonly heapUsedBytes?: number };
  registry?: MetricRegistry;
  service?: KvNode;
  forwarder?: KvOperations;
  backup?: BackupSource;
  users?: NodeUsers;
  watch?: ClusterWatch;
  contention?: ContentionSurvey;
  quorum?: QuorumSignal;
  admission?: Admission;
  parts?: Readonly<StartedParts>;
  readonly isRunning: boolean;
  /** Why the process has exited by itself. */
  failure?: Error & { readonly code?: string };
  /** Cuts the power. Returns what is left of the disk. */
  kill(): MemoryFileSystem;
  /** Stops the process, whose connections stay open. */
  freeze(): void;
}

export const isReady = (node: VirtualNode): boolean => node.failure === undefined && !!node.service?.status().ready;

export class VirtualCluster {
  readonly clock = new VirtualClock();
  readonly wires: Wires;
  /** The latest process of each ID. */
  readonly nodes: Record<string, VirtualNode> = {};
  /** Records the writes of the nodes that start from now on. */
  keyStreams: KeyStreamRecorder | undefined;
  readonly #rng = new Rng(1);
  readonly net: VirtualNet;
  readonly #endpoints: GossipEndpoints = new Map();
  readonly #processes: VirtualNode[] = [];
  readonly #initialMembers: readonly string[];
  readonly #groups: number;
  readonly #config: Partial<NodeConfig>;
  readonly #diskReads: 'sync' | 'async';

  constructor(size: number, groups: number, { diskReads = 'async', ...config }: ClusterOptions = {}) {
    this.#diskReads = diskReads;
    this.#config = config;
    this.wires = new Wires(this.clock, this.#rng.fork());
    this.net = new VirtualNet(this.wires, 1);
    this.#initialMembers = Array.from({ length: size }, (_, i) => `n${i + 1}`);
    this.#groups = groups;
  }

  /** Starts the initial members, and waits until they are ready and have registered. */
  async bootstrap(options: Readonly<Record<string, StartOptions>> = {}): Promise<void> {
    const nodes = this.#initialMembers.map((id) => this.start(id, options[id]));
    await this.requestInit(nodes);
    const knowsAll = ({ parts }: VirtualNode): boolean =>
      [...parts!.cluster!.meta.state.nodes.values()].every(({ incarnation }) => incarnation !== '');
    await this.until(() => nodes.every((node) => isReady(node) && knowsAll(node)));
  }

  /** Sends `norikv init` to one of these nodes, and ignores the response. Releases up to 0.8.0 need none. */
  async requestInit(nodes: readonly VirtualNode[]): Promise<void> {
    await this.until(() => nodes.every(({ service }) => service !== undefined), 1);
    const asked = nodes.find(({ service }) => 'init' in service);
    asked?.service.init(120_000, new AbortController().signal).catch(() => {});
  }

  start(
    nodeId: string,
    { disk = new MemoryFileSystem(), host = nodeId, featureLevel, encryptionKeys, config, ...rest }: StartOptions = {},
  ): VirtualNode {
    const { build = { startNodeOn, TcpTransport } } = rest;
    const clock = new NodeClock(this.clock, 0);
    const process = {
      name: host,
      run: (fn: () => void, over?: string) => clock.run(fn, over),
      get hasEnded() {
        return clock.hasEnded;
      },
    };
    let remains: MemoryFileSystem | undefined;
    const node: VirtualNode = {
      disk,
      clock,
      logs: [],
      syncMs: 2,
      get isRunning() {
        return !clock.hasEnded;
      },
      freeze: () => clock.stop(),
      kill: () => {
        if (remains !== undefined) return remains;
        clock.end();
        this.net.end(process, false);
        this.wires.end(host);
        remains = disk.crash(this.#rng);
        return remains;
      },
    };
    // Syncs take time, so that a crash can interrupt them.
    disk.onOperation = ({ kind }) =>
      kind === 'datasync' || kind === 'sync-dir'
        ? new Promise((resolve) => clock.setTimer(node.syncMs, resolve))
        : undefined;
    const sockets: InspectingHost = {
      ...(featureLevel === undefined ? {} : { featureLevel }),
      automaticSplitMs: rest.automaticSplitMs,
      memory: rest.memory && (() => rest.memory),
      limits: rest.limits,
      inspect: (parts) => {
        node.parts = parts;
      },
      ports: ({ node: service, forwarder, backup, users, registry, watch, contention, quorum, admission }) => {
        Object.assign(node, { service, forwarder, backup, users, registry, watch, contention, quorum, admission });
        const done = async (): Promise<void> => {};
        const readiness = { verdict: () => undefined };
        return {
          readiness,
          rpcAddress: `${host}:7447`,
          httpAddress: `${host}:8080`,
          listen: done,
          drain: done,
          close: done,
        };
      },
      membership: async ({ bind, descriptor, policy }) => {
        const options = { nodeId, address: formatAddress(bind), descriptor, policy };
        return startGossip(this.#endpoints, this.wires, process, clock, options);
      },
      peers: (options) => new build.TcpTransport({ ...options, net: this.net.of(process) }),
      watchProcess: (_registry, _dir, onSample) => {
        let timer: { cancel(): void };
        const sample = (): void => {
          onSample({ lateMs: 0, cpuSeconds: 0, memoryBytes: 0, ...node.usage });
          timer = clock.setTimer(HEALTH_INTERVAL_MS, sample);
        };
        sample();
        return () => timer.cancel();
      },
    };
    const log = (_fields: unknown, message: string): void => void node.logs.push(message);
    const exit = (error: Error): void => {
      if (remains === undefined) node.failure = error;
      node.kill();
    };
    const fs = this.keyStreams?.wrap(disk) ?? disk;
    build
      .startNodeOn(
        sockets,
        { ...this.#configOf(nodeId, host), ...this.#config, ...config },
        {
          logger: { ...silentLogger, info: log, warn: log, error: log },
          fs,
          encryptionKeys,
          clock,
          random: () => this.#rng.next(),
          randomBytes: (length) => this.#rng.bytes(length),
          executor: inlineExecutor(fs),
          tableReads: { diskReads: this.#diskReads },
        },
      )
      .then((running) => {
        node.running = running;
        return running.failed;
      })
      .then(exit, exit);
    this.nodes[nodeId] = node;
    this.#processes.push(node);
    return node;
  }

  #configOf(nodeId: string, host: string): NodeConfig {
    return {
      nodeId,
      dataDir: '/data',
      rpcAddr: { host, port: 7447 },
      peerAddr: { host, port: 7448 },
      gossipAddr: { host, port: GOSSIP_PORT },
      httpAddr: { host, port: 8080 },
      rpcAdvertise: '',
      peerAdvertise: '',
      httpAdvertise: '',
      join: this.#initialMembers.map((id) => `${id}:${GOSSIP_PORT}`),
      expect: this.#initialMembers.length,
      insecure: true,
      logLevel: 'silent',
      logFormat: 'json',
      drainTimeoutMs: 1000,
      replaceAfterMs: 300_000,
      replicationGroups: this.#groups,
      memtableBytes: 64 * 1024,
      blockCacheBytes: 64 * 1024,
      logSegmentBytes: 64 * 1024,
      ballastBytes: 0,
      fsync: 'batch',
      allowedHosts: [],
    };
  }

  /** Holds the traffic between one host and others, in both directions, until `wires.release`. */
  partition(host: string, others: readonly string[]): void {
    for (const other of others) {
      this.wires.hold(host, other, 3_600_000);
      this.wires.hold(other, host, 3_600_000);
    }
  }

  /** Advances the time until a condition holds. @throws Error with all logs, if it does not within two minutes */
  async until(holds: () => boolean, stepMs = 50): Promise<void> {
    for (const untilMs = this.clock.monotonic() + 120_000; !holds(); await this.clock.advanceAsync(stepMs)) {
      if (this.clock.monotonic() < untilMs) continue;
      const logs = Object.entries(this.nodes).map(([id, { logs, failure, service }]) =>
        [`--- ${id}`, ...logs.slice(-8), failure?.message ?? service?.status().reasons].join('\n'),
      );
      throw new Error(`Timed out waiting for ${holds}\n${logs.join('\n')}`);
    }
  }

  /** Advances the time until a promise settles. */
  async settle<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    void Promise.allSettled([promise]).then(() => {
      isSettled = true;
    });
    await this.until(() => isSettled, 10);
    return promise;
  }

  /** Transfers the leadership of a group to a node, and waits until that leads. */
  async moveLeader(group: GroupId, to: string): Promise<void> {
    const leads = ({ isRunning, parts }: VirtualNode): boolean => isRunning && !!parts?.opened?.store.leads(group);
    const replicaOn = ({ parts }: VirtualNode) => parts!.opened!.log.control(group)!.group;
    const [leader, target] = [Object.values(this.nodes).find(leads)!, this.nodes[to]!];
    if (leader !== target) replicaOn(leader).transferLeader(replicaOn(target).replicaId);
    await this.until(() => leads(target), 10);
  }

  /** Writes keys through a node. Their values are empty. */
  async put(nodeId: string, keys: readonly string[]): Promise<void> {
    const put = (key: string): Promise<unknown> =>
      new Promise((written, reject) => {
        const unconditional = { ttlMs: 0, ifAbsent: false, ifVersion: undefined };
        this.nodes[nodeId]!.forwarder!.write({
          operations: [{ kind: 'put', key: new TextEncoder().encode(key), value: NOTHING, tag: 0, ...unconditional }],
          identity: undefined,
          deadlineMs: this.clock.monotonic() + 20_000,
          sink: { value: () => {}, absent: () => {}, written, failed: (_tag, error) => reject(error) },
          cancelled: false,
        });
      });
    await this.settle(Promise.all(keys.map(put)));
  }

  /** Scans all keys through a node. */
  async keys(nodeId: string, consistency: ReadConsistency = 'linearizable'): Promise<string[]> {
    const range = { prefix: NOTHING, start: undefined, startExclusive: false, end: undefined, endInclusive: false };
    const page = { reverse: false, limit: 0, token: NOTHING, consistency, maxStalenessMs: 0, signal: undefined };
    const query = { ...range, ...page, deadlineMs: this.clock.monotonic() + 20_000 };
    const keys: string[] = [];
    do {
      const { entries, nextToken } = await this.settle(this.nodes[nodeId]!.forwarder!.scan({ ...query }));
      keys.push(...entries.map(({ key }) => new TextDecoder().decode(key)));
      query.token = nextToken;
    } while (query.token.length > 0);
    return keys;
  }

  close(): void {
    for (const node of this.#processes) node.kill();
  }
}
