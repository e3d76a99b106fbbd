import type { GroupId } from '../../domain/cluster/groups.js';
import type { LeaderConsistency } from '../../domain/kv/read.js';
import { decodeReadIndexes, encodeReadIndexRequest, type ReadIndex } from '../../domain/peer-calls/read-indexes.js';
import { ELECTION_MS } from '../../domain/timing.js';
import { patienceMs, within } from '../time/waiting.js';
import { BARRIER_WAIT_MS } from './own-groups.js';
import { ReplicaCatchUp } from './replica-catch-up.js';
import type { CoordinatorContext } from './scan-part.js';

/** The next round waits for the running one for at most so long, because a long link can carry many. */
const OVERLAP_AFTER_MS = 10;
/** A call outlasts the round's wait for it, so that a late response shows how long the link is. */
const CALL_MS_MAX = ELECTION_MS;

type Round = Promise<readonly ReadIndex[]>;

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
 *  - For each consistency level, a round starts only once the previous one has ended or is late.
 */
export class FollowerReads {
  readonly #context: CoordinatorContext;
  readonly #rounds: Readonly<Record<LeaderConsistency, Rounds>> = {
    lease: { running: undefined, next: undefined, groups: [] },
    linearizable: { running: undefined, next: undefined, groups: [] },
  };
  readonly #catchUp: ReplicaCatchUp;
  /** The nodes whose last call was late, and whether one is in flight. A round does not wait for them. */
  readonly #silent = new Map<string, boolean>();
  /** By node: how long its last response took. */
  readonly #lastMs = new Map<string, number>();

  constructor(context: CoordinatorContext) {
    this.#context = context;
    this.#catchUp = new ReplicaCatchUp(context.store, context.clock);
  }

  /** Returns a round whose read indexes the leaders report after this call. */
  join(consistency: LeaderConsistency, groups: readonly GroupId[]): Round {
    const rounds = this.#rounds[consistency];
    rounds.groups = groups;
    // A round starts asynchronously even without a running round, so that the scans of one frame share it.
    return (rounds.next ??= Promise.resolve(rounds.running).then(() => {
      rounds.next = undefined;
      return this.#start(consistency, new Set(rounds.groups));
    }));
  }

  #start(consistency: LeaderConsistency, open: Set<GroupId>): Promise<readonly ReadIndex[]> {
    const rounds = this.#rounds[consistency];
    const { leaders, clock } = this.#context;
    const round = this.#collect(consistency, open).then(async (indexes) => {
      for (const group of open) leaders.forget(group, leaders.leaderOf(group)?.nodeId);
      await this.#catchUp.wait(indexes);
      return indexes;
    });
    rounds.running = within(clock, OVERLAP_AFTER_MS, round);
    return round;
  }

  /** Resolves when every group in `open` has an index, or every node has responded, has failed or is silent. */
  #collect(consistency: LeaderConsistency, open: Set<GroupId>): Promise<readonly ReadIndex[]> {
    const { peers, leaders, clock } = this.#context;
    const request = encodeReadIndexRequest(consistency);
    const indexes: ReadIndex[] = [];
    const ask = async (nodeId: string): Promise<void> => {
      const sentMs = clock.monotonic();
      if (this.#silent.has(nodeId)) this.#silent.set(nodeId, true);
      try {
        const response = await peers.readIndexes(nodeId, request, CALL_MS_MAX);
        this.#silent.delete(nodeId);
        this.#lastMs.set(nodeId, clock.monotonic() - sentMs);
        for (const each of decodeReadIndexes(response)) {
          leaders.note(each.group, nodeId);
          if (open.delete(each.group)) indexes.push(each);
        }
      } catch {
        const wasLate = this.#silent.has(nodeId) || clock.monotonic() - sentMs > BARRIER_WAIT_MS / 2;
        if (wasLate) this.#silent.set(nodeId, false);
      }
    };
    const askInTime = async (nodeId: string): Promise<void> => {
      const waitMs = patienceMs(this.#lastMs.get(nodeId) ?? 0, BARRIER_WAIT_MS, CALL_MS_MAX);
      const hasEnded = ask(nodeId).then(() => true);
      if (!(await within(clock, waitMs, hasEnded)) && !this.#silent.has(nodeId)) this.#silent.set(nodeId, true);
    };
    return new Promise((resolve) => {
      const known = new Set(Array.from(open, (group) => leaders.leaderOf(group)?.nodeId));
      const mayLead = (nodeId: string): boolean => known.has(undefined) || known.has(nodeId);
      const nodes = peers.reachable().filter((nodeId) => mayLead(nodeId) && this.#silent.get(nodeId) !== true);
      const awaited = new Set(nodes.filter((nodeId) => !this.#silent.has(nodeId)));
      if (awaited.size === 0) resolve([]);
      for (const nodeId of nodes) {
        void askInTime(nodeId).then(() => {
          awaited.delete(nodeId);
          // Copy, because a silent node may still respond.
          if (awaited.size === 0 || open.size === 0) resolve([...indexes]);
        });
      }
    });
  }
}
