// norikv restore-cluster --switch-to: gives up a restore, undoes one, or lets a machine that missed one join.
import { isSuccessorClusterId } from 'norikv-protocol';
import { CommandFailure } from '../failure.js';
import { writeError } from '../output.js';
import { Backups } from './backups.js';
import { type Fleet, idsOf, say } from './fleet.js';
import type { Machine } from './machine.js';
import {
  confirm,
  findReplaced,
  keptClusterOf,
  keptFolderOf,
  needsConsent,
  RESUME,
  STAGED,
  type SwitchRequest,
  surveyMachines,
  switchOver,
  takeLastBackup,
} from './switch-over.js';

const keptFolders = ({ state }: Machine): string[] => state.replaced.split(' ').filter(Boolean);

/** @param wanted a cluster's ID, or its beginning */
export const switchCluster = async (fleet: Fleet, wanted: string, request: SwitchRequest): Promise<void> => {
  const { machines } = fleet;
  const backups = new Backups(fleet);
  await surveyMachines(fleet);
  const held = machines.flatMap((machine) => [machine.state.cluster, ...keptFolders(machine).map(keptClusterOf)]);
  const ids = [...new Set(held)].filter((id) => id.length === 32);
  const [target, ambiguous] = ids.filter((id) => id.startsWith(wanted));
  if (target === undefined || ambiguous !== undefined) {
    throw fleet.failure(
      `--switch-to must name one of the clusters that the machines hold: ${ids.join(', ') || 'none'}`,
    );
  }
  await fleet.check(machines, [], ['--restoring']);
  await backups.copySecrets();
  const pending = machines.filter(({ state }) => state.cluster !== target);
  const old = await findReplaced(fleet, pending);
  const current = await findReplaced(
    fleet,
    machines.filter((machine) => !pending.includes(machine)),
  );
  // An interrupted restore has shares that it has not yet put in place. Without them, the target has no quorum.
  const sourceOf = (machine: Machine): string | undefined =>
    keptFolders(machine).findLast((folder) => keptClusterOf(folder) === target) ??
    (machine.state.staged === target && !current.isServing ? STAGED : undefined);
  const empty = pending.filter((machine) => sourceOf(machine) === undefined);
  // Where the target serves too, the destination belongs to it.
  const destination = old.isServing && !current.isServing && request.takesLastBackup && backups.destination;
  const lines = [
    `Ready to run cluster ${target} on ${idsOf(machines)}.`,
    old.clusterId && `It replaces cluster ${old.clusterId} on ${idsOf(pending)}, whose data is kept.`,
    old.isServing && `That cluster IS SERVING. ${destination ? 'A' : 'NO'} last backup is taken.`,
    empty.length > 0 && `These have none of its data, and start empty: ${idsOf(empty)}.`,
    empty.length > 0 && !current.isServing && 'It serves only if the others are a majority of its members.',
    fleet.options.without.length > 0 &&
      `Left out, and not stopped: ${fleet.options.without.join(', ')}. A newer cluster there keeps accepting writes.`,
  ];
  await say(lines.filter(Boolean).join('\n'));
  if (fleet.options.isDryRun) return say('OK This was a dry run. No data was changed.');
  if (needsConsent(pending, target)) await confirm(fleet, old.clusterId ?? target, request);
  if (destination) await takeLastBackup(fleet, backups, destination);

  const back = old.clusterId && !current.isServing ? ` --switch-to ${old.clusterId} goes back.` : '';
  fleet.outcome = `The switch is unfinished. ${RESUME}${back}`;
  const nowMs = Date.now();
  const forgetRestore = (machine: Machine) => machine.run('remove', machine.dataDir, '.restore');
  const staged = pending.filter((machine) => sourceOf(machine) === STAGED);
  await fleet.each(
    machines.filter((machine) => !staged.includes(machine)),
    forgetRestore,
  );
  await switchOver(fleet, target, async (machine) => {
    const source = sourceOf(machine);
    if (source !== undefined) await raiseTerms(machine, source);
    await machine.run('exchange_data', machine.dataDir, keptFolderOf(machine, nowMs), source ?? '');
  });
  await fleet.each(staged, forgetRestore);
  // A node that has met a successor of its cluster refuses clients, and the destination refuses its backups.
  const successors = ids.filter((id) => isSuccessorClusterId(id, target));
  await fleet.untilReady(
    machines.filter((machine) => !empty.includes(machine)),
    { mustBeReady: false },
  );
  await fleet.reinstate(successors);
  await fleet.untilReady(machines);
  if (backups.destination !== undefined && (ids.length > 1 || pending.length > 0)) {
    await say('Taking a backup.');
    await fleet.one(backups.main, (main) => main.run('with_backups', 'backup', backups.destination!, '--take-over'));
  }
  await say(`OK Cluster ${target} serves on ${idsOf(machines)}.`);
};

/** The other cluster has issued higher versions and fencing tokens. Damaged data must not block the way back. */
const raiseTerms = async (machine: Machine, source: string): Promise<void> => {
  const flags = ['--config=norikv.yaml', `--data-dir=${machine.dataDir}/${source}`];
  await machine.run('with_backups', 'prepare-copy', ...flags).catch((error: unknown) => {
    if (!(error instanceof CommandFailure) || error.code === 'UNAVAILABLE') throw error;
    writeError(`WARNING: ${machine.id}: versions and fencing tokens may fall, because of this error: ${error.message}`);
  });
};
