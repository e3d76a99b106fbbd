// What the state machines really wrote, entry by entry. It is taken from their calls to the storage, so it depends
// neither on the effect records nor on the code that derives changes from them.

import { isDeepStrictEqual } from 'node:util';
import type { Clock } from 'nori-io';
import {
  type ApplyResult,
  type EffectSink,
  GroupStateMachine,
} from '../../../src/core/state-machine/group-state-machine.js';
import type { GroupId } from '../../../src/domain/cluster/groups.js';
import { ONLY_GROUP } from '../../../src/domain/cluster/split-state.js';
import type { Command } from '../../../src/domain/kv/command.js';
import type { TxnWrite } from '../../../src/domain/kv/txn.js';
import type { DecideStep } from '../../../src/domain/txn/step.js';
import { type AttemptId, nameOf, type TxnStep } from '../../../src/domain/txn/step.js';
import type { TxnTable } from '../../../src/domain/txn/txn-table.js';
import type { EntryPosition } from '../../../src/ports/replicated-log.js';
import type { ApplyStorage } from '../../../src/ports/storage.js';
import { type Cell, textOf } from '../clients/txn-requests.js';
import { fold, GroupModel, type ObservedEntry, type ObservedPart, type TextChange } from './group-model.js';

interface AppliedEntry {
  readonly staged: readonly TextChange[];
  readonly changes: readonly TextChange[];
  /** When the first replica applied it, on the monotonic clock. */
  readonly atMs: number;
}

interface AppliedGroup {
  /** By index, in ascending order. */
  readonly entries: Map<number, AppliedEntry>;
  readonly model: GroupModel;
}

/** A participant's part of a committed transaction that writes in several groups. */
export interface SpreadPart {
  readonly attempt: string;
  readonly group: GroupId;
  readonly prepareIndex: number;
  readonly home: GroupId;
  readonly decisionIndex: number;
  /** Infinity until it is resolved. */
  resolveIndex: number;
  /** Whether the decision has copies. The changes here are those of the prepare. */
  readonly isCopied: boolean;
  readonly changes: readonly TextChange[];
}

export interface AppliedLogObserver {
  /** The first replica has applied an entry. @throws Error for a violation */
  onEntry(entry: ObservedEntry, changes: readonly TextChange[], model: GroupModel): void;
  /** The same for each of its requests. */
  onRequest(group: GroupId, step: TxnStep | undefined, result: ApplyResult): void;
  onViolation(error: unknown): void;
}

/** The groups of a split begin above this term, and the elections of a run never reach it. */
const SPLIT_TERM = 1000;

let recording: AppliedLog | undefined;

/** Selects the log that records the entries of all nodes from now on. */
export const recordAppliesIn = (log: AppliedLog | undefined): void => {
  recording = log;
};

export const recordAppliesOf = ({ prototype }: typeof GroupStateMachine): void => {
  const { apply } = prototype;
  prototype.apply = function (...args) {
    const [entry, entryTimeMs, format, commands, storage, effects, ...rest] = args;
    // The replay of a backup has no effect sink.
    if (!recording || !effects) return apply.apply(this, args);
    const staged: TextChange[] = [];
    const reported: string[] = [];
    const sink: EffectSink = {
      stage: (position, record) => {
        for (const { key } of record?.expired ?? []) reported.push(textOf(key));
        effects.stage(position, record);
      },
    };
    const results = apply.call(this, entry, entryTimeMs, format, commands, tap(storage, entry, staged), sink, ...rest);
    const { group, index } = entry;
    const observed = { index, format, timeMs: this.timeMs, staged, reported, ...keysOf(commands, this.timeMs) };
    const log = recording.inTerm(entry.term);
    log.addRequests(entry, commands, results, this.txns);
    log.add(group, { ...observed, ...stepsOf(entry, commands, results, this) });
    return results;
  };
};
recordAppliesOf(GroupStateMachine);

/** A put whose absolute expiry has passed must delete its key. */
const kindAt = (
  write: { readonly kind: TxnWrite['kind']; readonly expiresAtMs?: number },
  timeMs: number,
): TextChange['kind'] => {
  if (write.expiresAtMs !== undefined && write.expiresAtMs <= timeMs) return 'delete';
  return write.kind === 'increment' ? 'put' : write.kind;
};

const keysOf = (commands: readonly Command[], timeMs: number): Pick<ObservedEntry, 'named' | 'deleted' | 'swept'> => {
  const writes = commands.flatMap(({ operations, txn }) => [...operations, ...(txn?.writes ?? [])]);
  const read = commands.flatMap(({ txn }) => (txn ? [...txn.reads, ...txn.checks.map(({ key }) => key)] : []));
  return {
    named: new Set([...writes.map(({ key }) => key), ...read].map(textOf)),
    swept: commands.flatMap(({ sweep }) => sweep?.keys.map(textOf) ?? []),
    deleted: new Set(writes.filter((write) => kindAt(write, timeMs) === 'delete').map(({ key }) => textOf(key))),
  };
};

const verdictOf = (result: ApplyResult) =>
  typeof result === 'object' && 'verdict' in result ? result.verdict : undefined;

/** The tables of a released build have other keys. */
const ofAttempt = <Item extends { readonly attempt: AttemptId }>(
  table: ReadonlyMap<unknown, Item>,
  attempt: AttemptId,
): Item | undefined => table.values().find((item) => nameOf(item.attempt) === nameOf(attempt));

/** A later attempt of a committed request gets the first one's result. It leaves no record, so its parts abort. */
const isRepeat = ({ attempt, votes }: DecideStep, { records }: TxnTable): boolean =>
  votes.some(({ verdict }) => verdict.ok && verdict.writes.length > 0) && !ofAttempt(records, attempt);

const stepsOf = (
  { term, index }: EntryPosition,
  commands: readonly Command[],
  results: readonly ApplyResult[],
  { txns: { parts }, timeMs }: GroupStateMachine,
): Pick<ObservedEntry, 'prepared' | 'resolves'> => ({
  prepared: commands.flatMap((command, at): ObservedPart | [] => {
    const verdict = verdictOf(results[at]!);
    if (command.step?.kind !== 'prepare' || verdict === undefined) return [];
    const writes = verdict.ok ? command.txn!.writes : [];
    return {
      attempt: nameOf(command.step.attempt),
      version: { term, index },
      keys: keysOf([command], timeMs).named,
      writes: new Map(writes.map((write) => [textOf(write.key), kindAt(write, timeMs)])),
      changes: (ofAttempt(parts, command.step.attempt)?.writes ?? []).map(({ kind, key, value, ...rest }) => ({
        ...{ kind, key: textOf(key), value: kind === 'put' ? textOf(value) : '', expiresAtMs: rest.expiresAtMs },
        version: { term: rest.version.term, index: rest.version.index },
      })),
    };
  }),
  resolves: commands.flatMap(({ step }) =>
    step?.kind === 'resolve' ? { ...step, attempt: nameOf(step.attempt) } : [],
  ),
});

const tap = (storage: ApplyStorage, entry: EntryPosition, staged: TextChange[]): ApplyStorage => ({
  get: (...args) => storage.get(...args),
  commit: () => storage.commit(),
  stagePut: (group, key, value, term, index, expiresAtMs) => {
    // A touch stores a version other than that of its entry. So does a resolve, which the model tells apart.
    const kind = index === entry.index && term === entry.term ? 'put' : 'touch';
    staged.push({ kind, key: textOf(key), value: textOf(value), version: { term, index }, expiresAtMs });
    storage.stagePut(group, key, value, term, index, expiresAtMs);
  },
  stageDelete: (group, key) => {
    const version = { term: entry.term, index: entry.index };
    staged.push({ kind: 'delete', key: textOf(key), value: '', version, expiresAtMs: 0 });
    storage.stageDelete(group, key);
  },
});

/**
 * The first replica that applies an entry defines it. The others, and every replay, must write the same.
 *
 * After a split, each group's log begins with the old entries, reduced to its keys. Their indexes are all lower.
 */
export class AppliedLog {
  /** After a split: the log of the only group, which must get no further entry. */
  beforeSplit: AppliedLog | undefined;
  readonly spreadParts: SpreadPart[] = [];
  #hasEnded = false;
  readonly #observer: AppliedLogObserver;
  readonly #clock: Clock;
  #groups = new Map<GroupId, AppliedGroup>();
  /** The entry of each attempt's decision. */
  readonly #decisions = new Map<string, EntryPosition>();
  /** The prepares that the decisions name, as `attempt index`. */
  readonly #decidedParts = new Set<string>();
  /** The parts that have committed, with the index of their resolve. */
  #commits: { attempt: string; group: GroupId; index: number; changes: readonly TextChange[] }[] = [];

  constructor(observer: AppliedLogObserver, clock: Clock) {
    this.#observer = observer;
    this.#clock = clock;
  }

  #group(group: GroupId): AppliedGroup {
    if (!this.#groups.has(group)) this.#groups.set(group, { entries: new Map(), model: new GroupModel() });
    return this.#groups.get(group)!;
  }

  /** The log of the layout that has this term. */
  inTerm(term: number): AppliedLog {
    return this.beforeSplit !== undefined && term < SPLIT_TERM ? this.beforeSplit : this;
  }

  /** Changes to the groups of a split. @returns the parts that were prepared, and whether each has committed */
  split(groups: readonly GroupId[], groupOf: (key: string) => GroupId): Map<ObservedPart, boolean> {
    const { entries, model } = this.#group(ONLY_GROUP);
    const old = new AppliedLog(this.#observer, this.#clock);
    [old.#groups, old.#commits, old.#hasEnded] = [this.#groups, this.#commits, true];
    for (const [attempt, entry] of this.#decisions) old.#decisions.set(attempt, entry);
    const parts = new Map(
      [...model.parts.values()].map((part) => [part, this.#decidedParts.has(`${part.attempt} ${part.version.index}`)]),
    );
    const decided = [...parts.keys()].filter((part) => parts.get(part));
    const index = this.lastIndex(ONLY_GROUP) + 1;
    old.#commits.push(...decided.map(({ attempt, changes }) => ({ attempt, group: ONLY_GROUP, index, changes })));
    const last = { staged: [], changes: decided.flatMap(({ changes }) => changes), atMs: this.#clock.monotonic() };
    [this.beforeSplit, this.#groups, this.#commits] = [old, new Map(), []];
    for (const group of groups) {
      const hasKey = (key: string): boolean => groupOf(key) === group;
      const reduced = <T extends Pick<AppliedEntry, 'changes'>>(each: T): T => ({
        ...each,
        changes: each.changes.filter(({ key }) => hasKey(key)),
      });
      const own = model.inheritedBy(hasKey);
      for (const change of reduced(last).changes) fold(own.state, change);
      const all = [...entries, [index, last] as const].map(([at, entry]) => [at, reduced(entry)] as const);
      this.#groups.set(group, { entries: new Map(all), model: own });
      this.#commits.push(...old.#commits.map((commit) => ({ ...reduced(commit), group })));
    }
    return parts;
  }

  /** Call it before {@link AppliedLog.add}. */
  addRequests(
    entry: EntryPosition,
    commands: readonly Command[],
    results: readonly ApplyResult[],
    txns: TxnTable,
  ): void {
    if (this.#group(entry.group).entries.has(entry.index)) return;
    for (const [at, { step, txn }] of commands.entries()) {
      if (step?.kind === 'decide' && verdictOf(results[at]!)?.ok && !isRepeat(step, txns)) {
        this.#decisions.set(nameOf(step.attempt), entry);
        for (const { index } of step.votes) this.#decidedParts.add(`${nameOf(step.attempt)} ${index}`);
        const writers = step.votes.filter(({ verdict }) => verdict.ok && verdict.writes.length > 0);
        const groups = new Set([
          ...writers.map(({ group }) => group),
          ...(txn!.writes.length > 0 ? [entry.group] : []),
        ]);
        for (const { group, index } of groups.size > 1 ? writers : []) {
          const { attempt, changes } = this.model(group).parts.get(nameOf(step.attempt))!;
          this.spreadParts.push({
            ...{ attempt, group, prepareIndex: index, home: entry.group, decisionIndex: entry.index },
            ...{ resolveIndex: Number.POSITIVE_INFINITY, isCopied: step.changes !== undefined, changes },
          });
        }
      }
      this.#observer.onRequest(entry.group, step, results[at]!);
    }
  }

  /** The writes that were decided at a cut, and that their participants have applied only after it. */
  unresolvedAt(positions: ReadonlyMap<GroupId, { readonly index: number }>): TextChange[] {
    const isInCut = ({ group, index }: { group: GroupId; index: number }): boolean =>
      index <= (positions.get(group)?.index ?? 0);
    return this.#commits.flatMap((commit) =>
      !isInCut(commit) && isInCut(this.#decisions.get(commit.attempt)!) ? commit.changes : [],
    );
  }

  add(group: GroupId, entry: ObservedEntry): void {
    const { entries, model } = this.#group(group);
    const { index, staged, reported } = entry;
    const known = entries.get(index)?.staged;
    try {
      if (known === undefined) {
        if (this.#hasEnded) throw new Error(`A replica applies entry ${index} of the group that has been split`);
        const changes = model.apply(entry);
        entries.set(index, { staged, changes, atMs: this.#clock.monotonic() });
        for (const [{ attempt, writes }, commits] of model.resolved) {
          if (!commits) continue;
          this.#commits.push({ attempt, group, index, changes: changes.filter(({ key }) => writes.has(key)) });
          const part = this.spreadParts.findLast((each) => each.attempt === attempt && each.group === group);
          if (part !== undefined) part.resolveIndex = index;
        }
        this.#observer.onEntry(entry, changes, model);
      } else if (!isDeepStrictEqual(known, staged)) {
        const both = `${JSON.stringify(known)} and ${JSON.stringify(staged)}`;
        throw new Error(`Replicas apply entry ${index} of group ${group} as ${both}`);
      }
      const expired = entries.get(index)!.changes.flatMap(({ kind, key }) => (kind === 'expire' ? key : []));
      if (isDeepStrictEqual(reported.toSorted(), expired)) return;
      throw new Error(`A replica expires [${reported}] instead of [${expired}] in entry ${index} of group ${group}`);
    } catch (error) {
      this.#observer.onViolation(error);
    }
  }

  /** Raft's own entries do not count. */
  lastIndex(group: GroupId): number {
    return [...this.#group(group).entries.keys()].at(-1) ?? 0;
  }

  model(group: GroupId): GroupModel {
    return this.#group(group).model;
  }

  /** The changes of each entry after the index `after`, up to the index `upTo`. */
  changes(group: GroupId, after: number, upTo: number): (readonly TextChange[])[] {
    const { entries } = this.#group(group);
    return Array.from({ length: upTo - after }, (_, i) => entries.get(after + 1 + i)?.changes ?? []);
  }

  /** The changes of an entry, and those of the parts that it has prepared. */
  changesOfVersion(group: GroupId, index: number): TextChange[] {
    const resolved = [...this.#commits, ...this.spreadParts].flatMap((commit) =>
      commit.group === group ? commit.changes : [],
    );
    return [
      ...this.changes(group, index - 1, index).flat(),
      ...resolved.filter(({ version }) => version.index === index),
    ];
  }

  /** The group's keys after an entry, including the expired ones that have had no event. */
  stateAt(group: GroupId, index: number): Map<string, Cell> {
    const state = new Map<string, Cell>();
    for (const change of this.changes(group, 0, index).flat()) fold(state, change);
    return state;
  }

  /** The index of the last entry that was applied by `untilMs` and has a change that `matches`, or 0. */
  lastChange(group: GroupId, matches: (change: TextChange) => boolean, untilMs: number): number {
    const entries = [...this.#group(group).entries];
    return entries.findLast(([, { changes, atMs }]) => atMs <= untilMs && changes.some(matches))?.[0] ?? 0;
  }
}
