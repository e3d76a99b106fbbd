import { type Clock, type FileSystem, type Keyring, nodeFileSystem, type TimerHandle } from 'nori-io';
import type { LocalNode } from 'norikv-client';
import { listenInStore } from '../adapters/net/store-socket.js';
import { heapLimitBytes } from '../adapters/process/heap-usage.js';
import { readIdentity } from '../adapters/storage/data-dir.js';
import { diskSpace } from '../adapters/telemetry/disk-space.js';
import { machineMemory } from '../config/machine-memory.js';
import { within } from '../core/time/waiting.js';
import { StartupError } from '../domain/startup-error.js';
import type { Logger } from '../ports/logger.js';
import type { NodeHost } from '../wiring/node-host.js';
import { type RunningNode, startNodeOn } from '../wiring/start.js';
import { LocalPorts } from './local-ports.js';
import { StoreClock, withoutReferences } from './store-clock.js';
import { storeConfig } from './store-config.js';
import { type StoreExecutor, storeExecutor } from './store-executor.js';

const SAMPLE_INTERVAL_MS = 2000;
/** A stop cancels a compaction. Without this wait, a program that only runs briefly would never complete one. */
const COMPACTION_WAIT_MS = 1000;
const FOREVER_MS = Number.POSITIVE_INFINITY;

export interface EmbeddedDependencies {
  readonly fs: FileSystem;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly encryptionKeys: Keyring | undefined;
}

const inCluster = (dataDir: string, others: readonly string[]): StartupError =>
  new StartupError(
    'DATA_DIR_IN_CLUSTER',
    `${dataDir} belongs to a cluster with further nodes or workers${others.length > 0 ? ` (${others.join(', ')})` : ''}, ` +
      'so it cannot be opened alone. Start the nodes with norikv start, and use NoriClient.connect instead of openStore.',
  );

interface StartedNode {
  readonly clock: StoreClock;
  readonly node: RunningNode;
  readonly ports: LocalPorts;
  readonly executor: StoreExecutor;
}

/** Samples the node's health. The metrics of the process are the program's, and collecting them would slow it. */
const healthSampler =
  (clock: Clock): NodeHost['watchProcess'] =>
  (registry, dir, onSample) => {
    const sampleDisk = diskSpace(registry, dir);
    let timer: TimerHandle;
    const tick = (): void => {
      sampleDisk();
      onSample({ lateMs: 0, cpuSeconds: 0, memoryBytes: 0 });
      timer = clock.setTimer(SAMPLE_INTERVAL_MS, tick);
    };
    timer = clock.setTimer(SAMPLE_INTERVAL_MS, tick);
    return () => timer.cancel();
  };

/**
 * The node behind `openStore`: an ordinary node without peers, whose host has {@link LocalPorts} instead of listeners.
 * It runs on the program's event loop, and none of its timers keeps the process alive.
 */
export class EmbeddedNode {
  readonly clock: StoreClock;
  readonly #system: Clock;
  readonly #node: RunningNode;
  readonly #ports: LocalPorts;
  readonly #executor: StoreExecutor;
  readonly #closeSocket: (() => void) | undefined;
  #stopping: Promise<void> | undefined;

  private constructor(dataDir: string, deps: EmbeddedDependencies, { clock, node, ports, executor }: StartedNode) {
    this.#executor = executor;
    this.clock = clock;
    this.#system = deps.clock;
    this.#node = node;
    this.#ports = ports;
    const warn = (err: unknown): void => deps.logger.warn({ err }, 'The norikv command cannot reach this store');
    if (deps.fs === nodeFileSystem)
      this.#closeSocket = listenInStore(dataDir, (socket) => ports.adopt('rpc', socket), warn);
    void node.failed.then((err) => {
      deps.logger.error({ err }, 'The store has failed');
      this.#fail(err);
    });
  }

  /** @throws StartupError */
  static async start(dataDir: string, deps: EmbeddedDependencies): Promise<EmbeddedNode> {
    const { fs, logger, encryptionKeys } = deps;
    const clock = new StoreClock(deps.clock);
    const nodeClock = withoutReferences(clock);
    const refusePeers = (others: readonly string[] = []): StartupError => inCluster(dataDir, others);
    let ports!: LocalPorts;
    const host: NodeHost = {
      ports: (parts) => (ports = new LocalPorts(parts, clock, deps.clock)),
      refusePeers,
      startsOften: true,
      membership: () => Promise.reject(refusePeers()),
      peers: () => {
        throw refusePeers();
      },
      memory: () => ({ usableBytes: machineMemory().usableBytes, heapBytes: heapLimitBytes() }),
      watchProcess: healthSampler(nodeClock),
    };
    const keepAlive = deps.clock.setTimer(FOREVER_MS, () => {});
    try {
      const { nodeId = 'n1' } = (await readIdentity(fs, dataDir)) ?? {};
      const executor = storeExecutor(fs, nodeClock);
      const given = { fs, logger, encryptionKeys, clock: nodeClock, executor };
      const node = await startNodeOn(host, storeConfig(nodeId, dataDir), given);
      // The log may have had a join that the stored meta state lacked.
      const others = ports.members.filter((id) => id !== nodeId);
      if (others.length === 0) return new EmbeddedNode(dataDir, deps, { clock, node, ports, executor });
      await node.stop('peers');
      throw refusePeers(others);
    } catch (error) {
      clock.close();
      throw error;
    } finally {
      keepAlive.cancel();
    }
  }

  /** Whether the node runs, and its files are still at their path. Otherwise it stops. */
  async isIntact(): Promise<boolean> {
    if (this.#stopping === undefined) await this.#ports.assertNotLost().catch((error: Error) => this.#fail(error));
    return this.#stopping === undefined;
  }

  /** The node as one client sees it. */
  local(release: () => Promise<void>): LocalNode {
    const ports = this.#ports;
    return {
      timeHolds: ports.timeHolds,
      isReady: ports.isReady,
      watchCluster: (...args) => ports.watchCluster(...args),
      openPipeline: (...args) => ports.openPipeline(...args),
      openWatch: (request) => ports.openWatch(request),
      release,
    };
  }

  /** Idempotent. @throws StartupError `DATA_DIR_LOST` */
  stop(): Promise<void> {
    return (this.#stopping ??= this.#stop());
  }

  #fail({ message }: Error): void {
    this.#ports.refuse(`The store has failed, and must be opened again. ${message}`);
    this.stop().catch(() => {});
  }

  async #stop(): Promise<void> {
    const keepAlive = this.#system.setTimer(FOREVER_MS, () => {});
    this.#closeSocket?.();
    try {
      await within(this.clock, COMPACTION_WAIT_MS, this.#executor.settled());
      await this.#node.stop('close');
    } finally {
      this.clock.close();
      keepAlive.cancel();
    }
  }
}
