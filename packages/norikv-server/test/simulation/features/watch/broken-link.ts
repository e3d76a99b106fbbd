// One link between two nodes is down for long, while all other links work.
import type { Rng } from 'nori-testkit';
import type { StartedParts } from '../../../../src/wiring/services.js';
import { expectUnreadyWithoutLeader } from '../../cluster/readiness.js';
import type { Simulation } from '../../runner/simulation.js';

/** For the nodes to notice the broken link, and for the watches to find another way. */
const PROGRESS_MS = 15_000;
/** The watches must deliver what was written in this time after the link broke. */
const WRITING_MS = 3000;

/** A node probes its links, but keeps its leaderships beside a missing one. */
export const keepLeading = ({ opened }: StartedParts): void => {
  opened!.log.setStandings = () => {};
};

/**
 * Every group keeps a quorum, so watches at both ends of the link must progress, whether they start before or after it
 * breaks. That holds only while no other fault takes a node or link away.
 */
export const linkBroken = async (sim: Simulation, rng: Rng): Promise<void> => {
  // The watches need a third node as their relay.
  if (sim.hosts.length < 3) return;
  const ends = rng.shuffle(sim.hosts).slice(0, 2) as [string, string];
  const [from, to] = ends;
  const isBothWays = rng.chance(0.5);
  // Otherwise the leaders would leave the ends of the link, and the watches would need no relay. But the calls
  // of a transaction take no relay, so with its leaders at both ends it stays in doubt, and a watch rightly waits for it.
  if (!sim.profile.has.crossGroup) for (const { parts } of sim.nodes) keepLeading(parts!);
  const watchers = [...ends, ...ends].map((nodeId) => sim.transactions!.newWatcher(nodeId, rng.fork()));
  await Promise.all(watchers.slice(0, 2).map((watcher) => watcher.catchUp(PROGRESS_MS, 'before the link breaks')));

  sim.log(`the link from ${from} to ${to} breaks${isBothWays ? ', both ways' : ''}`);
  const forMs = WRITING_MS + PROGRESS_MS;
  sim.wires.hold(from, to, forMs);
  if (isBothWays) sim.wires.hold(to, from, forMs);
  if (rng.chance(0.3)) sim.disconnect(from, to);
  await sim.pause(WRITING_MS);
  await Promise.all([
    ...watchers.map((watcher) => watcher.catchUp(PROGRESS_MS, 'while one link is down')),
    expectUnreadyWithoutLeader(sim, ends, PROGRESS_MS),
  ]);
  sim.count('progress without a link');
  if (!isBothWays) sim.count('link broken one way');
  for (const watcher of watchers) watcher.close();

  sim.log(`the link from ${from} to ${to} is repaired`);
  sim.disconnect(from, to);
  sim.wires.lift(from, to);
  for (const { parts } of sim.nodes) delete parts!.opened.log.setStandings;
};
