import type { Clock } from 'nori-io';
import type { Counter, Gauge, Meter } from 'nori-observe';
import { mustHold } from 'nori-observe/invariants';
import { LIMITS } from 'norikv-protocol';
import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import { type Holder, type Holdings, holdingsOf, type SharedByUsers } from '../../domain/holders.js';
import { NO_VALUE } from '../../domain/kv/read.js';
import { limitsOf } from '../../domain/memory-limits.js';
import { NodeError } from '../../domain/node-error.js';
import { ROOT_USER } from '../../domain/users/user.js';
import type { Logger } from '../../ports/logger.js';
import type { SnapshotHealth } from '../../ports/resource-health.js';
import { type Claim, type Handle, PRIORITY } from '../../ports/snapshot-calls.js';
import type { StoredValue } from '../../ports/stored-value.js';
import type { ValueSizes } from '../../ports/value-sizes.js';
import type { Router } from '../requests/router.js';
import type { Part } from '../scan/scan-merge.js';
import type { Merged } from '../scan/scan-read.js';
import {
  FIRST_PAGE_GRACE_MS,
  graceMsOf,
  nextToDisplace,
  RENEW_MS,
  RUNNING_GRACE_MS,
  UNREAD_GRACE_MS,
} from './displacement.js';
import type { PinnedPage, PinnedState } from './pinned-state.js';
import { checkKeysIn, checkRangeIn } from './prefix-checks.js';

const IDLE_MS = LIMITS.snapshotIdleMsMax;
/**
 * An SDK cannot renew while its consumer blocks the event loop, and a pinner cannot tell that from a client that has
 * died. So the snapshot of an SDK's scan outlasts {@link IDLE_MS} for up to this long, as long as it costs little.
 */
const BLOCKED_MS = 3_600_000;
/** The share of the limits on space that such an overdue snapshot may use. */
const OVERDUE_SHARE = 0.25;
/** Low disk space does not end a snapshot younger than this, so that short reads keep working. */
const LOW_DISK_GRACE_MS = 1_000;
/** The share of the free space that snapshots may keep. */
const FREE_SHARE_MAX = 0.5;
const OVERRIDE_BYTES = 128;
const ENDINGS_MAX = 4096;
/** How long health reports that a snapshot was ended or refused. */
const REPORTED_MS = 60_000;
/**
 * For so long after a cut was evicted, the limit on pinned space is doubled. The estimate of that space falls only with
 * compaction, so all younger cuts would otherwise be evicted too.
 */
const RECLAIM_MS = 10_000;
const CONCURRENT_GETS = 16;
const RETRY_AFTER_MS = 1_000;
const ABSENT: StoredValue = { value: NO_VALUE, term: 0, index: 0, expiresAtMs: 0 };

const REASONS = {
  closed: 'it was closed',
  idle: `it was not read for ${IDLE_MS / 1000} s`,
  overdue: `it was not read for over ${IDLE_MS / 1000} s, and kept disk space or memory that the node needed`,
  displaced: 'its scan was idle while too many snapshots were open (max-snapshots-per-user)',
  space: 'the disk space that snapshots pin exceeded max-pinned-mb',
  disk: 'disk space is low',
  memory: 'snapshots kept too many unfinished transactions in memory',
  removed: 'its user was removed',
  damage: 'some of its data is corrupt',
  lost: 'the node has restarted or is stopping, or the snapshot ended long ago',
} as const;

type Reason = keyof typeof REASONS;

/** For a handle whose ending a flood of others may have pushed out. */
const FORGOTTEN = `${REASONS.displaced}, or the node has restarted since`;

export interface HeldCutsDependencies extends SharedByUsers {
  readonly store: { readonly storage: { readonly sizes: ValueSizes } };
  readonly nodeId: string;
  readonly router: Router;
  readonly perUserMax: number;
  readonly pinnedBytesMax: number;
  readonly clock: Clock;
  readonly nowMs: () => number;
  readonly meter: Meter;
  readonly logger: Logger;
}

interface HeldHandle {
  readonly user: string;
  readonly isImplicit: boolean;
  readMs: number;
  /** The highest of its reads. */
  priority: number;
  /** Until when it may not be displaced. Infinity unless it is implicit or overdue. */
  protectedUntilMs: number;
}

interface HeldCut {
  readonly id: string;
  readonly state: PinnedState;
  readonly overlayBytes: number;
  readonly openedMs: number;
  readonly handles: Map<string, HeldHandle>;
}

/**
 * The pins that this member holds for open snapshots, by the ID of their cut, and the reads from them. Each caller has
 * its own handle, and a cut stays pinned while it has one. A read either comes from the pin or fails with `COMPACTED`.
 *
 * A pin keeps compaction from reclaiming space, and a client may vanish without closing its snapshot. So this class
 * also ends snapshots: those that are idle, and the oldest ones when they keep too much disk space or memory. An
 * *implicit* snapshot, which an SDK opens for a single scan, is often abandoned, as by a caller who wanted only the
 * first page. When a user has too many snapshots, an idle implicit one is therefore *displaced* by the new one
 * ({@link nextToDisplace}).
 */
export class HeldCuts {
  readonly #deps: HeldCutsDependencies;
  /** Oldest first. */
  readonly #cuts = new Map<string, HeldCut>();
  readonly #handlesByUser = new Map<string, number>();
  readonly #holdings: Holdings;
  /**
   * Why the latest handles have ended, for the error of a later read. Ordinary closes and abandoned first pages are kept
   * apart, because they would soon push out the others.
   */
  readonly #endings = {
    closed: new Map<string, string>(),
    abandoned: new Map<string, string>(),
    forced: new Map<string, string>(),
  };
  /** When the ending of a displaced handle was last dropped. */
  #forgottenMs = Number.NEGATIVE_INFINITY;
  readonly #gauges: Readonly<Record<'open' | 'pinned' | 'oldest', Gauge>>;
  readonly #ended: ReadonlyMap<string, Counter>;
  readonly #refused: Counter;
  #overlayBytes = 0;
  #open = 0;
  #eviction: { readonly atMs: number; readonly cause: string } | undefined;
  #refusedMs = Number.NEGATIVE_INFINITY;

  constructor(deps: HeldCutsDependencies) {
    const { meter } = deps;
    this.#deps = deps;
    this.#holdings = holdingsOf(deps, 'snapshots', { used: () => this.#cuts.size });
    this.#gauges = {
      open: meter.gauge('kv_snapshots_open', undefined, {
        help: "Clients' snapshots of which this node holds a part.",
      }),
      pinned: meter.gauge('kv_snapshot_pinned_bytes', undefined, {
        help: 'Estimated disk space that open snapshots keep from being reclaimed.',
      }),
      oldest: meter.gauge('kv_snapshot_oldest_seconds', undefined, { help: 'Age of the oldest open snapshot.' }),
    };
    const help = 'Snapshots that have ended on this node, by reason.';
    this.#ended = new Map(
      Object.keys(REASONS).map((reason) => [reason, meter.counter('kv_snapshots_ended_total', { reason }, { help })]),
    );
    this.#refused = meter.counter('kv_snapshots_refused_total', undefined, {
      help: 'Snapshots that were refused because too many were open.',
    });
  }

  has(cut: string): boolean {
    return this.#cuts.has(cut);
  }

  /**
   * Ends idle implicit snapshots until the user may open one beyond the held ones and `pending` others.
   * @returns the refusal, if that is not enough
   */
  makeRoom(user: string, pending: number, onEnd: (claim: Claim, message: string) => void): NodeError | undefined {
    for (;;) {
      const hasTooMany = (this.#handlesByUser.get(user) ?? 0) + pending >= this.#deps.perUserMax;
      const isFull = this.#cuts.size >= limitsOf(this.#deps).snapshots;
      if (!hasTooMany && (!isFull || this.#holdings.fitsReserve(this.#holderOf(user), pending + 1))) return undefined;
      const next = nextToDisplace(this.#cuts.values(), hasTooMany ? user : undefined, this.#deps.clock.monotonic());
      const waitMs = (next?.handle.protectedUntilMs ?? Number.POSITIVE_INFINITY) - this.#deps.clock.monotonic();
      if (next === undefined || waitMs > 0) return this.#refuse(hasTooMany, waitMs);
      const { cut, id, handle } = next;
      this.#end(cut, id, 'displaced');
      onEnd({ cut: cut.id, handle: { id, user: handle.user } }, this.#messageOf('displaced'));
    }
  }

  /** The snapshots of root have no user's name, like those of a cluster without users. */
  #holderOf(user: string): Holder {
    return user || (this.#deps.holders?.userCount ? ROOT_USER : undefined);
  }

  endAllOf(users: ReadonlySet<string>): void {
    for (const cut of this.#cuts.values()) {
      for (const [id, { user }] of cut.handles) if (users.has(user)) this.#end(cut, id, 'removed');
    }
  }

  #refuse(hasTooMany: boolean, waitMs: number): NodeError {
    const { perUserMax, clock } = this.#deps;
    // After a shorter wait the calling member retries by itself, so the client sees no refusal.
    if (waitMs > FIRST_PAGE_GRACE_MS) {
      this.#refused.inc();
      this.#refusedMs = clock.monotonic();
    }
    const limit = hasTooMany
      ? `This user has ${perUserMax} snapshots open, which is the limit (max-snapshots-per-user).`
      : `The cluster has ${limitsOf(this.#deps).snapshots} snapshots open, which is the limit.`;
    const message = `${limit} Close snapshots after use; an abandoned one ends after ${IDLE_MS / 1000} s.`;
    // biome-ignore lint/plugin: a quota, with a counter and a health warning of its own.
    return new NodeError('RESOURCE_EXHAUSTED', message, { retryAfterMs: Math.min(RETRY_AFTER_MS, Math.ceil(waitMs)) });
  }

  /** This class closes the state in the end. */
  add(id: string, state: PinnedState, handles: readonly Handle[]): void {
    if (this.#cuts.has(id)) {
      state.close();
      return;
    }
    const openedMs = this.#deps.clock.monotonic();
    let overlayBytes = 0;
    for (const { key, stored } of state.overlay)
      overlayBytes += OVERRIDE_BYTES + key.length + (stored?.value.length ?? 0);
    for (const key of state.lockedSinceMs.keys()) overlayBytes += OVERRIDE_BYTES + key.length;
    this.#overlayBytes += overlayBytes;
    for (const older of this.#cuts.values()) {
      if (this.#overlayBytes <= limitsOf(this.#deps).overlayBytes) break;
      if (older.overlayBytes > 0) this.#evict(older, 'memory');
    }
    const byId = new Map<string, HeldHandle>();
    for (const { id: handleId, user, implicit } of handles) {
      const protectedUntilMs = implicit ? openedMs + UNREAD_GRACE_MS : Number.POSITIVE_INFINITY;
      byId.set(handleId, { user, isImplicit: implicit === true, readMs: openedMs, priority: 0, protectedUntilMs });
    }
    this.#cuts.set(id, { id, state, overlayBytes, openedMs, handles: byId });
    for (const { user } of byId.values()) this.#count(user, 1);
  }

  #count(user: string, change: number): void {
    const count = (this.#handlesByUser.get(user) ?? 0) + change;
    if (count === 0) this.#handlesByUser.delete(user);
    else this.#handlesByUser.set(user, count);
    this.#open += change;
    this.#holdings.tallyOf(this.#holderOf(user)).amount = count;
    globalThis.NORI_CHECKS && mustHold('a handle ends once', count >= 0, count);
    this.#gauges.open.set(this.#open);
  }

  /** Renews the handle. @throws NodeError `COMPACTED`, `PERMISSION_DENIED`, `INVALID_ARGUMENT` */
  stateOf({ cut, handle }: Claim, groups: readonly GroupId[] = []): PinnedState {
    const held = this.#cuts.get(cut);
    const known = held?.handles.get(handle.id);
    if (held === undefined || known === undefined) {
      throw new NodeError('COMPACTED', this.#endingOf(handle.id));
    }
    if (known.user !== handle.user) throw new NodeError('PERMISSION_DENIED', 'The snapshot belongs to another user.');
    const missing = groups.find((group) => !held.state.positions.has(group));
    if (missing !== undefined) throw held.state.keysInDoubt ? notInCut(`Raft group ${missing}`) : invalidView();
    known.readMs = this.#deps.clock.monotonic();
    known.priority = Math.max(known.priority, Math.min(handle.priority ?? 0, PRIORITY.renewal));
    known.protectedUntilMs = known.isImplicit ? known.readMs + graceMsOf(known.priority) : Number.POSITIVE_INFINITY;
    return held.state;
  }

  #endingOf(handleId: string): string {
    const { forced, abandoned, closed } = this.#endings;
    const mayBeForgotten = this.#deps.clock.monotonic() - this.#forgottenMs < BLOCKED_MS;
    const known = forced.get(handleId) ?? abandoned.get(handleId) ?? closed.get(handleId);
    return known ?? this.#messageOf('lost', mayBeForgotten ? FORGOTTEN : REASONS.lost);
  }

  /** See `SnapshotGetResponse` in the protocol. @throws NodeError */
  async get(claim: Claim, keys: readonly Uint8Array[]): Promise<StoredValue[]> {
    checkKeysIn(this.#cuts.get(claim.cut)?.state.prefix, keys);
    const values: StoredValue[] = [];
    let bytes = 0;
    const { sizes } = this.#deps.store.storage;
    do {
      while (sizes.pause !== undefined) await sizes.pause;
      // The values so far show whether the next ones may be large.
      const expectedBytes = values.length === 0 ? sizes.largestBytes : bytes / values.length;
      const count = Math.min(CONCURRENT_GETS, Math.ceil(LIMITS.txnReadBytesMax / expectedBytes));
      const some = keys.slice(values.length, values.length + count);
      const groups = some.map((key) => this.#deps.router.groupOf(key));
      const state = this.stateOf(claim, groups);
      if (state.keysInDoubt?.size && some.some((key) => state.keysInDoubt!.has(keyText(key))))
        throw notInCut('the outcome of a transaction that has locked a key');
      for (const stored of await this.#unlessDamaged(
        claim,
        Promise.all(some.map((key, at) => state.get(groups[at]!, key))),
      )) {
        values.push(stored ?? ABSENT);
        bytes += stored?.value.length ?? 0;
        if (bytes > LIMITS.txnReadBytesMax) return values;
      }
    } while (values.length < keys.length);
    return values;
  }

  /** See {@link PinnedState.scan}. */
  async scan(
    claim: Claim,
    groups: readonly GroupId[],
    page: PinnedPage,
    others?: Promise<readonly Part[]>,
  ): Promise<Merged> {
    const pinned = this.#cuts.get(claim.cut)?.state;
    checkRangeIn(pinned?.prefix, page.range);
    if (pinned?.keysInDoubt) throw onlyForKeys();
    // The pin of a hash tag has one group, whichever groups the request names.
    const own = pinned?.prefix === undefined ? groups : [...pinned.positions.keys()];
    return this.#unlessDamaged(claim, this.stateOf(claim, own).scan(own, page, others));
  }

  /** Corruption ends the snapshot, because a repair replaces the replica's data, but not the pin's. */
  #unlessDamaged<T>({ cut }: Claim, read: Promise<T>): Promise<T> {
    return read.catch((cause: unknown) => {
      if (!(cause instanceof NodeError) || cause.code !== 'CORRUPTION') throw cause;
      const held = this.#cuts.get(cut);
      if (held !== undefined) this.#evict(held, 'damage');
      throw new NodeError('COMPACTED', this.#messageOf('damage'), { cause });
    });
  }

  /** Ends one handle, if it is this user's. @param message why another pinner has ended it, or empty */
  release({ cut, handle }: Claim, message: string): void {
    const held = this.#cuts.get(cut);
    if (held === undefined || held.handles.get(handle.id)?.user !== handle.user) return;
    if (message === '') this.#end(held, handle.id, 'closed');
    else this.#end(held, handle.id, 'lost', message);
  }

  #end(cut: HeldCut, handleId: string, reason: Reason, message = this.#messageOf(reason)): void {
    const { user, priority } = cut.handles.get(handleId)!;
    const kind = reason === 'closed' ? reason : priority === PRIORITY.firstPage ? 'abandoned' : 'forced';
    const endings = this.#endings[kind];
    if (endings.set(handleId, message).size > ENDINGS_MAX) {
      const [oldestId, oldest] = endings.entries().next().value!;
      endings.delete(oldestId);
      if (oldest.includes(REASONS.displaced)) this.#forgottenMs = this.#deps.clock.monotonic();
    }
    this.#ended.get(reason)!.inc();
    this.#count(user, -1);
    cut.handles.delete(handleId);
    if (cut.handles.size > 0) return;
    this.#cuts.delete(cut.id);
    this.#overlayBytes -= cut.overlayBytes;
    cut.state.close();
  }

  #messageOf(reason: Reason, cause: string = REASONS[reason]): string {
    const { nodeId } = this.#deps;
    return `The snapshot has ended on node ${nodeId}: ${cause}. Open a new snapshot and read again.`;
  }

  /** Whether all callers of the cut have stopped reading and renewing it. */
  #isOverdue({ handles }: HeldCut): boolean {
    const atMs = this.#deps.clock.monotonic();
    return handles.values().every(({ readMs }) => atMs - readMs > IDLE_MS + RENEW_MS);
  }

  /** Ends the overdue cuts that keep more than this disk space. */
  endOverdue(bytesMax: number): void {
    for (const cut of this.#cuts.values().filter((each) => this.#isOverdue(each))) {
      // Younger cuts keep less.
      if (cut.state.retainedBytes(this.#deps.nowMs()) <= bytesMax) return;
      this.#evict(cut, 'overdue');
    }
  }

  #evict(cut: HeldCut, reason: Reason): void {
    const { clock, logger } = this.#deps;
    if (reason !== 'damage' && this.#isOverdue(cut)) {
      for (const handleId of cut.handles.keys()) this.#end(cut, handleId, 'overdue');
      return;
    }
    this.#eviction = { atMs: clock.monotonic(), cause: REASONS[reason] };
    logger.warn(
      { ageMs: Math.round(clock.monotonic() - cut.openedMs) },
      `Ended a client's snapshot: ${REASONS[reason]}`,
    );
    for (const handleId of cut.handles.keys()) this.#end(cut, handleId, reason);
  }

  /**
   * Ends the abandoned snapshots, and the oldest ones while they take too much space. A full disk spares those that are
   * being read, because an export may be the operator's first step.
   */
  sweep(disk: DiskSpace): SnapshotHealth {
    const { clock, nowMs, pinnedBytesMax } = this.#deps;
    const atMs = clock.monotonic();
    for (const cut of this.#cuts.values()) {
      for (const [id, handle] of cut.handles) {
        const idleMs = atMs - handle.readMs;
        if (idleMs <= IDLE_MS + RENEW_MS) continue;
        if (handle.priority < PRIORITY.sdkScan || idleMs > BLOCKED_MS) this.#end(cut, id, 'idle');
        else handle.protectedUntilMs = handle.readMs;
      }
    }
    const overdueBytesMax = OVERDUE_SHARE * Math.min(pinnedBytesMax, FREE_SHARE_MAX * disk.freeBytes);
    this.endOverdue(disk.isFull ? Number.NEGATIVE_INFINITY : overdueBytesMax);
    for (const cut of this.#cuts.values()) {
      const isRunning = cut.handles.values().some(({ readMs }) => atMs - readMs < RUNNING_GRACE_MS);
      const reason = this.excessOf(cut.state, { ...disk, isFull: disk.isFull && !isRunning });
      if (reason === 'disk' && atMs - cut.openedMs < LOW_DISK_GRACE_MS) break;
      if (reason !== undefined) this.#evict(cut, reason);
      else if (!disk.isFull) break;
    }
    // A count that has drifted would refuse snapshots permanently.
    globalThis.NORI_CHECKS &&
      mustHold(
        'the open snapshots are the handles of the held cuts',
        this.#cuts.values().reduce((sum, { handles }) => sum + handles.size, 0) === this.#open,
        this.#open,
      );
    const [oldest] = this.#cuts.values();
    const pinnedBytes = oldest?.state.retainedBytes(nowMs()) ?? 0;
    const oldestMs = atMs - (oldest?.openedMs ?? atMs);
    this.#gauges.pinned.set(pinnedBytes);
    this.#gauges.oldest.set(oldestMs / 1000);
    const endedBecause = this.#eviction && atMs - this.#eviction.atMs < REPORTED_MS ? this.#eviction.cause : undefined;
    // An operator can do nothing about the snapshot of a client that has died, and it ends by itself.
    const inUse = this.#cuts.values().find((cut) => !this.#isOverdue(cut));
    return {
      oldestMs: atMs - (inUse?.openedMs ?? atMs),
      pinnedBytes,
      pinnedBytesMax,
      endedBecause,
      hasRefused: atMs - this.#refusedMs < REPORTED_MS,
    };
  }

  /** The limit that a pin exceeds. On a full disk, any later delete may be waiting for the pin to free its space. */
  excessOf(state: PinnedState, { isFull, freeBytes }: DiskSpace): 'space' | 'disk' | undefined {
    const { clock, nowMs, pinnedBytesMax } = this.#deps;
    const bytes = state.retainedBytes(nowMs());
    const isReclaiming = this.#eviction !== undefined && clock.monotonic() - this.#eviction.atMs < RECLAIM_MS;
    if (bytes > (isReclaiming ? 2 : 1) * pinnedBytesMax) return 'space';
    return bytes > FREE_SHARE_MAX * freeBytes || (isFull && (bytes > 0 || state.isOutdated)) ? 'disk' : undefined;
  }

  /** Ends a cut for all its callers. */
  discard(id: string): void {
    const cut = this.#cuts.get(id);
    if (cut !== undefined) for (const handleId of cut.handles.keys()) this.#end(cut, handleId, 'lost');
  }

  close(): void {
    for (const id of this.#cuts.keys()) this.discard(id);
  }
}

export interface DiskSpace {
  /** The node refuses writes for lack of space. */
  readonly isFull: boolean;
  /** Infinity: unknown. */
  readonly freeBytes: number;
}

export const invalidView = (): NodeError =>
  new NodeError('INVALID_ARGUMENT', 'The view is not that of a snapshot. Pass it exactly as the node returned it.');

export const onlyForKeys = (): NodeError =>
  new NodeError('INVALID_ARGUMENT', 'The view of a get_many serves only gets. Open a snapshot to scan.');

const notInCut = (what: string): NodeError =>
  new NodeError('COMPACTED', `The snapshot lacks ${what}, which was unavailable when it was opened. Read again.`);
