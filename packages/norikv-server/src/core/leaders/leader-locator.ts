import type { Clock, TimerHandle } from 'nori-io';
import { type GroupId, META_GROUP } from '../../domain/cluster/groups.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import { ELECTION_MS } from '../../domain/timing.js';
import type { PeerCalls } from '../../ports/peer-calls.js';
import type { KnownLeader, ReplicatedLog } from '../../ports/replicated-log.js';
import { announceLeaderships, type Leadership, locateLeaders } from './leader-messages.js';

/** Outdated redirects can form a cycle. */
const REDIRECTS_MAX = 2;
/** A call gets at least so long, because a leader that has handed over still responds. */
const ABANDON_AFTER_MS = 50;
/** How long a call may take before its group is searched for, and the least time between searches. */
const SEARCH_INTERVAL_MS = 100;

export interface LeaderLocatorDependencies {
  readonly nodeId: MemberId;
  readonly clock: Clock;
  /** Undefined until the log runs. */
  readonly log: () => Pick<ReplicatedLog, 'leaderOf' | 'notLeader' | 'awaitLeader'> | undefined;
  /** Undefined: there are no other nodes. */
  readonly calls: () => PeerCalls | undefined;
  /** The members with a replica of a data group. */
  readonly membersOf: (group: GroupId) => readonly MemberId[];
}

interface Entry extends KnownLeader {
  /** `none`: it has proved wrong or unreachable, and only its term still counts. */
  source: 'replica' | 'peer' | 'none';
  /** Of the group's latest change. */
  readonly revision: number;
}

type Groups = GroupId | readonly GroupId[];

/** A call in flight to `nodeId`, or without one, a caller between two attempts. */
interface Wait {
  readonly groups: Groups;
  readonly nodeId: MemberId | undefined;
  readonly sinceMs: number;
  /** The callee was chosen as the leader, so the call is of no use if another member leads. */
  readonly needsLeader: boolean;
  readonly end: (error: LeaderReplaced) => void;
}

const listOf = (groups: Groups): readonly GroupId[] => (typeof groups === 'number' ? [groups] : groups);

/** Ends a call whose callee no longer leads. The callee may have executed it, or may still do so. */
export class LeaderReplaced extends NodeError {
  constructor(group: GroupId, nodeId: MemberId) {
    const message = `Node ${nodeId} has replaced the leader of Raft group ${group}.`;
    super('UNAVAILABLE', message, { isLost: true, retryAfterMs: 1 });
  }
}

/**
 * Finds the leaders of Raft groups, for everything on this member that needs one.
 *
 * **The table** has the latest known leader of each group. A higher term wins. It learns from:
 *
 *  1. The local replica, at each change of its role or leader.
 *  2. Announcements. A new leader tells the members that have no replica of its group.
 *  3. Responses: redirects, and the groups that a member reports as its own to a scan, view, watch or cut.
 *  4. A search, because an announcement can be lost. While a caller waits for a group
 *     whose leader no local replica knows, its members are asked what they lead. That also starts an unused group.
 *
 * **A request** takes these steps:
 *
 *  1. {@link LeaderLocator.call} sends it to the table's leader. Without one it picks the placement's expected leader,
 *     or else any replica, which holds the request during an election.
 *  2. A member that does not lead responds `NOT_LEADER` and names the leader. `call` follows two such redirects.
 *  3. After any other failure the caller decides, because only it knows whether the request may be repeated. It pauses
 *     with {@link LeaderLocator.awaitChange}, and returns to step 1.
 *
 * If a redirect leads to a member that stays silent and does not take over, `call` fails after {@link ELECTION_MS}.
 *
 * A request for many groups splits them by {@link LeaderLocator.targetOf}, or asks several members at once, and passes
 * its calls through {@link LeaderLocator.unlessReplaced}.
 *
 * **When a leader changes**, in the next event loop iteration:
 *
 *  - Calls in flight to other members fail with {@link LeaderReplaced}. A frozen leader keeps its connections open, so
 *    nothing else would end them before their timeouts.
 *  - Paused callers continue. Their timeouts only cover failures that no election ends, such as a congested link.
 *  - The listeners of {@link LeaderLocator.onChange} run.
 *
 * Invariants:
 *
 *  - The table is a hint, on which no safety rule depends. Each callee checks its own leadership.
 *  - Only the local replica or a higher term counts as a change, so outdated hints cannot make callers spin.
 *  - It sends nothing while no leader changes and no caller waits.
 */
export class LeaderLocator {
  readonly #deps: LeaderLocatorDependencies;
  readonly #table = new Map<GroupId, Entry>();
  readonly #waits = new Set<Wait>();
  readonly #listeners = new Set<(groups: ReadonlySet<GroupId>) => void>();
  /** The members with a search call in flight. */
  readonly #asked = new Set<MemberId>();
  /** The changes that are not published yet. */
  #changed = new Set<GroupId>();
  #revision = 0;
  #guesses = 0;
  #searchTimer: TimerHandle | undefined;
  #isClosed = false;

  constructor(deps: LeaderLocatorDependencies) {
    this.#deps = deps;
  }

  /** Counts the changes. Read it before an attempt, so that {@link LeaderLocator.awaitChange} misses none. */
  get revision(): number {
    return this.#revision;
  }

  leaderOf(group: GroupId): KnownLeader | undefined {
    const entry = this.#table.get(group);
    return entry === undefined || entry.source === 'none' ? this.#deps.log()?.leaderOf(group) : entry;
  }

  /** The member to which a request for the group goes first. It can be this one. */
  targetOf(group: GroupId): MemberId {
    const known = this.leaderOf(group);
    if (known !== undefined) return known.nodeId;
    const { nodeId, log, membersOf } = this.#deps;
    const reachable = this.#reachable();
    const expected = log()?.notLeader(group).leader?.id;
    if (expected !== undefined && reachable.includes(expected)) return expected;
    // The meta group's leader cannot reach a node that is joining or has moved, so the local replica is of no help.
    const members = group === META_GROUP ? reachable : membersOf(group);
    const others = members.includes(nodeId) ? [] : members.filter((member) => reachable.includes(member));
    // The members take turns, because one may be frozen.
    return others[this.#guesses++ % others.length] ?? nodeId;
  }

  /** Makes one attempt to reach the group's leader. @throws NodeError that of `send`, or {@link LeaderReplaced} */
  call<T>(group: GroupId, send: (nodeId: MemberId) => Promise<T>): Promise<T> {
    return this.#call(group, send, this.targetOf(group), REDIRECTS_MAX);
  }

  /** Fails with {@link LeaderReplaced} once another member takes over one of the groups. The call itself continues. */
  unlessReplaced<T>(groups: Groups, nodeId: MemberId, call: Promise<T>): Promise<T> {
    // A local replica fails its own requests.
    if (nodeId === this.#deps.nodeId) return call;
    return new Promise((resolve, reject) => {
      const wait = this.#addCall(groups, nodeId, false, reject);
      void call.then(resolve, reject).then(() => this.#waits.delete(wait));
    });
  }

  /** Resolves once one of the groups has a leader that is news since `revision`, or after the timeout. */
  async awaitChange(groups: Groups, revision: number, timeoutMs: number): Promise<void> {
    if (listOf(groups).some((group) => (this.#table.get(group)?.revision ?? 0) > revision)) return;
    await new Promise<void>((resolve) => {
      const end = (): void => {
        timer.cancel();
        this.#waits.delete(wait);
        resolve();
      };
      const timer = this.#deps.clock.setTimer(timeoutMs, end, { unref: true });
      const wait: Wait = { groups, nodeId: undefined, sinceMs: Number.NEGATIVE_INFINITY, needsLeader: false, end };
      this.#waits.add(wait);
      if (this.#searchTimer === undefined) this.#search();
    });
  }

  /** Calls the listener with the groups that have a new leader. Returns the function that removes it. */
  onChange(listener: (groups: ReadonlySet<GroupId>) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** The group's local replica has changed its role, term or leader, or was removed. */
  replicaChanged(group: GroupId): void {
    const own = this.#deps.log()?.leaderOf(group);
    const entry = this.#table.get(group);
    if (entry?.source === 'peer' && entry.term > (own?.term ?? 0)) return;
    if (own !== undefined) this.#change(group, own, 'replica');
    else if (entry !== undefined) entry.source = 'none';
  }

  /** Another member has reported a leader. Without a term, the report only fills a gap in the table. */
  note(group: GroupId, nodeId: MemberId, term?: number): void {
    const entry = this.#table.get(group);
    const knownTerm = entry?.term ?? 0;
    if (term !== undefined && term > knownTerm) this.#change(group, { nodeId, term }, 'peer');
    else if ((term ?? knownTerm) === knownTerm && nodeId !== this.#deps.nodeId && this.leaderOf(group) === undefined) {
      if (entry?.nodeId === nodeId) entry.source = 'peer';
      else this.#table.set(group, { nodeId, term: knownTerm, source: 'peer', revision: entry?.revision ?? 0 });
    }
  }

  /** A member has not served the group. What the local replica knows stays. */
  forget(group: GroupId, nodeId: MemberId | undefined): void {
    const entry = this.#table.get(group);
    if (entry?.source === 'peer' && entry.nodeId === nodeId) entry.source = 'none';
  }

  /** A member has reported all groups that it leads, without their terms. None: it may also have stayed silent. */
  noteLed(nodeId: MemberId, led: readonly GroupId[]): void {
    for (const group of this.#table.keys()) this.forget(group, nodeId);
    for (const group of led) this.note(group, nodeId);
  }

  /** A member has reported groups that it leads: in an announcement, or in response to a search or a cut. */
  noteLeaderships(nodeId: MemberId, led: readonly Leadership[]): void {
    for (const { group, term } of led) this.note(group, nodeId, term);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  close(): void {
    this.#isClosed = true;
    this.#searchTimer?.cancel();
  }

  #reachable(): readonly MemberId[] {
    return this.#deps.calls()?.reachable() ?? [];
  }

  /** Every remote request passes here, and an async function around `unlessReplaced` would allocate twice as much. */
  #call<T>(group: GroupId, send: (nodeId: MemberId) => Promise<T>, target: MemberId, redirects: number): Promise<T> {
    return new Promise((resolve, reject) => {
      const call = send(target);
      const wait = target === this.#deps.nodeId ? undefined : this.#addCall(group, target, true, reject);
      call.then(
        (response) => {
          if (wait === undefined || this.#waits.delete(wait)) this.note(group, target);
          resolve(response);
        },
        (cause: unknown) => {
          // An abandoned call must not be sent again.
          if (wait !== undefined && !this.#waits.delete(wait)) return;
          const next = this.#redirectOf(group, target, asNodeError(cause));
          if (next === undefined || redirects === 0) reject(cause);
          else resolve(this.#call(group, send, next, redirects - 1));
        },
      );
    });
  }

  /** Learns from the error of a call, and returns the member that it names, if that is reachable. */
  #redirectOf(group: GroupId, target: MemberId, { code, leader }: NodeError): MemberId | undefined {
    if (code === 'NOT_LEADER' || code === 'UNAVAILABLE') this.forget(group, target);
    if (code !== 'NOT_LEADER' || leader === undefined) return undefined;
    if (leader.id !== this.#deps.nodeId && !this.#reachable().includes(leader.id)) return undefined;
    if (leader.term !== undefined) this.note(group, leader.id, leader.term);
    return leader.id;
  }

  #addCall(groups: Groups, nodeId: MemberId, needsLeader: boolean, end: Wait['end']): Wait {
    const wait = { groups, nodeId, sinceMs: this.#deps.clock.monotonic(), needsLeader, end };
    this.#waits.add(wait);
    if (!this.#isClosed) this.#searchTimer ??= this.#setSearchTimer();
    return wait;
  }

  #change(group: GroupId, { nodeId, term }: KnownLeader, source: Entry['source']): void {
    this.#table.set(group, { nodeId, term, source, revision: ++this.#revision });
    if (this.#changed.size === 0) this.#deps.clock.nextTurn(() => this.#publish());
    this.#changed.add(group);
  }

  #publish(): void {
    const { clock } = this.#deps;
    const changed = this.#changed;
    this.#changed = new Set();
    this.#announce(changed);
    for (const wait of this.#waits) {
      const group = listOf(wait.groups).find((id) => changed.has(id) && this.#table.get(id)!.nodeId !== wait.nodeId);
      if (group === undefined) continue;
      const end = (): void => {
        if (this.#waits.delete(wait)) wait.end(new LeaderReplaced(group, this.#table.get(group)!.nodeId));
      };
      const leftMs = wait.sinceMs + ABANDON_AFTER_MS - clock.monotonic();
      if (leftMs > 0) clock.setTimer(leftMs, end, { unref: true });
      else end();
    }
    for (const listener of [...this.#listeners]) listener(changed);
  }

  #announce(changed: ReadonlySet<GroupId>): void {
    const { nodeId, calls, membersOf } = this.#deps;
    const won = [...changed].filter((group) => group !== META_GROUP && this.leaderOf(group)?.nodeId === nodeId);
    for (const member of this.#reachable()) {
      const groups = won.filter((group) => !membersOf(group).includes(member));
      if (groups.length === 0) continue;
      const led = groups.map((group) => ({ group, term: this.leaderOf(group)!.term }));
      announceLeaderships(calls()!, member, led).catch(() => {});
    }
  }

  #setSearchTimer(): TimerHandle {
    return this.#deps.clock.setTimer(SEARCH_INTERVAL_MS, () => this.#search(), { unref: true });
  }

  /** A leader redirects to the target of its transfer. If that is frozen, no change follows that would end the call. */
  #abandonMisdirected(): void {
    const dueMs = this.#deps.clock.monotonic() - ELECTION_MS;
    for (const wait of this.#waits) {
      if (!wait.needsLeader || wait.sinceMs > dueMs) continue;
      const group = wait.groups as GroupId;
      const leader = this.leaderOf(group)?.nodeId;
      if (leader === undefined || leader === wait.nodeId) continue;
      this.#waits.delete(wait);
      wait.end(new LeaderReplaced(group, leader));
    }
  }

  #search(): void {
    const { nodeId, clock, log, calls, membersOf } = this.#deps;
    this.#searchTimer = undefined;
    if (this.#waits.size === 0 || this.#isClosed) return;
    this.#searchTimer = this.#setSearchTimer();
    this.#abandonMisdirected();
    const dueMs = clock.monotonic() - SEARCH_INTERVAL_MS;
    const awaited = new Set([...this.#waits].flatMap(({ groups, sinceMs }) => (sinceMs <= dueMs ? groups : [])));
    const start = [...awaited].filter((group) => group !== META_GROUP && log()?.leaderOf(group) === undefined);
    for (const group of start)
      log()
        ?.awaitLeader(group)
        ?.catch(() => {});
    const peers = calls();
    if (peers === undefined) return;
    for (const member of new Set(start.flatMap(membersOf))) {
      if (member === nodeId || this.#asked.has(member)) continue;
      this.#asked.add(member);
      locateLeaders(peers, member, start, (led) => this.noteLeaderships(member, led))
        .catch(() => {})
        .finally(() => this.#asked.delete(member));
    }
  }
}
