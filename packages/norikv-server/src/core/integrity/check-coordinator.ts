import type { Clock } from 'nori-io';
import { type GroupId, META_GROUP } from '../../domain/cluster/groups.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import {
  type CheckStep,
  decodeReplicaReport,
  encodeCheckStep,
  type ReplicaReport,
  replicaReport,
} from '../../domain/peer-calls/check-step.js';
import { asClause } from '../../domain/punctuation.js';
import { SLOW_FAILOVER_MS } from '../../domain/timing.js';
import type { CheckEvent, CheckProgress, CheckRequest, GroupCheck } from '../../ports/check.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import { PEER_METHOD, type PeerCalls } from '../../ports/peer-calls.js';
import { sleep } from '../time/waiting.js';
import type { CheckParticipant } from './check-participant.js';
import { judge, mostCommon, type Reports } from './check-verdict.js';

/** For each attempt after the first, how far after the latest applied time the replicas capture. */
const MARGINS_MS = [50, 250, 1_000, 3_000];
/** How long a node has to respond to a call, and to reach the time of the capture. */
const TIMEOUT_MS = SLOW_FAILOVER_MS;
/** The same for a node that has missed it before, so that such a node does not delay every group by as much. */
const SLOW_NODE_TIMEOUT_MS = 1_000;
/** The check stops waiting for a rebuild that has made no progress for this long. The node keeps trying. */
const REBUILD_STALL_MS = 30_000;
const POLL_MS_MIN = 2;
const POLL_MS_MAX = 250;

export interface CheckCoordinatorDependencies {
  /** This node's own. */
  readonly participant: Pick<CheckParticipant, 'run' | 'isClosed'>;
  readonly peers: Pick<GroupPeers, 'nodeId' | 'reachable' | 'membersOf'>;
  /** Undefined: there are no other nodes. */
  readonly calls: PeerCalls | undefined;
  readonly state: () => Pick<MetaState, 'nodes' | 'groupIds'>;
  readonly clock: Clock;
}

/** One call of {@link CheckCoordinator.check}. */
interface Run extends CheckRequest {
  readonly signal: AbortSignal;
  readonly slowNodes: Set<string>;
}

/** Work that reports progress, and then returns a result. */
type Steps<T> = AsyncGenerator<CheckEvent, T>;

/**
 * Compares the replicas of each group by a hash at one log index, one group at a time and without pausing writes.
 *
 * Hashing each replica on request would compare different states, because a busy group has moved on between two calls.
 * Naming an index in advance fails too, as nobody knows how far the log will get. So the coordinator names a group time
 * shortly ahead. For example, it names 12:00:00.050, and entry 731 is the first with that time or a later one. Every
 * replica captures its state after entry 731, whenever it applies it, and hashes that at leisure.
 *
 * An attempt has these steps, each a call to the {@link CheckParticipant} of every replica:
 *
 *  1. `arm` names a group time. Each replica captures its state once its applied time has reached that. Times come from
 *     the log, so all replicas that were armed early enough capture after the same entry.
 *  2. `poll` waits for the captures. If no write reaches the time, the leader commits a time entry.
 *  3. `hash` starts the replicas that captured at the same index, and is repeated until they are done.
 *  4. `finish` tells each replica its verdict.
 *
 * The first attempt names time 0, so the replicas capture at once. That suffices for an idle group, which then needs
 * neither a log entry nor a quorum. If the indexes differ, further attempts name a time ever further after the latest
 * applied one. The meta group has no time and few entries, so its replicas always capture at once.
 *
 * Only hashes at the same index are compared. Every other replica is reported as not checked. The coordinator keeps no
 * state between checks, so checks may overlap and may be abandoned at any step. The nodes record a check as passed only
 * on the step `passed`, which follows once one call has found every group of the cluster equal.
 */
export class CheckCoordinator {
  readonly #deps: CheckCoordinatorDependencies;
  #attempts = 0;

  constructor(deps: CheckCoordinatorDependencies) {
    this.#deps = deps;
  }

  /**
   * Runs as the events are consumed.
   * @throws NodeError `INVALID_ARGUMENT` for an unknown group, `UNAVAILABLE` if the node stops, or the signal's reason
   */
  async *check(request: CheckRequest, signal: AbortSignal): Steps<void> {
    const all = [META_GROUP, ...this.#deps.state().groupIds()];
    const unknown = request.groups.find((group) => !all.includes(group));
    if (unknown !== undefined) {
      const message = `There is no Raft group ${unknown}. The groups are 0 (the meta group) to ${all.length - 1}.`;
      throw new NodeError('INVALID_ARGUMENT', message);
    }
    const groups = request.groups.length === 0 ? all : all.filter((group) => request.groups.includes(group));
    yield { type: 'plan', groups, groupCount: all.length - 1 };
    const run: Run = { ...request, signal, slowNodes: new Set() };
    const compared = new Set<string>();
    let equalGroups = 0;
    for (const group of groups) {
      const found = yield* this.#compare(run, group);
      const result = request.repair ? yield* this.#repair(run, found) : found;
      for (const { nodeId } of result.replicas) compared.add(nodeId);
      // Before the last result, after which the caller may leave.
      if (result.verdict === 'equal' && ++equalGroups === all.length) {
        this.#assertRunning(run);
        await Promise.all(Array.from(compared, (nodeId) => this.#call(run, nodeId, { kind: 'passed' })));
      }
      yield { type: 'result', ...result };
    }
  }

  async *#compare(run: Run, group: GroupId): Steps<GroupCheck> {
    const { peers, state, clock } = this.#deps;
    let timeMs = 0;
    for (let attempt = 0; ; attempt++) {
      this.#assertRunning(run);
      const marginMs = MARGINS_MS[attempt];
      const isLast = marginMs === undefined;
      // The wall clock keeps the sessions of a restarted coordinator apart.
      const session = `${peers.nodeId}/${Math.floor(clock.now())}/${++this.#attempts}`;
      const hosts = group === META_GROUP ? [...state().nodes.keys()] : peers.membersOf(group);
      const reports: Reports = new Map(hosts.toSorted().map((nodeId) => [nodeId, replicaReport('waiting')]));
      let result: GroupCheck | undefined;
      try {
        await this.#send(run, reports, ['waiting'], { kind: 'arm', session, group, timeMs });
        if (timeMs > 0) yield* this.#awaitCaptures(run, group, reports, session, MARGINS_MS[attempt - 1]!);
        const latestMs = Math.max(timeMs, ...Array.from(reports.values(), (report) => report.timeMs));
        if (group !== META_GROUP) timeMs = latestMs + (marginMs ?? 0);
        excludeUnaligned(reports);
        if (isLast || !has(reports, 'lost')) yield* this.#hash(run, group, reports, session);
        if (isLast || !has(reports, 'lost')) result = judge(group, reports);
      } finally {
        await this.#finish(run, reports, session, result);
      }
      if (result !== undefined) return result;
      if (group === META_GROUP) await this.#sleep(run, marginMs! / 2);
    }
  }

  async *#awaitCaptures(run: Run, group: GroupId, reports: Reports, session: string, marginMs: number): Steps<void> {
    const { clock } = this.#deps;
    const dueMs = clock.monotonic() + marginMs;
    for (let round = 0; has(reports, 'waiting'); round++) {
      yield* this.#backOff(run, round, { group, bytes: 0, rebuilding: '' });
      await this.#send(run, reports, ['waiting'], { kind: 'poll', session });
      const reason = has(reports, 'captured')
        ? 'the replica is behind, or is still being copied to the node'
        : 'the group committed no entry: its leader is missing or refuses writes';
      for (const [nodeId, { state }] of reports) {
        if (state === 'captured') run.slowNodes.delete(nodeId);
        if (state !== 'waiting' || clock.monotonic() < dueMs + timeoutOf(run, nodeId)) continue;
        run.slowNodes.add(nodeId);
        reports.set(nodeId, replicaReport('failed', { reason }));
      }
    }
  }

  async *#hash(run: Run, group: GroupId, reports: Reports, session: string): Steps<void> {
    const inState = (state: ReplicaReport['state']) => [...reports.values()].filter((each) => each.state === state);
    if (reports.size > 1 && inState('captured').length < 2) return;
    // Replicas that are done get the step too, so that their sessions do not expire.
    const step = { kind: 'hash', session, bytesPerSecond: run.bytesPerSecond } as const;
    for (let round = 0; ; round++) {
      await this.#send(run, reports, ['captured', 'hashing', 'hashed'], step);
      if (!has(reports, 'hashing')) return;
      const bytes = Math.min(...inState('hashing').map((report) => report.bytes));
      yield* this.#backOff(run, round, { group, bytes, rebuilding: '' });
    }
  }

  /** Waits only for the replicas that have a verdict to record. A session whose step is lost expires. */
  async #finish(run: Run, reports: Reports, session: string, result: GroupCheck | undefined): Promise<void> {
    const calls = Array.from(reports, ([nodeId, { state }]) => {
      if (state === 'blank') return undefined;
      const verdict = result?.replicas.find((replica) => replica.nodeId === nodeId)?.verdict ?? 'unchecked';
      const call = this.#call(run, nodeId, { kind: 'finish', session, verdict });
      return verdict === 'unchecked' ? undefined : call;
    });
    await Promise.all(calls);
  }

  /** Rebuilds the minority, and compares the group again. */
  async *#repair(run: Run, found: GroupCheck): Steps<GroupCheck> {
    /** Why each replica was not rebuilt; empty if it was. */
    const failures = new Map<string, string>();
    for (const { nodeId, verdict } of found.replicas) {
      if (verdict === 'minority') failures.set(nodeId, yield* this.#rebuild(run, found, nodeId));
    }
    const result = [...failures.values()].includes('') ? yield* this.#compare(run, found.group) : found;
    const replicas = result.replicas.map((replica) => {
      const failure = failures.get(replica.nodeId);
      return { ...replica, rebuilt: failure === '', reason: failure || replica.reason };
    });
    return { ...result, replicas };
  }

  /** Returns why the replica was not rebuilt. Empty: it was. */
  async *#rebuild(run: Run, { group, replicas }: GroupCheck, nodeId: string): Steps<string> {
    const { clock } = this.#deps;
    const sources = replicas.filter(({ verdict }) => verdict === 'agrees').map((replica) => replica.nodeId);
    let stalledMs = 0;
    for (let round = 0; ; round++) {
      const { state, reason } = await this.#call(run, nodeId, { kind: 'rebuild', group, sources });
      if (state !== 'rebuilding' || stalledMs >= REBUILD_STALL_MS)
        return state === 'done' ? '' : reason || 'it is stalled';
      const sinceMs = clock.monotonic();
      yield* this.#backOff(run, round, { group, bytes: 0, rebuilding: nodeId });
      if (reason !== '') stalledMs += clock.monotonic() - sinceMs;
    }
  }

  /** Sends a step to the replicas that are in one of `states`, and stores their reports. */
  async #send(run: Run, reports: Reports, states: readonly ReplicaReport['state'][], step: CheckStep): Promise<void> {
    const nodeIds = [...reports.keys()].filter((nodeId) => states.includes(reports.get(nodeId)!.state));
    await Promise.all(nodeIds.map(async (nodeId) => reports.set(nodeId, await this.#call(run, nodeId, step))));
  }

  /** Repeats a call without a response once, because a failed call can waste a long hash. Never rejects. */
  async #call(run: Run, nodeId: string, step: CheckStep): Promise<ReplicaReport> {
    const { peers, participant, calls } = this.#deps;
    const failed = (reason: string): ReplicaReport => replicaReport('failed', { reason });
    try {
      if (nodeId === peers.nodeId) return await participant.run(step);
      if (!peers.reachable().includes(nodeId)) return failed('the node is down or unreachable');
      const response = calls!.call(nodeId, PEER_METHOD.check, encodeCheckStep(step), timeoutOf(run, nodeId));
      return decodeReplicaReport(await response);
    } catch (error) {
      const { message, isLost } = asNodeError(error);
      if (!isLost) return failed(`the call failed: ${asClause(message)}`);
      if (run.slowNodes.has(nodeId)) return failed('the node does not respond');
      run.slowNodes.add(nodeId);
      const report = await this.#call(run, nodeId, step);
      if (report.state !== 'failed') run.slowNodes.delete(nodeId);
      return report;
    }
  }

  /** Reports progress only once a step has taken long enough to reach the longest interval. */
  async *#backOff(run: Run, round: number, progress: CheckProgress): Steps<void> {
    const delayMs = Math.min(POLL_MS_MAX, POLL_MS_MIN * 1.5 ** round);
    if (delayMs === POLL_MS_MAX) yield { type: 'progress', ...progress };
    await this.#sleep(run, delayMs);
  }

  async #sleep(run: Run, delayMs: number): Promise<void> {
    await sleep(this.#deps.clock, delayMs, run.signal);
    this.#assertRunning(run);
  }

  #assertRunning({ signal }: Run): void {
    signal.throwIfAborted();
    if (!this.#deps.participant.isClosed) return;
    throw new NodeError('UNAVAILABLE', 'The node is shutting down. Run the check on another node.');
  }
}

const timeoutOf = (run: Run, nodeId: string): number => (run.slowNodes.has(nodeId) ? SLOW_NODE_TIMEOUT_MS : TIMEOUT_MS);

const has = (reports: Reports, state: ReplicaReport['state']): boolean =>
  reports.values().some((report) => report.state === state);

/** Marks as `lost` the replicas that are not at the most common index. Blank ones count only if no other has begun. */
const excludeUnaligned = (reports: Reports): void => {
  const captured = [...reports.values()].filter(({ state }) => state === 'captured');
  const index = mostCommon(captured.map((report) => report.index)).value;
  const isStarted = captured.length > 0 || has(reports, 'waiting');
  for (const [nodeId, report] of reports) {
    const isUnaligned =
      report.state === 'captured'
        ? report.index !== index
        : report.state === 'waiting' || (report.state === 'blank' && isStarted);
    if (isUnaligned) reports.set(nodeId, replicaReport('lost', { reason: 'the replica is not at the compared index' }));
  }
};
