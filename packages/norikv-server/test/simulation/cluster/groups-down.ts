// Takes single Raft groups down while their nodes keep running, which no crash or partition of three nodes can do.
import type { GroupId } from '../../../src/domain/cluster/groups.js';
import type { Simulation } from '../runner/simulation.js';
import { dataGroups } from './replicas.js';

/** Long enough for a leader to notice that it has no quorum. */
const STEP_DOWN_MS = 3000;
const RECOVERY_MS = 30_000;

/** Runs `work` while the replicas of all other data groups lose each other's messages, and waits for their return. */
export const withOnlyGroups = async (
  sim: Simulation,
  own: readonly GroupId[],
  work: () => Promise<void>,
): Promise<void> => {
  const others = dataGroups(sim).filter((group) => !own.includes(group));
  const opened = () => sim.nodes.flatMap(({ parts }) => parts?.opened ?? []);
  const drivers = opened().flatMap(({ log }) => others.flatMap((group) => log.control(group)?.group ?? []));
  sim.log(`all groups but ${own} are down`);
  for (const driver of drivers) driver.receive = () => undefined;
  // A quiesced group would keep its leader.
  for (const { store } of opened()) {
    for (const group of others) if (store.leads(group)) store.writes.barrier(group, Number.POSITIVE_INFINITY, () => {});
  }
  await sim.pause(STEP_DOWN_MS);
  await work();
  for (const driver of drivers) delete driver.receive;
  await sim.eventually(RECOVERY_MS, () => {
    const leaderless = others.find((group) => !opened().some(({ store }) => store.leads(group)));
    return leaderless && `Group ${leaderless} has no leader after its messages have returned`;
  });
};
