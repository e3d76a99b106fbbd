import type { Keyring, TimerHandle } from 'nori-io';
import { listenOnBoth } from '../adapters/net/listener.js';
import { workerDir } from '../adapters/storage/worker-dirs.js';
import { REPORT_INTERVAL_MS, type Task, type TaskResult } from '../adapters/workers/messages.js';
import type { SupervisorHost } from '../adapters/workers/supervisor-host.js';
import { parseAddress } from '../config/address.js';
import type { LoadedConfig } from '../config/load.js';
import { machineMemory } from '../config/machine-memory.js';
import { workerConfig } from '../config/workers.js';
import { isWorkerReady } from '../core/health/reports/host-status.js';
import { CommandFailure, EXIT, type ExitCode } from '../domain/command-failure.js';
import type { Logger } from '../ports/logger.js';
import type { RestartCheck } from '../ports/restart-check.js';
import type { ListenAddress } from '../ports/transport.js';
import type { WorkerAdmission, WorkerInfo } from '../ports/workers.js';
import { Handover } from './handover.js';
import { type WorkerExit, WorkerProcess } from './worker-process.js';
import { WorkerSlot } from './worker-slot.js';

/** Like the backlog of a listening socket, for each port and worker. */
const BACKLOG_MAX = 1024;
/** The share of its open files that the supervisor spends on the backlog of one port. */
const BACKLOG_FILES_SHARE = 1 / 3;
/** A scrape omits a worker that takes longer. */
const METRICS_TIMEOUT_MS = 3_000;
/** How long after the main worker's start the node waits to learn whether the cluster admits new workers. */
const ADMISSION_TIMEOUT_MS = 5_000;
/** Beyond the drain timeout: how long a worker may take to transfer its leaderships, and to exit. */
const STOP_GRACE_MS = { drain: 2_000, exit: 20_000 };

export interface SupervisorOptions {
  readonly loaded: LoadedConfig;
  readonly dataDir: string;
  /** The further workers that have a directory. */
  readonly stored: readonly number[];
  /** Loaded once, so that a worker that restarts has the same keys as the others. */
  readonly keys?: Keyring | undefined;
  /** One for all workers, so that a key command does not run for each. */
  readonly restartCheck: RestartCheck;
  readonly logger: Logger;
}

export interface NodeAddresses {
  readonly rpc: ListenAddress;
  readonly http: ListenAddress;
}

/**
 * Runs the workers of one node, each in its own process. It holds no data and takes no part in the cluster.
 *
 * One event loop uses one core. Sharing a store between threads would need locks throughout the write path. Instead
 * each worker is an ordinary cluster member with its own log and LSM tree, and rebalancing divides the groups among
 * them. Operators and clients still want one node, with one address and one process to start and stop. The supervisor
 * is that process. For example, worker 2 of four crashes. Its groups fail over to other nodes, new connections go to
 * the other three workers, and the supervisor starts it again.
 *
 * 1. It listens on the node's client and HTTP ports, and hands each connection to a worker (`Handover`).
 * 2. It starts the main worker, which locks the data directory and bootstraps or joins the cluster.
 * 3. It starts the workers that are members, and new ones once the main worker reports that the cluster admits them.
 * 4. It tells each worker the state of all, so that any of them can respond for the node.
 * 5. It restarts a worker that exits, with backoff, unless the exit code says that this would not help.
 * 6. It kills a worker that hangs, which step 5 then restarts.
 *
 * Invariants:
 * - A directory with data is deleted only after the meta group has refused its own worker as removed. A meta state
 *   that merely lacks the worker might be outdated.
 * - No worker outlives the supervisor, and the node does not outlive a main worker that stays down.
 */
export class Supervisor {
  /** Resolves when the main worker has failed permanently. The caller must then stop the node. */
  readonly failed: Promise<CommandFailure>;
  /** Resolves when every worker that can serve has started. */
  readonly started: Promise<void>;
  readonly #options: SupervisorOptions;
  readonly #host: SupervisorHost;
  readonly #handover: Handover;
  /** By ascending number. */
  #slots: WorkerSlot[];
  /** The number of workers among which the node's resources are divided. */
  readonly #sharers: number;
  #httpAddress!: ListenAddress;
  #timer: TimerHandle | undefined;
  #mainStartedMs: number | undefined;
  /** The last that the main worker has reported. It stays while that worker restarts. */
  #admission: WorkerAdmission | undefined;
  /** The last that the main worker has reported. */
  #mainGossipAddress = '';
  #broadcastFingerprint = '';
  #isStopping = false;
  #onChange: () => void = () => {};
  #fail!: (failure: CommandFailure) => void;

  constructor(options: SupervisorOptions, host: SupervisorHost) {
    const { loaded, dataDir, stored } = options;
    this.#host = host;
    this.#options = options;
    const numbers = new Set([...new Array(loaded.config.workers).keys(), ...stored]);
    this.#slots = Array.from(numbers, (number) => new WorkerSlot(host, number, workerDir(dataDir, number)));
    this.#sharers = numbers.size;
    this.#handover = new Handover({
      clock: host.clock,
      logger: options.logger,
      heldMax: Math.min(BACKLOG_MAX * numbers.size, Math.floor(host.openFilesMax * BACKLOG_FILES_SHARE)),
      tiers: () => this.#tiers(),
    });
    this.failed = new Promise((resolve) => {
      this.#fail = resolve;
    });
    this.started = this.#until(() => this.#hasStarted());
  }

  /** Opens the ports and starts the main worker. @throws ListenError, CommandFailure */
  async open(): Promise<NodeAddresses> {
    const { config } = this.#options.loaded;
    const { rpc, http } = await listenOnBoth((port) =>
      this.#host.ports.listen(port, config[`${port}Addr`], (socket) => this.#handover.accept(port, socket)),
    );
    this.#httpAddress = http;
    await this.#host.checkWorkerPorts(
      config,
      this.#slots.map(({ number }) => number),
    );
    await Promise.all(this.#slots.map((slot) => slot.inspect()));
    const surplus = this.#slots.filter(({ number }) => number >= config.workers!).length;
    if (surplus > 0) {
      const message = `The data directory has ${surplus} more workers than --workers ${config.workers}. They will leave`;
      this.#options.logger.warn({}, message);
    }
    this.#tick();
    return { rpc, http };
  }

  /** Stops all workers at once, so that none takes over a leadership from another. @throws CommandFailure */
  async stop(signal: NodeJS.Signals): Promise<void> {
    this.#isStopping = true;
    this.#host.ports.close();
    const processes = this.#processes;
    const { drainTimeoutMs } = this.#options.loaded.config;
    const release = (): void => {
      for (const process of processes) process.send({ type: 'all-drained' });
    };
    const killAll = (): void => {
      for (const process of processes) process.kill();
    };
    const timers = [
      this.#host.clock.setTimer(drainTimeoutMs + STOP_GRACE_MS.drain, release),
      this.#host.clock.setTimer(drainTimeoutMs + STOP_GRACE_MS.exit, killAll),
    ];
    const served = processes.filter(({ isStarted }) => isStarted);
    for (const process of processes) process.stop(signal);
    void this.#until(() => this.#processes.every(({ isDrained, isStarted }) => isDrained || !isStarted)).then(release);
    const exits = await Promise.all(processes.map(({ exited }) => exited));
    for (const timer of [...timers, this.#timer]) timer?.cancel();
    const failed = exits.find(({ status }, at) => status !== EXIT.done && served.includes(processes[at]!));
    if (failed !== undefined) throw failureOf(failed);
  }

  get #processes(): WorkerProcess[] {
    return this.#slots.flatMap(({ process }) => process ?? []);
  }

  get #main(): WorkerSlot {
    return this.#slots[0]!;
  }

  get #wanted(): number {
    return this.#admission?.wanted ?? this.#options.loaded.config.workers!;
  }

  #describe(): WorkerInfo[] {
    return this.#slots
      .map((slot) => slot.describe(this.#wanted, this.#admission))
      .filter(({ isSurplus, state }) => !isSurplus || (state !== 'pending' && state !== 'waiting'));
  }

  /** The workers that are ready and stay, those that are ready, and those that can say why the node is not ready. */
  #tiers(): WorkerProcess[][] {
    const tiers: WorkerProcess[][] = [[], [], []];
    for (const slot of this.#slots) {
      if (slot.process?.report === undefined) continue;
      const worker = slot.describe(this.#wanted, this.#admission);
      tiers[isWorkerReady(worker) ? Number(worker.isSurplus) : 2]!.push(slot.process);
    }
    return tiers;
  }

  #hasStarted(): boolean {
    if (this.#mainStartedMs === undefined) return false;
    const isUndecided =
      this.#admission === undefined && this.#host.clock.monotonic() - this.#mainStartedMs > ADMISSION_TIMEOUT_MS;
    return this.#describe().every(
      ({ state, isNeeded }) => !isNeeded || (state === 'pending' ? isUndecided : state !== 'starting'),
    );
  }

  /** Resolves at the first change after which the condition holds. It replaces an earlier wait. */
  #until(isMet: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      this.#onChange = () => isMet() && resolve();
      this.#onChange();
    });
  }

  #tick(): void {
    this.#timer = this.#host.clock.setTimer(REPORT_INTERVAL_MS, () => this.#tick());
    for (const slot of this.#isStopping ? [] : this.#slots) {
      const silentMs = slot.killIfHung();
      if (silentMs === undefined) continue;
      const message = `Worker ${slot.number} has not responded for ${silentMs / 1000} s. Killing it`;
      this.#options.logger.error({ worker: slot.number }, message);
    }
    this.#reconcile({ isPeriodic: true });
  }

  /** Starts and clears the workers that are due, and tells all workers of a change. */
  #reconcile({ isPeriodic = false }: { readonly isPeriodic?: boolean } = {}): void {
    const { report, isStarted } = this.#main.process ?? {};
    if (isStarted) this.#mainStartedMs ??= this.#host.clock.monotonic();
    this.#admission = report?.admission ?? this.#admission;
    this.#mainGossipAddress = report?.gossipAddress || this.#mainGossipAddress;
    if (!this.#isStopping && this.#main.isDue) this.#launch(this.#main, '');
    // Only a main worker that belongs to a cluster is known to hold the directory's lock.
    if (!this.#isStopping && report?.gossipAddress) this.#reconcileFurther(report.gossipAddress, report.admission);
    const workers = this.#describe();
    const fingerprint = JSON.stringify(
      workers.map((worker) => [worker.state, worker.isNeeded, isWorkerReady(worker), worker.report?.sending]),
    );
    if (isPeriodic || fingerprint !== this.#broadcastFingerprint) {
      // Messages for a frozen worker would pile up.
      const message = { type: 'workers', workers, restart: this.#options.restartCheck.report } as const;
      for (const process of this.#processes) if (!process.isSilent) process.send(message);
    }
    this.#broadcastFingerprint = fingerprint;
    this.#onChange();
  }

  #reconcileFurther(mainGossipAddress: string, admission: WorkerAdmission | undefined): void {
    const isMember = ({ number }: WorkerSlot): boolean => admission?.members.includes(number) ?? false;
    const joining = this.#slots.filter((slot) => slot.process !== undefined && !isMember(slot)).length;
    let room = (admission?.room ?? 0) - joining;
    for (const slot of this.#slots.slice(1)) {
      if (!slot.isDue) continue;
      if (slot.hasJoined) this.#launch(slot, mainGossipAddress);
      else if (admission === undefined) continue;
      else if (slot.number < admission.wanted) {
        if (isMember(slot) && slot.lastExit === undefined) this.#options.logger.warn({}, lostDirectory(slot));
        if (isMember(slot) || room-- > 0) this.#launch(slot, mainGossipAddress);
      } else if (slot.number >= this.#options.loaded.config.workers! && !isMember(slot)) void this.#clear(slot);
    }
  }

  #launch(slot: WorkerSlot, mainGossipAddress: string): void {
    const { config, givenSizes } = this.#options.loaded;
    const { number, dataDir } = slot;
    const numbers = this.#slots.map((each) => each.number);
    const placement = { number, numbers, dataDir, sharers: this.#sharers, mainGossipAddress, givenSizes };
    const own = workerConfig(config, { ...placement, machine: machineMemory() });
    // The other workers know only the free port that the main worker took first.
    const keptPort = number === 0 ? parseAddress(this.#mainGossipAddress)?.port : undefined;
    const gossipAddr = { ...own.gossipAddr, port: own.gossipAddr.port || (keptPort ?? 0) };
    const encryptionKeys = this.#options.keys?.reveal();
    const start = { config: { ...own, gossipAddr }, httpAddress: this.#httpAddress, encryptionKeys };
    if (slot.lastExit !== undefined) slot.restarts++;
    else if (number > 0) void slot.deleteRemains().catch(() => {});
    const worker: WorkerProcess = new WorkerProcess(this.#host, start, this.#sharers, {
      onChange: () => {
        slot.hasJoined ||= worker.isStarted;
        this.#reconcile();
      },
      onRoom: (room) => this.#handover.onRoom(worker, room),
      gather: (task) => this.#gather(task, slot),
      checkRestart: () => this.#options.restartCheck.refresh(),
    });
    slot.process = worker;
    void worker.exited.then((exit) => this.#onExit(slot, exit));
  }

  async #onExit(slot: WorkerSlot, exit: WorkerExit): Promise<void> {
    const { logger } = this.#options;
    const { number: worker } = slot;
    const process = slot.process!;
    const delayMs = slot.recordExit(exit);
    this.#handover.onExit(process);
    const isFailedStart = this.#mainStartedMs === undefined && !process.isHung;
    if (this.#isStopping) this.#reconcile();
    else if (worker === 0 && (delayMs === undefined || isFailedStart || isFatal(exit))) {
      this.#isStopping = true;
      this.#fail(failureOf(exit));
    } else if (exit.code === 'NODE_REMOVED') await this.#clear(slot);
    else {
      const next = delayMs === undefined ? 'It stays down' : `It restarts in ${delayMs} ms`;
      logger.error({ worker, code: exit.code, reason: exit.message }, `Worker ${worker} has exited. ${next}`);
      if (isFatal(exit)) this.#fail(failureOf(exit));
      // It may have joined since its last report.
      await slot.inspect();
      if (delayMs !== undefined) this.#host.clock.setTimer(delayMs + 1, () => this.#reconcile(), { unref: true });
      this.#reconcile();
    }
  }

  async #clear(slot: WorkerSlot): Promise<void> {
    const { loaded, logger } = this.#options;
    const { number: worker, hasJoined } = slot;
    await slot.clear();
    if (slot.lastExit !== undefined) logger.error({ worker }, slot.lastExit.message);
    else {
      if (hasJoined) logger.info({ worker }, `Worker ${worker} has left the cluster. Deleted ${slot.dataDir}`);
      if (worker >= loaded.config.workers!) this.#slots = this.#slots.filter((each) => each !== slot);
    }
    this.#reconcile();
  }

  /** A flush concerns every other worker that is a member, also one that is down. */
  async #gather(task: Task, asking: WorkerSlot): Promise<ReadonlyMap<number, TaskResult>> {
    const slots = this.#slots.filter((slot) => task === 'metrics' || (slot !== asking && slot.hasJoined));
    const run = async ({ number, process }: WorkerSlot): Promise<[number, TaskResult]> => [
      number,
      (await process?.run(task, task === 'metrics' ? METRICS_TIMEOUT_MS : undefined)) ?? { error: 'It is down.' },
    ];
    return new Map(await Promise.all(slots.map(run)));
  }
}

const lostDirectory = ({ number, dataDir }: WorkerSlot): string =>
  `Worker ${number} has no data in ${dataDir}, and copies it from the other nodes. If those have none, stop this ` +
  'node and put that directory back, or see norikv recover --help';

/** Only a restart of the whole node brings its processes to one version. */
const isFatal = ({ code }: WorkerExit): boolean => code === 'VERSION_CHANGED';

const failureOf = ({ code, message, status }: WorkerExit): CommandFailure =>
  new CommandFailure(code, message, (status || EXIT.failed) as ExitCode);
