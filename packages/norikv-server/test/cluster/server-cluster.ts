// Nodes of one cluster as processes of their own, and the ways between them, all of which can be disturbed.
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type FaultLink, FaultProxy, freePort } from 'nori-testkit';
import { NoriClient, type NoriClientOptions } from 'norikv-client';
import { dialledBy } from './handshake.js';
import { type Exit, type FaultCommand, ServerProcess } from './server-process.js';

export interface ServerClusterOptions {
  readonly nodes: number;
  /** Further arguments of all nodes. */
  readonly args?: readonly string[];
  /** How fast the clocks of the nodes run, by position; default: all at the same rate. */
  readonly clockRates?: readonly number[];
  /** A mistake of `child/bugs.mjs` that all nodes make. */
  readonly bug?: string;
  /** Clients reach nodes through proxies, too: see {@link ServerCluster.clientLink}. */
  readonly clientProxies?: boolean;
  /** The command that nodes run; default: this build's. See {@link ServerCluster.upgrade}. */
  readonly binary?: string;
}

/** A node as the view of the cluster shows it. */
export interface View {
  readonly epoch: number;
  readonly nodes: readonly { readonly nodeId: string; readonly state: string }[];
  readonly stores: readonly { readonly nodeId: string; readonly address: string }[];
  /** Positions in `stores` from 1; 0: unknown. */
  readonly shardLeaders: readonly number[];
  /** Of each shard how many replicas it has, and the positions of all of them in `stores`, shard after shard. */
  readonly replicaCounts: readonly number[];
  readonly replicas: readonly number[];
}

interface Ports {
  readonly rpc: number;
  readonly peer: number;
  readonly gossip: number;
  readonly http: number;
}

const HOST = '127.0.0.1';
/** Longer than a cluster takes to form, on a machine that is busy or stands still for a while. */
const START_MS = 100_000;

export class ServerCluster {
  /** From 1. */
  readonly numbers: readonly number[];
  readonly dir: string;
  /** Rejects when a process ends that should not. */
  readonly broken: Promise<never>;
  /** How often each node was started, by number. */
  readonly lives: number[] = [];
  readonly #options: ServerClusterOptions;
  readonly #ports: Ports[] = [];
  readonly #proxies: FaultProxy[] = [];
  readonly #clientProxies: FaultProxy[] = [];
  readonly #nodes = new Map<number, ServerProcess>();
  readonly #dismissed = new Set<ServerProcess>();
  readonly #clients: NoriClient[] = [];
  /** Nodes that run this build, whatever the others do. */
  readonly #upgraded = new Set<number>();
  readonly #blocked = new Map<number, Set<number>>();
  #closed = false;
  #tellBroken!: (error: Error) => void;

  private constructor(options: ServerClusterOptions, dir: string) {
    this.#options = options;
    this.numbers = Array.from({ length: options.nodes }, (_, i) => i + 1);
    this.dir = dir;
    this.broken = new Promise((_, reject) => {
      this.#tellBroken = reject;
    });
    this.broken.catch(() => {});
  }

  static async start(options: ServerClusterOptions): Promise<ServerCluster> {
    const cluster = new ServerCluster(options, await mkdtemp(join(tmpdir(), 'norikv-cluster-')));
    try {
      for (const number of cluster.numbers) {
        cluster.#ports[number] = {
          rpc: await freePort(),
          peer: await freePort(),
          gossip: await freePort(),
          http: await freePort(),
        };
        cluster.#proxies[number] = await FaultProxy.open({ senderOf: dialledBy });
        cluster.#proxies[number].target = `${HOST}:${cluster.#ports[number].peer}`;
        if (options.clientProxies !== true) continue;
        cluster.#clientProxies[number] = await FaultProxy.open();
        cluster.#clientProxies[number].target = `${HOST}:${cluster.#ports[number].rpc}`;
      }
      await cluster.#startAll();
    } catch (error) {
      await cluster.close();
      throw error;
    }
    return cluster;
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
    const { rpc, peer, gossip, http } = this.#ports[number]!;
    const all = this.numbers.map((each) => `${HOST}:${this.#ports[each]!.gossip}`);
    return [
      ...['--node-id', `n${number}`, '--data-dir', join(this.dir, `n${number}`), '--log-format', 'json'],
      ...['--rpc-addr', `${HOST}:${rpc}`, '--http-addr', `${HOST}:${http}`, '--gossip-addr', `${HOST}:${gossip}`],
      ...['--peer-addr', `${HOST}:${peer}`, '--peer-advertise', this.#proxies[number]!.address],
      ...['--rpc-advertise', this.rpc(number)],
      ...['--join', all.join(','), '--expect', String(all.length)],
      ...(this.#options.args ?? []),
    ];
  }

  /** Of a further node, which wants to join. */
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
    const { clockRates = [], bug } = this.#options;
    const rate = clockRates[number - 1];
    const node = new ServerProcess({
      args: this.#arguments(number),
      binary: this.#upgraded.has(number) ? undefined : this.#options.binary,
      ...(rate === undefined ? {} : { clock: { rate } }),
      ...(bug === undefined ? {} : { bug }),
    });
    this.#nodes.set(number, node);
    this.lives[number] = (this.lives[number] ?? 0) + 1;
    const blocked = this.#blocked.get(number);
    if (blocked !== undefined) void node.tell({ block: [...blocked] });
    void node.exited.then((exit) => {
      if (this.#nodes.get(number) === node) this.#nodes.delete(number);
      // Who makes mistakes may well find out.
      if (this.#closed || this.#dismissed.has(node) || bug !== undefined) return;
      this.#tellBroken(new Error(`Node ${number} ended by itself: ${textOf(exit)}`));
    });
    return node;
  }

  /** Resolves when the node serves. */
  async startNode(number: number): Promise<void> {
    const node = this.launch(number);
    await Promise.race([node.ready, this.broken, node.exited]);
  }

  /** Stops a node as an operator does, and starts it with this build. */
  async upgrade(number: number): Promise<void> {
    this.#upgraded.add(number);
    const node = this.dismiss(number)!;
    node.signal('SIGTERM');
    const exit = await node.exited;
    if (exit.code !== 0) throw new Error(`Node ${number} did not stop well: ${textOf(exit)}`);
    await this.startNode(number);
  }

  node(number: number): ServerProcess | undefined {
    return this.#nodes.get(number);
  }

  /** SIGKILL. */
  async kill(number: number): Promise<void> {
    const node = this.#nodes.get(number);
    if (node === undefined) return;
    this.#dismissed.add(node);
    await node.kill();
  }

  /** From now on the node may end by itself. */
  dismiss(number: number): ServerProcess | undefined {
    const node = this.#nodes.get(number);
    if (node !== undefined) this.#dismissed.add(node);
    return node;
  }

  tell(number: number, command: FaultCommand): Promise<boolean> {
    return this.#nodes.get(number)?.tell(command) ?? Promise.resolve(false);
  }

  /** What `from` sends to `to` goes this way. */
  link(from: number, to: number): FaultLink {
    return this.#proxies[to]!.link(`n${from}`);
  }

  others(number: number): number[] {
    return this.numbers.filter((other) => other !== number);
  }

  /** All that a node sends to its peers and gets from them goes these ways. */
  linksOf(number: number): FaultLink[] {
    return this.others(number).flatMap((other) => [this.link(number, other), this.link(other, number)]);
  }

  /** Gossip between a node and all others gets lost, or not any more. */
  async cutGossip(number: number, isCut: boolean): Promise<void> {
    for (const other of this.others(number)) {
      for (const [from, to] of [
        [number, other],
        [other, number],
      ] as const) {
        const ports = this.#blocked.get(from) ?? new Set<number>();
        this.#blocked.set(from, ports);
        if (isCut) ports.add(this.#ports[to]!.gossip);
        else ports.delete(this.#ports[to]!.gossip);
      }
    }
    await Promise.all(this.numbers.map((each) => this.tell(each, { block: [...(this.#blocked.get(each) ?? [])] })));
  }

  /** Everything as it should be: ways open, all nodes run, disks fine. Resolves when all serve. */
  async heal(): Promise<void> {
    this.#blocked.clear();
    for (const from of this.numbers) for (const to of this.others(from)) this.link(from, to).heal();
    for (const proxy of this.#clientProxies) proxy?.link().heal();
    await Promise.all(
      this.numbers.map(async (number) => {
        const node = this.#nodes.get(number);
        if (node === undefined) return this.startNode(number);
        node.signal('SIGCONT');
        await node.tell({ disk: 'fine', block: [] });
        await Promise.race([node.ready, this.broken]);
      }),
    );
  }

  rpc(number: number): string {
    return this.#clientProxies[number]?.address ?? `${HOST}:${this.#ports[number]!.rpc}`;
  }

  /** What clients send to a node, and its answers, go this way. Only with `clientProxies`. */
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
    return `http://${HOST}:${this.#ports[number]!.http}`;
  }

  /** A client of the cluster; ends with it. */
  async client(options: Partial<NoriClientOptions> = {}): Promise<NoriClient> {
    const client = await NoriClient.connect({ endpoints: this.numbers.map((number) => this.rpc(number)), ...options });
    this.#clients.push(client);
    return client;
  }

  async view(number: number): Promise<View> {
    return (await (await fetch(`${this.http(number)}/meta/cluster`)).json()) as View;
  }

  /** Which node has a replica of which shard, each as `shard@node`, as a node sees it. */
  async replicas(number: number): Promise<ReadonlySet<string>> {
    const { stores, replicaCounts, replicas } = await this.view(number);
    const found = new Set<string>();
    let at = 0;
    for (const [shard, count] of replicaCounts.entries()) {
      for (const end = at + count; at < end; at++) found.add(`${shard}@${stores[replicas[at]! - 1]?.nodeId}`);
    }
    return found;
  }

  /** A metric of a node, by its name with its labels as /metrics has them. */
  async metric(number: number, series: string): Promise<number> {
    const text = await (await fetch(`${this.http(number)}/metrics`)).text();
    const line = text.split('\n').find((each) => each.startsWith(`${series} `));
    if (line === undefined) throw new Error(`n${number} has no metric ${series}`);
    return Number(line.slice(series.length));
  }

  /** What all nodes have logged of late, for people. */
  logs(): string {
    return this.numbers.map((number) => `--- n${number}\n${this.#nodes.get(number)?.log ?? 'is not there'}`).join('\n');
  }

  async close(): Promise<void> {
    this.#closed = true;
    await Promise.all(this.#clients.map((client) => client.close()));
    await Promise.all([...this.#nodes.values()].map((node) => node.kill()));
    await Promise.all([...this.#proxies, ...this.#clientProxies].map((proxy) => proxy?.close()));
    await rm(this.dir, { recursive: true, force: true });
  }
}

export const textOf = ({ code, signal, log }: Exit): string => `${signal ?? `code ${code}`}\n${log}`;
