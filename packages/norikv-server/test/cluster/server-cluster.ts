// Starts clusters of real processes, by default with a fault proxy on each peer link. scripts/golden.sh also runs this
// file in released commits, so it may load only what all of them have.
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { type FaultLink, FaultProxy, type PortReservation, reservePorts, until } from 'nori-testkit';
import { NoriClient, type NoriClientOptions } from 'norikv-client';
import { afterAll, onTestFinished } from 'vitest';
import { type Exit, type FaultCommand, LaunchError, NodeProcess, type Variables } from '../node-process.js';
import { dialledBy } from './handshake.js';
import { type Credentials, type FetchOptions, httpsFetch } from './https-fetch.js';
import { withInit } from './init-request.js';

const { redirect } = createRequire(import.meta.url)('./child/routes.cjs');

export interface ServerClusterOptions {
  /** The number of initial members. */
  readonly nodes: number;
  /**
   * Runs the nodes as users do, without proxies or injected code, so signals are the only faults. The nodes keep their
   * whole logs, and may exit without rejecting {@link ServerCluster.broken}.
   */
  readonly plain?: boolean;
  /** Gives a node other client, peer and HTTP ports at each restart. Requires `plain`. */
  readonly newPorts?: boolean;
  /** Per node. Default: 1. */
  readonly workers?: number;
  /** Secures all ports with TLS, and requires a token. */
  readonly tls?: boolean;
  /** The data directory of each node, by position. Default: below {@link ServerCluster.dir}. */
  readonly dataDirs?: readonly string[];
  /** Extra arguments for all nodes. */
  readonly args?: readonly string[];
  /** The first value of {@link ServerCluster.env}. */
  readonly env?: Variables;
  /** The rate of each node's clocks, by position. Default: 1. */
  readonly clockRates?: readonly number[];
  /** The name of a bug in `child/bugs.mjs` to inject into all nodes. */
  readonly bug?: string;
  /** Clients reach nodes through proxies, too: see {@link ServerCluster.clientLink}. */
  readonly clientProxies?: boolean;
  /** The command that nodes run; default: this build's. See {@link ServerCluster.upgrade}. */
  readonly binary?: string | undefined;
  /** What {@link ServerCluster.client} connects. Default: this build's. */
  readonly clientClass?: typeof NoriClient | undefined;
  /** The nodes that run `binary`. Default: all. */
  readonly binaryNodes?: readonly number[];
  /** Sees the bytes that pass the proxies. */
  readonly onBytes?: (link: 'peer' | 'client', bytes: Buffer) => void;
}

/** Applies to one start of a node. */
export interface StartOptions {
  /** Default: `n` and the node's number. */
  readonly id?: string;
  /** Relative to {@link ServerCluster.dir}. Default: the ID. */
  readonly dataDir?: string;
  /** The numbers of the nodes in `--join`. Default: the initial members. */
  readonly join?: readonly number[];
  /** Default: `nodes` for an initial member with the default `join`, and otherwise no `--expect`. */
  readonly expect?: number;
  /** Whether to send `norikv init`. Default: if `join` lists the node, and `expect` is given or no node has served. */
  readonly init?: boolean;
  /** In place of the cluster's. Requires `plain`. */
  readonly workers?: number;
  readonly args?: readonly string[];
  /** In place of the cluster's. */
  readonly binary?: string;
  /** A command that executes the node in its own process. */
  readonly wrapper?: readonly string[];
}

/** The response of `/meta/cluster`. */
export interface View {
  readonly epoch: number;
  readonly nodes: readonly { readonly nodeId: string; readonly state: string }[];
  readonly stores: readonly { readonly nodeId: string; readonly address: string }[];
  /** Positions in `stores` from 1; 0: unknown. */
  readonly shardLeaders: readonly number[];
  /** The replica count of each shard. `replicas` lists their positions in `stores`, shard after shard. */
  readonly replicaCounts: readonly number[];
  readonly replicas: readonly number[];
}

interface Ports {
  readonly rpc: number;
  readonly peer: number;
  readonly gossip: number;
  readonly http: number;
  /** A client, a peer and a gossip port for each worker. Empty without workers. */
  workers: readonly number[];
}

/** For tests that never fill a disk: saves writing 64 MiB per node. */
export const NO_BALLAST: readonly string[] = ['--ballast-mb', '0'];

/** For tests that need several Raft groups. A small cluster has one by default. */
export const MANY_GROUPS: readonly string[] = ['--replication-groups', '24'];

/** For tests in which every node must lead, or a node must get its leaderships back after a long fault. */
export const SPREAD: readonly string[] = ['--leader-placement', 'spread'];

const HOST = '127.0.0.1';
/** Long enough for a bootstrap on a busy or briefly paused machine. */
const START_MS = 100_000;
const WORKER_PORTS = ['rpc', 'peer', 'gossip'] as const;

const open = new Set<ServerCluster>();
afterAll(async () => {
  await Promise.all([...open].map((cluster) => cluster.close()));
});

/** Does nothing outside a test, as in `beforeAll`. */
const afterCurrentTest = (action: () => Promise<void>): void => {
  try {
    onTestFinished(action);
  } catch (error) {
    if (!/only be called inside a test/.test(String(error))) throw error;
  }
};

/**
 * Test files run side by side, so a cluster shares nothing with others. It has its own directory, and holds a
 * reservation for each port of its nodes until it is closed, also while the node is down.
 *
 * A cluster that is created in a test or in `beforeEach` is closed after that test, even if the test times out during
 * the start. Any other is closed at the end of the file. Concurrent tests must not create clusters, because vitest
 * cannot tell which of them is calling.
 */
export class ServerCluster {
  /** The initial members, from 1. A test may begin with fewer, and add those that have joined. */
  numbers: readonly number[];
  readonly dir: string;
  /** Rejects when a process exits unexpectedly. */
  readonly broken: Promise<never>;
  /** How often each node was started, by number. */
  readonly starts: number[] = [];
  /** The nodes that were ever started with a `join` of their own. */
  readonly joined = new Set<number>();
  /** Extra variables for the processes that start from now on. */
  env: Variables;
  readonly #options: ServerClusterOptions;
  readonly #ports: Ports[] = [];
  readonly #reservations: PortReservation[] = [];
  readonly #proxies: FaultProxy[] = [];
  readonly #clientProxies: FaultProxy[] = [];
  readonly #nodes = new Map<number, NodeProcess>();
  /** Also those whose number a later process has taken. */
  readonly #processes = new Set<NodeProcess>();
  readonly #expectedExits = new Set<NodeProcess>();
  readonly #clients: NoriClient[] = [];
  /** The nodes that run this build instead of `options.binary`, and their extra arguments. */
  readonly #upgraded = new Map<number, readonly string[]>();
  readonly #blocked = new Map<number, Set<number>>();
  /** For each node, the ports that it dials through a proxy of its own (child/routes.cjs). */
  readonly #routes: Record<number, number>[] = [];
  readonly #routeProxies: FaultProxy[] = [];
  readonly #jumpedClocks = new Set<number>();
  #endRedirect: (() => void) | undefined;
  #credentials: Credentials | undefined;
  #hasServed = false;
  #closed = false;
  #closing: Promise<void> | undefined;
  #rejectBroken!: (error: Error) => void;

  private constructor(options: ServerClusterOptions, dir: string) {
    this.#options = options;
    this.numbers = Array.from({ length: options.nodes }, (_, i) => i + 1);
    this.dir = dir;
    this.env = options.env ?? {};
    this.broken = new Promise((_, reject) => {
      this.#rejectBroken = reject;
    });
    this.broken.catch(() => {});
  }

  /** Resolves when all initial members serve. */
  static async start(options: ServerClusterOptions): Promise<ServerCluster> {
    const cluster = await ServerCluster.create(options);
    await cluster.#closeOnFailure(cluster.#startAll());
    return cluster;
  }

  /** Starts no node, for tests that prepare directories or call {@link ServerCluster.startNode} with options. */
  static async create(options: ServerClusterOptions): Promise<ServerCluster> {
    const { plain, newPorts, clientProxies, clockRates, bug, onBytes } = options;
    if (plain && (clientProxies || clockRates || bug || onBytes)) throw new Error('A plain cluster has no faults');
    if (newPorts && !plain) throw new Error('newPorts requires plain');
    const cluster = new ServerCluster(options, await mkdtemp(join(tmpdir(), 'norikv-cluster-')));
    open.add(cluster);
    afterCurrentTest(() => cluster.close());
    await cluster.#closeOnFailure(cluster.#prepare());
    return cluster;
  }

  async #closeOnFailure(work: Promise<void>): Promise<void> {
    try {
      await work;
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  async #prepare(): Promise<void> {
    const { plain, tls, clientProxies, onBytes } = this.#options;
    for (const number of this.numbers) await this.#assignPorts(number, this.workers);
    if (tls) await this.#createCredentials();
    if (plain) return;
    const tap = (link: 'peer' | 'client') => onBytes?.bind(undefined, link);
    for (const number of this.numbers) {
      this.#proxies[number] = await FaultProxy.open({ senderOf: dialledBy, onBytes: tap('peer') });
      this.#proxies[number].target = this.peer(number);
      if (clientProxies !== true) continue;
      this.#clientProxies[number] = await FaultProxy.open({ onBytes: tap('client') });
      this.#clientProxies[number].target = `${HOST}:${this.#ports[number]!.rpc}`;
    }
    if (tls || this.workers > 1) await this.#openRoutes();
  }

  async #reserve(count: number, consecutive = false): Promise<readonly number[]> {
    const reservation = await reservePorts(count, { consecutive });
    if (this.#closed) reservation.release();
    else this.#reservations.push(reservation);
    return reservation.ports;
  }

  /** Reserves the ports that the node lacks for its next start. */
  async #assignPorts(number: number, workers: number): Promise<void> {
    const old = this.#ports[number];
    if (old === undefined || (this.#options.newPorts && this.starts[number] !== undefined)) {
      const [rpc, peer, http] = (await this.#reserve(3)) as [number, number, number];
      const gossip = old?.gossip ?? (await this.#reserve(1))[0]!;
      this.#ports[number] = { rpc, peer, http, gossip, workers: old?.workers ?? [] };
    }
    const [ports, count] = [this.#ports[number]!, workers * WORKER_PORTS.length];
    if (workers > 1 && ports.workers.length < count) ports.workers = await this.#reserve(count, true);
  }

  get workers(): number {
    return this.#options.workers ?? 1;
  }

  async #createCredentials(): Promise<void> {
    // The oldest releases lack this module.
    const { initCaDirectory, writeNodeDirectory } = await import('../../src/adapters/pki/ca-directory.js');
    const certs = join(this.dir, 'certs');
    await initCaDirectory(certs);
    for (const number of this.numbers) await writeNodeDirectory(certs, `n${number}`);
    const [ca, token] = await Promise.all(['ca.crt', 'root.token'].map((name) => readFile(join(certs, name), 'utf8')));
    this.#credentials = { tls: { ca }, token: token.trim() };
  }

  /** One port of each of a node's workers. */
  workerPorts(number: number, kind: (typeof WORKER_PORTS)[number]): number[] {
    return this.#ports[number]!.workers.filter((_, at) => WORKER_PORTS[at % WORKER_PORTS.length] === kind);
  }

  /** Makes all connections between two nodes, and those of this process to a node's workers, share one link. */
  async #openRoutes(): Promise<void> {
    const portOf = ({ address }: FaultProxy): number => Number(address.split(':')[1]);
    const proxyOf = async (port: number, link: FaultLink): Promise<number> => {
      const proxy = await FaultProxy.open({ link });
      proxy.target = `${HOST}:${port}`;
      this.#routeProxies.push(proxy);
      return portOf(proxy);
    };
    const clientRoutes: Record<number, number> = {};
    for (const from of this.numbers) {
      const routes = (this.#routes[from] = { [portOf(this.#proxies[from]!)]: this.#ports[from]!.peer });
      for (const to of this.others(from)) {
        routes[portOf(this.#proxies[to]!)] = await proxyOf(this.#ports[to]!.peer, this.link(from, to));
        for (const port of this.workerPorts(to, 'peer')) routes[port] = await proxyOf(port, this.link(from, to));
      }
      if (this.#options.clientProxies !== true) continue;
      for (const port of this.workerPorts(from, 'rpc')) clientRoutes[port] = await proxyOf(port, this.clientLink(from));
    }
    this.#endRedirect = redirect(clientRoutes);
  }

  /** The variables that give a process the certificate and the links of a node. */
  envOf(number: number): Record<string, string> {
    return {
      ...(this.#credentials && { NORIKV_CERTS_DIR: join(this.dir, 'certs', `n${number}`) }),
      ...(this.#routes[number] && { NORI_TEST_ROUTES: JSON.stringify(this.#routes[number]) }),
    };
  }

  /** The variables with which a command reaches the cluster. */
  get commandEnv(): Record<string, string> {
    return {
      NORIKV_ENDPOINTS: this.numbers.map((number) => this.rpc(number)).join(),
      ...(this.#credentials && { NORIKV_CERTS_DIR: join(this.dir, 'certs'), NORIKV_TOKEN: this.#credentials.token }),
    };
  }

  async #startAll(): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<never>((_, reject) => {
      timer = setTimeout(() => reject(new Error(`No cluster after ${START_MS} ms.\n${this.logs()}`)), START_MS);
    });
    try {
      await Promise.race([Promise.all(this.numbers.map((number) => this.startNode(number))), this.broken, late]);
    } finally {
      clearTimeout(timer);
    }
  }

  #arguments(number: number, options: StartOptions): string[] {
    const { rpc, peer, gossip, http, workers: range } = this.#ports[number]!;
    const { id = `n${number}`, join: seeds = this.numbers, args = [] } = options;
    const { dataDir = this.#options.dataDirs?.[number - 1] ?? id } = options;
    const { expect = options.join === undefined && this.numbers.includes(number) ? seeds.length : undefined } = options;
    // The oldest releases have no --workers.
    const { workers = this.workers > 1 ? this.workers : undefined } = options;
    const proxy = this.#proxies[number];
    return [
      ...['--node-id', id, '--data-dir', resolve(this.dir, dataDir)],
      ...['--rpc-addr', `${HOST}:${rpc}`, '--http-addr', `${HOST}:${http}`],
      ...['--peer-addr', `${HOST}:${peer}`, '--gossip-addr', `${HOST}:${gossip}`],
      ...(this.#options.plain ? [] : ['--log-format', 'json']),
      ...(proxy === undefined ? [] : ['--peer-advertise', proxy.address, '--rpc-advertise', this.rpc(number)]),
      ...(seeds.length === 0 ? [] : ['--join', seeds.map((seed) => this.gossip(seed)).join()]),
      ...(expect === undefined ? [] : ['--expect', String(expect)]),
      ...(workers === undefined ? [] : ['--workers', String(workers)]),
      ...(range.length === 0 ? [] : ['--worker-ports', `${range[0]}-${range.at(-1)}`]),
      ...(this.#options.args ?? []),
      ...(this.#upgraded.get(number) ?? []),
      ...args,
    ];
  }

  /** The arguments of an additional node whose process the caller manages. It cannot restart on the same ports. */
  argumentsOfNew(nodeId: string): string[] {
    const any = `${HOST}:0`;
    return [
      ...['--node-id', nodeId, '--data-dir', join(this.dir, nodeId), '--log-format', 'json'],
      ...['--rpc-addr', any, '--http-addr', any, '--gossip-addr', any, '--peer-addr', any],
      ...['--join', this.numbers.map((each) => `${HOST}:${this.#ports[each]!.gossip}`).join(',')],
    ];
  }

  /** Starts a node's process without waiting until it serves. */
  launch(number: number, options: StartOptions = {}): NodeProcess {
    if (this.#closed) throw new Error('The cluster is closed');
    const { plain, clockRates = [], bug, binary, binaryNodes = this.numbers } = this.#options;
    const rate = clockRates[number - 1];
    const entry = options.binary ?? (this.#upgraded.has(number) || !binaryNodes.includes(number) ? undefined : binary);
    const node = new NodeProcess(this.#arguments(number, options), {
      env: { ...this.envOf(number), ...this.env },
      binary: entry,
      wrapper: options.wrapper,
      faults: plain ? undefined : { clock: rate === undefined ? undefined : { rate }, bug },
    });
    this.#nodes.set(number, node);
    this.#processes.add(node);
    this.starts[number] = (this.starts[number] ?? 0) + 1;
    if (options.join !== undefined) this.joined.add(number);
    void node.ready.then(() => {
      this.#hasServed = true;
    });
    const isListed = (options.join ?? this.numbers).includes(number);
    if (options.init ?? (isListed && (options.expect !== undefined || !this.#hasServed))) {
      void withInit(`${HOST}:${this.#ports[number]!.rpc}`, Promise.race([node.ready, node.exited]), this.#credentials);
    }
    const blocked = this.#blocked.get(number);
    if (blocked !== undefined) void node.inject({ block: [...blocked] });
    const exited = (who: string, details: string): void => {
      if (plain || this.#mayExit(node)) return;
      this.#rejectBroken(new Error(`${who} exited unexpectedly: ${details}`));
    };
    node.onWorkerExit = () => {
      // The supervisor logs the reason a moment later.
      if (!this.#expectedExits.has(node)) setTimeout(() => exited(`A worker of node ${number}`, node.log), 500);
    };
    void node.exited.then((exit) => {
      if (this.#nodes.get(number) === node) this.#nodes.delete(number);
      this.#processes.delete(node);
      exited(`Node ${number}`, textOf(exit));
    });
    return node;
  }

  /** A node with an injected bug may detect it and exit. */
  #mayExit(node: NodeProcess): boolean {
    return this.#closed || this.#expectedExits.has(node) || this.#options.bug !== undefined;
  }

  /**
   * Resolves when the node serves. A number above `nodes` adds a node, which has no proxies and no certificate.
   * @throws LaunchError if it exits first, unless that is expected
   */
  async startNode(number: number, options: StartOptions = {}): Promise<NodeProcess> {
    // Behind proxies the ports never change, and a concurrent fault must find the process at once.
    if (this.#proxies[number] === undefined) await this.#assignPorts(number, options.workers ?? this.workers);
    const node = this.launch(number, options);
    const exit = await Promise.race([node.ready, this.broken, node.exited]);
    if (exit !== undefined && !this.#mayExit(node)) throw new LaunchError(exit.code, exit.log);
    return node;
  }

  /** Stops a node with SIGTERM and restarts it with this build, and with extra arguments. */
  async upgrade(number: number, args: readonly string[] = []): Promise<void> {
    this.install(number, args);
    await this.#stopAndStart(number);
  }

  /** Makes the node's next process run this build. */
  install(number: number, args: readonly string[] = []): void {
    this.#upgraded.set(number, args);
  }

  /** Undoes {@link ServerCluster.upgrade}. */
  async rollBack(number: number): Promise<void> {
    this.#upgraded.delete(number);
    await this.#stopAndStart(number);
  }

  async #stopAndStart(number: number): Promise<void> {
    const node = this.expectExit(number);
    node?.signal('SIGTERM');
    const exit = await node?.exited;
    if (exit !== undefined && exit.code !== 0) throw new Error(`Node ${number} did not stop cleanly: ${textOf(exit)}`);
    await this.startNode(number);
  }

  node(number: number): NodeProcess | undefined {
    return this.#nodes.get(number);
  }

  /** The numbers of the nodes that have a process, in ascending order. */
  get runningNumbers(): number[] {
    return [...this.#nodes.keys()].sort((a, b) => a - b);
  }

  /** Their processes. */
  get running(): NodeProcess[] {
    return this.runningNumbers.map((number) => this.#nodes.get(number)!);
  }

  /** Their client addresses. */
  get endpoints(): string[] {
    return this.runningNumbers.map((number) => this.rpc(number));
  }

  /** SIGKILL. */
  async kill(number: number): Promise<void> {
    const node = this.#nodes.get(number);
    if (node === undefined) return;
    this.#expectedExits.add(node);
    await node.kill();
  }

  /** Allows the node's process to exit without rejecting `broken`. */
  expectExit(number: number): NodeProcess | undefined {
    const node = this.#nodes.get(number);
    if (node !== undefined) this.#expectedExits.add(node);
    return node;
  }

  inject(number: number, command: FaultCommand): Promise<boolean> {
    if (command.clock?.jumpMs) this.#jumpedClocks.add(number);
    return this.#nodes.get(number)?.inject(command) ?? Promise.resolve(false);
  }

  /** The cluster's time ignores one wrong clock, but may follow several. */
  get mayTimeHaveJumped(): boolean {
    return this.#jumpedClocks.size > 1;
  }

  async resetClocks(): Promise<void> {
    await Promise.all(this.numbers.map((number) => this.inject(number, { clock: { rate: 1, offsetMs: 0 } })));
  }

  /** The link that carries peer traffic from `from` to `to`. */
  link(from: number, to: number): FaultLink {
    return this.#proxies[to]!.link(`n${from}`);
  }

  others(number: number): number[] {
    return this.numbers.filter((other) => other !== number);
  }

  /** All peer links of a node, in both directions. */
  linksOf(number: number): FaultLink[] {
    return this.others(number).flatMap((other) => [this.link(number, other), this.link(other, number)]);
  }

  /** Blocks or unblocks gossip between a node and all others. */
  async cutGossip(number: number, isCut: boolean): Promise<void> {
    for (const other of this.others(number)) {
      for (const [from, to] of [
        [number, other],
        [other, number],
      ] as const) {
        const ports = this.#blocked.get(from) ?? new Set<number>();
        this.#blocked.set(from, ports);
        for (const port of [this.#ports[to]!.gossip, ...this.workerPorts(to, 'gossip')]) {
          if (isCut) ports.add(port);
          else ports.delete(port);
        }
      }
    }
    await Promise.all(this.numbers.map((each) => this.inject(each, { block: [...(this.#blocked.get(each) ?? [])] })));
  }

  /** Reverts link, gossip and disk faults, and resumes or restarts every node. Resolves when all serve. */
  async heal(): Promise<void> {
    this.#blocked.clear();
    for (const from of this.numbers) for (const to of this.others(from)) this.link(from, to).heal();
    for (const proxy of this.#clientProxies) proxy?.link().heal();
    await Promise.all(
      this.numbers.map(async (number) => {
        const node = this.#nodes.get(number);
        if (node === undefined) return this.startNode(number);
        node.signal('SIGCONT');
        await node.inject({ disk: 'fine', block: [] });
        await Promise.race([node.ready, this.broken]);
      }),
    );
  }

  rpc(number: number): string {
    return this.#clientProxies[number]?.address ?? `${HOST}:${this.#ports[number]!.rpc}`;
  }

  /** The link between clients and a node. Requires `clientProxies`. */
  clientLink(number: number): FaultLink {
    return this.#clientProxies[number]!.link();
  }

  gossip(number: number): string {
    return `${HOST}:${this.#ports[number]!.gossip}`;
  }

  /** Where a node listens for its peers, behind its proxy. */
  peer(number: number): string {
    return `${HOST}:${this.#ports[number]!.peer}`;
  }

  /** Whether a node has stored a meta state in which its latest start is registered. */
  async isRegistered(number: number): Promise<boolean> {
    const dir = join(this.dir, `n${number}`);
    const { start } = JSON.parse(await readFile(join(dir, 'NORIKV'), 'utf8')) as { start: { id: string } };
    return (await readFile(join(dir, 'store-0', 'meta'))).includes(start.id);
  }

  http(number: number): string {
    return `${this.#options.tls ? 'https' : 'http'}://${HOST}:${this.#ports[number]!.http}`;
  }

  /** Sends a request to a node's HTTP port, with the cluster's credentials. */
  fetch(number: number, path: string, options: FetchOptions = {}): Promise<Response> {
    const url = this.http(number) + path;
    return this.#credentials === undefined ? fetch(url, options) : httpsFetch(url, options, this.#credentials);
  }

  /** Connects a client that is closed with the cluster. */
  async client(options: Partial<NoriClientOptions> = {}): Promise<NoriClient> {
    const client = await (this.#options.clientClass ?? NoriClient).connect({
      endpoints: this.numbers.map((number) => this.rpc(number)),
      ...this.#credentials,
      ...options,
    });
    this.#clients.push(client);
    return client;
  }

  async view(number: number): Promise<View> {
    return (await (await this.fetch(number, '/meta/cluster')).json()) as View;
  }

  /** The replicas in a node's view, each as `shard@node`. */
  async replicas(number: number): Promise<ReadonlySet<string>> {
    const { stores, replicaCounts, replicas } = await this.view(number);
    const found = new Set<string>();
    let at = 0;
    for (const [shard, count] of replicaCounts.entries()) {
      for (const end = at + count; at < end; at++) found.add(`${shard}@${stores[replicas[at]! - 1]?.nodeId}`);
    }
    return found;
  }

  /** The value of a series, named with its labels as in `/metrics`. */
  async metric(number: number, series: string): Promise<number> {
    const text = await (await this.fetch(number, '/metrics')).text();
    const line = text.split('\n').find((each) => each.startsWith(`${series} `));
    if (line === undefined) throw new Error(`n${number} has no metric ${series}`);
    return Number(line.slice(series.length));
  }

  /** Polls a condition, for which an error counts as false. After a timeout it reports the logs of all nodes. */
  until(what: string, holds: () => Promise<boolean>, timeoutMs: number): Promise<void> {
    const describe = (): string => `${what}\n${this.logs()}`;
    return until(() => holds().catch(() => false), { timeoutMs, intervalMs: 100, describe });
  }

  /** The recent logs of all nodes, for failure messages. */
  logs(): string {
    return [...new Set([...this.numbers, ...this.runningNumbers])]
      .map((number) => `--- n${number}\n${this.#nodes.get(number)?.log ?? 'is not running'}`)
      .join('\n');
  }

  /** Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#closed = true;
    open.delete(this);
    try {
      await Promise.all(this.#clients.map((client) => client.close()));
    } finally {
      await Promise.all([...this.#processes].map((node) => node.destroy()));
    }
    this.#endRedirect?.();
    await Promise.all([...this.#proxies, ...this.#clientProxies, ...this.#routeProxies].map((proxy) => proxy?.close()));
    for (const reservation of this.#reservations) reservation.release();
    await rm(this.dir, { recursive: true, force: true });
  }
}

export const textOf = ({ code, signal, log }: Exit): string => `${signal ?? `code ${code}`}\n${log}`;
