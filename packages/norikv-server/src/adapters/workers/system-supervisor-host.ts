// The SupervisorHost of a real process.
import { spawn } from 'node:child_process';
import { rm } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { type IoError, nodeFileSystem, systemClock } from 'nori-io';
import { nodeProcessReaders } from 'nori-observe/process';
import { EXIT } from '../../domain/command-failure.js';
import type { Logger } from '../../ports/logger.js';
import { memoryEnvironment, memoryOptions } from '../process/memory-options.js';
import { workerPoolSize } from '../process/thread-pool.js';
import { readIdentity } from '../storage/data-dir.js';
import { WORKER_OPTION } from './messages.js';
import { checkWorkerPorts, SharedPorts } from './shared-ports.js';
import type { SupervisorHost } from './supervisor-host.js';

const spawnWorker: SupervisorHost['spawn'] = (memberId, sharers, receive) => {
  // A debugger's port belongs to the supervisor.
  const options = memoryOptions(process.execArgv.filter((option) => !option.startsWith('--inspect')));
  const child = spawn(process.execPath, [...options, process.argv[1]!, 'start', WORKER_OPTION, memberId], {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    // The nodes of a local cluster have no console, so Windows would open one for each worker.
    windowsHide: true,
    serialization: 'advanced',
    env: { ...memoryEnvironment(process.env), UV_THREADPOOL_SIZE: workerPoolSize(process.env, sharers) },
  });
  child.on('message', receive);
  return {
    pid: child.pid ?? 0,
    exited: new Promise((resolve) => {
      child.on('error', ({ message }) => {
        if (child.pid === undefined) resolve({ status: EXIT.failed, message });
      });
      child.once('close', (status, signal) => {
        const message = signal === null ? `It ended with exit code ${status}` : `It was killed by ${signal}`;
        resolve({ status: status ?? EXIT.failed, message });
      });
    }),
    send: (message, connection) => child.send(message, connection as Socket | undefined, { keepOpen: true }, () => {}),
    kill: () => child.kill('SIGKILL'),
  };
};

export const systemSupervisorHost = (logger: Logger): SupervisorHost => ({
  clock: systemClock,
  openFilesMax: nodeProcessReaders.openFilesMax() ?? Number.POSITIVE_INFINITY,
  ports: new SharedPorts(logger),
  checkWorkerPorts,
  spawn: spawnWorker,
  hasJoined: async (dir) => {
    const identity = await readIdentity(nodeFileSystem, dir);
    return identity !== undefined && identity.phase !== 'joining';
  },
  renameDir: (from, to) =>
    nodeFileSystem.rename(from, to).catch((error: IoError) => {
      if (error.code !== 'IO_NOT_FOUND') throw error;
    }),
  deleteDir: (dir) => rm(dir, { recursive: true, force: true, maxRetries: 5 }),
});
