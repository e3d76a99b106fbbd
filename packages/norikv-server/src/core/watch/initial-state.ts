import type { Clock } from 'nori-io';
import { type ErrorCodeName, LIMITS } from 'norikv-protocol';
import type { Holder } from '../../domain/holders.js';
import type { ScanEntry } from '../../domain/kv/read.js';
import type { Version } from '../../domain/kv/version.js';
import { asNodeError, type NodeError } from '../../domain/node-error.js';
import { sizeOfChanges } from '../../domain/peer-calls/read-changes.js';
import type { Change } from '../../domain/watch/change.js';
import { type KeyRanges, keyBytes } from '../../domain/watch/key-ranges.js';
import { NO_TOKEN } from '../scan/scan-range.js';
import type { LoadPosition } from './cursor.js';
import type { InitialReads } from './initial-reads.js';
import type { PacedReader, ResponseBudget } from './response-budget.js';

const READ_TIMEOUT_MS = 10_000;
const RETRY_DELAY_MS = 200;
/** Gets in flight. Their values may have 1 MiB each. */
const GETS_MAX = 8;
const SMALL_PAGE_ROWS = 16;
const RETRIED: ReadonlySet<ErrorCodeName> = new Set([
  'UNAVAILABLE',
  'NOT_LEADER',
  'QUORUM_UNAVAILABLE',
  'RESOURCE_EXHAUSTED',
  'DEADLINE_EXCEEDED',
]);

export const LOAD_START: LoadPosition = { finished: 0, token: NO_TOKEN };

export interface InitialStateContext {
  readonly reads: InitialReads;
  readonly budget: ResponseBudget;
  readonly clock: Clock;
}

/** Restored keys have the versions of another log, with lower terms and any index. */
const isLater = (version: Version, position: Version): boolean =>
  version.term === position.term ? version.index > position.index : version.term > position.term;

/**
 * Reads the existing keys of a watch with ordinary gets and scans, one page at a time. It holds no snapshot, so it
 * continues on a new leader or on another node, and waits for a slow consumer. It skips keys that were written after
 * the watch's starting positions: the change stream delivers those, and would otherwise take them back to older
 * versions first.
 */
export class InitialState implements PacedReader {
  /** Why it cannot continue. */
  error: NodeError | undefined;
  /** Every key up to here has been taken. */
  position: LoadPosition;
  readonly holder: Holder;
  readonly wake: () => void;
  readonly #context: InitialStateContext;
  readonly #ranges: KeyRanges;
  readonly #startOf: (key: Uint8Array) => Version;
  readonly #abort = new AbortController();
  #keysRead: number;
  #prefixesRead: number;
  #token: Uint8Array;
  #rows: readonly ScanEntry[] = [];
  #rowBytes = 0;
  #isReading = false;

  /** @param startOf the starting position of a key's group */
  constructor(
    context: InitialStateContext,
    ranges: KeyRanges,
    startOf: (key: Uint8Array) => Version,
    onWake: () => void,
    holder?: Holder,
    position: LoadPosition = LOAD_START,
  ) {
    this.position = position;
    this.#keysRead = Math.min(position.finished, ranges.keys.length);
    this.#prefixesRead = position.finished - this.#keysRead;
    this.#token = position.token;
    this.holder = holder;
    this.#context = context;
    this.#ranges = ranges;
    this.#startOf = startOf;
    this.wake = onWake;
  }

  /** Whether every key has been taken. */
  get isComplete(): boolean {
    const { keys, prefixes } = this.#ranges;
    // A read advances the counts a few microtasks before it stores its rows.
    if (this.#isReading) return false;
    return this.#rows.length === 0 && this.#keysRead === keys.length && this.#prefixesRead === prefixes.length;
  }

  /** Returns the next keys as puts. If none is at hand, it starts a read and calls `onWake` after it. */
  take(): Change[] {
    const changes: Change[] = [];
    // A whole page, because the rest of one would stay in memory while the consumer stalls.
    let room = LIMITS.scanPageBytesMax;
    for (const { key, value, version, expiresAtMs = 0 } of this.#rows) {
      if (room <= 0) break;
      room -= key.length + value.length;
      changes.push({ kind: 'put', key, value, version, expiresAtMs });
    }
    this.#setRows(this.#rows.slice(changes.length));
    if (this.#rows.length > 0 || this.#isReading) return changes;
    this.position = { finished: this.#keysRead + this.#prefixesRead, token: this.#token };
    if (changes.length === 0 && !this.isComplete && this.#context.budget.mayRead(this)) void this.#read();
    return changes;
  }

  close(): void {
    this.#abort.abort();
    this.#setRows([]);
  }

  #setRows(rows: readonly ScanEntry[]): void {
    const { budget } = this.#context;
    budget.release(this.holder, this.#rowBytes);
    this.#rows = this.#abort.signal.aborted ? [] : rows;
    this.#rowBytes = sizeOfChanges(this.#rows);
    budget.hold(this.holder, this.#rowBytes);
  }

  async #read(): Promise<void> {
    const { clock, budget } = this.#context;
    const gets = Math.min(budget.isScarce(this.holder) ? 1 : GETS_MAX, this.#ranges.keys.length - this.#keysRead);
    const unreserve = budget.reserve(this.holder, gets > 0 ? gets * LIMITS.valueBytesMax : LIMITS.scanPageBytesMax);
    const finish = (): void => {
      this.#isReading = false;
      this.wake();
    };
    this.#isReading = true;
    try {
      const deadlineMs = clock.monotonic() + READ_TIMEOUT_MS;
      const rows = await (gets > 0 ? this.#get(gets, deadlineMs) : this.#scan(deadlineMs)).finally(unreserve);
      this.#setRows(rows.filter(({ key, version }) => !isLater(version, this.#startOf(key))));
      budget.countRead(this.holder, this.#rowBytes);
      finish();
    } catch (cause) {
      const error = asNodeError(cause);
      if (!RETRIED.has(error.code)) this.error = error;
      clock.setTimer(this.error === undefined ? RETRY_DELAY_MS : 0, finish, { unref: true });
    }
  }

  async #get(count: number, deadlineMs: number): Promise<readonly ScanEntry[]> {
    const keys = this.#ranges.keys.slice(this.#keysRead, this.#keysRead + count).map(keyBytes);
    const rows = await Promise.all(keys.map((key) => this.#context.reads.get(key, deadlineMs)));
    this.#keysRead += keys.length;
    return rows.filter((row) => row !== undefined);
  }

  async #scan(deadlineMs: number): Promise<readonly ScanEntry[]> {
    const { reads, budget } = this.#context;
    const { entries, nextToken } = await reads.scan({
      prefix: keyBytes(this.#ranges.prefixes[this.#prefixesRead]!),
      start: undefined,
      startExclusive: false,
      end: undefined,
      endInclusive: false,
      reverse: false,
      limit: budget.isScarce(this.holder) ? SMALL_PAGE_ROWS : LIMITS.scanLimitDefault,
      token: this.#token,
      withExpiry: true,
      consistency: 'linearizable',
      maxStalenessMs: 0,
      deadlineMs,
      signal: this.#abort.signal,
      holder: this.holder,
    });
    this.#token = nextToken;
    if (nextToken.length === 0) this.#prefixesRead++;
    return entries;
  }
}
