// norikv start: one node in the foreground.
//
//   starting ──ready line──▶ serving ──SIGTERM, SIGINT…──▶ draining ──▶ exit 0
//      │                        │                            │
//      └── cannot start: 1, 4   └── node failed: 1, 4        └── second signal: 1
//
// Exit code 4 means that a restart would not help (see failure.ts).
// With several workers this process is their supervisor, and each worker runs the same command.
// stdout carries the ready line and nothing else; the log goes to stderr.

import { Command, Option } from 'commander';
import { version } from '../../package.json';
import { saveCompileCache } from '../adapters/process/compile-cache.js';
import { collectBuffersEarly } from '../adapters/process/dead-buffers.js';
import { prepareHeap } from '../adapters/process/heap-settings.js';
import { releaseMemoryWhenIdle } from '../adapters/process/idle-collector.js';
import { notifyReady, notifyStatus } from '../adapters/process/notify-systemd.js';
import { adaptToOneCore } from '../adapters/process/one-core.js';
import { threadPoolProblem } from '../adapters/process/thread-pool.js';
import type { RestartWatcher } from '../adapters/restart/restart-watcher.js';
import { storedWorkers } from '../adapters/storage/worker-dirs.js';
import { WORKER_OPTION } from '../adapters/workers/messages.js';
import { formatAddress } from '../config/address.js';
import type { LoadedConfig } from '../config/load.js';
import { machineMemory } from '../config/machine-memory.js';
import { isSmallBudget } from '../config/memory-budget.js';
import type { NodeConfig } from '../config/node-config.js';
import { isMainWorker, workerNumberOf } from '../domain/cluster/hosts.js';
import { escapeControls } from '../domain/display-text.js';
import type { StartupError } from '../domain/startup-error.js';
import type { NodeDependencies, RunningNode } from '../node.js';
import type { Logger } from '../ports/logger.js';
import type { SupervisorOptions } from '../supervisor/supervisor.js';
import { describeFailure, ExitStatus } from './failure.js';
import { addSettingOptions, loadNodeConfig, loadStartConfig } from './node-options.js';
import { surviveBrokenPipe } from './output.js';
import { StopSignal } from './stop-signal.js';

export const startCommand = (): Command =>
  addSettingOptions(new Command('start'))
    .description('Run a node in the foreground; prints one line when it is ready')
    .addOption(new Option(`${WORKER_OPTION} <ID>`).hideHelp())
    .action(async (flags: Readonly<Record<string, unknown>>) => {
      // The stores of earlier releases may be open to other users, so each new file must be private by itself.
      process.umask(0o077);
      if (flags.supervisedWorker !== undefined) return runWorker();
      const loaded = await loadStartConfig(flags);
      const { withReachableAddresses } = await import('../adapters/membership/listen-addresses.js');
      const config = await withReachableAddresses(loaded.config);
      const file = loaded.file;
      await withLog(config, undefined, async (dependencies, problems) => {
        const { logger } = dependencies;
        const stopped = new StopSignal().received;
        for (const problem of problems) logger.warn({}, problem);
        if (config !== loaded.config) {
          logger.info(
            { name: loaded.config.gossipAddr.host, peers: config.gossipAddr.host },
            'This machine maps its own name to a loopback address, so the client ports listen on all addresses',
          );
        }
        const announce = (node: Addresses): void => {
          const { tls, auth, dataDir: data } = config;
          logger.info({ rpc: node.rpcAddress, http: node.httpAddress, tls, auth, data, configFile: file }, 'Serving');
          const line = readyLine(config, node);
          process.stdout.write(process.stdout.isTTY ? escapeControls(line) : line);
          notifyReady(logger);
        };
        const { nodeFileSystem: fs } = await import('nori-io');
        const dataDir = await (await import('../adapters/storage/data-dir.js')).findDataDir(fs, config.dataDir);
        const stored = await storedWorkers(fs, dataDir);
        await withRestartWatcher({ loaded, dir: dataDir, flags, logger }, async (restartCheck) => {
          if (config.workers! > 1 || stored.length > 0) {
            const options = { loaded: { ...loaded, config }, dataDir, stored, logger, restartCheck };
            return runSupervisor(options, stopped, announce);
          }
          const { startWatchedNode } = await import('../node.js');
          const start = (signal: AbortSignal) => startWatchedNode(config, { ...dependencies, signal }, restartCheck);
          await runNode(config, start, logger, stopped, announce);
        });
      });
    });

interface Start {
  readonly loaded: LoadedConfig;
  readonly dir: string;
  readonly flags: Readonly<Record<string, unknown>>;
  readonly logger: Logger;
}

/** Runs `work` with a watcher that it must start. A key command of the watcher does not outlive it. */
const withRestartWatcher = async (
  { loaded, dir, flags, logger }: Start,
  work: (watcher: RestartWatcher) => Promise<void>,
): Promise<void> => {
  const { systemClock: clock } = await import('nori-io');
  const { StartDryRun } = await import('../adapters/restart/start-dry-run.js');
  const ended = new AbortController();
  const reload = () => loadNodeConfig(flags);
  const { run } = new StartDryRun({ loaded, dir, reload, env: process.env, clock, signal: ended.signal });
  const watcher = new (await import('../adapters/restart/restart-watcher.js')).RestartWatcher(clock, run, logger);
  try {
    await work(watcher);
  } finally {
    watcher.close();
    ended.abort();
  }
};

type Addresses = Pick<RunningNode, 'rpcAddress' | 'httpAddress'>;

/** Prepares the process, and runs `work` with an open log. @param worker its number, in a worker */
const withLog = async (
  config: NodeConfig,
  worker: number | undefined,
  work: (dependencies: NodeDependencies, problems: readonly string[]) => Promise<void>,
): Promise<void> => {
  surviveBrokenPipe();
  prepareHeap(config.memoryBudgetBytes);
  adaptToOneCore();
  const isSmall = isSmallBudget(config.memoryBudgetBytes ?? Number.POSITIVE_INFINITY);
  collectBuffersEarly(isSmall ? machineMemory().usableBytes / (config.workers ?? 1) : undefined);
  const { otlpFromEnvironment } = await import('nori-observe/otlp');
  const { logs, problems, ...telemetry } = otlpFromEnvironment(process.env);
  const { openLog } = await import('../adapters/telemetry/exported-log.js');
  const settings = {
    level: config.logLevel,
    format: config.logFormat,
    nodeId: config.nodeId,
    worker,
    terminal: process.stderr.isTTY === true,
  };
  const { logger, logExport, close } = openLog(settings, version, logs);
  try {
    const poolProblem = threadPoolProblem(process.env);
    const dependencies = { logger, telemetry: { ...telemetry, logExport }, onProgress: notifyStatus };
    await work(dependencies, poolProblem ? [...problems, poolProblem] : problems);
  } finally {
    await close();
  }
};

const runNode = async (
  config: NodeConfig,
  start: (signal: AbortSignal) => Promise<RunningNode>,
  logger: Logger,
  stopped: Promise<NodeJS.Signals>,
  onServing: (node: RunningNode) => void,
): Promise<void> => {
  const startup = new AbortController();
  void stopped.then(() => startup.abort());
  let node: RunningNode;
  try {
    node = await start(startup.signal);
  } catch (error) {
    // A signal arrived while the node was replaying its log or waiting for its peers.
    if (startup.signal.aborted && error === startup.signal.reason) return;
    throw error;
  }
  saveCompileCache();
  onServing(node);
  releaseMemoryWhenIdle(node);
  const failure = await Promise.race([stopped, node.failed]);
  if (typeof failure !== 'string') {
    const isSurplus = !isMainWorker(config.nodeId) && (failure as StartupError).code === 'NODE_REMOVED';
    if (!isSurplus) logger.error({ err: failure }, 'The node failed and is exiting');
    throw failure;
  }
  logger.info({ signal: failure, drainTimeoutMs: config.drainTimeoutMs }, 'Stopping');
  await node.stop(failure);
  logger.info({}, 'Stopped');
};

/** The supervisor reports a worker's failure, so the worker prints nothing. */
const runWorker = async (): Promise<void> => {
  const link = new (await import('../adapters/workers/supervisor-link.js')).SupervisorLink();
  try {
    const { config, encryptionKeys } = await link.started;
    await withLog(config, workerNumberOf(config.nodeId), async (dependencies) => {
      const { startWorker } = await import('../node.js');
      const start = (signal: AbortSignal) => startWorker(config, { ...dependencies, encryptionKeys, signal }, link);
      await runNode(config, start, dependencies.logger, link.stopped, () => link.markStarted());
    });
  } catch (error) {
    const { line, exitCode } = describeFailure(error);
    await link.reportFailure(line);
    throw new ExitStatus(exitCode);
  }
};

const runSupervisor = async (
  options: SupervisorOptions & { readonly restartCheck: RestartWatcher },
  stopped: Promise<NodeJS.Signals>,
  onServing: (addresses: Addresses) => void,
): Promise<void> => {
  const { systemSupervisorHost } = await import('../adapters/workers/system-supervisor-host.js');
  const { loadNodeKeys } = await import('../adapters/storage/node-keys.js');
  const startup = new AbortController();
  void stopped.then(() => startup.abort());
  const keys = await loadNodeKeys(options.loaded.config, (await import('nori-io')).nodeFileSystem, options.dataDir, {
    signal: startup.signal,
    warn: (message) => options.logger.warn({}, message),
  }).catch((error: unknown) => (startup.signal.aborted ? undefined : Promise.reject(error)));
  if (startup.signal.aborted) return;
  const supervisor = new (await import('../supervisor/supervisor.js')).Supervisor(
    { ...options, keys },
    systemSupervisorHost(options.logger),
  );
  const { rpc, http } = await supervisor.open();
  const ended = Promise.race([stopped, supervisor.failed]);
  if ((await Promise.race([ended, supervisor.started])) === undefined) {
    options.restartCheck.start(true);
    onServing({ rpcAddress: formatAddress(rpc), httpAddress: formatAddress(http) });
  }
  const end = await ended;
  if (typeof end === 'string') return supervisor.stop(end);
  await supervisor.stop('SIGTERM').catch(() => {});
  throw end;
};

/** `norikv ready pid=1234 node=n1 rpc=127.0.0.1:7447 http=http://127.0.0.1:8080 data=./data`; https with TLS. */
const readyLine = (config: NodeConfig, node: Addresses): string => {
  const data = /\s/.test(config.dataDir) ? JSON.stringify(config.dataDir) : config.dataDir;
  const scheme = config.tls === 'off' ? 'http' : 'https';
  const addresses = `rpc=${node.rpcAddress} http=${scheme}://${node.httpAddress}`;
  return `norikv ready pid=${process.pid} node=${config.nodeId} ${addresses} data=${data}\n`;
};
