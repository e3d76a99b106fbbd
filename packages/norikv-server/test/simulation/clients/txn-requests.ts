// Transactions with keys and values as text, and their translation for a node and for norikv-client.
import type { NoriClient } from '../../../../norikv-client/src/index.js';
import type { Txn, TxnRead, TxnResult, TxnWrite } from '../../../src/domain/kv/txn.js';
import type { Version } from './requesters.js';

/** All keys of the transaction workloads start with this. They have oracles of their own. */
export const TXN_PREFIX = 't:';

export interface TextCheck {
  readonly key: string;
  readonly is: Version | 'absent' | 'present';
}

/** A `ttlMs` of 0 means no expiry. */
export type TextWrite = { readonly key: string; readonly ttlMs?: number } & (
  | { readonly kind: 'put'; readonly value: string; readonly keepTtl?: boolean; readonly expiresAtMs?: number }
  | { readonly kind: 'increment'; readonly by: number; readonly min?: number }
  | { readonly kind: 'delete' | 'touch' }
);

export interface TextTxn {
  readonly checks?: readonly TextCheck[];
  readonly reads?: readonly string[];
  readonly writes?: readonly TextWrite[];
}

/** An existing key. `expiresAtMs` 0: never. */
export interface Cell {
  readonly value: string;
  readonly version: Version;
  readonly expiresAtMs: number;
}

export type TextTxnResult =
  | {
      readonly kind: 'committed';
      readonly reads: readonly (Cell | undefined)[];
      /** `value` is the result of an increment, and otherwise 0. */
      readonly writes: readonly (Omit<Cell, 'value'> & { readonly value: number; readonly deleted: boolean })[];
    }
  | {
      readonly kind: 'rejected';
      readonly reason: 'check' | 'bounds' | 'absent';
      readonly index: number;
      readonly current: Version | undefined;
    };

export const bytesOf = (text: string): Uint8Array => Buffer.from(text);
export const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
export const versionText = ({ term, index }: Version): string => `${term}.${index}`;

const writeOf = (write: TextWrite): TxnWrite => {
  const [key, ttlMs] = [bytesOf(write.key), write.ttlMs ?? 0];
  if (write.kind === 'put')
    return {
      kind: 'put',
      key,
      value: bytesOf(write.value),
      ttlMs,
      keepTtl: write.keepTtl === true,
      expiresAtMs: write.expiresAtMs,
    };
  if (write.kind !== 'increment') return { kind: write.kind, key, ttlMs };
  const min = write.min === undefined ? undefined : BigInt(write.min);
  return { kind: 'increment', key, by: BigInt(write.by), min, max: undefined, ttlMs };
};

export const nodeTxnOf = ({ checks = [], reads = [], writes = [] }: TextTxn): Txn => ({
  checks: checks.map(({ key, is }) =>
    typeof is === 'string' ? { kind: is, key: bytesOf(key) } : { kind: 'version', key: bytesOf(key), version: is },
  ),
  reads: reads.map(bytesOf),
  writes: writes.map(writeOf),
});

const cellOf = (read: (Omit<TxnRead, 'expiresAtMs'> & { readonly expiresAtMs?: number }) | undefined) =>
  read && { value: textOf(read.value), version: read.version, expiresAtMs: read.expiresAtMs ?? 0 };

export const textResultOf = (result: TxnResult): TextTxnResult => {
  if (!result.ok) return { kind: 'rejected', reason: result.reason, index: result.index, current: result.current };
  const writes = result.writes.map((write) => ({ ...write, value: Number(write.value) }));
  return { kind: 'committed', reads: result.reads.map(cellOf), writes };
};

/** @throws NoriError */
export const sendSdkTxn = async (client: NoriClient, txn: TextTxn, timeoutMs: number): Promise<TextTxnResult> => {
  const checks = (txn.checks ?? []).map(({ key, is }) => {
    if (typeof is !== 'string') return { key, version: is };
    return is === 'absent' ? ({ key, absent: true } as const) : ({ key, present: true } as const);
  });
  const writes = txn.writes?.map((write) => {
    const [key, ttlMs] = [write.key, write.ttlMs || undefined];
    if (write.kind === 'put')
      return {
        type: write.kind,
        key,
        value: write.value,
        ttlMs,
        keepTtl: write.keepTtl,
        ...(write.expiresAtMs && { expiresAtMs: write.expiresAtMs }),
      };
    if (write.kind === 'increment')
      return { type: write.kind, key, by: write.by, ttlMs, ...(write.min !== undefined && { min: write.min }) };
    return write.kind === 'touch' ? { type: write.kind, key, ttlMs: ttlMs ?? null } : { type: write.kind, key };
  });
  const result = await client.txn({ checks, reads: txn.reads, writes }, { timeoutMs });
  if (!result.ok) {
    return { kind: 'rejected', reason: result.failed.reason, index: result.failed.index, current: result.current };
  }
  return {
    kind: 'committed',
    reads: result.reads.map(cellOf),
    writes: result.writes.map(({ version, value = 0, deleted = false, expiresAtMs = 0 }) => ({
      ...{ version, value, deleted, expiresAtMs },
    })),
  };
};
