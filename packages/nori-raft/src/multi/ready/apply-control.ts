import { mustAscend, mustHold } from 'nori-observe/invariants';
import { RaftError } from '../../errors.js';
import type { GroupHost } from '../group-host.js';
import type { GroupLog, Mark, StagedSnapshot } from '../ports.js';
import type { QuiescibleCore } from '../quiescence/quiescible-core.js';
import type { ApplyPause, ApplyState } from '../raft-group.js';
import type { PendingRequests } from '../requests/pending-requests.js';
import { applySuspended } from '../requests/request-errors.js';
import type { Applier } from './applier.js';
import type { ScheduledGroup } from './ready-cycle.js';
import type { ReplayingGroup } from './replay-queue.js';

/** After a suspension, at most this much is read back from the log and queued for applying at a time. */
const REPLAY_BYTES_MAX = 1024 * 1024;
/** The same for one turn of a replay after a restart. By `entryBytes`, that is at most 4,096 entries. */
const TURN_BYTES_MAX = 64 * 1024;

/** What a paused replica gets: another replica's state, or only a later mark for a state that it lacks. */
export type Replacement = 'state' | 'mark';

interface Installer {
  readonly isInstalling: boolean;
  readonly replacing: Promise<unknown> | undefined;
  replace(mark: Mark, staged: StagedSnapshot, content: Replacement): Promise<boolean>;
}

interface Replay {
  /** The commit index at its start. Once the core has emitted all committed entries: the last of those. */
  to: number;
  /** Entries after `to` that wait on disk. They count as backlog, or a busy leader could outrun the replay forever. */
  laterBytes: number;
}

export interface ControlledGroup extends ScheduledGroup {
  readonly groupId: number;
  readonly quiescence: QuiescibleCore;
  readonly applier: Applier;
  readonly requests: PendingRequests;
  /** Called when {@link ApplyControl.state} changes, and when a replay starts. */
  candidacyChanged(): void;
}

/**
 * Suspends and resumes applying in one group. A replica is *suspended* while a caller has paused it, or while it is
 * halted because its state machine is corrupt.
 *
 *  1. The core stops emitting committed entries, and the applier drops those that it has queued.
 *  2. Pending requests fail, because they would wait for entries that are not being applied.
 *  3. The replica keeps voting, appending and acknowledging. The log evicts committed entries from memory. It
 *     drops the appends for which `StateMachine.admitsAppend` has no room.
 *  4. When the last pause ends and the replica is not halted, the core emits the entries after the applied index again.
 *     They come from disk in small batches until the replica has caught up.
 *
 * A reopened replica *replays* its committed entries in the same way, taking turns with the node's other groups
 * (`ReplayQueue`). Meanwhile it accepts requests, which wait, but leads only as a last resort.
 *
 * Invariants:
 * - A suspended replica adds nothing to the node's backlog, so it never slows other groups.
 * - It serves no request, and leads only as a last resort.
 * - Only an installed snapshot ends a halt, because a failed apply may have left the state ahead of its mark.
 */
export class ApplyControl implements ReplayingGroup {
  readonly #host: GroupHost<never>;
  readonly #group: ControlledGroup;
  readonly #installer: Installer;
  readonly #log: GroupLog;
  /** See {@link ApplyPause.abandonState}. */
  lacksState = false;
  #pauses = 0;
  #isHalted = false;
  /** From the start of a suspension or a replay until the replica has caught up. */
  #isLimited = false;
  #replay: Replay | undefined;

  constructor(host: GroupHost<never>, group: ControlledGroup, installer: Installer, log: GroupLog) {
    this.#host = host;
    this.#group = group;
    this.#installer = installer;
    this.#log = log;
  }

  get state(): ApplyState {
    if (this.#isHalted) return 'halted';
    return this.#pauses > 0 ? 'paused' : 'running';
  }

  get isSuspended(): boolean {
    return this.#isHalted || this.#pauses > 0;
  }

  get isReplaying(): boolean {
    return this.#replay !== undefined;
  }

  /** Call it before the group's first Ready cycle. */
  startReplay(): void {
    const core = this.#group.quiescence.peek;
    if (core.appliedIndex >= core.commitIndex) return;
    this.#replay = { to: core.commitIndex, laterBytes: 0 };
    this.#isLimited = true;
    core.limitApplying(0);
    this.#host.replays.add(this);
    this.#group.candidacyChanged();
  }

  setTurn(hasTurn: boolean): void {
    if (!this.#isLimited) return;
    this.#group.quiescence.woken.limitApplying(hasTurn ? TURN_BYTES_MAX : 0);
    if (hasTurn) this.#host.scheduler.wake(this.#group);
  }

  /** The entries up to `index` are applied. */
  appliedTo(index: number): void {
    if (this.#replay === undefined) return;
    if (!this.#isLimited && index >= this.#replay.to) this.endReplay();
    else if (index >= this.#group.quiescence.peek.applyingIndex) this.#host.replays.pass(this);
  }

  /** The replay is complete, or applying is suspended, or the group has ended. */
  endReplay(): void {
    if (this.#replay === undefined) return;
    this.#host.backlog.unappliedBytes -= this.#replay.laterBytes;
    this.#replay = undefined;
    this.#host.replays.remove(this);
  }

  /** See {@link RaftGroup.pauseApply}. */
  async pause(): Promise<ApplyPause> {
    const group = this.#group;
    // The caller may be the state machine or a proposal's callback, in the middle of an apply or a Ready cycle.
    await Promise.resolve();
    if (group.failure !== undefined) throw group.failure;
    this.#pauses++;
    this.#suspend();
    await group.applier.settled();
    if (group.failure !== undefined) throw group.failure;
    globalThis.NORI_CHECKS &&
      mustHold('a paused replica has no apply in progress', !group.applier.isApplying, group.groupId);
    group.requests.fail(applySuspended(group.groupId, this.state));
    return this.#newPause();
  }

  /** Call it in place of {@link ApplyControl.startReplay}. */
  pauseAtStart(): ApplyPause {
    this.#pauses++;
    this.#suspend();
    return this.#newPause();
  }

  #newPause(): ApplyPause {
    let isSpent = false;
    const end = (): void => {
      this.#pauses--;
      globalThis.NORI_CHECKS && mustAscend('each pause ends once', 0, this.#pauses);
      this.#resumeUnlessSuspended();
    };
    const replace = async (mark: Mark, staged: StagedSnapshot, content: Replacement): Promise<boolean> => {
      if (isSpent) {
        await staged.discard();
        throw new RaftError('RAFT_MISUSE', 'Cannot replace the state: the pause has ended. Pause the replica again.');
      }
      isSpent = true;
      try {
        return await this.#installer.replace(mark, staged, content);
      } finally {
        end();
      }
    };
    return {
      replace: (mark, staged) => replace(mark, staged, 'state'),
      skipTo: (mark, install) => replace(mark, { install, discard: async () => {} }, 'mark'),
      lastCommitted: (indexMax = Number.POSITIVE_INFINITY) => {
        const core = this.#group.quiescence.peek;
        const isReplaced = this.#installer.isInstalling || core.termAt(core.appliedIndex) === undefined;
        return isReplaced || this.#group.failure !== undefined
          ? undefined
          : core.lastCommitted(Math.min(indexMax, core.stableIndex));
      },
      abandonState: () => {
        const { failure, quiescence } = this.#group;
        // An install in progress would end the halt.
        const isBusy = this.#installer.isInstalling || this.#installer.replacing !== undefined;
        if (isSpent || isBusy || failure !== undefined || quiescence.peek.role !== 'follower') return false;
        this.lacksState = true;
        this.halt();
        return true;
      },
      resume: () => {
        if (isSpent) return;
        isSpent = true;
        end();
      },
    };
  }

  /** Stops applying until {@link ApplyControl.stateReplaced}. No apply may be in progress. */
  halt(): void {
    this.#isHalted = true;
    this.#suspend();
    this.#group.requests.fail(applySuspended(this.#group.groupId, 'halted'));
  }

  /** A snapshot has been installed. */
  stateReplaced(): void {
    if (!this.#isHalted) return;
    this.#isHalted = this.lacksState = false;
    this.#resumeUnlessSuspended();
  }

  #suspend(): void {
    const group = this.#group;
    this.endReplay();
    this.#isLimited = true;
    group.quiescence.woken.limitApplying(0);
    group.applier.drop();
    group.candidacyChanged();
    this.#host.scheduler.wake(group);
  }

  #resumeUnlessSuspended(): void {
    const group = this.#group;
    if (this.isSuspended || group.failure !== undefined) return;
    const core = group.quiescence.woken;
    core.rewindApplying();
    core.limitApplying(REPLAY_BYTES_MAX);
    group.candidacyChanged();
    this.#host.scheduler.wake(group);
  }

  /** Called after each Ready cycle and write of the group. Evicts the committed entries that have to wait. */
  evictWaiting(): void {
    if (!this.#isLimited) return;
    const core = this.#group.quiescence.peek;
    // A snapshot is about to replace the log, which may still have conflicting entries before it.
    if (core.termAt(core.appliedIndex) === undefined) return;
    const appliable = Math.min(core.commitIndex, core.stableIndex);
    const replay = this.#replay;
    if (replay !== undefined) {
      const laterBytes = this.#log.dataBytes?.(Math.max(replay.to, core.applyingIndex) + 1, appliable + 1) ?? 0;
      this.#host.backlog.unappliedBytes += laterBytes - replay.laterBytes;
      replay.laterBytes = laterBytes;
    }
    if (!this.isSuspended && core.applyingIndex >= appliable) {
      this.#isLimited = false;
      core.limitApplying(Number.POSITIVE_INFINITY);
      if (replay !== undefined) replay.to = core.applyingIndex;
      this.appliedTo(core.appliedIndex);
      return;
    }
    // The core remembers the result, so that a later election need not search the evicted entries.
    core.hasUnappliedConfChange();
    this.#log.release?.(appliable);
  }
}
