import type { Clock } from 'nori-io';
import { manyGroupsFor } from '../../domain/cluster/default-groups.js';
import { countGroups, META_GROUP } from '../../domain/cluster/groups.js';
import { canHold, distinctHosts, type MemberId } from '../../domain/cluster/hosts.js';
import type { NodeVersion } from '../../domain/cluster/meta-command.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { ONLY_GROUP, SPLIT_GROUPS_MAX, type SplitCommand, type SplitState } from '../../domain/cluster/split-state.js';
import { NodeError } from '../../domain/node-error.js';
import { asSentence } from '../../domain/punctuation.js';
import { ELECTION_MS, SLOW_FAILOVER_MS } from '../../domain/timing.js';
import type { SplitProgress, SplitRequest } from '../../ports/kv.js';
import type { NodeReport, SplitStatus } from '../../ports/monitoring.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import type { MetaClient } from '../meta/meta-client.js';
import { invalid } from '../requests/validation.js';
import { within } from '../time/waiting.js';
import type { SurveyedMember } from './split-coordinator.js';

/** A member that has had the new groups for this long, and is still not ready, has a problem other than the split. */
const RESTART_MS = 30_000;

export interface SplitControlDependencies {
  readonly clock: Clock;
  readonly state: () => MetaState;
  readonly self: () => NodeVersion;
  readonly client: Pick<MetaClient, 'propose'>;
  readonly log: Pick<ReplicatedLog, 'readBarrier'>;
  /** Whether this process serves the one group. After the commit, it stays true until the node has restarted. */
  readonly hasOneGroup: boolean;
  /** Empty without {@link hasOneGroup}. */
  readonly survey: () => Promise<readonly SurveyedMember[]>;
  /** Of any member, including this one. Undefined if it does not respond. */
  readonly reportOf: (nodeId: MemberId) => Promise<NodeReport | undefined>;
  /** Whether gossip takes a member for dead or stopped. */
  readonly isGone: (nodeId: MemberId) => boolean;
}

/** The members' present readiness for a split, and their health reports. */
export interface Inspection {
  readonly surveys: readonly SurveyedMember[];
  readonly reports: ReadonlyMap<MemberId, NodeReport | undefined>;
  /** Why the group cannot be split now, with the remedy. Empty if it can. */
  readonly obstacle: string;
}

export const stayingMembers = ({ nodes, leavingNodes }: MetaState): MemberId[] =>
  [...nodes.keys()].filter((id) => !leavingNodes.has(id));

/** Empty if no node is being decommissioned. */
export const describeDecommission = ({ leavingNodes }: MetaState): string =>
  leavingNodes.size === 0
    ? ''
    : `A decommission is in progress on ${distinctHosts(leavingNodes).join(', ')}. Wait for its end, or cancel it.`;

/**
 * What an operator asks of a split: to begin it, to cancel it, and how far it has come. Any node serves that, because
 * the meta group has the record, and the group's leader does the work (`SplitCoordinator`). The checks here only spare
 * the cluster a split that could not finish. Its safety does not depend on them.
 */
export class SplitControl {
  readonly #deps: SplitControlDependencies;

  constructor(deps: SplitControlDependencies) {
    this.#deps = deps;
  }

  /** What the meta state alone says. Undefined if the cluster has always had several groups. */
  get recorded(): SplitStatus | undefined {
    const { state, hasOneGroup } = this.#deps;
    return hasOneGroup || state().split.phase === 'done' ? this.#statusOf(state().split) : undefined;
  }

  #statusOf(split: SplitState): SplitStatus {
    const { state, hasOneGroup } = this.#deps;
    const { groupCount, attempt, failedAttempts, wasCancelled } = split;
    const stopped = failedAttempts > 0 ? 'failed' : wasCancelled ? 'cancelled' : 'none';
    const phase = { copying: 'copying', done: hasOneGroup ? 'restarting' : 'done', stopped } as const;
    return {
      phase: phase[split.phase],
      groups: groupCount,
      revision: attempt,
      automatic: state().hasDefaultGroup && !wasCancelled,
      reason: phase[split.phase] === 'failed' ? split.reason : '',
      copiedBytes: 0,
      totalBytes: 0,
      failedAttempts,
    };
  }

  /**
   * With 0 `groups`, the number follows from that of the members.
   * @throws NodeError `INVALID_ARGUMENT`, `UNAVAILABLE`
   */
  async request({ groups, force, cancel }: SplitRequest): Promise<SplitStatus> {
    const { clock, log, state } = this.#deps;
    if (groups === 1 || groups > SPLIT_GROUPS_MAX) throw invalid(`A split makes 2 to ${SPLIT_GROUPS_MAX} Raft groups.`);
    await within(clock, ELECTION_MS, log.readBarrier(META_GROUP)).catch(() => {});
    const { split, groups: descriptors } = state();
    const isSameCount = groups === 0 || groups === split.groupCount;
    if (split.phase === 'done' && isSameCount && !cancel) return this.#statusOf(split);
    if (descriptors.length > 1) {
      throw invalid(
        `The cluster has ${split.phase === 'done' ? 'been split into ' : ''}${countGroups(descriptors.length)}, and ` +
          'only a single group can be split. For another number, restore a backup with --replication-groups.',
      );
    }
    if (cancel) return this.propose({ type: 'cancel-split' });
    if (split.phase === 'copying') {
      if (isSameCount) return this.#statusOf(split);
      throw invalid(`A split into ${countGroups(split.groupCount)} is in progress. Cancel it first, or omit --groups.`);
    }
    return this.#begin(split.attempt, groups || manyGroupsFor(stayingMembers(state()).length), force);
  }

  async #begin(attempt: number, groupCount: number, isForced: boolean): Promise<SplitStatus> {
    const { state } = this.#deps;
    const { obstacle, reports, surveys } = await this.inspect();
    if (!isForced && !state().hasDefaultGroup && !reports.values().some((report) => report?.split?.automatic)) {
      throw invalid(
        'The cluster was configured with one Raft group, so applications may rely on one order of all changes. ' +
          'After a split, only the changes of each shard are ordered. To split it anyway, add --force.',
      );
    }
    if (obstacle !== '') throw new NodeError('UNAVAILABLE', `The split was not begun. ${obstacle}`);
    const totalBytes = Math.max(0, ...surveys.map((survey) => survey.totalBytes));
    return { ...(await this.propose({ type: 'begin-split', attempt, groupCount })), totalBytes };
  }

  /** @throws NodeError */
  async propose(command: SplitCommand): Promise<SplitStatus> {
    const { result, state } = await this.#deps.client.propose(command, SLOW_FAILOVER_MS);
    if (!result.ok) throw invalid(result.why);
    return this.#statusOf(state.split);
  }

  async #reports(): Promise<Map<MemberId, NodeReport | undefined>> {
    const { state, reportOf } = this.#deps;
    return new Map(
      await Promise.all(Array.from(state().nodes.keys(), async (id) => [id, await reportOf(id)] as const)),
    );
  }

  async inspect(): Promise<Inspection> {
    const [surveys, reports] = await Promise.all([this.#deps.survey(), this.#reports()]);
    const ofMembers = surveys.flatMap((survey) => memberObstacle(survey, reports.get(survey.nodeId)) ?? []);
    const state = this.#deps.state();
    return { surveys, reports, obstacle: ofMembers.join(' ') || describeDecommission(state) || describeMove(state) };
  }

  async progress(): Promise<SplitProgress> {
    const split = this.recorded;
    if (split?.phase === 'done') return this.#restartProgress(split);
    if (split?.phase !== 'copying') return { split, downMembers: [] };
    const { reason } = this.#deps.state().split;
    const { surveys, obstacle } = await this.inspect();
    // If the record has changed meanwhile, discard the survey: it may show members that restart after the commit.
    if (this.recorded?.revision !== split.revision) return { split: this.recorded, downMembers: [] };
    const [slowest] = surveys
      .filter(({ hasReplica }) => hasReplica)
      .sort((a, b) => b.totalBytes - b.copiedBytes - (a.totalBytes - a.copiedBytes));
    const { copiedBytes = 0, totalBytes = 0 } = slowest ?? {};
    const retry =
      split.failedAttempts > 0 ? `Attempt ${split.failedAttempts} has failed, and is repeated. ${reason}` : '';
    return { split: { ...split, copiedBytes, totalBytes, reason: obstacle || retry }, downMembers: [] };
  }

  async #restartProgress(split: SplitStatus): Promise<SplitProgress> {
    const pending = [] as MemberId[];
    const downMembers = [] as MemberId[];
    for (const [nodeId, report] of await this.#reports()) {
      if (report === undefined && this.#deps.isGone(nodeId)) downMembers.push(nodeId);
      else if (report?.split?.phase !== 'done' || (!report.ready && report.uptimeMs < RESTART_MS)) pending.push(nodeId);
    }
    if (pending.length === 0) return { split, downMembers };
    const reason = `The new Raft groups are not served yet by ${distinctHosts(pending).join(', ')}.`;
    return { split: { ...split, phase: 'restarting', reason }, downMembers };
  }
}

/** A member without a replica may be down: it changes its layout when it returns. */
const memberObstacle = (
  { nodeId, hasReplica, obstacle }: SurveyedMember,
  report: NodeReport | undefined,
): string | undefined => {
  if (hasReplica && report === undefined) return `Node ${nodeId} does not respond. Start it, or replace it.`;
  if (obstacle !== '')
    return `${obstacle.startsWith(`Node ${nodeId} `) ? '' : `Node ${nodeId}: `}${asSentence(obstacle)}`;
  if (!hasReplica || report === undefined) return undefined;
  if (report.votingShards?.length === 0) return `Node ${nodeId} is still receiving its replica. Wait until it has.`;
  if (report.ready) return undefined;
  return `Node ${nodeId} is not ready: ${asSentence(report.reasons[0] ?? 'It is stopping')} See norikv status.`;
};

const describeMove = (state: MetaState): string => {
  const count = state.descriptorOf(ONLY_GROUP)!.replicas.length;
  const { replicationFactor } = state.settings!;
  const isSettled =
    count === replicationFactor || (count < replicationFactor && !canHold(state.stayingHosts(), count + 1));
  return isSettled ? '' : 'A replica is being added or moved. Wait until that is done.';
};
