// Run-length encoding of one client's outcomes, for multi-shard groups (docs/formats/applied-state.md). A run is a
// series of consecutive sequences with equal outcomes, and is encoded relative to the previous run.
import type { ByteReader } from '../codec/byte-reader.js';
import type { ByteWriter } from '../codec/byte-writer.js';
import { decodeOutcome, encodeOutcome, type Outcome } from './outcome.js';
import type { OutcomeList } from './outcome-list.js';

/** Encodings of a run's outcome: equal to the previous one, a plain outcome as a delta, or in full. */
const SAME = 0;
const LATER = 1;
const FULL = 2;
const OUTCOME_MASK = 0x03;
/** The run has several sequences, and their count follows. */
const HAS_COUNT = 0x04;
/** The first sequence is relative to the floor, not to the end of the previous run. */
const FROM_FLOOR = 0x08;
const EXISTED: readonly boolean[] = [true];
const BEFORE_ALL: Outcome = {
  status: 'done',
  term: 0,
  index: 0,
  existed: EXISTED,
  failedOperation: 0,
  timeMs: 0,
};

/** Whether term, index and time describe the outcome fully: one successful operation that found its key. */
const isPlain = ({ status, existed, failedOperation }: Outcome): boolean =>
  status === 'done' && existed.length === 1 && existed[0] === true && failedOperation === 0;

const encodingOf = (outcome: Outcome, before: Outcome): number => {
  if (outcome === before) return SAME;
  if (!isPlain(outcome)) return FULL;
  const { term, index, timeMs } = before;
  if (outcome.term === term && outcome.index === index && outcome.timeMs === timeMs && isPlain(before)) return SAME;
  return outcome.term >= term && outcome.index >= index && outcome.timeMs >= timeMs ? LATER : FULL;
};

/** Appends the number of outcomes and then the runs. No sequence may be below `floor`. */
export const encodeRuns = (outcomes: OutcomeList, floor: number, to: ByteWriter): void => {
  to.varint(outcomes.size);
  /** The sequence after the last run that was written. That run's outcome is `before`. */
  let end = floor;
  let before = BEFORE_ALL;
  /** The run that is being collected. */
  let first = floor;
  let next = floor;
  let current = BEFORE_ALL;
  const endRun = (): void => {
    if (next === first) return;
    const encoding = encodingOf(current, before);
    const isBehind = first >= end;
    const count = next - first;
    to.u8(encoding | (count > 1 ? HAS_COUNT : 0) | (isBehind ? 0 : FROM_FLOOR));
    to.varint(first - (isBehind ? end : floor));
    if (count > 1) to.varint(count);
    if (encoding === LATER) {
      to.varint(current.term - before.term);
      to.varint(current.index - before.index);
      to.varint(current.timeMs - before.timeMs);
    } else if (encoding === FULL) encodeOutcome(current, to);
    before = current;
    end = next;
  };
  outcomes.forEach((outcome, sequence) => {
    if (sequence !== next || encodingOf(outcome, current) !== SAME) {
      endRun();
      first = sequence;
      current = outcome;
    }
    next = sequence + 1;
  });
  endRun();
};

/**
 * Adds the outcomes to an empty list.
 * @throws RangeError if the bytes are not what {@link encodeRuns} writes, or hold more than `countMax` outcomes
 */
export const decodeRuns = (outcomes: OutcomeList, floor: number, countMax: number, from: ByteReader): void => {
  let left = from.varint();
  if (left > countMax) throw new RangeError(`a client claims ${left} outcomes; there are at most ${countMax}`);
  let outcome = BEFORE_ALL;
  let next = floor;
  while (left > 0) {
    const flags = from.u8();
    const encoding = flags & OUTCOME_MASK;
    if (encoding > FULL || flags > (OUTCOME_MASK | HAS_COUNT | FROM_FLOOR)) {
      throw new RangeError(`flags ${flags} of outcomes are not known`);
    }
    next = ((flags & FROM_FLOOR) === 0 ? next : floor) + from.varint();
    const count = (flags & HAS_COUNT) === 0 ? 1 : from.varint();
    if (count > left) throw new RangeError('a run of outcomes is longer than their number');
    if (encoding === LATER) outcome = laterThan(outcome, from);
    else if (encoding === FULL) outcome = decodeOutcome(from);
    for (const end = next + count; next < end; next++) outcomes.add(next, outcome);
    left -= count;
  }
};

const laterThan = ({ term, index, timeMs }: Outcome, from: ByteReader): Outcome => ({
  status: 'done',
  term: term + from.varint(),
  index: index + from.varint(),
  existed: EXISTED,
  failedOperation: 0,
  timeMs: timeMs + from.varint(),
});
