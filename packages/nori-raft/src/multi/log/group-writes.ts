// What one group has given to the log, and what waits until it is durable there: messages that promise something, and what the core is to
// be told, oldest first.
import type { RaftCore } from '../../core/raft-core.js';
import { none, withLast, withoutFirst } from '../../short-list.js';
import type { Entry, EntryId, HardState, Message, Ready, Snapshot } from '../../types.js';
import type { GroupHost } from '../group-host.js';
import type { QuiescibleCore } from '../quiescence/quiescible-core.js';
import type { Applier } from '../ready/applier.js';
import type { ReadyCycle, ScheduledGroup } from '../ready/ready-cycle.js';

/** A Ready whose messages wait; or entries of {@link RaftCore.proposeAlone}, by the last of them. */
type Unstored =
  | { readonly ready: Ready; readonly written: boolean }
  | { readonly ready: undefined; readonly written: true; readonly term: number; readonly index: number };

/** What they need of their group. */
export interface WritingGroup extends ScheduledGroup {
  readonly groupId: number;
  readonly quiescence: QuiescibleCore;
  readonly applier: Applier;
  send(message: Message): void;
}

export class GroupWrites {
  readonly #host: GroupHost<WritingGroup>;
  readonly #group: WritingGroup;
  readonly #core: RaftCore;
  #unstored: readonly Unstored[] = none();
  /** The core has told a commit index that was not worth a write of its own. */
  #hasLazyHardState = false;

  constructor(host: GroupHost<WritingGroup>, group: WritingGroup) {
    this.#host = host;
    this.#group = group;
    this.#core = group.quiescence.peek;
  }

  get isEmpty(): boolean {
    return this.#unstored.length === 0;
  }

  /** Proposes at a leader that has nobody but itself, see {@link RaftCore.proposeAlone}. @returns undefined: it is not so simple now */
  proposeAlone(data: readonly Uint8Array[], cycle: ReadyCycle): EntryId | undefined {
    const entries = this.#core.proposeAlone(data);
    if (entries === undefined) return undefined;
    const last = entries[entries.length - 1]!;
    this.#write(cycle, this.#lazyHardState, entries);
    this.#unstored = withLast(this.#unstored, { ready: undefined, written: true, term: last.term, index: last.index });
    return last;
  }

  /** Has everything stored that must be before the rest of `ready` is done. */
  store(ready: Ready, cycle: ReadyCycle): void {
    if (ready.entries.length > 0 || ready.mustSync) {
      this.#write(cycle, ready.hardState ?? this.#lazyHardState, ready.entries);
      this.#unstored = withLast(this.#unstored, { ready, written: true });
      return;
    }
    // A commit index alone: it goes with the next write, or is learned again.
    if (ready.hardState !== undefined) this.#hasLazyHardState = true;
    if (ready.afterAppend.length === 0 && ready.token.acks.length === 0) return;
    if (this.#unstored.length > 0) this.#unstored = withLast(this.#unstored, { ready, written: false });
    else this.done(ready);
  }

  #write(cycle: ReadyCycle, hardState: HardState | undefined, entries: readonly Entry[]): void {
    cycle.writes.push({ groupId: this.#group.groupId, hardState, entries, snapshot: undefined });
    cycle.groups.push(this.#group);
    this.#hasLazyHardState = false;
  }

  get #lazyHardState(): HardState | undefined {
    return this.#hasLazyHardState ? this.#core.lastHardState : undefined;
  }

  /** The oldest write that was under way is durable. */
  stored(): void {
    const first = this.#take();
    if (first?.ready !== undefined) this.done(first.ready);
    else if (first !== undefined) this.#storedAlone(first.term, first.index);
    while (this.#unstored.length > 0 && !this.#unstored[0]!.written) this.done(this.#take()!.ready!);
  }

  #take(): Unstored | undefined {
    const first = this.#unstored.length > 0 ? this.#unstored[0] : undefined;
    this.#unstored = withoutFirst(this.#unstored);
    return first;
  }

  /** All is durable that the rest of `ready` waits for. */
  done(ready: Ready): void {
    for (let i = 0; i < ready.afterAppend.length; i++) {
      const message = ready.afterAppend[i]!;
      if (!this.#host.deferredAcks.take(this.#group, message)) this.#group.send(message);
    }
    // It may lead from now on: what has passed until then does not count for the check of its quorum.
    this.#group.quiescence.wakeAndAdvance(this.#host.tick).appendDone(ready.token);
  }

  #storedAlone(term: number, index: number): void {
    const committed = this.#core.storedAlone(term, index);
    this.#hasLazyHardState = true;
    if (committed.length === 0) return;
    this.#group.applier.push(committed);
    this.#host.scheduler.applyNext(this.#group);
  }

  /** Begins the log anew behind the snapshot of `ready`, whose state is in its place. */
  restart(ready: Ready, { term, index }: Snapshot): Promise<void> {
    const hardState = ready.hardState ?? this.#lazyHardState;
    this.#hasLazyHardState = false;
    const { groupId } = this.#group;
    return this.#host.log.store(this.#group, { groupId, hardState, entries: ready.entries, snapshot: { term, index } });
  }
}
