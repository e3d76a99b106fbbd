// What applying a log entry did, where that differs from what the entry says (docs/formats/effect-record.md).

import { ByteReader } from '../codec/byte-reader.js';
import { ByteWriter } from '../codec/byte-writer.js';
import { decodeList, encodeList } from '../codec/lists.js';
import { pooledCopy } from '../codec/pooled-bytes.js';
import type { Outcome } from '../dedup/outcome.js';
import type { Command } from '../kv/command.js';
import { counterText } from '../kv/counter.js';
import type { WriteOperation } from '../kv/operation.js';
import { absoluteExpiryOf, appliedKindOf, keepsTtl, type TxnWrite } from '../kv/txn.js';
import { type Change, decodeChange, decodeParts, encodeChange, encodeParts } from './change.js';

/** The effect of an increment, a touch or a put that keeps the expiry, which depends on the key's earlier state. */
export type ComputedEffect = Pick<Change, 'value' | 'version' | 'expiresAtMs'>;

/** A key with the version and expiry of its expired value. */
export type ExpiredKey = Pick<Change, 'key' | 'version' | 'expiresAtMs'>;

export interface EffectRecord {
  /** The group's time at the entry, from which TTLs count. */
  readonly timeMs: number;
  /** A bitmap over the writes of all requests: those without effect. Bits beyond its end are 0. */
  readonly skipped: Uint8Array;
  /** One effect for each write that needs a {@link ComputedEffect} and is not skipped, in order. */
  readonly computed: readonly ComputedEffect[];
  /** The keys that the entry has found expired, before its writes. Absent if there are none. */
  readonly expired?: readonly ExpiredKey[] | undefined;
  /** The writes of the prepared parts that the entry has committed. Absent if there are none. */
  readonly resolved?: readonly Change[] | undefined;
  /** The positions among the commands of the decisions that have changes, but committed nothing. Absent if none. */
  readonly uncommitted?: readonly number[] | undefined;
}

const FORMAT = 1;
const FORMAT_WITH_EXPIRED = 2;
const FORMAT_WITH_RESOLVED = 3;
const FORMAT_WITH_PARTS = 4;
const NO_BYTES = new Uint8Array(0);

/** The writes of a prepare do not count: they take effect in the entry of its resolve. */
export const writesOf = ({ operations, txn, step }: Command): readonly (WriteOperation | TxnWrite)[] =>
  txn === undefined || step?.kind === 'prepare' ? operations : txn.writes;

export const isSkipped = ({ skipped }: EffectRecord, position: number): boolean =>
  ((skipped[position >>> 3] ?? 0) & (1 << (position & 7))) !== 0;

/**
 * The record of an entry. Undefined: it needs none, because it has only puts and deletes that all took effect.
 * @param timeMs the group's time at the entry, which after an election can be later than the entry's own
 * @param outcomes for each command. Undefined: this entry has not decided it
 */
export const effectRecordOf = (
  commands: readonly Command[],
  entryTimeMs: number,
  timeMs: number,
  outcomes: readonly (Outcome | undefined)[],
  expired?: readonly ExpiredKey[],
  resolved?: readonly Change[],
): EffectRecord | undefined => {
  if (expired === undefined && resolved === undefined && timeMs === entryTimeMs && areAllWritten(outcomes)) {
    return undefined;
  }
  const skipped: number[] = [];
  const computed: ComputedEffect[] = [];
  let uncommitted: number[] | undefined;
  let position = 0;
  for (let i = 0; i < commands.length; i++) {
    const writes = writesOf(commands[i]!);
    const outcome = outcomes[i];
    const { step } = commands[i]!;
    if (step?.kind === 'decide' && step.changes !== undefined && !outcome?.verdict?.ok) {
      uncommitted ??= [];
      uncommitted.push(i);
    }
    for (let j = 0; j < writes.length; j++, position++) {
      if (outcome?.status === 'done') {
        if (outcome.existed[j] === false) skipped.push(position);
        continue;
      }
      const result = outcome?.verdict?.ok ? outcome.verdict.writes[j] : undefined;
      const kind = result && appliedKindOf(writes[j]!, result);
      if (result === undefined || (kind === 'delete' && !result.deleted)) skipped.push(position);
      else if (kind === 'increment' || kind === 'touch' || keepsTtl(writes[j]!)) {
        const value = kind === 'increment' ? counterText(result.value) : NO_BYTES;
        computed.push({ value, version: result.version, expiresAtMs: result.expiresAtMs });
      }
    }
  }
  if (resolved !== undefined || uncommitted !== undefined) {
    return { timeMs, skipped: bitmapOf(skipped), computed, expired, resolved, uncommitted };
  }
  if (expired !== undefined) return { timeMs, skipped: bitmapOf(skipped), computed, expired };
  const needsTime = timeMs !== entryTimeMs && commands.some(hasPutWithExpiry);
  if (skipped.length === 0 && computed.length === 0 && !needsTime) return undefined;
  return { timeMs, skipped: bitmapOf(skipped), computed };
};

/** The common case, tested without allocating. The array has holes, which `every` would skip. */
const areAllWritten = (outcomes: readonly (Outcome | undefined)[]): boolean => {
  for (let i = 0; i < outcomes.length; i++) {
    const outcome = outcomes[i];
    if (outcome?.status !== 'done' || outcome.existed.length !== 1 || !outcome.existed[0]) return false;
  }
  return true;
};

const hasPutWithExpiry = (command: Command): boolean =>
  writesOf(command).some((write) => write.kind === 'put' && (write.ttlMs > 0 || absoluteExpiryOf(write) !== undefined));

/** @param positions ascending */
const bitmapOf = (positions: readonly number[]): Uint8Array => {
  if (positions.length === 0) return NO_BYTES;
  const bitmap = new Uint8Array(((positions.at(-1) ?? -1) + 8) >>> 3);
  for (const position of positions) bitmap[position >>> 3]! |= 1 << (position & 7);
  return bitmap;
};

const scratch = new ByteWriter();

const encodeEffect = (bytes: Uint8Array, { version, expiresAtMs }: ComputedEffect | ExpiredKey): void => {
  scratch.blob(bytes);
  scratch.varint(version.term);
  scratch.varint(version.index);
  scratch.varint(expiresAtMs);
};

const decodeEffects = (from: ByteReader): ComputedEffect[] => {
  const effects: ComputedEffect[] = [];
  for (let count = from.varint(); count > 0; count--) {
    const value = from.blob();
    const version = { term: from.varint(), index: from.varint() };
    effects.push({ value, version, expiresAtMs: from.varint() });
  }
  return effects;
};

const formatOf = ({ expired, resolved, uncommitted }: EffectRecord): number => {
  if (uncommitted !== undefined || resolved?.some(({ part }) => part !== undefined)) return FORMAT_WITH_PARTS;
  return resolved !== undefined ? FORMAT_WITH_RESOLVED : expired !== undefined ? FORMAT_WITH_EXPIRED : FORMAT;
};

export const encodeEffectRecord = (record: EffectRecord): Uint8Array => {
  const { timeMs, skipped, computed, expired, resolved = [], uncommitted = [] } = record;
  scratch.reset();
  const format = formatOf(record);
  scratch.u8(format);
  scratch.varint(timeMs);
  scratch.blob(skipped);
  scratch.varint(computed.length);
  for (const effect of computed) encodeEffect(effect.value, effect);
  if (format !== FORMAT) encodeList(expired ?? [], scratch, (effect) => encodeEffect(effect.key, effect));
  if (format >= FORMAT_WITH_RESOLVED) encodeList(resolved, scratch, encodeChange);
  if (format === FORMAT_WITH_PARTS) {
    encodeParts(resolved, scratch);
    encodeList(uncommitted, scratch, (position) => scratch.varint(position));
  }
  return pooledCopy(scratch.view());
};

/**
 * The result has views of `bytes`.
 * @throws RangeError if the bytes are not what {@link encodeEffectRecord} writes
 */
export const decodeEffectRecord = (bytes: Uint8Array): EffectRecord => {
  const from = new ByteReader(bytes);
  const format = from.u8();
  if (format < FORMAT || format > FORMAT_WITH_PARTS) {
    throw new RangeError(`effect record format ${format} is not known`);
  }
  const record = { timeMs: from.varint(), skipped: from.blob(), computed: decodeEffects(from) };
  const effects = format === FORMAT ? [] : decodeEffects(from);
  const resolved = format >= FORMAT_WITH_RESOLVED ? decodeList(from, decodeChange) : undefined;
  if (format === FORMAT_WITH_PARTS) decodeParts(from, resolved!);
  const uncommitted = format === FORMAT_WITH_PARTS ? decodeList(from, () => from.varint()) : [];
  if (from.remaining > 0) throw new RangeError('an effect record has trailing bytes');
  if (format === FORMAT) return record;
  const expired = effects.map(({ value, version, expiresAtMs }) => ({ key: value, version, expiresAtMs }));
  if (resolved === undefined) return { ...record, expired };
  return {
    ...record,
    ...(expired.length > 0 && { expired }),
    resolved,
    ...(uncommitted.length > 0 && { uncommitted }),
  };
};
