// The state with which the groups of a split begin (split-coordinator.ts). The keys alone are not enough. Clients also
// rely on versions that only rise, on retries that are not applied twice, and on transactions that are atomic. So the
// new groups take over the old one's position, time and deduplication table, and its transactions are ended.
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import type { SplitBoundary } from '../../domain/cluster/split-boundary.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import type { PreparedPart } from '../../domain/txn/txn-table.js';
import type { SplitCopy } from '../../ports/split.js';
import { INHERITED_TABLE_ID } from '../../ports/storage.js';
import { stageChanges } from '../state-machine/entry-steps.js';
import type { GroupStateMachine } from '../state-machine/group-state-machine.js';

/**
 * How far the new groups' first term is above the old group's. While some nodes have not restarted yet, the old group
 * may still elect leaders, and clients and nodes believe the leader with the higher term.
 */
const TERM_STEP = { min: 8, max: 1_000 };

/**
 * The term jumps by the largest step, but not beyond the Unix time in seconds: a later restore takes that time as its
 * term, and relies on it exceeding every earlier one. A group that was restored moments ago is already at that bound.
 * It jumps by the smallest step, which the clock passes within seconds.
 */
const termAfter = ({ term, timeMs }: GroupStateMachine): number =>
  Math.max(term + TERM_STEP.min, Math.min(term + TERM_STEP.max, Math.floor(timeMs / 1000)));

export const boundaryOf = (sealed: GroupStateMachine): SplitBoundary => ({
  end: { term: sealed.term, index: sealed.index },
  start: { term: termAfter(sealed), index: sealed.index + 1 },
  timeMs: sealed.timeMs,
});

/** The prepared parts that have a commit record, and await their resolve. */
export const decidedParts = ({ group, txns }: GroupStateMachine): PreparedPart[] =>
  [...txns.parts.values()].filter(({ attempt, index }) => txns.hasCommitted(attempt, group, index));

/**
 * Ends the two-phase commits that the seal has interrupted (core/txn/coordinator.ts). Even a single group has those,
 * for transactions that have scanned. A prepared part with a commit record is written to the copy. The others never get
 * a record, because no further entry is applied, and are dropped. If the attempt to split is aborted, the written parts
 * are resolved as usual, which stores the same values again.
 */
export const commitDecidedParts = (sealed: GroupStateMachine, { writer }: SplitCopy): void => {
  for (const { writes } of decidedParts(sealed)) stageChanges(sealed.group, writes, writer);
  writer.commit();
};

/**
 * Encodes the old group's deduplication table, which the new groups consult for retries of earlier writes. A full one
 * takes about a second, so it pauses between slices: the node must go on responding to heartbeats and to the
 * coordinator.
 */
export const encodeDedupTable = async (sealed: GroupStateMachine, pause: () => Promise<void>): Promise<Uint8Array> => {
  for (const slices = sealed.dedup.freeze(); ; await pause()) {
    const slice = slices.next();
    if (slice.done) return slice.value;
  }
};

/** The new groups' applied states, which continue the sealed one's at a later position, and their inherited table. */
export const newAppliedStates = (
  sealed: GroupStateMachine,
  groupCount: number,
  table: Uint8Array,
): [GroupId, Uint8Array][] => {
  const to = new ByteWriter();
  sealed.encodeSuccessor(to, boundaryOf(sealed).start);
  const states = Array.from({ length: groupCount }, (_, i): [GroupId, Uint8Array] => [groupIdAt(i), to.view()]);
  return [...states, [INHERITED_TABLE_ID, table]];
};
