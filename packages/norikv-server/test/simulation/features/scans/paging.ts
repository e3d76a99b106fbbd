// Reads all pages of a scan, and checks their order and sizes.
import type { ReadConsistency } from '../../../../src/ports/kv.js';
import type { Caller } from '../../clients/caller.js';
import type { ScanOutput } from '../../clients/requesters.js';
import type { Simulation } from '../../runner/simulation.js';

export const SCAN_OUTPUTS: readonly ScanOutput[] = ['entries', 'keys', 'count'];
/** More pages than this mean that the scan makes no progress. */
const PAGES_MAX = 1000;

export interface Paging {
  readonly prefix: string;
  readonly consistency: ReadConsistency;
  readonly reverse: boolean;
  readonly output: ScanOutput;
  /** 0: the node's choice. */
  readonly limit: number;
}

/** A key and the virtual time at which its page was requested. */
interface Seen {
  readonly key: string;
  readonly value: string;
  readonly callAt: number;
  readonly returnAt: number;
}

/** A count has no entries. */
interface Scanned {
  readonly seen: readonly Seen[];
  readonly count: number;
}

export const describeScan = ({ prefix, consistency, reverse, output, limit }: Paging): string =>
  `The ${reverse ? 'reverse' : 'forward'} ${consistency} scan for the ${output} of "${prefix}" with limit ${limit}`;

/** Follows the tokens to the end, each page through any node. Undefined: a page could not be read. */
export const scanAll = async (sim: Simulation, caller: Caller, paging: Paging): Promise<Scanned | undefined> => {
  const seen: Seen[] = [];
  let count = 0;
  let token: Uint8Array = new Uint8Array(0);
  for (let pages = 0; pages < PAGES_MAX; pages++) {
    const callAt = caller.nowMs();
    const page = await caller.send({ kind: 'scan', key: paging.prefix, ...paging, token });
    if (page.kind !== 'page') return undefined;
    const size = paging.output === 'count' ? page.count : page.entries.length;
    if (size === undefined) throw new Error(`${describeScan(paging)} returned no count`);
    if (paging.limit > 0 && size > paging.limit) throw new Error(`${describeScan(paging)} exceeded its limit`);
    count += size;
    for (const { key, value } of page.entries) {
      if (paging.output === 'count' || (paging.output === 'keys' && value !== '')) {
        throw new Error(`${describeScan(paging)} returned the entry of ${key}`);
      }
      const last = seen.at(-1)?.key;
      if (last !== undefined && (paging.reverse ? key >= last : key <= last)) {
        throw new Error(`${describeScan(paging)} returned ${key} after ${last}`);
      }
      seen.push({ key, value, callAt, returnAt: caller.nowMs() });
    }
    token = page.nextToken;
    if (token.length === 0) return { seen, count };
    if (sim.isOver) return undefined;
  }
  throw new Error(`${describeScan(paging)} did not end after ${PAGES_MAX} pages`);
};
