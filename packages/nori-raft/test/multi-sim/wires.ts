// The network between machines, and from clients to machines.
//
// As with TCP, frames on one lane arrive in order, or are lost when the connection breaks. The sender learns of that
// late or never. Frames of a broken connection may still arrive after those of the next one. Connections are accepted
// by incarnation, as in the real transport. Read confirmations are also duplicated, even to a later process.
import { CALM_LINK, type Link, type LinkQuality, SimulatedNetwork } from 'nori-testkit';
import type { Lane, NodeId, PeerReceiver, PeerTransport } from '../../src/index.js';
import { decodeFrame } from '../../src/multi/wire/frame-decoder.js';
import { FRAME_KIND } from '../../src/multi/wire/frame-format.js';
import { resolveTcpOptions } from '../../src/tcp/options.js';
import { TransportContext } from '../../src/tcp/transport-context.js';
import { betweenReleases, isOlder } from './hints.js';
import type { HostProcess } from './host-process.js';
import type { SimMachine } from './machine.js';
import type { MultiSimulation } from './simulation.js';

/** Each lane of a node, and its client port, has its own address. */
const BULK = 100;
const PORT = 200;
export const CLIENT = 1000;

interface Parcel {
  arrive(): void;
}

/** A connection from one process to another, on one lane. */
interface Connection {
  readonly fromEpoch: number;
  readonly toEpoch: number;
  broken: boolean;
}

export class Wires {
  readonly network: SimulatedNetwork<Parcel>;
  readonly #sim: MultiSimulation;
  readonly #connections = new Map<string, Connection>();

  constructor(sim: MultiSimulation) {
    this.#sim = sim;
    const rng = sim.rng.fork();
    this.network = new SimulatedNetwork({
      random: () => rng.next(),
      schedule: (delayMs, { to, message }) =>
        sim.schedule(delayMs, to >= CLIENT ? 0 : to % BULK, () => message.arrive()),
      quality: sim.config.network,
    });
  }

  /** Cuts links between machines, on one lane or on all. @returns a function that restores them */
  cut(links: readonly Link[], lanes: readonly Lane[] = ['control', 'bulk']): () => void {
    const all = lanes.flatMap((lane) => links.map(([from, to]): Link => [address(from, lane), address(to, lane)]));
    this.network.cut(all);
    return () => this.network.healLinks(all);
  }

  /** Partitions a machine from clients. @returns a function that ends the partition */
  cutClients(machine: number, clients: readonly number[]): () => void {
    const links = clients.flatMap((id): Link[] => [
      [id + CLIENT, machine + PORT],
      [machine + PORT, id + CLIENT],
    ]);
    this.network.cut(links);
    return () => this.network.healLinks(links);
  }

  heal(quality: LinkQuality = CALM_LINK): void {
    this.network.heal(quality);
  }

  /** @param heldMs an extra delay, which lets requests on the client's next connection overtake this one; 0 for none */
  toMachine(client: number, machine: number, arrive: () => void, heldMs = 0): void {
    if (heldMs > 0) {
      this.#sim.schedule(heldMs, machine, arrive);
      return;
    }
    this.network.send(this.#sim.nowMs, client + CLIENT, machine + PORT, { arrive });
  }

  toClient(machine: number, client: number, arrive: () => void): void {
    this.network.send(this.#sim.nowMs, machine + PORT, client + CLIENT, { arrive });
  }

  /** Sends a frame from a process. */
  send(from: SimTransport, to: NodeId, lane: Lane, frame: Uint8Array): boolean {
    const sim = this.#sim;
    const sender = from.process.machine;
    const receiver = sim.machineOf(to);
    const target = receiver.process?.transport;
    const connection = target === undefined ? undefined : this.#connection(from, target, lane);
    if (connection === undefined) {
      this.#tellLater(from, to);
      return false;
    }
    sim.stats.frames++;
    const parcel: Parcel = {
      arrive: () => {
        if (connection.toEpoch !== receiver.epoch || (connection.broken && sim.rng.chance(0.8))) return;
        receiver.run(() => receiver.process?.transport?.deliver(from, lane, betweenReleases(frame, sender, receiver)));
      },
    };
    if (frame[1] === FRAME_KIND.confirmationRequest || frame[1] === FRAME_KIND.confirmationResponse) {
      if (isOlder(receiver)) sim.fail('bad-frame', `Node ${to} of an older release is sent a read confirmation.`);
      if (frame[1] === FRAME_KIND.confirmationResponse && frame.at(-1) === 1) sim.stats.confirmations++;
      this.#duplicate(from, receiver, frame);
    }
    const copies = this.network.send(sim.nowMs, address(sender.number, lane), address(receiver.number, lane), parcel);
    if (copies === 0) {
      sim.stats.framesLost++;
      connection.broken = true;
      this.#tellLater(from, to);
    }
    return true;
  }

  #duplicate(from: SimTransport, receiver: SimMachine, frame: Uint8Array): void {
    const sim = this.#sim;
    if (!sim.rng.chance(0.3)) return;
    sim.schedule(sim.rng.next() * sim.rng.pick([2, 50, 3000]), receiver.number, () =>
      receiver.run(() => receiver.process?.transport?.deliver(from, 'control', frame)),
    );
  }

  /** Returns the open connection or a new one, or undefined if either side refuses. */
  #connection(from: SimTransport, to: SimTransport, lane: Lane): Connection | undefined {
    const [sender, receiver] = [from.process.machine, to.process.machine];
    const key = `${sender.number} ${receiver.number} ${lane}`;
    const open = this.#connections.get(key);
    if (open !== undefined && !open.broken && open.fromEpoch === sender.epoch && open.toEpoch === receiver.epoch) {
      return open;
    }
    if (!to.context.accepts(sender.name, from.incarnation) || !from.context.accepts(receiver.name, to.incarnation)) {
      this.#sim.stats.refusals++;
      return undefined;
    }
    to.context.remember(sender.name, from.incarnation);
    from.context.remember(receiver.name, to.incarnation);
    sender.incarnations.set(receiver.name, to.incarnation);
    receiver.incarnations.set(sender.name, from.incarnation);
    const connection = { fromEpoch: sender.epoch, toEpoch: receiver.epoch, broken: false };
    this.#connections.set(key, connection);
    if (lane === 'control' && !isOlder(sender)) {
      from.receiver?.onPeerRevision?.(receiver.name, isOlder(receiver) ? 0 : to.receiver?.frameRevision);
    }
    return connection;
  }

  /** The peers that a process believes it is connected to. */
  *reachable(from: SimTransport): IterableIterator<NodeId> {
    const sender = from.process.machine;
    for (const [key, { broken, fromEpoch }] of this.#connections) {
      const [number, to, lane] = key.split(' ');
      if (Number(number) !== sender.number || lane !== 'control' || broken || fromEpoch !== sender.epoch) continue;
      yield `n${to}`;
    }
  }

  /** May notify the sender later that its connection is broken. */
  #tellLater(from: SimTransport, to: NodeId): void {
    const { rng } = this.#sim;
    if (rng.chance(0.2)) return;
    from.process.machine.after(rng.next() * rng.pick([1, 20, 500]), () => from.receiver?.onUnreachable(to));
  }
}

/** The simulated transport of one process. */
export class SimTransport implements PeerTransport {
  readonly nodeId: NodeId;
  readonly context: TransportContext;
  receiver: PeerReceiver | undefined;

  constructor(
    readonly process: HostProcess,
    readonly incarnation: string,
  ) {
    const { machine, clock, random } = process;
    this.nodeId = machine.name;
    // The incarnation that the application stores durably takes precedence over the transport's.
    const acceptIncarnation = (peer: NodeId, shown: string, known: string | undefined) => {
      const agreed = machine.incarnations.get(peer) ?? known;
      return agreed === undefined || agreed === shown;
    };
    const identity = { nodeId: machine.name, clusterId: 'sim', incarnation, listen: '127.0.0.1:0' };
    this.context = new TransportContext(resolveTcpOptions({ ...identity, clock, random, acceptIncarnation }));
  }

  async start(receiver: PeerReceiver): Promise<void> {
    this.receiver = receiver;
  }

  send(to: NodeId, lane: Lane, frame: Uint8Array): boolean {
    if (!this.process.alive || this.receiver === undefined) return false;
    this.#look(frame, true);
    return this.process.machine.sim.wires.send(this, to, lane, frame);
  }

  deliver(from: SimTransport, lane: Lane, frame: Uint8Array): void {
    if (from.process.lost.size > 0) from.#look(frame, false);
    this.#hear(frame);
    this.receiver?.onFrame(from.nodeId, lane, frame);
    const { machine } = this.process;
    machine.sim.hints.delivered(machine, from.nodeId);
  }

  queuedBytes(): number {
    return 0;
  }

  reachable(): Iterable<NodeId> {
    return this.process.machine.sim.wires.reachable(this);
  }

  async close(): Promise<void> {
    this.receiver = undefined;
  }

  /** Heartbeats of quiesced replicas do not reach their cores. */
  #hear(frame: Uint8Array): void {
    const { machine } = this.process;
    let promiseMs = 0;
    decodeFrame(frame, {
      times: (stamp) => {
        promiseMs = promiseAsked(stamp, machine.sim);
      },
      message: (groupId, message) => {
        const replica = machine.sim.groups.get(groupId)?.replicas.get(message.to);
        const core = replica?.driver?.core;
        if (message.type !== 'heartbeat' || replica?.machine !== machine || core === undefined) return;
        if (core.term !== message.term || core.leader !== message.from) return;
        replica.group.promises.onHeard(replica, message, replica.ownMs, promiseMs);
      },
      snapshotChunk: () => undefined,
      snapshotAck: () => undefined,
    });
  }

  /**
   * Checks that messages promise nothing that is not durable. For a node that has lost its disk, only delivered
   * messages count.
   */
  #look(frame: Uint8Array, isSent: boolean): void {
    const { sim } = this.process.machine;
    let promiseMs = 0;
    decodeFrame(frame, {
      times: (stamp) => {
        promiseMs = promiseAsked(stamp, sim);
      },
      message: (groupId, message) => {
        const replica = sim.groups.get(groupId)?.replicas.get(message.from);
        if (replica === undefined) return;
        if (isSent) {
          if (message.type === 'heartbeat' || message.type === 'append') replica.driver?.checkPromiseAsked(promiseMs);
          replica.check((invariants) => {
            invariants.onSend(replica, message);
            replica.group.promises.onSend(replica, message);
          });
        } else if (this.process.lost.has(replica) && message.type === 'vote-response' && !message.reject) {
          sim.fail('lost-node-votes', `Node ${this.nodeId} votes after losing its earlier votes.`);
        }
      },
      snapshotChunk: () => undefined,
      snapshotAck: () => undefined,
    });
  }
}

/** As docs/formats/raft-frame.md defines it. */
function promiseAsked(stamp: number, { config }: MultiSimulation): number {
  return (stamp < 2 ** 52 ? 1 : ((stamp % 64) + 1) / 64) * config.electionTimeoutMs;
}

function address(machine: number, lane: Lane): number {
  return machine + (lane === 'bulk' ? BULK : 0);
}
