// Writes a plan to the journal, and reads it back by key (docs/formats/undo-plan.md).
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import type { ScratchSpace } from '../history/scratch-space.js';
import type { UndoJournal } from '../repository/undo-journal.js';
import type { UndoPlan } from './plan.js';
import { type Progress, readProgress } from './progress.js';
import { readStep, type Step } from './step.js';

const RECORD_BYTES = 4 * 1024 * 1024;

export interface PlanHeader<Options = unknown> {
  readonly options: Options;
  readonly startedMs: number;
  /** Absent in a plan of release 0.8.0, which restores an expiry as a TTL. */
  readonly hasExactExpiries?: true;
  readonly txnCount: number;
  /** The set IDs of the plan's marks count up from this. */
  readonly firstSetId: number;
  /** The sets that an earlier undo had left torn. */
  readonly torn: readonly number[];
}

export interface StoredKey {
  /** The key as `keyText`. */
  readonly text: string;
  readonly step: Step;
  readonly progress: Progress | undefined;
  /** Numbers the record of that progress. Its keys of one set were sent in one request. */
  readonly record: number;
}

export const storePlan = async (journal: UndoJournal, header: PlanHeader, plan: UndoPlan): Promise<void> => {
  await journal.append('begin', Buffer.from(JSON.stringify(header)));
  const to = new ByteWriter();
  for (const list of [plan.steps, plan.left]) {
    for (const step of list.encoded()) {
      if (to.length >= RECORD_BYTES) {
        await journal.append('steps', to.view());
        to.reset();
      }
      to.bytes(step);
    }
  }
  await journal.append('steps', to.view());
};

export const unfinishedPlan = async <Options>(journal: UndoJournal): Promise<PlanHeader<Options> | undefined> => {
  const data = await journal.unfinished();
  return data && (JSON.parse(Buffer.from(data).toString()) as PlanHeader<Options>);
};

/** The unfinished plan's steps in the order of their keys, each with its latest progress. */
export const readPlan = async (
  journal: UndoJournal,
  scratch: ScratchSpace,
): Promise<Iterator<StoredKey, undefined>> => {
  const sort = await scratch.newSort();
  const to = new ByteWriter();
  let count = 0;
  for await (const { kind, data } of journal.records()) {
    count++;
    scratch.environment.signal?.throwIfAborted();
    for (const from = new ByteReader(data); from.remaining > 0;) {
      const start = data.length - from.remaining;
      const { key } = kind === 'steps' ? readStep(from) : readProgress(from);
      to.reset();
      to.varint(count);
      to.bytes(data.subarray(start, data.length - from.remaining));
      sort.add(key, to.view());
    }
  }
  // The sort is stable, so a key's step precedes its progress.
  return (function* (): Generator<StoredKey, undefined> {
    let last: StoredKey | undefined;
    for (const { text, data } of sort.sorted()) {
      const from = new ByteReader(data);
      const record = from.varint();
      if (last !== undefined && last.text !== text) yield last;
      last =
        last?.text === text
          ? { ...last, record, progress: readProgress(from) }
          : { text, record, step: readStep(from), progress: undefined };
    }
    if (last !== undefined) yield last;
  })();
};
