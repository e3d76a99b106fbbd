// A simulated client: issues operations, records its history, and checks versions and expiry.

import type { Process } from 'nori-testkit';
import { FAILED, type Operation, type RegisterInput, type RegisterOutput, type Rng, UNKNOWN } from 'nori-testkit';
import type { NoriClient } from '../../../../norikv-client/src/index.js';
import type { GroupId } from '../../../src/domain/cluster/groups.js';
import { CLIENTS_PER_SHARD_MAX } from '../../../src/domain/dedup/dedup-table.js';
import type { SharedState } from '../cluster/simulated-node.js';
import { keyViolation } from '../runner/event-log.js';
import {
  PlainRequester,
  type PutConditions,
  type Request,
  type Requester,
  type Result,
  sdkRequester,
  TIMEOUT_MS,
  type Version,
} from './requesters.js';
import type { WatchRequest, WatchStream } from './watch-streams.js';

const LARGE_SHARE = 0.04;
/** With its label, a value stays within the limit of 1 MiB. */
const LARGE_PADDING_MAX = 1024 * 1024 - 32;
const LABEL_LENGTH_MAX = 16;
/** How much longer than its TTL a caller waits for a lock, because clocks differ. */
const LOCK_WAIT_MS_MAX = 2000;
const ATTEMPTS_MAX = 10;
/** The results that each request may have, beside `failed` and `unknown`. */
const RESULTS: Readonly<Record<Request['kind'], readonly Result['kind'][]>> = {
  get: ['value', 'absent'],
  put: ['written', 'refused'],
  delete: ['written'],
  batch: ['written'],
  scan: ['page'],
  txn: ['committed', 'rejected'],
};
/** A clock truncates to whole milliseconds, so it may read this much too early. */
const CLOCK_STEP_MS = 1;

export type HistoryOperation = Operation<RegisterInput, RegisterOutput>;

/** Whether a key is written only by single puts and deletes, and does not expire within a run. */
export const isRecorded = (key: string): boolean => /^\{(s|chain )\d+\}( fresh \d+|\d*)$/.test(key);

/** A put or delete, whatever its outcome. */
export interface RecordedWrite {
  readonly key: string;
  readonly group: GroupId;
  /** Undefined for a delete. */
  readonly value: string | undefined;
  readonly hasTtl: boolean;
  readonly callAt: number;
  readonly returnAt: number;
  /** Set if it was acknowledged. */
  readonly version: Version | undefined;
  /** It was not acknowledged, but may have been applied. */
  readonly isUnknown: boolean;
}

/** `sdk`: norikv-client; `plain`: single calls to the leader; `forwarded`: single calls to any node. */
export type CallerKind = 'sdk' | 'plain' | 'forwarded';

export class Caller {
  readonly name: string;
  readonly history: HistoryOperation[] = [];
  readonly number: number;
  readonly kind: CallerKind;
  readonly #shared: SharedState;
  readonly #rng: Rng;
  readonly #process: Process;
  #requester: Requester;
  readonly #known = new Map<string, { readonly value: string; readonly version: Version } | undefined>();
  #values = 0;

  constructor(number: number, kind: CallerKind, shared: SharedState, rng: Rng) {
    this.name = `c${number}`;
    this.number = number;
    this.kind = kind;
    this.#shared = shared;
    this.#rng = rng;
    this.#process = { name: this.name, run: (fn) => fn(), hasEnded: false, isClient: true };
    this.#requester = new PlainRequester(shared, this.#process, rng, kind === 'forwarded');
  }

  /** Call it once the cluster serves. */
  async connect(): Promise<void> {
    if (this.kind === 'sdk') this.#requester = await sdkRequester(this.#shared, this.#process);
  }

  /** Undefined for a caller without an SDK. */
  get client(): NoriClient | undefined {
    return this.#requester.client;
  }

  close(): void {
    this.#requester.close();
  }

  /** @returns the value; null if the key is absent; undefined if the read failed */
  async get(key: string, consistency: 'lease' | 'linearizable' = 'lease'): Promise<string | null | undefined> {
    const callAt = this.nowMs();
    const result = await this.send({ kind: 'get', key, consistency });
    if (result.kind === 'value') {
      this.#known.set(key, result);
      this.#checkVersion(key, result.value, result.version);
      this.#record({ f: 'get', key }, result.value, callAt);
      return result.value;
    }
    if (result.kind === 'absent') {
      this.#known.set(key, undefined);
      this.#record({ f: 'get', key }, undefined, callAt);
      return null;
    }
    this.#record({ f: 'get', key }, FAILED, callAt);
    return undefined;
  }

  /** Adds a read that was part of a scan to the history. */
  recordRead(key: string, value: string | undefined, callAt: number, returnAt: number): void {
    this.history.push({ process: this.number, input: { f: 'get', key }, output: value, callAt, returnAt });
  }

  /** Adds a key that a scan saw without its value. For the checker, that equals a refused put with `ifAbsent`. */
  recordPresence(key: string, callAt: number, returnAt: number): void {
    const input = { f: 'cas', key, expected: undefined, value: '(a scan without values)' } as const;
    this.history.push({ process: this.number, input, output: false, callAt, returnAt });
  }

  /** Sends the next call for `key` through this node. */
  prefer(key: string, nodeId: string): void {
    if (this.#requester instanceof PlainRequester) this.#requester.prefer(key, nodeId);
  }

  /** Values are unique, so the write of one and all reads of it must report the same version. */
  #checkVersion(key: string, value: string, { term, index }: Version): void {
    const label = value.slice(0, LABEL_LENGTH_MAX);
    const version = `${term}.${index}`;
    const known = this.#shared.versions.get(label) ?? version;
    if (known !== version)
      throw keyViolation(key, `${key} = ${label} was reported as version ${known} and as ${version}`);
    this.#shared.versions.set(label, version);
  }

  async put(key: string): Promise<void> {
    const value = this.#freshValue();
    await this.#write({ f: 'put', key, value }, {}, value);
  }

  async delete(key: string): Promise<void> {
    await this.#write({ f: 'delete', key }, {}, undefined);
  }

  /** Writes on condition that the key is unchanged since this caller last saw it. */
  async compareAndSet(key: string): Promise<void> {
    if (!this.#known.has(key)) await this.get(key);
    const known = this.#known.get(key);
    const value = this.#freshValue();
    const condition = known === undefined ? { ifAbsent: true } : { ifVersion: known.version };
    await this.#write({ f: 'cas', key, expected: known?.value, value }, condition, value);
  }

  /** Writes a key with a TTL and polls it. @throws Error if it expires early, reappears or blocks a later write */
  async checkExpiry(key: string, isOver: () => boolean): Promise<void> {
    const ttlMs = this.#rng.range(100, 8000);
    const value = `${ttlMs}`;
    const expiresMs = this.#shared.clock.monotonic() + ttlMs - CLOCK_STEP_MS;
    const written = await this.send({ kind: 'put', key, value, ttlMs });
    if (written.kind !== 'written') return;
    let isGone = false;
    for (let poll = 0; poll < 12 && !isOver(); poll++) {
      await this.#pause((this.#rng.next() * ttlMs) / 2);
      const result = await this.send({ kind: 'get', key, consistency: 'lease' });
      if (result.kind === 'value' && isGone) throw new Error(`${key} reappeared after it had expired`);
      isGone ||= result.kind === 'absent';
      if (isGone) this.#checkNotEarly(key, expiresMs);
    }
    if (!isGone) return;
    const again = await this.send({ kind: 'put', key, value, ifAbsent: true });
    if (again.kind === 'refused') throw new Error(`${key} has expired but still blocks a put with ifAbsent`);
  }

  /** Writes a key that expires, and reads it just before it may be gone. @throws Error if it is gone early */
  async awaitExpiry(key: string, ttlMs: number): Promise<void> {
    const { clock, clocks } = this.#shared;
    const expiresMs = clock.monotonic() + ttlMs - CLOCK_STEP_MS;
    if ((await this.send({ kind: 'put', key, value: '', ttlMs })).kind !== 'written') return;
    await this.#pause(expiresMs - clocks.ms - 200 - clock.monotonic());
    if ((await this.send({ kind: 'get', key, consistency: 'lease' })).kind === 'absent')
      this.#checkNotEarly(key, expiresMs);
  }

  #checkNotEarly(key: string, expiresMs: number): void {
    const earlyMs = expiresMs - this.#shared.clock.monotonic();
    if (earlyMs > this.#shared.clocks.ms) throw new Error(`${key} expired at least ${Math.round(earlyMs)} ms early`);
  }

  /** Takes a lock with a TTL, and takes it again after it must have expired. @throws Error if that is refused */
  async lock(key: string): Promise<void> {
    const { clock, clocks } = this.#shared;
    const ttlMs = this.#rng.range(50, 1000);
    const request = { kind: 'put', key, value: '', ttlMs, ifAbsent: true } as const;
    const taken = await this.send(request);
    const expiresMs = clock.monotonic() + ttlMs + CLOCK_STEP_MS;
    if (taken.kind !== 'written') return;
    await this.#pause(ttlMs + Math.min(clocks.ms, LOCK_WAIT_MS_MAX) + this.#rng.range(2, 50));
    const againMs = clock.monotonic();
    const again = await this.send(request);
    if (again.kind === 'refused' && againMs > expiresMs + clocks.ms) {
      throw new Error(`${key} has expired by all clocks but still blocks a put with ifAbsent`);
    }
  }

  /** Writes from enough new client sessions to evict all others from the shard's deduplication table. */
  async evictSessions(prefix: string): Promise<void> {
    // A separate requester leaves this caller's own session untouched.
    const flood = new PlainRequester(this.#shared, this.#process, this.#rng.fork(), false);
    await flood.flood(Array.from({ length: CLIENTS_PER_SHARD_MAX }, (_, i) => `${prefix} ${i % 100}`));
  }

  /** Most values are small. Some are padded, to fill memtables and logs. */
  #freshValue(): string {
    const { has, paddingMax } = this.#shared.profile;
    const isLarge = has.largeValues && this.#rng.chance(LARGE_SHARE);
    const padding = this.#rng.int(isLarge ? LARGE_PADDING_MAX : this.#rng.chance(0.2) ? paddingMax : 1);
    return `${this.name}.${++this.#values}${'.'.repeat(padding)}`;
  }

  /** Some requests get a short timeout, which leaves their outcome unknown, and some are not retried. */
  async send(given: Request): Promise<Result> {
    const isUnsafe = this.#shared.profile.has.stoppedClocks && 'consistency' in given && given.consistency === 'lease';
    const request: Request = isUnsafe ? { ...given, consistency: 'linearizable' } : given;
    const ms = this.#rng.chance(0.2) ? this.#rng.range(500, 2000) : TIMEOUT_MS;
    const callAt = this.nowMs();
    const result = await this.#requester.send(request, { ms, noRetries: this.#rng.chance(0.2) });
    this.#recordWrite(request, result, callAt);
    const { kind } = result;
    if (kind === 'failed' || kind === 'unknown' || RESULTS[request.kind].includes(kind)) return result;
    throw keyViolation(request.key, `A ${request.kind} of ${request.key} got the response to another request: ${kind}`);
  }

  /** Retries the last request of a caller without an SDK, although it has a result. */
  repeat(): Promise<Result> {
    return (this.#requester as PlainRequester).repeat();
  }

  watch(request: WatchRequest): WatchStream {
    return this.#requester.watch(request);
  }

  #recordWrite(request: Request, result: Result, callAt: number): void {
    const { key, kind } = request;
    if ((kind !== 'put' && kind !== 'delete') || !isRecorded(key)) return;
    this.#shared.writes.push({
      key,
      group: this.#shared.router.groupOf(new TextEncoder().encode(key)),
      value: request.kind === 'put' ? request.value : undefined,
      hasTtl: request.kind === 'put' && (request.ttlMs ?? 0) > 0,
      callAt,
      returnAt: this.nowMs(),
      version: result.kind === 'written' ? result.version : undefined,
      isUnknown: result.kind === 'unknown',
    });
  }

  /** For a cluster without faults. @throws Error when the request keeps failing */
  async sendUntilDone(request: Request): Promise<Result> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const callAt = this.nowMs();
      const result = await this.#requester.send(request, { ms: TIMEOUT_MS, noRetries: false });
      this.#recordWrite(request, result, callAt);
      if (result.kind !== 'failed' && result.kind !== 'unknown') return result;
    }
    throw new Error(`A ${request.kind} of ${request.key} keeps failing in a healthy cluster`);
  }

  async #write(input: RegisterInput, condition: PutConditions, value: string | undefined): Promise<void> {
    const { key } = input;
    const callAt = this.nowMs();
    const request =
      value === undefined ? ({ kind: 'delete', key } as const) : ({ kind: 'put', key, value, ...condition } as const);
    const result = await this.send(request);
    if (result.kind === 'written') {
      this.#known.set(key, value === undefined ? undefined : { value, version: result.version });
      this.#record(input, input.f === 'delete' ? result.existed : input.f === 'cas' ? true : undefined, callAt);
      if (value !== undefined) this.#checkVersion(key, value, result.version);
      return;
    }
    this.#known.delete(key);
    this.#record(input, outputOf(result), callAt);
  }

  /** Rounded for readability. Rounding never reverses the order of two events. */
  nowMs(): number {
    return Math.round(this.#shared.clock.monotonic() * 100) / 100;
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.#shared.clock.setTimer(ms, resolve));
  }

  #record(input: RegisterInput, output: HistoryOperation['output'], callAt: number): void {
    this.history.push({ process: this.number, input, output, callAt, returnAt: this.nowMs() });
  }
}

const outputOf = ({ kind }: Result): HistoryOperation['output'] =>
  kind === 'refused' ? false : kind === 'unknown' ? UNKNOWN : FAILED;
