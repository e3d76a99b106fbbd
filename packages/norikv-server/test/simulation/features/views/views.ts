// Snapshots and callback transactions through norikv-client. They join the histories of txn-histories.ts.

import { type Rng, UNKNOWN } from 'nori-testkit';
import { NoriError } from '../../../../../norikv-client/src/index.js';
import type { Caller } from '../../clients/caller.js';
import { isExpectedError, TIMEOUT_MS } from '../../clients/requesters.js';
import { type TextWrite, textOf } from '../../clients/txn-requests.js';
import type { TextChange } from '../../cluster/group-model.js';
import { withOnlyGroups } from '../../cluster/groups-down.js';
import { mayPin, pinProblem } from '../../cluster/pins.js';
import { dataGroups, groupOf, historyKeyIn } from '../../cluster/replicas.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';
import type { Feature } from '../feature.js';
import { type History, type TxnHistories, ttlOf } from '../transactions/txn-histories.js';
import { checkInvariants, SPREAD } from '../transactions/txn-invariants.js';
import { workloadOf } from '../transactions/workload.js';
import { ViewReader } from './view-reader.js';
import { callsDelayed } from './view-schedules.js';

/** A snapshot ends this long after its last read. */
const IDLE_MS = 60_000;
/** Pinners learn of reads on other nodes this late. */
const RENEWAL_MS = 15_000;
/** The share of runs in which one snapshot is abandoned, and another is read for longer than {@link IDLE_MS}. */
const LIFETIME_SHARE = 0.15;
/** The share of runs in which all groups but one are down for a while after healing. */
const ALONE_SHARE = 0.5;
const LONG_LIVED_MAX = 4;
const CONTENDERS = 5;
const ROUNDS_MAX = 5;
/** The share of runs in which callbacks must commit while some groups have no leader. */
const LEADERLESS_SHARE = 0.5;
/** Less than a view waits for a silent member. */
const UNDELAYED_MS = 400;
/** The reads of busy keys in one round of their oracle. */
const BUSY_READS = 4;

/** The exception of a callback that gives up. */
const GIVEN_UP = new Error('The callback gives up');

/** One run of a callback. `number` counts from 0. */
export interface Run {
  readonly number: number;
  readonly reader: ViewReader;
  write(write: TextWrite): void;
}

/**
 * Runs the workload `view`. In a history:
 *
 * - A snapshot is one read between the call that opens it and that call's return, however late its keys are read.
 * - The last run of a callback that commits is one operation, with its reads and writes.
 * - Every other run is one read that ends with its last result, and none of its values may ever be applied.
 * - After an unknown outcome, the last run is such a read, and may also commit at any later time.
 */
export class Views {
  readonly #sim: Simulation;
  readonly #histories: TxnHistories;
  /** As `key = value`. */
  readonly #applied = new Set<string>();
  readonly #aborted: string[] = [];
  #longLived = 0;

  constructor(sim: Simulation, histories: TxnHistories) {
    this.#sim = sim;
    this.#histories = histories;
  }

  async step(caller: Caller, rng: Rng): Promise<void> {
    const history = this.#histories.current;
    const roll = rng.int(100);
    if (roll < 50) await this.#anyCallback(caller, rng, history);
    else if (roll < 58) await this.#blink(caller, history, rng.pick(history.keys));
    else if (roll < 68) await this.#oneRange(caller, rng, history);
    else if (roll < 76)
      await this.#prefixSnapshot(caller, rng, history, rng.pick([history.tag, history.tag, history.prefix]));
    else if (roll < 86 && this.#longLived < LONG_LIVED_MAX) {
      this.#longLived++;
      const pausesMs = [rng.int(1000), rng.int(3000), rng.int(6000)];
      this.#sim.background(this.#anySnapshot(caller, rng.fork(), history, pausesMs).then(() => this.#longLived--));
    } else await this.#anySnapshot(caller, rng, history, [0, rng.int(50)]);
  }

  /** A key appears and disappears, which leaves no version behind. */
  async #blink(caller: Caller, history: History, key: string): Promise<void> {
    await this.#histories.send(caller, history, this.#histories.put(key));
    await this.#histories.send(caller, history, { kind: 'delete', key });
  }

  /** @returns the code. @throws the error, unless a fault can cause it or its code is `allowed` */
  #codeOf(error: unknown, ...allowed: readonly string[]): string {
    if (!(error instanceof NoriError)) throw error;
    if (allowed.includes(error.code) || isExpectedError(error.code)) return error.code;
    throw new Error(`A snapshot or callback received ${error.code}: ${error.message}`, { cause: error });
  }

  /** Adds the reads of a snapshot, including later ones, to its history. Call it when the snapshot has opened. */
  addSnapshot(caller: Caller, history: History, { sees }: ViewReader, callAt: number): void {
    const input = { request: 'snapshot', sees, txn: {} } as const;
    this.#histories.addView(history, {
      process: caller.number,
      input,
      output: undefined,
      callAt,
      returnAt: this.#histories.now(),
    });
  }

  /** Opens a snapshot, reads it and closes it. @returns whether all of that succeeded */
  async snapshot(
    caller: Caller,
    history: History,
    read = (reader: ViewReader, _snapshot) => reader.scan(),
    prefix?: string,
  ): Promise<boolean> {
    const callAt = this.#histories.now();
    const snapshot = await caller
      .client!.snapshot(prefix === undefined ? {} : { prefix })
      .catch((error) => void this.#codeOf(error));
    if (snapshot === undefined) return false;
    const pinners = this.#sim.nodes.filter((node) => mayPin(node) || node.harmedAtMs >= callAt);
    const reader = new ViewReader(snapshot, history, this.#histories.now);
    this.addSnapshot(caller, history, reader, callAt);
    try {
      await read(reader, snapshot);
      this.#sim.count(prefix === undefined ? 'snapshot read' : 'prefix snapshot read');
      return true;
    } catch (error) {
      this.#checkFailure(error, pinners, callAt, reader);
      return false;
    } finally {
      await snapshot.close();
    }
  }

  /** @throws Error if a snapshot is lost although it was in use, and all its pinners are intact */
  #checkFailure(error: Error, pinners: readonly SimulatedNode[], callAt: number, { readAt }: ViewReader): void {
    const sim = this.#sim;
    if (this.#codeOf(error, 'COMPACTED') !== 'COMPACTED') return;
    sim.count('snapshot lost');
    const wasIdle = sim.clock.monotonic() - readAt > IDLE_MS - RENEWAL_MS;
    if (wasIdle || pinners.some((node) => node.harmedAtMs >= callAt)) return;
    throw new Error(`The snapshot of ${callAt} ms is lost, but none of its pinners is: ${error.message}`);
  }

  #prefixSnapshot(caller: Caller, rng: Rng, history: History, prefix: string): Promise<boolean> {
    const keys = history.keys.filter((key) => key.startsWith(prefix));
    const read = async (reader: ViewReader): Promise<void> => {
      await reader.any(rng);
      await this.#sim.pause(rng.int(rng.pick([20, 300])));
      await reader.scan();
    };
    return this.snapshot(caller, { ...history, prefix, keys }, read, prefix);
  }

  /** @throws Error unless snapshots of a hash tag succeed while its group is the only one that works */
  async #checkAlone(caller: Caller, rng: Rng): Promise<void> {
    const sim = this.#sim;
    const fresh = this.#histories.fresh((prefix) => ['a', 'b'].map((name) => `${prefix}{${prefix}}${name}`));
    const history = { ...fresh, prefix: fresh.keys[0]!.slice(0, -1) };
    const own = groupOf(sim, history.prefix);
    await withOnlyGroups(sim, [own], async () => {
      for (let round = 1; ; round++) {
        await this.#histories.send(caller, history, this.#histories.put(rng.pick(history.keys)));
        if (await this.snapshot(caller, history, undefined, history.prefix)) break;
        // Its leader may still be moving.
        if (round === ROUNDS_MAX) throw new Error(`Snapshots of group ${own} fail while the other groups are down`);
      }
      await caller.client!.count({ prefix: history.prefix, snapshot: true });
      sim.count('prefix snapshot without other groups');
    });
  }

  /** A scan or count that opens its own snapshot. */
  async #oneRange(caller: Caller, rng: Rng, history: History): Promise<void> {
    const view = {
      scan: (options) => caller.client!.scan({ ...options, snapshot: true }),
      count: (options) => caller.client!.count({ ...options, snapshot: true }),
    };
    const [callAt, nodes] = [this.#histories.now(), this.#sim.nodes];
    const reader = new ViewReader(view, history, this.#histories.now);
    await reader
      .anyRange(rng)
      .catch((error) => this.#checkFailure(error, [...nodes, ...this.#sim.nodes], callAt, reader));
    this.addSnapshot(caller, history, reader, callAt);
  }

  /** In the end it reads a bank or a roster, and some plain keys, which may have been compacted since. */
  #anySnapshot(caller: Caller, rng: Rng, history: History, pausesMs: readonly number[]): Promise<boolean> {
    const sim = this.#sim;
    const callAt = caller.nowMs();
    return this.snapshot(caller, history, async (reader, snapshot) => {
      const openedAt = caller.nowMs();
      const led = sim.nodes.flatMap(({ parts }) => {
        const store = parts?.opened.store;
        return [...(store?.activeGroups() ?? [])]
          .filter((group) => store!.leads(group))
          .map((group) => ({ store, group }));
      });
      for (const ms of pausesMs) {
        await sim.pause(ms);
        await reader.any(rng);
      }
      if (rng.chance(0.3)) await reader.scanOften(4);
      const plain = rng.pick(sim.families.slice(0, 2)).slice(0, 3);
      const keys = [...plain, ...rng.pick([...SPREAD.banks, ...SPREAD.rosters])];
      const values = (await snapshot.getMany(keys)).map((entry) => entry && textOf(entry.value));
      checkInvariants('A snapshot', (key) => values[keys.indexOf(key)], SPREAD);
      for (const [at, key] of plain.entries()) caller.recordRead(key, values[at], callAt, openedAt);
      if (led.some(({ store, group }) => !store.leads(group))) sim.count('snapshot outlived a leader');
      if (led.some(({ store, group }) => !store.tableOf(group))) sim.count('snapshot outlived a replica');
    });
  }

  /** Runs `callback` in `transact`. @returns whether the call succeeded */
  async transact(
    caller: Caller,
    history: History,
    callback: (run: Run) => Promise<void>,
    timeoutMs = TIMEOUT_MS,
  ): Promise<boolean> {
    const sim = this.#sim;
    const runs: { callAt: number; reader: ViewReader; writes: TextWrite[]; ended: Promise<void> }[] = [];
    const run = (tx): Promise<void> => {
      const reader = new ViewReader(tx, history, this.#histories.now);
      const writes: TextWrite[] = [];
      const write = (change: TextWrite): void => {
        if (change.kind === 'put') tx.put(change.key, change.value, { ttlMs: change.ttlMs || undefined });
        else if (change.kind === 'increment') tx.increment(change.key, { by: change.by });
        else tx.delete(change.key);
        writes.push(change);
        reader.own.set(change.key, change);
      };
      runs.push({
        callAt: this.#histories.now(),
        reader,
        writes,
        ended: callback({ number: runs.length, reader, write }),
      });
      return runs.at(-1)!.ended;
    };
    const code = await caller.client!.transact(run, { timeoutMs }).then(
      () => 'OK',
      (error) => (error === GIVEN_UP ? 'GIVEN_UP' : this.#codeOf(error, 'OUTCOME_UNKNOWN')),
    );
    const endAt = this.#histories.now();
    // A callback can outlast its deadline, and a rerun hides what it has thrown.
    for (const { ended } of runs) {
      await ended.catch((error) => error === GIVEN_UP || error instanceof NoriError || Promise.reject(error));
    }
    sim.count('callback rerun', runs.length - 1);
    for (const [at, { callAt, reader, writes }] of runs.entries()) {
      const add = (txn, output, returnAt: number): void => {
        const input = { request: 'transact', sees: reader.sees, checked: reader.checked, txn } as const;
        this.#histories.addView(history, { process: caller.number, input, output, callAt, returnAt });
      };
      const outcome = at === runs.length - 1 ? code : 'RERUN';
      if (reader.sees.length > 0) add({}, undefined, reader.readAt);
      if (outcome === 'OUTCOME_UNKNOWN') {
        add({ writes }, UNKNOWN, endAt);
        sim.count('callback unknown');
      } else if (outcome !== 'OK') {
        for (const write of writes) if (write.kind === 'put') this.#aborted.push(`${write.key} = ${write.value}`);
        sim.count('aborted read checked', reader.sees.length);
      } else if (writes.length > 0) {
        add({ writes }, undefined, endAt);
        sim.count(reader.hasScanned ? 'callback committed with a range' : 'callback committed');
      }
    }
    return code === 'OK';
  }

  async #anyCallback(caller: Caller, rng: Rng, history: History): Promise<void> {
    const scans = rng.chance(0.6);
    const callback = async ({ number, reader, write }: Run): Promise<void> => {
      const read = (): Promise<void> => (scans ? reader.any(rng) : reader.anyGet(rng));
      for (let left = rng.range(1, 3); left > 0; left--) {
        const results = await Promise.allSettled(rng.chance(0.25) ? [read(), read()] : [read()]);
        const failure = results.find(({ status }) => status === 'rejected')?.reason;
        // Some callbacks catch a conflict and carry on.
        if (failure !== undefined && (failure.code !== 'CONFLICT' || rng.chance(0.7))) throw failure;
        if (number < 2) await this.#sim.pause(rng.int(rng.pick([1, 20, 150])));
      }
      for (const key of rng.shuffle(history.keys).slice(0, rng.pick([0, 1, 1, 1, 2, 2]))) {
        const put = this.#histories.put(key, ttlOf(rng));
        write(rng.pick<TextWrite>([put, put, { kind: 'delete', key }, { kind: 'increment', key, by: 1 }]));
      }
      const own = [...reader.own.values()];
      if (own.length > 0 && own.every(({ kind }) => kind !== 'increment') && rng.chance(0.5)) {
        await read();
        this.#sim.count('callback read after its writes');
      }
      if (rng.chance(0.1)) throw GIVEN_UP;
    };
    await this.transact(caller, history, callback, rng.chance(0.3) ? rng.range(300, 2000) : TIMEOUT_MS);
  }

  onChanges(changes: readonly TextChange[]): void {
    for (const { kind, key, value } of changes) if (kind === 'put') this.#applied.add(`${key} = ${value}`);
  }

  /** @throws Error if a replica has applied a value of a run that was repeated, gave up or failed */
  checkAborted(): void {
    const write = this.#aborted.find((each) => this.#applied.has(each));
    if (write !== undefined) throw new Error(`${write} was applied, although its run of the callback was aborted`);
  }

  /** For a healed cluster. @throws Error unless snapshots and conflicting callbacks succeed together */
  async checkProgress(rng: Rng): Promise<void> {
    const sim = this.#sim;
    const caller = sim.callers.find(({ kind }) => kind === 'sdk');
    if (caller === undefined) return;
    // Leaders may still be moving, which can fail a call.
    for (let round = 1; ; round++) {
      const history = this.#histories.fresh((prefix) => Array.from({ length: CONTENDERS }, (_, i) => prefix + i));
      const insert = (key: string) =>
        this.transact(caller, history, async ({ reader, write }) => {
          if ((await reader.count()) < CONTENDERS - 1) write(this.#histories.put(key));
        });
      const calls = [...history.keys.map(insert), sim.pause(rng.int(40)).then(() => this.snapshot(caller, history))];
      if (!(await Promise.all(calls)).includes(false)) break;
      if (round === ROUNDS_MAX) throw new Error('Snapshots or conflicting callbacks keep failing after healing');
      await sim.pause(2000);
    }
    if (rng.chance(ALONE_SHARE)) await this.#checkAlone(caller, rng);
    if (sim.groups > 1 && rng.chance(LEADERLESS_SHARE)) await this.#commitBesideLeaderlessGroups(caller, rng);
    if (sim.groups > 2 && rng.chance(LEADERLESS_SHARE)) await this.#readBesideLeaderlessGroups(caller, rng);
    if (!rng.chance(LIFETIME_SHARE)) return;
    await caller.client!.snapshot().catch((error) => this.#codeOf(error));
    await sim.pause(1000);
    const history = this.#histories.current;
    // The reads of one key must also keep the other pinners.
    await this.snapshot(caller, history, async (reader) => {
      for (let left = 3; left > 0; left--) await sim.pause(0.45 * IDLE_MS).then(() => reader.get(history.keys[0]!));
      await reader.scan();
      sim.count('snapshot outlived its idle time');
    });
  }

  /** @throws Error unless a callback on some groups commits promptly, while the others have no leader */
  async #commitBesideLeaderlessGroups(caller: Caller, rng: Rng): Promise<void> {
    const sim = this.#sim;
    const healthy = rng.shuffle(dataGroups(sim)).slice(0, Math.min(3, sim.groups - 1));
    await withOnlyGroups(sim, healthy, async () => {
      for (let round = 1; ; round++) {
        const history = this.#histories.fresh((prefix) => healthy.map((group) => historyKeyIn(sim, group, prefix)));
        const readAndWriteAll = async ({ reader, write }: Run): Promise<void> => {
          for (const key of rng.shuffle(history.keys))
            await (rng.chance(0.7) ? reader.get(key) : reader.count({ prefix: key }));
          for (const key of history.keys) write(this.#histories.put(key));
        };
        if (await this.transact(caller, history, readAndWriteAll, UNDELAYED_MS)) break;
        // Leaders may still be moving.
        if (round === ROUNDS_MAX)
          throw new Error(`Callbacks keep failing while only the groups ${healthy} have leaders`);
        await sim.pause(500);
      }
      sim.count('callback committed beside a leaderless group');
    });
  }

  /** @throws Error unless reads of keys that keep changing succeed, while the other groups have no leader */
  async #readBesideLeaderlessGroups(caller: Caller, rng: Rng): Promise<void> {
    const sim = this.#sim;
    const histories = this.#histories;
    const healthy = rng.shuffle(dataGroups(sim)).slice(0, Math.min(4, sim.groups - 1));
    const readOnce = async (): Promise<boolean> => {
      const history = histories.fresh((prefix) => healthy.map((group) => historyKeyIn(sim, group, prefix)));
      // A transaction may have its home in the group that is not read.
      const keys = rng.shuffle(history.keys).slice(0, Math.max(2, history.keys.length - 1));
      let isReading = true;
      const write = async (key: string): Promise<void> => {
        for (let left = 12; isReading && left > 0; left--) {
          const written = new Set([key, rng.chance(0.3) ? rng.pick(history.keys) : key]);
          const writes = Array.from(written, (each) => histories.put(each));
          await histories.send(caller, history, { kind: 'txn', key, txn: { writes } });
        }
      };
      const writers = keys.map(write);
      await sim.pause(rng.int(10));
      const reader = new ViewReader(caller.client, history, histories.now);
      const callAt = histories.now();
      await reader.get(...keys).catch((error) => this.#codeOf(error));
      this.addSnapshot(caller, history, reader, callAt);
      isReading = false;
      await Promise.all(writers);
      return reader.sees.length > 0;
    };
    await withOnlyGroups(sim, healthy, async () => {
      // Leaders may still be moving, which can fail one call.
      let failures = 0;
      for (let left = BUSY_READS; left > 0; left--) if (!(await readOnce())) failures++;
      if (failures > 1) throw new Error(`Reads of busy keys fail while only the groups ${healthy} have leaders`);
      sim.count('busy keys read beside a leaderless group');
    });
  }

  /** For a cluster without callers. @throws Error unless every pin ends, also those whose close was lost */
  checkReleased(): Promise<void> {
    return this.#sim.eventually(2 * IDLE_MS, () => this.#sim.nodes.map(pinProblem).find(Boolean));
  }
}

export const views: Feature = {
  kind: 'workload',
  weight: 1.5,
  needs: ['crossGroup'],
  groups: [1, 24],
  configure(profile) {
    profile.checksHealth = true;
    profile.restMs = Math.max(profile.restMs, 600);
  },
  workloads: workloadOf('view', 'sdk', 'sdk', 'sdk'),
  faults: [{ callsDelayed }],
  attach: (sim) => ({ check: () => sim.transactions!.views!.checkReleased() }),
  events: {
    common: ['snapshot read', 'callback committed with a range', 'callback rerun', 'aborted read checked'],
    rare: [
      ...['callback read after its writes', 'callback committed beside a leaderless group', 'callback committed'],
      ...['callback unknown', 'snapshot lost', 'snapshot outlived a leader', 'snapshot outlived its idle time'],
      ...['snapshot outlived a replica', 'peer call Enter', 'peer call GiveWay', 'peer call AnnounceQueues'],
      ...['prefix snapshot read', 'prefix snapshot without other groups', 'busy keys read beside a leaderless group'],
    ],
  },
};
