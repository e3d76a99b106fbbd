// One world under a seed: a cluster of the nodes that ship, callers, and all that can befall them, in virtual time. The same plan does the same.
import { checkLinearizability, Rng, registerMap, VirtualClock } from 'nori-testkit';
import type { KeyHasher } from 'norikv-protocol';
import type { Logger } from '../../src/ports/logger.js';
import { Caller, type Manners, type WorldOperation } from './caller.js';
import { FAULTS } from './faults.js';
import { ClockSpread } from './node-clock.js';
import type { Blow, Plan } from './plan.js';
import { type Job, PROFILES, type Profile, type ProfileName } from './profiles.js';
import { scanDuringBatch, scanFixedKeys, scanLiveKeys, writeFixedKeys } from './scans.js';
import { runScenario, SIZE_DIVISOR } from './slow-follower.js';
import { brief, lineAt, type Tell, tellOfKey, wrongKey } from './story.js';
import { VirtualNet } from './virtual-net.js';
import { live } from './virtual-time.js';
import { Wires } from './wires.js';
import { type Surroundings, WorldNode } from './world-node.js';
import { checkWrongClocksAreIsolated, setMinorityWrong, writeLongLivedKeys } from './wrong-clocks.js';

const GROUPS = 8;
const SHARDS = 8;
const KEYS_PER_SHARD = 8;
/** Between two calls of a caller. */
const REST_MS = 100;
/** `forMs` counts the pauses between faults. With their durations, none starts later than this multiple of it. */
const FAULT_WINDOW = 3;
/** The same for scans, and for the callers beside a slow-follower scenario. */
const LONG_REST_MS = 500;
/** Callers that are created during a run are numbered from here. */
const EXTRA_CALLERS_FROM = 100;
/** When all is well again, everything is answered and alike within this time. */
const HEALING_MS = 60_000;
/** So long may it take until a node has given its replicas away, whatever else happens. */
const LEAVING_MS = 10 * 60_000;

export interface WorldReport {
  readonly seed: number;
  readonly profile: ProfileName;
  /** What was wrong; undefined: nothing. */
  readonly violation: string | undefined;
  readonly operations: number;
  readonly unknown: number;
  /** What arrived seconds after it was sent. */
  readonly late: number;
  readonly virtualMs: number;
}

/** Divides the size limits that scaled-sizes.ts has made adjustable. */
const divideSizes = (divisor: number): void => {
  const { NORI_SIZE_SETTERS: setters } = globalThis as { NORI_SIZE_SETTERS?: ((divisor: number) => void)[] };
  for (const set of setters!) set(divisor);
};

export class World {
  readonly clock = new VirtualClock({ needsTurn: () => this.#net.needsTurn() });
  readonly rng: Rng;
  readonly profile: Profile;
  readonly groups: number;
  readonly wires: Wires;
  nodes: readonly WorldNode[];
  readonly callers: readonly Caller[];
  /** Those of them who write all the time; if there are none, all. */
  readonly writers: readonly Caller[];
  /** Keys whose history is judged, by shard. */
  readonly families: readonly (readonly string[])[];
  readonly #plan: Plan;
  readonly #net: VirtualNet;
  readonly #all: Surroundings;
  readonly #tell: Tell;
  #burnt = 0;
  #joined: number;
  readonly #freshKeys: string[] = [];
  readonly #background: Promise<unknown>[] = [];
  readonly #extraCallers: Caller[] = [];
  /** Keys that scans must return, with their values. */
  #fixed: ReadonlyMap<string, string> = new Map();
  /** Members come and go one after the other: two disks lost at a time would lose data by right. */
  #isChanging = false;
  #isOver = false;

  constructor(plan: Plan, hasher: KeyHasher, tell: Tell, logger?: Logger) {
    this.#plan = plan;
    this.profile = PROFILES[plan.profile];
    this.groups = this.profile.groups ?? GROUPS;
    this.#joined = plan.nodes;
    const founders = Array.from({ length: plan.nodes }, (_, i) => `n${i + 1}`);
    const sizeDivisor = this.profile.scenario === undefined ? 1 : SIZE_DIVISOR;
    divideSizes(sizeDivisor);
    this.rng = new Rng(plan.seed);
    this.wires = new Wires(this.clock, this.rng.fork());
    this.#net = new VirtualNet(this.wires, sizeDivisor);
    this.#tell = tell;
    const world = this;
    this.#all = {
      clock: this.clock,
      wires: this.wires,
      net: this.#net,
      places: new Map(),
      hasher,
      profile: this.profile,
      versions: new Map(),
      founders,
      groups: this.groups,
      clocks: new ClockSpread(),
      get nodeIds() {
        return world.nodes.map(({ nodeId }) => nodeId);
      },
      nodeOf: (nodeId) => this.nodes.find((node) => node.nodeId === nodeId),
      ...(logger === undefined ? {} : { logger }),
    };
    this.nodes = founders.map((nodeId) => new WorldNode(nodeId, this.#all, this.rng.fork()));
    this.callers = plan.callers.map(
      ({ number, manners }) => new Caller(number, manners, this.#all, new Rng(plan.seed * 100 + number)),
    );
    const writers = this.callers.filter((_, i) => plan.callers[i]!.job === 'write');
    this.writers = writers.length > 0 ? writers : this.callers;
    this.families = Array.from({ length: SHARDS }, (_, shard) =>
      Array.from({ length: KEYS_PER_SHARD }, (_, i) => `{s${shard}}${i}`),
    );
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** A caller beside those of the plan. Its history is checked with theirs. */
  newCaller(manners: Exclude<Manners, 'sdk'>): Caller {
    const caller = new Caller(EXTRA_CALLERS_FROM + this.#extraCallers.length, manners, this.#all, this.rng.fork());
    this.#extraCallers.push(caller);
    return caller;
  }

  /** A key that nobody else writes, so no later write hides a lost or repeated one. It is checked at the end. */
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
  async eventually(ms: number, problem: () => string | undefined): Promise<void> {
    const untilMs = this.clock.monotonic() + ms;
    for (let text = problem(); text !== undefined; text = problem()) {
      if (this.clock.monotonic() > untilMs) throw new Error(text);
      await this.pause(500);
    }
  }

  tell(line: string): void {
    const atMs = this.clock.monotonic();
    this.#tell(lineAt(atMs, line), atMs);
  }

  /** One of the keys whose history is judged; as in life, some are hotter than others, and what the cold ones hold stays for long. */
  #key(rng: Rng): string {
    const family = this.families[Math.floor(SHARDS * rng.next() ** 3)]!;
    return family[Math.floor(KEYS_PER_SHARD * rng.next() ** 2)]!;
  }

  pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.clock.setTimer(ms, resolve));
  }

  /** All connections between two end, and what is under way is lost. */
  disconnect(one: string, other: string): void {
    this.wires.reset(one, other);
    this.#net.reset(one, other);
  }

  /** Has `change` done, if no other change of the members is under way. */
  async changeMembers(change: () => Promise<void>): Promise<void> {
    if (this.#isChanging) return;
    this.#isChanging = true;
    await change();
    this.#isChanging = false;
  }

  /** Starts a node that is down, if it still belongs to the cluster. */
  async bringBack(node: WorldNode): Promise<void> {
    if (!node.isUp && this.nodes.includes(node)) await node.start();
  }

  /** A new node comes to the cluster. */
  async join(): Promise<WorldNode> {
    const node = new WorldNode(`n${++this.#joined}`, this.#all, this.rng.fork());
    this.tell(`${node.nodeId} comes`);
    this.nodes = [...this.nodes, node];
    await node.start();
    return node;
  }

  /** Nobody speaks to a node any more. */
  forget(node: WorldNode): void {
    this.nodes = this.nodes.filter((other) => other !== node);
  }

  /** Has a node leave for good; resolves when it is out. @throws Error when that takes too long */
  async decommission(node: WorldNode): Promise<void> {
    this.tell(`${node.nodeId} is to leave for good`);
    const untilMs = this.clock.monotonic() + LEAVING_MS;
    for (;;) {
      const others = this.nodes.filter((other) => other !== node && other.isUp);
      const { removed } = (await this.rng.pick(others)?.decommission(node.nodeId)) ?? { removed: false };
      if (removed) break;
      if (this.clock.monotonic() > untilMs) throw new Error(`${node.nodeId} does not get away`);
      await this.pause(1000);
    }
    this.tell(`${node.nodeId} has left for good`);
    node.kill(false);
    this.forget(node);
  }

  /** Calls and faults for so long, then healing. @throws Error that says what was wrong */
  async live(): Promise<void> {
    const { blows, forMs, seed, callers } = this.#plan;
    const { hasWrongClocks, scenario } = this.profile;
    const rng = this.rng.fork();
    if (hasWrongClocks && rng.chance(0.3)) setMinorityWrong(this, rng);
    await Promise.all(this.nodes.map((node) => node.start()));
    this.#checkNodes();
    this.tell('the cluster serves');
    await Promise.all(this.callers.map((caller) => caller.connect()));
    if (callers.some(({ job }) => job === 'scan')) this.#fixed = await writeFixedKeys(this, rng);
    const checkLongLivedKeys = hasWrongClocks ? await writeLongLivedKeys(this) : undefined;
    // What a caller finds wrong ends the world at once.
    const wrong = Promise.all(
      callers.map(({ job, number }, i) => this.#work(job, this.callers[i]!, new Rng(seed * 100 + 50 + number))),
    );
    const faults = blows.map((queue) => this.#befall(queue));
    if (scenario !== undefined) faults.push(runScenario(scenario, this, rng));
    await Promise.race([Promise.all([this.pause(forMs), ...faults]), wrong]);
    await this.#heal();
    await Promise.race([this.pause(2000), wrong]);
    this.#isOver = true;
    await Promise.all([wrong, ...this.#background]);
    this.#checkNodes();
    await this.#readEverything();
    await this.converge([...this.families.flat(), ...this.#freshKeys]);
    await checkLongLivedKeys?.();
    if (hasWrongClocks) await checkWrongClocksAreIsolated(this);
    this.#judge();
  }

  get history(): WorldOperation[] {
    return [...this.callers, ...this.#extraCallers].flatMap(({ history }) => history);
  }

  #checkNodes(): void {
    for (const { nodeId, failure } of this.nodes) {
      if (failure !== undefined) throw new Error(`${nodeId} has ended: ${failure.message}`, { cause: failure });
    }
  }

  async #work(job: Job, caller: Caller, rng: Rng): Promise<void> {
    for (let round = 1; !this.#isOver; round++) {
      if (job === 'write') await this.#call(caller, rng);
      else if (job === 'watch') await this.#watch(caller, rng);
      else if (job === 'batch') await scanDuringBatch(this, caller, rng, round);
      else await this.#scan(caller, rng);
    }
  }

  async #call(caller: Caller, rng: Rng): Promise<void> {
    const key = this.#key(rng);
    const dice = rng.int(100);
    if (this.profile.insertsKeys && rng.chance(0.3)) await caller.put(this.freshKey(rng));
    else if (dice < 25) await caller.get(key);
    else if (dice < 35) await caller.get(key, 'linearizable');
    else if (dice < 65) await caller.put(key);
    else if (dice < 90) await caller.compareAndSet(key);
    else await caller.delete(key);
    await this.pause(rng.next() * (this.profile.scenario === undefined ? REST_MS : LONG_REST_MS));
  }

  /** Sees keys expire, in shards where little else moves time on. */
  async #watch(caller: Caller, rng: Rng): Promise<void> {
    const key = `{quiet ${rng.int(SHARDS)}} burns ${++this.#burnt}`;
    if (rng.chance(0.5)) await caller.burn(key, () => this.#isOver);
    else await caller.lock(key);
  }

  async #scan(caller: Caller, rng: Rng): Promise<void> {
    if (rng.chance(0.75)) await scanFixedKeys(this, caller, rng, this.#fixed);
    else await scanLiveKeys(this, caller, rng);
    await this.pause(rng.next() * LONG_REST_MS);
  }

  async #befall(blows: readonly Blow[]): Promise<void> {
    const untilMs = this.clock.monotonic() + FAULT_WINDOW * this.#plan.forMs;
    for (const { afterMs, fault, seed } of blows) {
      await this.pause(afterMs);
      if (this.#isOver || this.clock.monotonic() > untilMs) return;
      await FAULTS[fault](this, new Rng(seed));
    }
  }

  async #heal(): Promise<void> {
    this.tell('healing');
    this.wires.release();
    for (const node of this.nodes) {
      node.goOn();
      node.delayTables(0);
      await this.bringBack(node);
    }
  }

  async #readEverything(): Promise<void> {
    const [reader] = this.callers;
    const untilMs = this.clock.monotonic() + HEALING_MS;
    for (const key of [...this.families.flat(), ...this.#freshKeys]) {
      while ((await reader!.get(key, 'linearizable')) === undefined) {
        if (this.clock.monotonic() > untilMs) throw wrongKey(key, `${key} cannot be read though all is well`);
      }
    }
  }

  /** Waits until all replicas hold the same values for `keys`. @throws Error when they do not */
  async converge(keys: readonly string[]): Promise<void> {
    const untilMs = this.clock.monotonic() + HEALING_MS;
    for (const key of keys) {
      for (;;) {
        const held = await Promise.all(this.nodes.map((node) => node.holds(key)));
        // Others have no replica.
        if (new Set(held.filter((text) => text !== 'NOT_LEADER')).size === 1) break;
        if (this.clock.monotonic() > untilMs) {
          const all = held.map((text, i) => `${text} at ${this.nodes[i]!.nodeId}`);
          throw wrongKey(key, `Replicas differ: ${key} is ${all.join(', ')}`);
        }
        await this.pause(100);
      }
    }
  }

  #judge(): void {
    const verdict = checkLinearizability(registerMap, this.history);
    if (verdict.result === 'not-linearizable') {
      const { partition, text } = verdict.violation;
      throw wrongKey(String(partition), text);
    }
    if (verdict.result !== 'linearizable') throw new Error(`The history could not be judged: ${verdict.result}`);
  }
}

/** So much time passes at once: small, since promises settle in between. */
const STEP_MS = 1000;
/** A world that is not over by then goes round in circles. */
const END_MS = 30 * 60_000;

/** Runs a plan to its end, or to the first violation. @param tell is told what happens */
export const runWorld = async (
  plan: Plan,
  hasher: KeyHasher,
  tell: Tell = () => {},
  logger?: Logger,
): Promise<WorldReport> => {
  const world = new World(plan, hasher, tell, logger);
  live(world.clock);
  // norikv-client draws by it, where it waits or chooses.
  const { random } = Math;
  const dice = new Rng(plan.seed);
  Math.random = () => dice.next();
  let isDone = false;
  let violation: string | undefined;
  const fail = (error: Error) => {
    if (isDone) return;
    isDone = true;
    violation = brief(error.message);
    tellOfKey(error, world.history, tell);
    world.tell(String(error.stack));
  };
  world.live().then(() => {
    isDone = true;
  }, fail);
  // An exception in a timer callback would end a node's process.
  while (!isDone && world.clock.monotonic() < END_MS) await world.clock.advanceAsync(STEP_MS).catch(fail);
  if (!isDone) fail(new Error('The run does not end'));
  Math.random = random;
  for (const caller of world.callers) caller.close();
  for (const node of world.nodes) node.kill(false);
  // Connections end in the time of the world.
  await world.clock.advanceAsync(STEP_MS).catch(fail);
  const { history } = world;
  return {
    seed: plan.seed,
    profile: plan.profile,
    violation,
    operations: history.length,
    unknown: history.filter(({ output }) => typeof output === 'symbol' && output.description === 'unknown').length,
    late: world.wires.late,
    virtualMs: world.clock.monotonic(),
  };
};
