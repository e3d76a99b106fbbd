// Snapshots of one group: those that its followers need, and the one that takes the place of its own state.
//
//   open → send          when the core wants one for a follower, if there is room for it
//   receive → install    one that has arrived whole, if the core wants it: nothing of the group moves meanwhile
import { RaftError } from '../../errors.js';
import type { Message, Ready, Snapshot } from '../../types.js';
import type { Followers } from '../flow-control/followers.js';
import type { GroupHost } from '../group-host.js';
import type { GroupWrites } from '../log/group-writes.js';
import type { Mark, NodeId, StagedSnapshot, StateMachine } from '../ports.js';
import type { QuiescibleCore } from '../quiescence/quiescible-core.js';
import type { Applier } from '../ready/applier.js';
import type { ScheduledGroup } from '../ready/ready-cycle.js';
import type { PendingRequests } from '../requests/pending-requests.js';
import type { OpenedSnapshot, SlotWaiter } from './snapshot-slots.js';

const NO_DATA = new Uint8Array(0);

/** What they need of their group. */
export interface SnapshotGroup extends ScheduledGroup {
  readonly groupId: number;
  readonly machine: StateMachine;
  readonly quiescence: QuiescibleCore;
  readonly applier: Applier;
  readonly writes: GroupWrites;
  readonly requests: PendingRequests;
  readonly followers: Followers;
  nodeOf(replicaId: number): NodeId | undefined;
  fail(cause: unknown): void;
}

export class GroupSnapshots implements SlotWaiter {
  readonly #host: GroupHost<SnapshotGroup>;
  readonly #group: SnapshotGroup;
  /** Snapshots that the core has requested and not yet sent, keyed by the placeholder without data that it holds. */
  readonly #opened = new Map<Snapshot, OpenedSnapshot>();
  /** One was asked for in the middle of an application. */
  #isDeferred = false;
  #staged: { readonly mark: Mark; readonly snapshot: StagedSnapshot } | undefined;
  isInstalling = false;
  /** Resolves when the last that was installed is, or has failed. */
  installed: Promise<void> | undefined;

  constructor(host: GroupHost<SnapshotGroup>, group: SnapshotGroup) {
    this.#host = host;
    this.#group = group;
  }

  /** @returns undefined: it cannot be now, and is asked for again */
  open(to: number): Snapshot | undefined {
    const { applier, machine } = this.#group;
    // In the middle of an application the state is ahead of its mark.
    if (applier.isApplying) {
      this.#isDeferred = true;
      return undefined;
    }
    const node = this.#group.nodeOf(to);
    if (node === undefined || this.#group.followers.defersSnapshot(to, node)) return undefined;
    const slot = this.#host.snapshotSlots.take(node, this, machine.snapshotBytes?.());
    if (slot === undefined) return undefined;
    this.#group.followers.snapshotStarted(to, node);
    try {
      const source = machine.snapshot();
      const snapshot: Snapshot = { term: source.term, index: source.index, config: source.config, data: NO_DATA };
      this.#opened.set(snapshot, { source, slot });
      return snapshot;
    } catch (error) {
      slot.release('given-up');
      throw error;
    }
  }

  /** Between two applications: under load there may be no other time. */
  retryDeferred(): void {
    if (!this.#isDeferred) return;
    this.#isDeferred = false;
    this.retrySnapshots();
  }

  /** There may be room for a snapshot that could not be opened. */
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

  /** One has arrived whole. `step` tells the core, which decides whether it is needed. */
  async receive(mark: Mark, staged: StagedSnapshot, step: () => void): Promise<void> {
    if (this.#staged !== undefined || this.isInstalling || this.#group.failure !== undefined) {
      await staged.discard();
      return;
    }
    this.#staged = { mark, snapshot: staged };
    step();
    // If the core wants it, it comes with the next Ready.
    this.#host.scheduler.wake(this.#group);
    await new Promise<void>((resolve) => this.#host.options.clock.nextTurn(resolve));
    if (this.#staged !== undefined && !this.isInstalling) {
      this.#staged = undefined;
      await staged.discard();
    }
  }

  install(ready: Ready, snapshot: Snapshot): void {
    this.isInstalling = true;
    this.installed = this.#install(ready, snapshot);
  }

  async #install(ready: Ready, snapshot: Snapshot): Promise<void> {
    const group = this.#group;
    const { applier, requests, groupId, quiescence, writes } = group;
    const { index, term } = snapshot;
    try {
      const staged = this.#staged;
      if (staged === undefined || staged.mark.index !== index || staged.mark.term !== term) {
        throw new RaftError('RAFT_MISUSE', `A snapshot at ${index} is to be installed that was not received.`);
      }
      // What was committed before is part of the snapshot.
      applier.drop();
      await applier.settled();
      if (group.failure !== undefined) {
        await staged.snapshot.discard();
        return;
      }
      // First the state with its mark, then the log (a mark beyond the log restarts the log at the mark).
      await staged.snapshot.install();
      if (group.failure !== undefined) return;
      await writes.restart(ready, snapshot);
      if (group.failure !== undefined) return;
      requests.skippedTo(index);
      writes.done(ready);
      requests.reads?.applied(quiescence.woken.appliedIndex);
      this.#host.options.onEvent({ type: 'raft.snapshot_installed', groupId, index });
    } catch (error) {
      group.fail(error);
    } finally {
      this.#staged = undefined;
      this.isInstalling = false;
    }
    this.#host.scheduler.wake(group);
  }

  /** The end: what was opened and not sent is let go. */
  end(): void {
    for (const { source, slot } of this.#opened.values()) {
      source.release();
      slot.release('given-up');
    }
    this.#opened.clear();
  }
}
