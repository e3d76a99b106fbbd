// The state with which the groups of a split begin.
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import type { SplitCopy } from '../../ports/split.js';
import { INHERITED_TABLE_ID } from '../../ports/storage.js';
import { stageChanges } from '../state-machine/entry-steps.js';
import type { GroupStateMachine } from '../state-machine/group-state-machine.js';

/**
 * The sealed group may still elect leaders, and clients and nodes prefer the leader with the higher term. The new
 * groups therefore begin far above it.
 */
const TERM_STEP = { min: 8, max: 1_000 };

/**
 * A restore and `prepare-copy` take the seconds since 1970 as their term, which must exceed every earlier one. So the
 * step of a group that has such a term does not go far beyond the group's time.
 */
const termAfter = ({ term, timeMs }: GroupStateMachine): number =>
  Math.max(term + TERM_STEP.min, Math.min(term + TERM_STEP.max, Math.floor(timeMs / 1000)));

/**
 * Writes the prepared parts that have a commit record to the copy. The others never get one, because no further entry
 * is applied. If the attempt is aborted, the resolves of these parts store the same values again.
 */
export const commitDecidedParts = ({ group, txns }: GroupStateMachine, { writer }: SplitCopy): void => {
  for (const { attempt, index, writes } of txns.parts.values()) {
    if (txns.hasCommitted(attempt, group, index)) stageChanges(group, writes, writer);
  }
  writer.commit();
};

/**
 * Encodes the table that the new groups inherit. A full one takes about a second, in which the node must go on
 * responding to heartbeats and to the coordinator.
 */
export const freezeTable = async (sealed: GroupStateMachine, pause: () => Promise<void>): Promise<Uint8Array> => {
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
  sealed.encodeSuccessor(to, { term: termAfter(sealed), index: sealed.index + 1 });
  const states = Array.from({ length: groupCount }, (_, i): [GroupId, Uint8Array] => [groupIdAt(i), to.view()]);
  return [...states, [INHERITED_TABLE_ID, table]];
};
