// The operator and the oracles of a cluster that begins with one Raft group, and splits it during the faults.

import type { MemoryOperation } from 'nori-io/memory';
import type { Rng } from 'nori-testkit';
import { ONLY_GROUP, type SplitCommand } from '../../../../src/domain/cluster/split-state.js';
import { NodeError } from '../../../../src/domain/node-error.js';
import { checkReplicasEqual, dataGroups, metaState, placementProblem } from '../../cluster/replicas.js';
import { DATA_DIR, type SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';
import type { Feature } from '../feature.js';
import { SPLIT_STEPS, type SplitStep, StepFaults, stepOf, stepOfOperation } from './split-steps.js';

/** The share of runs in which the first split is cancelled. */
const CANCEL_SHARE = 0.25;
/** The faults do not wait longer for the step at which they go on. */
const STEP_WAIT_MS = 15_000;
/** After healing, the split has completed on all nodes within this time, and so have all moves. */
const COMPLETION_MS = 120_000;
const PROPOSAL_MS = 3000;
const POLL_MS = 10;

/**
 * Splits the cluster's only group.
 *
 * 1. {@link Splits.start} gives the copy keys to work on. It begins a split, and another whenever one has stopped.
 * 2. {@link StepFaults} strikes nodes as they reach the steps, also after healing.
 * 3. When the first node learns of the commit, the simulation and its oracles change to the new groups. From then on, a
 *    node with the old layout counts as one that is starting.
 * 4. {@link Splits.complete} waits for all nodes, and {@link Splits.check} compares the replicas.
 */
export class Splits {
  readonly #sim: Simulation;
  readonly #rng: Rng;
  readonly #groupCount: number;
  readonly #faults: StepFaults;
  /** By the parts of a node's layout: the step of its last file operation. */
  readonly #lastSteps = new WeakMap<object, SplitStep | undefined>();
  #hasSealed = false;
  #isComplete = false;
  isCommitted = false;

  constructor(sim: Simulation, rng: Rng) {
    const { groupCount, stepShare } = sim.profile.choices.splits;
    this.#sim = sim;
    this.#rng = rng;
    this.#groupCount = groupCount;
    this.#faults = new StepFaults(sim, rng.fork(), stepShare);
  }

  /** From the commit until all nodes have the new groups. */
  get isRecent(): boolean {
    return this.isCommitted && !this.#isComplete;
  }

  async start(): Promise<void> {
    const sim = this.#sim;
    const fill = async (keys: readonly string[]): Promise<void> => {
      const caller = sim.newCaller('forwarded');
      for (const key of keys) await caller.put(key);
    };
    await Promise.all(sim.families.map(fill));
    sim.background(sim.profile.choices.splits.automaticMs === undefined ? this.#operate() : this.#overrule());
    sim.background(this.#watchCopies());
  }

  /** The automatic split may wait for as long as the workload lasts. The operator then splits by hand. */
  async #overrule(): Promise<void> {
    const defers = ({ service }: SimulatedNode): boolean =>
      /several shards/.test(service?.status().split?.reason ?? '');
    while (!this.isCommitted && !this.#sim.nodes.some(defers)) await this.#sim.pause(100);
    if (this.isCommitted) return;
    this.#sim.count('automatic split deferred');
    await this.#operate();
  }

  async #operate(): Promise<void> {
    const [sim, rng] = [this.#sim, this.#rng];
    let cancels = rng.chance(CANCEL_SHARE);
    await sim.pause(rng.range(0, 2000));
    while (!this.isCommitted) {
      const split = metaState(sim)?.split;
      if (split?.phase === 'stopped') {
        if (split.failedAttempts > 0 && split.reason !== 'It was cancelled.') sim.count('split given up');
        // The copies of a cancelled split have other groups.
        const groupCount = this.#groupCount + (cancels ? rng.int(2) : 0);
        await this.#propose({ type: 'begin-split', attempt: split.attempt, groupCount });
      } else if (split !== undefined && cancels) {
        await (rng.chance(0.5) ? this.#until(() => this.#hasSealed) : sim.pause(rng.range(0, 1000)));
        cancels = false;
        if (await this.#propose({ type: 'cancel-split' })) sim.count('split cancelled');
      }
      await sim.pause(rng.range(0, 300));
    }
  }

  /** @returns whether the command is known to have been accepted */
  async #propose(command: SplitCommand): Promise<boolean> {
    const node = this.#rng.pick(this.#sim.nodes);
    const client = node.parts?.cluster.metaClient;
    if (client === undefined) return false;
    this.#sim.log(`${node.nodeId} proposes ${JSON.stringify(command)}`);
    const accepted = new Promise((resolve) => node.run(() => resolve(client.propose(command, PROPOSAL_MS)))).then(
      ({ result }) => result.ok,
      (error: unknown) => (error instanceof NodeError ? false : Promise.reject(error)),
    );
    return (await Promise.race([accepted, node.ended])) === true;
  }

  async #watchCopies(): Promise<void> {
    while (!this.isCommitted) {
      for (const node of this.#sim.nodes) void this.#faults.reached(node, stepOf(node));
      await this.#sim.pause(POLL_MS);
    }
  }

  async #until(holds: () => boolean): Promise<void> {
    for (let ms = 0; ms < STEP_WAIT_MS && !holds(); ms += POLL_MS) await this.#sim.pause(POLL_MS);
  }

  /** Resolves around the first seal or the commit, so that random faults meet the later steps too. */
  untilLaterStep(): Promise<void> {
    return this.#until(this.#rng.chance(0.3) ? () => this.#hasSealed : () => this.isCommitted);
  }

  // --- Calls from the nodes

  onOperation(node: SimulatedNode, operation: MemoryOperation): Promise<void> | undefined {
    const parts = node.startingParts;
    if (parts === undefined || this.#isComplete) return undefined;
    const step = stepOfOperation(this.#sim, node, operation, this.#lastSteps.get(parts));
    this.#lastSteps.set(parts, step);
    return this.#faults.reached(node, step);
  }

  /** The node is about to open its store, and has not applied any entry of the meta group yet. */
  onClusterOpened(node: SimulatedNode): void {
    const parts = node.startingParts!;
    const { meta } = parts.cluster!;
    let { phase, failedAttempts } = meta.state.split;
    meta.onChange(() => {
      const { split } = meta.state;
      if (node.startingParts !== parts) return;
      if (split.failedAttempts > failedAttempts) this.#sim.log(`${node.nodeId} learns of an abort: ${split.reason}`);
      if (split.reason === 'A replica has moved.') this.#sim.count('attempt ended by a move');
      if (split.phase === 'done' && phase !== 'done') {
        this.#onCommit(split.groupCount);
        void this.#faults.reached(node, 'the commit');
      }
      ({ phase, failedAttempts } = split);
    });
  }

  onStarted(node: SimulatedNode): void {
    const { opened, router } = node.startingParts!;
    if (router!.groupCount > 1) return;
    const { rebuild, log } = opened!;
    if (log.control(ONLY_GROUP)?.group.applyState === 'paused') this.#sim.count('started sealed');
    const pause = rebuild.pause.bind(rebuild);
    rebuild.pause = async (group) => {
      const isSeal = opened!.storage.follower?.isComplete === true && !rebuild.isDamaged(group);
      const paused = await pause(group);
      this.#hasSealed ||= isSeal;
      if (isSeal) await this.#faults.reached(node, 'the seal');
      return paused;
    };
  }

  /** A sync of the data directory ends the record of a seal, which the node then reports. */
  onSynced(node: SimulatedNode, path: string): void {
    const { opened } = node.startingParts ?? {};
    if (this.isCommitted || path !== DATA_DIR || opened?.storage.follower === undefined) return;
    if (opened.log.control(ONLY_GROUP)?.group.applyState === 'paused') void this.#faults.reached(node, 'the report');
  }

  #onCommit(groupCount: number): void {
    const sim = this.#sim;
    if (this.isCommitted) return;
    this.isCommitted = true;
    sim.log(`the split into ${groupCount} groups is committed`);
    sim.count('split committed');
    if (!sim.isHealed) sim.count('split committed during the faults');
    if (sim.nodes.some(({ isUp }) => !isUp)) sim.count('node down at the commit');
    for (const node of sim.nodes) node.harmedAtMs = Math.max(node.harmedAtMs, sim.clock.monotonic());
    sim.useGroups(groupCount);
    sim.transactions?.onSplit();
    // The old tables are not used again.
    sim.selfRepair?.copies.remove(() => true);
  }

  // --- The end

  /** For a healed cluster. @throws Error unless all nodes serve the new groups in time */
  async complete(): Promise<void> {
    const sim = this.#sim;
    const problem = (): string | undefined => {
      if (!this.isCommitted)
        return `The split is not committed after healing: ${JSON.stringify(metaState(sim)?.split)}`;
      const late = sim.nodes.find(({ parts }) => parts === undefined);
      return late && `${late.nodeId} does not serve the new groups. ${late.failure?.message ?? ''}`;
    };
    await sim.eventually(COMPLETION_MS, problem);
    await this.#faults.end();
    await sim.eventually(COMPLETION_MS, problem);
    this.#isComplete = true;
  }

  /** For a cluster without callers. @throws Error if replicas differ, or a node keeps files of the split */
  async check(): Promise<void> {
    const sim = this.#sim;
    await sim.eventually(COMPLETION_MS, () => placementProblem(sim));
    await Promise.all(dataGroups(sim).map((group) => checkReplicasEqual(sim, group)));
    await sim.eventually(COMPLETION_MS, async () => {
      for (const { nodeId, disk } of sim.nodes) {
        if (await disk.stat(`${DATA_DIR}/store-0/split`)) return `${nodeId} keeps files of the split`;
      }
      return undefined;
    });
  }
}

export const splits: Feature = {
  kind: 'fault',
  weight: 2,
  needs: ['oneGroup'],
  configure(profile, rng) {
    const stepShare = rng.pick([0.15, 0.25, 0.5, 1]);
    // From five hosts on, a cluster with the default splits itself.
    const isAutomatic = profile.hosts >= 5 && rng.chance(0.3);
    const how = isAutomatic ? { groupCount: 24, automaticMs: 2000 } : { groupCount: rng.pick([2, 3, 5]) };
    profile.choices.splits = { ...how, stepShare };
    if (isAutomatic) profile.settings.hasDefaultGroups = true;
  },
  attach(sim, rng) {
    const split = new Splits(sim, rng);
    sim.splits = split;
    return { begin: () => split.start(), check: () => split.check() };
  },
  events: {
    common: ['split committed'],
    rare: [
      ...['split cancelled', 'split committed during the faults', 'started sealed', 'node down at the commit'],
      ...['attempt ended by a move', 'watch ended by the split', 'watch continued across the split', 'split given up'],
      ...SPLIT_STEPS.map((step) => `fault at ${step}`),
    ],
  },
};
