import { mustAscend, mustHold } from 'nori-observe/invariants';
import { NO_ENTRIES } from '../../core/message.js';
import type { RaftCore } from '../../core/raft-core.js';
import { none, withLast, withoutFirst } from '../../short-list.js';
import type { Entry, EntryId, HardState, Message, Ready, Snapshot } from '../../types.js';
import type { GroupHost } from '../group-host.js';
import type { QuiescibleCore } from '../quiescence/quiescible-core.js';
import type { Applier } from '../ready/applier.js';
import type { ReadyCycle, ScheduledGroup } from '../ready/ready-cycle.js';

/** A Ready that waits for a write, or the last entry of a {@link RaftCore.proposeAlone} batch. */
type Unstored =
  | { readonly ready: Ready; readonly written: boolean }
  | { readonly ready: undefined; readonly written: true; readonly term: number; readonly index: number };

export interface WritingGroup extends ScheduledGroup {
  readonly groupId: number;
  readonly quiescence: QuiescibleCore;
  readonly applier: Applier;
  send(message: Message): void;
  fail(cause: unknown): void;
}

/**
 * A group's log writes in flight, oldest first. When one is durable, this sends the votes and acknowledgements that
 * waited for it and notifies the core.
 */
export class GroupWrites {
  readonly #host: GroupHost<WritingGroup>;
  readonly #group: WritingGroup;
  readonly #core: RaftCore;
  #unstored: readonly Unstored[] = none();
  /** The commit index has advanced, which does not justify a write of its own. */
  #hasLazyHardState = false;
  /** A lower bound of the durable commit index. */
  #storedCommit: number;

  constructor(host: GroupHost<WritingGroup>, group: WritingGroup, storedCommit: number) {
    this.#storedCommit = storedCommit;
    this.#host = host;
    this.#group = group;
    this.#core = group.quiescence.peek;
  }

  get isEmpty(): boolean {
    return this.#unstored.length === 0;
  }

  /**
   * Proposes in a single-replica group; see {@link RaftCore.proposeAlone}.
   * @returns undefined if the fast path does not apply
   */
  proposeAlone(data: readonly Uint8Array[], cycle: ReadyCycle): EntryId | undefined {
    const entries = this.#core.proposeAlone(data);
    if (entries === undefined) return undefined;
    const last = entries[entries.length - 1]!;
    this.#write(cycle, this.#lazyHardState, entries);
    this.#unstored = withLast(this.#unstored, { ready: undefined, written: true, term: last.term, index: last.index });
    return last;
  }

  /** Adds the Ready's entries and hard state to the cycle's write. The rest of the Ready waits for that write. */
  store(ready: Ready, cycle: ReadyCycle): void {
    if (ready.entries.length > 0 || ready.mustSync) {
      this.#write(cycle, ready.hardState ?? this.#lazyHardState, ready.entries);
      this.#unstored = withLast(this.#unstored, { ready, written: true });
      return;
    }
    // Only the commit index changed. It goes with the next write, or is learned again after a crash.
    if (ready.hardState !== undefined) this.#hasLazyHardState = true;
    if (ready.afterAppend.length === 0 && ready.token.acks.length === 0) return;
    if (this.#unstored.length > 0) this.#unstored = withLast(this.#unstored, { ready, written: false });
    else this.done(ready);
  }

  /**
   * Stores the commit index for the configuration change at `index`, which is about to be applied. Unlike other
   * commits, this one may be impossible to learn again after a crash: the old quorum can need a deleted replica.
   * @returns a promise if the change must wait. Only a leader waits, because replicas are deleted on its word. A
   * follower that waited would miss leadership transfers, and it cannot lead before a later write is durable.
   */
  storeCommit(index: number): Promise<void> | undefined {
    if (index <= this.#storedCommit) return undefined;
    const hardState = this.#core.lastHardState;
    globalThis.NORI_CHECKS &&
      mustAscend('the stored commit index covers a configuration change', index, hardState.commit);
    this.#hasLazyHardState = false;
    const write = { groupId: this.#group.groupId, hardState, entries: NO_ENTRIES, snapshot: undefined };
    const stored = this.#host.log.store(this.#group, write).then(
      () => {
        this.#storedCommit = hardState.commit;
      },
      (error: unknown) => this.#group.fail(error),
    );
    return this.#core.role === 'leader' ? stored : undefined;
  }

  #write(cycle: ReadyCycle, hardState: HardState | undefined, entries: readonly Entry[]): void {
    cycle.writes.push({ groupId: this.#group.groupId, hardState, entries, snapshot: undefined });
    cycle.groups.push(this.#group);
    this.#hasLazyHardState = false;
  }

  get #lazyHardState(): HardState | undefined {
    return this.#hasLazyHardState ? this.#core.lastHardState : undefined;
  }

  /** The oldest write in flight is durable. */
  stored(): void {
    const first = this.#take();
    globalThis.NORI_CHECKS &&
      mustHold(
        'a completed write belongs to the oldest Ready that waits',
        first?.written !== false,
        this.#group.groupId,
      );
    if (first?.ready !== undefined) this.done(first.ready);
    else if (first !== undefined) this.#storedAlone(first.term, first.index);
    while (this.#unstored.length > 0 && !this.#unstored[0]!.written) this.done(this.#take()!.ready!);
  }

  #take(): Unstored | undefined {
    const first = this.#unstored.length > 0 ? this.#unstored[0] : undefined;
    this.#unstored = withoutFirst(this.#unstored);
    return first;
  }

  /** Completes a Ready whose writes are durable. */
  done(ready: Ready): void {
    for (let i = 0; i < ready.afterAppend.length; i++) {
      const message = ready.afterAppend[i]!;
      if (!this.#host.deferredAcks.take(this.#group, message)) this.#group.send(message);
    }
    // The replica may become leader now. Skip the earlier ticks first, so they do not count towards check quorum.
    this.#group.quiescence.wakeAndAdvance(this.#host.tick).appendDone(ready.token);
  }

  #storedAlone(term: number, index: number): void {
    const committed = this.#core.storedAlone(term, index);
    this.#hasLazyHardState = true;
    if (committed.length === 0) return;
    this.#group.applier.push(committed);
    this.#host.scheduler.applyNext(this.#group);
  }

  /** Resets the log at the Ready's snapshot, whose state is already installed. */
  restart(ready: Ready, { term, index }: Snapshot): Promise<void> {
    const hardState = ready.hardState ?? this.#lazyHardState;
    this.#hasLazyHardState = false;
    const { groupId } = this.#group;
    return this.#host.log.store(this.#group, { groupId, hardState, entries: ready.entries, snapshot: { term, index } });
  }
}
