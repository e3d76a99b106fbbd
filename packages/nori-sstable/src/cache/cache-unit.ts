// Bookkeeping types of the block cache.

/** Approximate size of a unit's JavaScript objects. */
export const UNIT_OVERHEAD_BYTES = 512;

/** An item that can be cached. The cache owns these fields. */
export interface Cacheable {
  referenced: boolean;
  unit: CacheUnit | undefined;
  slots: SlotArray<Cacheable> | undefined;
  slot: number;
}

/** The cached items of one table or index partition, by block number. */
export class SlotArray<T extends Cacheable> {
  readonly items: (T | undefined)[];
  /** For each slot, the cache's miss counter at its last miss that was not admitted at once. 0 means never. */
  misses: Uint32Array | undefined = undefined;
  isClosed = false;

  constructor(count: number) {
    this.items = new Array<T | undefined>(count).fill(undefined);
  }
}

/** Memory that is allocated and evicted as a whole. */
export class CacheUnit {
  readonly costBytes: number;
  readonly members: Cacheable[] = [];
  /** Members that are still in the cache. */
  live = 0;
  next: CacheUnit | undefined = undefined;
  previous: CacheUnit | undefined = undefined;

  constructor(bytes: number) {
    this.costBytes = bytes + UNIT_OVERHEAD_BYTES;
  }
}
