import type { GroupId } from '../../domain/cluster/groups.js';
import type { LeaderConsistency } from '../../domain/kv/read.js';
import { decodeReadIndexes, encodeReadIndexRequest, type ReadIndex } from '../../domain/peer-calls/read-indexes.js';
import { ReplicaCatchUp } from './replica-catch-up.js';
import { BARRIER_MS_MAX, type CoordinatorContext } from './scan-part.js';

/** Starts the round unless another scan has, and returns its result. */
export type Round = () => Promise<readonly ReadIndex[]>;

/** The rounds of one consistency level. */
interface Rounds {
  running: Promise<unknown> | undefined;
  /** The round that has not sent its calls yet. */
  next: Round | undefined;
  /** The groups that the latest scan needs. */
  groups: readonly GroupId[];
}

/**
 * Lets a node with a replica of every group serve a scan from its own storage, so that no values cross the network.
 *
 * A *round* has two steps:
 *
 *  1. Ask the leaders of the groups for their read indexes (read-index-server.ts), or every reachable member if
 *     a leader is unknown. Unlike Raft's own ReadIndex, this takes one call per member, uses the leaders' leases, and
 *     wakes no quiesced group.
 *  2. Wait briefly for the local replicas that have not applied their index (replica-catch-up.ts).
 *
 * A round never fails. The scan requests a group from its leader (scan-gathering.ts) if the round has no index for it,
 * or if the replica has still not applied the index.
 *
 * Invariants:
 *
 *  - A scan uses only a round that started after the scan began. All scans that wait for the next round share it.
 *  - At most one round per consistency level is in flight.
 */
export class FollowerReads {
  readonly #context: CoordinatorContext;
  readonly #rounds: Readonly<Record<LeaderConsistency, Rounds>> = {
    lease: { running: undefined, next: undefined, groups: [] },
    linearizable: { running: undefined, next: undefined, groups: [] },
  };
  readonly #catchUp: ReplicaCatchUp;
  /** The nodes whose last call timed out. A round still asks them, but does not wait for them. */
  readonly #silent = new Set<string>();

  constructor(context: CoordinatorContext) {
    this.#context = context;
    this.#catchUp = new ReplicaCatchUp(context.store, context.clock);
  }

  /** Returns a round whose read indexes the leaders report after this call. */
  join(consistency: LeaderConsistency, groups: readonly GroupId[]): Round {
    const rounds = this.#rounds[consistency];
    rounds.groups = groups;
    let result: Promise<readonly ReadIndex[]> | undefined;
    // A round starts asynchronously even without a running round, so that the scans of one frame share it.
    const round: Round = () =>
      (result ??= Promise.resolve(rounds.running).then(() => {
        rounds.next = undefined;
        return this.#start(consistency, new Set(rounds.groups));
      }));
    return (rounds.next ??= round);
  }

  #start(consistency: LeaderConsistency, open: Set<GroupId>): Promise<readonly ReadIndex[]> {
    const rounds = this.#rounds[consistency];
    const { leaders } = this.#context;
    const round = this.#collect(consistency, open).then(async (indexes) => {
      for (const group of open) leaders.forget(group, leaders.leaderOf(group)?.nodeId);
      await this.#catchUp.wait(indexes);
      rounds.running = undefined;
      return indexes;
    });
    rounds.running = round;
    return round;
  }

  /** Resolves when every group in `open` has an index, or every node has responded, has failed or is silent. */
  #collect(consistency: LeaderConsistency, open: Set<GroupId>): Promise<readonly ReadIndex[]> {
    const { peers, leaders, clock } = this.#context;
    const request = encodeReadIndexRequest(consistency);
    const indexes: ReadIndex[] = [];
    const ask = async (nodeId: string): Promise<void> => {
      const sentMs = clock.monotonic();
      try {
        const response = await peers.readIndexes(nodeId, request, BARRIER_MS_MAX);
        this.#silent.delete(nodeId);
        for (const each of decodeReadIndexes(response)) {
          leaders.note(each.group, nodeId);
          if (open.delete(each.group)) indexes.push(each);
        }
      } catch {
        if (clock.monotonic() - sentMs > BARRIER_MS_MAX / 2) this.#silent.add(nodeId);
      }
    };
    return new Promise((resolve) => {
      const known = new Set(Array.from(open, (group) => leaders.leaderOf(group)?.nodeId));
      const nodes = peers.reachable().filter((nodeId) => known.has(undefined) || known.has(nodeId));
      const awaited = new Set(nodes.filter((nodeId) => !this.#silent.has(nodeId)));
      if (awaited.size === 0) resolve([]);
      for (const nodeId of nodes) {
        void ask(nodeId).then(() => {
          awaited.delete(nodeId);
          // Copy, because a silent node may still respond.
          if (awaited.size === 0 || open.size === 0) resolve([...indexes]);
        });
      }
    });
  }
}
