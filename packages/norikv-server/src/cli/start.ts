// norikv start: one node in the foreground.
//
//   starting ──ready line──▶ serving ──SIGTERM, SIGINT…──▶ draining ──▶ exit 0
//      │                        │                            │
//      └── cannot start: 1, 4   └── node failed: 1, 4        └── second signal: 1
//
// Exit code 4 means that a restart would not help (see failure.ts).
// stdout carries the ready line and nothing else; the log goes to stderr.
import { Command } from 'commander';
import { version } from '../../package.json';
import { prepareHeap } from '../adapters/process/heap-settings.js';
import type { NodeConfig } from '../config/node-config.js';
import { escapeControls } from '../domain/display-text.js';
import type { NodeDependencies, RunningNode } from '../node.js';
import { addSettingOptions, loadNodeConfig } from './node-options.js';
import { surviveBrokenPipe } from './output.js';
import { StopSignal } from './stop-signal.js';
import { threadPoolProblem } from './thread-pool.js';

export const startCommand = (): Command =>
  addSettingOptions(new Command('start'))
    .description('Run a node in the foreground; prints one line when it is ready')
    .action(async (flags: Readonly<Record<string, unknown>>) => {
      const { config, file } = await loadNodeConfig(flags);
      surviveBrokenPipe();
      prepareHeap(config.memoryBudgetBytes);
      const { otlpFromEnvironment } = await import('nori-observe/otlp');
      const { logs, problems, ...telemetry } = otlpFromEnvironment(process.env);
      const { openLog } = await import('../adapters/telemetry/exported-log.js');
      const settings = {
        level: config.logLevel,
        format: config.logFormat,
        nodeId: config.nodeId,
        terminal: process.stderr.isTTY === true,
      };
      const { logger, logExport, close } = openLog(settings, version, logs);
      for (const problem of problems) logger.warn({}, problem);
      const poolProblem = threadPoolProblem(process.env);
      if (poolProblem !== undefined) logger.warn({}, poolProblem);
      try {
        await runNode(config, { logger, telemetry: { ...telemetry, logExport } }, file);
      } finally {
        await close();
      }
    });

const runNode = async (config: NodeConfig, dependencies: NodeDependencies, file: string | undefined): Promise<void> => {
  const { logger } = dependencies;
  const stop = new StopSignal();
  const { startNode } = await import('../node.js');
  const startup = new AbortController();
  void stop.received.then(() => startup.abort());
  let node: RunningNode;
  try {
    node = await startNode(config, { ...dependencies, signal: startup.signal });
  } catch (error) {
    // A signal arrived while the node was waiting for its peers.
    if (startup.signal.aborted && error === startup.signal.reason) return;
    throw error;
  }
  const { tls, auth, dataDir: data } = config;
  logger.info({ rpc: node.rpcAddress, http: node.httpAddress, tls, auth, data, configFile: file }, 'Serving');
  const line = readyLine(config, node);
  process.stdout.write(process.stdout.isTTY ? escapeControls(line) : line);
  const { releaseMemoryWhenIdle } = await import('../adapters/process/idle-collector.js');
  releaseMemoryWhenIdle(() => node.releaseMemory());
  const failure = await Promise.race([stop.received, node.failed]);
  if (typeof failure !== 'string') {
    logger.error({ err: failure }, 'The node failed and is exiting');
    throw failure;
  }
  logger.info({ signal: failure, drainTimeoutMs: config.drainTimeoutMs }, 'Stopping');
  await node.stop(failure);
  logger.info({}, 'Stopped');
};

/** `norikv ready pid=1234 node=n1 rpc=127.0.0.1:7447 http=http://127.0.0.1:8080 data=./data`; https with TLS. */
const readyLine = (config: NodeConfig, node: RunningNode): string => {
  const data = /\s/.test(config.dataDir) ? JSON.stringify(config.dataDir) : config.dataDir;
  const scheme = config.tls === 'off' ? 'http' : 'https';
  const addresses = `rpc=${node.rpcAddress} http=${scheme}://${node.httpAddress}`;
  return `norikv ready pid=${process.pid} node=${node.nodeId} ${addresses} data=${data}\n`;
};
