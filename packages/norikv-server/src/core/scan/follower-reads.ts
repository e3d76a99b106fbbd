import type { GroupId } from '../../domain/cluster/groups.js';
import { asNodeError } from '../../domain/node-error.js';
import {
  decodeReadIndexes,
  encodeReadIndexRequest,
  type LeaderConsistency,
  type ReadIndex,
} from '../../domain/peer-calls/read-indexes.js';
import type { Store } from '../store/store.js';
import { within } from '../time/waiting.js';
import { BARRIER_MS_MAX, type PartContext } from './scan-part.js';

/** How long a round waits for local replicas to apply their read indexes. */
const CATCH_UP_MS_MAX = 50;
/** How long a node of an older version is not asked again. */
const UNSUPPORTED_MS = 5_000;

/** The rounds of one consistency level. */
interface Rounds {
  running: Promise<unknown> | undefined;
  /** Starts when the running round ends. */
  next: Promise<readonly ReadIndex[]> | undefined;
}

/** Whether the local replica contains every write that a read index covers. */
export const hasApplied = (store: Store, { group, index }: ReadIndex): boolean =>
  store.isActive(group) && store.position(group)!.index >= index;

/**
 * Lets a node with a replica of every group serve a scan from its own storage, so that no values cross the network.
 *
 * A *round* has two steps:
 *
 *  1. Ask every reachable node for the read indexes of the groups that it leads (read-index-server.ts). Unlike Raft's
 *     own ReadIndex, this takes one call per node, uses the leaders' leases, and wakes no quiesced group.
 *  2. Wait briefly for the local replicas that have not applied their index. A follower learns of a commit only with
 *     the next append or heartbeat, so such a replica makes a ReadIndex request, which triggers a heartbeat.
 *
 * A round never fails. The scan requests a group from its leader (scan-gathering.ts) if the round has no index for it,
 * or if the replica has still not applied the index.
 *
 * Invariants:
 *
 *  - A scan uses only a round that started after the scan began. Scans that arrive during a round share the next one.
 *  - At most one round per consistency level, and one ReadIndex request per group, is in flight.
 */
export class FollowerReads {
  readonly #context: PartContext;
  readonly #rounds: Readonly<Record<LeaderConsistency, Rounds>> = {
    lease: { running: undefined, next: undefined },
    linearizable: { running: undefined, next: undefined },
  };
  /** The groups with a ReadIndex request in flight. */
  readonly #catchingUp = new Set<GroupId>();
  /** By node: until when it is taken to be of an older version. */
  readonly #unsupportedUntilMs = new Map<string, number>();
  /** The nodes whose last call timed out. A round still asks them, but does not wait for them. */
  readonly #silent = new Set<string>();

  constructor(context: PartContext) {
    this.#context = context;
  }

  /** Returns read indexes that leaders reported after this call. Undefined: none are needed. */
  request(consistency: LeaderConsistency, followed: readonly GroupId[]): Promise<readonly ReadIndex[]> | undefined {
    const rounds = this.#rounds[consistency];
    if (rounds.next !== undefined) return rounds.next;
    if (followed.length === 0) return undefined;
    // Even without a running round, so that the scans of one frame share the next.
    rounds.next = Promise.resolve(rounds.running).then(() => {
      rounds.next = undefined;
      return this.#start(consistency, new Set(followed));
    });
    return rounds.next;
  }

  #start(consistency: LeaderConsistency, followed: Set<GroupId>): Promise<readonly ReadIndex[]> {
    const rounds = this.#rounds[consistency];
    const round = this.#collect(consistency, followed).then(async (indexes) => {
      await this.#catchUp(indexes);
      rounds.running = undefined;
      return indexes;
    });
    rounds.running = round;
    return round;
  }

  /** Resolves when every group in `open` has an index, or every node has responded, has failed or is silent. */
  #collect(consistency: LeaderConsistency, open: Set<GroupId>): Promise<readonly ReadIndex[]> {
    const { peers, clock } = this.#context;
    const request = encodeReadIndexRequest(consistency);
    const indexes: ReadIndex[] = [];
    const ask = async (nodeId: string): Promise<void> => {
      const sentMs = clock.monotonic();
      if (sentMs < (this.#unsupportedUntilMs.get(nodeId) ?? Number.NEGATIVE_INFINITY)) return;
      try {
        const response = await peers.readIndexes(nodeId, request, BARRIER_MS_MAX);
        this.#silent.delete(nodeId);
        for (const each of decodeReadIndexes(response)) if (open.delete(each.group)) indexes.push(each);
      } catch (error) {
        if (asNodeError(error).code === 'UNIMPLEMENTED') {
          this.#unsupportedUntilMs.set(nodeId, clock.monotonic() + UNSUPPORTED_MS);
        } else if (clock.monotonic() - sentMs > BARRIER_MS_MAX / 2) this.#silent.add(nodeId);
      }
    };
    return new Promise((resolve) => {
      const nodes = open.size === 0 ? [] : peers.reachable();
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

  #catchUp(indexes: readonly ReadIndex[]): Promise<unknown> | undefined {
    const { store, clock } = this.#context;
    const waits: Promise<unknown>[] = [];
    for (const each of indexes) {
      const { group } = each;
      // A replica whose earlier request is still in flight is too far behind to wait for.
      if (hasApplied(store, each) || this.#catchingUp.has(group)) continue;
      this.#catchingUp.add(group);
      const done = (): boolean => this.#catchingUp.delete(group);
      waits.push(store.reads.followerBarrier(group).then(done, done));
    }
    return waits.length === 0 ? undefined : within(clock, CATCH_UP_MS_MAX, Promise.all(waits));
  }
}
