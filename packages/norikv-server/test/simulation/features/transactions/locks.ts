// Callers that compete for one lock through norikv-client.

import type { Rng } from 'nori-testkit';
import { type Lock, type NoriClient, NoriError } from '../../../../../norikv-client/src/index.js';
import type { Caller } from '../../clients/caller.js';
import { connectClient, isExpectedError } from '../../clients/requesters.js';
import { type Cell, TXN_PREFIX, versionText } from '../../clients/txn-requests.js';
import type { TextChange } from '../../cluster/group-model.js';
import type { Simulation } from '../../runner/simulation.js';
import type { Feature } from '../feature.js';
import { workloadOf } from './workload.js';

const KEY = `${TXN_PREFIX}{lock}`;
/** Holders write their tokens here, with the lock's check. */
const FENCED_KEY = `${KEY} fenced`;
/** The same in another group. */
const REMOTE_KEY = `${TXN_PREFIX}fenced`;
const TTL_MS = 2000;
/** After healing, every waiter has had its turn within this time. */
const PROGRESS_MS = 60_000;
const ORDERED_WAITERS = 5;
/** Without faults, a waiter has its place in the queue within this time. */
const ARRIVAL_MS = 300;

/**
 * Runs the workload `lock`. Waiters give up, and some callers claim the key without the queue, and let it expire.
 */
export class Locks {
  readonly #sim: Simulation;
  /** All that were acquired, by the index of their token. */
  readonly #acquired = new Map<number, Lock>();
  /** Who has claimed each token, according to the applied log. */
  readonly #owners = new Map<number, string>();
  #calls = 0;
  /** The index of the token that {@link REMOTE_KEY} has. */
  #fencedIndex = 0;

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  async step(caller: Caller, rng: Rng): Promise<void> {
    const sim = this.#sim;
    const { client } = caller;
    if (client === undefined) {
      const writes = [{ kind: 'put', key: KEY, value: caller.name, ttlMs: rng.range(50, 500) }] as const;
      await caller.send({ kind: 'txn', key: KEY, txn: { checks: [{ key: KEY, is: 'absent' }], writes } });
      return sim.pause(rng.range(0, 500));
    }
    const timeoutMs = rng.pick([0, rng.range(1, 500), undefined, undefined, undefined]);
    const acquiring = this.#acquire(client, caller.name, timeoutMs);
    const lock = await (timeoutMs === undefined ? this.#inTime(acquiring) : acquiring.catch(this.#tolerate));
    if (lock === undefined) return sim.count('lock not acquired');
    await sim.pause(rng.chance(0.1) ? rng.range(300, TTL_MS) : rng.range(0, 50));
    const fenced = sim.profile.has.crossGroup ? REMOTE_KEY : FENCED_KEY;
    const writes = [{ kind: 'put', key: fenced, value: versionText(lock.token) }] as const;
    await caller.send({ kind: 'txn', key: KEY, txn: { checks: [{ key: KEY, is: lock.token }], writes } });
    if (lock.signal.aborted) sim.count('lock lost');
    await lock.release().catch(this.#tolerate);
  }

  readonly #tolerate = (error: unknown): undefined => {
    const code = error instanceof NoriError ? error.code : '';
    if (code !== 'OUTCOME_UNKNOWN' && !isExpectedError(code)) throw error;
  };

  /** @param timeoutMs 0: only try */
  async #acquire(client: NoriClient, name: string, timeoutMs?: number): Promise<Lock | undefined> {
    const options = { ttlMs: TTL_MS, value: `${name}.${++this.#calls}` };
    const lock = await (timeoutMs === 0 ? client.tryLock(KEY, options) : client.lock(KEY, { ...options, timeoutMs }));
    if (lock === undefined) return undefined;
    const { index } = lock.token;
    const owner = this.#owners.get(index);
    if (owner !== options.value) throw new Error(`${options.value} has received the token of ${owner}`);
    this.#acquired.set(index, lock);
    this.#checkHolders();
    this.#sim.count('lock acquired');
    return lock;
  }

  #checkHolders(): void {
    // A clock that jumps may end a lock early. The checks of the fenced writes hold even then.
    if (this.#sim.shared.clocks.ms > 0) return;
    const newest = Math.max(...this.#owners.keys());
    for (const [index, { signal }] of this.#acquired) {
      if (index === newest || signal.aborted) continue;
      throw new Error(`${this.#owners.get(index)} still holds the lock that ${this.#owners.get(newest)} has claimed`);
    }
  }

  async #inTime<T>(waiting: Promise<T>): Promise<T | undefined> {
    const settled = waiting.then(() => true);
    for (let healedMs = 0; !(await Promise.race([settled, this.#sim.pause(1000)]));) {
      // A cluster that has permanently lost its quorum grants no lock.
      if (this.#sim.isOver && this.#sim.profile.has.recovery) return undefined;
      if (this.#sim.isOver) healedMs += 1000;
      if (healedMs > PROGRESS_MS) throw new Error('A waiter does not get the lock after healing');
    }
    return waiting;
  }

  /** @throws Error if a claim succeeds beside a holder, or a fenced write without its lock */
  onEntry(changes: readonly TextChange[], state: ReadonlyMap<string, Cell>): void {
    for (const { key, value, version } of changes.filter(({ kind }) => kind === 'put')) {
      const token = state.get(KEY)?.version;
      if (key === FENCED_KEY && value !== (token && versionText(token))) {
        throw new Error(`A write with the token ${value} is applied without that lock`);
      }
      if (key === REMOTE_KEY) {
        const index = Number(value.split('.')[1]);
        if (index < this.#fencedIndex)
          throw new Error(`A write with the token ${value} follows one with a later token`);
        this.#fencedIndex = index;
      }
      if (key !== KEY) continue;
      this.#owners.set(version.index, value);
      // Reading a signal may abort it, which must not run inside a node's apply.
      this.#sim.clock.setTimer(0, () => this.#checkHolders());
    }
  }

  /**
   * For a healed cluster. Waiters arrive one after the other, one of them dies, and the holder releases or dies.
   * @throws Error unless the others are served in their order
   */
  async checkOrder(rng: Rng): Promise<void> {
    const sim = this.#sim;
    if (this.#calls === 0) return;
    const connect = (name: string): Promise<NoriClient> =>
      connectClient(sim.shared, { name, run: (fn) => fn(), hasEnded: false, isClient: true });
    const names = Array.from({ length: ORDERED_WAITERS }, (_, i) => `waiter${i}`);
    const [holder, ...clients] = await Promise.all(['holder', ...names].map(connect));
    const served: string[] = [];
    const dead = rng.int(names.length - 1);
    try {
      const first = await this.#inTime(this.#acquire(holder!, 'holder'));
      const turns: Promise<void>[] = [];
      for (const [at, name] of names.entries()) {
        const turn = this.#acquire(clients[at]!, name).then((lock) => {
          served.push(name);
          return lock!.release();
        });
        turns.push(at === dead ? turn.catch(() => {}) : turn);
        await sim.pause(ARRIVAL_MS);
      }
      // Its request to leave the queue never arrives.
      for (const nodeId of sim.shared.nodeIds) sim.wires.hold(names[dead]!, nodeId, 2 * PROGRESS_MS);
      void clients[dead]!.close();
      await sim.pause(rng.range(0, 2000));
      await (rng.chance(0.5) ? first!.release() : holder!.close());
      await this.#inTime(Promise.all(turns));
    } finally {
      for (const client of [holder!, ...clients]) void client.close();
    }
    if (served.join() !== names.toSpliced(dead, 1).join()) throw new Error(`The waiters are served as ${served}`);
    sim.count('lock order checked');
  }
}

export const locks: Feature = {
  kind: 'workload',
  needs: ['appliedLog'],
  workloads: workloadOf('lock', 'sdk', 'sdk', 'sdk', 'sdk', 'forwarded'),
  events: { common: ['lock acquired', 'lock order checked'], rare: ['lock lost', 'lock not acquired'] },
};
