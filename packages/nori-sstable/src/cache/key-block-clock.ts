import type { KeyBlock } from '../keys/key-block.js';

/** Approximate size of a key block's JavaScript objects. */
const OVERHEAD_BYTES = 512;

/** The cached blocks of one scan index, by block number. */
export type KeyBlockSlots = (KeyBlock | undefined)[];

interface Member {
  readonly block: KeyBlock;
  readonly slots: KeyBlockSlots;
  readonly slot: number;
}

/** The key blocks of a `BlockCache`. They have their own CLOCK, so that data blocks cannot evict them. */
export class KeyBlockClock {
  bytes = 0;
  readonly #ring: Member[] = [];
  #hand = 0;

  /** Inserts a block, unless it alone exceeds `bytesMax`. */
  insert(slots: KeyBlockSlots, slot: number, block: KeyBlock, bytesMax: number): void {
    const cost = block.bytes.length + OVERHEAD_BYTES;
    if (cost > bytesMax) return;
    this.shrinkTo(bytesMax - cost);
    block.ringIndex = this.#ring.length;
    this.#ring.push({ block, slots, slot });
    slots[slot] = block;
    this.bytes += cost;
  }

  shrinkTo(bytesMax: number): void {
    for (; this.bytes > bytesMax; this.#hand++) {
      if (this.#hand >= this.#ring.length) this.#hand = 0;
      const { block } = this.#ring[this.#hand]!;
      if (block.referenced) block.referenced = false;
      else this.remove(block);
    }
  }

  /** The last member takes its place in the ring. */
  remove({ ringIndex, bytes }: KeyBlock): void {
    const { slots, slot } = this.#ring[ringIndex]!;
    slots[slot] = undefined;
    this.bytes -= bytes.length + OVERHEAD_BYTES;
    const last = this.#ring.pop()!;
    if (ringIndex === this.#ring.length) return;
    last.block.ringIndex = ringIndex;
    this.#ring[ringIndex] = last;
  }
}
