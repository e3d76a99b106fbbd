import type { Clock, TimerHandle } from 'nori-io';
import type { Counter, Meter } from 'nori-observe';
import { mustHold } from 'nori-observe/invariants';
import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import { NodeError } from '../../domain/node-error.js';
import { ELECTION_MS, ELECTION_TIMEOUT_MS } from '../../domain/timing.js';
import type { AttemptId } from '../../domain/txn/step.js';
import type { PreparedPart } from '../../domain/txn/txn-table.js';
import type { LogHistory } from '../../ports/log-history.js';
import type {
  CutPosition,
  FreezeReport,
  Handle,
  ReleaseReport,
  ReleaseRequest,
  StepRequest,
} from '../../ports/snapshot-calls.js';
import { type CutParticipant, PAUSE_MS_MAX } from '../cut/cut-participant.js';
import { live } from '../state-machine/txn-evaluation.js';
import type { Store } from '../store/store.js';
import { sleep } from '../time/waiting.js';
import { FreezeBudget, PartialFreezeBudget } from './freeze-budget.js';
import type { HeldCuts } from './held-cuts.js';
import { type Override, PinnedState } from './pinned-state.js';

/** The timeout of each step of a cut. A member forgets an attempt that lasts twice as long. */
export const STEP_MS_MAX = ELECTION_MS + 500;
/** How long a cut waits for range validations to end. */
const DRAIN_MS_MAX = 700;
const POLL_MS = 1;
/** A freeze lasts a round trip, so on a long link its coordinator asks for more than {@link PAUSE_MS_MAX}, up to this. */
export const FREEZE_MS_MAX = ELECTION_TIMEOUT_MS;

const limitOf = ({ limitMs = 0 }: Pick<StepRequest, 'limitMs'>): number =>
  Math.min(Math.max(limitMs, PAUSE_MS_MAX), FREEZE_MS_MAX);
/** A validation and its decision take round trips too. */
const drainMsOf = (limitMs: number): number => (DRAIN_MS_MAX * limitMs) / PAUSE_MS_MAX;
/** The timeout of a step, for a freeze with this limit. */
export const stepMsOf = (limitMs: number): number => STEP_MS_MAX + drainMsOf(limitMs) - DRAIN_MS_MAX;

export interface CommitFreezesDependencies {
  readonly store: Store;
  readonly history: LogHistory;
  readonly participant: CutParticipant;
  readonly held: HeldCuts;
  readonly groupCount: number;
  readonly clock: Clock;
  readonly meter: Meter;
}

interface Pin {
  readonly state: PinnedState;
  readonly parts: readonly { readonly group: GroupId; readonly part: PreparedPart }[];
  /** How many range validations had begun by the pin. */
  readonly validations: number;
}

interface Attempt {
  readonly expiry: TimerHandle;
  /** The requested groups that this member led at the first step. */
  readonly groups: readonly GroupId[];
  readonly isPartial: boolean;
  /** The cut has no other pinner. */
  readonly isAlone: boolean;
  /** When its freeze ends by itself. */
  limitMs: number;
  /** By group: the time by which to judge expiry, if a group's only voter had no disk space to commit it. */
  readonly uncommittedMs: Map<GroupId, number>;
  /** These functions end the attempt's freeze, and let range validations begin again. */
  readonly undo: (() => void)[];
  isOver: boolean;
  /** Resolves with whether there was something to prepare. */
  prepared?: Promise<boolean>;
  report?: Promise<FreezeReport>;
  pin?: Pin;
  /** Since when a range validation has waited for this attempt. */
  gatedSinceMs?: number;
  /** For how long it had waited when the freeze began. */
  gatedMs?: number;
  /** For how long a commit or a validation has waited for the freeze. */
  delayMs?: number;
  onExpired?: (error: NodeError) => void;
}

/**
 * A leader's steps in the cut of a snapshot. `SnapshotCuts` describes the protocol.
 *
 * During a *freeze*, the leader still appends and replicates entries, but does not advance its commit indexes. It must
 * also keep out *range validations*, the step of a callback transaction between locking its keys and its decision. Such
 * a transaction takes effect before the writes that follow its validation, so a cut must not have those without it.
 * The leader therefore shuts the store's `ValidationGate`, and waits for the validations that are running.
 *
 * Invariants:
 *
 *  - A pin has everything that its groups have committed, and no range validation is undecided at that moment.
 *  - `release` confirms a group only if nothing was committed or validated since the pin, under the same leader. The
 *    freeze only makes that likely, so a late, lost or repeated step can fail an attempt but cannot make it wrong.
 *  - A freeze ends after its limit. That of a complete cut never begins beyond the {@link FreezeBudget}, or beside
 *    another such. Those of partial cuts may overlap with any.
 */
export class CommitFreezes {
  readonly #deps: CommitFreezesDependencies;
  readonly #attempts = new Map<string, Attempt>();
  /** The cuts whose release waits for a read barrier. */
  readonly #confirming = new Set<string>();
  readonly #frozenSeconds: Counter;
  readonly #budget = new FreezeBudget();
  readonly #partialBudget = new PartialFreezeBudget();
  /** Freezes that overlap count once in the metric. */
  #countedUntilMs = Number.NEGATIVE_INFINITY;
  /** For a complete cut. */
  #isFrozen = false;

  constructor(deps: CommitFreezesDependencies) {
    this.#deps = deps;
    this.#frozenSeconds = deps.meter.counter('kv_snapshot_hold_seconds_total', undefined, {
      help: 'Time for which commits on this node have waited for snapshots to open.',
    });
  }

  /** @throws NodeError */
  prepare(request: StepRequest): Promise<boolean> {
    const attempt = this.#attemptOf(request);
    return (attempt.prepared ??= this.#prepare(attempt));
  }

  /** @throws NodeError */
  freeze(request: StepRequest): Promise<FreezeReport> {
    const attempt = this.#attemptOf(request);
    attempt.limitMs = limitOf(request);
    return (attempt.report ??= this.prepare(request).then((hasPrepared) => this.#freeze(attempt, hasPrepared)));
  }

  /** Calls the listener if the attempt's freeze expires and lets commits through, so that the cut cannot succeed. */
  onExpired(cut: string, listener: (error: NodeError) => void): void {
    const attempt = this.#attempts.get(cut);
    if (attempt !== undefined) attempt.onExpired = listener;
  }

  #attemptOf(request: StepRequest): Attempt {
    const { cut, groups: wanted = [], isAlone = false } = request;
    const { clock, participant, held } = this.#deps;
    if (participant.isClosed) throw unavailable('The node is shutting down.');
    if (held.has(cut)) throw attemptOver();
    let attempt = this.#attempts.get(cut);
    if (attempt === undefined) {
      const limitMs = limitOf(request);
      const expiry = clock.setTimer(2 * stepMsOf(limitMs), () => this.#end(cut)?.state.close());
      const isPartial = wanted.length > 0;
      const groups = participant.ledGroups().filter((group) => !isPartial || wanted.includes(group));
      attempt = { expiry, groups, isPartial, isAlone, limitMs, uncommittedMs: new Map(), undo: [], isOver: false };
      this.#attempts.set(cut, attempt);
    }
    return attempt;
  }

  async #prepare(attempt: Attempt): Promise<boolean> {
    const { store, clock } = this.#deps;
    const { groups, uncommittedMs, limitMs } = attempt;
    const commits = groups.flatMap((group) => commitDueExpiries(this.#deps, group, uncommittedMs) ?? []);
    for (const group of groups) {
      if (store.leads(group) && !this.#knowsCommitIndex(group)) commits.push(store.reads.barrier(group));
    }
    if (commits.length > 0) await Promise.all(commits);
    if (attempt.isOver) throw attemptOver();
    const open = store.validations.shut(() => (attempt.gatedSinceMs ??= clock.monotonic()));
    this.#undoWithin(attempt, drainMsOf(limitMs) + limitMs, open);
    if (store.validations.isEmpty) return commits.length > 0;
    await this.#until(attempt, clock.monotonic() + drainMsOf(limitMs), () => store.validations.isEmpty);
    if (!store.validations.isEmpty) throw stillValidating();
    return true;
  }

  /** A new leader knows what is committed only once it has committed an entry of its own term. */
  #knowsCommitIndex(group: GroupId): boolean {
    const { store } = this.#deps;
    return store.settledMachine(group)?.term === store.log.leaderTerm(group);
  }

  async #freeze(attempt: Attempt, hasPrepared: boolean): Promise<FreezeReport> {
    const { store, history, clock, groupCount } = this.#deps;
    if (attempt.isOver) throw attemptOver();
    attempt.gatedMs = clock.monotonic() - (attempt.gatedSinceMs ?? clock.monotonic());
    const isServed = (group: GroupId): boolean =>
      store.leads(group) && this.#knowsCommitIndex(group) && store.damage.leaderRefusal(group) === undefined;
    const groups = attempt.groups.filter(isServed);
    const hasAppliedAll = (): boolean =>
      groups.every((group) => store.position(group)?.index === history.commitIndex(group));
    // A member that leads all groups of the cut pins them at one instant, so it freezes only to let its applies catch up.
    if ((groups.length < groupCount && !attempt.isAlone) || !hasAppliedAll()) {
      this.#freezeCommits(attempt, groups);
      if (!hasAppliedAll()) await this.#until(attempt, clock.monotonic() + PAUSE_MS_MAX, hasAppliedAll);
    }
    if (attempt.isOver) throw attemptOver();
    if (!hasAppliedAll()) throw unavailable('The node is behind in applying its log.');
    if (!store.validations.isEmpty) throw stillValidating();
    return { ...this.#pin(attempt, groups.filter(isServed)), hasPrepared, knowsDoubts: true };
  }

  #freezeCommits(attempt: Attempt, groups: readonly GroupId[]): void {
    const { history, clock } = this.#deps;
    const startMs = clock.monotonic();
    const { isPartial, limitMs } = attempt;
    if (!isPartial && (this.#isFrozen || !this.#budget.allowsFreeze(startMs)))
      throw unavailable('The node has just frozen its commits for another snapshot.');
    let delayedSinceMs = Number.POSITIVE_INFINITY;
    const onDelay = (): void => {
      delayedSinceMs = Math.min(delayedSinceMs, clock.monotonic());
    };
    const release = history.holdCommits(groups, onDelay);
    this.#isFrozen ||= !isPartial;
    this.#undoWithin(attempt, limitMs, () => {
      globalThis.NORI_CHECKS && mustHold('only one complete cut freezes at a time', isPartial || this.#isFrozen);
      release();
      this.#isFrozen &&= isPartial;
      const sinceMs = Math.max(startMs, Math.min(delayedSinceMs, attempt.gatedSinceMs ?? delayedSinceMs));
      if (!Number.isFinite(sinceMs)) return;
      const endMs = clock.monotonic();
      attempt.delayMs = endMs - sinceMs;
      if (isPartial) this.#partialBudget.charge(sinceMs, endMs, limitMs);
      else this.#budget.charge(sinceMs, endMs);
      this.#frozenSeconds.inc((endMs - Math.max(sinceMs, this.#countedUntilMs)) / 1000);
      this.#countedUntilMs = endMs;
      if (attempt.isOver) return;
      // Validations need not wait for a cut that cannot succeed.
      for (const undo of attempt.undo) undo();
      attempt.onExpired?.(unavailable(`A leader did not respond within ${limitMs} ms.`));
    });
  }

  #pin(attempt: Attempt, groups: readonly GroupId[]): Omit<FreezeReport, 'hasPrepared' | 'knowsDoubts'> {
    const { store } = this.#deps;
    globalThis.NORI_CHECKS && mustHold('a running attempt pins once', !attempt.isOver && attempt.pin === undefined);
    const machines = groups.map((group) => store.settledMachine(group)!);
    globalThis.NORI_CHECKS && mustBePinnable(this.#deps, groups);
    const positions = machines.map(({ group, term, index, timeMs }) => ({
      group,
      term,
      index,
      timeMs: Math.max(timeMs, attempt.uncommittedMs.get(group) ?? 0),
    }));
    const parts: Pin['parts'][number][] = [];
    const committed: string[] = [];
    for (const { group, txns } of machines) {
      for (const part of txns.parts.values()) parts.push({ group, part });
      for (const record of txns.records.values()) {
        for (const prepare of record.prepares) committed.push(partName(record.attempt, prepare.group, prepare.index));
      }
    }
    attempt.pin = { state: new PinnedState(store, positions), parts, validations: store.validations.entries };
    const prepared = parts.flatMap(({ group, part }) =>
      part.writes.length > 0 ? partName(part.attempt, group, part.index) : [],
    );
    return { positions, prepared, committed };
  }

  /** Ends the freeze, and keeps the pin if it confirms all positions. Without positions, it aborts the attempt. */
  async release({ cut, positions, committed, handles, inDoubt }: ReleaseRequest): Promise<ReleaseReport> {
    const { participant, held, groupCount, clock } = this.#deps;
    const attempt = this.#attempts.get(cut);
    const budget = attempt?.isPartial ? this.#partialBudget : this.#budget;
    if (positions.length === 0) {
      this.#end(cut)?.state.close();
      this.#confirming.delete(cut);
      held.discard(cut);
      return { unconfirmed: [], restMs: budget.cooldownMs(clock.monotonic(), 0) };
    }
    if (attempt?.pin === undefined) return { unconfirmed: positions.map(({ group }) => group) };
    const { pin, gatedMs = 0 } = attempt;
    const isOnlyPinner = attempt.isAlone || positions.length === groupCount;
    const unchanged = positions.filter((position) => this.#isUnchanged(pin, position, isOnlyPinner));
    // A lease counts only while all that is committed is applied, so it is tested before the freeze ends.
    const consistency = handles.every(({ trustsLease }) => trustsLease) ? 'lease' : 'linearizable';
    const leading = participant.withoutNewerLeader(unchanged, consistency);
    this.#end(cut);
    // The cooldown is also at least as long as new range validations had to wait for the running ones to end.
    const restMs = Math.max(gatedMs, budget.cooldownMs(clock.monotonic(), attempt.delayMs ?? 0));
    this.#confirming.add(cut);
    const confirmed = new Set(await leading);
    const isWanted = this.#confirming.delete(cut) && !participant.isClosed;
    const unconfirmed = positions.filter((position) => !isWanted || !confirmed.has(position));
    const kept = unconfirmed.length > 0 ? [] : attempt.isPartial ? this.#withRoom(handles) : handles;
    if (attempt.isPartial) pin.state.keysInDoubt = keysInDoubtOf(pin, new Set(inDoubt));
    if (unconfirmed.length > 0 || kept.length < Math.min(1, handles.length)) pin.state.close();
    else held.add(cut, completePin(pin, positions, new Set(committed)), kept);
    return { unconfirmed: unconfirmed.map(({ group }) => group), restMs };
  }

  /** The coordinator of a partial cut need not be a pinner, and so cannot always enforce the limits on snapshots. */
  #withRoom(handles: readonly Handle[]): readonly Handle[] {
    return handles.filter(({ user }) => this.#deps.held.makeRoom(user, 0, () => {}) === undefined);
  }

  #isUnchanged({ state, validations }: Pin, { group, index }: CutPosition, isOnlyPinner: boolean): boolean {
    const { store, history } = this.#deps;
    if (state.positions.get(group)?.index !== index) return false;
    if (isOnlyPinner) return true;
    return history.commitIndex(group) === index && store.validations.entries === validations;
  }

  /** Calls `undo` once: at the end of the attempt, or after the timeout. */
  #undoWithin(attempt: Attempt, timeoutMs: number, undo: () => void): void {
    globalThis.NORI_CHECKS && mustHold('an attempt that has ended delays nothing', !attempt.isOver);
    let isUndone = false;
    const once = (): void => {
      timer.cancel();
      if (isUndone) return;
      isUndone = true;
      undo();
    };
    const timer = this.#deps.clock.setTimer(timeoutMs, once);
    attempt.undo.push(once);
  }

  async #until(attempt: Attempt, untilMs: number, isMet: () => boolean): Promise<void> {
    const { clock } = this.#deps;
    await new Promise<void>((resolve) => clock.nextTurn(resolve));
    while (!isMet() && !attempt.isOver && clock.monotonic() < untilMs) await sleep(clock, POLL_MS);
  }

  /** Ends the attempt. The caller must keep or close the returned pin. */
  #end(cut: string): Pin | undefined {
    const attempt = this.#attempts.get(cut);
    if (attempt === undefined) return undefined;
    this.#attempts.delete(cut);
    attempt.isOver = true;
    attempt.expiry.cancel();
    for (const undo of attempt.undo) undo();
    return attempt.pin;
  }

  close(): void {
    for (const cut of this.#attempts.keys()) this.#end(cut)?.state.close();
  }
}

/**
 * Commits the current time to a group if a key may have expired since its last entry. A snapshot judges expiry by the
 * applied time, so in an idle group it would otherwise show such keys. Undefined: no key can have expired.
 * @param uncommittedMs receives the time if the group's only voter cannot commit it for lack of disk space
 */
export const commitDueExpiries = (
  { store, clock }: Pick<CommitFreezesDependencies, 'store' | 'clock'>,
  group: GroupId,
  uncommittedMs: Map<GroupId, number>,
): Promise<void> | undefined => {
  const appliedMs = store.groupTimeMs(group);
  const roundedMs = store.reads.groupNowMs(group);
  const nowMs = store.hasReached(group, roundedMs) ? roundedMs : roundedMs - 1;
  const writesDueKey = ({ writes }: PreparedPart): boolean =>
    writes.some(({ expiresAtMs }) => expiresAtMs > appliedMs && expiresAtMs <= nowMs);
  const parts = store.tableOf(group)?.parts.values() ?? [];
  if (!store.storage.mayExpire(group, appliedMs, nowMs) && ![...parts].some(writesDueKey)) return undefined;
  return store.reads.commitExpiry(group, nowMs, clock.monotonic() + STEP_MS_MAX).then((isCommitted) => {
    if (!isCommitted) uncommittedMs.set(group, nowMs);
  });
};

/** Other nodes compare and parse this name, so it has the format of `SnapshotHoldResponse`. */
const partName = ({ home, term, counter }: AttemptId, group: GroupId, index: number): string =>
  `${home}.${term}.${counter}/${group}/${index}`;

const keysInDoubtOf = ({ parts }: Pin, names: ReadonlySet<string>): Set<string> => {
  const inDoubt = parts.filter(({ group, part }) => names.has(partName(part.attempt, group, part.index)));
  return new Set(inDoubt.flatMap(({ part }) => part.writes.map(({ key }) => keyText(key))));
};

/**
 * Completes a confirmed pin. The writes of its committed parts become the overlay. An undecided part stays invisible,
 * but keeps its keys from expiring, because it may still renew them.
 */
const completePin = (
  { state, parts }: Pin,
  positions: readonly CutPosition[],
  committed: ReadonlySet<string>,
): PinnedState => {
  const overlay: Override[] = [];
  for (const { group, part } of parts) {
    if (committed.has(partName(part.attempt, group, part.index))) {
      const { timeMs } = state.positions.get(group)!;
      for (const { kind, key, value, version, expiresAtMs } of part.writes) {
        const stored = kind === 'delete' ? undefined : live({ value, ...version, expiresAtMs }, timeMs);
        overlay.push({ group, key, stored });
      }
    } else for (const key of part.keys) if (!state.lockedSinceMs.has(key)) state.lockedSinceMs.set(key, part.timeMs);
  }
  globalThis.NORI_CHECKS &&
    mustHold('one prepared part writes a key', new Set(overlay.map(({ key }) => key.join())).size === overlay.length);
  state.overlay = overlay;
  const own = new Set(positions.map(({ group }) => group));
  for (const group of state.positions.keys()) if (!own.has(group)) state.positions.delete(group);
  return state;
};

const unavailable = (message: string): NodeError => new NodeError('UNAVAILABLE', message);
const attemptOver = (): NodeError => unavailable('The attempt to take the cut has ended.');
const stillValidating = (): NodeError => unavailable('A transaction is still validating its ranges.');

const mustBePinnable = ({ store, history }: CommitFreezesDependencies, groups: readonly GroupId[]): void => {
  mustHold('no range validation is undecided at a pin', store.validations.isEmpty);
  for (const group of groups) {
    const { term, index } = store.settledMachine(group)!;
    mustHold('a pin has all that its group has committed', index === history.commitIndex(group), group, index);
    mustHold("a pin has an entry of its leader's term", term === store.log.leaderTerm(group), group, term);
  }
};
