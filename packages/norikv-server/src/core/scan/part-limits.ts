// How much of a page each part holds.
import { LIMITS } from 'norikv-protocol';

/** Up to this limit, a page is not cut short because one part has more than its share of it. */
export const SMALL_PAGE_MAX = 128;
const PART_BYTES_MIN = 256 * 1024;

/**
 * The entries to read from some groups, so that hashed keys almost always fill the page: their expected number plus
 * three standard deviations. Hash tags can put adjacent keys in one group, so this may still be too few.
 * @param fraction the part's groups, divided by all groups
 */
export const shareOf = (pageLimit: number, fraction: number): number => {
  const expected = pageLimit * fraction;
  const share = Math.ceil(expected + 3 * Math.sqrt(expected * (1 - fraction))) + 1;
  return Math.min(pageLimit, pageLimit > SMALL_PAGE_MAX ? Math.max(SMALL_PAGE_MAX, share) : share);
};

/** Bounds what a coordinator holds: one and a half times an even share of a page's bytes. */
export const partBytesMax = (partCount: number): number =>
  Math.max(PART_BYTES_MIN, Math.ceil(LIMITS.scanPageBytesMax * Math.min(1, 1.5 / partCount)));
