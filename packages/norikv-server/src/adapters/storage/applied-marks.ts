// The applied states among the marks of the tree (docs/formats/applied-state.md).
import type { Lsm } from 'nori-lsm';
import { asGroupId, GROUP_COUNT_MAX, type GroupId } from '../../domain/cluster/groups.js';
import { INHERITED_TABLE_ID } from '../../ports/storage.js';

/** Precedes the state of an emptied replica. Older releases refuse it, and so do not take its keys for absent. */
const FORMAT_EMPTIED = 10;

export const emptiedMark = (appliedState: Uint8Array): Uint8Array =>
  Buffer.concat([Uint8Array.of(FORMAT_EMPTIED), appliedState]);

export const readAppliedMarks = (lsm: Lsm): { states: Map<GroupId, Uint8Array>; emptied: Set<GroupId> } => {
  const states = new Map<GroupId, Uint8Array>();
  const emptied = new Set<GroupId>();
  for (const [id, mark] of lsm.durableMarks()) {
    if (id >= GROUP_COUNT_MAX || mark.length === 0) continue;
    const isEmptied = id !== INHERITED_TABLE_ID && mark[0] === FORMAT_EMPTIED;
    if (isEmptied) emptied.add(asGroupId(id));
    states.set(asGroupId(id), isEmptied ? mark.subarray(1) : mark);
  }
  return { states, emptied };
};
