// The three forms of `norikv restore`. Without --members and --plan, it runs a plan with one member at once.

import { randomBytes } from 'node:crypto';
import { systemClock as clock, encryptedFileSystem, type Keyring, nodeFileSystem } from 'nori-io';
import { assertKeyRetrievable, keySourceOf, loadEncryptionKeys } from '../../adapters/credentials/encryption-keys.js';
import { readBoundedFile } from '../../adapters/process/bounded-input.js';
import { limitGarbage } from '../../adapters/process/garbage-limit.js';
import { tableCompressionOf } from '../../adapters/storage/table-compression.js';
import { BackupError } from '../../backup/backup-error.js';
import type { Backup, BackupReader } from '../../backup/repository/backup.js';
import { noteReplacing, noteRestored, wasRestored } from '../../backup/repository/notes.js';
import { checkFeatureLevel } from '../../backup/restore/archived-groups.js';
import { type PlannedNode, replicationFactorOf, workersOf } from '../../backup/restore/initial-cluster.js';
import {
  checkPlan,
  checkPlannedBackup,
  makePlan,
  NEW_PLAN_ADVICE,
  type PlanRequest,
  planRefusal,
  type RestorePlan,
  replacedBy,
  usersOf,
} from '../../backup/restore/plan.js';
import { clusterIdOf, decodePlan, encodePlan } from '../../backup/restore/plan-file.js';
import { assessReplacement, checkConfirmed, type Replacement } from '../../backup/restore/replacement.js';
import { type RestoreOptions, refuseSecondRun, restoreBackup } from '../../backup/restore/restore.js';
import { Share } from '../../backup/restore/share.js';
import { checkRestoreKeys } from '../../backup/source-encryption.js';
import type { LoadedConfig } from '../../config/load.js';
import { shown } from '../../config/text.js';
import { manyGroupsFor, ONE_GROUP_MEMBERS_MAX } from '../../domain/cluster/default-groups.js';
import { SHARD_COUNT } from '../../domain/cluster/groups.js';
import { parseClusterId } from '../arguments.js';
import { type BackupKeyFlags, keyFlagsOf } from '../backup/keys.js';
import { planOwnerChange } from '../backup/ownership.js';
import { describeTransfer, ProgressLine } from '../backup/progress.js';
import { type BackupOrigin, withBackup } from '../backup/reader.js';
import { formatTime, parseAt } from '../backup/time.js';
import { CommandFailure, usageFailure } from '../failure.js';
import { loadNodeConfig } from '../node-options.js';
import { type OutputFormat, quoted, writeError, writeJson, writeOut } from '../output.js';
import { StopSignal } from '../stop-signal.js';
import { type DirectoryState, inspectDirectory, measureNeededBytes, readShare, verifyBackup } from './dry-run.js';
import { compareSettings, parseMembers, sourceOf } from './members.js';
import {
  describePlan,
  doubtOf,
  fallbackOf,
  type Outcome,
  warningOf,
  writeNodeCheck,
  writeOutcome,
  writePlanCheck,
} from './report.js';
import { chooseUsers, plannedUsers } from './users.js';

/** Several times the largest plan. */
const PLAN_BYTES_MAX = 4 * 1024 * 1024;

export interface RestoreFlags extends BackupKeyFlags, Readonly<Record<string, unknown>> {
  readonly members?: string;
  readonly plan?: string;
  readonly at?: string;
  readonly usersAt?: string;
  readonly dataEncryptionKeyFile?: string;
  readonly dataEncryptionKeyCommand?: string;
  readonly dataEncryptionKeyOnce?: true;
  readonly dataUnencrypted?: true;
  readonly replace?: boolean;
  readonly replaceCluster?: string;
  readonly copy?: true;
  readonly dryRun?: true;
  readonly checkDataKey?: true;
}

/** One run of the command. */
interface Request {
  readonly destination: string;
  readonly flags: RestoreFlags;
  readonly loaded: LoadedConfig;
  readonly output: OutputFormat;
  /** The value of `--replace-cluster`. */
  readonly replacedClusterId: string | undefined;
}

export const runRestore = async (destination: string, flags: RestoreFlags, output: OutputFormat): Promise<void> => {
  // A restore listens nowhere, so it accepts addresses that the node's own flags will secure.
  const settings = { ...flags, encryptionKeyFile: undefined, encryptionKeyCommand: undefined, insecure: true };
  const replacedClusterId =
    flags.replaceCluster === undefined ? undefined : parseClusterId('--replace-cluster', flags.replaceCluster);
  parseAt(flags.usersAt, '--users-at');
  const request = { destination, flags, output, replacedClusterId, loaded: await loadNodeConfig(settings) };
  if (flags.members !== undefined) return printPlan(request, flags.members);
  const outcome = await (flags.plan === undefined ? restoreAll(request) : restoreShare(request, flags.plan));
  if (outcome !== undefined) await writeOutcome(output, outcome);
};

const printPlan = async (request: Request, list: string): Promise<void> => {
  const { destination, flags, loaded, output } = request;
  const members = parseMembers(list, loaded.config.hasAutoWorkers ? undefined : loaded.config.workers);
  await withBackup(destination, flags, async (reader, origin) => {
    if (flags.checkDataKey) await loadDataKeys(request, reader.backup);
    const { plan, replacement } = await planFor(request, reader, origin, members);
    if (flags.dryRun) return writePlanCheck(output, plan, reader.backup, origin, replacement);
    if (output === 'json') return writeJson(encodePlan(plan));
    await writeOut(`${JSON.stringify(encodePlan(plan), undefined, 2)}\n`);
    const source = [quoted(destination), ...keyFlagsOf(flags), ...(flags.unencrypted ? ['--unencrypted'] : [])];
    writeError(describePlan(plan, reader.backup, source.join(' ')));
  });
};

/** Like {@link restoreShare}, it returns undefined after a dry run. */
const restoreAll = (request: Request): Promise<Outcome | undefined> =>
  withBackup(request.destination, request.flags, async (reader, origin) => {
    const member = { id: request.loaded.config.nodeId, zone: '', workers: 1 };
    const { plan, usersBackup } = await planFor(request, reader, origin, [member]);
    const options = { reader, plan, usersBackup };
    return request.flags.dryRun ? checkNode(request, options) : restore(request, origin, options);
  });

const restoreShare = async (request: Request, path: string): Promise<Outcome | undefined> => {
  const { destination, flags, loaded } = request;
  const { nodeId } = loaded.config;
  const plan = await readPlan(path);
  if (plan.members.length > 1 && sourceOf(loaded, 'node-id').kind === 'default') {
    const why = `The plan is for the nodes ${plan.members.map(({ id }) => id).join(', ')}, and no node ID is set`;
    throw planRefusal(why, "Give --node-id, or the node's --config");
  }
  for (const warning of compareSettings(loaded, checkPlan(plan, nodeId, clock.now())))
    writeError(`WARNING: ${warning}`);
  const clusterId = clusterIdOf(plan);
  const choice = { ...flags, at: plan.backup.id, clusterId: plan.backup.clusterId };
  return withBackup(destination, choice, async (reader, origin) => {
    const { store } = origin;
    const usersBackup = await plannedUsers(origin, reader.backup, plan);
    const options = { reader, plan, usersBackup, wasRestored: () => wasRestored(store, clusterId, nodeId) };
    if (flags.dryRun) return checkNode(request, options);
    const outcome = await restore(request, origin, options);
    if (plan.isCopy || (await noteRestored(store, clusterId, nodeId)) === undefined) {
      const why = plan.isCopy ? 'A copy does not' : `${store.location} is not writable, so it cannot`;
      writeError(
        `WARNING: ${why} record that ${nodeId} is restored. ` +
          `Never restore ${nodeId} from this plan again. If its data is lost, start it with an empty data directory.`,
      );
    }
    return outcome;
  }).catch((error: unknown) => {
    throw error instanceof BackupError && error.code === 'BACKUP_NOT_FOUND' ? missingBackup(plan, error) : error;
  });
};

const missingBackup = ({ backup }: RestorePlan, cause: BackupError): BackupError =>
  new BackupError(
    cause.code,
    `The plan is for backup ${backup.id} of cluster ${backup.clusterId}, which this destination lacks. Nothing was ` +
      `restored. Give the destination that the plan was written from. If that backup was pruned, ${NEW_PLAN_ADVICE}.`,
    { cause },
  );

const readPlan = async (path: string): Promise<RestorePlan> => {
  const advice = 'Set --plan to the file with the output of norikv restore --members';
  const bytes = await readBoundedFile(path, PLAN_BYTES_MAX).catch((error: Error) => {
    throw planRefusal(`Cannot read the plan ${shown(path)} (${error.message})`, advice);
  });
  if (bytes === undefined) throw planRefusal(`${shown(path)} is too large for a restore plan`, advice);
  return decodePlan(bytes, shown(path));
};

/** A dry run reports an undone restore instead of refusing it, so that its caller can ask for the confirmation. */
const planFor = async (
  { flags, loaded, replacedClusterId: named }: Request,
  reader: BackupReader,
  origin: BackupOrigin,
  members: PlannedNode[],
): Promise<Pick<RestoreOptions, 'plan' | 'usersBackup'> & { readonly replacement: Replacement | undefined }> => {
  const { destination, backups, selected, store, keys } = origin;
  const { backup } = reader;
  const replaces = flags.replace === true || named !== undefined;
  const replacement = replaces ? await assessReplacement(destination, backups, selected, named) : undefined;
  if (replacement && !flags.dryRun)
    checkConfirmed(replacement, selected, { isChosen: parseAt(flags.at) !== undefined }, named);
  for (const undone of replacement?.behind ?? []) writeError(warningOf(undone));
  const hasUsers = replaces || flags.usersAt !== undefined;
  const users = hasUsers ? await chooseUsers(origin, backup, flags.usersAt) : undefined;
  if (flags.dryRun) await verifyBackup(store, backup.id, keys.keys);
  const replicationFactor = replicationFactorOf(members, backup.replicationFactor);
  const fallback = fallbackOf(backup, replicationFactor);
  if (fallback !== undefined) writeError(`WARNING: ${fallback}`);
  // A node that is restored alone adds its further workers when it starts.
  const workers = flags.members === undefined ? (loaded.config.workers ?? 1) : members.flatMap(workersOf).length;
  const groups = groupsOf(backup, loaded, workers, replicationFactor);
  const { groupCount } = groups;
  if (groupCount !== backup.groupCount) {
    writeError(
      `Changing the number of Raft groups from ${backup.groupCount} to ${groupCount}. ` +
        `--replication-groups ${backup.groupCount} would keep it.`,
    );
  }
  const request = { reader, members, ...groups, replaces, predecessors: replacement, nowMs: clock.now(), randomBytes };
  return { plan: await makePlan({ ...request, users }), usersBackup: users, replacement };
};

/**
 * The configured number of groups, or else the backup's, unless nobody has chosen that. A default group stays one only
 * where a new cluster would get it. One group per shard was the only layout of the first release, and makes a cluster
 * much slower to replicate.
 */
const groupsOf = (
  backup: Backup,
  { config }: LoadedConfig,
  workers: number,
  replicationFactor: number,
): Pick<PlanRequest, 'groupCount' | 'hasDefaultGroup'> => {
  if (!config.hasDefaultGroups) return { groupCount: config.replicationGroups! };
  if (backup.groupCount === SHARD_COUNT) return { groupCount: Math.max(config.replicationGroups!, manyGroupsFor(1)) };
  if (!backup.hasDefaultGroup) return { groupCount: backup.groupCount };
  if (workers > Math.max(ONE_GROUP_MEMBERS_MAX, replicationFactor)) return { groupCount: manyGroupsFor(workers) };
  return { groupCount: 1, hasDefaultGroup: true };
};

type NodeRestore = Pick<RestoreOptions, 'reader' | 'plan' | 'usersBackup' | 'wasRestored'>;

/** The dry run of {@link restore}. */
const checkNode = async (request: Request, options: NodeRestore): Promise<undefined> => {
  const { reader, plan, usersBackup, wasRestored } = options;
  const { backup } = reader;
  const { dataDir, nodeId } = request.loaded.config;
  checkFeatureLevel(backup);
  checkPlannedBackup(plan, backup);
  usersOf(plan, usersBackup ?? backup);
  const dataKeys = await loadDataKeys(request, backup);
  const fs = dataKeys ? encryptedFileSystem(nodeFileSystem, dataKeys) : nodeFileSystem;
  const share = new Share(backup, plan, workersOf(checkPlan(plan, nodeId, clock.now())));
  const clusterId = clusterIdOf(plan);
  const inspect = (bytes: number): Promise<DirectoryState> => inspectDirectory(dataDir, { clusterId, nodeId }, bytes);
  // A refusal before the measurement would name too little space.
  let directory = await inspect(share.regrouping === undefined ? share.neededBytes : 0);
  if (directory.state === 'restored') directory = { ...directory, neededBytes: share.neededBytes };
  else {
    await refuseSecondRun({ wasRestored, nodeId });
    if (share.regrouping !== undefined) {
      const compression = tableCompressionOf(request.loaded.config.compression, fs);
      const groupCount = plan.groups.length;
      directory = await inspect(await measureNeededBytes({ reader, share, groupCount, compression, clock }));
    } else if (request.flags.plan !== undefined) {
      // Without --plan, the whole backup has just been verified.
      await readShare(reader, share);
    }
  }
  const { id, timeMs } = backup;
  await writeNodeCheck(request.output, {
    backup: id,
    time: formatTime(timeMs),
    nodeId,
    dataDir,
    clusterId,
    ...directory,
  });
};

const restore = async (
  request: Request,
  { destination, backups }: BackupOrigin,
  options: NodeRestore,
): Promise<Outcome> => {
  const { flags, loaded } = request;
  const { reader, plan } = options;
  const { backup } = reader;
  const { dataDir, nodeId } = loaded.config;
  const dataKeys = await loadDataKeys(request, backup);
  const fs = dataKeys ? encryptedFileSystem(nodeFileSystem, dataKeys) : nodeFileSystem;
  const owner = await planOwnerChange(dataDir);
  process.umask(0o077);
  limitGarbage();

  const stop = new AbortController();
  void new StopSignal().received.then((name) =>
    stop.abort(new CommandFailure('CANCELLED', `The restore was stopped by ${name}. Nothing was restored.`)),
  );
  const line = new ProgressLine();
  if (backup.keyId !== undefined && dataKeys?.current === undefined && !flags.dataUnencrypted) {
    line.note(`WARNING: The backup is encrypted, but ${dataDir} will not be. --data-encryption-key-file encrypts it.`);
  }
  const startMs = clock.monotonic();
  const { bytes, replicas, users, doubtfulTxns } = await restoreBackup({
    ...options,
    dataDir,
    nodeId,
    fs,
    clock,
    random: Math.random,
    signal: stop.signal,
    compression: tableCompressionOf(request.loaded.config.compression, fs),
    onProgress: ({ doneBytes, totalBytes }) =>
      line.update(() => `Restoring: ${describeTransfer(doneBytes, totalBytes, clock.monotonic() - startMs)}`),
    beforeCommit: owner?.apply,
  }).finally(() => line.end());

  if (plan.replaces) {
    await noteReplacing(destination.store, {
      clusterId: clusterIdOf(plan),
      restoredId: backup.id,
      latestId: backups.at(-1)!.id,
    });
  }
  const restored = {
    backup: backup.id,
    time: formatTime(backup.timeMs),
    dataDir,
    nodeId,
    clusterId: clusterIdOf(plan),
    replacesClusterId: replacedBy(plan),
    members: plan.members.map(({ id }) => id),
    groups: plan.groups.length,
    replicas,
    backupGroups: backup.groupCount,
    bytes,
    users,
    usersBackup: plan.users?.id ?? null,
    startCommand: startCommandOf(request, plan, { hasUsers: users > 0 }),
    ...(doubtfulTxns && { doubtfulTransactions: doubtfulTxns.map(doubtOf) }),
  };
  const isDefaultId = flags.plan === undefined && sourceOf(loaded, 'node-id').kind === 'default';
  return { restored, ownerNote: ownerNoteOf(dataDir, owner?.uid), isDefaultId };
};

const loadDataKeys = async ({ flags, loaded: { config } }: Request, backup: Backup): Promise<Keyring | undefined> => {
  const given = { file: flags.dataEncryptionKeyFile, command: flags.dataEncryptionKeyCommand };
  const isGiven = (given.file ?? given.command) !== undefined;
  const source = { ...(isGiven ? given : keySourceOf(config)), ...(flags.dataEncryptionKeyOnce && { once: true }) };
  const options = { outside: config.dataDir, ...(isGiven && { option: 'data-encryption-key' }) };
  const keys = await loadEncryptionKeys(source, options);
  await assertKeyRetrievable(source, keys, options);
  if (flags.dataUnencrypted && keys?.current !== undefined) {
    throw usageFailure("--data-unencrypted contradicts the data key in the options or the node's configuration");
  }
  if (flags.dataEncryptionKeyOnce && keys === undefined)
    throw usageFailure('--data-encryption-key-once needs a data key');
  checkRestoreKeys(backup, keys, flags.dataUnencrypted === true);
  return keys;
};

/** Repeats the flags that the node needs to find the directory, and adds those that the plan expects. */
const startCommandOf = (
  { flags, loaded }: Request,
  { members }: RestorePlan,
  { hasUsers }: { readonly hasUsers: boolean },
): string => {
  const { dataDir, nodeId, join } = loaded.config;
  const { zone, workers } = members.find(({ id }) => id === nodeId)!;
  const kindOf = (key: string): string => sourceOf(loaded, key).kind;
  const words = [
    ...(flags.config === undefined ? [] : ['--config', loaded.file!]),
    ...(kindOf('data-dir') === 'file' ? [] : ['--data-dir', dataDir]),
    ...(['flag', 'env'].includes(kindOf('node-id')) ? ['--node-id', nodeId] : []),
    ...(zone === '' || loaded.config.zone ? [] : ['--zone', zone]),
    ...(workers === 1 || kindOf('workers') !== 'default' ? [] : ['--workers', String(workers)]),
    ...(members.length === 1 || join.length > 0 ? [] : ['--join', 'GOSSIP_ADDRESSES']),
    ...(flags.dataEncryptionKeyFile === undefined ? [] : ['--encryption-key-file', flags.dataEncryptionKeyFile]),
    ...(flags.dataEncryptionKeyCommand === undefined ? [] : ['--encryption-key-command', 'COMMAND']),
    // Without certificates, the node would serve the users' keys to anyone.
    ...(hasUsers && kindOf('certs-dir') !== 'file' && kindOf('auth') !== 'file' ? ['--certs-dir', 'CERTS_DIR'] : []),
  ];
  return ['norikv', 'start', ...words.map(quoted)].join(' ');
};

const ownerNoteOf = (dataDir: string, uid: number | undefined): string | undefined => {
  if (uid !== undefined) return `The files belong to user ${uid}, like the directory. Run the node as that user.`;
  if (process.geteuid?.() !== 0 || process.env.SUDO_USER === undefined) return undefined;
  return `The files belong to root. For a node that runs as another user: sudo chown -R USER: ${quoted(dataDir)}`;
};
