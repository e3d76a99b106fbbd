import type { KeyRange } from './scan-range.js';
import type { Version } from './version.js';

/** The positions are sent between nodes (docs/formats/peer-call.md), so only append. */
export const CONSISTENCIES = ['lease', 'linearizable', 'stale_ok'] as const;

/** How a leader confirms that it still leads. The position is the number on the wire. */
export const LEADER_CONSISTENCIES = ['lease', 'linearizable'] as const;

export type LeaderConsistency = (typeof LEADER_CONSISTENCIES)[number];

/** How fresh a read must be: see `Consistency` in the protocol. */
export type ReadConsistency = (typeof CONSISTENCIES)[number];

/** The consistency that a read requires. */
export interface ReadFreshness {
  readonly consistency: ReadConsistency;
  /** With `stale_ok`: the read must see every write acknowledged this many milliseconds ago. 0: no bound. */
  readonly maxStalenessMs: number;
}

/** The keys of one page of a scan. Keys are user keys, and bounds are as in the protocol's `ScanRequest`. */
export interface ScanSelection extends ReadFreshness {
  readonly prefix: Uint8Array;
  readonly start: Uint8Array | undefined;
  readonly startExclusive: boolean;
  readonly end: Uint8Array | undefined;
  readonly endInclusive: boolean;
  readonly reverse: boolean;
  /** From 1 to 10,000. 0 selects the default of 1,000. */
  readonly limit: number;
  readonly token: Uint8Array;
  /** Whether the entries must have `expiresAtMs`. Default: false. */
  readonly withExpiry?: boolean | undefined;
  /** Whether the entries have an empty value and version 0.0, so that no value is read. Default: false. */
  readonly keysOnly?: boolean | undefined;
  /** Whether the page has a `count` instead of entries. A limit of 0 then leaves its size to the node. */
  readonly countOnly?: boolean | undefined;
}

export type { ScanRange } from './scan-range.js';

export interface ScanEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly version: Version;
  /** Unix time; 0: never. Either all entries of a page have it or none does. */
  readonly expiresAtMs?: number;
}

export interface ScanPage {
  readonly entries: readonly ScanEntry[];
  /** Empty when the range is exhausted. */
  readonly nextToken: Uint8Array;
  /** The number of keys in the page. Present only with `countOnly`. */
  readonly count?: number;
  /** The range that the page has examined. Present only in a view. */
  readonly covered?: KeyRange;
  /** With `openSnapshot`: the view for the following pages, if there are any. */
  readonly view?: Uint8Array;
  /** For a page of a listing: the cursors of its neighbours. Each is undefined at its end of the listing. */
  readonly cursor?: string | undefined;
  readonly previous?: string | undefined;
  /** The page of a listing was read from its end, so its entries are in the opposite order. */
  readonly backward?: boolean;
}

/** The value and version in the entries of a keys-only scan. */
export const NO_VALUE: Uint8Array = new Uint8Array(0);
export const NO_VERSION: Version = { term: 0, index: 0 };

export const withoutValue = (entry: ScanEntry): ScanEntry =>
  entry.version.index === 0 ? entry : { ...entry, value: NO_VALUE, version: NO_VERSION };
