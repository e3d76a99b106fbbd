import type { Clock } from 'nori-io';
import { META_GROUP } from '../../domain/cluster/groups.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import { NodeError } from '../../domain/node-error.js';
import type { GroupControl } from '../../ports/group-control.js';
import { PEER_METHOD, type PeerCalls } from '../../ports/peer-calls.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import type { MetaGroup } from '../meta/meta-group.js';
import { waitAtMost } from '../scan/wait-at-most.js';

/** For one refresh: the call to the leader, and the wait for the entries that this node lacks. */
const REFRESH_TIMEOUT_MS = 1_500;
/** The least time between the starts of two refreshes. Any client can cause one, with an unknown token. */
const REFRESH_INTERVAL_MS = 100;
/** How long a node waits to store a revision that an admin waits for. */
const STORE_TIMEOUT_MS = 3_000;
const CALL_MARGIN_MS = 1_000;

export interface UserReplicaDependencies {
  readonly nodeId: string;
  readonly meta: MetaGroup;
  /** Undefined: this node has no replica of the meta group yet. */
  readonly control: () => GroupControl | undefined;
  readonly log: () => Pick<ReplicatedLog, 'readBarrier'> | undefined;
  /** Undefined: there are no other nodes. */
  readonly calls: () => PeerCalls | undefined;
}

const encodeRevision = (revision: number): Uint8Array => {
  const to = new ByteWriter(8);
  to.varint(revision);
  return to.view();
};

const decodeRevision = (bytes: Uint8Array): number => new ByteReader(bytes).varint();

/**
 * Tells how current the users in this node's replica of the meta group are. Users arrive only through the group's log
 * and snapshots; the calls between nodes carry nothing but revisions.
 *
 * A refresh is a follower read: the leader confirms its leadership and returns its revision, and this node waits until
 * it has applied that revision. Refreshes run one at a time. A caller never joins one that has already started, which
 * could predate the change that the caller needs, so all who arrive meanwhile share the next one.
 */
export class UserReplica {
  readonly #clock: Clock;
  readonly #deps: UserReplicaDependencies;
  #isCaughtUp = false;
  #lastRefresh: Promise<unknown> = Promise.resolve();
  #lastRefreshStartMs = Number.NEGATIVE_INFINITY;
  /** The refresh that has not started yet. */
  #nextRefresh: Promise<boolean> | undefined;

  constructor(clock: Clock, deps: UserReplicaDependencies) {
    this.#clock = clock;
    this.#deps = deps;
  }

  /** Whether a refresh has succeeded since the node started. */
  get isCaughtUp(): boolean {
    return this.#isCaughtUp;
  }

  /** See `UserDirectory.refresh`. */
  refresh(): Promise<boolean> {
    this.#nextRefresh ??= this.#lastRefresh.then(async () => {
      const delayMs = this.#lastRefreshStartMs + REFRESH_INTERVAL_MS - this.#clock.monotonic();
      if (delayMs > 0) await new Promise<void>((resolve) => this.#clock.setTimer(delayMs, resolve));
      this.#nextRefresh = undefined;
      this.#lastRefreshStartMs = this.#clock.monotonic();
      return this.#catchUp(this.#lastRefreshStartMs + REFRESH_TIMEOUT_MS);
    });
    this.#lastRefresh = this.#nextRefresh;
    return this.#nextRefresh;
  }

  async #catchUp(deadlineMs: number): Promise<boolean> {
    const revision = await waitAtMost(REFRESH_TIMEOUT_MS, this.#clock, this.#readFromLeader()).catch(() => undefined);
    if (revision === undefined) return false;
    const isApplied = await this.#until(() => this.#deps.meta.users.revision >= revision, deadlineMs);
    this.#isCaughtUp ||= isApplied;
    return isApplied;
  }

  /** The committed revision, or undefined if no leader is known. */
  async #readFromLeader(): Promise<number | undefined> {
    const control = this.#deps.control();
    if (control?.leads === true) return this.#readAsLeader();
    const leader = control?.leaderNode;
    const calls = this.#deps.calls();
    if (leader === undefined || calls === undefined) return undefined;
    try {
      const body = new Uint8Array(0);
      return decodeRevision(await calls.call(leader, PEER_METHOD.readUsersRevision, body, REFRESH_TIMEOUT_MS));
    } catch (error) {
      // A cluster cannot have users while a member runs a release without them.
      if (error instanceof NodeError && error.code === 'UNIMPLEMENTED') return 0;
      throw error;
    }
  }

  async #readAsLeader(): Promise<number> {
    const log = this.#deps.log();
    if (log === undefined) throw new NodeError('UNAVAILABLE', 'The node is starting.');
    await log.readBarrier(META_GROUP);
    return this.#deps.meta.users.revision;
  }

  /** Serves `readUsersRevision`. @throws NodeError if this node does not lead the meta group */
  async serveCommittedRevision(): Promise<Uint8Array> {
    return encodeRevision(await this.#readAsLeader());
  }

  /** Serves `awaitUsersRevision`. */
  async serveAwaitRevision(body: Uint8Array): Promise<Uint8Array> {
    await this.#untilSaved(decodeRevision(body));
    return encodeRevision(this.#deps.meta.savedUsersRevision);
  }

  /** Whether a member has stored `revision`, or does so within a few seconds. */
  async isStoredOn(nodeId: string, revision: number): Promise<boolean> {
    if (nodeId === this.#deps.nodeId) return this.#untilSaved(revision);
    const response = await this.#deps
      .calls()
      ?.call(nodeId, PEER_METHOD.awaitUsersRevision, encodeRevision(revision), STORE_TIMEOUT_MS + CALL_MARGIN_MS)
      .catch(() => undefined);
    return response !== undefined && decodeRevision(response) >= revision;
  }

  /** Applied is not enough: after a crash without a quorum, the node would accept a dropped token again. */
  #untilSaved(revision: number): Promise<boolean> {
    const { meta } = this.#deps;
    return this.#until(() => meta.savedUsersRevision >= revision, this.#clock.monotonic() + STORE_TIMEOUT_MS);
  }

  /** Waits for a condition on the users, and returns whether it holds. */
  async #until(holds: () => boolean, deadlineMs: number): Promise<boolean> {
    if (holds()) return true;
    let unsubscribe = (): void => {};
    const reached = new Promise<void>((resolve) => {
      unsubscribe = this.#deps.meta.onUsersChange(() => {
        if (holds()) resolve();
      });
    });
    await waitAtMost(deadlineMs - this.#clock.monotonic(), this.#clock, reached);
    unsubscribe();
    return holds();
  }
}
