import { randomBytes } from 'node:crypto';
import { join, resolve } from 'node:path';
import { inspect } from 'node:util';
import { optionsProblem } from 'nori-observe/option-names';
import { type PortReservation, reservePorts } from 'nori-testkit';
import { NoriClient, type NoriClientOptions } from 'norikv-client';
import { loadKeyHasher } from 'norikv-protocol';
import { ZONE_PATTERN } from '../config/settings.js';
import { SHARD_COUNT } from '../domain/cluster/groups.js';
import { DEFAULT_LEADER_PLACEMENT, LEADER_PLACEMENTS, type LeaderPlacement } from '../domain/cluster/leader-plan.js';
import { type ClusterDirectory, durableDirectory, temporaryDirectory } from './cluster-directory.js';
import type { NodePorts } from './messages.js';
import { NodeHandle } from './node-handle.js';
import { newSharedState } from './shared-state.js';
import { findThreadScript } from './start-thread.js';
import { TestClusterError } from './test-cluster-error.js';
import { HOST, testConfig } from './test-config.js';

/** Options of {@link startTestCluster}. */
export interface TestClusterOptions {
  /**
   * Keeps the data in this directory, which is created if missing, and syncs every write. A later start with the same
   * directory finds the data again, and takes `nodes` and `replicationGroups` from there. If it is omitted, the data is
   * in a temporary directory that is removed with the cluster. `undefined` is refused. To keep a program's data, use
   * `openStore` of `norikv/embedded`.
   */
  readonly dataDir?: string;
  /** The number of nodes, 1 to 9. Default: 3. */
  readonly nodes?: number;
  /**
   * Requires TLS and tokens, with a CA and a root token that are created for the cluster. Default: true with `dataDir`,
   * otherwise false.
   */
  readonly secure?: boolean;
  /** Encrypts the nodes' files with a key that is never stored. Default: false. */
  readonly encrypted?: boolean;
  /**
   * The zone of each node, starting with `n1`; empty for none. It also sets the default of `nodes`:
   * `['a', 'a', 'b', 'b', 'c', 'c']` starts six nodes in three zones.
   */
  readonly zones?: readonly string[];
  /** The number of Raft groups, 1 to 1,024. Default: 1, as with `norikv start`. A cluster that has grown has 24. */
  readonly replicationGroups?: number;
  /**
   * The setting `leader-placement`. Default: `auto`, with which one of three nodes leads all of up to 128 groups. With
   * `spread`, the failure of any node causes elections.
   */
  readonly leaderPlacement?: LeaderPlacement;
}

const NODES_MAX = 9;
/** A program that does not reserve its ports may take one before the node starts. */
const START_TRIES = 3;
const OPTION_NAMES: ReadonlySet<string> = new Set<keyof TestClusterOptions>([
  'dataDir',
  'nodes',
  'replicationGroups',
  'secure',
  'encrypted',
  'zones',
  'leaderPlacement',
]);
/** What the open clusters must do when the process exits. */
const exitHooks = new Set<() => void>();
const runExitHooks = (): void => {
  for (const hook of exitHooks) hook();
};

/**
 * Starts a cluster of real nodes in this process. Resolves when all nodes are ready.
 * @throws TestClusterError
 */
export const startTestCluster = async (options: TestClusterOptions = {}): Promise<TestCluster> => {
  const problem = optionsProblem('startTestCluster', options, OPTION_NAMES);
  if (problem !== undefined) throw invalid(`${problem}.`);
  const {
    dataDir,
    zones,
    nodes = zones?.length,
    secure,
    encrypted = false,
    replicationGroups,
    leaderPlacement = DEFAULT_LEADER_PLACEMENT,
  } = options;
  if (nodes !== undefined && !isCount(nodes, NODES_MAX)) {
    throw invalid(`nodes must be from 1 to ${NODES_MAX}, but is ${String(nodes)}.`);
  }
  for (const [name, value] of Object.entries({ secure, encrypted })) {
    if (value === undefined || typeof value === 'boolean') continue;
    throw invalid(`${name} must be true or false, but is a ${typeof value}.`);
  }
  if (zones !== undefined && !(Array.isArray(zones) && zones.length === nodes && zones.every(isZone))) {
    throw invalid(`zones must list one name for each of the ${nodes} nodes, such as "us-east-1a", or "" for none.`);
  }
  if (replicationGroups !== undefined && !isCount(replicationGroups, SHARD_COUNT)) {
    throw invalid(
      `replicationGroups must be an integer from 1 to ${SHARD_COUNT}, but is ${inspect(replicationGroups)}.`,
    );
  }
  if (!LEADER_PLACEMENTS.includes(leaderPlacement)) {
    throw invalid(
      `leaderPlacement must be one of ${LEADER_PLACEMENTS.join(', ')}, but is ${inspect(leaderPlacement)}.`,
    );
  }
  if ('dataDir' in options && (typeof dataDir !== 'string' || dataDir.trim() === '')) {
    throw invalid(`dataDir must be the path of a directory, but is ${inspect(dataDir)}.`);
  }
  if (dataDir !== undefined && encrypted) {
    throw invalid(
      'encrypted cannot be used with dataDir: its key is never stored, so no later start could read the data.',
    );
  }
  // Fail before a directory is created.
  findThreadScript('test-node');
  const wanted = { nodes, replicationGroups, secure };
  const path = dataDir === undefined ? undefined : resolve(dataDir);
  for (let tries = 1; ; tries++) {
    const directory = await (path === undefined ? temporaryDirectory(wanted) : durableDirectory(path, wanted));
    try {
      return await TestCluster.start(directory, { zones: [...(zones ?? [])], leaderPlacement, encrypted });
    } catch (error) {
      const { code } = ((error as Error).cause ?? {}) as { readonly code?: string };
      if (tries === START_TRIES || !code?.endsWith('_IN_USE')) throw error;
    }
  }
};

const invalid = (message: string): TestClusterError => new TestClusterError('INVALID_ARGUMENT', message);

const isCount = (value: number, max: number): boolean => Number.isInteger(value) && value >= 1 && value <= max;

const isZone = (zone: unknown): boolean => typeof zone === 'string' && ZONE_PATTERN.test(zone);

const portsByNode = (free: readonly number[]): readonly NodePorts[] =>
  Array.from({ length: free.length / 4 }, (_, index) => {
    const [rpc, http, peer, gossip] = free.slice(4 * index) as [number, number, number, number];
    return { rpc, http, peer, gossip };
  });

/** The options that may differ from one start to the next. */
interface NodeSettings {
  readonly zones: readonly string[];
  readonly leaderPlacement: LeaderPlacement;
  readonly encrypted: boolean;
}

/**
 * A cluster for testing programs that use NoriKV. Each node runs in its own thread, listens on loopback ports and keeps
 * its data in a temporary directory, or in `dataDir`. Nodes are named `n1`, `n2` and so on. A fault is in effect once
 * the method's promise resolves.
 */
export class TestCluster {
  /** The client address (`host:port`) of each node. It does not change when the node restarts. */
  readonly endpoints: readonly string[];
  /**
   * `http://host:port` of all nodes, or `https://` in a secure cluster: REST, metrics and the dashboard. They do not
   * change when a node restarts.
   */
  readonly httpEndpoints: readonly string[];
  /** In a secure cluster, the directory with `ca.crt`, for `NORIKV_CERTS_DIR`. Commands also need {@link rootToken}. */
  readonly certsDir: string | undefined;
  readonly #directory: ClusterDirectory;
  readonly #settings: NodeSettings;
  readonly #ports: readonly NodePorts[];
  readonly #releasePorts: () => void;
  readonly #encryptionKey: string | undefined;
  readonly #shared;
  readonly #nodes: NodeHandle[] = [];
  #client: NoriClient | undefined;
  #closing: Promise<void> | undefined;

  private constructor(directory: ClusterDirectory, settings: NodeSettings, reservation: PortReservation) {
    const ports = portsByNode(reservation.ports);
    this.#directory = directory;
    this.#settings = settings;
    this.#ports = ports;
    this.#releasePorts = reservation.release;
    this.#encryptionKey = settings.encrypted ? randomBytes(32).toString('base64') : undefined;
    this.#shared = newSharedState(ports.length);
    this.endpoints = ports.map(({ rpc }) => `${HOST}:${rpc}`);
    this.httpEndpoints = ports.map(({ http }) => `${directory.security ? 'https' : 'http'}://${HOST}:${http}`);
    this.certsDir = directory.security?.certsDir;
    if (exitHooks.size === 0) process.on('exit', runExitHooks);
    exitHooks.add(this.#onExit);
    // Open files would keep accepting writes that no later start could find.
    void directory.lost?.then((error) => {
      process.emitWarning(`The cluster is closed. ${(error as Error).message}`, { code: 'NORIKV_DATA_DIR_LOST' });
      return this.close().catch(() => {});
    });
  }

  /** For {@link startTestCluster}. It releases `directory` if it fails. */
  static async start(directory: ClusterDirectory, settings: NodeSettings): Promise<TestCluster> {
    const reservation = await reservePorts(4 * directory.nodes).catch(async (error: unknown) => {
      await directory.release();
      throw error;
    });
    const cluster = new TestCluster(directory, settings, reservation);
    try {
      await Promise.all(cluster.#ports.map((_, index) => cluster.#startNode(index)));
      cluster.#client = await NoriClient.connect(cluster.clientOptions);
      return cluster;
    } catch (error) {
      await cluster.close();
      throw error;
    }
  }

  /** A client connected to all nodes. It is closed with the cluster. */
  get client(): NoriClient {
    return this.#client!;
  }

  /** In a secure cluster, the token that may do everything. */
  get rootToken(): string | undefined {
    return this.#directory.security?.rootToken;
  }

  /**
   * Options for `NoriClient.connect`: the endpoints and, in a secure cluster, the CA and the root token. They override
   * the `NORIKV_*` variables, which may be meant for another cluster.
   */
  get clientOptions(): NoriClientOptions {
    const { endpoints, certsDir } = this;
    return {
      endpoints,
      tls: certsDir !== undefined && { caFile: join(certsDir, 'ca.crt') },
      token: this.rootToken ?? '',
    };
  }

  /**
   * Resolves to the ID of the node that leads a key, such as `n2`. After a fault, it waits for the election. With one
   * Raft group, that node leads all keys.
   */
  async leader(key: string = 'leader'): Promise<string> {
    this.#assertOpen();
    const hasher = await loadKeyHasher();
    for (;;) {
      // This read waits for a leader, or fails at the client's timeout.
      await this.client.get(key);
      for await (const { stores, shardLeaders, shardCount, replicationFactor } of this.client.watchCluster()) {
        const id = stores[shardLeaders[hasher.shardOf(Buffer.from(key), shardCount)]!]?.nodeId;
        const index = id === undefined ? -1 : this.#indexOf(id);
        const { paused, sides } = this.#shared;
        const peers = sides.filter((side) => side === sides[index]).length;
        // The client may still name a leader that a fault has just taken.
        if (
          this.#nodes[index]?.isRunning &&
          paused[index] === 0 &&
          2 * peers > Math.min(replicationFactor, sides.length)
        )
          return id!;
        break;
      }
    }
  }

  /** Ends a node as SIGKILL would. Its data is kept. */
  async kill(id: string): Promise<void> {
    await this.#nodes[this.#indexOf(id)]!.kill();
  }

  /** Restarts a node with its data, killing it first if it is running. Resolves when it is ready. */
  async restart(id: string): Promise<void> {
    const index = this.#indexOf(id);
    await this.#nodes[index]!.kill();
    // A node that started after `close` would run without its directory's lock.
    this.#assertOpen();
    await this.#startNode(index);
  }

  /** Freezes a node as SIGSTOP would. Its connections stay open, but it does not respond. */
  async pause(id: string): Promise<void> {
    const index = this.#indexOf(id);
    const node = this.#nodes[index]!;
    if (!node.isRunning) {
      throw new TestClusterError(
        'NODE_NOT_RUNNING',
        `${id} cannot be paused because it is not running. Call restart('${id}') first.`,
      );
    }
    if (Atomics.exchange(this.#shared.paused, index, 1) === 0) await node.sync();
  }

  /** Resumes a paused node. */
  async resume(id: string): Promise<void> {
    const index = this.#indexOf(id);
    if (Atomics.exchange(this.#shared.paused, index, 0) === 0) return;
    Atomics.notify(this.#shared.paused, index);
    await this.#nodes[index]!.sync();
  }

  /**
   * Separates these nodes from the others. Nodes on the same side can still communicate, and clients can reach all
   * nodes. Replaces any earlier partition.
   */
  async partition(ids: readonly string[]): Promise<void> {
    const cutOff = new Set(ids.map((id) => this.#indexOf(id)));
    await this.#setSides((index) => (cutOff.has(index) ? 1 : 0));
  }

  /** Ends the partition. */
  async heal(): Promise<void> {
    this.#assertOpen();
    await this.#setSides(() => 0);
  }

  /** Advances the wall clock of all nodes at once, which expires keys. Elections and timeouts are not affected. */
  advanceTime(ms: number): void {
    this.#assertOpen();
    if (!Number.isSafeInteger(ms) || ms < 0) {
      throw new TestClusterError('INVALID_ARGUMENT', `ms must be a non-negative integer, but is ${String(ms)}.`);
    }
    Atomics.add(this.#shared.aheadMs, 0, BigInt(ms));
  }

  /**
   * Closes the client, stops all nodes and removes their data, unless it is in `dataDir`. Idempotent. Until then, the
   * client keeps your process alive.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #close(): Promise<void> {
    await this.#client?.close();
    await Promise.all(this.#nodes.map((node) => node.kill()));
    this.#releasePorts();
    await this.#directory.release();
    exitHooks.delete(this.#onExit);
    if (exitHooks.size === 0) process.off('exit', runExitHooks);
  }

  readonly #onExit = (): void => {
    for (const node of this.#nodes) node.killSync();
    this.#directory.releaseSync();
  };

  async #startNode(index: number): Promise<void> {
    const id = `n${index + 1}`;
    const { path, clusterId, replicationGroups, isDurable } = this.#directory;
    const config = testConfig(this.#ports, index, id, join(path, id), this.certsDir && join(this.certsDir, id));
    const node = new NodeHandle(id, {
      clusterId,
      isDurable,
      index,
      ports: this.#ports,
      shared: this.#shared,
      encryptionKey: this.#encryptionKey,
      config: {
        ...config,
        zone: this.#settings.zones[index] ?? '',
        replicationGroups,
        leaderPlacement: this.#settings.leaderPlacement,
        fsync: isDurable ? 'batch' : config.fsync,
      },
    });
    this.#nodes[index] = node;
    await node.ready;
  }

  /** Paused nodes apply the change when they resume. */
  async #setSides(sideOf: (index: number) => number): Promise<void> {
    const { sides, paused } = this.#shared;
    for (const index of this.#nodes.keys()) Atomics.store(sides, index, sideOf(index));
    await Promise.all(this.#nodes.filter((_, index) => Atomics.load(paused, index) === 0).map((node) => node.sync()));
  }

  #indexOf(id: string): number {
    this.#assertOpen();
    const index = this.#ports.findIndex((_, each) => id === `n${each + 1}`);
    if (index >= 0) return index;
    const known = this.#ports.map((_, each) => `n${each + 1}`).join(', ');
    throw new TestClusterError('INVALID_ARGUMENT', `There is no node ${String(id)}: the cluster has ${known}.`);
  }

  #assertOpen(): void {
    if (this.#closing !== undefined) throw new TestClusterError('CLOSED', 'The test cluster is closed.');
  }
}
