import type { GroupId } from '../../domain/cluster/groups.js';
import { NO_VERSION } from '../../domain/kv/read.js';
import type { TxnSuccess } from '../../domain/kv/txn.js';
import type { View } from '../../domain/kv/view.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import { keyBytes } from '../../domain/watch/key-ranges.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { ScanPage, ScanQuery, TxnRequest } from '../../ports/kv.js';
import type { LogHistory } from '../../ports/log-history.js';
import type {
  SnapshotMember,
  SnapshotMembers,
  SnapshotView,
  SnapshotViewCodec,
  Ticket,
} from '../../ports/snapshot-calls.js';
import type { SnapshotViews } from '../../ports/views.js';
import type { CutCoordinator } from '../cut/cut-coordinator.js';
import type { CutParticipant } from '../cut/cut-participant.js';
import type { HealthCounters } from '../monitoring/health-input.js';
import type { SnapshotHealth } from '../monitoring/snapshot-checks.js';
import { resultOfVerdict } from '../proposals/txn-result.js';
import { evaluateTxn } from '../state-machine/txn-evaluation.js';
import type { Store } from '../store/store.js';
import { sleep, within } from '../time/waiting.js';
import { CommitHolds, STEP_MS_MAX } from './commit-holds.js';
import { FIRST_PAGE_SPARED_MS, HeldCuts, type HeldCutsDependencies, invalidView } from './held-cuts.js';
import { DEADLINE_SHARE, HolderCalls } from './holder-calls.js';
import { Mirrors } from './mirrors.js';
import { COORDINATING_GROUP, SnapshotCuts } from './snapshot-cuts.js';
import { SnapshotScans } from './snapshot-scans.js';

/** Long enough for two elections. */
const OPEN_MS_MAX = 5_000;
/** How often a waiting caller checks whether the coordinator has been replaced. */
const FAILOVER_POLL_MS = 250;
const RETRY_MS_MIN = 10;
const RETRY_MS_MAX = 250;
/** A disk is low if its free space is below both. */
const LOW_DISK_SHARE = 0.1;
const LOW_DISK_BYTES = 2 * 1024 ** 3;
/** Of the IDs in a view, which comes from a client. */
const ID_LENGTH_MAX = 64;

export interface SnapshotServiceDependencies extends HeldCutsDependencies {
  readonly store: Store;
  readonly history: LogHistory;
  readonly peers: GroupPeers;
  readonly coordinator: CutCoordinator;
  readonly participant: CutParticipant;
  /** The other members. */
  readonly remote: SnapshotMembers;
  readonly isMember: (memberId: string) => boolean;
  readonly leaderOf: (group: GroupId) => string | undefined;
  readonly codec: SnapshotViewCodec;
  /** Returns an ID that cannot be guessed. */
  readonly newId: () => string;
}

/**
 * Clients' snapshots on one member (docs/rules.md, "Snapshots").
 *
 * {@link SnapshotCuts} has each leader pin its groups at one instant. Those members are the snapshot's *holders* from
 * then on ({@link HeldCuts}). The view names them, so any member can serve a read without state of its own.
 */
export class SnapshotService implements SnapshotViews {
  /** Serves the calls of all members, including this one. */
  readonly member: SnapshotMember;
  readonly #deps: SnapshotServiceDependencies;
  readonly #members: SnapshotMembers;
  readonly #held: HeldCuts;
  readonly #holds: CommitHolds;
  readonly #holders: HolderCalls;
  readonly #mirrors: Mirrors;
  readonly #scans: SnapshotScans;
  /** For a member that has no replica of the coordinating group. */
  #lastCoordinator: string | undefined;
  #locating: Promise<string> | undefined;

  constructor(deps: SnapshotServiceDependencies) {
    const members: SnapshotMembers = (id, timeoutMs) => (id === deps.nodeId ? this.member : deps.remote(id, timeoutMs));
    const held = new HeldCuts(deps);
    const holders = new HolderCalls({ ...deps, members });
    const parts = { ...deps, members, held, holders, groupCount: deps.router.groupCount };
    const holds = new CommitHolds(parts);
    const cuts = new SnapshotCuts({ ...parts, holds });
    this.#deps = deps;
    this.#members = members;
    this.#held = held;
    this.#holds = holds;
    this.#holders = holders;
    this.#mirrors = new Mirrors(parts);
    this.#scans = new SnapshotScans({ ...parts, mirrors: this.#mirrors });
    this.member = {
      open: ({ ticket, timeoutMs }) => cuts.open(ticket, timeoutMs),
      prepare: async ({ cut }) => holds.prepare(cut).then(() => ({})),
      hold: async ({ cut }) => holds.hold(cut),
      release: async (request) => ({ unconfirmed: await holds.release(request) }),
      get: async (request) => ({ values: await held.get(request, request.keys) }),
      scan: (request) => this.#scans.servePart(request, request.part, request.countOnly),
      describe: async (claim) => {
        const { positions, overlay, lockedSinceMs } = held.stateOf(claim);
        const lockedKeys = [...overlay.map(({ key }) => key), ...Array.from(lockedSinceMs.keys(), keyBytes)];
        return { positions: [...positions.values()], lockedKeys };
      },
      close: async (request) => {
        held.release(request, request.message);
        this.#mirrors.drop(request.ticket.id);
        return {};
      },
    };
  }

  async open(user: string, deadlineMs: number, implicit = false): Promise<Uint8Array> {
    const { clock, codec, participant, newId } = this.#deps;
    const untilMs = clock.monotonic() + Math.min(OPEN_MS_MAX, DEADLINE_SHARE * (deadlineMs - clock.monotonic()));
    let cause = new NodeError('UNAVAILABLE', 'The leaders of the Raft groups did not respond in time. Retry.');
    let ticket = { id: newId(), user, implicit };
    for (let round = 0; clock.monotonic() < untilMs; round++) {
      if (participant.isClosed) throw new NodeError('UNAVAILABLE', 'The node is shutting down. Retry on another node.');
      try {
        const view = await this.#attempt(ticket, untilMs);
        if (view !== undefined) return codec.encode(view);
        ticket = { ...ticket, id: newId() };
      } catch (error) {
        cause = asNodeError(error);
        // A short delay means that an abandoned scan's snapshot is about to make room.
        if (cause.code === 'RESOURCE_EXHAUSTED' && !(cause.retryAfterMs! <= FIRST_PAGE_SPARED_MS)) throw cause;
      }
      this.#lastCoordinator = undefined;
      await sleep(clock, Math.max(1, Math.min(RETRY_MS_MIN * 2 ** round, RETRY_MS_MAX, untilMs - clock.monotonic())));
    }
    if (cause.code === 'RESOURCE_EXHAUSTED') throw cause;
    const code = cause.code === 'QUORUM_UNAVAILABLE' ? cause.code : 'UNAVAILABLE';
    throw new NodeError(code, `Cannot open a snapshot. ${cause.message}`, { cause });
  }

  /** Undefined: the time is up, or the coordinator has been replaced without responding. The ticket is then spent. */
  async #attempt(ticket: Ticket, untilMs: number): Promise<SnapshotView | undefined> {
    const { leaderOf, clock } = this.#deps;
    const leftMs = (): number => Math.max(0, Math.ceil(untilMs - clock.monotonic()));
    const coordinator =
      leaderOf(COORDINATING_GROUP) ??
      this.#lastCoordinator ??
      (await within(clock, leftMs(), (this.#locating ??= this.#locate())));
    if (coordinator === undefined) return undefined;
    // The call outlasts its caller, so that a view that comes too late can be closed.
    const member = this.#members(coordinator, leftMs() + STEP_MS_MAX);
    const opening = member.open({ ticket, timeoutMs: leftMs() });
    while (leftMs() > 0 && (leaderOf(COORDINATING_GROUP) ?? coordinator) === coordinator) {
      const view = await within(clock, Math.min(FAILOVER_POLL_MS, leftMs()), opening);
      if (view === undefined) continue;
      this.#lastCoordinator = coordinator;
      return view;
    }
    opening.then(
      (late) => this.#holders.close(late, ''),
      () => {},
    );
    return undefined;
  }

  async #locate(): Promise<string> {
    try {
      const leaders = [...(await this.#deps.coordinator.leaders())];
      return leaders.find(([, ends]) => ends.some(({ group }) => group === COORDINATING_GROUP))![0];
    } finally {
      this.#locating = undefined;
    }
  }

  read(view: View, { txn, deadlineMs }: TxnRequest): Promise<TxnSuccess> {
    return this.#reading(view, async (snapshot) => {
      if (txn.reads.length === 0) {
        await this.#holders.renew(snapshot, snapshot.holders, deadlineMs);
        return { ok: true, reads: [], writes: [] };
      }
      const found = (await this.#holders.get(snapshot, txn.reads, deadlineMs)).map((stored) =>
        stored?.index ? stored : undefined,
      );
      let next = 0;
      // This rejects the read if a holder has left values out.
      const result = resultOfVerdict(
        txn,
        evaluateTxn(txn, { version: NO_VERSION, timeMs: 0, get: () => found[next++] }),
      );
      if (result instanceof NodeError) throw result;
      return result as TxnSuccess;
    });
  }

  scan(view: View, query: ScanQuery): Promise<ScanPage> {
    return this.#reading(view, (snapshot) => this.#scans.page(snapshot, query));
  }

  /** A snapshot that one holder has lost is useless, so the others release it and report the same cause. */
  async #reading<T>(view: View, read: (snapshot: SnapshotView) => Promise<T>): Promise<T> {
    const snapshot = this.#decode(view);
    try {
      return await read(snapshot);
    } catch (thrown) {
      const error = asNodeError(thrown);
      if (error.code === 'COMPACTED') this.#close(snapshot, error.message);
      throw error;
    }
  }

  async close(view: View): Promise<void> {
    this.#close(this.#decode(view), '');
  }

  #close(snapshot: SnapshotView, message: string): void {
    this.#mirrors.drop(snapshot.ticket.id);
    this.#holders.close(snapshot, message);
  }

  /** The ticket gets the authenticated user, whom the holders compare with the one that opened it. */
  #decode({ state, user }: View): SnapshotView {
    const { groupCount } = this.#deps.router;
    const view = this.#deps.codec.decode(state);
    if (view === undefined) throw invalidView();
    const { cut, ticket, holders, holderOfGroup } = view;
    const isWhole = holderOfGroup.length === groupCount && holderOfGroup.every((at) => at < holders.length);
    if (!isWhole || holders.length > groupCount || Math.max(cut.length, ticket.id.length) > ID_LENGTH_MAX)
      throw invalidView();
    return { cut, ticket: { id: ticket.id, user }, holders, holderOfGroup };
  }

  /** Enforces the limits on idle time and space. To be called with each health sample. */
  sweep(
    { diskBytes, diskFreeBytes }: Pick<HealthCounters, 'diskBytes' | 'diskFreeBytes'>,
    isDiskFull: boolean,
  ): SnapshotHealth {
    const freeBytes = diskBytes === 0 ? Number.POSITIVE_INFINITY : diskFreeBytes;
    const disk = { freeBytes, isLow: isDiskFull || freeBytes < Math.min(LOW_DISK_SHARE * diskBytes, LOW_DISK_BYTES) };
    this.#mirrors.sweep((state) => this.#held.excessOf(state, disk) !== undefined);
    return this.#held.sweep(disk);
  }

  /** Releases all pins. It must precede the store's close. */
  stop(): void {
    this.#holds.close();
    this.#mirrors.drop();
    this.#held.close();
  }
}
