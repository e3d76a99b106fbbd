import { checkOptions } from '../../check-options.js';
import type { RaftCore } from '../../core/raft-core.js';
import { entriesBytes } from '../../entry-size.js';
import { RaftError } from '../../errors.js';
import type { Entry, EntryId } from '../../types.js';
import type { DriverClock, GroupLog } from '../ports.js';
import type { GroupHistory, LogPin } from '../raft-group.js';

/** Limits of the entries read in one event loop iteration. Each entry on disk may take a blocking system call. */
const STEP_ENTRIES_MAX = 32;
const STEP_BYTES_MAX = 256 * 1024;

/**
 * {@link GroupHistory} of one replica. It never wakes a quiesced core, and it reads the log directly, so that it takes
 * nothing from the rate limit of lagging followers.
 */
export class ReplicaHistory implements GroupHistory {
  readonly #group: { readonly failure: RaftError | undefined };
  readonly #core: RaftCore;
  readonly #log: GroupLog;
  readonly #clock: DriverClock;
  /** The first entry that each active pin retains. */
  readonly #pins = new Map<LogPin, number>();
  readonly #reserved = new WeakSet<LogPin>();

  constructor(group: { readonly failure: RaftError | undefined }, core: RaftCore, log: GroupLog, clock: DriverClock) {
    this.#group = group;
    this.#core = core;
    this.#log = log;
    this.#clock = clock;
  }

  get last(): EntryId {
    const index = this.#core.lastIndex;
    return { term: this.#core.termAt(index) ?? 0, index };
  }

  termAt(index: number): number | undefined {
    return this.#group.failure === undefined && Number.isSafeInteger(index) ? this.#core.termAt(index) : undefined;
  }

  async read(from: number, to: number, bytesMax: number): Promise<readonly Entry[] | undefined> {
    const entries: Entry[] = [];
    for (let next = from, room = bytesMax; next <= to; next = from + entries.length) {
      await new Promise<void>((resolve) => this.#clock.nextTurn(resolve));
      // Between two steps the log may be compacted, or overwritten by a new leader.
      const termBefore = this.termAt(next - 1);
      const continues = next === from ? termBefore !== undefined : termBefore === entries.at(-1)!.term;
      if (!continues || next > this.#core.lastIndex) return next === from ? undefined : entries;
      const step = this.#readStep(next, to, Math.min(room, STEP_BYTES_MAX));
      room -= entriesBytes(step);
      if (room >= 0 || next === from) entries.push(...step);
      if (room <= 0) break;
    }
    return entries;
  }

  /** At least one entry. The storage may still have outdated entries at the indexes that are not durable. */
  #readStep(from: number, to: number, bytesMax: number): readonly Entry[] {
    const { stableIndex, lastIndex } = this.#core;
    const end = Math.min(to, from + STEP_ENTRIES_MAX - 1, from <= stableIndex ? stableIndex : lastIndex) + 1;
    return (from <= stableIndex ? this.#log : this.#core).entries(from, end, bytesMax)!;
  }

  pin(index: number, options?: { readonly isReserved?: boolean }): LogPin {
    checkOptions('pin', options, ['isReserved']);
    checkIndex(index);
    const pins = this.#pins;
    const pin: LogPin = {
      get isActive() {
        return pins.has(pin);
      },
      advance: (to) => {
        checkIndex(to);
        if (to > (pins.get(pin) ?? Number.POSITIVE_INFINITY)) pins.set(pin, to);
      },
      release: () => void pins.delete(pin),
    };
    if (this.#group.failure === undefined) pins.set(pin, index);
    if (options?.isReserved) this.#reserved.add(pin);
    return pin;
  }

  /**
   * The first entry of the reserved pins; Infinity: none. A pin that has lost entries has no use for the later ones.
   * @param first the first index of the log
   */
  reservedFrom(first: number): number {
    let from = Number.POSITIVE_INFINITY;
    for (const [pin, index] of this.#pins) if (index >= first && this.#reserved.has(pin)) from = Math.min(from, index);
    return from;
  }

  /** The first pinned entry; Infinity: none. */
  get pinnedFrom(): number {
    let from = Number.POSITIVE_INFINITY;
    for (const index of this.#pins.values()) from = Math.min(from, index);
    return from;
  }

  /** Called when the replica stops, or a snapshot replaces its log or state. */
  releasePins(): void {
    this.#pins.clear();
  }
}

function checkIndex(index: number): void {
  if (Number.isSafeInteger(index) && index >= 0) return;
  throw new RaftError('RAFT_MISUSE', `Cannot pin the log at ${String(index)}: an index is an integer of at least 0.`);
}
