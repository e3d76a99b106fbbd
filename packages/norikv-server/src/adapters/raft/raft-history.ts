import { type Entry, type MultiRaft, RaftError } from 'nori-raft';
import type { GroupId } from '../../domain/cluster/groups.js';
import { NodeError } from '../../domain/node-error.js';
import type { LogEntry, LogPosition } from '../../ports/backup.js';
import type { LogHistory, LogPin } from '../../ports/log-history.js';

const NO_DATA = new Uint8Array(0);

/** {@link LogHistory} on nori-raft's `MultiRaft`. */
export class RaftHistory implements LogHistory {
  readonly #multi: MultiRaft;

  constructor(multi: MultiRaft) {
    this.#multi = multi;
  }

  lastPosition(group: GroupId): LogPosition | undefined {
    return this.#multi.group(group)?.history.last;
  }

  /** One Ready cycle appends the proposals of all groups. */
  whenAppended(): Promise<void> {
    return this.#multi.whenAppended();
  }

  commitIndex(group: GroupId): number | undefined {
    return this.#multi.group(group)?.commitIndex;
  }

  holdCommits(groups: readonly GroupId[], onDelay: () => void): () => void {
    const releases = groups.map((group) => this.#multi.group(group)?.holdCommits(onDelay));
    return () => {
      for (const release of releases) release?.();
    };
  }

  termAt(group: GroupId, index: number): number | undefined {
    return this.#multi.group(group)?.history.termAt(index);
  }

  pin(group: GroupId, index: number, options?: { readonly isReserved: boolean }): LogPin | undefined {
    return this.#multi.group(group)?.history.pin(index, options);
  }

  async read(group: GroupId, from: number, to: number, bytesMax: number): Promise<readonly LogEntry[] | undefined> {
    try {
      return (await this.#multi.group(group)?.history.read(from, to, bytesMax))?.map(toLogEntry);
    } catch (cause) {
      if (!(cause instanceof RaftError)) throw cause;
      const code = cause.code === 'RAFT_CORRUPT_STATE' ? 'CORRUPTION' : 'UNAVAILABLE';
      throw new NodeError(code, `Cannot read the log of Raft group ${group}: ${cause.message}`, { cause });
    }
  }
}

const toLogEntry = ({ term, index, type, data }: Entry): LogEntry => ({
  term,
  index,
  data: type === 'normal' ? data : NO_DATA,
});
