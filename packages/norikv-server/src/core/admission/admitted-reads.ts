// Admission of scans and transactions. Like a get, one that only reads is repeated if its result has no room.
import { LIMITS } from 'norikv-protocol';
import { isLongPoll, type TxnResult, txnBytes } from '../../domain/kv/txn.js';
import type { TxnMessage } from '../../domain/kv/txn-message.js';
import { OPERATION_BYTES } from '../../domain/memory-limits.js';
import type { KvOperations, ScanPage, ScanQuery, TxnRequest } from '../../ports/kv.js';
import { type Account, nextEstimate } from './account.js';

/** The heap of a page's entry, beside its key and value. */
const ENTRY_BYTES = 64;
/** The usual size of a step of a range delete, and the operations that its request counts as. */
const STEP_BYTES = 256 * 1024;
export const STEP_OPERATIONS = LIMITS.txnOperationsMax / 4;

interface Read<Result> {
  readonly deadlineMs: number;
  /** The expected size of the result, or 0. For a read that cannot be repeated, its largest size. */
  readonly bytes: number;
  readonly canRepeat: boolean;
  /** @param free gives the reservation back early */
  run(free: () => void): Promise<Result>;
  sizeOf(result: Result): number;
  /** Releases what a result holds on the node, before the read is repeated. */
  discard?(result: Result): void;
}

const pageBytes = ({ entries }: ScanPage): number => {
  let bytes = 0;
  for (const { key, value } of entries) bytes += key.length + value.length + ENTRY_BYTES;
  return bytes;
};

const resultBytes = (result: TxnResult): number => {
  let bytes = 0;
  if (!result.ok) return bytes;
  for (const found of result.reads) bytes += found?.value.length ?? 0;
  return bytes + (result.nextStep?.length ?? 0);
};

/** Takes room for a result. @returns the amount @throws NodeError */
const reserve = (account: Account, bytes: number, deadlineMs: number): number | Promise<number> => {
  const share = account.responses;
  const amountNow = (): number => Math.max(account.roomFor(bytes), account.pageBytes, account.host.reservedBytesMin);
  if (share.take(amountNow())) return amountNow();
  const { refusals } = account.host;
  const sinceMs = refusals.clock.monotonic();
  return new Promise((resolve, fail) => {
    share.wait({
      get amount(): number {
        return amountNow();
      },
      deadlineMs,
      resume(): void {
        const refusal = refusals.ifLate(sinceMs, deadlineMs);
        if (refusal !== undefined) return void fail(refusal);
        share.add(this.amount);
        resolve(this.amount);
      },
      fail,
    });
  });
};

const admit = async <Result>(account: Account, read: Read<Result>): Promise<Result> => {
  const { slices } = account.host;
  if (account.kind === 'call') account.keepResponse(0);
  const room = reserve(account, read.bytes, read.deadlineMs);
  let reserved = typeof room === 'number' ? room : await room;
  const free = (): void => {
    account.endRead(reserved, 0);
    reserved = 0;
  };
  let result: Result;
  try {
    if (typeof room === 'number' && slices.hasRoom(true)) slices.spend(1, 0);
    else
      await new Promise<void>((resolve) =>
        slices.wait(() => resolve(slices.spend(1, Math.max(read.bytes, account.pageBytes)))),
      );
    result = await read.run(free);
  } catch (error) {
    free();
    throw error;
  }
  const bytes = read.sizeOf(result);
  account.pageBytes = nextEstimate(account.pageBytes, bytes);
  if (account.endRead(reserved, bytes, read.canRepeat)) return result;
  read.discard?.(result);
  // A loop would keep the discarded result in memory while the next attempt waits for room. A new call does not.
  return admit(account, { ...read, bytes });
};

const closeSnapshot = (node: KvOperations, view: Uint8Array | undefined, deadlineMs: number): void => {
  if (view === undefined) return;
  const txn = { checks: [], reads: [], writes: [], view, closeView: true };
  node.txn({ txn, identity: undefined, deadlineMs, cancelled: false }).catch(() => {});
};

/** @throws NodeError */
export const admitScan = (account: Account, node: KvOperations, given: ScanQuery): Promise<ScanPage> => {
  const { holder } = account;
  const query = holder === undefined ? given : { ...given, holder };
  if (query.countOnly) return node.scan(query);
  const { deadlineMs } = query;
  const bytes = 2 * ENTRY_BYTES * Math.min(query.limit || 0, LIMITS.scanLimitMax);
  return admit(account, {
    deadlineMs,
    bytes,
    canRepeat: true,
    run: () => node.scan(query),
    sizeOf: pageBytes,
    discard: ({ view }) => closeSnapshot(node, view, deadlineMs),
  });
};

/**
 * Whether a transaction may wait for another client's next request, as a lock's waiter does for the release. It must
 * hold none of the common budgets, or enough waiters would keep that request from being admitted.
 */
export const isWaiter = (txn: TxnMessage): boolean => isLongPoll(txn) || txn.openView === 'transaction';

/**
 * How many operations a transaction counts as. One that writes cannot be repeated if its result has no room, so it is
 * charged here for the most that it may read.
 */
export const operationsOf = ({ checks, reads, writes, deleteRange }: TxnMessage): number => {
  if (deleteRange?.step !== undefined) return STEP_OPERATIONS;
  const storedBytes = writes.length > 0 && reads.length > 0 ? LIMITS.txnStoredReadBytesMax : 0;
  const keys = Math.min(checks.length + reads.length + writes.length, LIMITS.txnOperationsMax);
  return 1 + (keys >> 2) + storedBytes / OPERATION_BYTES;
};

/** @throws NodeError */
export const admitTxn = (account: Account, node: KvOperations, request: TxnRequest<TxnMessage>): Promise<TxnResult> => {
  const { txn } = request;
  if (account.holder !== undefined) request.holder = account.holder;
  if (isWaiter(txn)) return admitWaiter(account, node, request);
  if (txn.deleteRange !== undefined) {
    return admit(account, { ...txnRead(node, request), bytes: STEP_BYTES, canRepeat: false });
  }
  if (txn.writes.length > 0 || txn.reads.length === 0) return node.txn(request);
  return admit(account, txnRead(node, request));
};

const txnRead = (node: KvOperations, request: TxnRequest<TxnMessage>): Read<TxnResult> => {
  const { txn, deadlineMs } = request;
  const closesView = txn.closeView || (txn.getMany === 'last' && txn.view !== undefined);
  const canRepeat = txn.openView !== 'snapshot' && !closesView;
  const bytes = canRepeat ? 0 : Math.min(txn.reads.length * LIMITS.valueBytesMax, LIMITS.txnReadBytesMax);
  const run = (free: () => void): Promise<TxnResult> => {
    // Free the reservation while it waits in a contention queue. The transaction that it waits for may need that room.
    request.onQueued = free;
    return node.txn(request);
  };
  const discard = (result: TxnResult): void => closeSnapshot(node, result.ok ? result.view : undefined, deadlineMs);
  return { deadlineMs, bytes, canRepeat, run, sizeOf: resultBytes, discard };
};

const admitWaiter = async (
  account: Account,
  node: KvOperations,
  request: TxnRequest<TxnMessage>,
): Promise<TxnResult> => {
  const { txn } = request;
  const count = 1 + (txn.reads.length >> 2) + Math.floor(txnBytes(txn) / OPERATION_BYTES);
  if (!account.waiters.take(count)) throw account.host.refusals.tooMany('waits for locks and transactions');
  if (account.kind !== 'stream') account.keepRequest(0);
  try {
    const isRead = txn.reads.length > 0 && txn.writes.length === 0;
    return await (isRead ? admit(account, txnRead(node, request)) : node.txn(request));
  } finally {
    account.waiters.add(-count);
  }
};
