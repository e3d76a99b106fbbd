// One run of the cluster simulation: real nodes, callers and injected faults in virtual time. A plan determines the
// whole run.
import { checkLinearizability, Rng, registerMap, VirtualClock, VirtualNet, Wires } from 'nori-testkit';
import type { KeyHasher } from 'norikv-protocol';
import { Router } from '../../../src/core/requests/router.js';
import { evenRanges, SHARD_COUNT } from '../../../src/domain/cluster/groups.js';
import type { Logger } from '../../../src/ports/logger.js';
import { Caller, type CallerKind, type HistoryOperation } from '../clients/caller.js';
import { recordAppliesIn } from '../cluster/applied-log.js';
import { BUILDS } from '../cluster/builds.js';
import { initialize } from '../cluster/initialization.js';
import { ClockSpread } from '../cluster/node-clock.js';
import { checkContact } from '../cluster/readiness.js';
import { type SharedState, SimulatedNode } from '../cluster/simulated-node.js';
import { FAULTS } from '../faults/faults.js';
import { GreedyClients } from '../features/admission/greedy-clients.js';
import { Ageing } from '../features/ageing/ageing.js';
import { Backups, writeChainLink } from '../features/backups/backups.js';
import { loseQuorumAndRecover } from '../features/backups/recovery.js';
import { replaceAndReinstate } from '../features/backups/replaced-cluster.js';
import { startFromRestore } from '../features/backups/restored-cluster.js';
import { checkLeaders, prepareLeaders } from '../features/failover/leader-placement.js';
import { stressLeases } from '../features/failover/leases.js';
import { sampleRepeatedly } from '../features/key-samples.js';
import { Emptying } from '../features/repair/emptying.js';
import { SelfRepair } from '../features/repair/self-repair.js';
import { runScenario, SIZE_DIVISOR } from '../features/replication/slow-follower.js';
import { fillAndDeletePrefix } from '../features/scans/prefixes.js';
import { deleteBesideWrites } from '../features/scans/range-deletes.js';
import { ScanIndexOracle } from '../features/scans/scan-indexes.js';
import { varyScanPeers } from '../features/scans/scan-peers.js';
import { scanDuringBatch, scanFixedKeys, scanLiveKeys, writeFixedKeys } from '../features/scans/scans.js';
import { Splits } from '../features/splits/splits.js';
import { TopologyChanges } from '../features/topology/topology.js';
import { checkWorkers, startWorkers } from '../features/topology/workers.js';
import { addZones, checkZones, setInitialZones } from '../features/topology/zones.js';
import { Transactions } from '../features/transactions/transactions.js';
import { Upgrades } from '../features/upgrades.js';
import { UserChanges } from '../features/user-changes.js';
import { checkWrongClocksAreIsolated, setMinorityWrong, writeLongLivedKeys } from '../features/wrong-clocks.js';
import { scaleAgeingLimits } from '../limits/ageing-patches.js';
import { useSmallTables } from '../limits/small-tables.js';
import type { Coverage, CoveredEvent } from './coverage.js';
import { brief, type EventLog, keyViolation, lineAt, logKeyHistory } from './event-log.js';
import { type Plan, type PlannedFault, SHORT_MS } from './plan.js';
import { type Job, PROFILES, type Profile } from './profiles.js';
import { hasColdReads, placementOf, type Run } from './runs.js';

const GROUPS = 8;
const SHARDS = 8;
const KEYS_PER_SHARD = 8;
/** The longest pause between two operations of a caller. */
const REST_MS = 100;
/** `forMs` counts the pauses between faults. With their durations, none starts later than this multiple of it. */
const FAULT_WINDOW = 3;
/** The pause for scans, and for the callers of a slow-follower scenario. */
const LONG_REST_MS = 500;
/** The flushes of a run with cold reads, and the longest pause between two of them. */
const COLD_FLUSHES = 16;
const FLUSH_PAUSE_MS = 800;
/** Callers that are created during a run are numbered from here. */
const EXTRA_CALLERS_FROM = 100;
/** After healing, every key must be readable and all replicas must agree within this time. */
const HEALING_MS = 60_000;
/** A decommission must complete within this time, despite concurrent faults. */
const DECOMMISSION_TIMEOUT_MS = 10 * 60_000;
const WRITING_JOBS: readonly Job[] = ['write', 'transact', 'history', 'lock', 'prefix', 'view'];

export interface RunReport extends Run {
  /** Undefined if the run passed. */
  readonly violation: string | undefined;
  readonly operations: number;
  readonly unknown: number;
  /** Messages that were delivered more than 5 s after they were sent. */
  readonly late: number;
  readonly virtualMs: number;
  /** How often each of the events in coverage.ts occurred. */
  readonly coverage: Coverage;
}

/** Divides the size limits that scaled-sizes.ts has made adjustable. */
const divideSizes = (divisor: number): void => {
  const { NORI_SIZE_SETTERS: setters } = globalThis as { NORI_SIZE_SETTERS?: ((divisor: number) => void)[] };
  for (const set of setters!) set(divisor);
  Object.assign(globalThis, { NORI_SIZE_DIVISOR: divisor });
};

/**
 * A simulated cluster and its callers. {@link Simulation.run} goes through these steps:
 *
 * 1. Start the nodes and connect the callers.
 * 2. Run the callers' workloads and the plan's fault sequences concurrently.
 * 3. Heal: release the links, and resume or restart every node. Complete the split, if the profile has one.
 * 4. Read every key, wait for the replicas to converge, and check the history for linearizability. Check the
 *    transactions and watches, if the profile has any.
 * 5. Check that the cluster has repaired itself, has its scan indexes and spans its zones, if the profile asks for
 *    that.
 * 6. Check the backups, if the profile takes any. One that loses its quorum is recovered instead of step 4.
 *
 * All randomness comes from the plan's seeds. Adding, removing or reordering a draw changes what every seed does.
 */
export class Simulation {
  readonly clock = new VirtualClock({ needsTurn: () => this.#net.needsTurn() });
  readonly rng: Rng;
  readonly profile: Profile;
  /** The number of Raft groups, which a split changes. */
  groups: number;
  readonly wires: Wires;
  nodes: readonly SimulatedNode[];
  readonly callers: readonly Caller[];
  /** The callers whose job is one of {@link WRITING_JOBS}, or all callers if there are none. */
  readonly writers: readonly Caller[];
  /** The keys whose history is checked, by shard. */
  readonly families: readonly (readonly string[])[];
  readonly shared: SharedState;
  /** Undefined unless the profile takes backups. */
  readonly backups: Backups | undefined;
  /** Undefined unless the profile repairs itself. */
  readonly selfRepair: SelfRepair | undefined;
  /** Undefined unless the profile has transactions. */
  readonly transactions: Transactions | undefined;
  /** Undefined unless the profile splits its group. */
  readonly splits: Splits | undefined;
  /** Undefined unless the profile has small budgets. */
  readonly greedy: GreedyClients | undefined;
  /** Undefined unless the profile empties replicas. */
  readonly emptying: Emptying | undefined;
  readonly coverage: Coverage = {};
  isHealed = false;
  #router: Router;
  readonly #scanIndexes: ScanIndexOracle | undefined;
  readonly #plan: Plan;
  readonly #net: VirtualNet;
  readonly #log: EventLog;
  #expiringKeys = 0;
  #joined: number;
  readonly #freshKeys: string[] = [];
  readonly #background: Promise<unknown>[] = [];
  readonly #extraCallers: Caller[] = [];
  /** Keys that scans must return, with their values. */
  #fixed: ReadonlyMap<string, string> = new Map();
  /** Membership changes run one at a time, because losing two disks at once could legitimately lose data. */
  #isChanging = false;
  #isOver = false;
  /** Set while the callers must wait. Each one that does has added the function that lets it continue. */
  #parked: (() => void)[] | undefined;

  constructor(plan: Plan, hasher: KeyHasher, log: EventLog, logger?: Logger) {
    this.#plan = plan;
    this.profile = PROFILES[plan.profile];
    this.groups = this.profile.groups ?? GROUPS;
    this.#joined = plan.nodes;
    const founders = Array.from({ length: plan.nodes }, (_, i) => `n${i + 1}`);
    const sizeDivisor = this.profile.scenario === undefined ? 1 : SIZE_DIVISOR;
    divideSizes(sizeDivisor);
    Object.assign(globalThis, { NORI_KEPT_BYTES: this.profile.keptBytesMax });
    useSmallTables(this.profile);
    scaleAgeingLimits(this.profile.ages === true);
    this.rng = new Rng(plan.seed);
    this.selfRepair = this.profile.repairsItself ? new SelfRepair(this, this.rng.fork()) : undefined;
    this.#scanIndexes = this.profile.checksScanIndexes ? new ScanIndexOracle(this) : undefined;
    this.wires = new Wires(this.clock, this.rng.fork());
    this.#net = new VirtualNet(this.wires, sizeDivisor);
    this.#log = log;
    stressLeases(this);
    const sim = this;
    this.#router = new Router(hasher, evenRanges(SHARD_COUNT, this.groups));
    this.shared = {
      clock: this.clock,
      wires: this.wires,
      net: this.#net,
      endpoints: new Map(),
      count: (event) => this.count(event),
      hasher,
      get router() {
        return sim.#router;
      },
      get splits() {
        return sim.splits;
      },
      profile: this.profile,
      versions: new Map(),
      writes: [],
      founders,
      installed: new Map(),
      leaderPlacement: placementOf(plan),
      hasColdReads: hasColdReads(plan),
      groups: this.groups,
      clocks: new ClockSpread(),
      observer: this.selfRepair ?? this.#scanIndexes,
      get nodeIds() {
        return sim.nodes.map(({ nodeId }) => nodeId);
      },
      nodeOf: (nodeId) => this.nodes.find((node) => node.nodeId === nodeId),
      ...(logger === undefined ? {} : { logger }),
    };
    this.nodes = founders.map((nodeId) => new SimulatedNode(nodeId, this.shared, this.rng.fork()));
    this.callers = plan.callers.map(
      ({ number, kind }) => new Caller(number, kind, this.shared, new Rng(plan.seed * 100 + number)),
    );
    const writers = this.callers.filter((_, i) => WRITING_JOBS.includes(plan.callers[i]!.job));
    this.writers = writers.length > 0 ? writers : this.callers;
    this.families = Array.from({ length: SHARDS }, (_, shard) =>
      Array.from({ length: KEYS_PER_SHARD }, (_, i) => `{s${shard}}${i}`),
    );
    this.backups = this.profile.takesBackups ? new Backups(this, this.rng.fork()) : undefined;
    this.transactions = this.profile.hasTransactions ? new Transactions(this, this.rng.fork()) : undefined;
    this.splits = this.profile.splits ? new Splits(this, this.rng.fork()) : undefined;
    this.greedy = this.profile.budgets && new GreedyClients(this, this.rng.fork());
    this.emptying = this.profile.emptiesReplicas ? new Emptying(this, this.rng.fork()) : undefined;
  }

  /** A split has been committed. */
  useGroups(count: number): void {
    this.groups = count;
    this.#router = new Router(this.shared.hasher, evenRanges(SHARD_COUNT, count));
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** A caller beside those of the plan. Its history is checked with theirs. */
  newCaller(kind: Exclude<CallerKind, 'sdk'>): Caller {
    const caller = new Caller(EXTRA_CALLERS_FROM + this.#extraCallers.length, kind, this.shared, this.rng.fork());
    this.#extraCallers.push(caller);
    return caller;
  }

  /** A key with no other writer, so no later write hides a lost or repeated one. It is checked at the end. */
  freshKey(rng: Rng): string {
    const key = `{s${rng.int(SHARDS)}} fresh ${this.#freshKeys.length}`;
    this.#freshKeys.push(key);
    return key;
  }

  /** Lets a call run in the background. The run waits for it before the final checks, and fails if it does. */
  background(call: Promise<unknown>): void {
    // Handled here so that it is reported once, by the run.
    call.catch(() => {});
    this.#background.push(call);
  }

  /** Polls until `problem` returns none. @throws Error with the problem that remains after `ms` */
  async eventually(ms: number, problem: () => string | undefined | Promise<string | undefined>): Promise<void> {
    const untilMs = this.clock.monotonic() + ms;
    for (;;) {
      const found = problem();
      const text = found instanceof Promise ? await found : found;
      if (text === undefined) return;
      if (this.clock.monotonic() > untilMs) throw new Error(text);
      await this.pause(500);
    }
  }

  /** Resolves when the plan's callers have finished their operations, and wait for `resumeCallers`. */
  parkCallers(): Promise<void> {
    const parked: (() => void)[] = [];
    this.#parked = parked;
    return this.eventually(HEALING_MS, () => (parked.length < this.callers.length ? 'A caller is stuck' : undefined));
  }

  resumeCallers(): void {
    for (const resume of this.#parked ?? []) resume();
    this.#parked = undefined;
  }

  /** Ends the run at once, from outside of its promises. */
  fail(error: unknown): void {
    this.clock.setTimer(0, () => {
      throw error;
    });
  }

  count(event: CoveredEvent, times = 1): void {
    if (times > 0) this.coverage[event] = (this.coverage[event] ?? 0) + times;
  }

  log(line: string): void {
    const atMs = this.clock.monotonic();
    this.#log(lineAt(atMs, line), atMs);
  }

  /** Picks a checked key from a skewed distribution, so that cold keys keep their values for a long time. */
  #key(rng: Rng): string {
    const family = this.families[Math.floor(SHARDS * rng.next() ** 3)]!;
    return family[Math.floor(KEYS_PER_SHARD * rng.next() ** 2)]!;
  }

  pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.clock.setTimer(ms, resolve));
  }

  /** Resets all connections between two hosts and drops the bytes in flight. */
  disconnect(one: string, other: string): void {
    this.wires.reset(one, other);
    this.#net.reset(one, other);
  }

  /** Runs `change` unless another membership change is in progress. */
  async changeMembers(change: () => Promise<void>): Promise<void> {
    if (this.#isChanging) return;
    this.#isChanging = true;
    await change();
    this.#isChanging = false;
  }

  /** Starts a node that is down, if it still belongs to the cluster. */
  async restart(node: SimulatedNode): Promise<void> {
    if (!node.isUp && this.nodes.includes(node)) await node.start();
  }

  /** Starts a new node that joins the cluster. */
  async join(nodeId = `n${++this.#joined}`): Promise<SimulatedNode> {
    const node = new SimulatedNode(nodeId, this.shared, this.rng.fork());
    this.log(`${node.nodeId} joins`);
    this.nodes = [...this.nodes, node];
    await node.start();
    return node;
  }

  /** Removes a node from the set that callers and faults choose from. */
  forget(node: SimulatedNode): void {
    this.nodes = this.nodes.filter((other) => other !== node);
  }

  /** Decommissions a node and resolves when it has been removed. @throws Error on timeout */
  async decommission(node: SimulatedNode): Promise<void> {
    this.log(`${node.nodeId} is being decommissioned`);
    const untilMs = this.clock.monotonic() + DECOMMISSION_TIMEOUT_MS;
    for (;;) {
      const others = this.nodes.filter((other) => other !== node && other.isUp);
      const { removed } = (await this.rng.pick(others)?.decommission(node.nodeId)) ?? { removed: false };
      if (removed) break;
      if (this.clock.monotonic() > untilMs) throw new Error(`${node.nodeId} was not removed in time`);
      await this.pause(1000);
    }
    this.log(`${node.nodeId} has been removed`);
    node.kill(false);
    this.forget(node);
  }

  /** @throws Error that describes the first violation */
  async run(): Promise<void> {
    const { sequences, forMs, seed, callers } = this.#plan;
    const { hasWrongClocks, hasZones, hasWorkers, scenario, variesScanPeers } = this.profile;
    const rng = this.rng.fork();
    if (hasWrongClocks && rng.chance(0.3)) setMinorityWrong(this, rng);
    const userChanges = this.profile.changesUsers ? new UserChanges(this, rng.fork()) : undefined;
    if (variesScanPeers !== undefined && rng.chance(variesScanPeers)) varyScanPeers(this, rng);
    if (hasZones) setInitialZones(this, rng);
    const topology = this.profile.changesTopology ? new TopologyChanges(this, rng.fork()) : undefined;
    const upgrades = this.profile.upgrades && new Upgrades(this, rng.fork());
    await initialize(this, new Rng(seed));
    this.#checkNodes();
    this.log('the cluster serves');
    const checkRestored = this.profile.startsFromRestore ? await startFromRestore(this, rng) : undefined;
    if (this.profile.isReplacedFirst) await replaceAndReinstate(this, rng);
    if (this.profile.checksLeaders) await prepareLeaders(this, rng, forMs);
    await Promise.all(this.callers.map((caller) => caller.connect()));
    if (callers.some(({ job }) => job === 'scan')) this.#fixed = await writeFixedKeys(this, rng);
    if (this.emptying !== undefined) await this.emptying.start();
    await this.selfRepair?.start();
    if (this.greedy !== undefined) await this.greedy.start();
    const checkLongLivedKeys = hasWrongClocks || hasWorkers ? await writeLongLivedKeys(this) : undefined;
    // A violation that a caller detects ends the run at once.
    const workloads = Promise.all(
      callers.map(({ job, number }, i) => this.#work(job, this.callers[i]!, new Rng(seed * 100 + 50 + number))),
    );
    if (hasZones) await Promise.race([addZones(this, rng), workloads]);
    if (hasWorkers) await Promise.race([startWorkers(this, rng), workloads]);
    if (topology !== undefined) await Promise.race([topology.start(), workloads]);
    if (this.splits !== undefined) await Promise.race([this.splits.start(), workloads]);
    const faults = sequences.map((queue) => this.#injectFaults(queue));
    if (this.shared.hasColdReads) this.background(this.#keepFlushing(rng.fork()));
    if (this.profile.samplesKeys)
      this.background(sampleRepeatedly(this, rng.fork()).catch((error) => this.fail(error)));
    if (this.greedy !== undefined) this.background(this.greedy.run());
    if (userChanges !== undefined) this.background(userChanges.run());
    if (upgrades !== undefined) faults.push(upgrades.run());
    const backups = this.backups?.run();
    if (backups !== undefined) this.background(backups);
    if (scenario !== undefined) faults.push(runScenario(scenario, this, rng));
    if (this.emptying !== undefined) faults.push(this.emptying.run());
    if (this.profile.ages) faults.push(new Ageing(this, rng).live(Math.ceil(forMs / SHORT_MS)));
    await Promise.race([Promise.all([this.pause(forMs), ...faults]), workloads]);
    await this.#heal();
    if (this.splits !== undefined) await Promise.race([this.splits.complete(), workloads]);
    await Promise.race([this.pause(2000), workloads]);
    let checkRecovery: (() => Promise<void>) | undefined;
    if (this.profile.losesQuorum) {
      this.backups!.stop();
      await backups;
      checkRecovery = await loseQuorumAndRecover(this, this.backups!.archive, rng);
    }
    this.#isOver = true;
    await Promise.all([workloads, ...this.#background]);
    this.#checkNodes();
    if (this.transactions !== undefined) await this.transactions.check(checkRecovery === undefined);
    if (checkRecovery !== undefined) {
      this.#checkHistory();
      return checkRecovery();
    }
    await this.#readEverything();
    await this.converge([...this.families.flat(), ...this.#freshKeys]);
    if (this.greedy !== undefined) await this.greedy.check();
    await checkLongLivedKeys?.();
    await checkRestored?.();
    if (hasWrongClocks) await checkWrongClocksAreIsolated(this);
    await userChanges?.check();
    if (upgrades !== undefined) await upgrades.check();
    this.#checkHistory();
    await this.selfRepair?.check();
    await this.splits?.check();
    await this.#scanIndexes?.check();
    await checkContact(this);
    if (hasZones) await checkZones(this);
    if (topology !== undefined) await topology.check();
    if (hasWorkers) await checkWorkers(this);
    if (this.profile.checksLeaders) await checkLeaders(this);
    await this.transactions?.views?.checkReleased();
    await this.backups?.check();
  }

  get history(): HistoryOperation[] {
    return [...this.callers, ...this.#extraCallers].flatMap(({ history }) => history);
  }

  #checkNodes(): void {
    for (const { nodeId, failure, mayBeRefused } of this.nodes) {
      if (failure !== undefined && !mayBeRefused)
        throw new Error(`${nodeId} exited: ${failure.message}`, { cause: failure });
    }
  }

  async #work(job: Job, caller: Caller, rng: Rng): Promise<void> {
    for (let round = 1; !this.#isOver; round++) {
      if (this.#parked !== undefined) await new Promise<void>((resolve) => this.#parked!.push(resolve));
      else if (job === 'none') await this.pause(1000);
      else if (job === 'write') await this.#call(caller, rng);
      else if (job === 'watch') await this.#watch(caller, rng);
      else if (job === 'chain') await writeChainLink(this, caller, rng, round);
      else if (job === 'prefix') await fillAndDeletePrefix(this, caller, rng, round);
      else if (job === 'erase') await deleteBesideWrites(this, caller, rng, round);
      else if (job === 'batch') await scanDuringBatch(this, caller, rng, round);
      else if (job === 'scan' || job === 'scanLive') await this.#scan(job, caller, rng);
      else await this.transactions!.work(job, caller, rng);
    }
  }

  async #call(caller: Caller, rng: Rng): Promise<void> {
    const key = this.#key(rng);
    const roll = rng.int(100);
    if (this.profile.insertsKeys && rng.chance(0.3)) await caller.put(this.freshKey(rng));
    else if (roll < 25) await caller.get(key);
    else if (roll < 35) await caller.get(key, 'linearizable');
    else if (roll < 65) await caller.put(key);
    else if (roll < 90) await caller.compareAndSet(key);
    else await caller.delete(key);
    const { scenario, restMs = scenario === undefined ? REST_MS : LONG_REST_MS } = this.profile;
    await this.pause(rng.next() * restMs);
  }

  /** Checks expiry in shards that few other writes advance the time of. */
  async #watch(caller: Caller, rng: Rng): Promise<void> {
    const key = `{quiet ${rng.int(SHARDS)}} burns ${++this.#expiringKeys}`;
    if (rng.chance(0.5)) await caller.checkExpiry(key, () => this.#isOver);
    else await caller.lock(key);
  }

  async #scan(job: Job, caller: Caller, rng: Rng): Promise<void> {
    if (job === 'scan' && rng.chance(0.75)) await scanFixedKeys(this, caller, rng, this.#fixed);
    else await scanLiveKeys(this, caller, rng);
    await this.pause(rng.next() * LONG_REST_MS * (job === 'scan' ? 1 : 4));
  }

  async #injectFaults(sequence: readonly PlannedFault[]): Promise<void> {
    let untilMs = this.clock.monotonic() + FAULT_WINDOW * this.#plan.forMs;
    for (const [at, { afterMs, fault, seed }] of sequence.entries()) {
      // A split needs healthy voters, so it would otherwise come after most faults.
      if (this.splits !== undefined && at === sequence.length >> 1) {
        await this.splits.untilLaterStep();
        untilMs = this.clock.monotonic() + FAULT_WINDOW * this.#plan.forMs;
        await this.pause(afterMs % 300);
      } else await this.pause(afterMs);
      if (this.#isOver || this.clock.monotonic() > untilMs) return;
      await FAULTS[fault](this, new Rng(seed));
    }
  }

  /** Few runs are long enough to fill a memtable, and only keys in tables can miss the cache. */
  async #keepFlushing(rng: Rng): Promise<void> {
    for (let flushes = 0; flushes < COLD_FLUSHES && !this.#isOver; flushes++) {
      await this.pause(rng.next() * FLUSH_PAUSE_MS);
      const node = rng.pick(this.nodes);
      node.run(() => void node.flushTables());
    }
  }

  async #heal(): Promise<void> {
    this.log('healing');
    this.isHealed = true;
    this.wires.release();
    for (const node of this.nodes) {
      node.resume();
      node.delayTables(0);
      await this.restart(node);
    }
  }

  async #readEverything(): Promise<void> {
    const [reader] = this.callers;
    const untilMs = this.clock.monotonic() + HEALING_MS;
    for (const key of [...this.families.flat(), ...this.#freshKeys]) {
      while ((await reader!.get(key, 'linearizable')) === undefined) {
        if (this.clock.monotonic() > untilMs) throw keyViolation(key, `${key} cannot be read after healing`);
      }
    }
  }

  /** Waits until all replicas hold the same values for `keys`. @throws Error when they do not */
  async converge(keys: readonly string[]): Promise<void> {
    const untilMs = this.clock.monotonic() + HEALING_MS;
    for (const key of keys) {
      for (;;) {
        const held = await Promise.all(this.nodes.map((node) => node.holds(key)));
        // `NOT_LEADER` comes from nodes without a replica.
        if (new Set(held.filter((text) => text !== 'NOT_LEADER')).size === 1) break;
        if (this.clock.monotonic() > untilMs) {
          const all = held.map((text, i) => `${text} at ${this.nodes[i]!.nodeId}`);
          throw keyViolation(key, `Replicas differ: ${key} is ${all.join(', ')}`);
        }
        await this.pause(100);
      }
    }
  }

  #checkHistory(): void {
    const verdict = checkLinearizability(registerMap, this.history);
    if (verdict.result === 'not-linearizable') {
      const { partition, text } = verdict.violation;
      throw keyViolation(String(partition), text);
    }
    if (verdict.result !== 'linearizable') throw new Error(`The history could not be checked: ${verdict.result}`);
  }
}

/** Virtual time advances in steps of this length, and promises settle between the steps. */
const STEP_MS = 1000;
/** A run that takes more steps is livelocked. An ageing profile may take as many in each round. */
const STEPS_MAX = 30 * 60;

/** Runs a plan to its end, or to the first violation. */
export const runSimulation = async (
  plan: Plan,
  hasher: KeyHasher,
  log: EventLog = () => {},
  logger?: Logger,
): Promise<RunReport> => {
  const sim = new Simulation(plan, hasher, log, logger);
  for (const { useClock } of Object.values(BUILDS)) useClock(sim.clock);
  // norikv-client uses Math.random for its backoff and its choice of nodes.
  const { random } = Math;
  const mathRandom = new Rng(plan.seed);
  Math.random = () => mathRandom.next();
  let isDone = false;
  let violation: string | undefined;
  globalThis.NORI_VIOLATION = undefined;
  const fail = (symptom: Error) => {
    if (isDone) return;
    isDone = true;
    // An assertion names the cause, also if a node has caught its error.
    const error = globalThis.NORI_VIOLATION ?? symptom;
    violation = brief(error.message);
    logKeyHistory(error, sim.history, log);
    sim.log(String(error.stack));
  };
  const checkAssertions = () => globalThis.NORI_VIOLATION && fail(globalThis.NORI_VIOLATION);
  sim.run().then(() => {
    checkAssertions();
    isDone = true;
  }, fail);
  const stepsMax = STEPS_MAX * (sim.profile.ages ? Math.ceil(plan.forMs / SHORT_MS) : 1);
  // An exception in a timer callback would end a node's process.
  for (let step = 0; !isDone && step < stepsMax; step++) {
    await sim.clock.advanceAsync(STEP_MS).catch(fail);
    checkAssertions();
  }
  if (!isDone) fail(new Error('The run does not end'));
  Math.random = random;
  recordAppliesIn(undefined);
  for (const caller of sim.callers) caller.close();
  sim.greedy?.close();
  for (const node of sim.nodes) node.kill(false);
  // Connections need virtual time to close.
  await sim.clock.advanceAsync(STEP_MS).catch(fail);
  const { history } = sim;
  return {
    seed: plan.seed,
    profile: plan.profile,
    violation,
    operations: history.length,
    unknown: history.filter(({ output }) => typeof output === 'symbol' && output.description === 'unknown').length,
    late: sim.wires.late,
    virtualMs: sim.clock.monotonic(),
    coverage: sim.coverage,
  };
};
