import type { Gauge, Meter } from 'nori-observe';
import { asGroupId, type GroupId, META_GROUP } from '../../domain/cluster/groups.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import type { ReplicaVerdict } from '../../domain/peer-calls/check-step.js';
import type { CheckStatus } from '../../ports/integrity.js';
import type { Logger } from '../../ports/logger.js';
import type { MetaFile } from '../../ports/meta-file.js';
import { BestEffortFile } from '../store/best-effort-file.js';

/** The file has the diverged replicas, which every release must read, or else the time of a passed check. */
const FORMAT = { verdicts: 1, passed: 2 } as const;

export interface CheckRecordDependencies {
  readonly file: MetaFile;
  /** Called when a local replica becomes, or stops being, the known minority of its group. */
  readonly onMinorityChanged: (group: GroupId, isMinority: boolean) => void;
  /** The cluster's time. */
  readonly nowMs: () => number;
  readonly meter: Meter;
  readonly logger: Logger;
}

/**
 * What consistency checks have found about this node's replicas, and its metrics. It survives restarts in a file
 * (docs/formats/data-directory.md). A failure to read or write the file is only logged: the next check finds the same.
 */
export class CheckRecord {
  readonly #deps: CheckRecordDependencies;
  readonly #file: BestEffortFile;
  /** For each diverged replica, whether it is the known minority. */
  readonly #diverged = new Map<GroupId, boolean>();
  readonly #divergedGauge: Gauge;
  /** 0: no check has passed, or a replica has diverged since. */
  #passedAtMs = 0;

  constructor(deps: CheckRecordDependencies) {
    this.#deps = deps;
    this.#file = new BestEffortFile(deps.file, deps.logger);
    const help = 'Local replicas that differed from the other replicas of their group when they were last checked.';
    this.#divergedGauge = deps.meter.gauge('norikv_diverged_replicas', {}, { help });
  }

  /**
   * Never rejects.
   * @param hasReplica verdicts on other groups are left over from replicas that were removed
   */
  async load(hasReplica: (group: GroupId) => boolean): Promise<void> {
    let isOutdated = false;
    await this.#file.load((bytes) => {
      const from = new ByteReader(bytes ?? Uint8Array.of(FORMAT.verdicts, 0));
      const format = from.u8();
      const timeMs = from.varint();
      // Beside verdicts, the time is that of any group's comparison.
      if (format === FORMAT.passed) this.#passedAtMs = timeMs;
      else if (format !== FORMAT.verdicts) throw new RangeError('unknown format');
      while (from.remaining > 0) {
        const group = asGroupId(from.varint());
        const isMinority = from.u8() === 1;
        if (hasReplica(group)) this.#set(group, isMinority);
        else isOutdated = true;
      }
    }, 'Could not read the verdicts of the last consistency check. Run norikv check again');
    this.#export();
    if (isOutdated) await this.#save();
  }

  status(): CheckStatus {
    return {
      passedAtMs: this.#passedAtMs || undefined,
      diverged: [...this.#diverged.keys()].sort((a, b) => a - b),
    };
  }

  isMinority(group: GroupId): boolean {
    return this.#diverged.get(group) === true;
  }

  /** Resolves when a changed verdict is saved. Never rejects. */
  record(group: GroupId, index: number, verdict: Exclude<ReplicaVerdict, 'unchecked'>): Promise<void> {
    const before = this.#diverged.get(group);
    // A check that lacks a majority does not overrule one that had it.
    const after = verdict === 'agrees' ? undefined : verdict === 'minority' || before === true;
    if (after !== undefined) this.#deps.logger.error({ group, index }, describeDivergence(group, index, after));
    if (after !== undefined) this.#passedAtMs = 0;
    this.#set(group, after);
    this.#export();
    return after === before ? this.#file.saved : this.#save();
  }

  /** A check has found all groups equal. An overlapping one may have found otherwise since. Never rejects. */
  recordPass(): Promise<void> {
    if (this.#diverged.size > 0) return this.#file.saved;
    this.#passedAtMs = Math.floor(this.#deps.nowMs());
    this.#export();
    return this.#save();
  }

  /** Drops the verdict on a replica whose state has been replaced or deleted. */
  forget(group: GroupId): void {
    if (!this.#diverged.has(group)) return;
    this.#set(group, undefined);
    this.#export();
    void this.#save();
  }

  /** Waits for the save in flight. */
  close(): Promise<void> {
    return this.#file.saved;
  }

  #set(group: GroupId, isMinority: boolean | undefined): void {
    const wasMinority = this.isMinority(group);
    if (isMinority === undefined) this.#diverged.delete(group);
    else this.#diverged.set(group, isMinority);
    if (wasMinority !== this.isMinority(group)) this.#deps.onMinorityChanged(group, !wasMinority);
  }

  #export(): void {
    this.#divergedGauge.set(this.#diverged.size);
    const help =
      'Unix time at which a consistency check of all groups last passed. 0: never, or a local replica has diverged since.';
    this.#deps.meter.gauge('norikv_last_check_timestamp_seconds', {}, { help }).set(this.#passedAtMs / 1000);
  }

  #save(): Promise<void> {
    const to = new ByteWriter(64);
    to.u8(this.#passedAtMs === 0 ? FORMAT.verdicts : FORMAT.passed);
    to.varint(this.#passedAtMs);
    for (const [group, isMinority] of this.#diverged) {
      to.varint(group);
      to.u8(isMinority ? 1 : 0);
    }
    return this.#file.write((file) => file.save(to.view()), 'Could not save the verdicts of the consistency check');
  }
}

const describeDivergence = (group: GroupId, index: number, isMinority: boolean): string => {
  if (!isMinority) {
    return `The replicas of Raft group ${group} differ at log index ${index}, and no majority agrees. See norikv check`;
  }
  const remedy = group === META_GROUP ? 'Replace this node' : 'Run norikv check --repair';
  return `This node's replica of Raft group ${group} differs from the majority at log index ${index}. ${remedy}`;
};
