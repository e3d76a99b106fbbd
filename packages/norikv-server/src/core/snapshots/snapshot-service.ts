import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import { NO_VERSION } from '../../domain/kv/read.js';
import type { TxnResult, TxnSuccess } from '../../domain/kv/txn.js';
import type { View } from '../../domain/kv/view.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import { ELECTION_MS, SLOW_FAILOVER_MS } from '../../domain/timing.js';
import { keyBytes } from '../../domain/watch/key-ranges.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { ScanPage, ScanQuery, TxnRequest } from '../../ports/kv.js';
import type { LogHistory } from '../../ports/log-history.js';
import type { DiskUse, SnapshotHealth } from '../../ports/resource-health.js';
import {
  type Handle,
  PRIORITY,
  type SnapshotMember,
  type SnapshotMembers,
  type SnapshotView,
  type SnapshotViewCodec,
} from '../../ports/snapshot-calls.js';
import type { SnapshotOptions, SnapshotViews } from '../../ports/views.js';
import type { CutCoordinator } from '../cut/cut-coordinator.js';
import type { CutParticipant } from '../cut/cut-participant.js';
import { type LeaderLocator, LeaderReplaced } from '../leaders/leader-locator.js';
import { resultOfVerdict } from '../proposals/txn-result.js';
import { evaluateTxn } from '../state-machine/txn-evaluation.js';
import type { Store } from '../store/store.js';
import { within } from '../time/waiting.js';
import { CommitFreezes, STEP_MS_MAX } from './commit-freezes.js';
import { reachableLeaderOf } from './cut-plans.js';
import { FIRST_PAGE_GRACE_MS } from './displacement.js';
import { HeldCuts, type HeldCutsDependencies, invalidView, onlyForKeys } from './held-cuts.js';
import { Mirrors } from './mirrors.js';
import { DEADLINE_SHARE, PinnerCalls } from './pinner-calls.js';
import { checkKeysIn } from './prefix-checks.js';
import { pinPrefix } from './prefix-pins.js';
import { COORDINATING_GROUP, type Need, SnapshotCuts } from './snapshot-cuts.js';
import { SnapshotScans } from './snapshot-scans.js';

/** No attempt begins later than this. It is long enough for two elections. */
const RETRY_FOR_MS = SLOW_FAILOVER_MS;
/** On a long link, one attempt and the cooldown before it take longer than that. */
const OPEN_MS_MAX = 2 * RETRY_FOR_MS;
const RETRY_MS_MIN = 10;
const RETRY_MS_MAX = 250;
const OPENED_MAX = 1024;
/** A view comes from a client, so the length of its IDs is limited. */
const ID_LENGTH_MAX = 64;

/** @throws NodeError unless the snapshot has this node's Raft groups */
const checkLayout = ({ pinnerOfGroup }: SnapshotView, groupCount: number): void => {
  if (pinnerOfGroup.length === groupCount) return;
  if (pinnerOfGroup.length === 1) {
    throw new NodeError('COMPACTED', 'The snapshot has ended with a split. Open a new snapshot and read again.');
  }
  if (groupCount > 1 || pinnerOfGroup.length === 0) throw invalidView();
  throw new NodeError('UNAVAILABLE', 'The snapshot is from after a split that this node has not completed. Retry.');
};

export interface SnapshotServiceDependencies extends HeldCutsDependencies {
  readonly store: Store;
  readonly history: LogHistory;
  readonly peers: GroupPeers;
  readonly coordinator: CutCoordinator;
  readonly participant: CutParticipant;
  /** The other members. */
  readonly remote: SnapshotMembers;
  readonly isMember: (memberId: string) => boolean;
  readonly leaders: LeaderLocator;
  readonly codec: SnapshotViewCodec;
  /** Returns an ID that cannot be guessed. */
  readonly newId: () => string;
}

/**
 * Clients' snapshots on one member (docs/rules.md, 20). Read this file first.
 *
 * A snapshot shows all keys as they were at one instant, for as long as the client reads it. Within one member that is
 * easy: a *pin*, which is a snapshot of the LSM tree, keeps the old versions. But the Raft groups have different
 * leaders, and share neither a log nor a trustworthy clock.
 *
 * It is not enough to let each leader pin when the request reaches it. Suppose that a client writes an order on member
 * 1, and once that is acknowledged, its invoice on member 2. If member 1 pins before both writes and member 2 after
 * them, the snapshot has an invoice without its order. The pins must form a *cut*: positions in all logs that were the
 * latest committed ones at the same instant. So each leader briefly stops committing, from its own pin until all have
 * pinned.
 *
 *  1. Open: one member coordinates the cut ({@link SnapshotCuts}), and each leader freezes its commits and pins
 *     ({@link CommitFreezes}). A prefix with a whole hash tag lies in one group, and needs no cut ({@link pinPrefix}).
 *     A read of named keys takes a *partial* cut of only their groups.
 *  2. Hold: those leaders are the snapshot's *pinners* from then on, whoever leads later. Each keeps its pin
 *     ({@link HeldCuts}). Callers that arrive together share a cut, and each gets its own *handle* to it.
 *  3. Read: the client's *view* names the cut, the handle and the pinners. So any member can serve a read, without
 *     state of its own, by calling them ({@link PinnerCalls}, {@link SnapshotScans}). For a long scan it may build a
 *     local copy ({@link Mirrors}).
 *  4. Close: a pin is released with its last handle. A pinner also ends a snapshot that is idle or keeps too much disk
 *     space, and loses it in a restart. Reads then fail with `COMPACTED`.
 */
export class SnapshotService implements SnapshotViews {
  /** Serves the calls of all members, including this one. */
  readonly member: SnapshotMember;
  readonly #deps: SnapshotServiceDependencies;
  readonly #members: SnapshotMembers;
  readonly #held: HeldCuts;
  readonly #freezes: CommitFreezes;
  readonly #partialCuts: SnapshotCuts;
  readonly #pinners: PinnerCalls;
  readonly #mirrors: Mirrors;
  readonly #scans: SnapshotScans;
  readonly #allGroups: readonly GroupId[];
  /** By handle: the latest views, so that a retry after a lost response does not open a second snapshot. */
  readonly #opened = new Map<string, Promise<SnapshotView>>();

  constructor(deps: SnapshotServiceDependencies) {
    const members: SnapshotMembers = (id, timeoutMs) => (id === deps.nodeId ? this.member : deps.remote(id, timeoutMs));
    const held = new HeldCuts(deps);
    const pinners = new PinnerCalls({ ...deps, members });
    const parts = { ...deps, members, held, pinners, groupCount: deps.router.groupCount };
    const freezes = new CommitFreezes(parts);
    const cuts = new SnapshotCuts({ ...parts, freezes });
    this.#deps = deps;
    this.#members = members;
    this.#held = held;
    this.#freezes = freezes;
    this.#partialCuts = new SnapshotCuts({ ...parts, freezes });
    this.#pinners = pinners;
    this.#mirrors = new Mirrors(parts);
    this.#scans = new SnapshotScans({ ...parts, mirrors: this.#mirrors });
    this.#allGroups = Array.from({ length: parts.groupCount }, (_, at) => groupIdAt(at));
    const prefixParts = { ...parts, cuts };
    this.member = {
      open: ({ handle, timeoutMs }) => this.#once(handle, () => cuts.open(handle, timeoutMs)),
      pin: (request) => this.#once(request.handle, () => pinPrefix(prefixParts, request)),
      prepare: async (request) => freezes.prepare(request).then(() => ({})),
      freeze: async (request) => freezes.freeze(request),
      release: (request) => freezes.release(request),
      get: async (request) => ({ values: await held.get(request, request.keys) }),
      scan: (request) => this.#scans.servePart(request, request.part, request.countOnly),
      describe: async (claim) => {
        const { positions, overlay, lockedSinceMs, prefix, keysInDoubt } = held.stateOf(claim);
        if (keysInDoubt !== undefined) throw onlyForKeys();
        // A mirror would serve keys outside the prefix.
        if (prefix !== undefined) throw new NodeError('INVALID_ARGUMENT', 'The snapshot of a hash tag has no mirrors.');
        const lockedKeys = [...overlay.map(({ key }) => key), ...Array.from(lockedSinceMs.keys(), keyBytes)];
        return { positions: [...positions.values()], lockedKeys };
      },
      close: async (request) => {
        held.release(request, request.message);
        this.#mirrors.drop(request.handle.id);
        return {};
      },
    };
  }

  /** Ends the snapshots of users that have been removed. */
  endAllOf(users: ReadonlySet<string>): void {
    this.#held.endAllOf(users);
  }

  /** Ends the snapshots that are kept only in case their consumer is blocked. */
  endOverdue(): void {
    this.#held.endOverdue(Number.NEGATIVE_INFINITY);
  }

  #once({ id }: Handle, open: () => Promise<SnapshotView>): Promise<SnapshotView> {
    const earlier = this.#opened.get(id);
    if (earlier !== undefined) return earlier;
    const opening = open();
    if (this.#opened.set(id, opening).size > OPENED_MAX) this.#opened.delete(this.#opened.keys().next().value!);
    opening.catch(() => this.#opened.delete(id));
    return opening;
  }

  async open(user: string, deadlineMs: number, options: SnapshotOptions): Promise<Uint8Array> {
    const { implicit = false, prefix, consistency, groups, wantsAll = false } = options;
    const { clock, codec, participant, leaders, router, newId } = this.#deps;
    // The group of the prefix's hash tag. Undefined: the snapshot needs a cut of all groups.
    const onlyGroup = prefix && router.groupOfPrefix(prefix);
    if (wantsAll) await this.#awaitLeaders(Math.min(ELECTION_MS, (deadlineMs - clock.monotonic()) / 4));
    const untilMs = clock.monotonic() + Math.min(OPEN_MS_MAX, DEADLINE_SHARE * (deadlineMs - clock.monotonic()));
    const retryUntilMs = Math.min(untilMs, clock.monotonic() + RETRY_FOR_MS);
    let cause = new NodeError('UNAVAILABLE', 'The leaders of the Raft groups did not respond in time. Retry.');
    let handle = { id: newId(), user, implicit, trustsLease: consistency === 'lease' };
    for (let round = 0; clock.monotonic() < retryUntilMs; round++) {
      if (participant.isClosed) throw new NodeError('UNAVAILABLE', 'The node is shutting down. Retry on another node.');
      const { revision } = leaders;
      try {
        const view = await (groups === undefined
          ? this.#attempt(onlyGroup ?? COORDINATING_GROUP, untilMs, (member, timeoutMs) =>
              onlyGroup === undefined
                ? member.open({ handle, timeoutMs })
                : member.pin({ handle, timeoutMs, prefix: prefix! }),
            )
          : this.#attemptPartial(handle, { groups, wantsAll }, untilMs));
        if (view !== undefined) return codec.encode({ ...view, prefix });
        handle = { ...handle, id: newId() };
      } catch (error) {
        cause = asNodeError(error);
        // A short delay means that an abandoned scan's snapshot is about to make room.
        if (cause.code === 'RESOURCE_EXHAUSTED' && !(cause.retryAfterMs! <= FIRST_PAGE_GRACE_MS)) throw cause;
      }
      const pauseMs = Math.min(RETRY_MS_MIN * 2 ** round, RETRY_MS_MAX, retryUntilMs - clock.monotonic());
      await leaders.awaitChange(onlyGroup ?? groups ?? this.#allGroups, revision, Math.max(1, pauseMs));
    }
    if (cause.code === 'RESOURCE_EXHAUSTED') throw cause;
    const code = cause.code === 'QUORUM_UNAVAILABLE' ? cause.code : 'UNAVAILABLE';
    throw new NodeError(code, `Cannot open a snapshot. ${cause.message}`, { cause });
  }

  /** Waits until every group has a leader, or the time is up. That starts the groups that were never used. */
  async #awaitLeaders(timeoutMs: number): Promise<void> {
    const { clock, leaders, peers } = this.#deps;
    const untilMs = clock.monotonic() + timeoutMs;
    const deps = { leaders, peers, groupCount: this.#allGroups.length };
    while (clock.monotonic() < untilMs) {
      const missing = this.#allGroups.filter((group) => reachableLeaderOf(deps, group) === undefined);
      if (missing.length === 0) return;
      await leaders.awaitChange(
        missing,
        leaders.revision,
        Math.min(RETRY_MS_MAX, Math.ceil(untilMs - clock.monotonic())),
      );
    }
  }

  /** Undefined: the time is up. */
  async #attemptPartial(handle: Handle, need: Need, untilMs: number): Promise<SnapshotView | undefined> {
    const { clock } = this.#deps;
    const opening = this.#partialCuts.open(handle, untilMs - clock.monotonic(), need);
    const view = await within(clock, untilMs - clock.monotonic(), opening);
    if (view === undefined) this.#closeLate(opening);
    return view;
  }

  #closeLate(opening: Promise<SnapshotView>): void {
    opening.then(
      (late) => this.#pinners.close(late, ''),
      () => {},
    );
  }

  /**
   * Undefined: the time is up, or the leader has been replaced without responding. A snapshot that still arrives is
   * closed, so the next attempt needs a new handle.
   */
  async #attempt(
    group: GroupId,
    untilMs: number,
    open: (member: SnapshotMember, timeoutMs: number) => Promise<SnapshotView>,
  ): Promise<SnapshotView | undefined> {
    const { leaders, clock } = this.#deps;
    const leftMs = (): number => Math.max(0, Math.ceil(untilMs - clock.monotonic()));
    let opening!: Promise<SnapshotView>;
    const call = leaders.call(group, (nodeId) => {
      // The call outlasts its caller, so that a view that comes too late can be closed.
      opening = open(this.#members(nodeId, leftMs() + STEP_MS_MAX), leftMs());
      return opening;
    });
    try {
      const view = await within(clock, leftMs(), call);
      if (view !== undefined) return view;
    } catch (error) {
      if (!(error instanceof LeaderReplaced)) throw error;
    }
    this.#closeLate(call.catch(() => opening));
    return undefined;
  }

  read(view: View, request: TxnRequest): Promise<TxnSuccess> {
    return this.evaluate(view, request) as Promise<TxnSuccess>;
  }

  evaluate(view: View, { txn, deadlineMs }: TxnRequest): Promise<TxnResult> {
    const isRenewal = txn.checks.length + txn.reads.length === 0;
    return this.#reading(view, isRenewal ? PRIORITY.renewal : PRIORITY.laterRead, async (snapshot) => {
      const checked = txn.checks.map(({ key }) => key);
      if (isRenewal) {
        await this.#pinners.renew(snapshot, snapshot.pinners, deadlineMs);
        return { ok: true, reads: [], writes: [] };
      }
      checkKeysIn(snapshot.prefix, [...checked, ...txn.reads]);
      const versions = await this.#pinners.getVersions(snapshot, checked, deadlineMs);
      const values = txn.reads.length === 0 ? [] : await this.#pinners.get(snapshot, txn.reads, deadlineMs);
      const found = [...versions, ...values].map((stored) => (stored?.index ? stored : undefined));
      let next = 0;
      // A pinner omits the values beyond the size limit of a read. The evaluation then reports that limit.
      const result = resultOfVerdict(
        txn,
        evaluateTxn(txn, { version: NO_VERSION, timeMs: 0, get: () => found[next++] }),
      );
      if (result instanceof NodeError) throw result;
      return result;
    });
  }

  scan(view: View, query: ScanQuery): Promise<ScanPage> {
    const ofPage = query.token.length > 0 ? PRIORITY.laterRead : PRIORITY.firstPage;
    return this.#reading(view, query.mayBeAbandoned ? ofPage : PRIORITY.sdkScan, (snapshot) =>
      this.#scans.page(snapshot, query),
    );
  }

  /** A snapshot that one pinner has lost is useless, so the others release it and report the same cause. */
  async #reading<T>(view: View, priority: number, read: (snapshot: SnapshotView) => Promise<T>): Promise<T> {
    const snapshot = this.#decode(view, priority);
    checkLayout(snapshot, this.#allGroups.length);
    try {
      return await read(snapshot);
    } catch (thrown) {
      const error = asNodeError(thrown);
      if (error.code === 'COMPACTED') this.#close(snapshot, error.message);
      throw error;
    }
  }

  async close(view: View): Promise<void> {
    const snapshot = this.#decode(view);
    if (snapshot.pinnerOfGroup.length === this.#allGroups.length) this.#close(snapshot, '');
  }

  #close(snapshot: SnapshotView, message: string): void {
    this.#mirrors.drop(snapshot.handle.id);
    this.#pinners.close(snapshot, message);
  }

  /** The handle gets the authenticated user, whom the pinners compare with the one that opened it. */
  #decode({ state, user }: View, priority = 0): SnapshotView {
    const view = this.#deps.codec.decode(state);
    if (view === undefined) throw invalidView();
    const { cut, handle, pinners, pinnerOfGroup, prefix } = view;
    const isWhole = pinners.length <= pinnerOfGroup.length && pinnerOfGroup.every((at) => at < pinners.length);
    if (!isWhole || Math.max(cut.length, handle.id.length) > ID_LENGTH_MAX) throw invalidView();
    return { cut, handle: { id: handle.id, user, priority }, pinners, pinnerOfGroup, prefix };
  }

  /** Enforces the limits on idle time and space. To be called with each health sample. */
  sweep({ diskBytes, diskFreeBytes }: DiskUse, isDiskFull: boolean): SnapshotHealth {
    const freeBytes = diskBytes === 0 ? Number.POSITIVE_INFINITY : diskFreeBytes;
    const disk = { freeBytes, isFull: isDiskFull };
    this.#mirrors.sweep((state) => this.#held.excessOf(state, disk) !== undefined);
    return this.#held.sweep(disk);
  }

  /** Releases all pins. It must precede the store's close. */
  stop(): void {
    this.#freezes.close();
    this.#mirrors.drop();
    this.#held.close();
  }
}
