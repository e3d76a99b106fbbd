// The state with which the groups of a split begin.
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import { TxnTable } from '../../domain/txn/txn-table.js';
import type { SplitCopy } from '../../ports/split.js';
import { stageChanges } from '../state-machine/entry-steps.js';
import { GroupStateMachine } from '../state-machine/group-state-machine.js';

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

/** Each new group has the sealed one's deduplication table, time and expiry horizon, at a later position. */
export const newAppliedStates = (sealed: GroupStateMachine, groupCount: number): [GroupId, Uint8Array][] => {
  const to = new ByteWriter();
  sealed.encodeAppliedState(to);
  const machine = GroupStateMachine.fromAppliedState(sealed.group, to.view().slice());
  machine.term = termAfter(sealed);
  machine.index = sealed.index + 1;
  // The placement has the IDs of the new replicas.
  machine.config = undefined;
  machine.txns = new TxnTable();
  to.reset();
  machine.encodeAppliedState(to);
  return Array.from({ length: groupCount }, (_, groupIndex) => [groupIdAt(groupIndex), to.view()]);
};
