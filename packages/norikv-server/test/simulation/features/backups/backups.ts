// Full, incremental, throttled and interrupted backups, and frequent cuts through any node.

import type { Rng } from 'nori-testkit';
import { takeBackup } from '../../../../src/backup/take/take-backup.js';
import { toHex } from '../../../../src/domain/codec/hex.js';
import { NodeError } from '../../../../src/domain/node-error.js';
import type { BackupSource, Cut } from '../../../../src/ports/backup.js';
import type { Caller } from '../../clients/caller.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import { someFaults } from '../../faults/faults.js';
import type { Simulation } from '../../runner/simulation.js';
import type { Feature } from '../feature.js';
import { BackupArchive } from './backup-archive.js';
import { checkCut, type ObservedCut } from './backup-oracles.js';
import { backupSource } from './backup-source.js';

/** Each is replayed in the end, which costs more than taking it. */
const BACKUPS_MAX = 4;
/** Longer than the interval at which nodes ask their peers for the time of the last backup. */
const LEARN_MS = 70_000;
const CHAIN_KEYS = 32;
/** Longer than any run. */
const TTL_MS = 3_600_000;
/** A wall clock truncates to whole milliseconds, and the callers round their times. */
const ROUNDING_MS = 1.01;

/**
 * Takes backups one after the other, and many more cuts beside them, which are cheap to check. The checks run at the
 * end, when every write has an outcome.
 */
export class Backups {
  readonly archive: BackupArchive;
  readonly #sim: Simulation;
  readonly #rng: Rng;
  readonly #cuts: { readonly cut: Cut; readonly beganAt: number; readonly backupId: string | undefined }[] = [];
  #isStopped = false;
  #running: Promise<unknown> = Promise.resolve();

  constructor(sim: Simulation, rng: Rng) {
    this.#sim = sim;
    this.#rng = rng;
    this.archive = new BackupArchive(sim, rng.fork());
  }

  /** Resolves after {@link Backups.stop}, or when the run is over. */
  run(): Promise<unknown> {
    this.archive.clusterId = toHex(this.#sim.nodes[0]!.service!.cluster().clusterId);
    this.#running = Promise.all([this.#backUpRepeatedly(this.#rng.fork()), this.#cutRepeatedly(this.#rng.fork())]);
    return this.#running;
  }

  stop(): Promise<unknown> {
    this.#isStopped = true;
    return this.#running;
  }

  get #isOver(): boolean {
    return this.#isStopped || this.#sim.isOver;
  }

  async #backUpRepeatedly(rng: Rng): Promise<void> {
    for (let count = 1; count < BACKUPS_MAX && !this.#isOver; count++) {
      await this.#sim.pause(rng.range(0, this.#sim.profile.has.membership ? 5000 : 2000));
      if (rng.chance(0.2)) await this.#interrupt(rng);
      await this.#backUp(rng);
    }
  }

  /** The faults end long before a backup gives up, so it must succeed. */
  async #backUp(rng: Rng, signal?: AbortSignal): Promise<void> {
    const { clock } = this.#sim;
    const beganAt = clock.monotonic();
    const { backup, cut, snapshots } = await this.archive.write(async (writer) => {
      // It deletes what interrupted backups have left, which this one may store again.
      const pruned = writer.prune(() => 0);
      const taken = takeBackup({
        source: backupSource(this.#sim, rng, { name: 'backup', lossRate: rng.pick([0, 0.02]) }),
        writer,
        clusterId: this.archive.clusterId,
        clock,
        randomBytes: (length) => rng.bytes(length),
        isFull: rng.chance(0.15),
        // Slow copies meet more faults.
        bytesPerSecond: rng.pick([undefined, 128 * 1024]),
        onRetry: ({ message }) => this.#sim.log(`the backup retries: ${message}`),
        signal,
      });
      return (await Promise.all([taken, pruned]))[0];
    });
    this.#sim.log(`backup ${backup.id} is ${backup.kind}, with ${snapshots.size} snapshots`);
    if ([...snapshots.values()].includes('diverged')) throw new Error(`Backup ${backup.id} reports a rolled-back log`);
    this.#cuts.push({ cut, beganAt, backupId: backup.id });
  }

  async #interrupt(rng: Rng): Promise<void> {
    const interruption = new AbortController();
    this.#sim.clock.setTimer(rng.range(0, 300), () => interruption.abort());
    await this.#backUp(rng, interruption.signal).catch((error: unknown) => {
      if (error !== interruption.signal.reason) throw error;
      this.#sim.log('the backup is interrupted');
    });
  }

  async #cutRepeatedly(rng: Rng): Promise<void> {
    const running: Promise<void>[] = [];
    while (!this.#isOver) {
      // Several at once, so that a coordinator that is stuck does not end the series.
      running.push(this.cut(backupSource(this.#sim, rng, { name: 'cutter' })));
      await Promise.race([running.at(-1), this.#sim.pause(1000)]);
      await this.#sim.pause(rng.range(0, 4 * this.#sim.groups ** 0.75 + 50));
    }
    await Promise.all(running);
  }

  /** Takes a cut, if the cluster can provide one now. */
  async cut(source: BackupSource): Promise<void> {
    const beganAt = this.#sim.clock.monotonic();
    try {
      this.#cuts.push({ cut: await source.cut(), beganAt, backupId: undefined });
    } catch (error) {
      if (!(error instanceof NodeError && error.code.endsWith('UNAVAILABLE'))) throw error;
    }
  }

  /**
   * Takes a last backup of the healed cluster, and stops it. Then checks every cut and the keys of every backup, and
   * starts a node on one of them.
   * @throws Error that describes the first violation
   */
  async check(): Promise<void> {
    await this.#backUp(this.#rng);
    await this.#checkMissedReport();
    for (const node of this.#sim.nodes) node.kill(false);
    const { writes } = this.#sim.shared;
    const backups = this.#cuts.flatMap(({ cut, beganAt, backupId: id }) => {
      const expectation = checkCut(this.#observed(cut, beganAt, id), writes);
      return id === undefined ? [] : [{ id, expectation }];
    });
    const [restored, ...others] = this.#rng.shuffle(backups);
    for (const { id, expectation } of others) await this.archive.checkKeys(id, expectation);
    await this.archive.checkRestore(restored!.id, restored!.expectation);
  }

  /** A node that is down when a backup is reported learns of it from its peers. */
  async #checkMissedReport(): Promise<void> {
    const sim = this.#sim;
    const [missing, informed] = this.#rng.shuffle(sim.nodes.filter((node) => node.parts !== undefined));
    if (informed === undefined) return;
    const timeOf = (node: SimulatedNode): number => node.parts?.backups.lastBackup.timeMs ?? 0;
    missing!.kill(this.#rng.chance(0.5));
    await backupSource(sim, this.#rng, { name: 'backup', endpoint: informed! }).recordBackup(sim.clock.now());
    const reportedMs = timeOf(informed!);
    await sim.restart(missing!);
    await sim.eventually(LEARN_MS, () =>
      timeOf(missing!) >= reportedMs ? undefined : `${missing!.nodeId} has not learned of the last backup`,
    );
  }

  #observed({ timeMs, positions }: Cut, beganAt: number, backupId: string | undefined): ObservedCut {
    const { clock, shared } = this.#sim;
    const at = timeMs - Math.round(clock.now() - Math.floor(clock.monotonic()));
    const toleranceMs = shared.clocks.ms + ROUNDING_MS;
    const name = `${backupId === undefined ? 'The cut' : `Backup ${backupId}`} at ${at} ms`;
    return {
      name,
      positions,
      beganAt: beganAt - ROUNDING_MS,
      earliestAt: at - toleranceMs,
      latestAt: at + toleranceMs,
    };
  }
}

/** One write of a chain that goes through many groups. Each begins right after the previous one has completed. */
const writeChainLink = async (sim: Simulation, caller: Caller, rng: Rng, round: number): Promise<void> => {
  const key = `{chain ${rng.int(CHAIN_KEYS)}}`;
  await caller.send({ kind: 'put', key, value: `${caller.name}.${round}`, ttlMs: rng.chance(0.2) ? TTL_MS : 0 });
  if (rng.chance(sim.isHealed ? 0.5 : 0.1)) await sim.pause(rng.range(0, 2 * sim.profile.restMs));
};

/** A paused node coordinates cuts before it learns that other nodes have taken over its groups. */
const cutsAtDeposedLeader = async (sim: Simulation, rng: Rng): Promise<void> => {
  const view = rng.pick(sim.nodes).service?.cluster();
  const leader = view?.stores[(view.shardLeaders[0] ?? 0) - 1];
  const node = sim.nodes.find(({ nodeId }) => nodeId === leader?.nodeId) ?? rng.pick(sim.nodes);
  sim.log(`${node.nodeId} is paused, and resumes with cuts waiting`);
  node.stop();
  await sim.pause(rng.range(3000, 4000));
  for (let i = 0; i < 20; i++) {
    sim.background(sim.backups!.cut(backupSource(sim, rng, { name: `cutter${i}`, endpoint: node })));
  }
  await sim.pause(rng.range(5, 100));
  node.resume();
};

export const backups: Feature = {
  kind: 'workload',
  needs: ['appliedLog'],
  configure(profile) {
    profile.checksHealth = true;
  },
  workloads: { chain: { callers: ['plain', 'forwarded'], step: writeChainLink } },
  faults: [{ cutsAtDeposedLeader, ...someFaults('linksStutter', 'paused') }],
  attach(sim, rng) {
    const taken = new Backups(sim, rng);
    sim.backups = taken;
    return { background: () => taken.run(), settle: () => taken.stop(), end: () => taken.check() };
  },
  events: { common: ['restored total checked'], rare: ['expired after a restore', 'part committed by a restore'] },
};
