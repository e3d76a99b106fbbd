// Short histories of transactions and plain operations on a few keys, checked for strict serializability. The model
// holds all keys of a history together, and shares no code with the server.
import { checkLinearizability, FAILED, type Operation, type Rng, type SequentialModel, UNKNOWN } from 'nori-testkit';
import type { Caller } from './caller.js';
import type { Request, Result, Version } from './requesters.js';
import type { Simulation } from './simulation.js';
import { type TextCheck, type TextTxn, type TextWrite, TXN_PREFIX, versionText } from './txn-requests.js';

const OPERATIONS_PER_HISTORY = 30;
const KEY_NAMES = ['a', 'b', 'c'];
/** In a profile that spans groups: two keys with the history's hash tag, and two without. */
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

/** A request as the equivalent transaction, or the moment at which the TTL that operation `id` gave to a key ends. */
type Input = { readonly tag: string; readonly id: number } & (
  | { readonly request: Request['kind']; readonly txn: TextTxn }
  | { readonly expires: string }
);

type Output = Result | undefined;
type Observation = { readonly version: Version; readonly expiresAtMs?: number; readonly value?: string } | undefined;

const holds = ({ is }: TextCheck, slot: Slot | undefined): boolean =>
  typeof is === 'string' ? (slot === undefined) === (is === 'absent') : slot?.version === versionText(is);

/** The key after the write, or the reason for a rejection. */
const written = (write: TextWrite, slot: Slot | undefined, id: number): Slot | undefined | 'bounds' | 'absent' => {
  const ttl = write.ttlMs ? { expiresAtMs: undefined, ttlOf: id } : { expiresAtMs: 0, ttlOf: 0 };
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
  return { ...state, [key]: { ...slot, version, expiresAtMs } };
};

const stepTxn = (state: State, txn: TextTxn, id: number, output: Result | typeof UNKNOWN): State | undefined => {
  const { checks = [], reads = [], writes = [] } = txn;
  const slots = writes.map((write) => written(write, state[write.key], id));
  const failedCheck = checks.findIndex((check) => !holds(check, state[check.key]));
  const index = failedCheck >= 0 ? failedCheck : slots.findIndex((slot) => typeof slot === 'string');
  if (index >= 0) {
    if (output === UNKNOWN || output.kind === 'refused') return state;
    const [reason, { key }] = failedCheck >= 0 ? ['check', checks[index]!] : [slots[index], writes[index]!];
    if (output.kind !== 'rejected' || output.reason !== reason || output.index !== index) return undefined;
    return observe(state, key, output.current && { version: output.current });
  }
  const changes = Object.fromEntries(writes.map(({ key }, at) => [key, slots[at] as Slot | undefined]));
  if (output === UNKNOWN) return { ...state, ...changes };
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
  next &&= { ...next, ...changes };
  for (const [at, { kind, key }] of writes.entries()) {
    const result = output.kind === 'committed' ? output.writes[at]! : { ...output, deleted: output.existed, value: 0 };
    if (kind !== 'delete')
      next = observe(next, key, { ...result, value: kind === 'increment' ? `${result.value}` : undefined! });
    else if (result.deleted !== (state[key] !== undefined)) return undefined;
  }
  return next;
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

export const TXN_MODEL: SequentialModel<State, Input, Output> = {
  init: () => ({}),
  step: (state, input, output) => {
    if ('txn' in input) return stepTxn(state, input.txn, input.id, output!);
    return state[input.expires]?.ttlOf === input.id ? { ...state, [input.expires]: undefined } : state;
  },
  key: (state) => JSON.stringify(state, [...Object.keys(state).sort(), 'value', 'version', 'expiresAtMs', 'ttlOf']),
  partition: ({ tag }) => tag,
  orderHint,
  isRead,
  readsRefineState: true,
};

export class TxnHistories {
  readonly #sim: Simulation;
  readonly #operations: Operation<Input, Output>[] = [];
  /** The version of each key that any caller has seen last. */
  readonly #versions = new Map<string, Version>();
  #count = 0;
  #values = 0;

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  /** Sends one random request of the current history. */
  async step(caller: Caller, rng: Rng): Promise<void> {
    const id = ++this.#count;
    const tag = `${TXN_PREFIX}{history ${Math.floor(id / OPERATIONS_PER_HISTORY)}}`;
    const { spansGroups } = this.#sim.profile;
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
    const callAt = caller.nowMs();
    const result = await caller.send(request);
    const output = result.kind === 'unknown' ? UNKNOWN : result.kind === 'failed' ? FAILED : result;
    this.#operations.push({ process: caller.number, input, output, callAt, returnAt: caller.nowMs() });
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
    const consistency = rng.pick(['lease', 'linearizable'] as const);
    const paging = { consistency, output: 'entries', reverse: rng.chance(0.5), limit: 200 } as const;
    const callAt = caller.nowMs();
    const output = await caller.send({ kind: 'scan', key: prefix, ...paging, token: new Uint8Array(0) });
    if (output.kind !== 'page' || output.nextToken.length > 0) return;
    this.#sim.count('scan in a history');
    for (const reads of prefix === tag ? [keys] : keys.map((key) => [key])) {
      const input = { tag, id, request: 'scan', txn: { reads } } as const;
      this.#operations.push({ process: caller.number, input, output, callAt, returnAt: caller.nowMs() });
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
    const txn = { checks: some(0.2).map(check), reads: writes.length === 0 ? keys : some(0.5), writes };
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
  #put(rng: Rng, key: string) {
    return { kind: 'put', key, value: `${++this.#values * 1000}`, ttlMs: ttlOf(rng) } as const;
  }

  /** The transactions that may have locked a key by then. A lock postpones its expiry. */
  #holdersOf(key: string, untilAt: number): Operation<Input, Output>[] {
    if (!this.#sim.profile.spansGroups) return [];
    return this.#operations.filter(({ input, callAt }) => {
      if (!('txn' in input) || input.request !== 'txn' || callAt > untilAt) return false;
      const { checks = [], reads = [], writes = [] } = input.txn;
      return reads.includes(key) || [...checks, ...writes].some((named) => named.key === key);
    });
  }

  /** @throws Error that explains why a history has no serial order */
  check(): void {
    const toleranceMs = this.#sim.shared.clocks.ms + ROUNDING_MS;
    // An expiry is an operation too. It happens one TTL after its write, within the differences between the clocks.
    const expiries = this.#operations.flatMap(({ input, output, callAt, returnAt }): Operation<Input, Output>[] => {
      if (!('txn' in input) || output === FAILED) return [];
      if (output !== UNKNOWN && output?.kind !== 'committed' && output?.kind !== 'written') return [];
      const expiring = input.txn.writes?.filter(({ ttlMs }) => ttlMs) ?? [];
      return expiring.map(({ key, ttlMs }) => {
        const dueAt = returnAt! + ttlMs! + toleranceMs;
        const holders = this.#holdersOf(key, dueAt + toleranceMs);
        const isOpen = output === UNKNOWN || holders.some((holder) => typeof holder.output === 'symbol');
        return {
          process: 0,
          input: { tag: input.tag, id: input.id, expires: key },
          output: isOpen ? UNKNOWN : undefined,
          callAt: Math.max(callAt, callAt + ttlMs! - toleranceMs),
          returnAt: Math.max(dueAt, ...holders.map((holder) => holder.returnAt!)),
        };
      });
    });
    const verdict = checkLinearizability(TXN_MODEL, [...this.#operations, ...expiries]);
    if (verdict.result === 'not-linearizable') throw new Error(`Not strictly serializable: ${verdict.violation.text}`);
    if (verdict.result === 'undecided') throw new Error(`The history of ${verdict.partition} could not be checked`);
  }
}

/** Most TTLs end within their history. */
const ttlOf = (rng: Rng): number => (rng.chance(0.3) ? rng.range(10, 400) : 0);
