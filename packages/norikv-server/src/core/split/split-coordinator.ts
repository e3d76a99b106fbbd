import type { Clock } from 'nori-io';
import { META_GROUP } from '../../domain/cluster/groups.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import type { GroupReplica, MetaState } from '../../domain/cluster/meta-state.js';
import { ONLY_GROUP } from '../../domain/cluster/split-state.js';
import type { Version } from '../../domain/kv/version.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import { ELECTION_TIMEOUT_MS, SLOW_FAILOVER_MS } from '../../domain/timing.js';
import type { LogHistory } from '../../ports/log-history.js';
import type { Logger } from '../../ports/logger.js';
import type { SplitMember, SplitReadiness } from '../../ports/split.js';
import type { MetaClient } from '../meta/meta-client.js';
import type { ControllableLog } from '../placement/placement-reconciler.js';
import type { Store } from '../store/store.js';
import { sleep } from '../time/waiting.js';

const SURVEY_INTERVAL_MS = 250;
const POLL_MS = 2;
/** The wait after the first failed attempt, in which the cluster serves. It doubles with each further one. */
const BACKOFF_MS = 2_000;

export interface SplitCoordinatorDependencies {
  readonly nodeId: MemberId;
  readonly store: Pick<Store, 'leads' | 'position' | 'writes'>;
  readonly log: Pick<ControllableLog, 'awaitLeader' | 'control' | 'readBarrier'>;
  readonly history: Pick<LogHistory, 'lastPosition' | 'whenAppended'>;
  readonly state: () => MetaState;
  readonly client: Pick<MetaClient, 'propose'>;
  /** Any member, including this one. */
  readonly member: (nodeId: MemberId) => SplitMember;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** What a member has said about itself, or why it has not. */
export interface SurveyedMember extends SplitReadiness {
  readonly nodeId: MemberId;
  readonly hasReplica: boolean;
}

/**
 * Leads the split of the cluster's only Raft group to its commit (docs/rules.md, 23). Every node has one, and that of
 * the group's leader acts. It keeps no state, so a new leader simply goes on. Two of them do no harm, because a replica
 * has one seal per attempt, and the meta group decides each attempt once.
 *
 *  1. Survey the members until every replica has a complete copy.
 *  2. Hold new writes, and wait until those in the log are applied, so that all replicas can stop at the same entry.
 *  3. Seal the followers, and then the leader, whose read barriers they need.
 *  4. Collect the reports. Propose the commit if all have one position, and otherwise the abort.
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
    // Only the close ends it with an error.
    this.#run().catch(() => {});
  }

  close(): void {
    this.#closed.abort();
  }

  /** Asks all members. One without a replica may be down: it changes its layout when it returns. */
  survey(isLast = false): Promise<SurveyedMember[]> {
    const { state, member } = this.#deps;
    const { replicas } = state().descriptorOf(ONLY_GROUP)!;
    const ask = async (nodeId: MemberId): Promise<SurveyedMember> => {
      const hasReplica = replicas.some((replica) => replica.nodeId === nodeId);
      try {
        return { ...(await member(nodeId).survey(isLast)), nodeId, hasReplica };
      } catch (error) {
        const obstacle = hasReplica ? `${asNodeError(error).message} Start it, or replace it.` : '';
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
      await sleep(clock, hasFailed ? BACKOFF_MS * 2 ** (failures - 1) : SURVEY_INTERVAL_MS, this.#closed.signal);
      // A group that was never written to has no replicas to copy yet.
      log.awaitLeader(ONLY_GROUP)?.catch(() => {});
      if (!store.leads(ONLY_GROUP) || !this.#isCurrent(split.attempt)) continue;
      const { replicas } = state().descriptorOf(ONLY_GROUP)!;
      const areReady = (await this.#areReady(false)) && (await this.#areReady(true));
      if (areReady && this.#areAllVoters(replicas) && store.leads(ONLY_GROUP) && this.#isCurrent(split.attempt)) {
        await this.#attempt(split.attempt, replicas);
      }
    }
    this.#isRunning = false;
  }

  async #areReady(isLast: boolean): Promise<boolean> {
    return (await this.survey(isLast)).every(({ isReady, obstacle }) => isReady && obstacle === '');
  }

  #isCurrent(attempt: number): boolean {
    return this.#deps.state().split.attempt === attempt && !this.#closed.signal.aborted;
  }

  /** A further member of the Raft configuration could apply entries, and would not be sealed. */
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
      const reason = await this.#sealAll(attempt, replicas).then(
        () => undefined,
        (error: unknown) => asNodeError(error).message,
      );
      if (reason === undefined) await client.propose({ type: 'commit-split', attempt }, SLOW_FAILOVER_MS);
      else await client.propose({ type: 'abort-split', attempt, reason, isFinal: false }, SLOW_FAILOVER_MS);
      // Its heartbeats tell all members the outcome at once.
      await log.readBarrier(META_GROUP);
    } catch (err) {
      logger.debug({ err }, 'The outcome of an attempt to split is not known yet');
    } finally {
      resumeWrites();
    }
  }

  /** Resolves when every replica is durably sealed at one position. @throws NodeError */
  async #sealAll(attempt: number, replicas: readonly GroupReplica[]): Promise<void> {
    const { nodeId, member } = this.#deps;
    const call = <T>(id: MemberId, rpc: (callee: SplitMember) => Promise<T>): Promise<T> =>
      rpc(member(id)).catch((error: unknown) => {
        throw new NodeError('UNAVAILABLE', `Node ${id}: ${asNodeError(error).message}`);
      });
    await this.#untilApplied();
    const followers = replicas.filter((replica) => replica.nodeId !== nodeId);
    await Promise.all(followers.map((replica) => call(replica.nodeId, (callee) => callee.seal(attempt))));
    await call(nodeId, (callee) => callee.seal(attempt));
    if (!this.#areAllVoters(replicas)) throw new NodeError('UNAVAILABLE', 'A replica is being moved.');
    const reports = await Promise.all(
      replicas.map((replica) => call(replica.nodeId, (callee) => callee.report(attempt))),
    );
    const isSame = ({ term, index }: Version): boolean => term === reports[0]!.term && index === reports[0]!.index;
    if (!reports.every(isSame))
      throw new NodeError('UNAVAILABLE', 'The leader changed while the replicas were sealed.');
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
