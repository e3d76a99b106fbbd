import type { Clock } from 'nori-io';
import { META_GROUP } from '../../domain/cluster/groups.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import { FAILOVER_MS, LEADER_CHECK_MS } from '../../domain/timing.js';
import { PEER_METHOD, type PeerCalls } from '../../ports/peer-calls.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import type { MetaGroup } from '../meta/meta-group.js';
import { sleep, within } from '../time/waiting.js';

const REFRESH_TIMEOUT_MS = LEADER_CHECK_MS;
/** The least time between the starts of two refreshes. Any client can cause one, with an unknown token. */
const REFRESH_INTERVAL_MS = 100;
/** How long a node waits to store a revision that an admin waits for. */
const STORE_TIMEOUT_MS = FAILOVER_MS;
const CALL_MARGIN_MS = 1_000;

export interface UserReplicaDependencies {
  readonly nodeId: string;
  readonly meta: MetaGroup;
  /** Undefined: the log has not started yet. */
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
 * Finds out how current the users are in this node's replica of the meta group, and in those of other nodes. The users
 * themselves arrive only through the group's log and snapshots.
 *
 * Asking the meta leader about every token would add a round trip to each request, so a node uses its local replica.
 * But that may lag. For example, an admin creates a user through n1, and the new token reaches n2 before the log entry
 * does. Calling it invalid would be a final error for the client. So n2 refreshes its replica before it refuses an
 * unknown token.
 *
 * A refresh is a ReadIndex read of the meta group, which followers can do too. Refreshes run one at a time. A caller
 * never joins one that has already started, because it could predate the change that the caller needs. All who arrive
 * meanwhile share the next one.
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
      if (delayMs > 0) await sleep(this.#clock, delayMs);
      this.#nextRefresh = undefined;
      this.#lastRefreshStartMs = this.#clock.monotonic();
      return (await within(this.#clock, REFRESH_TIMEOUT_MS, this.#catchUp()).catch(() => false)) ?? false;
    });
    this.#lastRefresh = this.#nextRefresh;
    return this.#nextRefresh;
  }

  async #catchUp(): Promise<boolean> {
    const log = this.#deps.log();
    if (log === undefined) return false;
    await log.readBarrier(META_GROUP);
    this.#isCaughtUp = true;
    return true;
  }

  /** Whether a member has stored `revision`, or does so within a few seconds. */
  async isStoredOn(nodeId: string, revision: number): Promise<boolean> {
    if (nodeId === this.#deps.nodeId) return (await this.#awaitSaved(revision)) >= revision;
    const response = await this.#deps
      .calls()
      ?.call(nodeId, PEER_METHOD.awaitUsers, encodeRevision(revision), STORE_TIMEOUT_MS + CALL_MARGIN_MS)
      .catch(() => undefined);
    return response !== undefined && decodeRevision(response) >= revision;
  }

  /** Serves `awaitUsers` calls. */
  async handle(body: Uint8Array): Promise<Uint8Array> {
    return encodeRevision(await this.#awaitSaved(decodeRevision(body)));
  }

  /**
   * Waits a few seconds for `revision` to be saved, and returns the saved one. Applying it is not enough: after a crash
   * the node would have a dropped token again until it catches up.
   */
  async #awaitSaved(revision: number): Promise<number> {
    const { meta } = this.#deps;
    const stored = (): number => meta.savedUsersRevision;
    if (stored() >= revision) return stored();
    const { promise: reached, resolve } = Promise.withResolvers<void>();
    const unsubscribe = meta.onUsersChange(() => {
      if (stored() >= revision) resolve();
    });
    await within(this.#clock, STORE_TIMEOUT_MS, reached);
    unsubscribe();
    return stored();
  }
}
