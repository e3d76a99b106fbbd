import type { NoriError } from './errors.js';

const RESTARTS_MAX = 8;
/** The share of its timeout after which a request gives up on the first snapshot. */
const FIRST_TIMEOUT_SHARE = 1 / 4;

export const isUnresponsive = ({ code }: NoriError): boolean => code === 'UNAVAILABLE' || code === 'DEADLINE_EXCEEDED';

/**
 * Decides when a read that has delivered nothing starts again in a new snapshot.
 *
 * A snapshot is lost with the node that holds it, but a client cannot tell a stopped node from a slow one. Retrying
 * until the deadline would leave no time for a new snapshot. So requests get only a part of their timeout, until one
 * has exceeded that. Later ones get all of it, so that a slow cluster still completes the read.
 */
export class Restarts {
  #count = 0;
  #hasTimedOut = false;

  /** The timeout for a request in an open snapshot. */
  timeoutMs(wholeMs: number): number {
    return this.#hasTimedOut ? wholeMs : Math.ceil(wholeMs * FIRST_TIMEOUT_SHARE);
  }

  /**
   * Whether to start again after this error.
   * @param wasOpen false for the request that opens the snapshot, which had its whole timeout
   */
  allows(error: NoriError, wasOpen: boolean): boolean {
    if (error.code === 'COMPACTED') return ++this.#count <= RESTARTS_MAX;
    if (!wasOpen || this.#hasTimedOut || !isUnresponsive(error)) return false;
    this.#hasTimedOut = true;
    return true;
  }
}
