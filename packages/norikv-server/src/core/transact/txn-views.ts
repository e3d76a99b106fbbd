import type { Counter, Meter } from 'nori-observe';
import { mustHold } from 'nori-observe/invariants';
import { LIMITS } from 'norikv-protocol';
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import { NO_VALUE, type ReadConsistency } from '../../domain/kv/read.js';
import type { KeyRange } from '../../domain/kv/scan-range.js';
import type { Txn, TxnFailure, TxnResult, TxnSuccess, TxnVerdict } from '../../domain/kv/txn.js';
import type { OpenTransactionView } from '../../domain/kv/txn-message.js';
import type { View } from '../../domain/kv/view.js';
import type { MemoryLimited } from '../../domain/memory-limits.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import { FAILOVER_MS } from '../../domain/timing.js';
import { mergeResults, type SplitTxn, splitTxn, type TxnPart } from '../../domain/txn/parts.js';
import type { PartialTxnView, QueuePlace, TxnView } from '../../domain/txn/view.js';
import type { ContendedKey } from '../../ports/contention.js';
import type { KvOperations, ScanPage, ScanQuery, TxnRequest } from '../../ports/kv.js';
import type { ConflictCause, TxnViewCodec, ViewCalls } from '../../ports/view-calls.js';
import type { ChangeWitness, TransactionViews } from '../../ports/views.js';
import type { ActivitySampler } from '../activity/activity-sampler.js';
import { isRetryableRefusal } from '../forwarding/forwarding-loop.js';
import { resultOfVerdict } from '../proposals/txn-result.js';
import { PlainTxn } from '../requests/plain-txn.js';
import { coveredRange, successor } from '../scan/covered-range.js';
import { within } from '../time/waiting.js';
import type { CrossGroupTxns } from '../txn/cross-group-txns.js';
import { Baselines } from './baselines.js';
import { BusyReads } from './busy-reads.js';
import { ChangeDetector } from './change-detector.js';
import { CommitsInFlight } from './commits-in-flight.js';
import { ContentionControl } from './contention-control.js';
import { CurrentValues } from './current-values.js';
import { PartialViews, type RegisteredRead } from './partial-views.js';
import { isOneKey, taggedPrefixOf } from './ranges.js';
import { needsSnapshot, SnapshotRuns, type SnapshotRunsDependencies } from './snapshot-runs.js';
import { UnchangedPages } from './unchanged-pages.js';
import { ViewLeaders, type ViewLeadersDependencies } from './view-leaders.js';

/**
 * How often a conflicting first read is repeated in a new view. The function has seen nothing yet, so it need not
 * rerun.
 */
const REOPENS_MAX = 4;
/** No conflicting first read is repeated later than this, because on a long link each takes several round trips. */
const REOPEN_FOR_MS = 250;
/** How often a read-only transaction of one leader reads current data before it takes a snapshot. */
const UNCHANGED_ATTEMPTS_MAX = 2;
/** A snapshot waits for no lock, so such an attempt is given up after this time, or so many round trips. */
const UNCHANGED_MS_MIN = 500;
const UNCHANGED_ROUND_TRIPS_MAX = 6;
/** Attempts that have taken this long in vain are not repeated by the next reads of the same keys. */
const SLOW_ATTEMPT_MS = 20;
/** How long a request waits for the commits in flight that write its keys. */
const IN_FLIGHT_WAIT_MS = 250;

/** The messages of a read's conflict. `outdated`: the recheck of earlier reads for a further leader has failed. */
const CAUSES: Readonly<Record<ConflictCause | 'outdated', string>> = {
  unknown:
    `The transaction has run for more than ${LIMITS.txnViewMsMax / 1000} s, which is the limit, ` +
    'or a leader has changed since it began.',
  written: 'A key that the transaction reads was written or deleted after it began.',
  expired: 'A key that the transaction reads has expired after it began.',
  prepared: 'Another transaction is writing a key that this one reads.',
  outdated: 'Something that the transaction has read earlier may have changed since.',
};

/** @param baselinesMs how long the baselines took, which is about a round trip */
const unchangedMsMax = (baselinesMs: number): number =>
  Math.min(Math.max(UNCHANGED_MS_MIN, UNCHANGED_ROUND_TRIPS_MAX * baselinesMs), FAILOVER_MS);

const rangeOfKey = (key: Uint8Array): KeyRange => ({ start: key, end: successor(key) });

/** A touch, which only renews a TTL, changes the expiry but keeps the version, so the commit's check would not notice. */
const withoutExpiries = (result: TxnSuccess): TxnSuccess => ({
  ...result,
  reads: result.reads.map((read) => (read?.expiresAtMs ? { ...read, expiresAtMs: 0 } : read)),
});

const isPartial = (view: TxnView): view is PartialTxnView => view.id !== undefined;

export interface TxnViewsDependencies
  extends MemoryLimited,
    SnapshotRunsDependencies,
    Omit<ViewLeadersDependencies, 'groups' | 'callsOf'> {
  readonly meter: Meter;
  readonly randomBytes: (length: number) => Uint8Array;
  readonly codec: TxnViewCodec;
  /** Executes requests on this member. */
  readonly node: KvOperations;
  /** Forwards requests to their leaders. */
  readonly forwarder: KvOperations;
  readonly txns: Pick<CrossGroupTxns, 'run' | 'onCommitted'>;
  /** The calls of another member. */
  readonly remote: (member: MemberId) => ViewCalls;
  readonly sampler: Pick<ActivitySampler, 'running'>;
}

/**
 * The server's side of callback transactions (docs/rules.md, 21). Read this file first.
 *
 * A client runs a function that reads keys and buffers writes, and then commits. One execution of the function is a
 * *run*, and after a conflict the client starts another. The commit must be serializable, and each run must see one
 * consistent state, even a run that will not commit.
 *
 * Locking what is read would let a stalled client block others. Checking versions at the commit alone would show the
 * function mixed states, and miss a key that is inserted into a scanned range. A cluster-wide snapshot for each run
 * would stop the commits of all leaders each time. So a run reads current data, and the leaders prove after each read
 * that the data has not changed since the run began.
 *
 * For example, a function gets `show:7`, counts the keys under `seat:7:`, and puts `seat:7:ann`. With the get, the
 * leader notes its storage's last sequence number, say 100. That is its *baseline*. The count is an ordinary scan,
 * after which the leader looks for anything newer than its baseline in the range. If another client has booked a seat
 * at 103, the count fails with `CONFLICT`. Otherwise the commit locks `seat:7:ann` and `show:7`, checks the version of
 * `show:7`, looks through the range once more, and writes.
 *
 * The baselines of a run are its *view*, with one for each *member* (a node, or one of its workers) that leads a key of
 * it. The client stores it as opaque bytes, and sends it with each request.
 *
 *  1. Open: if the keys are contended, wait for a permit ({@link ContentionControl}). Then take a baseline of each
 *     leader of the first read ({@link ViewLeaders}, {@link Baselines}).
 *  2. Read: add the baselines of further leaders ({@link PartialViews}), and do an ordinary get or scan. *Then* let the
 *     leaders confirm that what it covered has not changed since their baselines ({@link ChangeDetector}). A read waits
 *     for prepared writes, so each result held from its leader's baseline until it was read. All those intervals
 *     include the moment of the newest baseline, so the results form one state.
 *  3. Commit: an ordinary transaction, with a version check for each get. If the run has scanned, it takes a two-phase
 *     commit. That locks the keys which the run got or wrote, but not its ranges, and has the ranges validated again
 *     before it decides. A run without writes or explicit checks sends no commit.
 *
 * A function whose reads keep conflicting gets a snapshot for them instead ({@link SnapshotRuns}).
 *
 * {@link CommitsInFlight} and {@link CurrentValues} only make busy keys faster. If one member leads all keys of a
 * transaction, it sends no RPC, unless the view was opened without a get or a tagged prefix. Such a view asks all
 * leaders.
 */
export class TxnViews implements TransactionViews {
  /** What this member serves to itself and to its peers. */
  readonly calls: ViewCalls;
  readonly #deps: TxnViewsDependencies;
  readonly #baselines: Baselines;
  readonly #detector: ChangeDetector;
  readonly #leaders: ViewLeaders;
  readonly #partial: PartialViews;
  readonly #contention: ContentionControl;
  readonly #inFlight: CommitsInFlight;
  readonly #current: CurrentValues;
  readonly #pages: UnchangedPages;
  readonly #snapshots: SnapshotRuns;
  readonly #busy = new BusyReads();
  readonly #opened: Counter;
  readonly #conflicts: Readonly<Record<'read' | 'check' | 'range', Counter>>;

  constructor(deps: TxnViewsDependencies) {
    const { store, clock, meter, peers, router, txns } = deps;
    const groups = Array.from({ length: router.groupCount }, (_, at) => groupIdAt(at));
    const baselines = new Baselines({ ...deps, groups, member: peers.nodeId });
    this.#deps = deps;
    this.#baselines = baselines;
    this.#detector = new ChangeDetector({ store, clock, baselines });
    const callsOf = (member: MemberId): ViewCalls => this.#callsOf(member);
    this.#leaders = new ViewLeaders({ ...deps, groups, callsOf });
    this.#partial = new PartialViews({ ...deps, member: peers.nodeId, baselines, leaders: this.#leaders, callsOf });
    this.#contention = new ContentionControl(deps);
    this.#inFlight = new CommitsInFlight(clock);
    this.#current = new CurrentValues(store, router, baselines);
    this.#pages = new UnchangedPages(baselines, this.#detector, groups);
    this.#snapshots = new SnapshotRuns(deps);
    this.calls = {
      baseline: async () => ({ baseline: baselines.issue(), led: groups.filter((group) => store.log.mayLead(group)) }),
      validate: (request) => this.#detector.validate(request),
      extend: (request) => this.#partial.extend(request),
      recheck: (request) => this.#partial.recheck(request),
      ...this.#contention.calls,
    };
    txns.onCommitted((group, part) => baselines.onCommitted(group, part));
    this.#opened = meter.counter('norikv_txn_views_total', undefined, {
      help: 'Runs of callback transactions that began on this node, including reruns.',
    });
    const help = 'Conflicts of callback transactions: in a read, or in a check or range of the commit.';
    const conflicts = (at: string): Counter => meter.counter('norikv_txn_conflicts_total', { at }, { help });
    this.#conflicts = { read: conflicts('read'), check: conflicts('check'), range: conflicts('range') };
  }

  async openAndRead(
    open: OpenTransactionView,
    request: TxnRequest,
  ): Promise<TxnSuccess & { readonly view: Uint8Array }> {
    const { txn, deadlineMs } = request;
    const admitting = this.#contention.admit(open, deadlineMs);
    this.#opened.inc();
    if (admitting instanceof Promise) request.onQueued?.();
    const place = admitting instanceof Promise ? await admitting : admitting;
    if (needsSnapshot(open)) {
      const opened = await this.#openInSnapshot(place, request);
      if (opened !== undefined) return opened;
    }
    const groups = this.#firstGroupsOf(open);
    const { clock } = this.#deps;
    const startMs = clock.monotonic();
    for (let reopens = 0; ; reopens++) {
      if (place.permit > 0) await this.#inFlight.after(txn.reads, IN_FLIGHT_WAIT_MS, async () => {});
      const round = this.#leaders.baselinesFor(groups);
      const remote = round === undefined ? [] : await round;
      const { cachedBaselines } = this.#partial;
      // The local baseline is taken last, so that no write falls between it and a local read.
      const baselines = [this.#baselines.issue(), ...remote];
      globalThis.NORI_CHECKS &&
        mustHold(
          'a view has one baseline per member',
          new Set(baselines.map(({ member }) => member)).size > remote.length,
        );
      const isBusy = txn.reads.length > 0 && this.#busy.skips(txn);
      const get = isBusy ? undefined : this.#get({ baselines, instant: baselines[0]!.serial }, request);
      const mayWait = get !== undefined && round !== undefined && txn.reads.length > 1;
      let result = await (mayWait ? within(clock, unchangedMsMax(clock.monotonic() - startMs), get) : get);
      const isLast = reopens === REOPENS_MAX || clock.monotonic() - startMs >= REOPEN_FOR_MS;
      if (result === undefined || (result === 'written' && isLast && !request.cancelled)) {
        if (!isBusy && clock.monotonic() - startMs >= REOPEN_FOR_MS) this.#busy.add(txn);
        result = await this.#getAtLaterInstant(request);
      }
      if (typeof result !== 'string') {
        const openPartial = (): Uint8Array =>
          this.#partial.open(baselines, txn.reads.map(rangeOfKey), cachedBaselines, txn.consistency);
        const isComplete = groups === undefined || this.#leaders.areComplete(baselines);
        const view: TxnView = isComplete ? { baselines, place } : { baselines, id: openPartial(), place };
        return { ...result, view: this.#deps.codec.encode(view) };
      }
      if (reopens === REOPENS_MAX || request.cancelled) {
        throw this.#readConflict({ baselines, place }, result, txn.reads[0]);
      }
    }
  }

  async read({ state, user }: View, request: TxnRequest): Promise<TxnSuccess> {
    const view = this.#deps.codec.decode(state);
    if (view.snapshot !== undefined) return this.#getInSnapshot(view, view.snapshot, user, request);
    const { reads, consistency } = request.txn;
    const { deadlineMs } = request;
    const get = async (): Promise<TxnSuccess | ConflictCause> =>
      this.#get(
        isPartial(view)
          ? await this.#registerRead(view, reads.map(rangeOfKey), { deadlineMs, consistency })
          : this.#readOfComplete(view),
        request,
      );
    const result = await (view.place.permit > 0 ? this.#inFlight.after(reads, IN_FLIGHT_WAIT_MS, get) : get());
    if (typeof result === 'string') throw this.#readConflict(view, result, reads[0]);
    return result;
  }

  async scan({ state, user }: View, given: ScanQuery): Promise<ScanPage> {
    const view = this.#deps.codec.decode(state);
    if (view.snapshot !== undefined) {
      const page = await this.#snapshots.read(user, view.snapshot, (snapshots, its) => snapshots.scan(its, given));
      if (typeof page === 'string') throw this.#readConflict(view, page);
      return page;
    }
    const range = coveredRange(given, NO_VALUE);
    // Keys that share a hash tag, as in `{user7}:`, are in one group. With the tag in its prefix, the scan reads only
    // that group.
    const prefix = taggedPrefixOf(range);
    const query = prefix !== undefined && prefix.length > given.prefix.length ? { ...given, prefix } : given;
    const read = isPartial(view) ? await this.#registerRead(view, [range], query) : this.#readOfComplete(view);
    const { baselines, narrow } = read;
    if (query.withExpiry && !query.keysOnly && !query.countOnly && isOneKey(range)) {
      return this.#getAsPage(view, read, range.start, query);
    }
    const unchanged = await this.#scanOwnGroups(read, range, query);
    const page = unchanged ?? (await this.#deps.forwarder.scan(query));
    const covered = coveredRange(query, page.nextToken);
    narrow?.(covered);
    if (unchanged !== undefined) return page;
    const conflict = await this.#leaders.validate(baselines, [covered], undefined, query.deadlineMs, query.consistency);
    if (conflict !== undefined) {
      throw this.#readConflict(view, conflict.cause, given.prefix.length > 0 ? given.prefix : given.start);
    }
    return page;
  }

  async readUnchanged(request: TxnRequest, waitsForLocks: boolean): Promise<TxnResult | undefined> {
    const { clock, store } = this.#deps;
    const { txn } = request;
    const split = this.#partsOf(request);
    const needed = split.parts.map(({ group }) => group);
    // An attempt that asks other leaders takes more round trips than the snapshot.
    const isRemote = !needed.every((group) => store.log.mayLead(group));
    if (!waitsForLocks && this.#busy.skips(txn)) return undefined;
    const startMs = clock.monotonic();
    for (let attempt = 0; attempt < (isRemote ? 1 : UNCHANGED_ATTEMPTS_MAX); attempt++) {
      const round = this.#leaders.baselinesFor(needed);
      const others = round === undefined ? [] : await round;
      const baselines = [this.#baselines.issue('request'), ...others];
      const limitMs = unchangedMsMax(clock.monotonic() - startMs);
      const mayWait = !waitsForLocks && (isRemote || needed.some((group) => store.tableOf(group)?.hasLocks));
      let verdict: TxnVerdict | ConflictCause | undefined;
      try {
        const evaluation = this.#evaluate({ baselines }, split, txn.consistency, request);
        verdict = await (mayWait ? within(clock, limitMs, evaluation) : evaluation);
      } catch (error) {
        // Another leader has found its values too large, but a failed check would outrank that.
        if (txn.checks.length > 0 && asNodeError(error).code === 'INVALID_ARGUMENT') return undefined;
        throw error;
      }
      if (typeof verdict === 'object') return this.#resultOf(txn, verdict);
      if (clock.monotonic() - startMs >= REOPEN_FOR_MS) break;
    }
    if (clock.monotonic() - startMs >= SLOW_ATTEMPT_MS) this.#busy.add(txn);
    return undefined;
  }

  pageIfUnchanged(
    query: ScanQuery,
    read: (witness: ChangeWitness) => Promise<ScanPage | undefined>,
  ): Promise<ScanPage | undefined> {
    return this.#pages.read(query, read);
  }

  async commit({ state }: View, request: TxnRequest): Promise<TxnResult> {
    const view = this.#deps.codec.decode(state);
    const { txn } = request;
    const { permit } = view.place;
    const waiting = txn.writes.length > 0 ? this.#contention.giveWay(view, txn) : undefined;
    if (waiting !== undefined) await waiting;
    const isContended = (permit > 0 && txn.writes.length > 0) || waiting !== undefined;
    const result = await (isContended ? this.#commitContended(view, request) : this.#commit(view, request));
    if (!result.ok && (result.reason === 'check' || result.reason === 'changed')) {
      this.#conflicts[result.reason === 'check' ? 'check' : 'range'].inc();
      const { index } = result;
      const key = result.reason === 'check' ? txn.checks[index]?.key : txn.unchanged?.[index]?.start;
      this.#contention.onConflict(view, key);
    } else if (result.ok) this.#contention.onCommit(view, txn);
    else this.#contention.onRejected(view);
    if (isPartial(view)) this.#partial.forget(view.id);
    return result;
  }

  /** See {@link ContentionControl.waitingRuns}. */
  waitingRuns(): ContendedKey[] {
    return this.#contention.waitingRuns();
  }

  close(): void {
    this.#baselines.close();
    this.#partial.close();
    this.#contention.close();
  }

  /** The baselines precede the snapshot, so the commit finds every later change in its ranges. Undefined: no cut now. */
  async #openInSnapshot(
    place: QueuePlace,
    request: TxnRequest,
  ): Promise<(TxnSuccess & { readonly view: Uint8Array }) | undefined> {
    const remote = (await this.#leaders.baselinesFor()) ?? [];
    const baselines = [this.#baselines.issue(), ...remote];
    const snapshot = this.#leaders.areComplete(baselines) ? await this.#snapshots.open(request) : undefined;
    if (snapshot === undefined) return undefined;
    const view = { baselines, place, snapshot };
    const result = await this.#getInSnapshot(view, snapshot, request.user ?? '', request);
    return { ...result, view: this.#deps.codec.encode(view) };
  }

  async #getInSnapshot(view: TxnView, snapshot: Uint8Array, user: string, request: TxnRequest): Promise<TxnSuccess> {
    if (request.txn.reads.length === 0) return { ok: true, reads: [], writes: [] };
    const result = await this.#snapshots.read(user, snapshot, (snapshots, its) => snapshots.read(its, request));
    if (typeof result === 'string') throw this.#readConflict(view, result);
    return withoutExpiries(result);
  }

  /** The groups of a view's first read. Undefined: it may need any, so the view gets the baselines of all leaders. */
  #firstGroupsOf({ reads, scanPrefix }: OpenTransactionView): readonly GroupId[] | undefined {
    const { router } = this.#deps;
    if (reads.length > 0) return reads.map((key) => router.groupOf(key));
    const group = scanPrefix && router.groupOfPrefix(scanPrefix);
    return group === undefined ? undefined : [group];
  }

  async #registerRead(
    view: PartialTxnView,
    ranges: readonly KeyRange[],
    { deadlineMs, consistency }: { readonly deadlineMs: number; readonly consistency: ReadConsistency | undefined },
  ): Promise<RegisteredRead> {
    const read = await this.#partial.registerRead(view, ranges, deadlineMs, consistency);
    if (read === undefined) throw this.#readConflict(view, 'outdated');
    return read;
  }

  /** The opening member has taken its own baseline last, and a complete view gets no further one. */
  #readOfComplete({ baselines }: TxnView): RegisteredRead {
    const { member, serial } = baselines[0]!;
    return { baselines, instant: member === this.#deps.peers.nodeId ? serial : undefined };
  }

  /** Reads and validates a page after the run's one barrier per group. Undefined: it needs the ordinary path. */
  async #scanOwnGroups(read: RegisteredRead, range: KeyRange, query: ScanQuery): Promise<ScanPage | undefined> {
    const { store, peers, node } = this.#deps;
    const own = read.baselines.find(({ member }) => member === peers.nodeId);
    const groups = this.#leaders.groupsOf([range]);
    if (own === undefined || !groups.every((group) => store.log.mayLead(group))) return undefined;
    const confirmed = { isLocal: true };
    try {
      await Promise.all(groups.map((group) => this.#confirm(group, read.instant, query.consistency)));
      const page = await node.scan({ ...query, confirmed });
      if (!confirmed.isLocal) return undefined;
      const covered = { ...coveredRange(query, page.nextToken), groups };
      return (await this.#detector.hasChanged(covered, own, query.deadlineMs)) ? undefined : page;
    } catch (error) {
      if (isRetryableRefusal(asNodeError(error))) return undefined;
      throw error;
    }
  }

  /** Undefined: the group needs no further barrier for this read. Rejects with a `NodeError`. */
  #confirm(group: GroupId, instant: number | undefined, consistency?: ReadConsistency): Promise<void> | undefined {
    if (instant !== undefined && this.#baselines.isConfirmed(group, instant)) return undefined;
    return this.#deps.store.reads.withoutBarrier(consistency)(group) ? undefined : this.#baselines.confirm(group);
  }

  /** The SDKs read an expiry by a scan of one key, which should need only that key's leader. */
  async #getAsPage(view: TxnView, registered: RegisteredRead, key: Uint8Array, query: ScanQuery): Promise<ScanPage> {
    const txn = { checks: [], reads: [key], writes: [] };
    const { deadlineMs, consistency } = query;
    const verdict = await this.#evaluate(registered, this.#partsOf({ txn }), consistency, { deadlineMs });
    if (typeof verdict === 'string') throw this.#readConflict(view, verdict, key);
    const [read] = this.#resultOf(txn, verdict).reads;
    return { entries: read ? [{ key, ...read }] : [], nextToken: NO_VALUE };
  }

  /** If a check already fails, the commit is rejected without locking its keys, which would hold up the next run. */
  #commitContended(view: TxnView, request: TxnRequest): Promise<TxnResult> {
    const { checks, writes, unchanged } = request.txn;
    const keys = checks.map(({ key }) => key);
    const commit = (): Promise<TxnResult> => {
      const result = this.#commit(view, request);
      this.#inFlight.add(writes, result);
      return result;
    };
    const reject = async (): Promise<TxnResult> => {
      const failure = await this.#confirmedFailureOf(request.txn);
      return failure === undefined ? commit() : this.#deps.txns.run(request, this.#partsOf(request), { failure });
    };
    // A failed check may come from an outdated scan, so a changed range is reported first. Only a validation finds one.
    return this.#inFlight.after(keys, IN_FLIGHT_WAIT_MS, () =>
      unchanged === undefined && this.#current.failureOf(checks) !== undefined ? reject() : commit(),
    );
  }

  /** A deposed leader may lack the version that a check expects. Undefined: only the commit can tell. */
  async #confirmedFailureOf({ checks, consistency }: Txn): Promise<TxnFailure | undefined> {
    const { store, router } = this.#deps;
    const needsNoBarrier = store.reads.withoutBarrier(consistency);
    const groups = [...new Set(checks.map(({ key }) => router.groupOf(key)))];
    const barriers = groups.filter((group) => !needsNoBarrier(group)).map((group) => store.reads.barrier(group));
    const results = await Promise.allSettled(barriers);
    return results.every(({ status }) => status === 'fulfilled') ? this.#current.failureOf(checks) : undefined;
  }

  #commit(view: TxnView, request: TxnRequest): Promise<TxnResult> {
    const { unchanged } = request.txn;
    if (unchanged === undefined) return this.#deps.node.txn(new PlainTxn(request));
    return this.#commitRanges(view, unchanged, request);
  }

  async #commitRanges(view: TxnView, ranges: readonly KeyRange[], request: TxnRequest): Promise<TxnResult> {
    const { deadlineMs, txn } = request;
    const baselines = isPartial(view) ? await this.#partial.baselinesOf(view, ranges, deadlineMs) : view.baselines;
    return this.#deps.txns.run(request, this.#partsOf(request), {
      validate: async (attempt) =>
        (await this.#leaders.validate(baselines, ranges, attempt, deadlineMs, txn.consistency))?.index,
    });
  }

  #partsOf({ txn }: Pick<TxnRequest, 'txn'>): SplitTxn {
    return splitTxn(txn, (key) => this.#deps.router.groupOf(key));
  }

  async #get(registered: RegisteredRead, request: TxnRequest): Promise<TxnSuccess | ConflictCause> {
    const verdict = await this.#evaluate(registered, this.#partsOf(request), request.txn.consistency, request);
    if (typeof verdict === 'string') return verdict;
    return withoutExpiries(this.#resultOf(request.txn, verdict));
  }

  /**
   * For a first read whose keys keep changing: reads them as a transaction without writes does. Its instant follows the
   * view's baselines and precedes the further reads, which therefore hold at that instant too.
   */
  async #getAtLaterInstant(request: TxnRequest): Promise<TxnSuccess> {
    const { txn, deadlineMs, trace, holder } = request;
    const result = await this.#deps.forwarder.txn({
      txn,
      identity: undefined,
      deadlineMs,
      cancelled: false,
      trace,
      holder,
    });
    this.#baselines.forgetConfirmations();
    return withoutExpiries(result as TxnSuccess);
  }

  #resultOf(txn: Txn, verdict: TxnVerdict): TxnSuccess {
    const result = resultOfVerdict(txn, verdict) as TxnSuccess | NodeError;
    if (result instanceof NodeError) throw result;
    return result;
  }

  /** Evaluates checks and reads, and then validates their keys. A string is the cause of a conflict. */
  async #evaluate(
    registered: RegisteredRead,
    { parts, layout }: SplitTxn,
    consistency: ReadConsistency | undefined,
    request: Pick<TxnRequest, 'deadlineMs' | 'trace' | 'holder'>,
  ): Promise<TxnVerdict | ConflictCause> {
    const { baselines } = registered;
    const ranges: KeyRange[] = [];
    const gets = parts.map((part) => this.#getPart(registered, part, consistency, request, ranges));
    const verdicts = gets.length === 1 ? [await gets[0]!] : await Promise.all(gets);
    let cause = verdicts.find((verdict) => typeof verdict === 'string');
    if (cause === undefined && ranges.length > 0)
      cause = (await this.#leaders.validate(baselines, ranges, undefined, request.deadlineMs, consistency))?.cause;
    if (cause !== undefined) return cause;
    const results = (verdicts as TxnVerdict[]).map((verdict) => ({ verdict, bytes: 0 }));
    return mergeResults(layout, results);
  }

  /** @param unvalidated receives the part's keys, unless this member could validate them at once */
  async #getPart(
    { baselines, instant }: RegisteredRead,
    { group, txn }: TxnPart,
    consistency: ReadConsistency | undefined,
    { deadlineMs, trace, holder }: Pick<TxnRequest, 'deadlineMs' | 'trace' | 'holder'>,
    unvalidated: KeyRange[],
  ): Promise<TxnVerdict | ConflictCause> {
    const { store, peers, forwarder } = this.#deps;
    const own = baselines.find(({ member }) => member === peers.nodeId);
    const hasChecks = txn.checks.length > 0;
    const keys = hasChecks ? [...txn.checks.map(({ key }) => key), ...txn.reads] : txn.reads;
    let verdict: TxnVerdict | undefined;
    try {
      if (store.log.mayLead(group)) {
        const confirming = this.#confirm(group, instant, consistency);
        if (confirming !== undefined) await confirming;
        const locked =
          own && keys.length === 1 && !hasChecks ? this.#current.readLocked(group, keys[0]!, own) : undefined;
        if (locked !== undefined) return { ok: true, reads: [locked], writes: [] };
        verdict = await store.reads.txns.evaluateConfirmed(group, txn, deadlineMs, holder);
      }
    } catch (error) {
      if (!isRetryableRefusal(asNodeError(error))) throw error;
    }
    if (verdict !== undefined) {
      // The leadership was confirmed before the read, and the state has only advanced since. So no second proof is needed.
      let cause: ConflictCause | undefined | 'not_cached';
      for (const key of keys) cause ??= this.#detector.changeOf(group, key, own);
      if (cause !== 'not_cached') return cause ?? verdict;
    }
    const remote: Txn = consistency === 'lease' ? { ...txn, consistency } : txn;
    verdict ??= await forwarder.txn({ txn: remote, identity: undefined, deadlineMs, cancelled: false, trace, holder });
    unvalidated.push(...keys.map(rangeOfKey));
    return verdict;
  }

  /** @param key the first key or the prefix of the read, which the client's rerun will name */
  #readConflict(view: TxnView, cause: keyof typeof CAUSES, key?: Uint8Array): NodeError {
    this.#conflicts.read.inc();
    // A contention queue would not prevent an expiry or a change of leader.
    if (cause === 'written' || cause === 'outdated') this.#contention.onConflict(view, key);
    return new NodeError('CONFLICT', `${CAUSES[cause]} Nothing was written. Run it again.`);
  }

  #callsOf(member: MemberId): ViewCalls {
    return member === this.#deps.peers.nodeId ? this.calls : this.#deps.remote(member);
  }
}
