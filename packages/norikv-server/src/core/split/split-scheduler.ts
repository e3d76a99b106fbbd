import { automaticSplitMembers, manyGroupsFor } from '../../domain/cluster/default-groups.js';
import { distinctHosts, type MemberId } from '../../domain/cluster/hosts.js';
import type { NodeVersion } from '../../domain/cluster/meta-command.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { membersToBreakEven, spreadShareOf } from '../../domain/cluster/request-mix.js';
import type { SplitStatus } from '../../ports/monitoring.js';
import { PeriodicTask, type PeriodicTaskDependencies } from '../cluster/periodic-task.js';
import { ClusterRequests } from './observed-requests.js';
import { describeDecommission, type SplitControl, stayingMembers } from './split-control.js';

export const AUTOMATIC_SPLIT_MS = 3_600_000;
const INTERVAL_MS = 2_000;
/** How many times the members are inspected during the wait. Gossip knows only whether they run. */
const INSPECTIONS_PER_WAIT = 120;
/** After this long without a sample, this process was paused, and cannot vouch for that time. */
const GAP_MS = 60_000;
const UNREPRESENTATIVE = 'Too few requests are known since a restart to tell whether a split would slow them down.';

export interface SplitSchedulerDependencies extends PeriodicTaskDependencies {
  readonly state: () => MetaState;
  readonly self: () => NodeVersion;
  readonly control: Pick<SplitControl, 'recorded' | 'inspect' | 'progress' | 'propose'>;
  /** Whether gossip takes a member for alive, and this node has a link to it. */
  readonly isUp: (nodeId: MemberId) => boolean;
  /** A member that is down for less may be part of a rolling restart. */
  readonly replaceAfterMs: number;
  /** For tests. Default: an hour. */
  readonly waitMs?: number | undefined;
}

/**
 * Begins the split of a cluster whose number of Raft groups was never configured, once two more members than the
 * replication factor have each been healthy for an hour. It also keeps the node's {@link SplitStatus} current.
 *
 * Every member measures that hour itself, on its monotonic clock, and whichever is first proposes the split. So no
 * time is stored, and leaders play no part: a node that restarts loses only its own measurement. Concurrent proposals
 * begin one split, and a proposal that follows a cancel is refused, because each names the revision that its proposer
 * saw.
 *
 * A member's hour starts over when it is down, restarts or is not ready. Every member's hour starts over after a
 * decommission, an upgrade, a hold on the feature level, or a split that gave up.
 *
 * A split cannot be undone, and makes requests over several shards dearer. So the hour runs only while the members'
 * reported requests show that it would not slow the cluster down ({@link ClusterRequests}).
 */
export class SplitScheduler extends PeriodicTask {
  readonly #deps: SplitSchedulerDependencies;
  readonly #waitMs: number;
  readonly #healthy = new Map<MemberId, { readonly sinceMs: number; readonly incarnation: string }>();
  readonly #downSinceMs = new Map<MemberId, number>();
  /** The results of the last inspection. */
  #unready: readonly MemberId[] = [];
  #obstacle = '';
  #inspectedMs = Number.NEGATIVE_INFINITY;
  #sampledMs = Number.NEGATIVE_INFINITY;
  /** The revision of the split's record that the samples belong to. */
  #revision = 0;
  #progress: SplitStatus | undefined;
  readonly #requests: ClusterRequests;

  constructor(deps: SplitSchedulerDependencies) {
    const { waitMs = AUTOMATIC_SPLIT_MS } = deps;
    super(deps, 'The automatic split', INTERVAL_MS);
    this.#deps = deps;
    this.#waitMs = waitMs;
    this.#requests = new ClusterRequests(deps.clock, waitMs);
  }

  get status(): SplitStatus | undefined {
    const { control, state, clock } = this.#deps;
    const status = control.recorded;
    if (status?.phase === 'copying' && this.#progress?.revision === status.revision) return this.#progress;
    if (status === undefined || !this.#isPlanned(status)) return status;
    const blocked = this.#blocked() || this.deferral || this.#unjudged();
    const dueMs = blocked === '' && this.#revision === status.revision ? this.#dueMs : undefined;
    const startsInMs = dueMs === undefined ? undefined : Math.max(0, dueMs - clock.monotonic());
    if (status.phase === 'failed') return { ...status, startsInMs };
    const few = dueMs === undefined ? `Fewer than ${this.#membersNeeded} members are healthy.` : '';
    const reason = blocked || this.#obstacle || few || this.#restarting();
    return { ...status, phase: 'planned', groups: manyGroupsFor(stayingMembers(state()).length), reason, startsInMs };
  }

  /** Why the planned split would slow the cluster down. Empty if it would not. */
  get deferral(): string {
    const { control, state } = this.#deps;
    const status = control.recorded;
    if (status === undefined || !this.#isPlanned(status)) return '';
    const { mix } = this.#requests;
    const needed = membersToBreakEven(mix, state().settings!.replicationFactor);
    const members = stayingMembers(state()).length;
    if (needed <= members) return '';
    const percent = Number((100 * spreadShareOf(mix)).toPrecision(2));
    return (
      `${percent} % of the recent requests are transactions or scans over several shards. ` +
      `A split would serve them as fast only with about ${needed} members, and the cluster has ${members}.`
    );
  }

  #unjudged(): string {
    return this.#requests.isRepresentative(stayingMembers(this.#deps.state())) ? '' : UNREPRESENTATIVE;
  }

  get #membersNeeded(): number {
    return automaticSplitMembers(this.#deps.state().settings!.replicationFactor);
  }

  #isPlanned({ phase, automatic }: SplitStatus): boolean {
    const isStopped = phase === 'none' || phase === 'failed';
    return isStopped && automatic && stayingMembers(this.#deps.state()).length >= this.#membersNeeded;
  }

  /** Why the countdown is suspended. Empty if it runs. */
  #blocked(): string {
    const { state, self } = this.#deps;
    const members = state().membersWith(self());
    const holders = distinctHosts(members.flatMap(({ id, capabilities }) => (capabilities.isHeld ? id : [])));
    if (holders.length > 0) return `The feature level is held by ${holders.sort().join(', ')}.`;
    const builds = new Set(members.map(({ capabilities }) => `${capabilities.version} ${capabilities.buildLevel}`));
    if (builds.size > 1) return 'The nodes run different versions.';
    return describeDecommission(state());
  }

  /** Names the members that have only just gone down. Empty if there are none. */
  #restarting(): string {
    const { clock, replaceAfterMs } = this.#deps;
    const ids = [...this.#downSinceMs].flatMap(([id, ms]) => (clock.monotonic() - ms < replaceAfterMs ? id : []));
    return ids.length === 0 ? '' : `${distinctHosts(ids).sort().join(', ')} may be restarting.`;
  }

  /** Undefined while too few members are healthy. */
  get #dueMs(): number | undefined {
    const times = Array.from(this.#healthy.values(), ({ sinceMs }) => sinceMs + this.#waitMs);
    return times.sort((a, b) => a - b)[this.#membersNeeded - 1];
  }

  get #isDue(): boolean {
    return this.#deps.clock.monotonic() >= (this.#dueMs ?? Number.POSITIVE_INFINITY) && this.#restarting() === '';
  }

  protected async runOnce(): Promise<void> {
    const { control, clock, state, logger } = this.#deps;
    if (control.recorded?.phase === 'copying') this.#progress = (await control.progress()).split;
    if (!this.#sample()) return;
    const mayBeginNow = this.#isDue && this.#obstacle === '';
    // Health reports what an inspection has found, so that must not outlast its cause.
    const hasFinding = this.#obstacle !== '' || this.#unready.length > 0;
    if (!mayBeginNow && !hasFinding && clock.monotonic() - this.#inspectedMs < this.#waitMs / INSPECTIONS_PER_WAIT)
      return;
    const { obstacle, reports } = await control.inspect();
    this.#inspectedMs = clock.monotonic();
    this.#obstacle = obstacle;
    for (const { id, incarnation } of state().nodes.values()) this.#requests.note(id, incarnation, reports.get(id));
    this.#unready = [...reports].flatMap(([id, report]) => (report?.ready ? [] : id));
    if (!this.#sample() || !this.#isDue || obstacle !== '' || this.isClosed) return;
    const groupCount = manyGroupsFor(stayingMembers(state()).length);
    await control.propose({ type: 'begin-split', attempt: this.#revision, groupCount });
    logger.info({ groups: groupCount }, 'The cluster has grown, and has begun to split its Raft group');
  }

  /** Updates since when each member has been healthy, or down. @returns whether the countdown runs */
  #sample(): boolean {
    const { control, clock, state, isUp } = this.#deps;
    const status = control.recorded;
    const nowMs = clock.monotonic();
    const counts = status !== undefined && this.#isPlanned(status) && this.#blocked() === '';
    if (!counts || status.revision !== this.#revision || nowMs - this.#sampledMs > GAP_MS) {
      this.#healthy.clear();
      this.#downSinceMs.clear();
      this.#obstacle = '';
    }
    this.#sampledMs = nowMs;
    this.#revision = status?.revision ?? 0;
    if (!counts) return false;
    const { nodes } = state();
    for (const map of [this.#healthy, this.#downSinceMs])
      for (const id of map.keys()) if (!nodes.has(id)) map.delete(id);
    for (const { id, incarnation } of nodes.values()) {
      if (isUp(id)) this.#downSinceMs.delete(id);
      else if (!this.#downSinceMs.has(id)) this.#downSinceMs.set(id, nowMs);
      if (!isUp(id) || this.#unready.includes(id)) this.#healthy.delete(id);
      else if (this.#healthy.get(id)?.incarnation !== incarnation)
        this.#healthy.set(id, { sinceMs: nowMs, incarnation });
    }
    if (this.deferral !== '' || this.#unjudged() !== '') this.#healthy.clear();
    return true;
  }
}
