// The applied log, and the workloads, faults and final checks of transactions and watches that rest on it.

import { isDeepStrictEqual } from 'node:util';
import type { Rng } from 'nori-testkit';
import type { KeyRow } from '../../../../src/backup/key-row.js';
import type { ApplyResult } from '../../../../src/core/state-machine/group-state-machine.js';
import type { GroupId } from '../../../../src/domain/cluster/groups.js';
import { ByteReader } from '../../../../src/domain/codec/byte-reader.js';
import { readText } from '../../../../src/domain/codec/byte-text.js';
import type { TxnStep } from '../../../../src/domain/txn/step.js';
import { PEER_METHOD } from '../../../../src/ports/peer-calls.js';
import type { Caller } from '../../clients/caller.js';
import { type Cell, textOf } from '../../clients/txn-requests.js';
import { plainWatch, type WatchRequest } from '../../clients/watch-streams.js';
import { AppliedLog, type AppliedLogObserver, recordAppliesIn } from '../../cluster/applied-log.js';
import { fold, type GroupModel, type ObservedEntry, type TextChange } from '../../cluster/group-model.js';
import { dataGroups, groupOf, leaderOf } from '../../cluster/replicas.js';
import type { Simulation } from '../../runner/simulation.js';
import type { Expectation } from '../backups/backup-oracles.js';
import type { Feature } from '../feature.js';
import { Views } from '../views/views.js';
import { Watcher } from '../watch/watcher.js';
import { checkContention, checkSettled } from './cross-group.js';
import { Expiries, isShortLived } from './expiries.js';
import { Locks } from './locks.js';
import { writesOvertaken } from './overtaken-writes.js';
import { TxnHistories } from './txn-histories.js';
import { COUNTERS, checkInvariants, SPREAD, TxnInvariants } from './txn-invariants.js';
import { workloadOf } from './workload.js';

const BURST_CALLS = 8;

/**
 * Runs the workloads `transact`, `history`, `expire`, `lock`, `follow` and `view`.
 *
 * 1. From its construction on, {@link AppliedLog} records what the replicas apply. The invariants of the banks and
 *    rosters must hold after every entry.
 * 2. {@link Transactions.check} runs when the callers have stopped: the short TTLs end, lock waiters are served in
 *    order, the watchers catch up, the counters are read, and the histories are checked.
 * 3. {@link Transactions.checkRestored} compares the keys of each backup with the applied log.
 */
export class Transactions implements AppliedLogObserver {
  readonly invariants: TxnInvariants;
  readonly histories: TxnHistories;
  readonly expiries: Expiries;
  /** Undefined unless the run has views. */
  readonly views: Views | undefined;
  readonly #sim: Simulation;
  readonly #locks: Locks;
  readonly #rng: Rng;
  readonly #log: AppliedLog;
  /** The attempts that have prepared a part in each group. */
  readonly #preparedIn = new Map<GroupModel, Set<string>>();
  readonly #watchers = new Map<Caller, Watcher>();
  readonly #stepWaiters = new Map<(groups: readonly GroupId[]) => void, TxnStep['kind']>();

  constructor(sim: Simulation, rng: Rng) {
    this.#sim = sim;
    this.#rng = rng;
    this.invariants = new TxnInvariants(sim);
    this.histories = new TxnHistories(sim);
    this.views = sim.profile.has.views ? new Views(sim, this.histories) : undefined;
    this.#locks = new Locks(sim);
    this.#log = new AppliedLog(this, sim.clock);
    this.expiries = new Expiries(sim, this.#log, rng.fork());
    recordAppliesIn(this.#log);
    sim.forEveryNode((node) => {
      node.onCall ??= (method, body) => this.#countCall(method, body);
    });
  }

  #countCall(method: number, body: Uint8Array): Uint8Array {
    const rpc = method === PEER_METHOD.transactionViews ? readText(new ByteReader(body)) : '';
    if (rpc === 'Enter' || rpc === 'GiveWay' || rpc === 'AnnounceQueues') this.#sim.count(`peer call ${rpc}`);
    return body;
  }

  async work(
    job: 'transact' | 'history' | 'expire' | 'lock' | 'follow' | 'view',
    caller: Caller,
    rng: Rng,
  ): Promise<void> {
    if (job === 'follow') {
      const watcher = this.#watchers.get(caller) ?? new Watcher(this.#sim, this.#log, caller, rng);
      this.#watchers.set(caller, watcher);
      return watcher.step();
    }
    const workloads = { transact: this.invariants, history: this.histories, expire: this.expiries, lock: this.#locks };
    await (job === 'view' ? this.views! : workloads[job]).step(caller, rng);
    await this.#sim.pause(rng.next() * this.#sim.profile.restMs);
  }

  /** A watcher of all keys that uses only one node. */
  newWatcher(nodeId: string, rng: Rng): Watcher {
    const name = `a caller of ${nodeId}`;
    const watch = (request: WatchRequest) => plainWatch(this.#sim.shared, name, nodeId, request);
    return new Watcher(this.#sim, this.#log, { name, watch }, rng, { keys: [], prefixes: [''] });
  }

  /** The group's keys after its newest applied entry, including the expired ones that have had no event. */
  stateOf(group: GroupId): ReadonlyMap<string, Cell> {
    return this.#log.model(group).state;
  }

  /** Resolves when a group has applied such a step, with that group and the transaction's home. */
  nextStep(kind: TxnStep['kind']): Promise<readonly GroupId[]> {
    return new Promise((resolve) => this.#stepWaiters.set(resolve, kind));
  }

  onRequest(group: GroupId, step: TxnStep | undefined, result: ApplyResult): void {
    if (result === 'locked') this.#sim.count('request met a lock');
    if (step?.kind === 'prepare' && step.attempt.home < group) this.#sim.count('home below a participant');
    if (result === 'void') this.#sim.count('decision void');
    for (const [resolve, kind] of this.#stepWaiters) {
      if (step?.kind !== kind) continue;
      this.#stepWaiters.delete(resolve);
      // A fault must not run inside a node's apply.
      this.#sim.clock.setTimer(0, () => resolve(step.kind === 'forget' ? [group] : [group, step.attempt.home]));
    }
  }

  onEntry(entry: ObservedEntry, changes: readonly TextChange[], model: GroupModel): void {
    const { state, resolved } = model;
    for (const { keys } of entry.prepared) {
      if ([...keys].some((key) => model.lockersOf(key) > 1)) this.#sim.count('lock shared');
    }
    for (const part of entry.prepared) {
      const attempts = this.#preparedIn.get(model) ?? new Set<string>();
      if (attempts.has(part.attempt)) this.#sim.count('part prepared again');
      this.#preparedIn.set(model, attempts.add(part.attempt));
    }
    for (const [{ keys }, commits] of resolved) {
      this.#sim.count(commits ? 'part committed' : 'part aborted');
      if (changes.some(({ kind, key }) => kind === 'expire' && keys.has(key))) this.#sim.count('expired while locked');
    }
    if (changes.length > 0) checkInvariants('The applied state', (key) => state.get(key)?.value);
    this.expiries.onEntry(entry, changes);
    this.#locks.onEntry(changes, state);
    if (this.views === undefined) return;
    this.histories.onEntry(entry, resolved.keys());
    this.views.onChanges(changes);
  }

  /** The simulation has changed to the groups of a split. */
  onSplit(): void {
    const sim = this.#sim;
    const parts = this.#log.split(dataGroups(sim), (key) => groupOf(sim, key));
    for (const commits of parts.values()) sim.count(`part ${commits ? 'committed' : 'dropped'} by the split`);
    if (this.views === undefined) return;
    this.histories.onEntry({ prepared: [], timeMs: 0 }, parts.keys());
    for (const [{ changes }, commits] of parts) if (commits) this.views.onChanges(changes);
  }

  onViolation(error: unknown): void {
    this.#sim.fail(error);
  }

  /** @param isHealed false if the cluster has lost its quorum. @throws Error that describes the first violation */
  async check(isHealed: boolean): Promise<void> {
    const watchers = [...this.#watchers.values()];
    const { crossGroup } = this.#sim.profile.has;
    if (isHealed) {
      if (crossGroup) await checkContention(this.#sim, this.#rng);
      if (crossGroup) await checkSettled(this.#sim);
      await this.views?.checkProgress(this.#rng);
      await this.expiries.drain();
      await this.#locks.checkOrder(this.#rng);
      await Promise.all([...watchers.map((watcher) => watcher.finish()), this.invariants.check()]);
      if (crossGroup) await checkSettled(this.#sim);
    } else for (const watcher of watchers) watcher.close();
    this.histories.check();
    this.views?.checkAborted();
  }

  /** @throws Error if the rows are not as they were at the cut */
  checkRestored(rows: readonly KeyRow[], { name, positions }: Expectation): void {
    const restored = new Map<string, Cell>();
    for (const { key, value, version, expiresAtMs } of rows) {
      const { term, index } = version;
      restored.set(textOf(key), { value: textOf(value), version: { term, index }, expiresAtMs });
    }
    checkInvariants(name, (key) => restored.get(key)?.value);
    // A recovery has no cut, and may tear a transaction.
    if (positions !== undefined) checkInvariants(name, (key) => restored.get(key)?.value, SPREAD);
    this.#sim.count('restored total checked');
    const log = (positions?.size === 1 && this.#log.beforeSplit) || this.#log;
    const applied = new Map([...(positions ?? [])].flatMap(([group, { index }]) => [...log.stateAt(group, index)]));
    for (const change of positions === undefined ? [] : log.unresolvedAt(positions)) {
      fold(applied, change);
      this.#sim.count('part committed by a restore');
    }
    for (const key of positions === undefined ? [] : new Set([...applied.keys(), ...restored.keys()])) {
      const cells = [restored.get(key), applied.get(key)];
      // A restore may omit a key that has expired.
      if (cells[0] === undefined && isShortLived(this.#sim, cells[1]!)) continue;
      if (isDeepStrictEqual(cells[0], cells[1])) continue;
      throw new Error(`${name} restores ${key} as ${JSON.stringify(cells[0])}, not ${JSON.stringify(cells[1])}`);
    }
  }
}

/** One client sends transactions on the same keys in one frame, so that their leader packs them together. */
const txnsContended = async (sim: Simulation, rng: Rng): Promise<void> => {
  const { invariants, histories } = sim.transactions!;
  const caller = sim.writers.find(({ kind }) => kind === 'sdk');
  if (caller === undefined) return;
  sim.log(`${caller.name} sends a burst of transactions on the same keys`);
  for (const doctors of invariants.keys.rosters) {
    sim.background(invariants.comeBack(caller, rng.fork(), doctors));
    sim.background(invariants.leave(caller, rng.fork(), doctors));
    sim.background(invariants.leave(caller, rng.fork(), doctors.toReversed()));
  }
  for (let i = 0; i < BURST_CALLS; i++) {
    sim.background(invariants.step(caller, rng.fork()));
    sim.background(histories.step(caller, rng.fork()));
  }
};

/** Read-only transactions wait at a paused node for counters that its successors have incremented meanwhile. */
const txnsAtDeposedLeader = async (sim: Simulation, rng: Rng): Promise<void> => {
  const { invariants } = sim.transactions!;
  const node = leaderOf(sim, groupOf(sim, rng.pick(COUNTERS))) ?? rng.pick(sim.nodes);
  sim.log(`${node.nodeId} is paused, and resumes with read-only transactions waiting`);
  node.stop();
  await sim.pause(rng.range(2000, 3000));
  const writes = Promise.all(COUNTERS.map((key) => invariants.increment(sim.newCaller('forwarded'), rng.fork(), key)));
  sim.background(writes);
  await Promise.race([writes, sim.pause(2000)]);
  for (const key of [...COUNTERS, ...COUNTERS, ...COUNTERS]) {
    const caller = sim.newCaller('plain');
    caller.prefer(key, node.nodeId);
    sim.background(invariants.readCounter(caller, key));
  }
  await sim.pause(rng.range(5, 100));
  node.resume();
};

/** Every replica must apply each entry as a model does, which shares no code with the server. */
export const appliedLog: Feature = {
  kind: 'setting',
  attach(sim, rng) {
    const own = new Transactions(sim, rng);
    sim.transactions = own;
    return { drain: (isHealed) => own.check(isHealed) };
  },
};

/** Bank transfers, an on-call roster and counters, and short histories on three keys. */
export const transactions: Feature = {
  kind: 'workload',
  weight: 2,
  needs: ['appliedLog'],
  workloads: {
    ...workloadOf('transact', 'sdk', 'forwarded', 'plain'),
    ...workloadOf('history', 'forwarded', 'sdk', 'plain'),
  },
  faults: [{ txnsContended, txnsAtDeposedLeader, writesOvertaken }],
  events: {
    common: ['transaction committed', 'transaction rejected'],
    rare: ['transaction unknown', 'transaction repeated', 'overtaken writes completed'],
  },
};
