import { LIMITS } from 'norikv-protocol';

/** Up to this limit, a page is not cut short because one node has more than its share of it. */
export const SMALL_PAGE_MAX = 128;
/** The smallest byte limit for a node that is asked for a share of the page. */
const SHARE_BYTES_MIN = 256 * 1024;
/** How many more groups than the average a node is expected to lead at most. */
const IMBALANCE = 1.25;
/** After a share was too small, every node is asked for the whole limit of so many small pages. */
const WHOLE_PAGES = 32;

/**
 * Chooses how much of a page a coordinator requests from each other node.
 *
 * For a small page that is the node's expected share plus three standard deviations. Hash tags can put adjacent keys on
 * one node, so the share may still be too small. The page is then read again with whole limits, as are the next pages.
 * For a large page it is one and a half times the even share, and the page ends where the first part does.
 */
export class PartLimits {
  #wholePagesLeft = 0;

  /** @param isWhole whether to ask for all of a small page */
  of(pageLimit: number, nodeCount: number, isWhole: boolean): { readonly limit: number; readonly bytesMax: number } {
    const share = Math.min(1, 1.5 / nodeCount);
    const bytesMax = Math.max(SHARE_BYTES_MIN, Math.ceil(LIMITS.scanPageBytesMax * share));
    if (pageLimit > SMALL_PAGE_MAX) return { limit: Math.max(SMALL_PAGE_MAX, Math.ceil(pageLimit * share)), bytesMax };
    if (isWhole) return { limit: pageLimit, bytesMax };
    if (this.#wholePagesLeft > 0) {
      this.#wholePagesLeft--;
      return { limit: pageLimit, bytesMax };
    }
    const expected = (IMBALANCE * pageLimit) / nodeCount;
    return { limit: Math.min(pageLimit, Math.ceil(expected + 3 * Math.sqrt(expected)) + 1), bytesMax };
  }

  /** Records that a page ended early at a part's entry limit. Returns whether to read the page again. */
  noteShortPage(pageLimit: number): boolean {
    if (pageLimit > SMALL_PAGE_MAX) return false;
    this.#wholePagesLeft = WHOLE_PAGES;
    return true;
  }
}
