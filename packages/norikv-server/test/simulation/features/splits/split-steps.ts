// Tells which step of a split a node has reached, from its state and its file operations, and aims faults at the steps.
import type { MemoryOperation } from 'nori-io/memory';
import type { Rng } from 'nori-testkit';
import { IDENTITY_FILE } from '../../../../src/domain/cluster/identity-file.js';
import { ONLY_GROUP } from '../../../../src/domain/cluster/split-state.js';
import { dataGroups } from '../../cluster/replicas.js';
import { DATA_DIR, type SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';

/** How often one node passes each step at least. A fault lets a random number of these occasions go by. */
const OCCASIONS = {
  'the copy': 12,
  'the seal': 1,
  'the store of the copy': 8,
  'the record of the seal': 4,
  'the report': 1,
  'the commit': 1,
  'the save of the commit': 4,
  'the move of the old tables': 3,
  'the change of the log': 2,
  'the move of the copy': 3,
  'the change of the identity': 4,
  'the first election': 4,
} as const;

export type SplitStep = keyof typeof OCCASIONS;
export const SPLIT_STEPS = Object.keys(OCCASIONS) as readonly SplitStep[];
export const STEP_FAULTS = ['crash', 'power loss', 'pause', 'partition'] as const;

const STORE = `${DATA_DIR}/store-0`;

/** For a node that is not waiting for a file operation of a step. */
export const stepOf = ({ startingParts: parts }: SimulatedNode): SplitStep | undefined =>
  parts?.opened?.storage.follower?.isComplete === false ? 'the copy' : undefined;

/** The step to which a file operation belongs. @param last that of the node's previous operation */
export const stepOfOperation = (
  sim: Simulation,
  node: SimulatedNode,
  { kind, path }: MemoryOperation,
  last: SplitStep | undefined,
): SplitStep | undefined => {
  const { cluster, opened } = node.startingParts ?? {};
  const isIdentity = path === DATA_DIR || path.startsWith(`${DATA_DIR}/${IDENTITY_FILE}`);
  if (cluster === undefined) {
    if (!sim.splits!.isCommitted) return undefined;
    if (path.startsWith(`${STORE}/split/former-tables`)) return 'the move of the old tables';
    if (path.startsWith(`${STORE}/raft/`)) return 'the change of the log';
    if (kind === 'rename' && path.startsWith(`${STORE}/tables/`)) return 'the move of the copy';
    if (last === undefined) return undefined;
    return isIdentity ? 'the change of the identity' : last;
  }
  if (opened === undefined) return undefined;
  if (cluster.isLayoutOutdated) return 'the save of the commit';
  if (cluster.meta.state.split.phase === 'done') {
    const isFirst = (group): boolean => opened.store.position(group) !== undefined && !opened.log.leaderOf(group);
    return sim.splits!.isRecent && dataGroups(sim).some(isFirst) ? 'the first election' : undefined;
  }
  if (opened.log.control(ONLY_GROUP)?.group.applyState !== 'paused') return stepOf(node);
  if (path.startsWith(`${STORE}/split/`)) return 'the store of the copy';
  return isIdentity && cluster.meta.state.split.phase === 'copying' ? 'the record of the seal' : undefined;
};

/** At most one fault for each step. Each ends by itself. */
export class StepFaults {
  readonly #sim: Simulation;
  readonly #rng: Rng;
  /** The occasions that each step's fault still lets go by. */
  readonly #waiting = new Map<SplitStep, number>();
  readonly #running: Promise<void>[] = [];

  constructor(sim: Simulation, rng: Rng, share: number) {
    this.#sim = sim;
    this.#rng = rng;
    const replicas = Math.min(sim.nodes.length, 3);
    for (const step of SPLIT_STEPS) if (rng.chance(share)) this.#waiting.set(step, rng.int(replicas * OCCASIONS[step]));
  }

  /** @returns a promise if a fault strikes. The node must not go on before it resolves, which it never does in a crash */
  reached(node: SimulatedNode, step: SplitStep | undefined): Promise<void> | undefined {
    const left = step && this.#waiting.get(step);
    if (step === undefined || left === undefined) return undefined;
    this.#waiting.set(step, left - 1);
    if (left > 0) return undefined;
    this.#waiting.delete(step);
    const { ended } = node;
    return new Promise((proceed) => {
      let hasEnded = false;
      void ended.then(() => {
        hasEnded = true;
      });
      // A fault must not run inside a node's code.
      const struck = this.#sim.pause(0).then(async () => {
        const lasting = this.#strike(node, step);
        await this.#sim.pause(0);
        if (!hasEnded) node.run(proceed);
        await lasting;
      });
      this.#running.push(struck);
    });
  }

  /** Aims no further fault, and waits for the end of the others. */
  async end(): Promise<void> {
    this.#waiting.clear();
    await Promise.all(this.#running);
  }

  async #strike(node: SimulatedNode, step: SplitStep): Promise<void> {
    const [sim, rng] = [this.#sim, this.#rng];
    const fault = rng.pick(sim.nodes.length > 1 ? STEP_FAULTS : STEP_FAULTS.slice(0, -1));
    const victims = rng.pick([[node], [node], [node], [node], [node], [node], [rng.pick(sim.nodes)], sim.nodes]);
    // Some outlast the timeout of a seal.
    const forMs = rng.chance(0.25) ? rng.range(3000, 5000) : rng.range(1, 600);
    sim.log(`${fault} of ${victims.map(({ nodeId }) => nodeId)} for ${forMs} ms, as ${node.nodeId} is at ${step}`);
    sim.count(`fault at ${step}`);
    if (victims.includes(node)) sim.count(`${fault} at ${step}`);
    const struck = victims.filter(({ isUp }) => isUp);
    for (const victim of struck) {
      if (fault === 'pause') victim.stop();
      else if (fault !== 'partition') victim.kill(fault === 'power loss');
      else this.#partition(victim, forMs);
    }
    await sim.pause(forMs);
    for (const victim of struck) {
      if (fault === 'pause') victim.resume();
      else if (fault !== 'partition') void sim.restart(victim);
    }
  }

  #partition({ nodeId }: SimulatedNode, forMs: number): void {
    const { nodes, wires } = this.#sim;
    const way = this.#rng.pick(['outbound', 'inbound', 'both ways'] as const);
    for (const other of nodes.filter((each) => each.nodeId !== nodeId)) {
      if (way !== 'inbound') wires.hold(nodeId, other.nodeId, forMs);
      if (way !== 'outbound') wires.hold(other.nodeId, nodeId, forMs);
    }
  }
}
