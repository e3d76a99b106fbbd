// At most one cluster is bootstrapped, in whichever order nodes start, see each other, crash and restart.
import { Rng, seedFromEnv } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import {
  type BootstrapNotice,
  type BootstrapState,
  type BootstrapStep,
  membersKey,
  nextStep,
} from '../../../src/domain/cluster/bootstrap.js';

const BLANK: BootstrapState = { accepted: undefined, isFormed: false };
const RUNS = Number(process.env.NORI_ROUNDS ?? 2000);
const CALM_STEPS_MAX = 4000;

/** A simulated node: its durable state, and the last notice that it has received from each other node. */
interface SimNode {
  readonly id: string;
  state: BootstrapState;
  up: boolean;
  readonly heard: Map<string, BootstrapNotice>;
}

const noticeOf = ({ id, state }: SimNode): BootstrapNotice => ({
  nodeId: id,
  clusterId: state.accepted?.clusterId ?? '',
  members: state.accepted === undefined ? '' : membersKey(state.accepted.members),
  isFormed: state.isFormed,
});

class Simulation {
  readonly nodes: SimNode[];
  /** A node that `--join` does not list, which can only join. */
  readonly stranger: SimNode | undefined;
  readonly #rng: Rng;
  readonly #named: number;
  /** The side of the partition that each node is on. Without a partition all are on one side. */
  #sides: number[];
  #made = 0;
  /** Set if a node lost its disk before the bootstrap completed, which needs an operator. */
  lostDisk = false;
  refusals = 0;

  constructor(rng: Rng, named: number) {
    this.#rng = rng;
    this.#named = named;
    const ids = rng.shuffle(['a', 'b', 'c', 'd', 'e', 'f']);
    this.nodes = ids.slice(0, named).map((id) => ({ id, state: BLANK, up: false, heard: new Map() }));
    if (rng.chance(0.3)) {
      this.stranger = { id: ids[named]!, state: BLANK, up: false, heard: new Map() };
      this.nodes.push(this.stranger);
    }
    this.#sides = this.nodes.map(() => 0);
  }

  /** Takes one random step. @param calm inject no faults */
  step(calm: boolean): void {
    const at = this.#rng.int(this.nodes.length);
    const node = this.nodes[at]!;
    const kind = this.#rng.next();
    if (calm) this.#sides.fill(0);
    if (!node.up) {
      if (calm || kind < 0.5) node.up = true;
      return;
    }
    if (!calm && kind < 0.06) {
      // A crash loses the notices and keeps the durable state.
      node.up = false;
      node.heard.clear();
    } else if (!calm && kind < 0.061) this.#loseDisk(node);
    else if (!calm && kind < 0.08) this.#sides = this.nodes.map(() => this.#rng.int(2));
    else if (!calm && kind < 0.1) this.#sides.fill(0);
    else if (kind < 0.6) {
      const from = this.#rng.int(this.nodes.length);
      const other = this.nodes[from]!;
      // Notices can be stale: one stays until a newer one arrives.
      if (from !== at && other.up && this.#sides[from] === this.#sides[at]) node.heard.set(other.id, noticeOf(other));
    } else if (!calm && kind < 0.7) node.heard.delete(this.#rng.pick(this.nodes).id);
    else this.#decide(node);
  }

  #loseDisk(node: SimNode): void {
    if (this.nodes.some(({ state }) => state.isFormed)) return;
    if (node.state.accepted !== undefined) this.lostDisk = true;
    node.state = BLANK;
    node.up = false;
    node.heard.clear();
  }

  #decide(node: SimNode): void {
    if (node.state.isFormed) return;
    const isNamed = node !== this.stranger;
    // Only the notices of nodes in `--join` count.
    const seen = [...node.heard.values()].filter(({ nodeId }) => nodeId !== this.stranger?.id);
    const order = { expect: this.#named, isNamed };
    this.#obey(
      node,
      nextStep(node.id, node.state, seen, order, () => `${node.id}${++this.#made}`),
    );
  }

  #obey(node: SimNode, step: BootstrapStep): void {
    if (step.type === 'accept') {
      if (node.state.accepted !== undefined) throw new Error(`${node.id} accepts a second proposal`);
      if (node === this.stranger) throw new Error('a node that was not named bootstraps');
      node.state = { accepted: step.proposal, isFormed: false };
    } else if (step.type === 'form') {
      node.state = { accepted: step.proposal, isFormed: true };
    } else if (step.type === 'join') {
      if (!this.nodes.some(({ state }) => state.isFormed && state.accepted!.clusterId === step.clusterId)) {
        throw new Error(`${node.id} joins a cluster that there is not`);
      }
      return;
    } else {
      if (step.type === 'refuse') this.refusals++;
      return;
    }
    this.#check();
  }

  /** Checks that there are never two clusters. */
  #check(): void {
    const formed = this.nodes.filter(({ state }) => state.isFormed).map(({ state }) => state.accepted!);
    for (const { clusterId, members } of formed) {
      if (clusterId !== formed[0]!.clusterId) throw new Error(`clusters ${clusterId} and ${formed[0]!.clusterId} are`);
      if (members.length !== this.#named) throw new Error(`a cluster of ${membersKey(members)} is formed`);
      for (const member of members) {
        const { state } = this.nodes.find(({ id }) => id === member)!;
        if (state.accepted?.clusterId !== clusterId && !this.lostDisk) {
          throw new Error(`${member} belongs to a formed cluster and has not accepted it`);
        }
      }
    }
  }

  get isFormed(): boolean {
    return this.nodes.every((node) => node === this.stranger || node.state.isFormed);
  }
}

const run = (seed: number): Simulation => {
  const rng = new Rng(seed);
  const sim = new Simulation(rng, rng.range(1, 5));
  const storm = rng.int(300);
  for (let i = 0; i < storm; i++) sim.step(false);
  for (let i = 0; i < CALM_STEPS_MAX && !sim.isFormed; i++) sim.step(true);
  return sim;
};

test(`nodes bootstrap one cluster under random faults (${RUNS} runs)`, () => {
  const first = seedFromEnv();
  let formed = 0;
  for (let seed = first; seed < first + RUNS; seed++) {
    try {
      const sim = run(seed);
      if (sim.isFormed) formed++;
      // After a disk was lost there may be no cluster, but never two.
      else if (!sim.lostDisk) throw new Error('not all are formed');
      if (sim.refusals > 0 && !sim.lostDisk) throw new Error('a node was refused');
    } catch (error) {
      throw new Error(`NORI_SEED=${seed} shows it: ${(error as Error).message}`, { cause: error });
    }
  }
  expect(formed, 'most runs end in a cluster').toBeGreaterThan(RUNS * 0.8);
});

describe('a node that cannot bootstrap', () => {
  const notice = (nodeId: string, clusterId = '', members = '', isFormed = false): BootstrapNotice => ({
    nodeId,
    clusterId,
    members,
    isFormed,
  });
  const never = () => {
    throw new Error('no proposal was to be made');
  };
  const order = { expect: 2, isNamed: true };

  test('joins if it is blank and the others are members of a cluster', () => {
    const seen = [notice('b', 'x', membersKey(['a', 'b']), true)];
    expect(nextStep('a', BLANK, seen, order, never)).toEqual({ type: 'join', clusterId: 'x' });
  });

  test('refuses if the others belong to two clusters', () => {
    const seen = [notice('b', 'x', 'b', true), notice('c', 'y', 'c', true)];
    expect(nextStep('a', BLANK, seen, order, never)).toMatchObject({ type: 'refuse' });
  });

  test('waits for a cluster to join if --join does not list it', () => {
    const step = nextStep('c', BLANK, [notice('a'), notice('b')], { expect: 3, isNamed: false }, never);
    expect(step).toMatchObject({ type: 'wait' });
  });

  test('waits while it sees more nodes than expected', () => {
    expect(nextStep('a', BLANK, [notice('b'), notice('c')], order, never)).toMatchObject({ type: 'wait' });
  });

  test('refuses if it is the proposer and lost its directory after others accepted', () => {
    expect(nextStep('a', BLANK, [notice('b', 'x', membersKey(['a', 'b']))], order, never)).toMatchObject({
      type: 'refuse',
    });
  });

  test('refuses if the nodes have different --join lists', () => {
    expect(nextStep('b', BLANK, [notice('a', 'x', membersKey(['a', 'c']))], order, never)).toMatchObject({
      type: 'refuse',
      why: expect.stringContaining('--join'),
    });
  });

  test('refuses if two proposals conflict', () => {
    const state: BootstrapState = { accepted: { clusterId: 'x', members: ['a', 'b'] }, isFormed: false };
    expect(nextStep('b', state, [notice('a', 'y', membersKey(['a', 'b']))], order, never)).toMatchObject({
      type: 'refuse',
    });
  });
});
