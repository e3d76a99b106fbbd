// Consistency checks, manual compactions and stale reads, and the oracles of a cluster that repairs itself.

import type { Rng } from 'nori-testkit';
import type { GroupId } from '../../../../src/domain/cluster/groups.js';
import { checkReplicasEqual, dataGroups, groupOf, placementProblem, writeToEach } from '../../cluster/replicas.js';
import type { NodeObserver, SimulatedNode } from '../../cluster/simulated-node.js';
import { keyViolation } from '../../runner/event-log.js';
import type { Simulation } from '../../runner/simulation.js';
import type { Feature } from '../feature.js';
import { checkRepeatedly, divergeAndRepair } from './consistency-checks.js';
import { writeGenerations } from './corruption.js';
import { IntactCopies } from './intact-copies.js';
import { compactRepeatedly } from './manual-compactions.js';
import { RaftOracles } from './raft-oracles.js';

/** Between two samples of the Raft state, and between two stale reads. */
const POLL_MS = 200;
/** After healing, all repairs and moves must complete within this time. */
const REPAIR_MS = 120_000;

const isCorruption = (error: unknown): boolean => /CORRUPT|MISSING/.test(String((error as { code?: string })?.code));

/**
 * Watches a cluster that must repair itself.
 *
 * 1. {@link SelfRepair.start} fills the levels, and starts consistency checks, stale reads and samples of Raft state.
 * 2. During the faults it observes every process: none may exit, and it counts how corruption is found. It keeps
 *    {@link SelfRepair.copies} up to date, which tells the faults what they may destroy.
 * 3. {@link SelfRepair.check} scrubs the healed cluster, waits for the repairs, and compares the replicas' storage.
 */
export class SelfRepair implements NodeObserver {
  readonly copies: IntactCopies;
  /** Processes that claim the ID of another member, and are expected to exit. */
  readonly intruders = new Set<SimulatedNode>();
  /** False while a fault counts on every replica. */
  mayDamage = true;
  readonly #sim: Simulation;
  readonly #rng: Rng;
  readonly #raft: RaftOracles;

  constructor(sim: Simulation, rng: Rng) {
    this.#sim = sim;
    this.#rng = rng;
    this.copies = new IntactCopies(sim);
    this.#raft = new RaftOracles(sim);
  }

  async start(): Promise<void> {
    const sim = this.#sim;
    if (sim.profile.has.smallTables) await writeGenerations(sim, this.#rng);
    sim.background(checkRepeatedly(sim, this.#rng.fork()));
    sim.background(this.#poll(this.#rng.fork()));
    // A compaction would merge the levels that the corruption faults aim at, or fill a small disk.
    if (sim.profile.has.corruption || sim.profile.has.emptiedReplicas) return;
    sim.background(compactRepeatedly(sim, this.#rng.fork()));
  }

  async #poll(rng: Rng): Promise<void> {
    const sim = this.#sim;
    while (!sim.isOver) {
      this.#raft.checkAll();
      void this.readStale(rng.pick(sim.nodes), rng.pick(rng.pick(sim.families)));
      await sim.pause(POLL_MS);
    }
  }

  /** Fails the run if a replica returns a value that an entry which it has applied overwrote or deleted. */
  async readStale(node: SimulatedNode, key: string): Promise<void> {
    const sim = this.#sim;
    const applied = node.parts?.opened.store.position(groupOf(sim, key))?.index ?? 0;
    const held = applied === 0 ? 'UNAVAILABLE' : await node.readStale(key);
    if (held === 'CORRUPTION') sim.fail(keyViolation(key, `A stale read of ${key} at ${node.nodeId} failed: ${held}`));
    if (typeof held === 'string') return;
    sim.count('stale read checked');
    const later = sim.shared.writes.find(
      (write) =>
        write.key === key && write.version && write.version.index > held.index && write.version.index <= applied,
    );
    if (later === undefined) return;
    const text = `${node.nodeId} has applied entry ${later.version!.index}, but returned ${key} of entry ${held.index}`;
    sim.fail(keyViolation(key, text));
  }

  /** Waits until all damage has been found and repaired, and allows no further one while `work` runs. */
  async whileIntact(work: () => Promise<unknown>): Promise<void> {
    this.mayDamage = false;
    if (this.copies.corrupt.length > 0) {
      await this.#sim.eventually(REPAIR_MS, async () => {
        const isComplete = !(await this.#scrubAll()).includes(false);
        return this.#damage() ?? (isComplete ? undefined : 'A scrub does not complete');
      });
    }
    await work();
    this.mayDamage = true;
  }

  /** Verifies all tables of a node once. @returns false if its process has ended first */
  async scrub(node: SimulatedNode): Promise<boolean> {
    const integrity = node.parts?.opened.store.storage.integrity;
    if (integrity === undefined) return false;
    const known = integrity.damage().length;
    let isFound = false;
    const { ended } = node;
    const pace = () => {
      isFound ||= integrity.damage().length > known;
      return Promise.resolve();
    };
    const pass = new Promise<void>((resolve) =>
      node.run(() => resolve(integrity.scrub(pace, new AbortController().signal))),
    );
    await Promise.race([pass, ended]);
    if (isFound || integrity.damage().length > known) this.#sim.count('found by scrub');
    return node.parts?.opened.store.storage.integrity === integrity;
  }

  onStarted(node: SimulatedNode): void {
    const { store } = node.parts!.opened;
    const { storage } = store;
    if (storage.integrity.damage().length > 0) this.#sim.count('found at start');
    storage.read = this.#countingCorruption('found by read', storage.read.bind(storage));
    store.applier.applyAll = this.#countingCorruption('found by apply', store.applier.applyAll.bind(store.applier));
    const stage = store.snapshots.stage.bind(store.snapshots);
    store.snapshots.stage = async (group, ...rest) => {
      const staged = await stage(group, ...rest);
      return { ...staged, install: () => this.#install(node, group, () => staged.install()) };
    };
    this.#sim.emptying?.onStarted(node);
  }

  #countingCorruption<A extends unknown[], R>(event: string, read: (...args: A) => R): (...args: A) => R {
    const count = (error: unknown): void => void (isCorruption(error) && this.#sim.count(event));
    return (...args) => {
      try {
        const result = read(...args);
        if (result instanceof Promise) result.catch(count);
        return result;
      } catch (error) {
        count(error);
        throw error;
      }
    };
  }

  /** Installs another replica's state, for a repair or as a Raft snapshot. */
  async #install(node: SimulatedNode, group: GroupId, install: () => Promise<void>): Promise<void> {
    const replaced = this.copies.corrupt.filter((copy) => copy.node === node && copy.group === group);
    const { parts } = node;
    this.#raft.check(group);
    await install();
    if (node.parts !== parts) return;
    this.#sim.log(`${node.nodeId} has installed group ${group} at entry ${parts?.opened.store.position(group)?.index}`);
    if (replaced.length > 0) this.#sim.count('replica repaired');
    this.copies.remove((copy) => replaced.includes(copy));
    this.#sim.clock.setTimer(0, () => this.#raft.check(group));
  }

  onExit(node: SimulatedNode, error: Error): void {
    // A decommissioned node exits. If a member does so, the end of the run reports it.
    if (this.intruders.has(node) || (error as { code?: string }).code === 'NODE_REMOVED') return;
    this.#sim.fail(new Error(`${node.nodeId} exited: ${error.message}`, { cause: error }));
  }

  onTaskFailed(kind: string, error: unknown): void {
    if (isCorruption(error)) this.#sim.count(kind === 'export' ? 'found by snapshot' : 'found by compaction');
  }

  onUnlink(node: SimulatedNode, path: string): void {
    this.copies.remove((copy) => copy.node === node && copy.path === path);
  }

  /** @throws Error unless all damage is repaired, every planned replica votes, and the replicas are equal */
  async check(): Promise<void> {
    const sim = this.#sim;
    await writeToEach(sim, dataGroups(sim), 'last');
    await this.#scrubAll();
    await sim.eventually(REPAIR_MS, () => placementProblem(sim) ?? this.#damage());
    await this.#scrubAll();
    const damage = this.#damage();
    if (damage !== undefined) throw new Error(`After all repairs, a scrub finds damage again: ${damage}`);
    await Promise.all(dataGroups(sim).map((group) => checkReplicasEqual(sim, group)));
    // A majority needs three replicas.
    if (this.#rng.chance(0.3) && sim.hosts.length >= 3) await divergeAndRepair(sim, this.#rng);
    this.#raft.checkAll();
  }

  #scrubAll(): Promise<boolean[]> {
    return Promise.all(this.#sim.nodes.map((node) => this.scrub(node)));
  }

  #damage(): string | undefined {
    for (const { nodeId, parts } of this.#sim.nodes) {
      if (parts === undefined) return `${nodeId} has not started`;
      const damage = [...parts.integrity.status().repair.damaged, ...parts.opened.store.storage.integrity.damage()];
      if (damage.length > 0) return `${nodeId} is still damaged: ${JSON.stringify(damage)}`;
    }
    return undefined;
  }
}

export const repairChecks: Feature = {
  kind: 'workload',
  weight: 0.5,
  groups: [1, 24],
  attach(sim, rng) {
    const repair = new SelfRepair(sim, rng);
    sim.selfRepair = repair;
    return {
      async fill() {
        sim.shared.observers.push(repair);
        for (const node of sim.nodes) if (node.parts !== undefined) repair.onStarted(node);
        await repair.start();
      },
      check: () => repair.check(),
    };
  },
  events: { common: ['check passed'], rare: ['stale read checked', 'divergence repaired', 'value erased'] },
};
