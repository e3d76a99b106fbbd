// norikv restore-cluster.

import { posix } from 'node:path';
import { isSuccessorClusterId } from 'norikv-protocol';
import { isSameLineage, newestCluster } from '../../domain/cluster/lineage.js';
import { CommandFailure } from '../failure.js';
import type { DirectoryState } from '../restore/dry-run.js';
import { formatBytes, formatDuration } from '../units.js';
import { Backups, noBackupJob } from './backups.js';
import { machinesToUpgrade } from './deploy.js';
import { type Fleet, idsOf, say } from './fleet.js';
import type { Machine } from './machine.js';
import { hasLostShare, hasSwitched, newRecord, type RestoreRecord, recordsOf, resumes } from './restore-record.js';
import {
  confirm,
  findReplaced,
  hasData,
  keptFolderOf,
  needsConsent,
  RESUME,
  type Replaced,
  STAGED,
  type SwitchRequest,
  surveyMachines,
  switchOver,
  takeLastBackup,
} from './switch-over.js';

export interface RestoreRequest extends SwitchRequest {
  readonly at: string | undefined;
  readonly usersAt?: string | undefined;
  readonly from: string | undefined;
  readonly discardsOldData: boolean;
  /** The new cluster is unrelated to that of the backups, and has none of its users. */
  readonly isCopy?: boolean;
}

interface Listing {
  readonly clusterId: string;
  readonly backups: readonly { readonly id: string; readonly clusterId: string }[];
}

/** An earlier restore that this one undoes. */
interface Undone {
  readonly clusterId: string;
  readonly backups: number;
}

interface Planned {
  readonly record: RestoreRecord;
  readonly undone: readonly Undone[];
  /** Describes a change in the number of Raft groups. */
  readonly regrouping?: string | undefined;
}

const COPY_ADVICE = 'Run it in a directory of its own, which `norikv prepare` has made for other machines.';

/**
 * Replaces the cluster on the machines by one from a backup, and destroys nothing until it is sure to finish.
 *
 *  1. Check every machine. Fix the backup, verify it, and write the plan, or take both from an interrupted run.
 *  2. Let every machine read its share, and check its space.
 *  3. Print the steps, and have the replaced cluster confirmed. If its users have changed since its latest backup, back
 *     it up and plan again, so that the new cluster has every revocation.
 *  4. Restore each share beside the node's data, while the old cluster still serves.
 *  5. Back that cluster up.
 *  6. Stop it, exchange the data, and start the new one ({@link switchOver}).
 *  7. Take the new cluster's first backup, which makes it the destination's latest. A copy gets none.
 *
 * The progress is on the machines, so any copy of the directory can resume. A machine without room for both copies does
 * step 4 within step 6, after deleting its old data.
 */
class ClusterRestore {
  readonly #fleet: Fleet;
  readonly #request: RestoreRequest;
  readonly #backups: Backups;
  readonly #from: string;

  constructor(fleet: Fleet, request: RestoreRequest) {
    this.#fleet = fleet;
    this.#request = request;
    this.#backups = new Backups(fleet);
    const from = request.from ?? this.#backups.destination;
    if (from === undefined) throw noBackupJob();
    this.#from = from;
    if (request.isCopy && this.#isOwnDestination) {
      throw fleet.failure(`--copy needs another cluster's backups, but this directory writes to ${from}`, COPY_ADVICE);
    }
  }

  get #isOwnDestination(): boolean {
    const { destination } = this.#backups;
    return destination !== undefined && posix.join(destination, '/') === posix.join(this.#from, '/');
  }

  async run(): Promise<void> {
    const fleet = this.#fleet;
    const request = this.#request;
    const backups = this.#backups;
    const { machines, options } = fleet;
    await this.#checkMachines();
    const listing = await fleet.one(backups.main, (main) => backups.run<Listing>(main, 'backup', 'list', this.#from));
    const resumed = this.#findResumed(listing);
    const pending = machines.filter(({ state }) => state.cluster !== resumed?.clusterId);
    const old = await findReplaced(fleet, pending);
    const original = machines.find(({ state }) => listing.backups.some(({ clusterId }) => clusterId === state.cluster));
    if (request.isCopy && original !== undefined) {
      throw fleet.failure(`--copy would replace its original, which ${original.id} holds`, COPY_ADVICE);
    }
    // A command from the shell's history is refused before it reads a whole backup.
    if (request.confirmed && old.clusterId && !resumed) await confirm(fleet, old.clusterId, request);
    const isOwn = !request.isCopy && old.clusterId !== undefined && isSameLineage(old.clusterId, listing.clusterId);
    const plan = async (at: string | undefined): Promise<Planned> =>
      this.#plan(await this.#clusterToSucceed(listing, isOwn ? old.clusterId : undefined), at);
    const planned: Planned = resumed ? { record: resumed, undone: [] } : await plan(request.at);
    const { undone, regrouping } = planned;
    let { record } = planned;
    let { clusterId } = record;
    let lacking = pending.filter(({ state }) => state.staged !== clusterId);
    const cramped = await this.#checkShares(record, lacking);
    // With another cluster's backups in --from, the destination of the nightly job is still that of the serving one.
    const hasDestination = isOwn || (backups.destination ?? this.#from) !== this.#from;
    const takesLastBackup = old.isServing && hasDestination && request.takesLastBackup;
    const hasNewerUsers = async (): Promise<boolean> =>
      isOwn &&
      old.isServing &&
      record.usersAt === undefined &&
      ((await fleet.usersRevision()) ?? 0) > (record.plan.users?.revision ?? 0);
    const takesNewUsers =
      takesLastBackup &&
      (backups.destination === undefined || this.#isOwnDestination) &&
      !machines.some(({ state }) => state.target || state.cluster === clusterId) &&
      (await hasNewerUsers());

    const age = formatDuration(Math.max(0, Date.now() - Date.parse(record.time)));
    const kept = pending.filter((machine) => hasData(machine) && !cramped.includes(machine));
    const latest = listing.backups.at(-1)?.id;
    const isOvertaken = resumed && request.at === undefined && pending.length > 0 && latest !== record.backup;
    // Nothing connects this directory with these backups: it is either a new site after a disaster, or staging.
    const mayMeanCopy = !request.isCopy && !resumed && !isOwn && !this.#isOwnDestination;
    const lines = [
      `${resumed ? 'Resuming the restore of' : 'Ready to restore'} backup ${record.backup} of ${record.time} ` +
        `(${age} ago) from ${this.#from}, as cluster ${clusterId} on ${idsOf(machines)}.`,
      isOvertaken && `There are later backups, up to ${latest}. --at selects one of them instead.`,
      pending.length > 0 && `${describeReplaced(old, record, isOwn)} Writes since the backup will be missing.`,
      request.isCopy &&
        `It is a copy${record.usersAt === undefined ? ' without users' : ''}, which cluster ${listing.clusterId} does not learn of.`,
      mayMeanCopy &&
        `WARNING: It becomes the successor of cluster ${record.replacesClusterId}, with its users, for its clients and ` +
          'in its backups. For a staging cluster, use --copy instead.',
      !takesNewUsers && record.plan.users && `The users are those of backup ${record.plan.users.id}.`,
      regrouping,
      ...undone.map((each) => `It goes back behind the earlier restore that created cluster ${each.clusterId}.`),
      old.isServing && (takesLastBackup ? 'A last backup is taken first.' : 'NO last backup is taken.'),
      !old.isServing &&
        old.clusterId &&
        !machines.some(({ state }) => state.target) &&
        'NO last backup is taken. To save its newer writes, first start its nodes, or run `norikv recover`.',
      kept.length > 0 && `The present data is kept on ${idsOf(kept)}.`,
      cramped.length > 0 && `The present data is DELETED on ${idsOf(cramped)}.`,
      options.without.length > 0 && `Left out, and not stopped: ${options.without.join(', ')}.`,
    ];
    await say(lines.filter(Boolean).join('\n'));
    if (options.isDryRun) return say('OK This was a dry run. No data was changed.');
    if (needsConsent(pending, clusterId) || undone.length > 0 || (mayMeanCopy && process.stdin.isTTY)) {
      await confirm(fleet, old.clusterId ?? record.replacesClusterId ?? listing.clusterId, request);
    }

    const back = old.clusterId && `\`norikv restore-cluster --switch-to ${old.clusterId}\``;
    if (!machines.some(({ state }) => state.target || state.cluster === clusterId)) {
      fleet.outcome = `No node was stopped. ${RESUME}${back ? ` To give up, run ${back}.` : ''}`;
    }
    await this.#begin(record);
    if (takesNewUsers) {
      await say('The users have changed since the latest backup, so the plan is written again after a new one.');
      await this.#backUp();
      record = { ...(await plan(record.at)).record, requestedAt: record.requestedAt, hasOwnBackup: true };
      ({ clusterId } = record);
      lacking = pending;
      await fleet.each(machines, (machine) => machine.shell.put({ 'plan.json': JSON.stringify(record.plan) }));
      await this.#begin(record);
    }
    const roomy = lacking.filter((machine) => !cramped.includes(machine));
    if (roomy.length > 0) await say(`Restoring the shares of ${idsOf(roomy)}.`);
    await fleet.each(roomy, (machine) => this.#restoreShare(machine));
    if (takesLastBackup) await this.#backUp();
    if (await hasNewerUsers()) {
      await say(`WARNING: The users have changed since backup ${record.plan.users?.id}. Repeat those changes.`);
    }

    fleet.outcome = `The restore is unfinished. ${RESUME}${back ? ` ${back} returns to the former data.` : ''}`;
    const nowMs = Date.now();
    await switchOver(fleet, clusterId, async (machine) => {
      const folder = keptFolderOf(machine, nowMs);
      if (cramped.includes(machine)) {
        await machine.run('exchange_data', machine.dataDir, folder);
        await machine.run('remove', machine.dataDir, folder);
        await this.#restoreShare(machine);
      }
      await machine.run('exchange_data', machine.dataDir, folder, STAGED);
    });
    await fleet.untilReady(machines);
    await this.#takeFirstBackup(clusterId, back);
    await fleet.each(machines, (machine) => machine.run('remove', machine.dataDir, '.restore'));
    const since = pending.length < machines.length ? ', and any writes since an earlier run restored it' : '';
    await say(`OK Cluster ${clusterId} serves backup ${record.backup}${since}. Store a new copy of this directory.`);
    for (const each of kept)
      await say(`${each.id} keeps its former data in ${each.dataDir}/${keptFolderOf(each, nowMs)}`);
    if (back && kept.length > 0) await say(`${back} returns to it.`);
  }

  async #begin(record: RestoreRecord): Promise<void> {
    const fleet = this.#fleet;
    await fleet.each(fleet.machines, (machine) =>
      machine.run('begin_restore', machine.dataDir, JSON.stringify(record)),
    );
  }

  async #backUp(): Promise<void> {
    const fleet = this.#fleet;
    await fleet.each(fleet.machines, (machine) => machine.run('note_last_backup', machine.dataDir));
    await takeLastBackup(fleet, this.#backups, this.#backups.destination ?? this.#from);
  }

  /** Only the archive is installed before the confirmation, and only where no node runs. */
  async #checkMachines(): Promise<void> {
    const fleet = this.#fleet;
    const { machines, archive } = fleet;
    await surveyMachines(fleet);
    if (machines.some(({ state }) => state.target)) fleet.outcome = 'The interrupted run is still unfinished.';
    const upgrading = machinesToUpgrade(fleet, { restarts: false, downgrades: false });
    await fleet.check(machines, upgrading, ['--restoring']);
    const versions = machines.map((each) => (upgrading.includes(each) ? archive!.version : each.state.version));
    if (new Set(versions).size > 1) {
      const list = machines.map(({ id }, at) => `${id} ${versions[at]}`).join(', ');
      throw fleet.failure(
        `The machines need one release, and have ${list}`,
        'Stop the older nodes, and add --archive.',
      );
    }
    if (upgrading.length > 0) {
      if (fleet.options.isDryRun) {
        const advice = 'Run `norikv deploy --no-start` with the archive first, or leave out --dry-run.';
        throw fleet.failure(`A dry run cannot install the archive on ${idsOf(upgrading)}`, advice);
      }
      await say(`Installing norikv ${archive!.version} on ${idsOf(upgrading)}.`);
      fleet.outcome = 'No data was changed.';
      await fleet.each(upgrading, (machine) => machine.installArchive(archive!));
      await fleet.check(upgrading, [], ['--restoring']);
    }
    await this.#backups.copySecrets();
  }

  #findResumed({ backups }: Listing): RestoreRecord | undefined {
    const { at, usersAt, isCopy = false } = this.#request;
    const states = new Map(this.#fleet.machines.map(({ id, state }) => [id, state]));
    const rerun = { states, from: this.#from, at, latest: backups.at(-1)?.id, nowMs: Date.now() };
    const all = [...states.values()];
    const found = recordsOf(all).find(
      (record) =>
        (record.replacesClusterId === null) === isCopy &&
        (usersAt === undefined || usersAt === record.usersAt) &&
        resumes(record, rerun),
    );
    const lost = this.#fleet.machines.filter(({ state }) => found && hasLostShare(found, state, all));
    if (found !== undefined && lost.length > 0) {
      if (at !== undefined) return undefined;
      const without = lost.map(({ id }) => id).join();
      throw this.#fleet.failure(
        `The restore of backup ${found.backup} cannot continue, because its data is gone on ${idsOf(lost)}`,
        `Start over with --at ${found.backup}${hasSwitched(found, all) ? `, or add --without ${without}` : ''}.`,
      );
    }
    const target = all.find((state) => state.target)?.target;
    if (found !== undefined || target === undefined || at !== undefined) return found;
    // The latest backup may now be the last one of the replaced cluster.
    throw this.#fleet.failure(
      `The nodes were stopped for cluster ${target}, and this command does not continue that`,
      'Repeat the earlier command, start over with --at, or choose a cluster with --switch-to.',
    );
  }

  /**
   * A copy of the destination may lack later restores. The new cluster must succeed those too, or the destination would
   * refuse its backups, and a returning node would stop it.
   */
  async #clusterToSucceed(copy: Listing, held: string | undefined): Promise<string | undefined> {
    const { destination, main } = this.#backups;
    if (this.#request.isCopy) return undefined;
    if (destination === undefined || destination === this.#from) return held;
    const original = await this.#backups.run<Listing>(main, 'backup', 'list', destination).catch(ignoreFailure);
    const known = new Set(copy.backups.map(({ clusterId }) => clusterId));
    const missed = [...new Set(original?.backups.map(({ clusterId }) => clusterId))].filter(
      (id) => !known.has(id) && isSuccessorClusterId(id, copy.clusterId),
    );
    return missed.length === 0 ? held : newestCluster(held ?? missed[0]!, ...missed);
  }

  async #plan(replaced: string | undefined, at: string | undefined): Promise<Planned> {
    const fleet = this.#fleet;
    const backups = this.#backups;
    const { usersAt } = this.#request;
    const { machines } = fleet;
    const members = await fleet.each(machines, async (machine) => {
      const { zone, workers, hasAutoWorkers } = machine.folder.config;
      const print = () =>
        backups.run<{ workers: { value: number } }>(machine, 'config', 'print', '--config=norikv.yaml');
      return `${machine.id}${zone ? `=${zone}` : ''}:${hasAutoWorkers ? (await print()).workers.value : workers}`;
    });
    const groups = machines.find(({ folder }) => !folder.config.hasDefaultGroups)?.folder.config.replicationGroups;
    const words = [
      'restore',
      this.#from,
      '--dry-run',
      this.#request.isCopy ? '--copy' : '--replace',
      `--members=${members.join()}`,
      ...(at === undefined ? [] : [`--at=${at}`]),
      ...(usersAt === undefined ? [] : [`--users-at=${usersAt}`]),
      ...(replaced === undefined ? [] : [`--replace-cluster=${replaced}`]),
      ...(groups === undefined ? [] : [`--replication-groups=${groups}`]),
    ];
    await say(`Verifying the backup on ${backups.main.id}.`);
    const result = await fleet.one(backups.main, (main) =>
      backups.run<
        RestoreRecord & { behind: Undone[]; groups?: number; backupGroups?: number; replicationWarning?: string }
      >(main, ...words),
    );
    const states = machines.map(({ state }) => state);
    const unstarted = recordsOf(states).filter((record) => !hasSwitched(record, states));
    // The destination also knows restores whose shares were written, and then abandoned.
    const isAbandoned = ({ clusterId, backups: count }: Undone): boolean =>
      count === 0 &&
      clusterId !== replaced &&
      !states.some(({ cluster }) => cluster === clusterId) &&
      (replaced !== undefined || unstarted.some((record) => record.clusterId === clusterId));
    const undone = result.behind.filter((each) => !isAbandoned(each));
    if (undone.length > 0 && at === undefined) {
      throw fleet.failure(
        `The latest backup, ${result.backup} of ${result.time}, is from before the restore that created cluster ` +
          undone.at(-1)!.clusterId,
        'If that cluster serves, back it up. To undo that restore, name the backup with --at.',
      );
    }
    if (result.replicationWarning !== undefined) await say(`WARNING: ${result.replicationWarning}`);
    const regrouping =
      result.groups === result.backupGroups
        ? undefined
        : `The number of Raft groups changes from ${result.backupGroups} to ${result.groups}. ` +
          `\`replication-groups: ${result.backupGroups}\` in each norikv.yaml would keep it.`;
    return { record: newRecord({ ...result, from: this.#from, requestedAt: at ?? null, usersAt }), undone, regrouping };
  }

  /** Returns the machines that lack room for their share beside their data. */
  async #checkShares(record: RestoreRecord, machines: readonly Machine[]): Promise<Machine[]> {
    const fleet = this.#fleet;
    const found = await fleet.each(machines, async (machine) => {
      await machine.shell.put({ 'plan.json': JSON.stringify(record.plan) });
      const { staged, target } = machine.state;
      const check = () => this.#restore<DirectoryState>(machine, machine.dataDir, '--dry-run');
      if (fleet.options.isDryRun || (target !== '' && target !== record.clusterId)) return check();
      // Nothing is confirmed yet, so another plan's whole share stays unless it takes the room.
      const beside = staged === '' ? undefined : await check().catch(ignoreFailure);
      if (beside?.fitsBeside) return beside;
      await machine.run('remove', machine.dataDir, staged === '' ? STAGED : '.restore');
      return check();
    });
    const cramped = machines.filter((_, at) => !found[at]!.fitsBeside);
    if (cramped.length === 0 || this.#request.discardsOldData) return cramped;
    const { neededBytes, freeBytes } = found[machines.indexOf(cramped[0]!)]!;
    throw fleet.failure(
      `There is no room for the restored data beside the present data on ${idsOf(cramped)}: ${cramped[0]!.id} needs ` +
        `${formatBytes(neededBytes)}, and has ${formatBytes(freeBytes)} free`,
      'Free some space, for example in the .replaced-* folders of the data directory, or add --discard-old-data.',
    );
  }

  #restore<T>(machine: Machine, dir: string, ...flags: readonly string[]): Promise<T> {
    const words = [this.#from, '--plan=plan.json', '--config=norikv.yaml', `--data-dir=${dir}`, ...flags];
    return this.#backups.run<T>(machine, 'restore', ...words);
  }

  async #restoreShare(machine: Machine): Promise<void> {
    const { doubtfulTransactions: doubts } = await this.#restore<{ doubtfulTransactions?: unknown[] }>(
      machine,
      `${machine.dataDir}/${STAGED}`,
    );
    if (doubts) await say(`${machine.id}: these transactions may be applied in part: ${JSON.stringify(doubts)}`);
  }

  async #takeFirstBackup(clusterId: string, back: string | undefined): Promise<void> {
    const { job } = this.#backups;
    if (this.#request.isCopy) {
      if (this.#request.usersAt === undefined)
        await say("Only this directory's root token works. Create the copy's users with `norikv user add`.");
      if (job) await say('WARNING: Its backups fail until they have a new backup.token and a new destination.');
      return;
    }
    if (job === undefined) return say('WARNING: This directory has no nightly backups. Back the new cluster up now.');
    await say('Taking the first backup.');
    this.#fleet.outcome = `Cluster ${clusterId} serves, but has no backup yet. Correct that, and repeat the command.`;
    await this.#fleet.one(job, () => job.run('run_backup_job'), back && `${back} returns to the former data.`);
  }
}

const ignoreFailure = (error: unknown): undefined => {
  if (!(error instanceof CommandFailure)) throw error;
};

const describeReplaced = ({ clusterId, isServing }: Replaced, record: RestoreRecord, isOwn: boolean): string => {
  const isCopy = record.replacesClusterId === null;
  if (clusterId === undefined && isCopy) return 'The machines hold no cluster.';
  if (clusterId === undefined) return `It replaces cluster ${record.replacesClusterId}, which no machine holds.`;
  const unrelated = isOwn || isCopy ? '' : ' These backups are of ANOTHER cluster.';
  return `It replaces cluster ${clusterId}, which ${isServing ? 'IS SERVING' : 'does not serve'}.${unrelated}`;
};

export const restoreCluster = (fleet: Fleet, request: RestoreRequest): Promise<void> =>
  new ClusterRestore(fleet, request).run();
