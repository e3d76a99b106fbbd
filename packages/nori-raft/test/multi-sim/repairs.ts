// Faults of single state machines, and the application's repair of them: it pauses a replica and replaces its state
// with that of any other replica. The copy ignores partitions, so it also reaches deposed leaders and candidates.
import type { Mark, RaftError, StagedSnapshot } from '../../src/index.js';
import type { GroupDriver } from '../../src/multi/group-driver.js';
import type { SimReplica } from './groups.js';
import type { HostedReplica } from './hosted-replica.js';
import { Corruption } from './map-machine.js';
import type { MultiFault } from './plan.js';
import type { MultiSimulation } from './simulation.js';

const COPY_TIMEOUT_MS = 1000;
const RETRY_MS = 200;
/** Without an intact copy, the process restarts after this many attempts. That clears the corruption. */
const ATTEMPTS_MAX = 8;
const FAILED_INSTALL_RATE = 0.05;

/** Starts a fault of `REPAIR_FAULT_TYPES`, which ends by itself. */
export function beginRepairFault(sim: MultiSimulation, { type, aim, pick, degree, durationMs }: MultiFault): void {
  const group = sim.groups.get(Math.floor(degree ** 2 * sim.groups.size))!;
  const running = [...group.replicas.values()].filter(({ driver }) => driver !== undefined);
  const replica = (aim === 'leader' ? group.leader() : undefined) ?? running[pick % running.length];
  if (replica === undefined || replica.machine.isHeld) return;
  sim.line(replica.machine.number, `${type}: replica ${replica.id} of group ${group.id}`);
  const repair = new Repair(replica);
  let done: Promise<void>;
  if (type === 'corrupt') done = repair.corrupt(durationMs, pick >>> 31 === 1);
  else if (type === 'rebuild') done = repair.rebuild(durationMs);
  else done = type === 'pause-apply' ? repair.pause(durationMs) : repair.avoidLeading(durationMs);
  done.catch((error: RaftError) => {
    if (error.code !== 'RAFT_CLOSED' && error.code !== 'RAFT_STORAGE_FAILED' && repair.isCurrent) sim.report(error);
  });
}

/** The actions on one replica. They never finish if its process dies. */
class Repair {
  readonly #replica: SimReplica;
  readonly #hosted: HostedReplica;
  readonly #sim: MultiSimulation;

  constructor(replica: SimReplica) {
    this.#replica = replica;
    this.#hosted = replica.driver!;
    this.#sim = replica.machine.sim;
  }

  get isCurrent(): boolean {
    return this.#replica.driver === this.#hosted;
  }

  async avoidLeading(durationMs: number): Promise<void> {
    this.#hosted.group.setLeaderEligible(false);
    await this.#sleep(durationMs);
    this.#hosted.group.setLeaderEligible(true);
  }

  async pause(durationMs: number): Promise<void> {
    const pause = await this.#hosted.group.pauseApply();
    await this.#sleep(durationMs);
    pause.resume();
  }

  /** @param isNoticed the application learns of the corruption at once, as from a failed read */
  async corrupt(repairAfterMs: number, isNoticed: boolean): Promise<void> {
    const { group, map } = this.#hosted;
    map.isCorrupt = true;
    if (isNoticed) group.setLeaderEligible(false);
    await this.#sleep(repairAfterMs);
    await this.rebuild(0);
    group.setLeaderEligible(true);
  }

  /** Replaces the state once, and again for as long as it is corrupt. */
  async rebuild(installAfterMs: number): Promise<void> {
    const { group, map } = this.#hosted;
    for (let attempt = 0; this.isCurrent; attempt++) {
      if (attempt === ATTEMPTS_MAX) return this.#replica.machine.crash('kill', RETRY_MS);
      await this.#replace(attempt === 0 ? installAfterMs : 0);
      if (!map.isCorrupt && group.applyState !== 'halted') return;
      await this.#sleep(RETRY_MS);
    }
  }

  async #replace(installAfterMs: number): Promise<void> {
    const hosted = this.#hosted;
    const { rng, stats } = this.#sim;
    const pause = await hosted.group.pauseApply();
    // The later the copy is taken, the more likely it is ahead of this replica's log.
    const copyAfterMs = installAfterMs * rng.next();
    await this.#sleep(copyAfterMs);
    const copy = await Promise.race([this.#copy(), this.#sleep(COPY_TIMEOUT_MS)]);
    if (copy === undefined) return pause.resume();
    await this.#sleep(installAfterMs - copyAfterMs);
    const { mark, staged } = copy;
    const failing = { ...staged, install: () => Promise.reject(new Corruption('The install failed.')) };
    const hasEntry = hosted.core.termAt(mark.index) === mark.term;
    hosted.replacements++;
    try {
      if (!(await pause.replace(mark, rng.chance(FAILED_INSTALL_RATE) ? failing : staged))) return;
      stats[hasEntry ? 'replacedWithinLog' : 'replacedBeyondLog']++;
      if (!this.isCurrent) return;
      this.#replica.check((invariants) =>
        invariants.checkConfig(this.#replica, hosted.appliedIndex, hosted.core.config),
      );
      if (hosted.appliedIndex < mark.index) this.#sim.fail('replace', `Entry ${mark.index} is not applied after all.`);
    } catch (error) {
      if (!(error instanceof Corruption)) throw error;
    } finally {
      // The core of a failed group never learns of the new state. As after a crash, the next start does.
      if ((hosted.group as GroupDriver).failure === undefined) hosted.replacements--;
    }
  }

  /** Stages the state of another replica, which may be older than this one's. */
  async #copy(): Promise<{ readonly mark: Mark; readonly staged: StagedSnapshot } | undefined> {
    const sources = [...this.#replica.group.replicas.values()].flatMap(({ driver }) => {
      const isIntact = driver !== undefined && !driver.map.isCorrupt && driver.group.applyState === 'running';
      const group = driver?.group as GroupDriver;
      return isIntact && driver !== this.#hosted && !group.applier.isApplying && group.appliedIndex > 0 ? [group] : [];
    });
    if (sources.length === 0) return undefined;
    const source = this.#sim.rng.pick(sources).machine.snapshot();
    const mark = { term: source.term, index: source.index, config: source.config };
    return { mark, staged: await (this.#hosted.group as GroupDriver).machine.stage(mark, source.read(0)) };
  }

  #sleep(delayMs: number): Promise<undefined> {
    return new Promise((resolve) => {
      if (this.isCurrent) this.#replica.machine.after(delayMs, () => resolve(undefined));
    });
  }
}
