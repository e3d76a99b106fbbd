// Short histories of transactions and plain operations on a few keys, checked for strict serializability. The model
// holds all keys of a history together, and shares no code with the server. views.ts adds snapshots and callbacks.
import {
  checkLinearizability,
  FAILED,
  type Operation,
  type Rng,
  type SequentialModel,
  UNKNOWN,
  type Verdict,
} from 'nori-testkit';
import type { Caller } from '../../clients/caller.js';
import type { Request, Result, Version } from '../../clients/requesters.js';
import { type TextCheck, type TextTxn, type TextWrite, TXN_PREFIX, versionText } from '../../clients/txn-requests.js';
import type { ObservedEntry, ObservedPart } from '../../cluster/group-model.js';
import type { Simulation } from '../../runner/simulation.js';

const OPERATIONS_PER_HISTORY = 30;
const QUICK_STEPS_MAX = 50_000;
const KEY_NAMES = ['a', 'b', 'c'];
/** With the feature `crossGroup`: two keys with the history's hash tag, and two without. */
const spreadKeysOf = (tag: string): string[] => [`${tag}a`, `${tag}b`, `${untagged(tag)}c`, `${untagged(tag)}d`];
const untagged = (tag: string): string => tag.replace(/[{}]/g, '.');
/** Clocks truncate to whole milliseconds, and the callers round their times. */
const ROUNDING_MS = 1.01;

/** A key in the model. After an unknown outcome, version and expiry are undefined until a response reveals them. */
interface Slot {
  readonly value: string;
  readonly version: string | undefined;
  readonly expiresAtMs: number | undefined;
  /** The ID of the operation that set its TTL; 0: it has none. */
  readonly ttlOf: number;
}

type State = Readonly<Record<string, Slot | undefined>>;

/** What a read in a snapshot or a callback has shown: the value of a key, or how many of some keys exist. */
export type Sight =
  | { readonly key: string; readonly value: string; readonly version: Version; readonly expiresAtMs?: number }
  | { readonly keys: readonly string[]; readonly count: number };

/** The keys of one history, in ascending order. With views, no other key starts with `prefix`. */
export interface History {
  readonly tag: string;
  readonly prefix: string;
  readonly keys: readonly string[];
}

/** A snapshot, or one run of a callback. All that it `sees` must hold at the instant of its writes. */
interface ViewInput {
  readonly request: 'snapshot' | 'transact';
  readonly sees: readonly Sight[];
  readonly checked?: readonly string[];
  readonly txn: TextTxn;
}

/** A request as the equivalent transaction, or the moment at which the TTL that operation `id` gave to a key ends. */
type Input = { readonly tag: string; readonly id: number } & (
  | { readonly request: Request['kind']; readonly txn: TextTxn }
  | ViewInput
  | { readonly expires: string }
);

type Output = Result | undefined;
type Observation = { readonly version: Version; readonly expiresAtMs?: number; readonly value?: string } | undefined;

const holds = ({ is }: TextCheck, slot: Slot | undefined): boolean =>
  typeof is === 'string' ? (slot === undefined) === (is === 'absent') : slot?.version === versionText(is);

/** The key after the write, or the reason for a rejection. */
const written = (write: TextWrite, slot: Slot | undefined, id: number): Slot | undefined | 'bounds' | 'absent' => {
  const ttl = write.ttlMs ? { expiresAtMs: undefined, ttlOf: id } : { expiresAtMs: 0, ttlOf: 0 };
  if (write.kind === 'put' && write.keepTtl && slot === undefined) return 'absent';
  if (write.kind === 'put') return { ...((write.keepTtl && slot) || ttl), value: write.value, version: undefined };
  if (write.kind === 'touch') return slot === undefined ? 'absent' : { ...slot, ...ttl };
  if (write.kind !== 'increment') return undefined;
  const sum = Number(slot?.value ?? 0) + write.by;
  return sum < (write.min ?? sum) ? 'bounds' : { ...(slot ?? ttl), value: `${sum}`, version: undefined };
};

/** The state with what a response has revealed about a key, or undefined if the two contradict each other. */
const observe = (state: State | undefined, key: string, seen: Observation): State | undefined => {
  const slot = state?.[key];
  if (slot === undefined || seen === undefined) return slot === seen ? state : undefined;
  const { value = slot.value, expiresAtMs = slot.expiresAtMs } = seen;
  const version = versionText(seen.version);
  const isExpiryRight = slot.expiresAtMs === undefined ? expiresAtMs !== 0 : expiresAtMs === slot.expiresAtMs;
  if (value !== slot.value || version !== (slot.version ?? version) || !isExpiryRight) return undefined;
  if (version === slot.version && expiresAtMs === slot.expiresAtMs) return state;
  return { ...state, [key]: { ...slot, version, expiresAtMs } };
};

const stepTxn = (state: State, txn: TextTxn, id: number, output: Result | typeof UNKNOWN): State | undefined => {
  const { checks = [], reads = [], writes = [] } = txn;
  const slots = writes.map((write) => written(write, state[write.key], id));
  const failedCheck = checks.findIndex((check) => !holds(check, state[check.key]));
  // The node checks the keys of these puts before it evaluates any write.
  const failedPut = writes.findIndex(({ kind }, at) => kind === 'put' && slots[at] === 'absent');
  const index = [failedCheck, failedPut].find((at) => at >= 0) ?? slots.findIndex((slot) => typeof slot === 'string');
  if (index >= 0) {
    if (output === UNKNOWN || output.kind === 'refused') return state;
    const [reason, { key }] = failedCheck >= 0 ? ['check', checks[index]!] : [slots[index], writes[index]!];
    if (output.kind !== 'rejected' || output.reason !== reason || output.index !== index) return undefined;
    return observe(state, key, output.current && { version: output.current });
  }
  const changes: Record<string, Slot | undefined> = {};
  for (const [at, { key }] of writes.entries()) changes[key] = slots[at] as Slot | undefined;
  if (output === UNKNOWN) return writes.length === 0 ? state : { ...state, ...changes };
  if (output.kind === 'page') {
    const valueAt = (key: string) => output.entries.find((entry) => entry.key === key)?.value;
    return reads.every((key) => state[key]?.value === valueAt(key)) ? state : undefined;
  }
  if (output.kind === 'value') return observe(state, reads[0]!, output);
  if (output.kind === 'absent') return observe(state, reads[0]!, undefined);
  if (output.kind !== 'committed' && output.kind !== 'written') return undefined;
  let next: State | undefined = state;
  if (output.kind === 'committed') for (const [at, key] of reads.entries()) next = observe(next, key, output.reads[at]);
  // A touch keeps the version, which a read of the same transaction may have just revealed.
  for (const { kind, key } of writes)
    if (kind === 'touch') changes[key] = { ...changes[key]!, version: next?.[key]?.version };
  if (writes.length > 0) next &&= { ...next, ...changes };
  for (const [at, { kind, key }] of writes.entries()) {
    const result = output.kind === 'committed' ? output.writes[at]! : { ...output, deleted: output.existed, value: 0 };
    if (kind !== 'delete')
      next = observe(next, key, { ...result, value: kind === 'increment' ? `${result.value}` : undefined! });
    else if (result.deleted !== (state[key] !== undefined)) return undefined;
  }
  return next;
};

const stepView = (state: State, { sees, txn }: ViewInput, id: number): State | undefined => {
  let next: State | undefined = state;
  for (const sight of sees) {
    if ('key' in sight) next = observe(next, sight.key, sight);
    else if (sight.keys.filter((key) => state[key] !== undefined).length !== sight.count) return undefined;
  }
  // The caller of a callback does not learn the versions of its writes.
  return next && stepTxn(next, txn, id, UNKNOWN);
};

/** A stall makes dozens of operations concurrent, and each one that is not known as a read doubles the search. */
const isRead = (input: Input, output: Output | typeof UNKNOWN): boolean => {
  if (!('txn' in input)) return false;
  const isRejected = output !== UNKNOWN && (output?.kind === 'rejected' || output?.kind === 'refused');
  return isRejected || (input.txn.writes ?? []).length === 0;
};

/** The highest log index in a response. An expiry has none, and is tried last. */
const orderHint = (_: Input, output: Output): number => {
  if (output?.kind === 'written') return output.version.index;
  if (output?.kind !== 'committed') return Number.MAX_SAFE_INTEGER;
  return Math.max(...[...output.reads, ...output.writes].map((seen) => seen?.version.index ?? 0));
};

const textOf = (state: State): string => {
  let text = '';
  for (const key of Object.keys(state).sort()) {
    const slot = state[key];
    if (slot !== undefined) text += `${key}\0${slot.value}\0${slot.version}\0${slot.expiresAtMs}\0${slot.ttlOf}\0`;
  }
  return text;
};

export const TXN_MODEL: SequentialModel<State, Input, Output> = {
  init: () => ({}),
  step: (state, input, output) => {
    if ('sees' in input) return stepView(state, input, input.id);
    if ('txn' in input) return stepTxn(state, input.txn, input.id, output!);
    return state[input.expires]?.ttlOf === input.id ? { ...state, [input.expires]: undefined } : state;
  },
  key: textOf,
  partition: ({ tag }) => tag,
  orderHint,
  isRead,
  readsRefineState: true,
};

/** The log indexes of different groups are unrelated, so their order can mislead the search. Then the returns guide it. */
export const checkHistory = (operations: readonly Operation<Input, Output>[]): Verdict<Input, Output> => {
  for (const model of [TXN_MODEL, { ...TXN_MODEL, orderHint: undefined }]) {
    const verdict = checkLinearizability(model, operations, { stepsMax: QUICK_STEPS_MAX });
    if (verdict.result !== 'undecided') return verdict;
  }
  return checkLinearizability(TXN_MODEL, operations);
};

export class TxnHistories {
  readonly #sim: Simulation;
  readonly #operations: Operation<Input, Output>[] = [];
  /** The version of each key that any caller has seen last. */
  readonly #versions = new Map<string, Version>();
  /** With views: when the replicas have really kept each key locked. */
  readonly #locks: { readonly keys: ReadonlySet<string>; readonly fromAt: number; untilAt: number }[] = [];
  #count = 0;
  #values = 0;
  #lastNs = 0;

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  /** Never the same twice, because the checker takes a call at the time of a return as concurrent with it. */
  readonly now = (): number => {
    this.#lastNs = Math.max(this.#lastNs + 1, Math.round(this.#sim.clock.monotonic() * 100) * 10_000);
    return this.#lastNs / 1e6;
  };

  /** The history that the next operation belongs to. */
  get current(): History {
    const number = Math.floor(this.#count / OPERATIONS_PER_HISTORY);
    const prefix = this.#sim.profile.has.views ? `${TXN_PREFIX}${number}:` : TXN_PREFIX;
    const tag = `${prefix}{history ${number}}`;
    return { tag, prefix, keys: spreadKeysOf(tag).sort() };
  }

  /** A history that the random workloads leave alone. */
  fresh(keysOf: (prefix: string) => string[]): History {
    const prefix = `${TXN_PREFIX}fresh ${++this.#count}:`;
    return { tag: prefix, prefix, keys: keysOf(prefix).sort() };
  }

  /** Adds a snapshot or a run of a callback. Later reads of a snapshot may still add to what it `sees`. */
  addView({ tag }: History, operation: Operation<ViewInput, undefined>): void {
    this.#operations.push({ ...operation, input: { tag, id: ++this.#count, ...operation.input } });
  }

  /** Sends a get, put, delete or transaction of a directed schedule. */
  send(caller: Caller, { tag }: History, request: Exclude<Request, { kind: 'scan' | 'batch' }>): Promise<Result> {
    const plain = request.kind === 'get' ? { reads: [request.key] } : { writes: [request as TextWrite] };
    const txn = request.kind === 'txn' ? request.txn : plain;
    return this.#send(caller, { tag, id: ++this.#count, request: request.kind, txn }, request);
  }

  onEntry({ prepared, timeMs }: Pick<ObservedEntry, 'prepared' | 'timeMs'>, resolved: Iterable<ObservedPart>): void {
    const { clock } = this.#sim;
    const fromAt = timeMs - clock.now() + clock.monotonic();
    for (const { keys } of prepared) this.#locks.push({ keys, fromAt, untilAt: Number.MAX_SAFE_INTEGER });
    for (const { keys } of resolved) this.#locks.findLast((lock) => lock.keys === keys)!.untilAt = clock.monotonic();
  }

  /** Sends one random request of the current history. */
  async step(caller: Caller, rng: Rng): Promise<void> {
    const id = ++this.#count;
    const { tag } = this.current;
    const spansGroups = this.#sim.profile.has.crossGroup;
    const keys = spansGroups ? rng.shuffle(spreadKeysOf(tag)) : rng.shuffle(KEY_NAMES).map((name) => tag + name);
    if (spansGroups && caller.kind !== 'sdk' && rng.chance(0.2)) return this.#scan(caller, rng, tag, id, keys[0]!);
    const { request, txn } = rng.chance(0.6) ? this.#txn(rng, tag, keys) : this.#plain(rng, caller, keys);
    const result = await this.#send(caller, { tag, id, request: request.kind, txn }, request);
    if (!spansGroups || result.kind !== 'committed' || result.writes.length === 0) return;
    // The participants may not have resolved yet.
    const { key } = rng.pick(txn.writes!);
    const roll = rng.int(100);
    if (roll < 45 && caller.kind !== 'sdk') return this.#scan(caller, rng, tag, id, key);
    const read = { reads: [key] };
    const next: Request = roll < 80 ? { kind: 'get', key, consistency: 'lease' } : { kind: 'txn', key, txn: read };
    await this.#send(caller, { tag, id, request: next.kind, txn: read }, next);
  }

  async #send(caller: Caller, input: Extract<Input, { txn: TextTxn }>, request: Request): Promise<Result> {
    const callAt = this.now();
    const result = await caller.send(request);
    const output = result.kind === 'unknown' ? UNKNOWN : result.kind === 'failed' ? FAILED : result;
    this.#operations.push({ process: caller.number, input, output, callAt, returnAt: this.now() });
    if (result.kind === 'value' || result.kind === 'written') this.#versions.set(request.key, result.version);
    if (result.kind !== 'committed') return result;
    for (const [at, { version }] of result.writes.entries()) this.#versions.set(input.txn.writes![at]!.key, version);
    return result;
  }

  /** A page of a hash tag is one read of its keys. Any other page is a separate read of each. */
  async #scan(caller: Caller, rng: Rng, tag: string, id: number, covered: string): Promise<void> {
    // Without its closing brace, a hash tag selects all groups.
    const prefix = covered.startsWith(tag) ? rng.pick([tag, tag.slice(0, -1)]) : untagged(tag);
    const keys = spreadKeysOf(tag).filter((key) => key.startsWith(prefix));
    await this.scan(caller, rng, { tag, prefix, keys }, id);
  }

  /** Reads the keys with one ordinary page. */
  async scan(caller: Caller, rng: Rng, { tag, prefix, keys }: History, id = ++this.#count): Promise<void> {
    const consistency = rng.pick(['lease', 'linearizable'] as const);
    const paging = { consistency, output: 'entries', reverse: rng.chance(0.5), limit: 200 } as const;
    const callAt = this.now();
    const output = await caller.send({ kind: 'scan', key: prefix, ...paging, token: new Uint8Array(0) });
    if (output.kind !== 'page' || output.nextToken.length > 0) return;
    this.#sim.count('scan in a history');
    for (const reads of prefix === tag ? [keys] : keys.map((key) => [key])) {
      const input = { tag, id, request: 'scan', txn: { reads } } as const;
      this.#operations.push({ process: caller.number, input, output, callAt, returnAt: this.now() });
    }
  }

  #txn(rng: Rng, tag: string, keys: readonly string[]): { request: Request; txn: TextTxn } {
    const some = (share: number): string[] => rng.shuffle(keys).filter(() => rng.chance(share));
    const check = (key: string): TextCheck => ({
      key,
      is: rng.pick(['absent', 'present', this.#versions.get(key) ?? 'absent', this.#versions.get(key) ?? 'absent']),
    });
    const write = (key: string): TextWrite => {
      const kind = rng.pick(['put', 'put', 'increment', 'increment', 'touch', 'delete'] as const);
      const keepTtl = this.#sim.transactions!.expiries.areInUse && rng.chance(0.3);
      if (kind === 'put') return { ...this.#put(rng, key), ...(keepTtl && { keepTtl, ttlMs: 0 }) };
      if (kind === 'increment') return { kind, key, by: rng.range(-2, 4), min: 0, ttlMs: ttlOf(rng) };
      return kind === 'touch' ? { kind, key, ttlMs: ttlOf(rng) } : { kind, key };
    };
    const writes = some(0.45).map(write);
    // A leader of a released build would create the key.
    const kept = this.#sim.shared.installed.size > 0 ? writes.filter((each) => each.keepTtl) : [];
    const checks = [...some(0.2).map(check), ...kept.map(({ key }) => ({ key, is: 'present' as const }))];
    const txn = { checks, reads: writes.length === 0 ? keys : some(0.5), writes };
    return { request: { kind: 'txn', key: tag, txn }, txn };
  }

  #plain(rng: Rng, caller: Caller, keys: readonly string[]): { request: Request; txn: TextTxn } {
    const key = keys[0]!;
    const kind = rng.pick(['get', 'get', 'put', 'cas', 'delete', 'batch'] as const);
    if (kind === 'get') {
      return { request: { kind, key, consistency: rng.pick(['lease', 'linearizable']) }, txn: { reads: [key] } };
    }
    if (kind === 'delete') return { request: { kind, key }, txn: { writes: [{ kind, key }] } };
    const put = this.#put(rng, key);
    if (kind === 'batch' && caller.kind !== 'sdk' && key.includes('{') && keys[1]!.includes('{')) {
      // The first put is overwritten within the batch.
      const puts = [this.#put(rng, key), this.#put(rng, keys[1]!), put];
      return { request: { kind, key, puts }, txn: { writes: puts.slice(1) } };
    }
    if (kind !== 'cas') return { request: put, txn: { writes: [put] } };
    const ifVersion = this.#versions.get(key);
    const request = { ...put, ...(ifVersion === undefined ? { ifAbsent: true } : { ifVersion }) };
    return { request, txn: { checks: [{ key, is: ifVersion ?? 'absent' }], writes: [put] } };
  }

  /** Values are numbers, so that any key can be incremented, and far apart, so that they stay distinct. */
  put(key: string, ttlMs = 0) {
    return { kind: 'put', key, value: `${++this.#values * 1000}`, ttlMs } as const;
  }

  #put(rng: Rng, key: string) {
    return this.put(key, ttlOf(rng));
  }

  /** The transactions that may have locked a key by then. A lock postpones its expiry, unless it fails. */
  #lockersOf(key: string, untilAt: number): Operation<Input, Output>[] {
    if (!this.#sim.profile.has.crossGroup) return [];
    return this.#operations.filter(({ input, output, callAt }) => {
      if (!('txn' in input) || output === FAILED || callAt > untilAt) return false;
      // The commit of a callback is a `txn` with a check for each get. Its ranges postpone nothing.
      const isCommit = input.request === 'transact' && input.txn.writes !== undefined;
      if (input.request !== 'txn' && !isCommit) return false;
      if (input.checked?.includes(key)) return true;
      const { checks = [], reads = [], writes = [] } = input.txn;
      return reads.includes(key) || [...checks, ...writes].some((named) => named.key === key);
    });
  }

  /**
   * The latest time at which a key expires for snapshots. They do not wait for a lock, so even an aborted part
   * postpones the expiry until its resolve. A key may also outlast a snapshot that is being opened when it becomes due.
   */
  #postponed(key: string, dueAt: number, toleranceMs: number): number {
    const locks = this.#locks.filter(({ keys, fromAt }) => keys.has(key) && fromAt <= dueAt + toleranceMs);
    const freeAt = Math.max(dueAt, ...locks.map(({ untilAt }) => untilAt + toleranceMs));
    const opening = this.#operations.filter(
      ({ input, callAt }) => 'sees' in input && input.request === 'snapshot' && callAt <= freeAt,
    );
    return Math.max(freeAt, ...opening.map(({ returnAt }) => returnAt!));
  }

  /**
   * @param only default: all histories
   * @throws Error that explains why a history has no serial order
   */
  check(only?: History): void {
    const operations = this.#operations.filter(({ input }) => only === undefined || input.tag === only.tag);
    const toleranceMs = this.#sim.shared.clocks.ms + ROUNDING_MS;
    // An expiry is an operation too. It happens one TTL after its write, within the differences between the clocks.
    const expiries = operations.flatMap(({ input, output, callAt, returnAt }): Operation<Input, Output>[] => {
      if (!('txn' in input) || output === FAILED) return [];
      if (isRead(input, output)) return [];
      const expiring = input.txn.writes?.filter(({ ttlMs }) => ttlMs) ?? [];
      return expiring.map(({ key, ttlMs }) => {
        const dueAt = returnAt! + ttlMs! + toleranceMs;
        const lockers = this.#lockersOf(key, dueAt + toleranceMs);
        const isOpen = output === UNKNOWN || lockers.some((locker) => locker.output === UNKNOWN);
        return {
          process: 0,
          input: { tag: input.tag, id: input.id, expires: key },
          output: isOpen ? UNKNOWN : undefined,
          callAt: Math.max(callAt, callAt + ttlMs! - toleranceMs),
          returnAt: Math.max(this.#postponed(key, dueAt, toleranceMs), ...lockers.map((locker) => locker.returnAt!)),
        };
      });
    });
    const verdict = checkHistory([...operations, ...expiries]);
    if (verdict.result === 'not-linearizable') throw new Error(`Not strictly serializable: ${verdict.violation.text}`);
    if (verdict.result === 'undecided') throw new Error(`The history of ${verdict.partition} could not be checked`);
  }
}

/** Most TTLs end within their history. */
export const ttlOf = (rng: Rng): number => (rng.chance(0.3) ? rng.range(10, 400) : 0);
