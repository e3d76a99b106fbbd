// Three node processes, and the links between them.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RaftNodeStatus } from 'nori-raft/node';
import { type FaultLink, FaultProxy, freePorts, sleep } from 'nori-testkit';
import { expect } from 'vitest';
import { buildNodeScript, NodeProcess } from './node-process.js';
import type { NodeOptions } from './protocol.js';

export const IDS = ['n1', 'n2', 'n3'];
export const othersOf = (id: string): string[] => IDS.filter((other) => other !== id);

/** The cluster must recover from any fault within this time, even on a busy machine. */
export const RECOVERY_MS = 60_000;
const CLOCK_RATES = [0.96, 1, 1.04];

type ClusterOptions = Partial<Pick<NodeOptions, 'electionTimeoutMs' | 'bug'>>;
type Script = Awaited<ReturnType<typeof buildNodeScript>>;

export class ProcessCluster {
  readonly dir: string;
  /** Rejects when a process exits unexpectedly. */
  readonly broken: Promise<never>;
  readonly #options: ClusterOptions;
  readonly #script: Script;
  readonly #peers: Record<string, string>;
  /** Every process that was started. */
  readonly #processes: NodeProcess[] = [];
  /** Those that are ready, and are not being killed. */
  readonly #nodes = new Map<string, NodeProcess>();
  /** A node sends on connections that it dials itself, so each pair of nodes has one proxy per direction. */
  readonly #proxies = new Map<string, FaultProxy>();
  #failing: NodeProcess | undefined;
  #isClosed = false;
  #break!: (error: Error) => void;

  private constructor(options: ClusterOptions, dir: string, script: Script, ports: readonly number[]) {
    this.dir = dir;
    this.#options = options;
    this.#script = script;
    this.#peers = Object.fromEntries(IDS.map((id, i) => [id, `127.0.0.1:${ports[i]}`]));
    this.broken = new Promise((_, reject) => (this.#break = reject));
    this.broken.catch(() => {});
  }

  /** Resolves once all nodes vote. */
  static async start(options: ClusterOptions = {}): Promise<ProcessCluster> {
    const dir = await mkdtemp(join(tmpdir(), 'nori-raft-processes-'));
    const cluster = new ProcessCluster(options, dir, await buildNodeScript(), await freePorts(IDS.length));
    try {
      for (const from of IDS) for (const to of othersOf(from)) cluster.#proxies.set(from + to, await FaultProxy.open());
      await Promise.all(IDS.map((id) => cluster.startNode(id)));
      for (const id of IDS) await cluster.untilStatus(id, ({ role }) => role === 'leader' || role === 'follower');
    } catch (error) {
      await cluster.close();
      throw error;
    }
    return cluster;
  }

  /** How often a member that was behind has installed a snapshot. Empty nodes, which always need one, do not count. */
  get catchUps(): number {
    return this.#processes.reduce((sum, { catchUps }) => sum + catchUps, 0);
  }

  node(id: string): NodeProcess | undefined {
    return this.#nodes.get(id);
  }

  /** The link that carries traffic from `from` to `to`. */
  link(from: string, to: string): FaultLink {
    return this.#proxies.get(from + to)!.link();
  }

  /** All links to and from a node. */
  linksOf(id: string): FaultLink[] {
    return othersOf(id).flatMap((other) => [this.link(id, other), this.link(other, id)]);
  }

  /** @throws Error with the output of a process that did not start */
  async startNode(id: string, dir = join(this.dir, id)): Promise<void> {
    if (this.#isClosed) throw new Error('The cluster is closed.');
    const peers = this.#peers;
    const proxies = Object.fromEntries(othersOf(id).map((to) => [peers[to], this.#proxies.get(id + to)!.address]));
    const clockRate = CLOCK_RATES[IDS.indexOf(id)]!;
    const options = { id, dir, peers, proxies, clockRate, electionTimeoutMs: 400, ...this.#options };
    const node = new NodeProcess(this.#script.path, options);
    this.#processes.push(node);
    await node.ready;
    this.#nodes.set(id, node);
    for (const from of othersOf(id)) this.#proxies.get(from + id)!.target = peers[id];
    void node.exited.then((exit) => {
      if (this.#nodes.get(id) !== node) return;
      this.#nodes.delete(id);
      const isExpected = node === this.#failing && exit.includes('Injected fault');
      if (!isExpected) this.#break(new Error(`${id} ended by itself: ${exit}`));
    });
  }

  /** Kills a node with SIGKILL. */
  async kill(id: string): Promise<void> {
    const node = this.#nodes.get(id);
    this.#nodes.delete(id);
    await node?.kill();
  }

  /** Fails a node's next sync, so that the process exits. If it writes nothing in time, it is killed. */
  async failDisk(id: string, timeoutMs: number): Promise<void> {
    this.#failing = this.#nodes.get(id)!;
    await this.#failing.request({ f: 'disk', mode: 'failing' });
    await Promise.race([this.#failing.exited, sleep(timeoutMs)]);
    await this.kill(id);
  }

  /** Restarts a node with an empty directory, and waits until it reports that as the reason why it takes no part. */
  async wipe(id: string): Promise<void> {
    await this.kill(id);
    await rm(join(this.dir, id), { recursive: true });
    await this.startNode(id);
    await this.untilStatus(id, ({ problem }) => !!problem?.includes(`is empty, but the cluster knows ${id} with data`));
  }

  /** Checks that a wiped node still takes no part, and then removes and adds it through the member `at`. */
  async replace(id: string, at: string): Promise<void> {
    for (const f of ['removeMember', 'addMember'] as const) {
      expect(await this.status(id)).toMatchObject({ role: 'joining', term: 0, appliedIndex: 0 });
      await this.until(`${f} of ${id} succeeds at ${at}`, async () => {
        const { failure } = (await this.node(at)!.request({ f, member: id }))!;
        if (failure !== undefined)
          expect(['RAFT_TIMEOUT', 'RAFT_OUTCOME_UNKNOWN'], failure.message).toContain(failure.code);
        return failure === undefined;
      });
    }
  }

  async status(id: string): Promise<RaftNodeStatus | undefined> {
    return (await this.#nodes.get(id)?.request({ f: 'status' }))?.value;
  }

  /** A node that believes it leads, once there is one. */
  leader(): Promise<string> {
    return this.until('a node leads', async () => {
      const statuses = await Promise.all(IDS.map((id) => this.status(id)));
      return statuses.find((status) => status?.role === 'leader')?.id;
    });
  }

  async untilStatus(id: string, holds: (status: RaftNodeStatus) => boolean): Promise<void> {
    await this.until(`${id} has the status ${holds}`, async () => holds((await this.status(id))!));
  }

  /** Polls until `find` returns a truthy value. */
  async until<T>(what: string, find: () => Promise<T | undefined> | T | undefined): Promise<T> {
    for (const endMs = performance.now() + RECOVERY_MS; performance.now() < endMs; await sleep(10)) {
      const found = await Promise.race([this.broken, find()]);
      if (found) return found;
    }
    throw new Error(`Timed out waiting until ${what}:\n${await this.describe()}`);
  }

  /** The state of each process, for a failure report. */
  async describe(): Promise<string> {
    const texts = IDS.map(async (id) => {
      const node = this.#nodes.get(id);
      if (node === undefined) return `${id}: not started`;
      const status = JSON.stringify(await Promise.race([this.status(id), sleep(2000)])) ?? 'no response';
      return `${id}: ${node.pendingRequests} pending requests, ${status}\n${node.stderr}`;
    });
    return (await Promise.all(texts)).join('\n');
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(this.#processes.map((node) => node.kill()));
    await Promise.all([...this.#proxies.values()].map((proxy) => proxy.close()));
    this.#script.remove();
    await rm(this.dir, { recursive: true, force: true });
  }
}
