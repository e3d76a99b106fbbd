// Hosts with one to three workers, each of which is a member.

import { META_GROUP } from '../../../../src/domain/cluster/groups.js';
import {
  dataGroups,
  hostOf,
  metaState,
  placementProblem,
  plannedNodes,
  raftStatus,
  writeToEach,
} from '../../cluster/replicas.js';
import { correctWrongClocks, writeLongLivedKeys } from '../clocks.js';

const WORKERS_MAX = 3;
const CHECK_INTERVAL_MS = 50;
/** Replicas and leaders must have moved within this time. */
const BALANCING_MS = 120_000;
/** Short enough for a run to wait for the replacement of a lost host. */
const REPLACE_MS = 6000;
const YEAR_MS = 365 * 24 * 3_600_000;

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
  if (replicationFactor > new Set([...sim.hosts, ...sim.shared.founders]).size)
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
const startWorkers = async (sim, rng) => {
  const nodeOfReplica = new Map();
  const check = () => {
    checkVoters(sim, nodeOfReplica);
    sim.clock.setTimer(CHECK_INTERVAL_MS, check);
  };
  check();
  // In the second case, one of three hosts has most of the members.
  const counts = rng.pick([[WORKERS_MAX, 2], [WORKERS_MAX]]);
  for (const [at, host] of rng.shuffle(sim.hosts).entries()) {
    for (let count = counts[at] ?? 1; count > 1; count--) await addWorker(sim, host);
  }
};

/** All workers of a host lose power. Every group must accept writes meanwhile, and a fourth host takes its replicas. */
const hostLost = async (sim, rng) => {
  const { hosts } = sim;
  if (rng.chance(0.5)) await sim.eventually(BALANCING_MS, () => placementProblem(sim));
  const host = rng.pick(hosts);
  const lost = sim.workersOn(host);
  const isSettled = placementProblem(sim) === undefined;
  sim.log(`host ${host} is lost`);
  sim.count('host lost');
  await sim.whileDown(lost, async () => {
    const { replicationFactor = 1 } = metaState(sim)?.settings ?? {};
    await Promise.all([
      sim.pause(rng.range(500, 5000)),
      writeToEach(sim, hosts.length >= 3 ? dataGroups(sim) : [], 'host'),
    ]);
    if (
      isSettled &&
      hosts.length > Math.max(3, replicationFactor) &&
      sim.profile.settings.replaceAfterMs === REPLACE_MS
    ) {
      const holder = () => lost.find((node) => replicasOf(sim, node) > 0);
      await sim.eventually(BALANCING_MS, () => holder() && `${holder().nodeId} is lost, but keeps its replicas`);
      sim.count('host re-replicated');
    }
    sim.log(`host ${host} returns`);
  });
};

/** The host with the most workers gets a wrong clock. The other hosts must outvote it, however many workers it has. */
const hostClockWrong = async (sim, rng) => {
  if (sim.hosts.length < 3) return;
  await correctWrongClocks(sim);
  const [wrong] = sim.hosts.map((host) => sim.workersOn(host)).sort((a, b) => b.length - a.length);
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
  const host = rng.shuffle(sim.hosts).find((each) => sim.workersOn(each).length < WORKERS_MAX);
  if (host === undefined || metaState(sim) === undefined) return;
  const others = sim.nodes.filter(({ nodeId }) => hostOf(nodeId) !== host);
  const decline = (isSet) => {
    for (const node of others) node.run(() => node.parts?.opened.log.setLeaderEligible(!isSet, 'clock'));
  };
  sim.count('worker added');
  decline(true);
  await addWorker(sim, host);
  await sim.pause(rng.range(2000, 6000));
  decline(false);
};

/** A main worker restarts with fewer workers, and decommissions the last one. Its ID may return later. */
const workerRemoved = async (sim, rng) => {
  const host = rng.shuffle(sim.hosts).find((each) => sim.workersOn(each).length > 1);
  if (host === undefined) return;
  const [main, ...further] = sim.workersOn(host).sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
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

const balanceProblem = (sim) => {
  for (const host of sim.hosts) {
    const counts = sim.workersOn(host).map((node) => replicasOf(sim, node));
    if (Math.max(...counts) - Math.min(...counts) > 1) return `The workers of ${host} have ${counts} replicas`;
  }
  return undefined;
};

/** @throws Error unless all moves end, with even replica counts on each host */
const checkWorkers = (sim) => sim.eventually(BALANCING_MS, () => placementProblem(sim) ?? balanceProblem(sim));

const oneAtATime = (fault) => (sim, rng) => sim.whileIntact(() => fault(sim, rng));

export const workers = {
  kind: 'fault',
  hosts: [2, 5],
  groups: [1, 24],
  configure({ settings }, rng) {
    if (rng.chance(0.7)) settings.replaceAfterMs = REPLACE_MS;
  },
  faults: [
    {
      hostLost: oneAtATime(hostLost),
      hostClockWrong: oneAtATime(hostClockWrong),
      workerAdded: oneAtATime(workerAdded),
      workerRemoved: oneAtATime(workerRemoved),
    },
  ],
  attach(sim, rng) {
    let checkKeys = async () => {};
    return {
      fill: async () => (checkKeys = await writeLongLivedKeys(sim)),
      begin: () => startWorkers(sim, rng),
      check: () => checkKeys().then(() => checkWorkers(sim)),
    };
  },
  events: { rare: ['host lost', 'host re-replicated', 'host clock wrong', 'worker added', 'worker removed'] },
};
