// One run of the cluster simulation: real nodes, callers and injected faults in virtual time. A plan determines the
// whole run.
import { checkLinearizability, Rng, registerMap, VirtualClock, VirtualNet, Wires } from 'nori-testkit';
import type { KeyHasher } from 'norikv-protocol';
import { Router } from '../../../src/core/requests/router.js';
import { evenRanges, SHARD_COUNT } from '../../../src/domain/cluster/groups.js';
import type { Logger } from '../../../src/ports/logger.js';
import { Caller, type CallerKind, type HistoryOperation } from '../clients/caller.js';
import { plainCalls } from '../clients/plain-calls.js';
import { initialize } from '../cluster/initialization.js';
import { ClockSpread } from '../cluster/node-clock.js';
import { checkContact } from '../cluster/readiness.js';
import { hostOf, placementProblem } from '../cluster/replicas.js';
import { type SharedState, SimulatedNode } from '../cluster/simulated-node.js';
import { GENERAL_FAULTS } from '../faults/faults.js';
import type { GreedyClients } from '../features/admission/greedy-clients.js';
import type { Backups } from '../features/backups/backups.js';
import type { Fault, Phases, Workload } from '../features/feature.js';
import { FEATURES } from '../features/features.js';
import type { Emptying } from '../features/repair/emptying.js';
import type { SelfRepair } from '../features/repair/self-repair.js';
import type { Splits } from '../features/splits/splits.js';
import type { Transactions } from '../features/transactions/transactions.js';
import { useLimits } from '../limits/limits.js';
import type { Coverage } from './coverage.js';
import { type EventLog, keyViolation, lineAt } from './event-log.js';
import type { Plan, PlannedFault } from './plan.js';
import type { Profile } from './profile.js';

const SHARDS = 8;
const KEYS_PER_SHARD = 8;
/** `forMs` counts the pauses between faults. With their durations, none starts later than this multiple of it. */
const FAULT_WINDOW = 3;
/** Callers that are created during a run are numbered from here. */
const EXTRA_CALLERS_FROM = 100;
/** After healing, every key must be readable and all replicas must agree within this time. */
const HEALING_MS = 60_000;
/** All moves of replicas end within this time. */
const SETTLING_MS = 120_000;
/** After healing, a caller rests for half as long as nothing has happened, up to this time. */
const CALM_REST_MS = 2000;
/** A decommission must complete within this time, despite concurrent faults. */
const DECOMMISSION_TIMEOUT_MS = 10 * 60_000;

/**
 * A simulated cluster and its callers. It knows no feature's workload or oracle. {@link Simulation.run} goes through
 * these steps, and calls the features' {@link Phases} between them:
 *
 * 1. Start the nodes and connect the callers.
 * 2. Run the callers' workloads and the plan's fault sequences concurrently.
 * 3. Heal: release the links, and resume or restart every node. Complete the split, if there is one.
 * 4. Run the isolated faults, one at a time.
 * 5. Stop the callers, read every key, wait for the replicas to converge, and check the history for linearizability.
 *
 * All randomness comes from the plan's seeds. Adding, removing or reordering a draw changes what every seed does.
 */
export class Simulation {
  readonly clock = new VirtualClock({ needsTurn: () => this.#net.needsTurn() });
  readonly rng: Rng;
  readonly plan: Plan;
  readonly profile: Profile;
  /** The number of Raft groups, which a split changes. */
  groups: number;
  readonly wires: Wires;
  nodes: readonly SimulatedNode[];
  readonly callers: readonly Caller[];
  /** The callers whose workload writes, or all callers if there are none. */
  readonly writers: readonly Caller[];
  /** The keys whose history is checked, by shard. */
  readonly families: readonly (readonly string[])[];
  readonly shared: SharedState;
  /** What a feature offers to others. Each is undefined in a run without that feature. */
  backups?: Backups;
  selfRepair?: SelfRepair;
  transactions?: Transactions;
  splits?: Splits;
  greedy?: GreedyClients;
  emptying?: Emptying;
  readonly coverage: Coverage = {};
  isHealed = false;
  #router: Router;
  readonly #phases: readonly Phases[];
  readonly #faults: Readonly<Record<string, Fault>>;
  readonly #workloads: Readonly<Record<string, Workload>>;
  readonly #net: VirtualNet;
  readonly #log: EventLog;
  #joined: number;
  readonly #freshKeys: string[] = [];
  readonly #background: Promise<unknown>[] = [];
  readonly #extraCallers: Caller[] = [];
  readonly #nodeListeners: ((node: SimulatedNode) => void)[] = [];
  readonly #keptDown = new Set<SimulatedNode>();
  #exclusive: Promise<unknown> = Promise.resolve();
  #isOver = false;
  #lastEventMs = 0;
  #nextEvent = Promise.withResolvers<void>();
  /** Set while the callers must wait. Each one that does has added the function that lets it continue. */
  #parked: (() => void)[] | undefined;

  constructor(plan: Plan, hasher: KeyHasher, log: EventLog, logger?: Logger) {
    const { profile } = plan;
    const features = plan.features.map((name) => FEATURES[name]);
    this.plan = plan;
    this.profile = profile;
    this.groups = profile.groups;
    this.#joined = profile.hosts;
    this.#faults = Object.assign({}, GENERAL_FAULTS, ...features.flatMap((f) => [f.faults, f.isolatedFaults].flat()));
    this.#workloads = Object.assign({ plain: plainCalls }, ...features.map(({ workloads }) => workloads));
    const founders = Array.from({ length: profile.hosts }, (_, i) => `n${i + 1}`);
    useLimits(profile);
    this.rng = new Rng(plan.seed);
    this.wires = new Wires(this.clock, this.rng.fork());
    this.#net = new VirtualNet(this.wires, profile.sizeDivisor);
    this.#log = log;
    const sim = this;
    this.#router = new Router(hasher, evenRanges(SHARD_COUNT, this.groups));
    this.shared = {
      clock: this.clock,
      wires: this.wires,
      net: this.#net,
      endpoints: new Map(),
      log: (line) => this.log(line),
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
      groups: this.groups,
      clocks: new ClockSpread(),
      observers: [],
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
    const writers = this.callers.filter((_, i) => this.#workloads[plan.callers[i].workload].writes);
    this.writers = writers.length > 0 ? writers : this.callers;
    this.families = Array.from({ length: SHARDS }, (_, shard) =>
      Array.from({ length: KEYS_PER_SHARD }, (_, i) => `{s${shard}}${i}`),
    );
    this.#phases = features.flatMap(({ attach }) => attach?.(this, this.rng.fork()) ?? []);
  }

  /** A split has been committed. */
  useGroups(count: number): void {
    this.groups = count;
    this.#router = new Router(this.shared.hasher, evenRanges(SHARD_COUNT, count));
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Ends the workloads and the features' work in the background. */
  stop(): void {
    this.#isOver = true;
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

  /** Lets a call run in the background. The run waits for it before the final checks, and fails at once if it does. */
  background(call: Promise<unknown>): void {
    call.catch((error) => this.fail(error));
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

  count(event: string, times = 1): void {
    if (times > 0) this.coverage[event] = (this.coverage[event] ?? 0) + times;
  }

  log(line: string): void {
    const atMs = this.clock.monotonic();
    this.#log(lineAt(atMs, line), atMs);
    this.#lastEventMs = atMs;
    this.#nextEvent.resolve();
    this.#nextEvent = Promise.withResolvers();
  }

  pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.clock.setTimer(ms, resolve));
  }

  /** Resets all connections between two hosts and drops the bytes in flight. */
  disconnect(one: string, other: string): void {
    this.wires.reset(one, other);
    this.#net.reset(one, other);
  }

  /**
   * Runs the faults that remove a disk, a member or a host one after the other. Two at once could rightly lose data,
   * or each wait for the quorum that the other has taken.
   */
  exclusively(fault: () => Promise<unknown>): Promise<void> {
    const turn = this.#exclusive.then(fault);
    this.#exclusive = turn;
    return turn.then(() => {});
  }

  /** Like {@link Simulation.exclusively}, for a fault that counts on every other replica. No table is damaged meanwhile. */
  whileIntact(fault: () => Promise<unknown>): Promise<void> {
    return this.exclusively(() => this.selfRepair?.whileIntact(fault) ?? fault());
  }

  /** Cuts the power of nodes. No other fault restarts them before `work` has ended. */
  async whileDown(nodes: readonly SimulatedNode[], work: () => Promise<unknown>): Promise<void> {
    for (const node of nodes) {
      node.kill(true);
      this.#keptDown.add(node);
    }
    await work();
    for (const node of nodes) this.#keptDown.delete(node);
    await Promise.all(nodes.map((node) => this.restart(node)));
  }

  /** Starts a node that is down, if it still belongs to the cluster. */
  async restart(node: SimulatedNode): Promise<void> {
    if (!node.isUp && this.nodes.includes(node) && !this.#keptDown.has(node)) await node.start();
  }

  /** Calls `listener` for each node, and for each later one before its first start. */
  forEveryNode(listener: (node: SimulatedNode) => void): void {
    for (const node of this.nodes) listener(node);
    this.#nodeListeners.push(listener);
  }

  /** Starts a new node that joins the cluster. A further worker has its host's zone and clock. */
  async join(nodeId = `n${++this.#joined}`): Promise<SimulatedNode> {
    const node = new SimulatedNode(nodeId, this.shared, this.rng.fork());
    const main = this.shared.nodeOf(hostOf(nodeId));
    const zones = Map.groupBy(this.mainWorkers, ({ zone }) => zone);
    node.zone = main?.zone ?? [...zones].sort(([, a], [, b]) => a.length - b.length)[0][0];
    if (main?.wrongClockMs) node.setWrongClock(main.wrongClockMs);
    for (const listener of this.#nodeListeners) listener(node);
    this.log(`${node.nodeId} joins`);
    this.nodes = [...this.nodes, node];
    await node.start();
    return node;
  }

  /** One node for each host. */
  get mainWorkers(): SimulatedNode[] {
    return this.nodes.filter(({ nodeId }) => hostOf(nodeId) === nodeId);
  }

  get hosts(): string[] {
    return this.mainWorkers.map(({ nodeId }) => nodeId);
  }

  workersOn(host: string): SimulatedNode[] {
    return this.nodes.filter(({ nodeId }) => hostOf(nodeId) === host);
  }

  /** The nodes that are the only worker of their host, so that they can lose their disk or leave by themselves. */
  get loneNodes(): SimulatedNode[] {
    return this.mainWorkers.filter(({ nodeId }) => this.workersOn(nodeId).length === 1);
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
    const { sequences, isolated, forMs, seed, callers } = this.plan;
    const each = async (phase: keyof Phases, ...args): Promise<void> => {
      for (const phases of this.#phases) await phases[phase]?.(...args);
    };
    await initialize(this, new Rng(seed));
    this.#checkNodes();
    this.log('the cluster serves');
    await each('prepare');
    await Promise.all(this.callers.map((caller) => caller.connect()));
    await each('fill');
    for (const [at, { workload, number }] of callers.entries()) {
      this.background(this.#work(this.#workloads[workload], this.callers[at], new Rng(seed * 100 + 50 + number)));
    }
    await each('begin');
    const faults = sequences.map((sequence) => this.#injectFaults(sequence));
    for (const { background } of this.#phases) if (background !== undefined) this.background(background());
    await Promise.all([this.pause(forMs), ...faults, ...this.#phases.map(({ script }) => script?.())]);
    await each('beforeHealing');
    this.log('healing');
    this.isHealed = true;
    await this.release();
    await each('settle');
    for (const { fault, seed } of isolated) {
      await this.calm();
      await this.whileIntact(() => this.#faults[fault](this, new Rng(seed)));
    }
    await this.pause(2000);
    const checkRest = await this.#phases.find(({ destroy }) => destroy)?.destroy();
    this.stop();
    await Promise.all(this.#background);
    this.#checkNodes();
    await each('drain', checkRest === undefined);
    if (checkRest !== undefined) {
      this.#checkHistory();
      await checkRest();
      return;
    }
    await this.#readEverything();
    await this.converge([...this.families.flat(), ...this.#freshKeys]);
    this.#checkHistory();
    await each('check');
    await checkContact(this);
    await each('end');
  }

  /** For a healed cluster: corrects the clocks, and waits until all nodes are ready and no replica moves. */
  async calm(): Promise<void> {
    for (const node of this.nodes) node.correctClock();
    const problemOf = ({ nodeId, service, parts }: SimulatedNode): string | undefined => {
      const { ready, reasons } = service?.status() ?? {};
      return ready && !parts?.opened.store.storage.isFull ? undefined : `${nodeId} does not recover: ${reasons}`;
    };
    await this.eventually(SETTLING_MS, () => placementProblem(this) ?? this.nodes.map(problemOf).find(Boolean));
  }

  get history(): HistoryOperation[] {
    return [...this.callers, ...this.#extraCallers].flatMap(({ history }) => history);
  }

  #checkNodes(): void {
    for (const { nodeId, failure, mayExit } of this.nodes) {
      if (failure !== undefined && !mayExit)
        throw new Error(`${nodeId} exited: ${failure.message}`, { cause: failure });
    }
  }

  async #work({ step }: Workload, caller: Caller, rng: Rng): Promise<void> {
    for (let round = 1; !this.#isOver; round++) {
      if (this.#parked !== undefined) await new Promise<void>((resolve) => this.#parked!.push(resolve));
      else await step(this, caller, rng, round);
      if (this.isHealed) await this.#restWhileCalm();
    }
  }

  /** A healed cluster often waits for a timer, and calls in that time cost much and find little. */
  #restWhileCalm(): Promise<void> {
    const calmMs = this.clock.monotonic() - this.#lastEventMs;
    return Promise.race([this.pause(Math.min(CALM_REST_MS, calmMs / 2)), this.#nextEvent.promise]);
  }

  async #injectFaults(sequence: readonly PlannedFault[]): Promise<void> {
    let untilMs = this.clock.monotonic() + FAULT_WINDOW * this.plan.forMs;
    for (const [at, { afterMs, fault, seed }] of sequence.entries()) {
      // A split needs healthy voters, so it would otherwise come after most faults.
      if (this.splits !== undefined && at === sequence.length >> 1) {
        await this.splits.untilLaterStep();
        untilMs = this.clock.monotonic() + FAULT_WINDOW * this.plan.forMs;
        await this.pause(afterMs % 300);
      } else await this.pause(afterMs);
      if (this.#isOver || this.clock.monotonic() > untilMs) return;
      await this.#faults[fault](this, new Rng(seed));
    }
  }

  /** Ends what the general faults have left: releases the links, and resumes or restarts every node. */
  async release(): Promise<void> {
    this.wires.release();
    for (const node of this.nodes) {
      node.resume();
      node.delayTables(0);
    }
    await Promise.all(this.nodes.map((node) => this.restart(node)));
    await this.splits?.complete();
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
