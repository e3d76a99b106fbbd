// Derives the changes of an applied entry from its requests and its effect record (docs/formats/effect-record.md).
import { keyText } from '../codec/byte-text.js';
import type { Command } from '../kv/command.js';
import { absoluteExpiryOf, keepsTtl } from '../kv/txn.js';
import type { Version } from '../kv/version.js';
import type { DecideStep } from '../txn/step.js';
import type { Change } from './change.js';
import { type EffectRecord, type ExpiredKey, isSkipped, writesOf } from './effect-record.js';

/** A log entry with its position. */
export interface LoggedEntry extends Version {
  readonly timeMs: number;
  readonly commands: readonly Command[];
}

const NO_VALUE = new Uint8Array(0);

const expiryOf = ({ key, version, expiresAtMs }: ExpiredKey): Change => ({
  kind: 'expire',
  key,
  value: NO_VALUE,
  version,
  expiresAtMs,
});

/**
 * The expiries, then the changes in the order of the writes, and then those of the resolved parts, each at most one per
 * key. The copies in the entry's decisions come last. Keys and values are views of the arguments.
 * @param record undefined if the entry has none
 * @throws RangeError if the record does not fit the entry
 */
export const changesOf = (entry: LoggedEntry, record: EffectRecord | undefined): Change[] => {
  const version: Version = { term: entry.term, index: entry.index };
  const timeMs = record?.timeMs ?? entry.timeMs;
  const changes = record?.expired?.map(expiryOf) ?? [];
  let position = 0;
  let computedCount = 0;
  for (const command of entry.commands) {
    const writes = writesOf(command);
    const superseded = supersededIn(command);
    for (let i = 0; i < writes.length; i++, position++) {
      if ((record !== undefined && isSkipped(record, position)) || superseded?.has(i)) continue;
      const write = writes[i]!;
      const { key } = write;
      const absoluteMs = absoluteExpiryOf(write);
      if (write.kind === 'delete' || (absoluteMs !== undefined && absoluteMs <= timeMs)) {
        changes.push({ kind: 'delete', key, value: NO_VALUE, version, expiresAtMs: 0 });
      } else if (write.kind === 'put' && !keepsTtl(write)) {
        const expiresAtMs = absoluteMs ?? (write.ttlMs > 0 ? timeMs + write.ttlMs : 0);
        changes.push({ kind: 'put', key, value: write.value, version, expiresAtMs });
      } else {
        const computed = record?.computed[computedCount++];
        if (computed === undefined) throw new RangeError('the effect record lacks an increment or a touch');
        const value = write.kind === 'put' ? write.value : computed.value;
        changes.push({ kind: write.kind === 'touch' ? 'touch' : 'put', key, ...computed, value });
      }
    }
  }
  if (computedCount < (record?.computed.length ?? 0)) throw new RangeError('the effect record has too many effects');
  for (const change of record?.resolved ?? []) changes.push(change);
  for (let at = 0; at < entry.commands.length; at++) {
    const { step } = entry.commands[at]!;
    if (step?.kind === 'decide' && !record?.uncommitted?.includes(at)) addCopies(step, entry.index, changes);
  }
  return changes;
};

const addCopies = (
  { attempt: { home }, votes, changes = [] }: DecideStep,
  decisionIndex: number,
  to: Change[],
): void => {
  for (const [at, copies] of changes.entries()) {
    const part = { group: votes[at]!.group, prepareIndex: votes[at]!.index, home, decisionIndex, isCopy: true };
    for (const { kind, key, value, version, expiresAtMs } of copies)
      to.push({ kind, key, value, version, expiresAtMs, part });
  }
};

/** The operations of an atomic batch whose key a later one writes again. A transaction writes each key once. */
const supersededIn = ({ operations }: Command): ReadonlySet<number> | undefined => {
  if (operations.length < 2) return undefined;
  const superseded = new Set<number>();
  const laterKeys = new Set<string>();
  for (let i = operations.length - 1; i >= 0; i--) {
    const key = keyText(operations[i]!.key);
    if (laterKeys.has(key)) superseded.add(i);
    else laterKeys.add(key);
  }
  return superseded;
};
