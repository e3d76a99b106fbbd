// Compares each node's health with the truth, and stops only the nodes that `--safe-to-stop` approves (rule 35).
import type { Rng } from 'nori-testkit';
import { stopObstacles } from '../../../src/core/health/reports/stop-obstacles.js';
import { VoterCounts } from '../../../src/core/health/state/voter-counts.js';
import { type GroupId, META_GROUP } from '../../../src/domain/cluster/groups.js';
import { dataGroups, hostOf, raftStatus } from '../cluster/replicas.js';
import type { SimulatedNode } from '../cluster/simulated-node.js';
import type { Simulation } from '../runner/simulation.js';
import type { Feature } from './feature.js';

const SAMPLE_MS = 300;
/** A node that has lost power is noticed within this time, also by a node that sends it nothing. */
const NOTICED_MS = 8000;
/** A sample, the exchange of facts, and the time for which a condition must last. */
const REPORTED_MS = NOTICED_MS + 6000;
const SETTLING_MS = 120_000;

const stateOf = (node: SimulatedNode) => (node.isPaused ? undefined : node.health);

/** The members in each half of a group's configuration, by its newest leader. Empty while it has none. */
const votersOf = (sim: Simulation, group: GroupId): string[][] => {
  const leaders = sim.nodes.filter((node) => raftStatus(node, group)?.role === 'leader');
  const [leader] = leaders.sort((a, b) => raftStatus(b, group).term - raftStatus(a, group).term);
  if (leader === undefined || sim.nodes.some((node) => raftStatus(node, group)?.term > raftStatus(leader, group).term))
    return [];
  const replica = leader.parts.opened.log.control(group).group;
  const nodeOf = (id: number): string => (id === replica.replicaId ? leader.nodeId : replica.nodeOf(id));
  return [replica.config.voters, replica.config.votersOutgoing]
    .filter(({ length }) => length > 0)
    .map((ids) => ids.map(nodeOf));
};

const spareOf = (voters: readonly string[], works: (id: string) => boolean): number =>
  voters.filter(works).length - Math.floor(voters.length / 2) - 1;

const allVoters = (sim: Simulation): string[][] =>
  [META_GROUP, ...dataGroups(sim)].flatMap((group) => votersOf(sim, group));

/** As the command does, it takes the map of any node, and asks every member. */
const approvedHosts = (sim: Simulation, rng: Rng): string[] => {
  const responding = sim.nodes.filter(stateOf);
  if (responding.length === 0) return [];
  const { facts } = stateOf(rng.pick(responding));
  const reports = new Map(responding.map((node) => [node.nodeId, node.service.status().facts]));
  const nodes = facts.nodes.map((node) => ({ ...node, state: reports.has(node.nodeId) ? 'alive' : 'dead' }));
  const placement = { ...facts, nodes, reports, groups: facts.groups.map(({ filling: _, ...group }) => group) };
  const counts = new VoterCounts(placement);
  const hosts = new Set(facts.groups.length === 0 ? [] : nodes.map(({ nodeId }) => hostOf(nodeId)));
  return [...hosts].filter((host) => stopObstacles(placement, counts, host).length === 0);
};

class HealthOracle {
  readonly #sim: Simulation;
  readonly #rng: Rng;
  /** When each member was last seen running, and last seen not running. */
  readonly #upMs = new Map<string, number>();
  readonly #downMs = new Map<string, number>();

  constructor(sim: Simulation, rng: Rng) {
    this.#sim = sim;
    this.#rng = rng;
    // A process may start and end between two samples.
    sim.shared.observers.push({
      onStarted: () => {},
      onKill: ({ nodeId }) => this.#upMs.set(nodeId, sim.clock.monotonic()),
    });
  }

  async run(): Promise<void> {
    for (const sim = this.#sim; !sim.isOver; await sim.pause(SAMPLE_MS)) {
      for (const node of sim.nodes) {
        if (node.isUp) this.#upMs.set(node.nodeId, sim.clock.monotonic());
        if (stateOf(node) === undefined) this.#downMs.set(node.nodeId, sim.clock.monotonic());
      }
      const voters = allVoters(sim);
      this.#checkStops(voters);
      for (const node of sim.nodes)
        if (this.#since(this.#downMs, node.nodeId) > NOTICED_MS) this.#checkState(node, voters);
    }
  }

  #since(times: ReadonlyMap<string, number>, id: string): number {
    return this.#sim.clock.monotonic() - (times.get(id) ?? 0);
  }

  #checkStops(all: readonly string[][]): void {
    const sim = this.#sim;
    const approved = approvedHosts(sim, this.#rng);
    sim.count(approved.length < sim.hosts.length ? 'stop refused' : 'all stops approved');
    for (const host of approved) {
      const remains = (id: string): boolean =>
        hostOf(id) !== host && !!sim.shared.nodeOf(id)?.isUp && !sim.shared.nodeOf(id).isPaused;
      const lost = all.find(
        (voters) => voters.some((id) => hostOf(id ?? '') === host) && spareOf(voters, (id) => remains(id ?? '')) < 0,
      );
      if (lost !== undefined)
        throw new Error(`${host} is called safe to stop, but the voters ${lost} would lose their quorum`);
    }
  }

  #checkState(node: SimulatedNode, all: readonly string[][]): void {
    const { counts, problems, facts } = stateOf(node);
    // A node that is cut off has an old map.
    if (!facts.reports.get(node.nodeId).ready) return;
    const truth = Math.min(...all.map((voters) => spareOf(voters, (id) => this.#since(this.#upMs, id) < NOTICED_MS)));
    if (counts.failureTolerance > Math.max(0, truth)) {
      throw new Error(
        `${node.nodeId} says that the cluster survives ${counts.failureTolerance} failures, not ${truth}`,
      );
    }
    if (this.#since(this.#downMs, node.nodeId) < REPORTED_MS) return;
    for (const { nodeId } of facts.nodes.filter((each) => this.#since(this.#upMs, each.nodeId) > REPORTED_MS)) {
      const isAway = ({ finding }): boolean =>
        /^(node|worker)Away$/.test(finding.kind) && hostOf(finding.peer) === hostOf(nodeId);
      if (!problems.some(isAway)) throw new Error(`${node.nodeId} does not report that ${nodeId} is down`);
      this.#sim.count('absence reported');
    }
  }

  /** After healing, every node sees the truth, and blames no other. */
  async check(): Promise<void> {
    const sim = this.#sim;
    await sim.calm();
    const untruthOf = (node: SimulatedNode): string | undefined => {
      const { counts, problems } = stateOf(node);
      const truth = Math.min(...allVoters(sim).map((voters) => spareOf(voters, () => true)));
      const stale = problems.find(({ finding }) =>
        ['nodeAway', 'noQuorum', 'fewCopies', 'catchingUp', 'behind'].includes(finding.kind),
      );
      if (stale !== undefined) return `${node.nodeId} still reports ${stale.id}`;
      return counts.failureTolerance === truth
        ? undefined
        : `${node.nodeId} counts ${counts.failureTolerance} spare voters, not ${truth}`;
    };
    await sim.eventually(SETTLING_MS, () => sim.nodes.map(untruthOf).find(Boolean));
  }
}

const approvedStop = (sim: Simulation, rng: Rng): Promise<void> =>
  sim.exclusively(async () => {
    const host = rng.pick([...approvedHosts(sim, rng), undefined]);
    if (host === undefined) return;
    sim.log(`${host} is safe to stop, and loses power`);
    await sim.whileDown(sim.workersOn(host), () => sim.pause(rng.pick([500, 3000, REPORTED_MS + 1000])));
  });

export const health: Feature = {
  kind: 'fault',
  hosts: [3, 7],
  groups: [1, 24],
  configure(profile) {
    profile.checksHealth = true;
  },
  faults: [{ approvedStop }],
  attach(sim, rng) {
    const oracle = new HealthOracle(sim, rng);
    return { background: () => oracle.run(), check: () => oracle.check() };
  },
  events: { common: ['stop refused'], rare: ['absence reported', 'all stops approved'] },
};
