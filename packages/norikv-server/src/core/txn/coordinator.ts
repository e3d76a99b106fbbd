import type { Clock } from 'nori-io';
import { mustAscend, mustHold } from 'nori-observe/invariants';
import type { ErrorCodeName } from 'norikv-protocol';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { Outcome } from '../../domain/dedup/outcome.js';
import { type Holdings, holdingsOf, type SharedByUsers } from '../../domain/holders.js';
import { NO_OPERATIONS } from '../../domain/kv/command.js';
import { keysOf, type Txn, type TxnFailure, type TxnResult, type TxnSuccess, txnBytes } from '../../domain/kv/txn.js';
import { limitsOf } from '../../domain/memory-limits.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import {
  changesOfPart,
  mergeResults,
  possibleHomesOf,
  type SplitTxn,
  type TxnPart,
  withinReadLimit,
  withLast,
  writesInSeveralGroups,
} from '../../domain/txn/parts.js';
import {
  type AttemptId,
  type AttemptName,
  type DecideStep,
  nameOf,
  type PartResult,
  type TxnLayout,
  type Vote,
} from '../../domain/txn/step.js';
import type { TxnRequest, WriteIdentity } from '../../ports/kv.js';
import type { Decision, Decisions, Inquiry, PrepareRequest, PrepareResult, TxnCalls } from '../../ports/txn-calls.js';
import { leaderChanged } from '../contention/locked-key-queue.js';
import type { DecideProposal } from '../proposals/proposal.js';
import { tooManyPrepared } from '../proposals/respond.js';
import { resultOfOutcome, resultOfVerdict } from '../proposals/txn-result.js';
import { PlainTxn } from '../requests/plain-txn.js';
import type { TxnStore } from '../store/store.js';
import { sleepUnref } from '../time/waiting.js';
import { withVotedExpiry } from './refusal-expiry.js';
import type { Resolver } from './resolver.js';
import type { RunningRequests } from './running-requests.js';

/** The longest that a transaction collects votes, whatever its deadline. */
const TIMEOUT_MS = 20_000;
const RETRY_AFTER_MS = 50;
/** Each parallel round that meets a lock wastes the prepares above it, so an attempt then takes one group at a time. */
const PARALLEL_ROUNDS_MAX = 4;
/** These errors of a prepare describe the transaction too. After any other, a retry may succeed at once. */
const FINAL: ReadonlySet<ErrorCodeName> = new Set([
  'QUORUM_UNAVAILABLE',
  'RESOURCE_EXHAUSTED',
  'DEADLINE_EXCEEDED',
  'CORRUPTION',
  'OUTCOME_UNKNOWN',
  'STALE_SEQUENCE',
]);

export interface CoordinatorDependencies extends SharedByUsers {
  readonly store: TxnStore;
  readonly clock: Clock;
  readonly participants: Pick<TxnCalls, 'prepare'>;
  readonly resolver: Resolver;
  readonly requests: RunningRequests;
  /** Takes a transaction to the leader of its home. */
  readonly forwardTxn: (request: TxnRequest) => Promise<TxnResult>;
}

/** What the commit of a callback transaction may add. It has at most one of these. */
export interface CommitInView {
  /** Returns the position of a range that has changed since the transaction read it, if any. @throws NodeError */
  readonly validate?: ((attempt: AttemptId) => Promise<number | undefined>) | undefined;
  /** A check that has just been seen to fail. Nothing is prepared, and the decision only stores this rejection. */
  readonly failure?: TxnFailure | undefined;
}

const NO_KEYS: Txn = { checks: [], reads: [], writes: [] };
const NO_RESULT: PartResult = { verdict: { ok: true, reads: [], writes: [] }, bytes: 0 };

interface Attempt extends CommitInView {
  readonly parts: readonly TxnPart[];
  layout: TxnLayout;
  /** Set from the validation on, while no snapshot may be cut. */
  leaveGate?: () => void;
  readonly id: AttemptId;
  readonly request: TxnRequest;
  readonly arrivedMs: number;
  /** The participants that may hold locks. */
  readonly asked: Set<GroupId>;
  /** The position in `parts` of the lowest participant that was busy, in this attempt or an earlier one. */
  busyAt: number | undefined;
  /** The groups that other attempts of the request may have as their home. */
  readonly otherHomes: readonly GroupId[];
  /** Takes the attempt out of the {@link RunningRequests}. */
  endRequest: (() => void) | undefined;
  /** A participant has asked about the attempt, so it must not wait below its locks. */
  mustYield: boolean;
  /** Ends the attempt. Set while its decision waits for keys below its locks. */
  giveUp: (() => void) | undefined;
}

/** `busy`: a participant's keys were locked. `yielded`: the decision gave up waiting for the home's keys. */
type AttemptEnd = TxnResult | NodeError | 'busy' | 'yielded';

/** A participant has the request's outcome, because it was the home of an earlier attempt. */
class DecidedElsewhere extends Error {
  readonly home: GroupId;

  constructor(home: GroupId) {
    super(`Raft group ${home} has decided the transaction.`);
    this.home = home;
  }
}

/** Whether a prepare waits for locked keys. Otherwise it responds `busy`. */
type Waiting = Pick<PrepareRequest, 'mayWait'>;

/** The home's keys are locked like the others, and its last part is empty. */
const lockingAll = ({ parts, layout }: SplitTxn, home: GroupId): SplitTxn => ({
  parts: [...parts, { group: home, txn: NO_KEYS }],
  layout,
});

/** A retry grows older while its votes are collected. */
const agedBy = (identity: WriteIdentity | undefined, elapsedMs: number): WriteIdentity | undefined =>
  identity?.ageMs ? { ...identity, ageMs: identity.ageMs + Math.round(elapsedMs) } : identity;

const notPrepared = (group: GroupId, cause: unknown): NodeError => {
  const error = asNodeError(cause);
  if (FINAL.has(error.code)) return error;
  const message = `Raft group ${group} did not confirm its part of the transaction (${error.code}).`;
  return new NodeError('UNAVAILABLE', `${message} Nothing was written. Retry it.`, {
    cause,
    retryAfterMs: error.retryAfterMs ?? RETRY_AFTER_MS,
  });
};

/** A vote that stands for no prepare. */
const voteAgainst = ({ home, term }: AttemptId, verdict: TxnFailure): Vote => ({
  group: home,
  term,
  index: 0,
  verdict,
  bytes: 0,
});

const layoutOfOneVote = (checkCount: number, { writes }: TxnLayout): TxnLayout => ({
  checks: new Array<number>(checkCount).fill(0),
  reads: [],
  writes: writes.map(() => 0),
});

/** A vote without a prepare rejects the transaction by itself. */
const mustHaveAllVotes = ({ parts, asked }: Attempt, votes: readonly Vote[]): void => {
  if (votes.at(-1)?.index === 0) return;
  mustHold('every participant votes before the decision', votes.length === parts.length - 1, votes.length);
  mustHold(
    'votes are in the order of their parts',
    votes.every(({ group }, at) => group === parts[at]!.group),
  );
  mustHold(
    'no vote of a decision has been released',
    votes.every(({ group }) => asked.has(group)),
  );
};

const orThrow = (result: TxnResult | NodeError): TxnResult => {
  if (result instanceof NodeError) throw result;
  return result;
};

/**
 * Coordinates transactions whose keys are in several Raft groups (docs/rules.md, 18).
 *
 * Such a transaction must take effect in all its groups or in none, but each group has its own log. Writing to the
 * logs one after the other is not enough: a check may fail in the second group when the first has applied its writes,
 * a reader may see one half, and a crash may leave it so. Two-phase commit prevents that, but a coordinator that keeps
 * its decision in memory leaves the keys locked when it dies. So the decision is an entry in the log of one of the
 * groups, the *home*, whose leader coordinates. The home is the group with the highest ID, or that of a busy
 * counter. The others are *participants*, and a *part* is what the transaction checks, reads and writes in one group.
 *
 * For example, a transfer debits `a` in group 3 and credits `b` in group 7. The leader of 7 asks 3 to prepare. Group 3
 * locks `a`, computes its new value without storing it there, and votes yes. One entry in 7 then writes `b` and a
 * *commit record*, and the client gets its response. Group 3 is told to *resolve* its part: it writes `a` and unlocks
 * it. Until then, reads of `a` wait. If the leader of 7 dies, group 3 asks the next one. That responds "commit" if it
 * has the record, and otherwise "abort" (presumed abort).
 *
 * An *attempt* is one try at locking all keys and deciding. It has these steps:
 *
 *  1. Prepare the other groups' parts. Each locks its keys, and votes with the result of its evaluation.
 *  2. Propose the decision to the home's log, with the votes and the home's own part. Applying it is the commit point.
 *     One with ranges but no writes only confirms that its term has not ended.
 *  3. Respond, and let the {@link Resolver} tell the participants.
 *
 * Transactions that wait for each other's locks could deadlock. Locking one group after another in ascending order
 * prevents that, but costs a round of replication per group. So the coordinator keeps that order only for *waiting*:
 *
 *  - The first attempt prepares all participants in parallel. One whose keys are locked responds `busy` at once.
 *  - The next attempt waits at the lowest busy group while it holds no lock, and then prepares the others in parallel.
 *  - If a higher group is busy now, it releases the groups above that one, waits there, and prepares them again.
 *  - If a lower group is busy, a new attempt begins with that group.
 *
 * A transaction therefore waits only in groups above those whose locks it keeps, so there is no deadlock. Each wait of
 * an attempt is at a higher group, and each further attempt begins at a lower one, so no transaction starves.
 *
 * A transaction with ranges prepares the home's part too, validates the ranges under all its locks, and decides with
 * an empty part (docs/rules.md, 21).
 *
 * A counter's group can be below the participants, so its decision waits out of order. It does so only until a
 * participant asks about the attempt, because a request waits for its locks. The next attempt then prepares the home's
 * part too, in order. A retry may get another home, so the prepares of each possible home look for its attempts there.
 *
 * Invariants:
 *
 *  - An attempt that is not running has a commit record, or can never get one. Once its decision is proposed, it runs
 *    until that entry is applied or the term ends, whatever its caller has been told.
 *  - A decision is void outside its attempt's term. The leader of a later term therefore knows every outcome.
 */
export class Coordinator {
  readonly #deps: CoordinatorDependencies;
  /** By name. */
  readonly #running = new Map<AttemptName, Attempt>();
  readonly #heldParts: Holdings;
  readonly #heldBytes: Holdings;
  #counter = 0;
  #parts = 0;
  #bytes = 0;

  constructor(deps: CoordinatorDependencies) {
    this.#deps = deps;
    this.#heldParts = holdingsOf(deps, 'coordinatedParts', { used: () => this.#parts });
    this.#heldBytes = holdingsOf(deps, 'coordinatedBytes', { used: () => this.#bytes });
  }

  /**
   * Runs a transaction that has writes, or is the commit of a callback transaction.
   * @throws NodeError, which is `NOT_LEADER` only about the home
   */
  async run(request: TxnRequest, split: SplitTxn, inView: CommitInView = {}): Promise<TxnResult> {
    const { store, clock } = this.#deps;
    const { txn, identity, holder } = request;
    const { validate } = inView;
    const highest = split.parts.at(-1)!.group;
    const homes = validate === undefined ? possibleHomesOf(split) : [highest];
    const home = homes.find((group) => group === request.home) ?? highest;
    const otherHomes = identity === undefined ? [] : homes.filter((group) => group !== home);
    // The check may have failed because the request has committed in another home, which only a prepare finds out.
    const failure = otherHomes.length === 0 ? inView.failure : undefined;
    let { parts, layout } = split;
    if (validate !== undefined) ({ parts } = lockingAll(split, home));
    else if (failure !== undefined) {
      parts = [{ group: home, txn: NO_KEYS }];
      layout = layoutOfOneVote(layout.checks.length, layout);
    } else if (home !== highest) {
      const homeAt = parts.findIndex(({ group }) => group === home);
      ({ parts, layout } = withLast(split, homeAt));
    }
    const partCount = parts.length;
    const arrivedMs = clock.monotonic();
    const bytes = txnBytes(txn);
    const { coordinatedParts, coordinatedBytes } = limitsOf(this.#deps);
    if (
      (this.#parts >= coordinatedParts && !this.#heldParts.fitsReserve(holder, partCount)) ||
      (this.#bytes > coordinatedBytes && !this.#heldBytes.fitsReserve(holder, bytes))
    ) {
      throw tooManyPrepared(this.#deps.store.refusals, 'on its coordinating node');
    }
    this.#parts += partCount;
    this.#bytes += bytes;
    this.#heldParts.add(holder, partCount);
    this.#heldBytes.add(holder, bytes);
    try {
      // A single participant is waited for at once.
      let busyAt = parts.length === 2 ? 0 : undefined;
      for (;;) {
        const term = store.log.leaderTerm(home) ?? (await store.awaitLeadership(home));
        const stored = identity && txn.writes.length > 0 ? store.settledMachine(home)?.outcomeOf(identity) : undefined;
        if (stored !== undefined) {
          return orThrow(store.outcomeGuard.refusalOf(request, stored) ?? resultOfOutcome(txn, stored));
        }
        // An attempt that cannot be decided would only lock keys, and use up the reserve of a full disk.
        const refusal = store.writes.readOnlyReason(home);
        if (refusal !== undefined) throw refusal;
        const id = { home, term, counter: ++this.#counter };
        const attempt: Attempt = {
          id,
          request,
          parts,
          layout,
          validate,
          failure,
          arrivedMs,
          asked: new Set(),
          busyAt,
          otherHomes,
          endRequest: undefined,
          mustYield: false,
          giveUp: undefined,
        };
        const result = await this.#attempt(attempt);
        if (result === 'yielded') {
          ({ parts, layout } = lockingAll(split, home));
          busyAt = 0;
          continue;
        }
        if (result !== 'busy') return orThrow(result);
        globalThis.NORI_CHECKS &&
          mustAscend('each further attempt begins at a lower group', attempt.busyAt! + 1, busyAt ?? parts.length);
        busyAt = attempt.busyAt;
      }
    } catch (error) {
      if (!(error instanceof DecidedElsewhere)) throw error;
      return await this.#outcomeIn(error.home, request, arrivedMs);
    } finally {
      this.#parts -= partCount;
      this.#bytes -= bytes;
      this.#heldParts.add(holder, -partCount);
      this.#heldBytes.add(holder, -bytes);
    }
  }

  /** Repeats the request in the group that has its outcome. */
  async #outcomeIn(home: GroupId, request: TxnRequest, arrivedMs: number): Promise<TxnResult> {
    const { clock, forwardTxn } = this.#deps;
    const identity = agedBy(request.identity, clock.monotonic() - arrivedMs);
    try {
      return await forwardTxn(Object.assign(new PlainTxn(request), { home, identity }));
    } catch (cause) {
      const error = asNodeError(cause);
      throw error.code === 'NOT_LEADER' ? leaderChanged(home) : error;
    }
  }

  async #attempt(attempt: Attempt): Promise<AttemptEnd> {
    globalThis.NORI_CHECKS &&
      mustHold('no two attempts have one name', !this.#running.has(nameOf(attempt.id)), attempt.id.counter);
    this.#running.set(nameOf(attempt.id), attempt);
    if (attempt.otherHomes.length > 0) {
      attempt.endRequest = this.#deps.requests.add(attempt.id.home, attempt.request.identity!);
    }
    let votes: Vote[] | 'busy';
    let isDeciding = false;
    try {
      const { busyAt } = attempt;
      votes = await (busyAt === undefined ? this.#prepareAtOnce(attempt) : this.#prepareFrom(attempt, busyAt));
      if (votes === 'busy') return votes;
      if (attempt.failure !== undefined) votes.push(voteAgainst(attempt.id, attempt.failure));
      if (attempt.validate !== undefined) await this.#validate(attempt, votes);
      if (attempt.layout.writes.length === 0) return await this.#confirm(attempt, votes);
      this.#checkWanted(attempt);
      isDeciding = true;
    } finally {
      if (!isDeciding) this.#abort(attempt);
    }
    return this.#decide(attempt, votes);
  }

  /**
   * A changed range becomes the only vote, which fails a check beyond the transaction's own. The decision then stores
   * the conflict like any other rejection, and a duplicate of a committed request gets its original result instead.
   * It outranks a failed check, which the client may have derived from its outdated read.
   */
  async #validate(attempt: Attempt, votes: Vote[]): Promise<void> {
    const { id, layout } = attempt;
    attempt.leaveGate = await this.#deps.store.validations.enter();
    this.#checkWanted(attempt);
    const changed = await attempt.validate!(id);
    if (changed === undefined) return;
    const index = layout.checks.length + changed;
    attempt.layout = layoutOfOneVote(index + 1, layout);
    votes.splice(0, votes.length, voteAgainst(id, { ok: false, reason: 'check', index, current: undefined }));
  }

  /** Prepares all participants without waiting for locks. */
  async #prepareAtOnce(attempt: Attempt): Promise<Vote[] | 'busy'> {
    const votes = await Promise.all(
      attempt.parts.slice(0, -1).map((part) => this.#prepare(attempt, part, { mayWait: false })),
    );
    if (!votes.includes('busy')) return votes as Vote[];
    attempt.busyAt = votes.indexOf('busy');
    return 'busy';
  }

  /** Waits for the participant at `firstAt`, and then prepares the others. `busy`: one below it was locked. */
  async #prepareFrom(attempt: Attempt, firstAt: number): Promise<Vote[] | 'busy'> {
    const { parts } = attempt;
    if (parts.length === 2) {
      const vote = await this.#prepare(attempt, parts[0]!, { mayWait: true });
      if (vote !== 'busy') return [vote];
    }
    // A participant counts as busy until it has voted.
    const votes = new Array<Vote | 'busy'>(parts.length - 1).fill('busy');
    const prepare = async (at: number, { mayWait }: Waiting): Promise<void> => {
      globalThis.NORI_CHECKS &&
        mayWait &&
        mustHold(
          'an attempt waits only in groups above those whose locks it keeps',
          votes.slice(at).every((vote) => vote === 'busy'),
          at,
        );
      votes[at] = await this.#prepare(attempt, parts[at]!, { mayWait });
    };
    let waitAt = firstAt;
    for (let round = 0; waitAt >= firstAt; round++) {
      await Promise.all([this.#releaseAbove(attempt, votes, waitAt), prepare(waitAt, { mayWait: true })]);
      const missing = [...votes.keys()].filter((at) => votes[at] === 'busy');
      if (missing.length === 0) return votes as Vote[];
      const waitsForNext = round >= PARALLEL_ROUNDS_MAX || (missing.length === 1 && missing[0]! > waitAt);
      if (!waitsForNext) await Promise.all(missing.map((at) => prepare(at, { mayWait: false })));
      waitAt = votes.indexOf('busy');
      if (waitAt < 0) return votes as Vote[];
    }
    attempt.busyAt = waitAt;
    return 'busy';
  }

  /** Discards the votes after this position, and returns once their groups have unlocked the keys. */
  async #releaseAbove({ id, asked }: Attempt, votes: (Vote | 'busy')[], at: number): Promise<void> {
    const held = votes.slice(at + 1).filter((vote) => vote !== 'busy');
    votes.fill('busy', at + 1);
    const release = async (vote: Vote): Promise<void> => {
      try {
        await this.#deps.resolver.release(id, vote);
      } catch (error) {
        throw notPrepared(vote.group, error);
      }
      asked.delete(vote.group);
    };
    await Promise.all(held.map(release));
  }

  async #prepare(attempt: Attempt, { group, txn }: TxnPart, { mayWait }: Waiting): Promise<Vote | 'busy'> {
    const { participants, clock } = this.#deps;
    const { id, request, arrivedMs, asked, otherHomes } = attempt;
    this.#checkWanted(attempt);
    const timeoutMs = Math.max(1, Math.ceil(Math.min(request.deadlineMs, arrivedMs + TIMEOUT_MS) - clock.monotonic()));
    const holdsLocks = mayWait && asked.size > 0;
    globalThis.NORI_CHECKS && mustHold('a group is prepared again only after its release', !asked.has(group), group);
    asked.add(group);
    const { holder } = request;
    const identity = otherHomes.includes(group) ? agedBy(request.identity, clock.monotonic() - arrivedMs) : undefined;
    let vote: PrepareResult;
    try {
      vote = await participants.prepare({ group, attempt: id, txn, mayWait, holdsLocks, holder, identity, timeoutMs });
    } catch (error) {
      throw notPrepared(group, error);
    }
    if (vote === 'decided') throw new DecidedElsewhere(group);
    if (vote === 'busy') asked.delete(group);
    return vote;
  }

  #isInTerm({ home, term }: AttemptId): boolean {
    return this.#deps.store.log.leaderTerm(home) === term;
  }

  /** @throws NodeError if the attempt need not continue */
  #checkWanted({ id, request }: Attempt): void {
    if (!this.#isInTerm(id)) throw leaderChanged(id.home);
    if (request.cancelled) throw new NodeError('CANCELLED', 'The transaction was cancelled. It was not applied.');
    if (request.deadlineMs <= this.#deps.clock.monotonic()) {
      throw new NodeError(
        'DEADLINE_EXCEEDED',
        'The deadline passed before the transaction was decided. It was not applied.',
      );
    }
  }

  /** Only a later leader releases the locks of a running attempt, so within the term it has validated under all locks. */
  async #confirm({ id, request, layout }: Attempt, votes: readonly Vote[]): Promise<TxnResult | NodeError> {
    globalThis.NORI_CHECKS &&
      mustHold('only a transaction without writes logs no decision', request.txn.writes.length === 0);
    const { reads } = this.#deps.store;
    if (!reads.withoutBarrier(request.txn.consistency)(id.home)) await reads.barrier(id.home);
    if (!this.#isInTerm(id)) throw leaderChanged(id.home);
    return resultOfVerdict(request.txn, mergeResults(layout, [...votes, NO_RESULT]));
  }

  /** A rejection is logged too. Otherwise a delayed copy of the request could commit after its caller was told. */
  #decide(attempt: Attempt, votes: readonly Vote[]): Promise<AttemptEnd> {
    const { store, clock } = this.#deps;
    const { id, request, parts, arrivedMs } = attempt;
    globalThis.NORI_CHECKS &&
      mustHold('a decision is proposed while its attempt runs', this.#running.has(nameOf(id)), id.counter);
    globalThis.NORI_CHECKS && mustHaveAllVotes(attempt, votes);
    let hasFailed = false;
    let hasYielded = false;
    return new Promise((respond) => {
      const applied = (outcome: Outcome): void => {
        this.#conclude(attempt);
        respond(resultOfOutcome(request.txn, withVotedExpiry(outcome, write.step)));
      };
      const failed = (error: NodeError): void => {
        if (hasYielded) return;
        hasFailed = true;
        void this.#untilDecided(id).then(() => this.#conclude(attempt));
        respond(error);
      };
      const giveUp = (): void => {
        attempt.giveUp = undefined;
        hasYielded = true;
        this.#conclude(attempt);
        respond('yielded');
      };
      const onWaiting = (isWaiting: boolean): void => {
        attempt.giveUp = isWaiting && !hasFailed && !hasYielded ? giveUp : undefined;
        if (attempt.mustYield) attempt.giveUp?.();
      };
      const write: DecideProposal = {
        kind: 'decide',
        step: this.#stepOf(attempt, votes),
        operations: NO_OPERATIONS,
        txn: parts.at(-1)!.txn,
        whole: request.txn,
        identity: agedBy(request.identity, clock.monotonic() - arrivedMs),
        deadlineMs: request.deadlineMs,
        trace: request.trace,
        caller: request,
        // A decision that has failed and then met a lock must not be proposed again: its attempt may have been aborted.
        precondition: () => !hasFailed && !hasYielded,
        onWaiting: votes.some(({ group }) => group > id.home) ? onWaiting : undefined,
        onOutcome: applied,
        fail: failed,
      };
      if (store.waits.areFree(id.home, keysOf(write.txn))) store.writes.write(id.home, write);
      else store.responder.writeWhenUnlocked(id.home, write);
    });
  }

  /** The decision has copies of the participants' changes, so that a watch can deliver them at once (rule 32). */
  #stepOf({ id, parts, layout }: Attempt, received: readonly Vote[]): DecideStep {
    const votes = withinReadLimit(layout, received);
    const changes = writesInSeveralGroups(id.home, votes, parts.at(-1)!.txn)
      ? votes.map(({ verdict }, at) => changesOfPart(parts[at]!.txn, verdict as TxnSuccess))
      : undefined;
    return { kind: 'decide', attempt: id, layout, votes, changes };
  }

  /** After an error, a decision may still be in the log. It has been applied once a later entry has. */
  async #untilDecided(id: AttemptId): Promise<void> {
    const { store, clock } = this.#deps;
    while (this.#isInTerm(id) && !store.isStopped) {
      const error = await new Promise((settled) => store.writes.barrier(id.home, Number.POSITIVE_INFINITY, settled));
      if (error === undefined) return;
      await sleepUnref(clock, RETRY_AFTER_MS);
    }
  }

  /** Ends an attempt that has proposed its decision. Outside its term, only a commit record reveals the result. */
  #conclude(attempt: Attempt): void {
    const { store, resolver } = this.#deps;
    const { id, asked } = attempt;
    const record = store.tableOf(id.home)?.records.get(nameOf(id));
    if (record !== undefined) {
      void resolver.commit(record);
      for (const { group } of record.prepares) asked.delete(group);
    } else if (!this.#isInTerm(id)) asked.clear();
    else if (store.isStopped) return;
    this.#abort(attempt);
  }

  #abort({ id, asked, leaveGate, endRequest }: Attempt): void {
    globalThis.NORI_CHECKS &&
      mustHold(
        'no part is aborted that a commit record names',
        !this.#deps.store
          .tableOf(id.home)
          ?.records.get(nameOf(id))
          ?.prepares.some(({ group }) => asked.has(group)),
        id.term,
        id.counter,
      );
    leaveGate?.();
    endRequest?.();
    this.#running.delete(nameOf(id));
    for (const group of asked) this.#deps.resolver.abort(group, id);
  }

  #yield(id: AttemptId): void {
    const attempt = this.#running.get(nameOf(id));
    if (attempt === undefined) return;
    attempt.mustYield = true;
    attempt.giveUp?.();
  }

  /** See {@link TxnCalls.inquire}. */
  async inquire(home: GroupId, inquiries: readonly Inquiry[]): Promise<Decisions> {
    const { store } = this.#deps;
    const term = store.log.leaderTerm(home) ?? (await store.awaitLeadership(home));
    for (const { attempt } of inquiries) this.#yield(attempt);
    await store.reads.barrier(home);
    const table = store.settledMachine(home)?.txns;
    if (table === undefined || store.log.leaderTerm(home) !== term) throw leaderChanged(home);
    const decisionOf = ({ attempt, group, index }: Inquiry): Decision => {
      globalThis.NORI_CHECKS &&
        mustAscend('a leader that responds to an inquiry knows every term of an attempt', attempt.term, term);
      if (table.hasCommitted(attempt, group, index)) return 'commit';
      // A recovery may have copied this attempt's decision from a log whose tail a later leader has dropped.
      if (store.isFenced && attempt.term !== term) return 'running';
      return attempt.term === term && this.#running.has(nameOf(attempt)) ? 'running' : 'abort';
    };
    const decisionIndexes = inquiries.map(({ attempt }) => table.records.get(nameOf(attempt))?.decisionIndex);
    return { decisions: inquiries.map(decisionOf), decisionIndexes, term };
  }
}
