import type { GroupChanges } from '../../domain/peer-calls/read-changes.js';

/** The factors from the size of a group's response to that of its next read. */
const GROWTH = 8;
const DECAY = 7 / 8;

const hasBacklog = ({ position, appliedIndex }: GroupChanges): boolean => position.index < appliedIndex;

/**
 * The responses for one group that a stream has not taken completely, and the size of the group's next read.
 *
 * A merge advances only as fast as its slowest group, and the responses of all others wait for that. So a group's reads
 * grow only while the stream runs out of its changes. They settle at what the stream takes from the group in a round
 * trip, however the changes are distributed. A second response hides that round trip, which the groups would otherwise
 * wait for one after the other.
 */
export class ReadAhead {
  readonly #responses: { readonly result: GroupChanges; readonly bytes: number }[] = [];
  #lastBytes = 0;
  #hasRunOut = false;

  get first(): GroupChanges | undefined {
    return this.#responses[0]?.result;
  }

  get last(): GroupChanges | undefined {
    return this.#responses.at(-1)?.result;
  }

  /** Whether a merge reads on, although a response is at hand. */
  get wantsSecond(): boolean {
    return this.#responses.length === 1 && hasBacklog(this.first!);
  }

  /** 0 before the first response. */
  get nextBytes(): number {
    return this.#lastBytes * (this.#hasRunOut ? GROWTH : DECAY);
  }

  /** Returns the bytes that it holds in addition. */
  push(result: GroupChanges): number {
    const bytes = result.entries.reduce((sum, entry) => sum + entry.bytes, 0);
    this.#responses.push({ result, bytes });
    this.#lastBytes = bytes;
    return bytes;
  }

  /** Drops the first response, and returns its bytes. */
  shift(): number {
    const { result, bytes } = this.#responses.shift()!;
    this.#hasRunOut = this.#responses.length === 0 && hasBacklog(result);
    return bytes;
  }
}
