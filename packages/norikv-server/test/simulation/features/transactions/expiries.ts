// Keys with short TTLs, and the checks of their expiry that need no watcher.

import type { Rng } from 'nori-testkit';
import type { KeyRow } from '../../../../src/backup/key-row.js';
import { JUMP_LASTS_MS } from '../../../../src/core/time/own-clock.js';
import type { Caller } from '../../clients/caller.js';
import type { Request, Result } from '../../clients/requesters.js';
import { type TextWrite, TXN_PREFIX, textOf, versionText } from '../../clients/txn-requests.js';
import type { AppliedLog } from '../../cluster/applied-log.js';
import type { ObservedEntry, TextChange } from '../../cluster/group-model.js';
import { dataGroups } from '../../cluster/replicas.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';
import type { Feature } from '../feature.js';
import { workloadOf } from './workload.js';

export const LEASE_PREFIX = `${TXN_PREFIX}{lease`;
const TAGS = 4;
/** Of one hash tag. Several times the scaled size of a sweep. */
const BURST_KEYS = 16;
/** Longer than any run, so that backups have keys that expire after their restore. */
const LONG_TTL_MS = 3_600_000;
/** After healing, the short TTLs have ended within this time, even in a group whose time runs at half speed. */
const DRAIN_MS = 90_000;
/** The share of events that a read follows. */
const READ_SHARE = 0.15;

export const isShortLived = ({ clock }: Simulation, { expiresAtMs }: { readonly expiresAtMs: number }): boolean =>
  expiresAtMs > 0 && expiresAtMs < clock.now() + LONG_TTL_MS / 2;

/** Runs the workload `expire`. */
export class Expiries {
  readonly #sim: Simulation;
  readonly #log: AppliedLog;
  readonly #rng: Rng;
  /** No caller uses a feature of the expiry level before this time, so the activation finds keys with a TTL. */
  readonly #usedFromMs: number;
  /** The expiry that each put with an absolute one has asked for, by its value. */
  readonly #expiriesMs = new Map<string, number>();
  #count = 0;

  constructor(sim: Simulation, log: AppliedLog, rng: Rng) {
    this.#sim = sim;
    this.#log = log;
    this.#rng = rng;
    this.#usedFromMs = rng.range(0, 5000);
  }

  get areInUse(): boolean {
    return this.#sim.clock.monotonic() >= this.#usedFromMs;
  }

  /** Writes keys with one TTL. Then it leaves them alone, or uses one of them right around their expiry. */
  async step(caller: Caller, rng: Rng): Promise<void> {
    const { clock } = this.#sim;
    const tag = `${LEASE_PREFIX} ${rng.int(TAGS)}}`;
    const isLeftAlone = rng.chance(0.4);
    // A later write of the same key would make up for a sweep that has missed it.
    const stem = isLeftAlone ? `${tag}${++this.#count}.` : tag;
    const all = Array.from({ length: BURST_KEYS }, (_, i) => `${stem}${i}`);
    const keys = rng.shuffle(all).slice(0, rng.chance(0.3) ? rng.range(2, BURST_KEYS) : 1);
    const ttlMs = rng.chance(0.05) ? LONG_TTL_MS : rng.range(1, rng.pick(isLeftAlone ? [3, 1000, 8000] : [20, 200]));
    const dueMs = clock.monotonic() + ttlMs;
    const writes = keys.map((key) => this.#put(key, ttlMs));
    await caller.send(writes.length === 1 ? writes[0]! : { kind: 'txn', key: tag, txn: { writes } });
    if (isLeftAlone || ttlMs === LONG_TTL_MS) return;
    await this.#sim.pause(Math.max(0, dueMs + rng.range(-6, 6) - clock.monotonic()));
    await caller.send(this.#request(rng, rng.pick(keys), rng.pick(all)));
  }

  #put(key: string, ttlMs: number) {
    return { kind: 'put', key, value: `${++this.#count}`, ttlMs } as const;
  }

  /** The expiry may have passed. No increment reaches the value of another such put. */
  #putUntil(rng: Rng, key: string): TextWrite {
    // The released build knows no such put.
    if (this.#sim.shared.installed.size > 0) return this.#put(key, 1);
    const value = `-${++this.#count}000`;
    const expiresAtMs =
      Math.floor(this.#sim.clock.now()) + rng.pick([-60_000, rng.range(-10, 30), rng.range(30, 2000)]);
    this.#expiriesMs.set(value, expiresAtMs);
    return { kind: 'put', key, value, expiresAtMs };
  }

  #request(rng: Rng, key: string, other: string): Request {
    const ttlMs = rng.pick([0, 1, rng.range(2, 2000)]);
    const put = this.#put(key, ttlMs);
    const txn = (write: TextWrite): Request => ({ kind: 'txn', key, txn: { writes: [write] } });
    return rng.pick<Request>([
      ...[put, put, put, { ...put, ifAbsent: true }],
      ...[txn({ kind: 'touch', key, ttlMs }), txn({ kind: 'touch', key, ttlMs })],
      txn({ kind: 'increment', key, by: 1, ttlMs }),
      txn({ ...put, ttlMs: 0, keepTtl: this.areInUse }),
      txn(this.#putUntil(rng, key)),
      {
        kind: 'txn',
        key,
        txn: { writes: [key, `${LEASE_PREFIX} ${rng.int(TAGS)}}far`].map((each) => this.#putUntil(rng, each)) },
      },
      { kind: 'delete', key },
      { kind: 'txn', key, txn: { checks: [{ key, is: 'absent' }], writes: [{ ...put, key: other }] } },
    ]);
  }

  /** The first replica has applied an entry, so no watcher has its events yet. */
  onEntry({ named }: ObservedEntry, changes: readonly TextChange[]): void {
    const sim = this.#sim;
    for (const { key, value, expiresAtMs } of changes.filter(({ value }) => this.#expiriesMs.has(value))) {
      const askedMs = this.#expiriesMs.get(value);
      if (expiresAtMs !== askedMs) throw new Error(`${key} expires at ${expiresAtMs}, and not at ${askedMs}`);
      sim.count('absolute expiry stored');
    }
    for (const change of changes.filter(({ kind }) => kind === 'expire')) {
      sim.count(named.has(change.key) ? 'expired by a request' : 'expired by a sweep');
      if (!sim.isOver && this.#rng.chance(READ_SHARE)) this.#readAfter(change).catch((error) => sim.fail(error));
    }
  }

  async #readAfter({ key, version }: TextChange): Promise<void> {
    const request = this.#rng.pick<Request>([
      { kind: 'get', key, consistency: 'lease' },
      { kind: 'get', key, consistency: 'linearizable' },
      { kind: 'txn', key, txn: { reads: [key] } },
    ]);
    const result: Result = await this.#sim.newCaller('forwarded').send(request);
    const found = result.kind === 'committed' ? result.reads[0] : result.kind === 'value' ? result : undefined;
    if (found !== undefined && found.version.index <= version.index) {
      throw new Error(`A read returns ${key} (${versionText(found.version)}) after the event of its expiry`);
    }
    if (result.kind !== 'failed') this.#sim.count('read after an event');
  }

  /** For a healed cluster without writes. @throws Error unless every short TTL ends with an event */
  async drain(): Promise<void> {
    const sim = this.#sim;
    await sim.eventually(DRAIN_MS, () => {
      for (const group of dataGroups(sim)) {
        const model = this.#log.model(group);
        for (const [key, cell] of model.state) {
          if (!model.isCovered(cell) || !isShortLived(sim, cell)) continue;
          return `${key} = ${JSON.stringify(cell)} of group ${group} has no expiry event after healing`;
        }
      }
      return undefined;
    });
  }

  /**
   * Moves the clock of a restored node past the long TTLs.
   * @throws Error unless each of these keys then has exactly one event
   */
  async checkRestored(node: SimulatedNode, rows: readonly KeyRow[]): Promise<void> {
    const { clock } = this.#sim;
    const [fromMs, toMs] = [clock.now() + LONG_TTL_MS / 2, clock.now() + 1.5 * LONG_TTL_MS];
    const isLong = ({ expiresAtMs }: KeyRow): boolean => expiresAtMs >= fromMs && expiresAtMs < toMs;
    const awaited = new Set(rows.filter(isLong).map(({ key }) => textOf(key)));
    const query = { keys: [], prefixes: [new Uint8Array(0)], initial: false, cursor: '', progressIntervalMs: 1000 };
    const feed = node.service!.watch({ ...query, expiries: true });
    await feed.next();
    node.setWrongClock(2 * LONG_TTL_MS);
    // The node believes a jump only once it has lasted. No other node runs any more, so that time can be skipped.
    await this.#sim.pause(3000);
    clock.skip(JUMP_LASTS_MS);
    for (const untilMs = clock.monotonic() + DRAIN_MS; awaited.size > 0;) {
      if (clock.monotonic() > untilMs) throw new Error(`The restored ${[...awaited][0]} has no expiry event`);
      for (const { kind, key } of (await feed.next()).changes.filter(isLong)) {
        if (kind === 'expire' && awaited.delete(textOf(key))) this.#sim.count('expired after a restore');
        else throw new Error(`The restored ${textOf(key)} has an unexpected ${kind} event`);
      }
    }
    feed.close();
  }
}

/** Up to 16 keys expire at once. Some are renewed, overwritten or deleted within milliseconds of their expiry. */
export const expiries: Feature = {
  kind: 'workload',
  needs: ['appliedLog'],
  workloads: workloadOf('expire', 'forwarded', 'sdk', 'plain'),
  events: {
    common: ['expired by a sweep'],
    rare: ['read after an event', 'expired by a request', 'absolute expiry stored'],
  },
};
