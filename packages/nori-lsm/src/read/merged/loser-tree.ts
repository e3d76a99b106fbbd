import type { EntrySource } from './merge-source.js';

/**
 * Merges sources by key, then by prefix, then by sequence number descending; backward, in the opposite order. It is a
 * tournament tree, which needs half the comparisons of a binary heap when the keys of many sources interleave.
 */
export class LoserTree {
  readonly sources: readonly EntrySource[];
  readonly #direction: number;
  /** The source that lost at each inner node. The children of node n are 2n and 2n + 1; the sources are the leaves. */
  readonly #losers: number[];
  #winner: number;

  constructor(sources: readonly EntrySource[], direction: number) {
    this.sources = sources;
    this.#direction = direction;
    this.#losers = new Array<number>(sources.length).fill(0);
    this.#winner = sources.length === 0 ? -1 : this.#play(1);
  }

  /** The source with the first entry. Undefined if all are exhausted. */
  get top(): EntrySource | undefined {
    const source = this.#winner < 0 ? undefined : this.sources[this.#winner];
    return source?.valid ? source : undefined;
  }

  /** Restores the order after the top source has moved. */
  replay(): void {
    const sources = this.sources;
    const losers = this.#losers;
    let winner = this.#winner;
    for (let node = (winner + sources.length) >> 1; node > 0; node >>= 1) {
      const other = losers[node]!;
      if (!this.#precedes(sources[other]!, sources[winner]!)) continue;
      losers[node] = winner;
      winner = other;
    }
    this.#winner = winner;
  }

  /** Fills the subtree of `node`, and returns its winner. */
  #play(node: number): number {
    const sources = this.sources;
    if (node >= sources.length) return node - sources.length;
    const left = this.#play(2 * node);
    const right = this.#play(2 * node + 1);
    const isLeft = this.#precedes(sources[left]!, sources[right]!);
    this.#losers[node] = isLeft ? right : left;
    return isLeft ? left : right;
  }

  #precedes(a: EntrySource, b: EntrySource): boolean {
    if (!a.valid || !b.valid) return a.valid;
    const order = a.key.compare(b.key) || breakTie(a, b);
    return this.#direction > 0 ? order < 0 : order > 0;
  }
}

const breakTie = (a: EntrySource, b: EntrySource): number => a.range.index - b.range.index || (a.seq > b.seq ? -1 : 1);
