// How long a failover takes, and the faults that must cause none. Each needs a cluster without another fault.

import type { Rng } from 'nori-testkit';
import { META_GROUP } from '../../../../src/domain/cluster/groups.js';
import { dataGroups, plannedNodes, raftStatus } from '../../cluster/replicas.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';
import type { Feature } from '../feature.js';
import { recovered, writeAll } from './impaired-nodes.js';

/** The longest times until every group has acknowledged a write. */
const GAPS_MS = { 'a crash': 300, 'a crash when idle': 520, 'a freeze': 1200 } as const;
/** Longer than a restarted node withholds its votes, and than a stall lengthens leases. */
const SETTLE_MS = 5000;
/** A heartbeat and its response for each 300 ms, between a leading node and each other one. */
const IDLE_FRAMES_PER_LINK = 2 * 20;
const IDLE_MS = 6000;
/** Two heartbeat intervals, and the links' delays. */
const IDLE_STALENESS_MS = 650;

const allGroups = (sim: Simulation) => [META_GROUP, ...dataGroups(sim)];
const terms = (sim: Simulation, groups = allGroups(sim)): string =>
  String(groups.map((group) => Math.max(...sim.nodes.map((node) => raftStatus(node, group)?.term ?? 0))));

const settle = async (sim: Simulation): Promise<void> => {
  await writeAll(sim, sim.nodes[0]!, false);
  await recovered(sim);
  // Until the leaderships have returned to their preferred nodes.
  for (let before = ''; before !== terms(sim);) {
    before = terms(sim);
    await sim.pause(SETTLE_MS);
  }
};

/** Writes through one node, so that the others serve only forwarded requests. */
const serve = async (sim: Simulation, node: SimulatedNode, rng: Rng): Promise<void> => {
  for (let round = 0; round < 6; round++) {
    await writeAll(sim, node, false);
    await sim.pause(rng.range(100, 150));
  }
};

const expectIdle = async (sim: Simulation): Promise<void> => {
  let frames = 0;
  // Calls between nodes start with 0x80.
  for (const node of sim.nodes) node.onFrame = (frame) => void (frames += Number(frame[0] !== 0x80));
  for (let ms = 0; ms < IDLE_MS; ms += 100) {
    await sim.pause(100);
    const isStale = (node: SimulatedNode): boolean =>
      dataGroups(sim).some(
        (group) => (node.parts!.opened.log.control(group)?.group.stalenessMs ?? 0) > IDLE_STALENESS_MS,
      );
    const stale = sim.nodes.find(isStale);
    if (stale !== undefined) throw new Error(`A replica on ${stale.nodeId} is stale in an idle cluster`);
  }
  for (const node of sim.nodes) node.onFrame = undefined;
  const leaders = sim.nodes.filter(({ parts }) => allGroups(sim).some((group) => parts!.opened.log.mayLead(group)));
  const links = leaders.length * (sim.nodes.length - 1);
  if (frames > 1.05 * IDLE_FRAMES_PER_LINK * links) throw new Error(`An idle cluster has sent ${frames} Raft frames`);
};

const replaceLeader = async (sim: Simulation, rng: Rng, fault: keyof typeof GAPS_MS): Promise<void> => {
  await settle(sim);
  const group = rng.pick(allGroups(sim));
  const leader = sim.nodes.find(({ parts }) => parts!.opened.log.mayLead(group))!;
  const others = sim.nodes.filter((node) => node !== leader);
  const entry = rng.pick(others);
  const leadsData = dataGroups(sim).some((each) => leader.parts!.opened.log.mayLead(each));
  if (fault === 'a crash when idle') await expectIdle(sim);
  else await serve(sim, entry, rng);
  await sim.pause(rng.next() * 300);
  sim.log(`${leader.nodeId} has ${fault}`);
  const startMs = sim.clock.monotonic();
  if (fault === 'a freeze') leader.stop();
  else leader.kill(false);
  const limitMs = GAPS_MS[fault === 'a crash' && !leadsData ? 'a crash when idle' : fault];
  await writeAll(sim, entry, false);
  const hasMetaLeader = (): boolean => others.some(({ parts }) => parts!.opened.log.mayLead(META_GROUP));
  while (!hasMetaLeader() && sim.clock.monotonic() - startMs <= limitMs) await sim.pause(5);
  const gapMs = Math.round(sim.clock.monotonic() - startMs);
  if (gapMs > limitMs) throw new Error(`The failover after ${fault} of ${leader.nodeId} took ${gapMs} ms`);
  sim.count(`failover after ${fault}`);
  leader.resume();
  await sim.restart(leader);
};

const keepLeaders = async (sim: Simulation, rng: Rng): Promise<void> => {
  await settle(sim);
  const preferredOf = (group) => (group === META_GROUP ? undefined : plannedNodes(sim, group)[0]);
  const before = new Map(allGroups(sim).map((group) => [group, [terms(sim, [group]), preferredOf(group)]]));
  const paused = sim.nodes.find(({ parts }) => parts!.opened.log.mayLead(dataGroups(sim)[0]!))!;
  for (const [isReset, isPaused] of rng.shuffle([
    [true, false],
    [false, true],
    [true, true],
  ])) {
    await serve(sim, rng.pick(sim.nodes), rng);
    sim.log(`${isPaused ? paused.nodeId : 'no node'} is paused, and ${isReset ? 'all' : 'no'} connections are reset`);
    if (isPaused) paused.stop();
    if (isReset) for (const one of sim.nodes) for (const other of sim.nodes) sim.disconnect(one.nodeId, other.nodeId);
    await sim.pause(500);
    paused.resume();
    await sim.pause(2000);
    for (const [group, [term, preferred]] of before) {
      const now = terms(sim, [group]);
      // `gather` prefers another leader to one that was briefly unfit. That is a planned transfer, and no election.
      if (sim.profile.settings.leaderPlacement === 'gather' && preferredOf(group) !== preferred) before.delete(group);
      else if (now !== term) throw new Error(`The term of group ${group} has changed from ${term} to ${now}`);
    }
  }
  sim.count('leaders kept');
};

export const failoverTimes: Feature = {
  kind: 'fault',
  weight: 0.3,
  hosts: [3, 7],
  groups: [1, 24],
  excludes: { leases: 'Its false hints and drifting clocks change the times of elections' },
  configure({ settings }) {
    // With `auto`, leaders move whenever the load has been calm for long enough, which would look like a failover.
    if (settings.leaderPlacement === 'auto') settings.leaderPlacement = 'gather';
  },
  attach: (sim, rng) => ({
    // An idle cluster needs the callers to have stopped.
    async check() {
      await sim.calm();
      await keepLeaders(sim, rng);
      for (const fault of rng.shuffle(Object.keys(GAPS_MS))) await replaceLeader(sim, rng, fault);
    },
  }),
  events: { common: ['leaders kept', ...Object.keys(GAPS_MS).map((fault) => `failover after ${fault}`)] },
};
