// How the log shows that a request is an undo's (docs/formats/log-entry.md).
//
// An undo is an ordinary client, and nodes hash a user's client IDs. But they log sequence numbers unchanged, and a
// client may skip any. So an undo uses a range of sequences that counting never reaches, and encodes its mark in them.
import type { Command } from '../../domain/kv/command.js';

/** A request sets back all keys of a set of transactions, or is one of several that do so in order. */
const POSITIONS = ['whole', 'first', 'middle', 'last'] as const;
/** `separate`: the request has keys of no transaction, which are unrelated. */
export type Position = (typeof POSITIONS)[number] | 'separate';

/** `no`: another client's request. */
export const UNDO_KINDS = ['no', 'separate', ...POSITIONS] as const;

export interface UndoMark {
  readonly undo: (typeof UNDO_KINDS)[number];
  /** Common to the requests for one set, also after an interruption. 0 unless the request is one of several. */
  readonly setId: number;
}

export const NO_UNDO: UndoMark = { undo: 'no', setId: 0 };

export const SET_ID_LIMIT = 2 ** 28;
const BLOCK = POSITIONS.length * SET_ID_LIMIT;
/** `separate` requests take the upper half of the sequences of `whole` ones. */
const FIRST_SEPARATE = SET_ID_LIMIT / 2;
const FIRST_SEQUENCE = 7 * 2 ** 50;
/** The logs of release 0.7.0, which stored no plan, have the sequences below this. */
const FIRST_OF_STORED_PLAN = FIRST_SEQUENCE + 2 ** 49;

/**
 * The sequence of a request. Further `whole` or `separate` requests may count up from this sequence.
 * @param block higher than that of the client's previous sequence, and below 2^19
 */
export const undoSequence = (block: number, position: Position, setId: number): number =>
  FIRST_OF_STORED_PLAN +
  block * BLOCK +
  (position === 'separate' ? FIRST_SEPARATE : POSITIONS.indexOf(position) * SET_ID_LIMIT + setId);

export const isUndo = ({ undo }: UndoMark): boolean => undo !== 'no';

export const markOf = (command: Command): UndoMark => {
  const sequence = command.identity?.sequence ?? 0;
  if (sequence < FIRST_SEQUENCE) return NO_UNDO;
  const undo = POSITIONS[Math.floor((sequence % BLOCK) / SET_ID_LIMIT)]!;
  const setId = sequence % SET_ID_LIMIT;
  return undo === 'whole' ? { undo: setId < FIRST_SEPARATE ? undo : 'separate', setId: 0 } : { undo, setId };
};
