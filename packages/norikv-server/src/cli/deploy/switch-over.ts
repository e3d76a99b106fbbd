// Replaces the cluster that the machines run by another, whose data is in a folder of each data directory.
import { asWord } from '../../config/text.js';
import { toHex } from '../../domain/codec/hex.js';
import type { Backups } from './backups.js';
import { type Fleet, idsOf, say } from './fleet.js';
import type { Machine } from './machine.js';
import { ask } from './terminal.js';

export const RESUME = 'Repeat the command to continue.';

/** The folder of a data directory with the share that has been restored beside the node's data. */
export const STAGED = '.restore/data';

export interface SwitchRequest {
  /** The ID of the cluster to replace, or its beginning. */
  readonly confirmed: string | undefined;
  readonly takesLastBackup: boolean;
}

/** The cluster that is about to be replaced. */
export interface Replaced {
  /** Undefined if no machine has a readable identity. */
  readonly clusterId: string | undefined;
  /** Also if a node runs and cannot be asked. */
  readonly isServing: boolean;
}

export const hasData = ({ state }: Machine): boolean => state.files !== '';

/** Also completes an exchange of data that a power failure has interrupted, so that the survey is unambiguous. */
export const surveyMachines = async (fleet: Fleet): Promise<void> => {
  await say(`Checking ${idsOf(fleet.machines)}.`);
  await fleet.each(fleet.machines, async (machine) => {
    await machine.run('finish_move', machine.dataDir);
    await machine.survey();
  });
};

/**
 * Of different clusters on these machines, it names the one that serves, or else the one that most of them hold.
 * @throws CommandFailure if that has members which the directory lacks, because they would keep running
 */
export const findReplaced = async (fleet: Fleet, machines: readonly Machine[]): Promise<Replaced> => {
  const holding = machines.filter(({ state }) => state.cluster !== '');
  const running = holding.filter(({ state }) => state.service !== 'stopped');
  const statuses = await Promise.all(running.map((machine) => fleet.status(machine)));
  const serving = running.filter(({ state }, at) => {
    const status = statuses[at]!;
    if (typeof status === 'string') return state.service === 'serving';
    return status.ready && toHex(status.clusterId) === state.cluster;
  });
  const known = [...fleet.folders.map(({ config }) => config.nodeId), ...fleet.options.without];
  const responding = running.find((_, at) => typeof statuses[at] !== 'string');
  const others = (responding ? await fleet.members(responding) : []).filter((id) => !known.includes(id));
  if (others.length > 0) {
    throw fleet.failure(
      `The cluster also has ${others.join(', ')}, for which this directory has no folder`,
      'Use a newer copy of it, add them with `norikv prepare`, or name them in --without.',
    );
  }
  const ids = (serving.length > 0 ? serving : holding).map(({ state }) => state.cluster);
  const count = (id: string): number => ids.filter((each) => each === id).length;
  return { clusterId: ids.toSorted((a, b) => count(b) - count(a))[0], isServing: serving.length > 0 };
};

/** Whether the switch stops a node or moves data, beyond what an interrupted run was already allowed to do. */
export const needsConsent = (machines: readonly Machine[], target: string): boolean =>
  machines.some((each) => hasData(each) && (each.state.target !== target || each.state.service !== 'stopped'));

/** An ID and not a yes, so that a command from the shell's history cannot replace the successor too. */
export const confirm = async (fleet: Fleet, clusterId: string, { confirmed }: SwitchRequest): Promise<void> => {
  const given = confirmed ?? (await ask(`To replace cluster ${clusterId}, type its first 8 digits: `));
  if (given === undefined) throw fleet.failure(`This would replace cluster ${clusterId}`, 'Name it with --confirm.');
  if (asWord(given).length >= 8 && clusterId.startsWith(asWord(given))) return;
  throw fleet.failure(`This would replace cluster ${clusterId}, which is not the one that you confirmed`);
};

/** Without a prune, which could delete the backup that is being restored. */
export const takeLastBackup = async (fleet: Fleet, backups: Backups, destination: string): Promise<void> => {
  await say('Taking a last backup of the cluster that serves.');
  const { main } = backups;
  const advice = 'If that cluster has lost a quorum, consider `norikv recover`. --no-last-backup skips this step.';
  const step = (): Promise<string> => main.run('with_backups', 'backup', destination);
  await say(`${main.id}: ${await fleet.one(main, step, advice)}`);
};

/** The names sort by time. */
export const keptFolderOf = ({ state }: Machine, nowMs: number): string =>
  `.replaced-${new Date(nowMs).toISOString().replace(/[-:]|\.\d+/g, '')}-cluster-${state.cluster || 'unknown'}`;

export const keptClusterOf = (folder: string): string => folder.slice(folder.lastIndexOf('-') + 1);

/**
 * Stops all nodes of other clusters before it moves any data, and moves all data before it starts a node. So the two
 * clusters never run together. Until the starts, the machines refuse `norikv deploy`, and a reboot starts nothing.
 * @param exchange puts the target's data, if there is any, in place on a stopped machine
 */
export const switchOver = async (
  fleet: Fleet,
  target: string,
  exchange: (machine: Machine) => Promise<void>,
): Promise<void> => {
  const { machines, installFlags } = fleet;
  const pending = machines.filter(({ state }) => state.cluster !== target);
  if (pending.length > 0) await say(`Stopping ${idsOf(pending)}, and exchanging their data.`);
  await fleet.each(pending, (machine) => machine.run('stop_for_switch', machine.dataDir, target));
  await fleet.each(pending, exchange);
  await say(`Starting cluster ${target}.`);
  await fleet.each(machines, (each) => each.run('install_folder', ...installFlags, '--no-program', '--restoring'));
  await fleet.each(machines, (machine) => machine.run('remove', machine.dataDir, '.switching'));
};
