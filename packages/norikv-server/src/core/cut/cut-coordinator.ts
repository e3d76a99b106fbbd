import type { Clock } from 'nori-io';
import { mustHold } from 'nori-observe/invariants';
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import { type CutStep, decodeLogEnds, encodeCutStep, type LogEnd } from '../../domain/peer-calls/cut-step.js';
import { QUORUM_TIMEOUT_MS, SLOW_FAILOVER_MS } from '../../domain/timing.js';
import type { Cut } from '../../ports/backup.js';
import type { ClusterTime } from '../../ports/cluster-time.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import { PEER_METHOD, type PeerCalls } from '../../ports/peer-calls.js';
import type { UserDirectory } from '../../ports/users.js';
import type { LeaderLocator } from '../leaders/leader-locator.js';
import { CONFIRM_MS_MAX, type CutParticipant, PAUSE_MS_MAX } from './cut-participant.js';
import { CutReports } from './cut-reports.js';

/** No attempt begins later than this. It is long enough for two elections. */
const CUT_TIMEOUT_MS = SLOW_FAILOVER_MS;
/** Starting fails when no further group has got a leader for this long. */
const START_IDLE_MS = QUORUM_TIMEOUT_MS + SLOW_FAILOVER_MS;
const CALL_TIMEOUT_MS = 1_000;
const RETRY_MS_MIN = 20;
const RETRY_MS_MAX = 500;

/** Ends a leader's pause or freeze, and returns those of `ends` that it confirms. */
type Resume = (nodeId: string, ends: readonly LogEnd[]) => Promise<readonly LogEnd[]>;

export interface CutCoordinatorDependencies {
  /** The participant on this node. */
  readonly participant: CutParticipant;
  readonly peers: Pick<GroupPeers, 'nodeId' | 'reachable' | 'membersOf'>;
  readonly leaders: LeaderLocator;
  /** Undefined: there are no other nodes. */
  readonly calls: PeerCalls | undefined;
  readonly clock: Clock;
  readonly time: ClusterTime;
  readonly users: Pick<UserDirectory, 'table' | 'refresh'>;
  /** The number of data groups. */
  readonly groupCount: () => number;
  /** The feature level in this node's meta state. */
  readonly level: () => number;
}

/**
 * Takes consistent cuts: one committed log position per group, which together describe the cluster at one instant.
 *
 * A backup copies each group's data up to its position. It is not enough to ask each leader for the end of its log,
 * because the responses are from different moments. If a client writes an order in group 1 and then its invoice in
 * group 2, an early response for group 1 and a late one for group 2 give an invoice without its order. Timestamps would
 * need clocks that agree. So each leader keeps its logs from growing until all have responded.
 *
 * An attempt has three steps, each one round trip to the nodes' {@link CutParticipant}s:
 *
 *  1. `locate` asks all reachable nodes which groups they lead, until every group has a leader that responds. Nothing
 *     is paused yet, so a cut that cannot succeed delays no write, and a node that leads nothing takes no further part.
 *  2. `pause` makes the leaders stop proposing, and report the ends of their logs. The instant of the cut is the one at
 *     which the last report arrives.
 *  3. `resume` ends the pauses. Each leader confirms that its logs have not grown since its report, that it has not
 *     been replaced, and that the reported entries are committed.
 *
 * At the instant of the cut, each group's log therefore ended at the reported position. Every write in the cut had
 * begun by then, and every write that was acknowledged by then is in it. So if the cut has B, and A completed before B
 * began, the cut has A.
 *
 * Any failure discards the attempt. Attempts of several callers or nodes may overlap.
 *
 * A snapshot's cut has the same rounds, but freezes commits instead of pausing proposals (`SnapshotCuts`).
 */
export class CutCoordinator {
  readonly #deps: CutCoordinatorDependencies;
  #attempts = 0;

  constructor(deps: CutCoordinatorDependencies) {
    this.#deps = deps;
  }

  /** See `BackupSource.startGroups`. */
  async startGroups(): Promise<void> {
    const { clock, peers, leaders } = this.#deps;
    let missing: readonly GroupId[] = [];
    let fewestMissing = Number.POSITIVE_INFINITY;
    let deadlineMs = 0;
    for (let round = 0; ; round++) {
      const { revision } = leaders;
      const located = await this.#locate(missing);
      if (located.isComplete) return;
      missing = located.missing();
      if (missing.length < fewestMissing) {
        fewestMissing = missing.length;
        deadlineMs = clock.monotonic() + START_IDLE_MS;
      }
      if (clock.monotonic() >= deadlineMs) throw located.missingError((group) => peers.membersOf(group));
      await this.#backOff(round, revision);
    }
  }

  /**
   * Locates the leaders, and starts the groups that have no known leader.
   * @throws NodeError unless every group has a leader
   */
  async leaders(): Promise<ReadonlyMap<string, readonly LogEnd[]>> {
    const { leaders, peers } = this.#deps;
    const located = await this.#locate(this.#groups().filter((group) => leaders.leaderOf(group) === undefined));
    if (!located.isComplete) throw located.missingError((group) => peers.membersOf(group));
    return located.byLeader();
  }

  /** See `BackupSource.cut`. */
  async cut(): Promise<Cut> {
    const { clock, users, level } = this.#deps;
    const deadlineMs = clock.monotonic() + CUT_TIMEOUT_MS;
    const { timeMs, positions } = await this.#retry(deadlineMs, () => this.#attempt());
    // This also brings the feature level up to that of every entry in the cut.
    await this.#retry(deadlineMs, async () => {
      if (!(await users.refresh())) throw usersUnconfirmed();
    });
    return { timeMs, positions, users: users.table.encode(), featureLevel: level() };
  }

  async #attempt(): Promise<Pick<Cut, 'timeMs' | 'positions'>> {
    const { peers, time } = this.#deps;
    if (!time.isConfirmed()) throw timeUnconfirmed();
    const located = await this.#locate([]);
    if (!located.isComplete) throw located.missingError((group) => peers.membersOf(group));

    const leaders = [...located.byLeader().keys()];
    const attempt = `${peers.nodeId}/${++this.#attempts}`;
    const paused = await this.gather(leaders, (nodeId) =>
      this.#call(nodeId, { kind: 'pause', attempt }, CALL_TIMEOUT_MS),
    );
    const timeMs = time.now();
    const isUsable = paused.isComplete && time.isConfirmed();

    const reported = isUsable ? paused.byLeader() : new Map<string, LogEnd[]>();
    await this.confirm(leaders, reported, (nodeId, ends) =>
      this.#call(nodeId, { kind: 'resume', attempt, ends }, CONFIRM_MS_MAX + CALL_TIMEOUT_MS),
    );
    if (!isUsable) throw paused.isComplete ? timeUnconfirmed() : leaderLost(paused.missing()[0]!);
    const ends = [...reported.values()].flat().sort((a, b) => a.group - b.group);
    globalThis.NORI_CHECKS &&
      mustHold(
        'a cut has one position for each group',
        ends.every(({ group }, at) => group === groupIdAt(at)),
      );
    return { timeMs, positions: new Map(ends.map(({ group, term, index }) => [group, { term, index }])) };
  }

  #groups(): GroupId[] {
    return Array.from({ length: this.#deps.groupCount() }, (_, at) => groupIdAt(at));
  }

  /** A member that does not respond delays this only until the groups that are missing have new leaders. */
  #locate(start: readonly GroupId[]): Promise<CutReports> {
    const { peers, leaders } = this.#deps;
    const ask = (nodeId: string) => this.#call(nodeId, { kind: 'locate', start }, CALL_TIMEOUT_MS);
    const reports = new CutReports(this.#deps.groupCount());
    return new Promise((resolve) => {
      const gather = (nodeIds: readonly string[]) => this.gather(nodeIds, ask, reports);
      const finish = (): void => {
        stop();
        resolve(reports);
      };
      const stop = leaders.onChange((changed) => {
        const winners = reports.missing().flatMap((group) => (changed.has(group) ? leaders.targetOf(group) : []));
        if (winners.length > 0) void gather([...new Set(winners)]).then(() => reports.isComplete && finish());
      });
      void gather([peers.nodeId, ...peers.reachable()]).then(finish);
    });
  }

  /** Resolves as soon as every group is reported, or else when all calls have ended. */
  gather(
    nodeIds: readonly string[],
    report: (nodeId: string) => Promise<readonly LogEnd[]>,
    reports = new CutReports(this.#deps.groupCount()),
  ): Promise<CutReports> {
    return new Promise((resolve) => {
      const calls = nodeIds.map(async (nodeId) => {
        try {
          const ends = await report(nodeId);
          this.#deps.leaders.noteLeaderships(nodeId, ends);
          // A report from after the instant of the cut is no part of it.
          if (!reports.isComplete) reports.add(nodeId, ends);
        } catch (error) {
          reports.addFailure(nodeId, asNodeError(error));
        }
        if (reports.isComplete) resolve(reports);
      });
      void Promise.all(calls).then(() => resolve(reports));
    });
  }

  /** The last round of an attempt. @throws NodeError unless each leader confirms all that it has reported */
  confirm(
    leaders: readonly string[],
    reported: ReadonlyMap<string, readonly LogEnd[]>,
    resume: Resume,
  ): Promise<unknown> {
    return Promise.all(leaders.map((nodeId) => this.#resume(nodeId, resume, reported.get(nodeId) ?? [])));
  }

  /** @throws NodeError unless the node confirms all of `ends` */
  async #resume(nodeId: string, resume: Resume, ends: readonly LogEnd[]): Promise<void> {
    const response = resume(nodeId, ends);
    if (ends.length === 0) {
      // If the call is lost, the pause expires.
      response.catch(() => {});
      return;
    }
    const confirmed = await response.catch((cause: unknown) => {
      const message = `Node ${nodeId} did not confirm the cut: ${asNodeError(cause).message} Retry.`;
      throw new NodeError('UNAVAILABLE', message, { cause });
    });
    const groups = new Set(confirmed.map(({ group }) => group));
    const unconfirmed = ends.find(({ group }) => !groups.has(group));
    if (unconfirmed !== undefined) throw notConfirmed(nodeId, unconfirmed.group);
  }

  async #call(nodeId: string, step: CutStep, timeoutMs: number): Promise<readonly LogEnd[]> {
    const { peers, participant, calls } = this.#deps;
    if (nodeId === peers.nodeId) return participant.run(step);
    // Another node is reachable only through the calls.
    return decodeLogEnds(await calls!.call(nodeId, PEER_METHOD.backupCut, encodeCutStep(step), timeoutMs));
  }

  async #retry<T>(deadlineMs: number, work: () => Promise<T>): Promise<T> {
    for (let round = 0; ; round++) {
      const { revision } = this.#deps.leaders;
      try {
        return await work();
      } catch (error) {
        if (this.#deps.clock.monotonic() >= deadlineMs) throw error;
      }
      await this.#backOff(round, revision);
    }
  }

  /** @throws NodeError `UNAVAILABLE` if the node is shutting down */
  async #backOff(round: number, revision: number): Promise<void> {
    const { leaders, participant } = this.#deps;
    if (participant.isClosed) throw new NodeError('UNAVAILABLE', 'The node is shutting down. Retry on another node.');
    await leaders.awaitChange(this.#groups(), revision, Math.min(RETRY_MS_MAX, RETRY_MS_MIN * 2 ** round));
  }
}

const leaderLost = (group: GroupId): NodeError =>
  new NodeError(
    'UNAVAILABLE',
    `The leader of Raft group ${group} changed or stopped responding during the backup's cut. Retry.`,
  );

const notConfirmed = (nodeId: string, group: GroupId): NodeError =>
  new NodeError(
    'UNAVAILABLE',
    `Node ${nodeId} could not confirm the cut of Raft group ${group}: the group changed its leader or ` +
      `lacks a quorum, or a node took over ${PAUSE_MS_MAX} ms to respond. Retry when the cluster is healthy.`,
  );

const timeUnconfirmed = (): NodeError =>
  new NodeError(
    'UNAVAILABLE',
    'This node cannot confirm its clock with a majority of the nodes, so it cannot date a backup. ' +
      'Check the clocks, and start the nodes that are down.',
  );

const usersUnconfirmed = (): NodeError =>
  new NodeError(
    'QUORUM_UNAVAILABLE',
    'This node cannot read the users for a backup: it is far behind, or the meta group has no quorum. ' +
      'Start the nodes that are down, or retry on another node.',
  );
