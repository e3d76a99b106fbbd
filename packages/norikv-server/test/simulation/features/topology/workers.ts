// The workload, the faults and the oracle of the `workers` profile: hosts with several members.
import { META_GROUP } from '../../../../src/domain/cluster/groups.js';
import {
  dataGroups,
  hostOf,
  keyIn,
  metaState,
  placementProblem,
  plannedNodes,
  raftStatus,
} from '../../cluster/replicas.js';

const WORKERS_MAX = 3;
const CHECK_INTERVAL_MS = 20;
/** Replicas and leaders must have moved within this time. */
const BALANCING_MS = 120_000;
const YEAR_MS = 365 * 24 * 3_600_000;

const workersOn = (sim, host) => sim.nodes.filter(({ nodeId }) => hostOf(nodeId) === host);
const replicasOf = (sim, node) => dataGroups(sim).filter((group) => plannedNodes(sim, group).includes(node)).length;

const addWorker = (sim, host) => {
  const taken = [...metaState(sim).nodes.keys(), ...sim.nodes.map(({ nodeId }) => nodeId)];
  let number = 1;
  while (taken.includes(`${host}~${number}`)) number++;
  return sim.join(`${host}~${number}`);
};

/** @param nodeOfReplica by group and replica ID, including replicas that the meta state has since removed */
const checkVoters = (sim, nodeOfReplica) => {
  const state = metaState(sim);
  if (state === undefined) return;
  const { replicationFactor } = state.settings;
  if (replicationFactor > sim.shared.founders.length)
    throw new Error(`Too few hosts for ${replicationFactor} replicas`);
  for (const { id, number } of state.nodes.values()) nodeOfReplica.set(`${META_GROUP} ${number}`, id);
  for (const group of dataGroups(sim)) {
    for (const { replicaId, nodeId } of state.descriptorOf(group).replicas) {
      nodeOfReplica.set(`${group} ${replicaId}`, nodeId);
    }
  }
  for (const node of sim.nodes) {
    for (const group of [META_GROUP, ...dataGroups(sim)]) {
      // Not `raftStatus`, which would keep the groups from quiescing.
      const voters = node.parts?.opened.log.control(group)?.config.voters ?? [];
      const ids = voters.flatMap((replicaId) => nodeOfReplica.get(`${group} ${replicaId}`) ?? []);
      if (new Set(ids.map(hostOf)).size < ids.length) throw new Error(`The voters of group ${group} are on ${ids}`);
    }
  }
};

/** Starts the further workers, whose replicas then move during the faults. One host gets the most. */
export const startWorkers = async (sim, rng) => {
  const nodeOfReplica = new Map();
  const check = () => {
    checkVoters(sim, nodeOfReplica);
    sim.clock.setTimer(CHECK_INTERVAL_MS, check);
  };
  check();
  // In the second case, one of three hosts has most of the members.
  const counts = rng.pick([[WORKERS_MAX, 2], [WORKERS_MAX]]);
  for (const [at, host] of rng.shuffle(sim.shared.founders).entries()) {
    for (let count = counts[at] ?? 1; count > 1; count--) await addWorker(sim, host);
  }
};

/** All workers of a host lose power. Every group must accept writes meanwhile, and a fourth host takes its replicas. */
const hostLost = async (sim, rng) => {
  const { founders } = sim.shared;
  if (rng.chance(0.5)) await sim.eventually(BALANCING_MS, () => placementProblem(sim));
  const host = rng.pick(founders);
  const lost = workersOn(sim, host);
  const isSettled = placementProblem(sim) === undefined;
  sim.log(`host ${host} is lost`);
  sim.count('host lost');
  for (const node of lost) node.kill(true);
  const writes = (founders.length >= 3 ? dataGroups(sim) : []).map((group) =>
    sim.newCaller('forwarded').sendUntilDone({ kind: 'put', key: keyIn(sim, group, 'host'), value: host }),
  );
  await Promise.all([sim.pause(rng.range(500, 5000)), ...writes]);
  if (isSettled && founders.length > 3) {
    const holder = () => lost.find((node) => replicasOf(sim, node) > 0);
    await sim.eventually(BALANCING_MS, () => holder() && `${holder().nodeId} is lost, but keeps its replicas`);
    sim.count('host re-replicated');
  }
  sim.log(`host ${host} returns`);
  await Promise.all(lost.map((node) => sim.restart(node)));
};

/** The host with the most workers gets a wrong clock. The other hosts must outvote it, however many workers it has. */
const hostClockWrong = async (sim, rng) => {
  if (sim.shared.founders.length < 3) return;
  const [wrong] = sim.shared.founders.map((host) => workersOn(sim, host)).sort((a, b) => b.length - a.length);
  sim.log(`the wall clock of host ${hostOf(wrong[0].nodeId)} is a year ahead`);
  for (const node of wrong) node.setWrongClock(YEAR_MS);
  await sim.pause(rng.range(1000, 3000));
  const leader = () =>
    wrong.find((node) => dataGroups(sim).some((group) => raftStatus(node, group)?.role === 'leader'));
  await sim.eventually(BALANCING_MS, () => leader() && `${leader().nodeId} still leads with a wrong clock`);
  sim.count('host clock wrong');
  for (const node of wrong) node.setWrongClock(0);
  await sim.pause(3000);
};

/** A worker takes over replicas from leaders that cannot hand over, because the other hosts decline to lead. */
const workerAdded = async (sim, rng) => {
  const host = rng.shuffle(sim.shared.founders).find((each) => workersOn(sim, each).length < WORKERS_MAX);
  if (host === undefined || metaState(sim) === undefined) return;
  const others = sim.nodes.filter(({ nodeId }) => hostOf(nodeId) !== host);
  const decline = (isSet) => {
    for (const node of others) node.run(() => node.parts?.opened.log.setLeaderEligible(!isSet, 'simulation'));
  };
  sim.count('worker added');
  decline(true);
  await addWorker(sim, host);
  await sim.pause(rng.range(2000, 6000));
  decline(false);
};

/** A main worker restarts with fewer workers, and decommissions the last one. Its ID may return later. */
const workerRemoved = async (sim, rng) => {
  const host = rng.shuffle(sim.shared.founders).find((each) => workersOn(sim, each).length > 1);
  if (host === undefined) return;
  const [main, ...further] = workersOn(sim, host).sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
  const surplus = further.at(-1);
  const restartWith = (workers) => {
    main.workers = workers;
    main.kill(false);
    return sim.restart(main);
  };
  sim.log(`host ${host} restarts with ${further.length} workers`);
  await restartWith(further.length);
  const isMember = () => metaState(sim)?.nodes.has(surplus.nodeId) ?? true;
  await sim.eventually(BALANCING_MS, () => (isMember() ? `${surplus.nodeId} is still a member` : undefined));
  surplus.kill(false);
  sim.forget(surplus);
  await restartWith(undefined);
  sim.count('worker removed');
};

export const WORKER_FAULTS = { hostLost, hostClockWrong, workerAdded, workerRemoved };

const balanceProblem = (sim) => {
  for (const host of sim.shared.founders) {
    const counts = workersOn(sim, host).map((node) => replicasOf(sim, node));
    if (Math.max(...counts) - Math.min(...counts) > 1) return `The workers of ${host} have ${counts} replicas`;
  }
  return undefined;
};

/** @throws Error unless all moves end, with even replica counts on each host */
export const checkWorkers = (sim) => sim.eventually(BALANCING_MS, () => placementProblem(sim) ?? balanceProblem(sim));
