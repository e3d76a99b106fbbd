// Processes that only look like members: clones, nodes of another cluster, and servers with a wrong `join`.
// No member may exit because of them, which `ServerCluster.broken` checks, and each member must be able to restart.
import { cp, mkdtemp, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { sleep } from 'nori-testkit';
import { type Exit, NodeProcess } from '../node-process.js';
import { type ServerCluster, textOf } from './server-cluster.js';

const ANY_PORT = '127.0.0.1:0';

/** A process outside the cluster, with a member's name. */
export class Outsider {
  readonly #number: number;
  readonly #dir: string;
  readonly #env: Record<string, string>;
  #process: NodeProcess | undefined;

  private constructor(number: number, dir: string, env: Record<string, string>) {
    this.#env = env;
    this.#number = number;
    this.#dir = dir;
  }

  static async blank(cluster: ServerCluster, number: number): Promise<Outsider> {
    return new Outsider(number, await mkdtemp(join(cluster.dir, 'outsider-')), cluster.envOf(number));
  }

  /** With a snapshot of the member's volume, which is taken while the member is frozen. */
  static async clone(cluster: ServerCluster, number: number): Promise<Outsider> {
    const outsider = await Outsider.blank(cluster, number);
    if (cluster.workers > 1) outsider.#env.NORIKV_WORKERS = String(cluster.workers);
    const filter = (path: string): boolean => !/^(LOCK|ballast)/.test(basename(path));
    cluster.node(number)!.signal('SIGSTOP');
    try {
      // The signal is delivered asynchronously.
      await sleep(100);
      await cp(join(cluster.dir, `n${number}`), outsider.#dir, { recursive: true, filter });
    } finally {
      cluster.node(number)!.signal('SIGCONT');
    }
    return outsider;
  }

  /** @param addresses default: free ports */
  start(seeds: readonly string[], addresses: { readonly gossip?: string; readonly peer?: string } = {}): NodeProcess {
    const { gossip = ANY_PORT, peer = ANY_PORT } = addresses;
    const flags = [
      ...['--node-id', `n${this.#number}`, '--data-dir', this.#dir, '--log-format', 'json', '--ballast-mb', '0'],
      ...['--rpc-addr', ANY_PORT, '--http-addr', ANY_PORT, '--gossip-addr', gossip, '--peer-addr', peer],
      ...(seeds.length === 0 ? [] : ['--join', seeds.join(',')]),
    ];
    this.#process = new NodeProcess(flags, { env: this.#env, faults: {} });
    return this.#process;
  }

  /** Starts it as a cluster of one on the gossip and peer addresses of the member, which must be down. */
  async takeAddresses(cluster: ServerCluster): Promise<NodeProcess> {
    // Without `join`, it creates its cluster at once.
    const alone = this.start([]);
    await Promise.race([alone.ready, alone.exited]);
    await alone.kill();
    const gossip = cluster.gossip(this.#number);
    const process = this.start([gossip], { gossip, peer: cluster.peer(this.#number) });
    const exit = await Promise.race([process.ready, process.exited]);
    if (exit !== undefined) throw new Error(`The foreign node did not start: ${textOf(exit)}`);
    return process;
  }

  async stop(): Promise<void> {
    await this.#process?.kill();
  }

  async remove(): Promise<void> {
    await this.stop();
    await rm(this.#dir, { recursive: true, force: true });
  }
}

/** The exit code and error code of a process that was refused, such as `4 DATA_OUTDATED`. */
export const refusalOf = ({ code, log }: Exit): string => `${code} ${/^norikv: (\w+): /m.exec(log)?.[1] ?? log}`;
