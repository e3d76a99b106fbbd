import type { LsmStorage } from '../../adapters/storage/lsm-storage.js';
import type { ApplyResult, GroupStateMachine } from '../../core/state-machine/group-state-machine.js';
import type { Outcome } from '../../domain/dedup/outcome.js';
import { isAssignedId } from '../../domain/kv/assigned-id.js';
import type { Command, RangeRecord } from '../../domain/kv/command.js';
import { nameOf } from '../../domain/txn/step.js';
import type { PreparedPart } from '../../domain/txn/txn-table.js';
import type { Backup } from '../repository/backup.js';
import { LiveKeys } from '../restore/live-keys.js';
import { type Period, phaseOf } from './archive.js';
import { Decisions, partName } from './decisions.js';
import type { ExternalSort } from './external-sort.js';
import { EventCodec, type EventContext, type KeyEvent, NO_CONTEXT } from './key-event.js';
import { LoggedRanges, ONLY_GROUP } from './logged-ranges.js';
import { guessLock, type KeyWrite, writeOfChange, writesOfRequest } from './request-writes.js';
import type { ScratchSpace } from './scratch-space.js';
import { markOf, NO_UNDO, type UndoMark } from './undo-mark.js';

export interface HistoryQuery {
  readonly prefix: Uint8Array;
  /** Selects only the key that equals the prefix. */
  readonly isKey: boolean;
  readonly period: Period;
  /** If false, all values are empty. */
  readonly hasValues: boolean;
}

/** One group in one replay. */
export interface GroupPass {
  readonly backup: Backup;
  readonly replay: number;
  /** The entries up to this index are before the history, or an earlier replay has recorded them. */
  readonly afterIndex: number;
}

/** Turns the entries of a replay into the events of the selected keys. */
export class WriteRecorder {
  readonly events: ExternalSort;
  readonly ranges: LoggedRanges;
  readonly codec: EventCodec;
  readonly decisions: Decisions;
  /** Whether a transaction over several groups, or an undo in several requests, has written a selected key. */
  hasParts = false;
  txnCount = 0;
  /** The set IDs whose last request the log has. */
  readonly finishedSets = new Set<number>();
  readonly #query: HistoryQuery;
  readonly #scratch: ScratchSpace;
  /** The set IDs of the requests whose own entry has written other keys than the selected ones. */
  readonly #setsOutside = new Set<number>();
  /** By set ID: a part of each request that has prepared its writes. */
  readonly #partsOfSets = new Map<number, string[]>();
  /** Each part's writes as its prepare request has them, in more detail than `PreparedPart.writes`. */
  readonly #preparedWrites = new WeakMap<PreparedPart, readonly KeyWrite[]>();

  constructor(query: HistoryQuery, scratch: ScratchSpace, events: ExternalSort, bounds: ExternalSort) {
    this.events = events;
    this.ranges = new LoggedRanges(bounds);
    this.codec = new EventCodec(query.hasValues);
    this.decisions = new Decisions(scratch);
    this.#query = query;
    this.#scratch = scratch;
  }

  add(key: Uint8Array, event: KeyEvent, context: EventContext): void {
    if (!this.#selects(key)) return;
    this.events.add(key, this.codec.encode(event, context, this.ranges.count));
    this.hasParts ||= context.part !== '' || context.setId !== 0;
  }

  /** Whether an undo's requests for a set have written other keys than the selected ones. Call it after the replay. */
  isSetOutside(setId: number): boolean {
    const isPartial = (part: string): boolean => this.decisions.originOf(part)!.isPartial;
    return this.#setsOutside.has(setId) || (this.#partsOfSets.get(setId) ?? []).some(isPartial);
  }

  /** Records the selected keys as the group has them now. */
  async addState({ backup, replay }: GroupPass, machine: GroupStateMachine, storage: LsmStorage): Promise<void> {
    const { group } = machine;
    const snapshotIndex = backup.groups.get(group)!.snapshotPosition.index;
    const context = { ...NO_CONTEXT, replay };
    const keys = new LiveKeys(storage.cursor(), group, machine.resolvedToMs, this.#query.prefix);
    try {
      await this.#scratch.forEach(keysOf(keys), (key) => {
        const stored = keys.entry();
        const { value, term, index, expiresAtMs } = stored;
        const lock = index > snapshotIndex ? 'no' : guessLock(key, stored);
        this.add(key, { kind: 'state', value, term, index, expiresAtMs, lock }, context);
      });
    } finally {
      keys.close();
    }
  }

  /** Call it before the group applies an entry, and the returned function afterwards. */
  addEntry(
    pass: GroupPass,
    machine: GroupStateMachine,
    commands: readonly Command[],
  ): (results: readonly ApplyResult[]) => void {
    // The stored outcome of a transaction has no position that would show a retry.
    const retried = commands.map(({ txn, identity }) => txn && identity && machine.outcomeOf(identity));
    const resolved = resolvedParts(machine, commands);
    return (results) => {
      for (const [at, result] of results.entries()) {
        const { range } = commands[at]!;
        if (range !== undefined) this.#addRange(pass, machine, range);
        if (range !== undefined || typeof result === 'string' || result instanceof Error || retried[at] !== undefined)
          continue;
        if (result.status === 'done' ? result.index === machine.index : result.verdict?.ok) {
          this.#addRequest(pass, machine, commands[at]!, result);
        }
      }
      if (machine.index <= pass.afterIndex) return;
      for (const [part, commits] of resolved) if (commits) this.addPart(pass, machine, part, 'log');
    };
  }

  addPart(pass: GroupPass, machine: GroupStateMachine, prepared: PreparedPart, source: 'log' | 'prepared'): void {
    const writes = this.#preparedWrites.get(prepared) ?? prepared.writes.map(writeOfChange);
    if (writes.length === 0) return;
    const part = partName(prepared.attempt, machine.group, prepared.index);
    const context = {
      ...this.#contextOf(pass, machine, '', NO_UNDO, writes, false),
      timeMs: prepared.timeMs,
      source,
      part,
    };
    if (!context.isPartial) this.decisions.markRecorded(part);
    for (const write of writes) this.add(write.key, write, context);
  }

  #addRange(pass: GroupPass, machine: GroupStateMachine, { clientId, ...range }: RangeRecord): void {
    if (machine.index <= pass.afterIndex) return;
    const context = this.#contextOf(pass, machine, isAssignedId(clientId) ? '' : clientId, NO_UNDO, [], false);
    this.ranges.add(range, { ...context, group: pass.backup.groupCount === 1 ? ONLY_GROUP : machine.group });
  }

  #addRequest(pass: GroupPass, machine: GroupStateMachine, command: Command, outcome: Outcome): void {
    const { step, txn, identity } = command;
    const isRecorded = machine.index > pass.afterIndex;
    if (!isRecorded && txn === undefined) return;
    const writes = writesOfRequest(command, outcome);
    if (step?.kind === 'prepare') {
      if (isRecorded) this.#preparedWrites.set(machine.txns.parts.get(nameOf(step.attempt))!, writes);
      return;
    }
    const record = step?.kind === 'decide' ? machine.txns.records.get(nameOf(step.attempt)) : undefined;
    if (!isRecorded) {
      const [write] = writes;
      if (write?.lock === 'yes') this.add(write.key, { ...write, kind: 'lock' }, NO_CONTEXT);
      return;
    }
    const mark = markOf(command);
    const clientId = identity === undefined || isAssignedId(identity.clientId) ? '' : identity.clientId;
    if (mark.undo === 'last') this.finishedSets.add(mark.setId);
    if (mark.setId !== 0 && writes.some(({ key }) => !this.#selects(key))) this.#setsOutside.add(mark.setId);
    if (record === undefined && !writes.some(({ key }) => this.#selects(key))) return;
    const areUnrelated = mark.undo === 'separate' || txn?.writes[0]?.isOfRange;
    const isTxn = !areUnrelated && (record !== undefined || writes.length > 1 || mark.setId !== 0);
    let context = this.#contextOf(pass, machine, clientId, mark, writes, isTxn);
    if (record !== undefined) {
      this.decisions.addCommit(record, context);
      // The home's writes share the origin of the other parts.
      const { group, index } = record.prepares[0]!;
      context = { ...context, part: partName(record.attempt, group, index) };
      if (mark.setId !== 0) this.#partsOfSets.getOrInsert(mark.setId, []).push(context.part);
    }
    for (const write of writes) this.add(write.key, write, context);
  }

  #contextOf(
    { backup, replay }: GroupPass,
    { group, index, timeMs }: GroupStateMachine,
    clientId: string,
    { undo, setId }: UndoMark,
    writes: readonly KeyWrite[],
    isTxn: boolean,
  ): EventContext {
    const phase = phaseOf(this.#query.period, backup, group, index, timeMs);
    const txn = isTxn && phase === 'within' ? ++this.txnCount : 0;
    const isPartial = writes.some(({ key, isChange }) => isChange && !this.#selects(key));
    const ranges = this.ranges.count;
    return { timeMs, phase, clientId, txn, isPartial, undo, setId, source: 'log', replay, ranges, part: '' };
  }

  #selects(key: Uint8Array): boolean {
    const { prefix, isKey } = this.#query;
    for (let i = 0; i < prefix.length; i++) if (key[i] !== prefix[i]) return false;
    return !isKey || key.length === prefix.length;
  }
}

function* keysOf(keys: LiveKeys): Generator<Uint8Array, void> {
  while (keys.next()) yield keys.key();
}

/** The parts that an entry is going to resolve, and whether each commits. The first resolve of a part counts. */
const resolvedParts = ({ txns }: GroupStateMachine, commands: readonly Command[]): Map<PreparedPart, boolean> => {
  const resolved = new Map<PreparedPart, boolean>();
  for (const { step } of commands) {
    if (step?.kind !== 'resolve') continue;
    const part = txns.parts.get(nameOf(step.attempt));
    if (part === undefined || resolved.has(part)) continue;
    if (step.index === part.index || (step.index === 0 && !step.commits)) resolved.set(part, step.commits);
  }
  return resolved;
};
