import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { reservePorts } from 'nori-testkit';
import { NoriClient, type NoriClientOptions } from 'norikv-client';
import { ZONE_PATTERN } from '../config/settings.js';
import { SHARD_COUNT } from '../domain/cluster/groups.js';
import { DEFAULT_LEADER_PLACEMENT, LEADER_PLACEMENTS, type LeaderPlacement } from '../domain/cluster/leader-plan.js';
import type { CertificatesData, NodePorts } from './messages.js';
import { NodeHandle } from './node-handle.js';
import { newSharedState } from './shared-state.js';
import { startThread } from './start-thread.js';
import { TestClusterError } from './test-cluster-error.js';
import { HOST, testConfig } from './test-config.js';

/** Options of {@link startTestCluster}. */
export interface TestClusterOptions {
  /** The number of nodes, 1 to 9. Default: 3. */
  readonly nodes?: number;
  /** Requires TLS and tokens, with a CA and a root token that are created for the cluster. Default: false. */
  readonly secure?: boolean;
  /** Encrypts the nodes' files with a key that is never stored. Default: false. */
  readonly encrypted?: boolean;
  /** The zone of each node, starting with `n1`; empty for none. It also sets the default of `nodes`. */
  readonly zones?: readonly string[];
  /**
   * The number of Raft groups, 1 to 1,024. Default: 1,024, one per shard. Clusters of `norikv start` have 24 by
   * default, and need far fewer elections to fail over.
   */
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
/** Directories of open clusters, which are removed when the process exits. */
const directories = new Set<string>();
const removeDirectories = () => {
  for (const dir of directories) rmSync(dir, { recursive: true, force: true, maxRetries: 3 });
};

/**
 * Starts a cluster of real nodes in this process. Resolves when all nodes are ready.
 * @throws TestClusterError
 */
export const startTestCluster = async ({
  zones,
  nodes = zones?.length ?? 3,
  secure = false,
  encrypted = false,
  replicationGroups = SHARD_COUNT,
  leaderPlacement = DEFAULT_LEADER_PLACEMENT,
}: TestClusterOptions = {}): Promise<TestCluster> => {
  if (!Number.isInteger(nodes) || nodes < 1 || nodes > NODES_MAX) {
    throw new TestClusterError('INVALID_ARGUMENT', `nodes must be from 1 to ${NODES_MAX}, but is ${String(nodes)}.`);
  }
  for (const [name, value] of Object.entries({ secure, encrypted })) {
    if (typeof value === 'boolean') continue;
    throw new TestClusterError('INVALID_ARGUMENT', `${name} must be true or false, but is a ${typeof value}.`);
  }
  if (zones !== undefined && !(Array.isArray(zones) && zones.length === nodes && zones.every(isZone))) {
    const why = `zones must list one name for each of the ${nodes} nodes, such as "us-east-1a", or "" for none.`;
    throw new TestClusterError('INVALID_ARGUMENT', why);
  }
  if (!Number.isInteger(replicationGroups) || replicationGroups < 1 || replicationGroups > SHARD_COUNT) {
    const why = `replicationGroups must be an integer from 1 to ${SHARD_COUNT}, but is ${inspect(replicationGroups)}.`;
    throw new TestClusterError('INVALID_ARGUMENT', why);
  }
  if (!LEADER_PLACEMENTS.includes(leaderPlacement)) {
    const why = `leaderPlacement must be one of ${LEADER_PLACEMENTS.join(', ')}, but is ${inspect(leaderPlacement)}.`;
    throw new TestClusterError('INVALID_ARGUMENT', why);
  }
  for (let tries = 1; ; tries++) {
    const { ports, release } = await reservePorts(4 * nodes);
    try {
      const dir = await mkdtemp(join(tmpdir(), 'norikv-test-'));
      return await TestCluster.start(
        dir,
        portsByNode(ports),
        secure,
        zones,
        replicationGroups,
        release,
        leaderPlacement,
        encrypted,
      );
    } catch (error) {
      release();
      const { code } = ((error as Error).cause ?? {}) as { readonly code?: string };
      if (tries === START_TRIES || !code?.endsWith('_IN_USE')) throw error;
    }
  }
};

const isZone = (zone: unknown): boolean => typeof zone === 'string' && ZONE_PATTERN.test(zone);

const portsByNode = (free: readonly number[]): readonly NodePorts[] =>
  Array.from({ length: free.length / 4 }, (_, index) => {
    const [rpc, http, peer, gossip] = free.slice(4 * index) as [number, number, number, number];
    return { rpc, http, peer, gossip };
  });

/**
 * A cluster for testing programs that use NoriKV. Each node runs in its own thread, listens on loopback ports and keeps
 * its data in a temporary directory. Nodes are named `n1`, `n2` and so on. A fault is in effect once the method's
 * promise resolves.
 */
export class TestCluster {
  /** The client address (`host:port`) of each node. It does not change when the node restarts. */
  readonly endpoints: readonly string[];
  /** `http://host:port` of all nodes, or `https://` in a secure cluster: REST, metrics and the dashboard. */
  readonly httpEndpoints: readonly string[];
  /** In a secure cluster, the directory with `ca.crt` and `root.token`, for `NORIKV_CERTS_DIR`. */
  readonly certsDir: string | undefined;
  readonly #id = randomBytes(16).toString('hex');
  readonly #dir: string;
  readonly #ports: readonly NodePorts[];
  readonly #zones: readonly string[];
  readonly #replicationGroups: number;
  readonly #leaderPlacement: LeaderPlacement;
  readonly #shared;
  readonly #nodes: NodeHandle[] = [];
  #releasePorts: (() => void) | undefined;
  #rootToken: string | undefined;
  #encryptionKey: string | undefined;
  #client: NoriClient | undefined;
  #closing: Promise<void> | undefined;

  private constructor(
    dir: string,
    ports: readonly NodePorts[],
    secure: boolean,
    zones: readonly string[],
    replicationGroups: number,
    leaderPlacement: LeaderPlacement,
  ) {
    this.#leaderPlacement = leaderPlacement;
    this.#zones = zones;
    this.#replicationGroups = replicationGroups;
    this.#dir = dir;
    this.#ports = ports;
    this.#shared = newSharedState(ports.length);
    this.endpoints = ports.map(({ rpc }) => `${HOST}:${rpc}`);
    this.httpEndpoints = ports.map(({ http }) => `${secure ? 'https' : 'http'}://${HOST}:${http}`);
    this.certsDir = secure ? join(dir, 'certs') : undefined;
    if (directories.size === 0) process.on('exit', removeDirectories);
    directories.add(dir);
  }

  /** For {@link startTestCluster}. */
  static async start(
    dir: string,
    ports: readonly NodePorts[],
    secure = false,
    zones: readonly string[] = [],
    replicationGroups: number = SHARD_COUNT,
    releasePorts?: () => void,
    leaderPlacement: LeaderPlacement = DEFAULT_LEADER_PLACEMENT,
    encrypted = false,
  ): Promise<TestCluster> {
    const cluster = new TestCluster(dir, ports, secure, [...zones], replicationGroups, leaderPlacement);
    cluster.#releasePorts = releasePorts;
    if (encrypted) cluster.#encryptionKey = randomBytes(32).toString('base64');
    try {
      if (cluster.certsDir !== undefined) await cluster.#createCertificates(cluster.certsDir);
      await Promise.all(ports.map((_, index) => cluster.#startNode(index)));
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
    return this.#rootToken;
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
      token: this.#rootToken ?? '',
    };
  }

  /** Ends a node as SIGKILL would. Its data is kept. */
  async kill(id: string): Promise<void> {
    await this.#nodes[this.#indexOf(id)]!.kill();
  }

  /** Restarts a node with its data, killing it first if it is running. Resolves when it is ready. */
  async restart(id: string): Promise<void> {
    const index = this.#indexOf(id);
    await this.#nodes[index]!.kill();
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

  /** Closes the client, stops all nodes and removes their data. Idempotent. */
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
    this.#releasePorts?.();
    await rm(this.#dir, { recursive: true, force: true, maxRetries: 3 });
    directories.delete(this.#dir);
    if (directories.size === 0) process.off('exit', removeDirectories);
  }

  async #createCertificates(dir: string): Promise<void> {
    const data: CertificatesData = { dir, nodeIds: this.#ports.map((_, index) => `n${index + 1}`) };
    [this.#rootToken] = await once(startThread('test-certificates', 'norikv certificates', data), 'message');
  }

  async #startNode(index: number): Promise<void> {
    const id = `n${index + 1}`;
    const config = testConfig(this.#ports, index, id, join(this.#dir, id), this.certsDir && join(this.certsDir, id));
    const node = new NodeHandle(id, {
      clusterId: this.#id,
      index,
      ports: this.#ports,
      shared: this.#shared,
      encryptionKey: this.#encryptionKey,
      config: {
        ...config,
        zone: this.#zones[index] ?? '',
        replicationGroups: this.#replicationGroups,
        leaderPlacement: this.#leaderPlacement,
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
