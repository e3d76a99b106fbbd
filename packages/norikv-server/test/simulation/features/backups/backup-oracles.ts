// Checks cuts and restored keys against the writes that the callers have made.
import type { KeyRow } from '../../../../src/backup/key-row.js';
import type { GroupId } from '../../../../src/domain/cluster/groups.js';
import { ONLY_GROUP } from '../../../../src/domain/cluster/split-state.js';
import type { LogPosition } from '../../../../src/ports/backup.js';
import type { RecordedWrite } from '../../clients/caller.js';
import type { Version } from '../../clients/requesters.js';
import { keyViolation } from '../../runner/event-log.js';

/** A write that its caller saw succeed. Its version is the position of its entry in its group's log. */
export type AcknowledgedWrite = RecordedWrite & { readonly version: Version };

/** A cut, with times on the callers' clock. */
export interface ObservedCut {
  readonly name: string;
  readonly positions: ReadonlyMap<GroupId, LogPosition>;
  /** When it was requested. */
  readonly beganAt: number;
  /** The bounds of its `timeMs`, which come from rounding and from the nodes' clocks. */
  readonly earliestAt: number;
  readonly latestAt: number;
}

/** What a restore must contain. */
export interface Expectation {
  readonly name: string;
  /** Each key has the last of these writes, unless one of the optional ones has replaced it. */
  readonly required: readonly AcknowledgedWrite[];
  readonly optional: readonly RecordedWrite[];
  /** Those of its cut. A recovery has none. */
  readonly positions?: ReadonlyMap<GroupId, LogPosition>;
}

export const isAcknowledged = (write: RecordedWrite): write is AcknowledgedWrite => write.version !== undefined;

const textOf = ({ term, index }: Version): string => `${term}.${index}`;

const describe = ({ key, value, group, version, callAt, returnAt }: RecordedWrite): string =>
  `${key} ${value === undefined ? 'deleted' : `= ${value}`} (group ${group}, ` +
  `version ${version === undefined ? 'unknown' : textOf(version)}, from ${callAt} to ${returnAt} ms)`;

/**
 * Checks that the positions describe one instant, and returns what a restore of the cut must contain.
 * @throws Error that describes the first violation
 */
export const checkCut = (cut: ObservedCut, writes: readonly RecordedWrite[]): Expectation => {
  const { name, positions } = cut;
  const required: AcknowledgedWrite[] = [];
  let lastBegun: RecordedWrite | undefined;
  let firstOmitted: RecordedWrite | undefined;
  for (const write of writes.filter(isAcknowledged)) {
    // A cut from before a split has one group.
    const position = positions.get(positions.size === 1 ? ONLY_GROUP : write.group)!;
    const { term, index } = write.version;
    if ((index <= position.index && term > position.term) || (index >= position.index && term < position.term)) {
      throw keyViolation(
        write.key,
        `${name} ends at ${textOf(position)}, which is not in the log of ${describe(write)}`,
      );
    }
    if (index <= position.index) {
      required.push(write);
      if (lastBegun === undefined || write.callAt > lastBegun.callAt) lastBegun = write;
    } else if (firstOmitted === undefined || write.returnAt < firstOmitted.returnAt) firstOmitted = write;
  }
  if (firstOmitted !== undefined && lastBegun !== undefined && firstOmitted.returnAt < lastBegun.callAt) {
    throw new Error(`${name} has ${describe(lastBegun)}, but lacks the earlier ${describe(firstOmitted)}`);
  }
  if (firstOmitted !== undefined && firstOmitted.returnAt < Math.max(cut.beganAt, cut.earliestAt)) {
    throw keyViolation(firstOmitted.key, `${name} lacks ${describe(firstOmitted)}, which was acknowledged before it`);
  }
  if (lastBegun !== undefined && lastBegun.callAt > cut.latestAt) {
    throw keyViolation(lastBegun.key, `${name} has ${describe(lastBegun)}, which began after it`);
  }
  const latestAt = Math.min(cut.latestAt, firstOmitted?.returnAt ?? Number.POSITIVE_INFINITY);
  const optional = writes.filter(({ isUnknown, callAt }) => isUnknown && callAt <= latestAt);
  return { name, required, optional, positions };
};

const decoder = new TextDecoder();

/** Checks the keys, values, versions and expiry times of a restore. @throws Error for the first violation */
export const checkRows = (rows: readonly KeyRow[], { name, required, optional }: Expectation): void => {
  const lastWrites = new Map<string, AcknowledgedWrite>();
  for (const write of required) {
    if (write.version.index > (lastWrites.get(write.key)?.version.index ?? 0)) lastWrites.set(write.key, write);
  }
  const mayHave = (key: string, value: string | undefined): boolean =>
    optional.some((write) => write.key === key && write.value === value);
  const restored = new Set<string>();
  for (const row of rows) {
    const [key, value] = [decoder.decode(row.key), decoder.decode(row.value)];
    if (restored.has(key)) throw keyViolation(key, `${name} restores ${key} twice`);
    restored.add(key);
    const last = lastWrites.get(key);
    const isLast = last?.value === value && textOf(last.version) === textOf(row.version);
    if (isLast && row.expiresAtMs > 0 !== last.hasTtl) throw keyViolation(key, `${name} changes the TTL of ${key}`);
    if (isLast || (row.version.index > (last?.version.index ?? 0) && mayHave(key, value))) continue;
    const expected = last === undefined ? 'nothing' : describe(last);
    throw keyViolation(key, `${name} restores ${key} = ${value} (version ${textOf(row.version)}), not ${expected}`);
  }
  for (const [key, last] of lastWrites) {
    if (last.value === undefined || restored.has(key) || mayHave(key, undefined)) continue;
    throw keyViolation(key, `${name} does not restore ${describe(last)}`);
  }
};
