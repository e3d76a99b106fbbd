// In the end, hosts fail permanently under load, and the rest is recovered.

import type { Rng } from 'nori-testkit';
import { BackupError } from '../../../../src/backup/backup-error.js';
import { recover } from '../../../../src/backup/recover/recover.js';
import { type GroupId, META_GROUP } from '../../../../src/domain/cluster/groups.js';
import { NodeError } from '../../../../src/domain/node-error.js';
import { dataGroups, hasStarted, raftStatus } from '../../cluster/replicas.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';
import { atLeast, type Feature } from '../feature.js';
import type { BackupArchive } from './backup-archive.js';
import { isAcknowledged } from './backup-oracles.js';
import { backupSource } from './backup-source.js';

/** An operator repeats a command that is refused, as it is while a survivor restarts. */
const ATTEMPTS_MAX = 30;

/**
 * Loses a quorum in two steps, and recovers. Between the steps, every quorum includes a survivor. So a write that
 * begins after the first step and is acknowledged is in a survivor's log, though perhaps not known to be committed.
 * @returns the check of the result, to be called once all writes have an outcome
 */
const loseQuorumAndRecover = async (
  sim: Simulation,
  archive: BackupArchive,
  rng: Rng,
): Promise<() => Promise<void>> => {
  const hosts = rng.shuffle(sim.hosts).slice(0, sim.hosts.length < 5 ? 2 : rng.pick([2, 3]));
  const [last, ...first] = hosts.map((host) => sim.workersOn(host));
  const lost = [...first.flat(), ...last].map(({ nodeId }) => nodeId);
  for (const node of first.flat()) lose(sim, node);
  const firstLossAt = sim.clock.monotonic();
  await sim.pause(rng.chance(0.2) ? 0 : rng.range(2000, 4000));
  await nextAcknowledgement(sim);
  for (const node of last) lose(sim, node);

  await sim.pause(rng.range(0, 3000));
  // A survivor may lose power once the copying has begun.
  let restart = rng.chance(0.5) ? undefined : Promise.resolve();
  const recovered = await retry(sim, () =>
    archive.write((writer) =>
      recover({
        source: backupSource(sim, rng, { name: 'recover' }),
        writer,
        lost,
        allowEmpty: true,
        clock: sim.clock,
        randomBytes: (length) => rng.bytes(length),
        onProgress: () => {
          restart ??= restartSurvivor(sim, rng.fork());
        },
      }),
    ),
  );
  if (recovered === undefined) {
    sim.count('recovery not needed');
    return async () => {};
  }
  const { plan, backup } = recovered;
  sim.log(`the survivors are recovered as ${backup.id}`);
  if (plan.abandoned !== undefined) throw new Error(`Recovery ${backup.id} reports a rolled-back log`);
  // The callers go on, and the fence must keep their writes from being acknowledged.
  await restart;
  await sim.pause(2000);

  return () => {
    for (const node of sim.nodes) node.kill(false);
    const { writes } = sim.shared;
    const intact = new Set(plan.groups.filter(({ hasQuorum }) => hasQuorum).map(({ group }) => group));
    const acknowledged = writes.filter(isAcknowledged);
    // A log that has an entry also has all earlier ones.
    const surviving = new Map<GroupId, number>();
    for (const { group, version, callAt } of acknowledged) {
      if (intact.has(group) || callAt > firstLossAt) {
        surviving.set(group, Math.max(version.index, surviving.get(group) ?? 0));
      }
    }
    const required = acknowledged.filter(({ group, version }) => version.index <= (surviving.get(group) ?? 0));
    return archive.checkRestore(backup.id, { name: `Recovery ${backup.id}`, required, optional: writes });
  };
};

/** What the node had sent is lost too, such as a leader's last commit index. */
const lose = (sim: Simulation, node: SimulatedNode): void => {
  sim.log(`${node.nodeId} is lost`);
  node.kill(true);
  sim.forget(node);
  for (const { nodeId } of sim.nodes) sim.wires.reset(node.nodeId, nodeId);
};

/** Resolves right after a caller has seen a write succeed, or after a second. */
const nextAcknowledgement = async (sim: Simulation): Promise<void> => {
  const { writes } = sim.shared;
  const known = writes.length;
  for (let i = 0; i < 4000 && !writes.slice(known).some(isAcknowledged); i++) await sim.pause(0.25);
};

const restartSurvivor = async (sim: Simulation, rng: Rng): Promise<void> => {
  await sim.pause(rng.range(0, 100));
  const node = rng.pick(sim.nodes);
  sim.log(`${node.nodeId} loses power`);
  node.kill(true);
  await sim.restart(node);
};

/** A leader without a quorum steps down within a second. */
const hasAllLeaders = (sim: Simulation): boolean =>
  [META_GROUP, ...dataGroups(sim)].every(
    (group) => !hasStarted(sim, group) || sim.nodes.some((node) => raftStatus(node, group)?.role === 'leader'),
  );

/** Undefined: no quorum is lost. One lost host had no replica, or was replaced before the other one failed. */
const retry = async <T>(sim: Simulation, command: () => Promise<T>): Promise<T | undefined> => {
  for (let attempt = 1; ; attempt++) {
    try {
      return await command();
    } catch (error) {
      const isReported = error instanceof BackupError || error instanceof NodeError;
      if (isReported && attempt > 3 && /needs no recovery/.test(error.message) && hasAllLeaders(sim)) return undefined;
      if (!isReported || attempt === ATTEMPTS_MAX) throw error;
      sim.log(`the recovery fails: ${error.message}`);
      await sim.pause(1000);
    }
  }
};

export const recovery: Feature = {
  kind: 'fault',
  weight: 0.5,
  needs: ['backups'],
  hosts: atLeast(3),
  attach: (sim, rng) => ({
    async destroy() {
      await sim.selfRepair?.whileIntact(async () => {});
      return loseQuorumAndRecover(sim, sim.backups!.archive, rng);
    },
  }),
};
