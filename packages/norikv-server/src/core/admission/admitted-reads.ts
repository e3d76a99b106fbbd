// Admission of scans and transactions. Like a get, one that only reads is repeated if its result has no room.
import { LIMITS } from 'norikv-protocol';
import { isLongPoll, type TxnResult, txnBytes } from '../../domain/kv/txn.js';
import type { TxnMessage } from '../../domain/kv/txn-message.js';
import type { KvOperations, ScanPage, ScanQuery, TxnRequest } from '../../ports/kv.js';
import { type Account, nextEstimate } from './account.js';
import type { Share } from './budget.js';
import { OPERATION_BYTES } from './limits.js';

/** The least reservation. It limits how many results can turn out large at the same moment. */
const RESERVED_BYTES_MIN = 64 * 1024;
/** The heap of a page's entry, beside its key and value. */
const ENTRY_BYTES = 64;

interface Read<Result> {
  readonly deadlineMs: number;
  /** The size of the result, if it is known or the read cannot be repeated. Otherwise 0. */
  readonly bytes: number;
  readonly canRepeat: boolean;
  run(): Promise<Result>;
  sizeOf(result: Result): number;
}

const pageBytes = ({ entries }: ScanPage): number => {
  let bytes = 0;
  for (const { key, value } of entries) bytes += key.length + value.length + ENTRY_BYTES;
  return bytes;
};

const resultBytes = (result: TxnResult): number => {
  let bytes = 0;
  if (result.ok) for (const found of result.reads) bytes += found?.value.length ?? 0;
  return bytes;
};

/** Takes room for a result. @returns the amount @throws NodeError */
const reserve = (account: Account, share: Share, bytes: number, deadlineMs: number): number | Promise<number> => {
  const amountNow = (): number => Math.max(account.roomFor(bytes), account.pageBytes, RESERVED_BYTES_MIN);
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

const keeps = (account: Account, reserved: number, bytes: number, canRepeat: boolean): boolean => {
  account.pageBytes = nextEstimate(account.pageBytes, bytes);
  return account.endRead(reserved, bytes, canRepeat);
};

const admit = async <Result>(account: Account, read: Read<Result>): Promise<Result> => {
  const { slices } = account.host;
  if (account.kind === 'call') account.keepResponse(0);
  const room = reserve(account, account.responses, read.bytes, read.deadlineMs);
  const reserved = typeof room === 'number' ? room : await room;
  let result: Result;
  try {
    if (typeof room === 'number' && slices.hasRoom(true)) slices.spend(1, 0);
    else await new Promise<void>((resolve) => slices.wait(() => resolve(slices.spend(1, reserved))));
    result = await read.run();
  } catch (error) {
    account.endRead(reserved, 0);
    throw error;
  }
  const bytes = read.sizeOf(result);
  // Returning ends this call, which would otherwise keep the discarded result alive.
  return keeps(account, reserved, bytes, read.canRepeat) ? result : admit(account, { ...read, bytes });
};

/** @throws NodeError */
export const admitScan = (account: Account, node: KvOperations, query: ScanQuery): Promise<ScanPage> => {
  if (query.countOnly) return node.scan(query);
  const { deadlineMs, openSnapshot } = query;
  const bytes = openSnapshot ? LIMITS.scanPageBytesMax : 0;
  return admit(account, {
    deadlineMs,
    bytes,
    canRepeat: !openSnapshot,
    run: () => node.scan(query),
    sizeOf: pageBytes,
  });
};

/** Whether a transaction may wait for another client's next request. It must then hold none of the common budgets. */
export const isWaiter = (txn: TxnMessage): boolean => isLongPoll(txn) || txn.openView === 'transaction';

/** How many operations a transaction counts as. One that writes cannot be repeated, so that covers its reads too. */
export const operationsOf = ({ checks, reads, writes }: TxnMessage): number => {
  const storedBytes = writes.length > 0 && reads.length > 0 ? LIMITS.txnStoredReadBytesMax : 0;
  const keys = Math.min(checks.length + reads.length + writes.length, LIMITS.txnOperationsMax);
  return 1 + (keys >> 2) + storedBytes / OPERATION_BYTES;
};

/** @throws NodeError */
export const admitTxn = (account: Account, node: KvOperations, request: TxnRequest<TxnMessage>): Promise<TxnResult> => {
  const { txn } = request;
  if (isWaiter(txn)) return admitWaiter(account, node, request);
  if (txn.writes.length > 0 || txn.reads.length === 0) return node.txn(request);
  return admit(account, txnRead(node, request));
};

const txnRead = (node: KvOperations, request: TxnRequest<TxnMessage>): Read<TxnResult> => {
  const { txn, deadlineMs } = request;
  const canRepeat = txn.openView !== 'snapshot' && !txn.closeView;
  const bytes = canRepeat ? 0 : Math.min(txn.reads.length * LIMITS.valueBytesMax, LIMITS.txnReadBytesMax);
  return { deadlineMs, bytes, canRepeat, run: () => node.txn(request), sizeOf: resultBytes };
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
    return await (isRead ? openAndRead(account, txnRead(node, request)) : node.txn(request));
  } finally {
    account.waiters.add(-count);
  }
};

/**
 * The first read of a callback transaction may wait for its turn, and the transaction ahead of it needs room for its
 * own reads. So this read reserves from another budget, and only until the next tick.
 */
const openAndRead = async (account: Account, read: Read<TxnResult>): Promise<TxnResult> => {
  const { views, host } = account;
  const room = reserve(account, views, 0, read.deadlineMs);
  const reserved = typeof room === 'number' ? room : await room;
  const free = (): void => {
    if (host.expiring.delete(free)) views.add(-reserved);
  };
  host.expiring.add(free);
  const result = await read.run().finally(free);
  const bytes = read.sizeOf(result);
  return keeps(account, 0, bytes, true) ? result : admit(account, { ...read, bytes });
};
