// Checks the batches of one watch against what the state machines have applied.
import { isDeepStrictEqual } from 'node:util';
import { decodeCursor } from '../../../../src/core/watch/cursor.js';
import { type GroupId, groupIndexOf } from '../../../../src/domain/cluster/groups.js';
import { ONLY_GROUP } from '../../../../src/domain/cluster/split-state.js';
import { bytesOf, type Cell, versionText } from '../../clients/txn-requests.js';
import type { TextBatch, WatchRequest } from '../../clients/watch-streams.js';
import type { AppliedLog, SpreadPart } from '../../cluster/applied-log.js';
import { byKey, fold, type TextChange } from '../../cluster/group-model.js';
import { dataGroups, groupOf, metaState, plannedNodes } from '../../cluster/replicas.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';
import { checkInvariants, SPREAD } from '../transactions/txn-invariants.js';

/** The 2 s by which a `synced` batch may be behind (docs/watch.md), and the time that the proof takes. */
const SYNCED_LAG_MS = 3000;
/** Sweeps may be this late before their leader reports it. */
const SWEEP_LAG_MS = 1000;

/** The indexes of a watch that merges transactions, for all groups. */
interface Merge {
  readonly starts: readonly number[];
  readonly indexes: readonly number[];
}

const mergeOf = (cursor: string): Merge | undefined => {
  const { starts, positions } = decodeCursor(cursor);
  return starts && { starts, indexes: positions.map(({ index }) => index) };
};

/** Whether a watch at these indexes has delivered the part at its decision. */
const isEarly = (
  { group, prepareIndex, home, decisionIndex, isCopied }: SpreadPart,
  merge: Merge | undefined,
): boolean =>
  merge !== undefined &&
  isCopied &&
  prepareIndex > merge.starts[groupIndexOf(group)]! &&
  decisionIndex > merge.starts[groupIndexOf(home)]! &&
  decisionIndex <= merge.indexes[groupIndexOf(home)]!;

const termOf = (cursor: string): number => decodeCursor(cursor).positions[0]!.term;

const describe = (change: TextChange | undefined): string =>
  change === undefined
    ? 'nothing'
    : `${change.kind} ${change.key} ${change.value} (${versionText(change.version)}, expiry ${change.expiresAtMs})`;

/**
 * A cursor names a log position in each watched group. These rules together mean that the consumer's state is exact at
 * every cursor, and that each transaction arrives in one batch:
 *
 * - Before the first cursor, every change is real, and no key returns to an older version.
 * - At the first cursor of an `initial` watch, the folded changes are the state at its positions.
 * - A later batch has exactly the changes between the previous positions and its own, in their order. Only the
 *   expiries of one entry may arrive in any order.
 * - A starting cursor, and that of a `synced` batch, are after every change that was applied before the watch opened.
 * - At a `synced` batch, the consumer's state is the store's at the cursor. It lacks no change, and has no expired
 *   value, that is older than the promised lag. It has every part of a transaction that was decided before it opened.
 * - A watch that merges transactions gets a part at its decision instead of its resolve, exactly once and in the order
 *   of each key. No transaction after its starts lacks the copies for that, and the banks keep their totals.
 * - All of that holds across a split. No cursor returns to the old layout, and the split does not end one at its seal.
 */
export class WatchOracle {
  readonly #sim: Simulation;
  readonly #currentLog: AppliedLog;
  readonly #name: string;
  readonly #request: WatchRequest;
  /** A term of the last cursor, which tells its layout. */
  #term = Number.POSITIVE_INFINITY;
  readonly #openedAtMs: number;
  /** The parts whose transaction may have been acknowledged before the watch opened. */
  readonly #decidedParts: readonly SpreadPart[];
  /** Undefined until the first cursor. */
  #indexes: readonly number[] | undefined;
  #merge: Merge | undefined;
  /** The consumer's state. Without an initial state, it starts as the store's at the first cursor. */
  #state = new Map<string, Cell>();
  /** Until the first cursor: the newest version that the consumer has seen of each key. */
  readonly #newest = new Map<string, number>();

  constructor(sim: Simulation, log: AppliedLog, name: string, request: WatchRequest) {
    this.#sim = sim;
    this.#currentLog = log;
    this.#name = name;
    this.#request = request;
    if (request.cursor !== undefined) this.#term = termOf(request.cursor);
    this.#openedAtMs = sim.clock.monotonic();
    // A leader of a released build does not report them.
    this.#decidedParts =
      sim.shared.installed.size > 0 ? [] : log.spreadParts.filter(({ changes }) => changes.some(this.#wants));
    this.#indexes = request.cursor === undefined ? undefined : this.#indexesOf(request.cursor);
    if (request.cursor !== undefined) this.#merge = mergeOf(request.cursor);
    if (this.#indexes !== undefined) this.#state = this.#startingState(this.#indexes);
  }

  get #log(): AppliedLog {
    return this.#currentLog.inTerm(this.#term);
  }

  get #isBeforeSplit(): boolean {
    return this.#log !== this.#currentLog;
  }

  get #groups(): readonly GroupId[] {
    if (this.#isBeforeSplit) return [ONLY_GROUP];
    const [sim, { keys, prefixes }] = [this.#sim, this.#request];
    const ofPrefixes = prefixes.map((prefix) => sim.shared.router.groupOfPrefix(bytesOf(prefix)));
    const named = new Set([...keys.map((key) => groupOf(sim, key)), ...ofPrefixes]);
    return dataGroups(sim).filter((group) => named.has(group) || named.has(undefined));
  }

  /** Of the groups that have watched keys. */
  #indexesOf(cursor: string): number[] {
    const { positions, starts } = decodeCursor(cursor);
    return (starts === undefined ? positions : this.#groups.map((group) => positions[groupIndexOf(group)]!)).map(
      ({ index }) => index,
    );
  }

  #groupOf(key: string): GroupId {
    return this.#isBeforeSplit ? ONLY_GROUP : groupOf(this.#sim, key);
  }

  readonly #matches = (key: string): boolean =>
    this.#request.keys.includes(key) || this.#request.prefixes.some((prefix) => key.startsWith(prefix));

  readonly #wants = ({ key }: TextChange): boolean => this.#matches(key);

  /** An entry that was applied by `untilMs`, and whose changes the watch has not delivered. */
  missedEntry(untilMs: number): string | undefined {
    for (const [at, group] of this.#groups.entries()) {
      const index = this.#log.lastChange(group, this.#wants, untilMs);
      if (index > (this.#indexes?.[at] ?? -1)) return `entry ${index} of group ${group}`;
    }
    for (const group of this.#isBeforeSplit ? dataGroups(this.#sim) : []) {
      const index = this.#currentLog.lastChange(group, this.#wants, untilMs);
      if (index > this.#indexes![0]!) return `entry ${index} of the new group ${group}`;
    }
    return undefined;
  }

  /** @throws Error that describes the first violation */
  check({ changes, cursor, synced, reset, madeAtMs = 0 }: TextBatch): void {
    const foreign = changes.find((change) => !this.#wants(change));
    if (foreign !== undefined) this.#fail(`received ${describe(foreign)}, which it does not watch`);
    const isFirst = this.#indexes === undefined;
    const log = this.#log;
    if (cursor !== undefined) this.#term = termOf(cursor);
    const indexes = cursor === undefined ? undefined : this.#indexesOf(cursor);
    const before = this.#merge;
    if (cursor !== undefined) this.#merge = mergeOf(cursor);
    if (before !== undefined && !isDeepStrictEqual(before.starts, this.#merge?.starts))
      this.#fail('changes its starts');
    if (this.#indexes !== undefined) {
      if (this.#log !== log) this.#crossSplit(log);
      if (indexes === undefined || reset) this.#fail('starts over although it has a cursor');
      if (this.#merge === undefined) this.#checkChanges(changes, this.#indexes, indexes);
      else this.#checkMerged(changes, this.#indexes, indexes, before);
      for (const change of changes) fold(this.#state, change);
    } else if (this.#request.initial) this.#foldInitial(changes, reset);
    else if (changes.length > 0) this.#fail(`received ${describe(changes[0])} before its starting cursor`);
    else if (indexes !== undefined) this.#state = this.#startingState(indexes);
    if (indexes === undefined) {
      if (synced) this.#fail('is synced without a cursor');
      return;
    }
    this.#indexes = indexes;
    if (this.#merge !== undefined) this.#checkWhole(this.#merge);
    if (!synced && !isFirst) return;
    this.#checkState(indexes);
    if (isFirst && this.#request.initial) this.#sim.count('initial state checked');
    const missed = this.missedEntry(Math.max(this.#openedAtMs, synced ? madeAtMs - SYNCED_LAG_MS : 0));
    if (missed !== undefined) this.#fail(`is up to date before ${missed}`);
    if (!synced) return;
    this.#checkNothingOverdue(madeAtMs);
    this.#checkDecidedParts(indexes);
  }

  #checkDecidedParts(indexes: readonly number[]): void {
    for (const part of this.#isBeforeSplit ? [] : this.#decidedParts) {
      if (part.resolveIndex <= indexes[this.#groups.indexOf(part.group)]! || isEarly(part, this.#merge)) continue;
      this.#fail(`is synced without the part of ${part.attempt} in group ${part.group}`);
    }
  }

  /** The new groups' logs begin with the old entries, so a change that the watch has skipped is expected next. */
  #crossSplit(old: AppliedLog): void {
    if (this.#isBeforeSplit) this.#fail('returns to the group that has been split');
    // The writes that the split itself has committed follow the last entry, even if the cursor is beyond Raft's own.
    const index = Math.min(this.#indexes![0]!, old.lastIndex(ONLY_GROUP));
    this.#indexes = this.#groups.map(() => index);
    this.#sim.count('watch continued across the split');
  }

  #checkNothingOverdue(madeAtMs: number): void {
    const { clock, shared } = this.#sim;
    const dueMs = clock.now() - (clock.monotonic() - madeAtMs) - shared.clocks.ms - SYNCED_LAG_MS - SWEEP_LAG_MS;
    for (const [key, { expiresAtMs }] of this.#state) {
      if (expiresAtMs > 0 && expiresAtMs < dueMs) this.#fail(`is synced with ${key}, which expired at ${expiresAtMs}`);
    }
  }

  #checkChanges(changes: readonly TextChange[], from: readonly number[], to: readonly number[]): void {
    const groups = changes.map(({ key }) => this.#groupOf(key));
    for (const [at, group] of this.#groups.entries()) {
      const where = `between the entries ${from[at]} and ${to[at]} of group ${group}`;
      if (to[at]! < from[at]!) this.#fail(`goes back ${where}`);
      const rest = changes.filter((_, i) => groups[i] === group);
      for (const entry of this.#log.changes(group, from[at]!, to[at]!)) {
        const applied = entry.filter(this.#wants);
        const expiries = applied.filter(({ kind }) => kind === 'expire').length;
        const received = [...rest.splice(0, expiries).sort(byKey), ...rest.splice(0, applied.length - expiries)];
        const i = applied.findIndex((change, i) => !isDeepStrictEqual(received[i], change));
        if (i >= 0) this.#fail(`received ${describe(received[i])} instead of ${describe(applied[i])} ${where}`);
        this.#sim.count('expiry checked', expiries);
      }
      if (rest.length > 0) this.#fail(`received ${describe(rest[0])} instead of nothing ${where}`);
    }
  }

  /** Each key must get exactly its changes between the positions, with the early parts in place of their resolves. */
  #checkMerged(
    changes: readonly TextChange[],
    from: readonly number[],
    to: readonly number[],
    before: Merge | undefined,
  ): void {
    const early = this.#log.spreadParts.filter((part) => isEarly(part, this.#merge));
    const expected = this.#groups.flatMap((group, at) => {
      if (to[at]! < from[at]!) this.#fail(`goes back from entry ${from[at]} to ${to[at]} of group ${group}`);
      const own = early.filter((part) => part.group === group);
      const added = own.filter((part) => !isEarly(part, before));
      this.#sim.count('part delivered at its decision', added.filter((part) => part.changes.some(this.#wants)).length);
      const ofEntries = this.#log.changes(group, from[at]!, to[at]!).flatMap((entry, i) => {
        const index = from[at]! + 1 + i;
        const skipped = own.flatMap((part) => (part.resolveIndex === index ? part.changes.map(({ key }) => key) : []));
        const prepared = added.flatMap((part) => (part.prepareIndex === index ? part.changes : []));
        return [...entry.filter(({ key }) => !skipped.includes(key)), ...prepared];
      });
      return [...added.flatMap((part) => (part.prepareIndex <= from[at]! ? part.changes : [])), ...ofEntries];
    });
    const inKeyOrder = (all: readonly TextChange[]): TextChange[] =>
      all.toSorted((one, other) => (one.key === other.key ? 0 : byKey(one, other)));
    const [wanted, received] = [inKeyOrder(expected.filter(this.#wants)), inKeyOrder(changes)];
    for (let i = 0; i < Math.max(wanted.length, received.length); i++) {
      if (isDeepStrictEqual(received[i], wanted[i])) continue;
      this.#fail(
        `received ${describe(received[i])} instead of ${describe(wanted[i])} between the entries ${from} and ${to}`,
      );
    }
    this.#sim.count('expiry checked', wanted.filter(({ kind }) => kind === 'expire').length);
  }

  /** The order of the entries, and what follows from it for a watch that has loaded its own initial state. */
  #checkWhole({ starts, indexes }: Merge): void {
    // During an upgrade, an SDK may have begun the watch without the merge.
    const isFresh = this.#request.cursor === undefined && this.#sim.shared.installed.size === 0;
    for (const { attempt, group, prepareIndex, home, decisionIndex, resolveIndex, isCopied, changes } of this.#log
      .spreadParts) {
      if (!changes.some(this.#wants)) continue;
      const [own, atHome] = [groupIndexOf(group), groupIndexOf(home)];
      const isDecided = decisionIndex <= indexes[atHome]!;
      const isLater = decisionIndex > starts[atHome]!;
      if (isFresh && isDecided && isLater && !isCopied)
        this.#fail(`has passed the decision of ${attempt}, which lacks copies`);
      if (!isCopied) continue;
      if (isDecided && isLater && prepareIndex > indexes[own]!)
        this.#fail(`has passed the decision of ${attempt} before a prepare`);
      const isResolved = resolveIndex > starts[own]! && resolveIndex <= indexes[own]!;
      if (isResolved && !isDecided) this.#fail(`has passed a resolve of ${attempt} before its decision`);
    }
    if (!isFresh || !this.#request.initial) return;
    const [banks, rosters] = [SPREAD.banks, SPREAD.rosters].map((sets) =>
      sets.filter((keys) => keys.every(this.#matches)),
    );
    checkInvariants(`The watch of ${this.#name}`, (key) => this.#state.get(key)?.value, { banks, rosters });
    this.#sim.count('watched total checked', banks.length);
  }

  #foldInitial(changes: readonly TextChange[], reset: boolean): void {
    if (reset) for (const map of [this.#state, this.#newest]) map.clear();
    for (const change of changes) {
      const { kind, key, value, version } = change;
      // A key may have another expiry by the time that the scan reads it.
      const origins = this.#log.changesOfVersion(this.#groupOf(key), version.index);
      const isReal = origins.some((origin) => origin.key === key && (kind !== 'put' || origin.value === value));
      if (!isReal) this.#fail(`received ${describe(change)}, which was never applied`);
      const newest = this.#newest.get(key) ?? 0;
      if (version.index < newest) this.#fail(`received ${describe(change)} after the version of entry ${newest}`);
      this.#newest.set(key, version.index);
      fold(this.#state, change);
    }
  }

  #storedAt(indexes: readonly number[]): Map<string, Cell> {
    const cells = this.#groups.flatMap((group, at) => [...this.#log.stateAt(group, indexes[at]!)]);
    const state = new Map(cells);
    for (const part of this.#log.spreadParts) {
      if (!isEarly(part, this.#merge) || part.resolveIndex <= this.#merge!.indexes[groupIndexOf(part.group)]!) continue;
      for (const change of part.changes) fold(state, change);
    }
    return new Map([...state].filter(([key]) => this.#matches(key)));
  }

  /** Leaves out the values that have expired without an event. */
  #startingState(indexes: readonly number[]): Map<string, Cell> {
    const cells = [...this.#storedAt(indexes)].filter(([key, cell]) => {
      const model = this.#log.model(this.#groupOf(key));
      return model.isLive(cell) || model.isCovered(cell);
    });
    return new Map(cells);
  }

  #checkState(indexes: readonly number[]): void {
    const stored = this.#storedAt(indexes);
    for (const key of new Set([...stored.keys(), ...this.#state.keys()])) {
      const [held, cell] = [this.#state.get(key), stored.get(key)];
      if (isDeepStrictEqual(held, cell)) continue;
      const model = this.#log.model(this.#groupOf(key));
      // An initial state omits expired values.
      if (!model.isLive(cell) && held === undefined) continue;
      this.#fail(`has ${key} = ${JSON.stringify(held)} at its cursor, not ${JSON.stringify(cell)}`);
    }
  }

  /**
   * @param isHealed all replicas are reachable. During the faults, one that lacks the history may be the only one
   * @throws Error unless the history of a watched group really ends after the watch's position
   */
  checkCompacted(isHealed: boolean): void {
    if (this.#isBeforeSplit) {
      const boundary = metaState(this.#sim)?.split.boundary;
      if (boundary === undefined || this.#indexes![0] !== boundary.end.index) {
        this.#sim.count('watch ended by the split');
        return;
      }
      this.#term = boundary.start.term;
      this.#indexes = this.#groups.map(() => boundary.start.index);
      const starts = dataGroups(this.#sim).map(() => boundary.start.index);
      if (this.#groups.length > 1) this.#merge = { starts, indexes: starts };
    }
    const isShort = (this.#merge === undefined ? this.#groups : dataGroups(this.#sim)).some((group, at) => {
      const index = (this.#merge?.indexes ?? this.#indexes)?.[at];
      if (index === undefined) return false;
      const lacks = (node: SimulatedNode): boolean =>
        node.parts?.opened.history.termAt(group, index) === undefined ||
        (node.parts.opened.store.storage.effects.floor(group) ?? Number.POSITIVE_INFINITY) > index ||
        this.#sim.selfRepair?.copies.withCorruptEffects.has(node) === true;
      const replicas = plannedNodes(this.#sim, group);
      return isHealed ? replicas.every(lacks) : replicas.some(lacks);
    });
    if (!isShort) this.#fail(`failed with COMPACTED at the entries ${this.#indexes}, which the replicas still have`);
  }

  #fail(what: string): never {
    const { keys, prefixes } = this.#request;
    throw new Error(`The watch of ${this.#name} on ${JSON.stringify([...keys, ...prefixes])} ${what}`);
  }
}
