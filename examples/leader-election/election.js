// Elects one leader among several processes, and a new one when it fails. nori-swim discovers the peers, and nori-raft
// runs the election.
//
// Each leadership has a fencing token, and later tokens are greater. Send it with every change, and have the resource
// reject tokens below the greatest it has seen: a paused process does not know that it has been deposed.
import { MultiRaft } from 'nori-raft';
import { TcpTransport } from 'nori-raft/tcp-transport';
import { systemClock as clock, WalStorage } from 'nori-raft/wal-storage';
import { Swim } from 'nori-swim';

const clusterId = 'election';
const { random } = Math;

export class Election {
  #swim;
  #raft;
  #group;

  constructor(swim, raft, group) {
    this.#swim = swim;
    this.#raft = raft;
    this.#group = group;
  }

  /**
   * Joins the election.
   *
   * @param options.id one of `voters`
   * @param options.voters the names of all candidates, in the same order in every process; a majority elects the leader
   * @param options.dir stores the Raft state; a process that loses it must rejoin under a new name
   * @param options.gossip the address on which this process listens for gossip; port 0 picks a free port
   * @param options.seeds gossip addresses of running processes
   */
  static async join({ id, voters, dir, gossip = '127.0.0.1:0', seeds = [] }) {
    const storage = await WalStorage.open({ dir, nodeId: id, clusterId, random });
    const { incarnation } = storage;
    const transport = new TcpTransport({ nodeId: id, clusterId, incarnation, listen: '127.0.0.1:0', clock, random });
    const raft = await MultiRaft.open({ nodeId: id, clock, random, storage, transport });

    // Gossip distributes each process's Raft address.
    const swim = await Swim.start({ id, bind: gossip, metadata: new TextEncoder().encode(transport.address) });
    const findPeers = async () => {
      for await (const _ of swim.events()) {
        const { others } = swim.view();
        transport.setPeers(new Map(others.map((each) => [each.id, new TextDecoder().decode(each.metadata)])));
      }
    };
    findPeers();
    if (seeds.length > 0) await swim.join(seeds);

    const peers = new Map(voters.map((name, at) => [at + 1, name]));
    const replicaId = voters.indexOf(id) + 1;
    const stateMachine = new EmptyStateMachine([...peers.keys()]);
    const group = await raft.createGroup({ groupId: 1, replicaId, stateMachine, peers, bootstrap: true });
    return new Election(swim, raft, group);
  }

  /** The fencing token, or undefined unless this process currently holds the leader's lease. */
  get token() {
    return this.#group.leaseRead(() => this.#group.term)?.value;
  }

  /** The gossip address of this process, which others can use as a seed. */
  get address() {
    return this.#swim.address;
  }

  /** Resolves if Raft storage fails. The process should then exit. */
  get failed() {
    return this.#raft.failed;
  }

  /** Transfers leadership and leaves. */
  async leave() {
    await this.#raft.handOver();
    await this.#raft.close();
    await this.#swim.leave();
    await this.#swim.close();
  }
}

/** An empty state machine: the group agrees only on its leader. */
class EmptyStateMachine {
  constructor(voters) {
    const config = { voters, votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
    this.mark = { term: 1, index: 1, config };
  }
  apply(entries) {
    return entries.map(() => undefined);
  }
  applied(mark) {
    this.mark = mark;
  }
  /** The log, with one entry per leader, is never truncated, so no snapshot is needed. */
  durableIndex() {
    return 1;
  }
}
