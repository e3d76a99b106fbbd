// At most one cluster is bootstrapped, in whichever order nodes start, see each other, crash and restart.
import { Rng, seedFromEnv } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import {
  type BootstrapNotice,
  type BootstrapSettings,
  type BootstrapState,
  type BootstrapStep,
  type BootstrapSurvey,
  type ClusterSighting,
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

const SETTINGS: BootstrapSettings = { expect: 2, initialMembers: [], isRequested: true, isNamed: true };

const sightingOf = ({ nodeId, clusterId, isFormed }: BootstrapNotice): ClusterSighting => ({
  nodeId,
  address: `${nodeId}:1`,
  clusterId,
  isProposal: !isFormed,
});

/** @param outside nodes that gossip shows, but that are down or not in `--join` */
const surveyOf = (
  seen: BootstrapNotice[],
  outside: BootstrapNotice[] = [],
  silent: string[] = [],
): BootstrapSurvey => ({
  seen,
  silent,
  sightings: [...seen, ...outside].filter(({ clusterId }) => clusterId !== '').map(sightingOf),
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
    const order = { ...SETTINGS, expect: this.#named, isNamed };
    this.#obey(
      node,
      nextStep(node.id, node.state, surveyOf(seen), order, () => `${node.id}${++this.#made}`),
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

test(`nodes bootstrap one cluster under random faults (${RUNS} runs) (rule 6)`, () => {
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

test('six nodes that each resolve any subset bootstrap only the named initial members (rule 6)', () => {
  const ids = ['a', 'b', 'c', 'd', 'e', 'f'];
  const first = seedFromEnv();
  for (let seed = first; seed < first + RUNS / 10; seed++) {
    const rng = new Rng(seed);
    const initialMembers = rng.shuffle([...ids]).slice(0, 3);
    const nodes: SimNode[] = ids.map((id) => ({ id, state: BLANK, up: true, heard: new Map() }));
    for (let i = 0; i < 300; i++) {
      const node = i < 240 ? rng.pick(nodes) : nodes[i % 6]!;
      if (node.state.isFormed) continue;
      const seen = nodes.filter((other) => other !== node && (i >= 240 || rng.chance(0.4))).map(noticeOf);
      const step = nextStep(
        node.id,
        node.state,
        surveyOf(seen),
        { ...SETTINGS, initialMembers },
        () => `${node.id}${i}`,
      );
      if (step.type === 'accept' || step.type === 'form') {
        node.state = { accepted: step.proposal, isFormed: step.type === 'form' };
      }
    }
    const formed = nodes.filter(({ state }) => state.isFormed);
    expect(
      formed.map(({ id }) => id),
      `NORI_SEED=${seed}`,
    ).toEqual(initialMembers.sort());
    expect(new Set(formed.map(({ state }) => state.accepted!.clusterId)).size, `NORI_SEED=${seed}`).toBe(1);
  }
});

const notice = (nodeId: string, clusterId = '', members = '', isFormed = false): BootstrapNotice => ({
  nodeId,
  clusterId,
  members,
  isFormed,
});
const member = (nodeId: string, clusterId: string): BootstrapNotice => notice(nodeId, clusterId, '', true);
const AB = membersKey(['a', 'b']);
const waiting = (why: string) => ({ type: 'wait', why: expect.stringContaining(why) });

describe('a blank node', () => {
  const step = (nodeId: string, survey: BootstrapSurvey, settings: Partial<BootstrapSettings> = {}): BootstrapStep =>
    nextStep(nodeId, BLANK, survey, { ...SETTINGS, ...settings }, () => 'new');

  test('joins the cluster of a node in --join, whatever its settings', () => {
    const settings = { isRequested: false, initialMembers: ['z'] };
    expect(step('a', surveyOf([member('b', 'x')], [], ['c:1']), settings)).toEqual({ type: 'join', clusterId: 'x' });
  });

  test('refuses if the others belong to two clusters', () => {
    expect(step('a', surveyOf([member('b', 'x'), member('c', 'y')]))).toMatchObject({ type: 'refuse' });
  });

  test.each<[string, BootstrapSurvey, Partial<BootstrapSettings>, string]>([
    ['--join does not list it', surveyOf([notice('b')]), { isNamed: false }, '--join does not list it'],
    ['--initial-members does not list it', surveyOf([notice('b')]), { initialMembers: ['b', 'c'] }, 'does not list it'],
    ['an initial member is missing', surveyOf([notice('b')]), { initialMembers: ['a', 'c'] }, '1 of 2 nodes'],
    [
      'an initial member is misspelt',
      surveyOf([notice('b')]),
      { initialMembers: ['a', 'B'] },
      'also lists B, but not b',
    ],
    ['nobody has run norikv init', surveyOf([notice('b')]), { isRequested: false }, 'norikv init'],
    ['only a stored proposal is left', surveyOf([notice('b', 'x', AB)]), { isRequested: false }, 'norikv init'],
    ['it sees more nodes than expected', surveyOf([notice('b'), notice('c')]), {}, 'with --initial-members'],
    ['an address does not respond', surveyOf([notice('b')], [], ['c:1']), {}, 'no response from c:1'],
    ['gossip shows a member elsewhere', surveyOf([notice('b')], [member('c', 'x')]), {}, 'cluster x (node c'],
    ['gossip shows a former run of a peer', surveyOf([notice('b')], [member('b', 'x')]), {}, 'cluster x (node b'],
    ['other nodes are bootstrapping', surveyOf([notice('b')], [notice('c', 'x', 'cd')]), {}, 'cluster x (node c'],
  ])('waits if %s', (_, survey, settings, why) => {
    expect(step('a', survey, settings)).toMatchObject(waiting(why));
  });

  test('takes its proposal back if it lost its directory after another node accepted', () => {
    const proposal = { clusterId: 'x', members: ['a', 'b'] };
    expect(step('a', surveyOf([notice('b', 'x', AB)]))).toEqual({ type: 'accept', proposal });
  });

  test('refuses if the nodes have different --join lists', () => {
    expect(step('b', surveyOf([notice('a', 'x', membersKey(['a', 'c']))]))).toMatchObject({
      type: 'refuse',
      why: expect.stringContaining('--join'),
    });
  });
});

describe('a node that has accepted a proposal', () => {
  const accepted = { clusterId: 'x', members: ['a', 'b'] };
  const step = (survey: BootstrapSurvey, settings: Partial<BootstrapSettings> = {}): BootstrapStep =>
    nextStep('b', { accepted, isFormed: false }, survey, { ...SETTINGS, ...settings }, () => 'new');
  const agreeing = notice('a', 'x', AB);

  test('refuses if two proposals conflict', () => {
    expect(step(surveyOf([notice('a', 'y', AB)]))).toMatchObject({ type: 'refuse' });
  });

  test('joins a cluster that appears in --join, although all have accepted (rule 6)', () => {
    expect(step(surveyOf([agreeing, member('c', 'y')]))).toEqual({ type: 'join', clusterId: 'y' });
  });

  test('does not complete the bootstrap while another cluster may exist (rule 6)', () => {
    expect(step(surveyOf([agreeing]))).toEqual({ type: 'form', proposal: accepted });
    expect(step(surveyOf([agreeing], [member('c', 'y')]))).toMatchObject(waiting('cluster y'));
    expect(step(surveyOf([agreeing], [], ['c:1']))).toMatchObject(waiting('c:1'));
    expect(step(surveyOf([agreeing]), { isRequested: false })).toMatchObject(waiting('norikv init'));
  });

  test('follows a member that has completed it', () => {
    const survey = surveyOf([member('a', 'x')], [], ['c:1']);
    expect(step(survey, { isRequested: false })).toEqual({ type: 'form', proposal: accepted });
  });
});
