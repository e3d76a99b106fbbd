import { mustAscend, mustHold } from 'nori-observe/invariants';
import type { RaftCore } from '../../core/raft-core.js';
import { entriesBytes } from '../../entry-size.js';
import { isPromise } from '../../realms.js';
import { none, withLast } from '../../short-list.js';
import type { ConfState, Entry } from '../../types.js';
import type { GroupHost } from '../group-host.js';
import type { Mark, StateMachine } from '../ports.js';
import { refusePromises } from './promised-results.js';

/** Limits of one slice. The clock is checked between slices, because one entry may hold hundreds of operations. */
const SLICE_ENTRIES = 64;
const SLICE_BYTES = 32 * 1024;
/** Applying yields to the event loop after this long. */
const YIELD_AFTER_MS = 4;

export interface ApplyListener {
  /** The configuration change at `index` is next. If this returns a promise, it is called again afterwards. */
  beforeConfChange(index: number): Promise<void> | undefined;
  /** Entries up to (term, index) are applied. `config` is set if the last one changed the configuration. */
  appliedTo(term: number, index: number, config: ConfState | undefined): void;
  /** The state machine's result for one entry. */
  onResult(entry: Entry, result: unknown): void;
  /** No committed entries remain to be applied. */
  appliedAll(): void;
  /** The state machine has failed to apply entries. Its state may be ahead of its mark. */
  applyFailed(error: unknown, entries?: readonly Entry[]): void;
  fail(error: unknown): void;
}

/**
 * Applies a group's committed entries to its state machine, in order and in slices. It yields to the event loop when
 * applying takes long. Configuration changes take effect in the core as they are reached.
 */
export class Applier {
  readonly #host: GroupHost<never>;
  readonly #core: RaftCore;
  readonly #machine: StateMachine;
  readonly #listener: ApplyListener;
  #committed: readonly Entry[] = none();
  /** Size of the slice being applied, which has already left `#committed`. */
  #sliceBytes = 0;
  #running = false;
  #ended = false;
  /** `StateMachine.apply` has been called and `StateMachine.applied` has not: the state is ahead of its mark. */
  isApplying = false;
  /** The entries of the `apply` in progress. */
  #entries: readonly Entry[] | undefined;
  /** Waiting for `StateMachine.backpressure`. */
  #isHeldBack = false;
  /** Callers of {@link Applier.settled}. */
  #waiters: readonly (() => void)[] = none();

  constructor(host: GroupHost<never>, core: RaftCore, machine: StateMachine, listener: ApplyListener) {
    this.#host = host;
    this.#core = core;
    this.#machine = machine;
    this.#listener = listener;
  }

  push(entries: readonly Entry[]): void {
    if (this.#committed.length === 0) this.#committed = entries.slice();
    else for (const entry of entries) this.#committed = withLast(this.#committed, entry);
    this.#host.backlog.unappliedBytes += entriesBytes(entries);
  }

  run(): void {
    if (!this.#running && !this.#ended) this.#run();
  }

  /** Resolves when no apply is in progress. */
  async settled(): Promise<void> {
    if (!this.#running) return;
    await new Promise<void>((resolve) => {
      this.#waiters = withLast(this.#waiters, resolve);
    });
  }

  /** Drops the queued entries, because a snapshot replaces them or applying is suspended. */
  drop(): void {
    this.#host.backlog.unappliedBytes -= entriesBytes(this.#committed);
    this.#committed = none();
  }

  end(): void {
    this.#ended = true;
    this.drop();
    this.#release();
    this.#wake();
  }

  #wake(): void {
    if (this.#waiters.length === 0) return;
    for (const resolve of this.#waiters) resolve();
    this.#waiters = none();
  }

  /** Removes the current slice from the backlog. */
  #release(): void {
    this.#host.backlog.unappliedBytes -= this.#sliceBytes;
    this.#sliceBytes = 0;
    globalThis.NORI_CHECKS && mustAscend('0 <= unapplied bytes', 0, this.#host.backlog.unappliedBytes);
  }

  /** Applies until the queue is empty, resuming after each asynchronous step. */
  #run(): void {
    this.#running = true;
    try {
      const waits = this.#applyAll();
      if (waits !== undefined) {
        waits.then(
          () => (this.#ended ? this.#stop() : this.#run()),
          (error: unknown) => this.#fail(error),
        );
        return;
      }
    } catch (error) {
      this.#fail(error);
      return;
    }
    this.#stop();
  }

  #fail(error: unknown): void {
    if (this.isApplying) {
      this.isApplying = false;
      this.#release();
      this.#listener.applyFailed(error, this.#entries);
    } else this.#listener.fail(error);
    this.#stop();
  }

  #stop(): void {
    this.#running = false;
    this.#wake();
    if (!this.#ended) this.#listener.appliedAll();
  }

  /** @returns a promise if the state machine is asynchronous, a change must wait, or it is time to yield */
  #applyAll(): Promise<void> | undefined {
    let startMs: number | undefined;
    while (this.#committed.length > 0 && !this.#isHeldBack) {
      const applying = this.#applySlice();
      if (applying !== undefined) return applying;
      if (this.#ended) return undefined;
      if (this.#committed.length === 0) return undefined;
      const nowMs = this.#host.clock.nowMs();
      startMs ??= nowMs;
      if (nowMs - startMs > YIELD_AFTER_MS) {
        return new Promise<void>((resolve) => this.#host.options.clock.nextTurn(resolve));
      }
    }
    return undefined;
  }

  /** Applies up to `SLICE_ENTRIES` entries, or one configuration change. */
  #applySlice(): Promise<void> | undefined {
    const first = this.#committed[0]!;
    const waits = first.type === 'conf-change' ? this.#listener.beforeConfChange(first.index) : undefined;
    if (waits !== undefined) return waits;
    const slice = this.#takeSlice();
    mustHold('applied without a gap', first.index === this.#core.appliedIndex + 1, first.index);
    mustAscend('an entry is durable here before it is applied', slice.at(-1)!.index, this.#core.stableIndex);
    mustHold('one slice is applied at a time', !this.isApplying, first.index);
    if (first.type === 'conf-change') {
      const config = this.#core.applyConfChange(first);
      this.#applied(markAfter(slice, config), config);
      return undefined;
    }
    const normal = slice.every(hasData) ? slice : slice.filter(hasData);
    const mark = markAfter(slice, this.#core.config);
    if (normal.length === 0) {
      this.#applied(mark, undefined);
      return undefined;
    }
    if (this.#holdsBack(slice)) return undefined;
    this.#entries = normal;
    this.isApplying = true;
    const results = this.#machine.apply(normal, mark);
    if (isPromise(results)) return results.then((values) => this.#complete(mark, normal, values));
    this.#complete(mark, normal, results);
    return undefined;
  }

  /** If the state machine asks to wait, returns the slice to the queue and runs again afterwards. */
  #holdsBack(slice: readonly Entry[]): boolean {
    const waits = this.#machine.backpressure?.();
    if (waits === undefined) return false;
    this.#committed = slice.concat(this.#committed);
    this.#sliceBytes = 0;
    this.#isHeldBack = true;
    void waits
      .catch((error: unknown) => this.#listener.applyFailed(error))
      .then(() => {
        this.#isHeldBack = false;
        this.run();
      });
    return true;
  }

  #takeSlice(): readonly Entry[] {
    const { length } = this.#committed;
    let count = 1;
    let bytes = this.#committed[0]!.data.length;
    if (this.#committed[0]!.type !== 'conf-change') {
      while (count < length && count < SLICE_ENTRIES && bytes < SLICE_BYTES) {
        if (this.#committed[count]!.type === 'conf-change') break;
        bytes += this.#committed[count++]!.data.length;
      }
    }
    const slice = count < length ? this.#committed.slice(0, count) : this.#committed;
    this.#committed = count < length ? this.#committed.slice(count) : none();
    this.#sliceBytes = entriesBytes(slice);
    return slice;
  }

  #complete(mark: Mark, normal: readonly Entry[], results: readonly unknown[]): void {
    if (this.#ended) return;
    refusePromises(results);
    this.#applied(mark, undefined);
    for (let i = 0; i < normal.length; i++) this.#listener.onResult(normal[i]!, results[i]);
  }

  #applied(mark: Mark, config: ConfState | undefined): void {
    this.#release();
    const { term, index } = mark;
    this.#machine.applied(mark);
    this.#entries = undefined;
    this.isApplying = false;
    this.#core.applyDone(index);
    this.#listener.appliedTo(term, index, config);
  }
}

function markAfter(slice: readonly Entry[], config: ConfState): Mark {
  const { term, index } = slice[slice.length - 1]!;
  return { term, index, config };
}

function hasData({ data }: Entry): boolean {
  return data.length > 0;
}
