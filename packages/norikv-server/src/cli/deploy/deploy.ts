// norikv deploy. A run can be interrupted anywhere, and an operator can change a machine by hand, so a record of past
// progress could be wrong. The command therefore keeps no such record: each run compares the machines with the folders.
// For example, if a run ends after the first of three machines, the next finds that one up to date and continues with
// the second.
import { setTimeout as sleep } from 'node:timers/promises';
import { isOlder } from '../../domain/cluster/features.js';
import { usageFailure } from '../failure.js';
import { writeError } from '../output.js';
import { INSTALLED } from '../prepare/folder.js';
import { assertSomeData, createCluster, isFirstStart, noteFirstStart } from './first-start.js';
import { type Fleet, idsOf, say } from './fleet.js';
import type { Machine } from './machine.js';

/** A node polls its `certs-dir` every 2 s. The next step of a rotation must not overtake that. */
const RELOAD_MS = 3_000;

export interface DeployRequest {
  readonly starts: boolean;
  readonly restarts: boolean;
  readonly downgrades: boolean;
}

const isRunning = ({ state }: Machine): boolean => state.service !== 'stopped';

/** Files are replaced below a running node only just before its restart, because it loads some of them late. */
export const machinesToUpgrade = (fleet: Fleet, { restarts, downgrades }: Omit<DeployRequest, 'starts'>): Machine[] => {
  const { archive, machines } = fleet;
  if (archive === undefined) return [];
  const newer = machines.find(({ state }) => isOlder(archive.version, state.version));
  if (newer !== undefined && !downgrades) {
    const problem = `The archive has norikv ${archive.version}, but ${newer.id} has ${newer.state.version}`;
    throw fleet.failure(problem, 'Give the current archive. Only `norikv deploy --downgrade` rolls back.');
  }
  return machines.filter((machine) => machine.lacks(archive) && (restarts || !isRunning(machine)));
};

export const deploy = async (fleet: Fleet, request: DeployRequest): Promise<void> => {
  const { machines, archive, options } = fleet;
  const unknown = options.without.find((id) => !fleet.folders.some(({ config }) => config.nodeId === id));
  if (unknown !== undefined) throw usageFailure(`--without: this directory has no node ${unknown}`);
  await say(`Checking ${idsOf(machines)}.`);
  await fleet.each(machines, (machine) => machine.survey());
  const upgrading = machinesToUpgrade(fleet, request);
  const changes = await fleet.check(machines, upgrading, []);
  assertOneCluster(fleet);
  if (upgrading.length > 0 && !request.downgrades) await assertUpgradable(fleet);
  const restarting = request.restarts ? machines.filter(isRunning) : [];
  for (const [at, machine] of machines.entries()) {
    const isNew = changes[at]!.includes(`${INSTALLED}/certs/tls.key`) && changes[at]!.includes('/etc/norikv.yaml');
    const steps = [
      ...(upgrading.includes(machine) ? [`install norikv ${archive!.version}`] : []),
      ...(changes[at]!.length === 0 ? [] : [isNew ? 'install the folder' : `write ${changes[at]!.join(', ')}`]),
      ...(restarting.includes(machine) ? ['restart the node'] : []),
      ...(request.starts && !isRunning(machine) ? ['start the node'] : []),
    ];
    await say(`${machine.id} (${machine.host}): ${steps.join('; ') || 'nothing to change'}.`);
  }
  const isFirst = isFirstStart(fleet);
  if (isFirst && request.starts) await say('The nodes will create a new cluster.');
  if (restarting.length > 0 && !survivesRestart(fleet))
    writeError('WARNING: Each restart makes the cluster unavailable.');
  if (options.isDryRun) return say('OK This was a dry run. No machine was changed.');

  fleet.outcome = 'The deployment is unfinished. Correct any problem, and repeat the command to continue.';
  if (isFirst) await noteFirstStart();
  const others = machines.filter((machine) => !restarting.includes(machine));
  const idle = others.filter((machine) => upgrading.includes(machine));
  await fleet.each(idle, (machine) => machine.installArchive(archive!));
  await fleet.check(idle, [], []);
  const flags = [...fleet.installFlags, '--no-program', ...(request.starts ? [] : ['--no-start'])];
  await fleet.each(others, (machine) => machine.run('install_folder', ...flags));
  // A node that does not serve yet may be waiting for the new settings, and the others for that node.
  for (const machine of restarting.toSorted((a, b) => b.state.service.localeCompare(a.state.service))) {
    await restart(fleet, machine, upgrading.includes(machine));
  }

  const changed = (pattern: RegExp): Machine[] =>
    others.filter((machine) => isRunning(machine) && changes[machines.indexOf(machine)]!.some((p) => pattern.test(p)));
  if (changed(/\/certs\//).length > 0) await sleep(RELOAD_MS);
  if (request.starts && isFirst) await createCluster(fleet);
  else if (request.starts) assertSomeData(fleet);
  if (!request.starts) await say(`OK Installed ${idsOf(machines)}. No node was started.`);
  else await say(`OK Ready in cluster ${await fleet.untilReady(machines)}: ${idsOf(machines)}.`);
  const outdated = changed(/^\/etc\/norikv\.yaml|norikv\.service|data\.key/);
  if (outdated.length > 0)
    await say(`New settings and keys apply to ${idsOf(outdated)} after \`norikv deploy --restart\`.`);
  const behind = others.filter((machine) => archive && machine.lacks(archive) && !upgrading.includes(machine));
  if (behind.length > 0)
    await say(`The archive was not installed on the running ${idsOf(behind)}. --restart does that.`);
  if (changes.flat().length > 0) await say('Store a new copy of this directory.');
};

const survivesRestart = ({ folders }: Fleet): boolean => folders.length >= 3;

/** A node that missed a restore would start as a member of the replaced cluster. */
const assertOneCluster = (fleet: Fleet): void => {
  const holding = fleet.machines.filter(({ state }) => state.cluster !== '');
  if (new Set(holding.map(({ state }) => state.cluster)).size <= 1) return;
  throw fleet.failure(
    `The machines hold different clusters: ${holding.map(({ id, state }) => `${id} has ${state.cluster}`).join(', ')}`,
    '`norikv restore-cluster --switch-to ID` runs one of them on all, and puts the other data aside.',
  );
};

/** The restart of a cluster's only node is a full stop. */
const assertUpgradable = async (fleet: Fleet): Promise<void> => {
  const obstacle = fleet.folders.length > 1 && (await fleet.upgradeObstacle(fleet.machines.filter(isRunning)));
  if (!obstacle) return;
  throw fleet.failure(
    obstacle,
    'For a full stop, run `systemctl stop norikv` on every machine, and repeat this command.',
  );
};

const restart = async (fleet: Fleet, machine: Machine, isUpgrading: boolean): Promise<void> => {
  const isServing = machine.state.service === 'serving';
  const untilSafe = async ({ checksRestart }: { readonly checksRestart: boolean }): Promise<void> => {
    if (isServing && survivesRestart(fleet)) await fleet.untilSafeToStop(machine, checksRestart);
  };
  await say(`${machine.id}: ${isUpgrading ? 'upgrading' : 'restarting'}.`);
  // The running node judges the new files, unless they are meant for another release.
  if (isUpgrading) {
    await untilSafe({ checksRestart: false });
    await fleet.one(machine, () => machine.installArchive(fleet.archive!));
  }
  const flags = [...fleet.installFlags, ...(isUpgrading ? [] : ['--no-program'])];
  await fleet.one(machine, () => machine.run('install_folder', ...flags));
  await untilSafe({ checksRestart: !isUpgrading && fleet.archive === undefined });
  await fleet.one(machine, () => machine.run('restart_node'));
  if (isServing) await fleet.untilReady([machine]);
};
