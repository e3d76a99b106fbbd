// The JSON of transaction results and watch batches, shared by the REST API and the CLI. The parameters accept the
// results of both the node and the SDK.
import type { KeyRange } from '../../domain/kv/scan-range.js';
import type { Txn, TxnFailure, TxnWrite } from '../../domain/kv/txn.js';
import type { Version } from '../../domain/kv/version.js';
import type { Change } from '../../domain/watch/change.js';
import type { ChangeBatch } from '../../ports/change-feed.js';
import { bytesField, expiryField } from './bytes-field.js';
import { type EntryWriter, lastFields } from './entry-writer.js';
import { formatVersion } from './version-text.js';

type Increment = Extract<TxnWrite, { kind: 'increment' }>;

interface Versioned {
  readonly version: Version;
  /** 0 or absent: never. */
  readonly expiresAtMs?: number | undefined;
}

interface WriteResult extends Versioned {
  readonly deleted?: boolean | undefined;
  readonly value?: bigint | number | undefined;
}

export interface Committed {
  readonly reads: readonly ((Versioned & { readonly value: Uint8Array }) | undefined)[];
  readonly writes: readonly WriteResult[];
}

interface Batch extends Omit<ChangeBatch, 'changes' | 'cursor' | 'resume'> {
  readonly changes: readonly (Versioned &
    Pick<Change, 'kind' | 'key'> & { readonly value?: Uint8Array; readonly expired?: true })[];
  readonly cursor: string | undefined;
  readonly resume?: string | undefined;
}

/** A counter is a string, because many JSON parsers round integers above 2^53. */
export const writeResultJson = (
  kind: TxnWrite['kind'],
  { version, deleted, value, expiresAtMs }: WriteResult,
): object =>
  kind === 'delete'
    ? { deleted, version }
    : { ...(kind === 'increment' && { value: String(value) }), version, ...expiryField(expiresAtMs) };

export const committedJson = (txn: Txn, { reads, writes }: Committed): object => ({
  ok: true,
  reads: reads.map((read) =>
    read ? { ...bytesField('value', read.value), version: read.version, ...expiryField(read.expiresAtMs) } : null,
  ),
  writes: writes.map((result, at) => writeResultJson(txn.writes[at]!.kind, result)),
});

/** The state of a key, as the predicate of a sentence. */
export const stateText = (current: Version | undefined): string =>
  current === undefined ? 'does not exist' : `has version ${formatVersion(current)}`;

export const outOfBoundsText = ({ by, min, max }: Pick<Increment, 'by' | 'min' | 'max'>): string =>
  `Adding ${by} would leave the counter outside ${min ?? '-2^63'} to ${max ?? '2^63 - 1'}; it is unchanged`;

export const rangeJson = ({ start, end }: KeyRange): object => ({
  ...bytesField('start', start),
  ...bytesField('end', end),
});

type Rejection = Omit<TxnFailure, 'ok'>;

/** What has failed, as a clause and as JSON fields. */
const failedCondition = (txn: Txn, { reason, index, current }: Rejection): [string, object] => {
  if (reason === 'changed') {
    const text = `unchanged[${index}] failed: the range may have changed since the view was opened`;
    return [text, { range: rangeJson(txn.unchanged![index]!) }];
  }
  const list = reason === 'check' ? 'checks' : 'writes';
  const { key } = txn[list][index]!;
  const cause = reason === 'bounds' ? 'would end below min or above max' : stateText(current);
  return [`${list}[${index}] failed: the key ${cause}`, bytesField('key', key)];
};

export const rejectedJson = (txn: Txn, rejection: Rejection) => {
  const { reason, index, current, expiresAtMs } = rejection;
  const [text, fields] = failedCondition(txn, rejection);
  return {
    ok: false,
    code: 'TXN_REJECTED',
    message: `${text}. Nothing was written`,
    failed: { reason, index, ...fields },
    current,
    ...expiryField(expiresAtMs),
  };
};

/** Appends a batch to `out`, as one line without its end. */
export const writeBatchJson = (out: EntryWriter, batch: Batch): EntryWriter => {
  const { changes, cursor, resume, synced, reset, unreachableGroups, whole } = batch;
  out.ascii('{"changes":[');
  let opening = '{"kind":"';
  for (const change of changes) {
    const isExpiry = change.kind === 'expire' || change.expired;
    out.ascii(opening).ascii(isExpiry ? 'delete","expired":true,' : `${change.kind}",`);
    out.fields(change, change.kind === 'put').ascii('}');
    opening = ',{"kind":"';
  }
  const state = { cursor: cursor || undefined, resume, synced, reset, unreachableGroups, whole: whole || undefined };
  return out.ascii(']').text(lastFields(state));
};
