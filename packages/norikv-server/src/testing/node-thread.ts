// The thread of one test node. Starts the node and injects the faults that the test requests. Exiting the thread has
// the effect of SIGKILL on a process.
import { uptime } from 'node:os';
import { parentPort, workerData } from 'node:worker_threads';
import { type Clock, encryptedFileSystem, systemClock } from 'nori-io';
import { inlineExecutor } from 'nori-lsm';
import { saveCompileCache } from '../adapters/process/compile-cache.js';
import { openDataDir } from '../adapters/storage/data-dir.js';
import { SHARD_COUNT } from '../domain/cluster/groups.js';
import { startNode } from '../node.js';
import { silentLogger } from '../ports/logger.js';
import type { ThreadCommand, ThreadData, ThreadReport } from './messages.js';
import { durableFiles, temporaryFiles } from './node-files.js';
import { interceptNetwork } from './partition.js';
import { initialIdentity } from './test-config.js';

const port = parentPort!;
const { clusterId, index, config, encryptionKey, ports, shared, isDurable } = workerData as ThreadData;
const files = isDurable ? durableFiles : temporaryFiles;
const fs = encryptionKey === undefined ? files : encryptedFileSystem(files, encryptionKey);
const send = (report: ThreadReport) => port.postMessage(report);

const owners = new Map(
  ports.flatMap(({ peer, gossip }, owner) => [peer, gossip].map((each) => [each, owner] as const)),
);
const sideOf = (node: number) => Atomics.load(shared.sides, node);
const network = interceptNetwork((to) => {
  const owner = owners.get(to);
  return owner !== undefined && sideOf(owner) !== sideOf(index);
});

process.on('exit', () => {
  Atomics.store(shared.running, index, 0);
  Atomics.notify(shared.running, index);
});

port.on('message', (command: ThreadCommand) => {
  if (command === 'end') {
    network.end();
    process.exit();
  }
  network.sync();
  send({ type: 'synced' });
  if (Atomics.load(shared.paused, index) === 0) return;
  // Block the whole thread. The kernel keeps accepting connections and bytes, as for a process after SIGSTOP.
  while (Atomics.load(shared.paused, index) === 1) Atomics.wait(shared.paused, index, 1);
  network.sync();
});

/** Only the wall clock, which expires keys, is advanced. Elections and timeouts use the monotonic clock. */
const aheadMs = (): number => Number(Atomics.load(shared.aheadMs, 0));
const clock: Clock = { ...systemClock, now: () => systemClock.now() + aheadMs() };
/** A single node takes `advanceTime` for a suspension of its machine, and so follows it at once. */
const uptimeMs = (): number => 1000 * uptime() + aheadMs();

const fail = (error: unknown) => {
  const { code, message } = error as { readonly code?: string; readonly message: string };
  send({ type: 'failed', code, message });
};

const bootstrap = async (): Promise<void> => {
  const { dataDir: dir, nodeId, replicationGroups = SHARD_COUNT } = config;
  const { identity, saveIdentity, lock } = await openDataDir({ fs, dir, nodeId, nowMs: clock.now() });
  if (identity === undefined) await saveIdentity(initialIdentity(clusterId, ports.length, replicationGroups));
  await lock.release();
};

const run = async (): Promise<void> => {
  if (!isDurable) await bootstrap();
  const node = await startNode(config, {
    logger: silentLogger,
    fs,
    clock,
    uptimeMs,
    executor: inlineExecutor(fs, { clock }),
  });
  saveCompileCache();
  send({ type: 'ready' });
  fail(await node.failed);
};
run().catch(fail);
