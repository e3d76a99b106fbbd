// A caller of the world: what it wants, what it has seen, and what that must not be.
import { FAILED, type Operation, type RegisterInput, type RegisterOutput, type Rng, UNKNOWN } from 'nori-testkit';
import { CLIENTS_PER_SHARD_MAX } from '../../src/domain/dedup/client-outcomes.js';
import {
  type Answer,
  type Asker,
  PATIENCE_MS,
  PlainAsker,
  type PutConditions,
  sdkAsker,
  type Version,
  type Wish,
} from './askers.js';
import { wrongKey } from './story.js';
import type { Process } from './virtual-net.js';
import type { Surroundings } from './world-node.js';

const PADDING_MAX = 16 * 1024;
const LARGE_SHARE = 0.04;
/** With its label, a value stays within the limit of 1 MiB. */
const LARGE_PADDING_MAX = 1024 * 1024 - 32;
const LABEL_LENGTH_MAX = 16;
/** How much longer than its TTL a caller waits for a lock, because clocks differ. */
const LOCK_WAIT_MS_MAX = 2000;
const INSIST_ATTEMPTS = 10;
/** The results that each request may have, beside `failed` and `unknown`. */
const RESULTS: Readonly<Record<Wish['kind'], readonly Answer['kind'][]>> = {
  get: ['value', 'absent'],
  put: ['written', 'refused'],
  delete: ['written'],
  batch: ['written'],
  scan: ['page'],
};
/** A clock that shows whole milliseconds says so much less than it is. */
const CLOCK_STEP_MS = 1;

export type WorldOperation = Operation<RegisterInput, RegisterOutput>;

/** `sdk`: norikv-client; `plain`: single calls to leaders; `anybody`: single calls to whichever node. */
export type Manners = 'sdk' | 'plain' | 'anybody';

export class Caller {
  readonly name: string;
  readonly history: WorldOperation[] = [];
  readonly #number: number;
  readonly #all: Surroundings;
  readonly #rng: Rng;
  readonly #process: Process;
  readonly #manners: Manners;
  #asker: Asker;
  readonly #known = new Map<string, { readonly value: string; readonly version: Version } | undefined>();
  #values = 0;

  constructor(number: number, manners: Manners, all: Surroundings, rng: Rng) {
    this.name = `c${number}`;
    this.#number = number;
    this.#manners = manners;
    this.#all = all;
    this.#rng = rng;
    this.#process = { name: this.name, run: (fn) => fn(), hasEnded: false, isClient: true };
    this.#asker = new PlainAsker(all, this.#process, rng, manners === 'anybody');
  }

  /** Once there is a cluster. */
  async connect(): Promise<void> {
    if (this.#manners === 'sdk') this.#asker = await sdkAsker(this.#all, this.#process);
  }

  close(): void {
    this.#asker.close();
  }

  /** @returns what the key holds; undefined: it could not be read */
  async get(key: string, consistency: 'lease' | 'linearizable' = 'lease'): Promise<string | null | undefined> {
    const callAt = this.nowMs();
    const answer = await this.ask({ kind: 'get', key, consistency });
    if (answer.kind === 'value') {
      this.#known.set(key, answer);
      this.#checkVersion(key, answer.value, answer.version);
      this.#record({ f: 'get', key }, answer.value, callAt);
      return answer.value;
    }
    if (answer.kind === 'absent') {
      this.#known.set(key, undefined);
      this.#record({ f: 'get', key }, undefined, callAt);
      return null;
    }
    this.#record({ f: 'get', key }, FAILED, callAt);
    return undefined;
  }

  /** Adds a read that was part of a scan to the history. */
  recordRead(key: string, value: string | undefined, callAt: number, returnAt: number): void {
    this.history.push({ process: this.#number, input: { f: 'get', key }, output: value, callAt, returnAt });
  }

  /** Sends the next call for `key` through this node. */
  prefer(key: string, nodeId: string): void {
    if (this.#asker instanceof PlainAsker) this.#asker.prefer(key, nodeId);
  }

  /** Values are unique, so the write of one and all reads of it must report the same version. */
  #checkVersion(key: string, value: string, { term, index }: Version): void {
    const label = value.slice(0, LABEL_LENGTH_MAX);
    const version = `${term}.${index}`;
    const known = this.#all.versions.get(label) ?? version;
    if (known !== version) throw wrongKey(key, `${key} = ${label} was reported as version ${known} and as ${version}`);
    this.#all.versions.set(label, version);
  }

  async put(key: string): Promise<void> {
    const value = this.#freshValue();
    await this.#write({ f: 'put', key, value }, {}, value);
  }

  async delete(key: string): Promise<void> {
    await this.#write({ f: 'delete', key }, {}, undefined);
  }

  /** Writes if the key is as this caller has last seen it. */
  async compareAndSet(key: string): Promise<void> {
    if (!this.#known.has(key)) await this.get(key);
    const known = this.#known.get(key);
    const value = this.#freshValue();
    const condition = known === undefined ? { ifAbsent: true } : { ifVersion: known.version };
    await this.#write({ f: 'cas', key, expected: known?.value, value }, condition, value);
  }

  /** Writes a key with a TTL and polls it. @throws Error if it expires early, reappears or blocks a later write */
  async burn(key: string, isOver: () => boolean): Promise<void> {
    const ttlMs = this.#rng.range(100, 8000);
    const value = `${ttlMs}`;
    const expiresMs = this.#all.clock.monotonic() + ttlMs - CLOCK_STEP_MS;
    const lit = await this.ask({ kind: 'put', key, value, ttlMs });
    if (lit.kind !== 'written') return;
    let isGone = false;
    for (let look = 0; look < 12 && !isOver(); look++) {
      await this.#pause((this.#rng.next() * ttlMs) / 2);
      const answer = await this.ask({ kind: 'get', key, consistency: 'lease' });
      if (answer.kind === 'value' && isGone) throw new Error(`${key} had expired, and is back`);
      isGone ||= answer.kind === 'absent';
      if (isGone) this.#checkNotEarly(key, expiresMs);
    }
    if (!isGone) return;
    const again = await this.ask({ kind: 'put', key, value, ifAbsent: true });
    if (again.kind === 'refused') throw new Error(`${key} had expired, and nothing can take its place`);
  }

  /** Writes a key that expires, and reads it just before it may be gone. @throws Error if it is gone early */
  async awaitExpiry(key: string, ttlMs: number): Promise<void> {
    const { clock, clocks } = this.#all;
    const expiresMs = clock.monotonic() + ttlMs - CLOCK_STEP_MS;
    if ((await this.ask({ kind: 'put', key, value: '', ttlMs })).kind !== 'written') return;
    await this.#pause(expiresMs - clocks.ms - 200 - clock.monotonic());
    if ((await this.ask({ kind: 'get', key, consistency: 'lease' })).kind === 'absent')
      this.#checkNotEarly(key, expiresMs);
  }

  #checkNotEarly(key: string, expiresMs: number): void {
    const earlyMs = expiresMs - this.#all.clock.monotonic();
    if (earlyMs > this.#all.clocks.ms) throw new Error(`${key} expired at least ${Math.round(earlyMs)} ms early`);
  }

  /** Takes a lock that expires, and when it must have expired takes it again. @throws Error if that is refused */
  async lock(key: string): Promise<void> {
    const { clock, clocks } = this.#all;
    const ttlMs = this.#rng.range(50, 1000);
    const wish = { kind: 'put', key, value: '', ttlMs, ifAbsent: true } as const;
    const taken = await this.ask(wish);
    const expiresMs = clock.monotonic() + ttlMs + CLOCK_STEP_MS;
    if (taken.kind !== 'written') return;
    await this.#pause(ttlMs + Math.min(clocks.ms, LOCK_WAIT_MS_MAX) + this.#rng.range(2, 50));
    const againMs = clock.monotonic();
    const again = await this.ask(wish);
    if (again.kind === 'refused' && againMs > expiresMs + clocks.ms) {
      throw new Error(`${key} has expired by all clocks, and is still in the way`);
    }
  }

  /** So many clients write one key each that a shard cannot remember them all. Nobody reads these keys. */
  async bringCrowd(prefix: string): Promise<void> {
    // Beside its own calls.
    const crowd = new PlainAsker(this.#all, this.#process, this.#rng.fork(), false);
    await crowd.crowd(Array.from({ length: CLIENTS_PER_SHARD_MAX }, (_, i) => `${prefix} ${i % 100}`));
  }

  /** Most are small; some fill memtables and logs. */
  #freshValue(): string {
    const isLarge = this.#all.profile.hasLargeValues === true && this.#rng.chance(LARGE_SHARE);
    const isPadded = this.#all.profile.scenario === undefined && this.#rng.chance(0.2);
    const padding = isLarge ? this.#rng.int(LARGE_PADDING_MAX) : isPadded ? this.#rng.int(PADDING_MAX) : 0;
    return `${this.name}.${++this.#values}${'.'.repeat(padding)}`;
  }

  /** Some callers give up soon, and what they asked for is done all the same, or is not. Others take any answer for the last one. */
  async ask(wish: Wish): Promise<Answer> {
    const ms = this.#rng.chance(0.2) ? this.#rng.range(500, 2000) : PATIENCE_MS;
    const answer = await this.#asker.ask(wish, { ms, asksOnce: this.#rng.chance(0.2) });
    const { kind } = answer;
    if (kind === 'failed' || kind === 'unknown' || RESULTS[wish.kind].includes(kind)) return answer;
    throw wrongKey(wish.key, `A ${wish.kind} of ${wish.key} got the response to another request: ${kind}`);
  }

  /** For a cluster without faults. @throws Error when the request keeps failing */
  async insist(wish: Wish): Promise<Answer> {
    for (let attempt = 0; attempt < INSIST_ATTEMPTS; attempt++) {
      const answer = await this.#asker.ask(wish, { ms: PATIENCE_MS, asksOnce: false });
      if (answer.kind !== 'failed' && answer.kind !== 'unknown') return answer;
    }
    throw new Error(`A ${wish.kind} of ${wish.key} keeps failing in a healthy cluster`);
  }

  async #write(input: RegisterInput, condition: PutConditions, value: string | undefined): Promise<void> {
    const { key } = input;
    const callAt = this.nowMs();
    const wish =
      value === undefined ? ({ kind: 'delete', key } as const) : ({ kind: 'put', key, value, ...condition } as const);
    const answer = await this.ask(wish);
    if (answer.kind === 'written') {
      this.#known.set(key, value === undefined ? undefined : { value, version: answer.version });
      this.#record(input, input.f === 'delete' ? answer.existed : input.f === 'cas' ? true : undefined, callAt);
      if (value !== undefined) this.#checkVersion(key, value, answer.version);
      return;
    }
    this.#known.delete(key);
    this.#record(input, outputOf(answer), callAt);
  }

  /** For people to read: what happened in this order has it still, or the same time. */
  nowMs(): number {
    return Math.round(this.#all.clock.monotonic() * 100) / 100;
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.#all.clock.setTimer(ms, resolve));
  }

  #record(input: RegisterInput, output: WorldOperation['output'], callAt: number): void {
    this.history.push({ process: this.#number, input, output, callAt, returnAt: this.nowMs() });
  }
}

const outputOf = ({ kind }: Answer): WorldOperation['output'] =>
  kind === 'refused' ? false : kind === 'unknown' ? UNKNOWN : FAILED;
