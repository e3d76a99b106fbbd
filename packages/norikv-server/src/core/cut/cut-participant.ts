import type { Clock, TimerHandle } from 'nori-io';
import { type GroupId, groupIdAt, SHARD_COUNT } from '../../domain/cluster/groups.js';
import type { LeaderConsistency } from '../../domain/kv/read.js';
import { NodeError } from '../../domain/node-error.js';
import { type CutStep, decodeCutStep, encodeLogEnds, type LogEnd } from '../../domain/peer-calls/cut-step.js';
import { ELECTION_MS } from '../../domain/timing.js';
import type { LogHistory } from '../../ports/log-history.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import type { Store } from '../store/store.js';
import { sleep, within } from '../time/waiting.js';

/** The longest that one attempt delays writes, even if its coordinator dies. */
export const PAUSE_MS_MAX = 250;
/** How long a node waits for its groups' quorums to confirm a cut. */
export const CONFIRM_MS_MAX = ELECTION_MS;
const APPLIED_POLL_MS = 5;

export interface CutParticipantDependencies {
  readonly store: Store;
  readonly log: ReplicatedLog;
  readonly history: LogHistory;
  readonly clock: Clock;
}

interface Pause {
  readonly resume: () => void;
  readonly expiry: TimerHandle;
}

/**
 * A node's part in the consistent cuts that any node coordinates. `CutCoordinator` describes the protocol.
 *
 * Invariants:
 *
 *  - `resume` confirms a position only if the log still ends there, under the same leader. It does not rely on the
 *    pause, which only makes that likely. So an expired pause, or a late or duplicated step, can fail an attempt but
 *    cannot make a cut inconsistent.
 *  - Each attempt has its own pause, which ends after {@link PAUSE_MS_MAX} at the latest.
 *  - No step appends to a running group's log, or wakes a quiesced group whose leader holds its lease.
 */
export class CutParticipant {
  readonly #store: Store;
  readonly #log: ReplicatedLog;
  readonly #history: LogHistory;
  readonly #clock: Clock;
  /** By attempt. */
  readonly #pauses = new Map<string, Pause>();
  #isClosed = false;

  constructor({ store, log, history, clock }: CutParticipantDependencies) {
    this.#store = store;
    this.#log = log;
    this.#history = history;
    this.#clock = clock;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Serves `backupCut` calls. @throws NodeError */
  async handle(body: Uint8Array): Promise<Uint8Array> {
    let step: CutStep;
    try {
      step = decodeCutStep(body);
    } catch (cause) {
      throw new NodeError('INVALID_ARGUMENT', 'Cannot decode the backup cut request of another node.', { cause });
    }
    return encodeLogEnds(await this.run(step));
  }

  /** @throws NodeError `UNAVAILABLE` once it is closed */
  async run(step: CutStep): Promise<readonly LogEnd[]> {
    if (this.#isClosed) throw new NodeError('UNAVAILABLE', 'The node is shutting down.');
    if (step.kind === 'locate') return this.#locate(step.start);
    if (step.kind === 'pause') return this.#pause(step.attempt);
    const unchanged = step.ends.filter((end) => this.#isStillEnd(end));
    this.#resume(step.attempt);
    return this.#confirm(unchanged);
  }

  #locate(start: readonly GroupId[]): LogEnd[] {
    // `awaitLeader` creates the replica if this node is the expected leader. The coordinator asks again until the group
    // has a leader.
    for (const group of start) this.#log.awaitLeader(group)?.catch(() => {});
    return this.#ends();
  }

  async #pause(attempt: string): Promise<LogEnd[]> {
    if (!this.#pauses.has(attempt)) {
      const expiry = this.#clock.setTimer(PAUSE_MS_MAX, () => this.#resume(attempt));
      this.#pauses.set(attempt, { resume: this.#store.writes.pause(), expiry });
    }
    // Proposals from before the pause would otherwise move the ends after they were reported.
    await within(this.#clock, PAUSE_MS_MAX, this.#history.whenAppended(this.ledGroups()));
    return this.#ends();
  }

  #resume(attempt: string): void {
    const pause = this.#pauses.get(attempt);
    this.#pauses.delete(attempt);
    pause?.expiry.cancel();
    pause?.resume();
  }

  ledGroups(): GroupId[] {
    const led: GroupId[] = [];
    for (let at = 0; at < SHARD_COUNT; at++) if (this.#log.mayLead(groupIdAt(at))) led.push(groupIdAt(at));
    return led;
  }

  #ends(): LogEnd[] {
    return this.ledGroups().flatMap((group) => this.#endOf(group) ?? []);
  }

  /** Undefined unless this node leads the group. A leader's log ends with an entry of its own term. */
  #endOf(group: GroupId): LogEnd | undefined {
    const last = this.#history.lastPosition(group);
    if (last === undefined || last.term !== this.#log.leaderTerm(group)) return undefined;
    return { group, term: last.term, index: last.index };
  }

  #isStillEnd({ group, term, index }: LogEnd): boolean {
    const end = this.#endOf(group);
    return end?.term === term && end.index === index;
  }

  /** Returns the ends that are committed, in groups that had no newer leader when this call began. */
  async #confirm(ends: readonly LogEnd[]): Promise<LogEnd[]> {
    const deadlineMs = this.#clock.monotonic() + CONFIRM_MS_MAX;
    const current = await this.withoutNewerLeader(ends);
    const isPending = ({ group, term, index }: LogEnd): boolean =>
      this.#log.leaderTerm(group) === term && (this.#store.position(group)?.index ?? 0) < index;
    while (!this.#isClosed && this.#clock.monotonic() < deadlineMs && current.some(isPending)) {
      await sleep(this.#clock, APPLIED_POLL_MS);
    }
    return current.filter((end) => this.#isApplied(end));
  }

  /** The check of a linearizable read: a read barrier, which `lease` may skip. */
  async withoutNewerLeader(ends: readonly LogEnd[], consistency?: LeaderConsistency): Promise<LogEnd[]> {
    const needsNoBarrier = this.#store.reads.withoutBarrier(consistency);
    const current: LogEnd[] = [];
    const checks = ends.map(async (end) => {
      if (!needsNoBarrier(end.group)) await this.#log.readBarrier(end.group);
      // A barrier also succeeds on a replica that has become a follower.
      if (this.#log.leaderTerm(end.group) === end.term) current.push(end);
    });
    await within(this.#clock, CONFIRM_MS_MAX, Promise.allSettled(checks));
    return [...current];
  }

  /** By log matching, an applied entry of the same term proves that the earlier ones of that term are committed. */
  #isApplied({ group, term, index }: LogEnd): boolean {
    const applied = this.#store.position(group);
    return applied?.term === term && applied.index >= index;
  }

  /** Ends all pauses, and fails later steps. */
  close(): void {
    this.#isClosed = true;
    for (const attempt of [...this.#pauses.keys()]) this.#resume(attempt);
  }
}
