import { NO_ENTRIES } from '../../core/message.js';
import { entriesBytes } from '../../entry-size.js';
import type { ConfState, Entry, HardState, LogReader, Snapshot } from '../../types.js';
import type { CatchUpLimiter } from '../flow-control/catch-up-limiter.js';
import type { DriverClock, GroupLog, Mark } from '../ports.js';
import type { GroupSnapshots } from '../snapshot/group-snapshots.js';

/** The core's view of a group's log. The configuration and snapshots come from the state machine. */
export class GroupLogReader implements LogReader {
  readonly #log: GroupLog;
  readonly #mark: Mark;
  readonly #snapshots: GroupSnapshots;
  readonly #limiter: CatchUpLimiter;
  readonly #clock: DriverClock;
  /** Entries up to here are applied, so reads of them serve a follower's catch-up and are rate-limited. */
  appliedIndex: number;

  constructor(log: GroupLog, mark: Mark, snapshots: GroupSnapshots, limiter: CatchUpLimiter, clock: DriverClock) {
    this.#log = log;
    this.#mark = mark;
    this.#snapshots = snapshots;
    this.#limiter = limiter;
    this.#clock = clock;
    this.appliedIndex = mark.index;
  }

  initialState(): { readonly hardState: HardState; readonly config: ConfState } {
    const { term, vote, commit } = this.#log.hardState;
    const { index, config } = this.#mark;
    return { hardState: { term, vote, commit: Math.max(commit, index) }, config };
  }

  firstIndex(): number {
    return this.#log.firstIndex();
  }

  lastIndex(): number {
    return this.#log.lastIndex();
  }

  term(index: number): number | undefined {
    return this.#log.term(index);
  }

  entries(from: number, to: number, bytesMax: number): readonly Entry[] | undefined {
    if (from > this.appliedIndex || from < this.#log.firstIndex()) return this.#log.entries(from, to, bytesMax);
    if (!this.#limiter.mayRead(this.#clock.monotonic())) return NO_ENTRIES;
    const entries = this.#log.entries(from, to, bytesMax);
    if (entries !== undefined) this.#limiter.read(entriesBytes(entries));
    return entries;
  }

  lastConfChange(from: number, to: number): number | undefined {
    return this.#log.lastConfChange?.(from, to);
  }

  snapshot(to: number): Snapshot | undefined {
    return this.#snapshots.open(to);
  }
}
