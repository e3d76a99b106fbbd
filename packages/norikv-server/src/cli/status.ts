// norikv status: the state and health problems of the nodes at --endpoints.
import { Command, Option } from 'commander';
import type { FeatureLevelStatus, StatusResponse, WorkerStatus } from 'norikv-protocol';
import { trimmed } from '../config/text.js';
import { describeOldKey, mergeOldKeys } from '../core/health/old-keys.js';
import { combineProblems, withoutConsequences } from '../core/health/reports/combined-problems.js';
import { describeTolerance } from '../core/health/reports/group-summary.js';
import { distinctHosts, hostOf } from '../domain/cluster/hosts.js';
import { toHex } from '../domain/codec/hex.js';
import { isInFuture } from '../ports/backup-status.js';
import { NO_KEY } from '../ports/encryption.js';
import type { Problem } from '../ports/monitoring.js';
import { callAdmin, readView } from './admin.js';
import { CommandFailure, usageFailure } from './failure.js';
import { problemsIn } from './node-facts.js';
import { formatTable, writeError, writeJson, writeOut } from './output.js';
import { checkSafeToStop } from './safe-to-stop.js';
import { type SessionOptions, sessionOptions } from './session.js';
import { describeSplit, splitStatusOf } from './split/report.js';
import { formatBytes, formatDuration } from './units.js';

/** A node's status, or the error of the request. */
type NodeResult = { readonly endpoint: string } & (
  | { readonly status: StatusResponse }
  | { readonly code: string; readonly message: string; readonly nodeId?: string }
);

interface StatusFlags {
  readonly cluster?: true;
  readonly failOnCritical?: true;
  readonly safeToStop?: string;
  readonly skipRestartCheck?: true;
}

export const statusCommand = (): Command =>
  new Command('status')
    .description('Show node status and health problems (exit code 1 if a node is unreachable or not ready)')
    .option('--cluster', 'show all nodes of the cluster, not only those in --endpoints')
    .option('--fail-on-critical', 'also exit with 1 if a node reports a critical problem')
    .addOption(
      new Option(
        '--safe-to-stop <node-id>',
        'exit with 0 only if every Raft group keeps a caught-up majority without this node, and the node could start again',
      ).conflicts(['failOnCritical', 'cluster']),
    )
    .option('--skip-restart-check', 'with --safe-to-stop: do not ask whether the node could start again')
    .action(async (flags: StatusFlags, command: Command) => {
      const session = sessionOptions(command);
      if (flags.safeToStop !== undefined) {
        return reportSafeToStop(session, trimmed(flags.safeToStop), !flags.skipRestartCheck);
      }
      if (flags.skipRestartCheck) throw usageFailure('--skip-restart-check needs --safe-to-stop');
      const given = await queryAll(session);
      const results = await renewed(session, flags.cluster ? await queryCluster(session, given) : given);
      if (session.output === 'json') await writeJson(results.map(resultObject));
      else {
        const sections = results.filter((result) => 'status' in result || results.length > 1).map(resultText);
        const state = session.output === 'table' ? resultsTable(results) : sections.join('\n');
        await writeOut(
          state +
            (flags.cluster ? toleranceText(results) + coverageText(results) : '') +
            oldKeysText(results) +
            problemsText(results),
        );
      }
      checkOneCluster(given);
      const critical = flags.failOnCritical ? problemsOf(results).find(({ isCritical }) => isCritical) : undefined;
      if (critical !== undefined) throw new CommandFailure(critical.code, critical.message);
      const failed = results.find((result) => 'code' in result || !result.status.ready);
      if (failed === undefined) return;
      if ('code' in failed) throw new CommandFailure(failed.code, `${failed.endpoint}: ${failed.message}`);
      throw new CommandFailure('UNAVAILABLE', `${failed.endpoint}: the node is not ready.`);
    });

/** Two clusters can each be healthy, but a client of these endpoints would reach either. @throws CommandFailure */
const checkOneCluster = (results: readonly NodeResult[]): void => {
  const members = results.flatMap((result) =>
    'status' in result && result.status.clusterId.length > 0 ? { ...result, id: toHex(result.status.clusterId) } : [],
  );
  const clusters = Map.groupBy(members, ({ id }) => id);
  if (clusters.size <= 1) return;
  const lists = Array.from(clusters, ([id, own]) => `${own.map(({ endpoint }) => endpoint).join(', ')} to ${id}`);
  throw new CommandFailure('CLUSTER_MISMATCH', `The endpoints belong to different clusters: ${lists.join('; ')}.`);
};

const reportSafeToStop = async (session: SessionOptions, nodeId: string, checksRestart: boolean): Promise<void> => {
  const { reasons, unchecked, failureTolerance } = await checkSafeToStop(session, nodeId, {
    checksRestart,
    mayUpgrade: true,
  });
  const safe = reasons.length === 0;
  if (session.output === 'json')
    await writeJson({ nodeId, safe, reasons, failureTolerance, ...(unchecked.length > 0 && { unchecked }) });
  else if (safe) {
    for (const note of unchecked) writeError(`WARNING: ${nodeId}: ${note}`);
    const now = failureTolerance === undefined ? '' : `; the cluster ${describeTolerance(failureTolerance)} now`;
    await writeOut(`OK ${nodeId} is safe to stop${now}\n`);
  }
  if (!safe) throw new CommandFailure('NOT_SAFE_TO_STOP', `Node ${nodeId} is not safe to stop. ${reasons.join(' ')}`);
};

const queryAll = async (session: SessionOptions): Promise<NodeResult[]> => {
  const { endpoints, timeoutMs } = session;
  // An unusable token file is not the fault of a node.
  await session.credentials();
  const query = async (endpoint: string): Promise<NodeResult> => {
    try {
      return { endpoint, status: await callAdmin(session, endpoint, (admin) => admin.status({}, { timeoutMs })) };
    } catch (error) {
      if (!(error instanceof CommandFailure)) throw error;
      return { endpoint, code: error.code, message: error.message };
    }
  };
  return Promise.all(endpoints.map(query));
};

/** A node that does not respond has made the command wait. The others may have noticed its absence meanwhile. */
const renewed = async (session: SessionOptions, results: NodeResult[]): Promise<NodeResult[]> => {
  if (results.every((result) => 'status' in result)) return results;
  const renew = async (result: NodeResult): Promise<NodeResult> =>
    'code' in result ? result : (await queryAll({ ...session, endpoints: [result.endpoint] }))[0]!;
  return Promise.all(results.map(renew));
};

/** One result for each node. It prefers a given endpoint, because an advertised address may be out of reach. */
export const queryCluster = async (session: SessionOptions, known?: NodeResult[]): Promise<NodeResult[]> => {
  const given = known ?? (await queryAll(session));
  const responding = given.flatMap((result) => ('status' in result ? result.endpoint : []));
  const view = await readView(responding.length > 0 ? { ...session, endpoints: responding } : session);
  const query = async (nodeId: string): Promise<NodeResult> => {
    const isOwn = (result: NodeResult): boolean =>
      'status' in result &&
      result.status.nodeId === nodeId &&
      Buffer.compare(result.status.clusterId, view.clusterId) === 0;
    // Any worker responds for its node.
    const endpoints = view.stores.flatMap((store) => (hostOf(store.nodeId) === nodeId && store.address) || []);
    const asked = given.filter((result) => isOwn(result) || endpoints.includes(result.endpoint));
    const others = endpoints.filter((endpoint) => !asked.some((result) => result.endpoint === endpoint));
    const results = asked.some(isOwn) ? asked : [...asked, ...(await queryAll({ ...session, endpoints: others }))];
    const message = `node ${nodeId} is not at an address that the cluster knows.`;
    const failure = results.find((result) => 'code' in result) ?? { code: 'UNAVAILABLE', message };
    return results.find(isOwn) ?? { endpoint: endpoints[0] ?? '-', ...failure, nodeId };
  };
  const nodeIds = distinctHosts(view.nodes.map(({ nodeId }) => nodeId));
  return nodeIds.length === 0 ? given : Promise.all(nodeIds.map(query));
};

const statusesOf = (results: readonly NodeResult[]): StatusResponse[] =>
  results.flatMap((result) => ('status' in result ? [result.status] : []));

/** The first one speaks for the cluster. A node that is not ready may be the one that is cut off. */
const byStanding = (results: readonly NodeResult[]): StatusResponse[] =>
  statusesOf(results).sort(
    (a, b) =>
      Number(b.ready) - Number(a.ready) ||
      (a.replication?.failureTolerance ?? 0) - (b.replication?.failureTolerance ?? 0),
  );

/** The problems of all nodes, critical ones first. */
const problemsOf = (results: readonly NodeResult[]): Problem[] =>
  withoutConsequences(combineProblems(byStanding(results).map(problemsIn)));

const LABELS = { critical: 'CRITICAL', warning: 'WARNING', planned: 'IN PROGRESS', notice: 'NOTICE' } as const;

const problemsText = (results: readonly NodeResult[]): string =>
  problemsOf(results)
    .map(({ severity, sinceMs, message, advice }) => {
      const since = new Date(sinceMs).toLocaleTimeString('en-GB');
      const lasted = formatDuration(Math.max(0, Date.now() - sinceMs));
      return `\n${LABELS[severity]}, since ${since} (${lasted}): ${message}\n${advice && `  ${advice}\n`}`;
    })
    .join('');

const oldKeysText = (results: readonly NodeResult[]): string => {
  const oldKeys = results.flatMap((result) => ('status' in result && result.status.encryption?.oldKeys) || []);
  const silent = results.flatMap((result) => ('code' in result ? (result.nodeId ?? result.endpoint) : []));
  return mergeOldKeys(oldKeys, silent)
    .map((key) => `\n${describeOldKey(key)}\n`)
    .join('');
};

const toleranceText = (results: readonly NodeResult[]): string => {
  const summary = byStanding(results)[0]?.replication;
  return summary
    ? `\nThe cluster has replication factor ${summary.factor}, and ${describeTolerance(summary.failureTolerance)}.\n`
    : '';
};

const hasKeys = ({ encryption }: StatusResponse): boolean => (encryption?.keys.length ?? 0) > 0;

/** A node without keys does not count its files, but all of its tables and its log are plaintext. */
const usageOf = (status: StatusResponse): { readonly keyId: string; readonly bytes: number }[] =>
  hasKeys(status)
    ? status.encryption!.keys.map(({ keyId, bytes }) => ({ keyId, bytes: Number(bytes) }))
    : [{ keyId: NO_KEY, bytes: tableBytesOf(status) + Number(status.log?.bytes ?? 0) }];

export const tableBytesOf = ({ storage }: StatusResponse): number =>
  Number(storage?.tableBytes ?? 0) + Number(storage?.keyFileBytes ?? 0);

const plaintextBytesOf = (status: StatusResponse): number =>
  usageOf(status).find(({ keyId }) => keyId === NO_KEY)?.bytes ?? 0;

/** Whether the whole cluster is encrypted. Empty if no node encrypts. @param results one for each node */
export const coverageText = (results: readonly NodeResult[]): string => {
  const statuses = statusesOf(results);
  if (!statuses.some(({ encryption }) => encryption?.enabled)) return '';
  const plain = statuses.filter((status) => !status.encryption?.enabled || plaintextBytesOf(status) > 0);
  // A node counts its files before it is ready, and a worker that is down adds nothing to that count.
  const hasCounted = (status: StatusResponse): boolean =>
    status.ready &&
    status.workers.every(({ state }) => state === 'running' || state === 'waiting') &&
    usageOf(status).some(({ bytes }) => bytes > 0);
  const unknown = results.flatMap((result) => {
    if ('code' in result) return result.nodeId ?? result.endpoint;
    return plain.includes(result.status) || hasCounted(result.status) ? [] : result.status.nodeId;
  });
  const doubts = [
    ...(plain.length > 0 ? [`there is plaintext on ${plain.map(({ nodeId }) => nodeId).join(', ')}`] : []),
    ...(unknown.length > 0 ? [`there is no current report from ${unknown.join(', ')}`] : []),
  ];
  return doubts.length === 0
    ? '\nAll data of the cluster is encrypted at rest.\n'
    : `\nEncryption at rest is ${plain.length > 0 ? 'incomplete' : 'unconfirmed'}: ${doubts.join(', and ')}.\n`;
};

const encryptionRows = (status: StatusResponse): string[][] =>
  usageOf(status).map(({ keyId, bytes }) => {
    const note = hasKeys(status) ? (keyId === status.encryption!.currentKeyId ? ' (current)' : '') : ' (no key is set)';
    return ['encryption', `${keyId === NO_KEY ? keyId : `key ${keyId}`}: ${formatBytes(bytes)}${note}`];
  });

const HEADER = ['ENDPOINT', 'NODE', 'STATE', 'VERSION', 'UPTIME', 'GROUPS', 'TABLES', 'LOG'];

/** Columns that appear only if a node has a value for them. */
const OPTIONAL_COLUMNS: Readonly<Record<string, (status: StatusResponse, all: readonly StatusResponse[]) => string>> = {
  WORKERS: ({ workers }) =>
    workers.length === 0 ? '' : `${workers.filter(({ ready }) => ready).length}/${workers.length}`,
  ENCRYPTION: (status, all) =>
    (all.some((each) => hasKeys(each) || each.problems.some(({ code }) => code === 'ENCRYPTION_DIFFERS'))
      ? usageOf(status)
      : []
    )
      .map(({ keyId, bytes }) => `${keyId === NO_KEY ? keyId : keyId.slice(0, 8)}: ${formatBytes(bytes)}`)
      .join(', '),
  ZONE: ({ zone }) => zone,
  'HELD-AT': ({ featureLevel }) => String(featureLevel?.heldAt || ''),
};

const resultsTable = (results: readonly NodeResult[]): string => {
  const rows = [[...HEADER], ...results.map(resultRow)];
  const statuses = statusesOf(results);
  for (const [title, cellOf] of Object.entries(OPTIONAL_COLUMNS)) {
    const cells = results.map((result) => ('status' in result ? cellOf(result.status, statuses) : ''));
    if (cells.some(Boolean)) for (const [at, cell] of [title, ...cells].entries()) rows[at]!.push(cell || '-');
  }
  return formatTable(rows);
};

const stateOf = ({ ready, leaving }: StatusResponse): string =>
  `${ready ? 'ready' : 'not ready'}${leaving ? ', leaving' : ''}`;

const resultRow = (result: NodeResult): string[] => {
  if ('code' in result) return [result.endpoint, result.nodeId ?? '-', result.code, '-', '-', '-', '-', '-'];
  const { status } = result;
  return [
    result.endpoint,
    status.nodeId,
    stateOf(status),
    status.version,
    formatDuration(Number(status.uptimeMs)),
    status.groupCount === 0 ? '-' : `${status.activeGroups}/${status.groupCount}`,
    formatBytes(tableBytesOf(status)),
    formatBytes(Number(status.log?.bytes ?? 0)),
  ];
};

const resultText = (result: NodeResult): string => {
  if ('code' in result) {
    return formatTable([
      ...(result.nodeId === undefined ? [] : [['node', result.nodeId]]),
      ['endpoint', result.endpoint],
      ['state', `${result.code}: ${result.message}`],
    ]);
  }
  const { status } = result;
  const { storage, log } = status;
  return formatTable([
    ['node', status.nodeId],
    ...(status.zone === '' ? [] : [['zone', status.zone]]),
    ['endpoint', result.endpoint],
    ['state', stateOf(status)],
    ['version', status.version],
    ...(status.featureLevel === undefined ? [] : [['feature level', levelText(status.featureLevel)]]),
    ['uptime', formatDuration(Number(status.uptimeMs))],
    ['cluster', Buffer.from(status.clusterId).toString('hex')],
    // A node that is starting reports no groups.
    ...(status.groupCount === 0
      ? []
      : [['raft groups', `${status.activeGroups} of ${status.groupCount} have data on this node`]]),
    ...(status.split && status.groupCount === 1 ? [['split', describeSplit(splitStatusOf(status.split))]] : []),
    ['shards', `${status.activeShards} of ${status.shardCount} belong to groups with data on this node`],
    ['memtables', `${storage?.memtables ?? 0}, ${formatBytes(Number(storage?.memtableBytes ?? 0))}`],
    ['tables', `${sum(storage?.levelTables)}, ${formatBytes(Number(storage?.tableBytes ?? 0))}`],
    ...(storage?.keyFiles === undefined ? [] : [['scan indexes', keyFilesText(storage)]]),
    ['block cache', formatBytes(Number(storage?.blockCacheBytes ?? 0))],
    ['log', `${log?.segments ?? 0} segments, ${formatBytes(Number(log?.bytes ?? 0))}`],
    ...encryptionRows(status),
    ...(status.lastBackupMs === undefined ? [] : [['last backup', backupText(Number(status.lastBackupMs))]]),
    ...status.workers.map((worker) => [`worker ${worker.number}`, workerText(worker)]),
  ]);
};

const workerText = (worker: WorkerStatus): string => {
  const { state, ready, surplus, detail, pid, restarts, address, activeGroups, ledGroups } = worker;
  const shown = `${state === 'running' ? (ready ? 'ready' : 'not ready') : state}${surplus ? ', leaving' : ''}`;
  if (pid === 0) return detail === '' ? shown : `${shown}: ${detail}`;
  const groups = state === 'running' ? [`${activeGroups} groups with data, leads ${ledGroups} of them`, address] : [];
  return [shown, ...groups, `pid ${pid}`, ...(restarts > 0 ? [`restarts: ${restarts}`] : [])].join(', ');
};

const keyFilesText = ({ keyFiles, keyFileBytes, keyFileMemoryBytes }: NonNullable<StatusResponse['storage']>): string =>
  `${keyFiles}, ${formatBytes(Number(keyFileBytes))} on disk, ${formatBytes(Number(keyFileMemoryBytes))} in memory`;

const backupText = (timeMs: number): string => {
  const nowMs = Date.now();
  const age = isInFuture(timeMs, nowMs) ? 'in the future' : `${formatDuration(Math.max(0, nowMs - timeMs))} ago`;
  return `${new Date(timeMs).toISOString()} (${age})`;
};

const levelText = ({ current, supported, heldAt, heldBy, configuredHold }: FeatureLevelStatus): string => {
  const level = `${current} (supported: ${supported})`;
  if (heldAt === 0)
    return `${level}, not held${configuredHold > 0 ? ' yet: this node has not registered its hold' : ''}`;
  const isPassed = configuredHold > 0 && configuredHold < heldAt;
  const note = isPassed ? `; too late for hold-feature-level ${configuredHold}` : '';
  return `${level}, held at ${heldAt} by ${distinctHosts(heldBy).join(', ')}${note}`;
};

/** Converts a status to JSON: 64-bit integers (all below 2^53) as numbers, and the cluster ID in hex. */
const resultObject = (result: NodeResult): Record<string, unknown> => {
  if ('code' in result) return { ...result };
  const {
    $typeName: _,
    facts: _facts,
    clusterId,
    storage,
    log,
    problems,
    featureLevel,
    workers,
    encryption,
    split,
    replication,
    ...status
  } = result.status;
  return {
    endpoint: result.endpoint,
    ...plainNumbers(status),
    clusterId: Buffer.from(clusterId).toString('hex'),
    storage: plainNumbers(storage ?? {}),
    log: plainNumbers(log ?? {}),
    ...(featureLevel && { featureLevel: plainNumbers(featureLevel) }),
    ...(encryption && {
      encryption: {
        ...plainNumbers(encryption),
        plaintextBytes: plaintextBytesOf(result.status),
        keys: encryption.keys.map(plainNumbers),
        oldKeys: encryption.oldKeys.map(plainNumbers),
      },
    }),
    ...(split && { split: splitStatusOf(split) }),
    ...(replication && { replication: plainNumbers(replication) }),
    problems: problems.map(plainNumbers),
    votingShards: status.votingShards.map(plainNumbers),
    ...(workers.length > 0 && { workers: workers.map(plainNumbers) }),
  };
};

const plainNumbers = (message: object): Record<string, unknown> =>
  Object.fromEntries(
    Object.entries(message)
      .filter(([name]) => !name.startsWith('$'))
      .map(([name, value]) => [name, typeof value === 'bigint' ? Number(value) : value]),
  );

const sum = (counts: readonly number[] | undefined): number =>
  (counts ?? []).reduce((total, count) => total + count, 0);
