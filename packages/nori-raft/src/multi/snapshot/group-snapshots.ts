import { mustAscend, mustHold } from 'nori-observe/invariants';
import { RaftError } from '../../errors.js';
import type { Message, Ready, Snapshot } from '../../types.js';
import type { Followers } from '../flow-control/followers.js';
import type { GroupHost } from '../group-host.js';
import type { GroupWrites } from '../log/group-writes.js';
import type { Mark, NodeId, StagedSnapshot, StateMachine } from '../ports.js';
import type { QuiescibleCore } from '../quiescence/quiescible-core.js';
import type { Applier } from '../ready/applier.js';
import type { ApplyControl, Replacement } from '../ready/apply-control.js';
import type { ScheduledGroup } from '../ready/ready-cycle.js';
import type { PendingRequests } from '../requests/pending-requests.js';
import type { OpenedSnapshot, SlotWaiter } from './snapshot-slots.js';

const NO_DATA = new Uint8Array(0);
const ALREADY_INSTALLED: StagedSnapshot = { install: async () => {}, discard: async () => {} };

export interface SnapshotGroup extends ScheduledGroup {
  readonly groupId: number;
  readonly machine: StateMachine;
  readonly quiescence: QuiescibleCore;
  readonly applier: Applier;
  readonly applyControl: ApplyControl;
  readonly writes: GroupWrites;
  readonly requests: PendingRequests;
  readonly followers: Followers;
  nodeOf(replicaId: number): NodeId | undefined;
  isCorruption(error: unknown): boolean;
  halt(cause: unknown): void;
  releasePins(): void;
  fail(cause: unknown): void;
}

/**
 * Creates and installs the snapshots of one group.
 *
 * On the leader:
 * 1. The core needs a snapshot for a follower and calls `open`. That takes a slot from `SnapshotSlots` and calls
 *    `StateMachine.snapshot`. Without a slot it returns undefined, and the core retries later.
 * 2. The core emits a `snapshot` message without data. `send` passes the open snapshot to `SnapshotSender`, which
 *    streams it in rate-limited chunks and reports the result to the core.
 *
 * On the follower:
 * 1. `SnapshotReceiver` streams the chunks into `StateMachine.stage`. The live state is untouched.
 * 2. `receive` steps the `snapshot` message. If the core does not need it, the staged snapshot is discarded.
 * 3. Otherwise the next Ready carries it. `install` drops the queued entries, waits for a running apply, installs the
 *    state, resets the log, and only then lets the core acknowledge.
 *
 * On a paused replica in any role, `replace` installs a snapshot that the application has fetched:
 * 1. It installs the state while the replica keeps voting and acknowledging.
 * 2. If the log has the snapshot's last entry by then, the log is kept and applying skips to that entry. Otherwise no
 *    later entry in it can ever commit, and the log is reset as in step 3 above.
 *
 * Invariants:
 * - A snapshot is opened only when the state matches its mark: between applies, and not during a halt or `replace`.
 * - The state is installed before the log is reset. After a crash in between, `MultiRaft.createGroup` finds the mark
 *   ahead of the log and resets the log.
 * - During `install` the group runs no Ready cycle and serves no lease read. At most one install is in progress.
 * - Each opened snapshot releases its source and its slot exactly once.
 */
export class GroupSnapshots implements SlotWaiter {
  readonly #host: GroupHost<SnapshotGroup>;
  readonly #group: SnapshotGroup;
  /** Snapshots that the core has requested and not yet sent, keyed by the placeholder without data that it holds. */
  readonly #opened = new Map<Snapshot, OpenedSnapshot>();
  /** A snapshot was requested during an apply. */
  #isDeferred = false;
  #staged: { readonly mark: Mark; readonly snapshot: StagedSnapshot } | undefined;
  isInstalling = false;
  /** Resolves when the latest install has finished or failed. */
  installed: Promise<void> | undefined;
  /** Resolves when the `replace` in progress has ended. */
  replacing: Promise<unknown> | undefined;
  /** Resumes a `replace` that waits for the group. */
  #wakeReplace: (() => void) | undefined;

  constructor(host: GroupHost<SnapshotGroup>, group: SnapshotGroup) {
    this.#host = host;
    this.#group = group;
  }

  /** @returns undefined if no snapshot can be opened now; the core retries */
  open(to: number): Snapshot | undefined {
    const { applier, machine } = this.#group;
    if (this.#group.applyControl.state === 'halted' || this.replacing !== undefined) return undefined;
    // During an apply, the state is ahead of its mark.
    if (applier.isApplying) {
      this.#isDeferred = true;
      return undefined;
    }
    const node = this.#group.nodeOf(to);
    if (node === undefined || this.#group.followers.defersSnapshot(to, node)) return undefined;
    globalThis.NORI_CHECKS &&
      mustHold('a snapshot is opened only between applies', !applier.isApplying, this.#group.groupId);
    const slot = this.#host.snapshotSlots.take(node, this, machine.snapshotBytes?.());
    if (slot === undefined) return undefined;
    this.#group.followers.snapshotStarted(to, node);
    try {
      const source = machine.snapshot();
      const snapshot: Snapshot = { term: source.term, index: source.index, config: source.config, data: NO_DATA };
      this.#opened.set(snapshot, { source, slot });
      return snapshot;
    } catch (error) {
      if (!this.#group.isCorruption(error)) {
        slot.release('given-up');
        throw error;
      }
      slot.release('failed');
      const message = error instanceof Error ? error.message : String(error);
      this.#host.options.onEvent({ type: 'raft.snapshot_failed', groupId: this.#group.groupId, to: node, message });
      return undefined;
    }
  }

  /** Called between applies. Under load, this may be the only chance to open a snapshot. */
  retryDeferred(): void {
    if (!this.#isDeferred) return;
    this.#isDeferred = false;
    this.retrySnapshots();
  }

  /** Lets the core retry the snapshots that could not be opened. */
  retrySnapshots(): void {
    if (this.#group.failure !== undefined) return;
    try {
      this.#group.quiescence.woken.retrySnapshots();
      this.#host.scheduler.wake(this.#group);
    } catch (error) {
      this.#group.fail(error);
    }
  }

  send(message: Message): void {
    const opened = this.#opened.get(message.snapshot!);
    this.#opened.delete(message.snapshot!);
    if (opened === undefined) this.#group.quiescence.woken.reportSnapshot(message.to, false);
    else this.#host.sendSnapshot(this.#group, message, opened);
  }

  /** Offers a fully staged snapshot. `step` passes it to the core, which decides whether it is needed. */
  async receive(mark: Mark, staged: StagedSnapshot, step: () => void): Promise<void> {
    const isBusy = this.#staged !== undefined || this.isInstalling || this.replacing !== undefined;
    if (isBusy || this.#group.failure !== undefined) {
      await staged.discard();
      return;
    }
    this.#staged = { mark, snapshot: staged };
    step();
    // If the core accepts the snapshot, the next Ready carries it.
    this.#host.scheduler.wake(this.#group);
    await new Promise<void>((resolve) => this.#host.options.clock.nextTurn(resolve));
    if (this.#staged?.snapshot === staged && !this.isInstalling) {
      this.#staged = undefined;
      this.progressed();
      await staged.discard();
    }
  }

  /** See {@link ApplyPause.replace}. Applying must be paused until this settles. */
  async replace(mark: Mark, staged: StagedSnapshot, content: Replacement): Promise<boolean> {
    while (this.replacing !== undefined) await this.replacing;
    const replaced = this.#replace(mark, staged, content).finally(() => {
      this.replacing = undefined;
    });
    this.replacing = replaced.catch(() => {});
    return replaced;
  }

  async #replace(mark: Mark, staged: StagedSnapshot, content: Replacement): Promise<boolean> {
    const group = this.#group;
    const { groupId, quiescence } = group;
    const { term, index, config } = mark;
    // A snapshot from the leader may have come first.
    await this.#until(() => this.#staged === undefined);
    if (group.failure !== undefined || index < quiescence.peek.appliedIndex) {
      await staged.discard();
      return false;
    }
    const isStored = index <= Math.min(quiescence.peek.commitIndex, quiescence.peek.stableIndex);
    if (content === 'mark' && !(group.applyControl.lacksState && isStored)) return false;
    if (index <= quiescence.peek.commitIndex && quiescence.peek.termAt(index) !== term) {
      await staged.discard();
      throw new RaftError(
        'RAFT_MISUSE',
        `Cannot replace the state of group ${groupId}: its committed entry ${index} is not from term ${term}.`,
      );
    }
    globalThis.NORI_CHECKS &&
      mustHold('the state is replaced only while applying is suspended', group.applyControl.isSuspended, groupId);
    globalThis.NORI_CHECKS && mustAscend('a repair never takes the state back', quiescence.peek.appliedIndex, index);
    try {
      await staged.install();
    } catch (error) {
      // The state may be the old or the new one.
      group.halt(error);
      throw error;
    }
    if (group.failure !== undefined) return false;
    const snapshot: Snapshot = { term, index, config, data: NO_DATA };
    const keepsLog = quiescence.wakeAndAdvance(this.#host.tick).adoptCommitted(snapshot);
    this.#host.scheduler.wake(group);
    if (!keepsLog) {
      this.#staged = { mark, snapshot: ALREADY_INSTALLED };
      await this.#until(() => this.#staged === undefined);
      return group.failure === undefined;
    }
    // The log is compacted up to the applied index, so that must not pass the entries that are being written.
    await this.#until(() => quiescence.peek.stableIndex >= index);
    if (group.failure !== undefined) return false;
    quiescence.wakeAndAdvance(this.#host.tick).skipApplyingTo(snapshot);
    group.releasePins();
    if (content === 'state') this.#stateReplaced(index);
    return true;
  }

  /** Waits until `isDone` or until the group has ended. */
  async #until(isDone: () => boolean): Promise<void> {
    while (!isDone() && this.#group.failure === undefined) {
      await new Promise<void>((resolve) => {
        this.#wakeReplace = resolve;
      });
    }
    this.#wakeReplace = undefined;
  }

  /** Called when a write of the group is durable, an install has ended, or the group has. */
  progressed(): void {
    this.#wakeReplace?.();
  }

  #stateReplaced(index: number): void {
    this.#group.applyControl.stateReplaced();
    this.#host.options.onEvent({ type: 'raft.snapshot_installed', groupId: this.#group.groupId, index });
  }

  install(ready: Ready, snapshot: Snapshot): void {
    globalThis.NORI_CHECKS && mustHold('one snapshot is installed at a time', !this.isInstalling, snapshot.index);
    this.isInstalling = true;
    this.installed = this.#install(ready, snapshot);
  }

  async #install(ready: Ready, snapshot: Snapshot): Promise<void> {
    const group = this.#group;
    const { applier, requests, quiescence, writes } = group;
    const { index, term } = snapshot;
    try {
      const staged = this.#staged;
      if (staged === undefined || staged.mark.index !== index || staged.mark.term !== term) {
        throw new RaftError('RAFT_MISUSE', `Cannot install the snapshot at index ${index}: it was not received.`);
      }
      // The snapshot includes all entries committed before it.
      applier.drop();
      await applier.settled();
      if (group.failure !== undefined) {
        await staged.snapshot.discard();
        return;
      }
      globalThis.NORI_CHECKS && mustHold('a snapshot is installed only between applies', !applier.isApplying, index);
      globalThis.NORI_CHECKS &&
        mustAscend('a snapshot never takes the state back', quiescence.peek.appliedIndex, index);
      // State first, then the log: on restart, a mark beyond the log resets the log at the mark.
      await staged.snapshot.install();
      if (group.failure !== undefined) return;
      globalThis.NORI_CHECKS &&
        mustHold('the log restarts only after the state is installed', group.machine.mark.index === index, index);
      await writes.restart(ready, snapshot);
      if (group.failure !== undefined) return;
      requests.skippedTo(index);
      writes.done(ready);
      globalThis.NORI_CHECKS &&
        mustHold('applying continues after the snapshot', quiescence.peek.appliedIndex === index, index);
      requests.reads?.applied(quiescence.woken.appliedIndex);
      this.#stateReplaced(index);
    } catch (error) {
      group.fail(error);
    } finally {
      this.#staged = undefined;
      this.isInstalling = false;
      this.progressed();
    }
    this.#host.scheduler.wake(group);
  }

  /** Releases the snapshots that were opened but not sent. */
  end(): void {
    for (const { source, slot } of this.#opened.values()) {
      source.release();
      slot.release('given-up');
    }
    this.#opened.clear();
    this.progressed();
  }
}
