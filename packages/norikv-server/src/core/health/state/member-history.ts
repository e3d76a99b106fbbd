// What the facts of one moment do not show: whether a member has just returned, makes progress, or keeps failing.
import { countHosts, type MemberId } from '../../../domain/cluster/hosts.js';
import { FAILOVER_MS } from '../../../domain/timing.js';
import type { Absence } from '../../../ports/health.js';
import type { ClusterFacts } from './cluster-facts.js';

/** A stopped node counts as restarting for this long. A returning one is catching up until it makes no progress for as long. */
export const RESTART_MS = 60_000;
/** The backlog is compared at this interval, because it rises and falls with every batch of writes. */
const TREND_MS = 10_000;
/** A member that has caught up often falls behind again while it warms up. */
const SETTLED_MS = 15_000;
const FLAPS_MS = 10 * 60_000;

export type Stage = 'away' | 'silent' | 'behind' | 'current';

/** Times are monotonic. */
export interface MemberHistory {
  readonly stage: Stage;
  readonly stageMs: number;
  /** The furthest stage since it was away. */
  readonly reached: number;
  readonly lagBytes: number;
  /** It has been away, and has not been current for long since. */
  readonly isReturning: boolean;
  /** It was stopped cleanly, has not been current since, and is still down or makes progress. */
  readonly isRestarting: boolean;
  /** When it was last not current. */
  readonly unsettledMs: number;
  /** When it last reached a further stage, or had reduced its backlog. */
  readonly progressMs: number;
  readonly trend: { readonly atMs: number; readonly bytes: number };
  /** The cluster's time when it went away. This and the following count only while the viewer reaches half the nodes. */
  readonly awayAtMs?: number | undefined;
  /** Since when it is unreachable. */
  readonly failedMs?: number | undefined;
  /** The starts of such times in the last ten minutes. A suspicion that is soon refuted is none. */
  readonly failuresMs: readonly number[];
}

const STAGES: readonly Stage[] = ['away', 'silent', 'behind', 'current'];

/** A member that the viewer sees for the first time may have started with it. */
const unknownAt = (atMs: number): MemberHistory => ({
  stage: 'away',
  stageMs: atMs,
  reached: 0,
  lagBytes: 0,
  isReturning: true,
  isRestarting: false,
  unsettledMs: atMs,
  progressMs: atMs,
  trend: { atMs, bytes: 0 },
  failuresMs: [],
});

/** Whether a member has returned, is not current yet, and still makes progress. */
export const isCatchingUp = (history: MemberHistory | undefined, nowMs: number): boolean =>
  history?.isReturning === true &&
  ['silent', 'behind'].includes(history.stage) &&
  nowMs - history.progressMs < RESTART_MS;

/** What the viewer tells its peers, so that one that has restarted knows it too. */
export const absencesIn = (histories: ReadonlyMap<MemberId, MemberHistory>): Absence[] =>
  [...histories].flatMap(([peer, { awayAtMs: sinceMs, failuresMs }]) =>
    sinceMs === undefined && failuresMs.length === 0 ? [] : { peer, sinceMs, failures: failuresMs.length },
  );

export const followMembers = (
  { nodes, reports, viewer, atMs, monotonicMs: nowMs }: ClusterFacts,
  histories: ReadonlyMap<MemberId, MemberHistory> | undefined,
): Map<MemberId, MemberHistory> => {
  const lags = Map.groupBy(
    [...reports.values()].flatMap(({ behind = [] }) => behind),
    ({ peer }) => peer,
  );
  // A member that is cut off sees all the others fail.
  const isWitness = 2 * countHosts([...reports.keys()]) >= countHosts(nodes.map(({ nodeId }) => nodeId));
  const follow = ({ nodeId, state }: ClusterFacts['nodes'][number]): [MemberId, MemberHistory] => {
    const before = histories?.get(nodeId) ?? unknownAt(nowMs);
    const facts = reports.get(nodeId);
    const lagBytes = (lags.get(nodeId) ?? []).reduce((sum, { bytes }) => sum + bytes, 0);
    const running = facts === undefined ? 'silent' : facts.isCatchingUp || lags.has(nodeId) ? 'behind' : 'current';
    // Gossip suspects a node that is busy with its return, and such a node suspects the others.
    const isExcused =
      state === 'suspect' &&
      before.stage !== 'away' &&
      [before, histories?.get(viewer)].some((each) => isCatchingUp(each, nowMs));
    const stage = (state !== 'alive' && !isExcused) || facts?.isStopping ? 'away' : running;
    const rank = STAGES.indexOf(stage);
    const isDue = nowMs - before.trend.atMs >= TREND_MS;
    const hasProgressed = rank > before.reached || (stage === 'behind' && isDue && lagBytes < before.trend.bytes);
    const isStopped = state === 'left' || facts?.isStopping === true;
    const isRestarting =
      isStopped || (before.isRestarting && stage !== 'current' && nowMs - before.progressMs < RESTART_MS);
    // Gossip may even declare a slow node dead while it starts. What it has reached until then still counts.
    const isAway = stage === 'away' && (isStopped || !isRestarting);
    const unsettledMs = stage === 'current' ? before.unsettledMs : nowMs;
    const failedMs = isAway && isWitness && !isStopped ? (before.failedMs ?? nowMs) : undefined;
    const isFailure =
      failedMs !== undefined && nowMs - failedMs >= FAILOVER_MS && !before.failuresMs.includes(failedMs);
    const failuresMs = before.failuresMs.filter((startMs) => nowMs - startMs < FLAPS_MS);
    const history: MemberHistory = {
      stage,
      stageMs: stage === before.stage ? before.stageMs : nowMs,
      reached: isAway ? 0 : Math.max(rank, before.reached),
      lagBytes,
      isReturning: stage === 'away' || (before.isReturning && nowMs - unsettledMs < SETTLED_MS),
      isRestarting,
      unsettledMs,
      progressMs: isAway || stage === 'current' || hasProgressed ? nowMs : before.progressMs,
      trend: isDue || stage !== before.stage ? { atMs: nowMs, bytes: lagBytes } : before.trend,
      awayAtMs: stage === 'away' ? (before.awayAtMs ?? (isWitness ? Math.round(atMs) : undefined)) : undefined,
      failedMs,
      failuresMs: isFailure ? [...failuresMs, failedMs] : failuresMs,
    };
    return [nodeId, history];
  };
  return new Map(nodes.map(follow));
};
