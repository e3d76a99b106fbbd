// The hash of all that a run does. Two runs of one plan must have the same.
import { crc32 } from 'node:zlib';

const PARTS = ['log', 'sockets', 'disks', 'history'] as const;

export interface TraceSummary {
  /** One checksum for each of {@link PARTS}. */
  readonly traceHash: string;
  /** The hash after each virtual second. */
  readonly checkpoints: readonly string[];
}

export class Trace {
  readonly checkpoints: string[] = [];
  readonly #sums = { log: 0, sockets: 0, disks: 0, history: 0 };

  add(part: (typeof PARTS)[number], data: string | Uint8Array, atMs: number): void {
    if (data.length > 0) this.#sums[part] = crc32(data, (this.#sums[part] + atMs * 1000) >>> 0);
  }

  get hash(): string {
    return PARTS.map((part) => this.#sums[part].toString(16).padStart(8, '0')).join('-');
  }
}

/** Says where two traces begin to differ. Undefined: they are equal. */
export const differenceOf = (one: TraceSummary, other: TraceSummary): string | undefined => {
  if (one.traceHash === other.traceHash) return undefined;
  const [ones, others] = [one, other].map(({ checkpoints, traceHash }) => [...checkpoints, traceHash]);
  const second = ones.findIndex((hash, at) => hash !== (others[at] ?? other.traceHash));
  const [sums, otherSums] = [ones[second], others[second] ?? other.traceHash].map((hash) => hash.split('-'));
  return `${PARTS.filter((_, at) => sums[at] !== otherSums[at]).join(', ')} in virtual second ${second + 1}`;
};
