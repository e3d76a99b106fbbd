// Takes committed entries of one group into its state machine, in order, a slice at a time: other work gets its turn in
// between when it takes long. Configuration changes take effect in the core on the way.

import { mustAscend, mustHold } from 'nori-observe/invariants';
import type { RaftCore } from '../../core/raft-core.js';
import { entriesBytes } from '../../entry-size.js';
import { isPromise } from '../../realms.js';
import { none, withLast } from '../../short-list.js';
import type { ConfState, Entry } from '../../types.js';
import type { GroupHost } from '../group-host.js';
import type { StateMachine } from '../ports.js';

/** Entries applied at once, and their bytes, after which the time is looked at: entries may hold hundreds of operations. */
const SLICE_ENTRIES = 64;
const SLICE_BYTES = 32 * 1024;
/** How long a turn may take. */
const YIELD_AFTER_MS = 4;

/** Who is told of what has been applied. */
export interface ApplyListener {
  /** Entries up to (term, index) are applied; `config`: the last of them was a configuration change, and this holds now. */
  appliedTo(term: number, index: number, config: ConfState | undefined): void;
  /** What the state machine has answered to one of them. */
  onResult(entry: Entry, result: unknown): void;
  /** Nothing is left to apply for now. */
  appliedAll(): void;
  fail(error: unknown): void;
}

export class Applier {
  readonly #host: GroupHost<never>;
  readonly #core: RaftCore;
  readonly #machine: StateMachine;
  readonly #listener: ApplyListener;
  #committed: readonly Entry[] = none();
  /** Of the slice that is being applied; it is not among `#committed` any more. */
  #sliceBytes = 0;
  #running = false;
  #ended = false;
  /** The state machine has begun to apply, and not been told yet how far it is then. */
  isApplying = false;
  #wake: (() => void) | undefined;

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

  /** Resolves when the state machine is at rest. */
  async settled(): Promise<void> {
    if (!this.#running) return;
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
  }

  /** Forgets what waits: a snapshot stands for it. */
  drop(): void {
    this.#host.backlog.unappliedBytes -= entriesBytes(this.#committed);
    this.#committed = none();
  }

  end(): void {
    this.#ended = true;
    this.drop();
    this.#release();
    this.#wake?.();
  }

  /** The slice that was being applied is not any more. */
  #release(): void {
    this.#host.backlog.unappliedBytes -= this.#sliceBytes;
    this.#sliceBytes = 0;
    globalThis.NORI_CHECKS && mustAscend('0 <= unapplied bytes', 0, this.#host.backlog.unappliedBytes);
  }

  /** Applies until there is nothing left, with pauses where something has to be waited for. */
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
    this.#listener.fail(error);
    this.#stop();
  }

  #stop(): void {
    this.#running = false;
    this.#wake?.();
    this.#wake = undefined;
    if (!this.#ended) this.#listener.appliedAll();
  }

  /** @returns what has to be waited for: the state machine, or the turns of others */
  #applyAll(): Promise<void> | undefined {
    let startMs: number | undefined;
    while (this.#committed.length > 0) {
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

  /** Applies up to SLICE_ENTRIES, or one configuration change. */
  #applySlice(): Promise<void> | undefined {
    const slice = this.#takeSlice();
    const first = slice[0]!;
    globalThis.NORI_CHECKS &&
      mustHold('applied without a gap', first.index === this.#core.appliedIndex + 1, first.index);
    if (first.type === 'conf-change') {
      this.#applied(slice, this.#core.applyConfChange(first));
      return undefined;
    }
    const normal = slice.every(hasData) ? slice : slice.filter(hasData);
    if (normal.length === 0) {
      this.#applied(slice, undefined);
      return undefined;
    }
    this.isApplying = true;
    const results = this.#machine.apply(normal);
    if (isPromise(results)) return results.then((values) => this.#complete(slice, normal, values));
    this.#complete(slice, normal, results);
    return undefined;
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

  #complete(slice: readonly Entry[], normal: readonly Entry[], results: readonly unknown[]): void {
    if (this.#ended) return;
    this.#applied(slice, undefined);
    for (let i = 0; i < normal.length; i++) this.#listener.onResult(normal[i]!, results[i]);
  }

  #applied(slice: readonly Entry[], config: ConfState | undefined): void {
    this.#release();
    const { term, index } = slice[slice.length - 1]!;
    this.#machine.applied({ term, index, config: config ?? this.#core.config });
    this.isApplying = false;
    this.#core.applyDone(index);
    this.#listener.appliedTo(term, index, config);
  }
}

function hasData({ data }: Entry): boolean {
  return data.length > 0;
}
