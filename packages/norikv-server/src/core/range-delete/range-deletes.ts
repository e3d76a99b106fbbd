import { type DeleteRangeFields, LIMITS } from 'norikv-protocol';
import { RANGE_RECORDS_LEVEL } from '../../domain/cluster/features.js';
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import type { KeyRange } from '../../domain/kv/scan-range.js';
import type { Txn, TxnResult } from '../../domain/kv/txn.js';
import type { TxnMessage } from '../../domain/kv/txn-message.js';
import { limitsOf, type MemoryLimited } from '../../domain/memory-limits.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { KvOperations, ScanPage, TxnRequest } from '../../ports/kv.js';
import { readFirstKeys } from '../requests/first-reads.js';
import { PlainTxn } from '../requests/plain-txn.js';
import type { Router } from '../requests/router.js';
import { invalid } from '../requests/validation.js';
import { coveredRange, isEmptyRange } from '../scan/covered-range.js';
import { NO_TOKEN, scanOfDelete } from '../scan/scan-range.js';
import { groupsOf } from '../transact/ranges.js';
import { type RangeRecordDependencies, recordRange } from './range-records.js';
import { decodeStep, encodeStep, type ScanPosition, STEP_KEYS_MAX, type Step, type VersionedKey } from './step.js';

const UNREAD: ScanPosition = { view: NO_TOKEN, token: NO_TOKEN };
const FIRST_STEP: Step = { parts: [], waiting: [], unread: UNREAD, losses: 0 };
const NO_KEYS: Txn = { checks: [], reads: [], writes: [] };
/** How many snapshots in a row may be lost before a key is deleted. */
const LOSSES_MAX = 8;
/** With more bytes of waiting keys, a whole page beside them could exceed the size of a request. */
const WAITING_BYTES_MAX = LIMITS.scanPageBytesMax / 4;

export interface RangeDeletesDependencies extends RangeRecordDependencies, MemoryLimited {
  readonly router: Router;
  /** Forwards requests to their leaders. */
  readonly forwarder: KvOperations;
  readonly featureLevel: () => number;
}

type Request = TxnRequest<TxnMessage>;

/** What the transactions of a request have done. */
interface Deletion {
  readonly deleted: number;
  /** The keys of rejected transactions that may still have their versions. Undefined: none was rejected. */
  readonly remaining: readonly VersionedKey[] | undefined;
}

/** Deletes the keys, provided that all of them still have their versions. */
const txnOf = (keys: readonly VersionedKey[], isOfRange: boolean): Txn => ({
  checks: keys.map(({ key, version }) => ({ kind: 'version', key, version })),
  reads: [],
  writes: keys.map(({ key }) => ({ kind: 'delete', key, isOfRange })),
});

/**
 * Deletes the keys that a range had at one instant (docs/rules.md, 33).
 *
 * Scanning a range and deleting what is found tears other writes. For example, a batch puts `a` and `z` when the scan has
 * passed `a`, and only `z` is deleted. One log command for the whole range would avoid that, but would need range locks,
 * and block the event loop for as long as the range is large. So the keys come from one snapshot, and each is deleted
 * only at the version that it has there. The batch then keeps both keys, as if it had followed the whole delete.
 *
 * The caller drives the work with one request for each {@link Step}, which the previous response has given it:
 *
 *  1. The first request records the range in the logs, for the undo, and then reads the first keys.
 *  2. A request runs its step's transactions under the caller's idempotency key, and reads further keys meanwhile. A
 *     range that fits in a transaction has only one. A larger range has one for each Raft group, which needs no
 *     two-phase commit.
 *  3. If a key has changed, its transaction is rejected. The next step has the keys that are still unchanged.
 *  4. If the snapshot is lost, the next step begins again at 1. The result is that of a delete at the later instant.
 *
 * Invariants:
 *
 *  - The transactions of a request depend only on its step, and no group gets two. A retry therefore finds their
 *    outcomes in the deduplication tables, and reports the same count.
 *  - A request that may have deleted a key either reports its count, or fails with an unknown outcome.
 */
export class RangeDeletes {
  readonly #deps: RangeDeletesDependencies;
  readonly #allGroups: readonly GroupId[];

  constructor(deps: RangeDeletesDependencies) {
    this.#deps = deps;
    this.#allGroups = Array.from({ length: deps.router.groupCount }, (_, at) => groupIdAt(at));
  }

  /** Runs a request that has `deleteRange`. @throws NodeError */
  async run(request: Request): Promise<TxnResult> {
    const { deleteRange, checks, reads, writes, ...others } = request.txn;
    if (checks.length + reads.length + writes.length > 0 || Object.values(others).some(Boolean)) {
      throw invalid('A request with delete_range can have nothing else. Nothing was deleted.');
    }
    const range = coveredRange(scanOfDelete(deleteRange!), NO_TOKEN);
    if (isEmptyRange(range)) return { ok: true, reads: [], writes: [] };
    const step = deleteRange!.step === undefined ? FIRST_STEP : decodeStep(deleteRange!.step, range);
    const reading = this.#read(request, deleteRange!, range, step);
    // The count of a request with transactions must reach the caller. The next request then repeats a failed read.
    const [read, { deleted, remaining }] = await Promise.all([
      step.parts.length === 0 ? reading : reading.catch(() => undefined),
      this.#deleteParts(request, step.parts),
    ]);
    // A page would make a step too large that also has the keys of a rejected transaction.
    const page = remaining === undefined ? read : undefined;
    const losses = deleted > 0 ? 0 : step.losses;
    let next: Step;
    if (page === 'lost') next = { ...FIRST_STEP, losses: losses + 1 };
    else {
      const keys = [...(remaining ?? []), ...step.waiting, ...(page?.entries ?? [])];
      next = this.#plan(keys, page === undefined ? step.unread : positionAfter(page, step.unread!), losses);
    }
    if (next.unread === undefined && step.unread?.view.length) this.#closeSnapshot(request, step.unread.view);
    const isDone = next.parts.length === 0 && next.unread === undefined;
    return { ok: true, reads: [], writes: [], deleted, nextStep: isDone ? undefined : encodeStep(next) };
  }

  /** The most keys of one transaction. Below feature level 16, a leader counts each key's check too. */
  get #txnKeysMax(): number {
    return limitsOf(this.#deps).rangeDeleteKeys / (this.#deps.featureLevel() >= RANGE_RECORDS_LEVEL ? 1 : 2);
  }

  /** The next page. Undefined: the step needs no further keys. `lost`: the snapshot has ended, or is unreachable. */
  async #read(
    request: Request,
    selection: DeleteRangeFields,
    range: KeyRange,
    { unread, waiting, losses }: Step,
  ): Promise<ScanPage | 'lost' | undefined> {
    const keysMax = this.#txnKeysMax;
    if (unread === undefined || waiting.length > keysMax) return undefined;
    const { forwarder, router, featureLevel } = this.#deps;
    const { deadlineMs, holder, user, identity } = request;
    const groups = groupsOf(range, router, this.#allGroups);
    const isFirst = unread.view.length === 0;
    if (isFirst && featureLevel() >= RANGE_RECORDS_LEVEL) {
      const record = { ...range, clientId: identity?.clientId ?? '' };
      await Promise.all(groups.map((group) => recordRange(this.#deps, group, record, request)));
    }
    const hasRoom = waiting.reduce((bytes, { key }) => bytes + key.length, 0) <= WAITING_BYTES_MAX;
    // One key more than a transaction holds shows that the range needs several.
    const wanted = Math.min(STEP_KEYS_MAX, keysMax * (hasRoom ? groups.length : 1) + 1);
    const query = { ...scanOfDelete(selection), limit: wanted - waiting.length, deadlineMs, holder, user };
    try {
      return await forwarder.scan({ ...query, mayBeAbandoned: true, ...(isFirst ? { openSnapshot: true } : unread) });
    } catch (cause) {
      const { code, message } = asNodeError(cause);
      if (code !== 'COMPACTED' && (code !== 'UNAVAILABLE' || isFirst)) throw cause;
      if (losses < LOSSES_MAX) return 'lost';
      throw new NodeError(code, `The delete has lost ${losses + 1} snapshots in a row. ${message}`, { cause });
    }
  }

  /** Chooses the transactions of the next request. */
  #plan(keys: readonly VersionedKey[], unread: ScanPosition | undefined, losses: number): Step {
    const keysMax = this.#txnKeysMax;
    if (keys.length <= keysMax) {
      // Until the range has been read to its end, it may still fit in one transaction.
      const isReady = unread === undefined && keys.length > 0;
      return isReady ? { parts: [keys], waiting: [], unread, losses } : { parts: [], waiting: keys, unread, losses };
    }
    const byGroup = [...Map.groupBy(keys, ({ key }) => this.#deps.router.groupOf(key)).values()];
    const parts = byGroup.map((own) => own.slice(0, keysMax));
    return { parts, waiting: byGroup.flatMap((own) => own.slice(keysMax)), unread, losses };
  }

  /** @throws NodeError */
  async #deleteParts(request: Request, parts: Step['parts']): Promise<Deletion> {
    const { forwarder, featureLevel } = this.#deps;
    const isOfRange = featureLevel() >= RANGE_RECORDS_LEVEL;
    const settled = await Promise.allSettled(
      parts.map((keys) => forwarder.txn(new PlainTxn(request, txnOf(keys, isOfRange)))),
    );
    const errors = settled.filter((each) => each.status === 'rejected').map(({ reason }) => asNodeError(reason));
    if (errors.length > 0) throw parts.length === 1 ? errors[0] : partlyFailed(errors, parts.length, request);
    let deleted = 0;
    const rereads: Promise<VersionedKey[]>[] = [];
    for (const [at, { value: result }] of settled.filter((each) => each.status === 'fulfilled').entries()) {
      if (result.ok) deleted += result.writes.length;
      else rereads.push(this.#unchangedOf(request, parts[at]!.toSpliced(result.index, 1)));
    }
    return { deleted, remaining: rereads.length === 0 ? undefined : (await Promise.all(rereads)).flat() };
  }

  /** Drops the keys that have another version now. Otherwise each of them would cost a rejection of its own. */
  async #unchangedOf(request: Request, keys: readonly VersionedKey[]): Promise<VersionedKey[]> {
    const read = (reads: readonly Uint8Array[]): Promise<TxnResult> =>
      this.#deps.forwarder.txn(new PlainTxn(request, { ...NO_KEYS, reads }));
    const changed = new Set<number>();
    try {
      for (let at = 0, size = keys.length; at < keys.length;) {
        const some = keys.slice(at, at + size).map(({ key }) => key);
        const { reads } = await readFirstKeys(some, read);
        size = 2 * reads.length;
        for (const found of reads) {
          if (found?.version.index !== keys[at]!.version.index) changed.add(at);
          at++;
        }
      }
    } catch {
      // The next transaction checks the keys that could not be read.
    }
    return keys.filter((_, at) => !changed.has(at));
  }

  #closeSnapshot({ user }: Request, view: Uint8Array): void {
    const txn = { ...NO_KEYS, view, closeView: true };
    const request = { txn, identity: undefined, deadlineMs: Number.POSITIVE_INFINITY, cancelled: false, user };
    this.#deps.forwarder.txn(request).catch(() => {});
  }
}

const positionAfter = ({ nextToken, view }: ScanPage, before: ScanPosition): ScanPosition | undefined =>
  nextToken.length === 0 ? undefined : { view: view ?? before.view, token: nextToken };

/** The error of a step with several transactions, of which others may have deleted their keys. */
const partlyFailed = (errors: readonly NodeError[], partCount: number, { identity }: Request): NodeError => {
  const codes = new Set(errors.map(({ code }) => code));
  const cause = errors[0]!;
  if (errors.length === partCount && codes.size === 1) return cause;
  const isRetryable = identity !== undefined && !codes.has('OUTCOME_UNKNOWN') && !codes.has('INVALID_ARGUMENT');
  const message = `A step of the delete has failed in ${errors.length} of ${partCount} Raft groups, with ${cause.code}.`;
  return isRetryable
    ? new NodeError('COMMIT_TIMEOUT', `${message} Retry it with the same identity.`, { cause })
    : new NodeError('OUTCOME_UNKNOWN', `${message} Delete the range again.`, { cause });
};
