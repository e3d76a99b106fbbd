// The split of a cluster's only Raft group into many (docs/rules.md, 23). Read this file first.
//
// A small cluster keeps all keys in one Raft group, whose one leader limits the throughput once the cluster has grown.
// The split divides the keys among several groups while clients go on writing. A key hashes to one of the fixed shards,
// and each new group gets a share of those. It must lose no acknowledged write and apply none twice, whichever node
// crashes at whichever moment.
//
// Other stores append a "split" entry to the log, and cut the key range in two when they apply it. That does not work
// here: a stored key begins with its group's ID, and its new group depends on its hash, so every key must be rewritten.
// Rewriting them at that entry would stop all writes for minutes. So each replica rewrites its keys beforehand, into a
// second LSM tree: the *copy*. What remains is to stop all replicas at the same entry, and to agree that they have.
// The meta group, which is the Raft group that stores the members and the placement, records that agreement.
//
// For example, n1, n2 and n3 split group 1 into 24 groups. Each builds its copy, and repeats new writes there. The
// leader, n1, then holds back new writes. All three stop applying entries after index 100, make their copies durable,
// and report "100". The meta group commits the split. Each node closes its store, moves the copy into the place of its
// tables, and reopens with replicas of the 24 groups. Had n3 reported 101, or nothing, the meta group would have
// aborted the attempt, and group 1 would have gone on as before.
//
// The steps are a two-phase commit, in which the meta group's log has the decision:
//
//  1. Begin. An operator (split-control.ts) or the cluster itself (split-scheduler.ts) records the wanted number of
//     groups in the meta group (domain/cluster/split-state.ts). One try at steps 3 and 4 is an *attempt*.
//  2. Copy. Each replica builds its copy while the group serves (replica-copier.ts, and lsm-split-copy.ts in
//     adapters/storage).
//  3. Seal. Each replica stops applying entries and serving reads, adds the new groups' initial state to its copy
//     (new-groups.ts), makes that durable, and reports its last applied entry (split-participant.ts). This is the vote.
//     Requests wait, or are refused and retried by their clients, until step 5 ends or the attempt is aborted.
//  4. Commit, if every replica has reported the same entry. Otherwise abort: the replicas apply entries again, and the
//     next attempt uses the same copies. Only a replica that has restarted builds its copy again.
//  5. Exchange. A node that learns of the commit restarts inside its process (wiring/split.ts), and changes its files
//     to the new *layout*, the set of groups that it serves (adapters/storage/split-files.ts). The new groups are on
//     the old one's nodes, so no data crosses the network. They are rebalanced later like any others.
//
// No write is lost, because a write is acknowledged only once it is applied, and no replica applies an entry beyond the
// reported one. None is applied twice, because the new groups inherit the deduplication table: a retry gets the result
// of its first try. A fault has these effects:
//
//  - A replica that is down before step 3 delays the split until it returns or is replaced. The group serves meanwhile.
//  - One that crashes before its report makes the attempt abort. Eight aborted attempts end the split.
//  - One that crashes after its report restarts sealed, and proposes an abort. The meta group's log orders that against
//    the commit. If the commit is first, the node does step 5.
//  - A crash in step 5 is continued at the next start.
//  - While the meta group has no quorum, sealed replicas stay sealed, and the data is unavailable.

import type { Clock } from 'nori-io';
import { mustHold } from 'nori-observe/invariants';
import { META_GROUP } from '../../domain/cluster/groups.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import type { GroupReplica } from '../../domain/cluster/meta-records.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import type { SplitBoundary } from '../../domain/cluster/split-boundary.js';
import { ONLY_GROUP, type SplitCommand } from '../../domain/cluster/split-state.js';
import type { Version } from '../../domain/kv/version.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import { ELECTION_TIMEOUT_MS, SLOW_FAILOVER_MS } from '../../domain/timing.js';
import type { LogHistory } from '../../ports/log-history.js';
import type { Logger } from '../../ports/logger.js';
import type { SplitMember, SplitReadiness, SurveyOptions } from '../../ports/split.js';
import type { MetaClient } from '../meta/meta-client.js';
import type { ControllableLog } from '../placement/placement-reconciler.js';
import type { GroupStateMachine } from '../state-machine/group-state-machine.js';
import type { Store } from '../store/store.js';
import { sleep } from '../time/waiting.js';
import { boundaryOf, decidedParts } from './new-groups.js';

const SURVEY_INTERVAL_MS = 250;
const POLL_MS = 2;
/** The wait after the first failed attempt, in which the cluster serves. It doubles with each further one. */
const BACKOFF_MS = 2_000;

export interface SplitCoordinatorDependencies {
  readonly nodeId: MemberId;
  readonly store: Pick<Store, 'leads' | 'position' | 'settledMachine' | 'writes'>;
  readonly log: Pick<ControllableLog, 'awaitLeader' | 'control' | 'readBarrier'>;
  readonly history: Pick<LogHistory, 'lastPosition' | 'whenAppended'>;
  readonly state: () => MetaState;
  readonly client: Pick<MetaClient, 'propose'>;
  /** Any member, including this one. */
  readonly member: (nodeId: MemberId) => SplitMember;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A member's response to a survey. If it has not responded, `obstacle` says why. */
export interface SurveyedMember extends SplitReadiness {
  readonly nodeId: MemberId;
  readonly hasReplica: boolean;
}

/**
 * Drives a split from its copies to its commit. Every node has a coordinator, but only that of the group's leader acts.
 * It stores nothing, so the coordinator of a new leader simply takes over. Two at once do no harm, because a replica is
 * sealed at most once per attempt, and the meta group decides each attempt once.
 *
 *  a. Poll (*survey*) the members until every replica has a complete copy. Then have them flush it.
 *  b. Hold back new writes, and wait until those in the log are applied, so that all replicas can stop at the same
 *     entry. Only the resolves of decided transactions still pass.
 *  c. Have every member *flush* its watches: send them the changes up to that entry, and its cursor. The commit records
 *     the entry, and the new groups accept that cursor (core/watch/watch-plan.ts).
 *  d. Seal the followers first: each needs a read barrier from the leader, which a sealed leader does not serve.
 *  e. Collect the reports. Propose the commit if all name that entry, and otherwise the abort.
 */
export class SplitCoordinator {
  readonly #deps: SplitCoordinatorDependencies;
  readonly #closed = new AbortController();
  #isRunning = false;

  constructor(deps: SplitCoordinatorDependencies) {
    this.#deps = deps;
  }

  /** Call it at the start, and after each change of the meta state. */
  onMetaChange(): void {
    if (this.#isRunning || this.#deps.state().split.phase !== 'copying') return;
    this.#isRunning = true;
    // The run rejects only after `close()`, which aborts its sleep.
    this.#run().catch(() => {});
  }

  close(): void {
    this.#closed.abort();
  }

  /** Asks all members. One without a replica may be down: it changes its layout when it returns. */
  survey(options?: SurveyOptions): Promise<SurveyedMember[]> {
    const { state, member } = this.#deps;
    const { replicas } = state().descriptorOf(ONLY_GROUP)!;
    const ask = async (nodeId: MemberId): Promise<SurveyedMember> => {
      const hasReplica = replicas.some((replica) => replica.nodeId === nodeId);
      try {
        return { ...(await member(nodeId).survey(options)), nodeId, hasReplica };
      } catch (error) {
        const obstacle = hasReplica ? `${asNodeError(error).message} If it is down, start or replace it.` : '';
        return { nodeId, hasReplica, obstacle, copiedBytes: 0, totalBytes: 0, isReady: !hasReplica };
      }
    };
    return Promise.all([...state().nodes.keys()].map(ask));
  }

  async #run(): Promise<void> {
    const { state, store, log, clock } = this.#deps;
    let failures = 0;
    for (let { split } = state(); split.phase === 'copying'; { split } = state()) {
      const hasFailed = split.failedAttempts > failures;
      failures = split.failedAttempts;
      await (hasFailed ? this.#backOff(failures) : sleep(clock, SURVEY_INTERVAL_MS, this.#closed.signal));
      // Replicas are created on first use. This creates them if the group was never written to.
      log.awaitLeader(ONLY_GROUP)?.catch(() => {});
      if (!store.leads(ONLY_GROUP) || !this.#isCurrent(split.attempt)) continue;
      const { replicas } = state().descriptorOf(ONLY_GROUP)!;
      const areReady = (await this.#areReady({ isLast: false })) && (await this.#areReady({ isLast: true }));
      if (areReady && this.#areAllVoters(replicas) && store.leads(ONLY_GROUP) && this.#isCurrent(split.attempt)) {
        await this.#attempt(split.attempt, replicas);
      }
    }
    this.#isRunning = false;
  }

  /** Ends early if the count of failures changes, so that a new split does not wait for a cancelled one. */
  async #backOff(failures: number): Promise<void> {
    const { state, clock } = this.#deps;
    let leftMs = BACKOFF_MS * 2 ** (failures - 1);
    while (leftMs > 0 && state().split.failedAttempts === failures) {
      await sleep(clock, Math.min(leftMs, SURVEY_INTERVAL_MS), this.#closed.signal);
      leftMs -= SURVEY_INTERVAL_MS;
    }
  }

  async #areReady(options: SurveyOptions): Promise<boolean> {
    return (await this.survey(options)).every(({ isReady, obstacle }) => isReady && obstacle === '');
  }

  #isCurrent(attempt: number): boolean {
    return this.#deps.state().split.attempt === attempt && !this.#closed.signal.aborted;
  }

  /**
   * Whether the Raft configuration consists of exactly the replicas that the meta state lists. Only those are sealed,
   * so any other, such as a learner that rebalancing has added, could go on applying entries.
   */
  #areAllVoters(replicas: readonly GroupReplica[]): boolean {
    const config = this.#deps.log.control(ONLY_GROUP)?.config;
    if (config === undefined || config.learners.length + config.votersOutgoing.length > 0) return false;
    const { voters } = config;
    return voters.length === replicas.length && replicas.every(({ replicaId }) => voters.includes(replicaId));
  }

  async #attempt(attempt: number, replicas: readonly GroupReplica[]): Promise<void> {
    const { store, client, log, logger } = this.#deps;
    // Held writes need no retry if the attempt is aborted, and their callers do not back off meanwhile.
    const resumeWrites = store.writes.pause();
    try {
      const outcome = await this.#sealAll(attempt, replicas).then<SplitCommand, SplitCommand>(
        (boundary) => ({ type: 'commit-split', attempt, boundary }),
        (error: unknown) => ({ type: 'abort-split', attempt, reason: asNodeError(error).message, isFinal: false }),
      );
      await client.propose(outcome, SLOW_FAILOVER_MS);
      // A read barrier makes the meta leader send heartbeats now, which tell all members the outcome.
      await log.readBarrier(META_GROUP);
    } catch (err) {
      logger.debug({ err }, 'The outcome of an attempt to split is not known yet');
    } finally {
      resumeWrites();
    }
  }

  /**
   * Resolves when every replica is durably sealed at one position.
   * @returns undefined if the new groups begin with writes that no watch has received
   * @throws NodeError
   */
  async #sealAll(attempt: number, replicas: readonly GroupReplica[]): Promise<SplitBoundary | undefined> {
    const { nodeId, member, state } = this.#deps;
    const call = <T>(id: MemberId, rpc: (callee: SplitMember) => Promise<T>): Promise<T> =>
      rpc(member(id)).catch((error: unknown) => {
        throw new NodeError('UNAVAILABLE', `Node ${id}: ${asNodeError(error).message}`);
      });
    const machine = await this.#untilResolved();
    const isResolved = decidedParts(machine).length === 0;
    const boundary = boundaryOf(machine);
    const { end } = boundary;
    // A member that is down fails this call. That costs only its watches.
    if (isResolved) await Promise.allSettled([...state().nodes.keys()].map((id) => member(id).flushWatches(end)));
    const followers = replicas.filter((replica) => replica.nodeId !== nodeId);
    await Promise.all(followers.map((replica) => call(replica.nodeId, (callee) => callee.seal(attempt))));
    await call(nodeId, (callee) => callee.seal(attempt));
    if (!this.#areAllVoters(replicas)) throw new NodeError('UNAVAILABLE', 'A replica is being moved.');
    const reports = await Promise.all(
      replicas.map((replica) => call(replica.nodeId, (callee) => callee.report(attempt))),
    );
    globalThis.NORI_CHECKS &&
      mustHold('a commit needs a report of every replica', reports.length === replicas.length, reports.length);
    const isSame = ({ term, index }: Version): boolean => term === end.term && index === end.index;
    if (!reports.every(isSame))
      throw new NodeError('UNAVAILABLE', 'The replicas stopped at different entries, as after a change of leader.');
    return isResolved ? boundary : undefined;
  }

  /** A watch gets a transaction's writes from its resolve. Gives up on the resolves after a moment. @throws NodeError */
  async #untilResolved(): Promise<GroupStateMachine> {
    const { store, clock } = this.#deps;
    await this.#untilApplied();
    const deadlineMs = clock.monotonic() + ELECTION_TIMEOUT_MS;
    for (;;) {
      const machine = store.settledMachine(ONLY_GROUP);
      if (machine === undefined) throw new NodeError('UNAVAILABLE', "The leader's replica is being replaced.");
      if (decidedParts(machine).length === 0 || clock.monotonic() > deadlineMs) return machine;
      store.writes.passResolves(ONLY_GROUP);
      await sleep(clock, POLL_MS, this.#closed.signal);
      await this.#untilApplied();
    }
  }

  async #untilApplied(): Promise<void> {
    const { store, history, clock } = this.#deps;
    await history.whenAppended([ONLY_GROUP]);
    const deadlineMs = clock.monotonic() + ELECTION_TIMEOUT_MS;
    while (store.position(ONLY_GROUP)?.index !== history.lastPosition(ONLY_GROUP)?.index) {
      if (clock.monotonic() > deadlineMs) throw new NodeError('UNAVAILABLE', 'The writes in flight took too long.');
      await sleep(clock, POLL_MS, this.#closed.signal);
    }
  }
}
