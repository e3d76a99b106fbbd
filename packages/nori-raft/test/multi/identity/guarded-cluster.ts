// Nodes wired as in MULTI-RAFT.md, with the real log and TCP transport on a virtual disk, network and clock.
import { MemoryFileSystem } from 'nori-io/memory';
import { type Mark, MultiRaft, type RaftEvent, type RaftGroup } from 'nori-raft';
import { TcpTransport, type TcpTransportOptions } from 'nori-raft/tcp-transport';
import { WalStorage } from 'nori-raft/wal-storage';
import { Rng, VirtualClock, VirtualNet, Wires } from 'nori-testkit';
import { onTestFinished, vi } from 'vitest';
import { bytes, ListMachine, outcomeOf } from '../cluster.js';

const CURRENT = { MultiRaft, TcpTransport, WalStorage };
const HOSTS = [1, 2, 3, 4, 5];

export interface StartOptions {
  /** The program's member list. Empty for a replica that joins. Default [1, 2, 3]. */
  readonly voters?: readonly number[];
  /** These default to the host's number. */
  readonly replicaId?: number;
  readonly nodeId?: string;
  /** The nodes in `setPeers`. Default: all. */
  readonly knows?: readonly number[];
  readonly tcp?: Partial<TcpTransportOptions>;
  readonly build?: typeof CURRENT;
  readonly isDeaf?: boolean;
  readonly preferredLeader?: number;
}

/** The in-memory rule of a transport without a guard. */
export const UNGUARDED: StartOptions = {
  tcp: { acceptIncarnation: (_peer, shown, known) => (known ?? shown) === shown },
};

class Host {
  fs = new MemoryFileSystem();
  disk: { list: string[]; mark: Mark } | undefined;
  events: RaftEvent[] = [];
  process: { name: string; hasEnded: boolean; run(fn: () => void): void } | undefined;
  transport!: TcpTransport;
  raft: MultiRaft | undefined;
  group!: RaftGroup<number>;
  machine!: ListMachine;
}

export class GuardedCluster {
  readonly clock = new VirtualClock();
  readonly rng: Rng;
  readonly net: VirtualNet;
  readonly warnings: string[] = [];
  readonly hosts = Object.fromEntries(HOSTS.map((n) => [n, new Host()]));

  constructor(seed = 1) {
    this.rng = new Rng(seed);
    this.net = new VirtualNet(new Wires(this.clock, this.rng), 1);
    const spy = vi.spyOn(console, 'warn').mockImplementation((text) => void this.warnings.push(text));
    onTestFinished(() => {
      this.kill(...HOSTS);
      spy.mockRestore();
    });
  }

  /** A group whose nodes `numbers` have committed the entry `a`. */
  static async formed(numbers = [1, 2, 3], options: StartOptions = {}, seed = 1): Promise<GuardedCluster> {
    const cluster = new GuardedCluster(seed);
    await cluster.start(numbers, options);
    await cluster.write('a');
    return cluster;
  }

  get up(): number[] {
    return HOSTS.filter((n) => this.hosts[n].process !== undefined);
  }

  async start(numbers: readonly number[], options: StartOptions = {}): Promise<void> {
    await this.settled(Promise.all(numbers.map((n) => this.#start(n, options))));
  }

  async #start(n: number, options: StartOptions): Promise<void> {
    const { voters = [1, 2, 3], replicaId = n, nodeId = `n${n}`, knows = HOSTS, build = CURRENT } = options;
    const host = this.hosts[n];
    const process = { name: `n${n}`, hasEnded: false, run: (fn: () => void) => void (process.hasEnded || fn()) };
    host.process = process;
    const ofNode = { nodeId, clock: this.clock, random: () => this.rng.next() };
    const common = { ...ofNode, clusterId: 'c' };
    const storage = await build.WalStorage.open({ ...common, dir: '/raft', fs: host.fs, segmentBytesMax: 65_536 });
    const { incarnation } = storage;
    const transport = new build.TcpTransport({
      ...common,
      incarnation,
      listen: `n${n}:1`,
      net: this.net.of(process),
      ...options.tcp,
    });
    host.transport = transport;
    transport.setPeers(new Map(knows.map((each) => [`n${each}`, `n${each}:1`])));
    const onEvent = options.isDeaf ? undefined : (event: RaftEvent) => host.events.push(event);
    host.raft = await build.MultiRaft.open({ ...ofNode, storage, transport, onEvent });
    const bootstrap = voters.length > 0;
    const config = { voters, votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
    // Until a machine has flushed or installed a snapshot, its mark comes from the program's list.
    if ((host.disk?.mark.index ?? 0) <= 1)
      host.disk = { list: [], mark: { term: +bootstrap, index: +bootstrap, config } };
    host.machine = new ListMachine(host.disk!);
    const peers = new Map(voters.map((id) => [id, `n${id}`]));
    const { preferredLeader } = options;
    host.group = await host.raft.createGroup({
      groupId: 1,
      replicaId,
      stateMachine: host.machine,
      peers,
      bootstrap,
      preferredLeader,
    });
  }

  /** Bootstraps a further group, which later calls then use. `at` has the host of each replica ID. */
  async create(numbers: readonly number[], groupId: number, at: Record<number, number> = { 1: 1, 2: 2, 3: 3 }) {
    const voters = Object.keys(at).map(Number);
    const config = { voters, votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
    const peers = new Map(voters.map((id) => [id, `n${at[id]}`]));
    for (const n of numbers) {
      const host = this.hosts[n];
      const replicaId = voters.find((id) => at[id] === n)!;
      host.machine = new ListMachine({ list: [], mark: { term: 1, index: 1, config } });
      host.group = await this.settled(
        host.raft!.createGroup({ groupId, replicaId, stateMachine: host.machine, peers, bootstrap: true }),
      );
    }
  }

  /** Ends the processes, and drops what they have not synced. */
  kill(...numbers: number[]): void {
    for (const host of numbers.map((n) => this.hosts[n])) {
      if (host.process === undefined) continue;
      host.process.hasEnded = true;
      this.net.end(host.process, false);
      host.process = undefined;
      host.fs = host.fs.crash(this.rng);
      host.raft?.close().catch(() => {});
    }
  }

  wipe(...numbers: number[]): void {
    this.kill(...numbers);
    for (const n of numbers) this.hosts[n] = new Host();
  }

  run(ms: number): Promise<void> {
    return this.clock.advanceAsync(ms);
  }

  async settled<T>(promise: Promise<T>): Promise<T> {
    const outcome = outcomeOf(promise);
    for (let i = 0; i < 3000 && !outcome.settled; i++) await this.run(5);
    return promise;
  }

  /** Repeats a request at the leader among `numbers` for `ms`. Returns whether it succeeded. */
  async atLeader(request: (group: RaftGroup) => Promise<unknown>, numbers = this.up, ms = 8000): Promise<boolean> {
    for (const endMs = this.clock.monotonic() + ms; this.clock.monotonic() < endMs;) {
      const leader = numbers.map((n) => this.hosts[n].group).find(({ role }) => role === 'leader');
      const isDone = leader && (await this.settled(request(leader)).catch(() => false));
      await this.run(300);
      if (isDone) return true;
    }
    return false;
  }

  commits(text: string, numbers = this.up, ms?: number): Promise<boolean> {
    return this.atLeader((group) => group.propose(bytes(text), { timeoutMs: 1000 }), numbers, ms);
  }

  async write(text: string, numbers = this.up): Promise<void> {
    if (!(await this.commits(text, numbers, 30_000))) throw new Error(`"${text}" was not committed.`);
  }

  async change(type: 'add-voter' | 'remove', id: number, at = id): Promise<void> {
    for (const n of this.up) this.hosts[n].group.setPeer(id, `n${at}`);
    const isDone = await this.atLeader((group) => group.changeConfig({ transition: 'auto', steps: [{ type, id }] }));
    if (!isDone) throw new Error(`${type} ${id} was not committed.`);
  }

  /** Makes the machines' states durable, and lets the logs be compacted. */
  async flush(): Promise<void> {
    for (const n of this.up) this.hosts[n].machine.flush();
    await this.run(3000);
  }

  /** The node's entries after a linearizable read, or the message of its error. */
  async read(n: number): Promise<string> {
    const { group, machine } = this.hosts[n];
    for (let i = 0; i < 15 && group.leader === 0; i++) await this.run(300);
    return this.settled(group.read()).then(
      () => machine.list.join(''),
      ({ message }) => message,
    );
  }

  /** The events of all nodes that report a refusal, a failure or a bad frame. */
  get complaints(): RaftEvent[] {
    return HOSTS.flatMap((n) => this.hosts[n].events).filter(({ type }) =>
      /refused|(group|storage)_failed|bad_frame/.test(type),
    );
  }
}
