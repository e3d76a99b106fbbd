// A cluster of real processes with a fault proxy on each peer link.
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type FaultLink, FaultProxy, freePort, freePorts } from 'nori-testkit';
import { NoriClient, type NoriClientOptions } from 'norikv-client';
import { initCaDirectory, writeNodeDirectory } from '../../src/adapters/pki/ca-directory.js';
import { PORTS_PER_WORKER } from '../../src/config/workers.js';
import type { Exit } from '../node-process.js';
import { dialledBy } from './handshake.js';
import { type Credentials, type FetchOptions, httpsFetch } from './https-fetch.js';
import { type FaultCommand, ServerProcess } from './server-process.js';

const { redirect } = createRequire(import.meta.url)('./child/routes.cjs');

export interface ServerClusterOptions {
  readonly nodes: number;
  /** Per node. Default: 1. */
  readonly workers?: number;
  /** Secures all ports with TLS, and requires a token. */
  readonly tls?: boolean;
  /** The data directory of each node, by position. Default: below {@link ServerCluster.dir}. */
  readonly dataDirs?: readonly string[];
  /** Extra arguments for all nodes. */
  readonly args?: readonly string[];
  /** The rate of each node's clocks, by position. Default: 1. */
  readonly clockRates?: readonly number[];
  /** The name of a bug in `child/bugs.mjs` to inject into all nodes. */
  readonly bug?: string;
  /** Clients reach nodes through proxies, too: see {@link ServerCluster.clientLink}. */
  readonly clientProxies?: boolean;
  /** The command that nodes run; default: this build's. See {@link ServerCluster.upgrade}. */
  readonly binary?: string | undefined;
  /** The nodes that run `binary`. Default: all. */
  readonly binaryNodes?: readonly number[];
  /** Sees the bytes that pass the proxies. */
  readonly onBytes?: (link: 'peer' | 'client', bytes: Buffer) => void;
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
  readonly workers: readonly number[];
}

/** For tests that never fill a disk: saves writing 64 MiB per node. */
export const NO_BALLAST: readonly string[] = ['--ballast-mb', '0'];

/** For tests in which every node must lead, or a node must get its leaderships back after a long fault. */
export const SPREAD: readonly string[] = ['--leader-placement', 'spread'];

const HOST = '127.0.0.1';
/** Long enough for a bootstrap on a busy or briefly paused machine. */
const START_MS = 100_000;

export class ServerCluster {
  /** From 1. */
  readonly numbers: readonly number[];
  readonly dir: string;
  /** Rejects when a process exits unexpectedly. */
  readonly broken: Promise<never>;
  /** How often each node was started, by number. */
  readonly starts: number[] = [];
  /** Extra variables for the processes that start from now on. */
  env: Readonly<Record<string, string>> = {};
  readonly #options: ServerClusterOptions;
  readonly #ports: Ports[] = [];
  readonly #proxies: FaultProxy[] = [];
  readonly #clientProxies: FaultProxy[] = [];
  readonly #nodes = new Map<number, ServerProcess>();
  readonly #expectedExits = new Set<ServerProcess>();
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
  #closed = false;
  #rejectBroken!: (error: Error) => void;

  private constructor(options: ServerClusterOptions, dir: string) {
    this.#options = options;
    this.numbers = Array.from({ length: options.nodes }, (_, i) => i + 1);
    this.dir = dir;
    this.broken = new Promise((_, reject) => {
      this.#rejectBroken = reject;
    });
    this.broken.catch(() => {});
  }

  static async start(options: ServerClusterOptions): Promise<ServerCluster> {
    const cluster = new ServerCluster(options, await mkdtemp(join(tmpdir(), 'norikv-cluster-')));
    const tap = (link: 'peer' | 'client') => options.onBytes?.bind(undefined, link);
    try {
      for (const number of cluster.numbers) {
        cluster.#ports[number] = {
          rpc: await freePort(),
          peer: await freePort(),
          gossip: await freePort(),
          http: await freePort(),
          workers:
            cluster.workers > 1 ? await freePorts(cluster.workers * PORTS_PER_WORKER, { consecutive: true }) : [],
        };
        cluster.#proxies[number] = await FaultProxy.open({ senderOf: dialledBy, onBytes: tap('peer') });
        cluster.#proxies[number].target = `${HOST}:${cluster.#ports[number].peer}`;
        if (options.clientProxies !== true) continue;
        cluster.#clientProxies[number] = await FaultProxy.open({ onBytes: tap('client') });
        cluster.#clientProxies[number].target = `${HOST}:${cluster.#ports[number].rpc}`;
      }
      if (options.tls) await cluster.#createCredentials();
      if (options.tls || cluster.workers > 1) await cluster.#openRoutes();
      await cluster.#startAll();
    } catch (error) {
      await cluster.close();
      throw error;
    }
    return cluster;
  }

  get workers(): number {
    return this.#options.workers ?? 1;
  }

  async #createCredentials(): Promise<void> {
    const certs = join(this.dir, 'certs');
    await initCaDirectory(certs);
    for (const number of this.numbers) await writeNodeDirectory(certs, `n${number}`);
    const [ca, token] = await Promise.all(['ca.crt', 'root.token'].map((name) => readFile(join(certs, name), 'utf8')));
    this.#credentials = { tls: { ca }, token: token.trim() };
  }

  #workerPorts(number: number, kind: 'rpc' | 'peer' | 'gossip'): number[] {
    return this.#ports[number]!.workers.filter((_, at) => ['rpc', 'peer', 'gossip'][at % PORTS_PER_WORKER] === kind);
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
        for (const port of this.#workerPorts(to, 'peer')) routes[port] = await proxyOf(port, this.link(from, to));
      }
      if (this.#options.clientProxies !== true) continue;
      for (const port of this.#workerPorts(from, 'rpc'))
        clientRoutes[port] = await proxyOf(port, this.clientLink(from));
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

  #arguments(number: number): string[] {
    const { rpc, peer, gossip, http, workers } = this.#ports[number]!;
    const dataDir = this.#options.dataDirs?.[number - 1] ?? join(this.dir, `n${number}`);
    const all = this.numbers.map((each) => `${HOST}:${this.#ports[each]!.gossip}`);
    return [
      ...['--node-id', `n${number}`, '--data-dir', dataDir, '--log-format', 'json'],
      ...['--rpc-addr', `${HOST}:${rpc}`, '--http-addr', `${HOST}:${http}`, '--gossip-addr', `${HOST}:${gossip}`],
      ...['--peer-addr', `${HOST}:${peer}`, '--peer-advertise', this.#proxies[number]!.address],
      ...['--rpc-advertise', this.rpc(number)],
      ...['--join', all.join(','), '--expect', String(all.length)],
      ...(this.workers > 1
        ? ['--workers', `${this.workers}`, '--worker-ports', `${workers[0]}-${workers.at(-1)}`]
        : []),
      ...(this.#options.args ?? []),
      ...(this.#upgraded.get(number) ?? []),
    ];
  }

  /** The arguments of an additional node that joins the cluster. */
  argumentsOfNew(nodeId: string): string[] {
    const any = `${HOST}:0`;
    return [
      ...['--node-id', nodeId, '--data-dir', join(this.dir, nodeId), '--log-format', 'json'],
      ...['--rpc-addr', any, '--http-addr', any, '--gossip-addr', any, '--peer-addr', any],
      ...['--join', this.numbers.map((each) => `${HOST}:${this.#ports[each]!.gossip}`).join(',')],
    ];
  }

  /** Starts a node's process without waiting until it serves. */
  launch(number: number): ServerProcess {
    if (this.#closed) throw new Error('The cluster is closed');
    const { clockRates = [], bug, binary, binaryNodes = this.numbers } = this.#options;
    const rate = clockRates[number - 1];
    const node = new ServerProcess({
      args: this.#arguments(number),
      env: { ...this.envOf(number), ...this.env },
      binary: this.#upgraded.has(number) || !binaryNodes.includes(number) ? undefined : binary,
      ...(rate === undefined ? {} : { clock: { rate } }),
      ...(bug === undefined ? {} : { bug }),
    });
    this.#nodes.set(number, node);
    this.starts[number] = (this.starts[number] ?? 0) + 1;
    const blocked = this.#blocked.get(number);
    if (blocked !== undefined) void node.inject({ block: [...blocked] });
    const exited = (who: string, details: string): void => {
      // A node with an injected bug may detect it and exit.
      if (this.#closed || this.#expectedExits.has(node) || bug !== undefined) return;
      this.#rejectBroken(new Error(`${who} exited unexpectedly: ${details}`));
    };
    node.onWorkerExit = () => {
      // The supervisor logs the reason a moment later.
      if (!this.#expectedExits.has(node)) setTimeout(() => exited(`A worker of node ${number}`, node.log), 500);
    };
    void node.exited.then((exit) => {
      if (this.#nodes.get(number) === node) this.#nodes.delete(number);
      exited(`Node ${number}`, textOf(exit));
    });
    return node;
  }

  /** Resolves when the node serves. */
  async startNode(number: number): Promise<void> {
    const node = this.launch(number);
    await Promise.race([node.ready, this.broken, node.exited]);
  }

  /** Stops a node with SIGTERM and restarts it with this build, and with extra arguments. */
  async upgrade(number: number, args: readonly string[] = []): Promise<void> {
    this.#upgraded.set(number, args);
    await this.#stopAndStart(number);
  }

  /** Undoes {@link ServerCluster.upgrade}. */
  async rollBack(number: number): Promise<void> {
    this.#upgraded.delete(number);
    await this.#stopAndStart(number);
  }

  async #stopAndStart(number: number): Promise<void> {
    const node = this.expectExit(number);
    if (node === undefined) return this.startNode(number);
    node.signal('SIGTERM');
    const exit = await node.exited;
    if (exit.code !== 0) throw new Error(`Node ${number} did not stop cleanly: ${textOf(exit)}`);
    await this.startNode(number);
  }

  node(number: number): ServerProcess | undefined {
    return this.#nodes.get(number);
  }

  /** SIGKILL. */
  async kill(number: number): Promise<void> {
    const node = this.#nodes.get(number);
    if (node === undefined) return;
    this.#expectedExits.add(node);
    await node.kill();
  }

  /** Allows the node's process to exit without rejecting `broken`. */
  expectExit(number: number): ServerProcess | undefined {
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
        for (const port of [this.#ports[to]!.gossip, ...this.#workerPorts(to, 'gossip')]) {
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
    const client = await NoriClient.connect({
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

  /** The recent logs of all nodes, for failure messages. */
  logs(): string {
    return this.numbers
      .map((number) => `--- n${number}\n${this.#nodes.get(number)?.log ?? 'is not running'}`)
      .join('\n');
  }

  async close(): Promise<void> {
    this.#closed = true;
    await Promise.all(this.#clients.map((client) => client.close()));
    await Promise.all([...this.#nodes.values()].map((node) => node.kill()));
    this.#endRedirect?.();
    await Promise.all([...this.#proxies, ...this.#clientProxies, ...this.#routeProxies].map((proxy) => proxy?.close()));
    await rm(this.dir, { recursive: true, force: true });
  }
}

export const textOf = ({ code, signal, log }: Exit): string => `${signal ?? `code ${code}`}\n${log}`;
